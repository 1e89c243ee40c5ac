//! Creates the mounts, the policy and the token that workloads need, and removes them again.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use hyper::Method;
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::workload::{Need, REWRITTEN_SECRETS, bytes};
use crate::{Call, Connection, Error, Fixture, Stop, Token, Workload};

/// What a [`Setup`] prepares for.
pub struct Plan<'a> {
    /// An unused name. It names the policy, and starts the path of every mount.
    pub name: &'a str,
    /// The workloads that will run.
    pub workloads: &'a [&'static Workload],
    /// The number of secrets that `kv-read` and `kv-mixed` read.
    pub secrets: usize,
    /// How long the clients' token must last.
    pub token_ttl: Duration,
}

/// Creates what workloads need, and remembers how to remove it.
pub struct Setup<C> {
    connections: Vec<C>,
    stop: Stop,
    /// What each request removes, in the order of creation.
    removals: Vec<(String, Call)>,
}

impl<C: Connection> Setup<C> {
    /// Returns a set-up that writes secrets on all these connections at once.
    pub fn new(connections: Vec<C>, stop: Stop) -> Self {
        Self { connections, stop, removals: Vec::new() }
    }

    /// Creates what the plan's workloads need. Call [`Self::clean_up`] even if this fails.
    ///
    /// # Errors
    /// Fails if the server refuses a request, or if the stop flag is set.
    pub async fn prepare(&mut self, plan: &Plan<'_>) -> Result<Fixture, Error> {
        let needs = |need| plan.workloads.iter().any(|workload| workload.need == need);
        let name = plan.name;
        let token = self.create_token(plan).await?;
        let mut fixture = Fixture::new(name, &token, plan.secrets);
        if needs(Need::Secrets) || needs(Need::Versions) {
            let kv = json!({ "type": "kv", "options": { "version": "2" } });
            self.create(format!("sys/mounts/{name}-kv"), &kv).await?;
            self.fill(plan.secrets, |number| fixture.read_path(number), &fixture.secret).await?;
        }
        if needs(Need::Versions) {
            let writes = REWRITTEN_SECRETS * VERSIONS_KEPT;
            self.fill(writes, |number| fixture.rewritten_path(number), &fixture.secret).await?;
        }
        if needs(Need::Names) {
            self.create(format!("sys/mounts/{name}-kv1"), &json!({ "type": "kv" })).await?;
            let path = |number| format!("{name}-kv1/names/{number:05}");
            self.fill(LISTED_KEYS, path, &bytes(&json!({ "a": "b" }))).await?;
        }
        if needs(Need::AppRole) {
            fixture.login = self.create_approle(name).await?;
        }
        if needs(Need::Transit) {
            let transit = json!({ "type": "transit" });
            self.create(format!("sys/mounts/{name}-transit"), &transit).await?;
            for kind in ["aes256-gcm96", "ed25519", "ecdsa-p256"] {
                self.post(format!("{name}-transit/keys/{kind}"), &json!({ "type": kind })).await?;
            }
        }
        if needs(Need::Pki) {
            self.create_pki(name).await?;
        }
        Ok(fixture)
    }

    /// Removes everything that was created, and returns what could not be removed and why.
    pub async fn clean_up(mut self) -> Vec<(String, Error)> {
        let mut leftovers = Vec::new();
        let Some(connection) = self.connections.first_mut() else { return leftovers };
        for (what, call) in self.removals.into_iter().rev() {
            if let Err(error) = send_idempotent(connection, &call, &Stop::default()).await {
                leftovers.push((what, error));
            }
        }
        leftovers
    }

    /// Returns a token that can reach only the temporary mounts, as an application's would.
    async fn create_token(&mut self, plan: &Plan<'_>) -> Result<String, Error> {
        let name = plan.name;
        let policy = format!(
            "path \"{name}-*\" {{ capabilities = [\"create\", \"read\", \"update\", \"list\"] }}\n\
             path \"auth/token/create\" {{ capabilities = [\"update\"] }}\n\
             path \"auth/token/lookup-self\" {{ capabilities = [\"read\"] }}\n"
        );
        self.create(format!("sys/policies/acl/{name}"), &json!({ "policy": policy })).await?;
        let ttl = format!("{}s", plan.token_ttl.as_secs());
        let wanted = json!({ "policies": [name], "ttl": ttl, "display_name": name });
        let created = self.post("auth/token/create".into(), &wanted).await?;
        let accessor = text(&created, "/auth/accessor")?;
        // This also revokes its children, which `token-create` makes.
        let body = bytes(&json!({ "accessor": accessor }));
        let revoke = call(Method::POST, "auth/token/revoke-accessor".into(), body);
        self.removals.push((format!("the token with the accessor {accessor}"), revoke));
        text(&created, "/auth/client_token").map(str::to_owned)
    }

