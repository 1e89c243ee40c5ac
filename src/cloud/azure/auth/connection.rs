//! What a mount keeps in memory: the tenant's signing keys, and its own access tokens.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use strongroom_base::clock::Timestamp;
use strongroom_base::crypto::sha256;
use strongroom_base::secret::Secret;
use strongroom_providers::azure::{Api, Cloud, Credential, Settings, check_tenant_id};
use strongroom_providers::{Environment, Error as ProviderError, Exchange};
use strongroom_sdk::password::Password;
use strongroom_sdk::request::Error;

use super::Call;
use super::claims::Claims;
use super::config::Config;
use super::keys::TenantKeys;
use super::resources::{ApiVersions, Resources};
use crate::azure::root_password::{Account, Root};
use crate::server_identity;

/// The state of a mount.
pub(super) struct State {
    environment: Environment,
    /// Replaces the cloud that the configuration names.
    cloud: Option<Cloud>,
    latest: Mutex<Option<Arc<Connection>>>,
}

/// The clients for one version of the configuration.
pub(super) struct Connection {
    id: [u8; 32],
    config: Arc<Config>,
    /// The configured values, or else those of the environment.
    tenant_id: String,
    audience: String,
    client_id: String,
    cloud: Cloud,
    /// The server's variables, or none outside the root namespace.
    environment: Environment,
    exchange: Exchange,
    keys: Arc<TenantKeys>,
    credential: OnceLock<Credential>,
    versions: ApiVersions,
}

impl Default for State {
    fn default() -> Self {
        Self::new(Environment::of_process(), None)
    }
}

impl State {
    pub(super) fn new(environment: Environment, cloud: Option<Cloud>) -> Self {
        Self { environment, cloud, latest: Mutex::default() }
    }
}

impl Root for State {
    fn account(call: &mut Call<'_>) -> Result<Option<Account>, Error> {
        let Some(config) = Config::get(call)? else { return Ok(None) };
        let connection = Connection::of(call, Arc::clone(&config))?;
        Ok(Some(Account {
            tenant_id: connection.tenant_id.clone(),
            client_id: connection.client_id.clone(),
            secret: config.client_secret.as_ref().map(Password::to_secret),
            password_ttl: config.root_password_ttl,
            credential: connection.credential(call)?,
            exchange: connection.exchange.clone(),
        }))
    }

    fn store_password(
        call: &mut Call<'_>,
        secret: Secret<String>,
        expires: Timestamp,
    ) -> Result<(), Error> {
        let mut config = Config::get(call)?.map(Arc::unwrap_or_clone).unwrap_or_default();
        config.client_secret = Some(secret.into());
        config.root_password_expires = Some(expires);
        config.put(call)
    }
}

impl Connection {
    /// Returns the clients for a configuration, which are kept until another is asked for.
    pub(super) fn of(call: &Call<'_>, config: Arc<Config>) -> Result<Arc<Self>, Error> {
        let stored = Secret::new(serde_json::to_vec(&*config).map_err(Error::internal)?);
        let id = sha256(&[stored.expose(), &[u8::from(call.storage.is_of_root_namespace())]]);
        let mut latest = call.state.latest.lock();
        if let Some(connection) = latest.as_ref().filter(|connection| connection.id == id) {
            return Ok(Arc::clone(connection));
        }
        let connection =
            Self::new(call, config, id).map_err(|error| Error::Failed(error.to_string()))?;
        Ok(Arc::clone(latest.insert(Arc::new(connection))))
    }

    /// Refuses a configuration that cannot work. It sends no request.
    pub(super) fn check(call: &Call<'_>, config: &Config) -> Result<(), Error> {
        let connection = Self::new(call, Arc::new(config.clone()), [0; 32])
            .map_err(|error| Error::BadRequest(error.to_string()))?;
        if connection.has_own_credentials() && connection.client_id.is_empty() {
            return Err(Error::bad_request(
                "client_id is required with client_secret or identity_token_audience",
            ));
        }
        Ok(())
    }

