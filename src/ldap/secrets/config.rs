//! The `config` endpoint: the directory, the account that the mount binds as, and how passwords are
//! generated and stored.

use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strongroom_base::clock::Timestamp;
use strongroom_sdk::framework::{Call, NoParams, Unsupported};
use strongroom_sdk::generated;
use strongroom_sdk::password::Password;
use strongroom_sdk::request::Error;
use strongroom_sdk::root_rotation::{RootRotation, RotationFields};

use super::names::{account_id, entry_id};
use super::{State, events};
use crate::client::root::RootConfig;
use crate::client::{Schema, Settings, SettingsFields, SettingsView, parse_dn};

#[derive(Clone, Default, Deserialize, Serialize)]
#[serde(default)]
pub(super) struct Config {
    /// Its `binddn` is the name to bind with, which `upndomain` may have completed.
    pub(super) settings: Settings,
    /// The field `binddn` as it was written.
    binddn: String,
    pub(super) schema: Schema,
    pub(super) is_phrase: bool,
    pub(super) password_policy: String,
    pub(super) length: usize,
    pub(super) skip_static_role_import_rotation: bool,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Write {
    #[serde(flatten)]
    settings: SettingsFields,
    #[serde(flatten)]
    rotation: RotationFields,
    /// How the directory stores passwords: `openldap`, which is the default, `ad` or `racf`. It also
    /// gives a new configuration its `userattr`: `cn`, `userPrincipalName` or `racfid`.
    schema: Option<String>,
    /// What is set in RACF: `password`, which is the default, or `phrase`. The other schemas store
    /// both alike.
    credential_type: Option<String>,
    /// The password policy that generates passwords. By default they have 64 letters and digits, or
    /// 8 for a RACF password.
    password_policy: Option<String>,
    /// Deprecated: use `password_policy`. The number of letters and digits in a password, from 8 to
    /// 1024, or 0 for the default.
    length: Option<i64>,
    /// The default of a new static role's `skip_import_rotation`. The default is false.
    skip_static_role_import_rotation: Option<bool>,
}

#[derive(JsonSchema, Serialize)]
pub(super) struct View {
    #[serde(flatten)]
    settings: SettingsView,
    #[serde(flatten)]
    rotation: RootRotation,
    /// How the directory stores passwords.
    schema: &'static str,
    /// Whether a RACF `password` or `phrase` is set.
    credential_type: &'static str,
    /// The password policy that generates passwords.
    #[serde(skip_serializing_if = "String::is_empty")]
    password_policy: String,
    /// The length of passwords, if it is set.
    #[serde(skip_serializing_if = "Option::is_none")]
    length: Option<usize>,
    /// The default of a new static role's `skip_import_rotation`.
    skip_static_role_import_rotation: bool,
    /// When the mount last rotated the password of `binddn`.
    #[serde(skip_serializing_if = "Option::is_none")]
    last_bind_password_rotation: Option<String>,
}

impl Config {
    pub(super) fn find(call: &mut Call<'_, State>) -> Result<Option<Arc<Self>>, Error> {
        call.storage.get_shared(Self::KEY)
    }

    pub(super) fn require(call: &mut Call<'_, State>) -> Result<Arc<Self>, Error> {
        Self::find(call)?.ok_or_else(|| Error::Failed(MISSING.into()))
    }

    pub(super) fn urls(&self) -> Vec<String> {
        self.settings.urls().split(',').map(|url| url.trim().to_owned()).collect()
    }

    pub(super) fn password_schema(&self) -> Schema {
        if self.schema == Schema::Racf && self.is_phrase { Schema::RacfPhrase } else { self.schema }
    }

    pub(super) fn generate_password<S>(&self, call: &mut Call<'_, S>) -> Result<Password, Error> {
        if !self.password_policy.is_empty() {
            let password = generated::password(&mut call.storage, &self.password_policy, call.rng);
            return password.map(Password::from);
        }
        Ok(Password::new(call.rng.base62(match self.length {
            0 if self.password_schema() == Schema::Racf => RACF_LENGTH,
            0 => USUAL_LENGTH,
            length => length,
        })))
    }

