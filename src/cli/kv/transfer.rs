//! The `kv cp` and `kv mv` commands.

use serde_json::{Value, json};
use strongroom_client::Request;

use crate::failure::Failure;
use crate::format::Format;
use crate::help::examples;
use crate::session::Session;

/// Copy a secret or a directory, with all versions and metadata
///
/// The copy is atomic and never overwrites a secret.
#[derive(clap::Args)]
#[command(after_help = examples(&["kv cp secret/staging/ secret/test/"]))]
pub(crate) struct CopyArgs {
    #[command(flatten)]
    paths: Paths,
}

/// Move a secret or a directory, with all versions and metadata
///
/// The move is atomic and never overwrites a secret.
#[derive(clap::Args)]
#[command(after_help = examples(&["kv mv secret/app secret/payments/app"]))]
pub(crate) struct MoveArgs {
    #[command(flatten)]
    paths: Paths,
}

#[derive(clap::Args)]
struct Paths {
    /// Source path, including the mount. A trailing slash selects everything under it.
    from: String,
    /// Destination path. With a trailing slash, the secret keeps its name in that directory.
    to: String,
}

pub(crate) async fn copy(session: &mut Session<'_, '_>, args: &CopyArgs) -> Result<(), Failure> {
    run(session, &args.paths, ("copy", "copying", "Copied")).await
}

pub(crate) async fn relocate(
    session: &mut Session<'_, '_>,
    args: &MoveArgs,
) -> Result<(), Failure> {
    run(session, &args.paths, ("move", "moving", "Moved")).await
}

async fn run(
    session: &mut Session<'_, '_>,
    Paths { from, to }: &Paths,
    (verb, doing, done): (&str, &str, &str),
) -> Result<(), Failure> {
    session.refuse_raw()?;
    let request = Request::write(&format!("sys/kv/{verb}"), &json!({ "from": from, "to": to }));
    let failed = |error| Failure::during(format_args!("Error {doing} {from}"), error);
    let response = session.client()?.send(&request).await.map_err(failed)?;
    let envelope = response.envelope().map_err(failed)?.unwrap_or_default();
    if session.format != Format::Table {
        return session.print_envelope(&envelope);
    }
    session.warn_all(&envelope.warnings);
    let count = envelope.data().and_then(|data| data.get("secrets")).and_then(Value::as_u64);
    let count = count.unwrap_or_default();
    let secrets = if count == 1 { "secret" } else { "secrets" };
    session.io.print(&format!("Success! {done} {count} {secrets} to: {to}"))
}
