//! Exports this node's state for a snapshot, and streams the archive to the client.
//!
//! A standby exports its own state once the active node has authorized the request and the standby
//! has caught up with it. So the snapshot never passes between nodes, and costs the active node
//! nothing.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use metrics::gauge;
use strongroom_backup as backup;
use strongroom_base::clock::Timestamp;
use strongroom_core::barrier::Keyring;
use strongroom_sdk::request::Error;
use strongroom_storage::raft::{DiskStateStore, Image, SnapshotFile};
use tokio::sync::mpsc;

use crate::node::replicated::Replicated;
use crate::observe::gauge::number;
use crate::snapshot::auto::LAST_SAVED;

fn check_room_for_export(node: &Replicated) -> Result<(), Error> {
    // Otherwise writes would be refused until it is gone.
    if node.state.bytes().map_err(Error::internal)? > node.raft.disk_room() {
        let text =
            "there is no room for a snapshot in this node's data directory: free up disk space";
        return Err(Error::Unavailable(text.into()));
    }
    Ok(())
}

pub(super) async fn prepare_export(node: &Replicated) -> Result<(), Error> {
    check_room_for_export(node)?;
    let seen = node.seen_index();
    let mut applied = node.raft.applied();
    let caught_up = applied.wait_for(|applied| *applied >= seen);
    if !matches!(tokio::time::timeout(CATCH_UP, caught_up).await, Ok(Ok(_))) {
        let text = "this node is behind the active one: ask another, or try again";
        return Err(Error::Unavailable(text.into()));
    }
    Ok(())
}

pub(super) async fn export_surviving(node: &Replicated) -> Result<SnapshotFile, Error> {
    let state = Arc::clone(&node.state);
    let export = move || state.on_disk().map(DiskStateStore::export_surviving);
    let exported = tokio::task::spawn_blocking(export).await.map_err(Error::internal)?;
    let exported = exported.ok_or_else(|| Error::internal("the state is not on disk"))?;
    exported.map_err(|error| Error::Unavailable(format!("cannot save a snapshot: {error}")))
}

pub(super) async fn salvage(
    node: &Replicated,
    from: SnapshotFile,
    keyring: Arc<Keyring>,
) -> Result<Exported, Error> {
    check_room_for_export(node)?;
    let Image::File(file) = node.state.receive().map_err(Error::internal)? else {
        return Err(Error::internal("the state is not on disk"));
    };
    let salvage = move || (backup::salvage(from.path(), file.path(), &keyring), file);
    let (missing, file) = tokio::task::spawn_blocking(salvage).await.map_err(Error::internal)?;
    let missing =
        missing.map_err(|error| Error::Unavailable(format!("cannot save a snapshot: {error}")))?;
    tracing::warn!(
        missing_records = missing,
        "the snapshot leaves out damaged records, because no peer can repair them \
         (docs/runbooks/damaged-data.md)"
    );
    Ok(Exported { file, missing_records: Some(missing) })
}

pub(super) async fn export_state(node: &Replicated) -> Result<SnapshotFile, Error> {
    let state = Arc::clone(&node.state);
    let exported = tokio::task::spawn_blocking(move || state.export()).await;
    match exported.map_err(Error::internal)? {
        Ok(Image::File(file)) => Ok(file),
        Ok(Image::Memory(_)) => Err(Error::internal("the state is not on disk")),
        Err(error) => Err(Error::internal(error)),
    }
}

/// A snapshot file that is ready to be archived.
pub(crate) struct Exported {
    pub(crate) file: SnapshotFile,
    /// How many records were left out, if the state is damaged.
    pub(crate) missing_records: Option<u64>,
}

/// What is noted once the reader of an archive has had all of it.
pub(super) struct Ended {
    pub(super) is_whole: Arc<AtomicBool>,
    pub(super) begun: Timestamp,
}

impl Ended {
    pub(super) fn note(&self) {
        if self.is_whole.load(Ordering::Acquire) {
            gauge!(LAST_SAVED).set(number(self.begun.seconds()));
        }
    }
}

/// Hands over what is written, piece by piece, to whoever sends it.
pub(super) struct Chunks {
    pub(super) sender: mpsc::Sender<io::Result<Bytes>>,
    pub(super) chunk: BytesMut,
}

impl Chunks {
    fn send(&mut self) -> io::Result<()> {
        let chunk = self.chunk.split().freeze();
        let sent = self.sender.blocking_send(Ok(chunk));
        sent.map_err(|_| io::Error::new(io::ErrorKind::BrokenPipe, "the client disconnected"))
    }
}

impl io::Write for Chunks {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.chunk.extend_from_slice(bytes);
        if self.chunk.len() >= CHUNK_BYTES {
            self.send()?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        if self.chunk.is_empty() { Ok(()) } else { self.send() }
    }
}

pub(super) const DAMAGED: &str = "this node's state is damaged and may still be repaired: ask another node for the snapshot, or try again (docs/runbooks/damaged-data.md)";

const CATCH_UP: Duration = Duration::from_secs(10);

const CHUNK_BYTES: usize = 64 << 10;
