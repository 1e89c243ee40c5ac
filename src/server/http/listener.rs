//! Binds a listener's socket and accepts its connections.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use strongroom_base::clock::Clock;
use strongroom_base::cohort::Cohort;
use strongroom_base::connection_limiter::ConnectionLimiter;
use strongroom_base::platform::{UnixListener, UnixStream};
use strongroom_base::rng::{Rng, Uuids};
use strongroom_listen::{BoundAddress, SocketFile, Tls, TlsError, bind_tcp, bind_unix};
use tokio::net::TcpListener;
use tokio::sync::{Semaphore, mpsc, oneshot, watch};
use tokio::time::{sleep, timeout};

use super::connection::{self, Phase};
use super::connections::{Connections, Slot};
use super::service::Service;
use super::{Address, Handler, ListenerSettings};

/// A listener at work. Dropping it ends it at once, connections included.
pub struct Listener {
    address: BoundAddress,
    tls: Option<Arc<Tls>>,
    phase: watch::Sender<Phase>,
    probes: mpsc::Sender<oneshot::Sender<()>>,
    /// Closed when the last task is gone.
    ended: mpsc::Receiver<()>,
}

/// Asks a listener's loop whether it turns.
#[derive(Clone)]
pub struct Prober {
    address: BoundAddress,
    probes: mpsc::Sender<oneshot::Sender<()>>,
}

impl Prober {
    /// `false` once the loop has ended. Waits for as long as it is there and does not answer.
    pub async fn answers(&self) -> bool {
        let (answer, answered) = oneshot::channel();
        self.probes.send(answer).await.is_ok() && answered.await.is_ok()
    }

    pub fn address(&self) -> &BoundAddress {
        &self.address
    }
}

/// Why a listener did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error("cannot listen on {address}")]
    Bind {
        address: String,
        #[source]
        source: io::Error,
    },
    #[error(transparent)]
    Tls(#[from] TlsError),
}

enum Socket {
    Tcp(TcpListener),
    Unix(UnixListener, SocketFile),
}

impl Listener {
    /// Binds, reads the certificates, and serves from then on.
    ///
    /// # Errors
    /// An address that cannot be had, or TLS files that do not work.
    pub async fn start(
        settings: ListenerSettings,
        handler: Arc<dyn Handler>,
        clock: Arc<dyn Clock>,
        rng: Arc<dyn Rng>,
    ) -> Result<Self, StartError> {
        let tls = settings.tls.clone().map(|tls| Tls::load(tls, clock)).transpose()?.map(Arc::new);
        let (socket, address) = bind(&settings.address).await?;
        let (alive, ended) = mpsc::channel(1);
        let phase = watch::Sender::new(Phase::Serve);
        let connections = Connections::new(settings.connections_max);
        let requests = settings.requests_max.clamp(1, Semaphore::MAX_PERMITS);
        let service = Service {
            tls: tls.clone(),
            handler,
            request_ids: Uuids::new(rng),
            requests: Arc::new(Semaphore::new(requests)),
            uploads: Arc::new(Semaphore::new(UPLOADS_MAX)),
            health_checks: Arc::new(Semaphore::new(HEALTH_CHECKS_MAX)),
            arriving: ConnectionLimiter::new(requests),
            stages: Cohort::default(),
            alive,
            settings,
        };
        let (probes, probed) = mpsc::channel(1);
        let accepting = accept(socket, Arc::new(service), connections, phase.clone(), probed);
        #[expect(clippy::disallowed_methods, reason = "ends with the listener, by its phase")]
        let _accepting = tokio::spawn(accepting);
        tracing::info!(%address, tls = tls.is_some(), "listening");
        Ok(Self { address, tls, phase, probes, ended })
    }

    /// With the port that was given where the settings said 0.
    pub fn address(&self) -> &BoundAddress {
        &self.address
    }

    /// `None` where the listener speaks plain HTTP.
    pub fn tls(&self) -> Option<&Arc<Tls>> {
        self.tls.as_ref()
    }

    pub fn prober(&self) -> Prober {
        Prober { address: self.address.clone(), probes: self.probes.clone() }
    }

    /// Reads certificates, key and client CAs again, for connections to come.
    ///
    /// # Errors
    /// What is wrong with the files; what was served before is served on.
    pub fn reload(&self) -> Result<(), TlsError> {
        self.tls.as_ref().map_or(Ok(()), |tls| tls.reload())
    }

