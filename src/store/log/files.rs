use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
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
    making: Mutex<Unfinished>,
    /// Of the unfinished spare; changed under `making`.
    filled_bytes: AtomicU32,
    /// Of the newest segment.
    used_bytes: AtomicU32,
    /// The writer stands still until there is a spare.
    is_awaited: AtomicBool,
}

/// The next spare, while it is filled with zeros.
type Unfinished = Option<Arc<dyn File>>;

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
    /// program has made are deleted, but spares are kept, also one that is unfinished.
    pub(super) fn new(
        vfs: Arc<dyn Vfs>,
        folder: &Path,
        segment_bytes: u32,
        segments: BTreeMap<u64, Arc<dyn File>>,
    ) -> Result<Self, Error> {
        let (mut state, mut begun) = (State { segments, ..State::default() }, None);
        for name in vfs.list(folder).map_err(Error::io("list", folder))? {
            let path = folder.join(&name);
            if let Some(number) = number_of(&name) {
                if !state.segments.contains_key(&number) {
                    state.condemned.push(number);
                }
            } else if let Some(number) = name.strip_prefix(SPARE).and_then(|n| n.parse().ok()) {
                state.last_spare = state.last_spare.max(number);
                let file = open_or_delete(&*vfs, &path, segment_bytes)?;
                state.spares.extend(file.map(|file| Spare { file, path }));
            } else if name == UNFINISHED {
                // Its room may not be had again. How far it was filled is not known.
                begun = open_or_delete(&*vfs, &path, segment_bytes)?;
            }
        }
        let files = Self {
            vfs,
            folder: folder.to_owned(),
            segment_bytes,
            state: Mutex::new(state),
            making: Mutex::new(begun),
            filled_bytes: AtomicU32::new(0),
            used_bytes: AtomicU32::new(0),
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
        let mut begun = self.making.lock().unwrap_or_else(PoisonError::into_inner);
        let ready = self.state().spares.pop();
        let spare = ready.map_or_else(|| self.finish(&mut begun), Ok);
        self.is_awaited.store(false, Ordering::Relaxed);
        spare
    }

    /// So much of the newest segment is written.
    pub(super) fn note_used(&self, bytes: u32) {
        self.used_bytes.store(bytes, Ordering::Relaxed);
    }

    fn has_spare(&self) -> bool {
        !self.state().spares.is_empty()
    }

    /// Whether [`Self::tend`] has anything to do.
    pub(super) fn need_care(&self) -> bool {
        let state = self.state();
        let is_behind = self.filled_bytes.load(Ordering::Relaxed) < self.due_bytes();
        (state.spares.is_empty() && is_behind) || !state.condemned.is_empty()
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

    /// Reuses or deletes what is condemned, and sees to the next spare as far as that is due.
    pub(super) fn tend(&self) -> Result<(), Error> {
        let mut begun = self.making.lock().unwrap_or_else(PoisonError::into_inner);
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
            let due = self.due_bytes();
            if due < self.segment_bytes {
                self.fill(&mut begun, due)?;
            } else {
                let spare = self.finish(&mut begun)?;
                self.state().spares.push(spare);
            }
        } else if self.state().spares.len() >= wanted {
            self.abandon(&mut begun)?;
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

    /// Fills the next spare with zeros up to `bytes`, so that later writes change no metadata of the file system.
    fn fill(&self, begun: &mut Unfinished, bytes: u32) -> Result<Arc<dyn File>, Error> {
        // What is left of it would take room that others need; the error is what counts.
        self.try_fill(begun, bytes).inspect_err(|_| drop(self.abandon(begun)))
    }

    fn try_fill(&self, begun: &mut Unfinished, bytes: u32) -> Result<Arc<dyn File>, Error> {
        let path = &self.folder.join(UNFINISHED);
        let file = if let Some(file) = begun {
            file
        } else {
            let file = begun.insert(self.vfs.create(path).map_err(Error::io("create", path))?);
            // All of its room at once, where the file system can: else the disk's reserve has to keep it.
            file.allocate(self.segment_bytes.into()).map_err(Error::io("allocate", path))?;
            file
        };
        let mut offset = self.filled_bytes.load(Ordering::Relaxed);
        let mut work = Background::begin();
        while offset < bytes {
            let chunk = ZEROS.get(..(bytes - offset) as usize).unwrap_or(&ZEROS);
            file.pwrite(chunk, offset.into()).map_err(Error::io("write", path))?;
            offset += chunk.len() as u32;
            self.filled_bytes.store(offset, Ordering::Relaxed);
            let is_awaited = self.is_awaited.load(Ordering::Relaxed);
            work.give_way(|| is_awaited);
            if offset == self.segment_bytes || offset.is_multiple_of(FILL_SYNC_BYTES) {
                file.fdatasync().map_err(Error::io("sync", path))?;
            } else if offset.is_multiple_of(FILL_STEP_BYTES) && !is_awaited {
                file.write_back().map_err(Error::io("write", path))?;
            }
        }
        Ok(file.clone())
    }

    /// Fills what is left to fill of the next spare, and makes it one.
    fn finish(&self, begun: &mut Unfinished) -> Result<Spare, Error> {
        let file = self.fill(begun, self.segment_bytes)?;
        let (unfinished, path) = (self.folder.join(UNFINISHED), self.next_spare_path());
        self.vfs.rename(&unfinished, &path).map_err(Error::io("rename to", &path))?;
        *begun = None;
        self.filled_bytes.store(0, Ordering::Relaxed);
        self.sync_folder()?;
        Ok(Spare { file, path })
    }

    /// How much of the next spare is to be filled by now. All at once, the zeros would take the disk from the
    /// log for a second; so they go just a little faster than it does. An eighth of a segment is left then, which the
    /// largest entry takes by default. A larger one may wait for about as many zeros as it has bytes.
    fn due_bytes(&self) -> u32 {
        let steps = self.used_bytes.load(Ordering::Relaxed) / (FILL_STEP_BYTES / 8 * 7) + 1;
        steps.saturating_mul(FILL_STEP_BYTES).min(self.segment_bytes)
    }

    fn abandon(&self, begun: &mut Unfinished) -> Result<(), Error> {
        self.filled_bytes.store(0, Ordering::Relaxed);
        let path = self.folder.join(UNFINISHED);
        begun.take().map_or(Ok(()), |_| self.vfs.unlink(&path).map_err(Error::io("delete", &path)))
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

/// Deletes it where it has another length.
fn open_or_delete(vfs: &dyn Vfs, path: &Path, bytes: u32) -> Result<Option<Arc<dyn File>>, Error> {
    let file = vfs.open(path).map_err(Error::io("open", path))?;
    if file.bytes().map_err(Error::io("measure", path))? == u64::from(bytes) {
        return Ok(Some(file));
    }
    vfs.unlink(path).map(|()| None).map_err(Error::io("delete", path))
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
static ZEROS: [u8; 32 << 10] = [0; _];
/// Zeros that the disk is given at once: a sync of the log may have to wait for them.
const FILL_STEP_BYTES: u32 = 256 << 10;
/// Zeros that are synced at once, where they were not written back: not every file system does that when asked.
const FILL_SYNC_BYTES: u32 = 4 << 20;
