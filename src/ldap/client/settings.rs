//! The directory settings that the configurations of both plugins have.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strongroom_base::clock::Timestamp;
use strongroom_base::secret::Secret;
use strongroom_sdk::destination::{Credential, Destinations, check_change};
use strongroom_sdk::framework::{Call, Seconds};
use strongroom_sdk::password::Password;
use strongroom_sdk::request::Error;

use super::names::is_attribute;
use super::root::Rotation;
use super::transport::tls_config;
use super::{FilterTemplate, check_urls, parse_dn};

/// The request fields. A configuration's input includes them with `#[serde(flatten)]`.
#[derive(Default, Deserialize, JsonSchema)]
pub struct SettingsFields {
    /// The server's URL, as `ldap://HOST[:PORT]` or `ldaps://HOST[:PORT]`. Several URLs, separated
    /// by commas, are tried in order. The default is `ldap://127.0.0.1`.
    pub url: Option<String>,
    /// The DN of the account that the mount binds as.
    pub binddn: Option<String>,
    /// The password of `binddn`. It is never returned.
    pub bindpass: Option<Secret<String>>,
    /// The PEM-encoded CA certificates that verify the server. The default is the system's CAs.
    pub certificate: Option<String>,
    /// A PEM-encoded certificate to present to the server.
    pub client_tls_cert: Option<String>,
    /// The PEM-encoded private key of `client_tls_cert`. It is never returned.
    pub client_tls_key: Option<Secret<String>>,
    /// Secures `ldap://` connections with StartTLS. The default is false.
    pub starttls: Option<bool>,
    /// Skips the verification of the server's certificate, which exposes passwords to anyone on the
    /// network path. The default is false.
    pub insecure_tls: Option<bool>,
    /// The oldest TLS version to use, from `tls10` to `tls13`. Versions before `tls12`, which is the
    /// default, are never negotiated.
    pub tls_min_version: Option<String>,
    /// The newest TLS version to use: `tls12`, which is the default, or `tls13`.
    pub tls_max_version: Option<String>,
    /// How long to wait for a server before trying the next URL, in seconds or as a duration. The
    /// default is 30 seconds.
    pub connection_timeout: Option<Seconds>,
    /// How long to wait for the result of one operation, in seconds or as a duration. The default
    /// is 90 seconds.
    pub request_timeout: Option<Seconds>,
    /// The number of entries to request in each page of a search. The default, 0, turns paging off.
    pub max_page_size: Option<i64>,
    /// When searches follow aliases: `never`, which is the default, `finding`, `searching` or
    /// `always`.
    pub dereference_aliases: Option<String>,
    /// The DN below which users are found, such as `ou=people,dc=example,dc=com`.
    pub userdn: Option<String>,
    /// The attribute that holds a user's name, such as `uid`. The default is `cn`.
    pub userattr: Option<String>,
    /// A template of the filter that finds a user, with the fields `UserAttr` and `Username`. The
    /// default is `({{.UserAttr}}={{.Username}})`.
    pub userfilter: Option<String>,
    /// The domain that completes a username to a `userPrincipalName` of Active Directory.
    pub upndomain: Option<String>,
    /// With `upndomain`, also accepts a user's `sAMAccountName`. The default is false.
    pub enable_samaccountname_login: Option<bool>,
    /// Searches for the user's DN anonymously if there is no `bindpass`. The default is false.
    pub discoverdn: Option<bool>,
    /// Deprecated. An empty password is refused regardless of this field.
    pub deny_null_bind: Option<bool>,
    /// The DN below which groups are found. Without it, groups are not searched.
    pub groupdn: Option<String>,
    /// A template of the filter that finds a user's groups, with the fields `UserDN` and `Username`.
    /// The default matches `memberUid`, `member` and `uniqueMember`.
    pub groupfilter: Option<String>,
    /// The attribute that names the groups in the entries that `groupfilter` finds, such as
    /// `memberOf`. The default is `cn`.
    pub groupattr: Option<String>,
    /// Searches for groups anonymously. The default is false.
    pub anonymous_group_search: Option<bool>,
    /// Takes a user's groups, including nested ones, from Active Directory's `tokenGroups`. The
    /// default is false.
    pub use_token_groups: Option<bool>,
    /// Takes a group's name from its DN only if `CN` is in upper case, as Vault did before 1.1.1.
    /// The default is false.
    pub use_pre111_group_cn_behavior: Option<bool>,
    /// Makes the names of user and group mappings case-sensitive. The default is false.
    pub case_sensitive_names: Option<bool>,
    /// Names the entity alias after the login name instead of `userattr`. The default is false.
    pub username_as_alias: Option<bool>,
}

