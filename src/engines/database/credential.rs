//! The types of credential that a role can issue, and their settings.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use strongroom_base::clock::Timestamp;
use strongroom_base::rng::Rng;
use strongroom_sdk::framework::Call;
use strongroom_sdk::name_template::Template;
use strongroom_sdk::password::Password;
use strongroom_sdk::request::Error;

use super::{State, password};
use crate::pki::{ClientAuthority, ClientKey, rsa_key};

#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum CredentialKind {
    #[default]
    Password,
    RsaPrivateKey,
    ClientCertificate,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub(super) struct Credential {
    pub(super) kind: CredentialKind,
    config: BTreeMap<String, String>,
    /// Of who signs client certificates.
    ca_private_key: Password,
}

/// What a new user proves themselves with.
#[derive(Default)]
pub(super) struct Proof {
    pub(super) password: Password,
    /// `SubjectPublicKeyInfo` in base64, where there is a key.
    pub(super) public_key: String,
    /// What the user is given.
    pub(super) shown: Map<String, Value>,
}

impl CredentialKind {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Password => "password",
            Self::RsaPrivateKey => "rsa_private_key",
            Self::ClientCertificate => "client_certificate",
        }
    }
}

impl Credential {
    /// # Errors
    /// [`Error::BadRequest`] where there is no such type, or it has no such configuration.
    pub(super) fn change(
        &mut self,
        kind: Option<String>,
        config: Option<BTreeMap<String, String>>,
        (now, rng): (Timestamp, &dyn Rng),
    ) -> Result<(), Error> {
        let known = [
            CredentialKind::Password,
            CredentialKind::RsaPrivateKey,
            CredentialKind::ClientCertificate,
        ];
        if let Some(name) = kind.filter(|name| !name.is_empty()) {
            let found = known.into_iter().find(|kind| kind.name() == name);
            let found = found
                .ok_or_else(|| Error::BadRequest(format!("invalid credential_type {name:?}")))?;
            if found != self.kind {
                *self = Self { kind: found, ..Self::default() };
            }
        }
        if let Some(mut config) = config {
            if let Some(key) = config.remove(CA_PRIVATE_KEY) {
                self.ca_private_key = Password::new(key);
            }
            self.config = config;
        }
        let failed = |error: Error| match error {
            Error::BadRequest(text) => {
                Error::BadRequest(format!("credential_config validation failed: {text}"))
            }
            other => other,
        };
        self.check(now, rng).map_err(failed)
    }

    fn check(&mut self, now: Timestamp, rng: &dyn Rng) -> Result<(), Error> {
        if self.kind == CredentialKind::RsaPrivateKey {
            let bits = self.config.entry("key_bits".into()).or_insert_with(|| "2048".into());
            if !matches!(bits.as_str(), "2048" | "3072" | "4096") {
                return Err(Error::bad_request("invalid key_bits: use 2048, 3072 or 4096"));
            }
            let format = self.config.entry("format".into()).or_insert_with(|| "pkcs8".into());
            if format != "pkcs8" {
                return Err(Error::bad_request("invalid format: use pkcs8"));
            }
        }
        if self.kind == CredentialKind::ClientCertificate {
            self.authority()?;
            if let Some(template) = self.name_template() {
                let made = Template::parse(template, super::TEMPLATE_FIELDS);
                let is_unique = made.and_then(|template| template.is_unique(&[], now, rng));
                let is_unique = is_unique.map_err(|error| {
                    Error::BadRequest(format!("failed to create template: {error}"))
                })?;
                if !is_unique {
                    return Err(Error::bad_request(
                        "common_name_template must generate a different name each time: use \
                         `random`",
                    ));
                }
            }
        }
        Ok(())
    }

    /// By which the users are called, whose certificates say the same.
    pub(super) fn name_template(&self) -> Option<&str> {
        self.config.get("common_name_template").map(String::as_str).filter(|text| !text.is_empty())
    }

    /// # Errors
    /// [`Error::BadRequest`] where the configuration has none.
    fn authority(&self) -> Result<ClientAuthority, Error> {
        let text = |name: &str| self.config.get(name).map(String::as_str).unwrap_or_default();
        let key_type = text("key_type");
        if key_type.is_empty() {
            return Err(Error::bad_request("invalid key_type: use rsa, ec or ed25519"));
        }
        let kind = (key_type, self.number("key_bits")?);
        let key = self.ca_private_key.expose();
        ClientAuthority::new(text("ca_cert"), key, kind, self.number("signature_bits")?)
    }

    fn number(&self, name: &str) -> Result<i64, Error> {
        match self.config.get(name).map(String::as_str) {
            None | Some("") => Ok(0),
            Some(text) => text.parse().map_err(|_| Error::BadRequest(format!("invalid {name}"))),
        }
    }

    /// Of a user of this name, good until the first time at least, and the second at most. Without a
    /// policy of its own, a password is made by the connection's.
    ///
    /// # Errors
    /// Where it cannot be made.
    pub(super) async fn make(
        &self,
        call: &mut Call<'_, State>,
        policy: &str,
        username: &str,
        (until, last): (Timestamp, Timestamp),
    ) -> Result<Proof, Error> {
        let mut shown = Map::new();
        let mut show = |name: &str, value: &str| shown.insert(name.to_owned(), value.into());
        let made = match self.kind {
            CredentialKind::Password => {
                let own = self.password_policy();
                let password = password::generate(call, if own.is_empty() { policy } else { own })?;
                show("password", password.expose());
                return Ok(Proof { password, shown, ..Proof::default() });
            }
            CredentialKind::RsaPrivateKey => {
                let made = rsa_key(self.number("key_bits")?, call.request).await?;
                show("rsa_private_key", made.private_key.expose());
                made
            }
            CredentialKind::ClientCertificate => {
                let made = self
                    .authority()?
                    .issue(username, (call.now, until, last), call.rng, call.request)
                    .await?;
                show("client_certificate", &made.certificate);
                show("private_key", made.private_key.expose());
                show("private_key_type", made.kind);
                made
            }
        };
        let ClientKey { public_key, .. } = made;
        Ok(Proof { public_key, shown, ..Proof::default() })
    }

    /// Empty: the connection's.
    pub(super) fn password_policy(&self) -> &str {
        self.config.get("password_policy").map_or("", String::as_str)
    }

    /// What is set, as it is read.
    pub(super) fn show(&self, data: &mut Map<String, Value>) {
        let shown: &[&str] = match self.kind {
            CredentialKind::Password => &["password_policy"],
            CredentialKind::RsaPrivateKey => &["format", "key_bits"],
            CredentialKind::ClientCertificate => {
                &["common_name_template", "ca_cert", "key_type", "key_bits", "signature_bits"]
            }
        };
        let mut config = Map::new();
        for name in shown {
            if let Some(value) = self.config.get(*name) {
                let number = value.parse::<u64>().ok().filter(|_| name.ends_with("bits"));
                let value = number.map_or_else(|| json!(value), |number| json!(number));
                config.insert((*name).to_owned(), value);
            }
        }
        if !config.is_empty() {
            data.insert("credential_config".into(), Value::Object(config));
        }
    }
}

/// Never shown, unlike in Vault.
const CA_PRIVATE_KEY: &str = "ca_private_key";
