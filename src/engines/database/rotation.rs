//! Rotates the passwords of static roles on schedule, on request, and after an interrupted attempt.
//!
//! A new password is stored as `pending` before the database receives it, and replaces the old one
//! once the database has accepted it. The next leader resumes an interrupted rotation, which is
//! safe because setting the same password again changes nothing.

use metrics::{counter, histogram};
use serde::{Deserialize, Serialize};
use strongroom_base::clock::Timestamp;
use strongroom_base::rng::Rng;
use strongroom_base::secret::Secret;
use strongroom_base::telemetry::watched;
use strongroom_sdk::expiry::Outcome;
use strongroom_sdk::framework::{Call, Intent, PendingIntent, PeriodicTask, TaskContext};
use strongroom_sdk::intent::StoredIntent;
use strongroom_sdk::password::Password;
use strongroom_sdk::request::{Error, Reply};

use super::connection::Connection;
use super::creds::MAY_BE_UNDER_WAY;
use super::password::generate;
use super::plugin::{Failure, FailureKind, Login};
use super::role::{Name, supported};
use super::static_role::{StaticRole, new_key};
use super::{DUE, ROTATE, ROTATE_ROOT, State, connection, events, root, static_role};

#[derive(Deserialize, Serialize)]
pub(super) struct Rotation {
    pub(super) role: String,
    /// There is no such role yet.
    pub(super) creates: bool,
}

pub(super) async fn prepare(call: &mut Call<'_, State>, input: Name) -> Result<Intent, Error> {
    let role = StaticRole::find(call, &input.name)?;
    let role = role.ok_or_else(|| Error::bad_request("no static role found for role name"))?;
    Connection::get(call, &role.db_name)?.check_allowed(&input.name)?;
    begin(call, &input.name, role)?;
    Intent::of(&Rotation { role: input.name, creates: false })
}

/// Chooses the next password, where none is under way.
fn begin(call: &mut Call<'_, State>, name: &str, mut role: StaticRole) -> Result<(), Error> {
    if role.pending.is_some() {
        return Ok(());
    }
    let connection = Connection::get(call, &role.db_name)?;
    let policy = supported(&role.credential).map_err(Error::Failed)?;
    let policy = if policy.is_empty() { &connection.password_policy } else { policy };
    role.pending = Some(generate(call, policy)?);
    role.save(call, name)
}

pub(super) async fn rotate(call: &mut Call<'_, State>, input: Name) -> Result<Reply, Error> {
    let _turn = call.state.take_turn(&input.name).await;
    let role = StaticRole::find(call, &input.name)?;
    let role = role.filter(|role| role.pending.is_some()).ok_or_else(|| {
        Error::Unavailable(
            "the rotation was already completed or rolled back: read static-creds for the current \
             password"
                .into(),
        )
    })?;
    rotate_to_pending(call, &input.name, role).await.map_err(|failure| {
        Error::Failed(format!(
            "unable to finish rotating credentials; retries will continue in the background: {}",
            failure.text
        ))
    })??;
    Ok(Reply::default())
}

/// Like [`apply`], for a role that exists already, and reports the outcome as an event.
async fn rotate_to_pending(
    call: &mut Call<'_, State>,
    name: &str,
    role: StaticRole,
) -> Result<Result<(), Error>, Failure> {
    let applied = apply(call, name, role).await;
    match applied {
        Ok(_) => events::emit(call, "rotate", "rotate-role", name),
        Err(_) => events::fail(call, "rotate-fail", "rotate-role", name),
    }
    applied
}

/// Gives the database the next password, and makes it the role's: under [`State::take_turn`].
pub(super) async fn apply(
    call: &mut Call<'_, State>,
    name: &str,
    mut role: StaticRole,
) -> Result<Result<(), Error>, Failure> {
    let Some(next) = role.pending.clone() else {
        return Ok(Ok(()));
    };
    let (_, database) = Connection::open(call, &role.db_name)?;
    watched(
        histogram!("database.UpdateUser"),
        counter!("database.UpdateUser.error"),
        database.set_password(&role.username, &next, &role.rotation_statements),
    )
    .await
    .inspect_err(|_| events::fail(call, "static-creds-create-fail", "static-creds", name))?;
    events::emit(call, "static-creds-create", "static-creds", name);
    role.password = next;
    role.pending = None;
    role.rotated = call.now;
    role.next = role.due_after(call.now);
    Ok(file_next(call, name, role.next).and_then(|()| role.save(call, name)))
}

