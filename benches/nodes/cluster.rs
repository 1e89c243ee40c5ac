//! Three nodes that know each other.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use hyper::Method;
use serde_json::{Value, json};

use super::connection::{Sender, bytes};
use super::{Node, Setting, first_of, wait};

pub(crate) struct Cluster {
    pub(crate) name: &'static str,
    /// The first is active, until there is an election.
    pub(crate) nodes: Vec<Node>,
    pub(crate) share: String,
    /// The root token.
    pub(crate) token: Arc<str>,
}

impl Cluster {
    pub(crate) fn new(name: &'static str, binary: &Path, folder: &Path, setting: &Setting) -> Self {
        let folder = folder.join(name);
        let node = |number| Node::new(number, binary, &folder, setting.clone());
        Self { name, nodes: (1..=3).map(node).collect(), share: String::new(), token: "".into() }
    }

    /// One node, sealed.
    pub(crate) async fn found(&mut self) {
        let first = &mut self.nodes[0];
        first.start(None).await;
        let shares = json!({ "secret_shares": 1, "secret_threshold": 1 });
        let (_, made) = first.call(Method::PUT, "sys/init", "", Some(&shares)).await;
        self.share = made["keys"][0].as_str().unwrap().to_owned();
        self.token = made["root_token"].as_str().unwrap().into();
    }

    /// The others too, until three vote.
    pub(crate) async fn join(&mut self) {
        let leader = self.nodes[0].address.clone();
        for node in &mut self.nodes[1..] {
            node.start(Some(&leader)).await;
            node.unseal(&self.share).await;
        }
        let ready = || async {
            let path = "sys/storage/raft/configuration";
            let (_, answer) = self.nodes[0].call(Method::GET, path, &self.token, None).await;
            let servers = answer["data"]["config"]["servers"].as_array().cloned();
            servers.unwrap_or_default().iter().filter(|server| server["voter"] == true).count() == 3
        };
        wait("three voters", ready).await;
    }

    /// Its place among the nodes, once there is one.
    pub(crate) async fn active(&self) -> usize {
        let is_active = async |node: usize| {
            self.nodes[node].call(Method::GET, "sys/health", "", None).await.0 == 200
        };
        first_of(0..self.nodes.len(), "an active node", is_active).await
    }

    /// Again until it is accepted: a mount may be new.
    pub(crate) async fn write(&self, path: &str, body: &Value) -> Value {
        let mut answer = (0, Value::Null);
        for _ in 0..1000 {
            answer = self.nodes[0].call(Method::POST, path, &self.token, Some(body)).await;
            if matches!(answer.0, 200 | 204) {
                return answer.1;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        panic!("{}: {path}: {answer:?}", self.name);
    }

    /// So many, by several clients at a time. Tells how many tries failed: to fill OpenBao takes an
    /// hour, which one election must not undo. What failed may have taken effect too.
    pub(crate) async fn fill(
        &self,
        from: usize,
        to: usize,
        one: fn(usize) -> (String, Value),
    ) -> usize {
        let writers = 64.min(to - from);
        let mut tasks = Vec::new();
        for writer in 0..writers {
            let (address, token) = (self.nodes[0].address.clone(), self.token.clone());
            let mut sender = Sender::http1(&address).await.unwrap();
            tasks.push(tokio::spawn(async move {
                let mut failed = 0;
                for number in (from + writer..to).step_by(writers) {
                    let (path, body) = one(number);
                    for tries in 1.. {
                        let request = address.request(Method::POST, &path, &token, bytes(&body));
                        match sender.send(request).await {
                            (200 | 204, _) => break,
                            (0 | 307 | 500.., _) if tries < FILL_TRIES_MAX => failed += 1,
                            (status, answer) => panic!("{path}: {status} {answer:?}"),
                        }
                        tokio::time::sleep(FILL_PAUSE).await;
                        sender = Sender::http1(&address).await.unwrap();
                    }
                }
                failed
            }));
        }
        let mut failed = 0;
        for task in tasks {
            failed += task.await.unwrap();
        }
        failed
    }
}

/// Together longer than OpenBao is without a leader.
const FILL_TRIES_MAX: usize = 120;
const FILL_PAUSE: Duration = Duration::from_secs(1);
