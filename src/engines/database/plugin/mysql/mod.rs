//! The plugin for MySQL and MariaDB, built on `mysql_async`.
//!
//! Account statements commit individually and cannot be rolled back. A failure after the first
//! statement therefore counts as partly applied, and reconciliation checks whether the user exists.
//! Lock timeouts are shorter than the delay before that check, so no statement is still running by
//! then.

mod accounts;
mod dsn;
mod session;
mod tunnel;

use std::sync::Arc;

use mysql_async::{DriverError, Error, ServerError};
use schemars::JsonSchema as _;
use strongroom_base::log::BoxFuture;
use strongroom_sdk::framework::NoParams;

use self::dsn::{Encryption, Target};
use self::session::Session;
use super::pool::{Pool, PooledConnection};
use super::removal::{Ran, remove};
use super::{Database, Details, Failure, FailureKind, Kind, Login, NewUser, OldUser, Removed};
use crate::database::statements::{Dialect, Substitution, expand, fill, redact, split};
use strongroom_sdk::password::Password;

pub(super) const MYSQL: Kind = kind("mysql-database-plugin", USUAL_TEMPLATE);
pub(super) const AURORA: Kind = kind("mysql-aurora-database-plugin", SHORT_TEMPLATE);
pub(super) const LEGACY: Kind = kind("mysql-legacy-database-plugin", SHORT_TEMPLATE);
pub(super) const RDS: Kind = kind("mysql-rds-database-plugin", SHORT_TEMPLATE);

const fn kind(name: &'static str, usual_template: &'static str) -> Kind {
    Kind {
        name,
        usual_template,
        open: |details| Ok(Arc::new(Mysql::new(details)?)),
        masked_url: dsn::without_password,
        own: NoParams::json_schema,
        unused: &["password_authentication"],
    }
}

struct Mysql {
    details: Details,
    target: Target,
    pool: Pool<Session>,
    setup: String,
}

/// What a statement may say that there is nobody, or nothing, to take away.
#[derive(Clone, Copy, Eq, PartialEq)]
enum Absent {
    Fails,
    IsFine,
}

impl Mysql {
    /// # Errors
    /// With a text for the operator.
    fn new(details: &Details) -> Result<Self, String> {
        let target = dsn::parse(details)?;
        // Two statements, because `SET` computes all its values before it assigns any.
        let setup = match target.variables.as_slice() {
            [] => format!("SET {VARIABLES}"),
            variables => format!("SET {}; SET {VARIABLES}", variables.join(", ")),
        };
        Ok(Self { details: details.clone(), setup, target, pool: Pool::new(details) })
    }

    async fn connect(&self) -> Result<Session, Failure> {
        let mut connected = self.connect_by(self.details.password.expose()).await;
        let next = self.details.password_next.expose();
        if connected.as_ref().is_err_and(|error| code(error) == Some(ACCESS_DENIED))
            && !next.is_empty()
        {
            connected = self.connect_by(next).await;
        }
        connected.map_err(|error| {
            let is_refused = code(&error).is_some_and(|code| OF_CREDENTIALS.contains(&code));
            let kind = if is_refused { FailureKind::Credentials } else { FailureKind::Unreachable };
            Failure::new(kind, format!("failed to connect: {}", self.text(&error, &[])))
        })
    }

    async fn connect_by(&self, password: &str) -> Result<Session, Error> {
        self.open(self.target.own(&self.details, password)).await
    }

    async fn open(&self, options: mysql_async::OptsBuilder) -> Result<Session, Error> {
        let connecting = async {
            let tls = self.target.tunnel.as_ref();
            let connected = Session::open(options.clone(), tls, &self.setup).await;
            match connected {
                Err(Error::Driver(DriverError::NoClientSslFlagFromServer))
                    if self.target.tls == Encryption::Preferred =>
                {
                    Session::open(options, None, &self.setup).await
                }
                other => other,
            }
        };
        let connected = tokio::time::timeout(self.target.connect_max, connecting).await;
        connected.unwrap_or_else(|_| Err(Error::Other("timed out waiting for the database".into())))
    }

