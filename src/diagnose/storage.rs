//! Checks the data directory's existence, owner and permissions, and runs the other storage checks.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use rustix::fs::{Access, access};
use rustix::process::geteuid;
use strongroom_config::{Config, RaftStorage, Storage};

use super::check::Check;
use super::{data, describe, disk};

/// The process that has the data folder open, as `/proc/locks` shows it.
pub(super) fn server_pid(path: &Path) -> Option<u32> {
    let lock = path.join("log/lock").metadata().ok()?;
    let (major, minor) = (rustix::fs::major(lock.dev()), rustix::fs::minor(lock.dev()));
    let file = format!("{major:02x}:{minor:02x}:{}", lock.ino());
    let locks = std::fs::read_to_string("/proc/locks").ok()?;
    locks.lines().find_map(|line| {
        // `1: FLOCK  ADVISORY  WRITE 4242 fd:01:123456 0 EOF`
        let words: Vec<&str> = line.split_whitespace().collect();
        match words.as_slice() {
            [_, "FLOCK", _, "WRITE", process, of, ..] if *of == file => process.parse().ok(),
            _ => None,
        }
    })
}

pub(super) fn run_checks(config: &Config, server_pid: Option<u32>) -> Check {
    const NAME: &str = "Check Storage";
    let raft = match &config.settings.storage {
        Storage::Inmem(_) => {
            let advice = "Use `storage \"raft\"` for anything other than development.";
            return Check::warn(NAME, "All data is lost when the server stops.", advice);
        }
        Storage::Raft(raft) => raft,
    };
    let path = raft.path.as_path();
    let mut parts = vec![directory(raft)];
    if path.is_dir() {
        parts.extend([owner(path), permissions(path)]);
    }
    let near = path.ancestors().find(|path| path.is_dir()).unwrap_or(Path::new("/"));
    parts.extend(disk::run_checks(near));
    if path.is_dir() {
        parts.push(in_use(server_pid));
        parts.extend(data::run_checks(raft, server_pid));
        parts.push(super::clock::run_checks(path, server_pid));
    }
    parts.push(data::address_space(raft));
    Check::group(NAME, parts)
}

fn directory(raft: &RaftStorage) -> Check {
    const NAME: &str = "Check Data Folder";
    let path = raft.path.as_path();
    let shown = path.display();
    match path.metadata() {
        Ok(found) if !found.is_dir() => Check::fail(
            NAME,
            &format!("{shown} is not a directory."),
            "Move the file away, or set another `path` in `storage \"raft\"`.",
        ),
        Ok(_) => match access(path, Access::READ_OK | Access::WRITE_OK | Access::EXEC_OK) {
            Ok(()) => Check::ok(NAME, &format!("{shown} can be read and written.")),
            Err(error) => Check::fail(
                NAME,
                &format!("{shown} cannot be used: {}.", describe(error)),
                &format!("Make the server's user its owner (chown), and run `chmod 700 {shown}`."),
            ),
        },
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => missing(raft),
        Err(error) => Check::fail(
            NAME,
            &format!("{shown}: {}.", describe(error)),
            "Give the server's user search permission on the parent directories (chmod +x).",
        ),
    }
}

fn missing(raft: &RaftStorage) -> Check {
    const NAME: &str = "Check Data Folder";
    let shown = raft.path.display();
    if !raft.path_wait.is_zero() {
        return Check::fail(
            NAME,
            &format!(
                "{shown} does not exist. Startup waits {} s for it and then fails (`path_wait`).",
                raft.path_wait.as_secs(),
            ),
            "Mount its volume or, for a new node, create the directory.",
        );
    }
    let above = raft.path.ancestors().skip(1).find(|path| path.exists());
    let above = above.unwrap_or(Path::new("/"));
    match access(above, Access::WRITE_OK | Access::EXEC_OK) {
        Ok(()) => {
            Check::ok(NAME, &format!("{shown} does not exist and will be created for a new node."))
        }
        Err(error) => Check::fail(
            NAME,
            &format!(
                "{shown} does not exist and cannot be created: {}: {}.",
                above.display(),
                describe(error),
            ),
            "Create it and make the server's user its owner (systemd: `StateDirectory`).",
        ),
    }
}

fn owner(path: &Path) -> Check {
    const NAME: &str = "Check Data Folder Owner";
    let Ok(found) = path.metadata() else { return Check::skipped(NAME, "") };
    let (owner, user) = (found.uid(), geteuid().as_raw());
    match user {
        _ if owner == user => Check::ok(NAME, &format!("The directory belongs to user {user}.")),
        0 => Check::warn(
            NAME,
            &format!("The directory belongs to user {owner}, but this command is running as root."),
            "Run this command as the server's user, who may have fewer permissions than root.",
        ),
        _ => Check::warn(
            NAME,
            &format!("The directory belongs to user {owner}, not to user {user}."),
            "Make the server's user its owner (chown).",
        ),
    }
}

fn permissions(path: &Path) -> Check {
    const NAME: &str = "Check Data Folder Permissions";
    let Ok(found) = path.metadata() else { return Check::skipped(NAME, "") };
    let mode = found.mode() & 0o777;
    match mode & 0o077 {
        0 => Check::ok(NAME, &format!("{mode:03o}: only the owner has access.")),
        _ => Check::warn(
            NAME,
            &format!(
                "{mode:03o}: other users can access the directory, which holds the node's key."
            ),
            &format!("chmod 700 {}", path.display()),
        ),
    }
}

fn in_use(server_pid: Option<u32>) -> Check {
    const NAME: &str = "Check Server";
    match server_pid {
        Some(process) => {
            Check::ok(NAME, &format!("Process {process} has the data directory open."))
        }
        None => Check::ok(NAME, "No server has the data directory open."),
    }
}
