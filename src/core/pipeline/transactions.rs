//! Begins and commits transactions, and confirms that this node still leads.
//!
//! **Invariant:** nothing that was read is revealed, or acted on externally, before leadership is
//! confirmed. A rate limit's refusal does not wait for that, because the counts are this node's
//! own.

use std::sync::Arc;

use strongroom_base::clock::Clock;
use strongroom_base::cohort::Cohort;
use strongroom_base::log::{Point, ReplicatedLog};
use strongroom_base::record::{Applied, Contested, LockMode, RequestId, pinned};
use strongroom_base::rng::{Rng, Uuids};
use strongroom_base::telemetry::trace::{self, Span};
use strongroom_sdk::request::{Error, Operation, Reply, Request};
use strongroom_sdk::txn::Txn;
use tokio::time::Instant;

use super::Parts;
use super::auditor::Auditor;
use super::errors::log_error;
use super::events;
use super::idempotency::{Idempotency, Step};
use super::locks::Locks;
use super::standby::StandbyAnswers;
use super::state::RequestState;
use super::telemetry::Metrics;
use crate::audit::Side;
use crate::barrier::{Barrier, Repeat};
use crate::namespace::Own;
use crate::webhook::Outbox;

/// The pipeline's access to the replicated log.
pub(super) struct Transactions {
    pub(super) idempotency: Idempotency,
    pub(super) outbox: Arc<Outbox>,
    /// Requests that have conflicted over a record wait here for their turn.
    pub(super) queues: Locks<Option<Contested>>,
    /// Cohort scheduling of routing, authorization, the handler, the batch and its encryption.
    pub(super) stages: Cohort,
    auditor: Arc<Auditor>,
    barrier: Arc<Barrier>,
    clock: Arc<dyn Clock>,
    event_ids: Uuids,
    log: Arc<dyn ReplicatedLog>,
    metrics: Arc<Metrics>,
    rng: Arc<dyn Rng>,
    standby: Option<StandbyAnswers>,
}

/// How an attempt starts.
pub(super) enum Start {
    Fresh(Box<Txn>),
    /// The request has already taken effect, with this outcome.
    Repeated(Box<Result<Reply, Error>>),
}

/// The result of a commit.
pub(super) enum Commit {
    Committed,
    Conflict(Option<Contested>, LockMode),
    /// The request had already taken effect.
    Repeated,
    NoRoom,
    /// There was nothing to write, and what was read may be stale.
    Unconfirmed,
}

/// How a request confirms that this node leads.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) enum Confirmation {
    /// It is not confirmed yet. The request's log entry will confirm it, or a quorum check at its
    /// end.
    Outstanding,
    /// The node with this ID has forwarded the request, which may confirm it: see
    /// [`ReplicatedLog::is_confirmed_by`].
    Offered(u64),
    /// The forwarding node has confirmed it as of the request's arrival, which may be long ago.
    Piggybacked,
    /// A quorum check precedes each attempt, as it does for all of the node's own work.
    #[default]
    Quorum,
}

impl Transactions {
    pub(super) fn new(
        parts: &Parts,
        auditor: Arc<Auditor>,
        metrics: Arc<Metrics>,
        standby: Option<StandbyAnswers>,
    ) -> Self {
        Self {
            event_ids: Uuids::new(parts.rng.clone()),
            idempotency: Idempotency::new(parts.barrier.clone(), parts.clock.clone()),
            outbox: Arc::default(),
            queues: Locks::default(),
            stages: Cohort::default(),
            auditor,
            barrier: parts.barrier.clone(),
            clock: parts.clock.clone(),
            log: parts.log.clone(),
            metrics,
            rng: parts.rng.clone(),
            standby,
        }
    }

    /// Begins a transaction after a quorum check. Transactions are boxed throughout the pipeline,
    /// because an `async fn` reserves room for each argument twice.
    pub(super) async fn begin(&self) -> Result<Box<Txn>, Error> {
        if self.barrier.is_sealed() {
            return Err(Error::Sealed);
        }
        let point = self.log.begin().await.map_err(log_error)?;
        self.barrier.begin(point, self.clock.as_ref()).map(Box::new)
    }

