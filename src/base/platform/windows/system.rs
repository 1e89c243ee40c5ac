//! Facts about the machine and its user. Windows limits neither open files nor address space.

use std::io;
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use if_addrs::IfAddr;
use windows_sys::Win32::System::SystemInformation::{
    GetTickCount64, GlobalMemoryStatusEx, MEMORYSTATUSEX,
};

use super::files::OWNER;
use crate::platform::{Interface, unsupported};

/// The first thread's stack is only 1 or 2 MiB, so the program runs on another.
pub(in crate::platform) fn run_main<T: Send + 'static>(main: fn() -> T) -> T {
    super::terminal::enable_escape_sequences();
    match std::thread::Builder::new().name("main".into()).stack_size(STACK_BYTES).spawn(main) {
        Ok(thread) => thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)),
        Err(_) => main(),
    }
}

/// The tick count advances in steps of about 16 ms, so it gives only the origin.
#[expect(clippy::disallowed_methods, reason = "this is the source of `Clock`")]
pub fn uptime() -> Duration {
    static FIRST: LazyLock<(Duration, Instant)> = LazyLock::new(|| {
        // SAFETY: the call has no conditions.
        (Duration::from_millis(unsafe { GetTickCount64() }), Instant::now())
    });
    FIRST.0 + FIRST.1.elapsed()
}

pub fn host_name() -> String {
    whoami::hostname().unwrap_or_default()
}

pub fn kernel_version() -> Option<(String, String)> {
    None
}

pub fn physical_memory_bytes() -> u128 {
    let length = size_of::<MEMORYSTATUSEX>() as u32;
    let mut status = MEMORYSTATUSEX { dwLength: length, ..Default::default() };
    // SAFETY: the structure is the call's own, and states its length.
    unsafe { GlobalMemoryStatusEx(&raw mut status) };
    status.ullTotalPhys.into()
}

pub fn address_space_limit() -> Option<u64> {
    None
}

pub fn open_file_limit() -> Option<u64> {
    None
}

pub fn raise_open_file_limit() {}

pub fn user_name() -> Option<String> {
    whoami::username().ok()
}

pub fn user_id(_name: &str) -> io::Result<Option<u32>> {
    Err(unsupported(OWNER))
}

pub fn group_id(_name: &str) -> io::Result<Option<u32>> {
    Err(unsupported(OWNER))
}

/// Windows has no flags for broadcast and multicast, so they follow from the interface's type.
pub(in crate::platform) fn interfaces() -> io::Result<Vec<Interface>> {
    let found = if_addrs::get_if_addrs()?.into_iter().map(|entry| Interface {
        address: entry.ip(),
        prefix_bits: match &entry.addr {
            IfAddr::V4(address) => address.prefixlen,
            IfAddr::V6(address) => address.prefixlen,
        },
        up: entry.is_oper_up(),
        loopback: entry.is_loopback(),
        point_to_point: entry.is_p2p(),
        broadcast: !entry.is_loopback() && !entry.is_p2p(),
        multicast: true,
        default_route: false,
        name: entry.name,
    });
    Ok(found.collect())
}

pub const HOME_VARIABLES: &[&str] = &["HOME", "USERPROFILE"];

/// The usual size of the first thread's stack on Linux.
const STACK_BYTES: usize = 8 << 20;
