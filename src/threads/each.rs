//! Work for every thread of a runtime, those that sleep too.
//!
//! tokio wakes the worker that fell asleep last, and no more than there is work for: of many, some sleep
//! from one burst of requests to the next, however many short tasks come in between.

use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::{Duration, Instant};

use tokio::runtime::Handle;

/// Returns at once. Each worker is kept until all have come, so that none takes another's turn; the runtime
/// does nothing else meanwhile. One that has not come within `wait_max` may be left out.
pub fn on_each_worker(
    runtime: &Handle,
    wait_max: Duration,
    work: impl Fn() + Clone + Send + 'static,
) {
    let workers = runtime.metrics().num_workers();
    #[expect(clippy::disallowed_methods, reason = "threads wait by the real clock")]
    let begun = Instant::now();
    let meeting = Arc::new((Mutex::new(workers), Condvar::new()));
    for _ in 0..workers {
        let (meeting, work) = (meeting.clone(), work.clone());
        drop(runtime.spawn(async move {
            let (missing, all_there) = &*meeting;
            let mut missing = missing.lock().unwrap_or_else(PoisonError::into_inner);
            *missing -= 1;
            if *missing == 0 {
                all_there.notify_all();
            }
            let left = wait_max.saturating_sub(begun.elapsed());
            drop(all_there.wait_timeout_while(missing, left, |missing| *missing > 0));
            work();
        }));
    }
}

#[cfg(test)]
mod tests;
