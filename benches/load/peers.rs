//! What the goals are measured against beside OpenBao: etcd for writes, nginx for reads, and
//! nginx in a standby's place for what it costs to pass a request on.

use std::fs;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use hyper::Method;
use hyper::http::uri::PathAndQuery;
use tonic::transport::Channel;
use tonic_prost::ProstCodec;

use crate::nodes::{
    Address, Certificate, Cluster, Node, Sender, first_of, free_port, processor_ticks, wait,
};
use crate::target::{Asker, Target};

#[derive(Clone, Copy)]
pub(crate) enum Peer {
    Etcd,
    Nginx,
    Proxy,
}

/// `own`: the cluster that is measured.
pub(crate) async fn start(peer: Peer, folder: &Path, own: &Target) -> Target {
    match peer {
        Peer::Etcd => Target::Etcd(Etcd::start(&folder.join("etcd")).await),
        Peer::Nginx => Target::Nginx(Nginx::with_a_file(&folder.join("nginx")).await),
        Peer::Proxy => {
            let Target::Vault(cluster, prepared) = own else { panic!("ours come first") };
            Target::Proxy(Proxy::start(&folder.join("proxy"), cluster).await, prepared.clone())
        }
    }
}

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
        let address = format!("http://127.0.0.1:{}", self.ports[node]);
        let endpoint = Channel::from_shared(address).unwrap();
        wait("etcd to listen", || async { endpoint.connect().await.is_ok() }).await;
        Put { grpc: tonic::client::Grpc::new(endpoint.connect().await.unwrap()), client }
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

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Empty {}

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
        self.call::<_, Empty>("/etcdserverpb.KV/Put", request).await.is_some()
    }

    /// Whether its node does.
    async fn leads(&mut self) -> bool {
        self.member_and_leader().await.is_some_and(|(member, leader)| member == leader)
    }

    /// The ids of its node, and of whom that takes for the leader.
    pub(crate) async fn member_and_leader(&mut self) -> Option<(u64, u64)> {
        let status: StatusResponse =
            self.call("/etcdserverpb.Maintenance/Status", Empty {}).await?;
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

/// One worker, which is one core's.
pub(crate) struct Nginx {
    process: Process,
    address: Address,
}

impl Nginx {
    async fn with_a_file(folder: &Path) -> Self {
        let tls = Certificate::new(folder);
        fs::create_dir_all(folder.join("v1")).unwrap();
        fs::write(folder.join("v1/secret"), "p".repeat(1024)).unwrap();
        let address = Address { port: free_port(), tls: Some(tls) };
        Self::start(folder, address, "", &format!("root {};", folder.display())).await
    }

    /// `http` and `server`: directives for these blocks.
    async fn start(folder: &Path, address: Address, http: &str, server: &str) -> Self {
        let listen = match &address.tls {
            None => format!("listen 127.0.0.1:{};", address.port),
            Some(tls) => format!(
                "listen 127.0.0.1:{} ssl; ssl_protocols TLSv1.3;\n\
                 ssl_certificate {}; ssl_certificate_key {};",
                address.port,
                tls.certificate.display(),
                tls.key.display(),
            ),
        };
        let configuration = format!(
            "daemon off; master_process off; pid pid; error_log stderr;\n\
             events {{ worker_connections 1024; }}\n\
             http {{\naccess_log off; keepalive_requests 100000000;\n{http}\n\
             server {{\n{listen}\n{server}\n}}\n}}\n"
        );
        fs::create_dir_all(folder).unwrap();
        fs::write(folder.join("nginx.conf"), configuration).unwrap();
        let mut command = Command::new("/usr/sbin/nginx");
        command.arg("-p").arg(folder).args(["-c", "nginx.conf"]);
        let nginx = Self { process: Process::start(&mut command, &folder.join("log")), address };
        wait("nginx", || async { Sender::http1(&nginx.address).await.is_ok() }).await;
        nginx
    }

    pub(crate) async fn client(&self) -> Asker {
        let address = self.address.clone();
        let sender = Sender::http1(&address).await.unwrap();
        let make = move |_| address.request(Method::GET, "secret", "", bytes::Bytes::new());
        Asker::Http { sender, make: Box::new(make) }
    }

    pub(crate) fn processor_ticks(&self) -> u64 {
        processor_ticks(self.process.0.id())
    }
}

/// An nginx that passes requests to the active node as they are, over connections that it keeps, with
/// TLS where the node's listener has it. A standby always has TLS to the active node.
pub(crate) struct Proxy {
    nginx: Nginx,
    /// Their processes.
    nodes: Vec<u32>,
}

impl Proxy {
    async fn start(folder: &Path, cluster: &Cluster) -> Self {
        let active = &cluster.nodes[cluster.active().await].address;
        let scheme = if active.tls.is_some() { "https" } else { "http" };
        let upstream = format!(
            "upstream active {{ server 127.0.0.1:{}; keepalive 256; keepalive_requests 100000000; }}",
            active.port
        );
        // Whole bodies fit into memory, and are read at once.
        let location = format!(
            "client_body_buffer_size 256k;\n\
             location / {{ proxy_pass {scheme}://active; proxy_http_version 1.1;\n\
             proxy_set_header Connection \"\"; proxy_buffering off; proxy_buffer_size 256k;\n\
             proxy_buffers 4 256k; proxy_ssl_protocols TLSv1.3; }}"
        );
        let address = Address { port: free_port(), tls: active.tls.clone() };
        let nginx = Nginx::start(folder, address, &upstream, &location).await;
        Self { nginx, nodes: cluster.nodes.iter().map(Node::id).collect() }
    }

    pub(crate) fn address(&self) -> &Address {
        &self.nginx.address
    }

    /// With the nodes'.
    pub(crate) fn processor_ticks(&self) -> u64 {
        self.nginx.processor_ticks() + self.nodes.iter().copied().map(processor_ticks).sum::<u64>()
    }
}

/// Ended with its owner.
struct Process(Child);

impl Process {
    fn start(command: &mut Command, log: &Path) -> Self {
        let log = fs::File::create(log).unwrap();
        let started = command.stdin(Stdio::null()).stdout(log.try_clone().unwrap()).stderr(log);
        let name = started.get_program().to_owned();
        Self(started.spawn().unwrap_or_else(|error| panic!("{name:?}: {error}")))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        drop(self.0.kill());
        drop(self.0.wait());
    }
}
