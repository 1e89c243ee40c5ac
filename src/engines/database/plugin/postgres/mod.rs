//! The PostgreSQL plugin, built on `tokio-postgres`.
//!
//! Each change is one transaction with a server-side statement timeout. After a lost connection,
//! that bounds how long the change can still be in progress.

mod connect;
mod hosts;
mod session;
mod syntax;
mod url;

use std::sync::Arc;
use std::time::Duration;

use schemars::JsonSchema as _;
use strongroom_base::log::BoxFuture;
use strongroom_sdk::framework::NoParams;
use tokio_postgres::error::SqlState;

use self::connect::{MakeTls, Session};
use self::hosts::{ConnectError, Purpose, connect};
pub use self::session::PostgresSession;
use self::url::{Target, parse};
use super::pool::{Pool, PooledConnection};
use super::removal::{Accounts, Ran, remove};
use super::{Database, Details, Failure, FailureKind, Kind, Login, NewUser, OldUser, Removed};
use crate::database::statements::{Dialect, Substitution, expand, fill, redact};
use strongroom_sdk::password::Password;

pub(super) const KIND: Kind = Kind {
    name: "postgresql-database-plugin",
    usual_template: r#"{{ printf "v-%s-%s-%s-%s" (.DisplayName | truncate 8) (.RoleName | truncate 8) (random 20) (unix_time) | truncate 63 }}"#,
    open: |details| Ok(Arc::new(Postgres::new(details)?)),
    masked_url: syntax::without_password,
    own: NoParams::json_schema,
    unused: &[],
};

struct Postgres {
    details: Details,
    target: Target,
    tls: Option<MakeTls>,
    pool: Pool<Session>,
    /// Roles go one after the other: rights on one table cannot be taken away at the same time.
    dropping: tokio::sync::Mutex<()>,
}

impl Postgres {
    /// # Errors
    /// With a text for the operator.
    fn new(details: &Details) -> Result<Self, String> {
        match details.password_authentication.as_str() {
            "" | "password" | "scram-sha-256" => {}
            other => {
                return Err(format!("'{other}' is not a valid password authentication type"));
            }
        }
        let target = parse(details, &details.username, details.password.expose())?;
        let tls = match target.tls {
            Some(check) => {
                let mut config = super::tls::client_config(details, check)?;
                config.enable_sni = target.sends_sni;
                Some(MakeTls {
                    config: config.into(),
                    server_name: details.tls_server_name.clone(),
                })
            }
            None => None,
        };
        Ok(Self {
            details: details.clone(),
            target,
            tls,
            pool: Pool::new(details),
            dropping: tokio::sync::Mutex::default(),
        })
    }

    async fn connect(&self) -> Result<Session, Failure> {
        let connecting = tokio::time::timeout(CONNECT_MAX, self.connect_in_any_time()).await;
        connecting.unwrap_or(Err(ConnectError::Silent)).map_err(|error| {
            let is_refused = error.code().is_some_and(is_of_credentials);
            let kind = if is_refused { FailureKind::Credentials } else { FailureKind::Unreachable };
            Failure::new(kind, self.connect_text(&error, &[]))
        })
    }

    async fn connect_in_any_time(&self) -> Result<Session, ConnectError> {
        let (target, tls) = (&self.target, self.tls.as_ref());
        let mut connected = connect(target, &target.config, tls, Purpose::Administer).await;
        let next = &self.details.password_next;
        if let Err(error) = &connected
            && error.code().is_some_and(is_of_credentials)
            && !next.is_empty()
        {
            let mut config = target.config.clone();
            config.password(next.expose());
            connected = connect(target, &config, tls, Purpose::Administer).await;
        }
        let mut session = connected?;
        // Names are quoted for it, whatever the server has been told.
        session.execute("SET standard_conforming_strings = on").await?;
        for name in ["statement_timeout", "lock_timeout"] {
            // A shorter limit from the URL stays in force.
            let is_shorter = target.options.to_lowercase().contains(name)
                && is_below_limit(&session.value(&format!("SHOW {name}")).await?);
            if !is_shorter {
                session.begin.push_str(&format!("; SET LOCAL {name} = '{STATEMENT_SECONDS_MAX}s'"));
            }
        }
        Ok(session)
    }

