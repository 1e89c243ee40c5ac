//! A cluster of three real nodes on this machine that has little to do: memory, work while idle, time
//! to serve, and long lists.
//!
//! `cargo build --release && cargo bench --bench cluster -- [options]`
//!
//! * `names=10000`: so many names are written, and listed; 0 leaves this out.
//! * `folder=...`: for data; give one on the disk that counts.
//!
//! `BAO_BINARY=/path/to/bao` does the same with OpenBao, `OTHER_BINARY=/path/to/strongroom` with
//! another build of this program. `benches/run` measures nodes under load.

#![allow(
    clippy::disallowed_methods,
    clippy::print_stdout,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "measures by the real clock, and prints what it measured"
)]

mod nodes;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use bytes::Bytes;
use hyper::Method;
use nodes::{Address, Cluster, Node, Sender, Setting, wait};
use serde_json::json;

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let (mut names, mut folder) = (10_000, std::env::temp_dir());
    // Cargo adds `--bench`.
    for argument in std::env::args().skip(1).filter(|argument| !argument.starts_with("--")) {
        match argument.split_once('=').expect("an option is `name=value`") {
            ("names", value) => names = value.parse().unwrap(),
            ("folder", value) => folder = PathBuf::from(value),
            (other, _) => panic!("no option `{other}`"),
        }
    }
    let folder = tempfile::tempdir_in(folder).unwrap();
    let own = Path::new(env!("CARGO_BIN_EXE_strongroom"));
    let mut binaries = vec![("strongroom", own.to_owned())];
    for (name, variable) in [("bao", "BAO_BINARY"), ("other", "OTHER_BINARY")] {
        binaries.extend(std::env::var_os(variable).map(|peer| (name, peer.into())));
    }
    for (name, binary) in binaries {
        let mut cluster = Cluster::new(name, &binary, folder.path(), &Setting::default());
        alone(&mut cluster).await;
        cluster.join().await;
        idle(&cluster).await;
        let leader = cluster.nodes[0].address.clone();
        restart(&mut cluster, 2, Some(&leader)).await;
        if names > 0 {
            list(&cluster, names).await;
        }
    }
}

async fn alone(cluster: &mut Cluster) {
    cluster.found().await;
    println!("{:<10} one node, sealed: {}", cluster.name, cluster.nodes[0].memory());
    cluster.nodes[0].unseal(&cluster.share).await;
    cluster.write("sys/mounts/plain", &json!({ "type": "kv" })).await;
    cluster.write("plain/first", &json!({ "a": "b" })).await;
    println!("{:<10} one node, unsealed: {}", cluster.name, cluster.nodes[0].memory());
    restart(cluster, 0, None).await;
}

async fn idle(cluster: &Cluster) {
    let before: Vec<_> = cluster.nodes.iter().map(Node::cpu_ticks).collect();
    tokio::time::sleep(Duration::from_secs(IDLE_SECONDS)).await;
    for (node, before) in cluster.nodes.iter().zip(before) {
        // A tick is a hundredth of a second.
        let percent = (node.cpu_ticks() - before) as f64 / IDLE_SECONDS as f64;
        let memory = node.memory();
        println!(
            "{:<10} idle, node {}: {percent:.1} % of a core, {memory}",
            cluster.name, node.number
        );
    }
}

/// How long after its last share a node that has been up for a while gives its first answer.
async fn restart(cluster: &mut Cluster, number: usize, leader: Option<&Address>) {
    let mut times = Vec::new();
    for _ in 0..5 {
        let node = &mut cluster.nodes[number];
        node.kill();
        node.start(leader).await;
        // Longer than any election timeout.
        tokio::time::sleep(Duration::from_secs(1)).await;
        let begin = Instant::now();
        node.unseal(&cluster.share).await;
        let serves =
            || async { node.call(Method::GET, "plain/first", &cluster.token, None).await.0 == 200 };
        wait("a read", serves).await;
        times.push(begin.elapsed());
    }
    let what = if leader.is_some() { "standby" } else { "one node" };
    print_times(cluster.name, &format!("{what}, last share to first answer"), &mut times);
}

/// Names in one folder, and the time to list them.
async fn list(cluster: &Cluster, names: usize) {
    let begin = Instant::now();
    cluster
        .fill(0, names, |number| (format!("plain/names/{number:07}"), json!({ "a": "b" })))
        .await;
    let rate = names as f64 / begin.elapsed().as_secs_f64();
    println!("{:<10} {names} names written, {rate:.0}/s", cluster.name);
    let address = &cluster.nodes[0].address;
    let (mut times, mut bytes) = (Vec::new(), 0);
    for _ in 0..5 {
        let mut sender = Sender::http1(address).await.unwrap();
        let path = "plain/names?list=true";
        let list = address.request(Method::GET, path, &cluster.token, Bytes::new());
        let begin = Instant::now();
        let (status, body) = sender.send(list).await;
        times.push(begin.elapsed());
        assert_eq!(status, 200);
        bytes = body.len();
    }
    print_times(cluster.name, &format!("list of {names} names ({bytes} bytes)"), &mut times);
}

fn print_times(name: &str, what: &str, times: &mut [Duration]) {
    times.sort();
    let middle = times[times.len() / 2];
    println!(
        "{name:<10} {what}: {middle:.1?} ({:.1?} to {:.1?})",
        times[0],
        times[times.len() - 1]
    );
}

const IDLE_SECONDS: u64 = 5;
