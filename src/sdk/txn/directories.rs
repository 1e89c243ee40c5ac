//! Lists directories as a transaction sees them: the stored names, overlaid with its own writes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock};

use strongroom_base::record::Revision;
use strongroom_base::secret::Secret;

use super::{LineOf, Listing, Page, Txn, Write};
use crate::request::{Error, Keys};

/// Computes the label that a record is found by from its value.
pub(super) type LabelOf<'f> = &'f dyn Fn(&Secret<Vec<u8>>) -> Result<String, Error>;

/// Selects some of a directory's names.
#[derive(Clone, Copy)]
pub(super) struct Wanted<'w> {
    /// The prefix of the names.
    pub(super) start: &'w str,
    /// The names must sort after this one.
    pub(super) after: &'w str,
    pub(super) names_max: usize,
}

impl Wanted<'_> {
    pub(super) const ALL: Self = Self { start: "", after: "", names_max: usize::MAX };
}

impl Txn {
    /// Returns the selected names, sorted.
    pub(super) fn names(
        &mut self,
        directory: &str,
        wanted: Wanted<'_>,
    ) -> Result<Vec<String>, Error> {
        let stored = self.stored_names(directory)?;
        self.note_directory(directory, stored.revision());
        Ok(self.with_own(directory, &stored, wanted))
    }

    /// Like [`Self::names`], for a reply. It leaves out damaged records, whose names are lost with
    /// their values, unless that would make the answer "not found".
    pub(super) fn keys(&mut self, directory: &str, wanted: Wanted<'_>) -> Result<Keys, Error> {
        let stored = self.stored_or_partial(directory, directory, &|name, _| Ok(name))?;
        self.note_directory(directory, stored.revision());
        let keys = match self.written_in(directory).is_empty() {
            true => stored.keys(wanted.start, wanted.after, wanted.names_max),
            false => self.with_own(directory, &stored, wanted).into_iter().collect(),
        };
        if stored.is_partial() && keys.is_empty() {
            return Err(Error::internal(DAMAGED));
        }
        self.has_partial_listing |= stored.is_partial();
        Ok(keys)
    }

    /// Returns whether a list of keys has left out damaged records.
    pub fn has_partial_listing(&self) -> bool {
        self.has_partial_listing
    }

    pub(super) fn peek_names(&self, directory: &str) -> Result<Vec<String>, Error> {
        Ok(self.with_own(directory, &*self.stored_names(directory)?, Wanted::ALL))
    }

