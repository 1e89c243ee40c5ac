//! The default checkpoint store, in LMDB.

mod changed;
pub(super) mod fill;
pub(super) mod pages;
mod readers;

use std::fs::File;
use std::io::ErrorKind;
use std::ops::Bound;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use heed::types::Bytes as Raw;
use heed::{CommitOrAbort, Database, Env, EnvOpenOptions, MdbError, WithoutTls};
use strongroom_base::platform;

pub(super) use self::changed::ChangedKeys;
use self::changed::Tracker;
use self::fill::Filling;
use self::readers::{Readers, Transaction};
use super::checkpoint::{Change, Checkpoint, Point, RawRange, Visit};
use super::snapshot::sync_parent;
use super::usage::Usage;
use crate::store::{DAMAGE_REMEDY, Error, File as _};

/// A checkpoint in LMDB: every commit is synced, a reader is a point and stalls nobody.
pub(super) struct Lmdb {
    readers: Readers,
    environment: Env<WithoutTls>,
    table: Database<'static, Raw, Raw>,
    /// Opened apart from LMDB: an error of the disk is told once to each who has opened a file, and
    /// LMDB's sync must not miss it.
    file: File,
    path: PathBuf,
    pub(super) tracker: Tracker,
}

impl Lmdb {
    /// Opens or makes it. `map_bytes` bounds its size until the next start; the map is as large
    /// as twice the file at least.
    pub(super) fn open(folder: &Path, map_bytes: u64) -> Result<Self, Error> {
        let path = folder.join(FILE);
        let file = std::fs::metadata(&path).map_or(0, |file| file.len());
        let map_bytes = map_bytes.max(file.saturating_mul(2)).next_multiple_of(MAP_STEP);
        let map_bytes = usize::try_from(map_bytes).unwrap_or(usize::MAX / 2 + 1);
        let mut options = EnvOpenOptions::new().read_txn_without_tls();
        options.map_size(map_bytes).max_readers(READERS_MAX);
        #[expect(
            unsafe_code,
            reason = "maps a file: nobody else may change it. The folder is ours alone (locked by \
                      the log beside it, mode 0700), its flags keep locks and syncs on"
        )]
        let environment = unsafe { options.open(folder) }.map_err(|error| match error {
            heed::Error::Io(error) if error.kind() == ErrorKind::OutOfMemory => {
                cannot_map(&path, map_bytes as u64)
            }
            error => failed(&path)(error),
        })?;
        let transaction = environment.write_txn().map_err(failed(&path))?;
        let opened = environment.create_databases_and_commit(transaction, |opener, transaction| {
            let table = opener.create_database::<Raw, Raw>(transaction, None)?;
            Ok::<_, heed::Error>(CommitOrAbort::<_, ()>::Commit(table))
        });
        let table = opened.map_err(failed(&path))?.commit();
        let table =
            table.ok_or_else(|| Error::Database("the LMDB table is not open".to_owned()))?;
        let file = File::open(&path).map_err(Error::io("open the state in", folder))?;
        // LMDB syncs neither a new file's headers nor its name, and `current` is about to name it.
        file.sync_all().map_err(Error::io("sync", &path))?;
        sync_parent(&path)?;
        let readers = Readers::default();
        readers.renew(&environment);
        Ok(Self { readers, environment, table, file, path, tracker: Tracker::default() })
    }

    /// Reads the file's length and header, and none of its other pages.
    pub(super) fn usage(&self) -> Result<Usage, Error> {
        let found = self.environment.unnamed_database_stat();
        let (used_bytes, rows) = (found.non_free_page_size() as u64, found.entries as u64);
        Ok(Usage { file_bytes: self.bytes()?, used_bytes, rows })
    }

    pub(super) fn page_bytes(&self) -> usize {
        self.environment.unnamed_database_stat().page_size as usize
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    fn reader(&self) -> Result<Reader<'_>, Error> {
        let transaction = self.readers.take(&self.environment).map_err(failed(&self.path))?;
        Ok(Reader { lmdb: self, transaction: Some(transaction) })
    }

    /// Waits until the disk has taken the pages that LMDB has written ahead of a commit. All at once
    /// they would fill its queue, and the log's syncs would wait behind them for tenths of a second.
    /// Nothing depends on it: what fails here fails the commit's own sync.
    fn write_back(&self) {
        drop(self.file.write_back());
    }
}

impl Checkpoint for Lmdb {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, Error> {
        self.reader()?.get(key)
    }

    fn peek(&self, key: &[u8], visit: &mut dyn FnMut(&[u8])) -> Result<(), Error> {
        self.reader()?.peek(key, visit)
    }

