//! etcd, the peer for writes, and as much of its gRPC as it takes to ask it.

use std::fs;
use std::path::Path;
use std::process::Command;

use hyper::http::uri::PathAndQuery;
use tonic::transport::Channel;
use tonic_prost::ProstCodec;

use super::Process;
use crate::nodes::{first_of, free_port, processor_ticks, wait};

/// Three nodes.
pub(crate) struct Etcd {
    processes: Vec<Process>,
    ports: Vec<u16>,
}

impl Etcd {
    pub(crate) async fn start(folder: &Path) -> Self {
        fs::create_dir_all(folder).unwrap();
        let nodes: Vec<_> = (1..=3).map(|number| (number, free_port(), free_port())).collect();
        let url = |port: u16| format!("http://127.0.0.1:{port}");
        let cluster: Vec<_> =
            nodes.iter().map(|(number, _, peer)| format!("n{number}={}", url(*peer))).collect();
        let mut etcd = Self { processes: Vec::new(), ports: Vec::new() };
        for (number, port, peer) in nodes {
            let mut command = Command::new("etcd");
            command.args([
                "--name",
                &format!("n{number}"),
                "--initial-cluster",
                &cluster.join(","),
            ]);
            command.arg("--data-dir").arg(folder.join(format!("n{number}")));
            for option in ["--listen-client-urls", "--advertise-client-urls"] {
                command.args([option, &url(port)]);
            }
            for option in ["--listen-peer-urls", "--initial-advertise-peer-urls"] {
                command.args([option, &url(peer)]);
            }
            etcd.processes.push(Process::start(&mut command, &folder.join(format!("log{number}"))));
            etcd.ports.push(port);
        }
        for node in 0..3 {
            wait("etcd", || async { etcd.client(node, 0).await.send(0).await }).await;
        }
        etcd
    }

    /// Whichever has won the election: its three start at once.
    pub(crate) async fn leader(&self) -> usize {
        first_of(0..3, "etcd's leader", async |node| self.client(node, 0).await.leads().await).await
    }

    pub(crate) async fn client(&self, node: usize, client: usize) -> Put {
        let address = format!("http://127.0.0.1:{}", self.port(node));
        let endpoint = Channel::from_shared(address).unwrap();
        wait("etcd to listen", || async { endpoint.connect().await.is_ok() }).await;
        Put { grpc: tonic::client::Grpc::new(endpoint.connect().await.unwrap()), client }
    }

    /// For clients.
    pub(crate) fn port(&self, node: usize) -> u16 {
        self.ports[node]
    }

    pub(crate) fn processor_ticks(&self) -> u64 {
        self.processes.iter().map(|process| processor_ticks(process.0.id())).sum()
    }
}

/// A client that writes.
pub(crate) struct Put {
    grpc: tonic::client::Grpc<Channel>,
    client: usize,
}

/// `etcdserverpb.PutRequest`, as far as it is used.
#[derive(Clone, PartialEq, prost::Message)]
struct PutRequest {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    value: Vec<u8>,
}

/// `etcdserverpb.StatusResponse`, as far as it is used.
#[derive(Clone, PartialEq, prost::Message)]
struct StatusResponse {
    #[prost(message, optional, tag = "1")]
    header: Option<ResponseHeader>,
    /// Its member id.
    #[prost(uint64, tag = "4")]
    leader: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
struct ResponseHeader {
    #[prost(uint64, tag = "2")]
    member_id: u64,
}

impl Put {
    /// Another client, on the same connection.
    pub(crate) fn beside(&self, client: usize) -> Self {
        Self { grpc: self.grpc.clone(), client }
    }

    pub(crate) async fn send(&mut self, number: usize) -> bool {
        let key = format!("load/{}/{}", self.client, number % 100).into_bytes();
        let request = PutRequest { key, value: vec![b'p'; 1024] };
        self.call::<_, ()>("/etcdserverpb.KV/Put", request).await.is_some()
    }

    /// Whether its node does.
    async fn leads(&mut self) -> bool {
        self.member_and_leader().await.is_some_and(|(member, leader)| member == leader)
    }

    /// The ids of its node, and of whom that takes for the leader.
    pub(crate) async fn member_and_leader(&mut self) -> Option<(u64, u64)> {
        let status: StatusResponse = self.call("/etcdserverpb.Maintenance/Status", ()).await?;
        Some((status.header?.member_id, status.leader))
    }

    /// `None` where it fails.
    pub(crate) async fn call<Q, A>(&mut self, path: &'static str, request: Q) -> Option<A>
    where
        Q: prost::Message + 'static,
        A: prost::Message + Default + 'static,
    {
        self.grpc.ready().await.ok()?;
        let (request, path) = (tonic::Request::new(request), PathAndQuery::from_static(path));
        let answer = self.grpc.unary(request, path, ProstCodec::default()).await;
        answer.ok().map(tonic::Response::into_inner)
    }
}
