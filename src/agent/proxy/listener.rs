//! Binds a listener, and serves its connections.

use std::convert::Infallible;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use hyper::body::Incoming;
use hyper::header::{HeaderName, HeaderValue};
use hyper::server::conn::{http1, http2};
use hyper::service::service_fn;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use parking_lot::Mutex;
use strongroom_base::clock::SystemClock;
use strongroom_base::platform;
use strongroom_listen::{
    BoundAddress, SocketFile, Tls, TlsSettings, UnixSettings, bind_tcp, bind_unix,
};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;

use super::body::Stream;
use super::config::{self, Role};
use super::message::Request;
use super::routes::{Routes, Rules};
use crate::lifetime::LENGTH_MAX;

/// Why a listener did not start.
#[derive(Debug, thiserror::Error)]
#[error("cannot listen on {address}: {reason}")]
pub struct ListenError {
    address: String,
    reason: String,
}

pub(super) struct Listener {
    socket: Socket,
    address: BoundAddress,
    tls: Option<Arc<Tls>>,
    rules: Arc<Rules>,
    connections_max: usize,
}

enum Socket {
    Tcp(tokio::net::TcpListener),
    Unix { socket: platform::UnixListener, _file: SocketFile },
}

trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}

impl Listener {
    pub(super) async fn bind(config: &config::Listener) -> Result<Self, ListenError> {
        let (socket, address, tls, connections_max) = match &config.socket {
            strongroom_config::Listener::Tcp(tcp) => {
                let failed = |error: io::Error| ListenError::new(&tcp.address, &error);
                let tls = TlsSettings::of(tcp).map(|tls| Tls::load(tls, Arc::new(SystemClock)));
                let tls =
                    tls.transpose().map_err(|error| ListenError::new(&tcp.address, &error))?;
                let socket = tcp.address.resolve().and_then(bind_tcp).map_err(failed)?;
                let address = BoundAddress::Tcp(socket.local_addr().map_err(failed)?);
                (Socket::Tcp(socket), address, tls.map(Arc::new), tcp.max_connections)
            }
            strongroom_config::Listener::Unix(unix) => {
                let address = BoundAddress::Unix(unix.address.clone());
                let bound = bind_unix(&UnixSettings::of(unix)).await;
                let (socket, file) = bound.map_err(|error| ListenError::new(&address, &error))?;
                (Socket::Unix { socket, _file: file }, address, None, unix.max_connections)
            }
        };
        let connections_max = usize::try_from(connections_max).unwrap_or(usize::MAX);
        let listener =
            Self { socket, address, tls, rules: Arc::new(rules(config)), connections_max };
        tracing::info!(address = %listener.url(), "listening");
        Ok(listener)
    }

    pub(super) fn url(&self) -> String {
        let scheme = match (&self.address, &self.tls) {
            (BoundAddress::Unix(_), _) => "unix",
            (BoundAddress::Tcp(_), Some(_)) => "https",
            (BoundAddress::Tcp(_), None) => "http",
        };
        format!("{scheme}://{}", self.address)
    }

    pub(super) fn tls(&self) -> Option<(BoundAddress, Arc<Tls>)> {
        Some((self.address.clone(), self.tls.clone()?))
    }

    /// Serves until the shutdown. At `max_connections`, new clients wait in the system's backlog.
    pub(super) async fn serve(&self, routes: &Arc<Routes>) {
        let mut connections = JoinSet::new();
        loop {
            let accepted = tokio::select! {
                () = routes.shutdown.requested() => break,
                Some(_) = connections.join_next() => continue,
                accepted = self.accept(), if connections.len() < self.connections_max => accepted,
            };
            match accepted {
                Ok(stream) => {
                    let connection = Arc::new(Connection {
                        routes: Arc::clone(routes),
                        rules: Arc::clone(&self.rules),
                        tunnel: Mutex::new(None),
                    });
                    let tls = self.tls.as_ref().map(|tls| TlsAcceptor::from(tls.current()));
                    connections.spawn(async move {
                        if let Err(error) = connection.serve(stream, tls).await {
                            tracing::debug!(%error, "a connection failed");
                        }
                    });
                }
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a connection");
                    sleep(ACCEPT_PAUSE).await;
                }
            }
        }
        drop(timeout(SHUTDOWN_GRACE, connections.join_all()).await);
    }

    async fn accept(&self) -> io::Result<Box<dyn Duplex>> {
        match &self.socket {
            Socket::Tcp(socket) => {
                let (stream, _) = socket.accept().await?;
                stream.set_nodelay(true)?;
                Ok(Box::new(stream))
            }
            Socket::Unix { socket, .. } => Ok(Box::new(socket.accept().await?.0)),
        }
    }
}

impl ListenError {
    fn new(address: &dyn std::fmt::Display, error: &dyn std::error::Error) -> Self {
        let cause = error.source().map(|cause| format!(": {cause}")).unwrap_or_default();
        Self { address: address.to_string(), reason: format!("{error}{cause}") }
    }
}

