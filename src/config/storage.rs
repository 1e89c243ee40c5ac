//! The `storage "raft"`, `storage "file"` and `storage "inmem"` blocks.

use std::path::PathBuf;
use std::time::Duration;

use strongroom_base::secret::Secret;
use strongroom_providers::discovery::Query;

use super::stanza::{Body, Check, Found, KeyDoc, Labelled, Reader, Setting, labelled, stanza};
use super::syntax::{Entry, Node, Value};
use super::unsupported::{hint, refused};
use super::value::{Endpoint, Scheme, Size, choice};

/// Where state is kept.
#[derive(Debug)]
pub enum Storage {
    /// Replicated to every node and kept on disk. `storage "file"` is this with default settings
    /// and [`super::Config::is_single_node`].
    Raft(Box<RaftStorage>),
    /// In memory of one node, lost when it stops: for development.
    Inmem(InmemStorage),
}

stanza! {
    /// A node of a cluster: its files, its name and its peers.
    pub struct RaftStorage in "storage \"raft\"" {
        /// Data directory for the Raft log and the state. It is created if it is missing.
        pub path: PathBuf,
        /// How long startup waits for the data directory to exist and be writable, for a volume
        /// that is mounted late. If this is set, the server never creates the directory.
        pub path_wait: Duration = "0",
        /// Unique ID of the node in the cluster. By default, one is generated at the first start.
        pub node_id: Option<String>,
        /// Nodes to join the cluster through. They are retried until one responds.
        pub retry_join: Vec<RetryJoin>,
        /// Joins as a non-voter, which replicates the log but never votes.
        pub retry_join_as_non_voter: bool = "false",
        /// File that contains a join token. The node polls for it until it has joined a cluster.
        pub join_token_file: Option<PathBuf>,
        /// Timing profile, which determines how quickly a failed leader is replaced.
        pub ha_profile: HaProfile = "lan",
        /// Factor from 1 to 10 that scales the timeouts of `ha_profile`.
        pub performance_multiplier: u32 = "1",
        /// Storage engine for the state on disk. "sled" needs a build with the Cargo feature
        /// `sled`, which the default build lacks.
        pub state_store: StateStore = "lmdb",
        /// Maximum size of one stored value. Larger writes are rejected.
        pub max_entry_size: Size = "1MiB",
        /// Maximum size of a transaction that writes several keys.
        pub max_transaction_size: Size = "8MiB",
        /// Number of log entries to keep after a snapshot, for followers that lag. Under light
        /// load, fewer are kept unless this is above the default.
        pub trailing_logs: u64 = "200000",
        /// Number of log entries between snapshots. Each node subtracts up to a quarter, so that
        /// nodes take snapshots at different times.
        pub snapshot_threshold: u64 = "50000",
    }
    unsupported {
        redirect_addr: refused("set `api_addr` and `cluster_addr` at the top level"),
        advertise_addr: refused("set `api_addr` and `cluster_addr` at the top level"),
        cluster_addr: refused("set `api_addr` and `cluster_addr` at the top level"),
        disable_clustering: refused("the node always opens its cluster port"),
        autopilot_upgrade_version: refused("there are no automated upgrades"),
        autopilot_redundancy_zone: refused("there are no redundancy zones"),
        snapshot_interval: hint("`snapshot_threshold` is checked with every log entry"),
        autopilot_reconcile_interval: hint("autopilot chooses its own intervals"),
        autopilot_update_interval: hint("autopilot chooses its own intervals"),
        max_batch_entries: hint("batches are sized automatically"),
        max_batch_size: hint("batches are sized automatically"),
        max_mount_and_namespace_table_entry_size: hint("each mount is a separate entry"),
        raft_wal: hint("the log has one format"),
        raft_log_verifier_enabled: hint("the log is always verified"),
        raft_log_verification_interval: hint("the log is always verified"),
    }
}

