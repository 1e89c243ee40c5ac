//! The credential chain, and its cache of tokens.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use strongroom_base::clock::{Clock, SystemClock, Timestamp};
use strongroom_base::secret::Secret;

use super::cli::Cli;
use super::entra::Proof;
use super::imds::IdentityEndpoint;
use super::source::Source;
use super::{AccessToken, Cloud, Settings};
use crate::refresh::Refresh;
use crate::{Environment, Error, Exchange};

/// One Azure identity, with a cached token for each resource. Clones share the cache.
///
/// The first of these that is present is used, and a failure does not lead to the next:
///
/// 1. The managed identity, client secret or federated token in [`Settings`].
/// 2. `AZURE_CLIENT_SECRET`.
/// 3. `AZURE_CLIENT_CERTIFICATE_PATH`, a PEM file with a certificate and its RSA key.
/// 4. `AZURE_FEDERATED_TOKEN_FILE`, which AKS workload identity sets.
/// 5. The managed identity of App Service (`IDENTITY_ENDPOINT` and `IDENTITY_HEADER`), or of IMDS,
///    whose address `AZURE_POD_IDENTITY_AUTHORITY_HOST` replaces. A client ID selects a
///    user-assigned identity.
/// 6. The login of the Azure CLI, if no client ID is set and this machine has no managed identity.
#[derive(Clone)]
pub struct Credential {
    cloud: Arc<Cloud>,
    source: Source,
    exchange: Exchange,
    clock: Arc<dyn Clock>,
    cache: Arc<Cache>,
}

#[derive(Default)]
struct Cache {
    tokens: Mutex<BTreeMap<String, Arc<Slot>>>,
    /// The source that gave the first token, where there were two. The identity then never changes.
    settled: OnceLock<Source>,
}

/// The token of one resource.
#[derive(Default)]
struct Slot {
    token: Mutex<Option<AccessToken>>,
    refresh: Refresh,
}

impl Credential {
    /// Chooses the source of tokens. It sends nothing.
    ///
    /// # Errors
    /// Returns [`Error::Config`] if a setting or a variable is invalid or missing.
    pub fn new(
        settings: Settings,
        cloud: Cloud,
        environment: &Environment,
        exchange: Exchange,
    ) -> Result<Self, Error> {
        let source = Source::choose(settings, &cloud, environment)?;
        let clock = Arc::new(SystemClock);
        Ok(Self { cloud: Arc::new(cloud), source, exchange, clock, cache: Arc::default() })
    }

    /// Returns a credential that shares this one's cache, and presents a newer federated token. It
    /// changes nothing unless [`Settings::federated_token`] is the source.
    #[must_use]
    pub fn with_federated_token(&self, token: Secret<String>) -> Self {
        let mut renewed = self.clone();
        if let Source::Application(application) = &mut renewed.source
            && let Proof::FederatedToken(old) = &mut application.proof
        {
            *old = Arc::new(token);
        }
        renewed
    }

    /// Sets the clock by which tokens expire. The default is the system's.
    #[must_use]
    pub fn with_clock(self, clock: Arc<dyn Clock>) -> Self {
        Self { clock, ..self }
    }

    /// Returns the cloud that the identity belongs to.
    pub fn cloud(&self) -> &Cloud {
        &self.cloud
    }

    /// Returns a token for a resource such as `https://vault.azure.net`, or for its `/.default`
    /// scope. If a token that is about to expire cannot be replaced, it is used while it lasts.
    /// A caller waits for another's fetch only if there is no valid token, and shares its outcome.
    ///
    /// # Errors
    /// A refusal is [`Error::Credentials`], so that its status is never taken for that of the
    /// request that needed the token. An outage keeps its variant and [`Error::is_temporary`].
    pub async fn token(&self, resource: &str) -> Result<AccessToken, Error> {
        let resource = resource.strip_suffix("/.default").unwrap_or(resource);
        let slot = self.slot(resource);
        let valid = || slot.token.lock().clone().filter(|old| self.clock.now() < old.expires_at());
        let fresh = || slot.token.lock().clone().filter(|old| old.is_fresh(self.clock.now()));
        if let Some(token) = fresh().or_else(|| valid().filter(|_| slot.refresh.is_running())) {
            return Ok(token);
        }
        let turn = slot.refresh.turn().await?;
        if let Some(token) = fresh() {
            return Ok(token);
        }
        let outcome = match self.fetch(resource, self.clock.now()).await {
            Ok(token) => Ok(slot.token.lock().insert(token).clone()),
            Err(error) => valid().ok_or_else(|| as_refusal(error)),
        };
        turn.finish(outcome)
    }

    pub(super) fn exchange(&self) -> &Exchange {
        &self.exchange
    }

    /// Drops a token that a service has refused, unless it has been replaced already.
    pub(super) fn forget(&self, resource: &str, refused: &AccessToken) {
        self.slot(resource).token.lock().take_if(|token| token.is_same(refused));
    }

    fn slot(&self, resource: &str) -> Arc<Slot> {
        let mut tokens = self.cache.tokens.lock();
        if tokens.len() >= RESOURCES_MAX && !tokens.contains_key(resource) {
            tokens.pop_first();
        }
        Arc::clone(tokens.entry(resource.to_owned()).or_default())
    }

    async fn fetch(&self, resource: &str, now: Timestamp) -> Result<AccessToken, Error> {
        match self.cache.settled.get().unwrap_or(&self.source) {
            Source::Application(client) => client.fetch(&self.exchange, resource, now).await,
            Source::ManagedIdentity(host) => host.fetch(&self.exchange, resource, now).await,
            Source::Cli(cli) => cli.fetch(resource, now).await,
            Source::ManagedIdentityOrCli(host, cli) => self.settle(host, cli, resource, now).await,
        }
    }

    /// Uses the CLI if IMDS is absent or has no identity for us, but not if IMDS has an outage.
    async fn settle(
        &self,
        imds: &IdentityEndpoint,
        cli: &Cli,
        resource: &str,
        now: Timestamp,
    ) -> Result<AccessToken, Error> {
        let mut absence = "no Azure managed identity is available".to_owned();
        if imds.answers(&self.exchange).await {
            match imds.fetch(&self.exchange, resource, now).await.map_err(as_refusal) {
                Ok(token) => {
                    self.cache.settled.get_or_init(|| Source::ManagedIdentity(imds.clone()));
                    return Ok(token);
                }
                Err(Error::Credentials(reason)) => absence = reason,
                Err(outage) => return Err(outage),
            }
        }
        let token = cli.fetch(resource, now).await;
        let token = token.map_err(|error| Error::Credentials(format!("{absence}; {error}")))?;
        self.cache.settled.get_or_init(|| Source::Cli(cli.clone()));
        Ok(token)
    }
}

fn as_refusal(error: Error) -> Error {
    match &error {
        Error::Api(api) if api.status != 429 && api.status < 500 => {
            Error::Credentials(error.to_string())
        }
        Error::Response { .. } => Error::Credentials(error.to_string()),
        _ => error,
    }
}

const RESOURCES_MAX: usize = 16;
