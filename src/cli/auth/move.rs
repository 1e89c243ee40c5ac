//! The `auth move` command.

use crate::failure::Failure;
use crate::help::examples;
use crate::mount::move_mount;
use crate::session::{Session, mount_path};

/// Move an auth method to a new path
///
/// Its tokens stay valid, unless it moves to another namespace.
#[derive(clap::Args)]
#[command(after_help = examples(&["auth move auth/userpass auth/staff"]))]
pub(crate) struct Args {
    /// Current mount path.
    source: String,
    /// New mount path.
    destination: String,
}

pub(crate) async fn run(session: &mut Session<'_, '_>, args: &Args) -> Result<(), Failure> {
    let (from, to) = (below_auth(&args.source), below_auth(&args.destination));
    move_mount(session, "auth method", &from, &to).await
}

/// With `auth/` in front, unless it is there, maybe behind a namespace's path.
fn below_auth(path: &str) -> String {
    let path = mount_path(path);
    let is_below = path.starts_with("auth/") || path.contains("/auth/");
    if is_below { path } else { format!("auth/{path}") }
}
