//! Reports the node's gauges when metrics are read, and counts changes of leadership.

use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::Duration;
use std::{fs, io};

use metrics::{counter, gauge, histogram};
use strongroom_base::clock::Timestamp;
use strongroom_base::log::Point;
use strongroom_base::platform;
use strongroom_base::record::Leadership;
use strongroom_base::telemetry::milliseconds;
use strongroom_core::namespace::ROOT_PLACE;
use strongroom_sdk::mount::Table;
use strongroom_sdk::request::Error;
use strongroom_storage::raft::{Condition, Stall};
use strongroom_system::sys;
use tokio::time::Instant;

use crate::cluster::validity;
use crate::control::Control;
use crate::dispatch::service::Service;
use crate::http::{BoundAddress, Tls};
use crate::node::consensus::Role;
use crate::node::context::NodeContext;
use crate::node::replicated::Replicated;
use crate::observe::gauge::number;

/// What the node looks up when someone asks.
pub(crate) fn register(control: &Arc<Control>, service: &Arc<Service>) {
    let (weak_control, weak_service) = (Arc::downgrade(control), Arc::downgrade(service));
    control.context.telemetry.add(Box::new(move || look_up(&weak_control, &weak_service)));
}

/// When the certificates of listeners end.
pub(crate) fn register_listener(control: &Control, address: &BoundAddress, tls: &Arc<Tls>) {
    control.context.process.add_listener(tls);
    let (address, tls) = (address.to_string(), Arc::downgrade(tls));
    control.context.telemetry.add(Box::new(move || {
        let certificate = tls.upgrade().map(|tls| tls.certificate().into());
        if let Some(Ok((_, end))) = certificate.as_ref().map(validity) {
            gauge!("listener_cert_not_after_seconds", "listener" => address.clone())
                .set(number(end.seconds()));
        }
    }));
}

fn look_up(control: &Weak<Control>, service: &Weak<Service>) {
    let (Some(control), Some(service)) = (control.upgrade(), service.upgrade()) else {
        return;
    };
    let is_open = !control.context.barrier.is_sealed();
    gauge!("core.unsealed").set(flag(is_open));
    gauge!("core.active").set(flag(is_open && control.context.consensus.role() == Role::Active));
    gauge!("core.performance_standby").set(0.0);
    gauge!("external_effects_paused").set(flag(control.context.paused_copy_of().is_some()));
    gauge!("removed_from_cluster").set(flag(control.context.is_removed()));
    gauge!("standby_held_requests").set(number(service.held_now()));
    let (progress, _, pending) = control.shares_so_far();
    gauge!("seal_unseal_progress").set(number(progress));
    if let Ok(Some(configuration)) =
        control.context.seal_configuration().map(|found| found.or(pending))
    {
        gauge!("seal_unseal_threshold").set(f64::from(configuration.threshold()));
    }
    let vault = control.context.identity().version.clone();
    gauge!("build_info", "version" => env!("CARGO_PKG_VERSION"), "vault_version" => vault).set(1.0);
    if let Ok(keyring) = control.context.barrier.keyring() {
        gauge!("barrier.estimated_encryptions").set(number(keyring.encryptions()));
    }
    if let Some(leadership) = control.context.consensus.leadership().filter(|_| is_open)
        && let Err(error) = look_up_contents(&control, &service, leadership)
    {
        tracing::debug!(error = error.case(), "cannot collect metrics from storage");
    }
    for (path, counts) in service.pipeline.audit.counts().1 {
        let device = path.replace('/', "-");
        counter!(format!("audit.{device}.log_request_failure")).absolute(counts.request_failures);
        counter!(format!("audit.{device}.log_response_failure")).absolute(counts.response_failures);
    }
    if let Some(node) = control.context.consensus.replicated() {
        control.snapshots.report_schedules();
        look_up_raft(node);
        look_up_members(node, control.context.now());
        if node.raft().is_leader() {
            look_up_autopilot(&control);
        }
    }
}

