//! Everything that differs between operating systems. Other modules call these functions, and use
//! neither `cfg` nor a system's own crates.
//!
//! | Module | Implements the API for |
//! |---|---|
//! | `unix` | Linux and macOS. Its items carry the documentation. |
//! | `windows` | Windows. Its comments say only what differs. |
//! | `linux` | What only Linux offers. |
//! | `not_linux` | The substitutes for that on macOS and Windows. |
//!
//! A setting that a system cannot honour is refused with [`require`]. `docs/reference/platforms.md`
//! lists the differences for users, and `tests/platforms` compiles the other systems' code.

#[cfg(target_os = "linux")]
mod linux;
#[cfg(not(target_os = "linux"))]
mod not_linux;
#[cfg(test)]
mod tests;
#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

use std::fs::File;
use std::io;
use std::net::IpAddr;
use std::path::Path;
use std::sync::OnceLock;
use std::time::Duration;

pub use self::kernel::{
    CA_BUNDLES, CA_DIRECTORIES, ServiceManager, allocate, disable_huge_pages, discard_stack_below,
    entrust_to_thread, is_hung_up, is_in_memory, native_certificates, open_file_count, page_bytes,
    read_kernel_file, trim_c_heap, write_back,
};
#[cfg(target_os = "linux")]
use self::linux as kernel;
#[cfg(not(target_os = "linux"))]
use self::not_linux as kernel;
pub use self::os::files::{
    AsFile, MODE_BITS, access_of, append_unless_link, append_without_blocking, check_directory,
    create_directories, create_directory, create_file, disk_space, duplicate, file_id, is_deleted,
    is_ours_or_roots, link_count, open_unless_link, read_exact_at, set_mode, set_owner,
    special_kind, sync_directory, wait_writable, write_all_at,
};
pub(crate) use self::os::memory::{lock_page, map_page, protect_process, unmap_page};
pub use self::os::process::{
    Recipient, detach, ending_signal, open_browser, os_string, removal_guard, shell,
};
pub use self::os::signals::{ForwardedSignals, Signal, SignalStream};
pub use self::os::sockets::{
    AsSocket, BlockingUnixStream, UnixDatagram, UnixListener, UnixStream, allow_rebinding,
    is_from_this_process, set_socket_access,
};
pub use self::os::system::{
    HOME_VARIABLES, address_space_limit, group_id, host_name, kernel_version, open_file_limit,
    physical_memory_bytes, raise_open_file_limit, uptime, user_id, user_name,
};
pub use self::os::terminal::HiddenInput;
#[cfg(unix)]
use self::unix as os;
#[cfg(windows)]
use self::windows as os;

/// The systems on which something works.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Needs {
    /// Linux or macOS.
    Unix,
    Linux,
}

/// Refuses `what`, which names a setting or a command, unless this system is one that it needs.
///
/// # Errors
/// The error's text is complete, and is meant for the user.
pub fn require(needs: Needs, what: &str) -> io::Result<()> {
    let is_met = match needs {
        Needs::Unix => cfg!(unix),
        Needs::Linux => cfg!(target_os = "linux"),
    };
    if is_met { Ok(()) } else { Err(unsupported(what)) }
}

/// Returns the error which says that `what` does not work on this system.
pub fn unsupported(what: &str) -> io::Error {
    let name = match std::env::consts::OS {
        "windows" => "Windows",
        "macos" => "macOS",
        other => other,
    };
    let text = format!("{what} is not supported on {name}; see docs/reference/platforms.md");
    io::Error::new(io::ErrorKind::Unsupported, text)
}

/// Runs the program, with the stack and the terminal that it expects.
pub fn run_main<T: Send + 'static>(main: fn() -> T) -> T {
    MAIN_BEGUN.get_or_init(uptime);
    os::system::run_main(main)
}

/// Returns the time since [`run_main`] was called, if it was.
pub fn time_in_main() -> Option<Duration> {
    Some(uptime().saturating_sub(*MAIN_BEGUN.get()?))
}

/// Creates a file with mode 0600, as [`create_file`] does.
pub fn create_private_file(path: &Path, if_exists: IfExists) -> io::Result<File> {
    create_file(path, if_exists, 0o600)
}

/// Returns a second handle to a connection.
pub fn duplicate_connection(connection: &impl AsSocket) -> io::Result<std::net::TcpStream> {
    Ok(socket2::SockRef::from(connection).try_clone()?.into())
}

/// Sends TCP keepalive probes once a connection has been idle for this long.
pub fn set_keepalive(connection: &impl AsSocket, idle: Duration) -> io::Result<()> {
    let keepalive = socket2::TcpKeepalive::new().with_time(idle);
    socket2::SockRef::from(connection).set_tcp_keepalive(&keepalive)
}

/// What [`create_file`] does with a file that exists.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum IfExists {
    /// Fails, even for a dangling symbolic link. The new file can also be read.
    Fail,
    Truncate,
    Append,
    /// Opens it for reading and writing.
    Keep,
}

/// Who may use a file.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Access {
    /// The permission bits. The umask does not apply.
    pub mode: u32,
    /// The owner's ID, or `None` for the process's user.
    pub owner: Option<u32>,
    /// The group's ID, or `None` for the default group.
    pub group: Option<u32>,
}

/// Identifies a file, whatever its names are.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct FileId {
    device: u64,
    number: u64,
}

/// A kind of file that the standard library does not tell on every system.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum SpecialKind {
    BlockDevice,
    CharacterDevice,
    Socket,
}

/// The size of a file system, and how much of it is free.
#[derive(Clone, Copy, Debug)]
pub struct DiskSpace {
    pub total_bytes: u64,
    /// This includes what is reserved for root.
    pub free_bytes: u64,
    /// What an unprivileged process may still use.
    pub available_bytes: u64,
    /// The number of inodes. It is 0 if the file system has no fixed number, as with Btrfs.
    pub total_files: u64,
    pub free_files: u64,
    pub available_files: u64,
}

/// Which processes get the signals that are sent to a child.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Scope {
    /// The child stays in our process group, and so can use the terminal.
    Process,
    /// The child leads a group of its own, which the terminal's Ctrl-C does not reach.
    Group,
}

/// A signal that [`ForwardedSignals`] has received.
#[derive(Clone, Copy, Debug)]
pub struct Received {
    pub signal: Signal,
    /// Whether the terminal sent it, and so a child in our process group has received it too.
    pub is_from_terminal: bool,
}

/// One address of one interface: an interface with two addresses is two of these.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Interface {
    pub name: String,
    pub address: IpAddr,
    /// Length of the network's prefix in bits.
    pub prefix_bits: u8,
    pub up: bool,
    pub loopback: bool,
    pub point_to_point: bool,
    pub broadcast: bool,
    pub multicast: bool,
    /// Whether the default route leaves through this interface. Only Linux tells.
    pub default_route: bool,
}

impl Interface {
    /// Returns the machine's interfaces, in the operating system's order.
    pub fn all() -> io::Result<Vec<Self>> {
        os::system::interfaces()
    }
}

static MAIN_BEGUN: OnceLock<Duration> = OnceLock::new();
