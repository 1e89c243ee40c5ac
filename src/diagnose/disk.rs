//! Checks the file system type, free space and sync latency of the data directory's disk.

use std::fs::File;
use std::io::Write as _;
use std::path::Path;
use std::time::Duration;

use rustix::fs::{Mode, OFlags, statfs, statvfs};
use tokio::time::Instant;

use super::check::Check;
use super::describe;

pub(super) fn run_checks(directory: &Path) -> Vec<Check> {
    vec![kind(directory), free_space(directory), sync_latency(directory)]
}

fn kind(directory: &Path) -> Check {
    const NAME: &str = "Check File System";
    let found = match statfs(directory) {
        Ok(found) => found,
        Err(error) => return Check::skipped(NAME, &describe(error)),
    };
    // The type's width differs between machines; the numbers are 32 bits wide.
    let magic = (found.f_type as u64) & 0xffff_ffff;
    let known = KINDS.iter().find(|(number, ..)| *number == magic);
    match known {
        Some((_, name, Risk::Remote)) => Check::warn(
            NAME,
            &format!("{} is on {name}, a network file system.", directory.display()),
            "Use a local disk. Locks and syncs over a network are slow or unreliable, and Raft \
             already replicates the data.",
        ),
        Some((_, name, Risk::Volatile)) => Check::warn(
            NAME,
            &format!(
                "{} is on {name}, which is lost on a reboot or with its container.",
                directory.display()
            ),
            "Use a disk, or a volume that outlives the container.",
        ),
        Some((_, name, Risk::None)) => Check::ok(NAME, name),
        None => Check::ok(NAME, &format!("Type {magic:#x}.")),
    }
}

fn free_space(directory: &Path) -> Check {
    const NAME: &str = "Check Disk Usage";
    let found = match statvfs(directory) {
        Ok(found) => found,
        Err(error) => return Check::skipped(NAME, &describe(error)),
    };
    let mebibytes = found.f_bavail.saturating_mul(found.f_frsize) >> 20;
    let files = found.f_favail;
    let text = format!("{mebibytes} MiB and {files} inodes are free.");
    let advice = "Free some space or use a larger disk. Below a reserve of about 320 MiB, writes \
                  fail with status 507 while reads continue (docs/runbooks/disk-full.md).";
    // Some file systems count no files.
    if mebibytes < RESERVE_MEBIBYTES || (found.f_files > 0 && files < FILES_MIN) {
        Check::fail(NAME, &text, advice)
    } else if mebibytes < ENOUGH_MEBIBYTES {
        Check::warn(NAME, &text, advice)
    } else {
        Check::ok(NAME, &text)
    }
}

/// As each write of a cluster waits for: some bytes, on disk.
fn sync_latency(directory: &Path) -> Check {
    const NAME: &str = "Check Sync Latency";
    let mut times = match measure(directory) {
        Ok(times) => times,
        Err(error) => {
            return Check::skipped(NAME, &format!("The latency cannot be measured: {error}"));
        }
    };
    times.sort_unstable();
    let at = |index: usize| times.get(index).copied().unwrap_or_default().as_micros() as f64 / 1e3;
    let (middle, longest) = (at(times.len() / 2), at(times.len().saturating_sub(1)));
    let text = format!("A synced write takes {middle:.1} ms (median) and {longest:.1} ms at most.");
    if middle > SLOW.as_millis() as f64 || longest > MUCH_TOO_SLOW.as_millis() as f64 {
        let advice = "Use a faster or dedicated disk. Every write waits for a sync on a majority \
                      of nodes, and slow syncs can cause leader elections.";
        return Check::warn(NAME, &text, advice);
    }
    Check::ok(NAME, &text)
}

/// With a file that has no name, and is gone when it is closed.
fn measure(directory: &Path) -> Result<Vec<Duration>, String> {
    let flags = OFlags::TMPFILE | OFlags::WRONLY | OFlags::CLOEXEC;
    let file = rustix::fs::open(directory, flags, Mode::RUSR | Mode::WUSR).map_err(describe)?;
    let mut file = File::from(file);
    let mut times = Vec::new();
    for _ in 0..WRITES {
        let begun = Instant::now();
        file.write_all(&[0; 4096]).and_then(|()| file.sync_data()).map_err(describe)?;
        times.push(begun.elapsed());
    }
    Ok(times)
}

#[derive(Clone, Copy)]
enum Risk {
    None,
    Remote,
    Volatile,
}

/// As `statfs(2)` numbers them.
const KINDS: &[(u64, &str, Risk)] = &[
    (0x6969, "NFS", Risk::Remote),
    (0x517b, "SMB", Risk::Remote),
    (0xff53_4d42, "CIFS", Risk::Remote),
    (0xfe53_4d42, "SMB 2", Risk::Remote),
    (0x00c3_6400, "Ceph", Risk::Remote),
    (0x0102_1997, "9P", Risk::Remote),
    (0x6573_5546, "FUSE", Risk::Remote),
    (0x0bd0_0bd0, "Lustre", Risk::Remote),
    (0x0102_1994, "tmpfs", Risk::Volatile),
    (0x8584_58f6, "ramfs", Risk::Volatile),
    (0x794c_7630, "overlayfs", Risk::Volatile),
    (0xef53, "ext4", Risk::None),
    (0x5846_5342, "XFS", Risk::None),
    (0x9123_683e, "Btrfs", Risk::None),
    (0x2fc1_2fc1, "ZFS", Risk::None),
];

const RESERVE_MEBIBYTES: u64 = 320;
const ENOUGH_MEBIBYTES: u64 = 512;
const FILES_MIN: u64 = 64;
const WRITES: usize = 16;
const SLOW: Duration = Duration::from_millis(25);
const MUCH_TOO_SLOW: Duration = Duration::from_millis(250);
