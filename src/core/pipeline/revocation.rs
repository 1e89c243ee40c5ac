//! Revokes leases whose engines have work to do for that, such as dropping a database user.
//!
//! Throughout this module, `place` is the storage prefix of a namespace and `mount` is an accessor.

use std::sync::Arc;

use futures_util::StreamExt as _;
use metrics::histogram;
use strongroom_base::clock::Timestamp;
use strongroom_base::telemetry::Timed;
use strongroom_base::text::of_name;
use strongroom_sdk::framework::Leased;
use strongroom_sdk::request::{Error, FollowUp, Params, Reply, Request};
use strongroom_sdk::txn::{Page, Txn};

use super::backends::{Backends, with_timeout};
use super::errors::text_of;
use super::leases::{BUSY, Leases};
use super::telemetry::Metrics;
use super::transactions::{Commit, INTERNAL_ATTEMPTS_MAX, Transactions};
use super::{REQUEST_TIME_MAX, unmount};
use crate::external_effects::refusal;
use crate::lease::{ATTEMPTS_MAX, LeaseEntry, LeaseStore, MountLocations, State};
use crate::token::TokenStore;

/// Calls engines to revoke leases, and records the results.
pub(super) struct Revoker {
    pub(super) backends: Arc<Backends>,
    pub(super) leases: Arc<Leases>,
    pub(super) metrics: Arc<Metrics>,
    pub(super) transactions: Arc<Transactions>,
}

/// The result of an attempt to revoke a lease.
#[derive(Debug)]
pub enum Revocation {
    /// The lease is revoked, by this attempt or an earlier one.
    Done,
    /// The attempt failed with this error. The lease is retried later, or is irrevocable.
    Pending(Error),
}

impl Revoker {
    /// Runs the part of a handler's follow-up that comes after its commit.
    pub(super) async fn finish(
        &self,
        mut reply: Reply,
        place: &str,
        deadline: tokio::time::Instant,
    ) -> Result<Reply, Error> {
        let finished = match &reply.follow_up.take() {
            Some(FollowUp::AwaitLease { mount, id }) => {
                tokio::time::timeout_at(deadline, self.await_lease(place, mount, id)).await
            }
            Some(FollowUp::AwaitPrefix { job, prefix }) => {
                tokio::time::timeout_at(deadline, self.await_prefix(place, job, prefix)).await
            }
            Some(FollowUp::Unmount { mount, path }) => {
                Ok(unmount::disable_mount(self, place, mount, path, deadline).await)
            }
            Some(FollowUp::DeleteNamespace { name, uuid }) => {
                Ok(unmount::remove_namespace(self, place, name, uuid, deadline).await)
            }
            Some(
                FollowUp::RenewLease { .. }
                | FollowUp::RenewToken { .. }
                | FollowUp::CompleteLogin { .. },
            )
            | None => {
                return Ok(reply);
            }
        };
        match finished {
            Ok(outcome) => outcome.map(|()| reply).map_err(Error::once_begun),
            Err(_) => {
                let reply = Reply { status: Some(202), ..reply };
                Ok(reply.warn("the revocation is taking long and continues in the background"))
            }
        }
    }

    /// Revokes leases of one mount, at most `parallel_max` at a time.
    pub(super) async fn revoke_many(
        &self,
        place: &str,
        mount: &str,
        ids: Vec<String>,
        parallel_max: usize,
    ) -> Vec<Result<Revocation, Error>> {
        let ends = ids.into_iter().map(|id| async move { self.revoke(place, mount, &id).await });
        futures_util::stream::iter(ends).buffer_unordered(parallel_max).collect().await
    }

    /// Revokes leases of one mount for a request, which must have a deadline.
    pub(super) async fn revoke_awaited(
        &self,
        place: &str,
        mount: &str,
        ids: Vec<String>,
    ) -> Vec<Result<Revocation, Error>> {
        let ends = ids
            .into_iter()
            .map(|id| async move { self.revoke_despite_conflicts(place, mount, &id).await });
        futures_util::stream::iter(ends).buffer_unordered(PARALLEL_OF_REQUEST).collect().await
    }

    /// Revocations may all write one record, as those of a CA's certificates do. One of them can
    /// then lose all its attempts to the others, which is no reason to fail the request.
    async fn revoke_despite_conflicts(
        &self,
        place: &str,
        mount: &str,
        id: &str,
    ) -> Result<Revocation, Error> {
        loop {
            match self.revoke(place, mount, id).await {
                Err(Error::Conflict) => tokio::task::yield_now().await,
                outcome => return outcome,
            }
        }
    }

