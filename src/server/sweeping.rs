//! Records that are no longer in use leave memory.

use std::sync::Arc;
use std::time::Duration;

use crate::barrier::Barrier;

/// Runs until dropped.
pub(super) async fn sweep_cache(barrier: Arc<Barrier>) {
    loop {
        tokio::time::sleep(PAUSE).await;
        let barrier = barrier.clone();
        // It fails only with its runtime.
        drop(tokio::task::spawn_blocking(move || barrier.sweep_cache()).await);
    }
}

/// What is asked for less often than this costs next to nothing to parse each time.
const PAUSE: Duration = Duration::from_secs(15);
