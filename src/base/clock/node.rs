//! The clock of a running node, which a wrong wall clock does not reach directly.
//!
//! A node has three times:
//!
//! - *Wall time* is the operating system's.
//! - *Steady time* is wall time, except that a forward jump counts only after it has lasted for a
//!   while. Until then the node counts on with the monotonic clock, so a short jump has no effect.
//! - *Cluster time* is what requests see. A leader derives it from the voters' steady times
//!   ([`Readings::judge`]), and a follower uses its own steady time unless the leader's differs.
//!
//! The last two are kept as distances from the monotonic clock, so they change only when a
//! method here says so.

use std::sync::atomic::{AtomicI64, AtomicU64, Ordering::SeqCst};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};

use super::{Clock, FAR, Leap, Readings, SystemClock, TOLERANCE, Timeline, Timestamp, Verdict};

/// The two clocks of a machine.
pub trait Machine: Send + Sync {
    /// Returns the wall time as nanoseconds since the Unix epoch.
    fn wall_nanoseconds(&self) -> u64;

    /// Returns the time since the machine started, including any time that it was suspended.
    fn uptime(&self) -> Duration;
}

pub struct NodeClock {
    machine: Box<dyn Machine>,
    /// Cluster time minus uptime, in microseconds.
    base: AtomicI64,
    /// Steady time minus uptime, in microseconds.
    steady_base: AtomicI64,
    /// Cluster time waits at this many microseconds while a small correction passes.
    floor: AtomicI64,
    /// The term for which this node, as leader, has compared the clocks; 0 if it does not lead.
    term: AtomicU64,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The last forward jump of the wall clock, unless it has returned.
    jump: Option<Sample>,
    /// The cluster time that a leader, which may be this node, used last.
    led: Option<Sample>,
    /// For how many ticks in a row the leader's time has differed from steady time.
    disagreements: u32,
    leap: Option<Leap>,
}

/// A time, as its distance from the uptime, and the uptime at which it was seen.
#[derive(Clone, Copy)]
struct Sample {
    base: i64,
    seen: Duration,
}

/// What the wall clock has done since it was last observed.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum WallEvent {
    /// It jumped forward, and is ignored for `wait`.
    Jumped { size: Duration, wait: Duration },
    /// It returned from a jump that was being ignored.
    Returned,
    /// Steady time has followed it forward.
    Advanced(Duration),
    /// Steady time has followed it back.
    WentBack(Duration),
}

impl NodeClock {
    pub fn new(machine: impl Machine + 'static) -> Self {
        let wall = micros(Duration::from_nanos(machine.wall_nanoseconds()));
        let base = wall.saturating_sub(micros(machine.uptime()));
        Self {
            machine: Box::new(machine),
            base: base.into(),
            steady_base: base.into(),
            floor: AtomicI64::new(0),
            term: AtomicU64::new(0),
            state: Mutex::default(),
        }
    }

    pub fn steady(&self) -> Timestamp {
        self.time_at(self.steady_base.load(SeqCst))
    }

    /// Compares the wall clock with the monotonic one, and updates steady time. `logged` is the
    /// cluster time of the newest entry.
    pub fn observe(&self, logged: Timestamp, timeline: &Timeline) -> Option<WallEvent> {
        let before = self.machine.uptime();
        let wall = micros(Duration::from_nanos(self.machine.wall_nanoseconds()));
        let seen = self.machine.uptime();
        if seen.saturating_sub(before) > SAMPLE_TIME_MAX {
            return None;
        }
        let (base, steady) = (wall.saturating_sub(micros(seen)), self.steady_base.load(SeqCst));
        let size = distance(base, steady);
        let mut state = self.lock();
        let held = state.jump.filter(|jump| !is_near(jump.base, steady));
        let event = if size <= TOLERANCE {
            held.map(|_| WallEvent::Returned)
        } else if base < steady {
            Some(WallEvent::WentBack(size))
        } else if self.is_correction(size, logged, timeline) {
            Some(WallEvent::Advanced(size))
        } else {
            let wait = wait_after(size);
            let Some(jump) = held.filter(|jump| is_near(jump.base, base)) else {
                state.jump = Some(Sample { base, seen });
                return Some(WallEvent::Jumped { size, wait });
            };
            if seen.saturating_sub(jump.seen) < wait {
                return None;
            }
            Some(WallEvent::Advanced(size))
        };
        state.jump = state.jump.filter(|jump| is_near(jump.base, base));
        self.steady_base.store(base, SeqCst);
        event
    }

