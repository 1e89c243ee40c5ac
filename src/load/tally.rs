//! Counts responses and their latencies.

use std::time::Duration;

use sketches_ddsketch::{Config, DDSketch};

use crate::Error;

/// The outcome of a load. Its memory does not grow with the number of requests.
#[derive(Clone)]
pub struct Tally {
    /// The time from the first request to the last response.
    pub elapsed: Duration,
    /// The number of requests that failed. They count towards neither the rate nor the latency.
    pub errors: usize,
    /// One of the failures.
    pub first_error: Option<Error>,
    milliseconds: DDSketch,
}

impl Default for Tally {
    fn default() -> Self {
        let milliseconds = DDSketch::new(Config::defaults());
        Self { elapsed: Duration::ZERO, errors: 0, first_error: None, milliseconds }
    }
}

impl Tally {
    /// Returns the number of requests that succeeded.
    pub fn requests(&self) -> usize {
        self.milliseconds.count()
    }

    /// Returns the successful requests per second.
    pub fn rate(&self) -> f64 {
        self.requests() as f64 / self.elapsed.as_secs_f64().max(f64::EPSILON)
    }

    /// Returns a quantile of the latency in milliseconds, to within 1%, if any request succeeded.
    pub fn latency(&self, quantile: f64) -> Option<f64> {
        let estimate = self.milliseconds.quantile(quantile).ok()??;
        Some(estimate.min(self.milliseconds.max()?))
    }

    /// Counts one request.
    pub fn record(&mut self, outcome: Result<Duration, Error>) {
        match outcome {
            Ok(latency) => self.milliseconds.add(latency.as_secs_f64() * 1000.0),
            Err(error) => {
                self.errors += 1;
                self.first_error.get_or_insert(error);
            }
        }
    }

    /// Adds the requests and the time of another tally.
    pub fn merge(&mut self, other: &Self) {
        self.elapsed += other.elapsed;
        self.errors += other.errors;
        self.first_error = self.first_error.take().or_else(|| other.first_error.clone());
        // It fails only for sketches with different settings.
        let _: bool = self.milliseconds.merge(&other.milliseconds).is_ok();
    }
}
