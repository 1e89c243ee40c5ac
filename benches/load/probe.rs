//! How fast the machine is at one moment.
//!
//! A host moves virtual processors from core to core, and gives their caches and the other thread of each core
//! to other guests. None of that counts as stolen time, and it can double the microseconds that a request takes.

use std::fmt;
use std::hint::black_box;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};

/// Nanoseconds, of each time that it was looked. Shown as means: so is the cost beside which they stand.
#[derive(Default)]
pub(crate) struct Probes {
    core_to_core: Vec<f64>,
    memory: Vec<f64>,
}

impl Probes {
    pub(crate) const LEGEND: &str = "Machine: nanoseconds from one processor to another; \
                                     for a read anywhere in 4 MiB.";

    /// Blocks for some 30 ms, in which nothing else should run.
    pub(crate) fn take(&mut self) {
        self.core_to_core.extend(core_to_core());
        self.memory.extend(memory());
    }
}

impl fmt::Display for Probes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mean = |all: &[f64]| match all.len() {
            0 => "-".to_owned(),
            count => format!("{:.0}", all.iter().sum::<f64>() / count as f64),
        };
        write!(f, "{}; {}", mean(&self.core_to_core), mean(&self.memory))
    }
}

/// Until one of the first two processors sees what the other has written. `None` where two cannot be had.
fn core_to_core() -> Option<f64> {
    let allowed = sched_getaffinity(None).ok()?;
    let mut processors = (0..CpuSet::MAX_CPU).filter(|number| allowed.is_set(*number));
    let sides = [(0, processors.next()?), (1, processors.next()?)];
    let count = &AtomicU32::new(0);
    std::thread::scope(|scope| {
        let [first, _] =
            sides.map(|(side, on)| scope.spawn(move || count_in_turn(count, side, on)));
        Some(first.join().unwrap()? / 2.0)
    })
}

/// Raises the even numbers, or the odd ones; tells how long it is from one to the next.
fn count_in_turn(count: &AtomicU32, mut own: u32, processor: usize) -> Option<f64> {
    let mut only = CpuSet::new();
    only.set(processor);
    sched_setaffinity(None, &only).ok()?;
    let begun = Instant::now();
    nanoseconds_of(|| {
        // The clock takes as long as what is measured, so it is seldom asked.
        while !(0..100_000).any(|_| count.load(Ordering::Acquire) == own) {
            if begun.elapsed() > WAIT_MAX {
                return None;
            }
        }
        count.store(own + 1, Ordering::Release);
        own += 2;
        Some(())
    })
}

/// For a read that depends on the one before, among more than a core's own caches hold and less than those it shares.
fn memory() -> Option<f64> {
    #[repr(align(64))]
    struct Line(usize);
    // One cycle through all (Hull and Dobell, 1962), in no order that a processor foresees.
    static NEXT: LazyLock<Vec<Line>> =
        LazyLock::new(|| (0..LINES).map(|line| Line((line * 25_173 + 13_849) % LINES)).collect());
    let (next, mut line) = (NEXT.as_slice(), 0);
    let mut step = || line = black_box(next[line].0);
    (0..LINES).for_each(|_| step());
    nanoseconds_of(|| {
        step();
        Some(())
    })
}

/// Of one step, by the median of several stretches: another thread may have had the processor in some.
fn nanoseconds_of(mut step: impl FnMut() -> Option<()>) -> Option<f64> {
    let mut stretches = [Duration::ZERO; 15];
    for stretch in &mut stretches {
        let begun = Instant::now();
        (0..STEPS).try_for_each(|_| step())?;
        *stretch = begun.elapsed();
    }
    stretches.sort();
    Some(stretches[stretches.len() / 2].as_secs_f64() * 1e9 / f64::from(STEPS))
}

/// Of a stretch.
const STEPS: u32 = 1000;

/// 4 MiB.
const LINES: usize = 1 << 16;

/// For a thread that may not get its processor.
const WAIT_MAX: Duration = Duration::from_millis(200);