    fn connect_text(&self, error: &ConnectError, secrets: &[&str]) -> String {
        let text = match error {
            ConnectError::Driver(error) => self.text(error, secrets),
            other => other.to_string(),
        };
        format!("failed to connect: {text}")
    }

    async fn lend(&self) -> Result<PooledConnection<'_, Session>, Failure> {
        self.pool.lend(self.connect()).await
    }

    /// All of it, or nothing.
    async fn transaction(
        &self,
        statements: &[String],
        fillers: &[(&str, Substitution<'_>)],
    ) -> Result<(), Failure> {
        let mut filled = Vec::new();
        let statements = expand(statements);
        for statement in &statements {
            filled.push(fill(Dialect::Postgres, statement, fillers)?);
        }
        // Who ends the transaction in a statement has to live with what stands then.
        let is_split = statements.iter().any(|text| text.to_lowercase().contains("commit"));
        let mut lent = self.lend().await?;
        let mut outcome = run_all(&mut lent.connection, &filled).await;
        for _ in 0..CROSSED_MAX {
            if !outcome.as_ref().is_err_and(|(_, error)| has_crossed(error)) || is_split {
                break;
            }
            if lent.connection.execute("ROLLBACK").await.is_err() {
                break;
            }
            outcome = run_all(&mut lent.connection, &filled).await;
        }
        if outcome.is_ok() {
            lent.give_back();
            return Ok(());
        }
        let is_passing = outcome.as_ref().is_err_and(|(_, error)| is_passing(error));
        // Whether its transaction is over is not known. Another connection may lead to a server
        // that can do it.
        if lent.connection.execute("ROLLBACK").await.is_ok() && !is_passing {
            lent.give_back();
        }
        outcome.map_err(|(step, error)| {
            let kind = match step {
                Step::Begin => FailureKind::Unreachable,
                Step::Statement | Step::Commit if is_split => FailureKind::Unknown,
                Step::Commit if is_passing => FailureKind::Unknown,
                Step::Statement if is_passing => FailureKind::Unreachable,
                Step::Statement | Step::Commit => FailureKind::Refused,
            };
            let text = self.text(&error, &secrets(fillers));
            Failure::new(kind, format!("failed to execute query: {text}"))
        })
    }

    /// The first column of all rows.
    async fn column(
        &self,
        query: &str,
        fillers: &[(&str, Substitution<'_>)],
    ) -> Result<Vec<String>, Failure> {
        let query = fill(Dialect::Postgres, query, fillers)?;
        let mut lent = self.lend().await?;
        match lent.connection.query(query.expose()).await {
            Ok(rows) => {
                lent.give_back();
                Ok(rows)
            }
            Err(error) => {
                let text = format!("failed to execute query: {}", self.text(&error, &[]));
                let is_passing = is_passing(&error);
                let kind = if is_passing { FailureKind::Unreachable } else { FailureKind::Refused };
                Err(Failure::new(kind, text))
            }
        }
    }

    /// What the database or the connection says, and nothing that a statement had in it.
    fn text(&self, error: &tokio_postgres::Error, secrets: &[&str]) -> String {
        let text = match error.as_db_error() {
            Some(error) => {
                format!(
                    "{}: {} (SQLSTATE {})",
                    error.severity(),
                    error.message(),
                    error.code().code()
                )
            }
            None => {
                use std::error::Error as _;
                let cause = error.source().map(ToString::to_string);
                cause.map_or_else(|| error.to_string(), |cause| format!("{error}: {cause}"))
            }
        };
        let own = [self.details.password.expose(), self.details.password_next.expose()];
        let secrets: Vec<&str> = secrets.iter().copied().chain(own).collect();
        redact(&text, &secrets)
    }
}

impl Accounts for Postgres {
    const IS_ATOMIC: bool = true;

    async fn exists(&self, user: &OldUser<'_>) -> Result<Option<bool>, Failure> {
        let fillers = [("name", Substitution::Text(user.username))];
        Ok(Some(!self.column(EXISTS, &fillers).await?.is_empty()))
    }

    async fn run(&self, statements: &[String], username: &str) -> Result<Ran, Failure> {
        self.transaction(statements, &both(username)).await.map(|()| Ran::All)
    }

    /// As Vault: what it may have been granted is taken away, as far as that is possible; then
    /// the role goes.
    async fn drop_user(&self, user: &OldUser<'_>) -> Result<(), Failure> {
        let name = ("name", Substitution::Text(user.username));
        let mut first = None;
        let mut note = |outcome: Result<(), Failure>| match outcome {
            Err(failure) if failure.kind == FailureKind::Refused => {
                first.get_or_insert(failure);
                Ok(())
            }
            other => other,
        };
        // These need no turn, so the user is locked out even if the wait for one times out.
        note(self.transaction(&[NO_LOGIN.into()], &[name]).await)?;
        let schemas = self.column(SCHEMAS, &[name]).await?;
        let database = self.column("SELECT current_database()", &[]).await?.concat();
        let in_schema = |schema| {
            let database = ("database", Substitution::Text(&database));
            [name, ("schema", Substitution::Text(schema)), database]
        };

        let waiting = tokio::time::timeout(DROPPING_WAIT_MAX, self.dropping.lock()).await;
        let _one_at_a_time = waiting.map_err(|_| {
            Failure::new(
                FailureKind::Unreachable,
                "timed out waiting for other users to be removed",
            )
        })?;
        for schema in &schemas {
            for statement in OF_SCHEMA {
                note(self.transaction(&[(*statement).into()], &in_schema(schema)).await)?;
            }
        }
        // One transaction usually does the rest, which keeps the turn short. If any statement is
        // refused, each gets a transaction of its own.
        let revokes = || OF_SCHEMA.iter().copied().chain([OF_DATABASE]).map(String::from);
        let all: Vec<String> = revokes().chain([DROP.into()]).collect();
        match self.transaction(&all, &in_schema("public")).await {
            Err(failure) if failure.kind == FailureKind::Refused => {}
            outcome => return outcome,
        }
        for statement in revokes() {
            note(self.transaction(&[statement], &in_schema("public")).await)?;
        }
        let dropped = self.transaction(&[DROP.into()], &[name]).await;
        dropped.map_err(|failure| match first {
            Some(first) => Failure::new(
                failure.kind,
                format!(
                    "could not perform all revocation statements: {}; {}",
                    first.text, failure.text
                ),
            ),
            None => failure,
        })
    }
}

/// Of a transaction.
#[derive(Clone, Copy)]
enum Step {
    Begin,
    Statement,
    Commit,
}

async fn run_all(
    session: &mut Session,
    statements: &[Password],
) -> Result<(), (Step, tokio_postgres::Error)> {
    let begin = session.begin.clone();
    session.execute(&begin).await.map_err(|error| (Step::Begin, error))?;
    for statement in statements {
        let done = session.execute(statement.expose()).await;
        done.map_err(|error| (Step::Statement, error))?;
    }
    session.execute("COMMIT").await.map_err(|error| (Step::Commit, error))
}

impl Database for Postgres {
    fn verify(&self) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(async {
            let asked = self.column("SELECT 1", &[]);
            match tokio::time::timeout(VERIFY_MAX, asked).await {
                Ok(outcome) => outcome.map(drop),
                Err(_) => Err(Failure::new(
                    FailureKind::Unreachable,
                    format!("the database did not answer within {} s", VERIFY_MAX.as_secs()),
                )),
            }
        })
    }

    fn create<'a>(&'a self, user: &'a NewUser<'a>) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let password = self.as_told(user.password);
            let fillers = [
                ("name", Substitution::Text(user.username)),
                ("username", Substitution::Text(user.username)),
                ("password", self.filler(&password)),
                ("public_key", Substitution::Text(user.public_key)),
                ("expiration", Substitution::Plain(user.expiration)),
            ];
            self.transaction(user.statements, &fillers).await
        })
    }

    fn takes_any_proof(&self) -> bool {
        true
    }

    fn renew<'a>(
        &'a self,
        username: &'a str,
        expiration: &'a str,
        statements: &'a [String],
    ) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let [name, user] = both(username);
            let fillers = [name, user, ("expiration", Substitution::Plain(expiration))];
            let usual = [RENEW.to_owned()];
            let statements = if statements.is_empty() { &usual } else { statements };
            self.transaction(statements, &fillers).await
        })
    }

    fn set_password<'a>(
        &'a self,
        username: &'a str,
        password: &'a Password,
        statements: &'a [String],
    ) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let password = self.as_told(password);
            let [name, user] = both(username);
            let fillers = [name, user, ("password", self.filler(&password))];
            let usual = [SET_PASSWORD.to_owned()];
            let statements = if statements.is_empty() { &usual } else { statements };
            self.transaction(statements, &fillers).await
        })
    }

    fn remove<'a>(&'a self, user: &'a OldUser<'a>) -> BoxFuture<'a, Result<Removed, Failure>> {
        Box::pin(remove(self, user))
    }

    fn login<'a>(
        &'a self,
        username: &'a str,
        password: &'a Password,
    ) -> BoxFuture<'a, Result<Login, Failure>> {
        Box::pin(async move {
            let mut config = self.target.config.clone();
            config.user(username).password(password.expose());
            let connecting = connect(&self.target, &config, self.tls.as_ref(), Purpose::TestLogin);
            let connected = tokio::time::timeout(CONNECT_MAX, connecting).await;
            let connected = connected.unwrap_or(Err(ConnectError::Silent));
            match connected {
                Ok(_) => Ok(Login::Taken),
                Err(error) => match error.code() {
                    Some(code) if *code == SqlState::INVALID_PASSWORD => Ok(Login::Refused),
                    // Whoever may not come in from here, or not at all.
                    Some(code) if is_of_credentials(code) => Ok(Login::Unknown),
                    // They come after the password was looked at.
                    Some(code)
                        if *code == SqlState::INSUFFICIENT_PRIVILEGE
                            || *code == SqlState::UNDEFINED_DATABASE =>
                    {
                        Ok(Login::Taken)
                    }
                    _ => {
                        let text = self.connect_text(&error, &[password.expose()]);
                        Err(Failure::new(FailureKind::Unreachable, text))
                    }
                },
            }
        })
    }

    fn names_socket(&self) -> bool {
        self.target.names_socket()
    }

    fn username_bytes_max(&self) -> usize {
        63
    }

    fn check_next(&self, password: &Password) -> Result<(), String> {
        url::check_next(&self.details, password)
    }
}

