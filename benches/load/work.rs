//! What clients ask for, and what has to be there first.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use hyper::Method;
use serde_json::{Value, json};

use crate::growth;
use crate::nodes::{Cluster, bytes};
use crate::options::Options;
use crate::servers::Postgres;

pub(crate) struct Work {
    pub(crate) name: &'static str,
    pub(crate) need: Need,
    /// Of a client's number and how often it has asked.
    pub(crate) ask: fn(&Prepared, usize, usize) -> (Method, String, Bytes),
}

#[derive(Clone, Copy, Eq, PartialEq)]
pub(crate) enum Need {
    Secrets,
    /// Secrets that have as many as are kept.
    Versions,
    Names,
    Tokens,
    Roles,
    Keys,
    Authority,
    Entity,
    /// Each request is of another one.
    Entities,
    /// Of one who is in many groups, each with a policy.
    Member,
    Lease,
    Database,
}

/// Secrets are of 1 KiB, and so is what is encrypted or signed.
pub(crate) const WORKS: &[Work] = &[
    Work { name: "kv-write", need: Need::Secrets, ask: write },
    Work { name: "kv-create", need: Need::Secrets, ask: create },
    Work { name: "kv-rewrite", need: Need::Versions, ask: rewrite },
    Work { name: "kv-read", need: Need::Secrets, ask: read },
    Work { name: "kv-read-any", need: Need::Secrets, ask: read_any },
    Work { name: "kv-read-entities", need: Need::Entities, ask: read },
    Work { name: "kv-read-member", need: Need::Member, ask: read },
    // What `vault kv` asks before each of its requests.
    Work {
        name: "preflight-member",
        need: Need::Member,
        ask: |_, _, _| {
            (Method::GET, format!("sys/internal/ui/mounts/{}", secret(0).0), Bytes::new())
        },
    },
    Work {
        name: "kv-mixed",
        need: Need::Secrets,
        ask: |prepared, client, number| match number % 10 {
            9 => write(prepared, client, number),
            _ => read(prepared, client, number),
        },
    },
    // All that is under way then has read the token as it was before.
    Work {
        name: "kv-write-renew",
        need: Need::Secrets,
        ask: |prepared, client, number| match (client, number % 20) {
            (0, 19) => post("auth/token/renew-self", &Bytes::from_static(b"{}")),
            _ => write(prepared, client, number),
        },
    },
    Work {
        name: "kv-list",
        need: Need::Names,
        ask: |_, _, _| (Method::GET, "plain/names?list=true".into(), Bytes::new()),
    },
    // One client in eight lists, while the others make and delete names in that folder.
    Work {
        name: "kv-list-write",
        need: Need::Names,
        ask: |prepared, client, number| match (client % 8, number % 2) {
            (0, _) => (Method::GET, "plain/names?list=true".into(), Bytes::new()),
            (_, 0) => post(&format!("plain/names/of-{client}"), &prepared.secret),
            _ => (Method::DELETE, format!("plain/names/of-{client}"), Bytes::new()),
        },
    },
    // The command line asks this before each `kv get` and `kv put`.
    Work {
        name: "kv-preflight",
        need: Need::Secrets,
        ask: |_, _, _| (Method::GET, "sys/internal/ui/mounts/secret/read/0".into(), Bytes::new()),
    },
    Work {
        name: "token-create",
        need: Need::Tokens,
        ask: |prepared, _, _| post("auth/token/create", &prepared.child),
    },
    Work {
        name: "token-lookup",
        need: Need::Tokens,
        ask: |_, _, _| (Method::GET, "auth/token/lookup-self".into(), Bytes::new()),
    },
    Work {
        name: "approle-login",
        need: Need::Roles,
        ask: |prepared, _, _| post("auth/approle/login", &prepared.login),
    },
    Work {
        name: "entity-read",
        need: Need::Entity,
        ask: |_, _, _| (Method::GET, "identity/entity/name/load".into(), Bytes::new()),
    },
    Work {
        name: "lease-lookup",
        need: Need::Lease,
        ask: |prepared, _, _| post("sys/leases/lookup", &prepared.lease),
    },
    Work {
        name: "encrypt",
        need: Need::Keys,
        ask: |prepared, _, _| post("transit/encrypt/aes", &prepared.plaintext),
    },
    Work {
        name: "encrypt-100",
        need: Need::Keys,
        ask: |prepared, _, _| post("transit/encrypt/aes", &prepared.plaintexts),
    },
    Work {
        name: "sign-ed25519",
        need: Need::Keys,
        ask: |prepared, _, _| post("transit/sign/ed25519", &prepared.input),
    },
    Work {
        name: "sign-p256",
        need: Need::Keys,
        ask: |prepared, _, _| post("transit/sign/p256", &prepared.input),
    },
    Work {
        name: "pki-issue",
        need: Need::Authority,
        ask: |prepared, _, _| post("pki/issue/load", &prepared.certificate),
    },
    Work {
        name: "database-creds",
        need: Need::Database,
        ask: |_, _, _| (Method::GET, "database/creds/load".into(), Bytes::new()),
    },
];

