//! Memory that is free goes back to the system.
//!
//! `mimalloc` has a heap for each thread, which learns of what other threads have freed only as it
//! allocates: after a load a node would keep all of it, until the next one.

mod stack;

pub use stack::wipe_stack;

use std::cell::Cell;
use std::sync::atomic::{AtomicU64, Ordering};

use mimalloc as _;
use tokio::runtime::Handle;

/// In pages of 2 MiB an idle node has four times the memory, and a busy one is no faster.
pub fn keep_pages_small() {
    let [yes, unused]: [libc::c_ulong; 2] = [1, 0];
    #[expect(unsafe_code, reason = "takes any arguments")]
    // SAFETY: these are the four that `PR_SET_THP_DISABLE(2const)` wants; it touches no memory.
    unsafe {
        libc::prctl(libc::PR_SET_THP_DISABLE, yes, unused, unused, unused)
    };
}

/// What a checkpoint frees is wanted again within seconds: given back at once, as `mimalloc` would, each page
/// of it is a fault then. [`give_back`] does not wait.
///
/// Whole pieces of 32 MiB go back at once: a thread that took one over would keep all of it for good, such as
/// that in which a segment of the log was read at the start.
pub fn keep_freed_pages() {
    #[expect(unsafe_code, reason = "as in `mimalloc.h`")]
    // SAFETY: it is called before there are other threads, which may read the option.
    unsafe {
        mi_option_set(PURGE_DELAY, PURGE_DELAY_MILLISECONDS);
        mi_option_set(ARENA_PURGE_MULTIPLIER, 0);
    }
}

/// Asks the threads of these runtimes to [`collect`], and wakes them for it as far as tasks do. To be
/// called in a runtime.
pub fn give_back(runtimes: &[Handle]) {
    #[cfg(target_env = "gnu")]
    drop(tokio::task::spawn_blocking(|| {
        // LMDB takes the pages of large values from the C library, which would keep a whole checkpoint's.
        malloc_trim(0);
        // Without this work the thread would end, and leave its heap to those that collect.
        collect();
    }));
    ASKED.fetch_add(1, Ordering::Relaxed);
    for runtime in runtimes {
        for _ in 0..runtime.metrics().num_workers() {
            drop(runtime.spawn(async { collect() }));
        }
    }
}

/// Of this thread's heap and stack. Takes milliseconds, once after each [`give_back`].
pub fn collect() {
    let asked = ASKED.load(Ordering::Relaxed);
    if DONE.replace(asked) != asked {
        mi_collect(true);
        wipe_stack();
    }
}

/// `mi_option_purge_delay`.
const PURGE_DELAY: libc::c_int = 15;
const PURGE_DELAY_MILLISECONDS: libc::c_long = 5000;
/// `mi_option_arena_purge_mult`.
const ARENA_PURGE_MULTIPLIER: libc::c_int = 24;

static ASKED: AtomicU64 = AtomicU64::new(0);

thread_local! {
    static DONE: Cell<u64> = const { Cell::new(0) };
}

#[expect(unsafe_code, reason = "as in `mimalloc.h` and `malloc.h`; any thread may collect or trim")]
unsafe extern "C" {
    #[cfg(target_env = "gnu")]
    safe fn malloc_trim(pad: libc::size_t) -> libc::c_int;
    safe fn mi_collect(force: bool);
    fn mi_option_set(option: libc::c_int, value: libc::c_long);
    #[cfg(test)]
    safe fn mi_option_get(option: libc::c_int) -> libc::c_long;
}

#[cfg(test)]
mod tests;
