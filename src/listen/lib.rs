//! The parts of a listener that the server and the agent share: binding TCP and Unix sockets, and
//! TLS whose files can be read again.

#![forbid(unsafe_code)]

mod settings;
mod tls;
mod unix;
mod watch;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::{fmt, io};

pub use settings::{ClientCertificates, TlsSettings, TlsVersion, UnixSettings};
pub use tls::{Tls, TlsError};
use tokio::net::{TcpListener, TcpSocket};
pub use unix::{SocketFile, bind_unix};
pub use watch::CertificateWatch;

/// Where a listener can be reached.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum BoundAddress {
    Tcp(SocketAddr),
    Unix(PathBuf),
}

impl fmt::Display for BoundAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tcp(address) => address.fmt(f),
            Self::Unix(path) => path.display().fmt(f),
        }
    }
}

/// Listens with the longest backlog that the system allows (`net.core.somaxconn`). With tokio's
/// default of 128, clients that connect in a burst wait a second or more for a retransmission.
///
/// # Errors
/// Returns the system's error if the address cannot be bound.
pub fn bind_tcp(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    strongroom_base::platform::allow_rebinding(&socket)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// The system lowers this to its own maximum.
const BACKLOG: u32 = 65_535;
