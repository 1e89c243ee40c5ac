//! Accepts and serves connections from other nodes.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use hyper::body::Incoming;
use hyper::server::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use parking_lot::Mutex;
use strongroom_base::connection_limiter::ConnectionLimiter;
use strongroom_base::platform;
use strongroom_storage::raft::PeerId;
use tokio::io::AsyncReadExt as _;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Handle;
use tokio::sync::{broadcast, watch};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use super::dial::{
    Dialler, FRAME_BYTES, KEEP_ALIVE, KEEP_ALIVE_TIMEOUT, READ_AHEAD_BYTES, Socket, exporter,
};
use super::duplicates::{Claim, ProcessId};
use super::hello::{self, Ends, Hello, Purpose, Refusal, Role, UnsealedProof};
use super::identity::Identity;
use super::join::Admits;
use super::liveness::BEAT;
use super::route::Routes;
use super::tls::{self, Trust};
use super::unsealing;

/// Whose certificates are good but who may not come back.
pub trait RemovedNodes: Send + Sync + 'static {
    fn is_removed(&self, node: u64) -> bool;
}

/// What is served, by purpose.
pub(super) struct Offered {
    pub(super) replication: Routes,
    pub(super) forwarding: Option<Routes>,
    pub(super) joining: Option<Routes>,
    pub(super) unsealing: Option<Arc<dyn Admits>>,
    /// Where forwarded requests and joins run: not where raft does.
    pub(super) requests: Handle,
}

pub(super) struct Server {
    pub(super) identity: Arc<Identity>,
    pub(super) trust: Arc<Trust>,
    pub(super) proof: Arc<dyn UnsealedProof>,
    pub(super) removed: Arc<dyn RemovedNodes>,
    pub(super) open: Arc<Open>,
    pub(super) dialler: Arc<Dialler>,
    pub(super) handshake_timeout: Duration,
    pub(super) lost: broadcast::Sender<Lost>,
}

/// What another node has lost here.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Lost {
    /// A connection for replication: its process may have ended.
    Connection(u64),
    /// Its process has ended.
    Process(u64),
}

/// The connections there are, so that they can be ended.
#[derive(Default)]
pub(super) struct Open(Mutex<Connections>);

#[derive(Default)]
struct Connections {
    next: u64,
    open: BTreeMap<u64, Connection>,
}

struct Connection {
    peer: Option<u64>,
    process: Option<ProcessId>,
    purpose: Purpose,
    /// Dropped to end it.
    _end: watch::Sender<()>,
}

impl Connection {
    /// Returns whether another process opened it under the same node id.
    fn rivals(&self, claim: Claim) -> bool {
        self.peer == Some(claim.node)
            && self.process != claim.process
            && self.purpose != Purpose::Identify
    }
}

impl Open {
    pub(super) fn close_forwarding(&self) {
        self.lock().open.retain(|_, connection| connection.purpose != Purpose::Forwarding);
    }

    pub(super) fn close_node(&self, node: u64) {
        self.lock().open.retain(|_, connection| connection.peer != Some(node));
    }

    /// `None` where there are too many.
    fn enter(
        self: &Arc<Self>,
        peer: Option<u64>,
        process: Option<ProcessId>,
        purpose: Purpose,
    ) -> Option<Entered> {
        let mut connections = self.lock();
        let joining = |connection: &&Connection| connection.purpose == Purpose::Joining;
        let full = connections.open.len() >= CONNECTIONS_MAX
            || purpose == Purpose::Joining
                && connections.open.values().filter(joining).count() >= JOINING_MAX;
        if full {
            return None;
        }
        let (end, ended) = watch::channel(());
        let key = connections.next;
        connections.next += 1;
        connections.open.insert(key, Connection { peer, process, purpose, _end: end });
        Some(Entered { open: self.clone(), key, ended })
    }

    fn lock(&self) -> parking_lot::MutexGuard<'_, Connections> {
        self.0.lock()
    }
}

/// Leaves the list when it is dropped.
struct Entered {
    open: Arc<Open>,
    key: u64,
    ended: watch::Receiver<()>,
}