fn post(path: &str, body: &Bytes) -> (Method, String, Bytes) {
    (Method::POST, path.to_owned(), body.clone())
}

/// Each client has its own hundred secrets, so that the state stays small and none conflict. The quicker server gets further:
/// its secrets have more versions, and lose their oldest sooner. [`create`] and [`rewrite`] ask the same of all at any speed.
fn write(prepared: &Prepared, client: usize, number: usize) -> (Method, String, Bytes) {
    post(&format!("secret/data/load/{client}/{}", number % 100), &prepared.secret)
}

/// A new secret each time, a thousand to a folder.
fn create(prepared: &Prepared, _: usize, _: usize) -> (Method, String, Bytes) {
    let turn = prepared.turn.fetch_add(1, Ordering::Relaxed);
    post(&format!("secret/data/new/{}/{turn}", turn / 1000), &prepared.secret)
}

/// Each time a secret gets a version and loses its oldest.
fn rewrite(prepared: &Prepared, _: usize, _: usize) -> (Method, String, Bytes) {
    post(&rewritten(prepared.turn.fetch_add(1, Ordering::Relaxed)), &prepared.secret)
}

fn rewritten(turn: usize) -> String {
    format!("secret/data/rewritten/{}", turn % REWRITTEN)
}

fn read(_: &Prepared, client: usize, number: usize) -> (Method, String, Bytes) {
    let path = format!("secret/data/read/{}", (client + number) % SECRETS);
    (Method::GET, path, Bytes::new())
}

/// Of all that `growth=secrets` has made, each in turn and far from the last: among many, none is in a cache.
fn read_any(prepared: &Prepared, client: usize, number: usize) -> (Method, String, Bytes) {
    const PRIME: usize = 611_953;
    let turn = prepared.turn.fetch_add(1, Ordering::Relaxed);
    match (turn * PRIME).checked_rem(prepared.filled) {
        Some(any) => (Method::GET, growth::secret_path(any), Bytes::new()),
        None => read(prepared, client, number),
    }
}

/// What clients send, made once.
#[derive(Clone, Default)]
pub(crate) struct Prepared {
    /// Of a policy of its own, as applications have.
    pub(crate) token: Arc<str>,
    /// A token of each.
    entities: Arc<[String]>,
    /// A token.
    member: Arc<str>,
    /// Secrets that [`growth`] has made.
    pub(crate) filled: usize,
    /// How many secrets or entities have had their turn, by all clients in all rounds.
    turn: Arc<AtomicUsize>,
    secret: Bytes,
    child: Bytes,
    login: Bytes,
    plaintext: Bytes,
    plaintexts: Bytes,
    input: Bytes,
    certificate: Bytes,
    lease: Bytes,
}

