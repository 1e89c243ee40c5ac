//! Creates files that only their owner can read, even in shared directories.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use strongroom_base::platform::{self, IfExists};

/// In the place of what is there, which is not opened: it may be a link, or a file that others read.
pub(super) fn create(path: &Path) -> io::Result<File> {
    // Where something stays, creating says so.
    drop(fs::remove_file(path));
    platform::create_private_file(path, IfExists::Fail)
}
