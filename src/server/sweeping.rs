//! Records that are no longer in use leave memory, and so does a loaded snapshot whose time is over.

use std::sync::Arc;
use std::time::Duration;

use super::control::Control;

/// Runs until dropped.
pub(super) async fn sweep_caches(control: Arc<Control>) {
    loop {
        tokio::time::sleep(PAUSE).await;
        let (barrier, past, now) = (control.barrier.clone(), control.past.clone(), control.now());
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
