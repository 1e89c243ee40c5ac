//! The `operator migrate verify` command.

mod checks;
mod difference;
mod servers;
mod task;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use serde_json::{Value, json};
use strongroom_base::secret::Secret;
use strongroom_client::{Client, Request};

use self::servers::Servers;
use self::task::Task;
use crate::document;
use crate::failure::{Failure, REMOTE};
use crate::format::Format;
use crate::help::examples;
use crate::session::Session;

/// Compare the new cluster with the running source
///
/// This command reads mounts, policies, tokens, leases, identity, secrets, keys, certificates and
/// roles from both servers, and reports each path that differs. It prints no values. It issues
/// nothing and uses nothing up. Run it before the new cluster's external effects are resumed.
///
/// The new cluster is at -address or VAULT_ADDR. The same token and TLS settings are used for the
/// source, unless the -source flags set others. The token must be able to read everything, as a
/// root token from before the snapshot is.
///
/// The exit code is 0 if the servers agree, and 2 if they differ or something could not be compared.
/// A path that the source refuses with status 400 or 405, as it does for a configuration that was
/// never written, is listed as skipped and does not change the exit code.
#[derive(clap::Args)]
#[command(after_help = examples(&["operator migrate verify -source=https://vault.example.com:8200"]))]
pub(crate) struct Args {
    /// Address of the Vault or OpenBao server.
    #[arg(long, value_name = "URL")]
    source: String,
    /// File that contains the token for the source.
    #[arg(long, value_name = "PATH")]
    source_token_file: Option<PathBuf>,
    /// PEM file of CA certificates to verify the source with.
    #[arg(long, value_name = "PATH")]
    source_ca_cert: Option<PathBuf>,
    /// Host name to expect in the source's certificate.
    #[arg(long, value_name = "NAME")]
    source_tls_server_name: Option<String>,
}

pub(crate) async fn run(session: &mut Session<'_, '_>, args: &Args) -> Result<(), Failure> {
    session.refuse_raw()?;
    let new = session.global.client(session.env)?;
    let is_root = new.config().namespace.is_none();
    let servers = Servers::new(source(session, args).map_err(Failure::at_source)?, new);
    check_servers(session, &servers).await?;
    let mut waiting: Vec<Task> = Task::all("", checks::NAMESPACE).collect();
    waiting.extend(Task::all("", if is_root { checks::ROOT } else { &[] }));
    let (mut running, mut differences, mut compared) = (FuturesUnordered::new(), Vec::new(), 0);
    let mut told_at = tokio::time::Instant::now();
    loop {
        let room = REQUESTS_MAX.saturating_sub(running.len());
        let started = waiting.drain(waiting.len().saturating_sub(room)..);
        running.extend(started.map(|task| task.run(&servers)));
        let Some(outcome) = running.next().await else { break };
        let outcome = outcome.map_err(|error| Failure::during("Error comparing", error))?;
        compared += outcome.compared;
        differences.extend(outcome.differences);
        waiting.extend(outcome.next);
        if told_at.elapsed() >= PROGRESS_EVERY {
            told_at = tokio::time::Instant::now();
            session.io.warn(&format!("Compared {compared} items so far."));
        }
    }
    differences.sort();
    drop(running);
    report(session, compared, &differences, &servers.into_skipped())?;
    if differences.is_empty() { Ok(()) } else { Err(Failure::silent(REMOTE)) }
}

fn source(session: &Session<'_, '_>, args: &Args) -> Result<Client, Failure> {
    let mut config = session.global.client_config(session.env, &args.source)?;
    if let Some(file) = &args.source_token_file {
        let text = document::read(file).map_err(|error| {
            Failure::local(format!("Error reading {}: {error}", file.display()))
        })?;
        config.token = Some(Secret::new(document::trimmed(&text).to_owned()));
    }
    if let Some(file) = &args.source_ca_cert {
        (config.tls.ca_cert, config.tls.ca_cert_pem) = (Some(file.clone()), None);
    }
    config.tls.server_name = args.source_tls_server_name.clone().or(config.tls.server_name);
    Ok(Client::new(config)?)
}

/// Refuses a comparison that would prove nothing, or that would use up its token.
async fn check_servers(session: &mut Session<'_, '_>, servers: &Servers) -> Result<(), Failure> {
    let old = examine(&servers.source, "the source").await.map_err(Failure::at_source)?;
    let new = examine(&servers.new, "the new cluster").await?;
    if old.get("cluster_id") == new.get("cluster_id") {
        return Err(Failure::local(
            "-source and -address reach the same cluster: give the address of Vault or OpenBao as \
             -source, and that of Strongroom as -address or VAULT_ADDR.",
        ));
    }
    if new.get("external_effects_paused") != Some(&Value::Bool(true)) {
        session.io.warn(
            "The new cluster's external effects are not paused. While both servers run, each \
             rotates and revokes the same credentials.",
        );
    }
    Ok(())
}

/// Checks the token, and returns the server's seal status.
async fn examine(client: &Client, name: &str) -> Result<Value, Failure> {
    let failed = |error| Failure::during(format!("Error checking {name}"), error);
    let own = Request::read("auth/token/lookup-self").never_wrapped();
    let own = client.send(&own).await.and_then(|response| response.json()).map_err(failed)?;
    if own.pointer("/data/num_uses").and_then(Value::as_i64).is_some_and(|uses| uses != 0) {
        return Err(Failure::local(format!(
            "The token for {name} has a limited number of uses: use one without a limit."
        )));
    }
    let status = client.send(&Request::read("sys/seal-status").never_wrapped()).await;
    status.and_then(|response| response.json()).map_err(failed)
}

fn report(
    session: &mut Session<'_, '_>,
    compared: u64,
    differences: &[(String, String)],
    skipped: &BTreeMap<String, String>,
) -> Result<(), Failure> {
    if session.format != Format::Table {
        let each = differences.iter().map(|(path, how)| json!({ "path": path, "difference": how }));
        let differences: Vec<Value> = each.collect();
        let each = skipped.iter().map(|(path, why)| json!({ "path": path, "reason": why }));
        let skipped: Vec<Value> = each.collect();
        let all = json!({ "compared": compared, "differences": differences, "skipped": skipped });
        return session.print_value(&all);
    }
    for (path, why) in skipped {
        session.io.print(&format!("{path}: skipped, because {why}"))?;
    }
    for (path, how) in differences {
        session.io.print(&format!("{path}: {how}"))?;
    }
    session.io.print(&match differences.len() {
        0 => format!("Compared {compared} items. The servers agree."),
        1 => format!("\nCompared {compared} items, and found 1 difference."),
        count => format!("\nCompared {compared} items, and found {count} differences."),
    })
}

/// How many requests each server is sent at once.
const REQUESTS_MAX: usize = 16;

const PROGRESS_EVERY: Duration = Duration::from_secs(10);
