//! The plugin for Redis and compatible servers, whose users are entries in the access control list
//! (ACL).
//!
//! Each command is atomic. Redis keeps the ACL in memory, so the plugin saves it to the ACL file,
//! if there is one. Otherwise a restart would bring removed users back. A change takes effect even
//! if saving fails.

mod resp;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;
use strongroom_base::log::BoxFuture;

use self::resp::{Answer, ask};
use super::pool::{Connection, Pool, PooledConnection};
use super::stream::{Encryption, Stream, connect};
use super::tls::{Check, client_config};
use super::{
    Database, Details, Failure, FailureKind, Kind, Login, NEED_TLS, NewUser, OldUser, Removed,
};
use crate::database::statements::redact;
use strongroom_sdk::password::Password;

pub(super) const KIND: Kind = Kind {
    name: "redis-database-plugin",
    usual_template: r#"{{ printf "v_%s_%s_%s_%s" (.DisplayName | replace " " "_" | truncate 64) (.RoleName | truncate 64) (random 20) (unix_time) | uppercase }}"#,
    open: |details| Ok(Arc::new(Redis::new(details)?)),
    masked_url: |_| None,
    own: Own::json_schema,
    unused: &["connection_url", "password_authentication", "tls_ca", "tls_skip_verify"],
};

/// As OpenBao names it, whose clients' configurations say so.
pub(super) const VALKEY: Kind = Kind { name: "valkey-database-plugin", ..KIND };

/// What only Redis' connections have.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct Own {
    /// The Redis server's host name, IP address or Unix socket path. Redis requires it.
    host: String,
    /// The Redis server's port, usually 6379. Redis requires it unless `host` is a socket path.
    port: u16,
    /// Connects to Redis over TLS. The default is false.
    tls: bool,
    /// Skips verification of the database's TLS certificate, which is insecure. The default is
    /// false.
    insecure_tls: bool,
    /// The CA certificates, in PEM, that verify the Redis server's TLS certificate. The default is
    /// the system's CAs.
    ca_cert: String,
}

struct Redis {
    details: Details,
    own: Own,
    encryption: Option<Encryption>,
    pool: Pool<Session>,
}

/// A connection that is logged in.
struct Session(Stream);

impl Connection for Session {
    async fn is_alive(&mut self) -> bool {
        matches!(ask(&mut self.0, &["PING"]).await, Ok(Answer::Text(_)))
    }
}

impl Redis {
    /// # Errors
    /// With a text for the operator.
    fn new(details: &Details) -> Result<Self, String> {
        let mut own: Own = serde_json::from_value(Value::Object(details.own.clone()))
            .map_err(|error| format!("invalid Redis host, port or TLS setting: {error}"))?;
        // Terraform's provider sends the boolean `false`, or its text, for a CA that is not set.
        if matches!(own.ca_cert.as_str(), "0" | "false") {
            own.ca_cert.clear();
        }
        let is_socket = own.host.starts_with('/');
        let needed = [
            ("host", own.host.is_empty()),
            ("port", own.port == 0 && !is_socket),
            ("username", details.username.is_empty()),
            ("password", details.password.is_empty()),
        ];
        if let Some((name, _)) = needed.into_iter().find(|(_, is_missing)| *is_missing) {
            return Err(format!("{name} cannot be empty"));
        }
        let encryption = if own.tls {
            let check = if own.ca_cert.is_empty() { Check::PublicName } else { Check::Name };
            let tls_ca = own.ca_cert.clone();
            let details = Details { tls_ca, tls_skip_verify: own.insecure_tls, ..details.clone() };
            let config = client_config(&details, check)?.into();
            Some(Encryption { config, server_name: details.tls_server_name })
        } else {
            let ca_cert = (!own.ca_cert.is_empty()).then_some("ca_cert");
            if let Some(name) = details.first_set(NEED_TLS).or(ca_cert) {
                details.refuse(name, "it needs `tls=true`")?;
            }
            None
        };
        Ok(Self { details: details.clone(), own, encryption, pool: Pool::new(details) })
    }

