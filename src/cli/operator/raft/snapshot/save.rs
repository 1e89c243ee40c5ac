//! The `operator raft snapshot save` command.

use std::io::{self, BufReader, Write as _};
use std::path::{Path, PathBuf};

use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use strongroom_backup::{self as backup, BYTES_HEADER, Meta};
use strongroom_base::platform;
use strongroom_client::{GET, Request};
use tokio::fs;
use tokio::io::AsyncWriteExt as _;

use super::archive;
use super::progress::Progress;
use crate::failure::{Failure, REMOTE};
use crate::help::examples;
use crate::private_file;
use crate::session::Session;

/// Save an encrypted snapshot of all data
#[derive(clap::Args)]
#[command(after_help = examples(&["operator raft snapshot save backup.snap"]))]
pub(crate) struct Args {
    /// Destination, or - for standard output. A file is replaced only when the snapshot is
    /// complete. A pipe or device receives it as a stream.
    file: PathBuf,
}

pub(crate) async fn run(session: &mut Session<'_, '_>, args: &Args) -> Result<(), Failure> {
    save(session, &args.file).await
}

pub(crate) async fn save(session: &mut Session<'_, '_>, path: &Path) -> Result<(), Failure> {
    let destination = Destination::of(path).map_err(|error| unwritten(path, &error))?;
    if matches!(destination, Destination::Output) && session.io.is_output_terminal {
        return Err(Failure::local(
            "A snapshot is binary: redirect standard output, or name a file",
        ));
    }
    let failed = |error| Failure::during("Error taking the snapshot", error);
    let request = Request::new(GET, "sys/storage/raft/snapshot");
    let (headers, body) = session.client()?.open(&request).await.map_err(failed)?;
    let all = headers.get(BYTES_HEADER).and_then(|bytes| bytes.to_str().ok()?.parse().ok());
    let meta = match destination {
        Destination::File(file) => replace(session, body, all, &file).await,
        Destination::Output => stream(body, path, session.io.output).await,
        Destination::Special => {
            let opened = std::fs::OpenOptions::new().append(true).open(path);
            stream(body, path, &mut opened.map_err(|error| unwritten(path, &error))?).await
        }
    }?;
    if let Some(text) = archive::not_intact(&meta) {
        session.io.warn(&format!("WARNING! {text}"));
    }
    Ok(())
}

enum Destination {
    /// A regular file, which may not exist yet.
    File(PathBuf),
    /// Standard output, whatever it is connected to.
    Output,
    /// A pipe, a device or an inherited descriptor, none of which can be replaced.
    Special,
}

impl Destination {
    fn of(path: &Path) -> io::Result<Self> {
        if ["-", "/dev/stdout", "/dev/fd/1", "/proc/self/fd/1"].map(Path::new).contains(&path) {
            return Ok(Self::Output);
        }
        let entry = match path.symlink_metadata() {
            Ok(entry) if !entry.is_file() => entry,
            _ => return Ok(Self::File(path.to_owned())),
        };
        if ["/dev/fd", "/proc/self/fd", "/dev/stderr"].iter().any(|start| path.starts_with(start)) {
            return Ok(Self::Special);
        }
        // In a shared directory, another user could point a link at any file of ours.
        if entry.is_symlink() && !platform::is_ours_or_roots(&entry) {
            return Err(io::Error::other("it is a symbolic link that belongs to another user"));
        }
        match path.metadata()? {
            target if target.is_dir() => Err(io::ErrorKind::IsADirectory.into()),
            // Writing through the link and replacing it could each destroy what was not meant.
            target if target.is_file() => {
                Err(io::Error::other("it is a symbolic link: specify its target instead"))
            }
            _ => Ok(Self::Special),
        }
    }
}

/// Passes the archive on as it arrives, and checks a copy of it meanwhile. What was written cannot
/// be taken back, so only the exit status tells whether the archive is complete.
async fn stream(mut body: Incoming, path: &Path, to: &mut dyn io::Write) -> Result<Meta, Failure> {
    let (reader, mut copy) = io::pipe()?;
    let checked =
        tokio::task::spawn_blocking(move || backup::unpack(BufReader::new(reader), io::sink()));
    while let Some(frame) = body.frame().await {
        let Ok(bytes) = frame.map_err(|error| broken(&error))?.into_data() else { continue };
        if copy.write_all(&bytes).is_err() {
            // The check has ended early, and says why below.
            break;
        }
        to.write_all(&bytes).map_err(|error| unwritten(path, &error))?;
    }
    drop(copy);
    let checked = checked.await.map_err(|error| Failure::local(error.to_string()))?;
    let unpacked = checked.map_err(|error| archive::bad(path, &error))?;
    to.flush().map_err(|error| unwritten(path, &error))?;
    Ok(unpacked.meta)
}

fn unwritten(path: &Path, error: &io::Error) -> Failure {
    Failure::local(format!("Error writing the snapshot to {}: {error}", path.display()))
}

fn broken(error: &hyper::Error) -> Failure {
    Failure::local(format!("Error taking the snapshot: {error}")).exit(REMOTE)
}

async fn replace(
    session: &mut Session<'_, '_>,
    body: Incoming,
    all: Option<u64>,
    path: &Path,
) -> Result<Meta, Failure> {
    let partial = partial_path(path);
    let result = match receive(session, body, all, &partial).await {
        // Read again, from the disk: an archive that cannot be restored is none.
        Ok(()) => {
            let written = partial.clone();
            aside(move || archive::unpack(&written, io::sink()).map(|unpacked| unpacked.meta)).await
        }
        Err(failure) => Err(failure),
    };
    let result = match result {
        Ok(meta) => {
            put_in_place(&partial, path).map(|()| meta).map_err(|error| unwritten(path, &error))
        }
        Err(failure) => Err(failure),
    };
    if result.is_err() {
        // There may be nothing to remove; the failure above says more.
        drop(fs::remove_file(&partial).await);
    }
    result
}

/// On a thread of its own: a command may have more to do meanwhile.
pub(crate) async fn aside<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    let ended = tokio::task::spawn_blocking(work).await;
    ended.unwrap_or_else(|error| Err(Failure::local(error.to_string())))
}

/// A snapshot that ends early must not be taken for a whole one, nor replace an older one: it gets
/// its name at the end.
fn partial_path(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".partial");
    name.into()
}

/// Durably: a power cut leaves the old file or the new one.
fn put_in_place(partial: &Path, path: &Path) -> io::Result<()> {
    std::fs::rename(partial, path)?;
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty());
    platform::sync_directory(folder.unwrap_or(Path::new(".")))
}

/// `all` is about how many bytes there are, where the server says so.
async fn receive(
    session: &mut Session<'_, '_>,
    mut body: Incoming,
    all: Option<u64>,
    partial: &Path,
) -> Result<(), Failure> {
    let failed_here = |error| unwritten(partial, &error);
    let mut file = fs::File::from_std(private_file::create(partial).map_err(failed_here)?);
    let mut progress = Progress::new(session, "Saving the snapshot");
    let mut received = 0_u64;
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|error| broken(&error))?;
        if let Some(bytes) = frame.data_ref() {
            file.write_all(bytes).await.map_err(failed_here)?;
            received = received.saturating_add(bytes.len() as u64);
            progress.reached(session, received, all);
        }
    }
    progress.end(session, received, all.map(|_| received));
    file.sync_all().await.map_err(failed_here)
}
