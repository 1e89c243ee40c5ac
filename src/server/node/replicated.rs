//! Implements [`Consensus`] with Raft: it opens the node's files, starts Raft and serves the
//! cluster port.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use strongroom_base::clock::Clock;
use strongroom_base::log::{BoxFuture, ReplicatedLog};
use strongroom_base::record::{Leadership, SystemKey, View};
use strongroom_base::rng::Rng;
use strongroom_core::barrier::{Barrier, ProofRole};
use strongroom_sdk::request::Error;
use strongroom_storage::raft::{
    DiskLogStore, DiskStateStore, FollowerLog, NodeInfo, Options, Parts, RaftLog, StateStore,
};
use strongroom_storage::store::{self, Depth, Disk, StateOptions, Vfs};
use tokio::net::TcpListener;
use tokio::sync::watch;

use crate::cluster::{
    self, Admits, BodyChunks, Cluster, Ends, ForwardError, ForwardHandler, Forwarded, Identity,
    Outcome, RemovedNodes, Services, UnsealedProof,
};
use crate::events::Journal;
use crate::http::bind_tcp;
use crate::node::bootstrap::Marks;
use crate::node::checkpoints::{staggered, watch_load};
use crate::node::consensus::{BootstrapCa, Consensus, Leader, Progress, Role};
use crate::node::disk::watch_disk;
use crate::node::eligibility::Eligibility;
use crate::node::feature_level::check_feature_level;
use crate::node::log_owner::check_owner;
use crate::node::observer::{Observer, Restored, seal_on_alarm};
use crate::node::preflight::{check_before_writing, check_cluster_record, check_state};
use crate::node::quorum_loss::QuorumLoss;
use crate::node::recovery::recover;
use crate::node::{fast_failover, log_guard, reclaim, stalls};
use crate::plain;

/// What a replicated node is made of.
pub struct Replication {
    pub barrier: Arc<Barrier>,
    pub clock: Arc<dyn Clock>,
    pub rng: Arc<dyn Rng>,
    /// The data folder; made if it is missing.
    pub path: PathBuf,
    /// `node_id`; made of the raft id where it is empty.
    pub name: String,
    pub api_address: String,
    /// Where the cluster's port is bound.
    pub cluster_listen: SocketAddr,
    /// Where the others reach it, `host:port`; port 0 becomes the one that was given.
    pub cluster_address: String,
    pub options: Options,
    pub state: StateOptions,
    /// Takes what other nodes forward.
    pub requests: Arc<dyn ForwardHandler>,
    /// Decides who joins by token, and renews certificates.
    pub admits: Arc<dyn Admits>,
}

/// What follows when the node is opened or closed.
fn eligibility(
    raft: &Arc<RaftLog>,
    cluster: &Arc<Cluster>,
    barrier: &Arc<Barrier>,
    marks: &Marks,
) -> Arc<Eligibility> {
    let (raft, cluster) = (Arc::downgrade(raft), cluster.clone());
    let removed = marks.removed();
    Arc::new(Eligibility::new(barrier.clone(), move |unsealed| {
        if let Some(raft) = raft.upgrade() {
            raft.set_candidate(unsealed && !*removed.borrow());
        }
        if !unsealed {
            cluster.close_forwarding();
        }
    }))
}

pub(crate) type StartError = Box<dyn std::error::Error + Send + Sync>;

pub struct Replicated {
    pub(crate) raft: Arc<RaftLog>,
    pub(crate) cluster: Arc<Cluster>,
    pub(crate) state: Arc<dyn StateStore>,
    pub(crate) info: NodeInfo,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) rng: Arc<dyn Rng>,
    pub(crate) role: watch::Receiver<Role>,
    stop: watch::Sender<bool>,
    eligibility: Arc<Eligibility>,
    pub(crate) marks: Marks,
    /// The highest index that another node had applied when it answered a forwarded request.
    seen: AtomicU64,
    /// Changes whenever a snapshot has replaced the state.
    restored: watch::Receiver<Option<Restored>>,
    journal: Arc<Journal>,
    pub(crate) quorum_loss: Arc<QuorumLoss>,
}

