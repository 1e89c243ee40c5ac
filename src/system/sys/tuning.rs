//! The settings of a mount that can be changed while it is mounted, through `tune` or the `config`
//! field of `sys/mounts/:path`.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value};
use strongroom_base::duration::SignedDuration;
use strongroom_core::lockout;
use strongroom_sdk::framework::Registry;
use strongroom_sdk::framework::{Call, Fields, Route, Unsupported};
use strongroom_sdk::mount::{MountEntry, Table};
use strongroom_sdk::request::{Error, Params, Reply};

use super::Node;
use super::mounts::{get, normalise, on_its_way, options, put};
use super::plugins::check_plugin_version;
use crate::identity::oidc::check_token_key;

pub(super) fn routes() -> Vec<Route<Node>> {
    vec![
        Route::new("mounts/{path...}/tune", "Read or change a secrets engine's settings.")
            .unsupported(UNSUPPORTED)
            .read(read_secret)
            .write(write_secret),
        Route::new("mounts/auth/{path...}/tune", "Read or change an auth method's settings.")
            .sudo()
            .unsupported(UNSUPPORTED)
            .read(read_auth)
            .write(write_auth),
        Route::new("auth/{path...}/tune", "Read or change an auth method's settings.")
            .sudo()
            .unsupported(UNSUPPORTED)
            .read(read_auth)
            .write(write_auth),
    ]
}

/// Fields that are absent stay as they are.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(super) struct Tuning {
    /// The path of the mount.
    path: Option<String>,
    /// The TTL of leases and tokens that set none, in seconds or as a duration such as `1h30m`. The
    /// default is `system`, which means the server's setting.
    default_lease_ttl: Option<String>,
    /// The maximum TTL of leases and tokens, in seconds or as a duration such as `1h30m`. The
    /// default is `system`, which means the server's setting.
    max_lease_ttl: Option<String>,
    /// A human-readable description of the mount. It is empty by default.
    description: Option<String>,
    /// Stored for compatibility with Vault. It has no effect. The default is false.
    force_no_cache: Option<bool>,
    /// The request fields that audit devices log without hashing. By default, there are none.
    audit_non_hmac_request_keys: Option<Vec<String>>,
    /// The response fields that audit devices log without hashing. By default, there are none.
    audit_non_hmac_response_keys: Option<Vec<String>>,
    /// `unauth` lists the mount to unauthenticated clients, and `hidden` does not. By default, it
    /// is hidden.
    listing_visibility: Option<String>,
    /// Request headers that the engine may read. Only `If-Modified-Since` has an effect, on the
    /// CRLs of a `pki` mount. It is empty by default.
    passthrough_request_headers: Option<Vec<String>>,
    /// Stored for compatibility with Vault. It has no effect, and is empty by default.
    allowed_response_headers: Option<Vec<String>>,
    /// Stored for compatibility with Vault. It has no effect, and is empty by default.
    allowed_managed_keys: Option<Vec<String>>,
    /// Stored for compatibility with Vault. It has no effect, and is empty by default.
    delegated_auth_accessors: Option<Vec<String>>,
    /// The key under `identity/oidc/key` that signs the mount's identity tokens, for workload
    /// identity federation. The default is `default`.
    identity_token_key: Option<String>,
    /// The type of token that an auth method issues: `default-service` or `default-batch`, which a
    /// role can override, or `service` or `batch`. The default is `default-service`.
    token_type: Option<String>,
    /// Options for the engine, such as `version` for `kv`. It is empty by default.
    options: Option<BTreeMap<String, String>>,
    /// The plugin's version: empty (the default), or a built-in version such as `v1.0.0+builtin`.
    /// There are no external plugins.
    plugin_version: Option<String>,
    /// An auth method's lockout settings: `lockout_threshold`, `lockout_duration`,
    /// `lockout_counter_reset_duration` and `lockout_disable`. By default, the server's settings
    /// apply.
    user_lockout_config: Option<Map<String, Value>>,
}

impl Tuning {
    /// From what `config` holds; the names that mean nothing are told.
    ///
    /// # Errors
    /// [`Error::BadRequest`] where a value is of another type.
    pub(super) fn read(mut params: Params) -> Result<(Self, Vec<String>), Error> {
        Unsupported::remove(UNSUPPORTED, &mut params)?;
        let fields = Fields::of(&schemars::schema_for!(Self));
        let (params, unknown) = fields.coerce(params)?;
        let tuning = serde_json::from_value(Value::Object(params))
            .map_err(|error| Error::BadRequest(error.to_string()))?;
        Ok((tuning, unknown))
    }

