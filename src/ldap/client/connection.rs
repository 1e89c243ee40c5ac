//! Connects with failover, and runs the LDAP operations.

use std::time::Duration;

use ldap3::asn1::{PL, StructureTag};
use strongroom_sdk::password::Password;
use tokio::io::BufReader;
use tokio::time::timeout;

use super::transport::{Server, Stream};
use super::wire::{self, Message, enumerated, integer, malformed, sequence, text};
use super::{Code, Error, Filter, Schema, Settings};

/// A bound connection to one server. Each operation is limited by `request_timeout`.
pub struct Connection {
    /// It is `None` after an operation that did not end, whose response may still arrive.
    stream: Option<BufReader<Box<dyn Stream>>>,
    last_id: u32,
    timeout: Duration,
    page_size: u32,
    dereference: u8,
    /// The password of the last successful bind.
    password: Password,
}

/// The terms of a search.
#[derive(Clone, Copy, Debug)]
pub struct Search<'a> {
    /// The DN at which the search starts.
    pub base: &'a str,
    pub scope: Scope,
    pub filter: &'a Filter,
    /// The attributes to return. If it is empty, entries have only their DN.
    pub attributes: &'a [&'a str],
}

/// The entries that a search examines.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Scope {
    /// The base entry alone.
    Base = 0,
    /// The base entry and everything below it.
    Subtree = 2,
}

/// An entry that a search has found, or that is to be added.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Entry {
    pub dn: String,
    /// The name and the values of each attribute.
    pub attributes: Vec<(String, Vec<Vec<u8>>)>,
}

impl Entry {
    /// Returns an attribute's values. Its name is not case-sensitive.
    pub fn values(&self, attribute: &str) -> impl Iterator<Item = &[u8]> {
        let named = self.attributes.iter().find(|(name, _)| name.eq_ignore_ascii_case(attribute));
        named.into_iter().flat_map(|(_, values)| values).map(Vec::as_slice)
    }

    /// Returns those of an attribute's values that are UTF-8.
    pub fn texts(&self, attribute: &str) -> impl Iterator<Item = &str> {
        self.values(attribute).filter_map(|value| str::from_utf8(value).ok())
    }

    fn parse(tag: &StructureTag) -> Option<Self> {
        let [dn, attributes] = wire::members(tag)? else { return None };
        let attribute = |tag| {
            let [name, values] = wire::members(tag)? else { return None };
            let values = wire::members(values)?.iter().map(|tag| Some(wire::bytes(tag)?.to_vec()));
            Some((wire::string(name)?, values.collect::<Option<_>>()?))
        };
        let attributes = wire::members(attributes)?.iter().map(attribute).collect::<Option<_>>()?;
        Some(Self { dn: wire::string(dn)?, attributes })
    }
}

/// One modification of an attribute.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Change {
    pub operation: Operation,
    pub attribute: String,
    pub values: Vec<Vec<u8>>,
}

impl Change {
    /// Returns a modification with one value.
    pub fn new(operation: Operation, attribute: &str, value: impl Into<Vec<u8>>) -> Self {
        Self { operation, attribute: attribute.to_owned(), values: vec![value.into()] }
    }
}

/// What a [`Change`] does with its values.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Operation {
    Add = 0,
    Delete = 1,
    Replace = 2,
}

impl Connection {
    /// Connects and binds as `binddn`, or anonymously if there is no `bindpass`. If that password is
    /// refused, it tries those that an unfinished root rotation may have set.
    ///
    /// # Errors
    /// Fails like [`Self::open_as`].
    pub async fn open(settings: &Settings) -> Result<Self, Error> {
        if !settings.has_account() {
            return Self::open_as(settings, "", &Password::default()).await;
        }
        Self::open_with(settings, &settings.view.binddn, &settings.bind_passwords()).await
    }

    /// Connects to the first server that answers a bind with these credentials.
    ///
    /// # Errors
    /// Returns [`Error::Unreachable`] if no server answers, and [`Error::Refused`] if one refuses.
    pub async fn open_as(
        settings: &Settings,
        name: &str,
        password: &Password,
    ) -> Result<Self, Error> {
        Self::open_with(settings, name, &[password]).await
    }

    /// Binds with the first of `passwords` that the server accepts.
    pub(super) async fn open_with(
        settings: &Settings,
        name: &str,
        passwords: &[&Password],
    ) -> Result<Self, Error> {
        let servers = Server::list(settings.urls())?;
        let mut failures = Vec::new();
        for (index, server) in servers.iter().enumerate() {
            let is_last = index + 1 == servers.len();
            let bound = async {
                let mut connection = Self::connect(settings, server).await?;
                // A server that accepts connections but hangs must leave time for the next.
                if !is_last {
                    connection.timeout = connection.timeout.min(settings.connection_timeout());
                }
                connection.bind_with(name, passwords).await?;
                connection.timeout = settings.request_timeout();
                Ok::<_, Error>(connection)
            };
            let reason = match bound.await {
                Err(Error::Unreachable(reason)) => reason,
                Err(error) if error.is_outage() => error.to_string(),
                outcome => return outcome,
            };
            failures.push(format!("{}: {reason}", server.url));
        }
        Err(Error::Unreachable(failures.join("; ")))
    }