/// What was begun is gone on with.
pub(super) async fn settle(
    call: &mut Call<'_, State>,
    begun: PendingIntent<Rotation>,
) -> Result<(), Error> {
    let Rotation { role: name, creates } = begun.intent;
    // Nobody could read the password any more; or it is gone on with where the mount arrives.
    if call.has_left()? {
        return Ok(());
    }
    let _turn = call.state.take_turn(&name).await;
    if creates {
        return settle_creation(call, &name, begun.since).await;
    }
    let Some(mut role) = StaticRole::find(call, &name)? else {
        return Ok(());
    };
    let Some(pending) = role.pending.clone() else {
        return Ok(());
    };
    if Connection::is_lost(call, &role.db_name, begun.since)? {
        // The next that is due goes on with the same password.
        return skip(call, &name, role);
    }
    // The password may be in force: it is kept, and tried again until the role is allowed.
    Connection::get(call, &role.db_name)?.check_allowed(&name)?;
    if is_past_window(&role, call.now) {
        let (_, database) = Connection::open(call, &role.db_name)?;
        let login = database.login(&role.username, &pending).await.map_err(Failure::retried)?;
        if login == Login::Refused {
            // The database may still be at what was sent to it.
            if call.now.since(begun.since) < MAY_BE_UNDER_WAY {
                return Err(Error::Unavailable(
                    "the rotation may still be in progress, so it will be checked again".into(),
                ));
            }
            role.pending = None;
            return skip(call, &name, role);
        }
    }
    match rotate_to_pending(call, &name, role.clone()).await {
        Ok(applied) => applied,
        Err(failure) => adopt_if_in_force(call, &name, role, failure).await,
    }
}

/// Handles a rotation that failed after it had changed the password, for example in its second
/// statement. From now on the role serves the new password, and the rotation is retried with it.
/// Any other failure is returned.
async fn adopt_if_in_force(
    call: &mut Call<'_, State>,
    name: &str,
    mut role: StaticRole,
    failure: Failure,
) -> Result<(), Error> {
    let pending = role.pending.clone().unwrap_or_default();
    let (_, database) = Connection::open(call, &role.db_name)?;
    // A server that accepts any password proves nothing.
    let wrong = Password::new(call.rng.uuid());
    if failure.is_without_effect()
        || pending.expose() == role.password.expose()
        || database.login(&role.username, &pending).await != Ok(Login::Taken)
        || database.login(&role.username, &wrong).await != Ok(Login::Refused)
    {
        return Err(failure.retried());
    }
    role.password = pending;
    role.save(call, name)?;
    events::emit(call, "static-creds-create", "static-creds", name);
    let retry = StoredIntent::queued(
        ROTATE,
        &Rotation { role: name.to_owned(), creates: false },
        call.now,
    )?;
    call.queue_intent(&call.rng.uuid(), &retry)
}

/// Of a role whose client was not told that it is there: it is, where the database has taken its
/// password.
async fn settle_creation(
    call: &mut Call<'_, State>,
    name: &str,
    since: Timestamp,
) -> Result<(), Error> {
    let Some(role) = call.storage.get::<StaticRole>(&new_key(name))? else {
        return Ok(());
    };
    let pending = role.pending.clone().unwrap_or_default();
    if Connection::find(call, &role.db_name)?.is_some() {
        let (_, database) = Connection::open(call, &role.db_name)?;
        let login = database.login(&role.username, &pending).await.map_err(Failure::retried)?;
        // Where the user may not log in, it is not known; the same password does no harm.
        if login != Login::Refused && StaticRole::find(call, name)?.is_none() {
            let is_late = call.now.since(since) >= MAY_BE_UNDER_WAY;
            match apply(call, name, role.clone()).await {
                // There is no such user, or the statements are wrong: it cannot have been done.
                Err(failure) if failure.kind == FailureKind::Refused && is_late => {}
                Err(failure) => adopt_if_in_force(call, name, role, failure).await?,
                Ok(applied) => applied?,
            }
            if StaticRole::find(call, name)?.is_some() {
                events::emit(call, "static-role-create", "static-roles", name);
            }
        } else if login == Login::Refused && call.now.since(since) < MAY_BE_UNDER_WAY {
            return Err(Error::Unavailable(
                "the rotation may still be in progress, so it will be checked again".into(),
            ));
        }
    }
    call.storage.delete(&new_key(name))
}