    /// `default_ttl_max`, in seconds, holds for a mount without a maximum: as in Vault the system's when it is
    /// enabled, and none later. Leases are capped all the same.
    ///
    /// # Errors
    /// [`Error::BadRequest`] where a value does not fit the mount; it is then half changed, and
    /// must not be stored.
    pub(super) fn apply(
        self,
        registry: &Registry,
        entry: &mut MountEntry,
        default_ttl_max: u64,
    ) -> Result<(), Error> {
        check_plugin_version(&entry.kind, self.plugin_version.as_deref().unwrap_or_default())?;
        let config = &mut entry.config;
        set_ttl(&mut config.default_lease_ttl, self.default_lease_ttl.as_deref())?;
        set_ttl(&mut config.max_lease_ttl, self.max_lease_ttl.as_deref())?;
        // As in Vault, the system's default may be over a mount's own maximum, which caps it.
        let max = if config.max_lease_ttl > 0 { config.max_lease_ttl } else { default_ttl_max };
        if config.default_lease_ttl > max {
            return Err(Error::BadRequest(format!(
                "given default lease TTL of {} s is greater than the max lease TTL of {max} s",
                config.default_lease_ttl
            )));
        }
        if let Some(visibility) = self.listing_visibility {
            if !matches!(visibility.as_str(), "" | "hidden" | "unauth") {
                return Err(Error::BadRequest(format!(
                    "invalid listing_visibility {visibility:?}: \"\", \"hidden\" or \"unauth\""
                )));
            }
            config.listing_visibility = visibility;
        }
        if let Some(token_type) = self.token_type {
            set_token_type(entry, token_type)?;
        }
        let config = &mut entry.config;
        set(&mut config.force_no_cache, self.force_no_cache);
        set(&mut config.audit_non_hmac_request_keys, self.audit_non_hmac_request_keys);
        set(&mut config.audit_non_hmac_response_keys, self.audit_non_hmac_response_keys);
        set(&mut config.passthrough_request_headers, self.passthrough_request_headers);
        set(&mut config.allowed_response_headers, self.allowed_response_headers);
        set(&mut config.allowed_managed_keys, self.allowed_managed_keys);
        set(&mut config.delegated_auth_accessors, self.delegated_auth_accessors);
        set(&mut config.identity_token_key, self.identity_token_key);
        set(&mut entry.description, self.description);
        if let Some(given) = &self.user_lockout_config {
            entry.config.user_lockout_config = Some(lockout::tuned(registry, entry, given)?);
        }
        if let Some(options) = self.options {
            set_options(registry, entry, options)?;
        }
        Ok(())
    }
}

fn set<T>(field: &mut T, value: Option<T>) {
    if let Some(value) = value {
        *field = value;
    }
}

fn set_ttl(field: &mut u64, value: Option<&str>) -> Result<(), Error> {
    // Command lines send empty what they were not given.
    let Some(text) = value.filter(|text| !text.is_empty()) else {
        return Ok(());
    };
    *field = match text {
        "system" => 0,
        text => {
            let length = SignedDuration::parse(text).ok().and_then(SignedDuration::unsigned);
            length.map(|length| length.as_secs()).ok_or_else(|| {
                Error::BadRequest(format!(
                    "{text:?} is not a valid TTL: use seconds, a duration such as 1h, or system"
                ))
            })?
        }
    };
    Ok(())
}

fn set_token_type(entry: &mut MountEntry, token_type: String) -> Result<(), Error> {
    if entry.table == Table::Secret {
        return Err(Error::bad_request("'token_type' can only be modified on auth mounts"));
    }
    if !matches!(
        token_type.as_str(),
        "" | "default-service" | "default-batch" | "service" | "batch"
    ) {
        return Err(Error::BadRequest(format!(
            "invalid token_type {token_type:?}: use default-service, default-batch, service or \
             batch"
        )));
    }
    entry.config.token_type = token_type;
    Ok(())
}

