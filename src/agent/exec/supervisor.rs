//! Starts a program once its environment is complete, and restarts it when that changes.
//!
//! **Invariant:** at most one instance runs, and it is stopped only when a complete environment
//! for the next one is at hand.

use std::io;
use std::time::Duration;

use strongroom_base::platform::{ForwardedSignals, Received, Signal};
use tokio::time::Instant;

use super::process::{Process, Program, status_of_signal};
use super::variables::{Environment, Variables};
use crate::Shutdown;
use crate::render::{Error, Source, tolerate};
use crate::watch::{Failure, FetchError, Refresh, Watcher, until};

/// Who ends the program, and decides which failures are fatal.
pub(super) enum Control<'a> {
    /// The agent's shutdown and configuration.
    Agent { source: Source<'a>, shutdown: &'a Shutdown },
    /// The signals of `run`, which fails fast until the program has started, and never afterwards.
    Terminal(ForwardedSignals),
}

pub(super) struct Supervisor {
    program: Program,
    variables: Variables,
    refresh: Refresh,
    process: Option<Process>,
    /// The environment of the running process.
    current: Environment,
    /// The environment for the next one, if it differs.
    next: Option<Environment>,
    phase: Phase,
    /// When a restart begins, or when a process that was asked to stop is killed.
    deadline: Option<Instant>,
    /// A process that was told to end may be finishing its work, and is not restarted until then.
    undisturbed_until: Instant,
}

#[derive(Clone, Copy, Eq, PartialEq)]
enum Phase {
    Running,
    /// The process was asked to stop, and another will follow.
    Restarting,
    /// The process was asked to stop, and none will follow.
    Ending,
}

enum Order {
    Shutdown,
    Signal(Received),
}

impl Supervisor {
    pub(super) fn new(program: Program, variables: Variables, refresh: Refresh) -> Self {
        Self {
            program,
            variables,
            refresh,
            process: None,
            current: Environment::new(),
            next: None,
            phase: Phase::Running,
            deadline: None,
            undisturbed_until: Instant::now(),
        }
    }

    /// Returns the exit status. After an error, a running program is stopped in the usual way.
    pub(super) async fn run(
        mut self,
        watcher: &mut Watcher,
        control: &mut Control<'_>,
    ) -> Result<u8, Error> {
        let result = self.supervise(watcher, control).await;
        if let Some(process) = &mut self.process {
            process.signal(self.program.stop_signal);
            drop(tokio::time::timeout(self.program.stop_timeout, process.wait()).await);
        }
        result
    }

    async fn supervise(
        &mut self,
        watcher: &mut Watcher,
        control: &mut Control<'_>,
    ) -> Result<u8, Error> {
        self.evaluate(watcher, control)?;
        loop {
            tokio::select! {
                // An order that arrives together with the program's end must prevent a restart.
                biased;
                order = control.next() => match order {
                    Order::Shutdown => return Ok(0),
                    Order::Signal(received) => {
                        if let Some(status) = self.pass_on(received) {
                            return Ok(status);
                        }
                    }
                },
                status = wait(self.process.as_mut()) => {
                    self.process = None;
                    let status = status.map_err(|cause| self.failure(cause))?;
                    if self.phase != Phase::Restarting {
                        return Ok(status);
                    }
                    self.start()?;
                }
                () = until(self.deadline) => self.stop(),
                changes = watcher.changed() => {
                    for failure in changes.failures {
                        control.tolerate(failure, self.process.is_some())?;
                    }
                    if !changes.keys.is_empty() {
                        self.evaluate(watcher, control)?;
                    }
                }
            }
        }
    }

