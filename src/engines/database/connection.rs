//! The stored configuration of a connection, and the database handle that it opens.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use strongroom_base::clock::Timestamp;
use strongroom_base::record::Revision;
use strongroom_sdk::framework::Call;
use strongroom_sdk::keyed_lock::KeyedLock;
use strongroom_sdk::name_template::{Template, TemplateContext};
use strongroom_sdk::password::Password;
use strongroom_sdk::request::Error;
use tokio::sync::OwnedMutexGuard;

use super::TEMPLATE_FIELDS;
use super::creds::MAY_BE_UNDER_WAY;
use super::names;
use super::plugin::{Builtin, Database, Details, Plugins};

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub(super) struct Connection {
    pub(super) plugin_name: String,
    pub(super) plugin_version: String,
    /// Names of roles, with `*` for any characters.
    pub(super) allowed_roles: Vec<String>,
    pub(super) root_rotation_statements: Vec<String>,
    pub(super) password_policy: String,
    pub(super) skip_static_role_import_rotation: bool,
    /// Only shown: the administrator's password is never rotated on a schedule.
    pub(super) disable_automated_rotation: bool,
    /// Writes do not test the connection: `verify_connection=false`.
    pub(super) is_unverified: bool,
    pub(super) details: Details,
    /// The administrator's next password: which of the two is in force is not known, until the
    /// rotation that was begun has been finished.
    pub(super) pending: Option<Password>,
    /// When the last rotation was begun: `pending` is that one's to settle.
    pub(super) pending_since: Timestamp,
    /// Address or administrator have changed since: that `pending` is refused here says nothing of
    /// where it was sent.
    pub(super) pending_is_of_elsewhere: bool,
}

/// What a mount keeps in memory: its databases, each with its connections.
pub struct State {
    plugins: Arc<dyn Plugins>,
    open: Mutex<BTreeMap<String, Opened>>,
    /// Of the static roles that somebody is at.
    turns: KeyedLock,
    /// New users of whom it is known that nothing came: there is nothing to look for.
    pub(super) undone: Mutex<std::collections::BTreeSet<String>>,
}

struct Opened {
    /// Of the record that it was opened by.
    revision: Revision,
    database: Arc<dyn Database>,
}

impl Default for State {
    fn default() -> Self {
        Self::with(Arc::new(Builtin))
    }
}

impl State {
    /// With plugins of a test's own.
    pub fn with(plugins: Arc<dyn Plugins>) -> Self {
        Self {
            plugins,
            open: Mutex::default(),
            turns: KeyedLock::default(),
            undone: Mutex::default(),
        }
    }

    pub(super) fn plugins(&self) -> &dyn Plugins {
        self.plugins.as_ref()
    }

    /// Held from before a static role is read until the database has answered. Several acts may
    /// go on with one password, and a slow one must not send it after the next.
    pub(super) async fn take_turn(&self, role: &str) -> OwnedMutexGuard<()> {
        self.turns.lock(role).await
    }

    /// Its connections go once nobody uses them any more.
    pub(super) fn close(&self, name: &str) {
        drop(self.lock().remove(name));
    }

    fn lock(&self) -> parking_lot::MutexGuard<'_, BTreeMap<String, Opened>> {
        self.open.lock()
    }
}

impl Connection {
    /// # Errors
    /// [`Error::BadRequest`] where there is none; Vault says 500.
    pub(super) fn get(call: &mut Call<'_, State>, name: &str) -> Result<Arc<Self>, Error> {
        Self::find(call, name)?.ok_or_else(|| {
            Error::BadRequest(format!("failed to find entry for connection with name: {name:?}"))
        })
    }

    pub(super) fn find(call: &mut Call<'_, State>, name: &str) -> Result<Option<Arc<Self>>, Error> {
        if names::check(name).is_err() {
            return Ok(None);
        }
        call.storage.get_shared(&key(name))
    }

    /// Whether there has been none for so long that nobody waits for it any more: a mount must
    /// not stay for ever because of what was begun with a connection that was deleted.
    ///
    /// # Errors
    /// Where the store cannot be read.
    pub(super) fn is_lost(
        call: &mut Call<'_, State>,
        name: &str,
        since: Timestamp,
    ) -> Result<bool, Error> {
        Ok(call.now.since(since) > LOST_AFTER && Self::find(call, name)?.is_none())
    }

