//! Sizes the pools by the CPUs and the memory that the process may use.

use std::fs;
use std::num::NonZero;
use std::path::Path;
use std::time::Duration;

use strongroom_base::platform;

use super::Limits;

/// What the machine and the process's cgroups allow.
#[derive(Clone, Copy, Debug)]
pub(super) struct Resources {
    cpus: usize,
    memory_bytes: usize,
}

impl Resources {
    pub(super) fn detect() -> Self {
        // This respects both the affinity mask and the cgroup's CPU quota.
        let cpus = std::thread::available_parallelism().map_or(1, NonZero::get);
        let physical = usize::try_from(platform::physical_memory_bytes()).unwrap_or(usize::MAX);
        let cgroups = platform::read_kernel_file("/proc/self/cgroup").unwrap_or_default();
        let limit = cgroup_memory_bytes(Path::new("/sys/fs/cgroup"), &cgroups);
        Self { cpus, memory_bytes: physical.min(limit.unwrap_or(usize::MAX)) }
    }

    /// Hashes may fill a quarter of the memory, even if each is the largest that can be imported.
    pub(super) fn password_limits(self) -> Limits {
        let running_max = self.threads().min(self.memory_bytes / 4 / HASH_BYTES_MAX).max(1);
        Limits { running_max, queued_max: QUEUED_MAX, overtaken_wait_max: OVERTAKEN_WAIT_MAX }
    }

    /// Generating a key takes little memory, so only the CPUs count.
    pub(super) fn key_limits(self) -> Limits {
        let running_max = self.threads();
        let queued_max = (running_max * KEYS_QUEUED_PER_THREAD).max(KEYS_QUEUED_MIN);
        Limits { running_max, queued_max, overtaken_wait_max: OVERTAKEN_WAIT_MAX }
    }

    /// Leaves a quarter of the CPUs, rounded down, to Raft and other requests.
    fn threads(self) -> usize {
        (self.cpus - self.cpus / 4).min(THREADS_MAX)
    }
}

/// Returns the lowest memory limit of the process's cgroup and its ancestors, in cgroup v1 or v2.
/// `cgroups` is the content of `/proc/self/cgroup`. A container may have its own cgroup mounted at
/// `root` under a path that does not exist there; the walk up to `root` finds that limit too.
fn cgroup_memory_bytes(root: &Path, cgroups: &str) -> Option<usize> {
    let mut limits = Vec::new();
    for line in cgroups.lines() {
        let mut fields = line.splitn(3, ':').skip(1);
        let (Some(controllers), Some(path)) = (fields.next(), fields.next()) else { continue };
        let files: &[&str] = match controllers {
            "" => &["memory.max", "memory.high"],
            _ if controllers.split(',').any(|name| name == "memory") => &["memory.limit_in_bytes"],
            _ => continue,
        };
        for group in Path::new(path.trim_start_matches('/')).ancestors() {
            let directory = root.join(controllers).join(group);
            let read = |file: &&str| fs::read_to_string(directory.join(file)).ok();
            let texts = files.iter().filter_map(read);
            limits.extend(texts.filter_map(|text| text.trim().parse::<usize>().ok()));
        }
    }
    limits.into_iter().min()
}

/// The memory of the largest Argon2 hash that `crypto::is_password_hash` accepts.
const HASH_BYTES_MAX: usize = 64 << 20;

/// Both pools together leave most of tokio's 512 blocking threads to storage.
const THREADS_MAX: usize = 64;

/// Queued logins take at most a quarter of the requests that a listener handles at once.
const QUEUED_MAX: usize = 1024;

const KEYS_QUEUED_PER_THREAD: usize = 16;
const KEYS_QUEUED_MIN: usize = 32;

/// This leaves a client time to retry within the 60 s that Vault's clients wait.
const OVERTAKEN_WAIT_MAX: Duration = Duration::from_secs(10);

#[cfg(test)]
mod tests;
