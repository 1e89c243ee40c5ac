//! The top-level configuration keys.

use std::path::PathBuf;
use std::time::Duration;

use super::audit::AuditDevice;
use super::listener::Listener;
use super::registration::ServiceRegistration;
use super::seal::Seal;
use super::stanza::{Body, Check, Invalid, Reader, Scalar, more_than_zero, stanza};
use super::storage::Storage;
use super::syntax::Value;
use super::telemetry::Telemetry;
use super::unsupported::{Unsupported, hint, refused};
use super::user_lockout::UserLockouts;
use super::value::{ClusterEndpoint, Endpoint, Size, VAULT_VERSION, Version, Words, choice};

stanza! {
    /// The keys outside of any block.
    pub struct Settings in "" {
        /// Storage backend. `backend` is an alias.
        pub storage: Storage,
        /// Listeners that accept client connections. At least one is required.
        pub listener: Vec<Listener>,
        /// Auto-unseal mechanism that protects the root key. The default is a Shamir seal.
        pub seal: Vec<Seal>,
        /// Audit devices that stay enabled while they are declared here.
        pub audit: Vec<AuditDevice>,
        /// Allows audit devices to use the `prefix` option, which writes text before each record.
        pub allow_audit_log_prefixing: bool = "false",
        /// Allows enabling audit devices through `sys/audit`. If false, only `audit` blocks enable
        /// them.
        pub unsafe_allow_api_audit_creation: bool = "true",
        /// Key operations that need key shares but no token. The active node's setting applies, and
        /// SIGHUP reloads it.
        pub enable_unauthenticated_access: UnauthenticatedAccess = "",
        /// Enables `sys/internal/inspect` for tokens that have `sudo` on it.
        pub introspection_endpoint: bool = "true",
        /// Allows more than one `seal` to be enabled.
        pub enable_multiseal: bool = "true",
        /// Controls which metrics are collected and how they are named.
        pub telemetry: Telemetry,
        /// Publishes the node's state (sealed, active or standby) as labels of its pod.
        pub service_registration: ServiceRegistration,
        /// Controls the lockout of users after failed logins.
        pub user_lockout: UserLockouts,
        /// API address to advertise to clients and other nodes. The default is derived from the
        /// first TCP listener.
        pub(super) api_addr: Option<Endpoint>,
        /// Cluster address to advertise to other nodes. The default is `api_addr` with the next
        /// port.
        pub(super) cluster_addr: Option<ClusterEndpoint>,
        /// Name of the cluster. By default, a name is generated at initialization.
        pub cluster_name: Option<String>,
        /// Minimum level of the messages to log.
        pub log_level: LogLevel = "info",
        /// Format of the log.
        pub log_format: LogFormat = "standard",
        /// File to log to, in addition to standard error. A path that ends in a slash is a
        /// directory.
        pub log_file: Option<PathBuf>,
        /// Size at which the log file is rotated. 0 disables rotation by size.
        pub log_rotate_bytes: Option<Size>,
        /// Age at which the log file is rotated. 0 disables rotation by age.
        pub log_rotate_duration: Duration = "24h",
        /// Number of rotated log files to keep. 0 keeps all, and -1 keeps none.
        pub log_rotate_max_files: i64 = "0",
        /// Serves the web UI at /ui/ on every listener but those with `metrics_only`. A development
        /// server has it on by default.
        pub ui: bool = "false",
        /// Confirms that the node has no peers. It cannot be true with `storage "raft"`.
        pub disable_clustering: bool = "false",
        /// Stops locking keys in memory, so that they may be swapped to disk.
        pub disable_mlock: bool = "false",
        /// Default TTL of tokens and leases.
        pub default_lease_ttl: Duration = "768h",
        /// Maximum TTL of tokens and leases.
        pub max_lease_ttl: Duration = "768h",
        /// Time limit for handling a request, unless the listener sets its own.
        pub default_max_request_duration: Duration = "90s",
        /// Total memory for the requests and responses of all listeners. The minimum is 16 MiB.
        pub max_request_memory: Size = "512MiB",
        /// File to write the process ID to.
        pub pid_file: Option<PathBuf>,
        /// Vault version to report to clients, which use it to detect features.
        pub reported_version: Version = VAULT_VERSION,
        /// If true, standbys forward every request. If false, they serve reads that are as current
        /// as the active node's. If unset, they serve only large transit requests, and forward
        /// those too when an audit device is enabled.
        pub disable_standby_reads: Option<bool>,
        /// If true, the same as `disable_standby_reads = true`.
        pub disable_performance_standby: bool = "false",
        /// Adds the host name to responses, in `X-Vault-Hostname`.
        pub enable_response_header_hostname: bool = "false",
        /// Adds the Raft node ID to responses, in `X-Vault-Raft-Node-ID`.
        pub enable_response_header_raft_node_id: bool = "false",
    }
    unsupported {
        ha_storage: refused("`storage \"raft\"` already provides high availability"),
        cluster_cipher_suites: refused("cluster traffic always uses TLS 1.3 with all its cipher suites").unless(&["tls13"]),
        log_requests_level: refused("requests are recorded by audit devices only").unless(&["off"]),
        plugin_directory: PLUGIN_FILES,
        plugin_tmpdir: PLUGIN_FILES,
        plugin_file_uid: PLUGIN_FILES,
        plugin_file_permissions: PLUGIN_FILES,
        plugin: PLUGINS,
        plugin_auto_download: PLUGINS,
        plugin_auto_register: PLUGINS,
        raw_storage_endpoint: refused("there is no sys/raw"),
        detect_deadlocks: GO_DEBUGGING,
        enable_post_unseal_trace: GO_DEBUGGING,
        post_unseal_trace_directory: GO_DEBUGGING,
        disable_printable_check: refused("paths with unprintable characters are always refused"),
        experiments: refused("there are no experimental features"),
        remove_irrevocable_lease_after: refused("irrevocable leases stay until they are revoked by force").unless(&["0s", "false"]),
        initialize: refused("initialize the cluster through sys/init"),
        hsm: refused("use a `seal` block"),
        kms: refused("use a `seal` block"),
        license_path: ENTERPRISE,
        administrative_namespace_path: ENTERPRISE,
        reporting: ENTERPRISE,
        reporting_scan_directory: ENTERPRISE,
        observations: ENTERPRISE,
        entropy: ENTERPRISE,
        kms_library: ENTERPRISE,
        replication: ENTERPRISE,
        sentinel: ENTERPRISE,
        adaptive_overload_protection: ENTERPRISE,
        cache_size: hint("there is no read cache in front of storage"),
        disable_cache: hint("there is no read cache in front of storage"),
        imprecise_lease_role_tracking: hint("leases are always counted exactly"),
        disable_indexing: hint("there is no such index"),
        disable_sealwrap: hint("no value is seal-wrapped"),
        disable_sentinel_trace: hint("there are no Sentinel policies"),
    }
}

