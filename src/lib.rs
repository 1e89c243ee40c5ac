//! Strongroom: a highly available, Vault-compatible secrets server.
//!
//! This package joins the workspace's crates into one binary. `ARCHITECTURE.md` is the map.

pub mod convert;
pub mod diagnose;
pub mod registry;
pub mod serve;

use strongroom_base::clock::Timestamp;

/// Returns the build date in RFC 3339 format. `build.rs` chooses it.
pub fn build_date() -> String {
    Timestamp::from_seconds(env!("BUILD_EPOCH").parse().unwrap_or_default()).rfc3339_seconds()
}