impl Postgres {
    /// As the database gets it: with `scram-sha-256` what it would store, so that it cannot tell
    /// it to its log.
    fn as_told(&self, password: &Password) -> Password {
        if self.details.password_authentication == "scram-sha-256" {
            let verifier = postgres_protocol::password::scram_sha_256(password.expose().as_bytes());
            return Password::new(verifier);
        }
        password.clone()
    }

    /// Takes the result of [`Self::as_told`]. A SCRAM verifier is safe in any quotes: each `$` in it
    /// is followed by a `:` before the next, so it cannot form a dollar quote.
    fn filler<'p>(&self, told: &'p Password) -> Substitution<'p> {
        if self.details.password_authentication == "scram-sha-256" {
            return Substitution::Plain(told.expose());
        }
        Substitution::Text(told.expose())
    }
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

/// Returns whether a timeout, as `SHOW` prints it, is set and below [`STATEMENT_SECONDS_MAX`].
fn is_below_limit(shown: &str) -> bool {
    let number = |unit: &str| shown.strip_suffix(unit)?.parse::<u64>().ok();
    let seconds = number("ms").map(|millis| millis / 1000).or_else(|| number("s"));
    seconds.is_some_and(|seconds| seconds < STATEMENT_SECONDS_MAX)
}

/// Whether another transaction was in the way, so that the same may succeed now.
fn has_crossed(error: &tokio_postgres::Error) -> bool {
    error.as_db_error().is_some_and(|error| {
        *error.code() == SqlState::T_R_SERIALIZATION_FAILURE
            || *error.code() == SqlState::T_R_DEADLOCK_DETECTED
            || error.message() == "tuple concurrently updated"
    })
}

