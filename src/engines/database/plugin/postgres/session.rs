//! A connection to PostgreSQL for a command that an operator runs, such as `operator migrate`.
//!
//! Unlike a connection that is configured through the API, it may read certificates from files and
//! settings from libpq's environment variables.

use std::collections::BTreeMap;
use std::path::Path;

use strongroom_sdk::password::Password;

use super::connect::Session;
use super::{Postgres, syntax};
use crate::database::plugin::Details;

/// One open connection.
pub struct PostgresSession {
    postgres: Postgres,
    session: Session,
}

impl PostgresSession {
    /// Connects with a connection string in either form, which takes precedence over `env`.
    ///
    /// # Errors
    /// Returns a text for the operator, without the password.
    pub async fn connect(url: &str, env: &dyn Fn(&str) -> Option<String>) -> Result<Self, String> {
        let postgres = Postgres::new(&details(url, env)?)?;
        let session = postgres.connect().await.map_err(|failure| failure.text)?;
        Ok(Self { postgres, session })
    }

    /// Returns the first column of all rows in which it is not null.
    ///
    /// # Errors
    /// Returns what the database or the network says.
    pub async fn query(&mut self, query: &str) -> Result<Vec<String>, String> {
        self.session.query(query).await.map_err(|error| self.postgres.text(&error, &[]))
    }
}

fn details(url: &str, env: &dyn Fn(&str) -> Option<String>) -> Result<Details, String> {
    let host = if Path::new(SOCKETS).is_dir() { SOCKETS } else { "localhost" };
    let defaults = [("host".to_owned(), host.to_owned())].into_iter();
    let inherited = VARIABLES.iter().filter_map(|(name, key)| Some(((*key).into(), env(name)?)));
    let all = defaults.chain(inherited).chain(syntax::settings(url.trim())?);
    let mut settings: BTreeMap<String, String> =
        all.filter(|(_, value)| !value.is_empty()).collect();
    let mut file = |key: &str| {
        if key == "sslrootcert" && settings.get(key).is_some_and(|path| path == "system") {
            return Ok(String::new());
        }
        let Some(path) = settings.remove(key) else { return Ok(String::new()) };
        std::fs::read_to_string(&path).map_err(|error| format!("cannot read {path}: {error}"))
    };
    let (tls_ca, tls_certificate) = (file("sslrootcert")?, file("sslcert")?);
    let private_key = Password::new(file("sslkey")?);
    let words = settings
        .iter()
        .map(|(key, value)| format!("{key}='{}'", value.replace('\\', r"\\").replace('\'', r"\'")));
    let connection_url = words.collect::<Vec<_>>().join(" ");
    Ok(Details { connection_url, tls_ca, tls_certificate, private_key, ..Details::default() })
}

const SOCKETS: &str = "/var/run/postgresql";

const VARIABLES: [(&str, &str); 12] = [
    ("PGCONNECT_TIMEOUT", "connect_timeout"),
    ("PGDATABASE", "dbname"),
    ("PGHOST", "host"),
    ("PGOPTIONS", "options"),
    ("PGPASSWORD", "password"),
    ("PGPORT", "port"),
    ("PGSSLCERT", "sslcert"),
    ("PGSSLKEY", "sslkey"),
    ("PGSSLMODE", "sslmode"),
    ("PGSSLROOTCERT", "sslrootcert"),
    ("PGTARGETSESSIONATTRS", "target_session_attrs"),
    ("PGUSER", "user"),
];
