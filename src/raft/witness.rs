//! Voters that have voted for nobody since show the leader that it leads still, where they make a quorum with it.
//!
//! Each looks at its vote after a request has come, as it sends that on or is asked (`inquiry`), and the leader at its
//! own after that. A later leader needs the vote of one of them: so there was none when the request came, which is all that a round
//! of heartbeats would tell (Raft dissertation 6.4). No clock has a part in it.
//!
//! **Invariant:** votes and memberships are seen on their way to the log, before any other node hears of them.

use std::io;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, Mutex, PoisonError};

use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{EntryPayload, OptionalSend};
use tokio::sync::watch;

use super::types::{Entry, LogId, StoredMembership, TypeConfig, Vote, leadership};
use super::{Leader, Raft, RaftLog};
use crate::record::Leadership;

impl RaftLog {
    /// This node's id, where it has voted for nobody since that leader, as of this moment: [`Self::leader`] learns
    /// of a vote a little later.
    pub fn witness(&self, leader: Leadership) -> Option<u64> {
        self.witnesses.given.follows(leader).then_some(self.id)
    }
}

/// Whether a leader may take the word of other voters that it leads still.
pub(super) struct Witnesses {
    pub(super) id: u64,
    pub(super) given: Arc<Given>,
    raft: Raft,
    leader: watch::Receiver<Option<Leader>>,
    /// The last leadership in which raft has confirmed it: all of earlier ones was applied here by then.
    arrived: Mutex<Option<Leadership>>,
}

impl Witnesses {
    pub(super) fn new(
        id: u64,
        given: Arc<Given>,
        raft: Raft,
        leader: watch::Receiver<Option<Leader>>,
    ) -> Self {
        Self { id, given, raft, leader, arrived: Mutex::default() }
    }

    /// Raft has confirmed a read.
    pub(super) fn arrive(&self, own: Leadership) {
        *self.arrived.lock().unwrap_or_else(PoisonError::into_inner) = Some(own);
    }

    /// Where this node leads, as far as it knows, and has what was committed before it did.
    pub(super) fn arrived(&self) -> Option<Leadership> {
        let leader = self.leader.borrow();
        let own = leader.as_ref().filter(|leader| leader.id == self.id)?.leadership;
        let arrived = *self.arrived.lock().unwrap_or_else(PoisonError::into_inner);
        arrived.filter(|arrived| *arrived == own)
    }

    /// Whether these make a quorum with this node, by the newest membership in the log, as raft counts.
    pub(super) fn confirm(&self, witnesses: &[u64], own: Leadership) -> bool {
        if self.arrived() != Some(own) {
            return false;
        }
        let changed = self.given.membership.load(SeqCst);
        let members = self.members();
        let is_quorum = members.get_joint_config().iter().all(|voters| {
            let agree = voters.iter().filter(|id| **id == self.id || witnesses.contains(id));
            agree.count() > voters.len() / 2
        });
        is_quorum
            && members.log_id().is_some_and(|reported| reported.index >= changed)
            // At last, so that all before was of this leadership.
            && self.given.follows(own)
    }

    /// As raft has last reported them.
    pub(super) fn members(&self) -> Arc<StoredMembership> {
        self.raft.server_metrics().borrow_watched().membership_config.clone()
    }
}

/// What raft has given to its log.
pub(super) struct Given {
    vote: Mutex<Option<Leadership>>,
    /// Index of the last membership since that vote; 0: none.
    membership: AtomicU64,
}

impl Given {
    pub(super) fn new(vote: Option<Vote>) -> Self {
        let vote = Mutex::new(vote.map(|vote| leadership(&vote.leader_id)));
        Self { vote, membership: AtomicU64::new(0) }
    }

    /// Whether this node has voted for nobody since that leader.
    pub(super) fn follows(&self, leader: Leadership) -> bool {
        *self.vote.lock().unwrap_or_else(PoisonError::into_inner) == Some(leader)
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
    }
}

/// Any log, and what it was given.
pub(super) struct TappedLog<L> {
    pub(super) log: L,
    pub(super) given: Arc<Given>,
}

impl<L: RaftLogStorage<TypeConfig>> RaftLogStorage<TypeConfig> for TappedLog<L> {
    type LogReader = L::LogReader;

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        self.given.vote(vote);
        self.log.save_vote(vote).await
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let given = &self.given;
        self.log.append(entries.into_iter().inspect(|entry| given.entry(entry)), callback).await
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