impl Replicated {
    /// See [`Forwarded::confirmer`].
    pub(crate) fn confirmer(&self, leader: &Leader) -> Option<u64> {
        self.raft.confirm_leader(Leadership { term: leader.term, node: leader.id })
    }

    /// Reads what is on disk, and takes part from then on, sealed.
    ///
    /// # Errors
    /// Where files are damaged, belong to another node, or the port cannot be had.
    pub async fn start(parts: Replication) -> Result<Arc<Self>, StartError> {
        let Replication { barrier, clock, rng, path, options, .. } = &parts;
        let disk: Arc<dyn Vfs> = Arc::new(Disk);
        let identity = Arc::new(open_identity(&disk, path, rng.as_ref())?);
        let log_folder = folder(&disk, path, "log")?;
        let log = log_guard::open_log(&disk, path, &identity).map_err(cannot_open)?;
        check_owner(&log_folder, &identity)?;
        check_state(path, Some(&*identity), log.state().last_purged, Depth::Startup)?;
        let exchange = folder(&disk, path, "snapshots")?;
        let (options, bounds) = staggered(identity.id(), options.clone(), parts.state);
        let on_disk = DiskStateStore::open(&folder(&disk, path, "state")?, &exchange, bounds, &log);
        let on_disk = Arc::new(on_disk.map_err(cannot_open)?);
        let state: Arc<dyn StateStore> = on_disk.clone();
        recover(path, identity.id(), &log, state.as_ref()).await?;
        let proof = Arc::new(BarrierProof(barrier.clone()));
        let removed = Arc::new(Removed(state.view()));
        let cluster = Arc::new(Cluster::new(identity.clone(), proof, removed, &options.timing)?);
        let listener = bind_tcp(parts.cluster_listen)
            .map_err(|error| cannot_listen(parts.cluster_listen, &error))?;
        let (alarm, alarmed) = watch::channel(false);
        let cuts = cluster.clone();
        let cut = move |removed| cuts.close_node(removed);
        let observer = Arc::new(Observer::new(barrier.clone(), state.view(), cut, alarm));
        let (restored, journal) = (observer.restored(), observer.journal.clone());
        journal.restart_at(state.position()?.last_applied.map_or(0, |id| id.index));
        let raft = RaftLog::start(Parts {
            id: identity.id(),
            log: DiskLogStore::new(log.clone(), identity.id()),
            is_log_lost: log.loss().is_some(),
            state: state.clone(),
            observer,
            peers: cluster.peers(),
            options,
        })
        .await?;
        check_cluster(path, &identity, state.as_ref())?;
        let info = NodeInfo {
            name: node_name(&parts.name, &identity),
            cluster_address: with_port(&parts.cluster_address, listener.local_addr()?.port()),
            api_address: parts.api_address.clone(),
        };
        let (stop, stopped) = watch::channel(false);
        let handlers = (parts.requests.clone(), parts.admits.clone());
        serve(&raft, &cluster, handlers, listener, stopped)?;
        let role = follow_role(&raft)?;
        reclaim::watch(&raft, &log, on_disk.state(), clock, watch_load(&raft, &on_disk)?)?;
        stalls::watch(&raft, log.clone(), on_disk.clone(), &parts.options.timing)?;
        log_guard::watch(&raft, &log, path)?;
        watch_disk(&raft, log, on_disk, path.clone())?;
        let marks = Marks::open(&path.join("node"));
        let eligibility = eligibility(&raft, &cluster, barrier, &marks);
        seal_on_alarm(&raft, eligibility.clone(), alarmed)?;
        raft.set_clock(clock.clone());
        Ok(Arc::new(Self {
            quorum_loss: QuorumLoss::watch(&raft, &parts.options.timing),
            raft,
            cluster,
            state,
            info,
            clock: clock.clone(),
            rng: rng.clone(),
            role,
            stop,
            eligibility,
            marks,
            seen: AtomicU64::default(),
            restored,
            journal,
        }))
    }

    /// What [`Self::start`] will call the node in this folder: `configured`, unless it is empty.
    ///
    /// # Errors
    /// Where files are damaged, or cannot be read or written.
    pub fn name(path: &Path, configured: &str, rng: &dyn Rng) -> Result<String, StartError> {
        if !configured.is_empty() {
            return Ok(configured.to_owned());
        }
        let disk: Arc<dyn Vfs> = Arc::new(Disk);
        Ok(node_name("", &open_identity(&disk, path, rng)?))
    }

