//! When a node makes its checkpoints: not when the others do, and once a load has ended.

use std::sync::Arc;
use std::time::Duration;

use tokio::runtime::Handle;

use super::replicated::StartError;
use crate::allocator;
use crate::raft::{DiskStateStore, Options, RaftLog};
use crate::store::StateOptions;

/// With checkpoints up to a quarter sooner, by the node's id. All nodes apply the same entries: with the
/// same bounds all disks would be busy at the same time, and no quorum left that is quick.
pub(super) fn staggered(
    id: u64,
    mut raft: Options,
    mut state: StateOptions,
) -> (Options, StateOptions) {
    let [steps, ..] = id.to_le_bytes();
    raft.snapshot_every_entries -= raft.snapshot_every_entries / 1024 * u64::from(steps);
    state.checkpoint_bytes -= state.checkpoint_bytes / 1024 * usize::from(steps);
    (raft, state)
}

/// Whenever writes have ebbed: what they have left in memory goes to disk, so that a restart need not
/// apply it again, and the memory to the system. That is given back at each look from then on: reads
/// take memory too, and so do connections, which end at any time.
pub(super) fn watch_load(
    raft: &Arc<RaftLog>,
    store: &Arc<DiskStateStore>,
) -> Result<(), StartError> {
    let runtime = raft.runtime().ok_or("raft has no runtime")?;
    let runtimes = [runtime.clone(), Handle::current()];
    let (raft, store, mut load) = (Arc::downgrade(raft), Arc::downgrade(store), Load::default());
    drop(runtime.spawn(async move {
        loop {
            tokio::time::sleep(LOOK).await;
            let Some(state) = store.upgrade().map(|store| store.state().clone()) else { return };
            let has_room = raft.upgrade().is_some_and(|raft| raft.disk_room() > 0);
            match load.look(state.overlay_bytes(), has_room) {
                // One that fails tells that itself.
                Some(Due::Checkpoint) => {
                    drop(tokio::task::spawn_blocking(move || state.checkpoint()).await)
                }
                Some(Due::Memory) => allocator::give_back(&runtimes),
                None => {}
            }
        }
    }));
    Ok(())
}

#[derive(Debug, Eq, PartialEq)]
enum Due {
    Checkpoint,
    Memory,
}

#[derive(Default)]
struct Load {
    /// At the last look.
    overlay_bytes: usize,
}

impl Load {
    fn look(&mut self, overlay_bytes: usize, has_room: bool) -> Option<Due> {
        let before = std::mem::replace(&mut self.overlay_bytes, overlay_bytes);
        if before.abs_diff(overlay_bytes) > QUIET_BYTES_MAX {
            return None;
        }
        // A full disk ends writes too, and a checkpoint that fails ends the node.
        if overlay_bytes >= CHECKPOINT_BYTES_MIN && has_room {
            *self = Self::default();
            return Some(Due::Checkpoint);
        }
        Some(Due::Memory)
    }
}

const LOOK: Duration = Duration::from_secs(5);

/// Between two looks: some twenty secrets a second.
const QUIET_BYTES_MAX: usize = 256 << 10;

const CHECKPOINT_BYTES_MIN: usize = 4 << 20;

#[cfg(test)]
mod tests;
