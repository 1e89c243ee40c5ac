//! One request's reads and writes.
//!
//! Transactions are optimistic. Each read adds the revision that it saw to the *read set*, and the
//! commit fails with [`Error::Conflict`] if any of those revisions has changed.
//!
//! **Invariant:** a request commits at most one [`Batch`], which becomes one log entry. Leases,
//! token uses and identity changes go in the same batch as what the engine wrote.

mod cache;
mod commit_hook;
mod directories;
mod events;
mod finish;
mod listing;
mod scope;
mod time;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
pub use cache::RecordCache;
pub use commit_hook::CommitHook;
pub use finish::{Batch, Noted, Work};
pub use listing::{Listing, Successor};
pub use scope::{Page, Scope, check_path, is_default, place_of};
use serde::de::DeserializeOwned;
use strongroom_base::clock::{Timeline, Timestamp};
use strongroom_base::record::{Directory, Leadership, Moment, Revision, SystemKey};
use strongroom_base::rng::Rng;
use strongroom_base::secret::Secret;

use crate::event::Event;
use crate::key::Key;
use crate::memo::MemoCaches;
use crate::request::{Error, PathAccess};

/// The replicated state, decrypted as it is read. The barrier implements it.
pub trait Snapshot: Send + Sync {
    /// Returns a record and its revision.
    ///
    /// # Errors
    /// Fails if the store cannot be read or the record was tampered with.
    fn get(&self, key: &Key) -> Result<Stored, Error>;

    /// Returns a record's revision without decrypting it.
    ///
    /// # Errors
    /// Fails if the store cannot be read.
    fn revision(&self, key: &Key) -> Result<Revision, Error>;

    /// Returns up to `names_max` names of a directory in the store's own order, starting after
    /// `after`. `directory` ends in a slash, or is empty for the top level.
    ///
    /// # Errors
    /// Fails if the store cannot be read or a record was tampered with.
    fn names(
        &self,
        directory: &str,
        after: Option<&str>,
        names_max: usize,
    ) -> Result<(Directory, Vec<String>), Error>;

    /// Lists a whole directory at one point in time. Unchanged records in `known` are not decrypted
    /// again.
    ///
    /// # Errors
    /// Fails like [`Self::names`], or if `line` fails.
    fn listing(&self, directory: &str, known: &Listing, line: LineOf<'_>)
    -> Result<Listing, Error>;

    /// Like [`Self::names`], but also returns the values. It caches nothing.
    ///
    /// # Errors
    /// Fails like [`Self::names`].
    fn records(
        &self,
        directory: &str,
        after: Option<&str>,
        records_max: usize,
    ) -> Result<Vec<Named>, Error>;

    /// Returns a directory's revision and its number of records.
    ///
    /// # Errors
    /// Fails if the store cannot be read.
    fn directory(&self, directory: &str) -> Result<Directory, Error>;

    /// Returns an unencrypted system record and its revision.
    ///
    /// # Errors
    /// Fails if the store cannot be read.
    fn system(&self, key: SystemKey) -> Result<Option<(Revision, Bytes)>, Error>;

    /// Identifies the current state, if that is possible. All reads between two equal moments saw
    /// the same state.
    fn now(&self) -> Option<Moment> {
        None
    }

    /// Encrypts data that is handed out instead of stored, such as a batch token. It can be opened
    /// only with the same context, and never as a record.
    ///
    /// # Errors
    /// Fails if the data is too long or there is no key.
    fn seal(&self, rng: &dyn Rng, context: &[u8], plaintext: &[u8]) -> Result<Vec<u8>, Error>;

    /// Reverses [`Self::seal`]. Returns `None` unless this cluster sealed the data in this context.
    fn open(&self, context: &[u8], sealed: &[u8]) -> Option<Secret<Vec<u8>>>;
}

/// A record's name and value.
pub type Named = (String, Secret<Vec<u8>>);

/// Computes a [`Listing`]'s line from a record's name and value.
pub type LineOf<'f> = &'f dyn Fn(String, Secret<Vec<u8>>) -> Result<String, Error>;

/// The result of reading one record.
pub struct Stored {
    /// The record's revision, or [`Revision::ABSENT`].
    pub revision: Revision,
    /// The plaintext, or `None` if the record does not exist.
    pub value: Option<Secret<Vec<u8>>>,
}

/// A transaction over the whole store. Engines see only a [`Scope`] of it.
pub struct Txn {
    snapshot: Box<dyn Snapshot>,
    cache: Arc<RecordCache>,
    /// The cache's generation when the transaction began.
    generation: u64,
    memo_caches: Arc<MemoCaches>,
    leadership: Leadership,
    /// The transaction's log time.
    time: Timestamp,
    timeline: Option<Arc<Timeline>>,
    /// The state before the first read.
    begun: Option<Moment>,
    work: Work,
    /// The writes since [`Self::keep`].
    writes: BTreeMap<Key, Write>,
    /// The events since [`Self::keep`].
    events: Vec<Event>,
    /// The namespace's storage prefix. See [`Self::enter`].
    place: Cow<'static, str>,
    commit_hooks: Vec<CommitHook>,
    /// See [`Scope::audit_access`]. A rollback keeps them: the attempt is still audited.
    accesses: Vec<PathAccess>,
    has_partial_listing: bool,
}

/// A change to one record.
pub enum Write {
    /// Deletes the record.
    Delete,
    /// Creates or replaces the record.
    Put(Secret<Vec<u8>>),
}

impl Write {
    fn copy(&self) -> Self {
        match self {
            Self::Delete => Self::Delete,
            Self::Put(value) => Self::Put(Secret::new(value.expose().clone())),
        }
    }
}

impl Txn {
    /// Begins a transaction in the root namespace, at log time `time`.
    pub fn new(
        snapshot: Box<dyn Snapshot>,
        cache: Arc<RecordCache>,
        leadership: Leadership,
        time: Timestamp,
    ) -> Self {
        let (generation, memo_caches) = cache.current();
        Self {
            begun: snapshot.now(),
            snapshot,
            generation,
            memo_caches,
            cache,
            leadership,
            time,
            timeline: None,
            work: Work::default(),
            has_partial_listing: false,
            writes: BTreeMap::new(),
            events: Vec::new(),
            place: Cow::Borrowed(ROOT_PLACE),
            commit_hooks: Vec::new(),
            accesses: Vec::new(),
        }
    }

