//! Disables a secrets engine, or deletes a namespace, after revoking its leases. If a lease cannot
//! be revoked, the mount or namespace stays, so that an operator can repair the cause.
//!
//! Throughout this module, `place` is the storage prefix of a namespace and `mount` is an accessor.

use std::collections::BTreeSet;

use strongroom_base::text::of_name;
use strongroom_sdk::mount::Table;
use strongroom_sdk::request::Error;
use strongroom_sdk::txn::{Page, Txn, place_of};
use tokio::time::{Instant, timeout_at};

use super::errors::text_of;
use super::revocation::{PARALLEL_OF_REQUEST, Revocation, Revoker};
use crate::external_effects::refusal;
use crate::lease::{Force, LeaseStore, MountLocations, State};
use crate::mounts::{MountTable, delete_namespace, unmount};
use crate::namespace::NamespaceStore;

/// Revokes a mount's leases and removes it. A lease that is issued meanwhile may be left to the job
/// that deletes the mount's data.
pub(super) async fn disable_mount(
    revoker: &Revoker,
    place: &str,
    mount: &str,
    path: &str,
    deadline: Instant,
) -> Result<(), Error> {
    let ended =
        timeout_at(deadline, revoke_if_external(revoker, place, mount)).await.map_err(|_| {
            Error::Unavailable(format!(
                "{path:?} is still mounted, because not all of its leases have been revoked yet: \
                 try again"
            ))
        })??;
    if let Revocation::Pending(error) = ended {
        return Err(Error::BadRequest(format!(
            "failed to revoke a lease of {path:?}, which stays mounted: fix the cause, or \
             abandon its leases with `lease revoke -force -prefix {path}`: {}",
            text_of(&error)
        )));
    }
    revoker
        .transactions
        .internal(|txn| {
            txn.enter(place);
            let mut core = txn.core();
            match MountTable::new(&mut core).by_accessor(mount)? {
                None => Ok(()),
                Some(entry) if entry.path == path => unmount(&mut core, (*entry).clone()),
                // The request was authorized for the old path.
                Some(_) => Err(Error::BadRequest(format!("{path:?} was moved during the request"))),
            }
        })
        .await
}

/// Deletes a child of the namespace at `place`, in a transaction that finds no external lease left
/// in it. Until then the child stays usable, so that a connection can be repaired.
pub(super) async fn remove_namespace(
    revoker: &Revoker,
    place: &str,
    name: &str,
    uuid: &str,
    deadline: Instant,
) -> Result<(), Error> {
    let child = place_of(uuid);
    let delete_unless_leased = |txn: &mut Txn| {
        txn.enter(place);
        let found = NamespaceStore::new(&mut txn.core()).get(name)?;
        let Some(found) = found.filter(|found| found.uuid == uuid && !found.tainted) else {
            return Ok(None);
        };
        txn.enter(&child);
        let leased = mount_with_external_leases(revoker, txn)?;
        txn.enter(place);
        if leased.is_none() {
            delete_namespace(&mut txn.core(), &found)?;
        }
        Ok(leased)
    };
    let unfinished = || {
        Error::Unavailable(format!(
            "namespace \"{name}/\" still exists, because not all of its leases have been \
                 revoked yet: try again"
        ))
    };
    while Instant::now() < deadline {
        let (mount, path) = match revoker.transactions.internal(delete_unless_leased).await {
            Ok(Some(leased)) => leased,
            Ok(None) => return Ok(()),
            Err(Error::Conflict) => continue,
            Err(error) => return Err(error),
        };
        let ended = timeout_at(deadline, revoke_all(revoker, &child, &mount)).await;
        if let Revocation::Pending(error) = ended.map_err(|_| unfinished())?? {
            return Err(Error::BadRequest(format!(
                "failed to revoke a lease of {path:?}, so namespace \"{name}/\" is not deleted: \
                     fix the cause, or abandon the leases with `lease revoke -force -prefix \
                     {path}` in that namespace: {}",
                text_of(&error)
            )));
        }
    }
    Err(unfinished())
}

/// Returns the accessor and path of a mount, in the transaction's namespace, whose leases stand
/// for something in an external system. A mount that was disabled counts too.
fn mount_with_external_leases(
    revoker: &Revoker,
    txn: &mut Txn,
) -> Result<Option<(String, String)>, Error> {
    let mut mounts = BTreeSet::new();
    for state in State::ALL {
        mounts.extend(LeaseStore::new(&mut txn.core()).mounts(state)?);
    }
    for mount in mounts {
        let entry = MountLocations::new(&mut txn.core()).by_accessor(&mount)?;
        if let Some(entry) = entry.filter(|entry| entry.table == Table::Secret)
            && has_external_effects(revoker, txn, &mount)?
        {
            return Ok(Some((mount, entry.path.clone())));
        }
    }
    Ok(None)
}

fn has_external_effects(revoker: &Revoker, txn: &mut Txn, mount: &str) -> Result<bool, Error> {
    let (_, backend) = revoker.backends.by_accessor(txn, mount)?;
    Ok(backend.routes().iter().any(|route| route.has_external_effects))
}

/// Revokes the leases of a mount that has external effects, up to the first failure.
async fn revoke_if_external(
    revoker: &Revoker,
    place: &str,
    mount: &str,
) -> Result<Revocation, Error> {
    let is_external = revoker.transactions.internal(|txn| {
        txn.enter(place);
        if MountTable::new(&mut txn.core()).by_accessor(mount)?.is_none() {
            return Ok(false);
        }
        has_external_effects(revoker, txn, mount)
    });
    // Other mounts leave nothing behind. Revoking their leases could mean signing a CRL for each
    // certificate.
    if !is_external.await? {
        return Ok(Revocation::Done);
    }
    revoke_all(revoker, place, mount).await
}

async fn revoke_all(revoker: &Revoker, place: &str, mount: &str) -> Result<Revocation, Error> {
    // The states are in the order that a lease moves through, so one that a worker fails to revoke
    // meanwhile is found later.
    for state in State::ALL {
        let mut after = None;
        loop {
            let step = |txn: &mut Txn| {
                txn.enter(place);
                let page = mark_some(txn, state, mount, after.as_deref())?;
                // The error discards the marks: a refused request must not queue revocations.
                if !page.names.is_empty() && !revoker.backends.may_act(txn, mount)? {
                    return Err(refusal());
                }
                Ok(page)
            };
            let page = match revoker.transactions.internal(step).await {
                Err(Error::Conflict) => continue,
                page => page?,
            };
            let ids = page.names.iter().map(|file| of_name(file)).collect();
            for outcome in revoker.revoke_awaited(place, mount, ids).await {
                if let failed @ Revocation::Pending(_) = outcome? {
                    return Ok(failed);
                }
            }
            if page.is_last {
                break;
            }
            after = page.names.into_iter().next_back();
        }
    }
    Ok(Revocation::Done)
}

/// Marks only as many leases as are revoked at once, so that a hanging backend costs one timeout.
fn mark_some(txn: &mut Txn, state: State, mount: &str, after: Option<&str>) -> Result<Page, Error> {
    let now = txn.now();
    let mut core = txn.core();
    let page =
        core.peek(|core| LeaseStore::new(core).page(state, mount, after, PARALLEL_OF_REQUEST))?;
    for file in &page.names {
        LeaseStore::new(&mut core).end(mount, &of_name(file), now, Force::No)?;
    }
    Ok(page)
}