    /// Returns the body of a login. Disabling the auth method revokes the tokens of all logins.
    async fn create_approle(&mut self, name: &str) -> Result<Bytes, Error> {
        self.create(format!("sys/auth/{name}"), &json!({ "type": "approle" })).await?;
        let role = format!("auth/{name}/role/load");
        self.post(role.clone(), &json!({ "token_policies": [name], "token_ttl": "1h" })).await?;
        let id = self.send(call(Method::GET, format!("{role}/role-id"), Bytes::new())).await?;
        let secret = self.post(format!("{role}/secret-id"), &json!({})).await?;
        let login = bytes(&json!({
            "role_id": text(&id, "/data/role_id")?,
            "secret_id": text(&secret, "/data/secret_id")?,
        }));
        // The first login creates an entity, which would outlive the auth method.
        let first = call(Method::POST, format!("auth/{name}/login"), login.clone());
        let first = self.send(Call { token: Token::Absent, ..first }).await?;
        self.delete_later(format!("identity/entity/id/{}", text(&first, "/auth/entity_id")?));
        Ok(login)
    }

    async fn create_pki(&mut self, name: &str) -> Result<(), Error> {
        let mount = json!({ "type": "pki", "config": { "max_lease_ttl": "720h" } });
        self.create(format!("sys/mounts/{name}-pki"), &mount).await?;
        let root = json!({ "common_name": name, "key_type": "ec", "key_bits": 256, "ttl": "700h" });
        self.post(format!("{name}-pki/root/generate/internal"), &root).await?;
        let role =
            json!({ "allow_any_name": true, "key_type": "ec", "key_bits": 256, "ttl": "1h" });
        self.post(format!("{name}-pki/roles/load"), &role).await.map(drop)
    }

    /// Creates something that a `DELETE` of the same path removes.
    async fn create(&mut self, path: String, body: &Value) -> Result<(), Error> {
        let created = self.post(path.clone(), body).await;
        // A request that got no response, or a server error, may have taken effect.
        if !matches!(&created, Err(Error { status: Some(400..500), .. })) {
            self.delete_later(path);
        }
        created.map(drop)
    }

    fn delete_later(&mut self, path: String) {
        self.removals.push((path.clone(), call(Method::DELETE, path, Bytes::new())));
    }

    async fn post(&mut self, path: String, body: &Value) -> Result<Value, Error> {
        self.send(call(Method::POST, path, bytes(body))).await
    }

    async fn send(&mut self, call: Call) -> Result<Value, Error> {
        let connection = self.connections.first_mut().filter(|_| !self.stop.is_set());
        let body = connection.ok_or_else(stopped)?.send(call).await?;
        Ok(serde_json::from_slice(&body).unwrap_or_default())
    }

    async fn fill(
        &mut self,
        count: usize,
        path: impl Fn(usize) -> String,
        body: &Bytes,
    ) -> Result<(), Error> {
        let (writers, stop, path) = (self.connections.len(), &self.stop, &path);
        let writes =
            self.connections.iter_mut().enumerate().map(|(first, connection)| async move {
                for number in (first..count).step_by(writers) {
                    let write = call(Method::POST, path(number), body.clone());
                    send_idempotent(connection, &write, stop).await?;
                }
                Ok::<(), Error>(())
            });
        join_all(writes).await.into_iter().collect()
    }
}

/// Sends a request again while the cluster has no leader or limits the rate, and while Vault
/// upgrades a new KV mount to version 2.
async fn send_idempotent(
    connection: &mut impl Connection,
    call: &Call,
    stop: &Stop,
) -> Result<(), Error> {
    let mut pauses = RETRY_PAUSES_MILLISECONDS.into_iter();
    while !stop.is_set() {
        let Err(error) = connection.send(call.clone()).await else { return Ok(()) };
        let may_pass = matches!(error.status, None | Some(412 | 429 | 500..))
            || error.message.contains("Upgrading from non-versioned");
        match pauses.next().filter(|_| may_pass) {
            Some(pause) => sleep(Duration::from_millis(pause)).await,
            None => return Err(error),
        }
    }
    Err(stopped())
}

fn call(method: Method, path: String, body: Bytes) -> Call {
    Call { method, path, token: Token::Operator, body }
}

fn text<'a>(response: &'a Value, pointer: &str) -> Result<&'a str, Error> {
    let found = response.pointer(pointer).and_then(Value::as_str);
    found.ok_or_else(|| Error::other(format!("the server's response has no {pointer}")))
}

fn stopped() -> Error {
    Error::other("the benchmark was interrupted")
}

/// The default of KV's `max_versions`.
const VERSIONS_KEPT: usize = 10;

const LISTED_KEYS: usize = 1000;

/// Together they outlast an election in Vault.
const RETRY_PAUSES_MILLISECONDS: [u64; 7] = [100, 400, 1000, 2000, 4000, 6000, 8000];