/// Of the server that was asked, not of what was asked: the connection has ended, or the server ends or
/// has become a standby.
fn is_passing(error: &tokio_postgres::Error) -> bool {
    const CODES: [SqlState; 4] = [
        SqlState::READ_ONLY_SQL_TRANSACTION,
        SqlState::ADMIN_SHUTDOWN,
        SqlState::CRASH_SHUTDOWN,
        SqlState::CANNOT_CONNECT_NOW,
    ];
    error.as_db_error().is_none_or(|error| CODES.contains(error.code()))
}

fn is_of_credentials(code: &SqlState) -> bool {
    *code == SqlState::INVALID_PASSWORD || *code == SqlState::INVALID_AUTHORIZATION_SPECIFICATION
}

/// From the look-up of the name until the password was taken.
const CONNECT_MAX: Duration = Duration::from_secs(15);

/// Less than a lease has to end in, so that it is tried again instead of counted as failed.
const DROPPING_WAIT_MAX: Duration = Duration::from_secs(10);

/// Whoever has hung up waits a minute: no statement is at it then.
const STATEMENT_SECONDS_MAX: u64 = 20;

const EXISTS: &str = "SELECT 1 FROM pg_catalog.pg_roles WHERE rolname = '{{name}}'";

const NO_LOGIN: &str = r#"ALTER ROLE "{{name}}" NOLOGIN"#;