    /// Refuses a name or DN of the mount's own account, whose rotation would lock the mount out.
    pub(super) fn check_not_bind_account(&self, name: &str) -> Result<(), Error> {
        let own = self.settings.view.binddn.as_str();
        let is_own = if parse_dn(own).is_some() {
            entry_id(own) == entry_id(name)
        } else {
            // Active Directory takes `NAME@DOMAIN` and `DOMAIN\NAME` for a `sAMAccountName`.
            let short = own.split_once('@').map(|(short, _)| short);
            let short = short.or_else(|| own.split_once('\\').map(|(_, short)| short));
            short.into_iter().chain([own]).any(|own| account_id(own) == account_id(name))
        };
        if is_own {
            let text = format!("{name:?} is the account of binddn: use rotate-root for it");
            return Err(Error::BadRequest(text));
        }
        Ok(())
    }

    fn update_passwords(&mut self, call: &mut Call<'_, State>, input: &Write) -> Result<(), Error> {
        if let Some(name) = &input.schema {
            self.schema = Schema::named(name).ok_or_else(|| {
                let known = "must be one of [openldap racf ad]";
                Error::BadRequest(format!("unsupported schema type {name:?}: {known}"))
            })?;
        }
        self.is_phrase = match input.credential_type.as_deref() {
            None => self.is_phrase,
            Some("" | "password") => false,
            Some("phrase") => true,
            Some(other) => {
                return Err(Error::BadRequest(format!("invalid credential_type {other:?}")));
            }
        };
        let policy = input.password_policy.as_ref().unwrap_or(&self.password_policy).clone();
        self.length = match input.length.map(usize::try_from) {
            None if policy.is_empty() => self.length,
            None | Some(Ok(0)) => 0,
            Some(_) if !policy.is_empty() => {
                return Err(Error::bad_request("cannot set both 'password_policy' and 'length'"));
            }
            Some(Ok(length @ RACF_LENGTH..=LENGTH_MAX)) => length,
            Some(_) => return Err(Error::bad_request("length must be between 8 and 1024")),
        };
        if policy != self.password_policy {
            self.password_policy = policy;
            self.generate_password(call).map_err(|error| match error {
                Error::Failed(why) => Error::BadRequest(format!("invalid password_policy: {why}")),
                other => other,
            })?;
        }
        Ok(())
    }

    fn update_settings(
        &mut self,
        call: &Call<'_, State>,
        fields: SettingsFields,
    ) -> Result<(), Error> {
        // Unlike the auth method, Vault's engine keeps the case of `userattr`.
        let userattr = fields.userattr.as_ref().unwrap_or(&self.settings.view.userattr).clone();
        self.settings.view.binddn.clone_from(&self.binddn);
        self.settings.update(call, fields)?;
        if !self.settings.has_account() {
            return Err(Error::bad_request("binddn and bindpass are required"));
        }
        self.complete(&userattr);
        Ok(())
    }

    /// Sets `userattr` or the schema's default, and completes `binddn` with `upndomain`.
    pub(super) fn complete(&mut self, userattr: &str) {
        let view = &mut self.settings.view;
        view.userattr = match self.schema {
            _ if !userattr.trim().is_empty() => userattr.trim(),
            Schema::Openldap => "cn",
            Schema::Ad => "userPrincipalName",
            Schema::Racf | Schema::RacfPhrase => "racfid",
        }
        .to_owned();
        self.binddn.clone_from(&view.binddn);
        if !view.upndomain.is_empty() && !view.binddn.contains(['=', '@', '\\']) {
            view.binddn = format!("{}@{}", view.binddn, view.upndomain);
        }
    }
}

impl RootConfig for Config {
    const KEY: &'static str = "config";