    /// Begins an attempt in the term in which the request began, or returns the stored outcome of a
    /// request that has already taken effect.
    pub(super) async fn begin_attempt(
        &self,
        request: &Request,
        state: &mut RequestState,
    ) -> Result<Start, Error> {
        if self.barrier.is_sealed() {
            return Err(Error::Sealed);
        }
        let mut point = self.first_point(request, &mut state.retry.confirmation).await?;
        if *state.retry.term.get_or_insert(point.leadership.term) != point.leadership.term {
            return Err(Error::NotActive);
        }
        if !state.retry.is_new
            && let Some(outcome) = self.idempotency.recall(request, point.view.as_ref())?
        {
            return Ok(Start::Repeated(Box::new(outcome)));
        }
        state.attempt.view = Some(point.view.clone());
        // By now a query has confirmed that this node leads, or learned how far the log is.
        if state.retry.is_pinned {
            point.view = pinned(point.view);
        }
        let txn = self.barrier.begin(point, self.clock.as_ref())?;
        Ok(Start::Fresh(Box::new(txn)))
    }

    /// Begins a further transaction for a request that has already committed something.
    pub(super) async fn begin_again(&self, state: &RequestState) -> Result<Box<Txn>, Error> {
        let point = self.log.begin().await.map_err(log_error).map_err(Error::once_begun)?;
        if state.retry.term.is_some_and(|term| term != point.leadership.term) {
            return Err(Error::LeadershipLost);
        }
        let begun = self.barrier.begin(point, self.clock.as_ref());
        let mut txn = Box::new(begun.map_err(Error::once_begun)?);
        txn.enter(&state.attempt.place());
        Ok(txn)
    }

    /// Returns the point of the log that an attempt reads. A read confirms leadership first, as
    /// does everything on a standby. A request that may write is confirmed by its log entry.
    async fn first_point(
        &self,
        request: &Request,
        confirmation: &mut Confirmation,
    ) -> Result<Point, Error> {
        if let Confirmation::Offered(confirmer) = *confirmation {
            let point = self.log.begin_unconfirmed().await.map_err(log_error)?;
            if self.log.is_confirmed_by(confirmer, point.leadership) {
                self.metrics.piggybacked();
                *confirmation = Confirmation::Piggybacked;
                return Ok(point);
            }
            *confirmation = Confirmation::Outstanding;
        }
        let reads = self.standby.is_some()
            || request.operation == Operation::Read
            || request.operation.lists();
        if reads && *confirmation == Confirmation::Outstanding {
            *confirmation = Confirmation::Quorum;
        }
        match confirmation {
            Confirmation::Quorum => self.log.begin().await,
            _ => self.log.begin_unconfirmed().await,
        }
        .map_err(log_error)
    }

    /// Lets the other requests of the cohort catch up: see [`strongroom_base::stage`].
    pub(super) async fn next_stage(&self, state: &RequestState) {
        if state.retry.is_staged {
            self.stages.next().await;
        }
    }

    /// Commits a transaction. `outcome` is stored with it, for a repeat of the request.
    pub(super) async fn commit(
        &self,
        mut txn: Box<Txn>,
        request: &Request,
        state: &RequestState,
        (step, outcome): (Step, Option<&Result<Reply, Error>>),
    ) -> Result<Commit, Error> {
        if txn.wrote_nothing() {
            return self.confirm(txn, state.retry.confirmation).await;
        }
        // A standby's log would refuse the entry, so there is no point in waiting for room.
        if self.standby.is_some() {
            return Err(Error::NotActive);
        }
        self.next_stage(state).await;
        events::complete(&mut txn, &self.event_ids)?;
        let dropped = self.outbox.queue(&mut txn)?;
        let batch = match txn.into_batch() {
            Ok(Some(batch)) => batch,
            Ok(None) if state.retry.confirmation == Confirmation::Outstanding => {
                return Ok(Commit::Unconfirmed);
            }
            Ok(None) => return Ok(Commit::Committed),
            Err(Error::Conflict) => return Ok(Commit::Conflict(None, LockMode::Exclusive)),
            Err(error) => return Err(error),
        };
        let id = self.idempotency.logged_id(request, state)?;
        if self.idempotency.has_no_room(id, state)? {
            return Ok(Commit::NoRoom);
        }
        let repeat = Repeat { request: id, ..self.idempotency.repeat(request, step, outcome) };
        let finished = repeat.finished.clone();
        self.next_stage(state).await;
        let proposed = async {
            let entry = self.barrier.seal(batch, repeat)?;
            let begun = Instant::now();
            let _span = Span::begin("commit", trace::Step::Inner, &request.id);
            let applied = self.log.propose(entry).await;
            self.metrics.commit(begun.elapsed());
            applied.map_err(log_error)
        };
        let proposed = proposed.await;
        if let (Err(_), Some(RequestId::Numbered { origin, .. })) = (&proposed, request.known_as) {
            // The next entry reports them instead.
            self.idempotency.note_finished(origin, &finished);
        }
        match proposed? {
            Applied::Committed => {
                self.outbox.count(dropped);
                Ok(Commit::Committed)
            }
            Applied::Conflict(contested, mode) => Ok(Commit::Conflict(Some(contested), mode)),
            Applied::Fenced => Err(Error::NotActive),
            Applied::Repeated | Applied::Forgotten => Ok(Commit::Repeated),
            Applied::NoRoom => Ok(Commit::NoRoom),
            Applied::Damaged => {
                Err(Error::internal("a request's log entry was reported as a damaged restore"))
            }
        }
    }