/// Only the active node: its state is the newest, and one is enough to tell.
fn look_up_contents(
    control: &Control,
    service: &Service,
    leadership: Leadership,
) -> Result<(), Error> {
    let counts = &service.pipeline.leases.counts;
    if let (Some(all), Some(irrevocable)) = (counts.total(), counts.irrevocable()) {
        gauge!("expire.num_leases").set(number(all));
        gauge!("expire.num_irrevocable_leases").set(number(irrevocable));
    }
    let ending = counts.ending().unwrap_or_default();
    gauge!("expire.job_manager.total_jobs").set(number(ending.values().sum::<u64>()));
    for (mount, length) in ending.into_iter().take(QUEUES_MAX) {
        gauge!("expire.job_manager.queue_length", "queue_id" => mount).set(number(length));
    }
    let point = Point { leadership, view: control.context.consensus.view() };
    let mut txn = control.context.barrier.begin(point, control.context.clock.as_ref())?;
    for (name, count) in sys::contents(&mut txn.scope(&format!("{ROOT_PLACE}core/")))? {
        gauge!(name).set(number(count));
    }
    for (table, kind) in [(Table::Secret, "logical"), (Table::Auth, "auth")] {
        let count = txn.scope(ROOT_PLACE).directory_records(table.directory())?;
        gauge!("core.mount_table.num_entries", "type" => kind, "local" => "false")
            .set(number(count));
    }
    Ok(())
}

fn look_up_raft(node: &Replicated) {
    let progress = node.raft().progress();
    let (committed, applied) =
        (progress.committed.unwrap_or_default(), progress.applied.unwrap_or_default());
    let condition = node.raft().condition();
    gauge!("stalled").set(flag(node.raft().stall().is_some_and(|stall| stall != Stall::Damage)));
    gauge!("state_damaged").set(flag(condition.is_damaged()));
    gauge!("state_disputed").set(flag(condition == Condition::Disputed));
    gauge!("raft_log_lost").set(flag(node.raft().abstains()));
    gauge!("raft.last_index").set(number(progress.last_log.unwrap_or_default()));
    gauge!("raft_log_first_index").set(number(progress.purged.map_or(0, |index| index + 1)));
    gauge!("raft_storage.stats.applied_index").set(number(applied));
    gauge!("raft_storage.stats.commit_index").set(number(committed));
    gauge!("raft_storage.stats.fsm_pending").set(number(committed.saturating_sub(applied)));
    gauge!("raft_storage.stats.snapshot_index").set(number(progress.snapshot.unwrap_or_default()));
    gauge!("raft_storage.stats.term").set(number(progress.term));
    if let Some(Ok(disk)) = node.folder().map(platform::disk_space) {
        gauge!("storage_disk_free_bytes").set(number(disk.available_bytes));
        gauge!("storage_disk_total_bytes").set(number(disk.total_bytes));
    }
    if let Some(Ok(bytes)) = node.log_folder().map(|folder| bytes_in(&folder)) {
        gauge!("raft_log_disk_bytes").set(number(bytes));
    }
    let issued = node.cluster().identity().issued();
    if let Some(Ok((_, end))) = issued.map(|issued| validity(&issued.certificate)) {
        gauge!("cluster_cert_not_after_seconds").set(number(end.seconds()));
    }
}

/// Of the files in a folder. One that goes meanwhile is not counted.
fn bytes_in(folder: &Path) -> io::Result<u64> {
    let files = fs::read_dir(folder)?.filter_map(Result::ok);
    Ok(files.filter_map(|file| file.metadata().ok()).map(|file| file.len()).sum())
}

