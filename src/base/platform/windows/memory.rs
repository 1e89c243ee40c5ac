//! Pages for keys.

use std::ffi::c_void;
use std::io;
use std::ptr::{self, NonNull};

use windows_sys::Win32::System::Memory::{
    MEM_COMMIT, MEM_RELEASE, MEM_RESERVE, PAGE_READWRITE, VirtualAlloc, VirtualFree, VirtualLock,
};

pub(crate) fn map_page(bytes: usize) -> Option<NonNull<c_void>> {
    // SAFETY: without an address of ours, a new mapping touches no memory in use.
    NonNull::new(unsafe {
        VirtualAlloc(ptr::null(), bytes, MEM_COMMIT | MEM_RESERVE, PAGE_READWRITE)
    })
}

/// # Safety
/// [`map_page`] must have returned `page` for this length.
pub(crate) unsafe fn lock_page(page: NonNull<c_void>, bytes: usize) -> bool {
    // SAFETY: by the caller's contract.
    unsafe { VirtualLock(page.as_ptr(), bytes) != 0 }
}

/// # Safety
/// [`map_page`] must have returned `page`, and nothing may use it afterwards.
pub(crate) unsafe fn unmap_page(page: NonNull<c_void>, _bytes: usize) -> bool {
    // SAFETY: by the caller's contract.
    unsafe { VirtualFree(page.as_ptr(), 0, MEM_RELEASE) != 0 }
}

/// Crash dumps and debuggers are a matter of the machine's policy here, and not of the process.
pub(crate) fn protect_process() -> io::Result<()> {
    Ok(())
}
