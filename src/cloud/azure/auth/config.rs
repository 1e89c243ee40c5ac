//! The `config` endpoint: whose tokens are accepted, and how the mount signs in to Azure.

use std::ops::RangeInclusive;
use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strongroom_base::clock::Timestamp;
use strongroom_base::secret::Secret;
use strongroom_sdk::framework::{NoParams, Seconds};
use strongroom_sdk::password::Password;
use strongroom_sdk::request::Error;
use strongroom_sdk::root_rotation::{RootRotation, RotationFields};

use super::Call;
use super::connection::Connection;
use crate::azure::root_password;
use crate::federation::{Federation, FederationFields};

/// The configuration as it is stored. Durations are in seconds.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(default)]
pub(super) struct Config {
    pub(super) tenant_id: String,
    pub(super) resource: String,
    pub(super) environment: String,
    pub(super) client_id: String,
    pub(super) client_secret: Option<Password>,
    pub(super) federation: Federation,
    pub(super) max_retries: i64,
    pub(super) retry_delay: u64,
    pub(super) max_retry_delay: u64,
    pub(super) root_password_ttl: u64,
    /// When the client secret expires, if a rotation created it.
    pub(super) root_password_expires: Option<Timestamp>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Write {
    /// The ID or domain of the tenant whose tokens are accepted. It is required unless the server has
    /// `AZURE_TENANT_ID`.
    tenant_id: Option<String>,
    /// The audience that tokens must have, such as `https://management.azure.com/`. It is required
    /// unless the server has `AZURE_AD_RESOURCE`.
    resource: Option<String>,
    /// The cloud: `AzurePublicCloud`, `AzureUSGovernmentCloud` or `AzureChinaCloud`. The default is
    /// `AZURE_ENVIRONMENT`, or else the public cloud.
    environment: Option<String>,
    /// The client ID of the application or user-assigned identity that reads resources for logins.
    /// The default is `AZURE_CLIENT_ID`.
    client_id: Option<String>,
    /// The application's password. Without it or federation, the server's own Azure identity is used.
    client_secret: Option<Secret<String>>,
    /// The lifetime of the passwords that a rotation creates, in seconds or as a duration. The default
    /// is 4380 hours.
    root_password_ttl: Option<Seconds>,
    /// How often a request is repeated while Azure is throttling or failing, at most 20. The default
    /// is 3, and 0 or -1 means never.
    max_retries: Option<i64>,
    /// The pause before the first retry, in seconds or as a duration. It doubles with each further
    /// retry. The default is 4 seconds.
    retry_delay: Option<Seconds>,
    /// The longest pause before a retry, in seconds or as a duration. The default is 60 seconds.
    max_retry_delay: Option<Seconds>,
    #[serde(flatten)]
    federation: FederationFields,
    #[serde(flatten)]
    rotation: RotationFields,
}

#[derive(JsonSchema, Serialize)]
pub(super) struct Shown {
    /// The tenant whose tokens are accepted.
    tenant_id: String,
    /// The audience that tokens must have.
    resource: String,
    /// The name of the cloud, or empty for the default.
    environment: String,
    /// The client ID that the mount signs in with.
    client_id: String,
    /// The lifetime of the passwords that a rotation creates, in seconds.
    root_password_ttl: u64,
    /// When the client secret expires, if a rotation created it.
    #[serde(skip_serializing_if = "Option::is_none")]
    root_password_expiration_date: Option<String>,
    /// How often a request is repeated.
    max_retries: i64,
    /// The pause before the first retry, in nanoseconds.
    retry_delay: u64,
    /// The longest pause before a retry, in nanoseconds.
    max_retry_delay: u64,
    /// Always empty, because rotation policies are not supported.
    rotation_policy: &'static str,
    #[serde(flatten)]
    federation: Federation,
    #[serde(flatten)]
    rotation: RootRotation,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            tenant_id: String::new(),
            resource: String::new(),
            environment: String::new(),
            client_id: String::new(),
            client_secret: None,
            federation: Federation::default(),
            max_retries: 3,
            retry_delay: 4,
            max_retry_delay: 60,
            root_password_ttl: root_password::TTL_DEFAULT,
            root_password_expires: None,
        }
    }
}

