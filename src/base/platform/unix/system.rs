//! Facts about the machine, its users and this process's limits.

use std::io;
use std::net::IpAddr;
use std::time::Duration;

use nix::ifaddrs::getifaddrs;
use nix::net::if_::InterfaceFlags;
use nix::sys::socket::SockaddrStorage;
use nix::unistd::{Group, Uid, User};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use rustix::time::{ClockId, clock_gettime};

use crate::platform::{Interface, read_kernel_file};

pub(in crate::platform) fn run_main<T: Send + 'static>(main: fn() -> T) -> T {
    main()
}

/// Returns the time since the machine started, including the time for which it was suspended.
#[inline]
pub fn uptime() -> Duration {
    #[cfg(target_os = "linux")]
    let id = ClockId::Boottime;
    #[cfg(not(target_os = "linux"))]
    let id = ClockId::Monotonic;
    Duration::try_from(clock_gettime(id)).unwrap_or_default()
}

/// Returns the machine's host name, or an empty string if it is not UTF-8.
pub fn host_name() -> String {
    rustix::system::uname().nodename().to_str().unwrap_or_default().to_owned()
}

/// Returns the kernel's release and its name for the architecture, as `uname -rm` prints them.
pub fn kernel_version() -> Option<(String, String)> {
    let uname = rustix::system::uname();
    Some((uname.release().to_str().ok()?.to_owned(), uname.machine().to_str().ok()?.to_owned()))
}

/// Returns the size of the machine's memory.
#[cfg(target_os = "linux")]
pub fn physical_memory_bytes() -> u128 {
    let system = rustix::system::sysinfo();
    u128::from(system.totalram) * u128::from(system.mem_unit)
}

/// Returns the size of the machine's memory.
#[cfg(not(target_os = "linux"))]
#[expect(unsafe_code, reason = "no library of ours has `_SC_PHYS_PAGES` here")]
pub fn physical_memory_bytes() -> u128 {
    // SAFETY: the call takes any name, and touches no memory.
    let value = |name| u128::try_from(unsafe { libc::sysconf(name) }).unwrap_or_default();
    value(libc::_SC_PHYS_PAGES) * value(libc::_SC_PAGESIZE)
}

/// Returns the soft limit of this process's address space in bytes, if there is one.
pub fn address_space_limit() -> Option<u64> {
    getrlimit(Resource::As).current
}

/// Returns the soft limit of this process's open files, if there is one.
pub fn open_file_limit() -> Option<u64> {
    getrlimit(Resource::Nofile).current
}

/// Raises the limit of open files as far as the system allows.
pub fn raise_open_file_limit() {
    let limit = getrlimit(Resource::Nofile);
    let raise = |current| setrlimit(Resource::Nofile, Rlimit { current, ..limit });
    // Some versions of macOS refuse their own hard limit, which is infinite.
    if raise(limit.maximum).is_err()
        && cfg!(target_os = "macos")
        && limit.current.is_some_and(|current| current < MACOS_OPEN_MAX)
    {
        let _raised = raise(Some(MACOS_OPEN_MAX));
    }
}

/// Returns the name of this process's user.
pub fn user_name() -> Option<String> {
    User::from_uid(Uid::current()).ok().flatten().map(|user| user.name)
}

/// Looks up a user by name.
pub fn user_id(name: &str) -> io::Result<Option<u32>> {
    Ok(User::from_name(name)?.map(|user| user.uid.as_raw()))
}

/// Looks up a group by name.
pub fn group_id(name: &str) -> io::Result<Option<u32>> {
    Ok(Group::from_name(name)?.map(|group| group.gid.as_raw()))
}

pub(in crate::platform) fn interfaces() -> io::Result<Vec<Interface>> {
    let default_names = default_route_names();
    let found = getifaddrs()?.filter_map(|entry| {
        let address = ip(entry.address.as_ref()?)?;
        let bits = match ip(entry.netmask.as_ref()?)? {
            IpAddr::V4(mask) => mask.to_bits().count_ones(),
            IpAddr::V6(mask) => mask.to_bits().count_ones(),
        };
        Some(Interface {
            address,
            prefix_bits: u8::try_from(bits).ok()?,
            up: entry.flags.contains(InterfaceFlags::IFF_UP),
            loopback: entry.flags.contains(InterfaceFlags::IFF_LOOPBACK),
            point_to_point: entry.flags.contains(InterfaceFlags::IFF_POINTOPOINT),
            broadcast: entry.flags.contains(InterfaceFlags::IFF_BROADCAST),
            multicast: entry.flags.contains(InterfaceFlags::IFF_MULTICAST),
            default_route: default_names.contains(&entry.interface_name),
            name: entry.interface_name,
        })
    });
    Ok(found.collect())
}

fn ip(address: &SockaddrStorage) -> Option<IpAddr> {
    match (address.as_sockaddr_in(), address.as_sockaddr_in6()) {
        (Some(v4), _) => Some(IpAddr::V4(v4.ip())),
        (_, Some(v6)) => Some(IpAddr::V6(v6.ip())),
        _ => None,
    }
}

/// Reads `/proc/net/route`, whose second column is the destination in hexadecimal.
fn default_route_names() -> Vec<String> {
    let table = read_kernel_file("/proc/net/route").unwrap_or_default();
    let routes = table.lines().skip(1).filter_map(|line| {
        let mut columns = line.split_whitespace();
        let name = columns.next()?;
        (columns.next()? == "00000000").then(|| name.to_owned())
    });
    routes.collect()
}

/// The first of these environment variables that is set names the user's home directory.
pub const HOME_VARIABLES: &[&str] = &["HOME"];

/// `OPEN_MAX` of macOS's `sys/syslimits.h`.
const MACOS_OPEN_MAX: u64 = 10_240;
