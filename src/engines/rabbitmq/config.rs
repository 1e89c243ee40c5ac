//! The `config/connection` and `config/lease` endpoints.

use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strongroom_base::secret::Secret;
use strongroom_sdk::framework::{NoParams, Renewal, Seconds};
use strongroom_sdk::generated;
use strongroom_sdk::name_template::Template;
use strongroom_sdk::password::Password;
use strongroom_sdk::request::Error;

use super::Call;
use super::broker::{Broker, check_name};
use crate::management::{check_url, parse_template, sample_name, unsigned};

/// The stored connection.
#[derive(Deserialize, Serialize)]
pub(super) struct Connection {
    /// The URL of the management API, without a trailing slash.
    pub(super) uri: String,
    pub(super) username: String,
    pub(super) password: Password,
    pub(super) password_policy: String,
    pub(super) username_template: String,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct WriteConnection {
    /// The URL of the management API, such as `https://rabbitmq.example.com:15671`. It is required.
    #[serde(default)]
    connection_uri: String,
    /// The name of a user with the `administrator` tag. It is required.
    #[serde(default)]
    username: String,
    /// The administrator's password. It is required.
    password: Option<Secret<String>>,
    /// Whether to check that the administrator can list users. The default is true.
    verify_connection: Option<bool>,
    /// The password policy for new users. By default, a password has 36 letters and digits.
    #[serde(default)]
    password_policy: String,
    /// The template for the names of new users. It may use `.DisplayName` and `.RoleName`. By
    /// default, a name is the token's display name and a UUID.
    #[serde(default)]
    username_template: String,
}

#[derive(Default, Deserialize, JsonSchema, Serialize)]
#[serde(default)]
pub(super) struct LeaseTerms {
    /// The TTL of a user's lease, in seconds or as a duration. The default is the mount's.
    pub(super) ttl: Seconds,
    /// The maximum lifetime of a user, in seconds or as a duration. The default is the mount's.
    pub(super) max_ttl: Seconds,
}

impl Connection {
    pub(super) fn get(call: &mut Call<'_>) -> Result<Arc<Self>, Error> {
        let connection = call.storage.get_shared(CONNECTION)?;
        connection.ok_or_else(|| Error::bad_request("write config/connection first"))
    }

    pub(super) fn template(&self) -> Result<Template, String> {
        let own = &self.username_template;
        parse_template(if own.is_empty() { DEFAULT_TEMPLATE } else { own })
    }

    pub(super) fn generate_password(&self, call: &mut Call<'_>) -> Result<Password, Error> {
        if self.password_policy.is_empty() {
            return Ok(Password::new(call.rng.base62(PASSWORD_LENGTH)));
        }
        generated::password(&mut call.storage, &self.password_policy, call.rng).map(Into::into)
    }

    fn check(&self, call: &mut Call<'_>) -> Result<(), Error> {
        for (field, value) in [
            ("connection_uri", self.uri.as_str()),
            ("username", &self.username),
            ("password", self.password.expose()),
        ] {
            if value.is_empty() {
                return Err(Error::BadRequest(format!("missing {field}")));
            }
        }
        check_url("connection_uri", &self.uri)?;
        if self.username.contains(':') {
            return Err(Error::bad_request("username must not contain a colon"));
        }
        let template = self.template().map_err(|why| {
            Error::BadRequest(format!(
                "unable to initialize username template: {why}: see username_template"
            ))
        })?;
        sample_name(call, &template, "role")
            .and_then(|name| check_name(&name))
            .map_err(|why| Error::BadRequest(format!("invalid username_template: {why}")))?;
        match self.generate_password(call) {
            Err(Error::Failed(why)) => {
                Err(Error::BadRequest(format!("invalid password_policy: {why}")))
            }
            outcome => outcome.map(drop),
        }
    }
}

/// Replaces the whole connection. The password is always required, so a stored one never reaches a
/// new address.
pub(super) async fn write_connection(
    call: &mut Call<'_>,
    input: WriteConnection,
) -> Result<(), Error> {
    let connection = Connection {
        uri: input.connection_uri.trim().trim_end_matches('/').to_owned(),
        username: input.username,
        password: input.password.map(Password::from).unwrap_or_default(),
        password_policy: input.password_policy,
        username_template: input.username_template,
    };
    connection.check(call)?;
    if input.verify_connection.unwrap_or(true) {
        let broker = Broker::new(&call.state.client, &connection)?;
        let verify = || async move { broker.verify().await.map_err(|failure| failure.text) };
        call.external_lookup("verify connection", (), verify)?.map_err(|why| {
            Error::Failed(format!(
                "failed to validate the connection: {why}: check connection_uri, username and \
                 password"
            ))
        })?;
    }
    call.storage.put(CONNECTION, &connection)
}

/// Returns the terms of a user's lease.
pub(super) fn lease_terms(call: &mut Call<'_>) -> Result<Renewal, Error> {
    let LeaseTerms { ttl, max_ttl } = call.storage.get(LEASE)?.unwrap_or_default();
    Ok(Renewal { ttl: ttl.unsigned(), max_ttl: max_ttl.unsigned() })
}

pub(super) async fn read_lease(
    call: &mut Call<'_>,
    _: NoParams,
) -> Result<Option<LeaseTerms>, Error> {
    call.storage.get(LEASE)
}

pub(super) async fn write_lease(call: &mut Call<'_>, terms: LeaseTerms) -> Result<(), Error> {
    let (ttl, max_ttl) = (unsigned("ttl", terms.ttl)?, unsigned("max_ttl", terms.max_ttl)?);
    if max_ttl > 0 && ttl > max_ttl {
        return Err(Error::bad_request("ttl must not be longer than max_ttl"));
    }
    call.storage.put(LEASE, &terms)
}

pub(super) const CONNECTION: &str = "config/connection";

pub(super) const LEASE: &str = "config/lease";

const DEFAULT_TEMPLATE: &str = "{{ .DisplayName }}-{{ uuid }}";

const PASSWORD_LENGTH: usize = 36;
