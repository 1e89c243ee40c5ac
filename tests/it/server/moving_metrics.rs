//! Metrics move with what they tell of.

use std::path::Path;

use serde_json::{Value, json};

use super::process::{Process, exchange, get, until};

/// A node and where it is reached.
struct Node {
    _process: Process,
    address: String,
}

impl Node {
    fn start(folder: &Path, name: &str, storage: &str) -> Self {
        let folder = folder.join(name);
        std::fs::create_dir(&folder).unwrap();
        let data = folder.join("data");
        let text = format!(
            "storage \"raft\" {{\n path = {data:?}\n node_id = {name:?}\n snapshot_threshold = 20\n \
             trailing_logs = 1\n {storage}\n}}\nlistener \"tcp\" {{\n address = \"127.0.0.1:0\"\n \
             cluster_address = \"127.0.0.1:0\"\n tls_disable = true\n telemetry {{\n \
             unauthenticated_metrics_access = true\n }}\n}}\ntelemetry {{\n usage_gauge_period = 1\n \
             add_lease_metrics_namespace_labels = true\n}}\n"
        );
        let mut process = Process::configured(&folder, &text);
        let address = process.address();
        Self { _process: process, address }
    }

    /// What is answered; null where that is nothing.
    fn send(&self, method: &str, path: &str, token: &str, body: &Value) -> Value {
        let body = body.to_string();
        let request = format!(
            "{method} /v1/{path} HTTP/1.1\r\nHost: h\r\nConnection: close\r\nX-Vault-Token: \
             {token}\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        );
        let answer = exchange(&self.address, request.as_bytes());
        let (_, body) = answer.split_once("\r\n\r\n").unwrap();
        serde_json::from_str(body).unwrap_or(Value::Null)
    }

    /// Waits until each has its type, and is more than 0: a summary's count, a gauge or a counter,
    /// of some labels.
    fn shows(&self, kind: &str, names: &str) {
        for name in names.split_whitespace() {
            let (name, labels) = name.split_once('{').unwrap_or((name, ""));
            let name = format!("vault_{}", name.replace(['.', '-'], "_"));
            let typed = format!("# TYPE {name} {kind}");
            let sample = if kind == "summary" { format!("{name}_count") } else { name.clone() };
            let moved = |line: &str| {
                let Some((series, value)) = line.rsplit_once(' ') else { return false };
                series.split('{').next() == Some(&sample)
                    && series.contains(labels)
                    && value.parse::<f64>().is_ok_and(|value| value > 0.0)
            };
            until(&format!("{kind} {name} {labels}"), || {
                let text = exchange(&self.address, &get("/v1/sys/metrics?format=prometheus"));
                (text.lines().any(|line| line == typed) && text.lines().any(moved)).then_some(())
            });
        }
    }
}

/// With its root token and its key.
fn initialised(folder: &Path) -> (Node, String, Value) {
    let node = Node::start(folder, "a", "");
    let init = json!({ "secret_shares": 1, "secret_threshold": 1 });
    let made = node.send("PUT", "sys/init", "", &init);
    let key = json!({ "key": made["keys"][0] });
    assert_eq!(node.send("PUT", "sys/unseal", "", &key)["sealed"], false);
    (node, made["root_token"].as_str().unwrap().to_owned(), key)
}

#[test]
fn requests_tokens_leases_and_the_barrier_are_told_of_by_the_active_node() {
    let folder = tempfile::tempdir().unwrap();
    let (node, root, _) = initialised(folder.path());
    let write = |path: &str, body: Value| node.send("PUT", path, &root, &body);
    write("sys/auth/userpass", json!({ "type": "userpass" }));
    for user in ["bob", "eve"] {
        write(&format!("auth/userpass/users/{user}"), json!({ "password": "right" }));
    }
    write("sys/mounts/kv", json!({ "type": "kv" }));
    write("kv/a", json!({ "b": "c" }));
    write("kv/below/a", json!({ "b": "c" }));
    node.send("DELETE", "kv/a", &root, &Value::Null);
    let log_in = |user: &str, password: &str| {
        write(&format!("auth/userpass/login/{user}"), json!({ "password": password }))
    };
    let token = log_in("bob", "right")["auth"]["client_token"].clone();
    let leases =
        node.send("LIST", "sys/leases/lookup/auth/userpass/login/bob", &root, &Value::Null);
    let lease = format!("auth/userpass/login/bob/{}", leases["data"]["keys"][0].as_str().unwrap());
    assert_eq!(write("sys/leases/lookup", json!({ "lease_id": lease }))["data"]["id"], lease);
    write("auth/token/revoke", json!({ "token": token }));
    write("sys/leases/revoke-prefix/auth/userpass/login/bob", json!({}));
    write("auth/token/create", json!({ "policies": ["root"], "ttl": "90m" }));
    log_in("bob", "right");
    let schedule = json!({
        "interval": "24h", "storage_type": "local", "local_max_space": 100_000_000,
        "path_prefix": folder.path().join("kept"),
    });
    write("sys/storage/raft/snapshot-auto/config/a", schedule);
    (0..5).for_each(|_| drop(log_in("eve", "wrong")));
    node.shows(
        "summary",
        "barrier.delete barrier.get barrier.list barrier.put core.fetch_acl_and_token \
         core.post_unseal expire.fetch-lease-times expire.register-auth expire.revoke-by-token \
         expire.revoke-prefix raft-storage.entry_size raft-storage.get raft-storage.list \
         raft-storage.transaction raft.fsm.apply raft.fsm.snapshot raft.fsm.store_config \
         raft.leader.dispatchLog token.create token.createAccessor token.lookup token.revoke \
         token.revoke-tree token.store",
    );
    node.shows(
        "counter",
        r#"raft.state.candidate token.create_root token.creation{auth_method="userpass",mount_point="auth/userpass/"
        token.creation{auth_method="token",mount_point="auth/token/",namespace="root",creation_ttl="2h",token_type="service"}"#,
    );
    // The last are counted by a walk.
    node.shows(
        "gauge",
        r#"raft_log_disk_bytes snapshot_last_verified_timestamp_seconds
        snapshot_last_success_timestamp_seconds
        core.locked_users{namespace="root",mount_accessor="auth_userpass_
        expire.leases.by_expiration{namespace="root",expiring="20
        secret.kv.count{namespace="root",mount_point="kv/"}
        token.count.by_auth{namespace="root",auth_method="userpass"}
        token.count.by_policy{namespace="root",policy="root"}
        token.count.by_ttl{namespace="root",creation_ttl="2h"}"#,
    );
    node.send("PUT", "sys/seal", &root, &Value::Null);
    node.shows("summary", "core.pre_seal");
}

#[test]
fn what_nodes_say_to_each_other_is_told_of_at_both_ends() {
    let folder = tempfile::tempdir().unwrap();
    let (first, root, key) = initialised(folder.path());
    let write = || drop(first.send("PUT", "cubbyhole/a", &root, &json!({ "b": "c" })));
    // So many that the second cannot get them from the log.
    (0..60).for_each(|_| write());
    first.shows("summary", "raft.fsm.snapshot");
    let join = format!("retry_join {{\n leader_api_addr = \"http://{}\"\n }}", first.address);
    let second = Node::start(folder.path(), "b", &join);
    until("the second node to be open", || {
        let status = second.send("PUT", "sys/unseal", "", &key);
        (status["sealed"] == false).then_some(())
    });
    second.shows("summary", "raft.fsm.restore raft.rpc.installSnapshot");
    write();
    second.shows(
        "summary",
        "raft.rpc.appendEntries raft.rpc.appendEntries.storeLogs raft.rpc.processHeartbeat",
    );
    first.shows(
        "summary",
        r#"raft.replication.appendEntries.rpc{peer_id="b" raft.replication.heartbeat{peer_id="b""#,
    );
    first.shows("counter", r#"raft.replication.appendEntries.logs{peer_id="b""#);
    let text = exchange(&first.address, &get("/v1/sys/metrics?format=prometheus"));
    assert!(text.contains("# TYPE vault_clock_skew_seconds gauge"), "{text}");
    until("the second node to lead", || {
        first.send("PUT", "sys/step-down", &root, &Value::Null);
        let health = second.send("GET", "sys/health", "", &Value::Null);
        (health["standby"] == false).then_some(())
    });
    first.shows("summary", "raft.rpc.requestVote");
    second.shows("counter", "raft.state.candidate");
    until("a read to have the first node as its witness", || {
        first.send("GET", "cubbyhole/a", &root, &Value::Null);
        let text = exchange(&second.address, &get("/v1/sys/metrics?format=prometheus"));
        let mut lines = text.lines().filter(|line| line.starts_with("vault_request_witnessed"));
        lines.any(|line| !line.ends_with(" 0")).then_some(())
    });
}
