//! Rotates the password of `binddn`, on request and on a schedule.
//!
//! The new password is committed in the configuration, together with the intent, before it is sent
//! to the directory. Every bind falls back to it if the old one is refused. So the mount keeps
//! working at each step, including the time between a leader's death and the reconciliation.
//!
//! A modification that got no response can still take effect much later. Its password is therefore
//! never dropped on the evidence that it does not work yet, but kept as a spare that binds also try.
//!
//! A plugin implements [`RootConfig`], lists `root_rotation::TASK` in its factory, adds [`route`] to
//! its routes, and passes its engine through [`with_handlers`].

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use strongroom_base::clock::Timestamp;
use strongroom_sdk::event::Event;
use strongroom_sdk::framework::{Call, Engine, Intent, NoParams, PendingIntent, Route};
use strongroom_sdk::intent::StoredIntent;
use strongroom_sdk::mount::Table;
use strongroom_sdk::password::Password;
use strongroom_sdk::request::Error;
use strongroom_sdk::root_rotation::{DUE, Due, RootRotation};

use super::{Code, Connection, Filter, Operation, Schema, Scope, Search, Settings};

/// A plugin's stored configuration.
pub trait RootConfig: Serialize + DeserializeOwned + Send + Sync + 'static {
    /// The key of the record in the mount's storage.
    const KEY: &'static str;

    /// Returns the directory settings.
    fn settings_mut(&mut self) -> &mut Settings;

    /// Returns how the directory stores passwords.
    fn schema(&self) -> Schema;

    /// Returns the URLs of the servers that accept the change, or "" for those of the settings.
    fn rotation_url(&self) -> &str {
        ""
    }

    /// Generates a new password.
    ///
    /// # Errors
    /// Fails if the password policy does not exist.
    fn generate<S>(&self, call: &mut Call<'_, S>) -> Result<Password, Error>;
}

/// Returns the route that rotates the password.
pub fn route<C: RootConfig, S: Send + Sync + 'static>(template: &'static str) -> Route<S> {
    Route::new(template, "Replace the password of binddn with one that only this mount knows.")
        .write_ahead(REQUESTED, prepare::<C, S>)
        .write(rotate::<C, S>)
}

/// Adds the handlers that reconcile and schedule rotations.
pub fn with_handlers<C: RootConfig, S: Send + Sync + 'static>(engine: Engine<S>) -> Engine<S> {
    engine
        .reconcile(REQUESTED, reconcile::<C, S>)
        .reconcile(DUE, start_scheduled::<C, S>)
        .reconcile(SCHEDULED, finish_scheduled::<C, S>)
}

/// The passwords besides `bindpass` that the account may have.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub(super) struct Rotation {
    /// The password of the rotation in progress.
    next: Option<Password>,
    /// The passwords that unanswered modifications may still set, the newest first. None of them
    /// has been `bindpass`.
    spares: Vec<Password>,
    /// A password that two requests have sent, of which the slower may set it again.
    repeated: Option<Password>,
    /// Counts the changes of `bindpass`.
    generation: u64,
}

impl Rotation {
    pub(super) fn candidates(&self) -> impl Iterator<Item = &Password> {
        let is_listed = |password| self.unadopted().any(|listed| listed == password);
        self.unadopted().chain(self.repeated.iter().filter(move |repeated| !is_listed(*repeated)))
    }

    fn unadopted(&self) -> impl Iterator<Item = &Password> {
        self.next.iter().chain(&self.spares)
    }

    /// Forgets the candidates, when the operator has supplied the password.
    pub(super) fn forget(&mut self) {
        *self = Self { generation: self.generation + 1, ..Self::default() };
    }

    /// Ends the rotation in progress. The caller has just seen that no spare is in effect.
    fn abandon(&mut self) {
        if let Some(next) = self.next.take() {
            self.spares.insert(0, next);
        }
        self.spares.truncate(SPARES_MAX);
    }
}

/// The intent of a rotation. The passwords are in the configuration.
#[derive(Deserialize, Serialize)]
struct Started {
    generation: u64,
}

async fn prepare<C: RootConfig, S: Sync>(
    call: &mut Call<'_, S>,
    _: NoParams,
) -> Result<Intent, Error> {
    Intent::of(&stage::<C, S>(call)?)
}

