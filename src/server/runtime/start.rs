//! Builds and starts a node from its configuration.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use strongroom_base::budget::Memory;
use strongroom_base::clock::{Clock, NodeClock, SystemClock};
use strongroom_base::rng::{Rng, SystemRng};
use strongroom_base::secret::Secret;
use strongroom_base::telemetry::{self, Telemetry};
use strongroom_client::Tls;
use strongroom_config::{
    Config, HaProfile, RaftStorage, RetryJoin, StateStore, Storage, UserLockout, UserLockouts, env,
};
use strongroom_core::barrier::Barrier;
use strongroom_core::lockout::{LockoutSettings, LockoutTerms};
use strongroom_core::pipeline::{StandbyAnswers, VALUE_BYTES_MAX};
use strongroom_sdk::framework::Registry;
use strongroom_sdk::framework::TtlLimits;
use strongroom_storage::raft::{Options, Profile, Timing};
#[cfg(feature = "sled")]
use strongroom_storage::store::StateKind;
use strongroom_storage::store::StateOptions;
use strongroom_system::sys::ClosedEndpoints;

use crate::http::{Ui, UiFiles};
use crate::leader::audit;
use crate::node::consensus::{Consensus, SingleNode};
use crate::node::context::Identity;
use crate::node::join_source::{AutoJoin, JoinSource};
use crate::node::join_target::JoinTarget;
use crate::node::replicated::{Replicated, Replication};
use crate::observe::process::NodeProcess;
use crate::observe::sanitized::sanitized;
use crate::runtime::registration::Pod;
use crate::runtime::running::{Listeners, Running};
use crate::runtime::settings::{NodeHeaders, listener_settings, with_port};
use crate::seal::auto_unseal::open_seals;
use crate::{Node, Parts, host_name};

type StartError = Box<dyn std::error::Error + Send + Sync>;

/// # Errors
/// Where an address cannot be had, or a file not be read: with what to mend.
pub async fn start(
    config: &Config,
    registry: &'static Registry,
    ui: UiFiles,
    build_date: &str,
) -> Result<Running, StartError> {
    let (node, bound_listeners) = assemble(config, registry, ui, build_date).await?;
    open(config, node, bound_listeners)
}

/// Builds the node and binds its listeners, which pass no request to it before [`open`].
pub(crate) async fn assemble(
    config: &Config,
    registry: &'static Registry,
    ui: UiFiles,
    build_date: &str,
) -> Result<(Node, Listeners), StartError> {
    // First: who counts something asks for the process's counters once.
    let telemetry = telemetry(config);
    let rng: Arc<dyn Rng> = Arc::new(SystemRng);
    let clock: Arc<dyn Clock> = Arc::new(NodeClock::new(SystemClock));
    let barrier = Arc::new(Barrier::new(rng.clone()));
    let listeners = config.settings.listener.iter();
    let headers = node_headers(config, rng.as_ref())?;
    let settings =
        listeners.map(|listener| listener_settings(listener, &config.settings, &headers));
    let memory = Memory::new(config.settings.max_request_memory.0);
    let ui = config.settings.ui.then(|| Arc::new(Ui::new(ui)));
    let bound_listeners =
        Listeners::bind(settings.collect::<Result<_, _>>()?, memory, ui, &rng).await?;
    let api_address = match bound_listeners.address() {
        Some(address) => with_port(&config.api_addr, address),
        None => config.api_addr.to_string(),
    };
    let (consensus, cluster_address) =
        consensus(config, &bound_listeners, &api_address, (&barrier, &clock, &rng)).await?;
    let (targets, token_file) = joins(config);
    let identity = Identity {
        api_address,
        cluster_address,
        cluster_name: config.settings.cluster_name.clone().unwrap_or_default(),
        version: config.settings.reported_version.to_string(),
        build_date: build_date.to_owned(),
        retry_join: targets,
        joins_by_token: token_file.is_some(),
        is_single_node: config.is_single_node,
    };
    let (ttl, value_bytes_max) = limits(config);
    telemetry::trace::start(&identity.api_address)?;
    let lockout = lockout(&config.settings.user_lockout);
    let parts = Parts {
        audit: audit::rules(config, rng.as_ref())?,
        barrier,
        clock,
        consensus,
        identity,
        process: NodeProcess::new(sanitized(config)).closing(closed_endpoints(config)),
        seals: Arc::new(open_seals(&config.settings.seal, &env::process)?),
        registry,
        rng,
        telemetry,
        ttl,
        lockout,
        value_bytes_max,
    };
    let node = Node::new(parts)?;
    node.service.reload(config);
    match config.settings.disable_standby_reads {
        _ if config.settings.disable_performance_standby => {}
        None => node.answer_on_standby(StandbyAnswers::LargeComputations),
        Some(false) => node.answer_on_standby(StandbyAnswers::Reads),
        Some(true) => {}
    }
    Ok((node, bound_listeners))
}