/// The stored settings. They contain secrets, so a read shows only [`Self::view`].
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub struct Settings {
    pub view: SettingsView,
    pub bindpass: Password,
    /// When the mount last rotated `bindpass`.
    pub rotated: Option<Timestamp>,
    pub(super) client_tls_cert: String,
    pub(super) client_tls_key: Password,
    pub(super) rotation: Rotation,
}

/// The settings that a read of the configuration shows with `#[serde(flatten)]`.
#[derive(Clone, Debug, Deserialize, JsonSchema, Serialize)]
#[serde(default)]
pub struct SettingsView {
    /// The servers' URLs, separated by commas.
    pub url: String,
    /// The DN of the account that the mount binds as.
    pub binddn: String,
    /// The PEM-encoded CA certificates that verify the server.
    pub certificate: String,
    /// Whether `ldap://` connections use StartTLS.
    pub starttls: bool,
    /// Whether the server's certificate is left unverified.
    pub insecure_tls: bool,
    /// The oldest TLS version to use.
    pub tls_min_version: String,
    /// The newest TLS version to use.
    pub tls_max_version: String,
    /// The seconds to wait for a server before trying the next.
    pub connection_timeout: u64,
    /// The seconds to wait for the result of one operation.
    pub request_timeout: u64,
    /// The number of entries in each page of a search, or 0 for no paging.
    pub max_page_size: i64,
    /// When searches follow aliases.
    pub dereference_aliases: String,
    /// The DN below which users are found.
    pub userdn: String,
    /// The attribute that holds a user's name.
    pub userattr: String,
    /// The template of the filter that finds a user.
    pub userfilter: String,
    /// The domain that completes a username to a `userPrincipalName`.
    pub upndomain: String,
    /// Whether a `sAMAccountName` is accepted with `upndomain`.
    pub enable_samaccountname_login: bool,
    /// Whether a user's DN is searched for anonymously.
    pub discoverdn: bool,
    /// Deprecated. An empty password is always refused.
    pub deny_null_bind: bool,
    /// The DN below which groups are found.
    pub groupdn: String,
    /// The template of the filter that finds a user's groups.
    pub groupfilter: String,
    /// The attribute that names the groups.
    pub groupattr: String,
    /// Whether groups are searched for anonymously.
    pub anonymous_group_search: bool,
    /// Whether groups come from `tokenGroups`.
    pub use_token_groups: bool,
    /// Whether a group's name is taken from its DN only if `CN` is in upper case.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub use_pre111_group_cn_behavior: Option<bool>,
    /// Whether the names of user and group mappings are case-sensitive.
    pub case_sensitive_names: bool,
    /// Whether the entity alias is named after the login name.
    pub username_as_alias: bool,
}

impl Default for SettingsView {
    fn default() -> Self {
        Self {
            url: URL.into(),
            binddn: String::new(),
            certificate: String::new(),
            starttls: false,
            insecure_tls: false,
            tls_min_version: "tls12".into(),
            tls_max_version: "tls12".into(),
            connection_timeout: CONNECTION_SECONDS,
            request_timeout: REQUEST_SECONDS,
            max_page_size: 0,
            dereference_aliases: "never".into(),
            userdn: String::new(),
            userattr: ATTRIBUTE.into(),
            userfilter: USER_FILTER.into(),
            upndomain: String::new(),
            enable_samaccountname_login: false,
            discoverdn: false,
            deny_null_bind: true,
            groupdn: String::new(),
            groupfilter: GROUP_FILTER.into(),
            groupattr: ATTRIBUTE.into(),
            anonymous_group_search: false,
            use_token_groups: false,
            use_pre111_group_cn_behavior: None,
            case_sensitive_names: false,
            username_as_alias: false,
        }
    }
}

impl Settings {
    /// Applies the fields that a request has, and checks the result.
    ///
    /// # Errors
    /// Fails with a message that names the invalid field. It also fails if the stored `bindpass`
    /// would go to another server, unless the caller sends it again or has `sudo`.
    pub fn update<S>(
        &mut self,
        call: &Call<'_, S>,
        mut fields: SettingsFields,
    ) -> Result<(), Error> {
        let before = self.view.clone();
        let bindpass = fields.bindpass.take().map(Password::from);
        set_text(&mut self.client_tls_cert, fields.client_tls_cert.take());
        set(&mut self.client_tls_key, fields.client_tls_key.take().map(Password::from));
        self.view.apply(fields)?;
        self.check().map_err(Error::BadRequest)?;
        if self.view.binddn != before.binddn
            || bindpass.as_ref().is_some_and(|new| *new != self.bindpass)
        {
            self.rotation.forget();
        }
        if let Some(field) = self.view.exposure_since(&before) {
            self.check_destination(call, field, bindpass.is_some())?;
        }
        set(&mut self.bindpass, bindpass);
        Ok(())
    }