    /// Returns the highest index that another node is known to have applied.
    pub(crate) fn seen_index(&self) -> u64 {
        self.seen.load(Ordering::Relaxed)
    }

    /// Returns a receiver that sees every restore since this node started.
    pub(crate) fn restores(&self) -> watch::Receiver<Option<Restored>> {
        self.restored.clone()
    }

    /// The entry by which a snapshot has taken the state's place last, since this node started; 0
    /// where none has.
    pub(crate) fn last_restore(&self) -> u64 {
        self.restored.borrow().map_or(0, |restored| restored.index)
    }

    /// Returns a receiver that sees only the restores that are applied from now on.
    pub(crate) fn next_restores(&self) -> watch::Receiver<Option<Restored>> {
        let mut restored = self.restored.clone();
        restored.mark_unchanged();
        restored
    }

    /// Returns the directory of this node's own files.
    pub(crate) fn folder(&self) -> Option<&Path> {
        self.marks.folder()
    }

    /// Of the log's files.
    pub(crate) fn log_folder(&self) -> Option<PathBuf> {
        self.folder().map(|own| own.with_file_name("log"))
    }

    /// Other nodes are served no more.
    pub(crate) fn close_port(&self) {
        self.stop.send_replace(true);
    }

    pub fn info(&self) -> &NodeInfo {
        &self.info
    }

    pub fn raft(&self) -> &Arc<RaftLog> {
        &self.raft
    }

    pub fn cluster(&self) -> &Arc<Cluster> {
        &self.cluster
    }

    /// Whether this node was taken out of its cluster, and knows it.
    pub fn is_removed(&self) -> bool {
        *self.marks.removed().borrow()
    }

    /// Whether the cluster's own list, as far as it has come here, has this node on it.
    pub(crate) fn is_listed_as_removed(&self) -> bool {
        Removed(self.state.view()).is_removed(self.raft.id())
    }

    /// Asks the other voters. One alone is not believed, where there are more: its disk may be in
    /// other hands.
    pub(crate) async fn is_removed_by_others(&self) -> bool {
        let mut members = self.raft.configuration();
        members.retain(|member| member.voter && member.id != self.raft.id());
        let others = members.len();
        let questions =
            members.iter().map(|member| self.cluster.says_removed(member.id, &member.info));
        let answers = futures_util::future::join_all(questions).await;
        let yes = answers.into_iter().filter(|removed| *removed).count();
        others > 0 && yes > others / 2
    }
}

impl Consensus for Replicated {
    fn log(self: Arc<Self>) -> Arc<dyn ReplicatedLog> {
        self.raft.clone()
    }

    fn view(&self) -> Arc<dyn View> {
        self.state.view()
    }

    fn role(&self) -> Role {
        self.role.borrow().clone()
    }

    fn roles(&self) -> watch::Receiver<Role> {
        self.role.clone()
    }

    fn leadership(&self) -> Option<Leadership> {
        let leader = self.raft.leader();
        let own = leader.borrow().as_ref().filter(|leader| leader.id == self.raft.id())?.leadership;
        Some(own)
    }

    fn has_quorum(&self) -> bool {
        self.raft.has_quorum()
    }

    fn progress(&self) -> Option<Progress> {
        let progress = self.raft.progress();
        Some(Progress {
            committed: progress.committed.unwrap_or_default(),
            applied: progress.applied.unwrap_or_default(),
        })
    }

    fn journal(&self) -> Option<&Arc<Journal>> {
        Some(&self.journal)
    }

    fn follower_log(&self) -> Option<Arc<dyn ReplicatedLog>> {
        Some(Arc::new(FollowerLog::new(self.raft.clone(), self.cluster.peers())))
    }

    fn seen(&self) -> Option<(u64, String)> {
        let cluster = self.cluster.identity().issued()?.name.cluster.clone();
        Some((self.seen_index().max(*self.raft.applied().borrow()), cluster))
    }

