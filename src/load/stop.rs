//! Ends a benchmark early.

use tokio::sync::watch;

/// A flag that makes clients send no further request. Its clones share it.
///
/// Requests in progress are never cancelled: one whose client hangs up may still take effect, and
/// could do so after the clean-up.
#[derive(Clone)]
pub struct Stop(watch::Sender<bool>);

impl Default for Stop {
    fn default() -> Self {
        Self(watch::Sender::new(false))
    }
}

impl Stop {
    /// Sets the flag.
    pub fn set(&self) {
        self.0.send_replace(true);
    }

    /// Returns whether the flag is set.
    pub fn is_set(&self) -> bool {
        *self.0.borrow()
    }

    pub(crate) async fn wait(&self) {
        let mut receiver = self.0.subscribe();
        // It cannot fail while `self` holds a sender.
        let _: bool = receiver.wait_for(|is_set| *is_set).await.is_ok();
    }
}
