//! Strongroom: a highly available, Vault-compatible secrets server.
//!
//! This package joins the workspace's crates into one binary. `ARCHITECTURE.md` is the map.

pub mod convert;
#[cfg(target_os = "linux")]
pub mod diagnose;
pub mod registry;
pub mod serve;

/// The `operator diagnose` command examines a Linux machine, and is refused on others.
#[cfg(not(target_os = "linux"))]
pub mod diagnose {
    use strongroom_cli::{DiagnoseArgs, Env, Failure, Io};

    /// Always fails.
    pub fn run(_: &DiagnoseArgs, _: &Env, _: &mut Io<'_>) -> Result<(), Failure> {
        Err(strongroom_base::platform::unsupported("`operator diagnose`").into())
    }
}

use strongroom_base::clock::Timestamp;

/// Returns the build date in RFC 3339 format. `build.rs` chooses it.
pub fn build_date() -> String {
    Timestamp::from_seconds(env!("BUILD_EPOCH").parse().unwrap_or_default()).rfc3339_seconds()
}
