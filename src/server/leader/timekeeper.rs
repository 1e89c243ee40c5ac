//! Watches the node's clock, and on the leader keeps the cluster's time right.
//!
//! `clock::node` explains a node's three times, and `clock::timeline` how a correction works.

use std::sync::Arc;
use std::time::Duration;

use metrics::{counter, gauge};
use strongroom_base::clock::{
    Clock, FAR, LOG_TICK, Leap, NodeClock, Readings, Timeline, Timestamp, Verdict, WallEvent,
};
use strongroom_base::record::{
    LEVEL_OF_TIMELINE, SystemKey, decode_timeline, feature_level, logged_time,
};
use strongroom_core::pipeline::Pipeline;
use strongroom_sdk::request::Error;
use strongroom_sdk::txn::Txn;
use tokio::time::Instant;

use crate::node::consensus::Role;
use crate::node::context::NodeContext;

/// Runs until dropped.
pub(crate) async fn keep_time(context: Arc<NodeContext>, pipeline: Arc<Pipeline>) {
    let Some(clock) = pipeline.clock.of_node() else { return };
    counter!("clock_jumps").increment(0);
    let keeper = Timekeeper { context: &context, pipeline: &pipeline, clock };
    // An entry may wait for a quorum for long, and the clock must be watched meanwhile.
    tokio::join!(keeper.watch(), keeper.correct());
}

/// Returns whether scheduled revocations, rotations and deletions wait after a leap of the
/// cluster's time.
pub(crate) fn is_expiry_paused(clock: &dyn Clock, timeline: &Timeline, now: Timestamp) -> bool {
    let own = clock.of_node().and_then(NodeClock::last_leap);
    own.or(timeline.last_leap()).is_some_and(|leap| now < leap.expiry_resumes)
}

struct Timekeeper<'a> {
    context: &'a NodeContext,
    pipeline: &'a Pipeline,
    clock: &'a NodeClock,
}

/// What has been logged already.
#[derive(Default)]
struct Reported {
    is_wrong: bool,
    leap: Option<Leap>,
    offset: Duration,
}

