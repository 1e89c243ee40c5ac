//! The engine's use of the directory: one connection for each request, opened when it is first needed.

use std::sync::Arc;
use std::time::Duration;

use strongroom_sdk::framework::Call;
use strongroom_sdk::password::Password;
use strongroom_sdk::request::Error;

use super::State;
use super::config::Config;
use super::ldif::{Action, Record};
use crate::client::{
    self, Change, Code, Connection, Entry, Filter, FilterTemplate, Scope, Search, Settings,
};

pub(super) struct Directory {
    config: Arc<Config>,
    /// The configuration's settings, with timeouts that fit into the time of one request.
    settings: Settings,
    connection: Option<Connection>,
}

/// A failure of work that involves the directory.
#[derive(Debug, thiserror::Error)]
pub(super) enum Failure {
    /// There is no bound connection, so nothing was sent.
    #[error("{0}")]
    Unbound(String),
    /// The account is missing or ambiguous.
    #[error("{0}")]
    NoAccount(String),
    #[error(transparent)]
    Operation(#[from] client::Error),
    #[error(transparent)]
    Request(#[from] Error),
}

impl Failure {
    /// Returns whether nothing was changed, and the same attempt would fail again.
    pub(super) fn is_refusal(&self) -> bool {
        match self {
            Self::Unbound(_) => false,
            Self::NoAccount(_) => true,
            Self::Operation(error) => error.is_certainly_not_done() && !error.is_outage(),
            Self::Request(error) => error.is_callers(),
        }
    }

    pub(super) fn is_without_effect(&self) -> bool {
        !matches!(self, Self::Operation(error) if !error.is_certainly_not_done())
    }

    /// Returns the result code, if the directory has answered.
    pub(super) fn code(&self) -> Option<Code> {
        match self {
            Self::Operation(client::Error::Refused { code, .. }) => Some(*code),
            _ => None,
        }
    }

    /// Returns the error for a client.
    pub(super) fn told(self) -> Error {
        match self {
            Self::Request(error) => error,
            other => Error::Failed(other.to_string()),
        }
    }

    /// Returns the error for work that is retried. Only a refusal can make a lease irrevocable.
    pub(super) fn retried(self) -> Error {
        match self {
            Self::Request(error) => error,
            other if other.is_refusal() => other.told(),
            other => Error::Unavailable(other.to_string()),
        }
    }
}

impl Directory {
    pub(super) fn open(call: &mut Call<'_, State>) -> Result<Self, Error> {
        let config = Config::require(call)?;
        let mut settings = config.settings.clone();
        let limit = |seconds: u64, max: u64| if seconds == 0 { max } else { seconds.min(max) };
        let connection_seconds_max =
            if settings.urls().contains(',') { FAILOVER_SECONDS_MAX } else { REQUEST_SECONDS_MAX };
        let view = &mut settings.view;
        view.connection_timeout = limit(view.connection_timeout, connection_seconds_max);
        view.request_timeout = limit(view.request_timeout, REQUEST_SECONDS_MAX);
        Ok(Self { config, settings, connection: None })
    }

    /// Connects only to those of the configured URLs that are among `urls`, if there are any.
    pub(super) fn prefer(&mut self, urls: &[String]) {
        let mut shared = self.config.urls();
        shared.retain(|url| urls.contains(url));
        if !shared.is_empty() {
            self.settings.view.url = shared.join(",");
        }
    }

    /// Returns the DN of an account as the directory spells it. It is searched for if `dn` is empty.
    pub(super) async fn find_account(
        &mut self,
        username: &str,
        dn: &str,
    ) -> Result<String, Failure> {
        let attributes = &["userPrincipalName", "sAMAccountName"];
        let (base, scope, filter) = if dn.is_empty() {
            let fields = [("UserAttr", self.settings.userattr()), ("Username", username)];
            let template = self.settings.userfilter();
            let filter = FilterTemplate::parse(template, FilterTemplate::USER_FIELDS)?;
            (self.settings.view.userdn.clone(), Scope::Subtree, filter.render(&fields)?)
        } else {
            (dn.to_owned(), Scope::Base, Filter::any())
        };
        let search = Search { base: &base, scope, filter: &filter, attributes };
        let entries = match self.connection().await?.search(search).await {
            Err(error) if error.is(Code::NO_SUCH_OBJECT) => {
                let field = if dn.is_empty() { "userdn" } else { "dn" };
                let text = format!("failed to search ldap server: {field} {base:?}: {error}");
                return Err(Failure::NoAccount(text));
            }
            found => found?,
        };
        let [entry] = entries.as_slice() else {
            let count = entries.len();
            let text =
                format!("expected one matching entry, but received {count} for {username:?}");
            return Err(Failure::NoAccount(text));
        };
        let mut names = attributes.iter().flat_map(|name| entry.texts(name)).chain([&*entry.dn]);
        names.try_for_each(|name| self.config.check_not_bind_account(name))?;
        Ok(entry.dn.clone())
    }

    pub(super) async fn set_password(
        &mut self,
        dn: &str,
        password: &Password,
    ) -> Result<(), Failure> {
        let schema = self.config.password_schema();
        Ok(self.connection().await?.set_password(dn, schema, password.expose()).await?)
    }

    /// Returns whether an account can bind with a password.
    pub(super) async fn accepts(&mut self, dn: &str, password: &Password) -> Result<bool, Failure> {
        match Connection::open_as(&self.settings, dn, password).await {
            Ok(_) => Ok(true),
            Err(error) if error.is_outage() => Err(error.into()),
            Err(_) => Ok(false),
        }
    }

    pub(super) async fn exists(&mut self, dn: &str) -> Result<bool, Failure> {
        Ok(self.connection().await?.read(dn, &[]).await?.is_some())
    }

    /// Returns whether an entry has one of the values that a modification would delete.
    pub(super) async fn has_any(&mut self, dn: &str, change: &Change) -> Result<bool, Failure> {
        let Change { attribute, values, .. } = change;
        let filter = if values.is_empty() {
            Filter::parse(&format!("({attribute}=*)"))?
        } else {
            Filter::one_of(values.iter().map(|value| Filter::equal(attribute, value)))
        };
        let search = Search { base: dn, scope: Scope::Base, filter: &filter, attributes: &[] };
        Ok(!self.connection().await?.search(search).await?.is_empty())
    }

    pub(super) async fn apply(&mut self, Record { dn, action }: &Record) -> Result<(), Failure> {
        let connection = self.connection().await?;
        Ok(match action {
            Action::Add(attributes) => {
                connection.add(&Entry { dn: dn.clone(), attributes: attributes.clone() }).await
            }
            Action::Modify(changes) => connection.modify(dn, changes).await,
            Action::Delete => connection.delete(dn).await,
        }?)
    }

    async fn connection(&mut self) -> Result<&mut Connection, Failure> {
        let connection = match self.connection.take() {
            Some(connection) => connection,
            None => Connection::open(&self.settings).await.map_err(|error| match error {
                client::Error::Refused { .. } => {
                    Failure::Unbound(format!("failed to bind as binddn: {error}"))
                }
                _ => Failure::Unbound(error.to_string()),
            })?,
        };
        Ok(self.connection.insert(connection))
    }
}

/// Bounds the reads that decide what goes into an intent. They cannot be external lookups, which a
/// route with external effects does not have, and their time is taken from the handler's.
pub(super) async fn before_intent<T>(
    reads: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    tokio::time::timeout(Duration::from_secs(REQUEST_SECONDS_MAX), reads).await.map_err(|_| {
        Error::Failed(format!("the directory did not answer within {REQUEST_SECONDS_MAX} seconds"))
    })?
}

/// An external effect may take 30 seconds in all.
const REQUEST_SECONDS_MAX: u64 = 20;

/// How long one of several servers may take to accept a connection, and again to answer the bind.
const FAILOVER_SECONDS_MAX: u64 = 5;
