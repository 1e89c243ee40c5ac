//! Replaces a damaged state with that of an intact peer.
//!
//! ```text
//! 1. withdraw   stop campaigning and answering reads, and transfer leadership
//! 2. choose     a peer that is intact, and whose digests the other voters do not contradict
//! 3. claim      report `Repairing`, ask all members again, and back off if another does too
//! 4. pause      stop applying at entry A, while the log goes on growing
//! 5. fetch      a snapshot of the peer at an entry S >= A
//! 6. install    once this node's own log has committed and flushed S
//! 7. resume     apply the entries after S from the log, or those after A if the repair failed
//! ```
//! The vote and the log are never touched, so the node counts towards the quorum throughout, and a
//! crash at any step leaves a state that the log continues. Of two nodes that claim at once, at
//! least one sees the other's claim, because each claims before it asks.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::time::Duration;

use metrics::counter;
use strongroom_base::proto::cluster as proto;
use strongroom_base::proto::cluster::snapshot_chunk::Part;
use tokio::time::{Instant, sleep, timeout};

use super::verdict::{Verdict, judge};
use super::{Condition, Node, Survey};
use crate::raft::Member;
use crate::raft::config::SNAPSHOT_TIMEOUT;
use crate::raft::peers::Lane;
use crate::raft::snapshot::{Image, Receiving};

/// Why an attempt did not replace the state.
enum Setback {
    /// Leadership is being transferred, or another node is being repaired.
    Wait,
    NoSource,
    Failed(io::Error),
}

pub(super) async fn run(node: Arc<Node>) {
    loop {
        let Some(damage) = node.state.damage() else {
            sleep(LOOK_PAUSE).await;
            continue;
        };
        tracing::error!(
            "{damage}; this node sends no snapshots, and will replace its state from a \
             peer (docs/runbooks/damaged-data.md)"
        );
        node.flags().is_damaged.store(true, SeqCst);
        node.flags().is_disputed.store(false, SeqCst);
        node.eligibility.set_withdrawn(true);
        node.until_replaced().await;
        node.flags().has_no_source.store(false, SeqCst);
        node.eligibility.set_withdrawn(false);
        node.flags().is_damaged.store(false, SeqCst);
        counter!("state_repairs").increment(1);
        tracing::warn!("the damaged state was repaired: check this node's disk and memory");
    }
}

impl Node {
    /// Also returns if a leader's snapshot or a restore replaces the state, or writes replace the damaged rows.
    async fn until_replaced(&self) {
        let (mut attempts, mut rest, mut has_told) = (0, RETRY_MIN, false);
        while self.state.damage().is_some() {
            attempts += 1;
            match self.attempt(attempts).await {
                Ok(()) => return,
                // The pause differs from node to node, so that two claims do not collide again.
                Err(Setback::Wait) => sleep(Duration::from_millis(100 + self.id % 400)).await,
                Err(Setback::NoSource) => {
                    self.state.set_damage_tolerated(true);
                    if !std::mem::replace(&mut has_told, true) {
                        tracing::error!(
                            "no peer is known to have an intact state: requests for the damaged \
                             records fail on this node until one has"
                        );
                    }
                    sleep(RETRY_MIN).await;
                }
                Err(Setback::Failed(error)) => {
                    self.state.set_damage_tolerated(true);
                    tracing::error!(%error, retry_in = ?rest, "the state could not be repaired");
                    let retry_at = Instant::now() + rest;
                    while Instant::now() < retry_at && self.state.damage().is_some() {
                        sleep(LOOK_PAUSE).await;
                    }
                    rest = (rest * 2).min(RETRY_MAX);
                }
            }
        }
    }

