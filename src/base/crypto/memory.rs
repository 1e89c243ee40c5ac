//! Keeps keys in pages that are neither swapped out nor included in core dumps.
//!
//! **Invariant:** each key has a page to itself, so that unlocking one never unlocks another.
#![expect(unsafe_code, reason = "the system calls for memory take addresses")]

use std::fmt;
use std::io;
use std::mem::MaybeUninit;
use std::ptr::NonNull;
use std::sync::atomic::{AtomicBool, Ordering};

use zeroize::Zeroize as _;

use crate::platform;
use crate::rng::Rng;

/// A 256-bit key in a page of its own: locked into memory, left out of core dumps, zeroed when
/// dropped. Has no `Clone` and no `PartialEq`, on purpose.
pub struct LockedKey(Locked<[u8; KEY_BYTES]>);

impl LockedKey {
    /// The caller zeroes its copy.
    pub fn new(key: &[u8; KEY_BYTES]) -> Self {
        let mut locked = Locked::new([0; KEY_BYTES]);
        locked.expose_mut().copy_from_slice(key);
        Self(locked)
    }

    pub fn generate(rng: &dyn Rng) -> Self {
        let mut locked = Locked::new([0; KEY_BYTES]);
        rng.fill(locked.expose_mut());
        Self(locked)
    }

    /// `None` where it is not 32 bytes long. The caller zeroes its copy.
    pub fn from_slice(key: &[u8]) -> Option<Self> {
        key.try_into().ok().map(Self::new)
    }

    /// The key itself. Every call is a place to review.
    pub fn expose(&self) -> &[u8; KEY_BYTES] {
        self.0.expose()
    }
}

/// As a [`LockedKey`], for what is made of one. Only the value's own bytes are in the page, not what it points to.
pub struct Locked<T> {
    value: NonNull<T>,
    /// Where the system had no page to give, on the heap.
    is_mapped: bool,
}

impl<T> Locked<T> {
    pub fn new(value: T) -> Self {
        const { assert!(size_of::<T>() > 0 && align_of::<T>() <= PAGE_BYTES_MIN) };
        let Some(page) = platform::map_page(size_of::<T>()) else {
            IS_LOCKED.store(false, Ordering::Relaxed);
            return Self { value: Box::leak(Box::new(value)).into(), is_mapped: false };
        };
        // SAFETY: it was just mapped with this length.
        if !unsafe { platform::lock_page(page, size_of::<T>()) } {
            IS_LOCKED.store(false, Ordering::Relaxed);
        }
        let page = page.cast::<T>();
        // SAFETY: it is large enough, aligned, and holds nothing yet.
        unsafe { page.write(value) };
        Self { value: page, is_mapped: true }
    }

    pub fn expose(&self) -> &T {
        // SAFETY: `value` was written by `new` and lives until drop, and writing needs `&mut self`.
        unsafe { self.value.as_ref() }
    }

    fn expose_mut(&mut self) -> &mut T {
        // SAFETY: as in `expose`, and `&mut self` means that nobody reads.
        unsafe { self.value.as_mut() }
    }
}

impl<T> Drop for Locked<T> {
    fn drop(&mut self) {
        let mut place = self.value.cast::<MaybeUninit<T>>();
        // SAFETY: the value is dropped once, and after that its place is taken for mere bytes.
        unsafe {
            self.value.drop_in_place();
            place.as_mut().zeroize();
        }
        if self.is_mapped {
            // SAFETY: mapped by `new` with this length, and nothing points to it any more.
            // Unmapping unlocks.
            let unmapped = unsafe { platform::unmap_page(place.cast(), size_of::<T>()) };
            debug_assert!(unmapped, "the mapping was ours");
        } else {
            // SAFETY: leaked by `new` from a box of the same layout.
            drop(unsafe { Box::from_raw(place.as_ptr()) });
        }
    }
}

// SAFETY: it owns its value, as a box does.
unsafe impl<T: Send> Send for Locked<T> {}
// SAFETY: as above; shared access only reads.
unsafe impl<T: Sync> Sync for Locked<T> {}

impl fmt::Debug for LockedKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("LockedKey(..)")
    }
}

/// Keeps this process's memory out of core dumps and away from debuggers of the same user, and
/// lets it lock as much memory as it may. To be called before the first secret is read.
///
/// # Errors
/// Where the system refuses to turn core dumps off.
pub fn protect_process_memory() -> io::Result<()> {
    platform::protect_process()
}

/// False once the system has refused to lock the page of a key, as with a small `RLIMIT_MEMLOCK`:
/// such a key works, but may reach the swap device. The server warns.
pub fn memory_is_locked() -> bool {
    IS_LOCKED.load(Ordering::Relaxed)
}

const KEY_BYTES: usize = 32;
const PAGE_BYTES_MIN: usize = 4096;

static IS_LOCKED: AtomicBool = AtomicBool::new(true);

#[cfg(test)]
mod tests;
