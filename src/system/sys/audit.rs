//! The `sys/audit` endpoints, which manage audit devices and the request headers that they log.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use strongroom_core::audit::log::ChainKey;
use strongroom_core::audit::{AuditStore, StoredDevice, normalise, share_file};
use strongroom_sdk::framework::{Call, NoParams, Route};
use strongroom_sdk::request::{Error, Reply};

use super::Node;

pub(super) fn routes() -> Vec<Route<Node>> {
    vec![
        Route::new("audit", "List this cluster's audit devices.").sudo().read(list),
        Route::new("audit/{path...}", "Enable or disable an audit device.")
            .sudo()
            .write(enable)
            .delete(disable),
        Route::new("audit-health", "Read the health of each audit device on the active node.")
            .sudo()
            .always_forwarded()
            .read(health),
        Route::new("audit-hash/{path...}", "Hash a value as an audit device would.").write(hash),
        Route::new(
            "audit-chain/{path...}",
            "Read the key and the current head of an audit device's hash chain, and the head's node.",
        )
        .sudo()
        .read(chain),
        Route::new("config/auditing/request-headers", "List the request headers that are audited.")
            .sudo()
            .read(list_headers),
        Route::new(
            "config/auditing/request-headers/{header}",
            "Configure whether and how a request header is audited.",
        )
        .ignoring_case()
        .sudo()
        .read(read_header)
        .write(write_header)
        .delete(delete_header),
    ]
}

#[derive(Deserialize, JsonSchema)]
struct DevicePath {
    /// The path of the audit device.
    path: String,
}

#[derive(Deserialize, JsonSchema)]
struct Enable {
    /// The path of the audit device.
    path: String,
    /// The type of device: `file`, `socket` or `syslog`.
    #[serde(default)]
    r#type: String,
    /// A human-readable description of the device. It is empty by default.
    #[serde(default)]
    description: String,
    /// The options of the device's type, such as `file_path`.
    #[serde(default)]
    options: BTreeMap<String, String>,
    /// Marks the device as local to this cluster. It is stored for compatibility with Vault. The
    /// default is false.
    #[serde(default)]
    local: bool,
}

async fn list(call: &mut Call<'_, Node>, _: NoParams) -> Result<Reply, Error> {
    let mut data = Map::new();
    for device in AuditStore::new(&mut call.storage).devices()? {
        let shown = json!({
            "description": device.description,
            "local": device.local,
            "options": device.options,
            "path": device.path,
            "type": device.kind,
        });
        data.insert(device.path, shown);
    }
    Ok(Reply::data(data))
}

async fn health(call: &mut Call<'_, Node>, _: NoParams) -> Result<Reply, Error> {
    let broker = call.state.audit();
    let mut devices = Map::new();
    for device in AuditStore::new(&mut call.storage).devices()? {
        let mut shown = json!(broker.health(&device.path));
        if let Some(shown) = shown.as_object_mut() {
            shown.insert("declared".into(), device.declared.into());
        }
        devices.insert(device.path, shown);
    }
    let (all, _) = broker.counts();
    Reply::of(&json!({
        "devices": devices,
        "unrecorded_requests": all.request_failures,
        "unrecorded_responses": all.response_failures,
        "api_creation_allowed": !call.state.process().closed_endpoints().audit_creation,
    }))
}

