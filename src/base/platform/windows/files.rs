//! Files and directories. Whatever their mode, they are created with the ACL of [`Private`], much
//! as under a umask of 077.

use std::fs::{self, File, Metadata, OpenOptions};
use std::io;
use std::os::windows::ffi::OsStrExt as _;
use std::os::windows::fs::{FileExt as _, OpenOptionsExt as _};
pub use std::os::windows::io::AsHandle as AsFile;
use std::os::windows::io::{AsRawHandle as _, FromRawHandle as _};
use std::path::Path;
use std::ptr::null_mut;
use std::time::Duration;

use windows_sys::Win32::Foundation::{GENERIC_READ, GENERIC_WRITE, HANDLE, INVALID_HANDLE_VALUE};
use windows_sys::Win32::Security::{
    DACL_SECURITY_INFORMATION, PROTECTED_DACL_SECURITY_INFORMATION, SetKernelObjectSecurity,
};
use windows_sys::Win32::Storage::FileSystem::{
    BY_HANDLE_FILE_INFORMATION, CREATE_NEW, CreateDirectoryW, CreateFileW,
    FILE_FLAG_BACKUP_SEMANTICS, FILE_FLAG_OPEN_REPARSE_POINT, FILE_GENERIC_WRITE,
    FILE_SHARE_DELETE, FILE_SHARE_READ, FILE_SHARE_WRITE, FILE_WRITE_DATA, GetDiskFreeSpaceExW,
    GetFileInformationByHandle, OPEN_ALWAYS, READ_CONTROL, ReOpenFile, WRITE_DAC,
};

use super::acl::Private;
use super::checked;
use crate::platform::{Access, DiskSpace, FileId, IfExists, SpecialKind, unsupported};

pub fn create_file(path: &Path, if_exists: IfExists, _mode: u32) -> io::Result<File> {
    create(path, if_exists, 0)
}

/// A write to a named pipe does block.
pub fn append_without_blocking(path: &Path, _mode: u32) -> io::Result<File> {
    create(path, IfExists::Append, 0)
}

pub fn append_unless_link(path: &Path) -> io::Result<File> {
    refuse_link(create(path, IfExists::Append, FILE_FLAG_OPEN_REPARSE_POINT)?)
}

pub fn open_unless_link(path: &Path) -> io::Result<File> {
    refuse_link(File::options().read(true).custom_flags(FILE_FLAG_OPEN_REPARSE_POINT).open(path)?)
}

fn refuse_link(file: File) -> io::Result<File> {
    match file.metadata()?.is_symlink() {
        true => Err(io::Error::other("it is a symbolic link")),
        false => Ok(file),
    }
}

/// The standard library cannot pass a security descriptor, and one that is set afterwards would not
/// shut out a user who has already opened the file.
fn create(path: &Path, if_exists: IfExists, flags: u32) -> io::Result<File> {
    let (rights, disposition, flags) = match if_exists {
        IfExists::Fail => (GENERIC_READ | GENERIC_WRITE, CREATE_NEW, FILE_FLAG_OPEN_REPARSE_POINT),
        IfExists::Truncate | IfExists::Keep => (GENERIC_READ | GENERIC_WRITE, OPEN_ALWAYS, flags),
        IfExists::Append => (FILE_GENERIC_WRITE & !FILE_WRITE_DATA, OPEN_ALWAYS, flags),
    };
    let (name, private) = (wide(path)?, Private::new()?);
    let security = private.attributes();
    // SAFETY: the name ends with a zero, the descriptor outlives the call, and the handle is new.
    let file = unsafe {
        let name = name.as_ptr();
        own(CreateFileW(name, rights, SHARED, &security, disposition, flags, null_mut()))?
    };
    if if_exists == IfExists::Truncate {
        file.set_len(0)?;
    }
    Ok(file)
}

/// # Safety
/// `handle` must be the result of a call that opens a file.
unsafe fn own(handle: HANDLE) -> io::Result<File> {
    if handle == INVALID_HANDLE_VALUE {
        return Err(io::Error::last_os_error());
    }
    // SAFETY: by the caller's contract.
    Ok(unsafe { File::from_raw_handle(handle) })
}

fn wide(path: &Path) -> io::Result<Vec<u16>> {
    let mut name: Vec<u16> = path.as_os_str().encode_wide().collect();
    if name.contains(&0) {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "the path has a zero character"));
    }
    name.push(0);
    Ok(name)
}

pub fn create_directory(path: &Path, _mode: u32) -> io::Result<()> {
    let (name, private) = (wide(path)?, Private::new()?);
    // SAFETY: the name ends with a zero, and the descriptor outlives the call.
    checked(unsafe { CreateDirectoryW(name.as_ptr(), &private.attributes()) })
}

pub fn create_directories(path: &Path, mode: u32) -> io::Result<()> {
    if path.as_os_str().is_empty() || path.is_dir() {
        return Ok(());
    }
    path.parent().map_or(Ok(()), |parent| create_directories(parent, mode))?;
    create_directory(path, mode).or_else(|error| if path.is_dir() { Ok(()) } else { Err(error) })
}

