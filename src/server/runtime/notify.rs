//! Notifies the service manager as `sd_notify(3)` describes, with datagrams of `NAME=value` lines
//! to the socket in `NOTIFY_SOCKET`.
//!
//! The existing crates for this set or unset environment variables, which other threads may be
//! reading. The protocol is a single datagram, so it is implemented here.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use strongroom_base::platform::ServiceManager;
use strongroom_config::env::Env;
use tokio::time::{Instant, sleep, timeout};

use crate::control::Control;
use crate::http::Prober;
use crate::node::consensus::Role;
use crate::runtime::tasks::Pulses;

/// The service manager; nobody where none asked to be told.
#[derive(Debug, Default)]
pub struct Notify {
    manager: Option<ServiceManager>,
    /// How long it waits for a sign of life.
    watchdog: Option<Duration>,
    has_failed: AtomicBool,
}

impl Notify {
    /// As `NOTIFY_SOCKET`, `WATCHDOG_USEC` and `WATCHDOG_PID` say.
    ///
    /// # Errors
    /// Where one of them cannot be used, with its name.
    pub fn of(env: Env<'_>) -> Result<Self, String> {
        let set = |name: &str| env(name).filter(|value| !value.is_empty());
        let Some(name) = set("NOTIFY_SOCKET") else { return Ok(Self::default()) };
        // A manager that does not read must not stop the server.
        let manager = ServiceManager::at(&name, SEND_TIME_MAX);
        let manager = Some(
            manager.map_err(|error| format!("the variable NOTIFY_SOCKET, {name:?}: {error}"))?,
        );
        let own = std::process::id().to_string();
        let watchdog = match set("WATCHDOG_USEC") {
            Some(_) if set("WATCHDOG_PID").is_some_and(|id| id != own) => None,
            Some(text) => match text.parse() {
                Ok(0) | Err(_) => {
                    return Err(format!(
                        "the variable WATCHDOG_USEC, {text:?}: must be a positive \
                         number of microseconds"
                    ));
                }
                Ok(microseconds) => Some(Duration::from_micros(microseconds)),
            },
            None => None,
        };
        Ok(Self { manager, watchdog, has_failed: AtomicBool::new(false) })
    }

    pub fn is_wanted(&self) -> bool {
        self.manager.is_some()
    }

    /// It has started, or has reloaded.
    pub fn ready(&self) {
        self.send("READY=1");
    }

    pub fn reloading(&self) {
        let Some(manager) = &self.manager else { return };
        let microseconds = manager.now().as_micros();
        self.send(&format!("RELOADING=1\nMONOTONIC_USEC={microseconds}"));
    }

    pub fn stopping(&self) {
        self.send("STOPPING=1\nSTATUS=shutting down: waiting for requests in flight");
    }

    /// In words, for `systemctl status`; one line.
    pub fn status(&self, text: &str) {
        self.send(&format!("STATUS={}", text.replace('\n', " ")));
    }

    /// Extends the start timeout now, and again for as long as the returned future runs. Reading a
    /// long log can take more time than the service manager allows by default.
    pub fn keep_starting(self: Arc<Self>) -> impl Future<Output = ()> {
        self.extend_timeout();
        async move {
            loop {
                sleep(START_EXTENSION / 4).await;
                self.extend_timeout();
            }
        }
    }

    /// Feeds the watchdog, if there is one, for as long as the future is polled. It suits a process
    /// with a single thread, in which anything that blocks also stops this timer.
    pub async fn keep_alive(&self) -> std::convert::Infallible {
        let Some(limit) = self.watchdog else { return std::future::pending().await };
        loop {
            self.alive();
            sleep(limit / 3).await;
        }
    }

    fn extend_timeout(&self) {
        self.send(&format!("EXTEND_TIMEOUT_USEC={}", START_EXTENSION.as_micros()));
    }

    fn alive(&self) {
        self.send("WATCHDOG=1");
    }

    fn send(&self, text: &str) {
        let Some(manager) = &self.manager else { return };
        match manager.send(text) {
            Ok(()) => self.has_failed.store(false, Ordering::Relaxed),
            Err(error) => self.failed(&error),
        }
    }

    /// Once, until it succeeds again: it would be told every second.
    fn failed(&self, error: &io::Error) {
        if !self.has_failed.swap(true, Ordering::Relaxed) {
            tracing::warn!(%error, "cannot notify the service manager (NOTIFY_SOCKET)");
        }
    }
}

/// What has to be alive for the server to be.
pub(crate) struct Life {
    pub(crate) control: Arc<Control>,
    pub(crate) pulses: Pulses,
    pub(crate) listeners: Vec<Prober>,
}

/// Tells the service manager what state the node is in, and that it lives, as long as it does.
///
/// A bare timer would go on while the server stands still. So each sign of life is given only
/// after this node's state could be read (no lock is held for good), each listener's loop has
/// answered, raft's has, and no task has panicked or keeps its thread.
pub(crate) async fn tell(notify: Arc<Notify>, life: Life) {
    let tick = notify.watchdog.map_or(STATUS_TICK, |limit| STATUS_TICK.min(limit / 4));
    let mut told = String::new();
    let mut fault_told = None;
    let mut last: Option<Instant> = None;
    loop {
        let status = status(&life.control);
        if status != told {
            notify.status(&status);
            told = status;
        }
        if let Some(limit) = notify.watchdog
            && last.is_none_or(|last| last.elapsed() >= limit / 3)
        {
            let fault = life.fault(limit / 2).await;
            match &fault {
                None => {
                    notify.alive();
                    last = Some(Instant::now());
                }
                Some(fault_now) if fault != fault_told => {
                    tracing::error!(
                        fault = fault_now,
                        "withholding the watchdog notification; the service manager will stop \
                         this process unless it recovers"
                    );
                }
                Some(_) => {}
            }
            fault_told = fault;
        }
        sleep(tick).await;
    }
}

impl Life {
    /// What does not answer within `limit`.
    async fn fault(&self, limit: Duration) -> Option<String> {
        if let Some(fault) = self.pulses.fault(limit) {
            return Some(fault);
        }
        let asked = async {
            for listener in &self.listeners {
                if !listener.answers().await {
                    return Some(format!("the listener on {} has stopped", listener.address()));
                }
            }
            let node = self.control.context.consensus.replicated()?;
            node.raft().is_initialized().await.err().map(|error| format!("raft: {error}"))
        };
        let late = || format!("a listener or Raft has not responded for {} ms", limit.as_millis());
        timeout(limit, asked).await.unwrap_or_else(|_| Some(late()))
    }
}

fn status(control: &Control) -> String {
    if control.context.is_removed() {
        return "removed from the cluster: remove the data directory to join again".to_owned();
    }
    if control.context.barrier.is_sealed() {
        let (given, _, pending) = control.shares_so_far();
        let configuration = match control.context.seal_configuration() {
            Ok(found) => found.or(pending),
            Err(error) => return format!("sealed: {error}"),
        };
        return match configuration {
            Some(configuration) => {
                format!("sealed: {given} of {} unseal keys given", configuration.threshold())
            }
            None => "not initialized: `strongroom operator init`".to_owned(),
        };
    }
    match control.context.consensus.role() {
        Role::Active => "active".to_owned(),
        Role::Standby(Some(leader)) => format!("standby: {} is active", leader.name),
        Role::Standby(None) => "standby: no node is active".to_owned(),
    }
}

const STATUS_TICK: Duration = Duration::from_secs(1);
const SEND_TIME_MAX: Duration = Duration::from_secs(1);
const START_EXTENSION: Duration = Duration::from_secs(60);

#[cfg(test)]
mod tests;
