//! Measures how fast the machine is at one moment.
//!
//! A host moves virtual CPUs from core to core, and gives their caches and the other thread of each core
//! to other guests. None of that counts as stolen time, and it can double the microseconds that a request takes.

use std::fmt;
use std::hint::black_box;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};

/// The nanoseconds of each sample. They are shown as means, as the CPU time beside them is.
#[derive(Default)]
pub(crate) struct Probes {
    core_to_core: Vec<f64>,
    memory: Vec<f64>,
}

impl Probes {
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
        write!(f, "core to core {} ns; memory {} ns", mean(&self.core_to_core), mean(&self.memory))
    }
}

/// Returns the time until one CPU sees another's write, or `None` without two CPUs.
fn core_to_core() -> Option<f64> {
    let allowed = sched_getaffinity(None).ok()?;
    let mut cpus = (0..CpuSet::MAX_CPU).filter(|number| allowed.is_set(*number));
    let sides = [(0, cpus.next()?), (1, cpus.next()?)];
    let count = &AtomicU32::new(0);
    std::thread::scope(|scope| {
        let [first, _] =
            sides.map(|(side, on)| scope.spawn(move || count_in_turn(count, side, on)));
        Some(first.join().unwrap()? / 2.0)
    })
}

/// Increments the even or the odd numbers, and returns the time from one to the next.
fn count_in_turn(count: &AtomicU32, mut own: u32, cpu: usize) -> Option<f64> {
    let mut only = CpuSet::new();
    only.set(cpu);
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

/// Returns the time of a dependent read in a table that fits only the cache that cores share.
fn memory() -> Option<f64> {
    #[repr(align(64))]
    struct Line(usize);
    // One cycle through all (Hull and Dobell, 1962), in no order that a CPU foresees.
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

/// Returns the time of a step as the median of several stretches, some of which may be preempted.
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

/// The steps in one stretch.
const STEPS: u32 = 1000;

/// 4 MiB.
const LINES: usize = 1 << 16;

/// Bounds the wait for a thread that does not get its CPU.
const WAIT_MAX: Duration = Duration::from_millis(200);
