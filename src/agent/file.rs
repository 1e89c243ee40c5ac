//! Replaces files atomically, and reads small ones that hold secrets.

#[cfg(test)]
mod tests;

use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};

pub use strongroom_base::platform::Access;
use strongroom_base::platform::{self, IfExists};
use strongroom_base::rng::{Rng, SystemRng};
use strongroom_base::secret::Secret;
use strongroom_base::text::document;

/// Writes a temporary file beside `path` and renames it, so that a reader sees either the old or
/// the new contents, and never with other permissions than `access`.
///
/// # Errors
/// Fails if the directory is missing or not writable, or the owner cannot be set. The old file is
/// then unchanged.
pub fn replace(path: &Path, contents: &[u8], access: Access) -> io::Result<()> {
    let (temporary, file) = create_beside(path)?;
    let result = fill(file, contents, access).and_then(|()| fs::rename(&temporary, path));
    if result.is_err() {
        drop(fs::remove_file(&temporary));
    }
    result
}

/// Checks that [`replace`] would succeed, and leaves the file as it is.
pub(crate) fn check_replaceable(path: &Path, access: Access) -> io::Result<()> {
    if path.is_dir() {
        return Err(io::ErrorKind::IsADirectory.into());
    }
    let (temporary, file) = create_beside(path)?;
    fill(file, &[], access).and(fs::remove_file(temporary))
}

/// Reads a text file, which may have a byte order mark.
pub(crate) fn read_text(path: &Path) -> io::Result<Secret<String>> {
    // Opening a pipe would block the only thread.
    if !fs::metadata(path)?.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    let mut bytes = Vec::new();
    if File::open(path)?.take(TEXT_BYTES_MAX + 1).read_to_end(&mut bytes)? as u64 > TEXT_BYTES_MAX {
        return Err(io::Error::other(format!("it is longer than {TEXT_BYTES_MAX} bytes")));
    }
    document::decode(bytes).map(Secret::new)
}

fn create_beside(path: &Path) -> io::Result<(PathBuf, File)> {
    let rng: &dyn Rng = &SystemRng;
    let temporary = path.with_file_name(format!(".strongroom-{}.tmp", rng.base62(12)));
    let file = platform::create_private_file(&temporary, IfExists::Fail)?;
    Ok((temporary, file))
}

fn fill(mut file: File, contents: &[u8], access: Access) -> io::Result<()> {
    file.write_all(contents)?;
    platform::set_owner(&file, access.owner, access.group)?;
    platform::set_mode(&file, access.mode)?;
    // Without this, a power failure could leave an empty file under the new name.
    file.sync_all()
}

const TEXT_BYTES_MAX: u64 = 1024 * 1024;