    async fn connect(settings: &Settings, server: &Server) -> Result<Self, Error> {
        let opened = timeout(settings.connection_timeout(), server.open(settings)).await;
        let stream = opened.unwrap_or_else(|_| Err("connection_timeout has passed".into()));
        Ok(Self {
            stream: Some(BufReader::new(stream.map_err(Error::Unreachable)?)),
            // StartTLS has used the first ID.
            last_id: 1,
            timeout: settings.request_timeout(),
            page_size: u32::try_from(settings.view.max_page_size).unwrap_or_default(),
            dereference: settings.dereference().unwrap_or_default(),
            password: Password::default(),
        })
    }

    /// Binds as `binddn` again. A root rotation may have changed the password since the first bind.
    ///
    /// # Errors
    /// Fails like [`Self::bind`].
    pub async fn bind_as_account(&mut self, settings: &Settings) -> Result<(), Error> {
        self.bind_with(&settings.view.binddn, &settings.bind_passwords()).await
    }

    async fn bind_with(&mut self, name: &str, passwords: &[&Password]) -> Result<(), Error> {
        let mut outcome = Err(Error::Invalid("there is no password to bind with".into()));
        for password in passwords {
            outcome = self.bind(name, password).await;
            if !outcome.as_ref().is_err_and(|error| error.is(Code::INVALID_CREDENTIALS)) {
                break;
            }
        }
        outcome
    }

    /// Binds again with a name and a password. If both are empty, the bind is anonymous.
    ///
    /// # Errors
    /// Fails if the server refuses. A bind with only one of the two is never sent, because servers
    /// may report success without checking anything (RFC 4513, section 5.1.2).
    pub async fn bind(&mut self, name: &str, password: &Password) -> Result<(), Error> {
        if name.is_empty() != password.is_empty() {
            return Err(Error::Invalid("a bind needs both a name and a password".into()));
        }
        let simple = wire::context(0, PL::P(password.expose().into()));
        self.run(BIND, PL::C(vec![integer(3), text(name), simple])).await?;
        self.password = password.clone();
        Ok(())
    }

    /// Returns the password of the last successful bind.
    pub fn password(&self) -> &Password {
        &self.password
    }

    /// Returns all matching entries, in pages of `max_page_size` if that is set. Referrals are not
    /// followed.
    ///
    /// # Errors
    /// Fails if the server refuses or cuts the result short, or if the result is too large.
    pub async fn search(&mut self, search: Search<'_>) -> Result<Vec<Entry>, Error> {
        let attributes = if search.attributes.is_empty() { &["1.1"] } else { search.attributes };
        let request = PL::C(vec![
            text(search.base),
            enumerated(search.scope as u8),
            enumerated(self.dereference),
            integer(0),
            integer(0),
            wire::boolean(false),
            search.filter.0.clone(),
            sequence(attributes.iter().map(text).collect()),
        ]);
        let page_size = if search.scope == Scope::Base { 0 } else { self.page_size };
        let (mut stream, limit) = (self.take_stream()?, self.timeout);
        let pages = async {
            let (mut entries, mut cookie, mut bytes) = (Vec::new(), Vec::new(), 0);
            loop {
                let control = (page_size > 0).then(|| page_request(page_size, &cookie));
                let operation = wire::application(SEARCH, request.clone());
                self.last_id += 1;
                wire::send(&mut stream, self.last_id, operation, control.transpose()?).await?;
                let done = read_page(&mut stream, self.last_id, &mut entries, &mut bytes).await?;
                done.result(SEARCH_DONE)?;
                cookie = done.controls.iter().find_map(page_cookie).unwrap_or_default();
                if cookie.is_empty() || page_size == 0 {
                    return Ok(entries);
                }
            }
        };
        let outcome = timeout(limit, pages).await.ok();
        self.finish(stream, outcome)
    }

    /// Returns the entry with this DN, or `None` if it does not exist or is hidden.
    ///
    /// # Errors
    /// Fails like [`Self::search`].
    pub async fn read(&mut self, dn: &str, attributes: &[&str]) -> Result<Option<Entry>, Error> {
        let search = Search { base: dn, scope: Scope::Base, filter: &Filter::any(), attributes };
        match self.search(search).await {
            Err(error) if error.is(Code::NO_SUCH_OBJECT) => Ok(None),
            found => Ok(found?.pop()),
        }
    }

