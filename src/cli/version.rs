//! The `version` and `version-history` commands.

use serde_json::Value;
use strongroom_client::Request;
use strongroom_config::VAULT_VERSION;

use super::failure::Failure;
use super::format::Format;
use super::help::examples;
use super::session::Session;
use super::{format, go_text, table};

/// Print the CLI's version
#[derive(clap::Args)]
#[command(after_help = examples(&["version"]))]
pub(super) struct Args {}

/// Show the server's version history
#[derive(clap::Args)]
#[command(after_help = examples(&["version-history"]))]
pub(super) struct HistoryArgs {}

/// Returns Strongroom's version, the Vault version whose features it has, and the build date.
///
/// Scripts read the first two words of `vault version`, so under that name Vault's comes first.
pub(super) fn line(program: &str, build_date: &str) -> String {
    let own = env!("CARGO_PKG_VERSION");
    if program.starts_with("vault") {
        format!("Vault v{VAULT_VERSION} (Strongroom v{own}), built {build_date}")
    } else {
        format!("Strongroom v{own} (Vault v{VAULT_VERSION} API), built {build_date}")
    }
}

pub(super) fn run(session: &mut Session<'_, '_>, _: &Args) -> Result<(), Failure> {
    session.io.print(&line(session.program, session.build_date))
}

pub(super) async fn run_history(
    session: &mut Session<'_, '_>,
    _: &HistoryArgs,
) -> Result<(), Failure> {
    session.refuse_raw()?;
    let failed = |error| Failure::during("Error reading version history", error);
    let response =
        session.client()?.send(&Request::list("sys/version-history")).await.map_err(failed)?;
    let envelope = response.envelope().map_err(failed)?.unwrap_or_default();
    if session.format != Format::Table {
        return session.print_value(&format::envelope_value(&envelope));
    }
    let details = envelope.data().and_then(|data| data.get("key_info"));
    let cell = |version: &str, name: &str| {
        let detail = details.and_then(|details| details.get(version));
        detail.and_then(|detail| detail.get(name)).map(go_text::text).unwrap_or_default()
    };
    let mut rows = vec![["Version", "Installation Time", "Build Date"].map(str::to_owned).to_vec()];
    for version in envelope.keys().into_iter().flatten().filter_map(Value::as_str) {
        let installed = cell(version, "timestamp_installed");
        rows.push(vec![version.to_owned(), installed, cell(version, "build_date")]);
    }
    session.io.print(&table::with_header(&rows))
}