    /// Revokes a lease that is marked for revocation. Only one revocation of a lease runs at a
    /// time, and the engine is called again if the result cannot be committed.
    ///
    /// # Errors
    /// If this node does not lead or the store cannot be read. The lease then stays marked.
    async fn revoke(&self, place: &str, mount: &str, id: &str) -> Result<Revocation, Error> {
        let begun = tokio::time::Instant::now();
        let outcome = self.revoke_unmeasured(place, mount, id).await;
        self.metrics.lease_ended(begun.elapsed(), &outcome);
        outcome
    }

    async fn revoke_unmeasured(
        &self,
        place: &str,
        mount: &str,
        id: &str,
    ) -> Result<Revocation, Error> {
        let deadline_of_wait = tokio::time::Instant::now() + REQUEST_TIME_MAX;
        let Some(_lock) = self.leases.locks.lock(id.to_owned(), deadline_of_wait).await else {
            return Ok(Revocation::Pending(Error::Unavailable(BUSY.into())));
        };
        let request = Request { path: id.to_owned(), ..Request::default() };
        for tries in 0..INTERNAL_ATTEMPTS_MAX {
            let mut txn = self.transactions.begin().await?;
            txn.enter(place);
            let lease = LeaseStore::new(&mut txn.core()).get_in(State::Ending, mount, id)?;
            let Some(lease) = lease else {
                return earlier_result(&mut txn, mount, id);
            };
            if !self.backends.may_act(&mut txn, mount)? {
                return Ok(Revocation::Pending(refusal()));
            }
            if tries == 0 && lease.attempts == 0 {
                self.metrics.lease_taken_up(txn.now().since(lease.expires));
            }
            let leased = leased(id, &lease);
            let outcome = match self.backends.by_accessor(&mut txn, mount) {
                Ok((entry, engine)) => {
                    let prefix = format!("{}{}", txn.place(), entry.storage_prefix());
                    let context = self.backends.callback_context(
                        &mut txn,
                        &prefix,
                        (&entry, engine.as_ref()),
                        &request,
                    );
                    with_timeout(engine.revoke_lease(context, &lease.kind, leased)).await
                }
                Err(error) => Err(error),
            };
            let now = txn.now();
            let mut ended = Revocation::Done;
            match outcome {
                Ok(()) => LeaseStore::new(&mut txn.core()).ended(mount, id)?,
                Err(Error::Conflict) => continue,
                Err(error) if error.is_of_node() => return Err(error),
                Err(error) => {
                    txn.roll_back();
                    ended = record_failure(&mut txn, (mount, id), lease, error, now)?;
                }
            }
            if let Commit::Committed = self.transactions.commit_internal(txn, &request).await? {
                if matches!(ended, Revocation::Done) {
                    self.leases.counts.ended(mount);
                }
                return Ok(ended);
            }
        }
        Err(Error::Conflict)
    }

    async fn await_lease(&self, place: &str, mount: &str, id: &str) -> Result<(), Error> {
        match self.revoke_despite_conflicts(place, mount, id).await? {
            Revocation::Done => Ok(()),
            Revocation::Pending(error) => Err(Error::Failed(format!(
                "failed to revoke lease {id:?}, which will be retried: {}",
                text_of(&error)
            ))),
        }
    }

    /// Runs a prefix revocation's job to its end, possibly alongside a worker, and then revokes the
    /// leases that it has marked.
    async fn await_prefix(&self, place: &str, job: &str, prefix: &str) -> Result<(), Error> {
        let _timed = Timed::begin(histogram!("expire.revoke-prefix"));
        let step = |txn: &mut Txn| {
            txn.enter(place);
            TokenStore::new(&mut txn.core()).work_off_prefix(job)
        };
        loop {
            match self.transactions.internal(step).await {
                Ok(false) => break,
                // The worker may win every step.
                Ok(true) | Err(Error::Conflict) => {}
                Err(error) => return Err(error),
            }
        }
        let mounts = self.transactions.internal(|txn| {
            txn.enter(place);
            let mut mounts = Vec::new();
            for mount in MountLocations::new(&mut txn.core()).under(prefix)? {
                let mut prefixes =
                    MountLocations::new(&mut txn.core()).former_prefixes(&mount, prefix)?;
                prefixes.push(prefix.to_owned());
                mounts.push((mount, prefixes));
            }
            Ok(mounts)
        });
        let (mut ended, mut failed, mut first) = (0_u64, 0_u64, None);
        for (mount, prefixes) in mounts.await? {
            let mut failed_here = 0;
            let mut after = None;
            loop {
                let page = self.lease_page(place, State::Ending, &mount, after.as_deref()).await?;
                let ids = page.names.iter().map(|file| of_name(file));
                let ids =
                    ids.filter(|id| prefixes.iter().any(|prefix| id.starts_with(prefix))).collect();
                for outcome in self.revoke_awaited(place, &mount, ids).await {
                    match outcome? {
                        Revocation::Done => ended += 1,
                        Revocation::Pending(error) => {
                            failed_here += 1;
                            first.get_or_insert_with(|| text_of(&error));
                        }
                    }
                }
                if page.is_last {
                    break;
                }
                after = page.names.into_iter().next_back();
            }
            // A repeat of the request finds nothing left to revoke, but must report earlier
            // failures.
            let (waiting, error) = self.waiting_below(place, &mount, &prefixes).await?;
            failed += waiting.max(failed_here);
            first = first.or(error);
        }
        match first {
            None => Ok(()),
            Some(first) => Err(Error::Failed(format!(
                "failed to revoke {failed} of {} leases, which will be retried; first error: \
                 {first}",
                ended + failed
            ))),
        }
    }

