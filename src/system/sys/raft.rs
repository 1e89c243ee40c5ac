//! The `sys/storage/raft` endpoints, which list, add and remove the cluster's nodes.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;
use strongroom_base::clock::Timestamp;
use strongroom_base::secret::Secret;
use strongroom_sdk::framework::{Call, NoParams, Route, Seconds, Unsupported};
use strongroom_sdk::request::{Error, Reply};

use super::Node;

pub(super) fn routes() -> Vec<Route<Node>> {
    vec![
        Route::new("storage/raft/configuration", "List the cluster's nodes.")
            .read(configuration)
            .unsupported(&[DR_OPERATION_TOKEN]),
        Route::new("storage/raft/remove-peer", "Remove a node from the cluster.")
            .external_effects()
            .write(remove_peer)
            .unsupported(&[DR_OPERATION_TOKEN]),
        Route::new("storage/raft/join", "Join this node to a cluster.").local().write(join),
        Route::new("storage/raft/join-token", "Create a token that lets one node join.")
            .sudo()
            .write(join_token),
        Route::new(
            "storage/raft/bootstrap/challenge",
            "Request a join challenge. Nodes use this internally.",
        )
        .unauthenticated()
        .write(challenge),
        Route::new(
            "storage/raft/bootstrap/answer",
            "Answer a join challenge. Nodes use this internally.",
        )
        .unauthenticated()
        .external_effects_after(check_answer)
        .write(answer)
        .unsupported(&[
            Unsupported::field("sdk_version", VAULT_NODE),
            Unsupported::field("upgrade_version", VAULT_NODE),
        ]),
    ]
}

/// A node of the cluster, as `sys/storage/raft/configuration` shows it.
#[derive(Clone, Debug, Serialize)]
pub struct Peer {
    pub node_id: String,
    pub address: String,
    pub leader: bool,
    pub protocol_version: String,
    pub voter: bool,
}

async fn configuration(call: &mut Call<'_, Node>, _: NoParams) -> Result<Reply, Error> {
    let (index, servers) = call.state.raft_configuration()?;
    Reply::of(&json!({ "config": { "index": index, "servers": servers } }))
}

#[derive(Deserialize, JsonSchema)]
struct RemovePeer {
    /// The node's `node_id` or Raft ID.
    #[serde(default)]
    server_id: String,
}

async fn remove_peer(call: &mut Call<'_, Node>, input: RemovePeer) -> Result<Reply, Error> {
    if input.server_id.is_empty() {
        return Err(Error::bad_request("no server id provided"));
    }
    call.state.remove_peer(&input.server_id).await?;
    Ok(Reply::default())
}

/// Where to join, and how to trust who answers there.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct Join {
    /// The API address of any unsealed node in the cluster. Give one of this, `auto_join` and
    /// `token`.
    #[serde(default)]
    pub leader_api_addr: String,
    /// Finds the cluster's nodes through `aws`, `azure`, `gce` or `k8s`, in go-discover's syntax:
    /// `provider=aws tag_key=cluster tag_value=vault`. It may name no file and no endpoint.
    #[serde(default)]
    pub auto_join: Option<Secret<String>>,
    /// The URL scheme of the addresses that `auto_join` finds: `http` or `https`. The default is
    /// `https`.
    #[serde(default)]
    pub auto_join_scheme: Option<String>,
    /// The API port of the addresses that `auto_join` finds. The default is 8200.
    #[serde(default)]
    pub auto_join_port: Option<u16>,
    /// The CA certificate, in PEM, that verifies `leader_api_addr`. The default is the system's
    /// CAs.
    #[serde(default)]
    pub leader_ca_cert: Option<String>,
    /// The client certificate to present to that address, PEM. By default none is presented.
    #[serde(default)]
    pub leader_client_cert: Option<String>,
    /// The private key of `leader_client_cert`, PEM.
    #[serde(default)]
    pub leader_client_key: Option<Secret<String>>,
    /// The name that the TLS certificate of `leader_api_addr` must have. The default is the
    /// address's host.
    #[serde(default)]
    pub leader_tls_servername: Option<String>,
    /// Joins as a permanent non-voter. The default is false.
    #[serde(default)]
    pub non_voter: bool,
    /// A token from `sys/storage/raft/join-token`. It contains the cluster's address, and lets the
    /// node join without key shares.
    #[serde(default)]
    pub token: Option<Secret<String>>,
    /// If the cluster cannot be reached, answer `joined: false` and keep trying in the background.
    /// The default is false.
    #[serde(default)]
    pub retry: bool,
}

