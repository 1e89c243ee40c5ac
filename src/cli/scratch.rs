//! A private temporary folder that is removed even if the process is killed.

use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Child;

use strongroom_base::platform::{self, IfExists, Needs};
use strongroom_base::rng::{Rng, SystemRng};
use zeroize::Zeroizing;

use crate::failure::Failure;

/// In a folder of its own, which only this user may enter, so that what an editor leaves beside
/// the file goes too.
pub struct Scratch {
    folder: PathBuf,
    /// Removes the folder as soon as its standard input ends: also where this process is killed.
    /// It is `None` on Windows, and on a system without a shell, such as a minimal container.
    guard: Option<Child>,
}

impl Scratch {
    /// Creates the folder in memory, for a secret that must not reach a disk.
    pub(super) fn new() -> Result<Self, Failure> {
        platform::require(Needs::Linux, "`kv edit`, which keeps the secret in a tmpfs,")?;
        let memory = FOLDERS.iter().map(Path::new).find(|folder| platform::is_in_memory(folder));
        let memory = memory.ok_or_else(|| {
            Failure::local(format!(
                "Cannot edit the secret without writing it to disk: none of {} is a tmpfs",
                FOLDERS.join(", ")
            ))
            .hint("kv patch PATH KEY=VALUE", "changes a secret without an editor")
        })?;
        Self::within(memory)
    }

    /// Creates the folder in `parent`.
    ///
    /// # Errors
    /// Fails if it cannot be created there.
    pub fn within(parent: &Path) -> Result<Self, Failure> {
        let rng: &dyn Rng = &SystemRng;
        let folder = parent.join(format!("strongroom-{}", rng.base62(16)));
        let guard = platform::removal_guard(&folder)?;
        // From here on the guard is waited for, whatever fails.
        let scratch = Self { folder, guard };
        platform::create_directory(&scratch.folder, 0o700)?;
        Ok(scratch)
    }

    /// Returns the folder's path.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    pub(super) fn file(&self) -> PathBuf {
        self.folder.join("secret.json")
    }

    pub(super) fn write(&self, text: &str) -> Result<(), Failure> {
        let mut file = platform::create_private_file(&self.file(), IfExists::Truncate)?;
        file.write_all(text.as_bytes())?;
        Ok(())
    }

    pub(super) fn read(&self) -> Result<Zeroizing<String>, Failure> {
        Ok(Zeroizing::new(fs::read_to_string(self.file())?))
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let Some(guard) = &mut self.guard else { return drop(fs::remove_dir_all(&self.folder)) };
        drop(guard.stdin.take());
        // It has removed the folder when it ends.
        drop(guard.wait());
    }
}

const FOLDERS: [&str; 2] = ["/dev/shm", "/run/shm"];
