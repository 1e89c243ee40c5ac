//! The active node's background loop, which processes expired entries, runs queued jobs and
//! maintains the membership.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use metrics::histogram;
use strongroom_base::record::Leadership;
use strongroom_base::telemetry::milliseconds;
use strongroom_core::job::JOBS;
use strongroom_core::namespace::{Own, ROOT_PLACE};
use strongroom_core::pipeline::Pipeline;
use strongroom_sdk::expiry::{Due, Expiry};
use strongroom_sdk::framework::{Poll, Registry};
use strongroom_sdk::request::Error;
use strongroom_sdk::txn::Txn;
use strongroom_system::identity::oidc;
use strongroom_system::sys::{
    self, AUTOPILOT_CONFIGURATION, AutopilotConfiguration, NodeRecord, expiry, jobs,
};
use tokio::time::Instant;

use crate::control::Control;
use crate::leader::audit::declare;
use crate::leader::external_effects::PauseLog;
use crate::leader::timekeeper::is_expiry_paused;
use crate::node::consensus::Role;
use crate::node::context::Identity;
use crate::node::feature_level::raise_feature_level;

/// Runs until dropped, at work only while this node is active.
pub(crate) async fn run_workers(control: Arc<Control>, pipeline: Arc<Pipeline>) {
    let mut roles = control.context.consensus.roles();
    let mut known = None;
    let mut stepped = BTreeMap::new();
    loop {
        let is_active = *roles.borrow_and_update() == Role::Active;
        // By its term, not by its role: this node may have ceased to lead and begun again before
        // anyone looked, and another has written in between.
        let leadership = control.context.consensus.leadership();
        if leadership != known {
            pipeline.forget();
            control.autopilot.set_active(leadership.is_some());
            known = leadership;
        }
        // Every change leads through the lines above, for there may be no other after it.
        if !is_active {
            if roles.changed().await.is_err() {
                return;
            }
            continue;
        }
        let (mut first, mut mended) = (LeaderSetup::default(), None);
        let (mut turns, mut pause_log) = (Turns::default(), PauseLog::default());
        while *roles.borrow() == Role::Active {
            let mut pause = PAUSE;
            if control.context.barrier.is_sealed() {
                pipeline.forget();
            } else {
                pause_log.update(&control.context);
                // None waits for another to succeed.
                first.see_to(&control, &pipeline, known).await;
                store_leader_changes(&control, &pipeline).await;
                for place in turns.next(&pipeline).await {
                    if work_in(&pipeline, &place, &mut stepped).await == Worked::Some {
                        pause = Duration::ZERO;
                    }
                }
                if let Err(error) = forget_responses(&control, &pipeline).await {
                    tracing::debug!(
                        error = error.case(),
                        "cannot discard old cached responses; will retry"
                    );
                }
                control.snapshots.finish_restores(&pipeline, &mut mended).await;
                if let Err(error) = maintain_members(&control, &pipeline).await {
                    tracing::warn!(
                        error = error.case(),
                        "cannot update the cluster's membership; will retry"
                    );
                }
            }
            if tokio::time::timeout(pause, roles.changed()).await.is_ok() {
                break;
            }
        }
    }
}

/// What a node does before all else once it is active.
#[derive(Default)]
struct LeaderSetup {
    version_noted: bool,
    is_done: bool,
}

impl LeaderSetup {
    async fn see_to(
        &mut self,
        control: &Control,
        pipeline: &Pipeline,
        leadership: Option<Leadership>,
    ) {
        let begun = Instant::now();
        // Requests wait for it.
        let declared = declare(pipeline, leadership).await.inspect_err(|error| {
            let error = error.case();
            tracing::warn!(
                error,
                "cannot enable the audit devices from the configuration; will retry"
            );
        });
        self.version_noted = self.version_noted || note_version(control, pipeline).await;
        let noted = note_root(control, pipeline).await.inspect_err(|error| {
            let error = error.case();
            tracing::warn!(error, "cannot record the cluster's API address; will retry");
        });
        if !self.is_done {
            self.is_done = declared.is_ok() && self.version_noted && noted.is_ok();
            let summary = if self.is_done {
                histogram!("core.post_unseal")
            } else {
                histogram!("core.leadership_setup_failed")
            };
            summary.record(milliseconds(begun.elapsed()));
        }
    }
}

/// Whether `sys/version-history` has this version.
async fn note_version(control: &Control, pipeline: &Pipeline) -> bool {
    let Identity { version, build_date, .. } = control.context.identity();
    let noted = pipeline.internal(|txn| sys::note_version(txn, version, build_date)).await;
    noted
        .inspect_err(|error| {
            tracing::warn!(error = error.case(), "cannot record the version history; will retry")
        })
        .is_ok()
}

