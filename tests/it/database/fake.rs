use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use strongroom_base::log::BoxFuture;
use strongroom_engines::database::plugin::{
    Database, Details, Failure, FailureKind, Login, NewUser, OldUser, Plugins, Removed,
};
use strongroom_sdk::password::Password;

/// A database outside of the server: users, with their passwords.
#[derive(Default)]
pub(crate) struct Fake {
    inner: Mutex<Inner>,
}

#[derive(Default)]
struct Inner {
    users: BTreeMap<String, String>,
    acts: Vec<String>,
    mode: Mode,
    /// Administrators' passwords that connections were opened with.
    opened: Vec<String>,
    /// What comes into force by [`Fake::arrive`]: a user and a password.
    under_way: Option<(String, String)>,
}

#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) enum Mode {
    #[default]
    Works,
    /// It cannot be reached.
    Down,
    /// It says no, and nothing is done.
    Refuses,
    /// It is done, and nobody hears of it.
    Loses,
    /// It is done later, when nobody waits any more.
    Late,
    /// It is done once the mode is another.
    Slow,
}

impl Fake {
    pub(crate) fn set(&self, mode: Mode) {
        let mut inner = self.inner.lock();
        inner.mode = mode;
    }

    pub(crate) fn add(&self, user: &str, password: &str) {
        self.inner.lock().users.insert(user.into(), password.into());
    }

    pub(crate) fn users(&self) -> Vec<String> {
        self.inner.lock().users.keys().cloned().collect()
    }

    pub(crate) fn password(&self, user: &str) -> String {
        self.inner.lock().users.get(user).cloned().unwrap_or_default()
    }

    /// What was done later is done now.
    pub(crate) fn arrive(&self) {
        let mut inner = self.inner.lock();
        let (user, password) = inner.under_way.take().unwrap();
        inner.users.insert(user, password);
    }

    /// What was asked of it since this was asked last.
    pub(crate) fn acts(&self) -> Vec<String> {
        std::mem::take(&mut self.inner.lock().acts)
    }

    pub(crate) fn opened(&self) -> Vec<String> {
        self.inner.lock().opened.clone()
    }

    async fn act(
        &self,
        what: &str,
        change: impl FnOnce(&mut BTreeMap<String, String>) + Send,
    ) -> Result<(), Failure> {
        let mode = {
            let mut inner = self.inner.lock();
            inner.acts.push(what.to_owned());
            inner.mode
        };
        match mode {
            Mode::Down => {
                return Err(Failure::new(FailureKind::Unreachable, "the database is down"));
            }
            Mode::Refuses => return Err(Failure::new(FailureKind::Refused, "syntax error")),
            Mode::Late => {
                return Err(Failure::new(FailureKind::Unknown, "the connection was lost"));
            }
            Mode::Slow => {
                while self.inner.lock().mode == Mode::Slow {
                    tokio::task::yield_now().await;
                }
            }
            Mode::Works | Mode::Loses => {}
        }
        change(&mut self.inner.lock().users);
        if mode == Mode::Loses {
            return Err(Failure::new(FailureKind::Unknown, "the connection was lost"));
        }
        Ok(())
    }
}

/// One that was opened.
struct Open {
    fake: Arc<Fake>,
    url: String,
}

pub(crate) struct Fakes(pub(crate) Arc<Fake>);

impl Plugins for Fakes {
    fn open(&self, plugin: &str, details: &Details) -> Result<Arc<dyn Database>, String> {
        if plugin != "fake" {
            return Err(format!("plugin not found in the catalog: {plugin}"));
        }
        if details.connection_url.is_empty() {
            return Err("connection_url cannot be empty".into());
        }
        self.0.inner.lock().opened.push(details.password.expose().to_owned());
        Ok(Arc::new(Open { fake: self.0.clone(), url: details.connection_url.clone() }))
    }

    fn usual_template(&self, _: &str) -> Option<&'static str> {
        Some("v-{{.DisplayName}}-{{.RoleName}}-{{random 8}}")
    }
}

impl Database for Open {
    fn verify(&self) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(self.fake.act("verify", |_| {}))
    }

    fn create<'a>(&'a self, user: &'a NewUser<'a>) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(self.fake.act("create", move |users| {
            users.insert(user.username.to_owned(), user.password.expose().to_owned());
        }))
    }

    fn renew<'a>(
        &'a self,
        _: &'a str,
        expiration: &'a str,
        _: &'a [String],
    ) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move { self.fake.act(&format!("renew until {expiration}"), |_| {}).await })
    }

    fn set_password<'a>(
        &'a self,
        username: &'a str,
        password: &'a Password,
        _: &'a [String],
    ) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            if username != "root" && !self.fake.users().contains(&username.to_owned()) {
                self.fake.act("refuse", |_| {}).await?;
                return Err(Failure::new(FailureKind::Refused, "there is no such user"));
            }
            let under_way = (username.to_owned(), password.expose().to_owned());
            self.fake.inner.lock().under_way = Some(under_way);
            let change = |users: &mut BTreeMap<String, String>| {
                users.insert(username.to_owned(), password.expose().to_owned());
            };
            self.fake.act(&format!("set {username}"), change).await
        })
    }

    fn remove<'a>(&'a self, user: &'a OldUser<'a>) -> BoxFuture<'a, Result<Removed, Failure>> {
        Box::pin(async move {
            let was_there = self.fake.users().contains(&user.username.to_owned());
            let what = format!("remove {}", user.revocation.concat());
            self.fake.act(what.trim_end(), |users| drop(users.remove(user.username))).await?;
            Ok(if was_there { Removed::Now } else { Removed::Before })
        })
    }

    fn login<'a>(
        &'a self,
        username: &'a str,
        password: &'a Password,
    ) -> BoxFuture<'a, Result<Login, Failure>> {
        Box::pin(async move {
            self.fake.act(&format!("login {username}"), |_| {}).await?;
            let is_right = self.fake.password(username) == password.expose();
            Ok(if is_right { Login::Taken } else { Login::Refused })
        })
    }

    fn check_next(&self, password: &Password) -> Result<(), String> {
        if self.url.contains("://") || password.expose().bytes().all(|byte| byte.is_ascii_digit()) {
            return Ok(());
        }
        Err("connection_url cannot hold it".into())
    }

    fn username_bytes_max(&self) -> usize {
        63
    }
}
