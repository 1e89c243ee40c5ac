//! Waits for the processes that a shell has started, which may outlive it.

use std::sync::Arc;
use std::time::Duration;

use strongroom_base::platform::{Recipient, Signal};
use tokio::time::{Instant, sleep};

/// The process group of a shell. Its ID cannot be reused while it has members.
pub(super) struct Group {
    members: Arc<Recipient>,
    stop_signal: Signal,
    stop_timeout: Duration,
    /// Set once the members were asked to stop.
    kill_at: Option<Instant>,
}

impl Group {
    pub(super) fn new(
        members: Arc<Recipient>,
        stop_signal: Signal,
        stop_timeout: Duration,
    ) -> Self {
        Self { members, stop_signal, stop_timeout, kill_at: None }
    }

    pub(super) fn signal(&mut self, signal: Signal) {
        if signal == self.stop_signal && self.kill_at.is_none() {
            self.kill_at = Some(Instant::now() + self.stop_timeout);
            adopt_orphans(true);
        }
        if let Err(error) = self.members.signal(signal) {
            tracing::debug!("cannot send {signal} to the process group: {error}");
        }
    }

    /// Stops the members that are left after the shell was waited for. It is safe to cancel.
    pub(super) async fn end(&mut self) {
        while self.members.has_members() {
            match self.kill_at {
                None => self.signal(self.stop_signal),
                Some(at) if at + KILL_WAIT <= Instant::now() => break,
                Some(at) if at <= Instant::now() => self.signal(Signal::SIGKILL),
                Some(_) => {}
            }
            sleep(POLL_INTERVAL).await;
        }
        adopt_orphans(false);
    }
}

fn adopt_orphans(adopts: bool) {
    if let Err(error) = Recipient::adopt_orphans(adopts) {
        tracing::debug!("cannot adopt the children of the shell: {error}");
    }
}

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// What is still in the group this long after SIGKILL has ended, but was not waited for.
const KILL_WAIT: Duration = Duration::from_secs(1);