    fn point(&self) -> Result<Box<dyn Point + '_>, Error> {
        Ok(Box::new(self.reader()?))
    }

    fn commit(&self, changes: &mut dyn Iterator<Item = Change>) -> Result<(), Error> {
        let mut transaction = self.environment.write_txn().map_err(failed(&self.path))?;
        let (page_bytes, mut changed) = (self.page_bytes(), self.tracker.begin_commit());
        for (number, (key, value)) in (1_usize..).zip(Filling::new(changes, page_bytes)) {
            if number.is_multiple_of(WRITE_BACK_CHANGES) {
                self.write_back();
            }
            changed.note(key);
            match value {
                Some(value) => self.table.put(&mut transaction, key.as_slice(), &value),
                None => self.table.delete(&mut transaction, key.as_slice()).map(|_| ()),
            }
            .map_err(failed(&self.path))?;
        }
        transaction.commit().map_err(failed(&self.path))?;
        self.readers.renew(&self.environment);
        changed.publish();
        Ok(())
    }

    fn bytes(&self) -> Result<u64, Error> {
        self.environment.real_disk_size().map_err(failed(&self.path))
    }

    fn lmdb(&self) -> Option<&Self> {
        Some(self)
    }
}

struct Reader<'a> {
    lmdb: &'a Lmdb,
    /// Until it is dropped.
    transaction: Option<Transaction>,
}

impl Reader<'_> {
    fn transaction(&self) -> Result<&Transaction, Error> {
        self.transaction
            .as_ref()
            .ok_or_else(|| Error::Database("the read transaction is closed".to_owned()))
    }
}

impl Drop for Reader<'_> {
    fn drop(&mut self) {
        if let Some(transaction) = self.transaction.take() {
            self.lmdb.readers.put_back(transaction);
        }
    }
}

impl Point for Reader<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, Error> {
        let value =
            self.lmdb.table.get(self.transaction()?, key).map_err(failed(&self.lmdb.path))?;
        Ok(value.map(Bytes::copy_from_slice))
    }

    fn peek(&self, key: &[u8], visit: &mut dyn FnMut(&[u8])) -> Result<(), Error> {
        let value =
            self.lmdb.table.get(self.transaction()?, key).map_err(failed(&self.lmdb.path))?;
        value.into_iter().for_each(visit);
        Ok(())
    }

    fn around(&self, key: &[u8], visit: &mut dyn FnMut(&[u8], &[u8])) {
        let Ok(transaction) = self.transaction() else { return };
        let after: RawRange<'_> = (Bound::Included(key), Bound::Unbounded);
        let before: RawRange<'_> = (Bound::Unbounded, Bound::Excluded(key));
        let after = self.lmdb.table.range(transaction, &after).into_iter().flatten();
        let before = self.lmdb.table.rev_range(transaction, &before).into_iter().flatten();
        let after = after.map_while(Result::ok).take(AROUND_ENTRIES);
        for (key, value) in after.chain(before.map_while(Result::ok).take(AROUND_ENTRIES)) {
            visit(key, value);
        }
    }

    fn scan(&self, range: RawRange<'_>, visit: &mut Visit<'_>) -> Result<(), Error> {
        for item in
            self.lmdb.table.range(self.transaction()?, &range).map_err(failed(&self.lmdb.path))?
        {
            let (key, value) = item.map_err(failed(&self.lmdb.path))?;
            if visit(key, value)?.is_break() {
                break;
            }
        }
        Ok(())
    }
}

/// Returns the process's soft limit on its address space, in bytes.
pub(super) fn address_space_limit() -> Option<u64> {
    platform::address_space_limit()
}

pub(super) fn cannot_map(path: &Path, map_bytes: u64) -> Error {
    let cause = match address_space_limit() {
        Some(limit) => format!("this process is limited to {} MiB in total", limit >> 20),
        None => "the kernel refused a map of that size".to_owned(),
    };
    Error::AddressSpace { path: path.to_owned(), map_bytes, cause }
}

fn failed(path: &Path) -> impl FnOnce(heed::Error) -> Error {
    move |error| {
        let path = path.display();
        Error::Database(match error {
            heed::Error::Mdb(MdbError::MapFull) => {
                format!("`{path}` has reached the size of its map: restart this node to enlarge it")
            }
            heed::Error::Mdb(MdbError::Corrupted | MdbError::PageNotFound | MdbError::Invalid) => {
                format!("`{path}` is damaged: {error}; {DAMAGE_REMEDY}")
            }
            _ => format!("`{path}`: {error}"),
        })
    }
}

pub(super) const FILE: &str = "data.mdb";
/// More than a leaf page of 16 KiB holds.
const AROUND_ENTRIES: usize = 512;
/// With a page for each, as many as LMDB writes ahead at once.
const WRITE_BACK_CHANGES: usize = 64;
/// Every thread that reads takes one for the time of a look-up, every snapshot until it is done.
const READERS_MAX: u32 = 2048;
/// The map's size is a multiple of every page size there is.
const MAP_STEP: u64 = 1 << 20;

#[cfg(test)]
mod tests;