/// Windows documents no way to do this. NTFS accepts the flush and other file systems do not, so a
/// failure is not reported. That is one reason why Raft storage is refused here.
pub fn sync_directory(path: &Path) -> io::Result<()> {
    let directory = File::options().write(true).custom_flags(FILE_FLAG_BACKUP_SEMANTICS).open(path);
    drop(directory.and_then(|directory| directory.sync_all()));
    Ok(())
}

/// Only listing is checked.
pub fn check_directory(path: &Path) -> io::Result<()> {
    fs::read_dir(path).map(drop)
}

/// An ACL has no mode, owner ID or group ID, so this tells nothing.
pub fn access_of(_file: &Metadata) -> Access {
    Access { mode: 0, owner: None, group: None }
}

/// Replaces the file's ACL with the private one. There is no group whom the group's bits could admit.
pub fn set_mode(file: &File, mode: u32) -> io::Result<()> {
    if mode & !MODE_BITS != 0 {
        return Err(unsupported(&format!(
            "a `mode` or `perms` of {mode:04o}, which admits all users,"
        )));
    }
    let private = Private::new()?;
    let parts = DACL_SECURITY_INFORMATION | PROTECTED_DACL_SECURITY_INFORMATION;
    // SAFETY: both handles are open, the second is new, and the descriptor outlives the call.
    unsafe {
        let file = own(ReOpenFile(file.as_raw_handle(), READ_CONTROL | WRITE_DAC, SHARED, 0))?;
        let descriptor = private.attributes().lpSecurityDescriptor;
        checked(SetKernelObjectSecurity(file.as_raw_handle(), parts, descriptor))
    }
}

pub fn set_owner(_file: &File, owner: Option<u32>, group: Option<u32>) -> io::Result<()> {
    owner.or(group).map_or(Ok(()), |_| Err(unsupported(OWNER)))
}

/// The owner is not examined. Only privileged users can create symbolic links by default.
pub fn is_ours_or_roots(_file: &Metadata) -> bool {
    true
}

pub fn file_id(path: &Path, _file: &Metadata) -> Option<FileId> {
    let found = information_at(path).ok()?;
    let number = (u64::from(found.nFileIndexHigh) << 32) | u64::from(found.nFileIndexLow);
    Some(FileId { device: found.dwVolumeSerialNumber.into(), number })
}

pub fn link_count(path: &Path, _file: &Metadata) -> u64 {
    information_at(path).map_or(1, |found| found.nNumberOfLinks.into())
}

pub fn is_deleted(file: &File) -> io::Result<bool> {
    Ok(information(file)?.nNumberOfLinks == 0)
}

fn information_at(path: &Path) -> io::Result<BY_HANDLE_FILE_INFORMATION> {
    let mut options = OpenOptions::new();
    information(&options.access_mode(0).custom_flags(FILE_FLAG_BACKUP_SEMANTICS).open(path)?)
}

fn information(file: &File) -> io::Result<BY_HANDLE_FILE_INFORMATION> {
    let mut found = BY_HANDLE_FILE_INFORMATION::default();
    // SAFETY: the handle is open, and the structure is the call's own.
    checked(unsafe { GetFileInformationByHandle(file.as_raw_handle(), &raw mut found) })?;
    Ok(found)
}

pub fn special_kind(_file: &Metadata) -> Option<SpecialKind> {
    None
}

pub fn read_exact_at(file: &File, buffer: &mut [u8], offset: u64) -> io::Result<()> {
    let mut done = 0;
    while let Some(rest) = buffer.get_mut(done..).filter(|rest| !rest.is_empty()) {
        match file.seek_read(rest, offset + done as u64)? {
            0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            bytes => done += bytes,
        }
    }
    Ok(())
}

pub fn write_all_at(file: &File, bytes: &[u8], offset: u64) -> io::Result<()> {
    let mut done = 0;
    while let Some(rest) = bytes.get(done..).filter(|rest| !rest.is_empty()) {
        match file.seek_write(rest, offset + done as u64)? {
            0 => return Err(io::ErrorKind::WriteZero.into()),
            bytes => done += bytes,
        }
    }
    Ok(())
}

pub fn duplicate(file: &impl AsFile) -> io::Result<File> {
    Ok(file.as_handle().try_clone_to_owned()?.into())
}

/// Writes to files block here, so there is never anything to wait for.
pub fn wait_writable(_file: &impl AsFile, _most: Duration) -> io::Result<bool> {
    Ok(false)
}

pub fn disk_space(path: &Path) -> io::Result<DiskSpace> {
    let name = wide(path.parent().filter(|_| path.is_file()).unwrap_or(path))?;
    let (mut available, mut total, mut free) = (0, 0, 0);
    // SAFETY: the name ends with a zero, and the call fills in three numbers.
    checked(unsafe {
        GetDiskFreeSpaceExW(name.as_ptr(), &raw mut available, &raw mut total, &raw mut free)
    })?;
    Ok(DiskSpace {
        total_bytes: total,
        free_bytes: free,
        available_bytes: available,
        total_files: 0,
        free_files: 0,
        available_files: 0,
    })
}

pub const MODE_BITS: u32 = 0o7770;

pub(super) const OWNER: &str = "setting the `owner`, `user` or `group` of a file";

/// As the standard library opens files, so that they can be renamed and deleted meanwhile.
const SHARED: u32 = FILE_SHARE_READ | FILE_SHARE_WRITE | FILE_SHARE_DELETE;
