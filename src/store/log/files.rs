use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::store::{Error, File, Free, Vfs};
use crate::threads::Background;

/// The files in the log's folder: segments `<number>.log`, and files that wait to become one.
///
/// Making, reusing and deleting them is [`Files::tend`]'s work, away from the writer.
pub(super) struct Files {
    vfs: Arc<dyn Vfs>,
    folder: PathBuf,
    segment_bytes: u32,
    state: Mutex<State>,
    /// Held while a spare is made: whoever needs one meanwhile waits for that one.
    making: Mutex<()>,
    /// The writer stands still until there is a spare.
    is_awaited: AtomicBool,
}

#[derive(Default)]
struct State {
    segments: BTreeMap<u64, Arc<dyn File>>,
    /// Up to [`SPARES_MAX`].
    spares: Vec<Spare>,
    /// Purged; to be reused or deleted.
    condemned: Vec<u64>,
    /// Names spare files.
    last_spare: u64,
}

/// A file of full length, on disk, that holds no segment: zeros, or what is no longer needed.
pub(super) struct Spare {
    pub(super) file: Arc<dyn File>,
    path: PathBuf,
}

impl Files {
    /// Of a folder that has been recovered: `segments` are those in use, all others that this
    /// program has made are deleted, but spares are kept.
    pub(super) fn new(
        vfs: Arc<dyn Vfs>,
        folder: &Path,
        segment_bytes: u32,
        segments: BTreeMap<u64, Arc<dyn File>>,
    ) -> Result<Self, Error> {
        let mut state = State { segments, ..State::default() };
        for name in vfs.list(folder).map_err(Error::io("list", folder))? {
            let path = folder.join(&name);
            if let Some(number) = number_of(&name) {
                if !state.segments.contains_key(&number) {
                    state.condemned.push(number);
                }
            } else if let Some(number) = name.strip_prefix(SPARE).and_then(|n| n.parse().ok()) {
                state.last_spare = state.last_spare.max(number);
                let file = vfs.open(&path).map_err(Error::io("open", &path))?;
                let bytes = file.bytes().map_err(Error::io("measure", &path))?;
                if bytes == u64::from(segment_bytes) {
                    state.spares.push(Spare { file, path });
                } else {
                    vfs.unlink(&path).map_err(Error::io("delete", &path))?;
                }
            } else if name == UNFINISHED {
                vfs.unlink(&path).map_err(Error::io("delete", &path))?;
            }
        }
        let files = Self {
            vfs,
            folder: folder.to_owned(),
            segment_bytes,
            state: Mutex::new(state),
            making: Mutex::new(()),
            is_awaited: AtomicBool::new(false),
        };
        files.keep_spares(files.spares_wanted())?;
        Ok(files)
    }

    /// `None` where it was purged.
    pub(super) fn segment(&self, number: u64) -> Option<Arc<dyn File>> {
        self.state().segments.get(&number).cloned()
    }

    pub(super) fn path(&self, number: u64) -> PathBuf {
        segment_path(&self.folder, number)
    }

    /// Makes one where none is ready.
    pub(super) fn take_spare(&self) -> Result<Spare, Error> {
        if let Some(ready) = self.state().spares.pop() {
            return Ok(ready);
        }
        self.is_awaited.store(true, Ordering::Relaxed);
        let _making = self.making.lock().unwrap_or_else(PoisonError::into_inner);
        let ready = self.state().spares.pop();
        let spare = ready.map_or_else(|| self.make_spare(), Ok);
        self.is_awaited.store(false, Ordering::Relaxed);
        spare
    }

    pub(super) fn has_spare(&self) -> bool {
        !self.state().spares.is_empty()
    }

    /// Whether [`Self::tend`] has anything to do.
    pub(super) fn need_care(&self) -> bool {
        let state = self.state();
        state.spares.is_empty() || !state.condemned.is_empty()
    }

    /// Makes the file a segment, durably. Its header and first batch are on disk already: a
    /// segment without them is damaged, not unfinished.
    pub(super) fn enlist(&self, spare: Spare, number: u64) -> Result<Arc<dyn File>, Error> {
        let path = self.path(number);
        self.vfs.rename(&spare.path, &path).map_err(Error::io("rename to", &path))?;
        self.sync_folder()?;
        self.state().segments.insert(number, spare.file.clone());
        Ok(spare.file)
    }

    /// The purge that makes these unneeded is on disk.
    pub(super) fn condemn(&self, numbers: &[u64]) {
        let mut state = self.state();
        for number in numbers {
            state.segments.remove(number);
            state.condemned.push(*number);
        }
    }

    /// Reuses or deletes what is condemned, and has a spare ready when it returns.
    pub(super) fn tend(&self) -> Result<(), Error> {
        let _making = self.making.lock().unwrap_or_else(PoisonError::into_inner);
        let wanted = self.spares_wanted();
        self.keep_spares(wanted)?;
        let condemned = std::mem::take(&mut self.state().condemned);
        if !condemned.is_empty() {
            let wanted = wanted.saturating_sub(self.state().spares.len());
            let mut reused = Vec::new();
            for number in condemned {
                let path = self.path(number);
                match if reused.len() < wanted { self.reuse(&path)? } else { None } {
                    Some(spare) => reused.push(spare),
                    None => self.vfs.unlink(&path).map_err(Error::io("delete", &path))?,
                }
            }
            // Before it is written to: were its new name lost, it would be a damaged segment.
            self.sync_folder()?;
            self.state().spares.append(&mut reused);
        }
        if !self.has_spare() {
            let spare = self.make_spare()?;
            self.state().spares.push(spare);
        }
        Ok(())
    }