/// Adds the changes that this node has seen to `sys/cluster/leader-changes`.
async fn store_leader_changes(control: &Control, pipeline: &Pipeline) {
    let seen = control.leader_changes.unstored();
    if seen.is_empty() {
        return;
    }
    match pipeline.internal(|txn| sys::record_leader_changes(txn, &seen)).await {
        Ok(()) => control.leader_changes.mark_stored(&seen),
        Err(error) => {
            tracing::debug!(error = error.case(), "cannot record the change of leader; will retry");
        }
    }
}

/// Whose turn it is: the root namespace each time, and some of the others, so that a turn's length
/// does not depend on how many there are.
#[derive(Default)]
struct Turns {
    others: Vec<String>,
    /// As they were when this round began.
    all: Arc<Vec<String>>,
}

impl Turns {
    /// By their places.
    async fn next(&mut self, pipeline: &Pipeline) -> Vec<String> {
        let mut turn = vec![ROOT_PLACE.to_owned()];
        if self.others.is_empty() {
            match pipeline.internal(|txn| pipeline.namespaces.all(txn)).await {
                Ok(places) => {
                    if !Arc::ptr_eq(&places, &self.all) {
                        pipeline.router.close_all_but(&places);
                    }
                    self.others = places.iter().skip(1).cloned().collect();
                    self.all = places;
                }
                Err(error) => {
                    tracing::debug!(
                        error = error.case(),
                        "cannot list namespaces for background work; will retry"
                    )
                }
            }
        }
        let left = self.others.len().saturating_sub(NAMESPACES_OF_TURN);
        turn.extend(self.others.drain(left..));
        turn
    }
}

/// None of it waits for another to succeed. How much was done of what can be done now. `stepped`
/// has the job that was worked at last, by the place of a namespace that has more.
async fn work_in(
    pipeline: &Pipeline,
    place: &str,
    stepped: &mut BTreeMap<String, String>,
) -> Worked {
    let mut may_expire = false;
    let look = |txn: &mut Txn| {
        may_expire = !is_expiry_paused(pipeline.clock.as_ref(), txn.timeline(), txn.now());
        has_work(txn, pipeline.registry)
    };
    match within(pipeline, place, look).await {
        Ok(true) => {}
        // Most have nothing; or it was deleted since it was listed.
        Ok(false) | Err(Error::NotFound) => {
            stepped.remove(place);
            return Worked::All;
        }
        Err(error) => tracing::debug!(
            error = error.case(),
            "background work failed in a namespace; will retry"
        ),
    }
    let mut last = stepped.remove(place).unwrap_or_default();
    let worked = work_off(pipeline, place, &mut last, TURN_STEPS_MAX).await;
    let worked = worked.unwrap_or_else(|error| {
        tracing::warn!(error = error.case(), "cannot run background jobs; will retry");
        Worked::All
    });
    if worked == Worked::Some {
        stepped.insert(place.to_owned(), last);
    }
    if !may_expire {
        return worked;
    }
    if let Err(error) = end_due_in(pipeline, place).await {
        tracing::warn!(error = error.case(), "cannot process expired entries; will retry");
    }
    worked
}

/// Returns whether a namespace has jobs, scheduled work, or work that a polled task has found.
fn has_work(txn: &mut Txn, registry: &Registry) -> Result<bool, Error> {
    let mut core = txn.core();
    let has = core.directory_records(JOBS)? > 0 || Expiry::new(&mut core).has_entries()?;
    Ok(has || registry.poll(txn, Poll::Look)?)
}

/// As [`Pipeline::internal`], in the namespace at a place. That it is still there is noted, so
/// that nothing is written where one was deleted.
///
/// # Errors
/// [`Error::NotFound`] where it is not.
pub(super) async fn within<T>(
    pipeline: &Pipeline,
    place: &str,
    mut work: impl FnMut(&mut Txn) -> Result<T, Error>,
) -> Result<T, Error> {
    let work = |txn: &mut Txn| {
        txn.enter(place);
        if !Own::is_known(&mut txn.core())? {
            return Err(Error::NotFound);
        }
        work(txn)
    };
    pipeline.internal(work).await
}

/// Takes jobs of a namespace one step further each, in turn, until none is left or others must
/// have their turn: a job may take minutes, and what is due does not wait for it. `stepped` is the
/// job that was worked at last: the next turn begins behind it. A job that fails does not stop the
/// others.
///
/// # Errors
/// Where this node no longer leads, or the store cannot be read.
async fn work_off(
    pipeline: &Pipeline,
    place: &str,
    stepped: &mut String,
    steps_max: usize,
) -> Result<Worked, Error> {
    let mut names = within(pipeline, place, jobs::jobs).await?;
    let behind = names.partition_point(|name| name <= stepped);
    names.rotate_left(behind);
    let mut left = VecDeque::from(names);
    for _ in 0..steps_max {
        let Some(name) = left.pop_front() else {
            break;
        };
        match within(pipeline, place, |txn| jobs::step(txn, pipeline.registry, &name)).await {
            Ok(true) => left.push_back(name.clone()),
            Ok(false) => {}
            Err(error) if error.is_of_node() => return Err(error),
            Err(error) => {
                tracing::warn!(error = error.case(), "a background job failed; will retry")
            }
        }
        *stepped = name;
    }
    Ok(if left.is_empty() { Worked::All } else { Worked::Some })
}