choice! {
    /// What is logged: this and everything graver.
    pub enum LogLevel: "\"trace\", \"debug\", \"info\", \"warn\" or \"error\"" {
        Error = "error" | "err",
        Warn = "warn" | "warning",
        Info = "info" | "notice",
        Debug = "debug",
        Trace = "trace",
    }
}

choice! {
    /// How the log is written.
    pub enum LogFormat: "\"standard\" or \"json\"" {
        /// For people.
        Standard = "standard",
        /// An object a line.
        Json = "json",
    }
}

/// The key operations that `enable_unauthenticated_access` opens to clients without a token.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UnauthenticatedAccess {
    /// `sys/rekey` and `sys/rekey-recovery-key`, without their backups.
    pub rekey: bool,
    /// `sys/generate-root`.
    pub generate_root: bool,
}

impl Scalar for UnauthenticatedAccess {
    const EXPECTED: &'static str = "a list of \"rekey\" and \"generate-root\"";

    fn parse(value: &Value, reader: &Reader<'_>) -> Result<Self, Invalid> {
        let mut access = Self::default();
        for word in Words::parse(value, reader)?.0 {
            match word.as_str() {
                "rekey" => access.rekey = true,
                "generate-root" => access.generate_root = true,
                // Vault opens paths of a disaster recovery secondary with it, which no node is.
                "generate-operation-token" => {}
                _ => {
                    let text = format!("must be {}, found {word:?}", Self::EXPECTED);
                    return Err(Invalid::Because(text));
                }
            }
        }
        Ok(access)
    }
}