impl Entered {
    /// Whether the same node has opened none like it since.
    fn is_latest(&self) -> bool {
        let connections = self.open.lock();
        let Some(own) = connections.open.get(&self.key) else { return false };
        let mut later = connections.open.range(self.key + 1..);
        !later.any(|(_, one)| (one.peer, one.purpose) == (own.peer, own.purpose))
    }
}

impl Drop for Entered {
    fn drop(&mut self) {
        self.open.lock().open.remove(&self.key);
    }
}

impl Server {
    /// Accepts connections until `stop`; they end with it. Must run on raft's runtime.
    pub(super) async fn run(
        self: Arc<Self>,
        listener: TcpListener,
        offered: Arc<Offered>,
        mut stop: watch::Receiver<bool>,
    ) {
        let handshakes = Arc::new(ConnectionLimiter::new(HANDSHAKES_MAX));
        let mut connections = tokio::task::JoinSet::new();
        loop {
            let accepted = tokio::select! {
                accepted = listener.accept() => accepted,
                _ = stop.wait_for(|stop| *stop) => break,
            };
            let (tcp, from) = match accepted {
                Ok(accepted) => accepted,
                Err(error) => {
                    // Out of file descriptors: connections that end give some back.
                    tracing::warn!(%error, "cannot accept a cluster connection");
                    tokio::time::sleep(ACCEPT_RETRY).await;
                    continue;
                }
            };
            let (server, offered, handshakes) = (self.clone(), offered.clone(), handshakes.clone());
            connections.spawn(async move {
                let greeted = handshakes.wait(Some(from.ip()), pin!(server.greet(tcp))).await;
                match greeted.unwrap_or_else(|| Err(io::Error::other("too many handshakes"))) {
                    Ok(Some(greeted)) => greeted.serve(&offered).await,
                    Ok(None) => {}
                    Err(error) => tracing::debug!(%from, %error, "a node could not connect"),
                }
            });
            while connections.try_join_next().is_some() {}
        }
        connections.shutdown().await;
    }

    async fn greet(&self, tcp: TcpStream) -> io::Result<Option<Greeted>> {
        tcp.set_nodelay(true)?;
        let from = tcp.peer_addr()?;
        let config = tls::server_config(&self.trust, &self.identity).map_err(io::Error::other)?;
        // A node without a cluster has nothing to say.
        let Some(config) = config else { return Ok(None) };
        let handshake = async {
            let socket = Socket::with_capacity(READ_AHEAD_BYTES, tcp);
            let mut stream = TlsAcceptor::from(config).accept(socket).await?;
            stream.get_mut().1.set_buffer_limit(Some(FRAME_BYTES as usize));
            let said = hello::hear(&mut stream).await?;
            self.judge(stream, said, from).await
        };
        tokio::time::timeout(self.handshake_timeout, handshake).await?
    }

    async fn judge(
        &self,
        mut stream: TlsStream<Socket>,
        said: Hello,
        from: SocketAddr,
    ) -> io::Result<Option<Greeted>> {
        let mut verdict = self.verdict(&stream, &said);
        if let Ok((Some(node), ..)) = verdict
            && said.purpose != Purpose::Identify
            && self.is_duplicate(Claim { node, process: process_of(&stream) }).await
        {
            verdict = Err(Refusal::Duplicate);
        }
        match verdict {
            Ok((peer, entered, own)) => {
                hello::welcome(&mut stream, own).await?;
                if said.purpose == Purpose::Identify {
                    hello::tell_process(&mut stream, self.dialler.process().0).await?;
                    return Ok(None);
                }
                let (purpose, lost) = (said.purpose, self.lost.clone());
                Ok(Some(Greeted { stream, purpose, peer, entered, lost }))
            }
            Err(refusal) => {
                tracing::warn!(%from, %refusal, "a node was refused");
                hello::refuse(&mut stream, refusal).await?;
                Ok(None)
            }
        }
    }

