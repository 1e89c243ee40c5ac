//! Child processes.

use std::ffi::OsString;
use std::io;
use std::os::unix::ffi::OsStringExt as _;
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};

use nix::sys::signal::{kill, killpg};
use nix::unistd::Pid;
use rustix::process::{WaitOptions, waitpgid};

use crate::platform::{Scope, Signal};

/// A child process or its group, to which signals can be sent.
#[derive(Debug)]
pub struct Recipient {
    id: Pid,
    scope: Scope,
}

impl Recipient {
    /// Starts a child.
    pub fn spawn(
        command: &mut tokio::process::Command,
        scope: Scope,
    ) -> io::Result<(tokio::process::Child, Self)> {
        if scope == Scope::Group {
            detach(command.as_std_mut());
        }
        let child = command.spawn()?;
        let id = child.id().and_then(|id| i32::try_from(id).ok());
        let id = id.ok_or_else(|| io::Error::other("the child has no process ID"))?;
        Ok((child, Self { id: Pid::from_raw(id), scope }))
    }

    /// Sends a signal. The ID may be another's once the child was waited for and its group is
    /// empty, so this must not be called then.
    pub fn signal(&self, signal: Signal) -> io::Result<()> {
        Ok(match self.scope {
            Scope::Process => kill(self.id, signal),
            Scope::Group => killpg(self.id, signal),
        }?)
    }

    /// Waits for the members of the group that have ended, and returns whether any are left.
    pub fn has_members(&self) -> bool {
        if let Some(id) = rustix::process::Pid::from_raw(self.id.as_raw()) {
            while matches!(waitpgid(id, WaitOptions::NOHANG), Ok(Some(_))) {}
        }
        killpg(self.id, None::<Signal>).is_ok()
    }

    /// Makes this process the parent of its orphaned descendants, or stops doing so. A process that
    /// has ended stays in its group until it is waited for, which the first process of a container
    /// may never do.
    pub fn adopt_orphans(adopts: bool) -> io::Result<()> {
        #[cfg(target_os = "linux")]
        rustix::process::set_child_subreaper(adopts.then(rustix::process::getpid))?;
        #[cfg(not(target_os = "linux"))]
        let _ = adopts;
        Ok(())
    }
}

/// Returns a command that runs a line in the system's shell.
pub fn shell(line: &str) -> Command {
    let mut command = Command::new("/bin/sh");
    command.args(["-c", line]);
    command
}

/// Keeps the terminal's Ctrl-C from reaching a child.
pub fn detach(command: &mut Command) {
    command.process_group(0);
}

/// Returns the number of the signal that ended a process, if one did.
pub fn ending_signal(status: ExitStatus) -> Option<i32> {
    status.signal()
}

/// Converts bytes to a path or the value of a variable, if the system can hold them.
pub fn os_string(bytes: Vec<u8>) -> Option<OsString> {
    Some(OsString::from_vec(bytes))
}

/// Starts a process that removes a directory when its standard input ends, and so even if this
/// process is killed. Returns `None` on a system without a shell, such as a minimal container.
pub fn removal_guard(directory: &Path) -> io::Result<Option<Child>> {
    let mut command = Command::new("sh");
    command.args(["-c", GUARD, "sh"]).arg(directory);
    detach(command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()));
    match command.spawn() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        guard => guard.map(Some),
    }
}

/// Returns a command that opens a URL in the user's browser.
pub fn open_browser(url: &str) -> Command {
    let mut command = Command::new(if cfg!(target_os = "macos") { "open" } else { "xdg-open" });
    command.arg(url);
    command
}

/// Reads until its input ends, and then removes the directory.
const GUARD: &str = r#"trap '' HUP INT QUIT TERM; cat >/dev/null; rm -rf -- "$1""#;
