//! The substitutes on macOS and Windows for what only Linux offers. `linux.rs` documents them.

use std::fs::File;
use std::io;
use std::mem::MaybeUninit;
use std::net::TcpStream;
use std::path::Path;
use std::thread::JoinHandle;
use std::time::Duration;

use rustls::pki_types::CertificateDer;
use socket2::SockRef;

use super::{AsSocket, unsupported};

/// Nothing is read, because on Windows any user could create `\proc`.
pub fn read_kernel_file(_path: &str) -> Option<String> {
    None
}

pub fn open_file_count() -> Option<usize> {
    None
}

pub fn native_certificates() -> Vec<CertificateDer<'static>> {
    rustls_native_certs::load_native_certs().certs
}

pub fn is_in_memory(_directory: &Path) -> bool {
    false
}

pub fn write_back(file: &File) -> io::Result<()> {
    file.sync_data()
}

pub fn allocate(file: &File, bytes: u64) -> io::Result<()> {
    file.set_len(bytes)
}

/// A connection that still has unread data counts as open.
pub fn is_hung_up(connection: &impl AsSocket) -> io::Result<bool> {
    let socket = SockRef::from(connection);
    socket.set_nonblocking(true)?;
    let peeked = socket.peek(&mut [MaybeUninit::uninit()]);
    socket.set_nonblocking(false)?;
    Ok(peeked.map_or_else(|error| error.kind() != io::ErrorKind::WouldBlock, |bytes| bytes == 0))
}

pub fn disable_huge_pages() {}

pub fn trim_c_heap() {}

pub fn page_bytes() -> Option<usize> {
    None
}

/// The stack stays as it is.
///
/// # Safety
/// There are no conditions here.
#[expect(unsafe_code, reason = "it has the signature of Linux's")]
pub unsafe fn discard_stack_below(_address: usize) {}

pub fn entrust_to_thread(
    _connection: TcpStream,
    _hold: impl FnOnce(TcpStream) + Send + 'static,
) -> io::Result<JoinHandle<()>> {
    Err(unsupported("a thread with its own descriptor table"))
}

#[derive(Debug)]
pub enum ServiceManager {}

impl ServiceManager {
    pub fn at(_name: &str, _send_time_max: Duration) -> io::Result<Self> {
        Err(unsupported("notifying systemd"))
    }

    pub fn send(&self, _text: &str) -> io::Result<()> {
        match *self {}
    }

    pub fn now(&self) -> Duration {
        match *self {}
    }
}

/// There are none, because on Windows any user could create `\etc\ssl`.
pub const CA_BUNDLES: &[&str] = &[];
pub const CA_DIRECTORIES: &str = "";
