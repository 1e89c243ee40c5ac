//! The `operator drill` command.

mod load;
mod restored;

use std::path::PathBuf;
use std::time::Duration;

use serde_json::{Value, json};
use strongroom_base::platform::{self, Needs};
use strongroom_base::rng::{Rng, SystemRng};
use strongroom_client::{PUT, Request};
use tokio::time::{Instant, sleep};

use self::load::{Load, Stats};
use super::raft::snapshot;
use crate::cluster::{Node, NodeFlags};
use crate::failure::{Failure, REMOTE};
use crate::help::examples;
use crate::session::Session;
use crate::status::node_role;

/// Test leadership transfer, backup and restore under load
///
/// While clients read and write, this command transfers leadership, then saves and verifies a
/// snapshot. It restores the snapshot into a temporary node on this machine. That node stays
/// sealed, so you need no unseal keys. The clients write only to your token's cubbyhole. The exit
/// code is 2 if any client saw an error.
#[derive(clap::Args)]
#[command(after_help = examples(&["operator drill", "operator drill -hand-overs=1 -clients=8"]))]
pub(crate) struct Args {
    /// Number of leadership transfers.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(0..=100))]
    hand_overs: u64,
    /// Number of concurrent clients, which are spread across the nodes.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u64).range(1..=64))]
    clients: u64,
    #[command(flatten)]
    nodes: NodeFlags,
}

/// One thing that was done, and what clients saw meanwhile.
struct Step {
    name: String,
    result: String,
    stats: Stats,
}

pub(crate) async fn run(session: &mut Session<'_, '_>, args: &Args) -> Result<(), Failure> {
    session.refuse_raw()?;
    // It restores the snapshot into a local server with Raft storage.
    platform::require(Needs::Unix, "`operator drill`")?;
    let nodes = args.nodes.find(session).await?;
    all_serve(&nodes).await?;
    if nodes.len() < 2 && args.hand_overs > 0 {
        return Err(Failure::local("A single node cannot transfer leadership")
            .hint("operator drill -hand-overs=0", "tests only the snapshot"));
    }
    let file = Archive::new();
    let load = Load::new(&nodes, args.clients);
    load.check().await?;
    let mut steps = under_load(&load, plan(session, &nodes, args.hand_overs, &load, &file)).await?;
    let restored = restored::restore(&file.0).await?;
    steps.push(Step { name: "restore".into(), result: restored, stats: Stats::default() });
    report(session, &steps)
}

/// The steps of `plan`; the last also has the requests that were under way at its end.
async fn under_load(
    load: &Load<'_>,
    plan: impl Future<Output = Result<Vec<Step>, Failure>>,
) -> Result<Vec<Step>, Failure> {
    let mut steps = load.during(plan).await?;
    if let Some(last) = steps.last_mut() {
        last.stats.add(&load.take());
    }
    Ok(steps)
}

async fn plan(
    session: &mut Session<'_, '_>,
    nodes: &[Node],
    hand_overs: u64,
    load: &Load<'_>,
    file: &Archive,
) -> Result<Vec<Step>, Failure> {
    sleep(CALM).await;
    let mut steps =
        vec![Step { name: "load".into(), result: "baseline".into(), stats: load.take() }];
    for _ in 0..hand_overs {
        let result = transfer_leadership(nodes).await?;
        steps.push(Step { name: "hand-over".into(), result, stats: load.take() });
    }
    snapshot::save(session, &file.0).await?;
    let path = file.0.clone();
    let records = snapshot::aside(move || snapshot::records(&path)).await?;
    let result = format!("saved and verified {records} records");
    steps.push(Step { name: "snapshot".into(), result, stats: load.take() });
    Ok(steps)
}

