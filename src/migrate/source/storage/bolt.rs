//! Reads a bbolt database, which is a B+ tree of pages in one file.
//!
//! A page starts with its number (8 bytes), flags (2), number of elements (2) and number of
//! overflow pages (4). The elements follow, 16 bytes each, and point to their keys and values by
//! offsets from themselves. Numbers are little-endian.

use std::fs::{File, TryLockError};
use std::path::{Path, PathBuf};

use strongroom_base::platform;

use crate::source::SourceError;

/// A database, which no server can open while this exists.
pub(super) struct Bolt {
    file: File,
    path: PathBuf,
    meta: Meta,
}

/// Receives each key and value, in the order of the keys.
type Visit<'v> = &'v mut dyn FnMut(&[u8], &[u8]) -> Result<(), SourceError>;

/// One of the two pages at the start of the file, which transactions write in turn.
#[derive(Clone, Copy)]
struct Meta {
    page_bytes: u64,
    root: u64,
    pages: u64,
    transaction: u64,
}

impl Bolt {
    /// Opens the file for reading, unless a server has locked it.
    pub(super) fn open(path: &Path) -> Result<Self, SourceError> {
        let file = File::open(path).map_err(SourceError::reading(path))?;
        file.try_lock_shared().map_err(|error| match error {
            TryLockError::WouldBlock => {
                SourceError::Running(format!("it has locked {}", path.display()))
            }
            TryLockError::Error(error) => SourceError::reading(path)(error),
        })?;
        // The second page is where the first says, but the first may be the torn one.
        let second = PAGE_BYTES
            .into_iter()
            .find_map(|offset| Meta::read(&file, offset).filter(|meta| meta.page_bytes == offset));
        let newest = Meta::read(&file, 0).into_iter().chain(second);
        let meta = newest.max_by_key(|meta| meta.transaction).ok_or_else(|| damaged(path))?;
        let bytes = file.metadata().map_err(SourceError::reading(path))?.len();
        if meta.pages > bytes / meta.page_bytes {
            return Err(damaged(path));
        }
        Ok(Self { file, path: path.to_owned(), meta })
    }

    /// Visits all keys of a top-level bucket.
    pub(super) fn each(&self, bucket: &str, visit: Visit<'_>) -> Result<(), SourceError> {
        let mut found = None;
        self.walk(&self.page(self.meta.root)?, 0, &mut |name, value| {
            if name == bucket.as_bytes() {
                found = Some(value.to_vec());
            }
            Ok(())
        })?;
        // A bucket is its root page and a sequence number. A small one has its only page inline.
        let bucket = found.ok_or_else(|| self.damaged())?;
        match (number::<8>(&bucket, 0), bucket.get(BUCKET_HEADER_BYTES..)) {
            (Some(0), Some(inline)) => self.walk(inline, 0, visit),
            (Some(root), _) => self.walk(&self.page(root)?, 0, visit),
            _ => Err(self.damaged()),
        }
    }

    pub(super) fn damaged(&self) -> SourceError {
        damaged(&self.path)
    }

    fn walk(&self, page: &[u8], depth: usize, visit: Visit<'_>) -> Result<(), SourceError> {
        let header = number::<2>(page, 8).zip(number::<2>(page, 10));
        let (flags, count) = header.filter(|_| depth < DEPTH_MAX).ok_or_else(|| self.damaged())?;
        if flags != BRANCH && flags != LEAF {
            return Err(self.damaged());
        }
        for position in 0..count as usize {
            let element = page.get(HEADER_BYTES + position * ELEMENT_BYTES..).unwrap_or_default();
            if flags == BRANCH {
                let child = number::<8>(element, 8).ok_or_else(|| self.damaged())?;
                self.walk(&self.page(child)?, depth + 1, visit)?;
            } else {
                let (key, value) = leaf(element).ok_or_else(|| self.damaged())?;
                visit(key, value)?;
            }
        }
        Ok(())
    }

    /// Returns a page together with its overflow pages.
    fn page(&self, id: u64) -> Result<Vec<u8>, SourceError> {
        let first = self.read(id, 1)?;
        match number::<4>(&first, 12).filter(|_| number::<8>(&first, 0) == Some(id)) {
            Some(0) => Ok(first),
            Some(overflow) => self.read(id, overflow + 1),
            None => Err(self.damaged()),
        }
    }

    fn read(&self, id: u64, pages: u64) -> Result<Vec<u8>, SourceError> {
        if id.saturating_add(pages) > self.meta.pages {
            return Err(self.damaged());
        }
        let mut bytes = vec![0; (pages * self.meta.page_bytes) as usize];
        let read = platform::read_exact_at(&self.file, &mut bytes, id * self.meta.page_bytes);
        read.map_err(SourceError::reading(&self.path))?;
        Ok(bytes)
    }
}

impl Meta {
    /// Returns `None` unless an intact meta page starts at this offset.
    fn read(file: &File, offset: u64) -> Option<Self> {
        let mut bytes = [0; 64];
        platform::read_exact_at(file, &mut bytes, offset + HEADER_BYTES as u64).ok()?;
        let meta = Self {
            page_bytes: number::<4>(&bytes, 8)?,
            root: number::<8>(&bytes, 16)?,
            pages: number::<8>(&bytes, 40)?,
            transaction: number::<8>(&bytes, 48)?,
        };
        let is_intact = number::<4>(&bytes, 0)? == MAGIC
            && number::<4>(&bytes, 4)? == VERSION
            && number::<8>(&bytes, 56)? == fnv_1a(bytes.get(..56)?)
            && PAGE_BYTES.contains(&meta.page_bytes);
        is_intact.then_some(meta)
    }
}

/// Returns the key and value of a leaf element: flags, offset, key length and value length.
fn leaf(element: &[u8]) -> Option<(&[u8], &[u8])> {
    let field = |offset| number::<4>(element, offset).map(|value| value as usize);
    let (key, rest) = element.get(field(4)?..)?.split_at_checked(field(8)?)?;
    Some((key, rest.get(..field(12)?)?))
}

fn number<const BYTES: usize>(bytes: &[u8], offset: usize) -> Option<u64> {
    let bytes = bytes.get(offset..)?.first_chunk::<BYTES>()?;
    Some(bytes.iter().rfold(0, |number, byte| (number << 8) | u64::from(*byte)))
}

fn fnv_1a(bytes: &[u8]) -> u64 {
    let step = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3);
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, step)
}

fn damaged(path: &Path) -> SourceError {
    SourceError::Damaged(format!("{} is truncated or has an unknown format", path.display()))
}

const MAGIC: u64 = 0xED0C_DAED;
const VERSION: u64 = 2;
const PAGE_BYTES: [u64; 5] = [4 << 10, 8 << 10, 16 << 10, 32 << 10, 64 << 10];

const HEADER_BYTES: usize = 16;
const ELEMENT_BYTES: usize = 16;
const BUCKET_HEADER_BYTES: usize = 16;

const BRANCH: u64 = 1;
const LEAF: u64 = 2;

/// Only a cycle in a damaged file gets this deep.
const DEPTH_MAX: usize = 48;
