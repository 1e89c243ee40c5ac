//! Runs the commands of templates, one at a time and without holding up renders.

use std::collections::VecDeque;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use strongroom_base::duration::go_duration;
use strongroom_base::platform::Signal;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::exec::{CommandLine, Process};
use crate::template::matches_pattern;

/// The command that follows a change of a template's destination.
#[derive(Debug, Eq, PartialEq)]
pub(super) struct Hook {
    pub(super) command: CommandLine,
    /// Zero sets no limit.
    pub(super) timeout: Duration,
    /// Sent after the timeout, and followed by SIGKILL after `kill_timeout`.
    pub(super) kill_signal: Signal,
    pub(super) kill_timeout: Duration,
    /// Patterns of the variables to inherit, of which those in `denied` are left out.
    pub(super) allowed: Vec<String>,
    pub(super) denied: Vec<String>,
    pub(super) added: Vec<(String, String)>,
}

/// The commands that are running or due. Dropping it kills the one that runs.
#[derive(Default)]
pub(super) struct Hooks {
    /// Holds each command once, so templates that change together cause one reload.
    waiting: VecDeque<Arc<Hook>>,
    running: JoinSet<Result<(), String>>,
}

impl Hooks {
    pub(super) fn add(&mut self, hook: Option<&Arc<Hook>>) {
        if let Some(hook) = hook.filter(|hook| !self.waiting.contains(hook)) {
            self.waiting.push_back(Arc::clone(hook));
        }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.waiting.is_empty() && self.running.is_empty()
    }

    /// Starts the next command if none is running, and waits for its end. It is safe to cancel.
    pub(super) async fn next(&mut self) -> Result<(), String> {
        if self.running.is_empty()
            && let Some(hook) = self.waiting.pop_front()
        {
            self.running.spawn(async move {
                let name = hook.command.name();
                hook.run().await.map_err(|text| format!("the command {name} {text}"))
            });
        }
        match self.running.join_next().await {
            Some(ended) => ended.unwrap_or_else(|error| Err(error.to_string())),
            None => std::future::pending().await,
        }
    }
}

impl Hook {
    async fn run(&self) -> Result<(), String> {
        let mut command = self.command.command();
        let is_among = |patterns: &[String], name: &str| {
            patterns.iter().any(|pattern| matches_pattern(pattern, name))
        };
        let inherited = std::env::vars_os().filter(|(name, _)| {
            let name = name.to_string_lossy();
            is_among(&self.allowed, &name) && !is_among(&self.denied, &name)
        });
        command.env_clear().envs(inherited).envs(self.added.iter().cloned()).stdin(Stdio::null());
        let failed = |error| format!("cannot be run: {error}");
        let mut process = Process::spawn_in_group(&mut command).map_err(failed)?;
        let limit = if self.timeout.is_zero() { Duration::MAX } else { self.timeout };
        let Ok(status) = timeout(limit, process.wait()).await else {
            process.signal(self.kill_signal);
            if timeout(self.kill_timeout, process.wait()).await.is_err() {
                process.signal(Signal::SIGKILL);
            }
            return Err(format!("did not end within {}", go_duration(self.timeout)));
        };
        match status.map_err(failed)? {
            0 => Ok(()),
            status => Err(format!("ended with status {status}")),
        }
    }
}
