//! Follower pacing: decides which followers get a message at once, and which get several together.
//!
//! Heartbeat rounds and groups of writes go to all followers, but need answers only from a quorum.
//! While they follow each other closely, the fastest followers that form a quorum answer each one.
//! The others rest in between and answer several at a time. A quorum check, which most reads use
//! instead of heartbeats, goes only to the fastest.
//!
//! **Invariant:** pacing only delays messages, as any network may. What counts as a quorum is
//! decided by openraft or by `confirmation`.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

pub(super) struct FollowerPacing {
    /// From one message to the next of who rests.
    rest: Duration,
    followers: Mutex<Followers>,
    hurried: Notify,
}

#[derive(Default)]
struct Followers {
    /// So many make a quorum with the leader.
    needed: usize,
    /// Without this node; `None` before a first answer.
    voters: BTreeMap<u64, Option<Answering>>,
    /// Nobody rests before.
    hurried_until: Option<Instant>,
    /// Until when each is taken for one that answers reads; learners too.
    readers: BTreeMap<u64, Instant>,
}

impl Followers {
    fn reads(&self, node: u64, now: Instant) -> bool {
        self.readers.get(&node).is_some_and(|until| now < *until)
    }

    fn is_wanted(&self, node: u64, now: Instant) -> bool {
        self.hurried_until > Some(now) || self.reads(node, now)
    }
}

#[derive(Clone, Copy)]
struct Answering {
    /// On average, the last ones counting most.
    takes: Duration,
    /// When the last message that it answered was sent.
    asked: Instant,
    rests: bool,
}

impl FollowerPacing {
    /// So long reads wait, once, where a quicker one falls silent: well below the shortest time that
    /// raft waits for an answer.
    pub(super) fn of_heartbeats() -> Self {
        Self::new(Duration::from_millis(5))
    }

    /// So far a follower is behind, unless somebody waits for it: see [`Self::hurry`] and [`Self::note_reader`].
    pub(super) fn of_entries() -> Self {
        Self::new(Duration::from_millis(20))
    }

    pub(super) fn new(rest: Duration) -> Self {
        Self { rest, followers: Mutex::default(), hurried: Notify::new() }
    }

    /// Those beside this node. With none, nobody rests.
    pub(super) fn set_voters(&self, others: impl Iterator<Item = u64>) {
        let voters: BTreeMap<_, _> = others.map(|node| (node, None)).collect();
        *self.lock() =
            Followers { needed: voters.len().div_ceil(2), voters, ..Followers::default() };
    }

    /// Until when a message waits that is due `now`.
    pub(super) fn rest(&self, node: u64, now: Instant) -> Option<Instant> {
        let mut followers = self.lock();
        let is_recent = |one: &Answering| now < one.asked + self.rest;
        let own = followers.voters.get(&node)?.filter(is_recent)?;
        let others = followers.voters.iter().filter(|(other, _)| **other != node);
        let others = others.filter_map(|(_, other)| other.filter(is_recent));
        let quicker = others.filter(|other| !other.rests && other.takes <= own.takes);
        if quicker.count() < followers.needed || followers.is_wanted(node, now) {
            return None;
        }
        followers.voters.insert(node, Some(Answering { rests: true, ..own }));
        Some(own.asked + self.rest)
    }

    /// Returns at the time that [`Self::rest`] has given, or once `node` is wanted.
    pub(super) async fn rested(&self, node: u64, until: Option<Instant>) {
        let Some(until) = until else { return };
        // Not the time of each look: who was wanted since stays so, however late this is woken.
        let begun = Instant::now();
        loop {
            let hurried = self.hurried.notified();
            let is_wanted = self.lock().is_wanted(node, begun);
            if is_wanted || timeout_at(until, hurried).await.is_err() {
                return;
            }
        }
    }

    /// Reads wait there for its entries: its own rest ends, and none begins for as long as one takes.
    pub(super) fn note_reader(&self, node: u64, now: Instant) {
        let mut followers = self.lock();
        followers.readers.retain(|_, until| now < *until);
        let is_new = followers.readers.insert(node, now + self.rest).is_none();
        drop(followers);
        if is_new {
            self.hurried.notify_waiters();
        }
    }

    /// Whether it has just asked on behalf of reads.
    pub(super) fn is_reader(&self, node: u64) -> bool {
        self.lock().reads(node, Instant::now())
    }

    /// Ends all rests, and none begins for as long as one takes.
    pub(super) fn hurry(&self) {
        self.lock().hurried_until = Some(Instant::now() + self.rest);
        self.hurried.notify_waiters();
    }

    /// Those that make a quorum with the leader soonest, and how long the last of them takes. `None` where the
    /// leader needs nobody, or too few have ever answered.
    pub(super) fn quickest(&self) -> Option<(Vec<u64>, Duration)> {
        let followers = self.lock();
        let known = followers.voters.iter().filter_map(|(node, one)| Some(((*one)?.takes, *node)));
        let mut known: Vec<_> = known.collect();
        known.sort_unstable();
        let quickest = known.get(..followers.needed)?;
        let (takes, _) = quickest.last()?;
        Some((quickest.iter().map(|(_, node)| *node).collect(), *takes))
    }

    /// It has not answered for so long: it is the slowest, until its answers tell otherwise.
    pub(super) fn note_silence(&self, node: u64, waited: Duration) {
        if let Some(Some(known)) = self.lock().voters.get_mut(&node) {
            known.takes = known.takes.max(waited);
        }
    }

    pub(super) fn note_answer(&self, node: u64, asked: Instant, took: Duration) {
        if let Some(known) = self.lock().voters.get_mut(&node) {
            let takes = known.map_or(took, |known| (known.takes * 7 + took) / 8);
            *known = Some(Answering { takes, asked, rests: false });
        }
    }

    fn lock(&self) -> MutexGuard<'_, Followers> {
        self.followers.lock()
    }
}

#[cfg(test)]
mod tests;
