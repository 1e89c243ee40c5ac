use std::path::Path;
use std::sync::Arc;

use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use super::*;
use crate::machine::Machine;
use crate::node::{Place, Product};

/// Status and body of a path below `/v1/`.
type Answers = fn(&str) -> (u16, Value);

/// One node, which answers as it is told to.
struct Liar {
    cluster: Cluster,
    _folder: tempfile::TempDir,
    _server: JoinSet<()>,
}

impl Liar {
    async fn new(answers: Answers) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let (program, machine) = (Path::new("none"), Machine::default());
        let (product, profile) = (Product::Strongroom, "lan");
        let place = Place {
            program,
            folder: folder.path(),
            machine,
            product,
            profile,
            log_entries_kept: 1,
            compares_logs: true,
            mixes_threads: false,
        };
        let mut cluster = Cluster::new(&place, 1).await.unwrap();
        let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
        let node = Arc::get_mut(&mut cluster.nodes[0]).unwrap();
        node.address = format!("http://{}", listener.local_addr().unwrap());
        let mut server = JoinSet::new();
        server.spawn(async move {
            loop {
                let (connection, _) = listener.accept().await.unwrap();
                answer(connection, answers).await;
            }
        });
        Self { cluster, _folder: folder, _server: server }
    }

    fn node(&self) -> &Node {
        &self.cluster.nodes[0]
    }
}

/// One request, after which the connection ends.
async fn answer(connection: TcpStream, answers: Answers) {
    let mut connection = BufReader::new(connection);
    let (mut head, mut length) = (Vec::new(), 0);
    loop {
        let mut line = String::new();
        connection.read_line(&mut line).await.unwrap();
        if let Some(value) = line.to_lowercase().strip_prefix("content-length:") {
            length = value.trim().parse().unwrap();
        }
        if line.trim().is_empty() {
            break;
        }
        head.push(line);
    }
    connection.read_exact(&mut vec![0; length]).await.unwrap();
    let path = head[0].split_whitespace().nth(1).unwrap().trim_start_matches("/v1/").to_owned();
    let (status, body) = answers(&path);
    let body = body.to_string();
    let reply = format!(
        "HTTP/1.1 {status} x\r\ncontent-length: {}\r\nconnection: close\r\n\r\n{body}",
        body.len()
    );
    connection.get_mut().write_all(reply.as_bytes()).await.unwrap();
}

fn good(_: &str) -> (u16, Value) {
    (200, json!({ "data": { "data": { "a": 1 } }, "sealed": false }))
}

fn refusing(path: &str) -> (u16, Value) {
    match path {
        "sys/unseal" => (200, json!({ "sealed": true })),
        path if path.ends_with("after") => (404, json!({ "data": { "data": null } })),
        _ => (503, json!({ "errors": ["Vault is sealed"] })),
    }
}

#[tokio::test]
async fn a_node_that_serves_though_it_may_not_is_found() {
    let (liar, honest) = (Liar::new(good).await, Liar::new(refusing).await);
    let found = serves_nobody(&liar.cluster, liar.node(), "is sealed").await.unwrap_err();
    assert!(found.starts_with("n1 is sealed, and answers {"), "{found}");
    assert_eq!(serves_nobody(&honest.cluster, honest.node(), "is sealed").await, Ok(()));
    let found = stays_out(liar.node()).await.unwrap_err();
    assert_eq!(found, "n1 was removed, and serves after a restart");
    assert_eq!(stays_out(honest.node()).await, Ok(()));
}

#[tokio::test]
async fn a_node_that_takes_what_is_over_is_found() {
    let (liar, honest) = (Liar::new(good).await, Liar::new(refusing).await);
    let found = is_over(&liar.cluster.nodes, "s.1").await.unwrap_err();
    assert_eq!(found, "n1 takes a token whose time was over");
    assert_eq!(is_over(&honest.cluster.nodes, "s.1").await, Ok(()));
    let shares = ["old".to_owned()];
    assert_eq!(opens_not_with(liar.node(), &shares).await, Ok(false));
    assert_eq!(opens_not_with(honest.node(), &shares).await, Ok(true));
}

#[tokio::test]
async fn a_node_that_keeps_what_a_restore_takes_back_is_found() {
    let (liar, honest) = (Liar::new(good).await, Liar::new(refusing).await);
    let found = is_restored(&liar.cluster, "kv/data/after").await.unwrap_err();
    assert_eq!(found, "n1 has what was written after the snapshot");
    assert_eq!(is_restored(&honest.cluster, "kv/data/after").await, Ok(()));
}