    /// Notes the cluster time that a leader has sent.
    pub fn hear_leader(&self, time: Timestamp) {
        let mut state = self.lock();
        if self.term.load(SeqCst) != 0 {
            return;
        }
        let (led, is_first) = (self.sample(time), state.led.is_none());
        (state.led, state.leap) = (Some(led), None);
        let (base, steady) = (self.base.load(SeqCst), self.steady_base.load(SeqCst));
        // A later message may have waited through a pause of this process, so from then on only
        // `follow` moves away from steady time.
        if is_near(led.base, base) {
            return;
        }
        if is_near(led.base, steady) {
            self.set_base(steady);
        } else if is_first || !is_near(base, steady) {
            self.set_base(led.base);
        }
    }

    /// Updates the cluster time of a node that does not lead. Called at each tick.
    pub fn follow(&self) {
        let mut state = self.lock();
        self.term.store(0, SeqCst);
        // A node that has just been elected may come here once more after its first `lead`.
        if self.recent(state.led).is_none() {
            state.leap = None;
        }
        let steady = self.steady_base.load(SeqCst);
        match self.recent(state.led).filter(|led| !is_near(led.base, steady)) {
            Some(led) => {
                state.disagreements = state.disagreements.saturating_add(1);
                if state.disagreements >= DISAGREEMENTS_MIN {
                    self.set_base(led.base);
                }
            }
            None => {
                state.disagreements = 0;
                self.set_base(steady);
            }
        }
    }

    /// Returns whether [`Self::lead`] has run in this term.
    pub fn leads_in(&self, term: u64) -> bool {
        self.term.load(SeqCst) == term
    }

    /// Updates the cluster time of a leader. It must run before the first transaction of a term.
    /// The caller carries out a verdict that needs a log entry; time runs on until then.
    pub fn lead(
        &self,
        term: u64,
        readings: &Readings,
        logged: Timestamp,
        timeline: &Timeline,
    ) -> Verdict {
        let mut state = self.lock();
        let led = self.recent(state.led);
        // A follower may not have moved to its leader's time yet.
        let running = led.map(|led| match is_near(led.base, self.base.load(SeqCst)) {
            true => self.now(),
            false => self.time_at(led.base),
        });
        let reached = running.map_or(logged, |running| running.max(logged));
        let verdict = readings.judge(logged, running, timeline);
        let time = match verdict {
            Verdict::Adopt(time) | Verdict::RunOn(time) | Verdict::Rewind { from: time, .. } => {
                time
            }
            Verdict::UndoRewind(_) => reached,
        };
        let leap_min = if running.is_some() { FAR } else { DOWNTIME_LEAP_MIN };
        if logged > Timestamp::ZERO && time.since(reached) > leap_min {
            state.leap = Some(self.leap(state.jump, (reached, time), running.is_some()));
        }
        let steady = self.steady_base.load(SeqCst);
        let base = match verdict {
            Verdict::Adopt(time) if time == readings.own => steady,
            // Whole milliseconds would lose a little at each tick.
            _ if running == Some(time) => led.map_or(steady, |led| led.base),
            _ => self.sample(time).base,
        };
        self.set_base(base);
        state.led = Some(Sample { base, seen: self.machine.uptime() });
        self.term.store(term, SeqCst);
        verdict
    }

    /// Sets a leader's cluster time for a step of the timeline.
    pub fn step_to(&self, time: Timestamp) {
        let mut state = self.lock();
        let led = self.sample(time);
        (state.led, state.leap) = (Some(led), None);
        self.base.store(led.base, SeqCst);
        self.floor.store(0, SeqCst);
    }

    /// Returns the last leap that this node has made as leader in the current epoch.
    pub fn last_leap(&self) -> Option<Leap> {
        self.lock().leap
    }