    /// Checks that a transaction that wrote nothing has read a current and consistent state.
    async fn confirm(&self, txn: Box<Txn>, so_far: Confirmation) -> Result<Commit, Error> {
        if so_far != Confirmation::Outstanding {
            let torn = Commit::Conflict(None, LockMode::Shared);
            return Ok(if txn.is_torn()? { torn } else { Commit::Committed });
        }
        let leads = self.log.begin().await.map_err(log_error)?.leadership == txn.leadership();
        // The next attempt checks with a quorum first, so constant writes cannot starve it.
        Ok(if leads && !txn.is_outdated()? { Commit::Committed } else { Commit::Unconfirmed })
    }

    /// Runs `work` in a transaction of the node itself, and runs it again after a conflict.
    pub(super) async fn internal<T>(
        &self,
        mut work: impl FnMut(&mut Txn) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let request = Request::default();
        for _ in 0..INTERNAL_ATTEMPTS_MAX {
            let mut txn = self.begin().await?;
            let done = work(&mut txn)?;
            let committed = if txn.has_accesses() {
                Box::pin(self.commit_audited(txn)).await?
            } else {
                self.commit_internal(txn, &request).await?
            };
            if let Commit::Committed = committed {
                return Ok(done);
            }
        }
        Err(Error::Conflict)
    }

    /// Commits a transaction of the node itself. No outcome is stored, because nobody repeats it.
    pub(super) async fn commit_internal(
        &self,
        txn: Box<Txn>,
        request: &Request,
    ) -> Result<Commit, Error> {
        self.commit(txn, request, &RequestState::default(), NO_OUTCOME).await
    }

    /// Commits a transaction of the node itself that touches secrets, such as a scheduled rotation.
    /// It is audited like a request without a token.
    async fn commit_audited(&self, mut txn: Box<Txn>) -> Result<Commit, Error> {
        let own = Own::of(&mut txn.core())?;
        let request = Request {
            id: self.rng.uuid(),
            operation: Operation::Update,
            namespace: own.path.clone(),
            namespace_id: if own.path.is_empty() { String::new() } else { own.id.clone() },
            path: SCHEDULED_PATH.into(),
            ..Request::default()
        };
        let devices = self.auditor.devices(&mut txn)?;
        let mut state = RequestState::default();
        state.attempt.operation = request.operation;
        state.audit.devices = devices;
        self.auditor.record(&request, &state, Side::Request(None)).await?;
        self.auditor.record_accesses(&request, &mut state, txn.take_accesses()).await?;
        let committed = self.commit(txn, &request, &state, NO_OUTCOME).await;
        let (reply, conflict) = (Reply::default(), Error::Conflict);
        let outcome = match &committed {
            Ok(Commit::Committed) => Ok(&reply),
            Ok(_) => Err(&conflict),
            Err(error) => Err(error),
        };
        self.auditor.record(&request, &state, Side::Response(outcome)).await?;
        committed
    }
}

/// How often the node's own transaction is attempted before the work waits for its next turn.
pub(super) const INTERNAL_ATTEMPTS_MAX: usize = 16;

/// What is stored for a transaction that no client has asked for.
const NO_OUTCOME: (Step, Option<&Result<Reply, Error>>) = (Step::Result, None);

/// The request path under which the node's own scheduled work is audited.
const SCHEDULED_PATH: &str = "sys/scheduled";
