//! The interface that each database plugin implements, and the list of built-in plugins. Tests
//! substitute their own.

mod mongodb;
mod mysql;
mod pool;
mod postgres;
mod redis;
mod removal;
mod stream;
mod tls;

use std::sync::{Arc, LazyLock};

pub use postgres::PostgresSession;
use schemars::{Schema, SchemaGenerator};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use strongroom_base::log::BoxFuture;
use strongroom_sdk::password::Password;
use strongroom_sdk::request::Error;

use super::statements::expand;

/// A database with users, reached as its administrator. Its methods have no time limit of their
/// own where they may have changed something: who calls them has one, and knows that the outcome
/// is open then.
pub trait Database: Send + Sync {
    /// That it can be reached, and takes the credentials.
    fn verify(&self) -> BoxFuture<'_, Result<(), Failure>>;

    /// In one transaction, where the database has them.
    fn create<'a>(&'a self, user: &'a NewUser<'a>) -> BoxFuture<'a, Result<(), Failure>>;

    /// A new end of a user's password.
    fn renew<'a>(
        &'a self,
        username: &'a str,
        expiration: &'a str,
        statements: &'a [String],
    ) -> BoxFuture<'a, Result<(), Failure>>;

    /// Of the administrator or of another. The same once more changes nothing.
    fn set_password<'a>(
        &'a self,
        username: &'a str,
        password: &'a Password,
        statements: &'a [String],
    ) -> BoxFuture<'a, Result<(), Failure>>;

    /// Who is gone already is a success. What `rollback` has is run first, and nothing else where
    /// that was enough.
    fn remove<'a>(&'a self, user: &'a OldUser<'a>) -> BoxFuture<'a, Result<Removed, Failure>>;

    /// Whether these credentials are taken.
    fn login<'a>(
        &'a self,
        username: &'a str,
        password: &'a Password,
    ) -> BoxFuture<'a, Result<Login, Failure>>;

    /// Whether one of its addresses is a Unix socket of this machine.
    fn names_socket(&self) -> bool {
        false
    }

    /// Returns where these creation statements put a user: the hosts of MySQL accounts, or a MongoDB
    /// database. The lease records them, because an administrator may lack the right to list users.
    fn locations(&self, _creation: &[String]) -> Vec<String> {
        Vec::new()
    }

    /// Longer ones it cuts off or refuses.
    fn username_bytes_max(&self) -> usize;

    /// Whether a user can be made by these statements of a role.
    ///
    /// # Errors
    /// With a text for the operator.
    fn check_creation(&self, statements: &[String]) -> Result<(), String> {
        if expand(statements).is_empty() {
            return Err("empty creation statements".into());
        }
        Ok(())
    }

    /// Whether a role's statements say what users prove themselves with: else it is a password.
    fn takes_any_proof(&self) -> bool {
        false
    }

    /// Whether a password can be the administrator's next one: the configuration must have a place
    /// for it.
    ///
    /// # Errors
    /// With a text for the operator.
    fn check_next(&self, _password: &Password) -> Result<(), String> {
        Ok(())
    }
}

pub struct NewUser<'a> {
    pub username: &'a str,
    /// Empty of users who prove themselves otherwise.
    pub password: &'a Password,
    /// `SubjectPublicKeyInfo` in base64, of users who prove themselves with a key.
    pub public_key: &'a str,
    pub expiration: &'a str,
    pub statements: &'a [String],
}

