//! The steps of a restore: receiving and checking a snapshot, and staging it in the log.

use std::fs::File;
use std::io::{self, BufReader, Read, Write};
use std::path::Path;
use std::time::Duration;

use bytes::{Buf as _, Bytes};
use futures_util::StreamExt as _;
use sha2::{Digest as _, Sha256};
use strongroom_backup::{self as backup, Checked, Unpacked};
use strongroom_base::crypto::{LockedKey, sha256};
use strongroom_base::log::{LogError, Point};
use strongroom_base::platform::{self, IfExists};
use strongroom_base::proto::system::Cluster;
use strongroom_base::record::{
    Applied, LEVEL_OF_TIMELINE, Restore, RestoreId, RestoreStep, SystemKey, View, feature_level,
};
use strongroom_core::barrier::{Barrier, Keyring};
use strongroom_sdk::request::{Error, Request};
use strongroom_storage::raft::{Image, Member, SnapshotFile};
use tokio::io::AsyncReadExt as _;
use tokio::sync::{mpsc, watch};

use crate::cluster::BodyChunks;
use crate::node::context::NodeContext;
use crate::node::observer::Restored;
use crate::node::replicated::Replicated;

/// The name of a restore, by the id of the request for it: whichever node is asked can tell whether
/// it is done.
pub(crate) fn restore_id(request: &Request) -> RestoreId {
    let mut id = [0; 16];
    id.copy_from_slice(sha256(&[b"restore", request.id.as_bytes()]).split_at(16).0);
    RestoreId(id)
}

/// Whether this restore is done on this node, a moment later at the latest. The node that does it
/// may seal itself, and its answer be lost.
pub(crate) async fn is_done(mut begun: watch::Receiver<Option<Restored>>, id: RestoreId) -> bool {
    let done = async {
        while begun.changed().await.is_ok() {
            if begun.borrow_and_update().is_some_and(|restored| restored.id == id) {
                return true;
            }
        }
        false
    };
    tokio::time::timeout(DONE_WAIT, done).await.unwrap_or_default()
}

/// A snapshot that is whole, on this node's disk.
pub(crate) struct Received {
    pub(crate) file: SnapshotFile,
    pub(super) unpacked: Unpacked,
    pub(super) checked: Checked,
}

impl Received {
    /// `None` where this root key does not open it.
    pub(crate) fn keyring(&self, root_key: &LockedKey) -> Option<Keyring> {
        self.checked.keyring.as_ref()?.open_with(root_key).ok()
    }

    /// Returns the record of the cluster that saved the snapshot.
    pub(crate) fn cluster(&self) -> Option<&Cluster> {
        self.checked.cluster.as_ref()
    }

    /// # Errors
    /// What is wrong with its contents.
    pub(crate) fn check(&self) -> Result<(), Error> {
        let problem = self.checked.problems.first();
        problem.map_or(Ok(()), |problem| {
            Err(Error::BadRequest(format!("the snapshot cannot be restored: {problem}")))
        })
    }

    /// # Errors
    /// Fails if the snapshot has a timeline, which a member of an older version would not restore.
    pub(super) fn check_timeline(&self, view: &dyn View) -> Result<(), Error> {
        let level = feature_level(view).map_err(Error::internal)?;
        if self.checked.has_timeline && level < LEVEL_OF_TIMELINE {
            return Err(Error::bad_request(
                "the snapshot cannot be restored: it is from a newer version than some of this \
                 cluster's nodes; upgrade them first",
            ));
        }
        Ok(())
    }
}

/// One restore, in one term.
pub(crate) struct Attempt<'a> {
    pub(crate) context: &'a NodeContext,
    /// Whose keys the entries are of.
    pub(crate) barrier: &'a Barrier,
    pub(crate) point: Point,
    pub(crate) id: RestoreId,
}

impl Attempt<'_> {
    /// The step that is left when all bytes of the file are in the log.
    pub(crate) async fn stage(
        &self,
        file: &Path,
        named: Vec<(SystemKey, Bytes)>,
    ) -> Result<RestoreStep, Error> {
        self.step(RestoreStep::Begin).await?;
        let mut file = tokio::fs::File::open(file).await.map_err(Error::internal)?;
        let mut hash = Sha256::new();
        let mut pieces = 0;
        loop {
            let mut bytes = Vec::new();
            let read = (&mut file).take(PIECE_BYTES).read_to_end(&mut bytes).await;
            if read.map_err(Error::internal)? == 0 {
                break;
            }
            hash.update(&bytes);
            pieces += 1;
            self.step(RestoreStep::Piece { number: pieces, bytes: bytes.into() }).await?;
        }
        Ok(RestoreStep::Replace { pieces, sha256: hash.finalize().into(), named })
    }

    pub(crate) async fn step(&self, step: RestoreStep) -> Result<(), Error> {
        let context = self.context;
        let restore = Restore { id: self.id, step };
        let entry = self.barrier.seal_restore(&self.point, context.clock.as_ref(), restore)?;
        match context.log().propose(entry).await.map_err(lost)? {
            Applied::Committed => Ok(()),
            Applied::Damaged => {
                Err(Error::internal("the staged snapshot does not match the uploaded one"))
            }
            Applied::Fenced
            | Applied::Conflict(..)
            | Applied::Repeated
            | Applied::Forgotten
            | Applied::NoRoom => Err(Error::Unavailable(REPLACED.into())),
        }
    }
}

