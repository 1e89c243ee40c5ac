//! Returns free memory to the operating system.
//!
//! mimalloc has a heap for each thread, which learns of blocks that other threads have freed only when
//! it allocates. Without an explicit collection, an idle node would keep all the memory of its last load.

mod stack;

use std::cell::Cell;
use std::convert::Infallible;
use std::ffi::c_long;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use mimalloc as _;
pub use stack::wipe_stack;

use crate::platform;

/// In pages of 2 MiB an idle node has four times the memory, and a busy one is no faster.
pub fn keep_pages_small() {
    platform::disable_huge_pages();
}

/// What a checkpoint frees is wanted again within seconds: given back at once, as `mimalloc` would, each page
/// of it is a fault then. [`collect`] does not wait.
///
/// Whole pieces of 32 MiB go back at once: a thread that took one over would keep all of it for good.
pub fn keep_freed_pages() {
    #[expect(unsafe_code, reason = "as in `mimalloc.h`")]
    // SAFETY: it is called before there are other threads, which may read the option.
    unsafe {
        mi_option_set(MiOption::PurgeDelay, PURGE_DELAY_MILLISECONDS);
        mi_option_set(MiOption::ArenaPurgeMult, 0);
    }
}

/// Makes every thread's next [`collect`] do its work.
pub fn ask_to_collect() {
    ASKED.fetch_add(1, Ordering::Relaxed);
}

/// Of the C library's heap: LMDB takes the pages of large values from there, and it would keep a whole
/// checkpoint's. Blocks.
pub fn trim() {
    platform::trim_c_heap();
}

/// Of this thread's heap and stack. Takes up to milliseconds, once after each [`ask_to_collect`].
pub fn collect() {
    if collect_heap() {
        wipe_stack();
    }
}

/// For the first thread, which has allocated all that a start needs, and which no runtime wakes. Its stack is left
/// alone: that has no fixed end, and what lies below may be another's.
pub async fn keep_collecting() -> Infallible {
    loop {
        tokio::time::sleep(LOOK).await;
        collect_heap();
    }
}

/// Whether this thread has ever been asked to collect, and done it.
pub fn has_collected() -> bool {
    DONE.get() > 0
}

/// Whether it was asked for.
fn collect_heap() -> bool {
    let asked = ASKED.load(Ordering::Relaxed);
    let is_asked = DONE.replace(asked) != asked;
    if is_asked {
        mi_collect(true);
    }
    is_asked
}

const LOOK: Duration = Duration::from_secs(5);

const PURGE_DELAY_MILLISECONDS: c_long = 5000;

/// The members of `mi_option_t` in mimalloc 2's `mimalloc.h` that are used here. `libmimalloc-sys`
/// exports no constants for them, so a test checks each by its default value.
#[derive(Clone, Copy)]
#[repr(C)]
enum MiOption {
    PurgeDelay = 15,
    ArenaPurgeMult = 24,
}

static ASKED: AtomicU64 = AtomicU64::new(0);

thread_local! {
    static DONE: Cell<u64> = const { Cell::new(0) };
}

#[expect(unsafe_code, reason = "as in `mimalloc.h`; any thread may collect")]
unsafe extern "C" {
    safe fn mi_collect(force: bool);
    fn mi_option_set(option: MiOption, value: c_long);
    #[cfg(test)]
    safe fn mi_option_get(option: MiOption) -> c_long;
}

#[cfg(test)]
mod tests;
