//! The files that the node needs in order to start. A file device must not append to them, rename
//! them by rotation or delete them by pruning.

use std::fs::{self, Metadata};
use std::path::{Component, Path, PathBuf};

use strongroom_base::log_rotation::is_rotation_of;
use strongroom_base::platform::{self, FileId};

/// The paths of a node's own files. They need not exist yet, and are resolved at each check.
#[derive(Debug, Default)]
pub struct OwnFiles {
    /// Files and directories that no device may open.
    pub protected: Vec<PathBuf>,
    /// Directories whose `.hcl` and `.json` files are read as configuration.
    pub configuration_directories: Vec<PathBuf>,
    /// Files and directories in which no device can be enabled. A device that is already stored,
    /// or that the configuration declares, still opens there, because it does the node no harm.
    pub reserved: Vec<PathBuf>,
}

impl OwnFiles {
    /// Checks the path that a device is about to open. The error is a message for the operator.
    pub(super) fn check(&self, path: &Path) -> Result<(), String> {
        refuse_any(&self.protected, path)?;
        let is_configuration = |directory: &&PathBuf| {
            [resolve_parent(path), resolve(path)].iter().any(|file| {
                file.extension().is_some_and(|extension| extension == "hcl" || extension == "json")
                    && file.parent() == Some(resolve(directory).as_path())
            })
        };
        let directory = self.configuration_directories.iter().find(is_configuration);
        directory.map_or(Ok(()), |directory| Err(refusal(path, directory)))
    }

    /// Checks the path of a device that is being enabled.
    pub(super) fn check_new(&self, path: &Path) -> Result<(), String> {
        self.check(path)?;
        refuse_any(&self.reserved, path)
    }
}

fn refuse_any(own: &[PathBuf], path: &Path) -> Result<(), String> {
    // Writing to `/dev/null`, a terminal or a pipe damages nothing, even if the node uses it too.
    if fs::metadata(path).is_ok_and(|found| !found.is_file()) {
        return Ok(());
    }
    let hit = own.iter().find(|own| contains(own, path) || share_rotation(own, path));
    hit.map_or(Ok(()), |own| Err(refusal(path, own)))
}

fn refusal(path: &Path, own: &Path) -> String {
    let (path, own) = (path.display(), own.display());
    format!(
        "`file_path` \"{path}\" would damage \"{own}\", which belongs to this node: \
         choose another path"
    )
}

/// Returns whether `path` is `own` or lies below it, by any symlink, hard link or bind mount.
fn contains(own: &Path, path: &Path) -> bool {
    let path = resolve(path);
    if path.starts_with(resolve(own)) {
        return true;
    }
    let Ok(found) = fs::metadata(own) else { return false };
    let found = platform::file_id(own, &found);
    path.ancestors().any(|above| fs::metadata(above).is_ok_and(|file| is_file(above, &file, found)))
        || fs::metadata(&path).is_ok_and(|file| {
            platform::link_count(&path, &file) > 1 && has_link(own, platform::file_id(&path, &file))
        })
}

/// Searches a directory tree for a hard link to `file`.
fn has_link(directory: &Path, file: Option<FileId>) -> bool {
    fs::read_dir(directory).into_iter().flatten().flatten().any(|entry| {
        entry.metadata().is_ok_and(|found| {
            let path = entry.path();
            is_file(&path, &found, file) || (found.is_dir() && has_link(&path, file))
        })
    })
}

/// Returns whether the file at `path`, whose metadata is `found`, is known to be `file`.
pub(super) fn is_file(path: &Path, found: &Metadata, file: Option<FileId>) -> bool {
    file.is_some() && platform::file_id(path, found) == file
}

/// Returns whether one path is a name that the other gets when it is rotated.
pub(super) fn share_rotation(one: &Path, other: &Path) -> bool {
    let rotates_to = |log: &Path, other: &Path| {
        let log = resolve_parent(log);
        is_rotation_of(&log, &resolve_parent(other)) || is_rotation_of(&log, &resolve(other))
    };
    rotates_to(one, other) || rotates_to(other, one)
}

/// Resolves all but the last component, as renaming and deleting do.
fn resolve_parent(path: &Path) -> PathBuf {
    match path.parent().zip(path.file_name()) {
        Some((parent, name)) => resolve(parent).join(name),
        None => resolve(path),
    }
}

/// Returns the absolute path without symlinks. Unlike [`fs::canonicalize`], this also resolves
/// dangling symlinks and missing directories, because a device creates what is missing.
pub(super) fn resolve(path: &Path) -> PathBuf {
    let mut resolved = std::env::current_dir().unwrap_or_default();
    let mut links_left = SYMLINKS_MAX;
    push_resolved(&mut resolved, path, &mut links_left);
    resolved
}

fn push_resolved(resolved: &mut PathBuf, path: &Path, links_left: &mut u8) {
    for component in path.components() {
        match component {
            Component::CurDir => {}
            Component::ParentDir => {
                resolved.pop();
            }
            Component::Prefix(_) | Component::RootDir | Component::Normal(_) => {
                resolved.push(component);
                if *links_left > 0
                    && let Ok(target) = fs::read_link(&*resolved)
                {
                    *links_left -= 1;
                    resolved.pop();
                    push_resolved(resolved, &target, links_left);
                }
            }
        }
    }
}

/// Linux follows no more than this in one path, so a longer chain cannot be opened.
const SYMLINKS_MAX: u8 = 40;