    /// Adds an entry.
    ///
    /// # Errors
    /// Fails if the server refuses or does not answer.
    pub async fn add(&mut self, entry: &Entry) -> Result<(), Error> {
        let attributes = entry.attributes.iter().map(|(name, values)| attribute(name, values));
        self.run(ADD, PL::C(vec![text(&entry.dn), sequence(attributes.collect())])).await
    }

    /// Applies the changes to an entry, all or none.
    ///
    /// # Errors
    /// Fails if the server refuses or does not answer.
    pub async fn modify(&mut self, dn: &str, changes: &[Change]) -> Result<(), Error> {
        let change = |change: &Change| {
            let operation = enumerated(change.operation as u8);
            sequence(vec![operation, attribute(&change.attribute, &change.values)])
        };
        let changes = sequence(changes.iter().map(change).collect());
        self.run(MODIFY, PL::C(vec![text(dn), changes])).await
    }

    /// Deletes an entry.
    ///
    /// # Errors
    /// Fails if the server refuses or does not answer.
    pub async fn delete(&mut self, dn: &str) -> Result<(), Error> {
        self.run(DELETE, PL::P(dn.into())).await
    }

    /// Replaces an entry's password.
    ///
    /// # Errors
    /// Fails if the server refuses or does not answer.
    pub async fn set_password(
        &mut self,
        dn: &str,
        schema: Schema,
        password: &str,
    ) -> Result<(), Error> {
        self.modify(dn, &schema.replacement(password)).await
    }

    /// Runs an operation that has one response, whose tag follows that of the request.
    async fn run(&mut self, operation: u64, payload: PL) -> Result<(), Error> {
        let mut stream = self.take_stream()?;
        self.last_id += 1;
        let id = self.last_id;
        let exchange = async {
            wire::send(&mut stream, id, wire::application(operation, payload), None).await?;
            wire::receive(&mut stream, id).await?.result(operation + 1)
        };
        let outcome = timeout(self.timeout, exchange).await.ok();
        self.finish(stream, outcome)
    }

    fn take_stream(&mut self) -> Result<BufReader<Box<dyn Stream>>, Error> {
        self.stream.take().ok_or_else(|| Error::Unreachable("the connection was lost".into()))
    }

    /// Keeps the stream if the operation has ended. `outcome` is `None` after a timeout.
    fn finish<T>(
        &mut self,
        stream: BufReader<Box<dyn Stream>>,
        outcome: Option<Result<T, Error>>,
    ) -> Result<T, Error> {
        let seconds = self.timeout.as_secs();
        let outcome =
            outcome.ok_or_else(|| Error::Unknown(format!("timed out after {seconds}s")))?;
        if !matches!(outcome, Err(Error::Unknown(_))) {
            self.stream = Some(stream);
        }
        outcome
    }
}

/// Collects entries, and returns the message that ends them.
async fn read_page(
    stream: &mut BufReader<Box<dyn Stream>>,
    id: u32,
    entries: &mut Vec<Entry>,
    bytes: &mut usize,
) -> Result<Message, Error> {
    loop {
        let message = wire::receive(stream, id).await?;
        *bytes += message.bytes;
        if *bytes > RESULT_BYTES_MAX {
            return Err(Error::Unknown(format!(
                "a search result exceeds {RESULT_BYTES_MAX} bytes"
            )));
        }
        match message.operation.id {
            SEARCH_ENTRY => entries.push(Entry::parse(&message.operation).ok_or_else(malformed)?),
            SEARCH_REFERENCE => {}
            _ => return Ok(message),
        }
    }
}

fn attribute(name: &str, values: &[Vec<u8>]) -> StructureTag {
    sequence(vec![text(name), wire::set(values.iter().map(text).collect())])
}

/// Returns the control of RFC 2696.
fn page_request(size: u32, cookie: &[u8]) -> Result<StructureTag, Error> {
    let value = wire::encode(sequence(vec![integer(size), text(cookie)]))?;
    Ok(sequence(vec![text(PAGED_RESULTS), text(value)]))
}

fn page_cookie(control: &StructureTag) -> Option<Vec<u8>> {
    let [name, .., value] = wire::members(control)? else { return None };
    let value = wire::bytes(value).filter(|_| wire::bytes(name) == Some(PAGED_RESULTS))?;
    wire::decode(value)?.expect_constructed()?.pop()?.expect_primitive()
}

const BIND: u64 = 0;
const SEARCH: u64 = 3;
const SEARCH_ENTRY: u64 = 4;
const SEARCH_DONE: u64 = 5;
const MODIFY: u64 = 6;
const ADD: u64 = 8;
const DELETE: u64 = 10;
const SEARCH_REFERENCE: u64 = 19;

const PAGED_RESULTS: &[u8] = b"1.2.840.113556.1.4.319";

/// The size of all pages of one search.
const RESULT_BYTES_MAX: usize = 16 << 20;
