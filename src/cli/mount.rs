//! The flags and helpers that `secrets` and `auth` share for enabling, listing and moving mounts.

use std::time::Duration;

use serde_json::{Map, Value, json};
use strongroom_client::{Envelope, GET, POST, Request};

use super::args;
use super::failure::Failure;
use super::format::Format;
use super::go_text;
use super::session::Session;

/// The mount settings that both `enable` and `tune` accept.
#[derive(clap::Args)]
pub(super) struct TuneFlags {
    /// Default TTL of the mount's leases and tokens. `system` selects the server's default.
    #[arg(long, value_name = "DURATION", value_parser = ttl)]
    default_lease_ttl: Option<String>,
    /// Maximum TTL of the mount's leases and tokens. `system` selects the server's limit.
    #[arg(long, value_name = "DURATION", value_parser = ttl)]
    max_lease_ttl: Option<String>,
    /// Request key that audit devices log without hashing. May be repeated.
    #[arg(long, value_name = "KEY", value_delimiter = ',')]
    audit_non_hmac_request_keys: Option<Vec<String>>,
    /// Response key that audit devices log without hashing. May be repeated.
    #[arg(long, value_name = "KEY", value_delimiter = ',')]
    audit_non_hmac_response_keys: Option<Vec<String>>,
    /// Whether unauthenticated clients can list the mount: unauth or hidden.
    #[arg(long)]
    listing_visibility: Option<String>,
    /// Request header to pass through to the mount. May be repeated.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    passthrough_request_headers: Option<Vec<String>>,
    /// Response header that the mount may set. May be repeated.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    allowed_response_headers: Option<Vec<String>>,
    /// Key under identity/oidc/key that signs the mount's tokens for workload identity federation.
    #[arg(long, value_name = "NAME")]
    identity_token_key: Option<String>,
    /// Mount option, as key=value. May be repeated.
    #[arg(long, value_name = "KEY=VALUE", value_parser = args::pair)]
    options: Vec<(String, String)>,
    /// Version of the plugin.
    #[arg(long)]
    plugin_version: Option<String>,
    /// Version of the engine or method, such as 2 for the versioned KV engine.
    #[arg(long)]
    version: Option<u64>,
    // The server honours or refuses each of the following settings.
    #[arg(
        long, hide = true, value_name = "BOOL", num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_parser = args::go_bool
    )]
    trim_request_trailing_slashes: Option<bool>,
    #[arg(long, hide = true)]
    allowed_managed_keys: Option<Vec<String>>,
    #[arg(long, hide = true)]
    delegated_auth_accessors: Option<Vec<String>>,
    #[arg(
        long, hide = true, value_name = "BOOL", num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_parser = args::go_bool
    )]
    override_pinned_version: Option<bool>,
}

fn ttl(text: &str) -> Result<String, String> {
    if text == "system" || args::seconds(text)? < 0 {
        return Ok("system".into());
    }
    args::duration(text)
}

impl TuneFlags {
    /// The settings without the options, as both `config` and `tune` take them.
    pub(super) fn config(&self) -> Map<String, Value> {
        let mut config = Map::new();
        for (name, value) in [
            ("default_lease_ttl", &self.default_lease_ttl),
            ("max_lease_ttl", &self.max_lease_ttl),
            ("listing_visibility", &self.listing_visibility),
            ("plugin_version", &self.plugin_version),
            ("identity_token_key", &self.identity_token_key),
        ] {
            if let Some(value) = value {
                config.insert(name.into(), json!(value));
            }
        }
        for (name, values) in [
            ("audit_non_hmac_request_keys", &self.audit_non_hmac_request_keys),
            ("audit_non_hmac_response_keys", &self.audit_non_hmac_response_keys),
            ("passthrough_request_headers", &self.passthrough_request_headers),
            ("allowed_response_headers", &self.allowed_response_headers),
            ("allowed_managed_keys", &self.allowed_managed_keys),
            ("delegated_auth_accessors", &self.delegated_auth_accessors),
        ] {
            if let Some(values) = values {
                config.insert(name.into(), json!(values));
            }
        }
        for (name, value) in [
            ("trim_request_trailing_slashes", self.trim_request_trailing_slashes),
            ("override_pinned_version", self.override_pinned_version),
        ] {
            if let Some(value) = value {
                config.insert(name.into(), json!(value));
            }
        }
        config
    }

    /// The options, and the version of a key-value engine with them.
    pub(super) fn options(&self) -> Map<String, Value> {
        let mut options: Map<String, Value> =
            self.options.iter().map(|(key, value)| (key.clone(), json!(value))).collect();
        if let Some(version) = self.version.filter(|version| *version > 0) {
            options.insert("version".into(), json!(version.to_string()));
        }
        options
    }
}

/// The mount settings that only `enable` accepts.
#[derive(clap::Args)]
pub(super) struct EnableFlags {
    /// Human-readable description of the mount.
    #[arg(long)]
    description: Option<String>,
    /// Mark the mount as local to this cluster.
    #[arg(long)]
    local: bool,
    /// Request seal wrapping for the mount's values.
    #[arg(long)]
    seal_wrap: bool,
    /// Request access to the seal's entropy source.
    #[arg(long)]
    external_entropy_access: bool,
    /// Disable caching for the mount.
    #[arg(long)]
    force_no_cache: bool,
    /// Name of the plugin, if TYPE is `plugin`.
    #[arg(long)]
    plugin_name: Option<String>,
}