    /// Returns how many leases under these prefixes could not be revoked yet, and one of their
    /// errors.
    async fn waiting_below(
        &self,
        place: &str,
        mount: &str,
        prefixes: &[String],
    ) -> Result<(u64, Option<String>), Error> {
        let (mut count, mut error) = (0, None);
        for state in [State::Waiting, State::Irrevocable] {
            let mut after = None;
            loop {
                let page = self.lease_page(place, state, mount, after.as_deref()).await?;
                let ids = page.names.iter().map(|file| of_name(file));
                for id in ids.filter(|id| prefixes.iter().any(|prefix| id.starts_with(prefix))) {
                    count += 1;
                    if error.is_none() {
                        let read = self.transactions.internal(|txn| {
                            txn.enter(place);
                            LeaseStore::new(&mut txn.core()).get_in(state, mount, &id)
                        });
                        error = read.await?.map(|lease| lease.error);
                    }
                }
                if page.is_last {
                    break;
                }
                after = page.names.into_iter().next_back();
            }
        }
        Ok((count, error))
    }

    async fn lease_page(
        &self,
        place: &str,
        state: State,
        mount: &str,
        after: Option<&str>,
    ) -> Result<Page, Error> {
        self.transactions
            .internal(|txn| {
                txn.enter(place);
                let mut core = txn.core();
                LeaseStore::new(&mut core).page(state, mount, after, PAGE_LEASES)
            })
            .await
    }
}

/// Records that an engine failed to revoke a lease. A forced revocation removes it anyway.
fn record_failure(
    txn: &mut Txn,
    (mount, id): (&str, &str),
    mut lease: LeaseEntry,
    error: Error,
    now: Timestamp,
) -> Result<Revocation, Error> {
    lease.refusals = match error {
        // The external system has not refused, so the lease is retried. That also holds if an
        // operator has asked for another attempt at an irrevocable lease.
        Error::Unavailable(_) => lease.refusals.min(ATTEMPTS_MAX - 1),
        _ => lease.refusals.saturating_add(1),
    };
    let mut core = txn.core();
    let mut leases = LeaseStore::new(&mut core);
    if lease.force {
        let error = error.case();
        tracing::warn!(
            error,
            mount,
            "removed a lease by force after its engine failed to revoke it"
        );
        leases.ended(mount, id)?;
        return Ok(Revocation::Done);
    }
    let state = leases.failed(mount, id, lease, &text_of(&error), now)?;
    if state == State::Irrevocable {
        let error = error.case();
        tracing::error!(error, mount, "failed to revoke a lease; it is now irrevocable");
    }
    Ok(Revocation::Pending(error))
}

/// Returns the result of another task that got to the lease first.
fn earlier_result(txn: &mut Txn, mount: &str, id: &str) -> Result<Revocation, Error> {
    let lease = LeaseStore::new(&mut txn.core()).get(mount, id)?;
    Ok(match lease {
        Some((State::Waiting | State::Irrevocable, lease)) => {
            Revocation::Pending(Error::Failed(lease.error))
        }
        Some((State::Ending | State::Live, _)) | None => Revocation::Done,
    })
}

/// Returns what an engine is told about a lease that it is to revoke.
fn leased(id: &str, lease: &LeaseEntry) -> Leased<Params> {
    Leased {
        id: id.to_owned(),
        internal: lease.internal.clone(),
        issued: lease.issued,
        expires: lease.expires,
        increment: 0,
        attempts: lease.attempts,
    }
}

/// How many leases one request revokes at a time.
pub(super) const PARALLEL_OF_REQUEST: usize = 16;

const PAGE_LEASES: usize = 1024;
