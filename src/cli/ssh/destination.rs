//! Finds the user, host and port in the arguments of `ssh`, by the rules of OpenSSH.
//!
//! The arguments are passed on unchanged and nothing found here is added to them. A name that `ssh`
//! or a `ProxyCommand` could take for an option is refused all the same.

use std::net::{IpAddr, ToSocketAddrs as _};

use strongroom_base::platform;
use strongroom_base::text::percent_decode;

use crate::failure::Failure;

#[derive(Debug, Default, Eq, PartialEq)]
pub(super) struct Destination {
    pub(super) user: Option<String>,
    pub(super) host: String,
    /// Whether the arguments name a port.
    pub(super) has_port: bool,
}

impl Destination {
    /// Options may stand before and after the destination, and the first value of a setting wins.
    pub(super) fn parse(arguments: &[String]) -> Result<Self, Failure> {
        let (mut found, mut host_name) = (Self::default(), None);
        let (mut words, mut are_options_over) = (arguments.iter(), false);
        while let Some(word) = words.next() {
            match word.strip_prefix('-').filter(|_| !are_options_over) {
                Some("-") => are_options_over = true,
                Some(letters) => {
                    let Some(at) = letters.find(|letter| WITH_VALUE.contains(letter)) else {
                        continue;
                    };
                    let (letter, joined) = letters.split_at(at).1.split_at(1);
                    let value = Some(joined).filter(|joined| !joined.is_empty());
                    let value = value.or_else(|| words.next().map(String::as_str));
                    found.note(letter, value.unwrap_or_default(), &mut host_name);
                }
                None if found.host.is_empty() => found.note_destination(word)?,
                None => break,
            }
        }
        check_name("host", &found.host)?;
        if let Some(name) = host_name {
            found.host = name.replace("%h", &found.host);
            check_name("host", &found.host)?;
        }
        found.user.as_deref().map_or(Ok(()), |user| check_name("user", user))?;
        Ok(found)
    }

    /// Returns the remote user, which by default has the name of the local one.
    pub(super) fn user(&self) -> Result<String, Failure> {
        let user = self.user.clone().or_else(platform::user_name);
        user.ok_or_else(|| Failure::local("Error getting the current user: use USER@HOST"))
    }

    /// Resolves the host. Like Vault, it prefers an IPv4 address.
    pub(super) fn address(&self) -> Result<IpAddr, Failure> {
        let found = (self.host.as_str(), 0).to_socket_addrs().into_iter().flatten();
        found.map(|address| address.ip()).min_by_key(IpAddr::is_ipv6).ok_or_else(|| {
            Failure::local(format!("Error resolving the ssh hostname: {:?}", self.host))
        })
    }

    fn note(&mut self, letter: &str, value: &str, host_name: &mut Option<String>) {
        let (setting, value) = match letter {
            "l" => ("user", value),
            "p" => ("port", value),
            "o" => {
                let (name, value) = value.trim().split_once(['=', ' ', '\t']).unwrap_or_default();
                (name, value.trim_start_matches(['=', ' ', '\t']).trim_matches('"'))
            }
            _ => return,
        };
        match setting.to_ascii_lowercase().as_str() {
            "user" if self.user.is_none() => self.user = Some(value.to_owned()),
            "hostname" if host_name.is_none() => *host_name = Some(value.to_owned()),
            "port" => self.has_port = true,
            _ => {}
        }
    }

    /// Reads `[user@]host` or `ssh://[user@]host[:port]`.
    fn note_destination(&mut self, word: &str) -> Result<(), Failure> {
        let uri = word.strip_prefix("ssh://").map(|rest| rest.trim_end_matches('/'));
        let text = uri.unwrap_or(word);
        let (user, mut host) =
            text.rsplit_once('@').map_or((None, text), |(user, host)| (Some(user), host));
        if uri.is_some() {
            if let Some((name, _)) = host.rsplit_once(':').filter(|_| !host.ends_with(']')) {
                (host, self.has_port) = (name, true);
            }
            host = host.trim_start_matches('[').trim_end_matches(']');
        }
        if let Some(user) = user {
            let user = uri.and_then(|_| percent_decode(user)).unwrap_or_else(|| user.to_owned());
            check_name("user", &user)?;
            self.user.get_or_insert(user);
        }
        host.clone_into(&mut self.host);
        check_name("host", host)
    }
}

/// A comma in a user's name would request several principals.
fn check_name(what: &str, name: &str) -> Result<(), Failure> {
    let is_special = |letter: char| letter.is_control() || letter == ',';
    if name.is_empty() || name.starts_with('-') || name.contains(is_special) {
        let text = format!("Error parsing the ssh command: invalid {what} name {name:?}");
        return Err(Failure::local(text));
    }
    Ok(())
}

/// The options of `ssh` that take a value.
const WITH_VALUE: &str = "BbcDEeFIiJLlmOoPpQRSWw";
