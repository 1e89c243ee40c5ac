//! A copy of the source's records in a temporary file, which can be read in any order.
//!
//! The file has no name, and consists of blocks that are encrypted under a key that exists only in
//! memory, so not even paths reach the disk. A block holds consecutive records, each as two
//! little-endian 32-bit lengths, the path and the value. Memory holds the first path of each block.

use std::fs::File;
use std::io::{self, BufWriter, Write as _};
use std::num::NonZeroUsize;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use lru::LruCache;
use parking_lot::Mutex;
use strongroom_base::crypto::{LockedKey, aead_open, aead_seal};
use strongroom_base::platform;
use strongroom_base::rng::SystemRng;
use strongroom_base::secret::Secret;

use super::SourceError;

/// Takes the records in the order of their paths.
pub(super) struct SpoolWriter {
    file: BufWriter<File>,
    directory: PathBuf,
    key: LockedKey,
    index: Vec<Block>,
    pending: Vec<u8>,
    last_path: String,
    records: usize,
    bytes: u64,
}

/// The records of a source, as it stores them.
pub(super) struct Spool {
    file: File,
    directory: PathBuf,
    key: LockedKey,
    index: Vec<Block>,
    records: usize,
    bytes: u64,
    cache: Mutex<LruCache<usize, Decrypted>>,
}

/// The plaintext of a block.
type Decrypted = Arc<Secret<Vec<u8>>>;

/// One record of a [`Spool`].
pub(super) struct Record<'b> {
    /// Its position among all records.
    pub(super) number: usize,
    pub(super) path: &'b str,
    pub(super) value: &'b [u8],
}

struct Block {
    first_path: Box<str>,
    first_number: usize,
    offset: u64,
}

impl SpoolWriter {
    pub(super) fn new(directory: &Path) -> Result<Self, SourceError> {
        let file = tempfile::tempfile_in(directory).map_err(scratch(directory))?;
        Ok(Self {
            file: BufWriter::with_capacity(WRITE_BYTES, file),
            directory: directory.to_owned(),
            key: LockedKey::generate(&SystemRng),
            index: Vec::new(),
            pending: Vec::new(),
            last_path: String::new(),
            records: 0,
            bytes: 0,
        })
    }

    /// Adds a record, whose path must sort after all earlier ones.
    pub(super) fn push(&mut self, path: &str, value: &[u8]) -> Result<(), SourceError> {
        if path <= self.last_path.as_str() {
            return Err(SourceError::Damaged(format!("record {path:?} is out of order")));
        }
        if self.pending.len() + path.len() + value.len() > BLOCK_BYTES {
            self.write_block()?;
        }
        if self.pending.is_empty() {
            let (first_number, offset) = (self.records, self.bytes);
            self.index.push(Block { first_path: path.into(), first_number, offset });
        }
        for length in [path.len(), value.len()] {
            let length = u32::try_from(length).map_err(|_| SourceError::Record(path.into()))?;
            self.pending.extend_from_slice(&length.to_le_bytes());
        }
        self.pending.extend_from_slice(path.as_bytes());
        self.pending.extend_from_slice(value);
        path.clone_into(&mut self.last_path);
        self.records += 1;
        Ok(())
    }

    pub(super) fn finish(mut self) -> Result<Spool, SourceError> {
        self.write_block()?;
        let Self { file, directory, key, index, records, bytes, .. } = self;
        let file = file.into_inner().map_err(|error| scratch(&directory)(error.into_error()))?;
        let cache = Mutex::new(LruCache::new(CACHED_BLOCKS_MAX));
        Ok(Spool { file, directory, key, index, records, bytes, cache })
    }

    fn write_block(&mut self) -> Result<(), SourceError> {
        if self.pending.is_empty() {
            return Ok(());
        }
        let offset = self.bytes.to_le_bytes();
        let sealed = aead_seal(&self.key, &SystemRng, &offset, &[], &[&self.pending]);
        let sealed = sealed.map_err(io::Error::other).map_err(scratch(&self.directory))?;
        self.file.write_all(&sealed).map_err(scratch(&self.directory))?;
        self.bytes += sealed.len() as u64;
        self.pending.clear();
        Ok(())
    }
}

