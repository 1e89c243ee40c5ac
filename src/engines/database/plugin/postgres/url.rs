//! Interprets the settings in PostgreSQL's `connection_url`. As in Vault's driver, an unknown
//! keyword becomes a run-time parameter for the server.
//!
//! Unlike in Vault, options that read local files are refused. Permission to configure a connection
//! must not reveal whether a file exists or what it contains.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use strongroom_sdk::password::Password;
use tokio_postgres::Config;
use tokio_postgres::config::{SslMode, SslNegotiation};

use super::super::Details;
use super::super::tls::Check;
use super::CONNECT_MAX;
use super::syntax::{self, SCHEMES};

pub(super) struct Target {
    /// Everything but the hosts and the run-time parameters.
    pub(super) config: Config,
    pub(super) hosts: Vec<Host>,
    /// The hosts are tried in random order: `load_balance_hosts=random`.
    pub(super) is_shuffled: bool,
    pub(super) session_attrs: SessionAttrs,
    /// The limit on connecting to one address.
    pub(super) connect_timeout: Duration,
    /// The `options` of the startup message, including each run-time parameter as `-c name=value`.
    pub(super) options: String,
    /// `None`: not even where the database offers it.
    pub(super) tls: Option<Check>,
    pub(super) sends_sni: bool,
}

#[derive(Debug, Eq, PartialEq)]
pub(super) struct Host {
    /// A DNS name, an IP address, or the directory of a Unix socket.
    pub(super) name: String,
    /// The `hostaddr`, which is used instead of resolving the name.
    pub(super) address: Option<IpAddr>,
    pub(super) port: u16,
}

/// The values of `target_session_attrs`.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(super) enum SessionAttrs {
    Any,
    ReadWrite,
    ReadOnly,
    Primary,
    Standby,
    PreferStandby,
}

impl Target {
    pub(super) fn names_socket(&self) -> bool {
        self.hosts.iter().any(Host::is_socket)
    }
}

impl Host {
    pub(super) fn is_socket(&self) -> bool {
        self.name.starts_with('/') && self.address.is_none()
    }
}

/// The settings that have not been used yet, by keyword.
struct Unused(BTreeMap<String, String>);

impl Unused {
    /// Removes a setting. An empty one means the same as a missing one.
    fn take(&mut self, key: &str) -> String {
        self.0.remove(key).unwrap_or_default()
    }
}

/// # Errors
/// With a text for the operator, without the password.
pub(super) fn parse(details: &Details, username: &str, password: &str) -> Result<Target, String> {
    let mut settings = read(details, username, password)?;
    let hosts = hosts(&mut settings)?;
    let mut config = driver_config(&mut settings)?;
    let (mode, tls) = encryption(&mut settings, details, &hosts)?;
    if mode == SslMode::Prefer && config.get_ssl_negotiation() == SslNegotiation::Direct {
        return Err("sslnegotiation=direct needs sslmode=require or stricter".into());
    }
    config.ssl_mode(mode);
    // No message repeats a value: `{{password}}` may have stood there.
    let session_attrs = match settings.take("target_session_attrs").as_str() {
        "" | "any" => SessionAttrs::Any,
        "read-write" => SessionAttrs::ReadWrite,
        "read-only" => SessionAttrs::ReadOnly,
        "primary" => SessionAttrs::Primary,
        "standby" => SessionAttrs::Standby,
        "prefer-standby" => SessionAttrs::PreferStandby,
        _ => return Err(invalid("target_session_attrs")),
    };
    let is_shuffled = match settings.take("load_balance_hosts").as_str() {
        "" | "disable" => false,
        "random" => true,
        _ => return Err(invalid("load_balance_hosts")),
    };
    let connect_timeout = config.get_connect_timeout().copied().unwrap_or(CONNECT_MAX);
    let sends_sni = settings.take("sslsni") != "0";
    let options = options(settings)?;
    Ok(Target {
        config,
        hosts,
        is_shuffled,
        session_attrs,
        connect_timeout,
        options,
        tls,
        sends_sni,
    })
}

