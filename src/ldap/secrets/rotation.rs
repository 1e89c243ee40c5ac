//! Rotates the password of an account: on a timer, on request, at a check-in, and after a failure.
//!
//! A new password is stored as `pending` before the directory receives it, and replaces the old one
//! once the directory has accepted it. The next leader resumes an interrupted rotation by sending
//! the same password again. A directory with a password history refuses that, so a refusal of a
//! password that may have arrived before is checked with a bind. That is done once for each
//! password, because failed binds lock accounts. A password that is known to be refused is
//! discarded, and a later attempt generates another, so that correcting the policy is enough.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use strongroom_base::clock::Timestamp;
use strongroom_base::rng::Rng;
use strongroom_base::secret::Secret;
use strongroom_sdk::expiry::Outcome;
use strongroom_sdk::framework::{Call, PendingIntent, PeriodicTask, TaskContext};
use strongroom_sdk::intent::StoredIntent;
use strongroom_sdk::password::Password;
use strongroom_sdk::request::Error;

use super::account::{self, Account};
use super::config::Config;
use super::directory::{Directory, Failure};
use super::enrollment::{IMPORT, Importing};
use super::state::Unsent;
use super::{State, events};

/// Starts each account's rotation when it is due.
pub(super) const TASK: PeriodicTask =
    PeriodicTask::new("ldap.", run, reschedule).punctual().queueing_intents();

/// The intent that sends stored passwords.
pub(super) const ROTATE: &str = "rotate";

/// The intent that chooses and stores a password.
pub(super) const DUE: &str = "rotate_due";

/// The content of both intents.
#[derive(Deserialize, Serialize)]
pub(super) struct Rotation {
    /// The IDs of the accounts.
    pub(super) accounts: Vec<String>,
}

/// Stores the next password, unless one is pending that has not been refused. The caller commits
/// a [`ROTATE`] intent with it.
pub(super) fn begin(call: &mut Call<'_, State>, account: &mut Account) -> Result<(), Error> {
    let id = account.id();
    let is_refused = |pending| call.state.unsent(&id, pending) == Some(Unsent::Refused);
    if account.pending.as_ref().is_none_or(is_refused) {
        let password = Config::require(call)?.generate_password(call)?;
        call.state.mark_unsent(&id, &password, Unsent::New);
        account.pending = Some(password);
    } else if account.is_rotating {
        // A write would make the request that is sending this password conflict.
        return Ok(());
    }
    account.is_rotating = true;
    account.save(call)
}

/// Completes the rotations of the request's [`ROTATE`] intent.
pub(super) async fn complete(call: &mut Call<'_, State>, accounts: &[String]) -> Result<(), Error> {
    let unfinished = |why: &str| {
        Error::Failed(format!(
            "unable to finish rotating credentials; retries will continue in the background but \
             it is also safe to retry manually: {why}"
        ))
    };
    let mut directory = Directory::open(call)?;
    for id in accounts {
        let _turn = call.state.take_turn(id).await;
        let Some(mut account) = Account::find(call, id)? else { continue };
        if account.is_rotating && account.pending.is_none() {
            return Err(unfinished("the directory has refused the new password"));
        }
        let sent = send_pending(call, &mut directory, &mut account).await;
        sent.map_err(|failure| unfinished(&failure.to_string()))?;
    }
    Ok(())
}

/// Sends the pending password, if there is one, and saves the account. The caller has its turn.
pub(super) async fn send_pending(
    call: &mut Call<'_, State>,
    directory: &mut Directory,
    account: &mut Account,
) -> Result<(), Failure> {
    let sent = send(call, directory, account).await;
    if sent.is_err() && !account.role.is_empty() {
        events::fail(call, "rotate-fail", &format!("rotate-role/{}", account.role), &account.role);
    }
    sent
}

async fn send(
    call: &mut Call<'_, State>,
    directory: &mut Directory,
    account: &mut Account,
) -> Result<(), Failure> {
    let Some(password) = account.pending.clone() else { return Ok(()) };
    let (id, dn) = (account.id(), locate(call, directory, account).await?);
    let was_unsent = call.state.unsent(&id, &password).is_some();
    call.state.clear_unsent(&id);
    match directory.set_password(&dn, &password).await {
        Ok(()) => {}
        Err(failure) if failure.is_refusal() => {
            if was_unsent || !directory.accepts(&dn, &password).await? {
                call.state.mark_unsent(&id, &password, Unsent::Refused);
                return Err(failure);
            }
        }
        Err(failure) => return Err(failure),
    }
    Ok(finish(call, account, password)?)
}

/// Returns the account's DN, having checked that nobody else owns that entry.
pub(super) async fn locate(
    call: &mut Call<'_, State>,
    directory: &mut Directory,
    account: &mut Account,
) -> Result<String, Failure> {
    let dn = directory.find_account(&account.username, &account.dn).await?;
    account.index(call, &dn)?;
    Ok(dn)
}

/// Records that the directory has accepted a password, which also ends a check-out.
pub(super) fn finish(
    call: &mut Call<'_, State>,
    account: &mut Account,
    password: Password,
) -> Result<(), Error> {
    account.last_password = std::mem::replace(&mut account.password, password);
    (account.pending, account.loan, account.due) = (None, None, None);
    (account.is_rotating, account.refusals) = (false, 0);
    account.rotated = Some(call.now);
    if !account.role.is_empty() {
        events::emit(call, "rotate", &format!("rotate-role/{}", account.role), &account.role);
    }
    if account.period > 0 {
        schedule(call, account, call.now.plus(Duration::from_secs(account.period)))?;
    }
    account.save(call)
}

