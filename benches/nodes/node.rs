//! One process that serves.

use std::fs;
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
    /// For each node's configuration.
    pub(crate) more: &'static str,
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
        let address = Address { port: free_port(), tls: setting.tls.clone() };
        Self { number, binary, folder, address, cluster_port: free_port(), process: None, setting }
    }

    /// Until it answers.
    pub(crate) async fn start(&mut self, leader: Option<&Address>) {
        let file = self.folder.join("node.hcl");
        fs::write(&file, self.configuration(leader)).unwrap();
        let log = fs::File::create(self.folder.join("log")).unwrap();
        let child = Command::new(&self.binary)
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
        let join = leader.map_or_else(String::new, |leader| {
            format!("retry_join {{\n leader_api_addr = \"{}\"{trusts}\n}}\n", leader.url())
        });
        format!(
            "storage \"raft\" {{\n path = \"{folder}/data\"\n node_id = \"n{number}\"\n{join}}}\n\
             listener \"tcp\" {{\n address = \"127.0.0.1:{port}\"\n\
             cluster_address = \"127.0.0.1:{cluster_port}\"\n {tls}\n}}\n\
             api_addr = \"{url}\"\n\
             cluster_addr = \"https://127.0.0.1:{cluster_port}\"\n{more}",
            folder = folder.display(),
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

    /// Spent by the process so far, as Linux counts it.
    pub(crate) fn processor_ticks(&self) -> u64 {
        processor_ticks(self.id())
    }

    /// As an operator does; a program that counts for a guided build writes its counts then.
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

/// Of a process, in hundredths of a second.
pub(crate) fn processor_ticks(id: u32) -> u64 {
    let stat = fs::read_to_string(format!("/proc/{id}/stat")).unwrap_or_default();
    // After the name, which is in parentheses, and eleven more.
    let fields = stat.rsplit(')').next().unwrap_or_default();
    fields.split_whitespace().skip(11).take(2).map(|ticks| ticks.parse().unwrap_or(0)).sum()
}
