//! What a mount keeps in memory, and the client of Azure that its configuration gives.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use strongroom_base::clock::Timestamp;
use strongroom_base::secret::Secret;
use strongroom_providers::azure::{Cloud, Credential, Settings};
use strongroom_providers::{Environment, Error as ProviderError, Exchange};
use strongroom_sdk::framework::Call;
use strongroom_sdk::password::Password;
use strongroom_sdk::request::Error;
use tokio::sync::{Mutex as AsyncMutex, OwnedMutexGuard};

use super::authorization::Authorization;
use super::config::Config;
use crate::azure::graph::Graph;
use crate::azure::retry::Deadline;
use crate::azure::root_password::{Account, Root};
use crate::failure::failure;
use crate::server_identity;

/// What a mount keeps in memory.
pub(super) struct State {
    environment: Environment,
    session: Mutex<Option<Session>>,
    /// The locks of the applications whose passwords are being changed, by object ID.
    locks: Mutex<BTreeMap<String, Weak<AsyncMutex<()>>>>,
    /// The IDs of the intents whose handlers failed without any effect. Their rollbacks remove them.
    without_effect: Mutex<BTreeSet<String>>,
}

/// The client for one run of a handler.
pub(super) struct Client<'a> {
    pub(super) graph: Graph,
    pub(super) authorization: Authorization,
    /// The tenant that this client works in.
    pub(super) tenant_id: String,
    pub(super) state: &'a State,
}

/// A credential with its cached tokens, and the settings that it was made from.
#[derive(Clone)]
struct Session {
    identity: Identity,
    secret: Option<Password>,
    credential: Credential,
    exchange: Exchange,
}

#[derive(Clone, PartialEq)]
struct Identity {
    cloud: Cloud,
    tenant_id: String,
    client_id: String,
    audience: String,
}

impl<'a> Client<'a> {
    /// Returns a client for the mount's configuration. It sends nothing.
    pub(super) fn open(call: &mut Call<'a, State>) -> Result<Self, Error> {
        let (state, config) = (call.state, Config::peek(&mut call.storage)?.unwrap_or_default());
        let subscription_id =
            required(&environment_of(call), &config.subscription_id, "subscription_id")?;
        let Session { credential, identity, .. } = Session::open(call, &config)?;
        let deadline = Deadline::start();
        Ok(Self {
            graph: Graph::new(&credential, deadline),
            authorization: Authorization::new(&credential, subscription_id, deadline),
            tenant_id: identity.tenant_id.to_ascii_lowercase(),
            state,
        })
    }
}

impl State {
    pub(super) fn new(environment: Environment) -> Self {
        Self {
            environment,
            session: Mutex::default(),
            locks: Mutex::default(),
            without_effect: Mutex::default(),
        }
    }

    /// Waits for the turn to change an application's passwords. Graph refuses concurrent changes.
    pub(super) async fn lock_application(&self, object_id: &str) -> OwnedMutexGuard<()> {
        let lock = {
            let mut locks = self.locks.lock();
            locks.retain(|_, lock| lock.strong_count() > 0);
            let slot = locks.entry(object_id.to_ascii_lowercase()).or_default();
            let lock = slot.upgrade().unwrap_or_default();
            *slot = Arc::downgrade(&lock);
            lock
        };
        lock.lock_owned().await
    }

    /// Notes that an intent needs no rollback. Requests that Azure refuses outright, such as for a
    /// wrong client secret, would otherwise pile up intents whose rollbacks it refuses too.
    pub(super) fn note_without_effect(&self, intent_id: &str) {
        self.without_effect.lock().insert(intent_id.to_owned());
    }

    /// Returns whether an intent needs no rollback, and forgets it.
    pub(super) fn take_without_effect(&self, intent_id: &str) -> bool {
        self.without_effect.lock().remove(intent_id)
    }
}

impl Default for State {
    fn default() -> Self {
        Self::new(Environment::of_process())
    }
}

impl Root for State {
    fn account(call: &mut Call<'_, Self>) -> Result<Option<Account>, Error> {
        let Some(config) = Config::find(&mut call.storage)? else { return Ok(None) };
        let Session { identity, secret, credential, exchange } = Session::open(call, &config)?;
        Ok(Some(Account {
            tenant_id: identity.tenant_id,
            client_id: identity.client_id,
            secret: secret.as_ref().map(Password::to_secret),
            password_ttl: config.root_password_ttl,
            credential,
            exchange,
        }))
    }

    fn store_password(
        call: &mut Call<'_, Self>,
        secret: Secret<String>,
        expires: Timestamp,
    ) -> Result<(), Error> {
        let mut config = Config::find(&mut call.storage)?.unwrap_or_default();
        config.client_secret = Some(secret.into());
        config.root_password_expires = Some(expires);
        config.save(&mut call.storage)
    }
}

impl Session {
    /// Returns the mount's session, which is replaced if the configuration has changed.
    fn open(call: &mut Call<'_, State>, config: &Config) -> Result<Self, Error> {
        if config.client_secret.is_none() && !config.federation.is_on() {
            server_identity::check_use(call, "client_secret")?;
        }
        let (state, environment) = (call.state, environment_of(call));
        let invalid = |error| failure("invalid configuration", &error);
        let identity = Identity {
            cloud: Cloud::select(Some(&config.environment), &environment).map_err(invalid)?,
            tenant_id: required(&environment, &config.tenant_id, "tenant_id")?,
            client_id: setting(&environment, &config.client_id, "client_id"),
            audience: config.federation.identity_token_audience.clone(),
        };
        let (secret, token) = (config.client_secret.as_ref(), config.federation.token(call)?);
        let mut cached = state.session.lock();
        let is_current = |session: &&Self| {
            session.identity == identity
                && session.secret.as_ref().map(Password::expose) == secret.map(Password::expose)
        };
        if let Some(mut session) = cached.as_ref().filter(is_current).cloned() {
            if let Some(token) = token {
                session.credential = session.credential.with_federated_token(token);
            }
            return Ok(session);
        }
        let session = Self::new(identity, secret, token, &environment).map_err(invalid)?;
        Ok(cached.insert(session).clone())
    }

    fn new(
        identity: Identity,
        secret: Option<&Password>,
        federated_token: Option<Secret<String>>,
        environment: &Environment,
    ) -> Result<Self, ProviderError> {
        let settings = Settings {
            tenant_id: Some(identity.tenant_id.clone()),
            client_id: Some(identity.client_id.clone()),
            client_secret: secret.map(Password::to_secret),
            federated_token,
            ..Settings::default()
        };
        let (cloud, exchange) = (identity.cloud.clone(), Exchange::new()?);
        let credential = Credential::new(settings, cloud, environment, exchange.clone())?;
        Ok(Self { identity, secret: secret.cloned(), credential, exchange })
    }
}

/// Returns the server's environment, or an empty one outside the root namespace.
fn environment_of(call: &Call<'_, State>) -> Environment {
    if call.storage.is_of_root_namespace() {
        call.state.environment.clone()
    } else {
        Environment::default()
    }
}

/// Returns a configured value, or else that of the field's environment variable.
fn setting(environment: &Environment, configured: &str, field: &str) -> String {
    let variable = || environment.get(&format!("AZURE_{}", field.to_ascii_uppercase()));
    if configured.is_empty() { variable().unwrap_or_default() } else { configured }.to_owned()
}

fn required(environment: &Environment, configured: &str, field: &str) -> Result<String, Error> {
    let value = Some(setting(environment, configured, field)).filter(|value| !value.is_empty());
    value.ok_or_else(|| Error::Failed(format!("{field} is required")))
}
