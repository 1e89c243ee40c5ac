//! The machine's sockets are the root namespace's.

use serde_json::json;

use super::{make, write};
use crate::harness::{Server, line};

#[test]
fn only_the_root_namespace_connects_a_database_by_a_socket() {
    let server = Server::new();
    make(&server, "a/");
    for namespace in ["", "a/"] {
        write(&server, namespace, "sys/mounts/d", &json!({"type": "database"})).unwrap();
    }
    for (kind, field, host, socket) in [
        ("postgresql", "connection_url", "host=h", "host=/run"),
        ("postgresql", "connection_url", "postgres://h/d", "postgres://h,%2Frun/d"),
        ("postgresql", "connection_url", "host=h", "host={{username}}"),
        ("mysql", "connection_url", "u@tcp(h)/d", "u@unix/d"),
        ("mongodb", "connection_url", "mongodb://h", "mongodb://h,[%2Frun]:1"),
        ("redis", "host", "h", "/run/s"),
    ] {
        let connect = |namespace, place| {
            let config = json!({
                "plugin_name": format!("{kind}-database-plugin"), field: place, "port": 1,
                "username": "/run", "password": "pw", "verify_connection": false,
            });
            write(&server, namespace, &format!("d/config/{kind}"), &config)
        };
        connect("", socket).unwrap();
        connect("a/", host).unwrap();
        let text = line(connect("a/", socket));
        assert!(text.starts_with("400 ") && text.contains("Unix socket"), "{socket}: {text}");
    }
}

#[test]
fn a_pending_password_cannot_become_the_path_of_a_socket() {
    let server = Server::new();
    make(&server, "a/");
    let write = |path, params| write(&server, "a/", path, &params);
    write("sys/mounts/d", json!({"type": "database"})).unwrap();
    let policy = "length = 8\nrule \"charset\" { charset = \"/\" }";
    write("sys/policies/password/p", json!({"policy": policy})).unwrap();
    let config = |url| {
        json!({
            "plugin_name": "postgresql-database-plugin", "connection_url": url, "username": "u",
            "password": "pw", "password_policy": "p", "verify_connection": false,
        })
    };
    write("d/config/c", config("postgres://u:{{password}}@127.0.0.1:0/d")).unwrap();
    write("d/rotate-root/c", json!({})).unwrap_err();
    server.set_time(3600);
    let text = line(write("d/config/c", config("postgres://u@h,{{password}}/d")));
    assert!(text.contains("Unix socket"), "{text}");
}
