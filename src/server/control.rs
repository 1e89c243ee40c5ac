//! Connects the `sys/` routes to the parts of a node that own the state.
//!
//! [`Control`] holds no mutable state. It delegates each operation to its owner, and builds the status
//! responses, which combine several owners.

mod cluster;

use std::sync::Arc;

use bytes::Bytes;
use metrics::histogram;
use strongroom_base::clock::{FAR, Timestamp};
use strongroom_base::log::BoxFuture;
use strongroom_base::secret::Secret;
use strongroom_base::telemetry::milliseconds;
use strongroom_core::audit::Broker;
use strongroom_core::barrier::SnapshotSlot;
use strongroom_core::seal::{SealConfiguration, SealKind, ShamirConfig};
use strongroom_sdk::framework::Registry;
use strongroom_sdk::request::{Body, Error, RawBody, Reply};
use strongroom_storage::raft::Condition;
use strongroom_system::sys::{
    Admitted, Answer, AutopilotConfiguration, AutopilotState, BackendStatus, Challenge, HaNode,
    Health, Init, InitReply, Join, JoinToken, Joiner, Keys, LeaderStatus, MembershipControl,
    MetricsFormat, NodeControl, NodeRecord, NodeSeal, Peer, Process, Reach, SealControl,
    SealStatus, SnapshotControl, Submitted, Unseal,
};
use tokio::time::Instant;

use crate::kms::Seals;
use crate::membership::autopilot::Autopilot;
use crate::membership::challenge::{checked, make_challenge, take_answer};
use crate::membership::initialise::Initializer;
use crate::membership::join_tokens::make_join_token;
use crate::membership::joining::JoinClient;
use crate::membership::members::Membership;
use crate::node::consensus::Role;
use crate::node::context::{Identity, NodeContext, REMOVED};
use crate::node::leader_changes::LeaderChanges;
use crate::node::quorum_loss::is_lost;
use crate::node::replicated::url_of;
use crate::seal::auto_unseal::UnsealMode;
use crate::seal::ceremony::Ceremony;
use crate::seal::manager::{SealManager, parse_share};
use crate::snapshot::manager::Snapshots;

/// The parts of a node, as the `sys/` routes and the background tasks see them.
pub struct Control {
    registry: &'static Registry,
    audit: Arc<Broker>,
    pub context: Arc<NodeContext>,
    pub seal_manager: Arc<SealManager>,
    ceremony: Ceremony,
    pub(crate) joining: Arc<JoinClient>,
    pub initializer: Arc<Initializer>,
    pub(crate) membership: Arc<Membership>,
    pub autopilot: Autopilot,
    pub(crate) leader_changes: Arc<LeaderChanges>,
    pub(crate) snapshots: Arc<Snapshots>,
}

impl Control {
    pub(crate) fn new(
        context: Arc<NodeContext>,
        audit: Arc<Broker>,
        registry: &'static Registry,
        seals: Arc<Seals>,
    ) -> Self {
        let past = Arc::<SnapshotSlot>::default();
        let seal_manager = Arc::new(SealManager::new(context.clone(), seals, past.clone()));
        let joining = Arc::new(JoinClient::new(context.clone(), seal_manager.clone()));
        let initializer =
            Arc::new(Initializer::new(context.clone(), seal_manager.clone(), joining.clone()));
        let membership = Arc::new(Membership::new(context.clone()));
        let autopilot = Autopilot::new(context.clone(), membership.clone());
        let snapshots = Arc::new(Snapshots::new(
            context.clone(),
            seal_manager.clone(),
            initializer.clone(),
            past,
        ));
        Self {
            registry,
            audit,
            context,
            seal_manager,
            ceremony: Ceremony::default(),
            joining,
            initializer,
            membership,
            autopilot,
            leader_changes: Arc::default(),
            snapshots,
        }
    }

    /// Gives one share to the unseal of this node's own cluster or, if it has none, to its join.
    async fn take_share(&self, share: &Secret<String>, migrate: bool) -> Result<(), Error> {
        if self.context.is_removed() {
            return Err(Error::Unavailable(REMOVED.into()));
        }
        let share = parse_share(share)?;
        match self.seal_manager.records_for_unseal().await? {
            Some(records) => self.seal_manager.take_share(share, records, migrate).await,
            None => self.joining.join_with(share).await,
        }
    }

    /// Returns the number of shares given so far and the nonce. While a join waits for shares, they
    /// are the join's, and the seal of the cluster to be joined comes with them.
    pub(crate) fn shares_so_far(&self) -> (usize, String, Option<SealConfiguration>) {
        if let Some((progress, nonce, configuration)) = self.joining.progress() {
            return (progress, nonce, Some(configuration));
        }
        let (progress, nonce) = self.seal_manager.progress();
        (progress, nonce, None)
    }

