//! The `secrets move` command.

use crate::failure::Failure;
use crate::help::examples;
use crate::mount::move_mount;
use crate::session::{Session, mount_path};

/// Move a secrets engine to a new path
///
/// Its leases stay valid, unless it moves to another namespace.
#[derive(clap::Args)]
#[command(after_help = examples(&["secrets move team-kv payments-kv"]))]
pub(crate) struct Args {
    /// Current mount path.
    source: String,
    /// New mount path.
    destination: String,
}

pub(crate) async fn run(session: &mut Session<'_, '_>, args: &Args) -> Result<(), Failure> {
    let (from, to) = (mount_path(&args.source), mount_path(&args.destination));
    move_mount(session, "secrets engine", &from, &to).await
}
