//! The `creds/` endpoint, which creates a user, and the hooks that renew and delete it.
//!
//! The broker creates and overwrites users with the same `PUT`, and users have no ID. Three rules
//! protect a user that has a generated name but was not created by the request:
//! - The name is looked up first, and the `PUT` has `If-None-Match: *`. The broker does not check
//!   that header atomically, so a mount also creates only one user of a name at a time.
//! - The intent holds the new password. A rollback deletes the user only if the broker's hash is of
//!   that password.
//! - If the template can repeat a name, the lease keeps the password for the same check. Otherwise
//!   the name is enough, and the user is deleted even if its password was changed.

use std::collections::BTreeSet;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_json::json;
use strongroom_sdk::framework::{Intent, Leased, PendingIntent, Renewal};
use strongroom_sdk::password::Password;
use strongroom_sdk::request::{Error, Lease, Reply};

use super::Call;
use super::broker::{Broker, check_name};
use super::config::{Connection, lease_terms};
use super::roles::{Name, Role};
use crate::management::{Progress, Removal, conclude_rollback, generate_name};

/// The intent of a request.
#[derive(Deserialize, Serialize)]
pub(super) struct Issuing {
    id: String,
    user: User,
    password: Password,
}

/// What a lease stores.
#[derive(Deserialize, Serialize)]
pub(super) struct User {
    pub(super) name: String,
    /// The `connection_uri` at which the user was created.
    pub(super) broker: String,
    /// The user's password, if its name is not unique.
    pub(super) proof: Option<Password>,
}

/// The names of the users that are being created. There is at most one for each running handler.
#[derive(Default)]
pub(super) struct Reservations(Mutex<BTreeSet<String>>);

struct Reservation<'r>(&'r Reservations, &'r str);

impl Reservations {
    fn reserve<'r>(&'r self, name: &'r str) -> Option<Reservation<'r>> {
        let is_free = self.0.lock().insert(name.to_owned());
        is_free.then(|| Reservation(self, name))
    }
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        self.0.0.lock().remove(self.1);
    }
}

pub(super) async fn prepare(call: &mut Call<'_>, input: Name) -> Result<Intent, Error> {
    Role::get(call, &input.name)?;
    let connection = Connection::get(call)?;
    let failed =
        |why| Error::Failed(format!("failed to generate username: {why}: see username_template"));
    let template = connection.template().map_err(failed)?;
    let name = generate_name(call, &template, &input.name).map_err(failed)?;
    check_name(&name).map_err(failed)?;
    let is_unique = name != generate_name(call, &template, &input.name).map_err(failed)?;
    let password = connection.generate_password(call)?;
    let proof = (!is_unique).then(|| password.clone());
    let user = User { name, broker: connection.uri.clone(), proof };
    Intent::of(&Issuing { id: call.rng.uuid(), user, password })
}

pub(super) async fn issue(call: &mut Call<'_>, input: Name) -> Result<Reply, Error> {
    let issuing: Issuing = call.intent()?;
    let mut progress = Progress::default();
    let outcome = create(call, &input.name, &issuing, &mut progress).await;
    call.state.journal.note(&issuing.id, progress);
    outcome
}

async fn create(
    call: &mut Call<'_>,
    role: &str,
    Issuing { user, password, .. }: &Issuing,
    progress: &mut Progress,
) -> Result<Reply, Error> {
    let (role, connection) = (Role::get(call, role)?, Connection::get(call)?);
    if connection.uri != user.broker {
        return Err(Error::Unavailable("the connection has just changed: try again".into()));
    }
    let terms = lease_terms(call)?;
    let broker = Broker::new(&call.state.client, &connection)?;
    let (name, password) = (user.name.as_str(), password.expose());
    let taken = || {
        Error::Failed(format!(
            "{CREATING}: user {name:?} already exists: use `random` or `uuid` in username_template"
        ))
    };
    let _reservation = call.state.creating.reserve(name).ok_or_else(taken)?;
    if broker.find_user(name).await.map_err(|failure| failure.into_error(CREATING))?.is_some() {
        return Err(taken());
    }
    match progress.count(broker.create_user(name, password, &role.tags).await) {
        Err(failure) if failure.has_status(412) => return Err(taken()),
        created => created.map_err(|failure| failure.into_error(CREATING))?,
    }
    broker.grant(name, &role).await?;
    let lease = Lease {
        ttl: Duration::from_secs(terms.ttl),
        max_ttl: Duration::from_secs(terms.max_ttl),
        ..Lease::of(SECRET, user)?
    };
    let data = json!({ "username": name, "password": password });
    Ok(Reply { lease: Some(lease.into()), ..Reply::of(&data)? })
}

pub(super) async fn renew(call: &mut Call<'_>, _: Leased<User>) -> Result<Renewal, Error> {
    lease_terms(call)
}

pub(super) async fn revoke(call: &mut Call<'_>, lease: Leased<User>) -> Result<(), Error> {
    let user = &lease.internal;
    remove(call, user, user.proof.as_ref()).await.map(drop)
}

/// Deletes a user that got no lease.
pub(super) async fn roll_back(
    call: &mut Call<'_>,
    pending: PendingIntent<Issuing>,
) -> Result<(), Error> {
    let Issuing { id, user, password } = &pending.intent;
    let progress = call.state.journal.progress(id, 1);
    if progress.objects() == 0 {
        return Ok(());
    }
    let outcome = remove(call, user, Some(password)).await;
    conclude_rollback(call, pending.since, progress, outcome)
}

/// Deletes a user. With a `password`, a user that has another one is left alone.
async fn remove(
    call: &mut Call<'_>,
    user: &User,
    password: Option<&Password>,
) -> Result<Removal, Error> {
    let connection = Connection::get(call)?;
    let broker = Broker::new(&call.state.client, &connection)?;
    let mut is_ours = true;
    if let Some(password) = password {
        let found = broker.find_user(&user.name).await;
        let found = found.map_err(|failure| failure.into_error(DELETING))?;
        is_ours = match found.map(|account| account.has_password(password.expose())) {
            None => false,
            Some(Some(has_password)) => has_password,
            Some(None) if user.proof.is_none() => true,
            Some(None) => {
                return Err(Error::Failed(format!(
                    "{DELETING}: the broker shows no known password hash for {:?}, so another \
                     user may have that name now",
                    user.name
                )));
            }
        };
    }
    let is_deleted = is_ours
        && broker.delete_user(&user.name).await.map_err(|failure| failure.into_error(DELETING))?;
    let removal = Removal { deleted: is_deleted.into(), not_found: (!is_deleted).into() };
    removal.reached("connection_uri", &user.broker, &connection.uri)
}

/// The name of the intent.
pub(super) const ISSUE: &str = "issue";

/// The type of secret.
pub(super) const SECRET: &str = "creds";

const CREATING: &str = "failed to create a new user with the generated credentials";

const DELETING: &str = "could not delete user";