    fn forget_shares(&self) {
        self.joining.forget_shares();
        self.seal_manager.forget_shares();
    }

    /// Returns whether this node has a cluster, even if it is still joining or replaying its log.
    fn is_initialised(&self) -> Result<bool, Error> {
        let is_known = self.context.cluster()?.is_some() || self.context.belongs_to_cluster();
        Ok(is_known || self.shares_so_far().2.is_some())
    }

    fn status(&self) -> Result<SealStatus, Error> {
        let (progress, nonce, pending) = self.shares_so_far();
        let configuration = self.context.seal_configuration()?.or(pending);
        let initialized = configuration.is_some() || self.context.belongs_to_cluster();
        let sealed = self.context.barrier.is_sealed();
        let cluster = self.context.cluster()?.filter(|_| !sealed);
        let kind = match (configuration, self.seal_manager.seals().kind()) {
            (Some(stored), _) => stored.kind(),
            (None, Some(kind)) => kind,
            (None, None) => SealKind::Shamir,
        };
        // As in Vault, this describes the shares that operators hold.
        let division = configuration.and_then(|stored| match stored.kind().is_auto_unseal() {
            true => stored.recovery().map(|recovery| recovery.division),
            false => Some(stored.division()),
        });
        let mode = configuration.filter(|_| sealed && pending.is_none());
        let mode = mode.map(|stored| self.seal_manager.mode(&stored));
        Ok(SealStatus {
            kind: kind.name().into(),
            initialized,
            sealed,
            t: division.map_or(0, ShamirConfig::threshold),
            n: division.map_or(0, ShamirConfig::shares),
            progress,
            nonce,
            version: self.context.identity().version.clone(),
            build_date: self.context.identity().build_date.clone(),
            migration: matches!(mode, Some(UnsealMode::ToAutoUnseal | UnsealMode::ToShamir)),
            cluster_name: cluster.as_ref().map(|cluster| cluster.name.clone()),
            cluster_id: cluster.map(|cluster| cluster.id),
            recovery_seal: kind.is_auto_unseal(),
            recovery_seal_type: kind.is_auto_unseal().then(|| SealKind::Shamir.name().to_owned()),
            removed_from_cluster: self.context.is_removed(),
            external_effects_paused: self.context.paused_copy_of().is_some(),
            storage_type: self.context.consensus.storage_type().into(),
            strongroom_version: env!("CARGO_PKG_VERSION").into(),
        })
    }

    /// Builds the response of `sys/health`. An active node that has lost its quorum reports itself
    /// as a standby, so that load balancers send requests where they can succeed.
    pub(crate) fn health_report(&self) -> Result<Health, Error> {
        let sealed = self.context.barrier.is_sealed();
        let initialized = self.is_initialised()?;
        let known = self.context.cluster()?.filter(|_| !sealed);
        let mode = if sealed { "unknown" } else { "disabled" };
        let node = self.context.consensus.replicated().filter(|_| !sealed);
        let is_lost = node.is_some_and(|node| is_lost(node.raft()) || node.raft().is_withdrawn());
        let condition = self.context.consensus.replicated().map(|node| node.raft().condition());
        Ok(Health {
            initialized,
            sealed,
            standby: sealed
                || self.context.consensus.role() != Role::Active
                || !self.context.consensus.has_quorum(),
            performance_standby: false,
            replication_performance_mode: mode.into(),
            replication_dr_mode: mode.into(),
            server_time_utc: self.context.clock.wall().seconds(),
            version: self.context.identity().version.clone(),
            enterprise: false,
            cluster_name: known.as_ref().map(|cluster| cluster.name.clone()),
            cluster_id: known.map(|cluster| cluster.id),
            echo_duration_ms: 0,
            clock_skew_ms: self.clock_error_milliseconds(),
            replication_primary_canary_age_ms: 0,
            ha_connection_healthy: is_lost.then_some(false),
            state_damaged: condition.is_some_and(Condition::is_damaged).then_some(true),
            removed: self.context.is_removed(),
        })
    }

