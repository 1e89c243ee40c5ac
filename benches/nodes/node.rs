//! One process that serves.

use std::fs;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;

use bytes::Bytes;
use hyper::Method;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use super::connection::{Address, Certificate, Sender, bytes};
use super::{free_port, wait};

/// What the nodes of a cluster have in common.
#[derive(Clone, Default)]
pub(crate) struct Setting {
    pub(crate) tls: Option<Arc<Certificate>>,
    /// Additional lines for each node's configuration.
    pub(crate) more: String,
    /// Whether each node runs in the network namespace that `benches/zones` has made for it.
    pub(crate) has_zones: bool,
}

pub(crate) struct Node {
    pub(crate) number: usize,
    binary: PathBuf,
    pub(crate) folder: PathBuf,
    pub(crate) address: Address,
    cluster_port: u16,
    process: Option<Child>,
    setting: Setting,
}

impl Node {
    pub(crate) fn new(number: usize, binary: &Path, folder: &Path, setting: Setting) -> Self {
        let folder = folder.join(format!("n{number}"));
        let binary = binary.to_owned();
        fs::create_dir_all(folder.join("data")).unwrap();
        let host = if setting.has_zones { zone_host(number) } else { Ipv4Addr::LOCALHOST };
        let tls = setting.tls.clone();
        let address = Address { host, port: free_port(), tls, has_client_certificate: false };
        Self { number, binary, folder, address, cluster_port: free_port(), process: None, setting }
    }

    /// Until it answers.
    pub(crate) async fn start(&mut self, leader: Option<&Address>) {
        let file = self.folder.join("node.hcl");
        fs::write(&file, self.configuration(leader)).unwrap();
        let log = fs::File::create(self.folder.join("log")).unwrap();
        let mut command = Command::new(&self.binary);
        if self.setting.has_zones {
            command = Command::new("nsenter");
            command.arg(format!("--net=/run/netns/zone{}", self.number)).arg(&self.binary);
        }
        let child = command
            .arg("server")
            .arg(format!("-config={}", file.display()))
            .env("HOME", &self.folder)
            .stdin(Stdio::null())
            .stdout(log.try_clone().unwrap())
            .stderr(log)
            .spawn();
        self.process = Some(child.unwrap_or_else(|error| panic!("{:?}: {error}", self.binary)));
        let answers = || async {
            let log = || fs::read_to_string(self.folder.join("log")).unwrap_or_default();
            assert!(!self.has_ended(), "{:?} has ended:\n{}", self.binary, log());
            self.call(Method::GET, "sys/seal-status", "", None).await.0 == 200
        };
        wait("a node", answers).await;
    }

    /// By itself: nobody has waited for it yet.
    fn has_ended(&self) -> bool {
        self.status().contains("\nState:\tZ")
    }

    fn status(&self) -> String {
        fs::read_to_string(format!("/proc/{}/status", self.id())).unwrap_or_default()
    }

    fn configuration(&self, leader: Option<&Address>) -> String {
        let Self { number, folder, address, cluster_port, setting, .. } = self;
        let (mut trusts, mut tls) = (String::new(), "tls_disable = true".to_owned());
        if let Some(certificate) = &setting.tls {
            let (file, key) = (certificate.certificate.display(), certificate.key.display());
            trusts = format!("\n leader_ca_cert_file = \"{file}\"");
            tls = format!("tls_cert_file = \"{file}\"\n tls_key_file = \"{key}\"");
        }
        let cluster_host =
            if setting.has_zones { format!("10.79.0.{number}") } else { address.host.to_string() };
        let join = leader.map_or_else(String::new, |leader| {
            format!("retry_join {{\n leader_api_addr = \"{}\"{trusts}\n}}\n", leader.url())
        });
        format!(
            "storage \"raft\" {{\n path = \"{folder}/data\"\n node_id = \"n{number}\"\n{join}}}\n\
             listener \"tcp\" {{\n address = \"{host}:{port}\"\n\
             cluster_address = \"{cluster_host}:{cluster_port}\"\n {tls}\n}}\n\
             api_addr = \"{url}\"\n\
             cluster_addr = \"https://{cluster_host}:{cluster_port}\"\n{more}",
            folder = folder.display(),
            host = address.host,
            port = address.port,
            url = address.url(),
            more = setting.more,
        )
    }

    /// Waits until the node has heard of its cluster.
    pub(crate) async fn unseal(&self, share: &str) {
        let initialized = || async {
            let (_, status) = self.call(Method::GET, "sys/seal-status", "", None).await;
            status["initialized"] == true
        };
        wait("a cluster to join", initialized).await;
        let key = json!({ "key": share });
        let (status, answer) = self.call(Method::PUT, "sys/unseal", "", Some(&key)).await;
        assert_eq!(status, 200, "{answer}");
    }

    /// On a connection of its own.
    pub(crate) async fn call(
        &self,
        method: Method,
        path: &str,
        token: &str,
        body: Option<&Value>,
    ) -> (u16, Value) {
        let Ok(mut sender) = Sender::http1(&self.address).await else { return (0, Value::Null) };
        let request =
            self.address.request(method, path, token, body.map_or_else(Bytes::new, bytes));
        let (status, body) = sender.send(request).await;
        (status, serde_json::from_slice(&body).unwrap_or_default())
    }

    pub(crate) fn id(&self) -> u32 {
        self.process.as_ref().map_or(0, Child::id)
    }

    /// As Linux tells it.
    pub(crate) fn memory(&self) -> String {
        let status = self.status();
        let wanted = ["RssAnon:", "RssFile:"];
        let lines = status.lines().filter(|line| wanted.iter().any(|name| line.starts_with(name)));
        lines.map(|line| line.replace('\t', " ")).collect::<Vec<_>>().join(", ")
    }

    /// Its RssAnon.
    pub(crate) fn anonymous_kibibytes(&self) -> Option<u64> {
        self.memory().strip_prefix("RssAnon:")?.split_whitespace().next()?.parse().ok()
    }

    /// Returns the node's CPU time so far.
    pub(crate) fn cpu_ticks(&self) -> u64 {
        cpu_ticks(self.id())
    }

    /// Sends SIGTERM, at which an instrumented binary writes its PGO profile.
    pub(crate) fn stop(&mut self) {
        if let Some(mut process) = self.process.take()
            && kill_process(Pid::from_child(&process), Signal::TERM).is_ok()
        {
            drop(process.wait());
        }
    }

    pub(crate) fn kill(&mut self) {
        if let Some(mut process) = self.process.take() {
            // It may have ended by itself.
            drop(process.kill());
            drop(process.wait());
        }
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Returns the address at which clients reach a zone's node without delay. See `benches/zones`.
pub(super) fn zone_host(number: usize) -> Ipv4Addr {
    Ipv4Addr::new(10, 78, 0, number.try_into().unwrap())
}

/// Returns a process's CPU time in hundredths of a second.
pub(crate) fn cpu_ticks(id: u32) -> u64 {
    let stat = fs::read_to_string(format!("/proc/{id}/stat")).unwrap_or_default();
    // After the name, which is in parentheses, and eleven more.
    let fields = stat.rsplit(')').next().unwrap_or_default();
    fields.split_whitespace().skip(11).take(2).map(|ticks| ticks.parse().unwrap_or(0)).sum()
}
