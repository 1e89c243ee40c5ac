//! Implements [`sys::Process`], through which the `sys/` routes inspect and configure the process.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use serde_json::{Map, Value, json};
use strongroom_base::clock::Timestamp;
use strongroom_sdk::request::{Error, Operation, Request};
use strongroom_system::sys;
use tokio::sync::Notify;

use crate::http::Tls;
use crate::observe::host;
use crate::observe::log::log;
use crate::observe::traffic::Traffic;

/// The process that a node runs in.
#[derive(Default)]
pub struct NodeProcess {
    /// Without secrets.
    configuration: Mutex<Map<String, Value>>,
    closed: sys::ClosedEndpoints,
    /// Each request takes the next shard, so that concurrent ones seldom share a lock.
    in_flight: [InFlight; 16],
    /// Requests so far.
    entered: AtomicU64,
    /// Asks whoever runs the node to do what SIGHUP does.
    reload: Notify,
    pub(crate) traffic: Traffic,
    listener_tls: Mutex<Vec<Weak<Tls>>>,
}

/// Requests at work, by the order in which they came.
type InFlight = Mutex<BTreeMap<u64, Shown>>;

/// What is told of a request at work. Few ask, so that it is written only then.
struct Shown {
    id: String,
    begun: Timestamp,
    remote: Option<SocketAddr>,
    path: String,
    operation: Operation,
}

impl Shown {
    fn json(&self) -> Value {
        json!({
            "start_time": self.begun.rfc3339(),
            "client_remote_address": self.remote.map(|remote| remote.to_string()).unwrap_or_default(),
            "request_path": format!("/v1/{}", self.path),
            "request_method": method(self.operation),
            "client_id": "",
        })
    }
}

/// A request at work, until it is dropped.
pub struct AtWork<'p> {
    number: u64,
    requests: &'p InFlight,
}

impl NodeProcess {
    pub fn new(configuration: Map<String, Value>) -> Self {
        Self { configuration: Mutex::new(configuration), ..Self::default() }
    }

    #[must_use]
    pub(crate) fn closing(self, closed: sys::ClosedEndpoints) -> Self {
        Self { closed, ..self }
    }

    /// Updates one key of the sanitized configuration after a reload.
    pub(crate) fn show_setting(&self, key: &str, value: Value) {
        let mut shown = self.configuration.lock();
        shown.insert(key.to_owned(), value);
    }

    pub(crate) fn add_listener(&self, tls: &Arc<Tls>) {
        self.listener_tls.lock().push(Arc::downgrade(tls));
    }

    /// Returns the certificates that the listeners serve now, in DER.
    pub(crate) fn listener_certificates(&self) -> Vec<Vec<u8>> {
        let listeners = self.listener_tls.lock();
        listeners.iter().filter_map(Weak::upgrade).map(|tls| tls.certificate()).collect()
    }

    /// Shows the request among those under way. What it holds is what the listener let in.
    pub fn enter(&self, request: &Request, now: Timestamp) -> AtWork<'_> {
        let shown = Shown {
            id: request.id.clone(),
            begun: now,
            remote: request.remote,
            path: request.path.clone(),
            operation: request.operation,
        };
        let number = self.entered.fetch_add(1, Ordering::Relaxed);
        let [first, ..] = &self.in_flight;
        let shard = usize::try_from(number % self.in_flight.len() as u64).unwrap_or_default();
        let requests = self.in_flight.get(shard).unwrap_or(first);
        requests.lock().insert(number, shown);
        AtWork { number, requests }
    }

    /// Returns once a reload is asked for.
    pub async fn reload_asked(&self) {
        self.reload.notified().await;
    }
}

impl Drop for AtWork<'_> {
    fn drop(&mut self) {
        self.requests.lock().remove(&self.number);
    }
}

impl sys::Process for NodeProcess {
    fn log_levels(&self) -> BTreeMap<String, String> {
        log().levels()
    }

    fn set_log_level(&self, logger: Option<&str>, level: Option<&str>) -> Result<(), Error> {
        log().set(logger, level)
    }

    fn check_monitor(&self, level: &str, format: &str) -> Result<(), Error> {
        log().check(level, format).map(drop)
    }

    fn host_info(&self) -> Map<String, Value> {
        host::host_info()
    }

    fn in_flight(&self) -> Map<String, Value> {
        let mut all = BTreeMap::new();
        for requests in &self.in_flight {
            for (number, shown) in requests.lock().iter() {
                all.insert(*number, (shown.id.clone(), shown.json()));
            }
        }
        all.into_values().collect()
    }

    fn configuration(&self) -> Map<String, Value> {
        self.configuration.lock().clone()
    }

    fn closed_endpoints(&self) -> sys::ClosedEndpoints {
        self.closed
    }

    fn reload(&self, subsystem: &str) -> bool {
        let known = RELOADED.contains(&subsystem);
        if known {
            self.reload.notify_one();
        }
        known
    }
}

fn method(operation: Operation) -> &'static str {
    match operation {
        Operation::Create | Operation::Update => "POST",
        Operation::Delete => "DELETE",
        Operation::Header => "HEAD",
        Operation::Help | Operation::Read => "GET",
        Operation::List => "LIST",
        Operation::Recover => "RECOVER",
        Operation::Patch => "PATCH",
        Operation::Scan => "SCAN",
    }
}

/// They are read together.
const RELOADED: &[&str] = &["log", "tls"];
