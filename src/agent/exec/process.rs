//! Starts child processes and sends them signals.

use std::fs::File;
use std::io;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use strongroom_base::platform::{self, Recipient, Scope, Signal};
use strongroom_base::secret::Secret;
use strongroom_config::stanza::{Invalid, Reader, Scalar};
use strongroom_config::syntax::Value;
use tokio::process::{Child, Command};

use super::group::Group;
use super::variables::Environment;

/// What to run.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum CommandLine {
    /// A program and its arguments.
    Direct(String, Vec<String>),
    /// A line for the system's shell.
    Shell(String),
}

/// A signal that is configured by its name.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct StopSignal(pub(crate) Signal);

/// A supervised program.
pub(super) struct Program {
    pub(super) command: CommandLine,
    pub(super) stop_signal: Signal,
    pub(super) stop_timeout: Duration,
    pub(super) stdout: Option<File>,
    pub(super) stderr: Option<File>,
    /// Variables to set, or with `None` not to inherit.
    pub(super) overrides: Vec<(String, Option<Secret<String>>)>,
}

/// A child process, which is killed if it is dropped while it runs.
pub(crate) struct Process {
    child: Child,
    recipient: Arc<Recipient>,
    /// Set while the rest of its group has to end with it.
    group: Option<Group>,
}

impl CommandLine {
    /// Returns the first word, because the arguments may be secret.
    pub(crate) fn name(&self) -> &str {
        match self {
            Self::Direct(program, _) => program,
            // A line may start with an assignment such as `PASSWORD=…`.
            Self::Shell(line) => {
                line.split_whitespace().next().filter(|word| !word.contains('=')).unwrap_or("sh")
            }
        }
    }

    pub(crate) fn command(&self) -> Command {
        match self {
            Self::Direct(program, arguments) => {
                let mut command = Command::new(program);
                command.args(arguments);
                command
            }
            Self::Shell(line) => platform::shell(line).into(),
        }
    }
}

/// As in Consul Template, a single string with spaces is a line for the shell.
impl Scalar for CommandLine {
    const EXPECTED: &'static str = "a list of a program and its arguments, or a line for the shell";
    const IS_SECRET: bool = true;

    fn parse(value: &Value, reader: &Reader<'_>) -> Result<Self, Invalid> {
        let words: Vec<String> = match value {
            Value::List(nodes) => nodes
                .iter()
                .map(|node| String::parse(&node.value, reader))
                .collect::<Result<_, _>>()?,
            value => vec![String::parse(value, reader)?],
        };
        match words.as_slice() {
            [line] if line.trim().contains(char::is_whitespace) => Ok(Self::Shell(line.clone())),
            [program, arguments @ ..] if !program.trim().is_empty() => {
                Ok(Self::Direct(program.trim().to_owned(), arguments.to_vec()))
            }
            _ => Err(Invalid::Kind),
        }
    }
}

impl FromStr for StopSignal {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let name = text.trim().to_ascii_uppercase();
        let signal = format!("SIG{}", name.strip_prefix("SIG").unwrap_or(&name)).parse();
        signal.map(Self).map_err(|_| format!("invalid signal `{text}`: use a name such as SIGTERM"))
    }
}

impl Scalar for StopSignal {
    const EXPECTED: &'static str = "the name of a signal such as \"SIGTERM\"";

    fn parse(value: &Value, reader: &Reader<'_>) -> Result<Self, Invalid> {
        String::parse(value, reader)?.parse().map_err(|_| Invalid::Kind)
    }
}

impl Program {
    pub(super) fn start(&self, environment: &Environment) -> io::Result<Process> {
        let mut command = self.command.command();
        for (name, value) in &self.overrides {
            match value {
                Some(value) => command.env(name, value.expose()),
                None => command.env_remove(name),
            };
        }
        command.envs(environment);
        if let Some(file) = &self.stdout {
            command.stdout(file.try_clone()?);
        }
        if let Some(file) = &self.stderr {
            command.stderr(file.try_clone()?);
        }
        match self.command {
            // A shell does not pass signals on to what it has started.
            CommandLine::Shell(_) => {
                let mut process = Process::spawn_in_group(&mut command)?;
                let members = Arc::clone(&process.recipient);
                process.group = Some(Group::new(members, self.stop_signal, self.stop_timeout));
                Ok(process)
            }
            // Outside our process group, the program could not use the terminal.
            CommandLine::Direct(..) => Process::spawn(&mut command, Scope::Process),
        }
    }
}

impl Process {
    /// Starts a process in a group of its own, to all of which signals are sent.
    pub(crate) fn spawn_in_group(command: &mut Command) -> io::Result<Self> {
        Self::spawn(command, Scope::Group)
    }

    fn spawn(command: &mut Command, scope: Scope) -> io::Result<Self> {
        let (child, recipient) = Recipient::spawn(command.kill_on_drop(true), scope)?;
        Ok(Self { child, recipient: Arc::new(recipient), group: None })
    }

    /// Sends a signal, unless the process has been waited for and its ID may be another's.
    pub(crate) fn signal(&mut self, signal: Signal) {
        if let Some(group) = &mut self.group {
            return group.signal(signal);
        }
        let Some(id) = self.child.id() else { return };
        if let Err(error) = self.recipient.signal(signal) {
            tracing::debug!("cannot send {signal} to process {id}: {error}");
        }
    }

    /// Waits for the end, and returns the status as a shell reports it. It is safe to cancel.
    pub(crate) async fn wait(&mut self) -> io::Result<u8> {
        let status = self.child.wait().await?;
        if let Some(group) = &mut self.group {
            group.end().await;
            self.group = None;
        }
        Ok(match status.code() {
            Some(code) => u8::try_from(code).unwrap_or(u8::MAX),
            None => status_of_signal(platform::ending_signal(status).unwrap_or_default()),
        })
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.signal(Signal::SIGKILL);
    }
}

/// Returns the status with which a shell reports that a signal ended a process.
pub(super) fn status_of_signal(number: i32) -> u8 {
    u8::try_from(128 + number).unwrap_or(u8::MAX)
}
