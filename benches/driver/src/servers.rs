//! The clusters that are compared.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures_util::future::join_all;
use serde_json::json;
use tempfile::TempDir;

use crate::nodes::{Certificate, Cluster, Node, Setting};

#[derive(clap::Args)]
#[group(skip)]
#[command(next_help_heading = "Servers")]
pub(crate) struct Args {
    /// The binary to measure.
    #[arg(long, value_name = "FILE")]
    strongroom: PathBuf,
    /// Vault's binary.
    #[arg(long, value_name = "FILE")]
    vault: Option<PathBuf>,
    /// OpenBao's binary.
    #[arg(long, value_name = "FILE")]
    openbao: Option<PathBuf>,
    /// Another build of Strongroom, which counts as a peer.
    #[arg(long, value_name = "FILE")]
    other: Option<PathBuf>,
    /// Listen without TLS.
    #[arg(long)]
    no_tls: bool,
    /// Enable no audit device.
    #[arg(long)]
    no_audit: bool,
    /// A line for every node's configuration, such as 'disable_standby_reads = false'.
    #[arg(long, value_name = "LINE")]
    config: Vec<String>,
    /// Run the nodes in the network namespaces of `benches/zones`.
    #[arg(long)]
    zones: bool,
    /// Where the nodes keep their data. Choose the disk that you want to measure.
    #[arg(long, value_name = "DIR", default_value_os_t = std::env::temp_dir())]
    directory: PathBuf,
}

/// The running clusters. The first is the one that is measured, and the others are its peers.
pub(crate) struct Servers {
    pub(crate) all: Vec<Server>,
    /// It is dropped after the nodes.
    _directory: TempDir,
}

pub(crate) struct Server {
    /// `strongroom`, `vault` or `openbao`.
    pub(crate) product: &'static str,
    pub(crate) binary: PathBuf,
    pub(crate) cluster: Cluster,
}

impl Servers {
    pub(crate) async fn start(args: &Args) -> Result<Self, String> {
        let failed = |path: &Path, error| format!("{}: {error}", path.display());
        let directory = tempfile::tempdir_in(&args.directory);
        let directory = directory.map_err(|error| failed(&args.directory, error))?;
        // Otherwise the kernel writes out a build's files during a turn, and delays its syncs.
        rustix::fs::syncfs(fs::File::open(directory.path()).unwrap()).unwrap();
        let tls = (!args.no_tls).then(|| Certificate::new(&directory.path().join("tls")));
        let mut all = Vec::new();
        for (name, product, binary, required) in [
            ("Strongroom", "strongroom", Some(&args.strongroom), ""),
            ("Vault", "vault", args.vault.as_ref(), "disable_mlock = true"),
            ("OpenBao", "openbao", args.openbao.as_ref(), "unsafe_allow_api_audit_creation = true"),
            ("Other", "strongroom", args.other.as_ref(), ""),
        ] {
            let Some(binary) = binary else { continue };
            let binary = binary.canonicalize().map_err(|error| failed(binary, error))?;
            let more = format!("{required}\n{}\n", args.config.join("\n"));
            let setting = Setting { tls: tls.clone(), more, has_zones: args.zones };
            let cluster = Cluster::new(name, &binary, directory.path(), &setting);
            all.push(Server { product, binary, cluster });
        }
        eprintln!("Starting {} nodes", 3 * all.len());
        let mut servers = Self { all, _directory: directory };
        join_all(servers.all.iter_mut().map(|server| server.start(args))).await;
        Ok(servers)
    }

    pub(crate) fn names(&self) -> Vec<&'static str> {
        self.all.iter().map(|server| server.cluster.name).collect()
    }

    /// Shuts the measured cluster down gracefully, which a PGO build needs, and kills the others.
    pub(crate) fn stop(mut self) {
        self.all[0].cluster.nodes.iter_mut().for_each(Node::stop);
    }
}

impl Server {
    async fn start(&mut self, args: &Args) {
        self.cluster.found().await;
        self.cluster.nodes[0].unseal(&self.cluster.share).await;
        self.cluster.active().await;
        self.cluster.join().await;
        if !args.no_audit {
            let device = json!({ "type": "file", "options": { "file_path": self.audit_log() } });
            self.cluster.write("sys/audit/file", &device).await;
        }
    }

    /// Returns the CPU time of all nodes in hundredths of a second.
    pub(crate) fn cpu_ticks(&self) -> u64 {
        self.cluster.nodes.iter().map(Node::cpu_ticks).sum()
    }

    /// Waits for deferred work, such as a checkpoint, so that it does not slow the next server's
    /// turn. Empties the audit log, which would otherwise grow by gigabytes.
    pub(crate) async fn settle(&self) {
        if let Ok(log) = fs::OpenOptions::new().write(true).open(self.audit_log()) {
            log.set_len(0).unwrap();
        }
        let mut ticks = self.cpu_ticks();
        for _ in 0..SETTLE_POLLS_MAX {
            tokio::time::sleep(SETTLE_POLL).await;
            let before = std::mem::replace(&mut ticks, self.cpu_ticks());
            if ticks.saturating_sub(before) <= 1 {
                break;
            }
        }
    }

    fn audit_log(&self) -> PathBuf {
        self.cluster.nodes[0].folder.join("audit.log")
    }
}

const SETTLE_POLL: Duration = Duration::from_millis(50);
const SETTLE_POLLS_MAX: usize = 20;
