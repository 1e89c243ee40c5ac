//! The MACs that this node has just made of its own entries: as it applies one, a comparison tells what
//! an HMAC over all of it would.
//!
//! **Invariant:** only what was computed under this key is kept, and it counts for the very same bytes alone.

use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;

use crate::crypto::equal;

/// With a place for each by its MAC: who comes to one that is taken takes it over.
pub(super) struct OwnMacs(Box<[Mutex<Option<Made>>]>);

struct Made {
    /// Encoded: ciphertext.
    batch: Bytes,
    mac: [u8; 32],
}

impl OwnMacs {
    pub(super) fn new() -> Self {
        Self(std::iter::repeat_with(Mutex::default).take(PLACES).collect())
    }

    pub(super) fn keep(&self, batch: &Bytes, mac: [u8; 32]) {
        if batch.len() <= BATCH_BYTES_MAX
            && let Some(mut place) = self.place(&mac)
        {
            *place = Some(Made { batch: batch.clone(), mac });
        }
    }

    /// Whether this MAC was made here, of this batch. It is forgotten then.
    pub(super) fn take(&self, batch: &[u8], mac: &[u8]) -> bool {
        let Some(mut place) = self.place(mac) else { return false };
        place.take_if(|made| equal(&made.mac, mac)).is_some_and(|made| made.batch == batch)
    }

    fn place(&self, mac: &[u8]) -> Option<MutexGuard<'_, Option<Made>>> {
        let place = usize::from(u16::from_be_bytes(*mac.first_chunk()?)) % PLACES;
        Some(self.0.get(place)?.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

/// Many more than are usually under way.
const PLACES: usize = 1024;

/// Those that are never applied stay until their place is taken: 8 MiB at most.
const BATCH_BYTES_MAX: usize = 8 << 10;

#[cfg(test)]
mod tests;
