//! The `sys/internal/specs/openapi` endpoint. It generates an OpenAPI 3.0 document for the mounts
//! that the caller can see, from the tables that route requests.

mod document;
mod schema;

use std::collections::BTreeMap;

use bytes::Bytes;
use document::Document;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strongroom_base::crypto::sha256;
use strongroom_base::text::hex;
use strongroom_sdk::framework::Registry;
use strongroom_sdk::framework::{Call, Route, RouteFacts};
use strongroom_sdk::memo::MemoCache;
use strongroom_sdk::mount::{MountEntry, Table};
use strongroom_sdk::request::{Body, Error, RawBody, Reply, json};

use super::Node;
use super::capabilities::caller_acl;
use super::mounts::entries;

pub(super) fn routes() -> Vec<Route<Node>> {
    vec![
        Route::new("internal/specs/openapi", "Generate an OpenAPI document for this API.")
            .optional_token()
            .read_is_action()
            .read(openapi)
            .write(openapi),
    ]
}

#[derive(Deserialize, JsonSchema)]
struct OpenApi {
    /// Replaces each mount's path with a parameter such as `{kv_mount_path}`, for client
    /// generators. The default is false.
    #[serde(default)]
    generic_mount_paths: bool,
    /// Limits the document to the mount at this path, such as `pki` or `auth/userpass`. By default,
    /// it has every mount.
    mount: Option<String>,
    /// Accepted for compatibility with Vault. It has no effect.
    #[serde(default)]
    #[expect(dead_code, reason = "known, so that it causes no warning")]
    context: String,
}

/// Whoever has no token sees no path: what is mounted is nobody's business.
async fn openapi(call: &mut Call<'_, Node>, input: OpenApi) -> Result<Reply, Error> {
    let version = call.state.seal_status().await.map(|status| status.version);
    let mut mounts = None;
    if call.caller.is_some() {
        let acl = caller_acl(call)?;
        let mut visible = entries(call, Table::Auth)?;
        visible.extend(entries(call, Table::Secret)?);
        visible.retain(|entry| {
            let path = entry.api_path();
            let is_asked = |mount: &String| mount.trim_matches('/') == path.trim_matches('/');
            input.mount.as_ref().is_none_or(is_asked) && acl.preflight(&path)
        });
        mounts = Some(visible);
    }
    let contents = Contents {
        version: version.unwrap_or_default(),
        generic: input.generic_mount_paths,
        mounts,
    };
    let cache: &DocumentCache = call.storage.memo_caches().of();
    let key = contents.digest()?;
    let bytes = if let Some(known) = cache.get(&key, |known| Some(known.clone())) {
        known
    } else {
        let written = contents.write(call.state.registry())?;
        cache.insert(key, written.clone(), written.len());
        written
    };
    let body = Body::Raw(RawBody { content_type: "application/json".into(), bytes });
    Ok(Reply { body, ..Reply::default() })
}

/// Everything that a document depends on, apart from the binary.
#[derive(Serialize)]
struct Contents {
    version: String,
    generic: bool,
    /// The mounts to describe, or `None` for a caller without a token.
    mounts: Option<Vec<MountEntry>>,
}

impl Contents {
    fn digest(&self) -> Result<String, Error> {
        Ok(hex(&sha256(&[&serde_json::to_vec(self).map_err(Error::internal)?])))
    }

    /// Returns the document as a line of JSON.
    fn write(self, registry: &Registry) -> Result<Bytes, Error> {
        let mut document = Document::new(self.version, self.generic);
        let mut tables = BTreeMap::new();
        for entry in self.mounts.iter().flatten() {
            let key = (entry.table, &entry.kind, entry.options.get("version"));
            let facts = match tables.get(&key) {
                Some(facts) => facts,
                None => tables.entry(key).or_insert(routes_of(registry, entry)?),
            };
            document.add(entry, facts);
        }
        let mut text = json::of_value(&document.finish(self.mounts.is_some().then_some(registry)));
        text.push(b'\n');
        text.shrink_to_fit();
        Ok(text.into())
    }
}

/// Recent documents, by the digest of their [`Contents`].
type DocumentCache = MemoCache<Bytes, { 8 << 20 }>;

/// The routes of a mount, also where it is not open.
pub(super) fn routes_of(registry: &Registry, entry: &MountEntry) -> Result<Vec<RouteFacts>, Error> {
    if entry.administers() {
        return Ok(super::engine()
            .map_err(Error::internal)?
            .routes()
            .map(RouteFacts::of)
            .collect());
    }
    let opened = registry.open(entry).map_err(Error::internal)?;
    Ok(opened.map(|mount| mount.routes()).unwrap_or_default())
}