/// Sets the time of the next rotation. The caller saves the account.
pub(super) fn schedule<S>(
    call: &mut Call<'_, S>,
    account: &mut Account,
    when: Timestamp,
) -> Result<(), Error> {
    account.due = Some(when);
    call.schedule(&TASK, &account.id(), when)
}

/// Leaves the sending of an account's pending password to the background.
pub(super) fn queue<S>(call: &mut Call<'_, S>, id: &str) -> Result<(), Error> {
    let (name, intent) = intent_for(ROTATE, id, call.now)?;
    call.queue_intent(&name, &intent)
}

/// Resumes rotations whose outcome was not committed.
pub(super) async fn resume(
    call: &mut Call<'_, State>,
    pending: PendingIntent<Rotation>,
) -> Result<(), Error> {
    if call.has_left()? {
        return Ok(());
    }
    let [id] = pending.intent.accounts.as_slice() else {
        // An error discards a handler's writes, so one account would hold back the others.
        return pending.intent.accounts.iter().try_for_each(|id| queue(call, id));
    };
    let _turn = call.state.take_turn(id).await;
    let Some(mut account) = Account::find(call, id)? else { return Ok(()) };
    let Some(password) = account.pending.clone().filter(|_| account.import.is_none()) else {
        return Ok(());
    };
    let mut directory = Directory::open(call)?;
    match send_pending(call, &mut directory, &mut account).await {
        Err(failure) if failure.is_refusal() && call.state.unsent(id, &password).is_some() => {
            let (mount, error) = (&call.mount.accessor, failure.to_string());
            let account_name = &account.username;
            tracing::warn!(mount, account_name, error, "failed to rotate a password; will retry");
            let pause = FIRST_PAUSE * (1 << account.refusals.min(PAUSE_DOUBLINGS_MAX));
            (account.pending, account.refusals) = (None, account.refusals.saturating_add(1));
            schedule(call, &mut account, call.now.plus(pause))?;
            account.save(call)
        }
        sent => sent.map_err(Failure::retried),
    }
}

/// Begins a rotation that is due. Another intent sends the password once it is stored.
pub(super) async fn begin_due(
    call: &mut Call<'_, State>,
    pending: PendingIntent<Rotation>,
) -> Result<(), Error> {
    if call.has_left()? {
        return Ok(());
    }
    for id in &pending.intent.accounts {
        let account = Account::find(call, id)?;
        if let Some(mut account) = account.filter(|account| is_due(account, call.now)) {
            begin(call, &mut account)?;
            queue(call, id)?;
        }
    }
    Ok(())
}

fn is_due(account: &Account, now: Timestamp) -> bool {
    let longest = Duration::from_secs(account.period).max(FIRST_PAUSE * (1 << PAUSE_DOUBLINGS_MAX));
    // A later time was set while the cluster's clock was ahead.
    account.due.is_some_and(|due| due <= now || due.is_stranded_beyond(now.plus(longest)))
}

fn intent_for(act: &str, id: &str, now: Timestamp) -> Result<(String, StoredIntent), Error> {
    let rotation = Rotation { accounts: vec![id.to_owned()] };
    Ok((format!("{act}-{id}"), StoredIntent::queued(act, &rotation, now)?))
}

fn run(task: &mut TaskContext<'_>, id: &str, _: &dyn Rng) -> Result<Outcome, Error> {
    let Some(account) = task.storage.get::<Account>(&format!("{}/{id}", account::DIRECTORY))?
    else {
        return Ok(Outcome::Ended);
    };
    if !is_due(&account, task.now) {
        return Ok(account.due.map_or(Outcome::Ended, Outcome::Until));
    }
    let (name, intent) = intent_for(DUE, id, task.now)?;
    task.queue_intent(&name, &intent)?;
    Ok(Outcome::Ended)
}

/// Intents also stay behind in the old namespace, so each unfinished account gets a new one.
fn reschedule(task: &mut TaskContext<'_>, key: &str, value: &Secret<Vec<u8>>) -> Result<(), Error> {
    let Some((account::DIRECTORY, id)) = key.split_once('/') else { return Ok(()) };
    let account: Account =
        serde_json::from_slice(value.expose()).map_err(|error| Error::damaged(&error))?;
    if let Some(due) = account.due {
        task.schedule(id, due)?;
    }
    if let Some(import) = account.import {
        let importing = Importing { id: import.id, accounts: vec![id.to_owned()] };
        let intent = StoredIntent::queued(IMPORT, &importing, task.now)?;
        task.queue_intent(&format!("{IMPORT}-{id}"), &intent)?;
    } else if account.pending.is_some() {
        let (name, intent) = intent_for(ROTATE, id, task.now)?;
        task.queue_intent(&name, &intent)?;
    }
    Ok(())
}

const FIRST_PAUSE: Duration = Duration::from_secs(10);

/// Limits the time between refused passwords to about 40 minutes.
const PAUSE_DOUBLINGS_MAX: u32 = 8;
