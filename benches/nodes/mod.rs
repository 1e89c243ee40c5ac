//! Real nodes on this machine, and connections to them: for benches.

#![allow(dead_code, unused_imports, reason = "each bench uses its part")]

mod cluster;
mod connection;
mod node;

use std::cell::Cell;
use std::collections::BTreeSet;
use std::ops::Range;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

pub(crate) use cluster::Cluster;
pub(crate) use connection::{Address, Certificate, Sender, bytes};
pub(crate) use node::{Node, Setting, cpu_ticks};

pub(crate) fn free_port() -> u16 {
    // A node may start long after its port was found: nobody else is given it.
    static GIVEN: Mutex<BTreeSet<u16>> = Mutex::new(BTreeSet::new());
    loop {
        let listener = std::net::TcpListener::bind(("127.0.0.1", 0)).unwrap();
        let port = listener.local_addr().unwrap().port();
        if GIVEN.lock().insert(port) {
            return port;
        }
    }
}

pub(crate) async fn wait<F: Future<Output = bool>>(what: &str, mut holds: impl FnMut() -> F) {
    let begin = Instant::now();
    while !holds().await {
        assert!(begin.elapsed() < WAIT_MAX, "waited too long for {what}");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

/// Asks the nodes in turn until it holds for one.
pub(crate) async fn first_of(
    nodes: Range<usize>,
    what: &str,
    holds: impl AsyncFn(usize) -> bool,
) -> usize {
    let (mut turns, asked) = (nodes.cycle(), Cell::new(0));
    let next = || {
        asked.set(turns.next().unwrap());
        holds(asked.get())
    };
    wait(what, next).await;
    asked.get()
}

/// OpenBao lets a node vote after ten, and one may have to fetch a million secrets first.
const WAIT_MAX: Duration = Duration::from_secs(300);
