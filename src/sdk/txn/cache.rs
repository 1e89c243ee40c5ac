//! The node's cache of parsed records and directory listings.

use std::any::Any;
use std::hash::{Hash, RandomState};
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use lru::LruCache;
use parking_lot::{Mutex, MutexGuard, RwLock};
use strongroom_base::record::Revision;

use super::Listing;
use crate::key::Key;
use crate::memo::MemoCaches;

/// Caches parsed records and directory listings by revision. It is never stale, because the stored
/// revision is looked up before a cached value is used. It is cleared on seal, because it holds
/// plaintext.
///
/// An old listing is reused to build the next one. That relies on revisions only rising, even
/// across a restore.
///
/// Beyond a few megabytes, a record is admitted only on its second miss, and [`Self::sweep`] evicts
/// unused ones. So a client that reads every secret once neither fills memory nor evicts tokens and
/// policies.
///
/// A request reads about ten records, so they are divided among shards with a lock each. The limits
/// apply to all shards together, and an insertion evicts from its own.
pub struct RecordCache {
    /// The generation rises each time the cache is cleared, so that older transactions cannot insert
    /// into it. The memo caches are replaced then, so that values from those transactions end with
    /// them.
    current: RwLock<(u64, Arc<MemoCaches>)>,
    shards: Box<[Mutex<Records>]>,
    /// The memory of the records in all shards.
    parsed_bytes: AtomicUsize,
    listings: Mutex<Listings>,
}

struct Records {
    by_key: LruCache<Key, Parsed, RandomState>,
    /// A counter that rises with each insertion and each sweep.
    tick: u64,
    /// The tick of the last sweep.
    swept: u64,
    doorkeeper: Doorkeeper,
    generation: u64,
}

struct Listings {
    by_directory: LruCache<String, Listed, RandomState>,
    /// The memory of all listings.
    names_bytes: usize,
    /// The number of sweeps so far.
    sweeps: u64,
    generation: u64,
}

struct Parsed {
    revision: Revision,
    value: Cached,
    /// [`Records::tick`] when it was last moved to the front.
    promoted: u64,
    /// The approximate size in memory.
    bytes: usize,
}

struct Listed {
    listing: Arc<Listing>,
    /// [`Listings::sweeps`] when it was last used.
    asked: u64,
    /// The approximate size in memory, including the directory's name, which a client chooses.
    bytes: usize,
}

/// Remembers the hashes of recently missed keys (after Einziger, Friedman and Manes, *TinyLFU*, 2017).
///
/// The table is set-associative, and a full set replaces a pseudo-random member. With one slot for
/// each hash, two colliding keys that every request reads in turn would never be admitted.
#[derive(Default)]
struct Doorkeeper {
    /// Empty until it is needed. Zero marks a free slot.
    sets: Vec<[u64; DOORKEEPER_WAYS]>,
    misses: u64,
}

type Cached = Arc<dyn Any + Send + Sync>;

impl Default for RecordCache {
    fn default() -> Self {
        Self::with_shards(SHARDS)
    }
}

impl RecordCache {
    /// Creates an empty cache. `count` must not be zero.
    pub(super) fn with_shards(count: usize) -> Self {
        Self {
            current: RwLock::default(),
            shards: (0..count).map(|_| Mutex::new(Records::new(0))).collect(),
            parsed_bytes: AtomicUsize::new(0),
            listings: Mutex::new(Listings::new(0)),
        }
    }

    /// Drops everything, including what running transactions would still insert.
    pub fn clear(&self) {
        let mut current = self.current.write();
        let generation = current.0 + 1;
        *current = (generation, Arc::default());
        for records in &self.shards {
            let old = std::mem::replace(&mut *records.lock(), Records::new(generation));
            self.release(old.by_key.iter().map(|(_, parsed)| parsed.bytes).sum());
        }
        *self.listings.lock() = Listings::new(generation);
    }

    /// Returns the current generation, for [`Self::insert`], and its memo caches.
    pub(super) fn current(&self) -> (u64, Arc<MemoCaches>) {
        self.current.read().clone()
    }

