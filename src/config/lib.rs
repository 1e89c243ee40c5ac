//! Reads the server's configuration, in Vault's HCL or JSON format, from files and the environment.
//!
//! `syntax` parses all files into one tree, and the declarations in `stanza` read it into one
//! struct for each block. Invalid values, and Vault keys that are not implemented (`unsupported`),
//! prevent startup and are all reported together. A key that Vault does not know either is only a
//! warning.
//!
//! **Invariant:** a [`Config`] is complete. Every TCP listener without `tls_disable` has a
//! certificate and a key, and `api_addr` and `cluster_addr` are known.

#![forbid(unsafe_code)]

pub mod env;
pub mod stanza;
pub mod syntax;
pub mod unsupported;
pub mod value;

mod audit;
mod dev;
mod docs;
mod listener;
mod problem;
mod registration;
mod seal;
mod settings;
mod sockaddr;
mod storage;
mod telemetry;
mod user_lockout;

#[cfg(test)]
mod tests;

use std::fs;
use std::io::Read as _;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;

pub use audit::AuditDevice;
pub use docs::{advice, keys, markdown};
use env::Env;
pub use listener::{
    Listener, ListenerTelemetry, ProxyProtocol, ResponseHeaders, TcpListener, TlsVersion,
    UnixListener,
};
pub use problem::{ConfigErrors, Location, Problem, Warning};
pub use registration::KubernetesRegistration;
pub use seal::{
    AwsKmsSeal, AzureKeyVaultSeal, GcpCkmsSeal, Pkcs11Seal, Seal, StaticSeal, TransitSeal,
};
pub use settings::{LogFormat, LogLevel, Settings};
pub use sockaddr::Interface;
pub use stanza::KeyDoc;
use stanza::{Body, Reader};
pub use storage::{FileStorage, HaProfile, RaftStorage, RetryJoin, StateStore, Storage};
use syntax::{Entry, Node, Value};
pub use telemetry::Telemetry;
pub use user_lockout::{UserLockout, UserLockouts};
use value::ClusterEndpoint;
pub use value::{Endpoint, ListenAddress, Scheme, VAULT_VERSION, Version};

/// A complete, validated configuration.
#[derive(Debug)]
pub struct Config {
    pub settings: Settings,
    /// Where clients and other nodes reach this one. The port is 0 if the first listener's is,
    /// until it is bound.
    pub api_addr: Endpoint,
    /// Where the other nodes reach this one; always `https`.
    pub cluster_addr: Endpoint,
    /// Whether the storage is `file`: the node neither joins a cluster nor admits others.
    pub is_single_node: bool,
    /// The files and directories that the configuration was read from, and the files in those.
    pub sources: Vec<PathBuf>,
}

/// The parsed text of a configuration's files.
pub struct Files {
    /// The files, in the order in which they were read.
    pub files: Vec<PathBuf>,
    /// The top-level entries of all files.
    pub entries: Vec<Entry>,
    /// What messages call the configuration as a whole.
    pub location: Location,
}

impl Files {
    /// Parses files, and the `*.hcl` and `*.json` files of directories in alphabetical order.
    ///
    /// # Errors
    /// Fails if any file cannot be read, because it may hold what the others seem to miss.
    pub fn read(paths: &[PathBuf]) -> Result<Self, ConfigErrors> {
        let mut problems = Vec::new();
        let mut entries = Vec::new();
        let files = files(paths, &mut problems);
        for file in &files {
            match read_file(file) {
                Ok(read) => entries.extend(read),
                Err(problem) => problems.push(problem),
            }
        }
        if !problems.is_empty() {
            return Err(ConfigErrors(problems));
        }
        let location = match paths {
            [path] => whole(path),
            _ => Location::whole("configuration"),
        };
        Ok(Self { files, entries, location })
    }
}

/// All that reading a configuration has found.
#[derive(Debug, Default)]
pub struct Findings {
    /// `None` exactly where there are problems.
    pub config: Option<Config>,
    /// By file and line.
    pub problems: Vec<Problem>,
    pub warnings: Vec<Warning>,
}

impl Findings {
    fn into_result(self) -> Result<(Config, Vec<Warning>), ConfigErrors> {
        self.config.map(|config| (config, self.warnings)).ok_or(ConfigErrors(self.problems))
    }
}

impl Config {
    /// Reads files, and folders' `*.hcl` and `*.json` in alphabetical order, as one configuration:
    /// blocks add up, of a single value the last holds. The environment goes before them.
    pub fn load(
        paths: &[PathBuf],
        env: Env<'_>,
        interfaces: &[Interface],
    ) -> Result<(Self, Vec<Warning>), ConfigErrors> {
        Self::examine(paths, env, interfaces).into_result()
    }

