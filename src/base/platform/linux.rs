//! What only Linux offers. `not_linux.rs` has the substitutes.
#![expect(unsafe_code, reason = "no library of ours has these system calls")]

use std::fs::{self, File};
use std::io;
use std::mem::MaybeUninit;
use std::net::TcpStream;
use std::os::fd::{AsFd, AsRawFd as _, FromRawFd as _, OwnedFd, RawFd};
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::path::Path;
use std::sync::mpsc;
use std::thread::JoinHandle;
use std::time::Duration;

use nix::sys::signal::SigSet;
use rustix::event::PollFlags;
use rustix::time::{ClockId, clock_gettime};
use rustls::pki_types::CertificateDer;

/// Returns the text of a file below `/proc`, or `None` on other systems.
pub fn read_kernel_file(path: &str) -> Option<String> {
    fs::read_to_string(path).ok()
}

/// Returns the number of this process's open files, where the system tells.
pub fn open_file_count() -> Option<usize> {
    Some(fs::read_dir("/proc/self/fd").ok()?.count())
}

/// Returns the CAs that the system keeps elsewhere than in files. Linux has none.
pub fn native_certificates() -> Vec<CertificateDer<'static>> {
    Vec::new()
}

/// Returns whether a directory is known to be on a file system that has no disk.
pub fn is_in_memory(directory: &Path) -> bool {
    // The type's width differs between machines; the numbers are 32 bits wide.
    let found = rustix::fs::statfs(directory);
    found.is_ok_and(|found| matches!((found.f_type as u64) & 0xffff_ffff, TMPFS | RAMFS))
}

/// Writes a file's changed pages to the disk, so that a later sync is short. It does not make them
/// durable.
pub fn write_back(file: &File) -> io::Result<()> {
    let flags = libc::SYNC_FILE_RANGE_WRITE | libc::SYNC_FILE_RANGE_WAIT_AFTER;
    // SAFETY: the file is open, and the call touches no memory.
    if unsafe { libc::sync_file_range(file.as_raw_fd(), 0, 0, flags) } == 0 {
        return Ok(());
    }
    let error = io::Error::last_os_error();
    match error.raw_os_error() {
        // Not every sandbox has it.
        Some(libc::ENOSYS | libc::EPERM | libc::EOPNOTSUPP) => file.sync_data(),
        _ => Err(error),
    }
}

/// Extends a file to this length, and reserves the space if the file system can.
pub fn allocate(file: &File, bytes: u64) -> io::Result<()> {
    match rustix::fs::fallocate(file, rustix::fs::FallocateFlags::empty(), 0, bytes) {
        Err(rustix::io::Errno::OPNOTSUPP) => file.set_len(bytes),
        result => Ok(result?),
    }
}

/// Returns whether the other end has closed a connection, without waiting.
pub fn is_hung_up(connection: &impl AsFd) -> io::Result<bool> {
    super::unix::files::wait(connection, PollFlags::RDHUP, Duration::ZERO)
}

/// Turns transparent huge pages off for this process.
pub fn disable_huge_pages() {
    let [yes, unused]: [libc::c_ulong; 2] = [1, 0];
    // SAFETY: these are the four that `PR_SET_THP_DISABLE(2const)` wants; it touches no memory.
    unsafe { libc::prctl(libc::PR_SET_THP_DISABLE, yes, unused, unused, unused) };
}

/// Returns the free memory of the C library's heap to the system. It blocks.
pub fn trim_c_heap() {
    #[cfg(target_env = "gnu")]
    // SAFETY: any thread may call it at any time.
    unsafe {
        libc::malloc_trim(0)
    };
}

/// Returns the size of a page, if [`discard_stack_below`] has any use for it.
pub fn page_bytes() -> Option<usize> {
    usize::try_from(getpagesize()).ok()
}

/// Gives this thread's stack below `address` back to the system, which replaces it with zeros.
///
/// # Safety
/// `address` must be at the start of a page, and below the frames of this call.
pub unsafe fn discard_stack_below(address: usize) {
    if let Some(lowest) = lowest_of_stack()
        && let Some(bytes) = address.checked_sub(lowest.addr())
    {
        // SAFETY: the pages are of this thread's own stack, which grows downwards, and hold no frame.
        unsafe { libc::madvise(lowest, bytes, libc::MADV_DONTNEED) };
    }
}

