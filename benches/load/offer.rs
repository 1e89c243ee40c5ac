//! Clients that ask, and what they see.

use std::time::Duration;

use tokio::time::{Instant, sleep, sleep_until};

use crate::options::{Load, Options};
use crate::probe::Probes;
use crate::target::{Asker, Target};

/// The same load for each target in turn, so that what else the machine does hits all.
pub(crate) async fn in_turn(targets: &[Target], load: &Load, options: &Options) -> Vec<Measured> {
    let turns: Vec<_> = targets.iter().map(|target| (target, load)).collect();
    each_in_turn(&turns, options).await
}

/// As [`in_turn`], each with a load of its own.
pub(crate) async fn each_in_turn(turns: &[(&Target, &Load)], options: &Options) -> Vec<Measured> {
    let mut results: Vec<_> = turns.iter().map(|_| Measured::default()).collect();
    for _ in 0..options.rounds {
        for ((target, load), result) in turns.iter().zip(&mut results) {
            let askers = target.askers(load, options).await;
            if askers.is_empty() {
                continue;
            }
            let before = target.processor_ticks();
            tokio::select! {
                round = offer(askers, options.time, options.rate) => result.add(round),
                () = watch_memory(target, &mut result.kibibytes_max) => {}
            }
            result.ticks += ticks_once_quiet(target).await - before;
            result.probes.take();
        }
    }
    for result in &mut results {
        result.latencies.sort();
    }
    results
}

/// Never ends.
async fn watch_memory(target: &Target, kibibytes_max: &mut Option<u64>) {
    loop {
        *kibibytes_max = target.anonymous_kibibytes().max(*kibibytes_max);
        sleep(MEMORY_LOOK).await;
    }
}

const MEMORY_LOOK: Duration = Duration::from_millis(250);

/// What nodes have put off, such as a checkpoint, is part of their cost, and not of the next one's turn.
async fn ticks_once_quiet(target: &Target) -> u64 {
    // Until a node has seen that the load is over, its checkpoint goes so slowly that it would seem quiet.
    sleep(QUIET_LOOK).await;
    let mut ticks = target.processor_ticks();
    for _ in 0..QUIET_LOOKS_MAX {
        sleep(QUIET_LOOK).await;
        let before = std::mem::replace(&mut ticks, target.processor_ticks());
        if ticks - before <= 1 {
            break;
        }
    }
    ticks
}

const QUIET_LOOK: Duration = Duration::from_millis(50);
const QUIET_LOOKS_MAX: usize = 20;

async fn offer(askers: Vec<Asker>, time: Duration, rate: Option<f64>) -> Measured {
    let (begin, clients) = (Instant::now(), askers.len());
    let mut tasks = Vec::new();
    for (client, mut asker) in askers.into_iter().enumerate() {
        tasks.push(tokio::spawn(async move {
            let mut measured = Measured::default();
            for number in 0.. {
                let mut due = Instant::now();
                if let Some(rate) = rate {
                    due =
                        begin + Duration::from_secs_f64((number * clients + client) as f64 / rate);
                    sleep_until(due).await;
                }
                if due - begin >= time {
                    break;
                }
                if asker.ask(number).await {
                    measured.latencies.push(due.elapsed());
                } else {
                    measured.failed += 1;
                }
            }
            measured
        }));
    }
    let mut all = Measured::default();
    for task in tasks {
        all.add(task.await.unwrap());
    }
    all.rates.push(all.latencies.len() as f64 / begin.elapsed().as_secs_f64());
    all
}

#[derive(Default)]
pub(crate) struct Measured {
    /// Of each round, a second.
    rates: Vec<f64>,
    latencies: Vec<Duration>,
    pub(crate) failed: usize,
    /// Of all nodes' processors, in hundredths of a second.
    ticks: u64,
    /// The most RssAnon that a node was seen to have.
    pub(crate) kibibytes_max: Option<u64>,
    /// After each round.
    pub(crate) probes: Probes,
}

impl Measured {
    fn add(&mut self, mut other: Self) {
        self.rates.append(&mut other.rates);
        self.latencies.append(&mut other.latencies);
        self.failed += other.failed;
    }

    /// The median of the rounds, the lower one where there are two; none where nothing was asked.
    pub(crate) fn rate(&self) -> Option<f64> {
        let mut rates = self.rates.clone();
        rates.sort_by(f64::total_cmp);
        rates.get(rates.len().saturating_sub(1) / 2).copied()
    }

    /// In milliseconds, of all rounds.
    pub(crate) fn percentile(&self, thousandth: usize) -> f64 {
        let last = self.latencies.len().saturating_sub(1);
        let latency = self.latencies.get(last * thousandth / 1000).copied();
        latency.unwrap_or_default().as_secs_f64() * 1000.0
    }

    /// Microseconds of all nodes' processors for one request.
    pub(crate) fn cost(&self) -> f64 {
        self.ticks as f64 * 10_000.0 / self.latencies.len().max(1) as f64
    }
}
