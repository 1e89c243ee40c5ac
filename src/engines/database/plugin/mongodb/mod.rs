//! The MongoDB plugin. A user belongs to its authentication database. Each command is atomic, runs
//! on the primary, and waits for a majority of the replicas unless the connection sets another
//! write concern.

mod session;
mod url;
mod write_concern;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bson::{Bson, Document, doc};
use schemars::JsonSchema as _;
use serde::Deserialize;
use strongroom_base::log::BoxFuture;

use self::session::{Refusal, Session};
use self::url::Target;
use self::write_concern::Own;
use super::pool::{Pool, PooledConnection};
use super::stream::connect;
use super::{Database, Details, Failure, FailureKind, Kind, Login, NewUser, OldUser, Removed};
use crate::database::statements::redact;
use strongroom_sdk::password::Password;

pub(super) const KIND: Kind = Kind {
    name: "mongodb-database-plugin",
    usual_template: r#"{{ printf "v-%s-%s-%s-%s" (.DisplayName | truncate 15) (.RoleName | truncate 15) (random 20) (unix_time) | replace "." "-" | truncate 100 }}"#,
    open: |details| Ok(Arc::new(Mongodb::new(details)?)),
    masked_url: url::without_password,
    own: Own::json_schema,
    unused: &["password_authentication"],
};

struct Mongodb {
    details: Details,
    target: Target,
    write_concern: Document,
    pool: Pool<Session>,
}

/// What statements of roles are, in JSON.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Statement {
    /// Where the user is; none: `admin`.
    db: String,
    roles: Vec<Role>,
}

#[derive(Deserialize)]
struct Role {
    role: String,
    /// None: the user's.
    #[serde(default)]
    db: String,
}

impl Mongodb {
    /// # Errors
    /// With a text for the operator.
    fn new(details: &Details) -> Result<Self, String> {
        let target = url::parse(details)?;
        let write_concern = write_concern::of(details, &target.write_concern)?;
        Ok(Self { details: details.clone(), target, write_concern, pool: Pool::new(details) })
    }

    /// The primary: the others refuse what changes users.
    async fn reach(&self) -> io::Result<Session> {
        let mut hosts = self.target.hosts.clone();
        let mut failure = io::Error::other("none of the hosts is the primary");
        let mut next = 0;
        while let Some((host, port)) = hosts.get(next).cloned() {
            next += 1;
            let connecting = connect(&host, port, self.target.encryption.as_ref());
            let asked = async {
                let mut session = Session::new(connecting.await?, self.target.is_direct);
                let hello = session.hello().await?;
                Ok::<_, io::Error>((session, hello))
            };
            let asked = tokio::time::timeout(self.target.host_max, asked).await;
            let (session, hello) = match asked.unwrap_or_else(|_| Err(io::Error::other(SILENT))) {
                Ok(reached) => reached,
                Err(error) => {
                    failure = error;
                    continue;
                }
            };
            let set = self.target.replica_set.as_deref();
            if set.is_some() && set != hello.get_str("setName").ok() {
                failure = io::Error::other("the host is not a member of the URL's replicaSet");
                continue;
            }
            if session.changes_users(&hello) {
                return Ok(session);
            }
            // It knows better than the configuration.
            let primary = hello.get_str("primary").ok().and_then(url::told_host);
            if let Some(primary) = primary.filter(|primary| !hosts.contains(primary))
                && hosts.len() < HOSTS_MAX
            {
                hosts.push(primary);
            }
        }
        Err(failure)
    }

    async fn log_in(
        &self,
        source: &str,
        username: &str,
        password: &str,
    ) -> Result<Result<Session, Refusal>, Failure> {
        let connecting = async {
            let mut session = self.reach().await?;
            let outcome = session.log_in(source, username, password).await?;
            Ok::<_, io::Error>(outcome.map(|()| session))
        };
        let outcome = tokio::time::timeout(CONNECT_MAX, connecting).await;
        let outcome = outcome.unwrap_or_else(|_| Err(io::Error::other(SILENT)));
        outcome.map_err(|error| {
            let text = redact(&format!("failed to connect: {error}"), &[password]);
            Failure::new(FailureKind::Unreachable, text)
        })
    }