stanza! {
    /// One node that this one may join through, or a way to find such nodes.
    pub struct RetryJoin in "retry_join" {
        /// API address of the node to join through. Set either this or `auto_join`.
        pub leader_api_addr: Option<Endpoint>,
        /// Finds the nodes to join through `aws`, `azure`, `gce` or `k8s`, again for each attempt.
        /// docs/operations/auto-join.md lists each provider's keys.
        pub auto_join: Option<Query>,
        /// URL scheme of the addresses that `auto_join` finds. The default is `https`.
        pub auto_join_scheme: Option<Scheme>,
        /// API port of the addresses that `auto_join` finds. The default is 8200.
        pub auto_join_port: Option<u16>,
        /// Host name to expect in that node's certificate, instead of the host in
        /// `leader_api_addr`.
        pub leader_tls_servername: Option<String>,
        /// PEM file of CA certificates to verify that node with.
        pub leader_ca_cert_file: Option<PathBuf>,
        /// PEM file of the client certificate to present to that node.
        pub leader_client_cert_file: Option<PathBuf>,
        /// PEM file of the client certificate's private key.
        pub leader_client_key_file: Option<PathBuf>,
        /// PEM-encoded CA certificates, instead of `leader_ca_cert_file`.
        pub leader_ca_cert: Option<String>,
        /// PEM-encoded client certificate, instead of `leader_client_cert_file`.
        pub leader_client_cert: Option<String>,
        /// PEM-encoded private key, instead of `leader_client_key_file`.
        pub leader_client_key: Option<Secret<String>>,
    }
    unsupported {}
}

stanza! {
    /// A single node that keeps its data on disk.
    pub struct FileStorage in "storage \"file\"" {
        /// Data directory. It is created if it is missing. The files are those of `storage "raft"`,
        /// but the node has no peers and opens no cluster port to the network.
        pub path: PathBuf,
    }
    unsupported {
        redirect_addr: refused("set `api_addr` at the top level"),
        advertise_addr: refused("set `api_addr` at the top level"),
        cluster_addr: hint("there is only one node"),
        disable_clustering: hint("there is only one node"),
        node_id: hint("there is only one node"),
    }
}

stanza! {
    /// State in memory.
    pub struct InmemStorage in "storage \"inmem\"" {
    }
    unsupported {
        path: refused("nothing is written to disk; use `storage \"raft\"` to keep data"),
        node_id: hint("there is only one node"),
    }
}

choice! {
    /// How soon a lost leader is replaced.
    pub enum HaProfile: "\"lan\", \"fast\" or \"wan\"" {
        /// Nodes in one place: about half a second.
        Lan = "lan",
        /// Nodes on processors of their own: about 200 ms. On busy machines it replaces leaders
        /// that live.
        Fast = "fast",
        /// Nodes far from each other: about five seconds.
        Wan = "wan",
    }
}

choice! {
    /// What keeps the state on disk.
    pub enum StateStore: "\"lmdb\" or \"sled\"" {
        Lmdb = "lmdb",
        Sled = "sled",
    }
}

impl Check for RaftStorage {
    fn check(&self, body: &Body<'_>, reader: &mut Reader<'_>) {
        if self.node_id.as_deref().is_some_and(|name| name.trim().is_empty()) {
            reader.problem(body.location_of("node_id"), "`node_id` must not be empty".to_owned());
        }
        if !(1..=PERFORMANCE_MULTIPLIER_MAX).contains(&self.performance_multiplier) {
            let text = format!(
                "`performance_multiplier` must be from 1 to {PERFORMANCE_MULTIPLIER_MAX}, found {}",
                self.performance_multiplier,
            );
            reader.problem(body.location_of("performance_multiplier"), text);
        }
        if self.state_store == StateStore::Sled && !cfg!(feature = "sled") {
            let text = "`state_store` cannot be \"sled\": this binary was built without it";
            reader.problem(body.location_of("state_store"), text.to_owned());
        }
        if self.snapshot_threshold == 0 {
            let text = "`snapshot_threshold` must be more than 0".to_owned();
            reader.problem(body.location_of("snapshot_threshold"), text);
        }
        if self.max_entry_size.0 < ENTRY_BYTES_MIN {
            let text = format!("`max_entry_size` must be {ENTRY_BYTES_MIN} bytes or more");
            reader.problem(body.location_of("max_entry_size"), text);
        }
        if self.max_transaction_size < self.max_entry_size {
            let text = "`max_transaction_size` must not be less than `max_entry_size`";
            reader.problem(body.location_of("max_transaction_size"), text.to_owned());
        }
    }
}

