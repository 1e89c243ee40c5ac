//! Implements [`Vfs`] with the operating system's file system.

use std::fs;
use std::io;
use std::path::Path;
use std::sync::Arc;

use strongroom_base::platform::{self, IfExists};

use super::{File, Free, Lock, Vfs};

/// The operating system's file system. Files are for their owner alone.
pub struct Disk;

impl Vfs for Disk {
    fn create_folder(&self, folder: &Path) -> io::Result<()> {
        if folder.is_dir() {
            return Ok(());
        }
        platform::create_directories(folder, 0o700)?;
        folder.parent().map_or(Ok(()), |parent| self.sync_folder(parent))
    }

    fn create(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        Ok(Arc::new(platform::create_private_file(path, IfExists::Fail)?))
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        Ok(Arc::new(fs::File::options().read(true).write(true).open(path)?))
    }

    fn list(&self, folder: &Path) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(folder)? {
            // A name that is not UTF-8 is not one of ours.
            names.extend(entry?.file_name().into_string());
        }
        names.sort();
        Ok(names)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn unlink(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn sync_folder(&self, folder: &Path) -> io::Result<()> {
        let folder = if folder.as_os_str().is_empty() { Path::new(".") } else { folder };
        platform::sync_directory(folder)
    }

    fn free(&self, folder: &Path) -> io::Result<Free> {
        let space = platform::disk_space(folder)?;
        // As btrfs tells it, which has no table of inodes.
        let files = (space.total_files > 0).then_some(space.available_files);
        Ok(Free { bytes: space.available_bytes, files })
    }

    fn lock(&self, path: &Path) -> io::Result<Lock> {
        let file = platform::create_private_file(path, IfExists::Keep)?;
        file.try_lock()?;
        Ok(Box::new(LockedFile(file)))
    }
}

struct LockedFile(fs::File);

impl Drop for LockedFile {
    /// To close it is not enough: a child that any thread has just forked shares the lock until it
    /// executes its program (`flock(2)`).
    fn drop(&mut self) {
        drop(self.0.unlock());
    }
}

impl File for fs::File {
    fn pwrite(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        platform::write_all_at(self, bytes, offset)
    }

    fn pread(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        platform::read_exact_at(self, buffer, offset)
    }

    fn fdatasync(&self) -> io::Result<()> {
        self.sync_data()
    }

    fn write_back(&self) -> io::Result<()> {
        platform::write_back(self)
    }

    fn allocate(&self, bytes: u64) -> io::Result<()> {
        // If the file system reserves nothing, writing zeros will find out whether there is room.
        platform::allocate(self, bytes)
    }

    fn bytes(&self) -> io::Result<u64> {
        Ok(self.metadata()?.len())
    }
}

#[cfg(test)]
mod tests;
