//! Collects the response of `sys/host-info` from `/proc`. Other systems than Linux refuse the request.
//!
//! The field names are those of the library that Vault uses. Unreadable values are omitted.

use std::fs;

use serde_json::{Map, Value, json};
use strongroom_base::platform;

/// Everything but the time.
pub(crate) fn host_info() -> Map<String, Value> {
    let read = |path: &str| fs::read_to_string(path).unwrap_or_default();
    Map::from_iter([
        ("cpu".to_owned(), cpu(&read("/proc/cpuinfo"))),
        ("cpu_times".to_owned(), cpu_times(&read("/proc/stat"))),
        ("disk".to_owned(), disk(&read("/proc/self/mounts"))),
        ("host".to_owned(), host(&read("/proc/uptime"), &read("/proc/stat"))),
        ("memory".to_owned(), memory(&read("/proc/meminfo"))),
    ])
}

fn cpu(text: &str) -> Value {
    let mut cpus = Vec::new();
    for block in text.split("\n\n").filter(|block| !block.trim().is_empty()) {
        let field = |name: &str| {
            let line = block.lines().find_map(|line| {
                let (key, value) = line.split_once(':')?;
                (key.trim() == name).then(|| value.trim().to_owned())
            });
            line.unwrap_or_default()
        };
        let number = |name: &str| field(name).parse::<f64>().unwrap_or_default();
        let flags = field("flags");
        let flags: Vec<&str> = flags.split_whitespace().collect();
        cpus.push(json!({
            "cpu": cpus.len(),
            "vendorId": field("vendor_id"),
            "family": field("cpu family"),
            "model": field("model"),
            "modelName": field("model name"),
            "stepping": field("stepping").parse::<i64>().unwrap_or_default(),
            "physicalId": field("physical id"),
            "coreId": field("core id"),
            "cores": 1,
            "mhz": number("cpu MHz"),
            "cacheSize": field("cache size").trim_end_matches(" KB").parse::<i64>().unwrap_or(0),
            "flags": flags,
            "microcode": field("microcode"),
        }));
    }
    Value::Array(cpus)
}

/// In seconds, by processor.
fn cpu_times(stat: &str) -> Value {
    const NAMES: [&str; 10] = [
        "user",
        "nice",
        "system",
        "idle",
        "iowait",
        "irq",
        "softirq",
        "steal",
        "guest",
        "guestNice",
    ];
    let mut times = Vec::new();
    for line in stat.lines() {
        let mut words = line.split_whitespace();
        let name = words.next().unwrap_or_default();
        // The line `cpu` is of all of them together.
        if !name.starts_with("cpu") || name == "cpu" {
            continue;
        }
        let mut shown = Map::from_iter([("cpu".to_owned(), json!(name))]);
        for (name, ticks) in NAMES.iter().zip(words) {
            let seconds = ticks.parse::<f64>().unwrap_or_default() / TICKS_PER_SECOND;
            shown.insert((*name).to_owned(), json!(seconds));
        }
        times.push(Value::Object(shown));
    }
    Value::Array(times)
}

/// Of file systems that are on a device.
fn disk(mounts: &str) -> Value {
    let mut disks: Vec<Value> = Vec::new();
    let mut seen = Vec::new();
    for line in mounts.lines() {
        let words: Vec<&str> = line.split_whitespace().collect();
        let [device, path, kind, ..] = words.as_slice() else { continue };
        if !device.starts_with('/') || seen.contains(device) || disks.len() >= DISKS_MAX {
            continue;
        }
        // Spaces are written in octal there.
        let path = path.replace("\\040", " ");
        let Ok(stat) = platform::disk_space(path.as_ref()) else { continue };
        seen.push(device);

        let used = stat.total_bytes.saturating_sub(stat.free_bytes);
        let inodes_used = stat.total_files.saturating_sub(stat.free_files);
        disks.push(json!({
            "path": path,
            "fstype": kind,
            "total": stat.total_bytes,
            "free": stat.available_bytes,
            "used": used,
            "usedPercent": percent(used, used.saturating_add(stat.available_bytes)),
            "inodesTotal": stat.total_files,
            "inodesUsed": inodes_used,
            "inodesFree": stat.free_files,
            "inodesUsedPercent": percent(inodes_used, stat.total_files),
        }));
    }
    Value::Array(disks)
}

