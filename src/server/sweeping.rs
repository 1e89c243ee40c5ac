//! Records that are no longer in use leave memory, and so does a loaded snapshot whose time is over.

use std::sync::Arc;
use std::time::Duration;

use super::control::Control;
use crate::barrier::{Barrier, Pasts};
use crate::clock::Timestamp;

/// Runs until dropped.
pub(super) async fn sweep_caches(control: Arc<Control>) {
    sweep_every(PAUSE, &control.barrier, &control.past, || control.now()).await;
}

async fn sweep_every(
    pause: Duration,
    barrier: &Arc<Barrier>,
    past: &Arc<Pasts>,
    now: impl Fn() -> Timestamp,
) {
    loop {
        tokio::time::sleep(pause).await;
        let (barrier, past, now) = (barrier.clone(), past.clone(), now());
        let sweep = move || {
            barrier.sweep_cache();
            past.sweep(now);
        };
        // It fails only with its runtime.
        drop(tokio::task::spawn_blocking(sweep).await);
    }
}

/// What is asked for less often than this costs next to nothing to parse each time.
const PAUSE: Duration = Duration::from_secs(15);

#[cfg(test)]
mod tests;