    pub(super) fn first_listed<'n>(
        &mut self,
        directory: &str,
        mut names: impl Iterator<Item = &'n str>,
    ) -> Result<Option<&'n str>, Error> {
        let stored = self.stored_names(directory)?;
        self.note_directory(directory, stored.revision());
        let own = self.written_in(directory);
        Ok(names.find(|name| own.get(name).map_or_else(|| stored.contains(name), Option::is_some)))
    }

    pub(super) fn name_by_label(
        &mut self,
        directory: &str,
        label: &str,
        label_of: LabelOf<'_>,
    ) -> Result<Option<String>, Error> {
        let line = |name: String, value: Secret<Vec<u8>>| match name.ends_with('/') {
            // A directory's marker has no label.
            true => Ok(String::new()),
            false => Ok([&label_of(&value)?, AFTER_LABEL, &name].concat()),
        };
        // This cache key cannot be a directory's, because those end in a slash.
        let stored = self.stored(&[directory, AFTER_LABEL].concat(), directory, &line)?;
        self.note_directory(directory, stored.revision());
        let own = self.written_in(directory);
        for (name, value) in &own {
            if value.map(label_of).transpose()?.is_some_and(|own| own == label) {
                return Ok(Some((*name).to_owned()));
            }
        }
        let start = [label, AFTER_LABEL].concat();
        let mut names = stored.starting_with(&start, "").filter_map(|line| line.get(start.len()..));
        Ok(names.find(|name| !own.contains_key(name)).map(str::to_owned))
    }

    pub(super) fn stored_names(&self, directory: &str) -> Result<Arc<Listing>, Error> {
        self.stored(directory, directory, &|name, _| Ok(name))
    }

    /// Fails rather than leave out a damaged record, because the caller may act on what is missing.
    fn stored(
        &self,
        cached_as: &str,
        directory: &str,
        line: LineOf<'_>,
    ) -> Result<Arc<Listing>, Error> {
        let listing = self.stored_or_partial(cached_as, directory, line)?;
        if listing.is_partial() { Err(Error::internal(DAMAGED)) } else { Ok(listing) }
    }

    /// Uses the cached listing if no record was created or deleted. Otherwise it decrypts only the
    /// records that were written since.
    fn stored_or_partial(
        &self,
        cached_as: &str,
        directory: &str,
        line: LineOf<'_>,
    ) -> Result<Arc<Listing>, Error> {
        let revision = self.snapshot.directory(directory)?.revision;
        if revision == Revision::ABSENT {
            return Ok(EMPTY.clone());
        }
        // A pinned view may find a newer listing, which cannot show what has changed.
        let known = self.cache.listing(cached_as).filter(|known| known.revision() <= revision);
        let known = known.unwrap_or_else(|| EMPTY.clone());
        if known.revision() == revision {
            return Ok(known);
        }
        let listing = Arc::new(self.snapshot.listing(directory, &known, line)?);
        if !listing.is_partial() {
            self.cache.insert_listing(self.generation, cached_as, listing.clone());
        }
        Ok(listing)
    }

    fn with_own(&self, directory: &str, stored: &Listing, wanted: Wanted<'_>) -> Vec<String> {
        let Wanted { start, after, names_max } = wanted;
        let own = self.written_in(directory);
        let found = stored.starting_with(start, after);
        let mut names = Vec::with_capacity(found.len().min(names_max));
        let kept = found.filter(|name| !own.contains_key(name));
        names.extend(kept.take(names_max).map(str::to_owned));
        if !own.is_empty() {
            let put = own.iter().filter(|(_, put)| put.is_some()).map(|(name, _)| *name);
            let put = put.filter(|name| name.starts_with(start) && *name > after);
            names.extend(put.map(str::to_owned));
            names.sort_unstable();
            names.truncate(names_max);
        }
        names
    }

    pub(super) fn page(
        &mut self,
        directory: &str,
        after: Option<&str>,
        names_max: usize,
    ) -> Result<Page, Error> {
        let own = self.written_in(directory);
        let deleted = own.values().filter(|put| put.is_none()).count();
        // One extra name shows whether this is the last page.
        let asked = names_max.saturating_add(deleted).saturating_add(1);
        let (state, mut names) = self.snapshot.names(directory, after, asked)?;
        let is_all = names.len() < asked;
        names.retain(|name| own.get(name.as_str()).is_none_or(Option::is_some));
        if is_all {
            let listed: BTreeSet<&str> = names.iter().map(String::as_str).collect();
            let put = own.iter().filter(|(name, put)| put.is_some() && !listed.contains(*name));
            let put: Vec<String> = put.map(|(name, _)| (*name).to_owned()).collect();
            names.extend(put);
        }
        let is_last = is_all && names.len() <= names_max;
        names.truncate(names_max);
        if is_last {
            self.note_directory(directory, state.revision);
        }
        Ok(Page { names, is_last })
    }

    /// Returns this transaction's writes in a directory by name, with `None` for a deletion.
    fn written_in(&self, directory: &str) -> BTreeMap<&str, Option<&Secret<Vec<u8>>>> {
        let writes = self.work.kept.iter().chain(&self.writes);
        let writes = writes.filter(|(key, _)| key.directory() == directory);
        let written = writes.map(|(key, write)| match write {
            Write::Put(value) => (key.name(), Some(value)),
            Write::Delete => (key.name(), None),
        });
        written.collect()
    }

    /// As with records, the first revision seen counts.
    fn note_directory(&mut self, directory: &str, revision: Revision) {
        self.work.directories_only_checked.remove(directory);
        self.work.directories.entry(directory.to_owned()).or_insert(revision);
    }
}

/// Every request lists several directories that are nearly always empty.
static EMPTY: LazyLock<Arc<Listing>> = LazyLock::new(|| Arc::new(Listing::empty()));

const DAMAGED: &str = "a directory holds a damaged record (docs/runbooks/damaged-data.md)";

/// Separates a label from its record's name.
const AFTER_LABEL: &str = "\0";
