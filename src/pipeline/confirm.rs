//! When a request finds out whether this node leads still.
//!
//! **Invariant:** nothing that was read is told, or acted on outside, before that is known.

use super::errors::log_error;
use super::{Commit, Known, Pipeline};
use crate::log::Point;
use crate::record::Leadership;
use crate::request::{Error, Operation, Request};
use crate::txn::Txn;

impl Pipeline {
    /// A read finds out first: not all that it looks at is noted. What may write is confirmed by its entry.
    pub(super) async fn first_point(
        &self,
        request: &Request,
        known: &mut Known,
    ) -> Result<Point, Error> {
        let reads = request.operation == Operation::Read || request.operation.lists();
        known.is_unconfirmed = !reads && !known.asks_first;
        if known.asks_first {
            known.witness = None;
        }
        if known.is_unconfirmed || known.witness.is_some() {
            let point = self.log.begin_unconfirmed().await.map_err(log_error)?;
            if known.is_unconfirmed || self.is_witnessed(known, point.leadership) {
                return Ok(point);
            }
            known.witness = None;
        }
        self.log.begin().await.map_err(log_error)
    }

    /// Of a transaction that has written nothing.
    pub(super) async fn confirm(&self, txn: Txn, known: &Known) -> Result<Commit, Error> {
        if !known.is_unconfirmed {
            return Ok(if txn.is_torn()? { Commit::Conflict(None) } else { Commit::Stands });
        }
        let own = txn.leadership();
        if !self.is_witnessed(known, own)
            && self.log.begin().await.map_err(log_error)?.leadership != own
        {
            return Ok(Commit::Unconfirmed);
        }
        // The next try asks first: what changes all the time does not change that.
        Ok(if txn.is_outdated()? { Commit::Unconfirmed } else { Commit::Stands })
    }

    fn is_witnessed(&self, known: &Known, own: Leadership) -> bool {
        let witness = known.witness.filter(|witness| self.log.is_confirmed_by(*witness, own));
        witness.inspect(|_| self.measured.witnessed()).is_some()
    }
}

impl Known {
    /// Whether a quorum was asked for this try. A witness tells of when the request came, which may be long ago.
    pub(super) fn has_asked(&self) -> bool {
        !self.is_unconfirmed && self.witness.is_none()
    }
}