impl Timekeeper<'_> {
    /// Keeps the node's times up to date, and reports on them.
    async fn watch(&self) {
        let mut reported = Reported::default();
        loop {
            // A node that cannot read its state stops, and says why.
            if let Ok((timeline, logged)) = logged_time(self.context.consensus.view().as_ref()) {
                if let Some(event) = self.clock.observe(logged, &timeline) {
                    report_event(event);
                }
                if self.term().is_none() {
                    self.clock.follow();
                }
                self.report(&timeline, &mut reported);
            }
            tokio::time::sleep(TICK).await;
        }
    }

    /// While this node leads, follows the majority's time and writes the entries that this needs.
    async fn correct(&self) {
        let mut outvoted_since = None;
        loop {
            if let Err(error) = self.lead().await {
                tracing::debug!(
                    error = error.case(),
                    "cannot check the cluster's time; will retry"
                );
            }
            self.hand_over(&mut outvoted_since).await;
            tokio::time::sleep(TICK).await;
        }
    }

    async fn lead(&self) -> Result<(), Error> {
        let Some(term) = self.term() else { return Ok(()) };
        if self.context.consensus.replicated().is_some() && !self.clock.leads_in(term) {
            // The log compares the clocks once this node has applied all earlier entries.
            self.pipeline.internal(|_| Ok(())).await?;
        }
        let view = self.context.consensus.view();
        let (verdict, timeline, logged) = self.judge(term)?;
        let may_record =
            feature_level(view.as_ref()).map_err(Error::internal)? >= LEVEL_OF_TIMELINE;
        let leap = self.clock.last_leap().filter(|leap| timeline.last_leap() != Some(*leap));
        match (verdict, leap) {
            (Verdict::Rewind { .. }, _) if may_record => self.rewind(term).await,
            (Verdict::UndoRewind(size), _) if may_record => self.undo_rewind(size).await,
            (_, Some(leap)) if may_record => {
                self.pipeline.internal(|txn| edit(txn, |timeline| timeline.note_leap(leap))).await
            }
            _ if self.clock.now().since(logged) >= LOG_TICK => self.stamp().await,
            _ => Ok(()),
        }
    }

    async fn rewind(&self, term: u64) -> Result<(), Error> {
        // Time stands at this entry until the step is committed. The entry also brings fresh
        // readings from a quorum: those of a process that was just paused are too early.
        self.stamp().await?;
        let rewound = self.pipeline.internal(|txn| {
            let (Verdict::Rewind { from, to }, ..) = self.judge(term)? else { return Ok(None) };
            edit(txn, |timeline| timeline.rewind(from, to))?;
            self.clock.step_to(to);
            Ok(Some((from, to)))
        });
        if let Some((from, to)) = rewound.await? {
            counter!("clock_jumps").increment(1);
            tracing::warn!(
                from = from.rfc3339_seconds(),
                to = to.rfc3339_seconds(),
                "the cluster's time was ahead of the clocks and has been set back; what had \
                 expired stays expired; see {RUNBOOK}"
            );
        }
        Ok(())
    }

    async fn undo_rewind(&self, size: Duration) -> Result<(), Error> {
        let undone = self.pipeline.internal(|txn| {
            let now = txn.now();
            edit(txn, |timeline| timeline.undo_rewind(now, size))
        });
        undone.await?;
        self.clock.step_to(self.clock.now().plus(size));
        let seconds = size.as_secs();
        tracing::warn!(seconds, "the clocks are no longer slow; lifetimes have been restored");
        Ok(())
    }

    /// Writes an empty entry, which carries the time.
    async fn stamp(&self) -> Result<(), Error> {
        let stamp = |txn: &mut Txn| {
            txn.demand_entry();
            Ok(())
        };
        self.pipeline.internal(stamp).await
    }

    /// Transfers leadership once this node's clock has been outvoted for a while. If no other node
    /// can lead, this one goes on with the majority's time.
    async fn hand_over(&self, outvoted_since: &mut Option<Instant>) {
        let Some(node) = self.context.consensus.replicated() else { return };
        let Some(to) = self.term().and_then(|_| node.raft().successor_by_clock(self.clock)) else {
            *outvoted_since = None;
            return;
        };
        if outvoted_since.get_or_insert_with(Instant::now).elapsed() < OUTVOTED_MIN {
            return;
        }
        *outvoted_since = None;
        tracing::warn!(
            to,
            "this node's clock is far from the majority's, so it transfers leadership; see {RUNBOOK}"
        );
        if let Err(error) = node.raft().transfer_leader(to).await {
            tracing::info!(to, %error, "the transfer of leadership has not completed yet");
        }
    }

    fn judge(&self, term: u64) -> Result<(Verdict, Timeline, Timestamp), Error> {
        let consensus = &self.context.consensus;
        let (timeline, logged) = logged_time(consensus.view().as_ref()).map_err(Error::internal)?;
        let readings = match consensus.replicated() {
            Some(node) => node.raft().steady_times(self.clock),
            None => Readings { own: self.clock.steady(), others: Vec::new(), voters: 1 },
        };
        Ok((self.clock.lead(term, &readings, logged, &timeline), timeline, logged))
    }

    /// Returns the term in which this node is active.
    fn term(&self) -> Option<u64> {
        let consensus = &self.context.consensus;
        let is_active = consensus.role() == Role::Active && !self.context.barrier.is_sealed();
        consensus.leadership().filter(|_| is_active).map(|leadership| leadership.term)
    }

    fn report(&self, timeline: &Timeline, reported: &mut Reported) {
        let (wall, now) = (self.clock.wall(), self.clock.now());
        let error = wall.since(now).as_secs_f64() - now.since(wall).as_secs_f64();
        gauge!("clock_error_seconds").set(error);
        let is_wrong = wall.distance(now) > FAR;
        match (std::mem::replace(&mut reported.is_wrong, is_wrong), is_wrong) {
            (false, true) => tracing::warn!(
                clock = wall.rfc3339_seconds(),
                cluster = now.rfc3339_seconds(),
                "this node's clock is far from the cluster's time and is not used; see {RUNBOOK}"
            ),
            (true, false) => tracing::info!("this node's clock agrees with the cluster's time"),
            _ => {}
        }
        let is_paused = self.term().is_some() && is_expiry_paused(self.clock, timeline, now);
        gauge!("clock_expiry_paused").set(f64::from(u8::from(is_paused)));
        let leap = self.clock.last_leap();
        if let Some(leap) = leap.filter(|leap| reported.leap != Some(*leap)) {
            tracing::warn!(
                from = leap.from.rfc3339_seconds(),
                to = leap.to.rfc3339_seconds(),
                expiry_resumes = leap.expiry_resumes.rfc3339_seconds(),
                "the cluster's time has advanced by a jump or a long downtime; if the new time is \
                 wrong, see {RUNBOOK}"
            );
        }
        reported.leap = leap;
        if std::mem::replace(&mut reported.offset, timeline.offset()) != timeline.offset() {
            // Mounts keep answers from outside, such as JWKS and OCSP, until a cluster time.
            self.pipeline.router.close_all();
        }
    }
}

fn edit(txn: &mut Txn, change: impl FnOnce(&mut Timeline)) -> Result<(), Error> {
    let record = txn.system(SystemKey::Timeline)?;
    let mut timeline = decode_timeline(record.as_ref()).map_err(Error::internal)?;
    change(&mut timeline);
    txn.put_system(SystemKey::Timeline, timeline.encode().into());
    Ok(())
}

fn report_event(event: WallEvent) {
    match event {
        WallEvent::Jumped { size, wait } => {
            counter!("clock_jumps").increment(1);
            tracing::warn!(
                seconds = size.as_secs(),
                wait_seconds = wait.as_secs(),
                "this node's clock jumped forward; the jump is ignored unless it lasts; see {RUNBOOK}"
            );
        }
        WallEvent::Returned => tracing::info!("this node's clock has returned from its jump"),
        WallEvent::Advanced(size) => {
            tracing::warn!(seconds = size.as_secs(), "this node accepts its clock's forward jump");
        }
        WallEvent::WentBack(size) => {
            counter!("clock_jumps").increment(1);
            tracing::warn!(
                seconds = size.as_secs(),
                "this node's clock jumped back; see {RUNBOOK}"
            );
        }
    }
}

const TICK: Duration = Duration::from_millis(100);

/// Clocks that jump together do not all report it in the same heartbeat.
const OUTVOTED_MIN: Duration = Duration::from_secs(2);

const RUNBOOK: &str = "docs/runbooks/clock-skew.md";
