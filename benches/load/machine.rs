//! What else there is to know about a run: the machine, and who else used it.

use std::fs;

use crate::options::Options;

/// Of all processors since the system's start, in hundredths of a second.
pub(crate) struct State {
    all: u64,
    /// In which they had work, and the host did not run them: for other guests' sake, or because this one
    /// has used up its quota, towards which the work of its disk may count (`benches/pauses`).
    stolen: u64,
}

impl State {
    pub(crate) fn now(options: &Options) -> Self {
        Self::of(&fs::read_to_string(&options.stat).unwrap_or_default())
    }

    /// See proc_stat(5).
    pub(crate) fn of(stat: &str) -> Self {
        let first = stat.lines().next().unwrap_or_default();
        let ticks: Vec<u64> =
            first.split_whitespace().skip(1).take(8).filter_map(|one| one.parse().ok()).collect();
        Self { all: ticks.iter().sum(), stolen: ticks.get(7).copied().unwrap_or_default() }
    }

    /// In percent.
    pub(crate) fn stolen_since(&self, before: &Self) -> f64 {
        let stolen = self.stolen.saturating_sub(before.stolen);
        100.0 * stolen as f64 / self.all.saturating_sub(before.all).max(1) as f64
    }

    pub(crate) fn until_now(&self, options: &Options) -> String {
        let stolen = Self::now(options).stolen_since(self);
        let processors = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
        let name = processors.lines().find_map(|line| line.strip_prefix("model name\t: "));
        let kernel = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
        format!(
            "{} x {}, Linux {}; {stolen:.1} % of their time was stolen.",
            std::thread::available_parallelism().map_or(0, usize::from),
            name.unwrap_or("a processor"),
            kernel.trim()
        )
    }
}
