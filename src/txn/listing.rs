//! All of a directory in memory, so that after a change only what has changed is decrypted.

use std::ops::Range;

use crate::record::{Revision, StoredKey};
use crate::request::Error;

/// A line for each record of a directory, sorted: its name, unless it was made of something else.
pub struct Listing {
    /// The directory's.
    revision: Revision,
    /// The highest of its records': one that was written since has a higher one.
    newest: Revision,
    /// Sorted, in memory too: to jump about in it made a list of 10,000 a third dearer.
    lines: Lines,
    /// In the store's order.
    records: Vec<Record>,
}

struct Record {
    /// Of the stored key, the half that is not the directory's.
    key: [u8; 16],
    /// Which of the lines is its own.
    line: u32,
}

impl Listing {
    /// Of a directory that is not there.
    pub const EMPTY: Self = Self {
        revision: Revision::ABSENT,
        newest: Revision::ABSENT,
        lines: Lines::EMPTY,
        records: Vec::new(),
    };

    /// The directory's, at the point at which it was listed.
    pub fn revision(&self) -> Revision {
        self.revision
    }

    /// Sorted.
    pub fn lines(&self) -> impl Iterator<Item = &str> {
        self.lines.all()
    }

    /// Those that are greater than `after`, where that is not empty; sorted. Costs what it returns, and
    /// the logarithm of how many there are.
    pub fn starting_with<'l>(
        &'l self,
        start: &str,
        after: &str,
    ) -> impl ExactSizeIterator<Item = &'l str> + use<'l> {
        let mut found = self.lines.spans.as_slice();
        // What is empty is not compared with: its address is none, for which the `memcmp` of AVX-512
        // is many times slower.
        if !after.is_empty() {
            found = self.lines.parted(found, |line| line <= after).1;
        }
        if !start.is_empty() {
            found = self.lines.parted(found, |line| line < start).1;
            found = self.lines.parted(found, |line| line.starts_with(start)).0;
        }
        found.iter().map(|span| self.lines.at(span))
    }

    pub fn contains(&self, line: &str) -> bool {
        self.lines.spans.binary_search_by(|span| self.lines.at(span).cmp(line)).is_ok()
    }

    /// What it takes in memory.
    pub fn bytes(&self) -> usize {
        self.lines.text.len() + self.records.len() * (size_of::<Record>() + size_of::<Span>())
    }

    /// Begins the listing of the same directory at a later point.
    pub fn successor(&self) -> Successor<'_> {
        let known = self.records.len();
        Successor {
            known: self,
            ahead: &self.records,
            is_kept: vec![false; known],
            added: Lines::EMPTY,
            records: Vec::with_capacity(known + known / 16),
            newest: Revision::ABSENT,
        }
    }
}

/// A [`Listing`] that is being made.
pub struct Successor<'k> {
    known: &'k Listing,
    /// Its records that the store has not come to yet.
    ahead: &'k [Record],
    /// For each of its lines.
    is_kept: Vec<bool>,
    /// Of records that were written since, in the store's order.
    added: Lines,
    /// Their lines are counted through the known ones, and on through `added`.
    records: Vec<Record>,
    newest: Revision,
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
        let key = key.0.last_chunk::<16>().copied().unwrap_or_default();
        while let [known, rest @ ..] = self.ahead
            && u128::from_be_bytes(known.key) < u128::from_be_bytes(key)
        {
            self.ahead = rest;
        }
        let known = self.ahead.first().filter(|known| known.key == key);
        let line = if let Some(known) = known
            && revision <= self.known.newest
            && let Some(is_kept) = self.is_kept.get_mut(known.line as usize)
        {
            *is_kept = true;
            known.line
        } else {
            narrow(self.is_kept.len() + self.added.push(&line()?)? as usize)?
        };
        self.records.push(Record { key, line });
        self.newest = self.newest.max(revision);
        Ok(())
    }

    /// `revision` is the directory's, at the point at which its records were shown.
    ///
    /// # Errors
    /// Where the lines take more than 4 GiB.
    pub fn finish(self, revision: Revision) -> Result<Listing, Error> {
        let Self {
            known: Listing { lines: known, .. }, is_kept, added, mut records, newest, ..
        } = self;
        let mut lines = Lines {
            text: String::with_capacity(known.text.len() + added.text.len()),
            spans: Vec::with_capacity(records.len()),
        };
        let mut moved_to = vec![0; is_kept.len() + added.spans.len()];
        let mut take = |line: &str, from: usize| {
            let to = lines.push(line)?;
            moved_to.get_mut(from).into_iter().for_each(|place| *place = to);
            Ok::<_, Error>(())
        };
        let mut added: Vec<_> = added.all().zip(is_kept.len()..).collect();
        added.sort_unstable();
        let mut added = added.into_iter().peekable();
        for ((line, from), _) in known.all().zip(0..).zip(is_kept).filter(|(_, is_kept)| *is_kept) {
            while let Some((added, from)) = added.next_if(|(added, _)| *added < line) {
                take(added, from)?;
            }
            take(line, from)?;
        }
        added.try_for_each(|(added, from)| take(added, from))?;
        for record in &mut records {
            record.line = moved_to.get(record.line as usize).copied().unwrap_or_default();
        }
        lines.text.shrink_to_fit();
        records.shrink_to_fit();
        Ok(Listing { revision, newest, lines, records })
    }
}

/// Many short texts in two allocations.
struct Lines {
    text: String,
    spans: Vec<Span>,
}

/// Where a line is in [`Lines::text`].
type Span = Range<u32>;

impl Lines {
    const EMPTY: Self = Self { text: String::new(), spans: Vec::new() };

    /// Returns how many were there before it.
    fn push(&mut self, line: &str) -> Result<u32, Error> {
        let (before, start) = (narrow(self.spans.len())?, narrow(self.text.len())?);
        self.text.push_str(line);
        self.spans.push(start..narrow(self.text.len())?);
        Ok(before)
    }

    fn all(&self) -> impl Iterator<Item = &str> {
        self.spans.iter().map(|span| self.at(span))
    }

    fn at(&self, span: &Span) -> &str {
        self.text.get(span.start as usize..span.end as usize).unwrap_or_default()
    }

    /// Of some that are sorted, those before a point, and the others.
    fn parted<'s>(
        &self,
        sorted: &'s [Span],
        is_before: impl Fn(&str) -> bool,
    ) -> (&'s [Span], &'s [Span]) {
        sorted.split_at(sorted.partition_point(|span| is_before(self.at(span))))
    }
}

fn narrow(number: usize) -> Result<u32, Error> {
    u32::try_from(number).map_err(Error::internal)
}

#[cfg(test)]
pub(super) mod tests;
