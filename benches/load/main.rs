//! The same work for three of our nodes and for three of OpenBao, in turn: a table of requests a
//! second, latency and cost.
//!
//! `benches/run [options]`, which fetches OpenBao and runs `BAO_BINARY=/path/to/bao cargo bench --bench load -- [options]`.
//!
//! * `work=kv-write,kv-read`: what is asked for; all there is in `work.rs` if not given (`kv-read-any` then only with `growth`,
//!   and not `kv-read-entities`, `kv-read-member` or `preflight-member`).
//! * `clients=1,16,64,256`: that many at one time, each on a connection of its own.
//! * `through=active,standby,all`: which nodes they ask.
//! * `seconds=2`, `rounds=3`: each load is offered so long, so often, in turn with its peers.
//! * `rate=1000`: so many requests begin each second, whatever has been answered (open loop);
//!   latency then counts from when a request was due. Without it each client asks again once it
//!   has its answer.
//! * `tls=1`: TLS 1.3. `audit=1`: into a file. `http2=1`: one connection for all clients of a node.
//! * `peers=etcd,nginx`: three of etcd beside writes (`put`, without TLS), an nginx beside reads
//!   (one file of that size, over TLS); both of Debian's packages. `peers=proxy`: beside loads through a
//!   standby, an nginx that passes the same requests to the active node.
//! * `standby_reads=1`: the standbys of all clusters answer reads themselves; `0`: all forward them. Without it
//!   each does as it does by default: OpenBao's answer, ours forward.
//! * `goals=1`: the loads of `goals.rs`, or those that `work` names, and which of its goals are met; with
//!   `peers=etcd,nginx` all but those of size, which `growth` judges.
//! * `growth=secrets:1000,10000,100000`: the same at each of these sizes; also `leases`, `mounts`,
//!   `policies`. `figure=growth.svg` draws it. A second cluster of ours, `small`, stays at the first size:
//!   the ratio to that is what growth costs. At the last size all nodes rest, and are then killed and started again.
//!   `bao_max=100000`: OpenBao, which takes long to fill, is left out beyond that size.
//! * `folder=...`: for data; give one on the disk that counts.
//!
//! `STRONGROOM_BINARY=/path/to/strongroom` is measured instead of what cargo has built.
//! `OTHER_BINARY=/one/strongroom:/another` adds other builds of this program. Figures of two runs are
//! comparable only on a machine without other work; ratios within one run always are.

#![allow(
    clippy::disallowed_methods,
    clippy::print_stdout,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "measures by the real clock, and prints what it measured"
)]

mod figure;
mod goals;
mod growth;
mod machine;
#[path = "../nodes/mod.rs"]
mod nodes;
mod offer;
mod options;
mod peers;
mod probe;
#[path = "../../tests/it/database/servers.rs"]
#[allow(dead_code, unreachable_pub, reason = "tests use the rest")]
mod servers;
mod table;
mod target;
mod verdicts;
mod work;

use std::path::Path;

use nodes::{Certificate, Cluster, Node, Setting};
use options::Options;
use target::Target;
use verdicts::Verdicts;
use work::{Need, Prepared};

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let options = Options::parse();
    let folder = tempfile::tempdir_in(&options.folder).unwrap();
    let database = options.needs(Need::Database).then(servers::Postgres::start);
    let mut targets = Vec::new();
    for mut cluster in clusters(&options, folder.path()) {
        cluster.found().await;
        cluster.nodes[0].unseal(&cluster.share).await;
        cluster.join().await;
        let prepared = Prepared::new(&cluster, &options, database.as_ref()).await;
        targets.push(Target::Vault(cluster, prepared));
    }
    for peer in &options.peers {
        targets.push(peers::start(peer, folder.path(), &targets[0]).await);
    }
    targets.iter().for_each(Target::print_memory);
    println!();
    // Else the system writes out what a build has left up to half a minute later, and the syncs of whoever
    // has its turn then wait for tenths of a second.
    rustix::fs::syncfs(std::fs::File::open(folder.path()).unwrap()).unwrap();
    let before = machine::State::now();
    let verdicts = if let Some(growth) = &options.growth {
        growth::measure(&mut targets, growth, &options).await
    } else if options.goals {
        goals::measure(&targets, &options).await
    } else {
        table::head(&targets);
        for load in options.loads() {
            table::row(&load, &offer::in_turn(&targets, &load, &options).await);
        }
        Verdicts::default()
    };
    verdicts.print();
    println!("\n{}", before.until_now());
    for target in &targets {
        target.print_memory();
    }
    if options.growth.is_some() {
        growth::rest(&targets).await;
        growth::restart(&mut targets).await;
    }
    if let Some(Target::Vault(own, _)) = targets.first_mut() {
        own.nodes.iter_mut().for_each(Node::stop);
    }
}

fn clusters(options: &Options, folder: &Path) -> Vec<Cluster> {
    let tls = options.tls.then(|| Certificate::new(&folder.join("tls")));
    let given = std::env::var_os("STRONGROOM_BINARY");
    let own = given.as_ref().map_or(Path::new(env!("CARGO_BIN_EXE_strongroom")), Path::new);
    let reads = options.standby_reads.map(|reads| format!("disable_standby_reads = {}\n", !reads));
    let reads = reads.unwrap_or_default();
    let setting = |more: &str| Setting { tls: tls.clone(), more: [&reads, more].concat().leak() };
    let mut clusters = vec![Cluster::new("strongroom", own, folder, &setting(""))];
    if options.growth.is_some() {
        clusters.push(Cluster::new(growth::SMALL, own, folder, &setting("")));
    }
    if let Some(bao) = std::env::var_os("BAO_BINARY") {
        // It takes audit devices over its API only if it is told to.
        let audited = setting("unsafe_allow_api_audit_creation = true\n");
        clusters.push(Cluster::new("bao", Path::new(&bao), folder, &audited));
    }
    for other in std::env::var_os("OTHER_BINARY").iter().flat_map(std::env::split_paths) {
        let name = format!("{}-{}", other.file_name().unwrap().display(), clusters.len() + 1);
        clusters.push(Cluster::new(name.leak(), &other, folder, &setting("")));
    }
    clusters
}
