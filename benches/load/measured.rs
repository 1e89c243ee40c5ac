//! What one load has shown, round by round.

use std::time::Duration;

use crate::probe::Probes;

#[derive(Default)]
pub(crate) struct Measured {
    /// The target's name.
    pub(crate) whose: &'static str,
    /// None where the target does no such work.
    pub(crate) rounds: Vec<Round>,
    /// The most RssAnon that a node was seen to have.
    pub(crate) kibibytes_max: Option<u64>,
    /// After each round.
    pub(crate) probes: Probes,
}

/// One turn of one target.
#[derive(Default)]
pub(crate) struct Round {
    pub(crate) taken: Duration,
    /// Of the requests that succeeded.
    pub(crate) latencies: Vec<Duration>,
    pub(crate) failed: usize,
    /// Of all nodes' processors, in hundredths of a second.
    pub(crate) ticks: u64,
    /// Likewise, of this program, which shares the processors with them.
    pub(crate) loader_ticks: u64,
    /// Percent of the processors' time that the host withheld.
    pub(crate) stolen: f64,
    /// Another node led at its end: the clients did not ask whom they were meant to.
    pub(crate) leader_changed: bool,
}

/// Of one round, or of several.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Figures {
    /// A second: the median of the rounds, the lower one where there are two.
    pub(crate) rate: f64,
    /// In milliseconds, of all requests: p50, p99 and p99.9.
    pub(crate) latency: [f64; 3],
    /// Microseconds of all nodes' processors for one request.
    pub(crate) cost: f64,
    /// Likewise, of this program.
    pub(crate) loader_cost: f64,
    /// Percent of the processors' time: the mean of the rounds.
    pub(crate) stolen: f64,
}

impl Measured {
    /// Of all rounds; none where nothing was asked.
    pub(crate) fn figures(&self) -> Option<Figures> {
        Figures::of(&self.rounds)
    }

    pub(crate) fn each_round(&self) -> impl Iterator<Item = Figures> {
        self.rounds.chunks(1).filter_map(Figures::of)
    }

    pub(crate) fn failed(&self) -> usize {
        self.rounds.iter().map(|round| round.failed).sum()
    }

    pub(crate) fn leader_changes(&self) -> usize {
        self.rounds.iter().filter(|round| round.leader_changed).count()
    }

    /// Its figures are not those of a healthy cluster.
    pub(crate) fn is_disturbed(&self) -> bool {
        self.failed() + self.leader_changes() > 0
    }
}

impl Figures {
    fn of(rounds: &[Round]) -> Option<Self> {
        let rate = |round: &Round| round.latencies.len() as f64 / round.taken.as_secs_f64();
        let mut rates: Vec<_> = rounds.iter().map(rate).collect();
        rates.sort_by(f64::total_cmp);
        let mut latencies: Vec<_> = rounds.iter().flat_map(|round| &round.latencies).collect();
        latencies.sort_unstable();
        let percentile = |thousandth: usize| {
            let latency = latencies.get(latencies.len().saturating_sub(1) * thousandth / 1000);
            latency.map_or(f64::NAN, |latency| latency.as_secs_f64() * 1000.0)
        };
        let for_one = |ticks: fn(&Round) -> u64| {
            rounds.iter().map(ticks).sum::<u64>() as f64 * 10_000.0 / latencies.len() as f64
        };
        Some(Self {
            rate: rates[rates.len().checked_sub(1)? / 2],
            latency: [500, 990, 999].map(percentile),
            cost: for_one(|round| round.ticks),
            loader_cost: for_one(|round| round.loader_ticks),
            stolen: rounds.iter().map(|round| round.stolen).sum::<f64>() / rounds.len() as f64,
        })
    }

    pub(crate) fn p99(&self) -> f64 {
        self.latency[1]
    }
}