pub struct OldUser<'a> {
    pub username: &'a str,
    pub rollback: &'a [String],
    /// None: what the database usually needs.
    pub revocation: &'a [String],
    /// See [`Database::locations`].
    pub locations: &'a [String],
    /// The user's creation was [`FailureKind::Unsaved`], so its removal need not be saved either.
    pub is_unsaved: bool,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Removed {
    Now,
    /// There was nobody of this name.
    Before,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Login {
    Taken,
    Refused,
    /// The database does not look at the password: the user may not log in, or not from here.
    Unknown,
}

/// Why a database did not do what it was asked for. The text has no secrets in it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Failure {
    pub kind: FailureKind,
    pub text: String,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum FailureKind {
    /// Nothing was asked of it yet: it cannot be reached, or all connections are in use.
    Unreachable,
    /// It does not take the administrator's credentials. Nothing was changed.
    Credentials,
    /// It said no, and what had been done before was undone.
    Refused,
    /// It may have been done, in part or in whole.
    Unknown,
    /// It took effect, but the database could not write it to disk and will forget it at a restart.
    Unsaved,
}

impl Failure {
    pub fn new(kind: FailureKind, text: impl Into<String>) -> Self {
        Self { kind, text: text.into() }
    }

    /// Whether the database is as it was.
    pub fn is_without_effect(&self) -> bool {
        !matches!(self.kind, FailureKind::Unknown | FailureKind::Unsaved)
    }

    /// For whoever asked.
    pub(super) fn told(self) -> Error {
        Error::Failed(self.text)
    }

    /// For what is tried again: a database that is down is waited for.
    pub(super) fn retried(self) -> Error {
        match self.kind {
            FailureKind::Unreachable => Error::Unavailable(self.text),
            _ => Error::Failed(self.text),
        }
    }

    /// For what must be done in the end: only a database that says no may be given up.
    pub(super) fn awaited(self) -> Error {
        match self.kind {
            FailureKind::Refused => Error::Failed(self.text),
            _ => Error::Unavailable(self.text),
        }
    }
}

impl From<Error> for Failure {
    /// Of what is refused before the database is asked.
    fn from(error: Error) -> Self {
        Self::new(FailureKind::Refused, error.to_string())
    }
}

/// What a plugin reads of a connection's configuration.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub struct Details {
    pub connection_url: String,
    pub username: String,
    pub password: Password,
    /// Of a rotation that was begun: tried where the other is refused. Stored elsewhere.
    #[serde(skip)]
    pub password_next: Password,
    pub max_open_connections: i64,
    pub max_idle_connections: i64,
    /// Seconds; 0: without limit.
    pub max_connection_lifetime: u64,
    pub username_template: String,
    pub disable_escaping: bool,
    pub tls_ca: String,
    pub tls_certificate: String,
    pub tls_server_name: String,
    pub tls_skip_verify: bool,
    /// PEM, of certificate and key.
    pub tls_certificate_key: Password,
    /// PEM, of the certificate's key.
    pub private_key: Password,
    /// `password` or `scram-sha-256`.
    pub password_authentication: String,
    /// What one kind of database alone reads.
    pub own: Map<String, Value>,
    /// As they were written, for whoever reads the configuration.
    pub shown: Map<String, Value>,
    /// Set by every write. A record without it predates the refusal of settings that have no
    /// effect, and must still open so that its leases can be revoked.
    pub is_strict: bool,
}

impl Details {
    /// Refuses a field or an option that is set although it can have no effect.
    ///
    /// # Errors
    /// A text for the operator, if the record [is strict](Self::is_strict).
    fn refuse(&self, name: &str, reason: &str) -> Result<(), String> {
        if self.is_strict { Err(format!("`{name}` is not supported: {reason}")) } else { Ok(()) }
    }

    /// Returns the first of these fields that is set to anything but its default.
    fn first_set<'n>(&self, names: impl IntoIterator<Item = &'n str>) -> Option<&'n str> {
        names.into_iter().find(|name| match (*name, self.shown.get(*name)) {
            ("tls_certificate_key", _) => !self.tls_certificate_key.is_empty(),
            ("private_key", _) => !self.private_key.is_empty(),
            ("password_authentication", Some(value)) if value == "password" => false,
            // An imported record has its numbers and switches as the client sent them.
            (_, Some(Value::String(text))) => !matches!(text.as_str(), "" | "0" | "false"),
            (_, Some(value)) => value != 0 && value != false,
            (_, None) => false,
        })
    }
}

/// Opens connections' databases: what the server has, or a test's.
pub trait Plugins: Send + Sync {
    /// Does not connect yet.
    ///
    /// # Errors
    /// With a text for the operator, where the details are not such that it could.
    fn open(&self, plugin: &str, details: &Details) -> Result<Arc<dyn Database>, String>;

    /// The template of users' names, where the operator gives none.
    fn usual_template(&self, plugin: &str) -> Option<&'static str>;

    /// A URL as it may be shown, where it has a password in it.
    fn masked_url(&self, _plugin: &str, _url: &str) -> Option<String> {
        None
    }
}