    fn metrics_report(&self, format: MetricsFormat) -> Result<Reply, Error> {
        let cluster = self.context.cluster()?.map(|cluster| cluster.name);
        match format {
            MetricsFormat::Json => {
                Reply::bare(&self.context.telemetry.json(cluster.as_deref(), self.context.now()))
            }
            MetricsFormat::Prometheus if !self.context.telemetry.has_prometheus() => {
                Err(Error::bad_request(
                    "prometheus is not enabled: set `prometheus_retention_time` in `telemetry`",
                ))
            }
            MetricsFormat::Prometheus => {
                let bytes = Bytes::from(self.context.telemetry.prometheus(cluster.as_deref()));
                let content_type = "text/plain; version=0.0.4; charset=utf-8".to_owned();
                let body = Body::Raw(RawBody { content_type, bytes });
                Ok(Reply { body, ..Reply::default() })
            }
        }
    }

    /// Returns how far this node's clock is from the cluster's time; 0 while the two agree.
    fn clock_error_milliseconds(&self) -> u64 {
        let (wall, now) = (self.context.clock.wall(), self.context.now());
        if wall.distance(now) > FAR { wall.0.abs_diff(now.0) } else { 0 }
    }
}

impl NodeControl for Control {
    fn registry(&self) -> &'static Registry {
        self.registry
    }

    fn process(&self) -> &dyn Process {
        &self.context.process
    }

    fn audit(&self) -> &Broker {
        &self.audit
    }

    fn health(&self) -> BoxFuture<'_, Result<Health, Error>> {
        Box::pin(async { self.health_report() })
    }

    fn leader(&self) -> BoxFuture<'_, Result<LeaderStatus, Error>> {
        Box::pin(async {
            let ha_enabled = self.context.consensus.storage_type() == "raft";
            // Clients take this error as a sign of an HA cluster, so a single node answers even
            // when sealed.
            if self.context.barrier.is_sealed() && ha_enabled {
                return Err(Error::Sealed);
            }
            let role = self.context.consensus.role();
            let is_self = role == Role::Active;
            let (api, cluster) = match role {
                Role::Active => (
                    self.context.identity().api_address.clone(),
                    self.context.identity().cluster_address.clone(),
                ),
                Role::Standby(Some(leader)) => {
                    (leader.api_address, url_of(&leader.cluster_address))
                }
                Role::Standby(None) => (String::new(), String::new()),
            };
            let progress = self.context.consensus.progress();
            let since = self.autopilot.active_time();
            Ok(LeaderStatus {
                ha_enabled,
                is_self,
                active_time: since.filter(|_| is_self).map(Timestamp::rfc3339),
                leader_address: api,
                leader_cluster_address: cluster,
                performance_standby: false,
                performance_standby_last_remote_wal: 0,
                raft_committed_index: progress.map(|progress| progress.committed),
                raft_applied_index: progress.map(|progress| progress.applied),
            })
        })
    }

    fn ha_status(&self) -> Result<Vec<HaNode>, Error> {
        let now = self.context.clock.now();
        let node = |name: &str, api: &str, cluster: &str| HaNode {
            hostname: name.to_owned(),
            api_address: api.to_owned(),
            cluster_address: url_of(cluster),
            active_node: false,
            last_echo: None,
            echo_duration_ms: 0,
            clock_skew_ms: 0,
            version: self.context.identity().version.clone(),
            upgrade_version: String::new(),
            redundancy_zone: String::new(),
            strongroom_version: String::new(),
        };
        let Some(replicated) = self.context.consensus.replicated() else {
            let Identity { api_address, cluster_address, .. } = self.context.identity();
            let own = node(api_address, api_address, cluster_address);
            let strongroom_version = env!("CARGO_PKG_VERSION").into();
            return Ok(vec![HaNode { active_node: true, strongroom_version, ..own }]);
        };
        let mut nodes = Vec::new();
        for member in replicated.raft().configuration() {
            let info = &member.info;
            let silent = member.silent.filter(|_| !member.leader);
            let heard = silent.map(|silent| {
                Timestamp(now.0.saturating_sub(u64::try_from(silent.as_millis()).unwrap_or(now.0)))
            });
            nodes.push(HaNode {
                active_node: member.leader,
                last_echo: heard.map(Timestamp::rfc3339),
                strongroom_version: member.status.map(|status| status.program).unwrap_or_default(),
                ..node(&info.name, &info.api_address, &info.cluster_address)
            });
        }
        nodes.sort_by(|a, b| a.hostname.cmp(&b.hostname));
        Ok(nodes)
    }

    fn metrics(&self, format: MetricsFormat) -> Result<Reply, Error> {
        self.metrics_report(format)
    }

    fn step_down(&self) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async {
            let begun = Instant::now();
            if self.context.consensus.role() == Role::Active
                && let Err(error) = self.context.consensus.transfer_leadership().await
            {
                tracing::warn!(%error, "cannot transfer leadership");
            }
            histogram!("core.step_down").record(milliseconds(begun.elapsed()));
            Ok(())
        })
    }
}

