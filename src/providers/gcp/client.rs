//! Sends authorized requests to Google's REST APIs.

use std::sync::Arc;

use hyper::header::{AUTHORIZATION, HeaderValue};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use strongroom_base::clock::{Clock, SystemClock};
use strongroom_base::crypto::sha256;
use strongroom_client::{FailureKind, HttpResponse};

use super::CLOUD_PLATFORM_SCOPE;
use super::call::{Call, authorization};
use super::credentials::Credentials;
use super::endpoints::Endpoints;
use super::grants::Grant;
use super::response::{parse, read_error};
use super::token_cache::{AccessToken, Slot, TokenCache};
use crate::{Error, Exchange};

/// A client of all Google APIs for one set of credentials. Clones share their access token.
#[derive(Clone)]
pub struct Client {
    exchange: Exchange,
    credentials: Credentials,
    endpoints: Endpoints,
    scopes: Vec<String>,
    cache: TokenCache,
    clock: Arc<dyn Clock>,
}

impl Client {
    /// Creates a client with the `cloud-platform` scope, the standard endpoints and an empty cache.
    pub fn new(exchange: Exchange, credentials: Credentials) -> Self {
        Self {
            exchange,
            credentials,
            endpoints: Endpoints::default(),
            scopes: vec![CLOUD_PLATFORM_SCOPE.to_owned()],
            cache: TokenCache::default(),
            clock: Arc::new(SystemClock),
        }
    }

    /// Overrides the addresses of services, including those that issue tokens.
    #[must_use]
    pub fn with_endpoints(self, endpoints: Endpoints) -> Self {
        Self { endpoints, ..self }
    }

    /// Sets the OAuth scopes of the access token.
    #[must_use]
    pub fn with_scopes(self, scopes: Vec<String>) -> Self {
        Self { scopes, ..self }
    }

    /// Keeps tokens in a cache that outlives this client, such as a mount's.
    #[must_use]
    pub fn with_cache(self, cache: TokenCache) -> Self {
        Self { cache, ..self }
    }

    /// Replaces the machine's clock, which dates assertions and expires tokens.
    #[must_use]
    pub fn with_clock(self, clock: Arc<dyn Clock>) -> Self {
        Self { clock, ..self }
    }

    /// Sends a call and parses its JSON response.
    ///
    /// # Errors
    /// Fails as [`Self::send`] does, or if the response has another shape.
    pub async fn json<T: DeserializeOwned>(&self, call: Call) -> Result<T, Error> {
        let operation = call.operation.clone();
        parse(&operation, &self.send(call).await?.body)
    }

    /// Follows `nextPageToken`, and returns the items in the array `field` of every page.
    ///
    /// # Errors
    /// Fails as [`Self::json`] does, or if there are more than `items_max` items. A partial list is
    /// never returned.
    pub async fn list<T: DeserializeOwned>(
        &self,
        call: Call,
        field: &str,
        items_max: usize,
    ) -> Result<Vec<T>, Error> {
        let unexpected = |reason: String| Error::response(&call.operation, reason);
        let mut items = Vec::new();
        let mut next = call.clone();
        for _ in 0..PAGES_MAX {
            let mut page: Map<String, Value> = self.json(next).await?;
            let found = serde_json::from_value::<Option<Vec<T>>>(page.remove(field).into());
            let found = found.map_err(|_| unexpected(format!("cannot read {field}")))?;
            items.extend(found.into_iter().flatten());
            if items.len() > items_max {
                return Err(unexpected(format!("more than {items_max} {field}")));
            }
            match page.get("nextPageToken").and_then(Value::as_str) {
                None | Some("") => return Ok(items),
                Some(token) => next = call.clone().query("pageToken", token),
            }
        }
        Err(unexpected(format!("more than {PAGES_MAX} pages")))
    }

