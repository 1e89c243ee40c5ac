//! What is shown of a connection.

use serde_json::json;

use crate::harness::{Server, data};

#[test]
fn another_plugin_does_not_show_the_password_in_a_stored_url() {
    let server = Server::with_mounts(Vec::new());
    server.write("sys/mounts/db", &json!({ "type": "database" })).unwrap();
    let postgres = json!({
        "plugin_name": "postgresql-database-plugin",
        "connection_url": "postgres://admin:CANARY@host/db",
        "verify_connection": false,
    });
    server.write("db/config/c", &postgres).unwrap();
    let mut redis = json!({
        "plugin_name": "redis-database-plugin",
        "host": "host",
        "port": 1,
        "username": "u",
        "password": "p",
        "verify_connection": false,
    });
    let shown = || json!(data(server.read("db/config/c").unwrap())).to_string();
    let refused = server.write("db/config/c", &redis);
    assert!(!shown().contains("CANARY") && refused.is_err(), "{}", shown());
    redis["connection_url"] = "".into();
    server.write("db/config/c", &redis).unwrap();
    assert!(!shown().contains("CANARY"));
}
