//! The file sink. It appends to a file, rotates it by size or age, and reopens it on request or
//! after it has been deleted.

use std::fs;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::path::Path;
use std::sync::Arc;

use strongroom_base::clock::{Clock, Timestamp};
use strongroom_base::log_rotation;
use strongroom_base::platform::{self, SpecialKind};

use super::stream::write_all;
use super::{Sink, Unwritten};
use crate::audit::log::{Sealed, Tail};
use crate::audit::options::FileOptions;

pub(super) struct File {
    options: FileOptions,
    clock: Arc<dyn Clock>,
    open: Open,
    tail: Tail,
}

struct Open {
    file: fs::File,
    /// Pipes and devices have no length, and are not put aside.
    is_regular: bool,
    bytes: u64,
    since: Timestamp,
}

impl File {
    /// # Errors
    /// Where it is not there and cannot be made, or is no file for logs.
    pub(super) fn open(options: FileOptions, clock: Arc<dyn Clock>) -> io::Result<Self> {
        let (open, tail) = open(&options, clock.now())?;
        Ok(Self { options, clock, open, tail })
    }

    fn put_aside_where_due(&mut self, coming: u64) -> io::Result<()> {
        let FileOptions { rotate_bytes, rotate_duration, .. } = self.options;
        let now = self.clock.now();
        let Open { is_regular, bytes, since, .. } = self.open;
        let is_long = rotate_bytes > 0 && bytes.saturating_add(coming) > rotate_bytes;
        let is_old = !rotate_duration.is_zero() && now.since(since) >= rotate_duration;
        // An empty file is neither: it would be put aside again and again.
        if !is_regular || bytes == 0 || !(is_long || is_old) {
            return Ok(());
        }
        log_rotation::put_aside(&self.options.path, now)?;
        // The chain goes on: the next file begins where this one ends.
        (self.open, _) = open(&self.options, now)?;
        // That an old one stays is no reason to refuse a record.
        if let Err(error) = self.prune() {
            let path = self.options.path.display();
            tracing::warn!(%path, %error, "failed to delete old audit logs");
        }
        Ok(())
    }

    fn prune(&self) -> io::Result<()> {
        let keep = usize::try_from(self.options.rotate_max_files).unwrap_or(usize::MAX);
        if keep == 0 {
            return Ok(());
        }
        log_rotation::prune(&self.options.path, keep)
    }
}

impl Sink for File {
    fn write(&mut self, lines: &[String]) -> Result<(), Unwritten> {
        let bytes = lines.concat();
        let length = u64::try_from(bytes.len()).unwrap_or(u64::MAX);
        // Written on, a deleted file would take its records along.
        if self.open.is_regular && platform::is_deleted(&self.open.file)? {
            (self.open, _) = open(&self.options, self.clock.now())?;
        }
        self.put_aside_where_due(length)?;
        let Open { file, is_regular, bytes: before, .. } = &mut self.open;
        if let Err((written, error)) = write_all(&mut &*file, &*file, bytes.as_bytes()) {
            // As if nothing had been written, where that can be.
            let undone = written == 0 || (*is_regular && file.set_len(*before).is_ok());
            return Err(Unwritten { accepted: 0, partial: !undone, error });
        }
        *before = before.saturating_add(length);
        if self.options.sync && *is_regular {
            file.sync_data()?;
        }
        Ok(())
    }

    fn tail(&self) -> Tail {
        self.tail.clone()
    }

    fn reopen(&mut self) -> io::Result<Option<Tail>> {
        let (opened, tail) = open(&self.options, self.clock.now())?;
        self.open = opened;
        Ok(Some(tail))
    }
}

fn open(options: &FileOptions, now: Timestamp) -> io::Result<(Open, Tail)> {
    let path = &options.path;
    options.own_files.check(path).map_err(io::Error::other)?;
    if let Some(folder) = path.parent().filter(|folder| !folder.as_os_str().is_empty()) {
        platform::create_directories(folder, 0o700)?;
    }
    let refuse = |text: &str| Err(io::Error::new(io::ErrorKind::InvalidInput, text.to_owned()));
    match fs::metadata(path) {
        Ok(there) if there.is_dir() => return refuse("is a directory"),
        Ok(there) if there.is_file() && platform::access_of(&there).mode & 0o111 != 0 => {
            return refuse("is an executable file");
        }
        _ => {}
    }
    // Otherwise a pipe that nobody reads would stop the thread, here and later.
    let file = platform::append_without_blocking(path, options.mode.unwrap_or(0o600))?;
    let metadata = file.metadata()?;
    if platform::special_kind(&metadata) == Some(SpecialKind::BlockDevice) {
        return refuse("is a block device");
    }
    let is_regular = metadata.is_file();
    if is_regular
        && let Some(mode) = options.mode
        && platform::access_of(&metadata).mode & 0o777 != mode
    {
        // The umask took bits away, or the file was there before.
        platform::set_mode(&file, mode)?;
    }
    let tail = if is_regular { read_tail(path, metadata.len())? } else { Tail::default() };
    Ok((Open { file, is_regular, bytes: metadata.len(), since: now }, tail))
}

/// What a log ends with. What is no record is none: then the next segment cannot say what came
/// before, which shows when the log is checked.
fn read_tail(path: &Path, length: u64) -> io::Result<Tail> {
    let mut file = fs::File::open(path)?;
    let mut end = Vec::new();
    let mut from = length;
    let mut step = STEP_BYTES;
    loop {
        step = from.min(step.saturating_mul(2));
        from -= step;
        file.seek(SeekFrom::Start(from))?;
        let mut part = vec![0; usize::try_from(step).unwrap_or_default()];
        file.read_exact(&mut part)?;
        part.append(&mut end);
        end = part;
        let torn_at = end.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
        let whole = end.get(..torn_at.saturating_sub(1)).unwrap_or_default();
        let start = whole.iter().rposition(|byte| *byte == b'\n').map(|at| at + 1);
        let given_up = length - from >= LINE_BYTES_MAX;
        if start.is_some() || from == 0 || given_up {
            let line = whole.get(start.unwrap_or(0)..).unwrap_or_default();
            let head = Sealed::read(line).filter(|sealed| sealed.is_unchanged());
            let torn = u64::try_from(end.len() - torn_at).unwrap_or_default();
            return Ok(Tail { head: head.map(|sealed| sealed.head), torn });
        }
    }
}

const STEP_BYTES: u64 = 64 << 10;

/// A record of the largest request that is answered, and some.
const LINE_BYTES_MAX: u64 = 256 << 20;

#[cfg(test)]
mod tests;