const SCHEMAS: &str = "SELECT DISTINCT table_schema FROM information_schema.role_column_grants \
                       WHERE grantee = '{{name}}' AND table_schema <> 'public'";

const OF_SCHEMA: &[&str] = &[
    r#"REVOKE ALL PRIVILEGES ON ALL TABLES IN SCHEMA "{{schema}}" FROM "{{name}}""#,
    r#"REVOKE ALL PRIVILEGES ON ALL SEQUENCES IN SCHEMA "{{schema}}" FROM "{{name}}""#,
    r#"REVOKE ALL PRIVILEGES ON ALL FUNCTIONS IN SCHEMA "{{schema}}" FROM "{{name}}""#,
    r#"REVOKE ALL ON SCHEMA "{{schema}}" FROM "{{name}}""#,
];

const OF_DATABASE: &str = r#"REVOKE ALL ON DATABASE "{{database}}" FROM "{{name}}""#;

const DROP: &str = r#"DROP ROLE IF EXISTS "{{name}}""#;

const RENEW: &str = r#"ALTER ROLE "{{name}}" VALID UNTIL '{{expiration}}'"#;

const SET_PASSWORD: &str = r#"ALTER ROLE "{{username}}" WITH PASSWORD '{{password}}'"#;

/// Tries of a transaction that others were in the way of.
const CROSSED_MAX: u32 = 10;

const VERIFY_MAX: Duration = Duration::from_secs(15);