    /// Accepts no more, lets requests finish for as long as `grace`, then closes what is left.
    /// Handlers that are still at work then run on.
    pub async fn shutdown(mut self, grace: Duration) {
        self.phase.send_replace(Phase::Drain);
        if timeout(grace, self.ended.recv()).await.is_err() {
            tracing::warn!(address = %self.address, "closing connections that did not finish");
            self.phase.send_replace(Phase::Abort);
        }
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        self.phase.send_replace(Phase::Abort);
    }
}

async fn bind(address: &Address) -> Result<(Socket, BoundAddress), StartError> {
    match address {
        Address::Tcp(address) => {
            let failed = |source| StartError::Bind { address: address.to_string(), source };
            let socket = bind_tcp(*address).map_err(failed)?;
            let bound = socket.local_addr().map_err(failed)?;
            Ok((Socket::Tcp(socket), BoundAddress::Tcp(bound)))
        }
        Address::Unix(settings) => {
            let failed =
                |source| StartError::Bind { address: settings.path.display().to_string(), source };
            let (socket, file) = bind_unix(settings).await.map_err(failed)?;
            Ok((Socket::Unix(socket, file), BoundAddress::Unix(settings.path.clone())))
        }
    }
}

async fn accept(
    socket: Socket,
    service: Arc<Service>,
    connections: Arc<Connections>,
    phases: watch::Sender<Phase>,
    mut probes: mpsc::Receiver<oneshot::Sender<()>>,
) {
    let mut phase = phases.subscribe();
    let mut shedding = pin!(shed_while_sealed(service.handler.as_ref(), &phases));
    let mut sweeping = pin!(connections.sweep());
    loop {
        let accepted = tokio::select! {
            _ = phase.wait_for(|phase| *phase >= Phase::Drain) => {
                // A socket's file goes before anyone is told that the listener has ended: the process may end
                // at once then.
                drop(socket);
                return;
            }
            Some(probe) = probes.recv() => {
                // Whoever asked may no longer wait.
                let _answered = probe.send(());
                continue;
            }
            never = &mut shedding => match never {},
            never = &mut sweeping => match never {},
            accepted = next(&socket) => accepted,
        };
        let accepted = match accepted {
            Ok(accepted) => accepted,
            Err(error) => {
                // Out of file descriptors, or a connection that was gone again: neither ends the
                // listener, and the first gets better only by waiting.
                tracing::warn!(%error, "cannot accept a connection");
                sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        let client = match &accepted {
            Accepted::Tcp(_, peer) => Some(peer.ip()),
            Accepted::Unix(_) => None,
        };
        let slot = connections.admit(client).await;
        spawn(accepted, &service, slot, phase.clone());
    }
}

enum Accepted {
    Tcp(tokio::net::TcpStream, SocketAddr),
    Unix(UnixStream),
}

/// Not at once: a request that crosses with the end of its connection is an error to its client. So those in use
/// get the time to be told in an answer.
async fn shed_while_sealed(handler: &dyn Handler, phases: &watch::Sender<Phase>) -> Infallible {
    loop {
        let was_sealed = handler.is_sealed();
        sleep(SHED_PAUSE).await;
        if was_sealed && handler.is_sealed() {
            phases.send_modify(|phase| *phase = Phase::Shed.max(*phase));
        }
    }
}

async fn next(socket: &Socket) -> io::Result<Accepted> {
    match socket {
        Socket::Tcp(socket) => {
            let (stream, peer) = socket.accept().await?;
            stream.set_nodelay(true)?;
            Ok(Accepted::Tcp(stream, peer))
        }
        Socket::Unix(socket, _file) => Ok(Accepted::Unix(socket.accept().await?.0)),
    }
}

fn spawn(accepted: Accepted, service: &Arc<Service>, slot: Slot, phase: watch::Receiver<Phase>) {
    let service = Arc::clone(service);
    let alive = service.alive.clone();
    let serving = async move {
        match accepted {
            Accepted::Tcp(stream, peer) => {
                connection::run(service, stream, Some(peer), &slot, phase).await;
            }
            Accepted::Unix(stream) => connection::run(service, stream, None, &slot, phase).await,
        }
        drop((slot, alive));
    };
    #[expect(clippy::disallowed_methods, reason = "ends with the listener, by its phase")]
    let _serving = tokio::spawn(serving);
}

/// Snapshot uploads that run at once. Each may have a full HTTP/2 window of unread data.
const UPLOADS_MAX: usize = 64;

/// Health checks that run at once while the listener handles all the requests that it may.
const HEALTH_CHECKS_MAX: usize = 256;

const SHED_PAUSE: Duration = Duration::from_secs(2);

const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
