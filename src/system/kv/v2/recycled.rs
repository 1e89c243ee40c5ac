//! The recycle bin: secrets that were deleted with their metadata stay restorable for the mount's
//! `recycle_window`.
//!
//! Each has one record, `recycled/<path>.<when>.<id>`, so a path can be deleted several times. The
//! versions' data and history pages are not moved, because they are keyed by the secret's ID.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use strongroom_base::clock::Timestamp;
use strongroom_base::secret::Secret as Hidden;
use strongroom_sdk::expiry::Outcome;
use strongroom_sdk::framework::{Call, TaskContext};
use strongroom_sdk::request::{Error, Reply};
use strongroom_sdk::txn::Scope;

use super::super::{Change, PURGE_RECYCLED, ROTATE};
use super::secret::{ID_LENGTH, Secret};
use strongroom_base::text::as_name;

#[derive(Deserialize, Serialize)]
pub(super) struct Recycled {
    path: String,
    deleted: Timestamp,
    /// From then on it is gone for good.
    until: Timestamp,
    secret: Secret,
}

/// Takes a secret away from its path, and keeps it for as long as `window` lasts.
pub(super) fn put(
    call: &mut Call<'_>,
    secret: Secret,
    path: &str,
    window: Duration,
) -> Result<(), Error> {
    call.storage.waive_directory_bounds();
    secret.forget(&mut call.storage, path)?;
    let (deleted, until) = (call.now, call.now.plus(window));
    let key = format!("{DIRECTORY}{path}.{:0TIME_LENGTH$}.{}", deleted.0, secret.id());
    call.schedule(&PURGE_RECYCLED, &as_name(&key), until)?;
    call.storage.put(&key, &Recycled { path: path.to_owned(), deleted, until, secret })
}

/// Puts back what was deleted last at a path.
pub(super) fn restore(call: &mut Call<'_>, path: &str) -> Result<Reply, Error> {
    let (key, mut recycled) = newest(call, path)?.ok_or(Error::NotFound)?;
    if Secret::load(&mut call.storage, path)?.is_some() {
        return Err(Error::bad_request(
            "a secret exists at this path: move or delete it before you restore the recycled one",
        ));
    }
    call.storage.waive_directory_bounds();
    recycled.secret.save(&mut call.storage, path)?;
    if let Some(rotation) = &recycled.secret.rotation {
        call.schedule(&ROTATE, &as_name(path), rotation.next)?;
    }
    call.storage.delete(&key)?;
    let event = recycled.secret.event(Change::Undelete, call.mount, path);
    call.storage.emit(event.with("recycled", true));
    Ok(Reply::default())
}

/// What was deleted last at a path, with when, and until when it can be restored.
pub(super) fn read(call: &mut Call<'_>, path: &str) -> Result<Reply, Error> {
    let (_, recycled) = newest(call, path)?.ok_or(Error::NotFound)?;
    let Value::Object(mut shown) = json!(recycled.secret.metadata(&mut call.storage)?) else {
        return Err(Error::internal("the secret's metadata is not a JSON object"));
    };
    shown.insert("deleted_time".into(), recycled.deleted.rfc3339().into());
    shown.insert("recycled_until".into(), recycled.until.rfc3339().into());
    Ok(Reply::data(shown))
}

/// Deletes for good all that was deleted at a path.
pub(super) fn purge(call: &mut Call<'_>, path: &str) -> Result<(), Error> {
    for key in keys(call, path)? {
        if let Some(recycled) = call.storage.get::<Recycled>(&key)? {
            recycled.secret.purge_data(&mut call.storage)?;
            call.storage.delete(&key)?;
        }
    }
    Ok(())
}

/// The names in a directory that something can be restored at.
pub(super) fn names(mount: &mut Scope<'_>, directory: &str) -> Result<Vec<String>, Error> {
    let names = mount.list(&format!("{DIRECTORY}{directory}"))?;
    let mut names: Vec<String> = names
        .into_iter()
        .map(|name| if name.ends_with('/') { name } else { own_name(&name).to_owned() })
        .collect();
    names.sort_unstable();
    names.dedup();
    Ok(names)
}

/// Schedules the purge of a moved record, if it is a recycled secret.
pub(in super::super) fn reschedule(
    task: &mut TaskContext<'_>,
    key: &str,
    value: &Hidden<Vec<u8>>,
) -> Result<(), Error> {
    if !key.starts_with(DIRECTORY) {
        return Ok(());
    }
    let recycled: Recycled =
        serde_json::from_slice(value.expose()).map_err(|error| Error::damaged(&error))?;
    task.schedule(&as_name(key), recycled.until)
}

/// Ends one whose time is over. Over the mount's storage.
pub(in super::super) fn fall_due(
    mount: &mut Scope<'_>,
    key: &str,
    now: Timestamp,
) -> Result<Outcome, Error> {
    let Some(recycled) = mount.get::<Recycled>(key)? else {
        return Ok(Outcome::Ended);
    };
    if recycled.until > now {
        return Ok(Outcome::Until(recycled.until));
    }
    recycled.secret.purge_data(mount)?;
    mount.delete(key)?;
    Ok(Outcome::Ended)
}

fn newest(call: &mut Call<'_>, path: &str) -> Result<Option<(String, Recycled)>, Error> {
    // Sorted by when.
    let Some(key) = keys(call, path)?.pop() else {
        return Ok(None);
    };
    Ok(call.storage.get(&key)?.map(|recycled| (key, recycled)))
}

/// Not noted: who deletes another one beside it does not matter, and the record itself is read.
fn keys(call: &mut Call<'_>, path: &str) -> Result<Vec<String>, Error> {
    let (directory, name) = path.rsplit_once('/').unwrap_or(("", path));
    let slash = if directory.is_empty() { "" } else { "/" };
    let names = call.storage.peek_names(&format!("{DIRECTORY}{directory}"))?;
    let own = names.into_iter().filter(|other| !other.ends_with('/') && own_name(other) == name);
    Ok(own.map(|name| format!("{DIRECTORY}{directory}{slash}{name}")).collect())
}

/// Without when and id.
fn own_name(name: &str) -> &str {
    let end = name.len().saturating_sub(TIME_LENGTH + ID_LENGTH + 2);
    name.get(..end).unwrap_or_default()
}

const DIRECTORY: &str = "recycled/";

/// Digits of milliseconds: so names sort by time.
const TIME_LENGTH: usize = 15;