fn rules(config: &config::Listener) -> Rules {
    let (size, headers, tcp) = match &config.socket {
        strongroom_config::Listener::Tcp(tcp) => {
            (tcp.max_request_size, &tcp.custom_response_headers, Some(tcp))
        }
        strongroom_config::Listener::Unix(unix) => {
            (unix.max_request_size, &unix.custom_response_headers, None)
        }
    };
    let limit = |length: Duration| if length.is_zero() { LENGTH_MAX } else { length };
    Rules {
        serves_api: config.role == Role::Default && tcp.is_none_or(|it| !it.telemetry.metrics_only),
        serves_metrics: tcp.is_none_or(|tcp| !tcp.telemetry.disallow_metrics),
        requires_header: config.requires_header,
        allows_quit: config.allows_quit,
        body_bytes_max: size.0.unwrap_or(u64::MAX),
        body_timeout: tcp.map_or(UNIX_BODY_TIMEOUT, |tcp| limit(tcp.http_read_timeout)),
        idle_timeout: tcp.map_or(UNIX_IDLE_TIMEOUT, |tcp| limit(tcp.http_idle_timeout)),
        response_headers: headers.clone(),
    }
}

struct Connection {
    routes: Arc<Routes>,
    rules: Arc<Rules>,
    /// The client's and the server's side of a WebSocket, once the server has agreed to one.
    tunnel: Mutex<Option<(OnUpgrade, OnUpgrade)>>,
}

impl Connection {
    async fn serve(
        self: Arc<Self>,
        stream: Box<dyn Duplex>,
        tls: Option<TlsAcceptor>,
    ) -> io::Result<()> {
        let Some(tls) = tls else { return self.serve_http1(stream).await };
        let stream = timeout(HANDSHAKE_TIMEOUT, tls.accept(stream)).await??;
        if stream.get_ref().1.alpn_protocol() == Some(b"h2".as_slice()) {
            self.serve_http2(Box::new(stream)).await
        } else {
            self.serve_http1(Box::new(stream)).await
        }
    }

    async fn serve_http1(self: Arc<Self>, stream: Box<dyn Duplex>) -> io::Result<()> {
        let own = Arc::clone(&self);
        let service = service_fn(move |request| Arc::clone(&own).answer(request));
        let mut builder = http1::Builder::new();
        // Some clients compare the names of headers as Go's server spells them.
        builder.title_case_headers(true);
        builder.timer(TokioTimer::new()).header_read_timeout(self.rules.idle_timeout);
        let mut serving =
            pin!(builder.serve_connection(TokioIo::new(stream), service).with_upgrades());
        let result = tokio::select! {
            result = serving.as_mut() => result,
            () = self.routes.shutdown.requested() => {
                serving.as_mut().graceful_shutdown();
                serving.await
            }
        };
        result.map_err(io::Error::other)?;
        let tunnel = self.tunnel.lock().take();
        let Some((client, server)) = tunnel else { return Ok(()) };
        let mut client = TokioIo::new(client.await.map_err(io::Error::other)?);
        let mut server = TokioIo::new(server.await.map_err(io::Error::other)?);
        tokio::select! {
            result = tokio::io::copy_bidirectional(&mut client, &mut server) => result.map(drop),
            () = self.routes.shutdown.requested() => Ok(()),
        }
    }

    async fn serve_http2(self: Arc<Self>, stream: Box<dyn Duplex>) -> io::Result<()> {
        let own = Arc::clone(&self);
        let service = service_fn(move |request| Arc::clone(&own).answer(request));
        let mut builder = http2::Builder::new(TokioExecutor::new());
        builder.timer(TokioTimer::new()).keep_alive_interval(self.rules.idle_timeout);
        let mut serving = pin!(builder.serve_connection(TokioIo::new(stream), service));
        let result = tokio::select! {
            result = serving.as_mut() => result,
            () = self.routes.shutdown.requested() => {
                serving.as_mut().graceful_shutdown();
                serving.await
            }
        };
        result.map_err(io::Error::other)
    }

    async fn answer(
        self: Arc<Self>,
        mut request: hyper::Request<Incoming>,
    ) -> Result<hyper::Response<Stream>, Infallible> {
        let upgrade = hyper::upgrade::on(&mut request);
        let (head, incoming) = request.into_parts();
        // The host of an absolute URL is dropped, so that a client cannot choose the server.
        let target = head.uri.path_and_query().map(ToString::to_string).unwrap_or_default();
        let request = Request { method: head.method, target, headers: head.headers };
        let mut reply = self.routes.answer(&self.rules, request, incoming).await;
        if let Some(server) = reply.upgrade {
            *self.tunnel.lock() = Some((upgrade, server));
        }
        for (name, value) in self.rules.response_headers.for_status(reply.status.as_u16()) {
            if let (Ok(name), Ok(value)) =
                (HeaderName::try_from(name), HeaderValue::try_from(value))
            {
                reply.headers.insert(name, value);
            }
        }
        let mut response = hyper::Response::new(reply.body.into_stream());
        *response.status_mut() = reply.status;
        *response.headers_mut() = reply.headers;
        Ok(response)
    }
}

const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
const SHUTDOWN_GRACE: Duration = Duration::from_secs(3);
const UNIX_BODY_TIMEOUT: Duration = Duration::from_secs(30);
const UNIX_IDLE_TIMEOUT: Duration = Duration::from_secs(300);