    /// Computes the environment, and starts the program or schedules its restart.
    fn evaluate(&mut self, watcher: &mut Watcher, control: &Control<'_>) -> Result<(), Error> {
        let has_started = self.process.is_some();
        if has_started && self.refresh == Refresh::Hold {
            return Ok(());
        }
        let evaluated = self.variables.evaluate(watcher);
        watcher.want(self.variables.keys());
        let environment = match evaluated {
            Ok(Some(environment)) => environment,
            Ok(None) => return Ok(()),
            Err(text) => {
                // Values that are held never change, so the error would be there for ever.
                let is_final = self.refresh == Refresh::Hold;
                return tolerate(text, is_final || control.is_error_fatal(has_started));
            }
        };
        self.next = Some(environment).filter(|next| !has_started || *next != self.current);
        if !has_started {
            return self.start();
        }
        if self.phase == Phase::Running {
            let due = self.deadline.unwrap_or(Instant::now() + SETTLING_TIME);
            self.deadline = self.next.is_some().then(|| due.max(self.undisturbed_until));
        }
        Ok(())
    }

    fn start(&mut self) -> Result<(), Error> {
        if let Some(next) = self.next.take() {
            self.current = next;
        }
        let process = self.program.start(&self.current).map_err(|cause| self.failure(cause))?;
        (self.process, self.phase, self.deadline) = (Some(process), Phase::Running, None);
        Ok(())
    }

    /// Asks the process to stop for a restart, or kills it if it was asked before.
    fn stop(&mut self) {
        self.deadline = None;
        let Some(process) = &mut self.process else { return };
        let name = self.program.command.name();
        if self.phase == Phase::Running {
            tracing::info!("restarting {name}, because a secret has changed");
            process.signal(self.program.stop_signal);
            self.phase = Phase::Restarting;
            self.deadline = Some(Instant::now() + self.program.stop_timeout);
        } else {
            tracing::warn!("killing {name}, which has not stopped in time");
            process.signal(Signal::SIGKILL);
        }
    }

    /// Passes a signal on. Returns an exit status if it ends `run` before the program has started.
    fn pass_on(&mut self, Received { signal, is_from_terminal }: Received) -> Option<u8> {
        let is_ending = matches!(signal, Signal::SIGINT | Signal::SIGQUIT | Signal::SIGTERM);
        let Some(process) = &mut self.process else {
            return (is_ending || signal == Signal::SIGHUP)
                .then(|| status_of_signal(signal as i32));
        };
        if !is_from_terminal {
            process.signal(signal);
        }
        match self.phase {
            _ if !is_ending => {}
            Phase::Restarting | Phase::Ending => self.phase = Phase::Ending,
            Phase::Running if signal == Signal::SIGTERM => {
                (self.phase, self.deadline) = (Phase::Ending, None);
            }
            // An interactive program goes on after Ctrl-C, and still needs its restarts.
            Phase::Running => {
                self.undisturbed_until = Instant::now() + self.program.stop_timeout;
                self.deadline = self.deadline.map(|due| due.max(self.undisturbed_until));
            }
        }
        None
    }

    fn failure(&self, cause: io::Error) -> Error {
        Error::Program { program: self.program.command.name().to_owned(), cause }
    }
}

impl Control<'_> {
    async fn next(&mut self) -> Order {
        match self {
            Self::Agent { shutdown, .. } => {
                shutdown.requested().await;
                Order::Shutdown
            }
            Self::Terminal(signals) => Order::Signal(signals.next().await),
        }
    }

    fn tolerate(&self, failure: Failure, has_started: bool) -> Result<(), Error> {
        let may_pass = matches!(failure.error, FetchError::Unavailable(_))
            && failure.attempts < START_ATTEMPTS_MAX;
        match self {
            Self::Agent { source, .. } => source.tolerate(failure),
            Self::Terminal(_) if has_started || may_pass => {
                tracing::warn!("{failure} (attempt {})", failure.attempts);
                Ok(())
            }
            Self::Terminal(_) => Err(Error::Fetch(failure)),
        }
    }

    fn is_error_fatal(&self, has_started: bool) -> bool {
        match self {
            Self::Agent { source, .. } => source.config.exit_on_retry_failure,
            Self::Terminal(_) => !has_started,
        }
    }
}

async fn wait(process: Option<&mut Process>) -> io::Result<u8> {
    match process {
        Some(process) => process.wait().await,
        None => std::future::pending().await,
    }
}

/// Secrets that change within this time cause one restart.
const SETTLING_TIME: Duration = Duration::from_millis(250);

/// These attempts take more than three seconds, which outlasts a failover.
const START_ATTEMPTS_MAX: u32 = 5;
