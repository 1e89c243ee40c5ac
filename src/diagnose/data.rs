//! Checks the contents of the data directory, as the server does at startup.

use std::error::Error;
use std::path::{Path, PathBuf};

use rustix::fs::{Access, access};
use rustix::process::{Resource, getrlimit};
use strongroom_config::{RaftStorage, StateStore};
use strongroom_server::cluster::Identity;
use strongroom_server::preflight;
use strongroom_storage::store::{self, Depth, EntryId, Glance, StateOptions};

use super::check::Check;
use super::describe;

/// `server_pid` is the process of a server that has the directory open.
pub(super) fn run_checks(raft: &RaftStorage, server_pid: Option<u32>) -> Vec<Check> {
    let path = raft.path.as_path();
    if let Err(error) = preflight::check_layout(path) {
        return vec![Check::fail("Check Data Folder Contents", &error.to_string(), ADVICE)];
    }
    let mut parts = vec![file_access(path), peers_file(path)];
    match preflight::check_identity(path) {
        Err(error) => parts.push(Check::fail("Check Node", &error.to_string(), ADVICE)),
        Ok(identity) => {
            parts.push(node(identity.as_ref(), raft.node_id.as_deref()));
            parts.extend(log_and_state(path, identity.as_ref(), server_pid));
        }
    }
    parts
}

/// LMDB reserves far more address space than it uses memory.
pub(super) fn address_space(raft: &RaftStorage) -> Check {
    const NAME: &str = "Check Address Space";
    if !matches!(raft.state_store, StateStore::Lmdb) {
        return Check::skipped(NAME, "The state store maps no file.");
    }
    let map_bytes = StateOptions::default().map_bytes;
    if let Err(error) = store::check_address_space(&raft.path.join("state"), map_bytes) {
        return Check::fail(NAME, &error.to_string(), ADVICE);
    }
    match getrlimit(Resource::As).current {
        None => Check::ok(NAME, "The address space is not limited."),
        Some(limit) => Check::warn(
            NAME,
            &format!(
                "The address space is limited to {} GiB. The state maps {} GiB, and as much again \
                 for each snapshot that is being installed or is loaded.",
                limit >> 30,
                map_bytes >> 30,
            ),
            "Remove the limit with `ulimit -v unlimited` or systemd's `LimitAS=infinity`.",
        ),
    }
}

fn file_access(path: &Path) -> Check {
    const NAME: &str = "Check File Access";
    let mut level: Vec<PathBuf> = preflight::SUBDIRECTORIES.map(|name| path.join(name)).into();
    // The deepest files are those like `state/lmdb-1/data.mdb`.
    for _ in 0..3 {
        for file in std::mem::take(&mut level) {
            // The files in `node` are only read, or replaced by renaming.
            let is_read_only = file.parent() == Some(path.join("node").as_path());
            let wanted =
                if is_read_only { Access::READ_OK } else { Access::READ_OK | Access::WRITE_OK };
            match access(&file, wanted) {
                Ok(()) | Err(rustix::io::Errno::NOENT) => {}
                Err(error) => {
                    let text = format!("{} cannot be used: {}.", file.display(), describe(error));
                    let advice = format!(
                        "Run `chown -R` on {} for the server's user, and check that its file system is writable.",
                        path.display()
                    );
                    return Check::fail(NAME, &text, &advice);
                }
            }
            // A separate volume has this directory, which belongs to root.
            let entries = file.read_dir().into_iter().flatten().flatten();
            level.extend(
                entries.filter(|entry| entry.file_name() != "lost+found").map(|entry| entry.path()),
            );
        }
    }
    Check::ok(NAME, "All files are accessible.")
}

