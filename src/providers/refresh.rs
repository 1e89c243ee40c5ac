//! Lets the callers that need the same credentials share one fetch, whether it succeeds or fails.

use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::{Mutex, MutexGuard};

use crate::Error;

/// Orders the fetches of one cached credential.
#[derive(Default)]
pub(crate) struct Refresh {
    /// The error of the last fetch, if it failed. It is locked during a fetch.
    failure: Mutex<Option<Error>>,
    failures: AtomicU64,
}

/// The right to fetch. If it is dropped without an outcome, the next caller fetches.
pub(crate) struct Turn<'r> {
    failure: MutexGuard<'r, Option<Error>>,
    failures: &'r AtomicU64,
}

impl Refresh {
    /// Returns whether a fetch is in progress. A caller whose credential still works need not wait.
    pub(crate) fn is_running(&self) -> bool {
        self.failure.try_lock().is_err()
    }

    /// Waits for the fetch in progress, if any. The caller must then look at its cache again.
    ///
    /// # Errors
    /// Returns the error of that fetch, so that the callers do not time out one after another.
    pub(crate) async fn turn(&self) -> Result<Turn<'_>, Error> {
        let before = self.failures.load(Ordering::Acquire);
        let failure = self.failure.lock().await;
        let has_failed_since = self.failures.load(Ordering::Acquire) != before;
        let shared = failure.as_ref().filter(|_| has_failed_since).cloned();
        shared.map_or(Ok(Turn { failure, failures: &self.failures }), Err)
    }
}

impl Turn<'_> {
    /// Ends the turn and passes the outcome through. A new credential must be in the cache by now.
    pub(crate) fn finish<T>(mut self, outcome: Result<T, Error>) -> Result<T, Error> {
        *self.failure = outcome.as_ref().err().cloned();
        if outcome.is_err() {
            self.failures.fetch_add(1, Ordering::Release);
        }
        outcome
    }
}