impl SealControl for Control {
    fn init(&self, init: Init) -> BoxFuture<'_, Result<InitReply, Error>> {
        Box::pin(self.initializer.initialise(init, None))
    }

    fn is_initialized(&self) -> BoxFuture<'_, Result<bool, Error>> {
        Box::pin(async { self.is_initialised() })
    }

    fn seal_backends(&self) -> BoxFuture<'_, Vec<BackendStatus>> {
        Box::pin(self.seal_manager.backends())
    }

    fn keys(&self) -> &Keys {
        self.seal_manager.keys()
    }

    fn seal_status(&self) -> BoxFuture<'_, Result<SealStatus, Error>> {
        Box::pin(async { self.status() })
    }

    fn unseal(&self, unseal: Unseal) -> BoxFuture<'_, Result<SealStatus, Error>> {
        Box::pin(async move {
            let begun = Instant::now();
            match unseal {
                Unseal::Reset => self.forget_shares(),
                Unseal::Share(share) if self.context.barrier.is_sealed() => {
                    self.take_share(&share, false).await?;
                }
                Unseal::Migrate(share) if self.context.barrier.is_sealed() => {
                    self.take_share(&share, true).await?;
                }
                Unseal::Share(_) | Unseal::Migrate(_) => {}
            }
            histogram!("core.unseal").record(milliseconds(begun.elapsed()));
            self.status()
        })
    }

    fn node_seals(&self, reach: Reach) -> BoxFuture<'_, Result<Vec<NodeSeal>, Error>> {
        Box::pin(self.ceremony.nodes(self, reach))
    }

    fn unseal_node<'a>(
        &'a self,
        node: &'a str,
        unseal: Unseal,
        reach: Reach,
    ) -> BoxFuture<'a, Result<Submitted, Error>> {
        Box::pin(self.ceremony.submit(self, node, unseal, reach))
    }

    fn seal(&self) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async {
            let begun = Instant::now();
            if self.context.consensus.role() == Role::Active
                && let Err(error) = self.context.consensus.transfer_leadership().await
            {
                tracing::warn!(%error, "cannot transfer leadership; sealing anyway");
            }
            self.seal_manager.close();
            histogram!("core.seal").record(milliseconds(begun.elapsed()));
            Ok(())
        })
    }
}

impl MembershipControl for Control {
    fn raft_configuration(&self) -> Result<(u64, Vec<Peer>), Error> {
        let Some(node) = self.context.consensus.replicated() else {
            return Err(Error::bad_request("raft storage is not in use"));
        };
        let members = node.raft().configuration().into_iter();
        let peers = members.map(|member| Peer {
            node_id: member.info.name,
            address: member.info.cluster_address,
            leader: member.leader,
            protocol_version: "3".into(),
            voter: member.voter,
        });
        let mut peers: Vec<Peer> = peers.collect();
        peers.sort_by(|a, b| a.node_id.cmp(&b.node_id));
        let index = self.context.consensus.progress().map_or(0, |progress| progress.committed);
        Ok((index, peers))
    }

    fn autopilot_state(
        &self,
        configuration: &AutopilotConfiguration,
    ) -> Result<AutopilotState, Error> {
        self.autopilot.members_state(configuration)
    }

    fn set_voter<'a>(&'a self, name: &'a str, votes: bool) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(self.membership.change_vote(name, votes))
    }

    fn remove_peer<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(self.membership.remove_peer(name))
    }

    fn join(&self, join: Join) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(self.joining.join_on_request(join))
    }

    fn join_token(&self) -> Result<JoinToken, Error> {
        make_join_token(&self.context)
    }

    fn challenge(&self, joiner: &Joiner) -> Result<Challenge, Error> {
        make_challenge(&self.context, joiner)
    }

    fn check_answer(&self, answer: &Answer) -> Result<(), Error> {
        checked(&self.context, answer).map(drop)
    }

    fn admit<'a>(
        &'a self,
        answer: &'a Answer,
        ca_key: Secret<String>,
    ) -> BoxFuture<'a, Result<(Admitted, u64, NodeRecord), Error>> {
        Box::pin(take_answer(&self.context, answer, ca_key))
    }
}

impl SnapshotControl for Control {
    fn past(&self) -> &SnapshotSlot {
        self.snapshots.past()
    }

    fn check_snapshot(&self) -> Result<(), Error> {
        self.snapshots.check_backup()
    }
}