fn peers_file(path: &Path) -> Check {
    const NAME: &str = "Check Recovery File";
    match preflight::check_peers_file(path) {
        Ok(false) => Check::ok(NAME, "There is no raft/peers.json."),
        Ok(true) => Check::warn(
            NAME,
            "The next start drops all other members if raft/peers.json names this node, and fails if it does not.",
            "Remove the file unless you are following docs/runbooks/lost-two-nodes.md.",
        ),
        Err(error) => Check::fail(NAME, &error.to_string(), "See docs/runbooks/lost-two-nodes.md."),
    }
}

fn node(identity: Option<&Identity>, node_id: Option<&str>) -> Check {
    let name = |id: u64| node_id.map_or_else(|| format!("node-{id:016x}"), str::to_owned);
    let text = match identity.map(|identity| (identity.id(), identity.issued())) {
        None => "The data directory does not belong to a node yet.".to_owned(),
        Some((id, None)) => format!("Node {}, which has not joined a cluster.", name(id)),
        Some((id, Some(issued))) => {
            format!("Node {} of cluster {}.", name(id), issued.name.cluster)
        }
    };
    Check::ok("Check Node", &text)
}

fn log_and_state(path: &Path, identity: Option<&Identity>, server_pid: Option<u32>) -> Vec<Check> {
    const LOG: &str = "Check Log";
    const STATE: &str = "Check State";
    let owned = preflight::check_log_owner(path, identity);
    if let Err(error) = preflight::check_not_diverged(path).and(owned) {
        return vec![Check::fail(LOG, &error.to_string(), ADVICE)];
    }
    let log = path.join("log");
    if server_pid.is_some() {
        // Under a server that writes, what is read may be half of a change.
        let log = match store::glance(&log) {
            Ok(found) => Check::ok(LOG, &log_text(found)),
            Err(error) => Check::skipped(LOG, &error.to_string()),
        };
        return vec![log, Check::skipped(STATE, "Stop the server to check its state.")];
    }
    let (mut purged, mut loss) = (None, None);
    let log = confirmed(LOG, || {
        (purged, loss) = preflight::examine_log(path, identity)?;
        Ok(log_text(if loss.is_none() && log.exists() { store::glance(&log)? } else { None }))
    });
    let log = loss.map_or(log, |cause| {
        let text = format!(
            "The log has lost data: {cause}. The node will not vote until it has caught up."
        );
        Check::warn(LOG, &text, "Follow docs/runbooks/lost-log.md.")
    });
    let state = confirmed(STATE, || {
        Ok(match preflight::check_state(path, identity, purged, Depth::Full)? {
            Some(EntryId { index, .. }) => {
                format!("No damage was found. The checkpoint ends at index {index}.")
            }
            None => "There is no checkpoint that can be examined.".to_owned(),
        })
    });
    vec![log, state]
}

/// Reports a failure only if it repeats. The lock of a server in another container is not visible
/// here, and files that it is writing must not be reported as damaged.
fn confirmed(
    name: &str,
    mut check: impl FnMut() -> Result<String, Box<dyn Error + Send + Sync>>,
) -> Check {
    let first = match check() {
        Ok(text) => return Check::ok(name, &text),
        Err(error) => error.to_string(),
    };
    match check() {
        Ok(text) => Check::ok(name, &text),
        Err(error) if error.to_string() == first => Check::fail(name, &first, ADVICE),
        Err(_) => Check::warn(
            name,
            "The files changed while they were read.",
            "Stop the server, and run this again.",
        ),
    }
}

fn log_text(found: Option<Glance>) -> String {
    let Some(found) = found else { return "The log is empty.".to_owned() };
    let mebibytes = found.bytes >> 20;
    let last = match found.last {
        Some(last) => format!("Last entry: index {}, term {}", last.index, last.term),
        None => "No entries".to_owned(),
    };
    let committed = found.committed.map(|id| format!("; recorded commit index: {}", id.index));
    format!("{last}{}; {mebibytes} MiB.", committed.unwrap_or_default())
}

const ADVICE: &str = "Follow docs/runbooks/damaged-data.md.";
