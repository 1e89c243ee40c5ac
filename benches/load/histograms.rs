//! How many requests took how long: percentiles hide that some go another way than the rest.

use std::fmt;
use std::time::Duration;

use crate::measured::Measured;

/// One for each load and server, with the same buckets.
#[derive(Default)]
pub(crate) struct Histograms(Vec<(String, Counts)>);

/// The last is of what took longer than all bounds.
type Counts = [usize; BOUNDS_MICROSECONDS.len() + 1];

impl Histograms {
    /// Of the requests that succeeded, in all rounds. Nothing where nothing was asked.
    pub(crate) fn add(&mut self, load: impl fmt::Display, measured: &Measured) {
        if measured.rounds.is_empty() {
            return;
        }
        let bounds = BOUNDS_MICROSECONDS.map(Duration::from_micros);
        let mut counts = Counts::default();
        for latency in measured.rounds.iter().flat_map(|round| &round.latencies) {
            counts[bounds.partition_point(|bound| bound < latency)] += 1;
        }
        self.0.push((format!("{load}: {}", measured.whose), counts));
    }
}

impl fmt::Display for Histograms {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "\n| Requests, by milliseconds at most |")?;
        for bound in BOUNDS_MICROSECONDS {
            write!(f, " {} |", bound as f64 / 1000.0)?;
        }
        writeln!(f, " Longer |\n|---|{}---|", "---|".repeat(BOUNDS_MICROSECONDS.len()))?;
        for (name, counts) in &self.0 {
            writeln!(f, "| {name} | {} |", counts.map(|count| count.to_string()).join(" | "))?;
        }
        Ok(())
    }
}

const BOUNDS_MICROSECONDS: [u64; 13] =
    [100, 200, 500, 1000, 2000, 5000, 10_000, 20_000, 50_000, 100_000, 200_000, 500_000, 1_000_000];