    async fn lend(&self) -> Result<PooledConnection<'_, Session>, Failure> {
        self.pool.lend(self.connect()).await
    }

    /// One after the other, until one fails.
    async fn run_all(
        &self,
        statements: &[String],
        fillers: &[(&str, Substitution<'_>)],
        absent: Absent,
    ) -> Result<Ran, Failure> {
        let mut filled = Vec::new();
        for text in expand(statements) {
            for statement in split(Dialect::Mysql, &text) {
                filled.push(fill(Dialect::Mysql, &statement, fillers)?);
            }
        }
        let mut lent = self.lend().await?;
        let mut ran = Ran::All;
        for (done, statement) in filled.iter().enumerate() {
            let Err(error) = execute(&mut lent.connection, statement).await else {
                continue;
            };
            let code = code(&error);
            let is_fine = |codes: &[u16]| {
                absent == Absent::IsFine && code.is_some_and(|code| codes.contains(&code))
            };
            if is_fine(NO_ACCOUNT) {
                ran = Ran::WithoutAccount;
                continue;
            }
            if code == Some(EMPTY) || is_fine(NO_OBJECT) {
                continue;
            }
            let kind = match code {
                Some(code) if done == 0 && OF_READ_ONLY.contains(&code) => FailureKind::Unreachable,
                Some(code) if done == 0 && !OF_AN_END.contains(&code) => FailureKind::Refused,
                _ => FailureKind::Unknown,
            };
            // The session is not given back: it may be in the middle of something.
            let text = self.text(&error, &secrets(fillers));
            return Err(Failure::new(kind, format!("failed to execute query: {text}")));
        }
        lent.give_back();
        Ok(ran)
    }

    /// The first column of all rows. `None` where the administrator may not ask that.
    async fn column(&self, query: &str, username: &str) -> Result<Option<Vec<String>>, Failure> {
        let query = fill(Dialect::Mysql, query, &[("name", Substitution::Text(username))])?;
        let mut lent = self.lend().await?;
        let outcome = lent.connection.query(query.expose()).await;
        match outcome {
            Ok(rows) => {
                lent.give_back();
                Ok(Some(rows))
            }
            Err(Error::Server(error)) if OF_RIGHTS.contains(&error.code) => {
                lent.give_back();
                Ok(None)
            }
            Err(error) => {
                let is_told = code(&error).is_some();
                let kind = if is_told { FailureKind::Refused } else { FailureKind::Unreachable };
                let text = self.text(&error, &[]);
                Err(Failure::new(kind, format!("failed to execute query: {text}")))
            }
        }
    }

    /// Runs a statement for each account of that name: each is of one host.
    async fn for_accounts(
        &self,
        hosts: &[String],
        statement: &str,
        fillers: &[(&str, Substitution<'_>)],
        absent: Absent,
    ) -> Result<(), Failure> {
        for host in hosts {
            let mut fillers = fillers.to_vec();
            fillers.push(("host", Substitution::Text(host)));
            self.run_all(&[statement.to_owned()], &fillers, absent).await?;
        }
        Ok(())
    }

    async fn set_password(
        &self,
        username: &str,
        password: &Password,
        statements: &[String],
    ) -> Result<(), Failure> {
        let [name, user] = both(username);
        let fillers = [name, user, ("password", Substitution::Text(password.expose()))];
        if !statements.is_empty() {
            return self.run_all(statements, &fillers, Absent::Fails).await.map(drop);
        }
        let mut hosts = self.column(HOSTS, username).await?.unwrap_or_default();
        // As in Vault. Who has only accounts of single hosts means all of these.
        if hosts.is_empty() || hosts.iter().any(|host| host == ANYWHERE) {
            hosts = vec![ANYWHERE.to_owned()];
        }
        self.for_accounts(&hosts, SET_PASSWORD, &fillers, Absent::Fails).await
    }

    async fn login(&self, username: &str, password: &Password) -> Result<Login, Failure> {
        let opened = self.open(self.target.of(username, password.expose())).await;
        let Err(error) = opened else {
            return Ok(Login::Taken);
        };
        match (code(&error), &error) {
            // It says the same of an account that is of another host.
            (Some(ACCESS_DENIED), _) => {
                if username == self.details.username {
                    return Ok(Login::Refused);
                }
                let accounts = self.column(FROM_HERE, username).await?;
                let is_judged = accounts.is_some_and(|accounts| {
                    accounts.is_empty() || accounts.iter().any(|from_here| from_here == "1")
                });
                Ok(if is_judged { Login::Refused } else { Login::Unknown })
            }
            // They come after the password was looked at.
            (Some(code), _) if AFTER_PASSWORD.contains(&code) => Ok(Login::Taken),
            (Some(code), _) if OF_CREDENTIALS.contains(&code) => Ok(Login::Unknown),
            (None, Error::Driver(DriverError::UnknownAuthPlugin { .. })) => Ok(Login::Unknown),
            _ => {
                let text = self.text(&error, &[password.expose()]);
                let text = format!("failed to connect: {text}");
                Err(Failure::new(FailureKind::Unreachable, text))
            }
        }
    }

    /// What the database or the connection says, and nothing that a statement had in it.
    fn text(&self, error: &Error, secrets: &[&str]) -> String {
        let text = match error {
            Error::Server(ServerError { code, message, state }) => {
                format!("Error {code} ({state}): {message}")
            }
            Error::Driver(error) => error.to_string(),
            Error::Io(error) => error.to_string(),
            Error::Other(error) => error.to_string(),
            Error::Url(error) => error.to_string(),
        };
        let own = [self.details.password.expose(), self.details.password_next.expose()];
        let secrets: Vec<&str> = secrets.iter().copied().chain(own).collect();
        redact(&text, &secrets)
    }
}

impl Database for Mysql {
    fn verify(&self) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(async { self.lend().await.map(PooledConnection::give_back) })
    }

    fn create<'a>(&'a self, user: &'a NewUser<'a>) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let [name, username] = both(user.username);
            let password = ("password", Substitution::Text(user.password.expose()));
            let key = ("public_key", Substitution::Text(user.public_key));
            let end = ("expiration", Substitution::Plain(user.expiration));
            let fillers = [name, username, password, key, end];
            self.run_all(user.statements, &fillers, Absent::Fails).await.map(drop)
        })
    }

    fn takes_any_proof(&self) -> bool {
        true
    }

    /// Passwords of MySQL end after days, not at a moment: as in Vault nothing is done where the
    /// operator does not say what.
    fn renew<'a>(
        &'a self,
        username: &'a str,
        expiration: &'a str,
        statements: &'a [String],
    ) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            if statements.is_empty() {
                return Ok(());
            }
            let [name, user] = both(username);
            let fillers = [name, user, ("expiration", Substitution::Plain(expiration))];
            self.run_all(statements, &fillers, Absent::Fails).await.map(drop)
        })
    }

    fn set_password<'a>(
        &'a self,
        username: &'a str,
        password: &'a Password,
        statements: &'a [String],
    ) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(self.set_password(username, password, statements))
    }

    fn remove<'a>(&'a self, user: &'a OldUser<'a>) -> BoxFuture<'a, Result<Removed, Failure>> {
        Box::pin(async move {
            let removed = remove(self, user).await?;
            self.disconnect(user.username).await?;
            Ok(removed)
        })
    }

    fn locations(&self, creation: &[String]) -> Vec<String> {
        accounts::hosts_named(creation)
    }

    fn login<'a>(
        &'a self,
        username: &'a str,
        password: &'a Password,
    ) -> BoxFuture<'a, Result<Login, Failure>> {
        Box::pin(self.login(username, password))
    }

    fn names_socket(&self) -> bool {
        self.target.names_socket()
    }

    /// MariaDB's; MySQL takes 32, and says so.
    fn username_bytes_max(&self) -> usize {
        80
    }

    fn check_next(&self, _: &Password) -> Result<(), String> {
        if self.target.has_place_for_password() {
            return Ok(());
        }
        Err("connection_url has no {{password}} placeholder for the new password".into())
    }
}