impl Settings {
    fn check_features(&self, body: &Body<'_>, reader: &mut Reader<'_>) {
        let is_clustered = matches!(self.storage, Storage::Raft(_)) && !reader.is_single_node;
        let mut refuse = |key: &str, text: &str| {
            reader.problem(body.location_of(key), format!("`{key}` {text}"));
        };
        if self.disable_clustering && is_clustered {
            let text = "is not supported: a node with `storage \"raft\"` always opens its cluster \
                        port";
            refuse("disable_clustering", text);
        }
        if self.disable_performance_standby && self.disable_standby_reads == Some(false) {
            refuse("disable_performance_standby", "contradicts `disable_standby_reads = false`");
        }
        let seals = self.seal.iter().filter(|seal| !seal.is_disabled()).count();
        if !self.enable_multiseal && seals > 1 {
            refuse("enable_multiseal", "is false, but more than one `seal` is enabled");
        }
    }
}

impl Check for Settings {
    fn check(&self, body: &Body<'_>, reader: &mut Reader<'_>) {
        self.check_features(body, reader);
        if self.listener.is_empty() {
            reader.problem(
                body.location_of("listener"),
                "at least one `listener` must be set".to_owned(),
            );
        }
        let ports_each = if reader.is_single_node { 1 } else { 2 };
        let mut addresses: Vec<_> = self
            .listener
            .iter()
            .filter_map(|listener| match listener {
                Listener::Tcp(tcp) => Some([tcp.address.clone(), tcp.cluster_address()]),
                Listener::Unix(_) => None,
            })
            .flat_map(|both| both.into_iter().take(ports_each))
            .filter(|address| address.port() != 0)
            .collect();
        addresses.sort_unstable();
        for pair in addresses.windows(2) {
            if let [left, right] = pair
                && left == right
            {
                let text = format!("two listeners use the address {left}");
                reader.problem(body.location_of("listener"), text);
            }
        }
        if self.default_lease_ttl > self.max_lease_ttl {
            let text = "`default_lease_ttl` must not be more than `max_lease_ttl`";
            reader.problem(body.location_of("default_lease_ttl"), text.to_owned());
        }
        for (key, value) in [
            ("default_lease_ttl", self.default_lease_ttl),
            ("max_lease_ttl", self.max_lease_ttl),
            ("default_max_request_duration", self.default_max_request_duration),
        ] {
            more_than_zero(key, value, body, reader);
        }
        if self.max_request_memory.0 < REQUEST_MEMORY_BYTES_MIN {
            let text = "`max_request_memory` must be 16 MiB or more";
            reader.problem(body.location_of("max_request_memory"), text.to_owned());
        }
        if self.log_rotate_max_files < -1 {
            let text = "`log_rotate_max_files` must be -1 or more";
            reader.problem(body.location_of("log_rotate_max_files"), text.to_owned());
        }
    }
}

const REQUEST_MEMORY_BYTES_MIN: u64 = 16 << 20;

const ENTERPRISE: Unsupported = refused("it configures a feature of Vault Enterprise");
const GO_DEBUGGING: Unsupported = refused("it is a debugging aid of Vault's Go runtime");
/// These only restrict the files of plugins that are registered later, which is always refused.
const PLUGIN_FILES: Unsupported = hint("no external plugin is ever loaded");
const PLUGINS: Unsupported = refused("there are no external plugins");
