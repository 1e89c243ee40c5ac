use bytes::Bytes;
use futures_util::FutureExt as _;

use super::*;
use crate::raft::callers::BUSY;
use crate::raft::tests::alone;
use crate::raft::{MemoryLogStore, MemoryStateStore};

/// On one thread, which does not yield: the requests' turns never end, and no timer fires.
#[tokio::test]
async fn a_group_waits_for_requests_that_are_ready_only_until_it_has_enough() {
    let node = alone(MemoryLogStore::default(), Arc::new(MemoryStateStore::default())).await;
    let proposals = &node.proposals;
    proposals.callers.note();
    let begin_group = || {
        *proposals.lock() = Gathered { is_at_work: true, before: BUSY, ..Gathered::default() };
    };
    let join = || assert!(proposals.propose(Payload(Bytes::new())).now_or_never().is_none());

    begin_group();
    (0..=ENOUGH).for_each(|_| join());
    assert!(proposals.gather().now_or_never().is_some(), "they came while another was under way");

    begin_group();
    let mut gathering = pin!(proposals.gather());
    for joined in 0..ENOUGH {
        assert!(gathering.as_mut().now_or_never().is_none(), "with {joined}");
        join();
    }
    assert!(gathering.now_or_never().is_some());
    node.shutdown().await;
}
