//! The `creds/` endpoint, which creates a user for each request and deletes it when its lease ends.
//!
//! LDAP has no transactions, and a username template need not give a new name each time. So before
//! the intent is committed, the directory is asked whether the entries to add exist, and the first of
//! them is claimed in storage. Whatever a rollback then finds under those DNs is this request's own.
//! The claim lasts as long as the lease, and passes to a later request only if that finds the entries
//! absent. An intent or a lease whose claim has passed on has nothing left to delete.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use strongroom_base::clock::Timestamp;
use strongroom_sdk::framework::{Call, Intent, Leased, PendingIntent, Renewal, TtlTerms};
use strongroom_sdk::password::Password;
use strongroom_sdk::request::{Error, Lease, Params, Reply};

use super::config::Config;
use super::directory::{Directory, Failure, before_intent};
use super::ldif::{Action, Record};
use super::names::{Name, entry_id};
use super::role::{Fields, Role};
use super::undo::{self, Progress};
use super::{State, events};

/// The type of a user's lease.
pub(super) const USER: &str = "user";

pub(super) const CREATE: &str = "create_user";

/// The intent.
#[derive(Deserialize, Serialize)]
pub(super) struct Creation {
    user: User,
    role: Role,
    /// The IDs of the entries that a rollback would delete, but that existed before.
    existing: Vec<String>,
}

/// What a lease records: all that its revocation needs, whatever becomes of the role.
#[derive(Deserialize, Serialize)]
pub(super) struct User {
    pub(super) id: String,
    pub(super) fields: Fields,
    pub(super) deletion_ldif: String,
    /// The ID of the first entry that is added, if any is.
    pub(super) claim: Option<String>,
    /// The URLs of the directory in which the user is created.
    pub(super) urls: Vec<String>,
    /// Whether the name is random, so that an entry with this DN is ours at any URL.
    pub(super) is_unique: bool,
}

#[derive(Deserialize, Serialize)]
struct Claim {
    /// The ID of the user.
    user: String,
    /// When the creation began, or `None` once the user has a lease.
    creating_since: Option<Timestamp>,
}

pub(super) async fn prepare(call: &mut Call<'_, State>, input: Name) -> Result<Intent, Error> {
    let name = input.parse()?;
    let role = Role::find(call, &name)?.ok_or(Error::NotFound)?;
    let mut user = User::new(call, name, &role)?;
    let creation = user.records(call, &role.creation_ldif, user.fields.issued)?;
    let added: Vec<&Record> =
        creation.iter().filter(|record| matches!(record.action, Action::Add(_))).collect();
    user.claim = added.first().map(|record| entry_id(&record.dn));
    // The claim is read before the directory, so that a creation in between causes a conflict.
    let since = user.read_claim(call)?.and_then(|claim| claim.creating_since);
    if since.is_some_and(|since| call.now.distance(since) < MAY_BE_UNDER_WAY) {
        let text = "a user with this name is being created or rolled back: try again";
        return Err(Error::Unavailable(text.into()));
    }
    user.write_claim(call, Some(call.now))?;
    let mut undoing = user.records(call, &role.deletion_ldif, call.now)?;
    undoing.extend(user.records(call, &role.rollback_ldif, call.now)?);
    let mut directory = Directory::open(call)?;
    let existing = before_intent(look_for(&mut directory, &added, &undoing)).await?;
    Intent::of(&Creation { user, role, existing })
}

/// Checks that no entry to add exists. Returns the IDs of the other entries that `undoing` deletes
/// and that do exist.
async fn look_for(
    directory: &mut Directory,
    added: &[&Record],
    undoing: &[Record],
) -> Result<Vec<String>, Error> {
    let (mut seen, mut existing) = (Vec::new(), Vec::new());
    let deleted = undoing.iter().filter(|record| record.action == Action::Delete);
    for record in added.iter().copied().chain(deleted) {
        let id = entry_id(&record.dn);
        if !seen.contains(&id) && directory.exists(&record.dn).await.map_err(Failure::told)? {
            if record.action != Action::Delete {
                let dn = &record.dn;
                return Err(Error::Failed(format!("failed to create user: {dn:?} already exists")));
            }
            existing.push(id.clone());
        }
        seen.push(id);
    }
    Ok(existing)
}