    fn initialize<'a>(
        &'a self,
        cluster_id: &'a str,
    ) -> BoxFuture<'a, Result<Option<BootstrapCa>, Error>> {
        Box::pin(async move { self.bootstrap(cluster_id).await.map(Some) })
    }

    fn forward<'a>(
        &'a self,
        leader: &'a Leader,
        forwarded: &'a Forwarded,
    ) -> BoxFuture<'a, Result<Outcome, ForwardError>> {
        Box::pin(async move {
            let info = leader.info();
            let answered = self.cluster.forward(leader.id, &info, forwarded).await;
            answered.map(|(outcome, applied)| {
                self.seen.fetch_max(applied, Ordering::Relaxed);
                outcome
            })
        })
    }

    fn upload<'a>(
        &'a self,
        leader: &'a Leader,
        forwarded: &'a Forwarded,
        body: BodyChunks,
    ) -> BoxFuture<'a, Result<Outcome, ForwardError>> {
        Box::pin(async move {
            let info = leader.info();
            let answered = self.cluster.upload(leader.id, &info, forwarded, body).await;
            answered.map(|(outcome, applied)| {
                self.seen.fetch_max(applied, Ordering::Relaxed);
                outcome
            })
        })
    }

    fn transfer_leadership(&self) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async {
            let taken = self.raft.transfer_leadership().await;
            taken.map(|_| ()).map_err(|error| Error::Unavailable(error.to_string()))
        })
    }

    fn follow_seal(&self) {
        self.eligibility.follow();
    }

    fn storage_type(&self) -> &'static str {
        "raft"
    }

    fn replicated(&self) -> Option<&Replicated> {
        Some(self)
    }

    fn stopped(&self) -> watch::Receiver<Option<String>> {
        self.raft.stopped()
    }

    fn shut_down(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            self.close_port();
            self.raft.shutdown().await;
        })
    }
}

/// Serves the cluster's port on raft's own threads.
fn serve(
    raft: &Arc<RaftLog>,
    cluster: &Arc<Cluster>,
    (forward, admits): (Arc<dyn ForwardHandler>, Arc<dyn Admits>),
    listener: TcpListener,
    stop: watch::Receiver<bool>,
) -> Result<(), StartError> {
    fast_failover::watch(raft, cluster)?;
    let runtime = raft.runtime().ok_or("raft has no runtime")?;
    let services = Services {
        raft: raft.service(),
        forward,
        admits: Some(admits),
        applied: raft.applied(),
        requests: tokio::runtime::Handle::current(),
    };
    let cluster = cluster.clone();
    // The listener was registered with this runtime, and is moved to the other.
    let listener = listener.into_std()?;
    drop(runtime.spawn(async move {
        match TcpListener::from_std(listener) {
            Ok(listener) => cluster.serve(listener, services, stop).await,
            Err(error) => tracing::error!(%error, "cannot serve the cluster port"),
        }
    }));
    Ok(())
}

/// Publishes this node's role whenever leadership changes.
fn follow_role(raft: &Arc<RaftLog>) -> Result<watch::Receiver<Role>, StartError> {
    let id = raft.id();
    let of = move |leader: Option<&strongroom_storage::raft::Leader>| match leader {
        Some(leader) if leader.id == id => Role::Active,
        other => Role::Standby(other.map(|leader| Leader {
            id: leader.id,
            term: leader.leadership.term,
            name: leader.info.name.clone(),
            api_address: leader.info.api_address.clone(),
            cluster_address: leader.info.cluster_address.clone(),
        })),
    };
    let mut leaders = raft.leader();
    let (role, seen) = watch::channel(of(leaders.borrow_and_update().as_ref()));
    drop(raft.runtime().ok_or("raft has no runtime")?.spawn(async move {
        while leaders.changed().await.is_ok() {
            let now = of(leaders.borrow_and_update().as_ref());
            role.send_replace(now);
        }
        role.send_replace(Role::Standby(None));
    }));
    Ok(seen)
}

/// Checks the data directory before the first write to it, and creates it if it is missing.
fn open_identity(disk: &Arc<dyn Vfs>, path: &Path, rng: &dyn Rng) -> Result<Identity, StartError> {
    check_before_writing(path)?;
    disk.create_folder(path).map_err(|error| in_folder(path, &error))?;
    Ok(Identity::open(&folder(disk, path, "node")?, rng)?)
}

