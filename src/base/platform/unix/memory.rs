//! Pages for keys, and the protection of the process's memory.
#![expect(unsafe_code, reason = "the system calls for memory take addresses")]

use std::ffi::c_void;
use std::io;
use std::ptr::{self, NonNull};

use rustix::mm::{MapFlags, ProtFlags, mlock, mmap_anonymous, munmap};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Maps whole pages that nothing else uses.
pub(crate) fn map_page(bytes: usize) -> Option<NonNull<c_void>> {
    let protection = ProtFlags::READ | ProtFlags::WRITE;
    // SAFETY: without an address of ours, a new mapping touches no memory in use.
    let page = unsafe { mmap_anonymous(ptr::null_mut(), bytes, protection, MapFlags::PRIVATE) };
    NonNull::new(page.ok()?)
}

/// Keeps pages out of swap and, on Linux, out of core dumps. Returns whether it succeeded.
///
/// # Safety
/// [`map_page`] must have returned `page` for this length.
pub(crate) unsafe fn lock_page(page: NonNull<c_void>, bytes: usize) -> bool {
    // SAFETY: the page is ours, and both calls leave its contents as they are.
    unsafe {
        #[cfg(target_os = "linux")]
        let is_advised =
            rustix::mm::madvise(page.as_ptr(), bytes, rustix::mm::Advice::LinuxDontDump).is_ok();
        #[cfg(not(target_os = "linux"))]
        let is_advised = true;
        mlock(page.as_ptr(), bytes).is_ok() && is_advised
    }
}

/// Unlocks and unmaps pages. Returns whether it succeeded.
///
/// # Safety
/// [`map_page`] must have returned `page` for this length, and nothing may use it afterwards.
pub(crate) unsafe fn unmap_page(page: NonNull<c_void>, bytes: usize) -> bool {
    // SAFETY: by the caller's contract.
    unsafe { munmap(page.as_ptr(), bytes) }.is_ok()
}

/// Turns core dumps off, keeps debuggers of the same user out on Linux, and raises the limit of
/// locked memory as far as it may.
pub(crate) fn protect_process() -> io::Result<()> {
    setrlimit(Resource::Core, Rlimit { current: Some(0), maximum: Some(0) })?;
    // This covers dumps through a pipe as well, which ignore the limit (core(5)).
    #[cfg(target_os = "linux")]
    rustix::process::set_dumpable_behavior(rustix::process::DumpableBehavior::NotDumpable)?;
    let lockable = getrlimit(Resource::Memlock);
    // What is not granted shows in `memory_is_locked` where it matters.
    let _raised = setrlimit(Resource::Memlock, Rlimit { current: lockable.maximum, ..lockable });
    Ok(())
}
