use openraft::storage::{RaftSnapshotBuilder as _, RaftStateMachine as _};

use super::*;
use crate::raft::state_machine::Snapshot;
use crate::raft::types::{LeaderId, Vote};

/// That has applied one entry.
fn machine(term: u64, index: u64) -> StateMachine {
    let state = Arc::new(MemoryStateStore::default());
    state.apply_blank(&LogId::new(LeaderId { term, node_id: 8 }, index)).unwrap();
    StateMachine::new(state, Arc::new(NoObserver)).unwrap()
}

async fn snapshot(term: u64, index: u64) -> Snapshot {
    machine(term, index).get_current_snapshot().await.unwrap().unwrap()
}

#[tokio::test]
async fn a_snapshot_of_a_later_term_than_its_senders_is_refused_and_the_node_goes_on() {
    let node = alone(MemoryLogStore::default(), Arc::new(MemoryStateStore::default())).await;
    let refused = node.service().install(Vote::new_committed(1, 8), snapshot(2, 5).await).await;
    assert_eq!(refused.unwrap_err().code(), tonic::Code::FailedPrecondition);
    node.service().install(Vote::new_committed(2, 8), snapshot(2, 5).await).await.unwrap();
    assert_eq!(*node.applied().borrow(), 5);
}

#[tokio::test]
async fn a_snapshot_that_is_finished_late_does_not_replace_a_newer_one() {
    let mut machine = machine(1, 1);
    let mut late = machine.get_snapshot_builder().await;
    let Snapshot { meta, snapshot } = snapshot(2, 5).await;
    machine.install_snapshot(&meta, snapshot).await.unwrap();
    late.build_snapshot().await.unwrap();
    assert_eq!(machine.get_current_snapshot().await.unwrap().unwrap().meta, meta);
}
