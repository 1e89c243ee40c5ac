//! Finds a server on this machine that runs with the source's configuration. `file` storage has no
//! lock, and PostgreSQL has one only with `ha_enabled`, so nothing else would show it.

use std::fs;
use std::path::{Path, PathBuf};

use strongroom_base::platform::{self, FileId};

use crate::source::{Configuration, SourceError};

/// Fails if a visible process was started as `… server -config=` with this configuration.
pub(super) fn check_stopped(configuration: &Configuration) -> Result<(), SourceError> {
    let ours: Vec<_> = configuration.paths().filter_map(identity).collect();
    for process in fs::read_dir("/proc").into_iter().flatten().flatten() {
        let Ok(id) = process.file_name().to_string_lossy().parse::<u32>() else { continue };
        let process = process.path();
        let command = fs::read(process.join("cmdline")).unwrap_or_default();
        let mut theirs = configurations(&command).filter_map(|path| resolve(&process, &path));
        if theirs.any(|found| ours.contains(&found)) {
            return Err(SourceError::Running(format!("process {id} uses its configuration")));
        }
    }
    Ok(())
}

/// Returns the values of `-config` in the command line of a server.
fn configurations(command: &[u8]) -> impl Iterator<Item = PathBuf> {
    let mut words = command.split(|byte| *byte == 0).skip(1);
    let is_server = words.next().is_some_and(|word| word == b"server");
    let values = std::iter::from_fn(move || {
        loop {
            let word = words.next().filter(|_| is_server)?;
            match word.strip_prefix(b"-config").or_else(|| word.strip_prefix(b"--config")) {
                Some([]) => return words.next(),
                Some([b'=', value @ ..]) => return Some(value),
                _ => {}
            }
        }
    });
    values.filter_map(|value| platform::os_string(value.to_vec())).map(PathBuf::from)
}

/// Returns the file that a path names for a process, which may run in a container.
fn resolve(process: &Path, path: &Path) -> Option<FileId> {
    match path.strip_prefix("/") {
        // Only its owner may look into a process's root, which is then assumed to be ours.
        Ok(_) if fs::metadata(process.join("root")).is_err() => identity(path),
        Ok(relative) => identity(&process.join("root").join(relative)),
        Err(_) => identity(&process.join("cwd").join(path)),
    }
}

/// Returns a file's device and inode.
fn identity(path: &Path) -> Option<FileId> {
    platform::file_id(path, &fs::metadata(path).ok()?)
}
