//! Detects two devices that would write to the same file. Each would break the other's hash chain
//! and rotate the other's log.

use std::fs;
use std::path::{Path, PathBuf};

use strongroom_base::platform::{self, SpecialKind};

use super::options::{Options, Target};
use super::own_files::{is_file, resolve, share_rotation};
use super::store::StoredDevice;

/// As far as this node can see. What cannot be opened at all shares nothing.
pub fn share_file(one: &StoredDevice, other: &StoredDevice) -> bool {
    let paths = file_of(one).zip(file_of(other));
    paths.is_some_and(|(one, other)| is_same(&one, &other) || share_rotation(&one, &other))
}

/// Returns the path that a file device writes to.
pub(super) fn file_of(device: &StoredDevice) -> Option<PathBuf> {
    match Options::read(&device.kind, &device.options, true) {
        Ok((Options { target: Target::File(file), .. }, _)) => Some(file.path),
        _ => None,
    }
}

fn is_same(one: &Path, other: &Path) -> bool {
    match (fs::metadata(one), fs::metadata(other)) {
        // Whoever writes to `/dev/null` disturbs nobody there.
        (Ok(first), Ok(second)) => {
            is_file(one, &first, platform::file_id(other, &second))
                && platform::special_kind(&first) != Some(SpecialKind::CharacterDevice)
        }
        (Err(_), Err(_)) => resolve(one) == resolve(other),
        _ => false,
    }
}

#[cfg(test)]
mod tests;