/// Only the leader hears of the others.
fn look_up_members(node: &Replicated, now: Timestamp) {
    let members = node.raft().configuration();
    gauge!("raft.peers").set(number(members.len()));
    if !node.raft().is_leader() {
        return;
    }
    let last = node.raft().progress().last_log.unwrap_or_default();
    for member in members.iter().filter(|member| !member.leader) {
        let id = member.info.name.clone();
        let behind = last.saturating_sub(member.matched.unwrap_or_default());
        gauge!("raft_storage.follower.applied_index_delta", "peer_id" => id.clone())
            .set(number(behind));
        let clock = member.status.as_ref().map(|status| status.clock);
        if let Some((clock, silent)) = clock.zip(member.silent).filter(|(clock, _)| clock.0 > 0) {
            gauge!("clock_skew_seconds", "peer_id" => id.clone()).set(skew(clock, silent, now));
        }
        if let Some(silent) = member.silent {
            gauge!("raft_storage.follower.last_heartbeat_ms", "peer_id" => id)
                .set(silent.as_secs_f64() * 1000.0);
        }
    }
}

/// What `sys/storage/raft/autopilot/state` says.
fn look_up_autopilot(control: &Control) {
    let Ok(state) = control.autopilot.members_state(&control.autopilot.configuration()) else {
        return;
    };
    gauge!("autopilot.healthy").set(flag(state.healthy));
    gauge!("autopilot.failure_tolerance").set(number(state.failure_tolerance));
    for (id, server) in state.servers {
        gauge!("autopilot.node.healthy", "node_id" => id).set(flag(server.healthy));
    }
}

/// Counts changes of leadership as they come, and keeps summaries short. Runs until dropped.
pub(crate) async fn watch_leadership(control: Arc<Control>) {
    let mut roles = control.context.consensus.roles();
    let mut active_since = (*roles.borrow_and_update() == Role::Active).then(Instant::now);
    loop {
        match tokio::time::timeout(UPKEEP_PAUSE, roles.changed()).await {
            Err(_) => {
                note_contact(&control);
                control.context.telemetry.upkeep();
                continue;
            }
            Ok(Err(_)) => return,
            Ok(Ok(())) => {}
        }
        let role = roles.borrow_and_update().clone();
        match (&role, active_since) {
            (Role::Active, None) => {
                active_since = Some(Instant::now());
                counter!("raft.state.leader").increment(1);
            }
            (Role::Standby(_), Some(since)) => {
                histogram!("core.leadership_lost").record(milliseconds(since.elapsed()));
                active_since = None;
                counter!("raft.state.follower").increment(1);
            }
            _ => {}
        }
    }
}

/// Finishes each interval of the node's request history when it ends. Runs until dropped.
pub(crate) async fn sample_traffic(context: Arc<NodeContext>) {
    loop {
        tokio::time::sleep(context.process.traffic.finish_interval(context.now())).await;
    }
}

/// How long ago the others have answered their leader, as a sample each.
fn note_contact(control: &Control) {
    let raft = control
        .context
        .consensus
        .replicated()
        .map(Replicated::raft)
        .filter(|raft| raft.is_leader());
    let members = raft.map(|raft| raft.configuration()).into_iter().flatten();
    for silent in members.filter_map(|member| member.silent.filter(|_| !member.leader)) {
        histogram!("raft.leader.lastContact").record(milliseconds(silent));
    }
}

/// In seconds: how far a clock is ahead that has said `told` so long ago.
#[expect(clippy::cast_precision_loss, reason = "below 2^52 milliseconds")]
fn skew(told: Timestamp, ago: Duration, now: Timestamp) -> f64 {
    let seconds = |time: Timestamp| time.0 as f64 / 1000.0;
    seconds(told.plus(ago)) - seconds(now)
}

fn flag(is: bool) -> f64 {
    if is { 1.0 } else { 0.0 }
}

/// Mounts with leases to end whose queues are shown.
const QUEUES_MAX: usize = 500;

/// Well below the minute that summaries are of.
const UPKEEP_PAUSE: Duration = Duration::from_secs(5);

#[cfg(test)]
mod tests;
