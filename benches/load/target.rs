//! Who is asked.

use bytes::Bytes;
use http_body_util::Full;
use hyper::Request;

use crate::nodes::{Address, Cluster, Sender};
use crate::options::{Load, Options, Through};
use crate::peers::{Etcd, Nginx, Proxy, Put};
use crate::work::Prepared;

pub(crate) enum Target {
    Vault(Cluster, Prepared),
    Etcd(Etcd),
    Nginx(Nginx),
    Proxy(Proxy, Prepared),
}

/// One client, with what it asks for.
pub(crate) enum Asker {
    Http { sender: Sender, make: Box<dyn Fn(usize) -> Request<Full<Bytes>> + Send> },
    Put(Put),
}

#[derive(Clone, Copy, Eq, PartialEq)]
pub(crate) enum Answer {
    Good,
    Refused,
    Disconnected,
}

impl Asker {
    pub(crate) async fn ask(&mut self, number: usize) -> Answer {
        match self {
            Self::Http { sender, make } => match sender.send(make(number)).await.0 {
                200 | 204 => Answer::Good,
                0 => Answer::Disconnected,
                _ => Answer::Refused,
            },
            Self::Put(put) => {
                if put.send(number).await {
                    Answer::Good
                } else {
                    Answer::Refused
                }
            }
        }
    }
}

impl Target {
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::Vault(cluster, _) => cluster.name,
            Self::Etcd(_) => "etcd",
            Self::Nginx(_) => "nginx",
            Self::Proxy(..) => "proxy",
        }
    }

    /// Its place among the nodes, once there is one. 0 where there are no nodes.
    pub(crate) async fn leader(&self) -> usize {
        match self {
            Self::Vault(cluster, _) => cluster.active().await,
            Self::Etcd(etcd) => etcd.leader().await,
            Self::Proxy(proxy, _) => proxy.leader().await,
            Self::Nginx(_) => 0,
        }
    }

    /// None where it does not do such work.
    pub(crate) async fn askers(&self, load: &Load, leader: usize, options: &Options) -> Vec<Asker> {
        let mut askers = Vec::new();
        match self {
            Self::Vault(cluster, prepared) => {
                let mut shared = Vec::new();
                if options.http2 {
                    if cluster.name == "bao" && !options.tls {
                        return askers;
                    }
                    for node in &cluster.nodes {
                        shared.push(Sender::http2(&node.address).await);
                    }
                }
                for client in 0..load.clients {
                    let node = node_of(load.through, leader, client);
                    let address = cluster.nodes[node].address.clone();
                    let sender = match shared.get(node) {
                        Some(shared) => Sender::Http2(shared.clone()),
                        None => Sender::http1(&address).await.unwrap(),
                    };
                    askers.push(asker(sender, address, prepared.clone(), load, client));
                }
            }
            Self::Etcd(etcd) if load.work.name == "kv-write" => {
                let mut shared = Vec::new();
                if options.http2 {
                    for node in 0..3 {
                        shared.push(etcd.client(node, 0).await);
                    }
                }
                for client in 0..load.clients {
                    let node = node_of(load.through, leader, client);
                    let put = match shared.get(node) {
                        Some(shared) => shared.beside(client),
                        None => etcd.client(node, client).await,
                    };
                    askers.push(Asker::Put(put));
                }
            }
            Self::Nginx(nginx) if load.work.name == "kv-read" => {
                for _ in 0..load.clients {
                    askers.push(nginx.client().await);
                }
            }
            Self::Proxy(proxy, prepared) if load.through == Through::Standby => {
                for client in 0..load.clients {
                    let address = proxy.address(leader).clone();
                    let sender = Sender::http1(&address).await.unwrap();
                    askers.push(asker(sender, address, prepared.clone(), load, client));
                }
            }
            Self::Etcd(_) | Self::Nginx(_) | Self::Proxy(..) => {}
        }
        askers
    }

    /// Of all its nodes, in hundredths of a second.
    pub(crate) fn processor_ticks(&self) -> u64 {
        match self {
            Self::Vault(cluster, _) => {
                cluster.nodes.iter().map(|node| node.processor_ticks()).sum()
            }
            Self::Etcd(etcd) => etcd.processor_ticks(),
            Self::Nginx(nginx) => nginx.processor_ticks(),
            Self::Proxy(proxy, _) => proxy.processor_ticks(),
        }
    }

    /// RssAnon of the node that has most; of secrets servers alone.
    pub(crate) fn anonymous_kibibytes(&self) -> Option<u64> {
        let Self::Vault(cluster, _) = self else { return None };
        cluster.nodes.iter().filter_map(|node| node.anonymous_kibibytes()).max()
    }

    pub(crate) fn print_memory(&self) {
        if let Self::Vault(cluster, _) = self {
            for node in &cluster.nodes {
                println!("{}, node {}: {}", cluster.name, node.number, node.memory());
            }
        }
    }
}

fn asker(
    sender: Sender,
    address: Address,
    prepared: Prepared,
    load: &Load,
    client: usize,
) -> Asker {
    let (ask, need) = (load.work.ask, load.work.need);
    let make = move |number| {
        let (method, path, body) = ask(&prepared, client, number);
        address.request(method, &path, prepared.token_for(need), body)
    };
    Asker::Http { sender, make: Box::new(make) }
}

fn node_of(through: Through, leader: usize, client: usize) -> usize {
    let after_leader = match through {
        Through::Active => 0,
        Through::Standby => 1,
        Through::All => client,
    };
    (leader + after_leader) % 3
}
