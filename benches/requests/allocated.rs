//! How many bytes a thread has asked the allocator for. Valgrind counts only how often it asks.

#![expect(unsafe_code, reason = "passes calls on to an allocator")]

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;

/// By this thread since its start, freed or not.
pub(crate) fn bytes() -> usize {
    BYTES.get()
}

/// A block that grows counts anew, whole: the program's allocator moves it too.
struct Counting;

// SAFETY: every block is the system's.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        BYTES.set(BYTES.get() + layout.size());
        // SAFETY: by the caller's contract.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        // SAFETY: by the caller's contract.
        unsafe { System.dealloc(block, layout) }
    }
}

#[global_allocator]
static ALLOCATOR: Counting = Counting;

thread_local! {
    static BYTES: Cell<usize> = const { Cell::new(0) };
}