async fn join(call: &mut Call<'_, Node>, input: Join) -> Result<Reply, Error> {
    let has_token = input.token.as_ref().is_some_and(|token| !token.expose().is_empty());
    if has_token && !input.leader_api_addr.is_empty() {
        return Err(Error::bad_request(
            "the token contains the address to join: do not set leader_api_addr",
        ));
    }
    let discovers = input.auto_join.as_ref().is_some_and(|query| !query.expose().is_empty());
    if discovers && (has_token || !input.leader_api_addr.is_empty()) {
        return Err(Error::bad_request("set only one of leader_api_addr, auto_join and token"));
    }
    if !has_token && !discovers && input.leader_api_addr.is_empty() {
        return Err(Error::bad_request("leader_api_addr, auto_join or token must be set"));
    }
    let retries = input.retry;
    let joined = match call.state.join(input).await {
        Err(Error::Unavailable(_)) if retries => false,
        outcome => outcome.map(|()| true)?,
    };
    Reply::bare(&json!({ "joined": joined }))
}

/// A token that was drawn, and the name under which it is kept.
pub struct JoinToken {
    pub token: Secret<String>,
    /// A hash of it.
    pub name: String,
}

/// What is kept of a token until it expires.
#[derive(Debug, Deserialize, Serialize)]
pub struct JoinTokenRecord {
    /// In log time.
    pub expires: Timestamp,
    pub non_voter: bool,
    /// Whom it has admitted: nobody else gets in with it, and this one again, as its answer may be lost.
    #[serde(default)]
    pub admitted: Option<AdmittedNode>,
}

/// A node that has come with a token.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct AdmittedNode {
    pub raft_id: u64,
    /// SHA-256 of its public key, in hexadecimal: who has seen the token cannot pose as this node.
    pub key: String,
}

/// Where a token's record is, by its name.
pub fn join_token_path(name: &str) -> String {
    format!("{JOIN_TOKENS}/{name}")
}

#[derive(Deserialize, JsonSchema)]
struct MakeJoinToken {
    /// How long the token is valid, at most 24 hours. Accepts seconds or a duration such as
    /// `1h30m`. The default is 15 minutes.
    ttl: Option<Seconds>,
    /// Makes the node that joins with this token a permanent non-voter. The default is false.
    #[serde(default)]
    non_voter: bool,
}

async fn join_token(call: &mut Call<'_, Node>, input: MakeJoinToken) -> Result<Reply, Error> {
    let ttl = input.ttl.map_or(0, |ttl| ttl.0);
    let ttl = match u64::try_from(ttl) {
        Ok(0) => JOIN_TOKEN_SECONDS,
        Ok(seconds) if seconds <= JOIN_TOKEN_SECONDS_MAX => seconds,
        _ => return Err(Error::bad_request("ttl must be more than 0 and at most 24h")),
    };
    let mut live = 0;
    for name in call.storage.list(JOIN_TOKENS)? {
        let path = join_token_path(&name);
        match call.storage.get::<JoinTokenRecord>(&path)? {
            Some(record) if call.storage.log_time() < record.expires => live += 1,
            _ => call.storage.delete(&path)?,
        }
    }
    if live >= JOIN_TOKENS_MAX {
        return Err(Error::bad_request(
            "too many join tokens are still valid: wait until some expire",
        ));
    }
    let made = call.state.join_token()?;
    let expires = call.now.plus(Duration::from_secs(ttl));
    let in_log_time = call.storage.timeline().log_time(expires);
    let record =
        JoinTokenRecord { expires: in_log_time, non_voter: input.non_voter, admitted: None };
    call.storage.put(&join_token_path(&made.name), &record)?;
    Reply::of(&json!({
        "token": made.token.expose(),
        "ttl": ttl,
        "expire_time": expires.rfc3339(),
        "non_voter": input.non_voter,
    }))
}

