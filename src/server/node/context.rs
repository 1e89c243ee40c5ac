//! The handles that every part of a node shares, and reads of the cluster's unencrypted records.
//!
//! A [`NodeContext`] has no lock and no mutable state of its own.

use std::sync::Arc;

use bytes::Bytes;
use prost::Message as _;
use strongroom_base::clock::{Clock, Timestamp};
use strongroom_base::log::ReplicatedLog;
use strongroom_base::proto::system as wire;
use strongroom_base::record::{Applied, SystemKey};
use strongroom_base::rng::Rng;
use strongroom_base::telemetry::Telemetry;
use strongroom_core::barrier::{Barrier, Repeat};
use strongroom_core::seal::{KeyringRecord, SealConfiguration};
use strongroom_sdk::request::Error;

use crate::node::consensus::Consensus;
use crate::node::join_source::JoinSource;
use crate::node::observer::decode_ids;
use crate::node::replicated::Replicated;
use crate::observe::process::NodeProcess;

/// How a node presents itself to clients and peers, and how it finds its cluster.
#[derive(Clone, Debug)]
pub struct Identity {
    pub api_address: String,
    pub cluster_address: String,
    /// The name of a new cluster. If it is empty, a random name is generated.
    pub cluster_name: String,
    /// The Vault version that is reported to clients.
    pub version: String,
    /// The date of this binary's build, in RFC 3339 format.
    pub build_date: String,
    /// The nodes to join. This node refuses `sys/init` while one of them is initialized.
    pub retry_join: Vec<JoinSource>,
    /// Whether this node is configured to join with a token. If so, it refuses `sys/init`.
    pub joins_by_token: bool,
    /// Whether the storage is `file`, so that the node has no peers.
    pub is_single_node: bool,
}

/// The services that a node's parts are built on.
pub struct NodeContext {
    pub barrier: Arc<Barrier>,
    pub(crate) clock: Arc<dyn Clock>,
    pub consensus: Arc<dyn Consensus>,
    log: Arc<dyn ReplicatedLog>,
    identity: Identity,
    pub(crate) process: NodeProcess,
    rng: Arc<dyn Rng>,
    pub(crate) telemetry: Arc<Telemetry>,
}

impl NodeContext {
    pub(crate) fn new(
        barrier: Arc<Barrier>,
        clock: Arc<dyn Clock>,
        consensus: Arc<dyn Consensus>,
        identity: Identity,
        process: NodeProcess,
        rng: Arc<dyn Rng>,
        telemetry: Arc<Telemetry>,
    ) -> Self {
        let log = consensus.clone().log();
        Self { barrier, clock, consensus, log, identity, process, rng, telemetry }
    }

    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    pub(crate) fn rng(&self) -> &dyn Rng {
        self.rng.as_ref()
    }

    pub(crate) fn shared_rng(&self) -> Arc<dyn Rng> {
        self.rng.clone()
    }

    pub(crate) fn now(&self) -> Timestamp {
        self.clock.now()
    }

    pub(crate) fn log(&self) -> &dyn ReplicatedLog {
        self.log.as_ref()
    }

    pub(crate) fn replicated(&self) -> Result<&Replicated, Error> {
        self.consensus.replicated().ok_or_else(|| {
            Error::bad_request("raft storage is not in use: this node cannot have peers")
        })
    }

    /// Like [`Self::replicated`], for a node that may join a cluster or admit another node.
    pub(crate) fn clustered(&self) -> Result<&Replicated, Error> {
        if self.identity.is_single_node {
            return Err(Error::bad_request(
                "a node with `storage \"file\"` cannot have peers: change its block to `storage \
                 \"raft\"` with the same `path`, and restart it",
            ));
        }
        self.replicated()
    }

    /// Returns the cluster record, or `None` before `sys/init`.
    ///
    /// # Errors
    /// Fails if the store cannot be read, or if a newer version wrote the record.
    pub fn cluster(&self) -> Result<Option<wire::Cluster>, Error> {
        let Some((_, record)) =
            self.consensus.view().system(SystemKey::Cluster).map_err(Error::internal)?
        else {
            return Ok(None);
        };
        let cluster = wire::Cluster::decode(record).map_err(Error::internal)?;
        if cluster.version > CLUSTER_VERSION {
            return Err(Error::internal(
                "the cluster record was written by a newer version of Strongroom",
            ));
        }
        Ok(Some(cluster))
    }