    /// As [`Self::load`], with the warnings of a configuration that cannot be used, too.
    pub fn examine(paths: &[PathBuf], env: Env<'_>, interfaces: &[Interface]) -> Findings {
        let Files { files, entries, location } = match Files::read(paths) {
            Ok(read) => read,
            Err(ConfigErrors(problems)) => return Findings { problems, ..Findings::default() },
        };
        let mut findings = Self::of_entries(entries, &location, env, interfaces);
        if let Some(config) = &mut findings.config {
            config.sources = [paths, files.as_slice()].concat();
        }
        findings
    }

    /// Reads one text, which messages call `source`.
    pub fn parse(
        source: &str,
        text: &str,
        env: Env<'_>,
        interfaces: &[Interface],
    ) -> Result<(Self, Vec<Warning>), ConfigErrors> {
        let entries =
            syntax::parse(&source.into(), text).map_err(|problem| ConfigErrors(vec![problem]))?;
        Self::of_entries(entries, &Location::whole(source), env, interfaces).into_result()
    }

    fn of_entries(
        mut entries: Vec<Entry>,
        location: &Location,
        env: Env<'_>,
        interfaces: &[Interface],
    ) -> Findings {
        for entry in &mut entries {
            if let Some((_, name)) = SYNONYMS.iter().find(|(synonym, _)| *synonym == entry.key) {
                entry.key = (*name).to_owned();
            }
        }
        for set in overrides(TOP_OVERRIDES, env) {
            entries.retain(|entry| entry.key != set.key);
            entries.push(set);
        }
        let mut reader = Reader::new(interfaces, overrides(RAFT_OVERRIDES, env));
        if let Some(set) = env::lookup(env, env::SEAL_TYPE) {
            entries.extend(seal::chosen(&entries, set, &mut reader));
        }
        let body = Body { location: location.clone(), entries: &entries };
        let settings = Settings::read_body(&body, &mut reader);
        let config = settings
            .filter(|_| reader.problems.is_empty())
            .and_then(|settings| Self::complete(settings, &body, &mut reader));
        let Reader { mut problems, mut warnings, .. } = reader;
        problems.sort_by(|left, right| left.location.cmp(&right.location));
        warnings.sort_by(|left, right| left.location.cmp(&right.location));
        let config = config.filter(|_| problems.is_empty());
        Findings { config, problems, warnings }
    }

    fn complete(settings: Settings, body: &Body<'_>, reader: &mut Reader<'_>) -> Option<Self> {
        let api_addr = match settings.api_addr.clone() {
            Some(api_addr) => api_addr,
            None => derive_api_addr(&settings, body, reader)?,
        };
        let is_single_node = reader.is_single_node;
        let cluster_addr = match settings.cluster_addr.clone() {
            _ if is_single_node => {
                Endpoint { scheme: Scheme::Https, host: UNREACHABLE.ip().to_string(), port: 0 }
            }
            Some(ClusterEndpoint(cluster_addr)) => cluster_addr,
            None => {
                let port = match api_addr.port {
                    0 => Some(0),
                    port => port.checked_add(1),
                };
                let Some(port) = port else {
                    let text = "`cluster_addr` must be set: `api_addr` uses port 65535, so there \
                                is no next port";
                    reader.problem(body.location_of("api_addr"), text.to_owned());
                    return None;
                };
                Endpoint { scheme: Scheme::Https, host: api_addr.host.clone(), port }
            }
        };
        Some(Self { settings, api_addr, cluster_addr, is_single_node, sources: Vec::new() })
    }

    /// Returns the address that the cluster port binds, which the first TCP listener determines.
    pub fn cluster_listen(&self) -> Option<ListenAddress> {
        if self.is_single_node {
            return Some(ListenAddress::Ip(UNREACHABLE));
        }
        self.settings.listener.iter().find_map(|listener| match listener {
            Listener::Tcp(tcp) => Some(tcp.cluster_address()),
            Listener::Unix(_) => None,
        })
    }
}