impl Check for RetryJoin {
    fn check(&self, body: &Body<'_>, reader: &mut Reader<'_>) {
        if self.leader_api_addr.is_some() == self.auto_join.is_some() {
            let text = "exactly one of `leader_api_addr` and `auto_join` must be set".to_owned();
            reader.problem(&body.location, text);
        }
        for (key, is_set) in [
            ("auto_join_scheme", self.auto_join_scheme.is_some()),
            ("auto_join_port", self.auto_join_port.is_some_and(|port| port > 0)),
        ] {
            if is_set && self.auto_join.is_none() {
                reader.problem(body.location_of(key), format!("`{key}` needs `auto_join`"));
            }
        }
        let pairs = [
            (
                ("leader_client_cert_file", self.leader_client_cert_file.is_some()),
                ("leader_client_key_file", self.leader_client_key_file.is_some()),
            ),
            (
                ("leader_client_cert", self.leader_client_cert.is_some()),
                ("leader_client_key", self.leader_client_key.is_some()),
            ),
        ];
        for ((certificate, has_certificate), (key, has_key)) in pairs {
            if has_certificate != has_key {
                let given = if has_key { key } else { certificate };
                let text = format!("`{certificate}` and `{key}` must be set together");
                reader.problem(body.location_of(given), text);
            }
        }
        let twice = [
            ("leader_ca_cert", self.leader_ca_cert.is_some(), self.leader_ca_cert_file.is_some()),
            (
                "leader_client_cert",
                self.leader_client_cert.is_some(),
                self.leader_client_cert_file.is_some(),
            ),
        ];
        for (key, itself, file) in twice {
            if itself && file {
                let text = format!("`{key}` and `{key}_file` must not both be set");
                reader.problem(body.location_of(key), text);
            }
        }
    }
}

impl Check for FileStorage {}

impl Check for InmemStorage {}

impl Setting for Storage {
    fn kind() -> String {
        "a block `storage \"raft\"`, `storage \"file\"` or `storage \"inmem\"`".to_owned()
    }

    fn read(found: &Found<'_>, reader: &mut Reader<'_>) -> Option<Self> {
        let before = reader.problems.len();
        let mut blocks = labelled(found, reader).into_iter();
        let first = blocks.next();
        if let Some(second) = blocks.next() {
            let text = "only one `storage` may be set".to_owned();
            reader.problem(&second.body.location, text);
        }
        let Some(Labelled { label, body }) = first else {
            if let Some(entry) = found.entries.first()
                && reader.problems.len() == before
            {
                let text = format!("`storage` must be {}", Self::kind());
                reader.problem(&entry.node.location, text);
            }
            return None;
        };
        match label {
            "raft" => {
                let mut entries = body.entries.to_vec();
                let overrides = std::mem::take(&mut reader.raft_overrides);
                entries.retain(|entry| overrides.iter().all(|other| other.key != entry.key));
                entries.extend(overrides);
                let body = Body { location: body.location, entries: &entries };
                RaftStorage::read_body(&body, reader).map(Box::new).map(Self::Raft)
            }
            "file" => {
                reader.is_single_node = true;
                let FileStorage { path } = FileStorage::read_body(&body, reader)?;
                let value = Value::Text(path.display().to_string());
                let node = Node { location: body.location.clone(), value };
                let entries = [Entry { key: "path".to_owned(), labels: Vec::new(), node }];
                let body = Body { location: body.location, entries: &entries };
                RaftStorage::read_body(&body, reader).map(Box::new).map(Self::Raft)
            }
            "inmem" => InmemStorage::read_body(&body, reader).map(Self::Inmem),
            other => {
                reader.problem(&body.location, refusal(other, body.location.source()));
                None
            }
        }
    }

    fn document(into: &mut Vec<KeyDoc>) {
        RaftStorage::document(into);
        FileStorage::document(into);
        InmemStorage::document(into);
    }
}

/// Says how to move from a storage backend of Vault or OpenBao that `file` configures.
fn refusal(label: &str, file: &str) -> String {
    let is_vaults = OTHER_BACKENDS.split(' ').any(|known| known == label);
    let how = match label {
        "consul" | "postgresql" => format!(
            "stop Vault, and run `strongroom operator migrate convert -config={file:?} \
             -out=strongroom.snap`"
        ),
        _ if is_vaults => "copy it to raft or file storage with `vault operator migrate`, and run \
                           `strongroom operator migrate convert` on the copy"
            .to_owned(),
        _ => return format!("`storage` must be \"raft\", \"file\" or \"inmem\", found {label:?}"),
    };
    format!(
        "`storage {label:?}` is not available, because Strongroom replicates its own data. To \
         move the data, {how}. Then replace this block with `storage \"raft\" {{ path = \
         \"/var/lib/strongroom\" }}` and restore the snapshot; see docs/migration/README.md"
    )
}

const OTHER_BACKENDS: &str = "aerospike alicloudoss azure cassandra cockroachdb couchdb \
                              couchdb_transactional dynamodb etcd file_transactional foundationdb \
                              gcs manta mssql mysql oci pebbledb s3 spanner swift zookeeper";

const PERFORMANCE_MULTIPLIER_MAX: u32 = 10;
/// Room for what the server itself must write.
const ENTRY_BYTES_MIN: u64 = 64 * 1024;
