//! What a node does when its log has lost data, or when a leader contradicts it.
//!
//! `store` detects a loss and `raft` a divergence. This module tells the operator, ends an
//! abstention once the node has caught up, and keeps a diverged node stopped.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;

use strongroom_storage::raft::RaftLog;
use strongroom_storage::store::{self, EntryId, ExpectedLog, LogLoss, LogOptions, SegmentLog, Vfs};
use tokio::time::{Instant, sleep};

use crate::cluster::Identity;
use crate::node::recovery::{check_peers_file, write};
use crate::node::replicated::{StartError, cannot_use};

/// Opens the log in the data directory `path`, and checks it against its high-water mark.
pub(crate) fn open_log(
    disk: &Arc<dyn Vfs>,
    path: &Path,
    identity: &Identity,
) -> Result<SegmentLog, store::Error> {
    let mark = path.join(MARK_FILE);
    let expected = ExpectedLog { mark: &mark, is_member: identity.issued().is_some() };
    SegmentLog::open_guarded(disk.clone(), &path.join("log"), LogOptions::default(), expected)
}

/// Reads the log as a start would. Returns the last purged entry, and the cause of a loss.
///
/// # Errors
/// Fails if the log is damaged.
pub fn examine_log(
    path: &Path,
    identity: Option<&Identity>,
) -> Result<(Option<EntryId>, Option<String>), store::Error> {
    let log = path.join("log");
    match identity.and_then(Identity::issued) {
        Some(_) => {
            store::examine_log(&log, ExpectedLog { mark: &path.join(MARK_FILE), is_member: true })
        }
        None if log.exists() => Ok((store::check_log(&log)?, None)),
        None => Ok((None, None)),
    }
}

/// Refuses the data directory of a node that a leader has contradicted, unless a recovery is
/// requested. A later leader could otherwise replace the node's state with a snapshot.
///
/// # Errors
/// Repeats why the node stopped.
pub fn check_not_diverged(path: &Path) -> Result<(), StartError> {
    let file = path.join(DIVERGED_FILE);
    match fs::read(&file) {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
            Ok(())
        }
        Err(error) => Err(cannot_use(&file, &error)),
        Ok(_) if check_peers_file(path)? => Ok(()),
        Ok(text) => Err(diverged(path, String::from_utf8_lossy(&text).trim()).into()),
    }
}

/// Accepts the log as it is, because the operator has made this node the whole cluster.
pub(crate) async fn accept_log(path: &Path, log: &SegmentLog) -> Result<(), StartError> {
    clear_loss(log).await?;
    match fs::remove_file(path.join(DIVERGED_FILE)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => Ok(removed.and_then(|()| fs::File::open(path.join("node"))?.sync_all())?),
    }
}

/// Starts the tasks, which end with raft.
pub(crate) fn watch(raft: &Arc<RaftLog>, log: &SegmentLog, path: &Path) -> Result<(), StartError> {
    let runtime = raft.runtime().ok_or("raft has no runtime")?;
    if let Some(loss) = log.loss() {
        drop(runtime.spawn(catch_up(Arc::downgrade(raft), log.clone(), loss)));
    }
    drop(runtime.spawn(report(Arc::downgrade(raft), path.to_owned())));
    Ok(())
}

async fn catch_up(raft: Weak<RaftLog>, log: SegmentLog, loss: LogLoss) {
    tracing::error!(
        cause = loss.cause,
        "this node has lost part of its log, and neither votes nor campaigns until it has caught \
         up with a leader; check its disk ({RUNBOOK})"
    );
    let mut target = None;
    loop {
        sleep(PAUSE).await;
        let Some(raft) = raft.upgrade() else { return };
        target = target.or_else(|| raft.catch_up_target(loss.last));
        if target.is_some_and(|target| raft.has_applied(target)) {
            break;
        }
    }
    while let Err(error) = clear_loss(&log).await {
        tracing::error!(%error, "this node has caught up, but cannot record that and does not vote");
        sleep(REPEAT).await;
    }
    if let Some(raft) = raft.upgrade() {
        raft.end_abstention();
        tracing::info!("this node has caught up, and votes again");
    }
}

async fn clear_loss(log: &SegmentLog) -> io::Result<()> {
    let log = log.clone();
    tokio::task::spawn_blocking(move || log.clear_loss()).await?.map_err(io::Error::other)
}

/// Stops a diverged node, and explains a cluster that abstentions leave without a leader.
async fn report(raft: Weak<RaftLog>, path: PathBuf) {
    let mut reported: Option<Instant> = None;
    loop {
        sleep(PAUSE).await;
        let Some(raft) = raft.upgrade() else { return };
        if let Some(divergence) = raft.divergence() {
            let (file, text) = (path.join(DIVERGED_FILE), format!("{divergence}\n"));
            let written = tokio::task::spawn_blocking(move || write(&file, &text)).await;
            if let Ok(Err(error)) = written {
                tracing::error!(%error, "cannot record the divergence: do not restart this node");
            }
            return raft.stop(diverged(&path, &divergence.to_string())).await;
        }
        if reported.is_some_and(|at| at.elapsed() < REPEAT) {
            continue;
        }
        let abstainers = raft.abstainers_without_leader();
        if !abstainers.is_empty() {
            reported = Some(Instant::now());
            tracing::error!(
                members = abstainers.join(", "),
                "there is no quorum: these members have lost part of their log and do not vote. \
                 Check that their volumes are mounted, and start the other members. If no quorum of \
                 intact members is left, run `strongroom operator raft recover` on the node with \
                 the newest log ({RUNBOOK})"
            );
        }
    }
}

fn diverged(path: &Path, how: &str) -> String {
    format!(
        "the cluster has diverged from this node: {how}. Other nodes have lost acknowledged writes, \
         probably by starting from an old disk image. `{}` may hold the only copy, and is kept as \
         it is: continue from it with `strongroom operator raft recover`, or move it aside and join \
         again ({RUNBOOK})",
        path.display()
    )
}

/// Outside `log`, so that it outlives the loss of that directory.
const MARK_FILE: &str = "node/log-high-water";
const DIVERGED_FILE: &str = "node/diverged";
const RUNBOOK: &str = "docs/runbooks/lost-log.md";
const PAUSE: Duration = Duration::from_millis(250);
const REPEAT: Duration = Duration::from_secs(60);
