//! The destinations of automatic snapshots: a directory of the node that takes them, or a bucket.
//!
//! A snapshot appears under its name completely or not at all, and is read back after it is
//! written.

#[cfg(feature = "s3")]
mod bucket;
mod folder;
mod storage;

use std::fs::File;
use std::io::{self, BufReader, BufWriter, Write};
use std::path::{Path, PathBuf};

use folder::Folder;
pub use storage::{AzureAuth, AzureBlob, Gcs, S3, Storage};
use strongroom_base::platform::{self, IfExists};
use strongroom_providers::Environment;
use strongroom_storage::store::Paced;

use super::{Error, unpack};

/// Writes an archive to its end.
pub type WriteArchive = Box<dyn FnOnce(&mut dyn Write) -> io::Result<()> + Send>;

pub enum Destination {
    Folder(Folder),
    #[cfg(feature = "s3")]
    Bucket(Box<bucket::Bucket>),
}

impl Destination {
    /// Prepares a destination, and sends no request. `path` is the directory on the node or in the
    /// bucket, and `prefix` is what the snapshots' names start with.
    ///
    /// # Errors
    /// Fails if a setting, or a variable of the environment that it relies on, cannot be used.
    pub fn open(path: &str, prefix: &str, storage: &Storage) -> Result<Self, DestinationError> {
        Self::open_in(&Environment::of_process(), path, prefix, storage)
    }

    fn open_in(
        environment: &Environment,
        path: &str,
        prefix: &str,
        storage: &Storage,
    ) -> Result<Self, DestinationError> {
        match storage {
            Storage::Local { max_space } => {
                Folder::open(path, prefix, *max_space).map(Self::Folder)
            }
            #[cfg(feature = "s3")]
            _ => Ok(Self::Bucket(Box::new(bucket::Bucket::open(path, storage, environment)?))),
            #[cfg(not(feature = "s3"))]
            _ => {
                let _ = environment;
                let text =
                    "this `storage_type` needs a binary that was built with the `s3` feature";
                Err(DestinationError::Wrong(text.into()))
            }
        }
    }

    /// Whether each node has its own.
    pub fn is_local(&self) -> bool {
        matches!(self, Self::Folder(_))
    }

    /// Whether it is this folder of the node, or in it.
    pub fn is_below(&self, folder: &Path) -> bool {
        match self {
            Self::Folder(own) => own.is_below(folder),
            #[cfg(feature = "s3")]
            Self::Bucket(_) => false,
        }
    }

    /// Where a snapshot is, as people are told.
    pub fn url(&self, name: &str) -> String {
        match self {
            Self::Folder(folder) => folder.url(name),
            #[cfg(feature = "s3")]
            Self::Bucket(bucket) => bucket.url(name),
        }
    }

    /// Puts a new archive there, and returns its size. `scratch` is a file that may be written
    /// meanwhile, and is the caller's to delete.
    ///
    /// # Errors
    /// Where it is not there, whole, afterwards; nothing has its name then.
    pub async fn save(
        &self,
        name: &str,
        scratch: &Path,
        write: WriteArchive,
    ) -> Result<u64, DestinationError> {
        // A folder takes what is written as it comes.
        #[cfg(not(feature = "s3"))]
        let _ = scratch;
        match self {
            Self::Folder(folder) => {
                let (folder, name) = (folder.clone(), name.to_owned());
                blocking(move || folder.save(&name, write)).await
            }
            #[cfg(feature = "s3")]
            Self::Bucket(bucket) => {
                let file = scratch.to_owned();
                let written = blocking(move || Written::new(&file, u64::MAX, write)).await?;
                bucket.save(name, scratch, &written).await?;
                Ok(written.bytes)
            }
        }
    }

    /// Whether there is anything of this name.
    ///
    /// # Errors
    /// Where that cannot be told.
    pub async fn has(&self, name: &str) -> Result<bool, DestinationError> {
        match self {
            Self::Folder(folder) => {
                let (folder, name) = (folder.clone(), name.to_owned());
                blocking(move || folder.has(&name)).await
            }
            #[cfg(feature = "s3")]
            Self::Bucket(bucket) => bucket.has(name).await,
        }
    }

    /// Deletes a snapshot, and what was left of one that was not finished. What is not there is no
    /// error.
    ///
    /// # Errors
    /// Where it may still be there.
    pub async fn delete(&self, name: &str) -> Result<(), DestinationError> {
        match self {
            Self::Folder(folder) => {
                let (folder, name) = (folder.clone(), name.to_owned());
                blocking(move || folder.delete(&name)).await
            }
            #[cfg(feature = "s3")]
            Self::Bucket(bucket) => bucket.delete(name).await,
        }
    }
}

/// Why a snapshot is not where it should be. The text is shown to who may see the schedule.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum DestinationError {
    #[error("{0}")]
    Wrong(String),
    #[error("cannot {action} {}: {source}", path.display())]
    File { action: &'static str, path: PathBuf, source: io::Error },
    #[error(
        "{}: `local_max_space` allows {allowed} bytes of snapshots, and {taken} are in use: raise \
         it, or lower `retain`",
        path.display()
    )]
    NoSpace { path: PathBuf, allowed: u64, taken: u64 },
    #[error("the saved snapshot cannot be read back: {0}")]
    Damaged(#[from] Error),
    #[error("{0}")]
    Bucket(String),
    #[error("{0}")]
    Credentials(#[from] strongroom_providers::Error),
    #[error("the task that was saving the snapshot failed: {0}")]
    Ended(String),
}

impl DestinationError {
    fn file(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| Self::File { action, path, source }
    }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, DestinationError> + Send + 'static,
) -> Result<T, DestinationError> {
    let done = tokio::task::spawn_blocking(work).await;
    done.map_err(|error| DestinationError::Ended(error.to_string()))?
}

/// An archive that is on disk, and was read back from there.
struct Written {
    bytes: u64,
}

impl Written {
    fn new(file: &Path, bytes_max: u64, write: WriteArchive) -> Result<Self, DestinationError> {
        let output = platform::create_private_file(file, IfExists::Truncate)
            .map_err(DestinationError::file("create", file))?;
        let mut output = Limited { output: BufWriter::new(Paced::new(output)), left: bytes_max };
        let written = write(&mut output).and_then(|()| output.output.flush());
        written.map_err(DestinationError::file("write", file))?;
        output.output.get_ref().sync_all().map_err(DestinationError::file("sync", file))?;
        let input = File::open(file).map_err(DestinationError::file("read", file))?;
        let bytes = input.metadata().map_err(DestinationError::file("measure", file))?.len();
        unpack(BufReader::new(input), io::sink())?;
        Ok(Self { bytes })
    }
}

/// Refuses what is more than there is room for.
struct Limited<W> {
    output: W,
    left: u64,
}

impl<W: Write> Write for Limited<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let length = bytes.len() as u64;
        self.left = self.left.checked_sub(length).ok_or(io::ErrorKind::QuotaExceeded)?;
        self.output.write_all(bytes)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.output.flush()
    }
}

#[cfg(test)]
mod tests;
