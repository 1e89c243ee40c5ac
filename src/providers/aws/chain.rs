//! The credential chain, and its cache.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use strongroom_base::clock::{Clock as _, SystemClock, Timestamp};

use super::endpoints::COMMERCIAL;
use super::source::{Search, unavailable};
use super::sts::Sts;
use super::{AssumeRole, Credentials, Endpoint, Service, WebIdentity};
use crate::refresh::Refresh;
use crate::{Environment, Error, Exchange};

/// What a configuration says about credentials. An empty string counts as unset.
#[derive(Debug, Default)]
pub struct ChainOptions {
    /// An access key, which takes precedence over every other source.
    pub keys: Option<Credentials>,
    /// A web identity, which takes precedence over the environment.
    pub web_identity: Option<WebIdentity>,
    /// The profile to use in place of `AWS_PROFILE`.
    pub profile: Option<String>,
    /// The file to use in place of `AWS_SHARED_CREDENTIALS_FILE`.
    pub credentials_file: Option<PathBuf>,
    /// The region to use in place of `AWS_REGION`, `AWS_DEFAULT_REGION` and the profile's.
    pub region: Option<String>,
    /// The region of the STS that roles are assumed at. The default is the chain's region.
    pub sts_region: Option<String>,
    /// Replaces that region's STS endpoint.
    pub sts_endpoint: Option<String>,
}

/// Finds credentials, caches them, and replaces them before they expire. Clones share the cache.
#[derive(Clone)]
pub struct CredentialChain(Arc<Chain>);

struct Chain {
    search: Arc<Search>,
    /// The role to assume, and the chain whose credentials assume it.
    role: Option<(AssumeRole, CredentialChain)>,
    region: Option<String>,
    sts: Sts,
    cached: Mutex<Option<Cached>>,
    refresh: Refresh,
}

#[derive(Clone)]
struct Cached {
    credentials: Arc<Credentials>,
    refresh_at: Option<Timestamp>,
}

impl CredentialChain {
    /// Creates a chain. No request is sent until credentials are needed.
    ///
    /// # Errors
    /// Fails if a region or the STS endpoint is invalid.
    pub fn new(
        options: ChainOptions,
        environment: &Environment,
        exchange: Exchange,
    ) -> Result<Self, Error> {
        let given = |value: Option<String>| value.filter(|value| !value.is_empty());
        let search = Search {
            keys: options.keys.map(Arc::new),
            web_identity: options.web_identity,
            profile: given(options.profile),
            credentials_file: options.credentials_file.filter(|path| !path.as_os_str().is_empty()),
            environment: environment.clone(),
            exchange: exchange.clone(),
        };
        let region = given(options.region).or_else(|| search.region());
        region.as_deref().map(super::check_region).transpose()?;
        let sts_region = given(options.sts_region).or_else(|| region.clone());
        let endpoint = Endpoint::resolve(
            Service::STS,
            sts_region.as_deref().unwrap_or(COMMERCIAL.home_region),
            options.sts_endpoint.as_deref(),
            environment,
        )?;
        Ok(Self::of(Arc::new(search), None, region, Sts { exchange, endpoint }))
    }

    /// Returns a chain of the credentials that this chain's identity gets by assuming a role.
    #[must_use]
    pub fn assume_role(&self, role: AssumeRole) -> Self {
        let Chain { search, region, sts, .. } = &*self.0;
        Self::of(Arc::clone(search), Some((role, self.clone())), region.clone(), sts.clone())
    }

    /// Returns the region of the options, the environment or the profile, if any has one.
    pub fn configured_region(&self) -> Option<&str> {
        self.0.region.as_deref()
    }

    /// Returns the configured region, or else `us-east-1`.
    pub fn region(&self) -> &str {
        self.configured_region().unwrap_or(COMMERCIAL.home_region)
    }

    /// Returns the environment that the chain reads.
    pub fn environment(&self) -> &Environment {
        &self.0.search.environment
    }

