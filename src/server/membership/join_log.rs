//! Logs why a repeated attempt to join fails, without flooding the log.

use std::time::Duration;

use tokio::time::Instant;

/// Remembers what has been logged about the attempts to join through one source.
#[derive(Default)]
pub(super) struct JoinLog {
    /// The cause of the latest failures, and when the first of them happened.
    failing: Option<(Cause, Instant)>,
    has_informed: bool,
    warned_at: Option<Instant>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Cause {
    /// The other node answers, but is not initialized or is sealed, as on every first start.
    NotReady,
    /// The other node gives no usable answer, perhaps because it has not been started yet.
    Unreachable,
    /// Waiting will not help, because a certificate or this node's configuration is wrong.
    Fault,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Level {
    Debug,
    Info,
    Warn,
}

impl JoinLog {
    /// Logs a failed attempt.
    pub(super) fn failed(&mut self, reason: &str) {
        let reason = reason.split_whitespace().collect::<Vec<_>>().join(" ");
        match self.level(Cause::of(&reason), Instant::now()) {
            Level::Debug => tracing::debug!(reason, "cannot join yet; will retry"),
            Level::Info => tracing::info!(reason, "waiting for a cluster to join"),
            Level::Warn => tracing::warn!(reason, "cannot join the cluster; will retry"),
        }
    }

    fn level(&mut self, cause: Cause, now: Instant) -> Level {
        self.failing.take_if(|(last, _)| *last != cause);
        let (_, since) = *self.failing.get_or_insert((cause, now));
        let is_alarming = match cause {
            Cause::NotReady => false,
            Cause::Unreachable => now.duration_since(since) >= UNREACHABLE_GRACE,
            Cause::Fault => true,
        };
        if is_alarming && self.warned_at.is_none_or(|at| now.duration_since(at) >= WARNING_PAUSE) {
            (self.warned_at, self.has_informed) = (Some(now), true);
            return Level::Warn;
        }
        if std::mem::replace(&mut self.has_informed, true) { Level::Debug } else { Level::Info }
    }
}

impl Cause {
    /// Classifies a reason by its text, which is all that another node's answer provides.
    fn of(reason: &str) -> Self {
        let says = |texts: &[&str]| texts.iter().any(|text| reason.contains(text));
        // Only the error of a request that was sent has the first text.
        if !says(&["cannot join "]) || says(&["certificate", "Certificate", "corrupt message"]) {
            Self::Fault
        } else if says(&["not initialized", "is sealed"]) {
            Self::NotReady
        } else {
            Self::Unreachable
        }
    }
}

/// How long another node may be unreachable before that is worth a warning.
const UNREACHABLE_GRACE: Duration = Duration::from_secs(60);

/// The shortest time between two warnings about one source.
pub(super) const WARNING_PAUSE: Duration = Duration::from_secs(60);

#[cfg(test)]
mod tests;