    /// Sends a call and returns its response, whose status is 2xx. If Google refuses the access
    /// token, the call is sent once more with a new one.
    ///
    /// # Errors
    /// [`Error::Api`] is always the answer to this call, and never that of a token endpoint.
    pub async fn send(&self, call: Call) -> Result<HttpResponse, Error> {
        let token = self.token().await?;
        match self.send_with(&call, &token).await {
            Err(error) if error.status() == Some(401) => {
                self.slot().forget(&token);
                self.send_with(&call, &*self.token().await?).await
            }
            result => result,
        }
    }

    /// Returns an access token, from the cache if possible.
    ///
    /// # Errors
    /// Returns [`Error::Transport`] if a later attempt may succeed, and otherwise
    /// [`Error::Credentials`].
    pub async fn token(&self) -> Result<Arc<AccessToken>, Error> {
        let fetch = async {
            let grant = Grant {
                exchange: &self.exchange,
                endpoints: &self.endpoints,
                universe_domain: self.credentials.universe_domain(),
                now: self.clock.now(),
            };
            grant.token(&self.credentials.source, &self.scopes).await
        };
        self.slot().token(&*self.clock, fetch).await.map_err(|error| self.without_token(&error))
    }

    /// Returns the `Authorization` header for a request that is not a [`Call`].
    ///
    /// # Errors
    /// Fails as [`Self::token`] does.
    pub async fn authorization(&self) -> Result<HeaderValue, Error> {
        authorization("Bearer", self.token().await?.value.expose())
    }

    /// Returns the project that the credentials name, or else that of the metadata server.
    ///
    /// # Errors
    /// Fails if the metadata server is needed and does not answer.
    pub async fn project_id(&self) -> Result<Option<String>, Error> {
        match (self.credentials.project_id(), self.credentials.metadata()) {
            (None, Some(server)) => {
                server.text(&self.exchange, "project/project-id").await.map(Some)
            }
            (project, _) => Ok(project.map(str::to_owned)),
        }
    }

    /// Returns the URL of a service, without a slash at the end.
    pub fn base_url(&self, service: &str) -> String {
        self.endpoints.base(service, self.credentials.universe_domain())
    }

    /// Returns the credentials that this client uses.
    pub fn credentials(&self) -> &Credentials {
        &self.credentials
    }

    /// Returns the connections that this client uses.
    pub fn exchange(&self) -> &Exchange {
        &self.exchange
    }

    async fn send_with(&self, call: &Call, token: &AccessToken) -> Result<HttpResponse, Error> {
        let mut request = call.request(&self.base_url(&call.service))?;
        let headers = request.headers_mut();
        headers.insert(AUTHORIZATION, authorization("Bearer", token.value.expose())?);
        if let Some(project) = self.credentials.quota_project_id() {
            let invalid = |_| Error::Config("quota_project_id is not a project ID".into());
            headers.insert("x-goog-user-project", project.parse().map_err(invalid)?);
        }
        self.exchange.send(&call.operation, request, call.repeat, read_error).await
    }

    fn slot(&self) -> Arc<Slot> {
        let credentials = (self.credentials.fingerprint, self.credentials.universe_domain());
        let identity = format!("{:?}", (credentials, &self.scopes, &self.endpoints));
        self.cache.slot(sha256(&[identity.as_bytes()]))
    }

    /// Describes a failure to get a token. The result has no status, because a caller would take a
    /// token endpoint's 404 to mean that its own resource is gone.
    fn without_token(&self, error: &Error) -> Error {
        let operation = match self.credentials.metadata() {
            Some(_) => "could not find default credentials for Google Cloud",
            None => "cannot get an access token for Google Cloud",
        };
        if !error.is_temporary() {
            return Error::Credentials(format!("{operation}: {error}"));
        }
        let (operation, reason) = (operation.to_owned(), error.to_string());
        Error::Transport { operation, kind: FailureKind::Connection, reason }
    }
}

const PAGES_MAX: usize = 1000;