/// Once more where another was in the way: the database has undone that one alone.
async fn execute(session: &mut Session, statement: &Password) -> Result<(), Error> {
    let mut outcome = session.execute(statement.expose()).await;
    for _ in 0..CROSSED_MAX {
        if outcome.as_ref().err().and_then(code) != Some(DEADLOCK) {
            break;
        }
        outcome = session.execute(statement.expose()).await;
    }
    outcome
}

fn both(username: &str) -> [(&'static str, Substitution<'_>); 2] {
    [("name", Substitution::Text(username)), ("username", Substitution::Text(username))]
}

fn secrets<'v>(fillers: &[(&str, Substitution<'v>)]) -> Vec<&'v str> {
    let of = fillers.iter().filter(|(name, _)| *name == "password");
    of.map(|(_, filler)| match filler {
        Substitution::Text(text) | Substitution::Plain(text) => *text,
    })
    .collect()
}

/// What the database itself has answered.
fn code(error: &Error) -> Option<u16> {
    match error {
        Error::Server(error) => Some(error.code),
        _ => None,
    }
}

const USUAL_TEMPLATE: &str = r#"{{ printf "v-%s-%s-%s-%s" (.DisplayName | truncate 10) (.RoleName | truncate 10) (random 20) (unix_time) | truncate 32 }}"#;