/// How much of all jobs was done that can be done now.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Worked {
    All,
    Some,
}

/// Ends tokens and leases whose time is over, in all namespaces, until none is left.
///
/// # Errors
/// Where this node no longer leads, or the store cannot be read.
pub async fn end_what_is_due(pipeline: &Pipeline) -> Result<(), Error> {
    for place in pipeline.internal(|txn| pipeline.namespaces.all(txn)).await?.iter() {
        end_due_in(pipeline, place).await?;
    }
    Ok(())
}

async fn end_due_in(pipeline: &Pipeline, place: &str) -> Result<(), Error> {
    loop {
        let due = within(pipeline, place, expiry::due).await?;
        if due.is_empty() {
            let queue = |txn: &mut Txn| pipeline.registry.poll(txn, Poll::Queue);
            return within(pipeline, place, queue).await.map(drop);
        }
        for batch in due.chunks(expiry::BATCH_MAX) {
            match within(pipeline, place, |txn| {
                expiry::end(txn, pipeline.registry, pipeline.rng.as_ref(), batch)
            })
            .await
            {
                Ok(()) => {}
                Err(error) if error.is_of_node() => return Err(error),
                // One of them at least cannot be ended: the others are.
                Err(_) => end_each(pipeline, place, batch).await?,
            }
        }
    }
}

async fn end_each(pipeline: &Pipeline, place: &str, batch: &[Due]) -> Result<(), Error> {
    for due in batch {
        let only = std::slice::from_ref(due);
        match within(pipeline, place, |txn| {
            expiry::end(txn, pipeline.registry, pipeline.rng.as_ref(), only)
        })
        .await
        {
            Ok(()) => {}
            Err(error) if error.is_of_node() => return Err(error),
            Err(error) => {
                tracing::warn!(error = error.case(), "cannot process an expired entry; will retry");
                within(pipeline, place, |txn| expiry::postpone(txn, due)).await?;
            }
        }
    }
    Ok(())
}

/// Stores what identity needs to know of this node.
async fn note_root(control: &Control, pipeline: &Pipeline) -> Result<(), Error> {
    let address = &control.context.identity().api_address;
    pipeline.internal(|txn| oidc::note_api_address(txn, address)).await
}

/// After a burst of writes through a proxy, empty entries take their responses out of all nodes' memory.
async fn forget_responses(control: &Control, pipeline: &Pipeline) -> Result<(), Error> {
    let empty = |txn: &mut Txn| {
        txn.demand_entry();
        Ok(())
    };
    for _ in 0..TURN_STEPS_MAX {
        let context = &control.context;
        if !context.consensus.view().has_overdue_responses(context.barrier.log_time(context.now()))
        {
            break;
        }
        pipeline.internal(empty).await?;
    }
    Ok(())
}

/// Nodes that were admitted become voters once they have the log.
async fn maintain_members(control: &Control, pipeline: &Pipeline) -> Result<(), Error> {
    if control.context.consensus.replicated().is_none() {
        return Ok(());
    }
    let (records, autopilot) = pipeline
        .internal(|txn| {
            let mut core = txn.scope(CORE);
            let autopilot = core.get::<AutopilotConfiguration>(AUTOPILOT_CONFIGURATION)?;
            let mut records = Vec::new();
            for name in core.list("cluster/node")? {
                let record = core.get::<NodeRecord>(&format!("cluster/node/{name}"))?;
                if let (Ok(id), Some(record)) = (name.parse(), record) {
                    records.push((id, record));
                }
            }
            Ok((records, autopilot.unwrap_or_default()))
        })
        .await?;
    control.autopilot.configure(&autopilot);
    let records = control.autopilot.stable(&autopilot, records)?;
    control.membership.record_dropped().await?;
    // What else there is to do for members does not wait for one that cannot go yet.
    if let Err(error) = control.membership.finish_removals().await {
        tracing::warn!(error = error.case(), "a removed node is still a member");
    }
    raise_feature_level(&control.context).await?;
    control.autopilot.clean_up(&autopilot).await?;
    if records.is_empty() {
        return Ok(());
    }
    let settled = control.membership.settle(records).await?;
    pipeline
        .internal(|txn| {
            let mut core = txn.scope(CORE);
            settled.iter().try_for_each(|id| core.delete(&format!("cluster/node/{id}")))
        })
        .await
}

const CORE: &str = "root/core/";

/// Beside the root, of those that may have something to do.
const NAMESPACES_OF_TURN: usize = 256;

/// Steps of a namespace's jobs, before what is due has its turn again.
const TURN_STEPS_MAX: usize = 32;

/// How soon a job begins.
const PAUSE: Duration = Duration::from_millis(500);

#[cfg(test)]
pub(crate) mod tests;
