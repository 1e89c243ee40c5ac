//! The `metadata/` and `detailed-metadata/` endpoints, which manage a secret's settings and list
//! secrets.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use strongroom_sdk::framework::{Call, Seconds};
use strongroom_sdk::request::{Error, Keys, Operation, Reply};

use super::super::{Change, Part, audit_access};
use super::config::{Config, versions_max};
use super::secret::Secret;
use super::{METADATA, custom_metadata, readable, recycled, was_upgraded, writable};

/// Of what is read or deleted: the secret that is there, or those that were.
#[derive(Deserialize, JsonSchema)]
pub(super) struct MaybeRecycled {
    /// The path of the secret, relative to the mount.
    path: String,
    /// Addresses the deleted secrets at this path that can still be restored, instead of the live
    /// one. The default is false.
    #[serde(default)]
    recycled: bool,
}

pub(super) async fn read(call: &mut Call<'_>, input: MaybeRecycled) -> Result<Reply, Error> {
    let path = readable(call, input.path)?;
    if input.recycled {
        return recycled::read(call, &path);
    }
    let secret = Secret::load(&mut call.storage, &path)?.ok_or(Error::NotFound)?;
    Reply::written(&secret.metadata(&mut call.storage)?)
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct WriteMetadata {
    /// The path of the secret, relative to the mount.
    path: String,
    /// How many versions of this secret are kept. The default is 0, which uses the mount's setting.
    max_versions: Option<i64>,
    /// Requires the `cas` option on every write to this secret. The default is false.
    cas_required: Option<bool>,
    /// How long after its creation a version is deleted automatically. If the mount sets this too,
    /// the shorter time applies. Accepts seconds or a duration such as `1h30m`. The default is 0,
    /// which means the mount's setting.
    delete_version_after: Option<Seconds>,
    /// A map of strings that describes the secret. It is empty by default.
    custom_metadata: Option<Value>,
    /// Applies only to listing. On a write, only the default, false, is accepted.
    #[serde(default)]
    exclude_deleted: bool,
}

pub(super) async fn write(call: &mut Call<'_>, input: WriteMetadata) -> Result<Reply, Error> {
    let path = input.checked_path(call)?;
    if !says_anything(call) {
        return Ok(Reply::default());
    }
    let mut secret = match Secret::load_to_change(&mut call.storage, call.rng, &path)? {
        Some(secret) => secret,
        None => Secret::new(call.rng, call.now),
    };
    if call.request.params.contains_key("custom_metadata") {
        secret.custom_metadata.clear();
    }
    call.storage.emit(Change::WriteMetadata.event(call.mount, &path));
    input.apply(call, secret, &path)
}

/// JSON merge patch: null puts back what is there without setting.
pub(super) async fn patch(call: &mut Call<'_>, input: WriteMetadata) -> Result<Reply, Error> {
    let path = input.checked_path(call)?;
    let mut secret =
        Secret::load_to_change(&mut call.storage, call.rng, &path)?.ok_or(Error::NotFound)?;
    if !says_anything(call) {
        return Ok(Reply::default());
    }
    let is_null = |field: &str| call.request.params.get(field).is_some_and(Value::is_null);
    if is_null("max_versions") {
        secret.set_max_versions(0);
    }
    if is_null("cas_required") {
        secret.cas_required = false;
    }
    if is_null("delete_version_after") {
        secret.delete_version_after = 0;
    }
    if is_null("custom_metadata") {
        secret.custom_metadata.clear();
    }
    call.storage.emit(Change::PatchMetadata.event(call.mount, &path));
    input.apply(call, secret, &path)
}

pub(super) async fn delete(call: &mut Call<'_>, input: MaybeRecycled) -> Result<Reply, Error> {
    super::not_root(call, &input.path)?;
    let path = input.path;
    if path.is_empty() || path.ends_with('/') {
        return Ok(Reply::default());
    }
    if input.recycled {
        recycled::purge(call, &path)?;
        return Ok(Reply::default());
    }
    let window = Config::load(&mut call.storage)?.recycle_window;
    match Secret::load_to_change(&mut call.storage, call.rng, &path)? {
        Some(secret) if window > 0 => {
            recycled::put(call, secret, &path, Duration::from_secs(window))?;
        }
        Some(secret) => secret.purge(&mut call.storage, &path)?,
        None => return Ok(Reply::default()),
    }
    call.storage.emit(Change::Remove.event(call.mount, &path));
    Ok(Reply::default())
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct ListMetadata {
    /// The directory to list, relative to the mount.
    path: String,
    /// Lists only the names that sort after this one. By default, the list starts at the beginning.
    #[serde(default)]
    after: String,
    /// The maximum number of names to return. The default is 0, which means no limit.
    #[serde(default)]
    limit: i64,
    /// Lists the deleted secrets that can still be restored, instead of the live ones. The default
    /// is false.
    #[serde(default)]
    recycled: bool,
    /// Leaves out the secrets whose current version is deleted. The default is false.
    #[serde(default)]
    exclude_deleted: bool,
}

pub(super) async fn list(call: &mut Call<'_>, input: ListMetadata) -> Result<Reply, Error> {
    Ok(input.keys(call)?.into())
}

pub(super) async fn list_detailed(
    call: &mut Call<'_>,
    input: ListMetadata,
) -> Result<Reply, Error> {
    let names = input.keys(call)?;
    if names.len() > DETAILED_MAX {
        return Err(Error::BadRequest(format!(
            "more than {DETAILED_MAX} keys: ask for fewer with `limit` and `after`"
        )));
    }
    if names.is_empty() {
        return Ok(Reply::default());
    }
    let directory = input.path.trim_end_matches('/');
    let slash = if directory.is_empty() { "" } else { "/" };
    let mut told = Map::new();
    for name in names.iter() {
        let mut info = json!({});
        let path = format!("{directory}{slash}{name}");
        if !name.ends_with('/')
            && !input.recycled
            && let Some(secret) = Secret::load(&mut call.storage, &path)?
        {
            audit_access(&mut call.storage, call.mount, (Operation::Read, Part::Metadata), &path);
            info = json!(secret.metadata(&mut call.storage)?);
        }
        told.insert(name.to_owned(), info);
    }
    let keys = names.iter().collect();
    Ok(Reply::data(Map::from_iter([("key_info".into(), told.into()), ("keys".into(), keys)])))
}

impl WriteMetadata {
    fn checked_path(&self, call: &Call<'_>) -> Result<String, Error> {
        if self.exclude_deleted {
            return Err(Error::bad_request("`exclude_deleted` applies only to listing"));
        }
        writable(call, self.path.clone())
    }

    fn apply(self, call: &mut Call<'_>, mut secret: Secret, path: &str) -> Result<Reply, Error> {
        if let Some(max) = self.max_versions {
            secret.set_max_versions(versions_max(max)?);
        }
        if let Some(required) = self.cas_required {
            secret.cas_required = required;
        }
        if let Some(Seconds(after)) = self.delete_version_after {
            if after < 0 {
                return Err(Error::BadRequest(format!(
                    "error converting input for field \"delete_version_after\": cannot provide \
                     negative value '{after}'"
                )));
            }
            secret.delete_version_after = after;
        }
        if let Some(given) = &self.custom_metadata {
            for (key, value) in custom_metadata::parse(given)? {
                match value {
                    Some(value) => secret.custom_metadata.insert(key, value),
                    None => secret.custom_metadata.remove(&key),
                };
            }
            custom_metadata::check(&secret.custom_metadata)?;
        }
        secret.updated = call.now;
        secret.save(&mut call.storage, path)?;
        Ok(Reply::default())
    }
}

impl ListMetadata {
    fn keys(&self, call: &mut Call<'_>) -> Result<Keys, Error> {
        let limit = usize::try_from(self.limit).ok().filter(|limit| *limit > 0);
        let limit = limit.unwrap_or(usize::MAX);
        if !self.exclude_deleted {
            return self.names(call, limit);
        }
        if self.recycled {
            return Err(Error::bad_request("set `recycled` or `exclude_deleted`, not both"));
        }
        let directory = self.path.trim_end_matches('/');
        let slash = if directory.is_empty() { "" } else { "/" };
        let mut kept = Vec::new();
        let names = self.names(call, EXAMINED_MAX + 1)?;
        for (examined, name) in names.iter().enumerate() {
            if kept.len() == limit {
                break;
            }
            if examined == EXAMINED_MAX {
                return Err(Error::BadRequest(format!(
                    "`exclude_deleted` examines at most {EXAMINED_MAX} keys: ask for fewer with \
                     `limit` and `after`"
                )));
            }
            if name.ends_with('/') || !is_deleted(call, &format!("{directory}{slash}{name}"))? {
                kept.push(name);
            }
        }
        Ok(kept.into_iter().collect())
    }

    fn names(&self, call: &mut Call<'_>, limit: usize) -> Result<Keys, Error> {
        let (mount, Self { path, after, .. }) = (&mut call.storage, self);
        let names = if self.recycled {
            recycled::names(mount, path)?
        } else if was_upgraded(mount)? {
            super::names(mount, path, |scope, of| {
                Ok(scope.keys_after(of, after, limit)?.iter().map(str::to_owned).collect())
            })?
        } else {
            return mount.keys_after(&format!("{METADATA}{path}"), after, limit);
        };
        Ok(names.iter().filter(|name| after.is_empty() || *name > after).take(limit).collect())
    }
}

/// Returns whether the current version of a secret is deleted. The read is not noted, so that a
/// long listing does not run again for each write in its directory.
fn is_deleted(call: &mut Call<'_>, path: &str) -> Result<bool, Error> {
    let secret = call.storage.peek(|mount| Secret::load(mount, path))?;
    let current = secret.as_ref().and_then(Secret::current);
    Ok(current.is_some_and(|version| version.is_deleted(call.now, call.storage.timeline())))
}

/// Else nothing is written, as in Vault: no secret is made either.
fn says_anything(call: &Call<'_>) -> bool {
    let fields = ["max_versions", "cas_required", "delete_version_after", "custom_metadata"];
    fields.iter().any(|field| call.request.params.contains_key(*field))
}

/// Each is a record to read.
const DETAILED_MAX: usize = 10_000;

/// The most secrets that one listing with `exclude_deleted` reads.
const EXAMINED_MAX: usize = 100_000;
