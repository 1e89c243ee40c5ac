//! Requests that are at work together take the pipeline's steps together.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::join_all;
use serde_json::json;
use strongroom::log::{BoxFuture, LogError, MemoryLog, Point, ReplicatedLog};
use strongroom::record::Applied;
use strongroom::request::Operation;

use crate::harness::Server;

#[test]
fn all_are_checked_before_any_is_answered_unless_they_are_long() {
    let server = Server::through(|log| Arc::new(Distant(log)));
    server.mount("kv/", "kv", &[]);
    for (bytes, wanted) in [(1, "cccaaa"), (40_000, "cacaca")] {
        let secret = json!({ "v": "a".repeat(bytes) });
        let write = |name| server.start(Operation::Update, name, &secret, &server.root);
        server.write("kv/first", &secret).unwrap();
        server.audited();
        server.block_on(join_all(["kv/a", "kv/b", "kv/c"].map(write)));
        let step = |line: String| if line == "replied" { 'a' } else { 'c' };
        assert_eq!(server.audited().into_iter().map(step).collect::<String>(), wanted);
    }
}

/// Else a try would take as long as all others' steps, and lose again to what changes that often.
#[test]
fn who_has_lost_tries_again_without_waiting_for_others() {
    let server = Server::through(|log| Arc::new(Distant(log)));
    server.mount("kv/", "kv", &[("version", "2")]);
    let secret = json!({ "data": {} });
    let write = |name| server.start(Operation::Update, name, &secret, &server.root);
    server.write("kv/data/first", &secret).unwrap();
    let before = server.entries();
    // All but one lose the race to create it, and then try at the same time.
    let written = server.block_on(join_all(["kv/data/a"; 6].map(write)));
    assert!(written.iter().all(Result::is_ok), "{written:?}");
    assert_eq!(server.entries() - before, 6 + 5, "each loses once");
}

/// Whoever begins has to wait, so that several are at work.
struct Distant(Arc<MemoryLog>);

impl ReplicatedLog for Distant {
    fn begin(&self) -> BoxFuture<'_, Result<Point, LogError>> {
        Box::pin(async {
            tokio::task::yield_now().await;
            self.0.begin().await
        })
    }

    fn propose(&self, entry: Bytes) -> BoxFuture<'_, Result<Applied, LogError>> {
        self.0.propose(entry)
    }
}