    pub(super) fn get<T: Send + Sync + 'static>(
        &self,
        key: &Key,
        revision: Revision,
    ) -> Option<Arc<T>> {
        let value = {
            let mut records = self.shard(key);
            let tick = records.tick;
            let parsed =
                records.by_key.peek_mut(key).filter(|parsed| parsed.revision == revision)?;
            let value = parsed.value.clone();
            // Only insertions and sweeps evict, so one promotion between them is enough. Promoting
            // a hot record on every read would slow all threads.
            if parsed.promoted != tick {
                parsed.promoted = tick;
                records.by_key.promote(key);
            }
            value
        };
        value.downcast().ok()
    }

    /// Offers a value to the cache. It is not kept if the cache was cleared since `generation`.
    pub(super) fn insert(
        &self,
        generation: u64,
        key: Key,
        revision: Revision,
        value: Cached,
        value_bytes: usize,
    ) {
        let bytes = ENTRY_BYTES_MIN + key.path().len() + value_bytes;
        let mut records = self.shard(&key);
        let has_room = self.parsed_bytes() < UNUSED_BYTES_MAX;
        if records.generation != generation || !(has_room || records.admits(&key)) {
            return;
        }
        self.parsed_bytes.fetch_add(bytes, Ordering::Relaxed);
        records.tick += 1;
        let promoted = records.tick;
        let replaced = records.by_key.put(key, Parsed { revision, value, promoted, bytes });
        self.release(replaced.as_ref().map_or(0, |parsed| parsed.bytes));
        while self.parsed_bytes() > PARSED_BYTES_MAX
            && let Some((_, oldest)) = records.by_key.pop_lru()
        {
            self.release(oldest.bytes);
        }
        // Free the replaced value after releasing the lock.
        drop(records);
    }

    /// Evicts records and memoized values that were not used since the last sweep, and listings
    /// that were not used for several, until little is left. It may take a tenth of a second, but
    /// does not hold up requests.
    pub fn sweep(&self) {
        self.current().1.sweep();
        // Free each entry without holding the lock.
        std::iter::from_fn(|| self.listings.lock().take_unused()).for_each(drop);
        self.listings.lock().sweeps += 1;
        let is_small = || self.parsed_bytes() <= UNUSED_BYTES_MAX;
        for records in &self.shards {
            let unused = || if is_small() { None } else { records.lock().take_unused() };
            std::iter::from_fn(unused).for_each(|(_, parsed)| self.release(parsed.bytes));
        }
        for records in &self.shards {
            let mut records = records.lock();
            records.tick += 1;
            records.swept = records.tick;
            if is_small() {
                // The LRU cache shrinks its table only when its capacity changes.
                let kept = NonZeroUsize::MIN.saturating_add(records.by_key.len());
                records.by_key.resize(kept);
                records.by_key.resize(NonZeroUsize::MAX);
            }
        }
    }

    /// Returns the last listing that was cached under this name, whatever its revision.
    pub(super) fn listing(&self, directory: &str) -> Option<Arc<Listing>> {
        let listings = &mut *self.listings.lock();
        let listed = listings.by_directory.get_mut(directory)?;
        listed.asked = listings.sweeps;
        Some(listed.listing.clone())
    }

    /// Caches a listing, unless it alone exceeds the limit or the cache was cleared since
    /// `generation`.
    pub(super) fn insert_listing(&self, generation: u64, directory: &str, listing: Arc<Listing>) {
        let bytes = ENTRY_BYTES_MIN + directory.len() + listing.bytes();
        if bytes > NAMES_BYTES_MAX {
            return;
        }
        let mut listings = self.listings.lock();
        if listings.generation != generation {
            return;
        }
        listings.names_bytes += bytes;
        let listed = Listed { listing, asked: listings.sweeps, bytes };
        let replaced = listings.by_directory.put(directory.to_owned(), listed);
        listings.names_bytes -= replaced.map_or(0, |listed| listed.bytes);
        while listings.names_bytes > NAMES_BYTES_MAX
            || listings.by_directory.len() > DIRECTORIES_MAX
        {
            let Some((_, oldest)) = listings.by_directory.pop_lru() else { break };
            listings.names_bytes -= oldest.bytes;
        }
    }

    fn shard(&self, key: &Key) -> MutexGuard<'_, Records> {
        // The doorkeeper chooses its set by the low bits.
        let number = usize::try_from(key.hash_in_memory() >> 48).unwrap_or_default();
        #[expect(clippy::indexing_slicing, reason = "a remainder is below the length")]
        let records = &self.shards[number % self.shards.len()];
        records.lock()
    }

    fn parsed_bytes(&self) -> usize {
        self.parsed_bytes.load(Ordering::Relaxed)
    }

    fn release(&self, bytes: usize) {
        self.parsed_bytes.fetch_sub(bytes, Ordering::Relaxed);
    }
}

