//! Decides when each namespace is scanned for expiry notices.

use std::collections::BTreeMap;
use std::time::Duration;

use strongroom_base::record::Revision;
use tokio::time::Instant;

/// The last scan of each namespace, by its place.
#[derive(Default)]
pub(super) struct Schedule(BTreeMap<String, LastScan>);

struct LastScan {
    begun: Instant,
    /// The revision of the namespace's webhooks when the scan began.
    revision: Revision,
    is_running: bool,
    /// The scans that have failed since the last one that succeeded.
    failures: u32,
    /// When to repeat the scan, if it has failed.
    retry_at: Option<Instant>,
}

impl Schedule {
    /// Returns the namespaces to scan now, given the revision of each one's webhooks. The caller
    /// must report the end of each scan to [`Self::finish`].
    pub(super) fn start(
        &mut self,
        namespaces: &BTreeMap<String, Revision>,
        interval: Duration,
        now: Instant,
    ) -> Vec<String> {
        self.0.retain(|place, last| last.is_running || namespaces.contains_key(place));
        let mut due = Vec::new();
        for (place, revision) in namespaces {
            let last = self.0.get(place);
            if last.is_none_or(|last| last.is_due(*revision, interval, now)) {
                let unchanged = last.filter(|last| last.revision == *revision);
                due.push((unchanged.map(|last| last.begun), place, *revision));
            }
        }
        due.sort_by_key(|(begun, ..)| *begun);
        let running = self.0.values().filter(|last| last.is_running).count();
        due.truncate(SCANS_MAX.saturating_sub(running));
        let mut started = Vec::new();
        for (_, place, revision) in due {
            let failures = self.0.get(place).map_or(0, |last| last.failures);
            let scan =
                LastScan { begun: now, revision, is_running: true, failures, retry_at: None };
            self.0.insert(place.clone(), scan);
            started.push(place.clone());
        }
        started
    }

    /// Notes the end of a scan. A failed one is repeated after a pause that doubles each time.
    pub(super) fn finish<E>(&mut self, place: &str, outcome: &Result<(), E>, now: Instant) {
        let Some(last) = self.0.get_mut(place) else { return };
        let pause = RETRY_PAUSE_MIN.saturating_mul(2_u32.saturating_pow(last.failures));
        last.is_running = false;
        last.retry_at = outcome.is_err().then(|| now + pause.min(RETRY_PAUSE_MAX));
        last.failures = if outcome.is_err() { last.failures.saturating_add(1) } else { 0 };
    }
}

impl LastScan {
    fn is_due(&self, revision: Revision, interval: Duration, now: Instant) -> bool {
        !self.is_running
            && (revision != self.revision
                || now.duration_since(self.begun) >= interval
                || self.retry_at.is_some_and(|time| time <= now))
    }
}

/// The namespaces that are scanned at the same time.
const SCANS_MAX: usize = 4;

const RETRY_PAUSE_MIN: Duration = Duration::from_secs(1);
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(300);

#[cfg(test)]
mod tests;
