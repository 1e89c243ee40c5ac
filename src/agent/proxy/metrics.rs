//! The metrics of the process, under the names that Vault's agent gives them.

use hyper::StatusCode;
use hyper::header::{CONTENT_TYPE, HeaderValue};
use strongroom_base::clock::{Clock as _, SystemClock};
use strongroom_base::platform::host_name;
use strongroom_base::telemetry::{Settings, Telemetry};

use super::message::{Reply, Request};

pub(super) struct Metrics(Telemetry);

impl Metrics {
    /// Makes the `metrics` macros of this process record here.
    pub(super) fn install(config: &strongroom_config::Telemetry) -> Self {
        let telemetry = Telemetry::new(Settings {
            prefix: config.metrics_prefix.clone(),
            retention: config.prometheus_retention_time,
            host: config.enable_hostname_label.then(host_name),
            ..Settings::default()
        });
        telemetry.install();
        for name in [SUCCESSES, CLIENT_ERRORS, ERRORS, HITS, MISSES] {
            metrics::counter!(name).increment(0);
        }
        Self(telemetry)
    }

    /// Answers in the format that the query or else the `Accept` header asks for.
    pub(super) fn answer(&self, request: &Request) -> Reply {
        let accept = request.header("accept").unwrap_or_default();
        let is_scraper = accept.contains("openmetrics") || accept.contains("prometheus");
        let default = if is_scraper { "prometheus" } else { "" };
        match request.query("format").unwrap_or(default) {
            "" => Reply::json(StatusCode::OK, &self.0.json(None, SystemClock.now())),
            "prometheus" if self.0.has_prometheus() => {
                let mut reply = Reply::new(StatusCode::OK, self.0.prometheus(None).into());
                reply.headers.insert(CONTENT_TYPE, HeaderValue::from_static(PROMETHEUS_TEXT));
                reply
            }
            "prometheus" => Reply::error(StatusCode::BAD_REQUEST, "prometheus is not enabled"),
            other => {
                let text = format!("metric response format {other:?} unknown");
                Reply::error(StatusCode::BAD_REQUEST, &text)
            }
        }
    }
}

pub(super) fn count(name: &'static str) {
    metrics::counter!(name).increment(1);
}

/// Responses with a status below 400.
pub(super) const SUCCESSES: &str = "agent.proxy.success";
/// Errors that the server answered with.
pub(super) const CLIENT_ERRORS: &str = "agent.proxy.client_error";
/// Requests that the server did not answer.
pub(super) const ERRORS: &str = "agent.proxy.error";
pub(super) const HITS: &str = "agent.cache.hit";
pub(super) const MISSES: &str = "agent.cache.miss";

const PROMETHEUS_TEXT: &str = "text/plain; version=0.0.4; charset=utf-8";
