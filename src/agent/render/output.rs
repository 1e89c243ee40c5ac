//! Writes rendered text to its destination, and performs the calls of `writeToFile`.

use std::fs;
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};

use strongroom_base::platform;

use crate::file::{self, Access};
use crate::template::FileWrite;
use crate::watch::confine;

/// A file to keep current.
#[derive(Debug)]
pub(super) struct Target {
    pub(super) path: PathBuf,
    /// `None` keeps the mode of an existing file, and likewise for the owner and the group.
    pub(super) mode: Option<u32>,
    pub(super) owner: Option<u32>,
    pub(super) group: Option<u32>,
    pub(super) creates_directories: bool,
    pub(super) keeps_backup: bool,
}

impl Target {
    /// Replaces the file unless it is already right. Returns whether its contents changed.
    pub(super) fn write(&self, text: &[u8]) -> Result<bool, String> {
        self.replace(text).map_err(|error| format!("cannot write {}: {error}", self.path.display()))
    }

    fn replace(&self, text: &[u8]) -> io::Result<bool> {
        let old = match fs::metadata(&self.path) {
            Ok(old) if old.is_file() => old,
            Ok(_) => return Err(io::Error::other("it is not a regular file")),
            Err(error) if error.kind() == io::ErrorKind::NotFound => return self.create(text),
            Err(error) => return Err(error),
        };
        let before = platform::access_of(&old);
        let wanted = Access {
            mode: self.mode.unwrap_or(before.mode),
            owner: self.owner.or(before.owner),
            group: self.group.or(before.group),
        };
        // A file that the agent may replace but not read counts as different.
        let old_text = read_unless_link(&self.path).ok();
        let has_changed = old_text.as_deref() != Some(text);
        if !has_changed && wanted == before {
            return Ok(false);
        }
        if let Some(old_text) = old_text.filter(|_| has_changed && self.keeps_backup) {
            self.put(&self.path.with_added_extension("bak"), &old_text, wanted)?;
        }
        self.put(&self.path, text, wanted).map(|()| has_changed)
    }

    fn create(&self, text: &[u8]) -> io::Result<bool> {
        if self.creates_directories {
            create_parent(&self.path)?;
        }
        let mode = self.mode.unwrap_or(MODE_DEFAULT);
        let access = Access { mode, owner: self.owner, group: self.group };
        file::replace(&self.path, text, access).map(|()| true)
    }

    /// An owner that was not configured is kept only if the agent is allowed to set it.
    fn put(&self, path: &Path, text: &[u8], access: Access) -> io::Result<()> {
        let denied = |result: &io::Result<()>| {
            result.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::PermissionDenied)
        };
        let mut result = file::replace(path, text, access);
        if denied(&result) {
            result = file::replace(path, text, Access { owner: self.owner, ..access });
        }
        if denied(&result) && self.group.is_none() {
            // The rights that the old group had must not pass to another.
            let mode = self.mode.unwrap_or_else(|| without_group_rights(access.mode));
            file::replace(path, text, Access { mode, owner: self.owner, group: None })?;
            tracing::warn!(
                "cannot keep the group of {}, which now has the default group and mode {mode:04o}: \
                 add the agent's user to the old group, and restore the file's group and mode",
                path.display(),
            );
            return Ok(());
        }
        result
    }
}

/// Leaves the group only the rights that everyone has.
pub(super) fn without_group_rights(mode: u32) -> u32 {
    mode & (!0o070 | ((mode & 0o007) << 3))
}

/// The calls of `writeToFile` of one template, and how far they have been performed.
#[derive(Default)]
pub(crate) struct SideFiles {
    writes: Vec<FileWrite>,
    done: usize,
    has_changed: bool,
}

impl SideFiles {
    /// Performs those of `writes` that an earlier call with the same ones has not, so that another
    /// attempt never appends twice.
    pub(crate) fn write(
        &mut self,
        writes: &[FileWrite],
        sandbox: Option<&Path>,
    ) -> Result<(), String> {
        let writes = merge(writes);
        if writes != self.writes {
            (self.writes, self.done) = (writes, 0);
        }
        while let Some(write) = self.writes.get(self.done) {
            self.has_changed |= write_side_file(write, sandbox)
                .map_err(|error| format!("writeToFile {:?}: {error}", write.path))?;
            self.done += 1;
        }
        Ok(())
    }

    /// Returns whether any file has changed since the last call.
    pub(super) fn take_change(&mut self) -> bool {
        std::mem::take(&mut self.has_changed)
    }
}

/// Makes one atomic replacement of a write and the appends that follow it.
fn merge(writes: &[FileWrite]) -> Vec<FileWrite> {
    let mut merged: Vec<FileWrite> = Vec::new();
    for write in writes {
        match merged.iter_mut().find(|earlier| earlier.path == write.path) {
            Some(earlier) if write.append => {
                let contents = [earlier.contents.as_slice(), write.contents.as_slice()].concat();
                *earlier = FileWrite { contents, append: earlier.append, ..write.clone() };
            }
            Some(earlier) => *earlier = write.clone(),
            None => merged.push(write.clone()),
        }
    }
    merged
}

fn write_side_file(write: &FileWrite, sandbox: Option<&Path>) -> io::Result<bool> {
    let path = std::path::absolute(&write.path)?;
    if sandbox.is_some() {
        if path.components().any(|part| part == std::path::Component::ParentDir) {
            return Err(io::Error::other("a path with `..` may leave `sandbox_path`"));
        }
        let existing = path.ancestors().find(|part| part.symlink_metadata().is_ok());
        confine(existing.unwrap_or(&path), sandbox)?;
    }
    let (owner, group) = (user_id(&write.user)?, group_id(&write.group)?);
    if !write.append {
        let mode = Some(write.mode);
        let target =
            Target { path, mode, owner, group, creates_directories: true, keeps_backup: false };
        return target.replace(&write.contents);
    }
    create_parent(&path)?;
    // Through a link, another file would get the secret, the owner and the mode.
    let mut file = platform::append_unless_link(&path)?;
    platform::set_owner(&file, owner, group)?;
    platform::set_mode(&file, write.mode)?;
    file.write_all(&write.contents).map(|()| true)
}

/// Through a symbolic link, a backup would copy any file that the agent can read.
fn read_unless_link(path: &Path) -> io::Result<Vec<u8>> {
    let mut text = Vec::new();
    platform::open_unless_link(path)?.read_to_end(&mut text)?;
    Ok(text)
}

fn create_parent(path: &Path) -> io::Result<()> {
    path.parent().map_or(Ok(()), |parent| platform::create_directories(parent, 0o755))
}

/// Resolves a user's name or number. An empty name is `None`.
pub(super) fn user_id(name: &str) -> io::Result<Option<u32>> {
    resolve("user", name, platform::user_id)
}

/// Resolves a group's name or number. An empty name is `None`.
pub(super) fn group_id(name: &str) -> io::Result<Option<u32>> {
    resolve("group", name, platform::group_id)
}

fn resolve(
    kind: &str,
    name: &str,
    find: impl Fn(&str) -> io::Result<Option<u32>>,
) -> io::Result<Option<u32>> {
    if name.is_empty() {
        return Ok(None);
    }
    let id = name.parse().map_or_else(|_| find(name), |id| Ok(Some(id)))?;
    id.map(Some).ok_or_else(|| io::Error::other(format!("there is no {kind} {name:?}")))
}

/// The mode of a new file, as in Vault, as far as the system can grant it.
const MODE_DEFAULT: u32 = 0o644 & platform::MODE_BITS;