/// From the first TCP listener. One that listens on every address is reached through a private
/// one, as in Vault.
fn derive_api_addr(
    settings: &Settings,
    body: &Body<'_>,
    reader: &mut Reader<'_>,
) -> Option<Endpoint> {
    let tcp = settings.listener.iter().find_map(|listener| match listener {
        Listener::Tcp(tcp) => Some(tcp),
        Listener::Unix(_) => None,
    });
    let Some(tcp) = tcp else {
        let text = "`api_addr` must be set: there is no `listener \"tcp\"` to derive it from";
        reader.problem(&body.location, text.to_owned());
        return None;
    };
    let scheme = if tcp.tls_disable { Scheme::Http } else { Scheme::Https };
    let mut host = tcp.address.host();
    let is_wildcard = tcp.address.ip().is_some_and(|ip| ip.is_unspecified());
    if is_wildcard {
        let private = sockaddr::expand("{{ GetPrivateIP }}", reader.interfaces);
        host = private.unwrap_or_else(|_| IpAddr::from([127, 0, 0, 1]).to_string());
    }
    let endpoint = Endpoint { scheme, host, port: tcp.address.port() };
    if is_wildcard {
        let text = format!(
            "`api_addr` is not set and the listener is on {}: the node will advertise {endpoint}",
            tcp.address,
        );
        reader.warn(body.location_of("listener"), text);
    }
    Some(endpoint)
}

/// Keys that the environment sets, with the variable as their place.
fn overrides(table: &[(&str, &str)], env: Env<'_>) -> Vec<Entry> {
    let mut entries: Vec<Entry> = Vec::new();
    for (suffix, key) in table {
        let Some(set) = env::lookup(env, suffix) else { continue };
        if entries.iter().any(|entry| entry.key == *key) {
            continue;
        }
        let text = if *suffix == env::CLUSTER_INTERFACE {
            format!("https://{{{{ GetInterfaceIP \"^{}$\" }}}}:8201", set.value)
        } else {
            set.value
        };
        let location = Location::whole(&format!("environment variable {}", set.name));
        let node = Node { location, value: Value::Text(text) };
        entries.push(Entry { key: (*key).to_owned(), labels: Vec::new(), node });
    }
    entries
}

fn files(paths: &[PathBuf], problems: &mut Vec<Problem>) -> Vec<PathBuf> {
    if paths.is_empty() {
        let text = "no configuration file or directory was specified".to_owned();
        problems.push(Problem { location: Location::whole("configuration"), text });
    }
    let mut files = Vec::new();
    for path in paths {
        if !path.is_dir() {
            files.push(path.clone());
            continue;
        }
        match directory(path) {
            Ok(found) if found.is_empty() => {
                let text = "contains no .hcl or .json file".to_owned();
                problems.push(Problem { location: whole(path), text });
            }
            Ok(found) => files.extend(found),
            Err(error) => problems.push(unreadable(path, &error)),
        }
    }
    files
}

fn directory(path: &Path) -> std::io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(path)? {
        let path = entry?.path();
        let wanted = path.extension().is_some_and(|end| end == "hcl" || end == "json");
        if wanted && !path.is_dir() {
            found.push(path);
        }
    }
    found.sort();
    Ok(found)
}

fn read_file(path: &Path) -> Result<Vec<Entry>, Problem> {
    let mut text = String::new();
    // One byte more than may be shows that there are too many.
    let bytes_max = syntax::FILE_BYTES_MAX as u64 + 1;
    fs::File::open(path)
        .and_then(|file| file.take(bytes_max).read_to_string(&mut text))
        .map_err(|error| unreadable(path, &error))?;
    let source: Arc<str> = path.display().to_string().into();
    syntax::parse(&source, &text)
}

fn unreadable(path: &Path, error: &std::io::Error) -> Problem {
    Problem { location: whole(path), text: format!("cannot be read: {error}") }
}

fn whole(path: &Path) -> Location {
    Location::whole(&path.display().to_string())
}

/// The cluster port of a single node: any free port that no other machine reaches.
const UNREACHABLE: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0);

/// Vault's older names.
const SYNONYMS: &[(&str, &str)] = &[("backend", "storage"), ("ha_backend", "ha_storage")];

/// Variables and the keys that they set; of two for one key the first goes first.
const TOP_OVERRIDES: &[(&str, &str)] = &[
    (env::API_ADDR, "api_addr"),
    (env::REDIRECT_ADDR, "api_addr"),
    (env::CLUSTER_ADDR, "cluster_addr"),
    (env::CLUSTER_INTERFACE, "cluster_addr"),
    (env::LOG_LEVEL, "log_level"),
    (env::LOG_FORMAT, "log_format"),
    (env::UI, "ui"),
    (env::DISABLE_MLOCK, "disable_mlock"),
    (env::REPORTED_VERSION, "reported_version"),
];

/// The same for `storage "raft"`.
const RAFT_OVERRIDES: &[(&str, &str)] = &[(env::RAFT_NODE_ID, "node_id"), (env::RAFT_PATH, "path")];
