//! Wakes a device's thread once for many records (group commit).
//!
//! Waking a thread and writing to a file cost more than a record does. So a request that has queued
//! a record lets the other ready requests run before it rings, and the first to ring does so for all.
//! Each of them can ring, so none depends on a request whose thread is busy. No timer is involved.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

pub(super) struct Bell {
    sender: SyncSender<()>,
    /// How often it has been rung.
    rings: AtomicU64,
}

/// The duty to wake the thread for a job that is queued. Dropping it rings the bell, unless that
/// has been rung since the job was queued.
pub(super) struct Ring {
    bell: Arc<Bell>,
    rings_before: u64,
}

impl Bell {
    /// Returns a bell and its thread's end, which must empty the queue after each message.
    pub(super) fn new() -> (Arc<Self>, Receiver<()>) {
        let (sender, receiver) = sync_channel(1);
        (Arc::new(Self { sender, rings: AtomicU64::new(0) }), receiver)
    }

    /// Must be called after each job has been queued.
    pub(super) fn owe(self: &Arc<Self>) -> Ring {
        // It writes, unlike a load, so that the next to ring also publishes this caller's job.
        let rings_before = self.rings.fetch_add(0, Ordering::SeqCst);
        Ring { bell: self.clone(), rings_before }
    }
}

impl Ring {
    /// Rings once the tasks that are ready on this thread have run.
    pub(super) async fn after_others(self) {
        tokio::task::yield_now().await;
        drop(self);
    }
}

impl Drop for Ring {
    fn drop(&mut self) {
        let (Bell { sender, rings }, before) = (&*self.bell, self.rings_before);
        let next = before.wrapping_add(1);
        if rings.compare_exchange(before, next, Ordering::SeqCst, Ordering::SeqCst).is_ok() {
            // If the channel is full, the thread has yet to take that message and empty the queue.
            sender.try_send(()).unwrap_or_default();
        }
    }
}

#[cfg(test)]
mod tests;
