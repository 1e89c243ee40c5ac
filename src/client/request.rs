//! A request to Vault's API.

use bytes::Bytes;
use hyper::header::{self, HeaderName, HeaderValue};
use hyper::{Method, StatusCode};
use serde_json::Value;
use strongroom_base::secret::Secret;
use strongroom_base::text::{PATH_KEPT, UNRESERVED, percent_encode};

/// A method and a path below `/v1/`, with a query, headers and a body.
pub struct Request {
    method: Method,
    path: String,
    query: Vec<(String, String)>,
    headers: Vec<(HeaderName, HeaderValue)>,
    token: Token,
    body: Bytes,
    accepted: Vec<StatusCode>,
    is_always_sent: bool,
    may_be_wrapped: bool,
}

enum Token {
    OfClient,
    Given(Secret<String>),
    Absent,
}

impl Request {
    /// Creates a request. The path is written as in a policy, such as `secret/data/a b`: it is not
    /// percent-encoded and does not start with `/v1/`.
    pub fn new(method: Method, path: &str) -> Self {
        Self {
            method,
            path: clean(path),
            query: Vec::new(),
            headers: Vec::new(),
            token: Token::OfClient,
            body: Bytes::new(),
            accepted: Vec::new(),
            is_always_sent: false,
            may_be_wrapped: true,
        }
    }

    /// Creates a read, for which a 404 is not an error.
    pub fn read(path: &str) -> Self {
        // As in Vault's Go client: a 404 may carry warnings, or the metadata of a deleted secret.
        Self::new(Method::GET, path).accept(StatusCode::NOT_FOUND)
    }

    /// Creates a listing. It is a `GET` with `list=true`, because some proxies refuse `LIST`.
    pub fn list(path: &str) -> Self {
        Self::read(path).query("list", "true")
    }

    /// Creates a read of a path that keeps its trailing slash, as Consul's listings need.
    pub fn read_directory(path: &str) -> Self {
        let mut request = Self::read(path);
        request.path.push('/');
        request
    }

    /// Creates a recursive listing.
    pub fn scan(path: &str) -> Self {
        Self::read(path).query("scan", "true")
    }

    /// Creates a `PUT` with a JSON body.
    pub fn write(path: &str, body: &Value) -> Self {
        Self::new(Method::PUT, path).json(body)
    }

    /// Creates a `DELETE`.
    pub fn delete(path: &str) -> Self {
        Self::new(Method::DELETE, path)
    }

    /// Creates a JSON merge patch (RFC 7396).
    pub fn patch(path: &str, body: &Value) -> Self {
        Self::new(Method::PATCH, path)
            .json(body)
            .header(header::CONTENT_TYPE, HeaderValue::from_static("application/merge-patch+json"))
    }

    /// Sets a JSON body.
    #[must_use]
    pub fn json(mut self, body: &Value) -> Self {
        self.body = body.to_string().into();
        self
    }

    /// Sets a body that is already encoded.
    #[must_use]
    pub fn raw_body(mut self, body: Bytes) -> Self {
        self.body = body;
        self
    }

    /// Adds a query parameter.
    #[must_use]
    pub fn query(mut self, name: &str, value: &str) -> Self {
        self.query.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Adds a header.
    #[must_use]
    pub fn header(mut self, name: HeaderName, value: HeaderValue) -> Self {
        self.headers.push((name, value));
        self
    }

    /// Sends this token instead of the client's.
    #[must_use]
    pub fn with_token(mut self, token: Secret<String>) -> Self {
        self.token = Token::Given(token);
        self
    }

    /// Sends no token, so that a user whose token has expired can still log in.
    #[must_use]
    pub fn without_token(mut self) -> Self {
        self.token = Token::Absent;
        self
    }

    /// Treats this status as a success, and does not retry it.
    #[must_use]
    pub fn accept(mut self, status: StatusCode) -> Self {
        self.accepted.push(status);
        self
    }

    /// Sends the request even in [`Mode::Outline`](super::Mode::Outline), for a lookup that a
    /// command needs first. Its response is never wrapped.
    #[must_use]
    pub fn always_sent(mut self) -> Self {
        self.is_always_sent = true;
        self.may_be_wrapped = false;
        self
    }

    /// Leaves out the client's wrapping TTL, for a response that the command itself must read.
    #[must_use]
    pub fn never_wrapped(mut self) -> Self {
        self.may_be_wrapped = false;
        self
    }

    pub(super) fn method(&self) -> &Method {
        &self.method
    }

    /// Returns the path below `/v1/`.
    #[must_use]
    pub fn path(&self) -> &str {
        &self.path
    }

    pub(super) fn headers(&self) -> &[(HeaderName, HeaderValue)] {
        &self.headers
    }

    pub(super) fn token<'a>(
        &'a self,
        of_client: Option<&'a Secret<String>>,
    ) -> Option<&'a Secret<String>> {
        match &self.token {
            Token::OfClient => of_client,
            Token::Given(token) => Some(token),
            Token::Absent => None,
        }
    }

    pub(super) fn body(&self) -> &Bytes {
        &self.body
    }

    pub(super) fn accepts(&self, status: StatusCode) -> bool {
        self.accepted.contains(&status)
    }

    pub(super) fn is_always_sent(&self) -> bool {
        self.is_always_sent
    }

    pub(super) fn may_be_wrapped(&self) -> bool {
        self.may_be_wrapped
    }

    /// Returns the capability that a listing needs, or `None` for any other request.
    pub(super) fn lists(&self) -> Option<&'static str> {
        let asks = |wanted: &&str| {
            self.query.iter().any(|(name, value)| name == wanted && value == "true")
        };
        ["list", "scan"].into_iter().find(asks)
    }

    /// Returns the percent-encoded path and query, starting with `/v1/`.
    pub(super) fn path_and_query(&self) -> String {
        let mut text = String::from("/v1/");
        percent_encode(&self.path, PATH_KEPT, &mut text);
        for (index, (name, value)) in self.query.iter().enumerate() {
            text.push(if index == 0 { '?' } else { '&' });
            percent_encode(name, UNRESERVED, &mut text);
            text.push('=');
            percent_encode(value, UNRESERVED, &mut text);
        }
        text
    }
}

/// Normalizes a path as Go's `path.Join` does: `a//b/./c/../d/` becomes `a/b/d`.
fn clean(path: &str) -> String {
    let mut kept: Vec<&str> = Vec::new();
    for segment in path.split('/') {
        match segment {
            "" | "." => {}
            ".." => {
                let _: Option<&str> = kept.pop();
            }
            segment => kept.push(segment),
        }
    }
    kept.join("/")
}
