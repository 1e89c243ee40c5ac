//! All of a directory in memory, so that after a change only what has changed is decrypted.

use crate::record::{Revision, StoredKey};
use crate::request::Error;

/// A line for each record of a directory, sorted: its name, unless it was made of something else.
pub struct Listing {
    /// The directory's.
    revision: Revision,
    /// The highest of its records': one that was written since has a higher one.
    newest: Revision,
    /// All lines in the store's order, with nothing between them.
    text: String,
    /// In the store's order.
    records: Vec<Line>,
    /// Indices of `records`, in the order of their lines.
    sorted: Vec<u32>,
}

#[derive(Clone, Copy)]
struct Line {
    /// Of the stored key, the half that is not the directory's.
    key: [u8; 16],
    /// In [`Listing::text`]; it begins where the one before ends.
    end: u32,
}

impl Listing {
    /// Of a directory that is not there.
    pub const EMPTY: Self = Self {
        revision: Revision::ABSENT,
        newest: Revision::ABSENT,
        text: String::new(),
        records: Vec::new(),
        sorted: Vec::new(),
    };

    /// The directory's, at the point at which it was listed.
    pub fn revision(&self) -> Revision {
        self.revision
    }

    /// Sorted.
    pub fn lines(&self) -> impl Iterator<Item = &str> {
        self.sorted.iter().map(|index| self.line(*index))
    }

    /// Those that are greater than `after`, where that is not empty; sorted. Costs what it returns, and
    /// the logarithm of how many there are.
    pub fn starting_with<'l>(
        &'l self,
        start: &str,
        after: &str,
    ) -> impl ExactSizeIterator<Item = &'l str> + use<'l> {
        let mut found = self.sorted.as_slice();
        // What is empty is not compared with: its address is none, for which the `memcmp` of AVX-512
        // is many times slower.
        if !after.is_empty() {
            found = self.parted(found, |line| line <= after).1;
        }
        if !start.is_empty() {
            found = self.parted(found, |line| line < start).1;
            found = self.parted(found, |line| line.starts_with(start)).0;
        }
        found.iter().map(|index| self.line(*index))
    }

    pub fn contains(&self, line: &str) -> bool {
        self.sorted.binary_search_by(|index| self.line(*index).cmp(line)).is_ok()
    }

    /// What it takes in memory.
    pub fn bytes(&self) -> usize {
        self.text.len() + self.records.len() * (size_of::<Line>() + size_of::<u32>())
    }

    /// Begins the listing of the same directory at a later point.
    pub fn successor(&self) -> Successor<'_> {
        let room = |length: usize| length + length / 16;
        let text = String::with_capacity(room(self.text.len()));
        let records = Vec::with_capacity(room(self.records.len()));
        Successor {
            known: self,
            kept: Vec::with_capacity(self.records.len()),
            added: Vec::new(),
            next: Self { text, records, ..Self::EMPTY },
        }
    }

    /// Those of some sorted indices whose lines are before a point, and the others.
    fn parted<'i>(
        &self,
        sorted: &'i [u32],
        is_before: impl Fn(&str) -> bool,
    ) -> (&'i [u32], &'i [u32]) {
        sorted.split_at(sorted.partition_point(|index| is_before(self.line(*index))))
    }

    fn line(&self, index: u32) -> &str {
        let end = |index: u32| self.records.get(index as usize).map_or(0, |line| line.end as usize);
        self.text.get(index.checked_sub(1).map_or(0, end)..end(index)).unwrap_or_default()
    }
}

/// A [`Listing`] that is being made.
pub struct Successor<'k> {
    known: &'k Listing,
    /// For each known record that was passed, its index in `next`; `None`: gone, or written since.
    kept: Vec<Option<u32>>,
    /// Indices in `next` of all others.
    added: Vec<u32>,
    next: Listing,
}

impl Successor<'_> {
    /// Takes the directory's next record, in the store's order. `line` is asked only for one that
    /// was written since the known listing.
    ///
    /// # Errors
    /// Those of `line`, and where the lines take more than 4 GiB.
    pub fn push(
        &mut self,
        key: &StoredKey,
        revision: Revision,
        line: impl FnOnce() -> Result<String, Error>,
    ) -> Result<(), Error> {
        let narrow = |number: usize| u32::try_from(number).map_err(Error::internal);
        let key = key.0.last_chunk::<16>().copied().unwrap_or_default();
        let index = narrow(self.next.records.len())?;
        let order = |line: &Line| u128::from_be_bytes(line.key).cmp(&u128::from_be_bytes(key));
        let known = self.known;
        while known.records.get(self.kept.len()).is_some_and(|line| order(line).is_lt()) {
            self.kept.push(None);
        }
        let was_there = known.records.get(self.kept.len()).is_some_and(|line| line.key == key);
        if was_there && revision <= known.newest {
            self.next.text.push_str(known.line(narrow(self.kept.len())?));
            self.kept.push(Some(index));
        } else {
            self.next.text.push_str(&line()?);
            self.added.push(index);
        }
        self.next.records.push(Line { key, end: narrow(self.next.text.len())? });
        self.next.newest = self.next.newest.max(revision);
        Ok(())
    }

    /// `revision` is the directory's, at the point at which its records were shown.
    pub fn finish(self, revision: Revision) -> Listing {
        let Self { known, kept, mut added, mut next } = self;
        added.sort_unstable_by_key(|index| next.line(*index));
        let kept = known.sorted.iter().filter_map(|index| *kept.get(*index as usize)?);
        let kept: Vec<u32> = kept.collect();
        // Few were added, as a rule: their places are searched for, and the others not looked at.
        let (mut sorted, mut rest) = (Vec::with_capacity(next.records.len()), kept.as_slice());
        for index in added {
            let before = rest.partition_point(|other| next.line(*other) < next.line(index));
            sorted.extend_from_slice(rest.split_off(..before).unwrap_or_default());
            sorted.push(index);
        }
        sorted.extend_from_slice(rest);
        next.text.shrink_to_fit();
        next.records.shrink_to_fit();
        Listing { revision, sorted, ..next }
    }
}

#[cfg(test)]
pub(super) mod tests;
