//! Starts three nodes of Strongroom, and of each peer, and measures them in alternating turns.
//!
//! It prints a Markdown table on standard output, and progress and details on standard error. The
//! exit code is 1 if a request failed. `benches/run` builds and runs it, and writes the manual's page.

#![forbid(unsafe_code)]
#![allow(
    clippy::disallowed_methods,
    clippy::print_stderr,
    clippy::print_stdout,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "measures by the real clock, and prints what it measured"
)]

mod features;
#[path = "../../nodes/mod.rs"]
mod nodes;
mod probe;
mod servers;
mod session;
mod table;
mod throughput;

use std::process::ExitCode;
use std::time::Duration;

use clap::Parser as _;
use tokio::signal::unix::{SignalKind, signal};

/// Measure a Strongroom binary beside Vault and OpenBao
#[derive(clap::Parser)]
enum Command {
    /// Requests per second from many clients
    Throughput(throughput::Args),
    /// One client's latency for every feature, on a small and a large input
    Features(features::Args),
    /// One client's latency on the large input, and on ten times that
    Growth(features::Args),
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let command = Command::parse();
    let [mut interrupt, mut terminate] =
        [SignalKind::interrupt(), SignalKind::terminate()].map(|kind| signal(kind).unwrap());
    let run = async {
        match &command {
            Command::Throughput(args) => throughput::run(args).await,
            Command::Features(args) => features::run(args, features::Mode::Compare).await,
            Command::Growth(args) => features::run(args, features::Mode::Growth).await,
        }
    };
    // Dropping the run ends its processes and removes their files.
    let result = tokio::select! {
        result = run => result,
        _ = interrupt.recv() => Err("interrupted".to_owned()),
        _ = terminate.recv() => Err("terminated".to_owned()),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("strongroom-bench: {error}");
            ExitCode::FAILURE
        }
    }
}

/// Returns the order of the servers' turns. Every other round goes backwards, so that a machine
/// that speeds up or slows down favours nobody.
fn turn_order(round: u32, servers: usize) -> impl Iterator<Item = usize> {
    (0..servers).map(move |turn| if round.is_multiple_of(2) { turn } else { servers - 1 - turn })
}

fn positive(text: &str) -> Result<f64, String> {
    let number = text.parse().ok().filter(|number| (1e-3..=1e7).contains(number));
    number.ok_or_else(|| "use a number from 0.001 to 10000000".to_owned())
}

fn seconds(text: &str) -> Result<Duration, String> {
    positive(text).map(Duration::from_secs_f64)
}