    /// Begins a transaction in which every read fails, for requests that a node answers by itself.
    pub fn without_storage(now: Timestamp) -> Self {
        let nobody = Leadership { term: 0, node: 0 };
        Self::new(Box::new(NoStorage), Arc::new(RecordCache::with_shards(1)), nobody, now)
    }

    /// Returns the scope of the keys below a prefix that ends in a slash.
    pub fn scope<'t>(&'t mut self, prefix: &'t str) -> Scope<'t> {
        Scope::new(self, prefix)
    }

    /// Selects the namespace of [`Self::core`] and [`Self::namespace`] by its storage prefix, which
    /// ends in a slash. A transaction begins in the root namespace.
    pub fn enter(&mut self, place: &str) {
        self.place = match place {
            ROOT_PLACE => Cow::Borrowed(ROOT_PLACE),
            other => Cow::Owned(other.to_owned()),
        };
    }

    /// Returns the namespace's storage prefix, which ends in a slash.
    pub fn place(&self) -> &str {
        &self.place
    }

    /// Returns the scope of the whole namespace.
    pub fn namespace(&mut self) -> Scope<'_> {
        let place = self.place.clone();
        Scope::owned(self, place)
    }

    /// Returns the scope of the namespace's own records, which belong to no mount.
    pub fn core(&mut self) -> Scope<'_> {
        let core = match &self.place {
            Cow::Borrowed(_) => Cow::Borrowed(ROOT_CORE),
            Cow::Owned(place) => Cow::Owned(format!("{place}{CORE}")),
        };
        Scope::owned(self, core)
    }

    /// Protects the writes so far from [`Self::roll_back`].
    pub fn keep(&mut self) {
        self.work.kept.append(&mut self.writes);
        self.work.kept_events.append(&mut self.events);
    }

    /// Discards the writes since [`Self::keep`]. The read set stays.
    pub fn roll_back(&mut self) {
        self.writes.clear();
        self.events.clear();
        self.work.system_writes.clear();
        self.commit_hooks.clear();
    }

    /// Returns the leadership under which the transaction began.
    pub fn leadership(&self) -> Leadership {
        self.leadership
    }

    /// Hands the commit hooks to the caller. Dropping a hook reports that nothing was committed.
    pub fn take_commit_hooks(&mut self) -> Vec<CommitHook> {
        std::mem::take(&mut self.commit_hooks)
    }

    /// Returns whether the handler called [`Scope::audit_access`].
    pub fn has_accesses(&self) -> bool {
        !self.accesses.is_empty()
    }

    /// Removes and returns what the handler passed to [`Scope::audit_access`], in that order.
    pub fn take_accesses(&mut self) -> Vec<PathAccess> {
        std::mem::take(&mut self.accesses)
    }

    /// Returns whether the transaction has read several records and one has changed since, so that
    /// its reply could show a state that never existed. A transaction that writes need not ask,
    /// because `apply` checks the same.
    ///
    /// # Errors
    /// Fails if the store cannot be read.
    pub fn is_torn(&self) -> Result<bool, Error> {
        if self.work.reads.len() + self.work.directories.len() + self.work.system_reads.len() < 2 {
            return Ok(false);
        }
        self.is_outdated()
    }

    /// Returns whether anything in the read set has changed, even if that is a single record.
    ///
    /// # Errors
    /// Fails if the store cannot be read.
    pub fn is_outdated(&self) -> Result<bool, Error> {
        if self.begun.is_some() && self.snapshot.now() == self.begun {
            return Ok(false);
        }
        self.has_changed()
    }

    fn has_changed(&self) -> Result<bool, Error> {
        for (key, seen) in &self.work.reads {
            if self.snapshot.revision(key)? != *seen {
                return Ok(true);
            }
        }
        for (directory, seen) in &self.work.directories {
            if self.snapshot.directory(directory)?.revision != *seen {
                return Ok(true);
            }
        }
        for (key, seen) in &self.work.system_reads {
            let now = self.snapshot.system(*key)?.map_or(Revision::ABSENT, |(now, _)| now);
            if now != *seen {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Makes the transaction a log entry even without writes, so that its commit is remembered.
    pub fn demand_entry(&mut self) {
        self.work.demanded = true;
    }

    /// Returns whether there is nothing to commit.
    pub fn wrote_nothing(&self) -> bool {
        !self.work.demanded
            && self.work.kept.is_empty()
            && self.writes.is_empty()
            && self.work.system_writes.is_empty()
            && self.events().next().is_none()
    }

    /// Returns the plaintext size of the largest written record, or 0 if there is none.
    pub fn largest_value_bytes(&self) -> usize {
        let writes = self.work.kept.values().chain(self.writes.values());
        let sizes = writes.map(|write| match write {
            Write::Delete => 0,
            Write::Put(value) => value.expose().len(),
        });
        sizes.max().unwrap_or_default()
    }

    fn written_bytes(&self) -> usize {
        let writes = self.work.kept.iter().chain(&self.writes);
        let sizes = writes.map(|(key, write)| match write {
            Write::Delete => key.path().len(),
            Write::Put(value) => key.path().len() + value.expose().len(),
        });
        sizes.sum()
    }

    /// Reads an unencrypted system record and adds it to the read set.
    ///
    /// # Errors
    /// Fails if the store cannot be read.
    pub fn system(&mut self, key: SystemKey) -> Result<Option<Bytes>, Error> {
        if let Some(written) = self.work.system_writes.get(&key) {
            return Ok(written.clone());
        }
        let stored = self.snapshot.system(key)?;
        let revision = stored.as_ref().map_or(Revision::ABSENT, |(revision, _)| *revision);
        self.work.system_reads.entry(key).or_insert(revision);
        Ok(stored.map(|(_, value)| value))
    }

    /// Writes a system record. It is not encrypted, so it must never contain a secret.
    pub fn put_system(&mut self, key: SystemKey, value: Bytes) {
        self.work.system_writes.insert(key, Some(value));
    }

    fn get(&mut self, key: Key) -> Result<Option<Secret<Vec<u8>>>, Error> {
        match self.written(&key) {
            Some(Write::Put(bytes)) => return Ok(Some(Secret::new(bytes.expose().clone()))),
            Some(Write::Delete) => return Ok(None),
            None => {}
        }
        let stored = self.snapshot.get(&key)?;
        self.note(key, stored.revision);
        Ok(stored.value)
    }

    fn exists(&mut self, key: Key) -> Result<bool, Error> {
        if let Some(write) = self.written(&key) {
            return Ok(matches!(write, Write::Put(_)));
        }
        let revision = self.snapshot.revision(&key)?;
        self.note(key, revision);
        Ok(revision != Revision::ABSENT)
    }

    fn revision(&mut self, key: Key) -> Result<Option<Revision>, Error> {
        if self.written(&key).is_some() {
            return Ok(None);
        }
        let revision = self.snapshot.revision(&key)?;
        self.note(key, revision);
        Ok(Some(revision))
    }

    /// Like `get`, but it decrypts and parses the record only if the cache lacks this revision.
    fn get_shared<T>(&mut self, key: Key) -> Result<Option<Arc<T>>, Error>
    where
        T: DeserializeOwned + Send + Sync + 'static,
    {
        if self.written(&key).is_some() {
            return self
                .get(key)?
                .as_ref()
                .map(decode)
                .transpose()
                .map(|value| value.map(Arc::new));
        }
        let revision = self.snapshot.revision(&key)?;
        if revision == Revision::ABSENT {
            self.note(key, revision);
            return Ok(None);
        }
        if let Some(cached) = self.cache.get::<T>(&key, revision) {
            self.note(key, revision);
            return Ok(Some(cached));
        }
        let stored = self.snapshot.get(&key)?;
        self.note(key.clone(), stored.revision);
        let Some(bytes) = stored.value else {
            return Ok(None);
        };
        let value = Arc::new(decode::<T>(&bytes)?);
        let value_bytes = bytes.expose().len() * 2;
        self.cache.insert(self.generation, key, stored.revision, value.clone(), value_bytes);
        Ok(Some(value))
    }

    fn peek_shared<T>(&mut self, key: &Key) -> Result<Option<Arc<T>>, Error>
    where
        T: DeserializeOwned + Send + Sync + 'static,
    {
        let was_noted = self.work.reads.contains_key(key);
        let value = self.get_shared(key.clone())?;
        if !was_noted {
            self.work.reads.remove(key);
        }
        Ok(value)
    }

    /// See [`Scope::get_below`].
    fn get_below(&mut self, key: Key, bound: impl FnOnce(u64) -> u64) -> Result<u64, Error> {
        let number = self.get_shared::<u64>(key.clone())?.map_or(0, |number| *number);
        let bound = bound(number);
        let below = self.work.below.entry(key).or_insert(bound);
        *below = bound.min(*below);
        Ok(bound)
    }

    fn peek_revision(&self, key: &Key) -> Result<Revision, Error> {
        self.snapshot.revision(key)
    }

    fn directory_revision(&mut self, directory: &str) -> Result<Revision, Error> {
        Ok(self.snapshot.directory(directory)?.revision)
    }

    /// Keeps the first revision seen. Otherwise reading a record again would hide that an earlier
    /// decision rests on an old revision.
    fn note(&mut self, key: Key, revision: Revision) {
        self.work.only_checked.remove(&key);
        self.work.reads.entry(key).or_insert(revision);
    }

    fn write(&mut self, key: Key, write: Write) {
        self.writes.insert(key, write);
    }

    fn written(&self, key: &Key) -> Option<&Write> {
        self.writes.get(key).or_else(|| self.work.kept.get(key))
    }
}

/// The storage prefix of the root namespace.
const ROOT_PLACE: &str = "root/";

const ROOT_CORE: &str = "root/core/";

/// The directory of a namespace's own records.
const CORE: &str = "core/";

struct NoStorage;

impl Snapshot for NoStorage {
    fn get(&self, _: &Key) -> Result<Stored, Error> {
        Err(Error::Sealed)
    }

    fn revision(&self, _: &Key) -> Result<Revision, Error> {
        Err(Error::Sealed)
    }

    fn names(&self, _: &str, _: Option<&str>, _: usize) -> Result<(Directory, Vec<String>), Error> {
        Err(Error::Sealed)
    }

    fn listing(&self, _: &str, _: &Listing, _: LineOf<'_>) -> Result<Listing, Error> {
        Err(Error::Sealed)
    }

    fn records(&self, _: &str, _: Option<&str>, _: usize) -> Result<Vec<Named>, Error> {
        Err(Error::Sealed)
    }

    fn directory(&self, _: &str) -> Result<Directory, Error> {
        Err(Error::Sealed)
    }

    fn system(&self, _: SystemKey) -> Result<Option<(Revision, Bytes)>, Error> {
        Err(Error::Sealed)
    }

    fn seal(&self, _: &dyn Rng, _: &[u8], _: &[u8]) -> Result<Vec<u8>, Error> {
        Err(Error::Sealed)
    }

    fn open(&self, _: &[u8], _: &[u8]) -> Option<Secret<Vec<u8>>> {
        None
    }
}

fn decode<T: DeserializeOwned>(bytes: &Secret<Vec<u8>>) -> Result<T, Error> {
    let mut deserializer = serde_json::Deserializer::from_slice(bytes.expose());
    // The listener limits the depth of a body, so whatever was stored must be readable.
    deserializer.disable_recursion_limit();
    T::deserialize(&mut deserializer).map_err(|error| Error::damaged(&error))
}