    /// As the administrator.
    async fn log_in_by(&self, password: &Password) -> Result<Result<Session, Refusal>, Failure> {
        let username = self.target.username(&self.details);
        let password = self.target.password(password.expose());
        self.log_in(&self.target.source, &username, &password).await
    }

    async fn connect(&self) -> Result<Session, Failure> {
        let mut outcome = self.log_in_by(&self.details.password).await?;
        let next = &self.details.password_next;
        if outcome.is_err() && !next.is_empty() {
            outcome = self.log_in_by(next).await?;
        }
        outcome.map_err(|Refusal { text, code, .. }| {
            let is_refused = code == AUTHENTICATION_FAILED;
            let kind = if is_refused { FailureKind::Credentials } else { FailureKind::Unreachable };
            Failure::new(kind, format!("failed to connect: {text}"))
        })
    }

    /// `None` where there is no such user.
    async fn run(
        &self,
        database: &str,
        command: Document,
        secrets: &[&str],
    ) -> Result<Option<Document>, Failure> {
        let mut lent = self.pool.lend(self.connect()).await?;
        let outcome = lent.connection.run(database, command).await;
        let outcome = outcome.map_err(|error| {
            Failure::new(FailureKind::Unknown, format!("MongoDB request failed: {error}"))
        })?;
        lent.give_back();
        match outcome {
            Ok(answer) => Ok(Some(answer)),
            Err(refusal) if refusal.code == USER_NOT_FOUND => Ok(None),
            Err(Refusal { code, text, is_done }) => {
                let kind = if is_done || OF_AN_END.contains(&code) {
                    FailureKind::Unknown
                } else if OF_NO_PRIMARY.contains(&code) {
                    FailureKind::Unreachable
                } else {
                    FailureKind::Refused
                };
                let text = redact(&text, secrets);
                Err(Failure::new(kind, format!("MongoDB returned an error: {text} (code {code})")))
            }
        }
    }

    async fn create(&self, user: &NewUser<'_>) -> Result<(), Failure> {
        let statement = of_creation(user.statements).map_err(refused)?;
        let roles = statement.roles.iter().map(|Role { role, db }| match db.as_str() {
            "" => Bson::from(role.as_str()),
            db => Bson::from(doc! { "role": role, "db": db }),
        });
        let command = doc! {
            "createUser": user.username,
            "pwd": user.password.expose(),
            "roles": roles.collect::<Vec<_>>(),
            "writeConcern": self.write_concern.clone(),
        };
        let created = self.run(&statement.db, command, &[user.password.expose()]).await;
        created.map(drop)
    }

    async fn set_password(&self, username: &str, password: &Password) -> Result<(), Failure> {
        let is_own = username == self.target.username(&self.details);
        let database = if is_own { &self.target.source } else { &self.target.database };
        let command = doc! {
            "updateUser": username,
            "pwd": password.expose(),
            "writeConcern": self.write_concern.clone(),
        };
        match self.run(database, command, &[password.expose()]).await? {
            Some(_) => Ok(()),
            None => {
                Err(refused(format!("user {username:?} does not exist in database {database:?}")))
            }
        }
    }

    async fn remove(&self, user: &OldUser<'_>) -> Result<Removed, Failure> {
        let written = user.revocation.iter().find(|text| !text.trim().is_empty());
        // `dropUser` in the wrong database only says that there is no such user, so every database
        // that may have the user is included.
        let mut databases = user.locations.to_vec();
        match written {
            Some(text) => databases.push(statement(text).map_err(refused)?.db),
            None if databases.is_empty() => databases.push("admin".to_owned()),
            None => {}
        }
        databases.extend(self.databases_of(user.username).await);
        databases.sort();
        databases.dedup();
        let mut removed = Removed::Before;
        for database in databases {
            let command =
                doc! { "dropUser": user.username, "writeConcern": self.write_concern.clone() };
            if self.run(&database, command, &[]).await?.is_some() {
                removed = Removed::Now;
            }
        }
        Ok(removed)
    }