/// The device is shown a record before it is stored: one that cannot write would stop every
/// request. A second try, after a conflict, shows it another.
async fn enable(call: &mut Call<'_, Node>, input: Enable) -> Result<Reply, Error> {
    if call.state.process().closed_endpoints().audit_creation {
        return Err(Error::bad_request(
            "cannot enable an audit device through the API, because \
             `unsafe_allow_api_audit_creation` is false: declare it in the configuration",
        ));
    }
    let path = normalise(&input.path)?;
    if input.description.len() > DESCRIPTION_BYTES_MAX {
        return Err(Error::BadRequest(format!(
            "`description` must have at most {DESCRIPTION_BYTES_MAX} bytes"
        )));
    }
    let mut store = AuditStore::new(&mut call.storage);
    let others = store.devices()?;
    let nested =
        |other: &StoredDevice| other.path.starts_with(&path) || path.starts_with(&other.path);
    if others.iter().any(nested) {
        return Err(Error::bad_request("path already in use"));
    }
    if others.len() >= DEVICES_MAX {
        return Err(Error::BadRequest(format!(
            "at most {DEVICES_MAX} audit devices can be enabled"
        )));
    }
    let mut device = StoredDevice::new(path, input.r#type.trim().to_owned(), call.rng);
    device.description = input.description;
    device.options = input.options;
    device.local = input.local;
    if let Some(other) = others.iter().find(|other| share_file(other, &device)) {
        return Err(Error::BadRequest(format!(
            "the audit device {} already writes to this file: give each device its own file",
            other.path
        )));
    }
    let unknown = call.state.audit().test(&device).await?;
    store.put(&device)?;
    let reply = Reply::default();
    if unknown.is_empty() {
        return Ok(reply);
    }
    Ok(reply.warn(format!("Endpoint ignored these unrecognized options: [{}]", unknown.join(" "))))
}

/// What is not there is no error.
async fn disable(call: &mut Call<'_, Node>, input: DevicePath) -> Result<Reply, Error> {
    let path = normalise(&input.path)?;
    let mut store = AuditStore::new(&mut call.storage);
    match store.get(&path)? {
        None => {}
        Some(device) if device.declared => {
            return Err(Error::BadRequest(format!(
                "the audit device {path} is declared in the configuration: remove it there"
            )));
        }
        Some(_) => store.delete(&path)?,
    }
    Ok(Reply::default())
}

#[derive(Deserialize, JsonSchema)]
struct Hash {
    /// The path of the audit device.
    path: String,
    /// The value to hash.
    #[serde(default)]
    input: String,
}

async fn hash(call: &mut Call<'_, Node>, input: Hash) -> Result<Reply, Error> {
    if input.input.is_empty() {
        return Err(Error::bad_request("the \"input\" parameter is empty"));
    }
    let device = stored(call, &input.path)?;
    Reply::of(&json!({ "hash": device.hasher()?.hash(&input.input) }))
}

/// The head as this node has written it; `None` before its first record.
async fn chain(call: &mut Call<'_, Node>, input: DevicePath) -> Result<Reply, Error> {
    let device = stored(call, &input.path)?;
    let head = call.state.audit().head(&device.path);
    let node = call.state.audit().node().to_owned();
    Reply::of(&json!({
        "key": ChainKey::of_salt(device.hasher()?.salt()).text(),
        "head": head.as_ref().map(ToString::to_string),
        "node_head": head.map(|head| format!("{node}:{head}")),
        "node": node,
    }))
}

fn stored(call: &mut Call<'_, Node>, path: &str) -> Result<StoredDevice, Error> {
    let path = normalise(path)?;
    let device = AuditStore::new(&mut call.storage).get(&path)?;
    device.ok_or_else(|| Error::BadRequest(format!("unknown audit backend {path:?}")))
}

#[derive(Deserialize, JsonSchema)]
struct HeaderName {
    /// Name of the header.
    header: String,
}

#[derive(Deserialize, JsonSchema)]
struct WriteHeader {
    /// Name of the header.
    header: String,
    /// Hashes the header's values in the audit log. The default is false.
    #[serde(default)]
    hmac: bool,
}

async fn list_headers(call: &mut Call<'_, Node>, _: NoParams) -> Result<Reply, Error> {
    let headers = AuditStore::new(&mut call.storage).headers()?;
    let shown = headers.into_iter().map(|(name, hmac)| (name, json!({ "hmac": hmac })));
    let shown: Map<String, Value> = shown.collect();
    Reply::of(&json!({ "headers": shown }))
}

async fn read_header(call: &mut Call<'_, Node>, input: HeaderName) -> Result<Reply, Error> {
    let name = header_name(&input.header)?;
    let headers = AuditStore::new(&mut call.storage).headers()?;
    match headers.get(&name) {
        Some(hmac) => Reply::of(&json!({ (input.header): { "hmac": hmac } })),
        None => Err(Error::bad_request("Could not find header in config")),
    }
}

async fn write_header(call: &mut Call<'_, Node>, input: WriteHeader) -> Result<Reply, Error> {
    let name = header_name(&input.header)?;
    AuditStore::new(&mut call.storage).set_header(&name, Some(input.hmac))?;
    Ok(Reply::default())
}

async fn delete_header(call: &mut Call<'_, Node>, input: HeaderName) -> Result<Reply, Error> {
    let name = header_name(&input.header)?;
    AuditStore::new(&mut call.storage).set_header(&name, None)?;
    Ok(Reply::default())
}

/// RFC 9110, section 5.1: a token.
fn header_name(name: &str) -> Result<String, Error> {
    let is_token = |byte: u8| byte.is_ascii_alphanumeric() || b"!#$%&'*+-.^_`|~".contains(&byte);
    if name.is_empty() || name.len() > HEADER_BYTES_MAX || !name.bytes().all(is_token) {
        return Err(Error::BadRequest(format!("{name:?} is not a valid header name")));
    }
    Ok(name.to_ascii_lowercase())
}

const DEVICES_MAX: usize = 64;

const DESCRIPTION_BYTES_MAX: usize = 4096;

const HEADER_BYTES_MAX: usize = 256;