impl Spool {
    /// Returns the number of records.
    pub(super) fn records(&self) -> usize {
        self.records
    }

    /// Returns a record's stored value.
    pub(super) fn value(&self, path: &str) -> Result<Option<Vec<u8>>, SourceError> {
        self.find(path, |record| record.value.to_vec())
    }

    /// Returns what `read` makes of a record, if that exists.
    pub(super) fn find<T>(
        &self,
        path: &str,
        read: impl FnOnce(Record<'_>) -> T,
    ) -> Result<Option<T>, SourceError> {
        let position = self.position(path);
        let Some(block) = self.index.get(position) else { return Ok(None) };
        let bytes = self.load(position, block)?;
        let mut entries = (block.first_number..).zip(entries(bytes.expose()));
        let found = entries.find(|(_, (stored, _))| *stored == path.as_bytes());
        Ok(found.map(|(number, (_, value))| read(Record { number, path, value })))
    }

    /// Visits the records that start with `prefix` and sort after `after`, until `visit` breaks.
    pub(super) fn scan(
        &self,
        prefix: &str,
        after: &str,
        mut visit: impl FnMut(Record<'_>) -> ControlFlow<()>,
    ) -> Result<(), SourceError> {
        let first = self.position(prefix.max(after));
        for (position, block) in self.index.iter().enumerate().skip(first) {
            let bytes = self.load(position, block)?;
            for (number, (path, value)) in (block.first_number..).zip(entries(bytes.expose())) {
                let path = str::from_utf8(path).map_err(io::Error::other);
                let path = path.map_err(scratch(&self.directory))?;
                if path < prefix || path <= after {
                    continue;
                }
                if !path.starts_with(prefix) || visit(Record { number, path, value }).is_break() {
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    /// Returns whether any record starts with `prefix`.
    pub(super) fn has_any(&self, prefix: &str) -> Result<bool, SourceError> {
        let mut has_any = false;
        self.scan(prefix, "", |_| {
            has_any = true;
            ControlFlow::Break(())
        })?;
        Ok(has_any)
    }

    /// Returns the position of the only block that can hold this path.
    fn position(&self, path: &str) -> usize {
        self.index.partition_point(|block| &*block.first_path <= path).saturating_sub(1)
    }

    fn load(&self, position: usize, block: &Block) -> Result<Decrypted, SourceError> {
        if let Some(bytes) = self.cache.lock().get(&position) {
            return Ok(Arc::clone(bytes));
        }
        let end = self.index.get(position + 1).map_or(self.bytes, |next| next.offset);
        let mut sealed = vec![0; (end - block.offset) as usize];
        platform::read_exact_at(&self.file, &mut sealed, block.offset)
            .map_err(scratch(&self.directory))?;
        let bytes = aead_open(&self.key, &block.offset.to_le_bytes(), &sealed);
        let bytes = Arc::new(bytes.map_err(io::Error::other).map_err(scratch(&self.directory))?);
        self.cache.lock().put(position, Arc::clone(&bytes));
        Ok(bytes)
    }
}

/// Returns the paths and values of a block.
fn entries(mut block: &[u8]) -> impl Iterator<Item = (&[u8], &[u8])> {
    std::iter::from_fn(move || {
        let (path_bytes, rest) = block.split_first_chunk()?;
        let (value_bytes, rest) = rest.split_first_chunk()?;
        let (path, rest) = rest.split_at_checked(u32::from_le_bytes(*path_bytes) as usize)?;
        let (value, rest) = rest.split_at_checked(u32::from_le_bytes(*value_bytes) as usize)?;
        block = rest;
        Some((path, value))
    })
}

fn scratch(directory: &Path) -> impl Fn(io::Error) -> SourceError {
    move |error| SourceError::Scratch { directory: directory.to_owned(), error }
}

/// Larger blocks make a random read slower, and smaller ones make the index larger. A record that
/// exceeds this size has a block to itself.
const BLOCK_BYTES: usize = 8 << 10;

const CACHED_BLOCKS_MAX: NonZeroUsize = NonZeroUsize::MIN.saturating_add(63);

const WRITE_BYTES: usize = 256 << 10;
