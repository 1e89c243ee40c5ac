//! `operator raft snapshot save`

use std::path::{Path, PathBuf};

use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use tokio::fs;
use tokio::io::AsyncWriteExt as _;

use super::archive;
use super::progress::Progress;
use crate::backup::BYTES_HEADER;
use crate::cli::failure::{Failure, REMOTE};
use crate::cli::private_file;
use crate::cli::session::Session;
use crate::client::{GET, Request};

/// Save all data, encrypted as they are, to a file
#[derive(clap::Args)]
pub(in crate::cli) struct Args {
    file: PathBuf,
}

pub(in crate::cli) async fn run(session: &mut Session<'_, '_>, args: &Args) -> Result<(), Failure> {
    save(session, &args.file).await
}

pub(in crate::cli) async fn save(
    session: &mut Session<'_, '_>,
    path: &Path,
) -> Result<(), Failure> {
    let failed_here = |error: std::io::Error| {
        Failure::local(format!("Error writing the snapshot to {}: {error}", path.display()))
    };
    // It is replaced, not written to: think of `/dev/stdout`.
    if path.symlink_metadata().is_ok_and(|there| !there.is_file()) {
        return Err(failed_here(std::io::Error::other("name a file: no link, pipe or device")));
    }
    let failed = |error| Failure::during("Error taking the snapshot", error);
    let request = Request::new(GET, "sys/storage/raft/snapshot");
    let (headers, body) = session.client()?.open(&request).await.map_err(failed)?;
    let all = headers.get(BYTES_HEADER).and_then(|bytes| bytes.to_str().ok()?.parse().ok());
    let partial = partial_path(path);
    let result = match receive(session, body, all, &partial).await {
        // Read again, from the disk: an archive that cannot be restored is none.
        Ok(()) => {
            let written = partial.clone();
            aside(move || archive::unpack(&written, std::io::sink()).map(drop)).await
        }
        Err(failure) => Err(failure),
    };
    let result = match result {
        Ok(()) => put_in_place(&partial, path).map_err(failed_here),
        Err(failure) => Err(failure),
    };
    if result.is_err() {
        // There may be nothing to remove; the failure above says more.
        drop(fs::remove_file(&partial).await);
    }
    result
}

/// On a thread of its own: a command may have more to do meanwhile.
pub(in crate::cli) async fn aside<T: Send + 'static>(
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
fn put_in_place(partial: &Path, path: &Path) -> std::io::Result<()> {
    std::fs::rename(partial, path)?;
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty());
    std::fs::File::open(folder.unwrap_or(Path::new(".")))?.sync_all()
}

/// `all` is about how many bytes there are, where the server says so.
async fn receive(
    session: &mut Session<'_, '_>,
    mut body: Incoming,
    all: Option<u64>,
    partial: &Path,
) -> Result<(), Failure> {
    let failed_here = |error: std::io::Error| {
        Failure::local(format!("Error writing the snapshot to {}: {error}", partial.display()))
    };
    let mut file = fs::File::from_std(private_file::create(partial).map_err(failed_here)?);
    let mut progress = Progress::new(session, "Saving the snapshot");
    let mut received = 0_u64;
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|error| {
            Failure::local(format!("Error taking the snapshot: {error}")).exit(REMOTE)
        })?;
        if let Some(bytes) = frame.data_ref() {
            file.write_all(bytes).await.map_err(failed_here)?;
            received = received.saturating_add(bytes.len() as u64);
            progress.reached(session, received, all);
        }
    }
    progress.end(session, received, all.map(|_| received));
    file.sync_all().await.map_err(failed_here)
}