impl Records {
    fn new(generation: u64) -> Self {
        let (by_key, doorkeeper) = (unbounded(), Doorkeeper::default());
        Self { by_key, tick: 0, swept: 0, doorkeeper, generation }
    }

    fn admits(&mut self, key: &Key) -> bool {
        self.by_key.contains(key) || self.doorkeeper.note(key)
    }

    fn take_unused(&mut self) -> Option<(Key, Parsed)> {
        let (_, oldest) = self.by_key.peek_lru()?;
        if oldest.promoted >= self.swept { None } else { self.by_key.pop_lru() }
    }
}

impl Listings {
    fn new(generation: u64) -> Self {
        Self { by_directory: unbounded(), names_bytes: 0, sweeps: 0, generation }
    }

    fn take_unused(&mut self) -> Option<(String, Listed)> {
        let (_, oldest) = self.by_directory.peek_lru()?;
        if self.names_bytes <= UNUSED_BYTES_MAX || self.sweeps < oldest.asked + LISTING_SWEEPS {
            return None;
        }
        self.names_bytes -= oldest.bytes;
        self.by_directory.pop_lru()
    }
}

impl Doorkeeper {
    /// Returns whether the key was noted before, and forgets it if so.
    fn note(&mut self, key: &Key) -> bool {
        self.sets.resize(DOORKEEPER_SETS, [0; DOORKEEPER_WAYS]);
        let index = |hash: u64, len: usize| usize::try_from(hash % len as u64).unwrap_or_default();
        let hash = key.hash_in_memory();
        let Some(set) = self.sets.get_mut(index(hash, DOORKEEPER_SETS)) else { return false };
        if let Some(noted) = set.iter_mut().find(|noted| **noted == hash) {
            *noted = 0;
            return true;
        }
        self.misses += 1;
        let victim = (hash ^ self.misses).wrapping_mul(GOLDEN_RATIO) >> 48;
        let free = set.iter().position(|noted| *noted == 0);
        if let Some(slot) = set.get_mut(free.unwrap_or_else(|| index(victim, DOORKEEPER_WAYS))) {
            *slot = hash;
        }
        false
    }
}

/// The callers enforce the bounds, because a bounded `LruCache` allocates all its memory at once.
/// Clients choose the names, so the hashes must be unpredictable.
fn unbounded<K: Eq + Hash, V>() -> LruCache<K, V, RandomState> {
    LruCache::unbounded_with_hasher(RandomState::new())
}

/// With this many, the few records that every request reads seldom share a lock.
const SHARDS: usize = 32;

/// The limit for all records, which is about 80,000 tokens.
const PARSED_BYTES_MAX: usize = 128 << 20;

/// A sweep keeps this many bytes of records, and as many of listings, whether they are used or not.
const UNUSED_BYTES_MAX: usize = 2 << 20;

/// The doorkeepers have 16,384 slots in all. Of a million records that are read in turn, they admit
/// hardly any.
const DOORKEEPER_SETS: usize = 2048 / SHARDS;

const DOORKEEPER_WAYS: usize = 8;

/// The multiplier of Fibonacci hashing.
const GOLDEN_RATIO: u64 = 0x9E37_79B9_7F4A_7C15;

/// The overhead of a record or listing, in addition to its name and content.
const ENTRY_BYTES_MIN: usize = 256;

/// The limit for all listings, which is a million names of eight letters.
const NAMES_BYTES_MAX: usize = 36 << 20;

/// The number of sweeps that an unused listing survives. A million names take a second to list
/// again, so a client that lists once a minute should find them cached.
const LISTING_SWEEPS: u64 = 6;

/// The limit on cached listings, most of which are empty or short.
const DIRECTORIES_MAX: usize = 16_384;

#[cfg(test)]
mod tests;
