//! Child processes. A job object takes the place of a process group.

use std::ffi::OsString;
use std::io;
use std::os::windows::io::{AsRawHandle as _, HandleOrNull, OwnedHandle};
use std::os::windows::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command, ExitStatus};
use std::ptr::{null, null_mut};

use windows_sys::Win32::System::JobObjects::{
    AssignProcessToJobObject, CreateJobObjectW, JOBOBJECT_BASIC_ACCOUNTING_INFORMATION,
    JobObjectBasicAccountingInformation, QueryInformationJobObject, TerminateJobObject,
};
use windows_sys::Win32::System::Threading::CREATE_NEW_PROCESS_GROUP;

use super::checked;
use crate::platform::{Scope, Signal};

/// A job with the child and its descendants, whatever the scope: many programs are started by a
/// batch file, and would outlive it.
#[derive(Debug)]
pub struct Recipient(OwnedHandle);

impl Recipient {
    pub fn spawn(
        command: &mut tokio::process::Command,
        scope: Scope,
    ) -> io::Result<(tokio::process::Child, Self)> {
        if scope == Scope::Group {
            detach(command.as_std_mut());
        }
        // SAFETY: both arguments are optional, and the result is a new handle or null.
        let job = unsafe { HandleOrNull::from_raw_handle(CreateJobObjectW(null(), null())) };
        let job = OwnedHandle::try_from(job).map_err(|_| io::Error::last_os_error())?;
        let mut child = command.spawn()?;
        if let Some(process) = child.raw_handle() {
            // SAFETY: both handles are open.
            let assigned =
                checked(unsafe { AssignProcessToJobObject(job.as_raw_handle(), process) });
            // A child that has already ended cannot be assigned, and need not be.
            if assigned.is_err() && child.try_wait()?.is_none() {
                child.start_kill()?;
                assigned?;
            }
        }
        Ok((child, Self(job)))
    }

    /// Every signal ends the processes at once, with the status that a Unix shell would report.
    pub fn signal(&self, signal: Signal) -> io::Result<()> {
        // SAFETY: the handle is open.
        checked(unsafe { TerminateJobObject(self.0.as_raw_handle(), 128 + signal as u32) })
    }

    pub fn has_members(&self) -> bool {
        let mut found = JOBOBJECT_BASIC_ACCOUNTING_INFORMATION::default();
        let (kind, bytes) = (JobObjectBasicAccountingInformation, size_of_val(&found) as u32);
        let job = self.0.as_raw_handle();
        // SAFETY: the handle is open, and the structure is the one of this kind.
        let is_known = unsafe {
            QueryInformationJobObject(job, kind, (&raw mut found).cast(), bytes, null_mut()) != 0
        };
        is_known && found.ActiveProcesses > 0
    }

    pub fn adopt_orphans(_adopts: bool) -> io::Result<()> {
        Ok(())
    }
}

/// `cmd.exe` does not follow the usual quoting. With `/S` it removes the outer quotes and no others.
pub fn shell(line: &str) -> Command {
    let mut command = Command::new("cmd.exe");
    command.args(["/D", "/S", "/C"]).raw_arg(format!("\"{line}\""));
    command
}

pub fn detach(command: &mut Command) {
    command.creation_flags(CREATE_NEW_PROCESS_GROUP);
}

pub fn ending_signal(_status: ExitStatus) -> Option<i32> {
    None
}

pub fn os_string(bytes: Vec<u8>) -> Option<OsString> {
    String::from_utf8(bytes).ok().map(OsString::from)
}

pub fn removal_guard(_directory: &Path) -> io::Result<Option<Child>> {
    Ok(None)
}

/// `start` would need the shell, which interprets the `&` of a URL.
pub fn open_browser(url: &str) -> Command {
    let mut command = Command::new("rundll32.exe");
    command.args(["url.dll,FileProtocolHandler", url]);
    command
}
