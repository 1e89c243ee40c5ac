//! A byte stream to a database over TCP, TLS or a Unix socket.

use std::io;
use std::sync::Arc;

use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use strongroom_base::platform::UnixStream;
use tokio::io::{AsyncRead, AsyncWrite, BufStream};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

pub(super) type Stream = BufStream<Box<dyn Bytes>>;

pub(super) trait Bytes: AsyncRead + AsyncWrite + Send + Sync + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Sync + Unpin> Bytes for T {}

#[derive(Clone)]
pub(super) struct Encryption {
    pub(super) config: Arc<ClientConfig>,
    /// In the database's certificate; empty: the host.
    pub(super) server_name: String,
}

/// `host` may be a name, an address, or the path of a socket.
///
/// # Errors
/// What the network or the other side's certificate says.
pub(super) async fn connect(
    host: &str,
    port: u16,
    encryption: Option<&Encryption>,
) -> io::Result<Stream> {
    if host.starts_with('/') {
        return Ok(BufStream::new(Box::new(UnixStream::connect(host).await?)));
    }
    let stream = TcpStream::connect((host, port)).await?;
    stream.set_nodelay(true)?;
    let Some(Encryption { config, server_name }) = encryption else {
        return Ok(BufStream::new(Box::new(stream)));
    };
    let name = if server_name.is_empty() { host } else { server_name };
    let name = ServerName::try_from(name.to_owned())
        .map_err(|_| io::Error::other("the host is not a valid TLS server name"))?;
    let stream = TlsConnector::from(config.clone()).connect(name, stream).await?;
    Ok(BufStream::new(Box::new(stream)))
}
