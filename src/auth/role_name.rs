//! Names of roles have no case, and older versions stored those of JWT and Kubernetes with it.

use crate::request::Error;
use crate::txn::Scope;

/// Under which name a role is stored, or is to be. The very spelling comes first: two that differ
/// by case alone stay apart.
///
/// # Errors
/// Where the store cannot be read.
pub(super) fn stored(scope: &mut Scope<'_>, directory: &str, name: &str) -> Result<String, Error> {
    let lower = name.to_lowercase();
    for spelling in [name, &lower] {
        if scope.exists(&format!("{directory}/{spelling}"))? {
            return Ok(spelling.to_owned());
        }
    }
    let older = scope.list(directory)?.into_iter().find(|one| one.to_lowercase() == lower);
    Ok(older.unwrap_or(lower))
}

/// As [`stored`], of a name in a path.
///
/// # Errors
/// [`Error::BadRequest`] where it is stored in a spelling that policies have not judged.
pub(super) fn addressed(
    scope: &mut Scope<'_>,
    directory: &str,
    name: &str,
) -> Result<String, Error> {
    let stored = stored(scope, directory, name)?;
    if stored != name && stored != name.to_lowercase() {
        return Err(Error::BadRequest(format!("this role is stored as {stored:?}: spell it so")));
    }
    Ok(stored)
}
