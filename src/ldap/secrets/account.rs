//! An existing directory account whose password the mount manages, for a static role or a set.
//!
//! An account has one owner. It is stored under its folded name, and an index maps its DN to it, so
//! that neither another spelling nor another attribute's value can give it a second owner.

use serde::{Deserialize, Serialize};
use strongroom_base::clock::Timestamp;
use strongroom_sdk::framework::Call;
use strongroom_sdk::password::Password;
use strongroom_sdk::request::Error;

use super::State;
use super::enrollment::Import;
use super::names::{account_id, entry_id};

#[derive(Clone, Default, Deserialize, Serialize)]
#[serde(default)]
pub(super) struct Account {
    pub(super) username: String,
    /// The name of the static role, for events. It is empty for an account of a set.
    pub(super) role: String,
    /// The DN that a static role names. If it is empty, the account is searched for.
    pub(super) dn: String,
    /// The DN under which the account is indexed, or empty if it is not known yet.
    pub(super) entry: String,
    /// Empty until the first rotation.
    pub(super) password: Password,
    pub(super) last_password: Password,
    /// The next password, from before the directory receives it until it has accepted it.
    pub(super) pending: Option<Password>,
    /// Whether a rotation has begun and not ended, even if its password was refused and discarded.
    pub(super) is_rotating: bool,
    /// How many passwords in a row the directory has refused.
    pub(super) refusals: u32,
    pub(super) added: Timestamp,
    pub(super) rotated: Option<Timestamp>,
    /// The seconds between rotations, or 0 for an account of a set.
    pub(super) period: u64,
    /// When the next rotation begins.
    pub(super) due: Option<Timestamp>,
    pub(super) loan: Option<Loan>,
    /// Set while the account is reserved for an owner that does not list it yet.
    pub(super) import: Option<Import>,
}

/// A check-out. It lasts until the directory has accepted the next password.
#[derive(Clone, Deserialize, Serialize)]
pub(super) struct Loan {
    /// Ties a lease to this check-out, so that it cannot renew or end a later one.
    pub(super) id: String,
    pub(super) entity_id: String,
    /// A hash that identifies the borrower's token.
    pub(super) token: String,
    /// The password that ends the loan. A revocation has no intent of its own to store it in.
    pub(super) next_password: Password,
}

impl Account {
    pub(super) fn find<S>(call: &mut Call<'_, S>, id: &str) -> Result<Option<Self>, Error> {
        call.storage.get(&key(id))
    }

    /// Returns an account that a role or set lists.
    pub(super) fn named(call: &mut Call<'_, State>, username: &str) -> Result<Self, Error> {
        // Reads are not a snapshot, so the owner was deleted after it was read.
        Self::find(call, &account_id(username))?.ok_or(Error::Conflict)
    }

    pub(super) fn id(&self) -> String {
        account_id(&self.username)
    }

    pub(super) fn save<S>(&self, call: &mut Call<'_, S>) -> Result<(), Error> {
        call.storage.put(&key(&self.id()), self)
    }

    /// Stops managing the account, which keeps the password that it has.
    pub(super) fn remove(&self, call: &mut Call<'_, State>) -> Result<(), Error> {
        let (unsent, id) = (call.state.unsent.clone(), self.id());
        call.storage.on_commit(move |committed| {
            if committed.is_some() {
                unsent.lock().remove(&id);
            }
        });
        self.unindex(call)?;
        call.storage.delete(&key(&self.id()))
    }

    /// Records where the account is in the directory. The caller saves the account.
    pub(super) fn index<S>(&mut self, call: &mut Call<'_, S>, dn: &str) -> Result<(), Error> {
        if self.entry == dn {
            return Ok(());
        }
        if call.storage.get::<String>(&index_key(dn))?.is_some_and(|id| id != self.id()) {
            return Err(already_managed(dn));
        }
        self.unindex(call)?;
        dn.clone_into(&mut self.entry);
        call.storage.put(&index_key(dn), &self.id())
    }

    pub(super) fn is_available(&self) -> bool {
        self.loan.is_none() && !self.is_rotating
    }

    fn unindex<S>(&self, call: &mut Call<'_, S>) -> Result<(), Error> {
        if self.entry.is_empty() { Ok(()) } else { call.storage.delete(&index_key(&self.entry)) }
    }
}

pub(super) fn already_managed(name: &str) -> Error {
    Error::BadRequest(format!("{name:?} is already managed by the secrets engine"))
}

fn key(id: &str) -> String {
    format!("{DIRECTORY}/{id}")
}

fn index_key(dn: &str) -> String {
    format!("entry/{}", entry_id(dn))
}

pub(super) const DIRECTORY: &str = "account";