pub(super) async fn create(call: &mut Call<'_, State>, input: Name) -> Result<Reply, Error> {
    let name = input.parse()?;
    let path = format!("creds/{name}");
    let Creation { mut user, role, .. } = call.intent()?;
    let _turn = call.state.take_turn(user.claim.as_ref().unwrap_or(&user.id)).await;
    let mut progress = Progress::Stopped { applied: 0 };
    let dns = apply(call, &user, &role, &mut progress).await.inspect_err(|_| {
        call.state.failed.lock().insert(user.id.clone(), progress);
        events::fail(call, "creds-create-fail", &path, &name);
    })?;
    events::emit(call, "creds-create", &path, &name);
    user.write_claim(call, None)?;
    let data = Params::from_iter([
        ("distinguished_names".into(), dns.into()),
        ("password".into(), user.fields.password.expose().into()),
        ("username".into(), user.fields.username.as_str().into()),
    ]);
    if !user.deletion_ldif.contains(".Password") {
        user.fields.password = Password::default();
    }
    let lease = Lease {
        ttl: Duration::from_secs(role.default_ttl),
        max_ttl: Duration::from_secs(role.max_ttl),
        ..Lease::of(USER, &user)?
    };
    Ok(Reply { lease: Some(lease.into()), ..Reply::data(data) })
}

/// Applies the creation's records in order, and returns their DNs.
async fn apply(
    call: &mut Call<'_, State>,
    user: &User,
    role: &Role,
    progress: &mut Progress,
) -> Result<Vec<String>, Error> {
    let is_current = Role::find(call, &user.fields.role)?.as_ref() == Some(role);
    if !is_current || Config::require(call)?.urls() != user.urls || user.has_lost_claim(call)? {
        let text = "the role or the configuration has changed during the request: try again";
        return Err(Error::Unavailable(text.into()));
    }
    let records = user.records(call, &role.creation_ldif, user.fields.issued)?;
    let mut directory = Directory::open(call)?;
    for (applied, record) in records.iter().enumerate() {
        if let Err(failure) = directory.apply(record).await {
            *progress = if failure.is_without_effect() {
                Progress::Stopped { applied }
            } else {
                Progress::Unknown
            };
            let dn = &record.dn;
            return Err(Error::Failed(format!("failed to create user: {dn:?}: {failure}")));
        }
    }
    Ok(records.into_iter().map(|record| record.dn).collect())
}

/// Undoes a creation that got no lease.
pub(super) async fn roll_back(
    call: &mut Call<'_, State>,
    pending: PendingIntent<Creation>,
) -> Result<(), Error> {
    let (creation, age) = (&pending.intent, call.now.since(pending.since));
    let user = &creation.user;
    let _turn = call.state.take_turn(user.claim.as_ref().unwrap_or(&user.id)).await;
    let progress = call.state.failed.lock().get(&user.id).copied().unwrap_or(Progress::Unknown);
    if !user.has_lost_claim(call)? {
        match undo_creation(call, creation, progress).await {
            Err(_) if age > LOST_AFTER && (call.mount.tainted || Config::find(call)?.is_none()) => {
                let (mount, username) = (&call.mount.accessor, &user.fields.username);
                tracing::warn!(mount, username, "gave up the rollback of a user, which may remain");
            }
            Ok(()) if progress == Progress::Unknown && age < MAY_BE_UNDER_WAY => {
                let text =
                    "the creation may still be in progress, so its rollback will be repeated";
                return Err(Error::Unavailable(text.into()));
            }
            undone => undone?,
        }
        user.release_claim(call)?;
    }
    let (failed, id) = (call.state.failed.clone(), user.id.clone());
    call.storage.on_commit(move |committed| {
        if committed.is_some() {
            failed.lock().remove(&id);
        }
    });
    Ok(())
}

async fn undo_creation(
    call: &mut Call<'_, State>,
    Creation { user, role, existing }: &Creation,
    progress: Progress,
) -> Result<(), Error> {
    if progress == (Progress::Stopped { applied: 0 }) {
        return Ok(());
    }
    let mut records = user.records(call, &role.rollback_ldif, call.now)?;
    if records.is_empty() || progress == Progress::Unknown {
        records.extend(user.records(call, &role.deletion_ldif, call.now)?);
    }
    let creation = user.records(call, &role.creation_ldif, user.fields.issued)?;
    undo::keep_own(&mut records, &creation, progress, existing);
    user.remove(call, &records).await
}

pub(super) async fn renew(
    call: &mut Call<'_, State>,
    lease: Leased<User>,
) -> Result<Renewal, Error> {
    let role = Role::find(call, &lease.internal.fields.role)?;
    let role = role.ok_or_else(|| Error::bad_request("unable to renew: role does not exist"))?;
    Ok(Renewal { ttl: role.default_ttl, max_ttl: role.max_ttl })
}

