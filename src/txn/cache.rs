use std::any::Any;
use std::hash::RandomState;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use lru::LruCache;

use super::Listing;
use crate::key::Key;
use crate::record::Revision;

/// Parsed records and the names in directories, each valid while what is stored has the same
/// revision. Never a source of staleness: the revision is looked up before a cached value is used.
/// An older listing spares the next one work, which relies on revisions that only rise, through a
/// restore too. Dropped on seal, because it holds plaintext.
#[derive(Default)]
pub struct RecordCache(Mutex<Records>);

struct Records {
    by_key: LruCache<Key, Parsed, RandomState>,
    /// What all of these take.
    parsed_bytes: usize,
    /// How many were ever put in.
    inserted: u64,
    by_directory: LruCache<String, Arc<Listing>, RandomState>,
    /// What the names of all directories take.
    names_bytes: usize,
    /// Raised by every clearing: what a transaction of before it has parsed is not kept.
    generation: u64,
}

struct Parsed {
    revision: Revision,
    value: Cached,
    /// [`Records::inserted`] when it was last moved to the front.
    promoted: u64,
    /// In memory, roughly.
    bytes: usize,
}

type Cached = Arc<dyn Any + Send + Sync>;

impl RecordCache {
    pub fn clear(&self) {
        let mut records = self.lock();
        *records = Records { generation: records.generation + 1, ..Records::default() };
    }

    /// Of what is kept from now on; see [`Self::insert`].
    pub(super) fn generation(&self) -> u64 {
        self.lock().generation
    }

    pub(super) fn get<T: Send + Sync + 'static>(
        &self,
        key: &Key,
        revision: Revision,
    ) -> Option<Arc<T>> {
        let value = {
            let mut records = self.lock();
            let inserted = records.inserted;
            let parsed =
                records.by_key.peek_mut(key).filter(|parsed| parsed.revision == revision)?;
            let value = parsed.value.clone();
            // Only newcomers push others out. To move what all threads ask for is slow for each.
            if parsed.promoted != inserted {
                parsed.promoted = inserted;
                records.by_key.promote(key);
            }
            value
        };
        value.downcast().ok()
    }

    /// Keeps a value, unless all was dropped since `generation` was asked for.
    pub(super) fn insert(
        &self,
        generation: u64,
        key: Key,
        revision: Revision,
        value: Cached,
        stored_bytes: usize,
    ) {
        let bytes = PARSED_BYTES_MIN + key.path().len() + stored_bytes * 2;
        let mut records = self.lock();
        if records.generation != generation {
            return;
        }
        records.parsed_bytes += bytes;
        records.inserted += 1;
        let promoted = records.inserted;
        let replaced = records.by_key.put(key, Parsed { revision, value, promoted, bytes });
        records.parsed_bytes -= replaced.map_or(0, |parsed| parsed.bytes);
        while records.parsed_bytes > PARSED_BYTES_MAX
            && let Some((_, oldest)) = records.by_key.pop_lru()
        {
            records.parsed_bytes -= oldest.bytes;
        }
    }

    /// The last that was kept under this name, of whatever revision.
    pub(super) fn listing(&self, directory: &str) -> Option<Arc<Listing>> {
        self.lock().by_directory.get(directory).cloned()
    }

    /// As [`Self::insert`]. One that alone takes more than all may is not kept.
    pub(super) fn insert_listing(&self, generation: u64, directory: &str, listing: Arc<Listing>) {
        let bytes = listing.bytes();
        if bytes > NAMES_BYTES_MAX {
            return;
        }
        let mut records = self.lock();
        if records.generation != generation {
            return;
        }
        records.names_bytes += bytes;
        let replaced = records.by_directory.put(directory.to_owned(), listing);
        records.names_bytes -= replaced.map_or(0, |listing| listing.bytes());
        while records.names_bytes > NAMES_BYTES_MAX || records.by_directory.len() > DIRECTORIES_MAX
        {
            let Some((_, oldest)) = records.by_directory.pop_lru() else { break };
            records.names_bytes -= oldest.bytes();
        }
    }

    fn lock(&self) -> MutexGuard<'_, Records> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Default for Records {
    fn default() -> Self {
        // Bounded by who fills it: a cache with a bound of its own takes the memory for it at once.
        // Names are chosen by clients, hence hashes that they cannot know.
        Self {
            by_key: LruCache::unbounded_with_hasher(RandomState::new()),
            by_directory: LruCache::unbounded_with_hasher(RandomState::new()),
            parsed_bytes: 0,
            inserted: 0,
            names_bytes: 0,
            generation: 0,
        }
    }
}

/// Of all records: some 80,000 tokens.
const PARSED_BYTES_MAX: usize = 128 << 20;

/// Of one, beside its name and what it holds.
const PARSED_BYTES_MIN: usize = 256;

/// Of all directories: a million names of eight letters.
const NAMES_BYTES_MAX: usize = 36 << 20;

/// Most are empty or have few names.
const DIRECTORIES_MAX: usize = 16_384;

#[cfg(test)]
mod tests;
