//! The access control list (ACL) of every file and directory that this process creates.

use std::io;
use std::os::windows::io::{AsRawHandle as _, FromRawHandle as _, OwnedHandle};
use std::ptr::null_mut;

use windows_sys::Win32::Foundation::LocalFree;
use windows_sys::Win32::Security::Authorization::{
    ConvertSidToStringSidA, ConvertStringSecurityDescriptorToSecurityDescriptorW, SDDL_REVISION_1,
};
use windows_sys::Win32::Security::{
    GetTokenInformation, PSECURITY_DESCRIPTOR, SECURITY_ATTRIBUTES, TOKEN_QUERY, TOKEN_USER,
    TokenUser,
};
use windows_sys::Win32::System::Threading::{GetCurrentProcess, OpenProcessToken};

use super::checked;

/// A security descriptor that admits only this process's user and `SYSTEM`. It inherits nothing
/// from the parent directory, and what other programs create in a directory inherits it.
pub(super) struct Private(PSECURITY_DESCRIPTOR);

impl Private {
    pub(super) fn new() -> io::Result<Self> {
        let text = format!("D:P(A;OICI;FA;;;{})(A;OICI;FA;;;SY)\0", user_sid()?);
        let text: Vec<u16> = text.encode_utf16().collect();
        let mut descriptor = null_mut();
        // SAFETY: the text ends with a zero, and the size is optional.
        checked(unsafe {
            ConvertStringSecurityDescriptorToSecurityDescriptorW(
                text.as_ptr(),
                SDDL_REVISION_1,
                &raw mut descriptor,
                null_mut(),
            )
        })?;
        Ok(Self(descriptor))
    }

    /// The result is valid while `self` lives.
    pub(super) fn attributes(&self) -> SECURITY_ATTRIBUTES {
        let length = size_of::<SECURITY_ATTRIBUTES>() as u32;
        SECURITY_ATTRIBUTES { nLength: length, lpSecurityDescriptor: self.0, bInheritHandle: 0 }
    }
}

impl Drop for Private {
    fn drop(&mut self) {
        // SAFETY: the conversion allocated it with `LocalAlloc`.
        unsafe { LocalFree(self.0) };
    }
}

/// Returns the user's security identifier, such as `S-1-5-21-…`. The alias for a file's owner would
/// not do, because the files of an elevated process belong to the group of administrators.
fn user_sid() -> io::Result<String> {
    // It is aligned for `TOKEN_USER`, and has room for the longest identifier, of 68 bytes.
    let mut user = [0_u64; 16];
    let (mut token, mut text, mut length) = (null_mut(), null_mut(), 0);
    // SAFETY: each call's result is used only once it has succeeded, and is released once.
    unsafe {
        checked(OpenProcessToken(GetCurrentProcess(), TOKEN_QUERY, &raw mut token))?;
        let token = OwnedHandle::from_raw_handle(token);
        let (bytes, user) = (size_of_val(&user) as u32, user.as_mut_ptr().cast::<TOKEN_USER>());
        let token = token.as_raw_handle();
        checked(GetTokenInformation(token, TokenUser, user.cast(), bytes, &raw mut length))?;
        checked(ConvertSidToStringSidA((*user).User.Sid, &raw mut text))?;
        let sid = std::ffi::CStr::from_ptr(text.cast()).to_string_lossy().into_owned();
        LocalFree(text.cast());
        Ok(sid)
    }
}
