//! The converted snapshot's file, which appears complete or not at all and never replaces another.

use std::fs;
use std::io;
use std::path::Path;

use strongroom_base::platform::{self, IfExists};
use strongroom_cli::Failure;
use strongroom_migrate::Converted;

/// A path at which there was no file when the command began.
pub(super) struct Output<'p>(&'p Path);

impl<'p> Output<'p> {
    /// Checks the path before any work is done.
    pub(super) fn new(path: &'p Path) -> Result<Self, Failure> {
        let output = Self(path);
        output.check_free().map_err(|error| output.unwritten(&error))?;
        Ok(output)
    }

    pub(super) fn path(&self) -> &Path {
        self.0
    }

    pub(super) fn directory(&self) -> &Path {
        self.0.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
    }

    /// Writes the snapshot in `scratch`, which is on the same file system, and then names it.
    pub(super) fn write(&self, scratch: &Path, converted: Converted) -> Result<(), Failure> {
        let partial = scratch.join("snapshot.partial");
        platform::create_private_file(&partial, IfExists::Fail)
            .and_then(|file| converted.export(&file))
            .and_then(|()| self.put_in_place(&partial))
            .map_err(|error| self.unwritten(&error))
    }

    fn put_in_place(&self, partial: &Path) -> io::Result<()> {
        // A link never replaces a file, but some file systems have no links.
        if fs::hard_link(partial, self.0).is_err() {
            self.check_free()?;
            fs::rename(partial, self.0)?;
        }
        platform::sync_directory(self.directory())
    }

    fn check_free(&self) -> io::Result<()> {
        match self.0.symlink_metadata() {
            Ok(_) => Err(io::Error::other("it already exists: remove it, or choose another name")),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            Err(error) => Err(error),
        }
    }

    fn unwritten(&self, error: &io::Error) -> Failure {
        Failure::local(format!("Error writing the snapshot to {}: {error}", self.0.display()))
    }
}
