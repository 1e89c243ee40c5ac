//! Which followers are asked at once. Each round of reads wants a heartbeat from all and needs it from a
//! quorum: while rounds follow each other closely, the quickest that make one answer each, and the
//! others rest in between.
//!
//! **Invariant:** this delays messages, as any network may. What counts as a quorum stays raft's to say.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

#[derive(Default)]
pub(super) struct Pace(Mutex<Followers>);

#[derive(Default)]
struct Followers {
    /// So many make a quorum with the leader.
    needed: usize,
    /// Without this node; `None` before a first answer.
    voters: BTreeMap<u64, Option<Answering>>,
}

#[derive(Clone, Copy)]
struct Answering {
    /// On average, the last ones counting most.
    takes: Duration,
    /// When the last heartbeat that it answered was sent.
    asked: Instant,
    rests: bool,
}

impl Pace {
    /// Those beside this node. With none, nobody rests.
    pub(super) fn set_voters(&self, others: impl Iterator<Item = u64>) {
        let voters: BTreeMap<_, _> = others.map(|node| (node, None)).collect();
        *self.lock() = Followers { needed: voters.len().div_ceil(2), voters };
    }

    /// Until when a heartbeat waits that is due `now`.
    pub(super) fn rest(&self, node: u64, now: Instant) -> Option<Instant> {
        let mut followers = self.lock();
        let is_recent = |one: &Answering| now < one.asked + REST;
        let own = followers.voters.get(&node)?.filter(is_recent)?;
        let others = followers.voters.iter().filter(|(other, _)| **other != node);
        let others = others.filter_map(|(_, other)| other.filter(is_recent));
        let quicker = others.filter(|other| !other.rests && other.takes <= own.takes);
        if quicker.count() < followers.needed {
            return None;
        }
        followers.voters.insert(node, Some(Answering { rests: true, ..own }));
        Some(own.asked + REST)
    }

    pub(super) fn note_answer(&self, node: u64, asked: Instant, took: Duration) {
        if let Some(known) = self.lock().voters.get_mut(&node) {
            let takes = known.map_or(took, |known| (known.takes * 7 + took) / 8);
            *known = Some(Answering { takes, asked, rests: false });
        }
    }

    fn lock(&self) -> MutexGuard<'_, Followers> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// From one heartbeat to the next of who rests: so long reads wait, once, where a quicker one falls silent.
/// Well below the shortest time that raft waits for an answer.
const REST: Duration = Duration::from_millis(5);

#[cfg(test)]
mod tests;