    /// Bytes that may still be written on the folder's file system.
    pub(super) fn free(&self) -> Result<Free, Error> {
        self.vfs.free(&self.folder).map_err(Error::io("measure", &self.folder))
    }

    /// Segments are purged several at a time, and needed one by one: to delete them and fill new ones
    /// writes the log twice. Where the disk is nearly full, their room is needed more.
    fn spares_wanted(&self) -> usize {
        let ample = u64::from(self.segment_bytes) * AMPLE_SEGMENTS;
        if self.free().is_ok_and(|free| free.bytes >= ample) { SPARES_MAX } else { 1 }
    }

    /// Deletes those beyond so many.
    fn keep_spares(&self, kept: usize) -> Result<(), Error> {
        let mut state = self.state();
        let kept = kept.min(state.spares.len());
        let surplus = state.spares.split_off(kept);
        drop(state);
        let delete =
            |Spare { path, .. }| self.vfs.unlink(&path).map_err(Error::io("delete", &path));
        surplus.into_iter().try_for_each(delete)
    }

    /// What it holds need not be wiped: batches carry the number of their segment.
    fn reuse(&self, from: &Path) -> Result<Option<Spare>, Error> {
        let file = self.vfs.open(from).map_err(Error::io("open", from))?;
        let bytes = file.bytes().map_err(Error::io("measure", from))?;
        if bytes != u64::from(self.segment_bytes) {
            return Ok(None);
        }
        let path = self.next_spare_path();
        self.vfs.rename(from, &path).map_err(Error::io("rename to", &path))?;
        Ok(Some(Spare { file, path }))
    }

    /// Writes zeros, so that later writes change no metadata of the file system.
    fn make_spare(&self) -> Result<Spare, Error> {
        let unfinished = self.folder.join(UNFINISHED);
        let result = self.fill(&unfinished);
        if result.is_err() {
            // What is left of it would take room that others need; the error is what counts.
            drop(self.vfs.unlink(&unfinished));
        }
        let file = result?;
        let path = self.next_spare_path();
        self.vfs.rename(&unfinished, &path).map_err(Error::io("rename to", &path))?;
        self.sync_folder()?;
        Ok(Spare { file, path })
    }

    fn fill(&self, path: &Path) -> Result<Arc<dyn File>, Error> {
        let file = self.vfs.create(path).map_err(Error::io("create", path))?;
        let bytes = u64::from(self.segment_bytes);
        file.allocate(bytes).map_err(Error::io("allocate", path))?;
        let zeros = vec![0; FILL_BYTES.min(self.segment_bytes as usize)];
        let (mut offset, mut work) = (0, Background::begin());
        while offset < bytes {
            let rest = usize::try_from(bytes - offset).unwrap_or(usize::MAX);
            let chunk = zeros.get(..rest.min(zeros.len())).unwrap_or(&zeros);
            file.pwrite(chunk, offset).map_err(Error::io("write", path))?;
            offset += chunk.len() as u64;
            work.give_way(|| self.is_awaited.load(Ordering::Relaxed));
            // In small steps: the writer's own syncs would have to wait for one large one.
            if offset.is_multiple_of(FILL_SYNC_BYTES) || offset == bytes {
                file.fdatasync().map_err(Error::io("sync", path))?;
            }
        }
        Ok(file)
    }

    fn next_spare_path(&self) -> PathBuf {
        let mut state = self.state();
        state.last_spare += 1;
        self.folder.join(format!("{SPARE}{}", state.last_spare))
    }

    fn sync_folder(&self) -> Result<(), Error> {
        self.vfs.sync_folder(&self.folder).map_err(Error::io("sync", &self.folder))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The number of a segment by its file's name.
pub(super) fn number_of(name: &str) -> Option<u64> {
    name.strip_suffix(SEGMENT).and_then(|number| number.parse().ok())
}

pub(super) fn segment_path(folder: &Path, number: u64) -> PathBuf {
    folder.join(format!("{number:020}{SEGMENT}"))
}

const SEGMENT: &str = ".log";
const SPARE: &str = "spare-";
const UNFINISHED: &str = "unfinished";
/// What is written between two checkpoints usually fits into them.
const SPARES_MAX: usize = 4;
/// Free room, in segments, from which on more than one spare is kept.
const AMPLE_SEGMENTS: u64 = 32;
/// Zeros that are written at once. Linux caches a file in pieces as large as it was written in, and goes
/// through all blocks of a piece for each later write to it.
const FILL_BYTES: usize = 32 << 10;
/// Zeros that are synced at once.
const FILL_SYNC_BYTES: u64 = 1 << 20;
