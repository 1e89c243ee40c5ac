//! Records which node a log belongs to, so that another node's votes and entries are never taken
//! for this one's.

use std::fs;
use std::io::{ErrorKind, Write as _};
use std::path::Path;

use strongroom_base::platform::{self, IfExists};
use strongroom_storage::store::{DAMAGE_REMEDY, is_log_absent};

use crate::cluster::Identity;
use crate::node::replicated::{StartError, cannot_use, in_folder};

/// Must be called with the folder locked.
///
/// # Errors
/// Where another node has written the log, or may have.
pub(crate) fn check_owner(log: &Path, identity: &Identity) -> Result<(), StartError> {
    if is_owner_recorded(log, Some(identity))? {
        return Ok(());
    }
    let written = platform::create_private_file(&log.join(OWNER_FILE), IfExists::Truncate)
        .and_then(|mut file| {
            file.write_all(format!("{}\n", identity.id()).as_bytes())?;
            file.sync_all()?;
            fs::File::open(log)?.sync_all()
        });
    written.map_err(|error| in_folder(log, &error))
}

/// Returns whether the log names this node as its owner, or `false` if it is new and names none.
///
/// # Errors
/// Fails if another node wrote the log, or if the record is damaged or missing.
pub(crate) fn is_owner_recorded(
    log: &Path,
    identity: Option<&Identity>,
) -> Result<bool, StartError> {
    let file = log.join(OWNER_FILE);
    let bytes = match fs::read(&file) {
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        bytes => bytes.map_err(|error| cannot_use(&file, &error))?,
    };
    // A power cut can leave the file empty or zeroed, before anything else was written.
    if bytes.iter().all(|byte| *byte == 0) {
        // A member that has lost its whole log starts a new one, and does not vote at first.
        if identity.and_then(Identity::issued).is_none() || is_log_absent(log)? {
            return Ok(false);
        }
        let file = file.display();
        return Err(format!("`{file}` is missing or empty; {DAMAGE_REMEDY}").into());
    }
    let owner = str::from_utf8(&bytes).ok().and_then(|text| text.strip_suffix('\n'));
    let Some(owner) = owner.and_then(|owner| owner.parse::<u64>().ok()) else {
        let file = file.display();
        return Err(format!("`{file}` is damaged: it holds no node id; {DAMAGE_REMEDY}").into());
    };
    let node = match identity.map(Identity::id) {
        Some(id) if id == owner => return Ok(true),
        Some(id) => format!("belongs to node {id}"),
        None => "is missing".to_owned(),
    };
    Err(format!(
        "data directory {}: the log was written by node {owner}, but `node` {node}: put back \
         `node` and `log` from the same node, or start with an empty directory and join again",
        log.parent().unwrap_or(log).display(),
    )
    .into())
}

const OWNER_FILE: &str = "owner";

#[cfg(test)]
mod tests;