    /// Checks a claim only while another process is connected under the same id, so an ordinary
    /// connection or restart costs nothing. The loser's connections are closed.
    async fn is_duplicate(&self, claim: Claim) -> bool {
        let is_contested = self.open.lock().open.values().any(|open| open.rivals(claim));
        let address = is_contested.then(|| self.dialler.addresses().known(claim.node));
        let Some(address) = address.flatten() else { return false };
        let is_duplicate = claim.is_refuted_at(&address, &self.dialler).await;
        if !is_duplicate {
            self.open.lock().open.retain(|_, open| !open.rivals(claim));
        }
        is_duplicate
    }

    #[expect(clippy::type_complexity, reason = "who it is, its place, and this node's own proof")]
    fn verdict(
        &self,
        stream: &TlsStream<Socket>,
        said: &Hello,
    ) -> Result<(Option<u64>, Entered, Option<[u8; 32]>), Refusal> {
        let connection = stream.get_ref().1;
        let certificate = connection.peer_certificates().and_then(<[_]>::first);
        let peer = certificate
            .map(|certificate| self.trust.name(certificate).map(|name| name.node))
            .transpose()
            .map_err(|_| Refusal::NoCertificate)?;
        // On the list before anything is judged, so that a seal or a removal in between ends it.
        let entered = self.open.enter(peer, process_of(stream), said.purpose);
        if peer.is_some_and(|peer| self.removed.is_removed(peer)) {
            return Err(Refusal::Removed);
        }
        let entered = entered.ok_or(Refusal::Busy)?;
        let own = match (said.purpose, peer) {
            (Purpose::Joining, _)
            | (
                Purpose::Replication | Purpose::Liveness | Purpose::Identify | Purpose::Unsealing,
                Some(_),
            ) => None,
            (_, None) => return Err(Refusal::NoCertificate),
            (Purpose::Forwarding, Some(dialler)) => {
                let ends = Ends { dialler, listener: self.identity.id() };
                let exporter = exporter(connection).map_err(|_| Refusal::Protocol)?;
                let theirs = said.proof.ok_or(Refusal::Protocol)?;
                if !self.proof.verify(&exporter, Role::Dialler, ends, &theirs) {
                    return Err(Refusal::Sealed);
                }
                let own = self.proof.prove(&exporter, Role::Listener, ends);
                Some(own.ok_or(Refusal::Sealed)?)
            }
        };
        Ok((peer, entered, own))
    }
}

fn process_of(stream: &TlsStream<Socket>) -> Option<ProcessId> {
    stream.get_ref().1.server_name().and_then(ProcessId::from_server_name)
}

/// A connection that may be used.
struct Greeted {
    stream: TlsStream<Socket>,
    purpose: Purpose,
    peer: Option<u64>,
    entered: Entered,
    lost: broadcast::Sender<Lost>,
}

impl Greeted {
    async fn serve(mut self, offered: &Offered) {
        let (routes, elsewhere) = match self.purpose {
            Purpose::Replication => (Some(&offered.replication), None),
            Purpose::Forwarding => (offered.forwarding.as_ref(), Some(&offered.requests)),
            Purpose::Joining => (offered.joining.as_ref(), Some(&offered.requests)),
            Purpose::Liveness => return self.attend().await,
            Purpose::Identify => return,
            Purpose::Unsealing => return self.answer_about_seal(offered).await,
        };
        let Some(routes) = routes.cloned() else { return };
        if let Some(Err(error)) = elsewhere.map(|requests| self.move_to(requests)) {
            tracing::debug!(%error, "cannot move a connection off the Raft threads");
        }
        let serving = self.run(routes);
        match elsewhere {
            None => serving.await,
            Some(requests) => {
                // Ends with this task, too.
                let mut task = tokio::task::JoinSet::new();
                task.spawn_on(serving, requests);
                while task.join_next().await.is_some() {}
            }
        }
    }

    /// Answers off the Raft threads. A share is processed to the end even if its sender has left.
    async fn answer_about_seal(self, offered: &Offered) {
        let Some(admits) = offered.unsealing.clone() else { return };
        let mut task = tokio::task::JoinSet::new();
        task.spawn_on(unsealing::serve(self.stream, admits), &offered.requests);
        if let Some(Ok(Err(error))) = task.join_next().await {
            tracing::debug!(peer = self.peer, %error, "cannot answer a member about the seal");
        }
    }