/// Starts serving requests, and the node's background work.
pub(crate) fn open(
    config: &Config,
    node: Node,
    bound_listeners: Listeners,
) -> Result<Running, StartError> {
    let (_, token_file) = joins(config);
    // The copies share each discovery's credentials and its last result.
    let targets = node.control.context.identity().retry_join.clone();
    let running = Running::new(node, bound_listeners);
    running.join(targets);
    if let Some(file) = token_file {
        running.join_with(file);
    }
    if let Some(registration) = &config.settings.service_registration.0 {
        running.register(Pod::find(registration, &env::process)?);
    }
    Ok(running)
}

fn closed_endpoints(config: &Config) -> ClosedEndpoints {
    ClosedEndpoints {
        audit_creation: !config.settings.unsafe_allow_api_audit_creation,
        introspection: !config.settings.introspection_endpoint,
    }
}

/// Whom to join by shares, and the file with a token to join by.
fn joins(config: &Config) -> (Vec<JoinSource>, Option<PathBuf>) {
    match &config.settings.storage {
        Storage::Raft(raft) => {
            let targets = raft.retry_join.iter().filter_map(|join| join_source(join, raft));
            (targets.collect(), raft.join_token_file.clone())
        }
        Storage::Inmem(_) => (Vec::new(), None),
    }
}

/// Of tokens and leases, and of each record that a request writes.
fn limits(config: &Config) -> (TtlLimits, usize) {
    let ttl = TtlLimits {
        default: config.settings.default_lease_ttl.as_secs(),
        max: config.settings.max_lease_ttl.as_secs(),
    };
    let value_bytes_max = match &config.settings.storage {
        Storage::Raft(raft) => usize::try_from(raft.max_entry_size.0).unwrap_or(usize::MAX),
        Storage::Inmem(_) => VALUE_BYTES_MAX,
    };
    (ttl, value_bytes_max)
}

/// What replicates, and where the other nodes reach it.
async fn consensus(
    config: &Config,
    bound_listeners: &Listeners,
    api_address: &str,
    (barrier, clock, rng): (&Arc<Barrier>, &Arc<dyn Clock>, &Arc<dyn Rng>),
) -> Result<(Arc<dyn Consensus>, String), StartError> {
    let raft = match &config.settings.storage {
        Storage::Inmem(_) => return Ok((Arc::new(SingleNode::of(barrier)), String::new())),
        Storage::Raft(raft) => raft,
    };
    // One a core, unless `TOKIO_WORKER_THREADS` says otherwise.
    let workers = tokio::runtime::Handle::current().metrics().num_workers();
    let node = Replicated::start(Replication {
        barrier: barrier.clone(),
        clock: clock.clone(),
        rng: rng.clone(),
        path: raft.path.clone(),
        name: raft.node_id.clone().unwrap_or_default(),
        api_address: api_address.to_owned(),
        cluster_listen: cluster_listen(config)?,
        cluster_address: config.cluster_addr.authority(),
        options: Options { threads: if workers > 2 { 2 } else { 1 }, ..options(raft) },
        state: state_options(raft)?,
        requests: Arc::new(bound_listeners.request_handler()),
        admits: Arc::new(bound_listeners.request_handler()),
    })
    .await?;
    let address = format!("https://{}", node.info().cluster_address);
    Ok((node, address))
}

/// The process counts for the first node that is started in it.
fn telemetry(config: &Config) -> Arc<Telemetry> {
    let configured = &config.settings.telemetry;
    let telemetry = Telemetry::new(telemetry::Settings {
        prefix: configured.metrics_prefix.clone(),
        retention: configured.prometheus_retention_time,
        host: configured.enable_hostname_label.then(host_name),
        usage: telemetry::Usage {
            period: configured.usage_gauge_period.0,
            series_max: usize::try_from(configured.maximum_gauge_cardinality).unwrap_or(usize::MAX),
            lease_interval: configured.lease_metrics_epsilon,
            lease_intervals: configured.num_lease_metrics_buckets,
            lease_namespaces: configured.add_lease_metrics_namespace_labels,
        },
    });
    telemetry.install();
    Arc::new(telemetry)
}

