//! The `config` endpoint, which holds the account that the engine signs in as.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strongroom_base::clock::Timestamp;
use strongroom_base::secret::Secret;
use strongroom_providers::azure::{Cloud, check_tenant_id};
use strongroom_sdk::framework::{Call, NoParams, Seconds};
use strongroom_sdk::password::Password;
use strongroom_sdk::request::Error;
use strongroom_sdk::root_rotation::{RootRotation, RotationFields};
use strongroom_sdk::txn::Scope;

use super::client::State;
use crate::azure::root_password;
use crate::federation::{Federation, FederationFields};

/// The stored configuration. An empty value is taken from the environment.
#[derive(Default, Deserialize, Serialize)]
#[serde(default)]
pub(super) struct Config {
    pub(super) subscription_id: String,
    pub(super) tenant_id: String,
    pub(super) environment: String,
    pub(super) client_id: String,
    pub(super) client_secret: Option<Password>,
    pub(super) root_password_ttl: u64,
    /// When `client_secret` expires, if a rotation has set it.
    pub(super) root_password_expires: Option<Timestamp>,
    pub(super) federation: Federation,
}

/// The fields of a write. Those that are missing keep their values.
#[derive(Deserialize, JsonSchema)]
pub(super) struct Input {
    /// The ID of the subscription in which Azure roles are looked up by name. The default is the
    /// server's `AZURE_SUBSCRIPTION_ID`.
    subscription_id: Option<String>,
    /// The ID or a domain name of the Entra ID tenant. The default is the server's `AZURE_TENANT_ID`.
    tenant_id: Option<String>,
    /// The cloud: `AzurePublicCloud`, `AzureUSGovernmentCloud` or `AzureChinaCloud`. The default is
    /// the server's `AZURE_ENVIRONMENT`, or else the public cloud.
    environment: Option<String>,
    /// The client ID of the application or the user-assigned managed identity that the engine signs
    /// in as. The default is the server's `AZURE_CLIENT_ID`.
    client_id: Option<String>,
    /// The application's password. Without it or `identity_token_audience`, a mount in the root
    /// namespace uses the server's own identity. An empty value removes it.
    client_secret: Option<Secret<String>>,
    /// The lifetime of the passwords that root rotation creates, in seconds or as a duration. The
    /// default is 4380 hours.
    root_password_ttl: Option<Seconds>,
    #[serde(flatten)]
    federation: FederationFields,
    #[serde(flatten)]
    rotation: RotationFields,
}

/// The configuration without its secret.
#[derive(JsonSchema, Serialize)]
pub(super) struct Shown {
    /// The subscription's ID.
    subscription_id: String,
    /// The tenant's ID or domain name.
    tenant_id: String,
    /// The name of the cloud.
    environment: String,
    /// The client ID that the engine signs in as.
    client_id: String,
    /// The lifetime in seconds of the passwords that root rotation creates.
    root_password_ttl: u64,
    /// When the client secret expires. It is known only after a rotation.
    #[serde(skip_serializing_if = "Option::is_none")]
    root_password_expiration_date: Option<String>,
    /// Always empty, because rotation policies are not supported.
    rotation_policy: &'static str,
    #[serde(flatten)]
    federation: Federation,
    #[serde(flatten)]
    rotation: RootRotation,
}

impl Config {
    pub(super) fn find(storage: &mut Scope<'_>) -> Result<Option<Self>, Error> {
        storage.get(KEY)
    }

    /// Reads the configuration without making the transaction depend on it. A root rotation would
    /// otherwise undo the credentials that are being created at that moment.
    pub(super) fn peek(storage: &mut Scope<'_>) -> Result<Option<Self>, Error> {
        storage.peek(Self::find)
    }

    /// Fails if the mount has no configuration.
    pub(super) fn require(storage: &mut Scope<'_>) -> Result<(), Error> {
        Self::peek(storage)?.map(drop).ok_or_else(|| Error::Failed("config is nil".into()))
    }

    pub(super) fn save(&self, storage: &mut Scope<'_>) -> Result<(), Error> {
        storage.put(KEY, self)
    }

    fn check(&self) -> Result<(), Error> {
        let invalid = |error: strongroom_providers::Error| Error::BadRequest(error.to_string());
        if !self.tenant_id.is_empty() {
            check_tenant_id(&self.tenant_id).map_err(invalid)?;
        }
        if !self.environment.is_empty() {
            Cloud::named(&self.environment).map_err(invalid)?;
        }
        for (field, id) in
            [("subscription_id", &self.subscription_id), ("client_id", &self.client_id)]
        {
            if !id.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_')) {
                return Err(Error::BadRequest(format!("invalid {field}: use a GUID")));
            }
        }
        Ok(())
    }
}

pub(super) async fn exists(call: &mut Call<'_, State>, _: NoParams) -> Result<bool, Error> {
    call.storage.exists(KEY)
}

pub(super) async fn read(call: &mut Call<'_, State>, _: NoParams) -> Result<Shown, Error> {
    let config = Config::find(&mut call.storage)?.unwrap_or_default();
    Ok(Shown {
        subscription_id: config.subscription_id,
        tenant_id: config.tenant_id,
        environment: config.environment,
        client_id: config.client_id,
        root_password_ttl: config.root_password_ttl,
        root_password_expiration_date: config.root_password_expires.map(Timestamp::rfc3339_seconds),
        rotation_policy: "",
        federation: config.federation,
        rotation: RootRotation::read(&mut call.storage)?,
    })
}

pub(super) async fn write(call: &mut Call<'_, State>, input: Input) -> Result<(), Error> {
    let new = || Config { root_password_ttl: root_password::TTL_DEFAULT, ..Config::default() };
    let mut config = Config::find(&mut call.storage)?.unwrap_or_else(new);
    for (stored, given) in [
        (&mut config.subscription_id, input.subscription_id),
        (&mut config.tenant_id, input.tenant_id),
        (&mut config.environment, input.environment),
        (&mut config.client_id, input.client_id),
    ] {
        if let Some(given) = given {
            *stored = given;
        }
    }
    if let Some(secret) = input.client_secret {
        config.client_secret = (!secret.expose().is_empty()).then(|| secret.into());
        config.root_password_expires = None;
    }
    if let Some(ttl) = input.root_password_ttl {
        config.root_password_ttl = seconds("root_password_ttl", ttl)?;
    }
    config.check()?;
    config.federation.update(call, input.federation).await?;
    if config.federation.is_on() && config.client_secret.is_some() {
        let text = "only one of 'client_secret' or 'identity_token_audience' can be set";
        return Err(Error::bad_request(text));
    }
    if RootRotation::update(call, input.rotation)?.is_on() && config.client_secret.is_none() {
        let text = "rotation_period and rotation_schedule need a client_secret to rotate";
        return Err(Error::bad_request(text));
    }
    config.save(&mut call.storage)
}

pub(super) async fn delete(call: &mut Call<'_, State>, _: NoParams) -> Result<(), Error> {
    RootRotation::delete(&mut call.storage)?;
    call.storage.delete(KEY)
}

/// Returns the value of a duration field, if it gives a date that Azure can represent.
pub(super) fn seconds(field: &str, value: Seconds) -> Result<u64, Error> {
    let seconds = u64::try_from(value.0).ok().filter(|seconds| *seconds <= SECONDS_MAX);
    seconds.ok_or_else(|| Error::BadRequest(format!("{field} must be between 0 and 100 years")))
}

pub(super) const SECONDS_MAX: u64 = 100 * 365 * 86_400;

const KEY: &str = "config";