    /// Checks a change of `field` that sends the bind password to another server. `is_supplied`
    /// says whether the request has a `bindpass`.
    ///
    /// # Errors
    /// Fails unless the password is supplied or the caller has `sudo`.
    pub fn check_destination<S>(
        &mut self,
        call: &Call<'_, S>,
        field: &'static str,
        is_supplied: bool,
    ) -> Result<(), Error> {
        if self.bindpass.is_empty() {
            return Ok(());
        }
        let to = |endpoints| Destinations { credential: Credential::Stored("bindpass"), endpoints };
        check_change(call, &to(Vec::new()), &to(vec![(field, String::new())]), is_supplied)?;
        if !call.caller.is_some_and(|caller| caller.has_sudo) {
            // The caller has not shown that it knows the passwords of an unfinished rotation.
            self.rotation.forget();
        }
        Ok(())
    }

    /// Returns whether there is an account to bind as.
    pub fn has_account(&self) -> bool {
        !self.view.binddn.is_empty() && !self.bindpass.is_empty()
    }

    /// Returns `userattr`, or its default if it is empty.
    pub fn userattr(&self) -> &str {
        or(&self.view.userattr, ATTRIBUTE)
    }

    /// Returns `groupattr`, or its default if it is empty.
    pub fn groupattr(&self) -> &str {
        or(&self.view.groupattr, ATTRIBUTE)
    }

    /// Returns `userfilter`, or its default if it is empty.
    pub fn userfilter(&self) -> &str {
        or(&self.view.userfilter, USER_FILTER)
    }

    /// Returns whether `userfilter` is something other than the default.
    pub fn has_own_userfilter(&self) -> bool {
        self.userfilter() != USER_FILTER
    }

    /// Returns `groupfilter`, or its default if it is empty.
    pub fn groupfilter(&self) -> &str {
        or(&self.view.groupfilter, GROUP_FILTER)
    }

    /// Returns `url`, or its default if it is empty.
    pub fn urls(&self) -> &str {
        or(&self.view.url, URL)
    }

    /// Returns the passwords that the account may have, the most likely first.
    pub(super) fn bind_passwords(&self) -> Vec<&Password> {
        let others = self.rotation.candidates().filter(|other| **other != self.bindpass);
        [&self.bindpass].into_iter().chain(others).collect()
    }

    pub(super) fn connection_timeout(&self) -> Duration {
        seconds_or(self.view.connection_timeout, CONNECTION_SECONDS)
    }

    pub(super) fn request_timeout(&self) -> Duration {
        seconds_or(self.view.request_timeout, REQUEST_SECONDS)
    }

    /// Returns the value of a search's `derefAliases`.
    pub(super) fn dereference(&self) -> Option<u8> {
        match self.view.dereference_aliases.as_str() {
            "" | "never" => Some(0),
            "searching" => Some(1),
            "finding" => Some(2),
            "always" => Some(3),
            _ => None,
        }
    }

    pub(super) fn check(&self) -> Result<(), String> {
        let view = &self.view;
        check_urls(self.urls()).map_err(|why| format!("invalid url: {why}"))?;
        let (min, max) = (&view.tls_min_version, &view.tls_max_version);
        for (field, version) in [("tls_min_version", min), ("tls_max_version", max)] {
            if !["tls10", "tls11", "tls12", "tls13"].contains(&version.as_str()) {
                return Err(format!("invalid '{field}'"));
            }
        }
        if max < min {
            return Err(
                "'tls_max_version' must be greater than or equal to 'tls_min_version'".into()
            );
        }
        tls_config(self)?;
        self.dereference()
            .ok_or("invalid dereference_aliases: use never, finding, searching or always")?;
        if i32::try_from(view.max_page_size).is_err() {
            return Err(format!("max_page_size must be at most {}", i32::MAX));
        }
        for (field, name) in [("userattr", self.userattr()), ("groupattr", self.groupattr())] {
            if !is_attribute(name) {
                return Err(format!("invalid {field}: use the name of one attribute, such as cn"));
            }
        }
        for (field, dn) in [("userdn", &view.userdn), ("groupdn", &view.groupdn)] {
            if !dn.is_empty() && parse_dn(dn).is_none() {
                return Err(format!(
                    "invalid {field}: use a DN such as ou=people,dc=example,dc=com"
                ));
            }
        }
        let sample = [("UserAttr", self.userattr()), ("UserDN", "cn=name"), ("Username", "name")];
        for (field, text, fields) in [
            ("userfilter", self.userfilter(), FilterTemplate::USER_FIELDS),
            ("groupfilter", self.groupfilter(), FilterTemplate::GROUP_FIELDS),
        ] {
            let filter =
                FilterTemplate::parse(text, fields).and_then(|parsed| parsed.render(&sample));
            filter.map_err(|why| format!("invalid {field}: {why}"))?;
        }
        Ok(())
    }
}