    fn settings_mut(&mut self) -> &mut Settings {
        &mut self.settings
    }

    fn schema(&self) -> Schema {
        self.password_schema()
    }

    fn generate<S>(&self, call: &mut Call<'_, S>) -> Result<Password, Error> {
        self.generate_password(call)
    }
}

pub(super) async fn exists(call: &mut Call<'_, State>, _: NoParams) -> Result<bool, Error> {
    call.storage.exists(Config::KEY)
}

pub(super) async fn read(call: &mut Call<'_, State>, _: NoParams) -> Result<Option<View>, Error> {
    let Some(config) = Config::find(call)? else { return Ok(None) };
    Ok(Some(View {
        settings: SettingsView { binddn: config.binddn.clone(), ..config.settings.view.clone() },
        rotation: RootRotation::read(&mut call.storage)?,
        schema: config.schema.name(),
        credential_type: if config.is_phrase { "phrase" } else { "password" },
        password_policy: config.password_policy.clone(),
        length: Some(config.length).filter(|length| *length > 0),
        skip_static_role_import_rotation: config.skip_static_role_import_rotation,
        last_bind_password_rotation: config.settings.rotated.map(Timestamp::rfc3339),
    }))
}

pub(super) async fn write(call: &mut Call<'_, State>, input: Write) -> Result<(), Error> {
    let mut config = call.storage.get::<Config>(Config::KEY)?.unwrap_or_else(|| {
        let mut new = Config::default();
        new.settings.view.userattr.clear();
        new
    });
    config.update_passwords(call, &input)?;
    config.update_settings(call, input.settings)?;
    if let Some(skips) = input.skip_static_role_import_rotation {
        config.skip_static_role_import_rotation = skips;
    }
    RootRotation::update(call, input.rotation)?;
    events::emit(call, "config-write", "config", "");
    call.storage.put(Config::KEY, &config)
}

pub(super) async fn delete(call: &mut Call<'_, State>, _: NoParams) -> Result<(), Error> {
    RootRotation::delete(&mut call.storage)?;
    if call.storage.exists(Config::KEY)? {
        events::emit(call, "config-delete", "config", "");
    }
    call.storage.delete(Config::KEY)
}

pub(super) const MISSING: &str = "missing LDAP configuration";

/// The fields that Vault's engine accepts and never uses. Their defaults are accepted, so that a
/// configuration can be written back as it was read.
pub(super) const UNSUPPORTED: &[Unsupported] = &[
    Unsupported::field("ttl", "set the TTL on each role or set"),
    Unsupported::field("max_ttl", "set the maximum TTL on each role or set"),
    Unsupported::field("anonymous_group_search", FOR_LOGINS),
    Unsupported::field("case_sensitive_names", FOR_LOGINS),
    Unsupported::field("deny_null_bind", FOR_LOGINS).unless(&["true"]),
    Unsupported::field("discoverdn", FOR_LOGINS),
    Unsupported::field("enable_samaccountname_login", FOR_LOGINS),
    Unsupported::field("groupattr", FOR_LOGINS).unless(&["cn"]),
    Unsupported::field("groupdn", FOR_LOGINS),
    Unsupported::field("groupfilter", FOR_LOGINS)
        .unless(&["(|(memberUid={{.Username}})(member={{.UserDN}})(uniqueMember={{.UserDN}}))"]),
    Unsupported::field("use_pre111_group_cn_behavior", FOR_LOGINS),
    Unsupported::field("use_token_groups", FOR_LOGINS),
    Unsupported::field("username_as_alias", FOR_LOGINS),
];

const FOR_LOGINS: &str = "it applies to logins, so set it on the ldap auth method";

const USUAL_LENGTH: usize = 64;

/// The longest password that RACF accepts.
const RACF_LENGTH: usize = 8;

const LENGTH_MAX: usize = 1024;
