//! Read-only checks of a data directory. The server runs them before it opens the files that they
//! cover, and `operator diagnose` runs the same ones. Each error names a file, a cause and a remedy.

use std::io::ErrorKind;
use std::path::Path;

use prost::Message as _;
use strongroom_base::proto::system as wire;
use strongroom_base::record::{SystemKey, decode_feature_level};
use strongroom_storage::store::{self, DAMAGE_REMEDY, Depth, EntryId};

use crate::cluster::{Identity, IdentityError};
use crate::node::feature_level::check_level;
pub use crate::node::log_guard::{check_not_diverged, examine_log};
use crate::node::log_owner::is_owner_recorded;
pub use crate::node::recovery::check_peers_file;
use crate::node::replicated::{StartError, in_folder};

/// Refuses a directory that belongs to Vault or OpenBao, or whose subdirectories are files.
///
/// # Errors
/// Names the file that is in the way.
pub fn check_layout(path: &Path) -> Result<(), StartError> {
    // The first release starts beside Vault's files, and such a node must keep working.
    let is_ours = OWN_FILES.iter().any(|name| path.join(name).exists());
    let mut foreign = VAULT_FILES.iter().map(|name| path.join(name));
    if !is_ours && let Some(file) = foreign.find(|file| file.is_file()) {
        return Err(format!(
            "`{}` belongs to Vault or OpenBao, and nothing was written: convert the data with \
             `strongroom operator migrate convert -config=FILE -out=strongroom.snap`, where FILE \
             is this configuration; then set `path` to an empty directory, and restore the \
             snapshot; see docs/migration/README.md",
            file.display()
        )
        .into());
    }
    let mut folders = SUBDIRECTORIES.iter().map(|name| path.join(name));
    match folders.find(|folder| folder.exists() && !folder.is_dir()) {
        Some(file) => Err(format!(
            "{}: move it away, and put the directory of that name back if there was one",
            in_folder(&file, &ErrorKind::NotADirectory.into())
        )
        .into()),
        None => Ok(()),
    }
}

/// Returns the node's identity, or `None` if the directory has none yet.
///
/// # Errors
/// Names the file that is damaged, missing or unreadable.
pub fn check_identity(path: &Path) -> Result<Option<Identity>, StartError> {
    if !path.is_dir() {
        return Ok(None);
    }
    Identity::read(&path.join("node")).map_err(|error| match &error {
        IdentityError::File { error: cause, .. } if cause.kind() != ErrorKind::InvalidData => {
            format!("{error}: the server's user must be able to read this file").into()
        }
        _ => format!("{error}; {DAMAGE_REMEDY}").into(),
    })
}

/// Checks that the log was written by the node whose identity is beside it.
///
/// # Errors
/// Fails if another node wrote the log, or if a member's log names no owner.
pub fn check_log_owner(path: &Path, identity: Option<&Identity>) -> Result<(), StartError> {
    if path.is_dir() {
        is_owner_recorded(&path.join("log"), identity)?;
    }
    Ok(())
}

/// Checks the state against the log, which is purged up to `purged`, and against the node's
/// certificate. Returns the last entry in the state's checkpoint.
///
/// # Errors
/// Fails if the state is damaged, lost, of another cluster, or in a newer format.
pub fn check_state(
    path: &Path,
    identity: Option<&Identity>,
    purged: Option<EntryId>,
    depth: Depth,
) -> Result<Option<EntryId>, StartError> {
    let state = store::check_state(&path.join("state"), purged, depth)?;
    check_level(
        state.system(SystemKey::FeatureLevel).map_or(0, |level| decode_feature_level(&level)),
    )?;
    if let Some(record) = state.system(SystemKey::Cluster) {
        check_cluster_record(path, identity, &record)?;
    }
    Ok(state.applied)
}

/// Runs the checks that must pass before anything is written to the directory.
pub(crate) fn check_before_writing(path: &Path) -> Result<(), StartError> {
    check_layout(path)?;
    check_not_diverged(path)?;
    check_log_owner(path, check_identity(path)?.as_ref())
}

/// A node gets its certificate before the first entry of its cluster's log. A state without one,
/// or with another cluster's, was therefore put together from two nodes' directories.
pub(crate) fn check_cluster_record(
    path: &Path,
    identity: Option<&Identity>,
    record: &[u8],
) -> Result<(), StartError> {
    let of_state = wire::Cluster::decode(record).map_err(|_| {
        format!(
            "the cluster record in `{}` is damaged; {DAMAGE_REMEDY}",
            path.join("state").display()
        )
    })?;
    let certificate = match identity.and_then(Identity::issued) {
        Some(issued) if issued.name.cluster == of_state.id => return Ok(()),
        Some(issued) => format!("belongs to cluster {}", issued.name.cluster),
        None => "is missing".to_owned(),
    };
    Err(format!(
        "data directory {}: its state belongs to cluster {}, but the node's certificate \
         {certificate}: put back `node`, `log` and `state` from the same node, or start with an \
         empty directory and join again",
        path.display(),
        of_state.id,
    )
    .into())
}

/// The directories that a node keeps in its data directory.
pub const SUBDIRECTORIES: [&str; 4] = ["node", "log", "state", "snapshots"];
/// Any of these shows that Strongroom has used the directory.
const OWN_FILES: [&str; 4] = ["node/node-key.pem", "node/node-id", "log/owner", "state/current"];
/// The files of integrated storage, and those that every initialized file storage has.
const VAULT_FILES: [&str; 4] = ["vault.db", "raft/raft.db", "core/_keyring", "core/_seal-config"];
