//! The same work for three of our nodes and for three of OpenBao, in turn: a table of requests a
//! second, latency and cost.
//!
//! `benches/run [options]`, which fetches OpenBao and runs `BAO_BINARY=/path/to/bao cargo bench --bench load -- [options]`.
//!
//! * `work=kv-write,kv-read`: what is asked for; all there is in `work.rs` if not given (`kv-read-any` then only with `growth`,
//!   and not `kv-read-entities`, `kv-read-member` or `preflight-member`).
//! * `clients=1,16,64,256`: that many at one time, each on a connection of its own.
//! * `through=active,standby,all`: which nodes they ask. Who leads is asked before each turn, of etcd too.
//! * `seconds=2`, `rounds=3`: each load is offered so long, so often, in turn with its peers.
//! * `rate=1000`: so many requests begin each second, whatever has been answered (open loop);
//!   the latency of one that has to wait for its client's last answer counts from when it was due.
//!   Without it each client asks again once it has its answer.
//! * `histogram=1`: after a table, how many requests took how long, for each load and server.
//! * `tls=1`: TLS 1.3. `audit=1`: into a file. `http2=1`: one connection for all clients of a node, of etcd's too.
//! * `peers=etcd,nginx`: three of etcd beside writes (`put`, without TLS), an nginx beside reads
//!   (one file of that size, over TLS); both of Debian's packages. `peers=proxy`: beside loads through a
//!   standby, an nginx that passes the same requests to the active node.
//! * `standby_reads=1`: the standbys of all clusters answer reads themselves; `0`: all forward them. Without it
//!   each does as it does by default: OpenBao's answer, ours forward all but transit's large requests without audit.
//! * `goals=1`: the loads of `goals.rs`, or those that `work` names, and which of its goals are met; with
//!   `peers=etcd,nginx` all but those of size, which `growth` judges. Without its peer a goal is not met.
//! * `growth=secrets:1000,10000,100000`: the same at each of these sizes; also `leases`, `mounts`,
//!   `policies`. `figure=growth.svg` draws it. A second cluster of ours, `small`, stays at the first size:
//!   the ratio to that is what growth costs. At the last size all nodes rest, ours are judged as idle, and all are killed and started again.
//!   `bao_max=100000`: OpenBao, which takes long to fill, is left out beyond that size.
//! * `folder=...`: for data; give one on the disk that counts.
//!
//! `STRONGROOM_BINARY=/path/to/strongroom` is measured instead of what cargo has built.
//! `OTHER_BINARY=/one/strongroom:/another` adds other builds of this program. Figures of two runs are
//! comparable only on a machine without other work; ratios within one run always are.
//!
//! It exits with 1 where our nodes have failed a request, and never for a goal that is missed.

#![allow(
    clippy::disallowed_methods,
    clippy::print_stderr,
    clippy::print_stdout,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "measures by the real clock, and prints what it measured"
)]

mod figure;
mod goals;
mod growth;
mod histograms;
mod machine;
mod measured;
#[path = "../nodes/mod.rs"]
mod nodes;
mod offer;
mod options;
mod peers;
mod probe;
mod run;
#[path = "../../tests/it/database/servers.rs"]
#[allow(dead_code, unreachable_pub, reason = "tests use the rest")]
mod servers;
mod table;
mod target;
mod verdicts;
mod work;

use std::process::ExitCode;

use options::{Options, Programs};
use tokio::signal::unix::{SignalKind, signal};

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    // Cargo adds it.
    let arguments = std::env::args().skip(1).filter(|argument| argument != "--bench");
    let mut options = match Options::parse(arguments) {
        Ok(options) => options,
        Err(error) => {
            eprintln!("{error}\nAll options are at the top of benches/load/main.rs.");
            return ExitCode::from(2);
        }
    };
    options.programs = Programs::of_environment();
    // Else the system writes out what a build has left up to half a minute later, and the syncs of whoever
    // has its turn then wait for tenths of a second. Not in `run`: a test would wait for all other tests' files.
    rustix::fs::syncfs(std::fs::File::open(&options.folder).unwrap()).unwrap();
    let [mut interrupt, mut terminate] =
        [SignalKind::interrupt(), SignalKind::terminate()].map(|kind| signal(kind).unwrap());
    tokio::select! {
        report = run::run(&options) => report.conclude(),
        _ = interrupt.recv() => ExitCode::FAILURE,
        _ = terminate.recv() => ExitCode::FAILURE,
    }
}
