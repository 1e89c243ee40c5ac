//! Neither the standard library nor Tokio has Unix sockets on Windows. These types have no values,
//! and the functions that would make one fail.

use std::io;
pub use std::os::windows::io::AsSocket;
use std::os::windows::io::BorrowedSocket;
use std::path::Path;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, Empty, ReadBuf, Sink};
use tokio::net::TcpSocket;

use crate::platform::unsupported;

/// Windows does this by default. Its `SO_REUSEADDR` would let two servers bind the same port.
pub fn allow_rebinding(_socket: &TcpSocket) -> io::Result<()> {
    Ok(())
}

pub fn is_from_this_process(stream: &UnixStream) -> io::Result<bool> {
    match *stream {}
}

pub fn set_socket_access(
    _path: &Path,
    _owner: Option<u32>,
    _group: Option<u32>,
    _mode: Option<u32>,
) -> io::Result<()> {
    refused()
}

pub enum UnixListener {}

impl UnixListener {
    pub fn bind(_path: impl AsRef<Path>) -> io::Result<Self> {
        refused()
    }

    pub async fn accept(&self) -> io::Result<(UnixStream, ())> {
        match *self {}
    }
}

pub enum UnixStream {}

impl UnixStream {
    pub async fn connect(_path: impl AsRef<Path>) -> io::Result<Self> {
        refused()
    }

    pub fn split(&mut self) -> (Empty, Sink) {
        match *self {}
    }
}

impl AsyncRead for UnixStream {
    fn poll_read(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
        _: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match *self {}
    }
}

impl AsyncWrite for UnixStream {
    fn poll_write(self: Pin<&mut Self>, _: &mut Context<'_>, _: &[u8]) -> Poll<io::Result<usize>> {
        match *self {}
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        match *self {}
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        match *self {}
    }
}

pub enum BlockingUnixStream {}

impl BlockingUnixStream {
    pub fn connect(_path: impl AsRef<Path>) -> io::Result<Self> {
        refused()
    }

    pub fn set_write_timeout(&self, _most: Option<Duration>) -> io::Result<()> {
        match *self {}
    }
}

impl io::Write for BlockingUnixStream {
    fn write(&mut self, _: &[u8]) -> io::Result<usize> {
        match *self {}
    }

    fn flush(&mut self) -> io::Result<()> {
        match *self {}
    }
}

impl AsSocket for BlockingUnixStream {
    fn as_socket(&self) -> BorrowedSocket<'_> {
        match *self {}
    }
}

pub enum UnixDatagram {}

impl UnixDatagram {
    pub fn unbound() -> io::Result<Self> {
        refused()
    }

    pub fn set_write_timeout(&self, _most: Option<Duration>) -> io::Result<()> {
        match *self {}
    }

    pub fn connect(&self, _path: impl AsRef<Path>) -> io::Result<()> {
        match *self {}
    }

    pub fn send(&self, _bytes: &[u8]) -> io::Result<usize> {
        match *self {}
    }
}

fn refused<T>() -> io::Result<T> {
    Err(unsupported("a Unix socket"))
}