    async fn databases_of(&self, username: &str) -> Vec<String> {
        let command = doc! { "usersInfo": { "forAllDBs": true }, "filter": { "user": username } };
        let answer = self.run("admin", command, &[]).await.ok().flatten().unwrap_or_default();
        let users = answer.get_array("users").map(Vec::as_slice).unwrap_or_default();
        let databases = users.iter().filter_map(Bson::as_document);
        databases.filter_map(|user| user.get_str("db").ok().map(str::to_owned)).collect()
    }

    async fn login(&self, username: &str, password: &Password) -> Result<Login, Failure> {
        let is_own = username == self.target.username(&self.details);
        let source = if is_own { &self.target.source } else { &self.target.database };
        match self.log_in(source, username, password.expose()).await? {
            Ok(_) => Ok(Login::Taken),
            Err(refusal) if refusal.code == AUTHENTICATION_FAILED => Ok(Login::Refused),
            Err(Refusal { text, .. }) => {
                let text = redact(&format!("failed to connect: {text}"), &[password.expose()]);
                Err(Failure::new(FailureKind::Unreachable, text))
            }
        }
    }
}

impl Database for Mongodb {
    fn verify(&self) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(async { self.pool.lend(self.connect()).await.map(PooledConnection::give_back) })
    }

    fn create<'a>(&'a self, user: &'a NewUser<'a>) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(self.create(user))
    }

    /// MongoDB knows no end of a password.
    fn renew<'a>(
        &'a self,
        _: &'a str,
        _: &'a str,
        _: &'a [String],
    ) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(async { Ok(()) })
    }

    fn set_password<'a>(
        &'a self,
        username: &'a str,
        password: &'a Password,
        _: &'a [String],
    ) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(self.set_password(username, password))
    }

    fn remove<'a>(&'a self, user: &'a OldUser<'a>) -> BoxFuture<'a, Result<Removed, Failure>> {
        Box::pin(self.remove(user))
    }

    fn login<'a>(
        &'a self,
        username: &'a str,
        password: &'a Password,
    ) -> BoxFuture<'a, Result<Login, Failure>> {
        Box::pin(self.login(username, password))
    }

    fn locations(&self, creation: &[String]) -> Vec<String> {
        of_creation(creation).map(|statement| vec![statement.db]).unwrap_or_default()
    }

    fn names_socket(&self) -> bool {
        self.target.hosts.iter().any(|(host, _)| host.starts_with('/'))
    }

    fn username_bytes_max(&self) -> usize {
        256
    }

    fn check_creation(&self, statements: &[String]) -> Result<(), String> {
        of_creation(statements).map(drop)
    }

    fn check_next(&self, _: &Password) -> Result<(), String> {
        if self.target.has_place_for_password() {
            return Ok(());
        }
        Err("connection_url has no {{password}} placeholder for the new password".into())
    }
}

fn of_creation(statements: &[String]) -> Result<Statement, String> {
    let mut written = statements.iter().filter(|text| !text.trim().is_empty());
    let text = written.next().ok_or("empty creation statements")?;
    if written.next().is_some() {
        return Err("creation_statements for MongoDB must be a single JSON document".into());
    }
    let statement = statement(text)?;
    if statement.roles.is_empty() {
        return Err("roles array is required in creation statement".into());
    }
    Ok(statement)
}

fn statement(text: &str) -> Result<Statement, String> {
    let mut statement: Statement = serde_json::from_str(text).map_err(|_| {
        "a MongoDB statement must be a JSON document, such as {\"db\": \"admin\", \"roles\": \
         [{\"role\": \"read\", \"db\": \"app\"}]}"
    })?;
    if statement.db.is_empty() {
        "admin".clone_into(&mut statement.db);
    }
    Ok(statement)
}

fn refused(text: String) -> Failure {
    Failure::new(FailureKind::Refused, text)
}

const SILENT: &str = "timed out waiting for MongoDB";

/// All hosts, and the password.
const CONNECT_MAX: Duration = Duration::from_secs(15);

/// With those that others name.
const HOSTS_MAX: usize = 50;

const USER_NOT_FOUND: i32 = 11;

const AUTHENTICATION_FAILED: i32 = 18;

/// It is no primary any more, or not yet.
const OF_NO_PRIMARY: &[i32] = &[10107, 13435, 13436];

/// It stepped down or is shutting down: what was asked of it may be done.
const OF_AN_END: &[i32] = &[91, 189, 11600, 11602];
