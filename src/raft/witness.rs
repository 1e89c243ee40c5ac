//! A request that a voter has sent on shows the leader that it leads still, where the two are a quorum.
//!
//! The voter looks at its vote after the request has come, and the leader at its own after that. A later
//! leader needs the vote of one of them: so there was none when the request came, which is all that a round
//! of heartbeats would tell (Raft dissertation 6.4). No clock has a part in it.
//!
//! **Invariant:** votes and entries are noted on their way to the log, before any other node hears of them.

use std::io;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, Mutex, PoisonError};

use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{EntryPayload, OptionalSend};

use super::RaftLog;
use super::types::{Entry, LogId, TypeConfig, Vote, leadership};
use crate::record::Leadership;

impl RaftLog {
    /// This node's id, where it has voted for nobody since that leader, as of this moment: [`Self::leader`] learns
    /// of a vote a little later.
    pub fn witness(&self, leader: Leadership) -> Option<u64> {
        let vote = *self.noted.vote.lock().unwrap_or_else(PoisonError::into_inner);
        (vote == Some(leader)).then_some(self.id)
    }

    /// Only while no entry is under way: another node might have applied one that this has not.
    pub(super) fn leads_with(&self, witness: u64, own: Leadership) -> bool {
        if self.arrived() != Some(own) {
            return false;
        }
        let (last, changed) = (self.noted.last.load(SeqCst), self.noted.membership.load(SeqCst));
        let members = self.raft.server_metrics().borrow_watched().membership_config.clone();
        let is_quorum = members.get_joint_config().iter().all(|voters| {
            voters.iter().filter(|id| [self.id, witness].contains(id)).count() > voters.len() / 2
        });
        is_quorum
            && members.log_id().is_some_and(|reported| reported.index >= changed)
            && *self.applied.borrow() >= last
            // At last, so that all before was of this leadership.
            && self.witness(own).is_some()
    }
}

/// What raft has given to its log.
pub(super) struct Noted {
    vote: Mutex<Option<Leadership>>,
    /// Index of the entry that came last. Whoever leads has appended one since its start, as each election ends so.
    last: AtomicU64,
    /// Index of the last membership since that vote; 0: none.
    membership: AtomicU64,
}

impl Noted {
    pub(super) fn new(vote: Option<Vote>) -> Self {
        let vote = Mutex::new(vote.map(|vote| leadership(&vote.leader_id)));
        Self { vote, last: AtomicU64::new(0), membership: AtomicU64::new(0) }
    }

    fn vote(&self, vote: &Vote) {
        *self.vote.lock().unwrap_or_else(PoisonError::into_inner) =
            Some(leadership(&vote.leader_id));
        self.membership.store(0, SeqCst);
    }

    fn entry(&self, entry: &Entry) {
        if matches!(entry.payload, EntryPayload::Membership(_)) {
            self.membership.store(entry.log_id.index, SeqCst);
        }
        self.last.store(entry.log_id.index, SeqCst);
    }
}

/// Any log, and what it was given.
pub(super) struct NotingLog<L> {
    pub(super) log: L,
    pub(super) noted: Arc<Noted>,
}

impl<L: RaftLogStorage<TypeConfig>> RaftLogStorage<TypeConfig> for NotingLog<L> {
    type LogReader = L::LogReader;

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        self.noted.vote(vote);
        self.log.save_vote(vote).await
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let noted = &self.noted;
        self.log.append(entries.into_iter().inspect(|entry| noted.entry(entry)), callback).await
    }

    async fn get_log_state(&mut self) -> io::Result<LogState<TypeConfig>> {
        self.log.get_log_state().await
    }

    async fn get_log_reader(&mut self) -> L::LogReader {
        self.log.get_log_reader().await
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        self.log.save_committed(committed).await
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        self.log.read_committed().await
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        self.log.truncate_after(last).await
    }

    async fn purge(&mut self, upto: LogId) -> io::Result<()> {
        self.log.purge(upto).await
    }
}

#[cfg(test)]
mod tests;
