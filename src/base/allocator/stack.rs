//! Wipes the unused part of a thread's stack.
//!
//! Functions that have returned leave fragments of values, tokens and keys there. No allocator sees
//! that memory, so they would stay until another call happens to go as deep.

use crate::platform;

/// Leaves zeros in all of this thread's stack that is not in use. What is far goes back to the system: to write
/// over it would take memory for the whole stack. Where the system refuses that, it stays.
pub fn wipe_stack() {
    let here = 0_u8;
    let far = (&raw const here).addr().saturating_sub(CALLS_BYTES);
    let page_bytes = platform::page_bytes().unwrap_or(PAGE_BYTES_MAX);
    let far = far - far % page_bytes;
    #[expect(unsafe_code, reason = "drops pages that no frame lies in")]
    // SAFETY: `far` starts a page, and leaves room for the frames of the call.
    unsafe {
        platform::discard_stack_below(far);
    }
    // What is written over stays in memory, for each thread.
    if page_bytes == PAGE_BYTES_MIN {
        zeroize::zeroize_stack::<{ CALLS_BYTES + PAGE_BYTES_MIN }>();
    } else {
        zeroize::zeroize_stack::<{ CALLS_BYTES + PAGE_BYTES_MAX }>();
    }
    // As a tail call that would begin above `here`, and might end before `far`.
    std::hint::black_box(&here);
}

/// For the frame of [`wipe_stack`] and the C library's below it: many times what they take.
const CALLS_BYTES: usize = 16 << 10;

/// Of the page sizes there are.
const PAGE_BYTES_MIN: usize = 4 << 10;
const PAGE_BYTES_MAX: usize = 64 << 10;