/// Returns the address at which this thread's stack would overflow.
fn lowest_of_stack() -> Option<*mut libc::c_void> {
    let (mut attributes, mut lowest, mut bytes) = (MaybeUninit::uninit(), std::ptr::null_mut(), 0);
    let attributes = attributes.as_mut_ptr();
    // SAFETY: the attributes are read and destroyed only once the first call has filled them.
    unsafe {
        if libc::pthread_getattr_np(libc::pthread_self(), attributes) != 0 {
            return None;
        }
        let status = libc::pthread_attr_getstack(attributes, &raw mut lowest, &raw mut bytes);
        libc::pthread_attr_destroy(attributes);
        (status == 0).then_some(lowest)
    }
}

/// Gives a connection to a new thread that has a descriptor table of its own and no other file.
/// `hold` runs there, and can neither log nor wake a task, because both need a file.
pub fn entrust_to_thread(
    connection: TcpStream,
    hold: impl FnOnce(TcpStream) + Send + 'static,
) -> io::Result<JoinHandle<()>> {
    connection.set_nonblocking(false)?;
    let number = connection.as_raw_fd();
    let (tell, told) = mpsc::channel();
    let work = move || {
        let alone = leave_files(number);
        let is_alone = alone.is_ok();
        drop(tell.send(alone));
        if is_alone {
            hold(connection);
        }
    };
    let thread = crate::threads::spawn("presence", work)?;
    told.recv().map_err(io::Error::other)??;
    // SAFETY: the thread's `connection` closes the number in its own table, so that nothing owns the
    // one in this table any more.
    drop(unsafe { OwnedFd::from_raw_fd(number) });
    Ok(thread)
}

/// Gives this thread a table of its own, with the standard files and `kept`.
fn leave_files(kept: RawFd) -> io::Result<()> {
    // A signal's handler tells other threads through a file.
    SigSet::all().thread_block()?;
    let close = |first: RawFd, last: RawFd, flags: libc::c_uint| {
        // SAFETY: with this flag first, only this thread's table changes, and of that it owns `kept` alone.
        match unsafe { libc::syscall(libc::SYS_close_range, first, last, flags) } {
            0 => Ok(()),
            _ => Err(io::Error::last_os_error()),
        }
    };
    close(kept.saturating_add(1), RawFd::MAX, libc::CLOSE_RANGE_UNSHARE)?;
    // The first one has shown that the system knows the call.
    if kept > AFTER_STANDARD_FILES { close(AFTER_STANDARD_FILES, kept - 1, 0) } else { Ok(()) }
}

/// The socket on which systemd takes notifications, as `sd_notify(3)` describes.
#[derive(Debug)]
pub struct ServiceManager {
    socket: UnixDatagram,
    address: SocketAddr,
}

impl ServiceManager {
    /// `name` is the value of `NOTIFY_SOCKET`. No send takes longer than `send_time_max`.
    pub fn at(name: &str, send_time_max: Duration) -> io::Result<Self> {
        let address = match name.as_bytes() {
            [b'@', rest @ ..] => SocketAddr::from_abstract_name(rest),
            [b'/', ..] => SocketAddr::from_pathname(name),
            _ => Err(io::Error::other("must be a path, or @ followed by a name")),
        }?;
        let socket = UnixDatagram::unbound()?;
        socket.set_write_timeout(Some(send_time_max))?;
        Ok(Self { socket, address })
    }

    /// Sends one datagram.
    pub fn send(&self, text: &str) -> io::Result<()> {
        self.socket.send_to_addr(text.as_bytes(), &self.address).map(drop)
    }

    /// Returns the time on the clock that `MONOTONIC_USEC` refers to.
    pub fn now(&self) -> Duration {
        Duration::try_from(clock_gettime(ClockId::Monotonic)).unwrap_or_default()
    }
}

/// The first of these files that exists is the system's bundle of CAs, as in Go.
pub const CA_BUNDLES: &[&str] = &[
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/pki/tls/cacert.pem",
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
    "/etc/ssl/cert.pem",
];

/// The directories of the system's CAs, in the format of `SSL_CERT_DIR`.
pub const CA_DIRECTORIES: &str = "/etc/ssl/certs:/etc/pki/tls/certs";

const AFTER_STANDARD_FILES: RawFd = 3;

/// As `statfs` names them (linux/magic.h).
const TMPFS: u64 = 0x0102_1994;
const RAMFS: u64 = 0x8584_58f6;

// Not that of `rustix`: before Linux 6.4 it reads `/proc/self/auxv`, which this process closes to all but root.
unsafe extern "C" {
    safe fn getpagesize() -> libc::c_int;
}
