//! Snapshots that are being transferred between nodes.
//!
//! The state store is itself a checkpoint, so no snapshot is written until a node needs one. It is
//! exported when it is sent, and may then hold more entries than openraft asked for.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use sha2::{Digest as _, Sha256};
use strongroom_base::platform::{self, IfExists};
use strongroom_base::proto::cluster as proto;
use tokio::fs::File;
use tokio::io::AsyncWriteExt as _;

use super::state::StateStore;

/// What raft passes around as a snapshot.
pub(super) enum SnapshotData {
    /// The state of this node, whatever it is when it is sent.
    Live(Arc<dyn StateStore>),
    /// As it came from the leader.
    Received(Image),
}

/// A whole snapshot, outside the state store.
pub enum Image {
    Memory(Vec<u8>),
    /// Goes when it is dropped, unless the store has moved it away.
    File(SnapshotFile),
}

/// A file that is removed when it is dropped.
pub struct SnapshotFile(PathBuf);

impl SnapshotFile {
    pub fn new(path: PathBuf) -> Self {
        Self(path)
    }

    pub fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for SnapshotFile {
    fn drop(&mut self) {
        match crate::store::remove_paced(&self.0) {
            Ok(()) => {}
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => tracing::warn!(%error, "cannot delete a temporary snapshot file"),
        }
    }
}

/// A snapshot that is arriving.
pub(super) struct Receiving {
    sink: Sink,
    hash: Sha256,
    bytes: u64,
}

enum Sink {
    Memory(Vec<u8>),
    File(SnapshotFile, File),
}

impl Receiving {
    pub(super) async fn start(state: &dyn StateStore) -> io::Result<Self> {
        let sink = match state.receive()? {
            Image::Memory(bytes) => Sink::Memory(bytes),
            Image::File(file) => {
                let path = file.path().to_owned();
                let create = move || platform::create_private_file(&path, IfExists::Truncate);
                let opened = tokio::task::spawn_blocking(create).await??;
                Sink::File(file, File::from_std(opened))
            }
        };
        Ok(Self { sink, hash: Sha256::new(), bytes: 0 })
    }

    pub(super) async fn write(&mut self, data: &[u8]) -> io::Result<()> {
        self.hash.update(data);
        self.bytes = self.bytes.saturating_add(data.len() as u64);
        match &mut self.sink {
            Sink::Memory(bytes) => bytes.extend_from_slice(data),
            Sink::File(_, file) => file.write_all(data).await?,
        }
        Ok(())
    }

    /// # Errors
    /// Where bytes are missing or changed.
    pub(super) async fn finish(self, end: &proto::SnapshotEnd) -> io::Result<Image> {
        if end.bytes != self.bytes || *end.digest != *self.hash.finalize() {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "the snapshot is damaged"));
        }
        match self.sink {
            Sink::Memory(bytes) => Ok(Image::Memory(bytes)),
            Sink::File(path, mut file) => {
                file.flush().await?;
                file.sync_all().await?;
                Ok(Image::File(path))
            }
        }
    }
}
