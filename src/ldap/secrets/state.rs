//! What a mount keeps in memory. All of it may be lost in a failover, which only makes the next
//! leader assume that anything it finds pending has reached the directory.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use strongroom_sdk::keyed_lock::KeyedLock;
use strongroom_sdk::password::Password;
use tokio::sync::OwnedMutexGuard;

use super::undo::Progress;

#[derive(Default)]
pub(super) struct State {
    turns: KeyedLock,
    /// For each account, a pending password that the directory is known not to have.
    pub(super) unsent: Arc<Mutex<BTreeMap<String, (Password, Unsent)>>>,
    /// How far each creation of a user got whose handler has failed, until it is rolled back.
    pub(super) failed: Arc<Mutex<BTreeMap<String, Progress>>>,
}

/// Why the directory does not have a password.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(super) enum Unsent {
    New,
    Refused,
}

impl State {
    /// Waits until nobody else is changing this account or entry, so that an older change is never
    /// sent after a newer one. The caller reads its record afterwards.
    pub(super) async fn take_turn(&self, id: &str) -> OwnedMutexGuard<()> {
        self.turns.lock(id).await
    }

    pub(super) fn mark_unsent(&self, account: &str, password: &Password, why: Unsent) {
        self.unsent.lock().insert(account.to_owned(), (password.clone(), why));
    }

    pub(super) fn unsent(&self, account: &str, password: &Password) -> Option<Unsent> {
        self.unsent.lock().get(account).filter(|(known, _)| known == password).map(|(_, why)| *why)
    }

    pub(super) fn clear_unsent(&self, account: &str) {
        self.unsent.lock().remove(account);
    }
}
