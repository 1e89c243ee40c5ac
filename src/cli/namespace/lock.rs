//! The `namespace lock` command.

use serde_json::json;
use strongroom_client::Request;

use crate::failure::Failure;
use crate::format::Format;
use crate::go_text;
use crate::help::examples;
use crate::session::Session;

/// Lock a namespace, which blocks all requests to it
#[derive(clap::Args)]
#[command(after_help = examples(&["namespace lock team-a"]))]
pub(crate) struct Args {
    /// Path of the namespace. The default is the current namespace.
    path: Option<String>,
}

pub(crate) async fn run(session: &mut Session<'_, '_>, args: &Args) -> Result<(), Failure> {
    let failed = |error| Failure::during("Error locking namespace", error);
    let path = super::lock_path("lock", args.path.as_deref());
    let request = Request::write(&path, &json!({}));
    let response = session.client()?.send(&request).await.map_err(failed)?;
    let envelope = response.envelope().map_err(failed)?.unwrap_or_default();
    if session.format != Format::Table || session.global.field.is_some() {
        return session.print_envelope(&envelope);
    }
    let key = envelope.data().and_then(|data| data.get("unlock_key")).map(go_text::text);
    session.io.print(&format!(
        "Unlock Key: {}\n\n\
         Namespace is now locked. Please securely store the unlock key printed above.\n\
         You must supply the unlock key to re-enable access to the namespace.\n\
         If the unlock key is lost, sudo capability is required to unlock the namespace without it.",
        key.unwrap_or_default()
    ))
}
