//! Unix sockets, and the options of TCP sockets whose meaning differs between systems.

use std::fs::{self, Permissions};
use std::io;
pub use std::os::fd::AsFd as AsSocket;
use std::os::unix::fs::{PermissionsExt as _, chown};
pub use std::os::unix::net::{UnixDatagram, UnixStream as BlockingUnixStream};
use std::path::Path;

use tokio::net::TcpSocket;
pub use tokio::net::{UnixListener, UnixStream};

/// Lets a socket bind a port that the closed connections of an earlier process still hold.
pub fn allow_rebinding(socket: &TcpSocket) -> io::Result<()> {
    socket.set_reuseaddr(true)
}

/// Returns whether this process has the other end of a connection too.
pub fn is_from_this_process(stream: &UnixStream) -> io::Result<bool> {
    Ok(stream.peer_cred()?.pid() == i32::try_from(std::process::id()).ok())
}

/// Changes the owner, group and mode of a socket's file, as far as they are given.
pub fn set_socket_access(
    path: &Path,
    owner: Option<u32>,
    group: Option<u32>,
    mode: Option<u32>,
) -> io::Result<()> {
    if owner.is_some() || group.is_some() {
        chown(path, owner, group)?;
    }
    mode.map_or(Ok(()), |mode| fs::set_permissions(path, Permissions::from_mode(mode)))
}
