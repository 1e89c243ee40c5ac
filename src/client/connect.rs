//! Opens the connections of the pool: TCP, TLS, tunnels through a proxy, and Unix sockets.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use hyper::Uri;
use hyper::rt::ReadBufCursor;
use hyper_util::client::legacy::connect::{Connected, Connection};
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use strongroom_base::platform::UnixStream;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::Proxies;

#[derive(Clone)]
pub(super) enum Connector {
    Unix(PathBuf),
    Tcp {
        tls: Arc<ClientConfig>,
        /// Replaces the URL's host in the TLS handshake.
        server_name: Option<ServerName<'static>>,
        proxies: Arc<Proxies>,
        /// Limits the addresses of direct connections.
        filter: Option<AddressFilter>,
    },
}

/// Returns whether a connection to an address is allowed.
pub(super) type AddressFilter = fn(IpAddr) -> bool;

impl Connector {
    async fn connect(self, uri: Uri) -> io::Result<Stream> {
        let (socket, is_forwarded): (Socket, bool) = match self {
            Self::Unix(path) => (Box::new(UnixStream::connect(path).await?), false),
            Self::Tcp { tls, server_name, proxies, filter } => {
                let proxy = proxies.select(&uri).map_err(io::Error::other)?;
                let socket = match (proxy, filter) {
                    (Some(proxy), _) => proxy.connect(&uri).await?,
                    (None, Some(filter)) => open_filtered(&uri, filter).await?,
                    (None, None) => open_tcp(&uri).await?,
                };
                if is_https(&uri) {
                    (start_tls(socket, &uri, tls, server_name).await?, false)
                } else {
                    (socket, proxy.is_some())
                }
            }
        };
        Ok(Stream { io: TokioIo::new(socket), is_forwarded })
    }
}

impl tower_service::Service<Uri> for Connector {
    type Response = Stream;
    type Error = io::Error;
    type Future = Pin<Box<dyn Future<Output = io::Result<Stream>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        Box::pin(self.clone().connect(uri))
    }
}

pub(super) async fn open_tcp(uri: &Uri) -> io::Result<Socket> {
    let tcp = TcpStream::connect((host(uri), port(uri))).await?;
    tcp.set_nodelay(true)?;
    Ok(Box::new(tcp))
}

/// Connects to the very addresses that were checked, so a second DNS answer cannot evade the filter.
async fn open_filtered(uri: &Uri, filter: AddressFilter) -> io::Result<Socket> {
    let resolved = tokio::net::lookup_host((host(uri), port(uri))).await?;
    let allowed: Vec<SocketAddr> = resolved.filter(|address| filter(address.ip())).collect();
    if allowed.is_empty() {
        return Err(io::Error::other("the host resolves only to addresses that are not allowed"));
    }
    let tcp = TcpStream::connect(allowed.as_slice()).await?;
    tcp.set_nodelay(true)?;
    Ok(Box::new(tcp))
}

pub(super) async fn start_tls(
    socket: Socket,
    uri: &Uri,
    config: Arc<ClientConfig>,
    server_name: Option<ServerName<'static>>,
) -> io::Result<Socket> {
    let name = match server_name {
        Some(name) => name,
        None => ServerName::try_from(host(uri).to_owned()).map_err(io::Error::other)?,
    };
    Ok(Box::new(TlsConnector::from(config).connect(name, socket).await?))
}

/// Returns the URL's host, without the brackets around an IPv6 address.
pub(super) fn host(uri: &Uri) -> &str {
    uri.host().unwrap_or_default().trim_matches(['[', ']'])
}

pub(super) fn port(uri: &Uri) -> u16 {
    uri.port_u16().unwrap_or(if is_https(uri) { 443 } else { 80 })
}

pub(super) fn is_https(uri: &Uri) -> bool {
    uri.scheme_str() == Some("https")
}

pub(super) type Socket = Box<dyn Duplex>;

pub(super) trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}

pub(super) struct Stream {
    io: TokioIo<Socket>,
    /// Whether the peer is a proxy, which needs the absolute URL in each request.
    is_forwarded: bool,
}

impl Connection for Stream {
    fn connected(&self) -> Connected {
        Connected::new().proxy(self.is_forwarded)
    }
}

impl hyper::rt::Read for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: ReadBufCursor<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_read(context, buffer)
    }
}

impl hyper::rt::Write for Stream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(context)
    }
}
