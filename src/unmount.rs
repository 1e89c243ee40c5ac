//! Taking a mount out of its table.

use crate::auth::token::TokenStore;
use crate::job::{Job, JobKind};
use crate::lease::MountPlaces;
use crate::mount::{MountEntry, Table};
use crate::namespace::{Own, ROOT_HOME};
use crate::quota::QuotaStore;
use crate::request::Error;
use crate::txn::Scope;

/// The record goes, and with it the path; what the mount has given out and stored is worked off by a
/// job, which the next leader continues. Over the namespace's `core/` scope.
///
/// # Errors
/// Where the store cannot be read.
pub fn unmount(core: &mut Scope<'_>, entry: MountEntry) -> Result<(), Error> {
    leave_namespace(core, &entry)?;
    let path = format!("{}{}", Own::of(core)?.path, entry.api_path());
    core.core_of(ROOT_HOME, |root| QuotaStore::new(root).end_below(&path))?;
    let name = format!("unmount-{}", entry.uuid);
    Job { kind: JobKind::Unmount { entry: Box::new(entry) } }.file(&name, core)
}

/// From now on the namespace has no such mount, and its tokens are good for nothing; over its
/// `core/` scope. What is left of it is a job's.
pub(crate) fn leave_namespace(core: &mut Scope<'_>, entry: &MountEntry) -> Result<(), Error> {
    core.delete(&entry.table.key_in_core(&entry.path))?;
    if entry.table == Table::Auth {
        TokenStore::new(core).disable_mount(&entry.accessor)?;
    }
    MountPlaces::new(core).gone(entry)
}
