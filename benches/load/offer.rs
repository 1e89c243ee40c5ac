//! Clients that ask, and what they see.

use std::time::Duration;

use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use crate::machine::State;
use crate::measured::{Measured, Round};
use crate::nodes::processor_ticks;
use crate::options::{Load, Options};
use crate::target::{Answer, Asker, Target};

/// The same load for each target in turn, so that what else the machine does hits all.
pub(crate) async fn in_turn(targets: &[Target], load: &Load, options: &Options) -> Vec<Measured> {
    let turns: Vec<_> = targets.iter().map(|target| (target, load)).collect();
    each_in_turn(&turns, options).await
}

/// As [`in_turn`], each with a load of its own.
pub(crate) async fn each_in_turn(turns: &[(&Target, &Load)], options: &Options) -> Vec<Measured> {
    let empty = |whose| Measured { whose, ..Measured::default() };
    let mut results: Vec<_> = turns.iter().map(|(target, _)| empty(target.name())).collect();
    for round in 0..options.rounds {
        for place in order(round, turns.len()) {
            let (target, load) = turns[place];
            turn(target, load, options, &mut results[place]).await;
        }
    }
    results
}

/// Every other round goes backwards: a machine that gets slower or quicker then favours nobody.
pub(crate) fn order(round: usize, turns: usize) -> impl Iterator<Item = usize> {
    (0..turns).map(move |place| if round.is_multiple_of(2) { place } else { turns - 1 - place })
}

async fn turn(target: &Target, load: &Load, options: &Options, result: &mut Measured) {
    let leader = target.leader().await;
    let askers = target.askers(load, leader, options).await;
    if askers.is_empty() {
        return;
    }
    let loader_ticks = || processor_ticks(std::process::id());
    let (nodes_before, loader_before) = (target.processor_ticks(), loader_ticks());
    let machine_before = State::now(options);
    let mut round = tokio::select! {
        round = offer(askers, options) => round,
        never = watch_memory(target, &mut result.kibibytes_max) => match never {},
    };
    round.stolen = State::now(options).stolen_since(&machine_before);
    round.loader_ticks = loader_ticks() - loader_before;
    // Those of a node that has ended are gone.
    round.ticks = ticks_once_quiet(target).await.saturating_sub(nodes_before);
    round.leader_changed = target.leader().await != leader;
    result.rounds.push(round);
    result.probes.take();
}

async fn watch_memory(
    target: &Target,
    kibibytes_max: &mut Option<u64>,
) -> std::convert::Infallible {
    loop {
        *kibibytes_max = target.anonymous_kibibytes().max(*kibibytes_max);
        sleep(MEMORY_LOOK).await;
    }
}

/// What nodes have put off, such as a checkpoint, is part of their cost, and not of the next one's turn.
async fn ticks_once_quiet(target: &Target) -> u64 {
    // Until a node has seen that the load is over, its checkpoint goes so slowly that it would seem quiet.
    sleep(QUIET_LOOK).await;
    let mut ticks = target.processor_ticks();
    for _ in 0..QUIET_LOOKS_MAX {
        sleep(QUIET_LOOK).await;
        let before = std::mem::replace(&mut ticks, target.processor_ticks());
        if ticks.saturating_sub(before) <= 1 {
            break;
        }
    }
    ticks
}

/// Without a rate each client asks again once it has its answer.
pub(crate) async fn offer(askers: Vec<Asker>, options: &Options) -> Round {
    let Options { time, rate, answer_wait_max, .. } = *options;
    let pace = Pace { begin: Instant::now(), time, rate, clients: askers.len() };
    let mut tasks = Vec::new();
    for (client, asker) in askers.into_iter().enumerate() {
        tasks.push(tokio::spawn(async move {
            let mut seen = Round::default();
            let asks = ask_until_the_end(asker, client, pace, &mut seen);
            if timeout_at(pace.begin + time + answer_wait_max, asks).await.is_err() {
                seen.failed += 1;
            }
            seen
        }));
    }
    let mut all = Round::default();
    for task in tasks {
        let mut seen = task.await.unwrap();
        all.latencies.append(&mut seen.latencies);
        all.failed += seen.failed;
    }
    // At a given rate the last answer may come before the time is over.
    all.taken = pace.begin.elapsed().max(time);
    all
}

async fn ask_until_the_end(mut asker: Asker, client: usize, pace: Pace, seen: &mut Round) {
    for number in 0.. {
        let Some(begun) = pace.wait(client, number).await else { return };
        let answer = asker.ask(number).await;
        if answer == Answer::Good {
            seen.latencies.push(begun.elapsed());
        } else {
            seen.failed += 1;
        }
        // Each further one would fail at once, and leave the other clients no time.
        if answer == Answer::Disconnected {
            return;
        }
    }
}

/// When requests begin.
#[derive(Clone, Copy)]
struct Pace {
    begin: Instant,
    time: Duration,
    rate: Option<f64>,
    clients: usize,
}

impl Pace {
    /// Until a client's next request is due; tells from when its latency counts. `None` where the time is over.
    async fn wait(&self, client: usize, number: usize) -> Option<Instant> {
        let now = Instant::now();
        let Some(rate) = self.rate else { return (now - self.begin < self.time).then_some(now) };
        let seconds = (number * self.clients + client) as f64 / rate;
        if seconds >= self.time.as_secs_f64() {
            return None;
        }
        let due = self.begin + Duration::from_secs_f64(seconds);
        if due <= now {
            // It has waited for the answer before it (no *coordinated omission*).
            return Some(due);
        }
        sleep_until(due).await;
        // Timers are late by a millisecond or so, which is more than a read takes, and not the server's doing.
        Some(Instant::now())
    }
}

const MEMORY_LOOK: Duration = Duration::from_millis(250);

const QUIET_LOOK: Duration = Duration::from_millis(50);
const QUIET_LOOKS_MAX: usize = 20;
