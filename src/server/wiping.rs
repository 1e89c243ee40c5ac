//! A sealed node wipes what keys and values have left on the stacks of its threads.

use std::sync::Arc;
use std::time::Duration;

use tokio::runtime::Handle;

use super::control::Control;
use crate::allocator::wipe_stack;
use crate::threads;

/// Runs until dropped. Not just once: requests that are under way keep their keys until they end, and
/// sealed nodes are sent tokens and shares too.
pub(super) async fn wipe_while_sealed(control: Arc<Control>) {
    let of_raft = control.consensus.replicated().and_then(|replicated| replicated.raft().runtime());
    let of_requests = Handle::current();
    loop {
        tokio::time::sleep(PAUSE).await;
        if control.barrier.is_sealed() {
            for runtime in of_raft.into_iter().chain([&of_requests]) {
                threads::on_each_worker(runtime, WORKERS_WAIT_MAX, wipe_stack);
                // Threads for what blocks take work in turn, and wipe as they end where they get none.
                drop(runtime.spawn_blocking(wipe_stack));
            }
        }
    }
}

const PAUSE: Duration = Duration::from_secs(1);

/// Well below any election timeout: a sealed node still votes.
const WORKERS_WAIT_MAX: Duration = Duration::from_millis(20);
