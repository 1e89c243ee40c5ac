//! A log file that is rotated by size or age.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use strongroom_base::clock::{Clock, Timestamp};
use strongroom_base::log_rotation;
use strongroom_base::platform::{self, IfExists};

/// When a file is put aside, and how many stay.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) struct Rotation {
    /// Of one file; 0: as long as it gets. A longer event has a file to itself.
    pub bytes_max: u64,
    /// Counted from when this process opened it; 0: as old as it gets.
    pub age_max: Duration,
    /// Files put aside: 0 keeps all, -1 none. The oldest go first.
    pub files_max: i64,
}

/// Written to as events come.
pub(super) struct LogFile {
    path: PathBuf,
    rotation: Rotation,
    clock: Arc<dyn Clock>,
    open: Mutex<Open>,
}

struct Open {
    file: File,
    bytes: u64,
    since: Timestamp,
}

impl LogFile {
    /// Goes on at the end of the file that is there. A path that ends in a slash is a folder.
    pub(super) fn open(path: &Path, rotation: Rotation, clock: Arc<dyn Clock>) -> io::Result<Self> {
        let is_folder = path.is_dir() || path.as_os_str().as_encoded_bytes().ends_with(b"/");
        let path = if is_folder { path.join(FILE_NAME) } else { path.to_owned() };
        if let Some(folder) = path.parent().filter(|folder| !folder.as_os_str().is_empty()) {
            fs::create_dir_all(folder)?;
        }
        let open = Mutex::new(open(&path, clock.now())?);
        Ok(Self { path, rotation, clock, open })
    }

    /// # Errors
    /// Where the event, or what was to be put aside for it, is not on disk.
    pub(super) fn write(&self, event: &[u8]) -> io::Result<()> {
        let Rotation { bytes_max, age_max, .. } = self.rotation;
        let length = event.len() as u64;
        let mut open = self.lock();
        let now = self.clock.now();
        let is_long = bytes_max > 0 && open.bytes.saturating_add(length) > bytes_max;
        let is_old = !age_max.is_zero() && now.since(open.since) >= age_max;
        // An empty file is neither: it would be put aside again and again.
        let rotated = match open.bytes > 0 && (is_long || is_old) {
            true => self.rotate(&mut open, now),
            false => Ok(()),
        };
        open.file.write_all(event)?;
        open.bytes = open.bytes.saturating_add(length);
        rotated
    }

    /// After another program has put the file aside.
    ///
    /// # Errors
    /// Where it cannot be opened; the old one is then written on.
    pub(super) fn reopen(&self) -> io::Result<()> {
        *self.lock() = open(&self.path, self.clock.now())?;
        Ok(())
    }

    fn rotate(&self, current: &mut Open, now: Timestamp) -> io::Result<()> {
        log_rotation::put_aside(&self.path, now)?;
        *current = open(&self.path, now)?;
        match self.rotation.files_max {
            0 => Ok(()),
            count => log_rotation::prune(&self.path, usize::try_from(count).unwrap_or(0)),
        }
    }

    fn lock(&self) -> MutexGuard<'_, Open> {
        self.open.lock()
    }
}

fn open(path: &Path, now: Timestamp) -> io::Result<Open> {
    // Readable by a group, which programs that ship logs are put into; as Vault does.
    let file = platform::create_file(path, IfExists::Append, 0o640)?;
    let bytes = file.metadata()?.len();
    Ok(Open { file, bytes, since: now })
}

const FILE_NAME: &str = "strongroom.log";

#[cfg(test)]
mod tests;