impl EnableFlags {
    /// The type as given, or the plugin's name.
    pub(super) fn kind<'a>(&'a self, given: &'a str) -> Result<&'a str, Failure> {
        match (given, &self.plugin_name) {
            ("plugin", Some(name)) => Ok(name),
            ("plugin", None) => Err(Failure::local("Must specify -plugin-name for type plugin")),
            (given, Some(name)) if name != given => {
                Err(Failure::local("-plugin-name applies only to the type `plugin`"))
            }
            (given, _) => Ok(given),
        }
    }

    /// The whole of a request that enables a mount.
    pub(super) fn body(
        &self,
        kind: &str,
        mut config: Map<String, Value>,
        options: Map<String, Value>,
    ) -> Value {
        if self.force_no_cache {
            config.insert("force_no_cache".into(), json!(true));
        }
        let mut body = Map::new();
        body.insert("type".into(), json!(kind));
        body.insert("description".into(), json!(self.description.as_deref().unwrap_or_default()));
        body.insert("local".into(), json!(self.local));
        body.insert("seal_wrap".into(), json!(self.seal_wrap));
        body.insert("external_entropy_access".into(), json!(self.external_entropy_access));
        body.insert("config".into(), Value::Object(config));
        if !options.is_empty() {
            body.insert("options".into(), Value::Object(options));
        }
        Value::Object(body)
    }
}

/// The mounts that a list answers, by path.
///
/// They are in `data`; what is beside it is the same again, for older clients.
pub(super) fn mounts(envelope: &Envelope) -> Map<String, Value> {
    let mounts = envelope.data().into_iter().flatten();
    let mut mounts: Vec<_> = mounts.filter(|(_, mount)| mount.is_object()).collect();
    mounts.sort_by_key(|(path, _)| *path);
    mounts.into_iter().map(|(path, mount)| (path.clone(), mount.clone())).collect()
}

/// One cell of a list.
pub(super) fn cell(mount: &Value, name: &str) -> String {
    mount.get(name).filter(|value| !value.is_null()).map(go_text::text).unwrap_or_default()
}

/// The cells that the detailed lists of both end with.
pub(super) fn last_cells(mount: &Value) -> Vec<String> {
    let options = mount.get("options").filter(|options| options.is_object());
    let is_local = mount.get("local") == Some(&Value::Bool(true));
    vec![
        if is_local { "local" } else { "replicated" }.to_owned(),
        cell(mount, "seal_wrap"),
        cell(mount, "external_entropy_access"),
        options.map_or_else(|| "map[]".to_owned(), go_text::text),
        cell(mount, "description"),
        cell(mount, "uuid"),
        cell(mount, "plugin_version"),
        cell(mount, "running_plugin_version"),
        cell(mount, "running_sha256"),
        cell(mount, "deprecation_status"),
    ]
}

pub(super) const LAST_COLUMNS: [&str; 10] = [
    "Replication",
    "Seal Wrap",
    "External Entropy Access",
    "Options",
    "Description",
    "UUID",
    "Version",
    "Running Version",
    "Running SHA256",
    "Deprecation Status",
];

/// The time of a mount in seconds, or that the system's counts.
pub(super) fn ttl_cell(mount: &Value, name: &str) -> String {
    match mount.get("config").and_then(|config| config.get(name)).and_then(Value::as_u64) {
        Some(0) | None => "system".into(),
        Some(seconds) => seconds.to_string(),
    }
}

pub(super) fn config_cell(mount: &Value, name: &str) -> String {
    mount.get("config").map(|config| cell(config, name)).unwrap_or_default()
}

/// Prints the mounts, as the paths of JSON or as the rows of a table.
pub(super) fn print_mounts(
    session: &mut Session<'_, '_>,
    mounts: Map<String, Value>,
    rows: &[Vec<String>],
) -> Result<(), Failure> {
    match session.format {
        Format::Table => session.print_table(rows, &Value::Null),
        _ => session.print_value(&Value::Object(mounts)),
    }
}

/// Moves a mount, and waits until it has arrived.
pub(super) async fn move_mount(
    session: &mut Session<'_, '_>,
    noun: &str,
    from: &str,
    to: &str,
) -> Result<(), Failure> {
    let client = session.client()?;
    let failed = |error| Failure::during(format_args!("Error moving {noun} {from} to {to}"), error);
    let body = json!({ "from": from, "to": to });
    let response =
        client.send(&Request::new(POST, "sys/remount").json(&body)).await.map_err(failed)?;
    let envelope = response.envelope().map_err(failed)?.unwrap_or_default();
    let Some(id) = envelope.data().and_then(|data| data.get("migration_id")).map(go_text::text)
    else {
        return session.success(&format!("Success! Moved {noun} {from} to: {to}"));
    };
    let route = format!("{noun} {from} to {to}, with migration ID {id}");
    session.success(&format!("Started moving {route}"))?;
    loop {
        let request = Request::new(GET, &format!("sys/remount/status/{id}"));
        let response = client.send(&request).await.map_err(failed)?;
        let envelope = response.envelope().map_err(failed)?.unwrap_or_default();
        let state = envelope
            .data()
            .and_then(|data| data.get("migration_info")?.get("status"))
            .map(go_text::text)
            .unwrap_or_default();
        match state.as_str() {
            "success" => return session.success(&format!("Success! Finished moving {route}")),
            "in-progress" => tokio::time::sleep(MOVE_POLL).await,
            _ => return Err(Failure::remote(format!("Failure! Error encountered moving {route}"))),
        }
    }
}

const MOVE_POLL: Duration = Duration::from_millis(200);
