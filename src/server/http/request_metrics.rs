//! Records the number and duration of responses by status. Metric handles are cached, because a
//! lookup costs more than an update.

use std::sync::OnceLock;
use std::time::Duration;

use hyper::StatusCode;
use metrics::{Counter, Histogram, counter, histogram};

/// Counts a response in the recorder that the process had when it first sent that status.
pub(super) fn count(status: StatusCode, time: Duration) {
    static TIMES: OnceLock<Histogram> = OnceLock::new();
    static STATUSES: [OnceLock<Counter>; STATUS_LIMIT] = [const { OnceLock::new() }; STATUS_LIMIT];
    if let Some(answers) = STATUSES.get(usize::from(status.as_u16())) {
        let new = || counter!("http.requests", "status" => status.as_str().to_owned());
        answers.get_or_init(new).increment(1);
    }
    TIMES.get_or_init(|| histogram!("http.request.duration_seconds")).record(time);
}

/// A status has three digits.
const STATUS_LIMIT: usize = 1000;