/// Puts the credentials into the connection string and splits it. Of a repeated keyword the last
/// value counts, so `?host=` overrides the host of a URL.
fn read(details: &Details, username: &str, password: &str) -> Result<Unused, String> {
    let url = details.connection_url.trim();
    if url.is_empty() {
        return Err("connection_url cannot be empty".into());
    }
    let is_url = SCHEMES.iter().any(|scheme| url.starts_with(scheme));
    let put = |text: &str| {
        if details.disable_escaping || !is_url { text.to_owned() } else { escaped(text) }
    };
    let url = url.replace("{{username}}", &put(username)).replace("{{password}}", &put(password));
    // In a record that is not strict, `+` always stands for itself and never for a space.
    let url = if is_url && !details.is_strict { url.replace('+', "%2B") } else { url };
    let mut settings = BTreeMap::<String, String>::new();
    for (key, value) in syntax::settings(&url)? {
        let key = if key == "database" { "dbname".to_owned() } else { key };
        // A record that is not strict was stored when repeated hosts added up.
        let adds_up = !details.is_strict && matches!(key.as_str(), "host" | "hostaddr" | "port");
        let value = match settings.get(&key) {
            Some(earlier) if adds_up => format!("{earlier},{value}"),
            _ => value,
        };
        settings.insert(key, value);
    }
    Ok(Unused(settings))
}

fn hosts(settings: &mut Unused) -> Result<Vec<Host>, String> {
    let [names, addresses, ports] = ["host", "hostaddr", "port"].map(|key| {
        let list = settings.take(key);
        if list.is_empty() { Vec::new() } else { list.split(',').map(str::to_owned).collect() }
    });
    let count = names.len().max(addresses.len());
    if ![0, count].contains(&names.len())
        || ![0, count].contains(&addresses.len())
        || ![0, 1, count].contains(&ports.len())
    {
        return Err("connection_url must have one port and one hostaddr for each host".into());
    }
    let given = |list: &[String], at: usize| list.get(at).filter(|item| !item.is_empty()).cloned();
    let mut hosts = Vec::new();
    for at in 0..count {
        let address = given(&addresses, at);
        let Some(name) = given(&names, at).or_else(|| address.clone()) else { continue };
        let address =
            address.map(|text| text.parse()).transpose().map_err(|_| invalid("hostaddr"))?;
        let port = given(&ports, if ports.len() == 1 { 0 } else { at });
        let port = port.map_or(Ok(PORT), |text| text.parse()).map_err(|_| invalid("port"))?;
        hosts.push(Host { name, address, port });
    }
    if hosts.is_empty() {
        return Err("connection_url names no host".into());
    }
    Ok(hosts)
}

/// Lets the driver read the settings that it implements itself.
fn driver_config(settings: &mut Unused) -> Result<Config, String> {
    let mut words = String::from("application_name=strongroom");
    for key in OF_DRIVER {
        let value = settings.take(key).replace('\\', r"\\").replace('\'', r"\'");
        if !value.is_empty() {
            words.push_str(&format!(" {key}='{value}'"));
        }
    }
    words.parse().map_err(|error| told(&error))
}

fn encryption(
    settings: &mut Unused,
    details: &Details,
    hosts: &[Host],
) -> Result<(SslMode, Option<Check>), String> {
    let has_ca = !details.tls_ca.is_empty();
    let mut mode = settings.take("sslmode");
    for key in FILE_OPTIONS {
        match (key, settings.take(key).as_str()) {
            (_, "") => {}
            // As in libpq: a public CA vouches for nothing but the name.
            ("sslrootcert", "system") if matches!(mode.as_str(), "" | "verify-full") => {
                mode = "verify-full".into();
            }
            ("sslrootcert", "system") => {
                return Err("sslrootcert=system needs sslmode=verify-full".into());
            }
            _ => {
                return Err(format!(
                    "the option {key:?} of connection_url would read a file of this server: use \
                     `tls_ca`, `tls_certificate` and `private_key`"
                ));
            }
        }
    }
    Ok(match mode.as_str() {
        // As libpq: a socket of this machine has no TLS.
        _ if hosts.iter().all(Host::is_socket) => (SslMode::Disable, None),
        "disable" => {
            if has_ca {
                details.refuse("tls_ca", "connection_url has sslmode=disable")?;
            }
            (SslMode::Disable, None)
        }
        // A CA that is never consulted would only look safe.
        "" | "verify-full" if has_ca => (SslMode::Require, Some(Check::Name)),
        "allow" | "prefer" if has_ca && details.is_strict => {
            (SslMode::Prefer, Some(Check::Authority))
        }
        "" | "allow" | "prefer" => (SslMode::Prefer, Some(Check::Nothing)),
        // As libpq: with a CA, it is consulted.
        "require" if has_ca => (SslMode::Require, Some(Check::Authority)),
        "require" => (SslMode::Require, Some(Check::Nothing)),
        "verify-ca" => (SslMode::Require, Some(Check::Authority)),
        "verify-full" => (SslMode::Require, Some(Check::PublicName)),
        _ => {
            let modes = "disable, allow, prefer, require, verify-ca or verify-full";
            return Err(format!("sslmode is invalid: use {modes}"));
        }
    })
}