/// The version of a kv mount goes up, never down.
fn set_options(
    registry: &Registry,
    entry: &mut MountEntry,
    options: BTreeMap<String, String>,
) -> Result<(), Error> {
    if registry.upgrade(entry).is_some()
        && let Some(wanted) = options.get("version")
    {
        let current = entry.options.get("version").map_or("1", String::as_str);
        match (current, wanted.as_str()) {
            ("2", "1") => {
                return Err(Error::bad_request("cannot downgrade mount from version 2"));
            }
            (_, "1" | "2") => {}
            (_, other) => {
                return Err(Error::BadRequest(format!(
                    "unsupported kv version {other:?}: use 1 or 2"
                )));
            }
        }
    }
    for (name, value) in options {
        // As in Vault, that is how one is taken away.
        if value.is_empty() {
            entry.options.remove(&name);
        } else {
            entry.options.insert(name, value);
        }
    }
    Ok(())
}

#[derive(Deserialize, JsonSchema)]
struct ReadTune {
    /// The path of the mount.
    path: String,
}

async fn read_secret(call: &mut Call<'_, Node>, input: ReadTune) -> Result<Reply, Error> {
    read(call, Table::Secret, &input.path)
}

async fn read_auth(call: &mut Call<'_, Node>, input: ReadTune) -> Result<Reply, Error> {
    read(call, Table::Auth, &input.path)
}

async fn write_secret(call: &mut Call<'_, Node>, input: Tuning) -> Result<Reply, Error> {
    write(call, Table::Secret, input)
}

async fn write_auth(call: &mut Call<'_, Node>, input: Tuning) -> Result<Reply, Error> {
    write(call, Table::Auth, input)
}

fn read(call: &mut Call<'_, Node>, table: Table, path: &str) -> Result<Reply, Error> {
    let entry = find(call, table, path)?;
    let limits = call.ttl.of(&entry.config);
    let config = &entry.config;
    let mut data = Map::new();
    data.insert("default_lease_ttl".into(), limits.default.into());
    data.insert("description".into(), entry.description.clone().into());
    data.insert("force_no_cache".into(), config.force_no_cache.into());
    data.insert("max_lease_ttl".into(), limits.max.into());
    for (name, list) in [
        ("audit_non_hmac_request_keys", &config.audit_non_hmac_request_keys),
        ("audit_non_hmac_response_keys", &config.audit_non_hmac_response_keys),
        ("passthrough_request_headers", &config.passthrough_request_headers),
        ("allowed_response_headers", &config.allowed_response_headers),
        ("delegated_auth_accessors", &config.delegated_auth_accessors),
    ] {
        if !list.is_empty() {
            data.insert(name.into(), list.clone().into());
        }
    }
    for (name, text) in [
        ("listing_visibility", &config.listing_visibility),
        ("identity_token_key", &config.identity_token_key),
        ("token_type", &config.token_type),
    ] {
        if !text.is_empty() {
            data.insert(name.into(), text.clone().into());
        }
    }
    if !entry.options.is_empty() {
        data.insert("options".into(), options(&entry));
    }
    if let Some(lockout) = &config.user_lockout_config {
        data.extend(lockout.clone());
    }
    Ok(Reply::data(data))
}

fn write(call: &mut Call<'_, Node>, table: Table, tuning: Tuning) -> Result<Reply, Error> {
    let path = tuning.path.clone().unwrap_or_default();
    let mut entry = find(call, table, &path)?;
    if entry.tainted {
        return Err(on_its_way(&entry.api_path()));
    }
    let registry = call.state.registry();
    let was_versioned = registry.is_versioned(&entry);
    tuning.apply(registry, &mut entry, u64::MAX)?;
    check_token_key(&mut call.storage, &entry.config.identity_token_key)?;
    put(call, &entry)?;
    if let Some(upgrade) = registry.upgrade(&entry)
        && registry.is_versioned(&entry)
        && !was_versioned
    {
        // In the same entry: no request sees the new version without the old one's secrets.
        let now = call.now;
        call.storage.beside(&entry.storage_prefix(), |mount| upgrade(mount, now))?;
    }
    Ok(Reply::default())
}

fn find(call: &mut Call<'_, Node>, table: Table, path: &str) -> Result<MountEntry, Error> {
    let path = normalise(path)?;
    let entry = get(call, table, &path)?;
    entry.ok_or_else(|| {
        Error::BadRequest(format!("tune of path {path:?} failed: no mount entry found"))
    })
}

const UNSUPPORTED: &[Unsupported] = &[
    Unsupported::field("override_pinned_version", "plugin versions cannot be pinned"),
    Unsupported::field("trim_request_trailing_slashes", "send the path without a final slash"),
];