/// A rotation that is due: chooses the password, and leaves the rest to another act, so that it
/// is stored first.
pub(super) async fn settle_due(
    call: &mut Call<'_, State>,
    begun: PendingIntent<Rotation>,
) -> Result<(), Error> {
    if call.has_left()? {
        return Ok(());
    }
    let name = begun.intent.role;
    let Some(role) = StaticRole::find(call, &name)? else {
        return Ok(());
    };
    if role.next > call.now && !role.is_stranded(call.now) {
        return Ok(());
    }
    if role.pending.is_none() && is_past_window(&role, call.now) {
        return skip(call, &name, role);
    }
    let connection = Connection::find(call, &role.db_name)?;
    if connection.is_none_or(|connection| connection.check_allowed(&name).is_err()) {
        return skip(call, &name, role);
    }
    begin(call, &name, role)?;
    let id = format!("{ROTATE}-{name}");
    let intent = StoredIntent::queued(ROTATE, &Rotation { role: name, creates: false }, call.now)?;
    call.queue_intent(&id, &intent)
}

fn is_past_window(role: &StaticRole, now: Timestamp) -> bool {
    let window = std::time::Duration::from_secs(role.rotation_window);
    role.rotation_window > 0 && (role.next.plus(window) < now || role.is_stranded(now))
}

/// The schedule's next moment is the next try.
fn skip(call: &mut Call<'_, State>, name: &str, mut role: StaticRole) -> Result<(), Error> {
    role.next = role.due_after(call.now);
    file_next(call, name, role.next)?;
    role.save(call, name)
}

/// Schedules the next rotation of a static role.
pub(super) fn file_next(
    call: &mut Call<'_, State>,
    name: &str,
    when: Timestamp,
) -> Result<(), Error> {
    call.schedule(&ROTATE_STATIC_ROLE, name, when)
}

/// Starts the rotation of a static role's password when it is due.
pub const ROTATE_STATIC_ROLE: PeriodicTask =
    PeriodicTask::new("database.", queue_rotation, reschedule).punctual().queueing_intents();

fn queue_rotation(task: &mut TaskContext<'_>, name: &str, _: &dyn Rng) -> Result<Outcome, Error> {
    let Some(role) = task.storage.get::<StaticRole>(&static_role::key(name))? else {
        return Ok(Outcome::Ended);
    };
    if role.next > task.now && !role.is_stranded(task.now) {
        return Ok(Outcome::Until(role.next));
    }
    let id = format!("{DUE}-{name}");
    if !task.has_intent(&id)? {
        let rotation = Rotation { role: name.to_owned(), creates: false };
        task.queue_intent(&id, &StoredIntent::queued(DUE, &rotation, task.now)?)?;
    }
    Ok(Outcome::Ended)
}

/// Intents also stay behind in the old namespace, so each pending password gets a new one.
fn reschedule(task: &mut TaskContext<'_>, key: &str, value: &Secret<Vec<u8>>) -> Result<(), Error> {
    let damaged = |error| Error::damaged(&error);
    let intent = match key.split_once('/') {
        Some((connection::DIRECTORY, name)) => {
            let connection: Connection = serde_json::from_slice(value.expose()).map_err(damaged)?;
            let rotation = root::Rotation { connection: name.to_owned() };
            let since = task.now.max(connection.pending_since);
            connection.pending.map(|_| StoredIntent::queued(ROTATE_ROOT, &rotation, since))
        }
        Some((directory @ (static_role::DIRECTORY | static_role::NEW), name)) => {
            let role: StaticRole = serde_json::from_slice(value.expose()).map_err(damaged)?;
            let creates = directory == static_role::NEW;
            if !creates {
                task.schedule(name, role.next)?;
            }
            let rotation = Rotation { role: name.to_owned(), creates };
            role.pending.map(|_| StoredIntent::queued(ROTATE, &rotation, task.now))
        }
        _ => None,
    };
    intent.transpose()?.map_or(Ok(()), |intent| task.queue_intent(&key.replace('/', "."), &intent))
}