/// Turns the remaining settings into run-time parameters. The server refuses unknown ones.
fn options(mut settings: Unused) -> Result<String, String> {
    let mut options = settings.take("options");
    for (key, value) in settings.0 {
        if WITHOUT_EFFECT.contains(&key.as_str()) {
            continue;
        }
        let is_name = |byte: u8| byte.is_ascii_alphanumeric() || b"_.".contains(&byte);
        if key.is_empty() || !key.bytes().all(is_name) {
            return Err("connection_url cannot be read: an option has an invalid name".into());
        }
        options.push_str(&format!(" -c {key}="));
        for letter in value.chars() {
            // The server splits at whitespace that has no backslash before it.
            if letter == '\\' || letter.is_whitespace() {
                options.push('\\');
            }
            options.push(letter);
        }
    }
    Ok(options.trim_start().to_owned())
}

fn invalid(key: &str) -> String {
    format!("connection_url cannot be read: invalid value for option `{key}`")
}

/// Whether a password can take the place of the one in the URL: what is put there unescaped may end
/// it.
///
/// # Errors
/// With a text for the operator.
pub(super) fn check_next(details: &Details, password: &Password) -> Result<(), String> {
    let url = details.connection_url.trim();
    if !url.contains("{{password}}") {
        return Err("connection_url has no {{password}} placeholder for the new password".into());
    }
    // `{{password}}` may stand where a host does, and a policy can spell a path.
    let names_socket = |password: &Password| {
        parse(details, &details.username, password.expose()).is_ok_and(|to| to.names_socket())
    };
    if names_socket(password) && !names_socket(&details.password) {
        return Err("the new password would make connection_url point to a Unix socket".into());
    }
    let is_escaped =
        SCHEMES.iter().any(|scheme| url.starts_with(scheme)) && !details.disable_escaping;
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    if is_escaped || password.expose().bytes().all(is_plain) {
        return Ok(());
    }
    Err("the password policy generates passwords that connection_url cannot hold: allow only \
         letters, digits, `-`, `_` and `.`, or use a URL without disable_escaping"
        .into())
}

/// Returns the driver's reason, which names a keyword of [`OF_DRIVER`] and never a value.
fn told(error: &tokio_postgres::Error) -> String {
    use std::error::Error as _;
    let cause = error.source().map_or_else(|| error.to_string(), ToString::to_string);
    format!("connection_url cannot be read: {cause}")
}

/// As a part of a URL.
fn escaped(text: &str) -> String {
    let mut escaped = String::new();
    strongroom_base::text::percent_encode(text, strongroom_base::text::UNRESERVED, &mut escaped);
    escaped
}

const OF_DRIVER: [&str; 12] = [
    "application_name",
    "channel_binding",
    "connect_timeout",
    "dbname",
    "keepalives",
    "keepalives_idle",
    "keepalives_interval",
    "keepalives_retries",
    "password",
    "sslnegotiation",
    "tcp_user_timeout",
    "user",
];

/// Settings of Vault's driver for prepared statements and Kerberos, neither of which is used here.
const WITHOUT_EFFECT: [&str; 5] = [
    "default_query_exec_mode",
    "description_cache_capacity",
    "krbspn",
    "krbsrvname",
    "statement_cache_capacity",
];

/// They name files.
const FILE_OPTIONS: [&str; 10] = [
    "passfile",
    "service",
    "servicefile",
    "sslcert",
    "sslcrl",
    "sslcrldir",
    "sslinline",
    "sslkey",
    "sslpassword",
    "sslrootcert",
];

const PORT: u16 = 5432;

#[cfg(test)]
mod tests;
