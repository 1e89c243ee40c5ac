//! Stores snapshots in a directory of this node.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use strongroom_base::platform;

use super::{DestinationError, WriteArchive, Written};

#[derive(Clone)]
pub struct Folder {
    path: PathBuf,
    prefix: String,
    /// For all files with the prefix; 0: any.
    max_space: u64,
}

impl Folder {
    pub(super) fn open(path: &str, prefix: &str, max_space: u64) -> Result<Self, DestinationError> {
        let path = PathBuf::from(path);
        if !path.is_absolute() {
            let text = "`path_prefix` must be the absolute path of a directory";
            return Err(DestinationError::Wrong(text.into()));
        }
        Ok(Self { path, prefix: prefix.to_owned(), max_space })
    }

    /// By what links lead to, as far as it is there.
    pub(super) fn is_below(&self, folder: &Path) -> bool {
        let own = self.path.canonicalize().unwrap_or_else(|_| self.path.clone());
        let folder = folder.canonicalize().unwrap_or_else(|_| folder.to_owned());
        own.starts_with(folder)
    }

    pub(super) fn url(&self, name: &str) -> String {
        format!("file://{}", self.path.join(name).display())
    }

    /// Beside its place first, so that nobody finds half of it there.
    pub(super) fn save(&self, name: &str, write: WriteArchive) -> Result<u64, DestinationError> {
        let folder = &self.path;
        let made = platform::create_directories(folder, 0o700);
        made.map_err(DestinationError::file("create", folder))?;
        let left = self.space_left()?;
        let beside = self.beside(name);
        let written = Written::new(&beside, left, write).map_err(|error| match error {
            DestinationError::File { source, .. } if source.kind() == ErrorKind::QuotaExceeded => {
                let taken = self.max_space.saturating_sub(left);
                DestinationError::NoSpace { path: folder.clone(), allowed: self.max_space, taken }
            }
            error => error,
        });
        let kept = written.and_then(|written| {
            let path = folder.join(name);
            fs::rename(&beside, &path).map_err(DestinationError::file("rename to", &path))?;
            sync(folder)?;
            Ok(written.bytes)
        });
        if kept.is_err() {
            // It would only take room.
            drop(fs::remove_file(&beside));
        }
        kept
    }

    pub(super) fn has(&self, name: &str) -> Result<bool, DestinationError> {
        let path = self.path.join(name);
        path.try_exists().map_err(DestinationError::file("look for", &path))
    }

    pub(super) fn delete(&self, name: &str) -> Result<(), DestinationError> {
        for path in [self.beside(name), self.path.join(name)] {
            match fs::remove_file(&path) {
                Err(error) if error.kind() != ErrorKind::NotFound => {
                    return Err(DestinationError::file("delete", &path)(error));
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// What others have put there under the prefix counts too.
    fn space_left(&self) -> Result<u64, DestinationError> {
        if self.max_space == 0 {
            return Ok(u64::MAX);
        }
        let failed = |error| DestinationError::file("list", &self.path)(error);
        let mut taken: u64 = 0;
        for entry in fs::read_dir(&self.path).map_err(failed)? {
            let entry = entry.map_err(failed)?;
            let is_one = entry
                .file_name()
                .to_str()
                .is_some_and(|name| name.starts_with(&self.prefix) && !name.ends_with(UNFINISHED));
            // One that has just gone takes none.
            if is_one && let Ok(metadata) = entry.metadata() {
                taken = taken.saturating_add(metadata.len());
            }
        }
        Ok(self.max_space.saturating_sub(taken))
    }

    fn beside(&self, name: &str) -> PathBuf {
        self.path.join(format!("{name}{UNFINISHED}"))
    }
}

fn sync(folder: &Path) -> Result<(), DestinationError> {
    let synced = platform::sync_directory(folder);
    synced.map_err(DestinationError::file("sync", folder))
}

/// Added to a name while its snapshot is written.
const UNFINISHED: &str = ".unfinished";
