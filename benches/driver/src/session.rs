//! One client's connection to a node.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::Full;
use hyper::Request;
use strongroom_load::{Call, Connection, Error, Token};

use crate::nodes::{Address, Sender};

/// A connection that opens on first use, and again after it was lost.
pub(crate) struct Session {
    pub(crate) address: Address,
    /// The token of requests that name no other.
    pub(crate) token: Arc<str>,
    pub(crate) sender: Option<Sender>,
}

impl Session {
    pub(crate) fn new(address: &Address, token: &Arc<str>) -> Self {
        Self { address: address.clone(), token: Arc::clone(token), sender: None }
    }

    /// Returns the status and the body of a response whose status is 2xx.
    pub(crate) async fn exchange(
        &mut self,
        request: Request<Full<Bytes>>,
    ) -> Result<(u16, Bytes), Error> {
        let unanswered = |message: String| Error { status: None, message };
        let mut sender = match self.sender.take() {
            Some(sender) => sender,
            None => {
                Sender::http1(&self.address).await.map_err(|error| unanswered(error.to_string()))?
            }
        };
        let response = tokio::time::timeout(RESPONSE_TIME_MAX, sender.send(request)).await;
        let (status, body) = response.map_err(|_| unanswered("timed out".into()))?;
        if status == 0 {
            return Err(unanswered("the connection was lost".into()));
        }
        self.sender = Some(sender);
        if (200..300).contains(&status) {
            return Ok((status, body));
        }
        let message = format!("status {status}: {}", String::from_utf8_lossy(&body).trim());
        Err(Error { status: Some(status), message })
    }
}

impl Connection for Session {
    async fn send(&mut self, call: Call) -> Result<Bytes, Error> {
        let token: &str = match &call.token {
            Token::Operator => &self.token,
            Token::Given(token) => token,
            Token::Absent => "",
        };
        let request = self.address.request(call.method, &call.path, token, call.body);
        match self.exchange(request).await {
            Ok((_, body)) => Ok(body),
            Err(error) => Err(Error { message: format!("{}: {error}", call.path), ..error }),
        }
    }
}

/// Longer than Vault's `default_max_request_duration`.
pub(crate) const RESPONSE_TIME_MAX: Duration = Duration::from_secs(120);
