//! Compares this machine's clock with the time that the stored data has reached.

use std::path::Path;

use strongroom_base::clock::{Clock as _, EARLIEST, FAR, SystemClock, Timestamp};
use strongroom_base::record::{SystemKey, decode_timeline};
use strongroom_storage::store::{self, Depth};

use super::check::Check;

/// `server_pid` is the process of a server that has the directory open.
pub(super) fn run_checks(path: &Path, server_pid: Option<u32>) -> Check {
    let now = SystemClock.now();
    if now < EARLIEST {
        let text = format!("The clock shows {}, so it was reset.", now.rfc3339_seconds());
        return Check::warn(NAME, &text, ADVICE);
    }
    if server_pid.is_some() {
        return Check::skipped(NAME, "A running server reports vault_clock_error_seconds.");
    }
    let Some(logged) = logged(path) else {
        return Check::skipped(NAME, "There is no checkpoint that can be examined.");
    };
    let ahead = logged.since(now);
    if ahead <= FAR {
        return Check::ok(NAME, "The data is not ahead of the clock.");
    }
    let text = format!(
        "The data has reached {}, which is {} s ahead of this machine's clock. If most nodes' \
         clocks agree with this one, the cluster sets its time back when it starts.",
        logged.rfc3339_seconds(),
        ahead.as_secs(),
    );
    Check::warn(NAME, &text, ADVICE)
}

/// Returns the cluster time of the newest checkpoint. Other checks report a damaged one.
fn logged(path: &Path) -> Option<Timestamp> {
    let state = store::check_state(&path.join("state"), None, Depth::Startup).ok()?;
    let timeline = decode_timeline(state.system(SystemKey::Timeline).as_ref()).ok()?;
    Some(timeline.cluster_time(state.time?))
}

const NAME: &str = "Check Time Of Data";

const ADVICE: &str = "Check this machine's clock, and see docs/runbooks/clock-skew.md.";
