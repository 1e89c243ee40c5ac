//! Sends the same request to the source and to the new cluster.

use std::collections::BTreeMap;

use futures_util::future::join;
use parking_lot::Mutex;
use serde_json::Value;
use strongroom_client::{Client, Error, Request};

/// The two servers that are compared.
pub(super) struct Servers {
    pub(super) source: Client,
    pub(super) new: Client,
    skipped: Mutex<BTreeMap<String, String>>,
}

/// Why a path could not be compared.
pub(super) enum Trouble {
    /// A server refused or failed this request. The comparison continues.
    Refused(String),
    /// A server did not answer. The comparison ends.
    Unreachable(Error),
}

impl Servers {
    pub(super) fn new(source: Client, new: Client) -> Self {
        Self { source, new, skipped: Mutex::default() }
    }

    /// Returns the `data` of both responses, the source's first. It is `None` where the path does
    /// not exist.
    pub(super) async fn both(
        &self,
        request: Request,
    ) -> Result<(Option<Value>, Option<Value>), Trouble> {
        let request = request.never_wrapped();
        let (old, new) = join(self.of_source(&request), self.of_new(&request)).await;
        Ok((old?, new?))
    }

    pub(super) async fn of_source(&self, request: &Request) -> Result<Option<Value>, Trouble> {
        data(&self.source, request, |status, reason| {
            let why = format!("the source answered {status}: {reason}");
            if !means_absent(status) {
                return Err(Trouble::Refused(why));
            }
            self.skip(request.path(), why);
            Ok(())
        })
        .await
    }

    pub(super) async fn of_new(&self, request: &Request) -> Result<Option<Value>, Trouble> {
        data(&self.new, request, |status, reason| {
            let why = format!("the new cluster answered {status}: {reason}");
            if means_absent(status) { Ok(()) } else { Err(Trouble::Refused(why)) }
        })
        .await
    }

    /// Notes that a path is not compared, for a reason that is no fault of the migration.
    pub(super) fn skip(&self, path: &str, why: String) {
        self.skipped.lock().insert(path.to_owned(), why);
    }

    /// Returns each path that was skipped, with the reason.
    pub(super) fn into_skipped(self) -> BTreeMap<String, String> {
        self.skipped.into_inner()
    }
}

/// Engines answer 400 for a configuration that was never written, and 405 for a feature that their
/// product lacks.
fn means_absent(status: u16) -> bool {
    matches!(status, 400 | 405)
}

/// `refused` gets the status and the reason of an error other than 404, and decides whether the
/// path counts as absent.
async fn data(
    client: &Client,
    request: &Request,
    refused: impl FnOnce(u16, &str) -> Result<(), Trouble>,
) -> Result<Option<Value>, Trouble> {
    match client.send(request).await {
        Ok(response) if response.status.as_u16() == 404 => Ok(None),
        Ok(response) => {
            let envelope = response.envelope().map_err(Trouble::Unreachable)?;
            Ok(envelope.map(|envelope| envelope.data))
        }
        Err(Error::Api(error)) if error.status == 404 => Ok(None),
        Err(Error::Api(error)) => {
            let reason = error.errors.unwrap_or_default().join(" ");
            let reason = reason.split_whitespace().collect::<Vec<_>>().join(" ");
            refused(error.status, &reason).map(|()| None)
        }
        Err(error) => Err(Trouble::Unreachable(error)),
    }
}