/// Stores the next password.
fn stage<C: RootConfig, S>(call: &mut Call<'_, S>) -> Result<Started, Error> {
    let config = call.storage.get::<C>(C::KEY)?;
    let mut config = config.ok_or_else(|| Error::bad_request(NO_ACCOUNT))?;
    if !config.settings_mut().has_account() {
        return Err(Error::bad_request(NO_ACCOUNT));
    }
    let password = config.generate(call)?;
    let rotation = &mut config.settings_mut().rotation;
    match &rotation.next {
        // An unfinished rotation may have set its password, so this one sets the same.
        Some(next) => rotation.repeated = Some(next.clone()),
        None => rotation.next = Some(password),
    }
    let generation = rotation.generation;
    call.storage.put(C::KEY, &config)?;
    Ok(Started { generation })
}

async fn rotate<C: RootConfig, S: Sync>(call: &mut Call<'_, S>, _: NoParams) -> Result<(), Error> {
    let started: Started = call.intent()?;
    let Some(mut config) = unfinished::<C, S>(call, &started)? else { return Ok(()) };
    let Some(next) = config.settings_mut().rotation.next.clone() else {
        return Err(Error::Unavailable("another rotation has just failed: try again".into()));
    };
    let changed = change(&mut config, next, call.now).await;
    announce(call, changed.as_ref().err());
    changed.map_err(|error| failed(&error))?;
    call.storage.put(C::KEY, &config)
}

/// Finds out which password the account has after a request that did not commit.
async fn reconcile<C: RootConfig, S: Sync>(
    call: &mut Call<'_, S>,
    pending: PendingIntent<Started>,
) -> Result<(), Error> {
    let Some(mut config) = unfinished::<C, S>(call, &pending.intent)? else { return Ok(()) };
    let primary = primary(&mut config);
    // New ones go first, because Active Directory accepts the previous password for an hour.
    let Settings { rotation, bindpass, .. } = &primary;
    let passwords: Vec<_> =
        rotation.unadopted().chain([bindpass]).chain(&rotation.repeated).collect();
    let settings = config.settings_mut();
    match Connection::open_with(&primary, &primary.view.binddn, &passwords).await {
        Ok(bound) if *bound.password() != settings.bindpass => {
            adopt(settings, bound.password(), call.now);
            announce(call, None);
        }
        Ok(_) => {}
        // The account may be locked for now, so this is no reason to give up a password.
        Err(error) => return Err(failed(&error)),
    }
    settings.rotation.abandon();
    call.storage.put(C::KEY, &config)
}

async fn start_scheduled<C: RootConfig, S: Sync>(
    call: &mut Call<'_, S>,
    due: PendingIntent<Due>,
) -> Result<(), Error> {
    if !RootRotation::may_start(call, &due)? {
        return Ok(());
    }
    let started = stage::<C, S>(call)?;
    call.queue_intent(SCHEDULED, &StoredIntent::queued(SCHEDULED, &started, call.now)?)
}

async fn finish_scheduled<C: RootConfig, S: Sync>(
    call: &mut Call<'_, S>,
    pending: PendingIntent<Started>,
) -> Result<(), Error> {
    let Some(mut config) = unfinished::<C, S>(call, &pending.intent)? else { return Ok(()) };
    if !RootRotation::read(&mut call.storage)?.is_on() {
        return reconcile::<C, S>(call, pending).await;
    }
    let mut retry_at = call.now;
    if let Some(next) = config.settings_mut().rotation.next.clone() {
        let changed = change(&mut config, next, call.now).await;
        announce(call, changed.as_ref().err());
        match changed {
            Ok(()) => return call.storage.put(C::KEY, &config),
            // The directory's rules reject this password, so the next attempt needs another.
            Err(error) if error.is(CONSTRAINT_VIOLATION) => {
                tracing::warn!(%error, "the directory has refused a new root password; will retry");
                reconcile::<C, S>(call, pending).await?;
                retry_at = call.now.plus(REFUSAL_PAUSE);
            }
            Err(error) => return Err(failed(&error)),
        }
    }
    call.queue_intent(DUE, &StoredIntent::queued(DUE, &Due {}, retry_at)?)
}

/// Returns the configuration, unless it is gone or its password has changed since `started`.
fn unfinished<C: RootConfig, S>(
    call: &mut Call<'_, S>,
    started: &Started,
) -> Result<Option<C>, Error> {
    let Some(mut config) = call.storage.get::<C>(C::KEY)? else { return Ok(None) };
    let settings = config.settings_mut();
    let is_current = settings.rotation.generation == started.generation && settings.has_account();
    Ok((is_current && call.is_mounted()?).then_some(config))
}

