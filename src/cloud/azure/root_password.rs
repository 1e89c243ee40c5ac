//! Rotates the password of the application that a mount signs in as.
//!
//! A plugin implements [`Root`] for its state, adds [`route`] to its routes, passes its engine
//! through [`with_hooks`], and lists [`root_rotation::TASK`] in its factory.
//!
//! Entra ID chooses a password and shows it once, and takes a while to replicate it. A rotation
//! therefore has three steps. Each is an intent, and commits the intent of the next:
//!
//! 1. **Add** a password under a name that was committed first. If the result is never committed,
//!    the name finds the password again, and it is removed.
//! 2. **Activate** it a minute later: sign in with it, list the application's other passwords, and
//!    store it in the configuration.
//! 3. **Retire** the passwords on that list.
//!
//! The configured password works at every moment. Step 2 runs only if the configuration still has
//! the password that step 1 saw, and step 3 only if it still has the new one. So an operator's write
//! always wins, and of several rotations that overlap, the first to activate wins. The others remove
//! their own passwords.

mod import;

use std::time::Duration;

use aws_lc_rs::digest::{SHA256, digest};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde::{Deserialize, Serialize};
use strongroom_base::clock::Timestamp;
use strongroom_base::secret::Secret;
use strongroom_providers::azure::{Credential, Settings};
use strongroom_providers::{Environment, Error as ProviderError, Exchange};
use strongroom_sdk::framework::{Call, Engine, Intent, NoParams, PendingIntent, Route};
use strongroom_sdk::intent::StoredIntent;
use strongroom_sdk::password::Password;
use strongroom_sdk::request::Error;
use strongroom_sdk::root_rotation::{self, Due, RootRotation};

pub(super) use self::import::{SOURCE_ROTATION, SourcePassword};
use super::graph::{Graph, Object, Owner};
use super::retry::{Deadline, unless_hopeless};
use crate::failure::failure;

/// The default of `root_password_ttl` in seconds, which is half a year.
pub const TTL_DEFAULT: u64 = 4380 * 3600;

/// The state of a mount whose configuration has an application's password.
pub trait Root: Sized + Send + Sync + 'static {
    /// Returns the configured account, or `None` if the mount has no configuration.
    ///
    /// # Errors
    /// Fails if the configuration is incomplete or cannot be read.
    fn account(call: &mut Call<'_, Self>) -> Result<Option<Account>, Error>;

    /// Replaces the configuration's `client_secret`, and notes when the new one expires.
    ///
    /// # Errors
    /// Fails if the configuration cannot be written.
    fn store_password(
        call: &mut Call<'_, Self>,
        secret: Secret<String>,
        expires: Timestamp,
    ) -> Result<(), Error>;
}

/// The application that a mount signs in as.
pub struct Account {
    /// The tenant, from the configuration or the environment.
    pub tenant_id: String,
    /// The client ID, from the configuration or the environment.
    pub client_id: String,
    /// The stored `client_secret`. Without one there is nothing to rotate.
    pub secret: Option<Secret<String>>,
    /// The lifetime of a new password in seconds, or 0 for [`TTL_DEFAULT`].
    pub password_ttl: u64,
    /// The mount's current credential.
    pub credential: Credential,
    /// The mount's connections.
    pub exchange: Exchange,
}

/// Returns the route `rotate-root`.
pub fn route<S: Root>() -> Route<S> {
    let help = "Replace the mount's client secret with one that is never revealed. About a minute \
                later, the application's other passwords are removed.";
    Route::new("rotate-root", help).write(rotate::<S>).write_ahead(ADD, prepare::<S>)
}

/// Declares the intents of a rotation, including [`root_rotation::DUE`].
pub fn with_hooks<S: Root>(engine: Engine<S>) -> Engine<S> {
    engine
        .reconcile(root_rotation::DUE, rotate_when_due::<S>)
        .reconcile(ADD, roll_back::<S>)
        .reconcile(ACTIVATE, activate::<S>)
        .reconcile(RETIRE, retire::<S>)
}

/// The intent to add a password.
#[derive(Clone, Deserialize, Serialize)]
struct Addition {
    client_id: String,
    /// The password's display name, which is unique.
    name: String,
    /// Whether a rollback has looked for the password before, and not found it.
    is_second_look: bool,
}

/// The intent to start using a password.
#[derive(Deserialize, Serialize)]
struct Activation {
    addition: Addition,
    key_id: String,
    secret: Password,
    expires: Timestamp,
    /// The fingerprint of the password that this one replaces.
    replaces: String,
}

/// The intent to remove the passwords that a rotation has replaced.
#[derive(Deserialize, Serialize)]
struct Retirement {
    object_id: String,
    key_ids: Vec<String>,
    /// The fingerprint of the password that replaced them.
    replaced_by: String,
}