    async fn attempt(&self, attempts: usize) -> Result<(), Setback> {
        let survey = self.survey().await;
        let can_another_serve = survey.replicas.iter().any(|replica| {
            replica.is_voter && !replica.condition.is_some_and(Condition::is_damaged)
        });
        self.eligibility.set_withdrawn(can_another_serve);
        let source = choose_source(&survey, attempts);
        self.flags().has_no_source.store(source.is_none(), SeqCst);
        let source = source.ok_or(Setback::NoSource)?;
        self.state.set_damage_tolerated(false);
        let is_transferring =
            self.log.upgrade().is_some_and(|log| log.is_leader() && log.successor().is_some());
        if is_transferring {
            return Err(Setback::Wait);
        }
        let needed = self.store.bytes().map_err(Setback::Failed)?.saturating_mul(2);
        if self.own.disk_room.load(Relaxed) < needed {
            let text = format!("the data disk needs {needed} free bytes beyond its reserve");
            return Err(Setback::Failed(io::Error::other(text)));
        }
        self.flags().is_repairing.store(true, SeqCst);
        let others = self.survey().await.replicas;
        let is_taken = others.iter().any(|other| other.condition == Some(Condition::Repairing));
        let outcome = match is_taken {
            true => Err(Setback::Wait),
            false => self.replace_from(source).await.map_err(Setback::Failed),
        };
        self.flags().is_repairing.store(false, SeqCst);
        outcome
    }

    async fn replace_from(&self, source: &Member) -> io::Result<()> {
        tracing::info!(source = %source.info.name, "fetching an intact state");
        let paused =
            self.raft.with_state_machine(|machine| Box::pin(async move { machine.pause() }));
        let applied = paused.await.map_err(io::Error::other)?;
        let installed = match self.fetch(source, applied).await {
            Ok(image) => self.install(image).await,
            Err(error) => Err(error),
        };
        let is_replaced = installed.is_ok();
        let resumed =
            self.raft.with_state_machine(move |machine| Box::pin(machine.resume(is_replaced)));
        if let Err(error) = resumed.await.map_err(io::Error::other)? {
            tracing::error!(%error, "committed entries cannot be applied, so this node is stopping");
            drop(self.raft.shutdown().await);
            return Err(error);
        }
        installed
    }

    async fn fetch(&self, source: &Member, index_min: u64) -> io::Result<Image> {
        let refused = |status: tonic::Status| {
            io::Error::other(format!("{} sent no state: {}", source.info.name, status.message()))
        };
        let mut client = self.client(source, Lane::Snapshot);
        let request = proto::FetchStateRequest { header: Some(self.header(source)), index_min };
        let response = timeout(ANSWER_TIMEOUT, client.fetch_state(request)).await?;
        let mut chunks = response.map_err(refused)?.into_inner();
        let mut receiving = Receiving::start(&*self.store).await?;
        loop {
            let chunk = timeout(SNAPSHOT_TIMEOUT, chunks.message()).await?.map_err(refused)?;
            match chunk.and_then(|chunk| chunk.part) {
                Some(Part::Data(data)) => receiving.write(&data).await?,
                Some(Part::End(end)) => return receiving.finish(&end).await,
                _ => return Err(refused(tonic::Status::aborted("see its log for the cause"))),
            }
        }
    }

    async fn install(&self, image: Image) -> io::Result<()> {
        let Image::File(file) = image else { return Err(io::ErrorKind::Unsupported.into()) };
        let index = crate::store::inspect(file.path()).map_err(io::Error::other)?.applied.index;
        // While applying is paused, raft's applied index is what it has committed and handed over.
        let wait = self.raft.wait(Some(ANSWER_TIMEOUT));
        wait.applied_index_at_least(Some(index), "commit the snapshot's entries")
            .await
            .map_err(|_| io::Error::other("this node's log lags behind the peer's state"))?;
        let state = self.state.clone();
        let repaired = tokio::task::spawn_blocking(move || state.repair(file.path())).await?;
        repaired.map_err(io::Error::other)
    }
}

/// Takes the intact peers in turn, so that one that cannot send its state does not block the repair.
fn choose_source(survey: &Survey, attempts: usize) -> Option<&Member> {
    let intact = survey.replicas.iter().filter(|replica| {
        replica.condition == Some(Condition::Intact)
            && judge(replica, &survey.replicas, survey.voters()) == Verdict::Agreed
    });
    let intact: Vec<u64> = intact.map(|replica| replica.id).collect();
    let id = *intact.get(attempts.checked_rem(intact.len())?)?;
    survey.members.iter().find(|member| member.id == id)
}

const LOOK_PAUSE: Duration = Duration::from_millis(100);
const RETRY_MIN: Duration = Duration::from_secs(1);
const RETRY_MAX: Duration = Duration::from_secs(300);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(15);
