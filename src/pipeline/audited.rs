//! What audit is told of a request.

use tokio::time::Instant;

use super::{Known, Pipeline, ROOT_CORE, StandbyAnswers};
use crate::audit::{Devices, Record, Side};
use crate::request::{Error, Request};
use crate::telemetry::trace::{self, Span};
use crate::txn::Txn;

impl Pipeline {
    pub(super) async fn record(
        &self,
        request: &Request,
        known: &Known,
        side: Side<'_>,
    ) -> Result<(), Error> {
        let record = Record {
            request,
            operation: known.operation,
            caller: known.caller.as_ref(),
            mount: known.mount.as_deref(),
            policies: known.policies.as_ref(),
            is_repeated: known.is_repeated,
            side,
        };
        let begun = Instant::now();
        let is_request = matches!(record.side, Side::Request(_));
        let _span = Span::begin("audit", trace::Step::Inner, &request.id);
        let outcome = self.audit.write(&known.devices, &record).await;
        self.measured.audit(is_request, begun.elapsed(), outcome.is_ok());
        outcome
    }

    /// Those that a request is told to.
    pub(super) fn audit_devices(&self, txn: &mut Txn) -> Result<Devices, Error> {
        let mut core = txn.scope(ROOT_CORE);
        match self.standby {
            None => self.audit.follow(&mut core),
            Some(StandbyAnswers::Reads) => self.audit.follow_as_standby(&mut core),
            Some(StandbyAnswers::LargeComputations) => self.audit.expect_none(&mut core),
        }
    }

    /// As in Vault, the answer to whoever enabled a device is its first record.
    pub(super) async fn follow_audit(&self, known: &mut Known) {
        match self.begin().await.and_then(|mut txn| self.audit_devices(&mut txn)) {
            Ok(devices) => known.devices = devices,
            Err(error) => {
                let error = error.case();
                tracing::warn!(error, "the next request opens the audit devices");
            }
        }
    }
}