    /// A connection of this user, or what Redis says.
    async fn log_in(
        &self,
        username: &str,
        password: &str,
    ) -> Result<Result<Session, String>, Failure> {
        let connecting = async {
            let mut stream =
                connect(&self.own.host, self.own.port, self.encryption.as_ref()).await?;
            let answer = ask(&mut stream, &["AUTH", username, password]).await?;
            Ok::<_, io::Error>((stream, answer))
        };
        let outcome = tokio::time::timeout(CONNECT_MAX, connecting).await;
        let outcome =
            outcome.unwrap_or_else(|_| Err(io::Error::other("timed out waiting for Redis")));
        match outcome {
            Ok((_, Answer::Refusal(why))) => Ok(Err(why)),
            Ok((stream, _)) => Ok(Ok(Session(stream))),
            Err(error) => {
                let text = format!("failed to connect: {error}");
                Err(Failure::new(FailureKind::Unreachable, text))
            }
        }
    }

    async fn connect(&self) -> Result<Session, Failure> {
        let Details { username, password, password_next, .. } = &self.details;
        let mut outcome = self.log_in(username, password.expose()).await?;
        if outcome.as_ref().is_err_and(|why| is_of_credentials(why)) && !password_next.is_empty() {
            outcome = self.log_in(username, password_next.expose()).await?;
        }
        outcome.map_err(|why| {
            let is_refused = is_of_credentials(&why);
            let kind = if is_refused { FailureKind::Credentials } else { FailureKind::Unreachable };
            Failure::new(kind, format!("failed to connect: {why}"))
        })
    }

    /// Commands one after the other, on one connection, until one fails. A refusal of `ACL SAVE` is
    /// returned as its answer: see [`saved`].
    async fn run(&self, commands: &[&[&str]], secrets: &[&str]) -> Result<Vec<Answer>, Failure> {
        let mut lent = self.pool.lend(self.connect()).await?;
        let mut answers = Vec::new();
        for command in commands {
            let answer = ask(&mut lent.connection.0, command).await.map_err(|error| {
                Failure::new(FailureKind::Unknown, format!("Redis request failed: {error}"))
            })?;
            match answer {
                Answer::Refusal(why) if *command != SAVE => {
                    lent.give_back();
                    let text = format!("Redis returned an error: {}", redact(&why, secrets));
                    return Err(Failure::new(FailureKind::Refused, text));
                }
                answer => answers.push(answer),
            }
        }
        lent.give_back();
        Ok(answers)
    }

    /// What Redis knows of a user.
    async fn find(&self, username: &str) -> Result<Option<Answer>, Failure> {
        let answers = self.run(&[&["ACL", "GETUSER", username]], &[]).await?;
        Ok(answers.into_iter().next().filter(|answer| *answer != Answer::Nothing))
    }

    async fn create(&self, user: &NewUser<'_>) -> Result<(), Failure> {
        let rules = rules(user.statements)?;
        let password = format!(">{}", user.password.expose());
        let mut command = vec!["ACL", "SETUSER", user.username, "on", &password];
        command.extend(rules.iter().map(String::as_str));
        saved(&self.run(&[&command, SAVE], &[user.password.expose()]).await?)
    }

    async fn set_password(&self, username: &str, password: &Password) -> Result<(), Failure> {
        // Redis would make one.
        if self.find(username).await?.is_none() {
            let text = format!("user {username:?} does not exist");
            return Err(Failure::new(FailureKind::Refused, text));
        }
        let secret = format!(">{}", password.expose());
        let command: &[&str] = &["ACL", "SETUSER", username, "resetpass", &secret];
        let answers = self.run(&[command, SAVE], &[password.expose()]).await?;
        // The new password is the one in force, saved or not.
        saved(&answers).or(Ok(()))
    }

