//! Secrets engines: a folder each, and a line in the list.

pub mod cubbyhole;
pub mod database;
mod generated;
pub mod identity;
pub mod kv;
pub mod pki;
mod schedule;
pub mod transit;

use std::sync::Arc;

use crate::framework::{Kind, Mount, Overlap, mount_of};
use crate::mount::MountEntry;

/// Sorted. Cubbyhole and identity are built in.
pub const ALL: &[Kind] = &[
    Kind::new("cubbyhole", |_| mount_of(cubbyhole::engine)).built_in(),
    Kind::new("database", |_| mount_of(database::engine)).timer(database::TIMER),
    Kind::new("identity", |_| mount_of(identity::engine)).built_in(),
    Kind::new("kv", kv::open).timer(kv::TIMER),
    Kind::new("pki", |_| mount_of(pki::engine)),
    Kind::new("transit", |_| mount_of(transit::engine)),
];

/// The kinds that can be mounted, sorted.
pub const KINDS: &[&str] = &Kind::names::<{ Kind::count(ALL) }>(ALL);

/// What a mount of this kind answers with; `None` where there is no such kind.
///
/// # Errors
/// Where an engine's table has two routes for the same paths.
pub fn open(entry: &MountEntry) -> Result<Option<Arc<dyn Mount>>, Overlap> {
    Kind::open(ALL, entry)
}