    /// Returns whether a forward jump of `size` puts right a clock that is known to be slow.
    fn is_correction(&self, size: Duration, logged: Timestamp, timeline: &Timeline) -> bool {
        let steady = self.steady();
        let undoes = |rewind: Duration| (rewind / 2..=rewind + WAIT_MAX).contains(&size);
        logged.since(steady) > FAR || timeline.doubtful_rewind(steady).is_some_and(undoes)
    }

    fn leap(
        &self,
        jump: Option<Sample>,
        (from, to): (Timestamp, Timestamp),
        was_live: bool,
    ) -> Leap {
        // The time for which this node has been ignoring the same jump counts.
        let jump = jump.filter(|jump| self.time_at(jump.base).distance(to) <= FAR);
        let waited = jump.map(|jump| self.machine.uptime().saturating_sub(jump.seen));
        let wait = wait_after(to.since(from)).saturating_sub(waited.unwrap_or_default());
        Leap { from, to, expiry_resumes: to.plus(wait), was_live }
    }

    fn set_base(&self, base: i64) {
        let old = self.base.load(SeqCst);
        if base < old {
            let is_small = distance(base, old) <= FAR;
            let now = micros(self.machine.uptime()).saturating_add(old);
            let floor = if is_small { now.max(self.floor.load(SeqCst)) } else { 0 };
            self.floor.store(floor, SeqCst);
        }
        self.base.store(base, SeqCst);
    }

    fn recent(&self, sample: Option<Sample>) -> Option<Sample> {
        sample.filter(|sample| self.machine.uptime().saturating_sub(sample.seen) <= LED_AGE_MAX)
    }

    fn sample(&self, time: Timestamp) -> Sample {
        let seen = self.machine.uptime();
        Sample { base: micros(Duration::from_millis(time.0)).saturating_sub(micros(seen)), seen }
    }

    fn time_at(&self, base: i64) -> Timestamp {
        let time = micros(self.machine.uptime()).saturating_add(base);
        Timestamp(u64::try_from(time).unwrap_or_default() / 1000)
    }

    fn microseconds(&self) -> u64 {
        let time = micros(self.machine.uptime()).saturating_add(self.base.load(SeqCst));
        u64::try_from(time.max(self.floor.load(SeqCst))).unwrap_or_default()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

impl Clock for NodeClock {
    fn now(&self) -> Timestamp {
        Timestamp(self.microseconds() / 1000)
    }

    fn nanoseconds(&self) -> u64 {
        self.microseconds().saturating_mul(1000)
    }

    fn wall(&self) -> Timestamp {
        Timestamp(self.machine.wall_nanoseconds() / 1_000_000)
    }

    fn of_node(&self) -> Option<&NodeClock> {
        Some(self)
    }
}

impl Machine for SystemClock {
    fn wall_nanoseconds(&self) -> u64 {
        self.nanoseconds()
    }

    fn uptime(&self) -> Duration {
        crate::platform::uptime()
    }
}

/// Returns how long a forward jump must last before anything is destroyed because of it. A larger
/// jump is less likely to be right, and destroys more: two hours wait for a minute.
fn wait_after(size: Duration) -> Duration {
    (size / 120).clamp(WAIT_MIN, WAIT_MAX)
}

fn micros(duration: Duration) -> i64 {
    i64::try_from(duration.as_micros()).unwrap_or(i64::MAX)
}

fn distance(base: i64, other: i64) -> Duration {
    Duration::from_micros(base.abs_diff(other))
}

fn is_near(base: i64, other: i64) -> bool {
    distance(base, other) <= TOLERANCE
}

const WAIT_MIN: Duration = Duration::from_secs(10);
const WAIT_MAX: Duration = Duration::from_mins(5);

/// A cluster that starts this long after its newest entry may have a wrong clock.
const DOWNTIME_LEAP_MIN: Duration = Duration::from_hours(1);

/// A thread that was interrupted between two clocks has not compared them.
const SAMPLE_TIME_MAX: Duration = Duration::from_millis(1);

/// A leader's time is remembered across an election, but not across an outage.
const LED_AGE_MAX: Duration = Duration::from_secs(30);

const DISAGREEMENTS_MIN: u32 = 3;