    /// Redis also ends the connections of whoever goes.
    async fn remove(&self, user: &OldUser<'_>) -> Result<Removed, Failure> {
        let answers = self.run(&[&["ACL", "DELUSER", user.username], SAVE], &[]).await?;
        // A user that is in the file would come back with a restart, so its lease must stay.
        saved(&answers).or_else(|failure| if user.is_unsaved { Ok(()) } else { Err(failure) })?;
        let was_there = answers.first() == Some(&Answer::Number(1));
        Ok(if was_there { Removed::Now } else { Removed::Before })
    }

    async fn login(&self, username: &str, password: &Password) -> Result<Login, Failure> {
        let Err(why) = self.log_in(username, password.expose()).await? else {
            return Ok(Login::Taken);
        };
        if !is_of_credentials(&why) {
            let text = format!("failed to connect: {}", redact(&why, &[password.expose()]));
            return Err(Failure::new(FailureKind::Unreachable, text));
        }
        // Redis says the same of a user who is switched off.
        if username != self.details.username
            && self.find(username).await?.is_some_and(|user| is_off(&user))
        {
            return Ok(Login::Unknown);
        }
        Ok(Login::Refused)
    }
}

impl Database for Redis {
    fn verify(&self) -> BoxFuture<'_, Result<(), Failure>> {
        Box::pin(async { self.pool.lend(self.connect()).await.map(PooledConnection::give_back) })
    }

    fn create<'a>(&'a self, user: &'a NewUser<'a>) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(self.create(user))
    }

    /// Redis knows no end of a password.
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

    fn names_socket(&self) -> bool {
        self.own.host.starts_with('/')
    }

    fn username_bytes_max(&self) -> usize {
        256
    }

    fn check_creation(&self, statements: &[String]) -> Result<(), String> {
        rules(statements).map(drop).map_err(|failure| failure.text)
    }
}

/// A list in JSON, of rules as `ACL SETUSER` takes them.
fn rules(statements: &[String]) -> Result<Vec<String>, Failure> {
    let mut written = statements.iter().filter(|text| !text.trim().is_empty());
    let Some(text) = written.next() else {
        return Ok(USUAL_RULES.map(str::to_owned).to_vec());
    };
    let odd = "creation_statements for Redis must be a single JSON list of ACL rules, such as \
               [\"~*\", \"+@read\"]";
    match serde_json::from_str(text) {
        Ok(rules) if written.next().is_none() => Ok(rules),
        _ => Err(Failure::new(FailureKind::Refused, odd)),
    }
}

fn is_of_credentials(why: &str) -> bool {
    why.starts_with("WRONGPASS")
}

/// Checks the last answer, which is that of `ACL SAVE`.
fn saved(answers: &[Answer]) -> Result<(), Failure> {
    match answers.last() {
        Some(Answer::Refusal(why)) if !is_kept_in_memory(why) => {
            tracing::warn!(
                "Redis cannot write its ACL file, so a restart will undo a change to its users"
            );
            let text =
                format!("the change took effect, but Redis cannot write its ACL file: {why}");
            Err(Failure::new(FailureKind::Unsaved, text))
        }
        _ => Ok(()),
    }
}

/// Redis has no file for its users, or the administrator may not have it written.
fn is_kept_in_memory(why: &str) -> bool {
    why.contains("not configured to use an ACL file") || why.starts_with("NOPERM")
}

/// Of what `ACL GETUSER` says: names, each with its value.
fn is_off(user: &Answer) -> bool {
    let Answer::List(items) = user else {
        return false;
    };
    let is = |answer: &Answer, word: &str| matches!(answer, Answer::Text(text) if text == word);
    let mut pairs = items.chunks(2);
    pairs.any(|pair| match pair {
        [name, Answer::List(flags)] => {
            is(name, "flags") && flags.iter().any(|flag| is(flag, "off"))
        }
        _ => false,
    })
}

const SAVE: &[&str] = &["ACL", "SAVE"];

/// As in Vault.
const USUAL_RULES: [&str; 2] = ["~*", "+@read"];

/// From the look-up of the name until the password was taken.
const CONNECT_MAX: Duration = Duration::from_secs(15);