/// What a joiner says of itself before it has shown anything.
#[derive(Debug, Deserialize, JsonSchema, Serialize)]
pub struct Joiner {
    /// The joining node's `node_id`.
    #[serde(default)]
    pub server_id: String,
    /// The joining node's Raft ID, as a decimal string because a JSON number could lose digits.
    #[serde(default)]
    pub raft_id: String,
}

/// What only shares can open.
#[derive(Debug, Deserialize, Serialize)]
pub struct Challenge {
    pub cluster_id: String,
    /// Base64, like all bytes here.
    pub challenge: String,
    /// Milliseconds since the Unix epoch: until then it can be answered.
    pub expires: u64,
    /// As stored in clear.
    pub seal_configuration: String,
    /// Of the stored record, what opening the challenge needs.
    pub root_key: String,
}

async fn challenge(call: &mut Call<'_, Node>, input: Joiner) -> Result<Reply, Error> {
    Reply::of(&call.state.challenge(&input)?)
}

/// What the challenge authenticates.
#[derive(Debug, Default, Deserialize, JsonSchema, Serialize)]
#[serde(default)]
pub struct Answer {
    /// The joining node's `node_id`.
    pub server_id: String,
    /// The joining node's Raft ID, as a decimal string because a JSON number could lose digits.
    pub raft_id: String,
    /// The joining node's cluster address.
    pub cluster_addr: String,
    /// The joining node's API address.
    pub api_addr: String,
    /// Whether the node joins as a permanent non-voter. The default is false.
    pub non_voter: bool,
    /// The challenge that is being answered, in base64.
    pub challenge: String,
    /// The challenge's expiry, in milliseconds since the Unix epoch.
    pub expires: u64,
    /// A CSR for the joining node's key, as base64-encoded DER.
    pub request: String,
    /// An HMAC-SHA256 of the other fields under the key in the challenge, in base64.
    pub answer: String,
}

/// What the joiner is given.
#[derive(Debug, Deserialize, Serialize)]
pub struct Admitted {
    /// DER.
    pub certificate: String,
    /// DER.
    pub authorities: Vec<String>,
    /// HMAC-SHA256 over both, under the key in the challenge.
    pub mac: String,
    pub peers: Vec<String>,
}

/// What is kept of a node that was admitted, until it has its place.
#[derive(Debug, Deserialize, Serialize)]
pub struct NodeRecord {
    pub name: String,
    pub non_voter: bool,
    /// The id of the node whose name it has, and whose place it takes.
    pub replaces: Option<u64>,
}

#[derive(Deserialize, Serialize)]
struct AuthorityKey {
    key: String,
}

/// Strangers may ask, and an entry is for whoever has opened the challenge.
async fn check_answer(call: &mut Call<'_, Node>, input: Answer) -> Result<(), Error> {
    call.state.check_answer(&input)
}

async fn answer(call: &mut Call<'_, Node>, input: Answer) -> Result<Reply, Error> {
    let authority = call.storage.get::<AuthorityKey>("cluster/authority")?;
    // After a restore, the active node stores the key within seconds. The joining node retries.
    let authority = authority
        .ok_or_else(|| Error::Unavailable("the cluster CA is not ready yet: try again".into()))?;
    let (admitted, id, record) = call.state.admit(&input, Secret::new(authority.key)).await?;
    call.storage.put(&format!("cluster/node/{id}"), &record)?;
    Reply::of(&admitted)
}

pub(super) const DR_OPERATION_TOKEN: Unsupported =
    Unsupported::field("dr_operation_token", "there is no disaster recovery replication");

const VAULT_NODE: &str = "a Vault node cannot join this cluster";

const JOIN_TOKENS: &str = "cluster/join-token";

/// Long enough to carry it to a new machine.
const JOIN_TOKEN_SECONDS: u64 = 15 * 60;
const JOIN_TOKEN_SECONDS_MAX: u64 = 24 * 60 * 60;

/// Not expired at one time.
const JOIN_TOKENS_MAX: usize = 100;