impl Prepared {
    pub(crate) async fn new(
        cluster: &Cluster,
        options: &Options,
        database: Option<&Postgres>,
    ) -> Self {
        if options.audit {
            let file = cluster.nodes[0].folder.join("audit.log");
            let device = json!({ "type": "file", "options": { "file_path": file } });
            cluster.write("sys/audit/file", &device).await;
        }
        let policy =
            r#"path "*" { capabilities = ["create", "read", "update", "delete", "list"] }"#;
        cluster.write("sys/policies/acl/load", &json!({ "policy": policy })).await;
        let wanted = json!({ "policies": ["load"], "ttl": "24h" });
        let made = cluster.write("auth/token/create", &wanted).await;
        let mut prepared = Self {
            token: made["auth"]["client_token"].as_str().unwrap().into(),
            secret: bytes(&json!({ "data": { "password": "p".repeat(1024) } })),
            child: bytes(&json!({ "policies": ["load"], "ttl": "1h" })),
            ..Self::default()
        };
        let kv = json!({ "type": "kv", "options": { "version": "2" } });
        cluster.write("sys/mounts/secret", &kv).await;
        let one: fn(usize) -> (String, Value) = secret;
        // Where it was made just now the mount may still have to become one of version 2.
        cluster.write(&one(0).0, &one(0).1).await;
        cluster.fill(0, SECRETS, one).await;
        if options.needs(Need::Versions) {
            cluster.fill(0, REWRITTEN * VERSIONS, |turn| (rewritten(turn), secret(0).1)).await;
        }
        if options.needs(Need::Names) {
            cluster.write("sys/mounts/plain", &json!({ "type": "kv" })).await;
            let one = |number| (format!("plain/names/{number:05}"), json!({ "a": "b" }));
            cluster.fill(0, NAMES, one).await;
        }
        if options.needs(Need::Roles) {
            prepared.login = role(cluster).await;
        }
        if options.needs(Need::Keys) {
            prepared.keys(cluster).await;
        }
        if options.needs(Need::Entity) {
            entity(cluster).await;
        }
        if options.needs(Need::Member) {
            prepared.member = member(cluster).await.into();
        }
        if options.needs(Need::Entities) {
            prepared.entities = entities(cluster).await.into();
        }
        if options.needs(Need::Authority) || options.needs(Need::Lease) {
            prepared.certificate = authority(cluster).await;
        }
        if options.needs(Need::Lease) {
            prepared.lease = leased_certificate(cluster).await;
        }
        if let Some(database) = database {
            connect(cluster, database).await;
        }
        prepared
    }

    pub(crate) fn token_for(&self, need: Need) -> &str {
        match need {
            Need::Entities => &self.entities[self.turn.fetch_add(1, Ordering::Relaxed) % ENTITIES],
            Need::Member => &self.member,
            _ => &self.token,
        }
    }

    async fn keys(&mut self, cluster: &Cluster) {
        cluster.write("sys/mounts/transit", &json!({ "type": "transit" })).await;
        for (name, kind) in
            [("aes", "aes256-gcm96"), ("ed25519", "ed25519"), ("p256", "ecdsa-p256")]
        {
            cluster.write(&format!("transit/keys/{name}"), &json!({ "type": kind })).await;
        }
        // Base64 of 1,024 zeroes.
        let text = "A".repeat(1366) + "==";
        let items = vec![json!({ "plaintext": text }); 100];
        self.plaintext = bytes(&json!({ "plaintext": text }));
        self.plaintexts = bytes(&json!({ "batch_input": items }));
        self.input = bytes(&json!({ "input": text }));
    }
}

async fn role(cluster: &Cluster) -> Bytes {
    cluster.write("sys/auth/approle", &json!({ "type": "approle" })).await;
    let role = json!({ "token_policies": ["load"], "token_ttl": "1h" });
    cluster.write("auth/approle/role/load", &role).await;
    let (_, id) = cluster.nodes[0]
        .call(Method::GET, "auth/approle/role/load/role-id", &cluster.token, None)
        .await;
    let secret = cluster.write("auth/approle/role/load/secret-id", &json!({})).await;
    bytes(&json!({ "role_id": id["data"]["role_id"], "secret_id": secret["data"]["secret_id"] }))
}

async fn authority(cluster: &Cluster) -> Bytes {
    cluster.write("sys/mounts/pki", &json!({ "type": "pki" })).await;
    let root = json!({ "common_name": "load", "key_type": "ec", "key_bits": 256, "ttl": "700h" });
    cluster.write("pki/root/generate/internal", &root).await;
    let role = json!({ "allow_any_name": true, "key_type": "ec", "key_bits": 256, "ttl": "1h" });
    cluster.write("pki/roles/load", &role).await;
    bytes(&json!({ "common_name": "app.example.com" }))
}