fn host(uptime: &str, stat: &str) -> Value {
    let (kernel, architecture) = platform::kernel_version().unwrap_or_default();
    let release = fs::read_to_string("/etc/os-release").unwrap_or_default();
    let of_release = |name: &str| {
        let line = release.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('='));
        line.unwrap_or_default().trim_matches('"').to_owned()
    };
    let of_stat = |name: &str| {
        let line = stat.lines().find_map(|line| line.strip_prefix(name));
        line.and_then(|line| line.trim().parse::<u64>().ok()).unwrap_or_default()
    };
    let seconds = uptime.split('.').next().and_then(|text| text.trim().parse::<u64>().ok());
    json!({
        "hostname": platform::host_name(),
        "uptime": seconds.unwrap_or_default(),
        "bootTime": of_stat("btime "),
        "procs": processes(),
        "os": "linux",
        "platform": of_release("ID"),
        "platformFamily": of_release("ID_LIKE"),
        "platformVersion": of_release("VERSION_ID"),
        "kernelVersion": kernel,
        "kernelArch": architecture,
    })
}

/// Those that run now: each has a folder of its number.
fn processes() -> usize {
    let is_number = |name: &str| name.bytes().all(|byte| byte.is_ascii_digit());
    let folders = fs::read_dir("/proc").into_iter().flatten().flatten();
    folders.filter(|folder| folder.file_name().to_str().is_some_and(is_number)).count()
}

/// In bytes.
fn memory(meminfo: &str) -> Value {
    let of = |name: &str| {
        let line = meminfo.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
        let kibibytes = line.and_then(|line| line.trim().trim_end_matches(" kB").parse().ok());
        kibibytes.unwrap_or(0_u64).saturating_mul(1024)
    };
    let (total, free) = (of("MemTotal"), of("MemFree"));
    let (buffers, cached) = (of("Buffers"), of("Cached").saturating_add(of("SReclaimable")));
    let used = total.saturating_sub(free).saturating_sub(buffers).saturating_sub(cached);
    let memory = json!({
        "total": total,
        "used": used,
        "usedPercent": percent(used, total),
        "free": free,
        "buffers": buffers,
        "cached": cached,
        // Of other systems.
        "laundry": 0,
        "wired": 0,
    });
    let kernels = MEMORY.into_iter().map(|(name, line)| (name, of(line)));
    // Pages, and no bytes.
    let huge = [("hugepagesfree", "HugePages_Free"), ("hugepagestotal", "HugePages_Total")];
    let huge = huge.into_iter().map(|(name, line)| (name, of(line) / 1024));
    let more = kernels.chain(huge).map(|(name, value)| (name.to_owned(), json!(value)));
    let known = memory.as_object().into_iter().flatten();
    known.map(|(name, value)| (name.clone(), value.clone())).chain(more).collect()
}

/// Vault's names, and those of the kernel.
const MEMORY: [(&str, &str); 25] = [
    ("active", "Active"),
    ("available", "MemAvailable"),
    ("commitlimit", "CommitLimit"),
    ("committedas", "Committed_AS"),
    ("dirty", "Dirty"),
    ("highfree", "HighFree"),
    ("hightotal", "HighTotal"),
    ("hugepagesize", "Hugepagesize"),
    ("inactive", "Inactive"),
    ("lowfree", "LowFree"),
    ("lowtotal", "LowTotal"),
    ("mapped", "Mapped"),
    ("pagetables", "PageTables"),
    ("shared", "Shmem"),
    ("slab", "Slab"),
    ("sreclaimable", "SReclaimable"),
    ("sunreclaim", "SUnreclaim"),
    ("swapcached", "SwapCached"),
    ("swapfree", "SwapFree"),
    ("swaptotal", "SwapTotal"),
    ("vmallocchunk", "VmallocChunk"),
    ("vmalloctotal", "VmallocTotal"),
    ("vmallocused", "VmallocUsed"),
    ("writeback", "Writeback"),
    ("writebacktmp", "WritebackTmp"),
];

#[expect(clippy::cast_precision_loss, reason = "for people")]
fn percent(part: u64, whole: u64) -> f64 {
    if whole == 0 { 0.0 } else { part as f64 * 100.0 / whole as f64 }
}

/// As Linux tells user space, on every architecture.
const TICKS_PER_SECOND: f64 = 100.0;

const DISKS_MAX: usize = 64;

#[cfg(test)]
mod tests;
