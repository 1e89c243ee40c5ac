//! The `config` endpoint.

use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use strongroom_sdk::framework::NoParams;
use strongroom_sdk::generated;
use strongroom_sdk::password::Password;
use strongroom_sdk::request::{Error, Reply};
use strongroom_sdk::root_rotation::{self, RootRotation, RotationFields};
use strongroom_sdk::token_parameters::{TokenParameters, TokenParametersInput};

use super::{Call, Route, directory};
use crate::client::root::RootConfig;
use crate::client::{Schema, Settings, SettingsFields, SettingsView, check_urls};

pub(super) fn route() -> Route {
    Route::new("config", "Configure the directory, and the tokens that its users get.")
        .unsupported(root_rotation::UNSUPPORTED)
        .read(read)
        .write(write)
}

/// The stored configuration.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub(super) struct Config {
    pub(super) settings: Settings,
    pub(super) token: TokenParameters,
    pub(super) schema: Schema,
    pub(super) password_policy: String,
    pub(super) rotation_url: String,
}

impl Config {
    pub(super) fn load(call: &mut Call<'_>) -> Result<Option<Arc<Self>>, Error> {
        call.storage.get_shared(Self::KEY)
    }
}

impl RootConfig for Config {
    const KEY: &'static str = KEY;

    fn settings_mut(&mut self) -> &mut Settings {
        &mut self.settings
    }

    fn schema(&self) -> Schema {
        self.schema
    }

    fn rotation_url(&self) -> &str {
        &self.rotation_url
    }

    fn generate<S>(&self, call: &mut Call<'_, S>) -> Result<Password, Error> {
        if self.password_policy.is_empty() {
            return Ok(Password::new(call.rng.base62(PASSWORD_CHARACTERS)));
        }
        generated::password(&mut call.storage, &self.password_policy, call.rng).map(Into::into)
    }
}

#[derive(Deserialize, JsonSchema)]
struct Write {
    #[serde(flatten)]
    settings: SettingsFields,
    #[serde(flatten)]
    token: TokenParametersInput,
    #[serde(flatten)]
    rotation: RotationFields,
    /// How a root rotation sets the password: `openldap`, which is the default, `ad` or `racf`.
    schema: Option<String>,
    /// The password policy that generates the passwords of root rotations. By default they have 64
    /// letters and digits.
    password_policy: Option<String>,
    /// The URL of the server that a root rotation changes the password on. The default is `url`.
    rotation_url: Option<String>,
}

#[derive(JsonSchema, Serialize)]
struct View {
    #[serde(flatten)]
    settings: SettingsView,
    #[serde(flatten)]
    rotation: RootRotation,
    /// How a root rotation sets the password.
    schema: &'static str,
    /// The password policy of root rotations, or empty.
    password_policy: String,
    /// The URL that root rotations use, or empty if they use `url`.
    rotation_url: String,
    /// Always empty, because rotation policies are not supported.
    rotation_policy: &'static str,
    #[serde(flatten)]
    token: Map<String, Value>,
}

async fn read(call: &mut Call<'_>, _: NoParams) -> Result<View, Error> {
    let config = Arc::unwrap_or_clone(Config::load(call)?.unwrap_or_default());
    let (mut settings, mut token) = (config.settings.view, Map::new());
    settings.use_pre111_group_cn_behavior.get_or_insert(false);
    config.token.describe(&mut token);
    Ok(View {
        settings,
        rotation: RootRotation::read(&mut call.storage)?,
        schema: config.schema.name(),
        password_policy: config.password_policy,
        rotation_url: config.rotation_url,
        rotation_policy: "",
        token,
    })
}

async fn write(call: &mut Call<'_>, input: Write) -> Result<Reply, Error> {
    let mut config = Arc::unwrap_or_clone(Config::load(call)?.unwrap_or_default());
    let is_supplied = input.settings.bindpass.is_some();
    let allows_null_bind = input.settings.deny_null_bind == Some(false);
    config.settings.update(call, input.settings)?;
    directory::check_userfilter(&config.settings)?;
    config.token.change(input.token)?;
    if let Some(name) = input.schema {
        let schema = if name.is_empty() { Some(Schema::default()) } else { Schema::named(&name) };
        config.schema = schema.ok_or_else(|| Error::bad_request(INVALID_SCHEMA))?;
    }
    if let Some(url) = input.rotation_url.map(|url| url.trim().to_owned()) {
        if !url.is_empty() && url != config.rotation_url {
            check_urls(&url)
                .map_err(|why| Error::BadRequest(format!("invalid rotation_url: {why}")))?;
            config.settings.check_destination(call, "rotation_url", is_supplied)?;
        }
        config.rotation_url = url;
    }
    config.password_policy = input.password_policy.unwrap_or(config.password_policy);
    if RootRotation::update(call, input.rotation)?.is_on() && !config.settings.has_account() {
        return Err(Error::bad_request("automated rotation needs binddn and bindpass"));
    }
    call.storage.put(Config::KEY, &config)?;
    let mut warnings = Vec::from_iter(config.token.warning(call.ttl.max));
    warnings.extend(allows_null_bind.then(|| NULL_BIND.to_owned()));
    Ok(Reply { warnings, ..Reply::default() })
}

const PASSWORD_CHARACTERS: usize = 64;

const INVALID_SCHEMA: &str = "invalid schema: use openldap, ad or racf";

pub(super) const KEY: &str = "config";

const NULL_BIND: &str = "deny_null_bind=false has no effect: an empty password never logs in";
