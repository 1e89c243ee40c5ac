//! An nginx in a standby's place: what it costs at least to pass a request on.

use std::path::Path;

use bytes::Bytes;
use hyper::Method;

use super::Nginx;
use crate::nodes::{Address, Cluster, Node, Sender, first_of, free_port, processor_ticks};

/// Passes requests to the active node as they are, over connections that it keeps, with TLS where the
/// node's listener has it. A standby always has TLS to the active node.
pub(crate) struct Proxy {
    /// One in front of each node, since any may come to lead.
    fronts: Vec<Nginx>,
    /// Their processes.
    nodes: Vec<u32>,
}

impl Proxy {
    pub(super) async fn start(folder: &Path, cluster: &Cluster) -> Self {
        let mut fronts = Vec::new();
        for node in &cluster.nodes {
            fronts.push(front_of(&node.address, &folder.join(node.number.to_string())).await);
        }
        Self { fronts, nodes: cluster.nodes.iter().map(Node::id).collect() }
    }

    /// Its place among the nodes, once there is one.
    pub(crate) async fn leader(&self) -> usize {
        let is_active = async |node| {
            let address = self.address(node);
            let health = address.request(Method::GET, "sys/health", "", Bytes::new());
            Sender::http1(address).await.unwrap().send(health).await.0 == 200
        };
        first_of(0..self.fronts.len(), "an active node behind nginx", is_active).await
    }

    /// Where requests are passed to that node.
    pub(crate) fn address(&self, node: usize) -> &Address {
        &self.fronts[node].address
    }

    /// With the nodes'.
    pub(crate) fn processor_ticks(&self) -> u64 {
        let nodes = self.nodes.iter().copied().map(processor_ticks);
        self.fronts.iter().map(Nginx::processor_ticks).chain(nodes).sum()
    }
}

async fn front_of(node: &Address, folder: &Path) -> Nginx {
    let scheme = if node.tls.is_some() { "https" } else { "http" };
    let upstream = format!(
        "upstream node {{ server 127.0.0.1:{}; keepalive 256; keepalive_requests 100000000; }}",
        node.port
    );
    // Whole bodies fit into memory, and are read at once.
    let location = format!(
        "client_body_buffer_size 256k;\n\
         location / {{ proxy_pass {scheme}://node; proxy_http_version 1.1;\n\
         proxy_set_header Connection \"\"; proxy_buffering off; proxy_buffer_size 256k;\n\
         proxy_buffers 4 256k; proxy_ssl_protocols TLSv1.3; }}"
    );
    let address = Address { port: free_port(), tls: node.tls.clone() };
    Nginx::start(folder, address, &upstream, &location).await
}