    /// A socket is watched by the runtime that made it, which would have to wake the other for each read.
    fn move_to(&mut self, runtime: &Handle) -> io::Result<()> {
        let _there = runtime.enter();
        let socket = self.stream.get_mut().0.get_mut();
        *socket = TcpStream::from_std(platform::duplicate_connection(&*socket)?)?;
        Ok(())
    }

    /// Waits for the end of a connection by which another node shows that it is there.
    async fn attend(self) {
        let Self { mut stream, peer, entered, lost, .. } = self;
        let (mut ended, mut has_shown, mut beat) = (entered.ended.clone(), false, [0]);
        let last = loop {
            let read = tokio::time::timeout(BEAT * 3, stream.read(&mut beat));
            let read = tokio::select! {
                _ = ended.changed() => return,
                read = read => read,
            };
            match read {
                Ok(Ok(1..)) => has_shown = true,
                Ok(last) => break last,
                Err(_) => return,
            }
        };
        // Only the system leaves TLS's goodbye out. Whose host or network has gone ends it otherwise; and
        // the end may come late, when the next process is there.
        let is_over = last.is_err_and(|error| error.kind() == io::ErrorKind::UnexpectedEof);
        if let Some(peer) = peer.filter(|_| has_shown && is_over && entered.is_latest()) {
            // Nobody need listen.
            drop(lost.send(Lost::Process(peer)));
        }
    }

    async fn run(self, routes: Routes) {
        let Self { stream, peer, entered, purpose, lost } = self;
        let process = process_of(&stream);
        let service = hyper::service::service_fn(move |mut request: hyper::Request<Incoming>| {
            if let Some(peer) = peer {
                request.extensions_mut().insert(PeerId(peer));
            }
            if let Some(process) = process {
                request.extensions_mut().insert(process);
            }
            let routes = routes.clone();
            async move { Ok::<_, Infallible>(routes.call(request).await) }
        });
        #[cfg(debug_assertions)]
        let stream = super::tap::Tapped::new(stream, purpose);
        let streams_max =
            if purpose == Purpose::Joining { JOINING_STREAMS_MAX } else { STREAMS_MAX };
        let mut builder = http2::Builder::new(TokioExecutor::new());
        builder
            .timer(TokioTimer::new())
            .keep_alive_interval(KEEP_ALIVE)
            .keep_alive_timeout(KEEP_ALIVE_TIMEOUT)
            .initial_stream_window_size(WINDOW_BYTES)
            .initial_connection_window_size(WINDOW_BYTES)
            .max_frame_size(FRAME_BYTES)
            .max_concurrent_streams(streams_max);
        let connection = builder.serve_connection(TokioIo::new(stream), service);
        let mut ended = entered.ended.clone();
        let over = async {
            match purpose {
                Purpose::Joining => tokio::time::sleep(JOINING_TIMEOUT).await,
                Purpose::Replication
                | Purpose::Forwarding
                | Purpose::Liveness
                | Purpose::Identify
                | Purpose::Unsealing => std::future::pending().await,
            }
        };
        tokio::select! {
            // Nothing was ever sent: it is an error once the sender is gone.
            _ = ended.changed() => {}
            () = over => {}
            result = connection => {
                if let Err(error) = result {
                    tracing::debug!(?peer, %error, "a cluster connection failed");
                }
                if let (Some(peer), Purpose::Replication) = (peer, purpose) {
                    // Nobody need listen.
                    drop(lost.send(Lost::Connection(peer)));
                }
            }
        }
    }
}

const ACCEPT_RETRY: Duration = Duration::from_millis(100);

/// Of all nodes together, and while they are made.
const CONNECTIONS_MAX: usize = 512;
const HANDSHAKES_MAX: usize = 64;

/// Anyone may try to join: few at a time, and not for long.
const JOINING_MAX: usize = 8;
const JOINING_STREAMS_MAX: u32 = 4;
const JOINING_TIMEOUT: Duration = Duration::from_secs(30);

/// Requests at once on one connection.
const STREAMS_MAX: u32 = 2048;
const WINDOW_BYTES: u32 = 4 * 1024 * 1024;
