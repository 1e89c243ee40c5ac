//! The client of Resource Manager, Microsoft Graph and Key Vault.

use bytes::Bytes;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HeaderName, HeaderValue};
use hyper::{HeaderMap, Method, Request, Uri};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use strongroom_client::HttpResponse;
use url::Url;

use super::cloud::secure_url;
use super::response::parse;
use super::{AccessToken, Credential, read_error};
use crate::{Error, Exchange, Repeat};

/// One of Azure's REST APIs, called with one credential.
#[derive(Clone)]
pub struct Api {
    base: String,
    resource: String,
    credential: Credential,
    exchange: Exchange,
}

/// A request that is being built. A mistake in any part is reported when it is sent.
#[must_use]
pub struct ApiRequest<'a> {
    api: &'a Api,
    operation: &'a str,
    method: Method,
    path: String,
    query: String,
    headers: HeaderMap,
    body: Bytes,
    repeat: Repeat,
    mistake: Option<&'static str>,
}

/// Quotes text as an OData string literal, for use in `$filter`.
pub fn odata_string(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

impl Api {
    /// Returns the client of Resource Manager. Each request needs [`ApiRequest::version`].
    pub fn resource_manager(credential: &Credential) -> Self {
        let cloud = credential.cloud();
        Self::at(credential, &cloud.resource_manager, &cloud.resource_manager_audience)
    }

    /// Returns the client of Microsoft Graph. Paths are relative to `/v1.0`.
    pub fn graph(credential: &Credential) -> Self {
        let graph = &credential.cloud().graph;
        Self::at(credential, &format!("{graph}/v1.0"), graph)
    }

    /// Returns the client of the key vault or managed HSM `https://{name}.{suffix}`. The usual
    /// suffix is [`Cloud::key_vault_suffix`](super::Cloud::key_vault_suffix).
    ///
    /// # Errors
    /// Fails unless the name is one DNS label and the suffix is a DNS name.
    pub fn key_vault(credential: &Credential, name: &str, suffix: &str) -> Result<Self, Error> {
        let is_label = |label: &str| {
            !label.is_empty() && label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
        };
        if !is_label(name) {
            return Err(Error::Config(
                "invalid vault_name: use letters, digits and hyphens".into(),
            ));
        }
        if !suffix.split('.').all(is_label) {
            return Err(Error::Config("invalid resource: use a domain: vault.azure.net".into()));
        }
        Ok(Self::at(credential, &format!("https://{name}.{suffix}"), &format!("https://{suffix}")))
    }

    /// Returns the client of the API at `url`, which takes tokens for `resource`. Requests fail
    /// unless the URL uses HTTPS or loopback.
    pub fn at(credential: &Credential, url: &str, resource: &str) -> Self {
        Self {
            base: url.trim_end_matches('/').to_owned(),
            resource: resource.strip_suffix("/.default").unwrap_or(resource).to_owned(),
            credential: credential.clone(),
            exchange: credential.exchange().clone(),
        }
    }

    /// Sends requests through another exchange than the credential's, such as one with more retries.
    #[must_use]
    pub fn with_exchange(self, exchange: Exchange) -> Self {
        Self { exchange, ..self }
    }

    /// Starts a request, whose errors will name `operation`. A `POST` is sent at most once unless
    /// it is marked [`ApiRequest::idempotent`].
    pub fn request<'a>(&'a self, operation: &'a str, method: Method) -> ApiRequest<'a> {
        ApiRequest {
            api: self,
            operation,
            repeat: if method == Method::POST { Repeat::AtMostOnce } else { Repeat::Idempotent },
            method,
            path: String::new(),
            query: String::new(),
            headers: HeaderMap::new(),
            body: Bytes::new(),
            mistake: None,
        }
    }
}

impl ApiRequest<'_> {
    /// Appends path segments, and escapes each. None may be empty, `.` or `..`, or have a slash.
    pub fn segments<S: AsRef<str>>(mut self, segments: impl IntoIterator<Item = S>) -> Self {
        for segment in segments {
            let segment = segment.as_ref();
            // Some of Azure's front ends decode a path before they route it.
            if matches!(segment, "" | "." | "..") || segment.contains(['/', '\\']) {
                self.mistake = Some("a name or an ID is empty, is a dot, or has a slash");
            }
            self.path.push('/');
            self.path.extend(utf8_percent_encode(segment, ESCAPED_IN_PATHS));
        }
        self
    }

    /// Appends a path with slashes, such as a resource ID or a scope. `/` alone appends nothing.
    pub fn path(self, path: &str) -> Self {
        match path.trim_matches('/') {
            "" => self,
            path => self.segments(path.split('/')),
        }
    }

    /// Adds a query parameter, and escapes its value.
    pub fn query(mut self, name: &'static str, value: &str) -> Self {
        self.query.push(if self.query.is_empty() { '?' } else { '&' });
        self.query.extend([name, "="]);
        self.query.extend(utf8_percent_encode(value, ESCAPED_IN_QUERIES));
        self
    }

    /// Adds the `api-version` parameter.
    pub fn version(self, version: &str) -> Self {
        self.query("api-version", version)
    }

    /// Sets a header.
    pub fn header(mut self, name: &str, value: &str) -> Self {
        match (HeaderName::try_from(name), HeaderValue::from_str(value)) {
            (Ok(name), Ok(value)) => drop(self.headers.insert(name, value)),
            _ => self.mistake = Some("a header has invalid characters"),
        }
        self
    }

    /// Sets the body.
    pub fn json(mut self, body: &impl Serialize) -> Self {
        match serde_json::to_vec(body) {
            Ok(body) => self.body = body.into(),
            Err(_) => self.mistake = Some("the body cannot be written as JSON"),
        }
        self.headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        self
    }

    /// Allows a `POST` to be repeated, because doing it twice does no harm.
    pub fn idempotent(self) -> Self {
        Self { repeat: Repeat::Idempotent, ..self }
    }

    /// Sends the request, and parses the response.
    ///
    /// # Errors
    /// Fails as [`Self::send`] does, or if the response is not a `T`.
    pub async fn read<T: DeserializeOwned>(self) -> Result<T, Error> {
        let operation = self.operation;
        parse(operation, &self.send().await?.body)
    }

    /// Sends the request, and returns the response, whose status is 2xx.
    ///
    /// # Errors
    /// Fails if the request is malformed, no token can be had, or the service fails or refuses.
    pub async fn send(self) -> Result<HttpResponse, Error> {
        self.send_to(&self.first_url()?).await
    }

    /// Returns the items of every page of a collection.
    ///
    /// # Errors
    /// Fails as [`Self::read`] does, if the collection is too large, or if the link to a next page
    /// leaves the API's origin, where it would take the token.
    pub async fn list<T: DeserializeOwned>(self) -> Result<Vec<T>, Error> {
        #[derive(Deserialize)]
        struct Page<T> {
            value: Vec<T>,
            #[serde(rename = "nextLink", alias = "@odata.nextLink")]
            next_link: Option<String>,
        }
        let mut url = self.first_url()?;
        let (mut items, mut bytes) = (Vec::new(), 0);
        for _ in 0..PAGES_MAX {
            let body = self.send_to(&url).await?.body;
            bytes += body.len();
            if bytes > COLLECTION_BYTES_MAX {
                break;
            }
            let page: Page<T> = parse(self.operation, &body)?;
            items.extend(page.value);
            match page.next_link.filter(|link| !link.is_empty()) {
                Some(link) => url = self.next_url(&link)?,
                None => return Ok(items),
            }
        }
        Err(Error::response(self.operation, "the collection is too large"))
    }

    fn first_url(&self) -> Result<Uri, Error> {
        let invalid = |reason: &str| Error::Config(format!("{}: {reason}", self.operation));
        if let Some(mistake) = self.mistake {
            return Err(invalid(mistake));
        }
        secure_url("endpoint", &self.api.base)?;
        let url = format!("{}{}{}", self.api.base, self.path, self.query);
        url.parse().map_err(|_| invalid("the URL is invalid or too long"))
    }

    fn next_url(&self, link: &str) -> Result<Uri, Error> {
        let origin = secure_url("endpoint", &self.api.base)?.origin();
        let link = Url::parse(link).ok().filter(|link| {
            link.origin() == origin && link.username().is_empty() && link.password().is_none()
        });
        link.and_then(|link| link.as_str().parse().ok())
            .ok_or_else(|| Error::response(self.operation, "the next page is on another host"))
    }

    /// A cached token may have been revoked. A request that got 401 had no effect, so it is sent
    /// once more with a new token.
    async fn send_to(&self, url: &Uri) -> Result<HttpResponse, Error> {
        let Api { credential, resource, .. } = self.api;
        let token = credential.token(resource).await?;
        match self.send_with(url, &token).await {
            Err(error) if error.status() == Some(401) => {
                credential.forget(resource, &token);
                self.send_with(url, &credential.token(resource).await?).await
            }
            result => result,
        }
    }

    async fn send_with(&self, url: &Uri, token: &AccessToken) -> Result<HttpResponse, Error> {
        let mut request = Request::new(self.body.clone());
        *request.method_mut() = self.method.clone();
        *request.uri_mut() = url.clone();
        *request.headers_mut() = self.headers.clone();
        request.headers_mut().insert(AUTHORIZATION, token.authorization()?);
        self.api.exchange.send(self.operation, request, self.repeat, read_error).await
    }
}

const ESCAPED_IN_QUERIES: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Graph has segments such as `$ref` and `applications(appId='…')`.
const ESCAPED_IN_PATHS: &AsciiSet =
    &ESCAPED_IN_QUERIES.remove(b'$').remove(b'(').remove(b')').remove(b'\'').remove(b'=');

const PAGES_MAX: usize = 1000;

const COLLECTION_BYTES_MAX: usize = 64 << 20;
