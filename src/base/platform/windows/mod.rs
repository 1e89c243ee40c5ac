//! The platform API on Windows. The items of `unix` document it.
#![expect(unsafe_code, reason = "the standard library does not wrap these Win32 calls")]

mod acl;
pub(super) mod files;
pub(super) mod memory;
pub(super) mod process;
pub(super) mod signals;
pub(super) mod sockets;
pub(super) mod system;
pub(super) mod terminal;

/// Turns the result of a Win32 call that returns zero on failure into an error.
fn checked(result: i32) -> std::io::Result<()> {
    if result == 0 { Err(std::io::Error::last_os_error()) } else { Ok(()) }
}