/// Returns where a `retry_join` block finds its nodes. A valid block always says that.
pub fn join_source(join: &RetryJoin, raft: &RaftStorage) -> Option<JoinSource> {
    let (tls, non_voter) = (join_tls(join), raft.retry_join_as_non_voter);
    if let Some(query) = join.auto_join.clone() {
        let listener = (join.auto_join_scheme, join.auto_join_port);
        return Some(JoinSource::Discovered(AutoJoin::new(query, listener, tls, non_voter).into()));
    }
    let api_address = join.leader_api_addr.as_ref()?.to_string();
    Some(JoinSource::Address(Box::new(JoinTarget { api_address, tls, non_voter })))
}

/// Returns the TLS settings for connecting to the node that a `retry_join` block names.
fn join_tls(join: &RetryJoin) -> Tls {
    let key = join.leader_client_key.as_ref();
    Tls {
        ca_cert: join.leader_ca_cert_file.clone(),
        ca_cert_pem: join.leader_ca_cert.clone(),
        client_cert: join.leader_client_cert_file.clone(),
        client_key: join.leader_client_key_file.clone(),
        client_cert_pem: join.leader_client_cert.clone(),
        client_key_pem: key.map(|key| Arc::new(Secret::new(key.expose().clone()))),
        server_name: join.leader_tls_servername.clone(),
        ..Tls::default()
    }
}

fn node_headers(config: &Config, rng: &dyn Rng) -> Result<NodeHeaders, StartError> {
    let settings = &config.settings;
    let raft_node_id = match &settings.storage {
        Storage::Raft(raft) if settings.enable_response_header_raft_node_id => {
            let name = raft.node_id.as_deref().unwrap_or_default();
            Some(Replicated::name(&raft.path, name, rng)?)
        }
        _ => None,
    };
    Ok(NodeHeaders {
        host_name: settings.enable_response_header_hostname.then(host_name),
        raft_node_id,
    })
}

fn cluster_listen(config: &Config) -> Result<std::net::SocketAddr, StartError> {
    let tcp = config.cluster_listen();
    let tcp = tcp.ok_or("storage \"raft\" needs a listener \"tcp\" for the cluster port")?;
    Ok(tcp.resolve()?)
}

fn options(raft: &RaftStorage) -> Options {
    let profile = match raft.ha_profile {
        HaProfile::Lan => Profile::Lan,
        HaProfile::Fast => Profile::Fast,
        HaProfile::Wan => Profile::Wan,
    };
    Options {
        timing: Timing::new(profile, raft.performance_multiplier),
        log_entries_kept: raft.trailing_logs,
        snapshot_every_entries: raft.snapshot_threshold,
        transaction_bytes_max: usize::try_from(raft.max_transaction_size.0).unwrap_or(usize::MAX),
        ..Options::default()
    }
}

#[cfg(feature = "sled")]
#[expect(clippy::unnecessary_wraps, reason = "without the feature it can fail")]
fn state_options(raft: &RaftStorage) -> Result<StateOptions, StartError> {
    let kind = match raft.state_store {
        StateStore::Lmdb => StateKind::Lmdb,
        StateStore::Sled => StateKind::Sled,
    };
    Ok(StateOptions { kind, ..StateOptions::default() })
}

#[cfg(not(feature = "sled"))]
fn state_options(raft: &RaftStorage) -> Result<StateOptions, StartError> {
    match raft.state_store {
        StateStore::Lmdb => Ok(StateOptions::default()),
        StateStore::Sled => {
            Err("state_store = \"sled\": this binary was built without the feature `sled`".into())
        }
    }
}

/// What is not set is left to Vault's defaults.
fn lockout(configured: &UserLockouts) -> LockoutSettings {
    let seconds = |length: Option<Duration>| length.map_or(0, |length| length.as_secs());
    let terms = |lockout: &UserLockout| LockoutTerms {
        threshold: lockout.lockout_threshold.map_or(0, u64::from),
        duration: seconds(lockout.lockout_duration),
        counter_reset: seconds(lockout.lockout_counter_reset),
        disable: lockout.disable_lockout,
    };
    let of_kinds = configured.0.iter().map(|(kind, lockout)| (kind.clone(), terms(lockout)));
    LockoutSettings(of_kinds.collect())
}
