//! `connection_url` of PostgreSQL: a URL, or words `key=value`, as libpq reads them.
//!
//! Options that make the client read files of the server it runs on are refused, unlike in Vault:
//! who may configure a connection must not learn whether a file is there, or send its content.

use std::ops::Range;
use std::time::Duration;

use tokio_postgres::config::{Host, SslMode};

use super::super::tls::Check;
use super::super::{Details, MASK};
use crate::engines::database::Password;

pub(super) struct Target {
    pub(super) config: tokio_postgres::Config,
    /// `None`: not even where the database offers it.
    pub(super) tls: Option<Check>,
}

impl Target {
    pub(super) fn names_socket(&self) -> bool {
        self.config.get_hosts().iter().any(|host| !matches!(host, Host::Tcp(_)))
    }
}

/// # Errors
/// With a text for the operator, without the password.
pub(super) fn parse(details: &Details, username: &str, password: &str) -> Result<Target, String> {
    let url = details.connection_url.trim();
    if url.is_empty() {
        return Err("connection_url cannot be empty".into());
    }
    let is_url = SCHEMES.iter().any(|scheme| url.starts_with(scheme));
    let put = |text: &str| {
        if details.disable_escaping || !is_url { text.to_owned() } else { escaped(text) }
    };
    let url = url.replace("{{username}}", &put(username)).replace("{{password}}", &put(password));
    let (rest, options) = if is_url { of_url(&url) } else { of_words(&url)? };
    // An authority that nobody asks would only look safe.
    let mut mode = if details.tls_ca.is_empty() { "prefer" } else { "verify-full" }.to_owned();
    for (key, value) in options {
        match key.as_str() {
            "sslmode" => mode = value,
            "sslrootcert" if value == "system" => {
                return Err(
                    "sslrootcert=system is not supported: put the authority in `tls_ca`".into()
                );
            }
            _ => {
                return Err(format!(
                    "the option {key:?} of connection_url would read a file of this server: use \
                     `tls_ca`, `tls_certificate` and `private_key`"
                ));
            }
        }
    }
    let mut config: tokio_postgres::Config = rest.parse().map_err(|error| told(&error))?;
    if config.get_hosts().is_empty() && config.get_hostaddrs().is_empty() {
        return Err("connection_url names no host".into());
    }
    // As libpq: a socket of this machine has no TLS.
    let is_local = |host: &Host| !matches!(host, Host::Tcp(_));
    if config.get_hostaddrs().is_empty() && config.get_hosts().iter().all(is_local) {
        mode = "disable".into();
    }
    let has_authority = !details.tls_ca.is_empty();
    let (ssl, tls) = match mode.as_str() {
        "disable" => (SslMode::Disable, None),
        "allow" | "prefer" => (SslMode::Prefer, Some(Check::Nothing)),
        // As libpq: with an authority it is asked.
        "require" if has_authority => (SslMode::Require, Some(Check::Authority)),
        "require" => (SslMode::Require, Some(Check::Nothing)),
        "verify-ca" => (SslMode::Require, Some(Check::Authority)),
        "verify-full" => (SslMode::Require, Some(Check::Name)),
        // Not repeated: `{{password}}` may have stood there.
        _ => {
            let modes = "disable, allow, prefer, require, verify-ca or verify-full";
            return Err(format!("sslmode is invalid: take {modes}"));
        }
    };
    config.ssl_mode(ssl);
    config.connect_timeout(
        config.get_connect_timeout().copied().unwrap_or(CONNECT_MAX).min(CONNECT_MAX),
    );
    if config.get_application_name().is_none() {
        config.application_name("strongroom");
    }
    Ok(Target { config, tls })
}

/// Whether a password can take the place of the one in the URL: what is put there unescaped may end
/// it.
///
/// # Errors
/// With a text for the operator.
pub(super) fn check_next(details: &Details, password: &Password) -> Result<(), String> {
    let url = details.connection_url.trim();
    if !url.contains("{{password}}") {
        return Err("connection_url has no {{password}} that another could be put in".into());
    }
    // `{{password}}` may stand where a host does, and a policy can spell a path.
    let names_socket = |password: &Password| {
        parse(details, &details.username, password.expose()).is_ok_and(|to| to.names_socket())
    };
    if names_socket(password) && !names_socket(&details.password) {
        return Err("the next password would make connection_url name a Unix socket".into());
    }
    let is_escaped =
        SCHEMES.iter().any(|scheme| url.starts_with(scheme)) && !details.disable_escaping;
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    if is_escaped || password.expose().bytes().all(is_plain) {
        return Ok(());
    }
    Err("the password policy makes passwords that connection_url cannot hold: leave out all but \
         letters, digits, `-`, `_` and `.`, or use a URL without disable_escaping"
        .into())
}

/// What is wrong, and nothing of the text: it has a password in it.
fn told(error: &tokio_postgres::Error) -> String {
    use std::error::Error as _;
    let cause = error.source().map(ToString::to_string).unwrap_or_default();
    let cause = cause.split('`').next().unwrap_or_default().trim().trim_end_matches(':');
    format!("connection_url cannot be read: {cause}").trim_end_matches([' ', ':']).to_owned()
}