/// A kind of database. A new one is a folder of its own, and a line in [`BUILTIN`].
struct Kind {
    /// As connections name it: `plugin_name`.
    name: &'static str,
    usual_template: &'static str,
    open: fn(&Details) -> Result<Arc<dyn Database>, String>,
    masked_url: fn(&str) -> Option<String>,
    /// What it alone reads of a connection's configuration: the type that [`Details::own`] becomes.
    own: fn(&mut SchemaGenerator) -> Schema,
    /// The fields of [`Details`] that it does not read.
    unused: &'static [&'static str],
}

impl Kind {
    fn has_own(&self, name: &str) -> bool {
        let schema = (self.own)(&mut SchemaGenerator::default());
        schema.get("properties").and_then(|own| own.get(name)).is_some()
    }

    /// Refuses fields that only other plugins read, but for [`unrecognized`] ones.
    fn check_fields(&self, details: &Details) -> Result<(), String> {
        let own = details.own.keys().map(String::as_str);
        let foreign = own.filter(|name| !matches!(*name, "host" | "port") && !self.has_own(name));
        match details.first_set(foreign.chain(self.unused.iter().copied())) {
            Some(name) => details.refuse(name, &format!("{} does not use it; clear it", self.name)),
            None => Ok(()),
        }
    }
}

/// By name.
const BUILTIN: [&Kind; 8] = [
    &mongodb::KIND,
    &mysql::AURORA,
    &mysql::MYSQL,
    &mysql::LEGACY,
    &mysql::RDS,
    &postgres::KIND,
    &redis::KIND,
    &redis::VALKEY,
];

/// As `sys/plugins/catalog` lists them, sorted.
#[expect(clippy::indexing_slicing, reason = "computed while the program is built")]
pub const KINDS: &[&str] = &{
    let mut names = [""; BUILTIN.len()];
    let mut at = 0;
    while at < names.len() {
        names[at] = BUILTIN[at].name;
        at += 1;
    }
    names
};

/// The plugins of this program.
pub struct Builtin;

impl Builtin {
    fn find(plugin: &str) -> Option<&'static Kind> {
        BUILTIN.into_iter().find(|kind| kind.name == plugin)
    }
}

impl Plugins for Builtin {
    fn open(&self, plugin: &str, details: &Details) -> Result<Arc<dyn Database>, String> {
        let kind = Self::find(plugin);
        let kind = kind.ok_or_else(|| format!("plugin not found in the catalog: {plugin}"))?;
        kind.check_fields(details)?;
        (kind.open)(details)
    }

    fn usual_template(&self, plugin: &str) -> Option<&'static str> {
        Self::find(plugin).map(|kind| kind.usual_template)
    }

    fn masked_url(&self, plugin: &str, url: &str) -> Option<String> {
        Self::find(plugin).and_then(|kind| (kind.masked_url)(url))
    }
}

/// What single kinds read of a connection's configuration, beside what all have: each parameter
/// with its schema.
pub(super) fn own_parameters() -> &'static Map<String, Value> {
    static PARAMETERS: LazyLock<Map<String, Value>> = LazyLock::new(|| {
        let mut parameters = Map::new();
        for kind in BUILTIN {
            let schema = (kind.own)(&mut SchemaGenerator::default());
            let properties = schema.get("properties").and_then(Value::as_object).cloned();
            parameters.extend(properties.unwrap_or_default());
        }
        parameters
    });
    &PARAMETERS
}

/// Returns `host` and `port` if a request sends them to a plugin that takes its address from the URL.
/// They ask for no restriction, so as in Vault they draw the warning that any unknown field does.
pub(super) fn unrecognized(plugin: &str, sent: &Map<String, Value>) -> Vec<&'static str> {
    let is_unknown = |name: &str| Builtin::find(plugin).is_some_and(|kind| !kind.has_own(name));
    ["host", "port"]
        .into_iter()
        .filter(|name| sent.contains_key(*name) && is_unknown(name))
        .collect()
}

/// As Go shows a password in a URL.
const MASK: &str = "xxxxx";

/// Fields that have no effect on a connection without TLS.
const NEED_TLS: [&str; 4] =
    ["private_key", "tls_certificate", "tls_certificate_key", "tls_server_name"];