    fn new(call: &Call<'_>, config: Arc<Config>, id: [u8; 32]) -> Result<Self, ProviderError> {
        let is_root = call.storage.is_of_root_namespace();
        let variables =
            if is_root { call.state.environment.clone() } else { Environment::default() };
        let setting = |stored: &str, variable| {
            Some(stored).filter(|it| !it.is_empty()).or(variables.get(variable)).map(str::to_owned)
        };
        let invalid = |text: &str| ProviderError::Config(text.to_owned());
        let tenant_id = setting(&config.tenant_id, "AZURE_TENANT_ID");
        let tenant_id = tenant_id.ok_or_else(|| invalid("tenant_id is required"))?;
        let audience = setting(&config.resource, "AZURE_AD_RESOURCE");
        let audience = audience.ok_or_else(|| invalid("resource is required"))?;
        check_tenant_id(&tenant_id)?;
        if SHARED_TENANTS.iter().any(|shared| shared.eq_ignore_ascii_case(&tenant_id)) {
            return Err(invalid("invalid tenant_id: it must name one tenant"));
        }
        let cloud = Cloud::select(Some(&config.environment), &variables)?;
        let cloud = call.state.cloud.clone().unwrap_or(cloud);

        let pause_max = Duration::from_secs(config.max_retry_delay);
        let exchange = Exchange::new()?;
        // Logins wait in line for the keys, so that fetch keeps the short default pauses.
        let keys = TenantKeys::new(&cloud, &tenant_id, exchange.clone().with_retries(1));
        let exchange = exchange
            .with_retries(config.max_retries.try_into().unwrap_or(0))
            .with_pauses(Duration::from_secs(config.retry_delay).min(pause_max), pause_max);
        Ok(Self {
            id,
            client_id: setting(&config.client_id, "AZURE_CLIENT_ID").unwrap_or_default(),
            config,
            tenant_id,
            audience,
            cloud,
            environment: variables,
            exchange,
            keys,
            credential: OnceLock::new(),
            versions: ApiVersions::default(),
        })
    }

    /// Identifies the configuration without revealing it.
    pub(super) fn id(&self) -> [u8; 32] {
        self.id
    }

    /// Returns the claims of a token that the tenant has issued for the configured audience.
    pub(super) fn verify(&self, call: &Call<'_>, jwt: &str) -> Result<Claims, Error> {
        self.keys.verify(call, jwt, &self.audience)
    }

    pub(super) fn resources(&self, call: &mut Call<'_>) -> Result<Resources, Error> {
        let api = Api::resource_manager(&self.credential(call)?);
        Ok(Resources { api, versions: Arc::clone(&self.versions) })
    }

    fn has_own_credentials(&self) -> bool {
        self.config.client_secret.is_some() || self.config.federation.is_on()
    }

    fn credential(&self, call: &mut Call<'_>) -> Result<Credential, Error> {
        if !self.has_own_credentials() {
            server_identity::check_use(call, "client_secret")?;
        }
        let federated_token = self.config.federation.token(call)?;
        if let Some(credential) = self.credential.get() {
            let renewed = federated_token.map(|token| credential.with_federated_token(token));
            return Ok(renewed.unwrap_or_else(|| credential.clone()));
        }
        let settings = Settings {
            tenant_id: Some(self.tenant_id.clone()),
            client_id: Some(self.client_id.clone()),
            client_secret: self.config.client_secret.as_ref().map(Password::to_secret),
            federated_token,
            managed_identity: None,
        };
        let credential =
            Credential::new(settings, self.cloud.clone(), &self.environment, self.exchange.clone())
                .map_err(|error| Error::Failed(format!("cannot sign in to Azure: {error}")))?;
        Ok(self.credential.get_or_init(|| credential).clone())
    }
}

/// The names of Entra ID's endpoints that serve many tenants.
const SHARED_TENANTS: [&str; 3] = ["common", "consumers", "organizations"];
