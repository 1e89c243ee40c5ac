//! Opens and unpacks a local snapshot archive.

use std::fs::{self, File};
use std::io::{self, BufReader, Write};
use std::path::{Path, PathBuf};

use strongroom_backup::{self as backup, Meta, Unpacked};
use strongroom_base::platform::{self, IfExists};
use strongroom_base::rng::{Rng, SystemRng};

use crate::failure::Failure;

/// Opens an archive for reading; `-` is standard input.
pub(super) fn open(path: &Path) -> io::Result<File> {
    // The descriptor is duplicated because a socket cannot be opened again by its name.
    if ["-", "/dev/stdin", "/dev/fd/0"].map(Path::new).contains(&path) {
        return platform::duplicate(&io::stdin());
    }
    File::open(path)
}

/// Reads all of it and checks the archive's checksums; the state goes to `state`.
pub(super) fn unpack(path: &Path, state: impl Write) -> Result<Unpacked, Failure> {
    let failed =
        |error: io::Error| Failure::local(format!("Error opening {}: {error}", path.display()));
    let file = open(path).map_err(failed)?;
    backup::unpack(BufReader::new(file), state).map_err(|error| bad(path, &error))
}

/// Tells the operator what a salvaged snapshot lacks, or returns `None` for an intact one.
pub(super) fn not_intact(meta: &Meta) -> Option<String> {
    let damage = meta.damage()?;
    Some(format!("The snapshot is not intact: {damage}. Restoring it needs -force."))
}

pub(super) fn bad(path: &Path, error: &backup::Error) -> Failure {
    Failure::local(format!("The snapshot {} is invalid: {error}", path.display()))
}

/// The state of an archive, in a file that goes when this is dropped.
pub(super) struct State {
    pub(super) unpacked: Unpacked,
    file: PathBuf,
}

impl State {
    /// In the folder for temporary files: `TMPDIR`, which needs as much room as the state.
    pub(super) fn of(path: &Path) -> Result<Self, Failure> {
        let rng: &dyn Rng = &SystemRng;
        let file = std::env::temp_dir().join(format!("strongroom-state-{}", rng.uuid()));
        let failed = |error: io::Error| {
            Failure::local(format!("Error unpacking to {}: {error}", file.display()))
        };
        let to = platform::create_private_file(&file, IfExists::Fail).map_err(failed)?;
        match unpack(path, to) {
            Ok(unpacked) => Ok(Self { unpacked, file }),
            Err(failure) => {
                drop(fs::remove_file(&file));
                Err(failure)
            }
        }
    }

    pub(super) fn file(&self) -> &Path {
        &self.file
    }
}

impl Drop for State {
    fn drop(&mut self) {
        // It is ciphertext, and the system empties the folder.
        drop(fs::remove_file(&self.file));
    }
}