async fn prepare<S: Root>(call: &mut Call<'_, S>, _: NoParams) -> Result<Intent, Error> {
    let client_id = rotatable(call)?.client_id;
    let name = format!("vault-{}", call.rng.uuid());
    Intent::of(&Addition { client_id, name, is_second_look: false })
}

async fn rotate<S: Root>(call: &mut Call<'_, S>, _: NoParams) -> Result<(), Error> {
    let addition: Addition = call.intent()?;
    let account = rotatable(call)?;
    if account.client_id != addition.client_id {
        return Err(Error::Unavailable("the configuration has changed: try again".into()));
    }
    add(call, &account, addition).await
}

/// The intent that asks for the rotation is its write-ahead intent too, so it gives the name.
async fn rotate_when_due<S: Root>(
    call: &mut Call<'_, S>,
    due: PendingIntent<Due>,
) -> Result<(), Error> {
    let name = format!("vault-{}-{}", call.mount.accessor, due.since.seconds());
    let may_start = RootRotation::may_start(call, &due)?;
    let account = match rotatable(call) {
        Err(Error::BadRequest(_) | Error::Failed(_)) if !may_start => return Ok(()),
        account => account?,
    };
    let addition = Addition { client_id: account.client_id.clone(), name, is_second_look: false };
    if may_start {
        return add(call, &account, addition).await;
    }
    // An earlier attempt may have added the password.
    queue(call, ADD, &Addition { is_second_look: true, ..addition }, Duration::ZERO)
}

async fn add<S: Root>(
    call: &mut Call<'_, S>,
    account: &Account,
    addition: Addition,
) -> Result<(), Error> {
    let graph = account.graph();
    let failed = |error| failure("failed to add new password", &error);
    let application = graph.application_of(&account.client_id).await.map_err(failed)?;
    let application = application.ok_or_else(|| Error::Failed("no application found".into()))?;
    let earlier = unused(&application, &addition.name, account.secret());
    remove_all(&graph, &application.id, &earlier).await.map_err(failed)?;
    let ttl = if account.password_ttl == 0 { TTL_DEFAULT } else { account.password_ttl };
    let expires = Timestamp::from_seconds(call.now.seconds().saturating_add(ttl));
    let added = graph.add_password(Owner::Application(&application.id), &addition.name, expires);
    let added = added.await.map_err(failed)?;
    let (key_id, secret, replaces) = (added.key_id, added.secret_text, account.fingerprint());
    let activation = Activation { addition, key_id, secret, expires, replaces };
    queue(call, ACTIVATE, &activation, REPLICATION_TIME)
}

/// Removes a password that will never be used.
async fn roll_back<S: Root>(
    call: &mut Call<'_, S>,
    pending: PendingIntent<Addition>,
) -> Result<(), Error> {
    let addition = &pending.intent;
    let outcome = match S::account(call) {
        Ok(Some(account)) => match remove_unused(&account, addition).await {
            Ok(0) if !addition.is_second_look => {
                let again = Addition { is_second_look: true, ..addition.clone() };
                queue(call, ADD, &again, REPLICATION_TIME)
            }
            Ok(_) => Ok(()),
            Err(error) => Err(failure("failed to remove an unused password", &error)),
        },
        Ok(None) => Err(no_configuration()),
        Err(error) => Err(error),
    };
    // Nobody knows this password, and the next rotation removes it. So a refusal is not retried.
    if let Err(Error::BadRequest(error) | Error::Failed(error)) = &outcome {
        tracing::warn!(error, name = addition.name, "an unused password may remain in Azure");
        return Ok(());
    }
    unless_hopeless(call, &pending, outcome)
}

async fn activate<S: Root>(
    call: &mut Call<'_, S>,
    pending: PendingIntent<Activation>,
) -> Result<(), Error> {
    let activation = &pending.intent;
    // A mount that has moved to another namespace took the old password with it.
    let is_mounted = call.is_mounted()?;
    let Some(account) = account_with(call, &activation.replaces)?.filter(|_| is_mounted) else {
        return queue(call, ADD, &activation.addition, Duration::ZERO);
    };
    let application = match account.read_application_with(activation).await {
        Ok(application) => application,
        Err(error) if !error.is_temporary() && call.now.since(pending.since) > REFUSED_MAX => {
            tracing::warn!(%error, "the new root password does not work, so the old one is kept");
            return queue(call, ADD, &activation.addition, Duration::ZERO);
        }
        Err(error) => return Err(failure("failed to sign in with the new password", &error)),
    };
    S::store_password(call, activation.secret.to_secret(), activation.expires)?;
    let key_ids = application.password_credentials.into_iter().map(|password| password.key_id);
    let retirement = Retirement {
        object_id: application.id,
        key_ids: key_ids.filter(|key_id| *key_id != activation.key_id).collect(),
        replaced_by: fingerprint(&account.client_id, activation.secret.expose()),
    };
    queue(call, RETIRE, &retirement, Duration::ZERO)
}

