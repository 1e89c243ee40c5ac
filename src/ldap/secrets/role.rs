//! The `role/` endpoints. A dynamic role holds the LDIF templates that create and delete a user.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strongroom_base::clock::Timestamp;
use strongroom_base::rng::Rng;
use strongroom_base::text::base64;
use strongroom_sdk::framework::{Call, Seconds};
use strongroom_sdk::name_template::{Document, Piece, Template, TemplateContext};
use strongroom_sdk::password::Password;
use strongroom_sdk::request::{Error, Keys};

use super::ldif::{self, Record};
use super::names::{self, Name, Prefix};
use super::{State, events, seconds};

#[derive(Clone, Default, Deserialize, Eq, JsonSchema, PartialEq, Serialize)]
pub(super) struct Role {
    /// The template of the LDIF that creates a user.
    pub(super) creation_ldif: String,
    /// The template of the LDIF that runs when the lease ends.
    pub(super) deletion_ldif: String,
    /// The template of the LDIF that undoes a failed creation, or empty to use `deletion_ldif`.
    pub(super) rollback_ldif: String,
    /// The template of the username, or empty for the default.
    pub(super) username_template: String,
    /// The TTL of a lease in seconds, or 0 for the mount's default.
    pub(super) default_ttl: u64,
    /// The maximum lifetime of a lease in seconds, or 0 for the mount's.
    pub(super) max_ttl: u64,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Write {
    /// The name of the role. It may contain slashes, and its case is ignored.
    name: String,
    /// The template of the LDIF that creates a user, as text or in base64. It can use fields such as
    /// `{{.Username}}` and `{{.Password}}`. A new role requires it.
    creation_ldif: Option<String>,
    /// The template of the LDIF that runs when the lease ends, as text or in base64. A new role
    /// requires it.
    deletion_ldif: Option<String>,
    /// The template of the LDIF that undoes a creation that has failed part of the way, as text or in
    /// base64. By default, `deletion_ldif` is used.
    rollback_ldif: Option<String>,
    /// The template of the username, with the fields `.DisplayName` and `.RoleName`. The default is
    /// `v_{{.DisplayName}}_{{.RoleName}}_{{random 10}}_{{unix_time}}`.
    username_template: Option<String>,
    /// The TTL of a lease, in seconds or as a duration. The default is the mount's.
    default_ttl: Option<Seconds>,
    /// The maximum lifetime of a lease, in seconds or as a duration. The default is the mount's.
    max_ttl: Option<Seconds>,
}

/// The values of an LDIF template's fields.
#[derive(Clone, Deserialize, Serialize)]
pub(super) struct Fields {
    pub(super) username: String,
    pub(super) password: Password,
    pub(super) display_name: String,
    pub(super) role: String,
    pub(super) issued: Timestamp,
    pub(super) expires: Timestamp,
}

impl Role {
    pub(super) fn find<S>(call: &mut Call<'_, S>, name: &str) -> Result<Option<Self>, Error> {
        call.storage.get(&key(name))
    }

    /// Returns a username, and whether the template gives a different one each time.
    pub(super) fn username<S>(
        &self,
        call: &Call<'_, S>,
        role: &str,
        display_name: &str,
    ) -> Result<(String, bool), String> {
        let text =
            if self.username_template.is_empty() { USERNAME } else { &self.username_template };
        let template = Template::parse(text, &["DisplayName", "RoleName"])?;
        let fields = &[("DisplayName", display_name), ("RoleName", role)];
        let username = template.render(TemplateContext { fields, now: call.now, rng: call.rng })?;
        // A template that is read from a file ends in a line break.
        match username.trim() {
            "" => Err("the username is empty".into()),
            username => Ok((username.into(), template.is_unique(fields, call.now, call.rng)?)),
        }
    }

    pub(super) fn check<S>(&self, call: &Call<'_, S>, name: &str) -> Result<(), String> {
        self.username(call, name, "token")
            .map_err(|why| format!("invalid username_template: {why}"))?;
        let sample = Fields {
            username: "user".into(),
            password: Password::new("password"),
            display_name: "token".into(),
            role: name.into(),
            issued: call.now,
            expires: call.now,
        };
        for (field, template, is_required) in [
            ("creation_ldif", &self.creation_ldif, true),
            ("deletion_ldif", &self.deletion_ldif, true),
            ("rollback_ldif", &self.rollback_ldif, false),
        ] {
            if !template.is_empty() {
                sample
                    .check(template, call.rng)
                    .map_err(|why| format!("invalid {field}: {why}"))?;
            } else if is_required {
                return Err(format!("missing {field}"));
            }
        }
        if self.max_ttl > 0 && self.default_ttl > self.max_ttl {
            return Err("default_ttl must not be greater than max_ttl".into());
        }
        Ok(())
    }
}

impl Fields {
    /// Renders and parses an LDIF template.
    pub(super) fn records(
        &self,
        template: &str,
        now: Timestamp,
        rng: &dyn Rng,
    ) -> Result<Vec<Record>, String> {
        ldif::parse(&self.render(template, now, rng)?)
            .map_err(|why| format!("LDIF is invalid: {why}"))
    }