    /// Returns the connection pool and the retry policy of the chain and its clients.
    pub fn exchange(&self) -> &Exchange {
        &self.0.sts.exchange
    }

    /// Checks, without a request, that the settings name a source of credentials. A file that is
    /// missing or incomplete passes, because it may be written later.
    ///
    /// # Errors
    /// Returns [`Error::Config`] if there is no source, or its settings are invalid.
    pub fn check(&self) -> Result<(), Error> {
        match self.0.search.find() {
            Err(error @ Error::Config(_)) => Err(error),
            _ => Ok(()),
        }
    }

    /// Returns valid credentials.
    ///
    /// # Errors
    /// Fails if no source is set up, or the source fails and the cached credentials have expired.
    pub async fn credentials(&self) -> Result<Arc<Credentials>, Error> {
        self.credentials_at(SystemClock.now()).await
    }

    /// Drops the cached credentials, after AWS has refused them. Returns whether there were any.
    pub fn forget(&self) -> bool {
        self.0.cached.lock().take().is_some()
    }

    pub(super) async fn credentials_at(&self, now: Timestamp) -> Result<Arc<Credentials>, Error> {
        // Nobody waits for a refresh while the cached credentials still work.
        if let Some(cached) = self.cached(now).filter(|_| self.0.refresh.is_running()) {
            return Ok(cached.credentials);
        }
        let turn = self.0.refresh.turn().await?;
        let cached = self.cached(now);
        if let Some(cached) = &cached
            && cached.refresh_at.is_none_or(|time| now < time)
        {
            return Ok(Arc::clone(&cached.credentials));
        }
        let outcome = match (self.fetch(now).await, cached) {
            (Err(error), Some(Cached { credentials, .. })) => {
                tracing::warn!(%error, "failed to refresh AWS credentials that expire soon");
                let refresh_at = Some(now.plus(REFRESH_PAUSE));
                let kept = Cached { credentials: Arc::clone(&credentials), refresh_at };
                *self.0.cached.lock() = Some(kept);
                Ok(credentials)
            }
            (outcome, _) => outcome,
        };
        turn.finish(outcome)
    }

    fn of(
        search: Arc<Search>,
        role: Option<(AssumeRole, Self)>,
        region: Option<String>,
        sts: Sts,
    ) -> Self {
        let (cached, refresh) = Default::default();
        Self(Arc::new(Chain { search, role, region, sts, cached, refresh }))
    }

    /// Returns the cached credentials, unless they have expired.
    fn cached(&self, now: Timestamp) -> Option<Cached> {
        let cached = self.0.cached.lock().clone()?;
        cached.credentials.expiration.is_none_or(|expiry| now < expiry).then_some(cached)
    }

    fn fetch(&self, now: Timestamp) -> BoxFuture<'_, Result<Arc<Credentials>, Error>> {
        Box::pin(async move {
            let Chain { search, role, sts, .. } = &*self.0;
            let (credentials, is_cached) = if let Some((role, caller)) = role {
                let caller = caller.credentials_at(now).await?;
                let failed = |error| unavailable(&format!("role {}", role.role_arn), &error);
                (Arc::new(sts.assume_role(role, &caller).await.map_err(failed)?), true)
            } else {
                let source = search.find()?;
                (source.fetch(sts).await?, source.is_cached())
            };
            let refresh_at = (credentials.expiration)
                .map(|expiry| expiry.minus(REFRESH_BEFORE.min(expiry.since(now) / 2)));
            let cached = Cached { credentials: Arc::clone(&credentials), refresh_at };
            *self.0.cached.lock() = is_cached.then_some(cached);
            Ok(credentials)
        })
    }
}

/// Credentials are refreshed this long before they expire, or at half of a shorter life.
const REFRESH_BEFORE: Duration = Duration::from_secs(300);

/// The time between attempts to refresh credentials that still work.
const REFRESH_PAUSE: Duration = Duration::from_secs(20);