async fn leased_certificate(cluster: &Cluster) -> Bytes {
    let role =
        json!({ "allow_any_name": true, "key_type": "ec", "ttl": "24h", "generate_lease": true });
    cluster.write("pki/roles/leased", &role).await;
    let issued = cluster.write("pki/issue/leased", &json!({ "common_name": "leased" })).await;
    bytes(&json!({ "lease_id": issued["lease_id"] }))
}

/// With an alias.
async fn entity(cluster: &Cluster) {
    cluster.write("sys/auth/userpass", &json!({ "type": "userpass" })).await;
    let (_, mount) =
        cluster.nodes[0].call(Method::GET, "sys/auth/userpass", &cluster.token, None).await;
    let entity = cluster.write("identity/entity", &json!({ "name": "load" })).await;
    let (id, accessor) = (&entity["data"]["id"], &mount["data"]["accessor"]);
    let alias = json!({ "name": "load", "canonical_id": id, "mount_accessor": accessor });
    cluster.write("identity/entity-alias", &alias).await;
}

/// Their tokens, with `default` and a policy of a rule for each secret that is read.
async fn entities(cluster: &Cluster) -> Vec<String> {
    let policy: String = (0..SECRETS).map(reading_rule).collect();
    cluster.write("sys/policies/acl/entities", &json!({ "policy": policy })).await;
    cluster.write("auth/token/roles/entities", &json!({ "allowed_entity_aliases": "*" })).await;
    let mut tokens = Vec::new();
    for number in 0..ENTITIES {
        let wanted = json!({ "entity_alias": format!("app-{number}"), "policies": ["entities"] });
        let made = cluster.write("auth/token/create/entities", &wanted).await;
        tokens.push(made["auth"]["client_token"].as_str().unwrap().to_owned());
    }
    tokens
}

/// The token of one who may read the secrets by groups: each has a policy of ten rules.
async fn member(cluster: &Cluster) -> String {
    cluster.write("auth/token/roles/member", &json!({ "allowed_entity_aliases": "*" })).await;
    let wanted = json!({ "entity_alias": "member", "policies": ["default"] });
    let made = cluster.write("auth/token/create/member", &wanted).await;
    for number in 0..GROUPS {
        let name = format!("team-{number}");
        let policy: String = (number * 10..).take(10).map(reading_rule).collect();
        cluster.write(&format!("sys/policies/acl/{name}"), &json!({ "policy": policy })).await;
        let group = json!({ "policies": [name], "member_entity_ids": [made["auth"]["entity_id"]] });
        cluster.write("identity/group", &group).await;
    }
    made["auth"]["client_token"].as_str().unwrap().to_owned()
}

fn reading_rule(number: usize) -> String {
    format!("path \"{}\" {{ capabilities = [\"read\"] }}\n", secret(number).0)
}

async fn connect(cluster: &Cluster, database: &Postgres) {
    cluster.write("sys/mounts/database", &json!({ "type": "database" })).await;
    // In words, as OpenBao takes no URL with a folder.
    let words = "user={{username}} password={{password}} dbname=postgres";
    let connection = json!({
        "plugin_name": "postgresql-database-plugin",
        "connection_url": format!("host={} {words}", database.host()),
        "username": "root",
        "password": "first",
        "allowed_roles": "load",
    });
    cluster.write("database/config/load", &connection).await;
    let role = json!({
        "db_name": "load",
        "creation_statements": [
            "CREATE ROLE \"{{name}}\" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'"
        ],
        "default_ttl": "1h",
    });
    cluster.write("database/roles/load", &role).await;
}

fn secret(number: usize) -> (String, Value) {
    (format!("secret/data/read/{number}"), json!({ "data": { "password": "p".repeat(1024) } }))
}

/// Those that are read.
const SECRETS: usize = 100;

/// Far more than there are clients, so that two seldom meet.
const REWRITTEN: usize = 1024;

/// KV's `max_versions`, where there is no setting.
const VERSIONS: usize = 10;

/// Those that read.
const ENTITIES: usize = 5000;

/// Of a member.
const GROUPS: usize = 50;

/// Those that are listed.
const NAMES: usize = 10_000;