/// For databases that take 16 letters.
const SHORT_TEMPLATE: &str =
    r#"{{ printf "v-%s-%s" (.RoleName | truncate 4) (random 20) | truncate 16 }}"#;

/// Names are quoted for it, and whoever has hung up waits a minute: no statement is at it then.
const VARIABLES: &str = "SESSION sql_mode = REPLACE(@@SESSION.sql_mode, 'NO_BACKSLASH_ESCAPES', ''), \
     SESSION lock_wait_timeout = CAST(LEAST(@@SESSION.lock_wait_timeout, 20) AS UNSIGNED), \
     SESSION innodb_lock_wait_timeout = \
     CAST(LEAST(@@SESSION.innodb_lock_wait_timeout, 20) AS UNSIGNED) \
     /*M!100101 , SESSION max_statement_time = \
     LEAST(IFNULL(NULLIF(@@SESSION.max_statement_time, 0), 20), 20) */";

const HOSTS: &str = "SELECT Host FROM mysql.user WHERE User = '{{name}}'";

/// Of each account, whether it is one for whoever comes from here: the database knows this server
/// by some name.
const FROM_HERE: &str = "SELECT CAST(SUBSTRING_INDEX(USER(), '@', -1) LIKE Host AS CHAR) \
                         FROM mysql.user WHERE User = '{{name}}'";

const ANYWHERE: &str = "%";

const SET_PASSWORD: &str = "ALTER USER '{{username}}'@'{{host}}' IDENTIFIED BY '{{password}}'";

/// Tries of a statement that others were in the way of.
const CROSSED_MAX: u32 = 10;

const ACCESS_DENIED: u16 = 1045;

const DEADLOCK: u16 = 1213;

/// A statement that was nothing but a comment.
const EMPTY: u16 = 1065;

/// Wrong password, no password, a host that may not connect, a locked account (MySQL, MariaDB).
const OF_CREDENTIALS: &[u16] = &[ACCESS_DENIED, 1698, 1130, 3118, 4151];

/// No right to the database, no such database, an expired password, too many connections of one.
const AFTER_PASSWORD: &[u16] = &[1044, 1049, 1862, 1203, 1226];

/// There is no such account, or it has no such grant.
const NO_ACCOUNT: &[u16] = &[1396, 1141, 1269];

/// There is no such database or table.
const NO_OBJECT: &[u16] = &[1008, 1051];

/// The administrator may not do that.
const OF_RIGHTS: &[u16] = &[1044, 1142, 1143, 1227];

/// A replica, or a node that is not ready: another may be in its place soon.
const OF_READ_ONLY: &[u16] = &[1047, 1290, 1792, 1836];

/// The connection, the statement or the server was ended from outside.
const OF_AN_END: &[u16] = &[1053, 1317, 1927, 1969, 3024];