    /// The connection with its database, opened where it is not yet.
    ///
    /// # Errors
    /// Where there is none, or it cannot be opened.
    pub(super) fn open(
        call: &mut Call<'_, State>,
        name: &str,
    ) -> Result<(Arc<Self>, Arc<dyn Database>), Error> {
        let (connection, revision) = Self::with_revision(call, name)?;
        if let Some(opened) =
            call.state.lock().get(name).filter(|opened| opened.revision == revision)
        {
            return Ok((connection, opened.database.clone()));
        }
        let database = connection.database(call.state).map_err(Error::Failed)?;
        let opened = Opened { revision, database: database.clone() };
        drop(call.state.lock().insert(name.to_owned(), opened));
        Ok((connection, database))
    }

    /// Read between two looks at its revision: under that of a later write, an old password would be kept open for good.
    fn with_revision(
        call: &mut Call<'_, State>,
        name: &str,
    ) -> Result<(Arc<Self>, Revision), Error> {
        let mut before = None;
        loop {
            let connection = Self::get(call, name)?;
            let revision = call.storage.peek_revision(&key(name))?;
            if before.replace(revision) == Some(revision) {
                return Ok((connection, revision));
            }
        }
    }

    /// # Errors
    /// With a text for the operator.
    pub(super) fn database(&self, state: &State) -> Result<Arc<dyn Database>, String> {
        let password_next = self.pending.clone().unwrap_or_default();
        let details = Details { password_next, ..self.details.clone() };
        state.plugins().open(&self.plugin_name, &details)
    }

    /// Whether the next password may still be on its way to the database.
    pub(super) fn is_rotating(&self, now: Timestamp) -> bool {
        self.pending.is_some() && now.distance(self.pending_since) < MAY_BE_UNDER_WAY
    }

    /// As if the next password were in force already.
    pub(super) fn promoted(&self) -> Option<Self> {
        let password = self.pending.clone()?;
        let details = Details { password, ..self.details.clone() };
        Some(Self { details, pending: None, ..self.clone() })
    }

    pub(super) fn save(&self, call: &mut Call<'_, State>, name: &str) -> Result<(), Error> {
        call.storage.put(&key(name), self)
    }

    /// The URL as it may be shown, where it has a password in it.
    pub(super) fn masked_url(&self, state: &State) -> Option<String> {
        state.plugins().masked_url(&self.plugin_name, &self.details.connection_url)
    }

    /// # Errors
    /// As in Vault, 500 where it is not.
    pub(super) fn check_allowed(&self, role: &str) -> Result<(), Error> {
        if self.allowed_roles.iter().any(|pattern| names::matches(pattern, role)) {
            return Ok(());
        }
        Err(Error::Failed(format!("{role:?} is not an allowed role")))
    }

    /// # Errors
    /// With a text for the operator.
    pub(super) fn template(&self, state: &State) -> Result<Template, String> {
        let own = &self.details.username_template;
        let usual = state.plugins().usual_template(&self.plugin_name).unwrap_or_default();
        Template::parse(if own.is_empty() { usual } else { own }, TEMPLATE_FIELDS)
            .map_err(|error| format!("unable to parse template: {error}"))
    }

    /// A name for a new user.
    ///
    /// # Errors
    /// Where the template makes none that the database takes.
    pub(super) fn username(
        &self,
        call: &Call<'_, State>,
        role: &str,
        bytes_max: usize,
        own_template: Option<&str>,
    ) -> Result<String, Error> {
        let display_name = call.caller.map_or("", |caller| caller.display_name.as_str());
        let fields = &[("DisplayName", display_name), ("RoleName", role)];
        let about = TemplateContext { fields, now: call.now, rng: call.rng };
        let made = match own_template {
            Some(text) => {
                Template::parse(text, TEMPLATE_FIELDS).and_then(|template| template.render(about))
            }
            None => self.template(call.state).and_then(|template| template.render(about)),
        };
        let name = made.map_err(|error| {
            Error::Failed(format!("failed to generate username: {error}: see username_template"))
        })?;
        if name.is_empty() || name.len() > bytes_max {
            return Err(Error::Failed(format!(
                "failed to generate username: the database allows 1 to {bytes_max} bytes, but \
                 username_template produced {}: end it with `| truncate {bytes_max}`",
                name.len()
            )));
        }
        Ok(name)
    }
}

pub(super) fn key(name: &str) -> String {
    format!("{DIRECTORY}/{name}")
}

pub(super) const DIRECTORY: &str = "config";

pub(super) const LOST_AFTER: std::time::Duration = std::time::Duration::from_secs(86_400);
