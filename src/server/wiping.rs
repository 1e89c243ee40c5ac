//! A sealed node wipes what keys and values have left on the stacks of its threads.

use std::sync::Arc;
use std::time::Duration;

use tokio::runtime::Handle;

use super::control::Control;
use crate::threads::Collector;

/// Runs until dropped. Not just once: requests that are under way keep their keys until they end, and
/// sealed nodes are sent tokens and shares too.
pub(super) async fn wipe_while_sealed(control: Arc<Control>) {
    let of_raft = control.consensus.replicated().and_then(|replicated| replicated.raft().runtime());
    let mut collector = Collector::new(of_raft.cloned().into_iter().chain([Handle::current()]));
    loop {
        tokio::time::sleep(PAUSE).await;
        if control.barrier.is_sealed() {
            collector.begin_round();
        }
    }
}

const PAUSE: Duration = Duration::from_secs(1);