async fn retire<S: Root>(
    call: &mut Call<'_, S>,
    pending: PendingIntent<Retirement>,
) -> Result<(), Error> {
    let Retirement { object_id, key_ids, replaced_by } = &pending.intent;
    let Some(account) = account_with(call, replaced_by)? else {
        tracing::warn!("the configuration has changed, so the old root passwords are kept");
        return Ok(());
    };
    let outcome = remove_all(&account.graph(), object_id, key_ids).await;
    let outcome = outcome.map_err(|error| failure("failed to remove an old password", &error));
    unless_hopeless(call, &pending, outcome)
}

impl Account {
    fn graph(&self) -> Graph {
        Graph::new(&self.credential, Deadline::start())
    }

    fn secret(&self) -> &str {
        self.secret.as_ref().map_or("", |secret| secret.expose())
    }

    fn fingerprint(&self) -> String {
        fingerprint(&self.client_id, self.secret())
    }

    /// Signs in with the new password, and returns the application if it lists that password.
    async fn read_application_with(&self, new: &Activation) -> Result<Object, ProviderError> {
        let settings = Settings {
            tenant_id: Some(self.tenant_id.clone()),
            client_id: Some(self.client_id.clone()),
            client_secret: Some(new.secret.to_secret()),
            ..Settings::default()
        };
        let (cloud, exchange) = (self.credential.cloud().clone(), self.exchange.clone());
        let credential = Credential::new(settings, cloud, &Environment::default(), exchange)?;
        let graph = Graph::new(&credential, Deadline::start());
        let has_it = |application: &Object| {
            application.password_credentials.iter().any(|password| password.key_id == new.key_id)
        };
        let application = graph.application_of(&self.client_id).await?.filter(has_it);
        application.ok_or_else(|| {
            ProviderError::Credentials("the application does not list the new password".into())
        })
    }
}

fn rotatable<S: Root>(call: &mut Call<'_, S>) -> Result<Account, Error> {
    let account = S::account(call)?.ok_or_else(no_configuration)?;
    if account.client_id.is_empty() || account.secret().is_empty() {
        let text = "there is no password to rotate: configure client_id and client_secret";
        return Err(Error::bad_request(text));
    }
    Ok(account)
}

/// Returns the account if it still has the password with a fingerprint. A configuration that has
/// become unusable does not.
fn account_with<S: Root>(call: &mut Call<'_, S>, password: &str) -> Result<Option<Account>, Error> {
    match S::account(call) {
        Err(Error::BadRequest(_) | Error::Failed(_)) => Ok(None),
        account => Ok(account?.filter(|account| account.fingerprint() == password)),
    }
}

fn no_configuration() -> Error {
    Error::Failed("config is nil".into())
}

/// Returns how many passwords it has removed.
async fn remove_unused(account: &Account, addition: &Addition) -> Result<usize, ProviderError> {
    let graph = account.graph();
    let Some(application) = graph.application_of(&addition.client_id).await? else { return Ok(0) };
    let key_ids = unused(&application, &addition.name, account.secret());
    remove_all(&graph, &application.id, &key_ids).await.map(|()| key_ids.len())
}

/// Returns the key IDs of the passwords with a name, except for any that may be the configured one.
/// A scheduled rotation is named by its time, which can come again if the clock is set back.
fn unused(application: &Object, name: &str, configured: &str) -> Vec<String> {
    let mut key_ids = application.passwords_named(name);
    key_ids.retain(|key_id| !application.hints_at(key_id, configured));
    key_ids
}

/// Graph refuses concurrent changes to one application, so the passwords are removed in turn.
async fn remove_all(graph: &Graph, owner: &str, key_ids: &[String]) -> Result<(), ProviderError> {
    for key_id in key_ids {
        graph.remove_password(owner, key_id).await?;
    }
    Ok(())
}

fn queue<S>(
    call: &mut Call<'_, S>,
    act: &str,
    intent: &impl Serialize,
    after: Duration,
) -> Result<(), Error> {
    let stored = StoredIntent::queued(act, intent, call.now.plus(after))?;
    call.queue_intent(&call.rng.uuid(), &stored)
}

fn fingerprint(client_id: &str, secret: &str) -> String {
    let text = Secret::new([&client_id.to_ascii_lowercase(), "\n", secret].concat());
    BASE64_STANDARD.encode(digest(&SHA256, text.expose().as_bytes()))
}

const ADD: &str = "add_root_password";

const ACTIVATE: &str = "activate_root_password";

const RETIRE: &str = "retire_root_passwords";

/// How long a new password gets to reach all of Entra ID's replicas. Vault waits as long.
const REPLICATION_TIME: Duration = Duration::from_secs(60);

/// A new password that is refused for this long is given up.
const REFUSED_MAX: Duration = Duration::from_secs(15 * 60);

#[cfg(test)]
mod tests;