impl SettingsView {
    fn apply(&mut self, fields: SettingsFields) -> Result<(), Error> {
        set_text(&mut self.url, fields.url.map(|url| url.to_lowercase()));
        set_text(&mut self.binddn, fields.binddn);
        set(&mut self.certificate, fields.certificate);
        set(&mut self.starttls, fields.starttls);
        set(&mut self.insecure_tls, fields.insecure_tls);
        set_text(&mut self.tls_min_version, fields.tls_min_version);
        set_text(&mut self.tls_max_version, fields.tls_max_version);
        set(
            &mut self.connection_timeout,
            seconds("connection_timeout", fields.connection_timeout)?,
        );
        set(&mut self.request_timeout, seconds("request_timeout", fields.request_timeout)?);
        set(&mut self.max_page_size, fields.max_page_size);
        set_text(&mut self.dereference_aliases, fields.dereference_aliases);
        set_text(&mut self.userdn, fields.userdn);
        set_text(&mut self.userattr, fields.userattr.map(|name| name.to_lowercase()));
        set_text(&mut self.userfilter, fields.userfilter);
        set_text(&mut self.upndomain, fields.upndomain);
        set(&mut self.enable_samaccountname_login, fields.enable_samaccountname_login);
        set(&mut self.discoverdn, fields.discoverdn);
        set(&mut self.deny_null_bind, fields.deny_null_bind);
        set_text(&mut self.groupdn, fields.groupdn);
        set_text(&mut self.groupfilter, fields.groupfilter);
        set_text(&mut self.groupattr, fields.groupattr);
        set(&mut self.anonymous_group_search, fields.anonymous_group_search);
        set(&mut self.use_token_groups, fields.use_token_groups);
        set(&mut self.use_pre111_group_cn_behavior, fields.use_pre111_group_cn_behavior.map(Some));
        set(&mut self.case_sensitive_names, fields.case_sensitive_names);
        set(&mut self.username_as_alias, fields.username_as_alias);
        Ok(())
    }

    /// Returns the field whose change lets another server or the network see the bind password.
    fn exposure_since(&self, before: &Self) -> Option<&'static str> {
        let is_known = |url: &str| before.url.split(',').any(|known| known.trim() == url.trim());
        let changes = [
            ("url", !self.url.split(',').all(is_known)),
            ("certificate", self.certificate.trim() != before.certificate.trim()),
            ("starttls", before.starttls && !self.starttls),
            ("insecure_tls", self.insecure_tls && !before.insecure_tls),
        ];
        changes.into_iter().find(|(_, has_changed)| *has_changed).map(|(field, _)| field)
    }
}

fn set<T>(setting: &mut T, value: Option<T>) {
    if let Some(value) = value {
        *setting = value;
    }
}

/// Drops the byte order mark and the line ends that a value from a file may have. Spaces stay,
/// because a DN may end in an escaped one, and clients compare what they read with what they wrote.
fn set_text(setting: &mut String, value: Option<String>) {
    let is_from_file = |letter| matches!(letter, '\u{feff}' | '\r' | '\n');
    set(setting, value.map(|value| value.trim_matches(is_from_file).to_owned()));
}

fn or<'t>(text: &'t str, default: &'t str) -> &'t str {
    if text.trim().is_empty() { default } else { text.trim() }
}

fn seconds(field: &str, value: Option<Seconds>) -> Result<Option<u64>, Error> {
    let checked = |value: Seconds| u32::try_from(value.0).map(u64::from);
    let invalid =
        |_| Error::BadRequest(format!("{field} must be between 0 and {} seconds", u32::MAX));
    value.map(checked).transpose().map_err(invalid)
}

fn seconds_or(seconds: u64, default: u64) -> Duration {
    Duration::from_secs(if seconds == 0 { default } else { seconds })
}

const URL: &str = "ldap://127.0.0.1";

const ATTRIBUTE: &str = "cn";

const USER_FILTER: &str = "({{.UserAttr}}={{.Username}})";

const GROUP_FILTER: &str =
    "(|(memberUid={{.Username}})(member={{.UserDN}})(uniqueMember={{.UserDN}}))";

const CONNECTION_SECONDS: u64 = 30;

const REQUEST_SECONDS: u64 = 90;