fn folder(disk: &Arc<dyn Vfs>, path: &Path, name: &str) -> Result<PathBuf, StartError> {
    let folder = path.join(name);
    disk.create_folder(&folder).map_err(|error| in_folder(&folder, &error))?;
    Ok(folder)
}

pub(crate) fn in_folder(folder: &Path, error: &std::io::Error) -> StartError {
    let reason = match error.kind() {
        ErrorKind::AlreadyExists | ErrorKind::NotADirectory => "is not a directory".to_owned(),
        _ => plain(error),
    };
    format!("data directory {}: {reason}", folder.display()).into()
}

fn cannot_open(error: store::Error) -> StartError {
    match &error {
        store::Error::Io { action, path, source } => {
            let (path, cause) = (path.display(), plain(source));
            format!("cannot {action} `{path}`: {cause}: {}", remedy(source)).into()
        }
        _ => error.into(),
    }
}

/// Returns the error for a file in the data directory that the operating system refuses to read.
pub(crate) fn cannot_use(file: &Path, error: &std::io::Error) -> StartError {
    format!("cannot read `{}`: {}: {}", file.display(), plain(error), remedy(error)).into()
}

fn remedy(error: &std::io::Error) -> &'static str {
    match error.kind() {
        ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem => {
            "this process must be able to write there"
        }
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => "free up space on its disk",
        _ => "check the file and its disk (docs/runbooks/damaged-data.md)",
    }
}

fn cannot_listen(address: SocketAddr, error: &std::io::Error) -> StartError {
    format!("cannot listen on {address} for the cluster: {}", plain(error)).into()
}

fn node_name(configured: &str, identity: &Identity) -> String {
    match configured {
        "" => format!("node-{:016x}", identity.id()),
        name => name.to_owned(),
    }
}

/// Repeats the checks of the checkpoint on the state as the log's replay has left it.
fn check_cluster(
    path: &Path,
    identity: &Identity,
    state: &dyn StateStore,
) -> Result<(), StartError> {
    check_feature_level(state.view().as_ref())?;
    let Some((_, record)) = state.view().system(SystemKey::Cluster)? else {
        return Ok(());
    };
    check_cluster_record(path, Some(identity), &record)
}

/// `host:0` becomes `host:port`.
fn with_port(address: &str, port: u16) -> String {
    match address.strip_suffix(":0") {
        Some(host) => format!("{host}:{port}"),
        None => address.to_owned(),
    }
}

/// As Vault shows it; the membership holds `host:port`.
pub(crate) fn url_of(cluster_address: &str) -> String {
    if cluster_address.is_empty() || cluster_address.contains("://") {
        return cluster_address.to_owned();
    }
    format!("https://{cluster_address}")
}

/// Shows to other nodes that this one is unsealed.
struct BarrierProof(Arc<Barrier>);

impl BarrierProof {
    fn role(role: cluster::Role) -> ProofRole {
        match role {
            cluster::Role::Dialler => ProofRole::Dialler,
            cluster::Role::Listener => ProofRole::Listener,
        }
    }
}

impl UnsealedProof for BarrierProof {
    fn prove(&self, exporter: &[u8; 32], role: cluster::Role, ends: Ends) -> Option<[u8; 32]> {
        let keyring = self.0.keyring().ok()?;
        Some(keyring.forward_proof(exporter, Self::role(role), ends.dialler, ends.listener))
    }

    fn verify(&self, exporter: &[u8; 32], role: cluster::Role, ends: Ends, mac: &[u8; 32]) -> bool {
        self.0.keyring().is_ok_and(|keyring| {
            let role = Self::role(role);
            keyring.verify_forward_proof(exporter, role, ends.dialler, ends.listener, mac)
        })
    }
}

/// The replicated list of nodes that may not come back.
struct Removed(Arc<dyn View>);

impl RemovedNodes for Removed {
    fn is_removed(&self, node: u64) -> bool {
        let record = self.0.system(SystemKey::RemovedNodes).ok().flatten();
        record.is_some_and(|(_, ids)| {
            ids.chunks_exact(8).any(|id| id == node.to_be_bytes().as_slice())
        })
    }
}
