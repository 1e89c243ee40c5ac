//! Files, directories and their permissions.

use std::fs::{DirBuilder, File, Metadata, OpenOptions, Permissions};
use std::io;
pub use std::os::fd::AsFd as AsFile;
use std::os::unix::fs::{
    DirBuilderExt as _, FileExt as _, FileTypeExt as _, MetadataExt as _, OpenOptionsExt as _,
    PermissionsExt as _, fchown,
};
use std::path::Path;
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};

use crate::platform::{Access, DiskSpace, FileId, IfExists, SpecialKind};

/// Opens a file for writing. If it is created, it gives no more rights than `mode` from the start.
pub fn create_file(path: &Path, if_exists: IfExists, mode: u32) -> io::Result<File> {
    options(if_exists, mode).open(path)
}

/// Appends as [`create_file`] does. A write to a full pipe fails with `WouldBlock`, and a terminal
/// does not become the process's own.
pub fn append_without_blocking(path: &Path, mode: u32) -> io::Result<File> {
    options(IfExists::Append, mode).custom_flags(libc::O_NONBLOCK | libc::O_NOCTTY).open(path)
}

/// Appends to a file, which is created with mode 0600, unless the path is a symbolic link.
pub fn append_unless_link(path: &Path) -> io::Result<File> {
    options(IfExists::Append, 0o600).custom_flags(libc::O_NOFOLLOW).open(path)
}

/// Opens a file for reading, unless the path is a symbolic link.
pub fn open_unless_link(path: &Path) -> io::Result<File> {
    OpenOptions::new().read(true).custom_flags(libc::O_NOFOLLOW).open(path)
}

fn options(if_exists: IfExists, mode: u32) -> OpenOptions {
    let mut options = OpenOptions::new();
    options.write(true).create(true).mode(mode);
    match if_exists {
        IfExists::Fail => options.read(true).create_new(true),
        IfExists::Truncate => options.truncate(true),
        IfExists::Append => options.append(true),
        IfExists::Keep => options.read(true),
    };
    options
}

/// Creates a directory that must not exist yet, and gives no more rights than `mode`.
pub fn create_directory(path: &Path, mode: u32) -> io::Result<()> {
    DirBuilder::new().mode(mode).create(path)
}

/// Creates a directory and its parents, as far as they are missing.
pub fn create_directories(path: &Path, mode: u32) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(mode).create(path)
}

/// Makes the names in a directory durable.
pub fn sync_directory(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

/// Checks that this process may list a directory and create files in it.
pub fn check_directory(path: &Path) -> io::Result<()> {
    use rustix::fs::Access;
    Ok(rustix::fs::access(path, Access::READ_OK | Access::WRITE_OK | Access::EXEC_OK)?)
}

/// Returns a file's mode, owner and group.
pub fn access_of(file: &Metadata) -> Access {
    Access { mode: file.mode() & MODE_BITS, owner: Some(file.uid()), group: Some(file.gid()) }
}

/// Sets a file's permission bits, whatever the umask is.
pub fn set_mode(file: &File, mode: u32) -> io::Result<()> {
    file.set_permissions(Permissions::from_mode(mode))
}

/// Changes a file's owner and group, as far as they are given.
pub fn set_owner(file: &File, owner: Option<u32>, group: Option<u32>) -> io::Result<()> {
    if owner.is_none() && group.is_none() { Ok(()) } else { fchown(file, owner, group) }
}

/// Returns whether a file belongs to this process's user or to root.
pub fn is_ours_or_roots(file: &Metadata) -> bool {
    [0, rustix::process::geteuid().as_raw()].contains(&file.uid())
}

/// Identifies the file at `path`, whose metadata is `file`. Some systems need one, some the other.
pub fn file_id(_path: &Path, file: &Metadata) -> Option<FileId> {
    Some(FileId { device: file.dev(), number: file.ino() })
}

/// Returns the number of hard links to the file at `path`, whose metadata is `file`.
pub fn link_count(_path: &Path, file: &Metadata) -> u64 {
    file.nlink()
}

/// Returns whether an open file has no name any more.
pub fn is_deleted(file: &File) -> io::Result<bool> {
    Ok(file.metadata()?.nlink() == 0)
}

/// Returns the kind of a device or a socket, and `None` for any other file.
pub fn special_kind(file: &Metadata) -> Option<SpecialKind> {
    match file.file_type() {
        kind if kind.is_block_device() => Some(SpecialKind::BlockDevice),
        kind if kind.is_char_device() => Some(SpecialKind::CharacterDevice),
        kind => kind.is_socket().then_some(SpecialKind::Socket),
    }
}

/// Fills `buffer` from this offset. The file's position is unspecified afterwards.
#[inline]
pub fn read_exact_at(file: &File, buffer: &mut [u8], offset: u64) -> io::Result<()> {
    file.read_exact_at(buffer, offset)
}

/// Writes `bytes` at this offset. The file's position is unspecified afterwards.
#[inline]
pub fn write_all_at(file: &File, bytes: &[u8], offset: u64) -> io::Result<()> {
    file.write_all_at(bytes, offset)
}

/// Returns a second handle to an open file, such as standard output.
pub fn duplicate(file: &impl AsFile) -> io::Result<File> {
    Ok(file.as_fd().try_clone_to_owned()?.into())
}

/// Waits after a write has failed with `WouldBlock`. Returns whether there was room in time.
pub fn wait_writable(file: &impl AsFile, most: Duration) -> io::Result<bool> {
    wait(file, PollFlags::OUT, most)
}

/// Returns whether one of these events came in time.
pub(in crate::platform) fn wait(
    file: &impl AsFile,
    events: PollFlags,
    most: Duration,
) -> io::Result<bool> {
    let mut polled = [PollFd::new(file, events)];
    let most = Timespec::try_from(most).map_err(|_| io::ErrorKind::InvalidInput)?;
    Ok(poll(&mut polled, Some(&most))? > 0)
}

/// Measures the file system that holds `path`.
pub fn disk_space(path: &Path) -> io::Result<DiskSpace> {
    let found = rustix::fs::statvfs(path)?;
    Ok(DiskSpace {
        total_bytes: found.f_blocks.saturating_mul(found.f_frsize),
        free_bytes: found.f_bfree.saturating_mul(found.f_frsize),
        available_bytes: found.f_bavail.saturating_mul(found.f_frsize),
        total_files: found.f_files,
        free_files: found.f_ffree,
        available_files: found.f_favail,
    })
}

/// The permission bits that [`set_mode`] accepts.
pub const MODE_BITS: u32 = 0o7777;
