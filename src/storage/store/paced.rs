//! Writes and removes large files in steps.
//!
//! The log's syncs wait behind whatever the disk was given earlier. The kernel would eventually
//! flush a whole file at once, and every client's write would stall until that is done.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

use strongroom_base::platform;

/// A file of which no more than a step is ever unsynced.
pub struct Paced {
    file: File,
    unsynced_bytes: usize,
}

impl Paced {
    pub fn new(file: File) -> Self {
        Self { file, unsynced_bytes: 0 }
    }

    /// # Errors
    /// As [`File::sync_all`].
    pub fn sync_all(&self) -> io::Result<()> {
        self.file.sync_all()
    }
}

impl Write for Paced {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.unsynced_bytes == WRITE_STEP_BYTES {
            self.file.sync_data()?;
            self.unsynced_bytes = 0;
        }
        let fitting = bytes.get(..WRITE_STEP_BYTES - self.unsynced_bytes).unwrap_or(bytes);
        let written = self.file.write(fitting)?;
        self.unsynced_bytes += written;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

/// Removes a file that nobody reads any more: its name at once, and its blocks, which a file system may tell
/// the disk of, by a thread that ends by itself.
///
/// # Errors
/// As [`fs::remove_file`].
pub fn remove_paced(path: &Path) -> io::Result<()> {
    let opened = File::options().write(true).open(path);
    fs::remove_file(path)?;
    if let Ok(file) = opened
        && file.metadata().is_ok_and(|metadata| metadata.len() > REMOVE_STEP_BYTES)
    {
        // Whatever fails, the rest goes as the file is closed.
        drop(strongroom_base::threads::spawn("remove", move || shrink(&file)));
    }
    Ok(())
}

fn shrink(file: &File) -> io::Result<()> {
    // Somebody has given it another name.
    if !platform::is_deleted(file)? {
        return Ok(());
    }
    let mut steps = (0..file.metadata()?.len() / REMOVE_STEP_BYTES).rev();
    steps.try_for_each(|step| file.set_len(step * REMOVE_STEP_BYTES))
}

const WRITE_STEP_BYTES: usize = 2 << 20;
const REMOVE_STEP_BYTES: u64 = 8 << 20;

#[cfg(test)]
mod tests;
