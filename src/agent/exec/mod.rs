//! Runs a program with secrets in its environment, for the agent's `exec` block and for the `run`
//! command. Both use one supervisor.

mod config;
mod group;
mod plan;
mod process;
mod supervisor;
#[cfg(test)]
mod tests;
mod variables;

use std::fs::File;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use strongroom_base::platform::{self, IfExists};
use strongroom_base::secret::Secret;
use strongroom_client::{Client, Request};
use strongroom_config::env;
use tokio::time::{Instant, sleep, timeout};

pub use self::config::{EnvTemplates, Exec};
pub use self::plan::Plan;
pub(crate) use self::process::Process;
use self::process::Program;
pub use self::process::{CommandLine, StopSignal};
use self::supervisor::{Control, Supervisor};
use self::variables::Variables;
use crate::Shutdown;
use crate::auth::{TokenSource, looked_up, renew_self};
use crate::lifetime::{Backoff, End, Goal, Grant, LENGTH_MAX, Renewal};
use crate::render::{Error, Source};
use crate::watch::{FetchError, Refresh, Settings, Watcher};

/// Runs the program of an `exec` block. Returns its exit status if it ends by itself, and 0 after
/// a shutdown.
///
/// # Errors
/// Fails if the program cannot be started, and as `exit_on_retry_failure` says.
pub async fn supervise(
    exec: &Exec,
    templates: &EnvTemplates,
    source: Source<'_>,
    shutdown: &Shutdown,
) -> Result<u8, Error> {
    let program = Program {
        command: exec.command.clone(),
        stop_signal: exec.restart_stop_signal.0,
        stop_timeout: STOP_TIMEOUT,
        stdout: exec.child_process_stdout.as_deref().map(open_log).transpose()?,
        stderr: exec.child_process_stderr.as_deref().map(open_log).transpose()?,
        overrides: Vec::new(),
    };
    let refresh = exec.refresh();
    let mut watcher = source.watcher(refresh);
    let variables = Variables::new(Vec::new(), &templates.0);
    let mut control = Control::Agent { source, shutdown };
    Supervisor::new(program, variables, refresh).run(&mut watcher, &mut control).await
}

/// Runs `command` as `plan` says, with the client's token. Revokes the leases when the command has
/// ended, and returns its exit status.
///
/// # Errors
/// Fails if a secret cannot be fetched or used at the start, or the command cannot be started.
pub async fn run(plan: Plan, command: CommandLine, client: Arc<Client>) -> Result<u8, Error> {
    let signals = platform::ForwardedSignals::listen()
        .map_err(|cause| Error::Program { program: command.name().to_owned(), cause })?;
    let token = client.config().token.as_ref().map_or("", |token| token.expose().as_str());
    let mut overrides = Vec::new();
    for prefix in env::PREFIXES {
        overrides.push((format!("{prefix}{}", env::TOKEN), None));
        overrides.push((format!("{prefix}{}", env::MFA), None));
    }
    if plan.passes_token && !token.is_empty() {
        overrides.push((format!("VAULT_{}", env::TOKEN), Some(Secret::new(token.to_owned()))));
    }
    let program = Program {
        command,
        stop_signal: plan.stop_signal.0,
        stop_timeout: plan.stop_timeout.min(LENGTH_MAX),
        stdout: None,
        stderr: None,
        overrides,
    };
    let refresh = if plan.restarts { Refresh::Follow } else { Refresh::Hold };
    let static_interval = plan.poll_interval.min(LENGTH_MAX);
    let settings = Settings { static_interval, refresh, ..Settings::default() };
    let tokens = TokenSource::fixed(Secret::new(token.to_owned()));
    let mut watcher = Watcher::new(settings, Arc::clone(&client), tokens);
    let supervisor =
        Supervisor::new(program, Variables::new(plan.selections, &plan.templates), refresh);
    let mut control = Control::Terminal(signals);
    let renewal = async {
        if !token.is_empty() {
            renew_token(&client, &Secret::new(token.to_owned())).await;
        }
        std::future::pending().await
    };
    let ended = tokio::select! {
        ended = supervisor.run(&mut watcher, &mut control) => ended,
        never = renewal => never,
    };
    watcher.revoke_leases().await;
    ended
}

/// Renews the client's token at about half its life, for as long as that extends it.
async fn renew_token(client: &Client, token: &Secret<String>) {
    let Some((sent, grant)) = look_up_token(client).await else { return };
    let mut renewal = Renewal::new(Goal::Prolong, sent, grant);
    if let End::Refused(error) = renewal.run("the token", || renew_self(client, token)).await {
        tracing::warn!("cannot renew the token: {error}");
    }
    let seconds = renewal.remaining().as_secs() + 1;
    tracing::warn!("the token and its leases end within {seconds}s: log in again");
}

/// Returns the terms of the client's token and when they were asked for, if it expires.
async fn look_up_token(client: &Client) -> Option<(Instant, Grant)> {
    let request = Request::read("auth/token/lookup-self").never_wrapped();
    let mut retries = Backoff::new(Duration::from_millis(250), Duration::from_mins(1));
    // The TTL is not known yet, and may be short.
    let mut limits = Backoff::new(Duration::from_secs(2), Duration::from_mins(1));
    loop {
        let sent = Instant::now();
        let Ok(reply) = timeout(limits.next_delay(), client.send(&request)).await else { continue };
        match reply.and_then(|reply| reply.json()).map_err(FetchError::from) {
            Ok(answer) => return looked_up(&answer).map(|grant| (sent, grant)),
            Err(FetchError::Unavailable(_)) => sleep(retries.next_delay()).await,
            // A token that may not look itself up can still read secrets.
            Err(_) => return None,
        }
    }
}

fn open_log(path: &Path) -> Result<File, Error> {
    let file = platform::create_file(path, IfExists::Append, 0o644);
    file.map_err(|error| Error::Render(format!("cannot open {}: {error}", path.display())))
}

/// How long a program may take to stop before it is killed, as in Vault.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);