/// Sets the password in the directory, and then in `config`.
async fn change(
    config: &mut impl RootConfig,
    next: Password,
    now: Timestamp,
) -> Result<(), super::Error> {
    let (primary, schema) = (primary(config), config.schema());
    let mut connection = Connection::open(&primary).await?;
    let current = connection.password().clone();
    if current != next {
        let dn = account_dn(&mut connection, &primary).await?;
        match connection.set_password(&dn, schema, next.expose()).await {
            // By default an account of Active Directory may change its password, but not reset it.
            Err(error) if schema == Schema::Ad && error.is(Code::INSUFFICIENT_ACCESS_RIGHTS) => {
                let old = schema.change(Operation::Delete, current.expose());
                connection
                    .modify(&dn, &[old, schema.change(Operation::Add, next.expose())])
                    .await?;
            }
            outcome => outcome?,
        }
        // A directory can accept an attribute that binds do not use, if `schema` is wrong.
        connection.bind(&primary.view.binddn, &next).await?;
    }
    adopt(config.settings_mut(), &next, now);
    Ok(())
}

/// Emits the event of a rotation. As in Vault, the auth method has none.
fn announce<S>(call: &mut Call<'_, S>, failure: Option<&super::Error>) {
    let mount = call.mount;
    let event = |kind: &str| Event::new(mount, kind, "rotate-root");
    match (mount.table, failure) {
        (Table::Auth, _) => {}
        (Table::Secret, None) => call.storage.emit(event("ldap/root-rotate")),
        (Table::Secret, Some(_)) => call.storage.emit_failure(event("ldap/root-rotate-fail")),
    }
}

fn adopt(settings: &mut Settings, password: &Password, now: Timestamp) {
    settings.rotated = Some(now);
    settings.bindpass = password.clone();
    settings.rotation.next.take_if(|next| next == password);
    settings.rotation.spares.retain(|spare| spare != password);
    settings.rotation.generation += 1;
}

/// Returns the settings for the servers that accept changes.
fn primary(config: &mut impl RootConfig) -> Settings {
    let mut settings = config.settings_mut().clone();
    let seconds = settings.connection_timeout().as_secs();
    settings.view.connection_timeout = seconds.min(CONNECTION_SECONDS_MAX);
    if !config.rotation_url().is_empty() {
        config.rotation_url().clone_into(&mut settings.view.url);
    }
    settings
}

/// Returns the account's DN. In Active Directory, `binddn` may be `NAME@DOMAIN` or `DOMAIN\NAME`.
async fn account_dn(
    connection: &mut Connection,
    settings: &Settings,
) -> Result<String, super::Error> {
    let name = &settings.view.binddn;
    if super::parse_dn(name).is_some() {
        return Ok(name.clone());
    }
    let root = connection.read("", &[NAMING_CONTEXT]).await?.unwrap_or_default();
    let base = root.texts(NAMING_CONTEXT).next().unwrap_or(&settings.view.userdn);
    let short = name.split_once('\\').map_or(name.as_str(), |(_, short)| short);
    let short = short.split_once('@').map_or(short, |(short, _)| short);
    for filter in [Filter::equal("userPrincipalName", name), Filter::equal("sAMAccountName", short)]
    {
        let search = Search { base, scope: Scope::Subtree, filter: &filter, attributes: &[] };
        if let [entry] = connection.search(search).await?.as_slice() {
            // Another domain's account can have the same short name, and must not be changed.
            connection.bind(&entry.dn, &connection.password().clone()).await?;
            return Ok(entry.dn.clone());
        }
    }
    Err(super::Error::Invalid("cannot find the entry of binddn: set binddn to its DN".into()))
}

fn failed(error: &super::Error) -> Error {
    Error::Failed(format!("failed to rotate the root password: {error}"))
}

const REQUESTED: &str = "root-password";

const SCHEDULED: &str = "root-password-scheduled";

const NO_ACCOUNT: &str = "auth is not using authenticated search, no root to rotate";

/// Each spare can cost a failed bind, and directories commonly lock an account after five.
const SPARES_MAX: usize = 2;

const NAMING_CONTEXT: &str = "defaultNamingContext";

/// A rotation may take 30 seconds in all, which must leave time for the next server.
const CONNECTION_SECONDS_MAX: u64 = 10;

const CONSTRAINT_VIOLATION: Code = Code(19);

const REFUSAL_PAUSE: std::time::Duration = std::time::Duration::from_mins(10);
