//! The binary's global allocator: mimalloc, with every freed block wiped.
//!
//! It is a module of `main.rs` rather than of a library, because calls into another crate would be
//! indirect.

#![expect(unsafe_code, reason = "passes calls on to an allocator")]

use std::alloc::{GlobalAlloc, Layout};

use mimalloc::MiMalloc;
use zeroizing_alloc::ZeroAlloc;

/// A request makes about two hundred small allocations on several threads. With the system allocator
/// instead of mimalloc, a read costs a sixth more CPU time.
///
/// Freed blocks are wiped, so bodies, tokens and keys leave nothing in memory that is reused, swapped
/// out or dumped, however many libraries have copied them. `realloc` is deliberately not overridden:
/// the default implementation frees the old block through `dealloc`, which wipes it.
pub(crate) struct Allocator;

// SAFETY: every block is one of `mimalloc`, of the size and alignment asked for, and goes back there.
unsafe impl GlobalAlloc for Allocator {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: by the caller's contract.
        unsafe { allocate(layout) }
    }

    #[inline(never)]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: by the caller's contract.
        unsafe { MiMalloc.alloc_zeroed(layout) }
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        // SAFETY: by the caller's contract.
        unsafe { free(block, layout) }
    }
}

/// # Safety
/// As [`GlobalAlloc::alloc`].
#[inline(never)]
unsafe fn allocate(layout: Layout) -> *mut u8 {
    // Every block is word-aligned. The crate would request alignment anyway, at two more calls.
    if layout.align() <= align_of::<usize>() {
        return mi_malloc(layout.size()).cast();
    }
    // SAFETY: by the caller's contract.
    unsafe { MiMalloc.alloc(layout) }
}

/// Inlined, it is two indirect calls wherever anything is dropped.
///
/// # Safety
/// As [`GlobalAlloc::dealloc`].
#[inline(never)]
unsafe fn free(block: *mut u8, layout: Layout) {
    // SAFETY: by the caller's contract; `mi_free` takes a block of any of that library's functions.
    unsafe { ZeroAlloc(MiMalloc).dealloc(block, layout) }
}

unsafe extern "C" {
    safe fn mi_malloc(bytes: usize) -> *mut std::ffi::c_void;
}

#[cfg(test)]
mod tests;
