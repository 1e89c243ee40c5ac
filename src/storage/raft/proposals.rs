//! Submits proposals to openraft in groups (group commit).
//!
//! Entries that are appended together are also sent, flushed and applied together, and each of
//! those steps has a fixed cost.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{Stream, StreamExt as _};
use openraft::errors::{ClientWriteError, Fatal, RaftError};
use openraft::raft::{WriteOption, WriteResult};
use parking_lot::{Mutex, MutexGuard};
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

use super::Raft;
use super::group_commit::GroupCommit;
use super::peers::Statuses;
use super::types::{Outcome, Payload, TypeConfig};

/// What came of a proposal.
type Written = Result<Outcome, RaftError<TypeConfig, ClientWriteError<TypeConfig>>>;

type Sender = oneshot::Sender<Written>;

/// By raft, of each entry of a group.
type Told = Result<WriteResult<TypeConfig>, Fatal<TypeConfig>>;

pub(super) struct Proposals {
    raft: Raft,
    runtime: Handle,
    statuses: Arc<Statuses>,
    group_commit: GroupCommit<(Payload, Sender)>,
    /// How long groups take, the last ones counting most.
    takes: Mutex<Duration>,
}

impl Proposals {
    pub(super) fn new(raft: Raft, runtime: Handle, statuses: Arc<Statuses>) -> Arc<Self> {
        Arc::new(Self {
            raft,
            runtime,
            statuses,
            group_commit: GroupCommit::new(),
            takes: Mutex::default(),
        })
    }

    /// Waits until the entry is applied. One that comes alone goes at once; while some are under way,
    /// others gather.
    ///
    /// # Errors
    /// As raft says, or where it has stopped: for good, or on a disk that hangs while another leads.
    pub(super) async fn propose(self: &Arc<Self>, entry: Payload) -> Written {
        let (sender, answer) = oneshot::channel();
        if self.group_commit.add((entry, sender)) {
            let mut groups = Groups { proposals: Arc::clone(self), ended: false };
            self.runtime.spawn(async move { groups.run().await });
        }
        answer.await.unwrap_or(Err(RaftError::Fatal(Fatal::Stopped)))
    }

    /// Where a group takes three times as long as usual, a disk or a node is held up: followers that rest step in.
    async fn see_through(
        self: Arc<Self>,
        written: impl Stream<Item = Told> + Unpin,
        senders: Vec<Sender>,
    ) {
        let (begun, usual) = (Instant::now(), *self.takes());
        let mut answering = pin!(self.statuses.leader_hint.cuts_short(answer(written, senders)));
        if timeout(usual * 3, &mut answering).await.is_err() {
            self.statuses.entries.hurry();
            answering.await;
        }
        // One stall does not make the next seem usual.
        *self.takes() = (usual * 7 + begun.elapsed().min(usual * 3 + GROUP_TIME_MAX)) / 8;
    }

    fn takes(&self) -> MutexGuard<'_, Duration> {
        self.takes.lock()
    }
}

/// The one that takes groups to raft, one after the other, while there are any.
struct Groups {
    proposals: Arc<Proposals>,
    ended: bool,
}

impl Groups {
    async fn run(&mut self) {
        while let Some(waiting) = self.proposals.group_commit.next_group().await {
            let (entries, senders): (Vec<_>, Vec<_>) = waiting.into_iter().unzip();
            // Without an answer whoever waits is told that raft has stopped: the senders are gone.
            let taken = self.proposals.raft.client_write_many(entries, WriteOption::default());
            let Some(Ok(written)) = self.proposals.statuses.leader_hint.cuts_short(taken).await
            else {
                continue;
            };
            let mut answering = Box::pin(Arc::clone(&self.proposals).see_through(written, senders));
            // The quorum may be far away, or gone: then raft has to tell that to those who come meanwhile.
            if timeout(GROUP_TIME_MAX, &mut answering).await.is_err() {
                self.proposals.runtime.spawn(answering);
            }
        }
        self.ended = true;
    }
}

impl Drop for Groups {
    fn drop(&mut self) {
        if !self.ended {
            self.proposals.group_commit.abandon();
        }
    }
}

async fn answer(mut written: impl Stream<Item = Told> + Unpin, senders: Vec<Sender>) {
    for sender in senders {
        let Some(Ok(one)) = written.next().await else { return };
        let outcome = one.map(|written| written.response).map_err(RaftError::APIError);
        // Whoever has gone does not want to know.
        sender.send(outcome).unwrap_or_default();
    }
}

/// Longer than disks and a network nearby take.
const GROUP_TIME_MAX: Duration = Duration::from_millis(10);
