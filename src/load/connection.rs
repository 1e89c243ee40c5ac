//! The interface between the load generator and an HTTP client.

use std::sync::Arc;

use bytes::Bytes;
use hyper::Method;

/// Sends the requests of one simulated client, one at a time.
pub trait Connection: Send + 'static {
    /// Sends a request, and returns the body of a response whose status is 2xx.
    ///
    /// It must give up after some time, and connect again if the connection was lost.
    fn send(&mut self, call: Call) -> impl Future<Output = Result<Bytes, Error>> + Send;
}

/// A request to Vault's API.
#[derive(Clone)]
pub struct Call {
    /// The HTTP method.
    pub method: Method,
    /// The path below `/v1/`, with its query. Nothing in it needs percent-encoding.
    pub path: String,
    /// The token to send.
    pub token: Token,
    /// The JSON body, or nothing.
    pub body: Bytes,
}

/// The token of a [`Call`].
#[derive(Clone)]
pub enum Token {
    /// The connection's own token, which may create and remove mounts.
    Operator,
    /// A token that was created for the load.
    Given(Arc<str>),
    /// No token, as in a login.
    Absent,
}

/// Why a request failed.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{message}")]
pub struct Error {
    /// The HTTP status, if the server responded with an error.
    pub status: Option<u16>,
    /// The request and its failure, on one line.
    pub message: String,
}

impl Error {
    pub(crate) fn other(message: impl Into<String>) -> Self {
        Self { status: None, message: message.into() }
    }
}
