//! Compares this node's digests with those of the other members.
//!
//! Only digests of the same log index are comparable. A cluster with writes gets those from
//! [`crate::store::State::align_checkpoints`], and an idle one from a checkpoint of its last entry.

use std::sync::Arc;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::verdict::{Replica, Verdict, is_conclusive, judge};
use super::{Condition, Node};

pub(super) async fn run(node: Arc<Node>) {
    let (mut applied_before, mut next_checkpoint) = (None, Instant::now());
    loop {
        sleep(ROUND_PAUSE).await;
        let is_alone = node.log.upgrade().is_none_or(|log| log.configuration().len() < 2);
        // A checkpoint that finds the disk full ends the node.
        let checkpoints = !is_alone && node.own.disk_room.load(Relaxed) > 0;
        node.state.align_checkpoints(checkpoints);
        let applied = node.state.applied();
        let is_idle = std::mem::replace(&mut applied_before, applied) == applied;
        let is_due = applied != node.state.checkpointed() && Instant::now() >= next_checkpoint;
        if checkpoints && is_idle && is_due {
            next_checkpoint = Instant::now() + IDLE_CHECKPOINT_PAUSE;
            let state = node.state.clone();
            // A checkpoint that fails reports that itself.
            drop(tokio::task::spawn_blocking(move || state.checkpoint_unhurried()).await);
        }
        compare(&node).await;
    }
}

async fn compare(node: &Node) {
    let survey = node.survey().await;
    if node.flags().condition(&*node.store).is_damaged() {
        return;
    }
    let own = Replica {
        id: node.id,
        is_voter: survey.members.iter().any(|member| member.id == node.id && member.voter),
        condition: Some(Condition::Intact),
        digests: node.state.digests(),
    };
    let verdict = judge(&own, &survey.replicas, survey.voters());
    if is_conclusive(&own, &survey.replicas) {
        let is_outvoted = matches!(verdict, Verdict::Outvoted { .. });
        node.flags().is_uncontradicted.store(!is_outvoted, SeqCst);
    }
    let is_disputed = matches!(verdict, Verdict::Disputed { .. });
    let was_disputed = node.flags().is_disputed.swap(is_disputed, SeqCst);
    match verdict {
        Verdict::Outvoted { index } => node.state.report_damage(&format!(
            "its digest at entry {index} differs from that of a majority of the voters"
        )),
        Verdict::Disputed { index } if !was_disputed => tracing::error!(
            index,
            "this node's state differs from another replica's, and no majority says which is \
             right: it sends no state to other nodes (docs/runbooks/damaged-data.md)"
        ),
        Verdict::Agreed if was_disputed => tracing::info!("no replica disputes this node's state"),
        Verdict::Disputed { .. } | Verdict::Agreed => {}
    }
}

const ROUND_PAUSE: Duration = Duration::from_secs(3);
const IDLE_CHECKPOINT_PAUSE: Duration = Duration::from_secs(15);