type Options = Vec<(String, String)>;

/// The URL without options that are ours to read.
fn of_url(url: &str) -> (String, Options) {
    let Some((base, query)) = url.split_once('?') else {
        return (url.to_owned(), Vec::new());
    };
    let mut own = Vec::new();
    let mut kept = Vec::new();
    for pair in query.split('&').filter(|pair| !pair.is_empty()) {
        let (key, value) = pair.split_once('=').unwrap_or((pair, ""));
        if is_own(key) {
            own.push((key.to_owned(), value.to_owned()));
        } else {
            kept.push(pair);
        }
    }
    let mark = if kept.is_empty() { "" } else { "?" };
    (format!("{base}{mark}{}", kept.join("&")), own)
}

fn of_words(text: &str) -> Result<(String, Options), String> {
    let mut own = Vec::new();
    let mut kept = String::new();
    let mut rest = text.trim_start();
    while !rest.is_empty() {
        let (key, after) =
            rest.split_once('=').ok_or("connection_url is no URL, and no key=value")?;
        let (key, after) = (key.trim(), after.trim_start());
        let length = word_length(after).ok_or("connection_url has a quote that does not end")?;
        let (value, after) = after.split_at(length);
        if is_own(key) {
            own.push((key.to_owned(), value.trim_matches('\'').to_owned()));
        } else {
            kept.push_str(&format!("{key}={value} "));
        }
        rest = after.trim_start();
    }
    Ok((kept, own))
}

/// Of a value that may be in quotes, with backslashes.
fn word_length(text: &str) -> Option<usize> {
    let quoted = text.starts_with('\'');
    let mut letters = text.char_indices().skip(usize::from(quoted));
    while let Some((at, letter)) = letters.next() {
        match letter {
            '\\' => drop(letters.next()),
            '\'' if quoted => return Some(at + 1),
            letter if !quoted && letter.is_whitespace() => return Some(at),
            _ => {}
        }
    }
    (!quoted).then_some(text.len())
}

fn is_own(key: &str) -> bool {
    key == "sslmode" || FILE_OPTIONS.contains(&key)
}

/// As a part of a URL.
fn escaped(text: &str) -> String {
    let mut escaped = String::new();
    crate::text::percent_encode(text, crate::text::UNRESERVED, &mut escaped);
    escaped
}

/// A URL as it may be shown, where it holds a password; also as `key=value`, or as an option.
pub(super) fn without_password(url: &str) -> Option<String> {
    let url = url.trim();
    let scheme = SCHEMES.into_iter().find(|scheme| url.starts_with(scheme)).unwrap_or_default();
    let text = url.strip_prefix(scheme)?;
    let mut places: Vec<_> = if scheme.is_empty() {
        password_words(text).collect()
    } else {
        password_options(text).chain(password_of_user(text)).collect()
    };
    places.retain(|place| text.get(place.clone()).is_some_and(is_literal));
    places.sort_by_key(|place| place.start);
    let (mut shown, mut done) = (scheme.to_owned(), 0);
    for place in &places {
        // Places overlap where the text can be read in two ways: both are hidden.
        if let Some(before) = text.get(done..place.start) {
            shown.extend([before, MASK]);
        }
        done = done.max(place.end);
    }
    shown.extend(text.get(done..));
    (!places.is_empty()).then_some(shown)
}

fn is_literal(password: &str) -> bool {
    !matches!(password, "" | "{{password}}" | "'{{password}}'")
}

/// The driver reads up to the first `@`, past any `/` and `?`. Who wrote more meant the host's.
fn password_of_user(text: &str) -> Option<Range<usize>> {
    let first = text.find('@')?;
    let end = first + text.get(first..)?.split(['/', '?']).next()?.rfind('@')?;
    Some(text.get(..end)?.find(':')? + 1..end)
}

fn password_options(text: &str) -> impl Iterator<Item = Range<usize>> {
    let mut next = 0;
    text.split('&').filter_map(move |option| {
        let (mut start, end) = (next, next + option.len());
        next = end + 1;
        option.split('?').find_map(|part| {
            let at = start;
            start += part.len() + 1;
            let (key, _) = part.split_once('=')?;
            (crate::text::percent_decode(key)? == "password").then_some(at + key.len() + 1..end)
        })
    })
}

/// Of `key=value` words; all of them, since the last one counts.
fn password_words(words: &str) -> impl Iterator<Item = Range<usize>> {
    let mut rest = words;
    std::iter::from_fn(move || {
        loop {
            let (key, value) = rest.split_once('=')?;
            let value = value.trim_start();
            rest = value.get(word_length(value).unwrap_or(value.len())..)?;
            if key.trim_end().ends_with("password") {
                return Some(words.len() - value.len()..words.len() - rest.len());
            }
        }
    })
}

const SCHEMES: [&str; 2] = ["postgres://", "postgresql://"];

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

const CONNECT_MAX: Duration = Duration::from_secs(10);

#[cfg(test)]
mod tests;