impl Config {
    /// Returns the stored configuration.
    pub(super) fn get(call: &mut Call<'_>) -> Result<Option<Arc<Self>>, Error> {
        call.storage.get_shared(KEY)
    }

    pub(super) fn put(&self, call: &mut Call<'_>) -> Result<(), Error> {
        call.storage.put(KEY, self)
    }
}

pub(super) async fn exists(call: &mut Call<'_>, _: NoParams) -> Result<bool, Error> {
    Ok(Config::get(call)?.is_some())
}

pub(super) async fn read(call: &mut Call<'_>, _: NoParams) -> Result<Option<Shown>, Error> {
    let Some(config) = Config::get(call)?.map(Arc::unwrap_or_clone) else { return Ok(None) };
    Ok(Some(Shown {
        tenant_id: config.tenant_id,
        resource: config.resource,
        environment: config.environment,
        client_id: config.client_id,
        root_password_ttl: config.root_password_ttl,
        root_password_expiration_date: config.root_password_expires.map(Timestamp::rfc3339_seconds),
        max_retries: config.max_retries,
        retry_delay: config.retry_delay * NANOSECONDS_PER_SECOND,
        max_retry_delay: config.max_retry_delay * NANOSECONDS_PER_SECOND,
        rotation_policy: "",
        federation: config.federation,
        rotation: RootRotation::read(&mut call.storage)?,
    }))
}

/// Changes the fields that the request has, and keeps the others.
pub(super) async fn write(call: &mut Call<'_>, input: Write) -> Result<(), Error> {
    let mut config = Config::get(call)?.map(Arc::unwrap_or_clone).unwrap_or_default();
    for (stored, given) in [
        (&mut config.tenant_id, input.tenant_id),
        (&mut config.resource, input.resource),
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
    for (field, stored, given, range) in [
        ("retry_delay", &mut config.retry_delay, input.retry_delay, DELAY_SECONDS),
        ("max_retry_delay", &mut config.max_retry_delay, input.max_retry_delay, DELAY_SECONDS),
        ("root_password_ttl", &mut config.root_password_ttl, input.root_password_ttl, TTL_SECONDS),
    ] {
        if let Some(given) = given {
            *stored = within(field, given.0, &range)?.unsigned_abs();
        }
    }
    if let Some(retries) = input.max_retries {
        config.max_retries = within("max_retries", retries, &RETRIES)?;
    }
    config.federation.update(call, input.federation).await?;
    if config.federation.is_on() && config.client_secret.is_some() {
        return Err(Error::bad_request(
            "only one of 'client_secret' or 'identity_token_audience' can be set",
        ));
    }
    if RootRotation::update(call, input.rotation)?.is_on() && config.client_secret.is_none() {
        return Err(Error::bad_request("automated rotation requires client_secret"));
    }
    Connection::check(call, &config)?;
    config.put(call)
}

pub(super) async fn delete(call: &mut Call<'_>, _: NoParams) -> Result<(), Error> {
    RootRotation::delete(&mut call.storage)?;
    call.storage.delete(KEY)
}

fn within(field: &str, value: i64, range: &RangeInclusive<i64>) -> Result<i64, Error> {
    if range.contains(&value) {
        return Ok(value);
    }
    Err(Error::BadRequest(format!("{field} must be between {} and {}", range.start(), range.end())))
}

pub(super) const KEY: &str = "config";

const RETRIES: RangeInclusive<i64> = -1..=20;

const DELAY_SECONDS: RangeInclusive<i64> = 0..=3600;

const TTL_SECONDS: RangeInclusive<i64> = 0..=100 * 365 * 86_400;

const NANOSECONDS_PER_SECOND: u64 = 1_000_000_000;