    fn render(&self, template: &str, now: Timestamp, rng: &dyn Rng) -> Result<Vec<Piece>, String> {
        let fields: [(&str, &str); 8] = [
            ("Username", &self.username),
            ("Password", self.password.expose()),
            ("DisplayName", &self.display_name),
            ("RoleName", &self.role),
            ("IssueTime", &self.issued.rfc3339_seconds()),
            ("IssueTimeSeconds", &self.issued.seconds().to_string()),
            ("ExpirationTime", &self.expires.rfc3339_seconds()),
            ("ExpirationTimeSeconds", &self.expires.seconds().to_string()),
        ];
        Document::parse(template, &fields.map(|(name, _)| name))
            .and_then(|document| document.render(TemplateContext { fields: &fields, now, rng }))
            .map_err(|why| format!("invalid template: {why}"))
    }

    fn check(&self, template: &str, rng: &dyn Rng) -> Result<(), String> {
        let builds_dn =
            |piece: &Piece| matches!(piece, Piece::Substituted(text) if ldif::looks_like_dn(text));
        if self.render(template, self.issued, rng)?.iter().any(builds_dn) {
            return Err("an action must not build a DN: write it as cn={{.Username}},dc=…".into());
        }
        let first = self.records(template, self.issued, rng)?;
        let later = self.records(template, self.issued.plus(OVER_A_YEAR), rng)?;
        if !first.iter().map(|record| &record.dn).eq(later.iter().map(|record| &record.dn)) {
            return Err("a DN is random or depends on the time, so the entry could not be found \
                        again: move that part to username_template"
                .into());
        }
        Ok(())
    }
}

pub(super) async fn list(call: &mut Call<'_, State>, input: Prefix) -> Result<Keys, Error> {
    input.list(call, DIRECTORY)
}

pub(super) async fn exists(call: &mut Call<'_, State>, input: Name) -> Result<bool, Error> {
    call.storage.exists(&key(&input.parse()?))
}

pub(super) async fn read(call: &mut Call<'_, State>, input: Name) -> Result<Option<Role>, Error> {
    Role::find(call, &input.parse()?)
}

pub(super) async fn write(call: &mut Call<'_, State>, input: Write) -> Result<(), Error> {
    let name = names::parse(&input.name)?;
    let known = Role::find(call, &name)?;
    let operation = if known.is_some() { "role-update" } else { "role-create" };
    events::emit(call, operation, &format!("role/{name}"), &name);
    let known = known.unwrap_or_default();
    let decoded = |text: String| base64::decode_text(&text).unwrap_or(text);
    let role = Role {
        creation_ldif: input.creation_ldif.map_or(known.creation_ldif, decoded),
        deletion_ldif: input.deletion_ldif.map_or(known.deletion_ldif, decoded),
        rollback_ldif: input.rollback_ldif.map_or(known.rollback_ldif, decoded),
        username_template: input.username_template.unwrap_or(known.username_template),
        default_ttl: seconds("default_ttl", input.default_ttl)?.unwrap_or(known.default_ttl),
        max_ttl: seconds("max_ttl", input.max_ttl)?.unwrap_or(known.max_ttl),
    };
    role.check(call, &name).map_err(Error::BadRequest)?;
    call.storage.put(&key(&name), &role)
}

pub(super) async fn delete(call: &mut Call<'_, State>, input: Name) -> Result<(), Error> {
    let name = input.parse()?;
    if call.storage.exists(&key(&name))? {
        events::emit(call, "role-delete", &format!("role/{name}"), &name);
    }
    call.storage.delete(&key(&name))
}

pub(super) fn key(name: &str) -> String {
    format!("{DIRECTORY}/{name}")
}

const DIRECTORY: &str = "role";

const USERNAME: &str = "v_{{.DisplayName}}_{{.RoleName}}_{{random 10}}_{{unix_time}}";

/// A time after which every part of a date and a time of day differs.
const OVER_A_YEAR: Duration = Duration::from_secs(400 * 86_400 + 3661);