    pub(crate) fn new_cluster(&self) -> wire::Cluster {
        let rng = self.rng();
        let digits = strongroom_base::text::hex(&rng.bytes::<4>());
        let name = match self.identity().cluster_name.as_str() {
            "" => format!("strongroom-cluster-{digits}"),
            name => name.to_owned(),
        };
        wire::Cluster { version: CLUSTER_VERSION, id: rng.uuid(), name, ..Default::default() }
    }

    pub(crate) fn seal_configuration(&self) -> Result<Option<SealConfiguration>, Error> {
        let record =
            self.consensus.view().system(SystemKey::SealConfiguration).map_err(Error::internal)?;
        let decode = |bytes: Bytes| SealConfiguration::decode(&bytes).map_err(Error::internal);
        record.map(|(_, bytes)| decode(bytes)).transpose()
    }

    pub(crate) fn keyring_record(&self) -> Result<Option<KeyringRecord>, Error> {
        let record = self.consensus.view().system(SystemKey::Keyring).map_err(Error::internal)?;
        let decode = |bytes: Bytes| KeyringRecord::decode(&bytes).map_err(Error::internal);
        record.map(|(_, bytes)| decode(bytes)).transpose()
    }

    /// Returns the records that shares are checked against.
    pub(crate) fn seal_records(&self) -> Result<Option<(SealConfiguration, KeyringRecord)>, Error> {
        Ok(self.seal_configuration()?.zip(self.keyring_record()?))
    }

    pub(crate) fn belongs_to_cluster(&self) -> bool {
        self.consensus.replicated().is_some_and(Replicated::belongs_to_cluster)
    }

    /// Returns whether this node was removed from its cluster.
    pub fn is_removed(&self) -> bool {
        self.consensus.replicated().is_some_and(Replicated::is_removed)
    }

    pub(crate) fn removed_ids(&self) -> Result<Vec<u64>, Error> {
        let view = self.consensus.view();
        let record = view.system(SystemKey::RemovedNodes).map_err(Error::internal)?;
        Ok(record.map(|(_, ids)| decode_ids(&ids)).unwrap_or_default())
    }

    /// Returns the ID of the cluster that the data came from, while external effects are paused. This
    /// is for reporting, and works on a sealed node too.
    pub(crate) fn paused_copy_of(&self) -> Option<String> {
        let cluster = self.cluster().ok().flatten()?;
        cluster.is_paused().then_some(cluster.paused_copy_of)
    }

    /// Changes an unencrypted system record in an entry of its own. `change` receives the current
    /// value, and returns `None` to keep it.
    ///
    /// # Errors
    /// Fails if this node is not the leader, or if the record keeps changing concurrently.
    pub(crate) async fn change_system(
        &self,
        key: SystemKey,
        change: impl Fn(Option<Bytes>) -> Option<Bytes>,
    ) -> Result<(), Error> {
        for _ in 0..TRIES_MAX {
            let point = self.log().begin().await.map_err(|_| Error::NotActive)?;
            let mut txn = self.barrier.begin(point, self.clock.as_ref())?;
            let Some(changed) = change(txn.system(key)?) else {
                return Ok(());
            };
            txn.put_system(key, changed);
            let batch = txn.into_batch()?.ok_or(Error::Conflict)?;
            let entry = self.barrier.seal(batch, Repeat::default())?;
            match self.log().propose(entry).await.map_err(|_| Error::NotActive)? {
                Applied::Committed => return Ok(()),
                Applied::Conflict(..) => {}
                // The entry has no request ID, so it cannot be a repeat.
                Applied::Fenced
                | Applied::Repeated
                | Applied::Forgotten
                | Applied::NoRoom
                | Applied::Damaged => {
                    return Err(Error::NotActive);
                }
            }
        }
        Err(Error::Unavailable("the cluster record was changed concurrently: try again".into()))
    }
}

/// The error that a removed node returns to every request.
pub(crate) const REMOVED: &str = "this node was removed from its cluster: empty its data \
     directory to join as a new node";

/// The version of [`wire::Cluster`] that this binary writes.
const CLUSTER_VERSION: u32 = 1;

const TRIES_MAX: usize = 16;