/// Every node must be able to read the entries.
pub(super) fn check_programs(node: &Replicated) -> Result<(), Error> {
    let own = env!("CARGO_PKG_VERSION");
    for member in node.raft().configuration() {
        if let Some(status) = member.status
            && status.program != own
        {
            return Err(Error::Unavailable(format!(
                "node {:?} runs version {}, but the active node runs {own}: upgrade all nodes to \
                 one version, then restore",
                member.info.name, status.program
            )));
        }
    }
    Ok(())
}

/// Every node that is in contact must have so much room: one whose disk is full in the middle of it
/// stops. Who is away makes room when it comes back, or gets the state as it is then.
pub(super) fn check_room(members: &[Member], bytes: u64) -> Result<(), Error> {
    for member in members {
        let is_there = member.leader || member.silent.is_some_and(|silent| silent < CONTACT_MAX);
        if let Some(status) = member.status.as_ref().filter(|_| is_there)
            && status.disk_room < bytes
        {
            return Err(Error::Unavailable(format!(
                "node {:?} has room for {} bytes in its data directory, but restoring this \
                 snapshot needs {bytes}: free up disk space there, then restore",
                member.info.name, status.disk_room
            )));
        }
    }
    Ok(())
}

/// Takes the archive as it arrives, and checks all of it.
pub(crate) async fn receive(node: &Replicated, mut body: BodyChunks) -> Result<Received, Error> {
    let Image::File(file) = node.state.receive().map_err(Error::internal)? else {
        return Err(Error::internal("the state is not on disk"));
    };
    let (sender, receiver) = mpsc::channel(CHUNKS_AHEAD);
    let unpacking = tokio::task::spawn_blocking(move || {
        let input = BufReader::new(Chunks { receiver, chunk: Bytes::new() });
        let room = || free_bytes(file.path());
        let output = Bounded::create(file.path(), room).map_err(backup::Error::Write)?;
        let unpacked = backup::unpack(input, output)?;
        let checked = backup::walk(file.path())?;
        Ok(Received { file, unpacked, checked })
    });
    while let Some(chunk) = body.next().await {
        let ends = chunk.is_err();
        if sender.send(chunk).await.is_err() || ends {
            break;
        }
    }
    drop(sender);
    unpacking.await.map_err(Error::internal)?.map_err(refused)
}

fn refused(error: backup::Error) -> Error {
    match error {
        backup::Error::Write(error) if error.kind() == io::ErrorKind::StorageFull => {
            Error::DiskFull
        }
        backup::Error::Write(error) => Error::internal(error),
        error => Error::BadRequest(format!("the snapshot cannot be restored: {error}")),
    }
}

pub(crate) fn lost(error: LogError) -> Error {
    match error {
        LogError::DiskFull => Error::DiskFull,
        LogError::Unknown => Error::LeadershipLost,
        LogError::NotLeader => Error::Unavailable(REPLACED.into()),
        LogError::TooLarge { size, limit } => Error::BadRequest(format!(
            "a snapshot chunk needs {size} bytes, but max_transaction_size allows {limit}: raise \
             the limit"
        )),
        other => Error::internal(other),
    }
}

/// The body, for who reads it on a thread of its own.
struct Chunks {
    receiver: mpsc::Receiver<io::Result<Bytes>>,
    chunk: Bytes,
}

impl Read for Chunks {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.chunk.is_empty() {
            match self.receiver.blocking_recv() {
                Some(chunk) => self.chunk = chunk?,
                None => return Ok(0),
            }
        }
        let length = buffer.len().min(self.chunk.len());
        self.chunk.split_to(length).copy_to_slice(buffer.split_at_mut(length).0);
        Ok(length)
    }
}

/// A file that is given up before the disk is full: what is in it is yet to be staged and loaded.
struct Bounded<R> {
    file: File,
    /// In bytes, where the file is.
    room: R,
    written: u64,
    /// The room was looked at for so many bytes.
    allowed: u64,
}

impl<R: Fn() -> io::Result<u64>> Bounded<R> {
    fn create(path: &Path, room: R) -> io::Result<Self> {
        let file = platform::create_private_file(path, IfExists::Truncate)?;
        Ok(Self { file, room, written: 0, allowed: 0 })
    }
}

impl<R: Fn() -> io::Result<u64>> Write for Bounded<R> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.written >= self.allowed {
            let next = self.written.saturating_add(LOOK_BYTES);
            if (self.room)()? < next.saturating_mul(COPIES) {
                return Err(io::ErrorKind::StorageFull.into());
            }
            self.allowed = next;
        }
        let written = self.file.write(bytes)?;
        self.written = self.written.saturating_add(written as u64);
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

fn free_bytes(path: &Path) -> io::Result<u64> {
    Ok(platform::disk_space(path)?.available_bytes)
}

const REPLACED: &str =
    "this node lost leadership during the restore, so nothing was restored: try again";

/// Longer than the nodes are apart in what they have applied.
const DONE_WAIT: Duration = Duration::from_secs(3);

/// In one entry: far below `max_transaction_size`, and large enough that there are few.
const PIECE_BYTES: u64 = 2 << 20;

/// Of the body, received and not unpacked yet.
const CHUNKS_AHEAD: usize = 16;

/// The disk is looked at whenever so many more are unpacked.
const LOOK_BYTES: u64 = 16 << 20;

/// Of the snapshot, that each node makes besides the one that is received: in the log, staged, put
/// together, and loaded, which takes somewhat more.
pub(super) const COPIES: u64 = 5;

/// A node that was silent for longer may be down, and what it last said be old.
const CONTACT_MAX: Duration = Duration::from_secs(10);

#[cfg(test)]
mod tests;