/// Tells who led, and who leads now.
///
/// The same node may lead after a step-down: nobody could take over just then, or it had been replaced a
/// moment before, and its successor has handed back. So it is asked again.
async fn transfer_leadership(nodes: &[Node]) -> Result<String, Failure> {
    let before = leader(nodes).await?;
    let (from, begun) = (name(before), Instant::now());
    let failed =
        |error| Failure::during(format_args!("Error transferring leadership from {from}"), error);
    let mut asked = 0;
    while begun.elapsed() < HAND_OVER_MAX {
        before.client.send(&Request::new(PUT, "sys/step-down")).await.map_err(failed)?;
        asked += 1;
        // Before the look: a slow hand-over may outlast its answer, and asking again would undo it.
        sleep(CALM).await;
        let after = leader(nodes).await?;
        if after.address != before.address {
            let again = if asked > 1 { format!(", after {asked} attempts") } else { String::new() };
            return Ok(format!("{from} to {}{again}", name(after)));
        }
    }
    let text = format!("{from} is still the leader: no other node took over");
    Err(Failure::remote(text).hint("operator raft list-peers", "shows which nodes are voters"))
}

/// The active node, once all serve.
async fn leader(nodes: &[Node]) -> Result<&Node, Failure> {
    let begun = Instant::now();
    loop {
        let mut active = None;
        let mut standbys = 0;
        for node in nodes {
            match node_role(node).await {
                "active" => active = Some(node),
                "standby" => standbys += 1,
                _ => {}
            }
        }
        if let Some(node) = active
            && standbys + 1 == nodes.len()
        {
            return Ok(node);
        }
        if begun.elapsed() > HAND_OVER_MAX {
            return Err(Failure::remote(
                "Timed out waiting for the nodes to agree on a leader: see `status -all`",
            ));
        }
        sleep(PAUSE).await;
    }
}

/// A drill must not be what stops a cluster that limps already.
async fn all_serve(nodes: &[Node]) -> Result<(), Failure> {
    for node in nodes {
        let role = node_role(node).await;
        if !matches!(role, "active" | "standby") {
            let text = format!(
                "{} is {role}: a drill requires every node to be active or standby",
                name(node)
            );
            return Err(Failure::remote(text).hint("status -all", "shows every node"));
        }
    }
    Ok(())
}

fn name(node: &Node) -> &str {
    if node.name.is_empty() { &node.address } else { &node.name }
}

fn report(session: &mut Session<'_, '_>, steps: &[Step]) -> Result<(), Failure> {
    let titles = ["Step", "Result", "Requests", "Errors", "Longest Pause"];
    let mut rows = vec![titles.map(str::to_owned).to_vec()];
    let mut shown = Vec::new();
    let mut total = Stats::default();
    for Step { name, result, stats } in steps {
        rows.push(row(name, result, stats));
        shown.push(value(name, result, stats));
        total.add(stats);
    }
    rows.push(row("all", "", &total));
    let all = json!({ "steps": shown, "total": value("all", "", &total) });
    session.print_table(&rows, &all)?;
    for error in &total.examples {
        session.io.warn(&format!("* {error}"));
    }
    if total.errors > 0 { Err(Failure::silent(REMOTE)) } else { Ok(()) }
}

fn row(name: &str, result: &str, stats: &Stats) -> Vec<String> {
    let pause = format!("{} ms", stats.longest.as_millis());
    vec![name.into(), result.into(), stats.requests.to_string(), stats.errors.to_string(), pause]
}

fn value(name: &str, result: &str, stats: &Stats) -> Value {
    json!({
        "step": name,
        "result": result,
        "requests": stats.requests,
        "errors": stats.errors,
        "longest_pause_ms": u64::try_from(stats.longest.as_millis()).unwrap_or(u64::MAX),
    })
}

/// The snapshot, gone when this is dropped.
struct Archive(PathBuf);

impl Archive {
    fn new() -> Self {
        let rng: &dyn Rng = &SystemRng;
        Self(std::env::temp_dir().join(format!("strongroom-drill-{}.snap", rng.base62(12))))
    }
}

impl Drop for Archive {
    fn drop(&mut self) {
        // It is ciphertext, and there may be none.
        drop(std::fs::remove_file(&self.0));
    }
}

/// Under load between two steps.
const CALM: Duration = Duration::from_secs(2);

const PAUSE: Duration = Duration::from_millis(50);

const HAND_OVER_MAX: Duration = Duration::from_secs(60);