pub(super) async fn revoke(call: &mut Call<'_, State>, lease: Leased<User>) -> Result<(), Error> {
    let user = lease.internal;
    let _turn = call.state.take_turn(user.claim.as_ref().unwrap_or(&user.id)).await;
    // A claim that passed on at other URLs says nothing about this user.
    let is_gone = user.has_lost_claim(call)?
        && Config::require(call)?.urls().iter().all(|url| user.urls.contains(url));
    if is_gone {
        return Ok(());
    }
    let records = user.records(call, &user.deletion_ldif, call.now)?;
    user.remove(call, &records).await?;
    user.release_claim(call)
}

impl User {
    fn new(call: &mut Call<'_, State>, name: String, role: &Role) -> Result<Self, Error> {
        let config = Config::require(call)?;
        let display_name =
            call.caller.map(|caller| caller.display_name.clone()).unwrap_or_default();
        let (username, is_unique) = role
            .username(call, &name, &display_name)
            .map_err(|why| Error::Failed(format!("failed to generate username: {why}")))?;
        let terms = TtlTerms { usual: role.default_ttl, max: role.max_ttl, ..TtlTerms::default() };
        let ttl = call.ttl.grant(&terms, call.now, call.now).map_or(0, |granted| granted.ttl);
        let fields = Fields {
            username,
            password: config.generate_password(call)?,
            display_name,
            role: name,
            issued: call.now,
            expires: call.now.plus(Duration::from_secs(ttl)),
        };
        let (id, deletion_ldif) = (call.rng.uuid(), role.deletion_ldif.clone());
        Ok(Self { id, fields, deletion_ldif, claim: None, urls: config.urls(), is_unique })
    }

    fn records(
        &self,
        call: &Call<'_, State>,
        template: &str,
        now: Timestamp,
    ) -> Result<Vec<Record>, Error> {
        if template.is_empty() {
            return Ok(Vec::new());
        }
        self.fields.records(template, now, call.rng).map_err(Error::Failed)
    }

    /// Applies records that remove the user. At other URLs than those of its creation, finding
    /// nothing proves nothing, and an entry with a name that is not random may be somebody else's.
    async fn remove(&self, call: &mut Call<'_, State>, records: &[Record]) -> Result<(), Error> {
        let has_moved = self.has_moved(call)?;
        if !has_moved || self.is_unique {
            let mut directory = Directory::open(call)?;
            directory.prefer(&self.urls);
            let has_changed =
                undo::apply(&mut directory, records).await.map_err(Failure::retried)?;
            if has_changed || !has_moved {
                return Ok(());
            }
        }
        Err(Error::Failed(format!(
            "the user was created at {}, which `url` no longer contains: add it to `url` again",
            self.urls.join(",")
        )))
    }

    fn has_moved(&self, call: &mut Call<'_, State>) -> Result<bool, Error> {
        Ok(!Config::require(call)?.urls().iter().any(|url| self.urls.contains(url)))
    }

    fn claim_key(&self) -> Option<String> {
        self.claim.as_ref().map(|id| format!("claim/{id}"))
    }

    fn read_claim(&self, call: &mut Call<'_, State>) -> Result<Option<Claim>, Error> {
        self.claim_key().map_or(Ok(None), |key| call.storage.get(&key))
    }

    fn has_lost_claim(&self, call: &mut Call<'_, State>) -> Result<bool, Error> {
        Ok(self.claim.is_some() && self.read_claim(call)?.is_none_or(|claim| claim.user != self.id))
    }

    fn write_claim(
        &self,
        call: &mut Call<'_, State>,
        creating_since: Option<Timestamp>,
    ) -> Result<(), Error> {
        let claim = Claim { user: self.id.clone(), creating_since };
        self.claim_key().map_or(Ok(()), |key| call.storage.put(&key, &claim))
    }

    fn release_claim(&self, call: &mut Call<'_, State>) -> Result<(), Error> {
        if self.has_lost_claim(call)? {
            return Ok(());
        }
        self.claim_key().map_or(Ok(()), |key| call.storage.delete(&key))
    }
}

/// How long after an intent was stored the directory may still act on what its handler sent.
const MAY_BE_UNDER_WAY: Duration = Duration::from_secs(60);

/// How long a rollback is retried once its mount or its configuration is gone.
const LOST_AFTER: Duration = Duration::from_secs(86_400);
