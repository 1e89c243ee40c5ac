//! How long clients cannot write when a leader goes, beside OpenBao: three nodes each on this machine,
//! in turn, with the same clients.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::sync::RwLockWriteGuard;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::THE_PROXY;
use crate::canary::Canary;
use crate::cluster::Cluster;
use crate::fill::fill;
use crate::machine::Machine;
use crate::nemesis::{Fault, once};
use crate::node::{Place, Product};
use crate::proxy::Proxy;
use crate::random::Random;
use crate::workload::{Doors, Workload};

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// OpenBao's program; without it, ours is measured alone.
    #[arg(long)]
    bao: Option<PathBuf>,
    /// How often each leader goes in each way; OpenBao's a fifth as often: it takes long.
    #[arg(long, default_value_t = 50)]
    rounds: u32,
    /// Measures a cluster of ours too that holds so many secrets and so many leases.
    #[arg(long, default_value_t = 0)]
    filled: u64,
    /// The ways in which leaders go.
    #[arg(long, value_delimiter = ',', value_enum, default_value = "leader,terminate,step-down")]
    faults: Vec<Fault>,
}

struct Wanted<'a> {
    name: &'static str,
    product: Product,
    program: &'a Path,
    /// `ha_profile`.
    profile: &'a str,
    /// So many secrets, and as many leases.
    filled: u64,
}

/// One product's nodes, and who writes there.
struct Side {
    name: &'static str,
    product: Product,
    cluster: Cluster,
    workload: Arc<Workload>,
    writers: JoinSet<()>,
    found: BTreeMap<(Fault, Way), Vec<Seen>>,
    _proxy: Proxy,
}

/// How clients reach the cluster.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
enum Way {
    /// The worse of the two nodes that did not lead.
    Standbys,
    HaProxy,
}

/// What clients saw.
#[derive(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
struct Seen {
    /// The longest time without a write.
    outage: Duration,
    /// The same, with the time in which the node that led came back: here it takes that from the others'
    /// processors and disk.
    with_return: Duration,
    errors: u64,
}

impl Side {
    async fn start(wanted: &Wanted<'_>, folder: &Path, host: &str) -> Result<Self, String> {
        let Wanted { name, product, program, profile, filled } = *wanted;
        let folder = folder.join(host);
        // On the loopback interface and in one folder, as for whoever tries either at home.
        let machine = Machine::default();
        // As where nothing is said: who was away for a moment needs no snapshot.
        let log_entries_kept = 200_000;
        let place = Place {
            program,
            folder: &folder,
            machine,
            product,
            profile,
            log_entries_kept,
            compares_logs: false,
            mixes_threads: false,
        };
        let mut cluster = Cluster::new(&place, 3).await?;
        cluster.found().await?;
        if filled > 0 {
            // One node alone takes a third of the time.
            fill(&cluster, filled).await?;
        }
        cluster.join().await?;
        let canary = Canary::new(1);
        drop(canary.prepare(&cluster).await?);
        let proxy = Proxy::start(&folder, &cluster.nodes, host).await?;
        let workload = Workload::new(crate::doors(&cluster, Some(&proxy))?, canary);
        let writers = workload.run(0, None);
        workload.served_since(workload.now(), Doors::All, START_MAX).await?;
        let found = BTreeMap::new();
        Ok(Self { name, product, cluster, workload, writers, found, _proxy: proxy })
    }

    async fn measure(&mut self, fault: Fault, random: &mut Random) -> Result<(), String> {
        // Whoever was made to wait meanwhile must be at work again.
        self.workload.served_since(self.workload.now(), Doors::All, START_MAX).await?;
        let leader = self.cluster.active().await?;
        let before = self.seen(&leader.name);
        let happened =
            once(&self.cluster, &self.workload, random, (fault, None), Duration::ZERO).await;
        // There the node that stepped down may be elected again, and nobody else ever leads.
        if let (Err(error), Product::OpenBao, Fault::StepDown) = (&happened, self.product, fault) {
            println!("{:7.1?} {} {fault}: not counted: {error}", self.workload.now(), self.name);
            return Ok(());
        }
        happened?;
        for (way, mut seen) in self.seen(&leader.name) {
            seen.errors -= before.get(&way).map_or(0, |before| before.errors);
            let Seen { outage, with_return, errors } = seen;
            let (now, name) = (self.workload.now(), self.name);
            println!(
                "{now:7.1?} {name} {fault}, {way:?}: {outage:.0?}, {with_return:.0?} with its return, {errors} errors"
            );
            self.found.entry((fault, way)).or_default().push(seen);
        }
        Ok(())
    }

    /// Since the last fault; errors since the begin.
    fn seen(&self, leader: &str) -> BTreeMap<Way, Seen> {
        let mut seen: BTreeMap<Way, Seen> = BTreeMap::new();
        for door in self.workload.doors.iter().filter(|door| door.name != leader) {
            let way = if door.name == THE_PROXY { Way::HaProxy } else { Way::Standbys };
            let seen = seen.entry(way).or_default();
            seen.outage = door.gap_of_fault().max(seen.outage);
            seen.with_return = door.longest_gap().max(seen.with_return);
            seen.errors += door.errors.load(Ordering::SeqCst);
        }
        seen
    }

    fn summary(&mut self) {
        for ((fault, way), found) in &mut self.found {
            found.sort_unstable();
            let middle = found.get(found.len() / 2).copied().unwrap_or_default().outage;
            let worst = found.last().copied().unwrap_or_default().outage;
            let returned = found.iter().map(|seen| seen.with_return).max().unwrap_or_default();
            let errors: u64 = found.iter().map(|seen| seen.errors).sum();
            let (name, times) = (self.name, found.len());
            println!(
                "| {name} | {fault} | {way:?} | {times} | {middle:.0?} | {worst:.0?} | {returned:.0?} | {errors} |"
            );
        }
    }
}

/// Prints a table at the end. Errors are those at nodes that nobody has ended.
pub(crate) async fn run(arguments: &Arguments, ours: &Path, folder: &Path) -> Result<(), String> {
    let usual = Wanted {
        name: "ours",
        product: Product::Strongroom,
        program: ours,
        profile: "lan",
        filled: 0,
    };
    let mut all = vec![Wanted { ..usual }, Wanted { name: "ours, fast", profile: "fast", ..usual }];
    if arguments.filled > 0 {
        all.push(Wanted { name: "ours, filled", filled: arguments.filled, ..usual });
    }
    if let Some(program) = &arguments.bao {
        all.push(Wanted { name: "OpenBao", product: Product::OpenBao, program, ..usual });
    }
    let mut sides: Vec<Side> = Vec::new();
    for (number, wanted) in (2..).zip(&all) {
        let others: Vec<_> = sides.iter().map(|side| Arc::clone(&side.workload)).collect();
        let _held = hold(&others).await;
        sides.push(Side::start(wanted, folder, &format!("127.0.0.{number}")).await?);
    }
    let ours = all.iter().filter(|wanted| wanted.product == Product::Strongroom).count();
    let mut random = Random::new(1);
    for round in 0..arguments.rounds {
        for fault in arguments.faults.iter().copied() {
            let theirs = if round % 5 == 0 { sides.len() } else { ours };
            for turn in 0..theirs {
                // In turn each is first: what another's nodes do after their start is no part of it.
                let turn = (turn + usize::try_from(round).unwrap_or_default()) % theirs;
                let all: Vec<_> = sides.iter().map(|side| Arc::clone(&side.workload)).collect();
                let paused = hold(&all).await;
                idle().await;
                drop(paused);
                let others = sides.iter().enumerate().filter(|(at, _)| *at != turn);
                let others: Vec<_> = others.map(|(_, side)| Arc::clone(&side.workload)).collect();
                let _held = hold(&others).await;
                if let Some(side) = sides.get_mut(turn) {
                    side.measure(fault, &mut random).await?;
                }
            }
        }
    }
    println!(
        "\n| whose | fault | through | times | outage, middle | worst | with its return | errors |"
    );
    println!("|---|---|---|---|---|---|---|---|");
    for side in &mut sides {
        side.summary();
        side.writers.abort_all();
        side.cluster.kill_all().await;
    }
    Ok(())
}

/// Returns once the machine has little to do, or never will.
async fn idle() {
    let mut before = idle_ticks();
    for _ in 0..IDLE_LOOKS_MAX {
        sleep(IDLE_LOOK).await;
        let now = idle_ticks();
        let [idle, all] = [0, 1].map(|which| now[which].saturating_sub(before[which]));
        // Heartbeats of a dozen nodes take more than a tenth of two slow cores.
        if idle * 4 >= all * 3 {
            return;
        }
        before = now;
    }
}

/// How long processors have had nothing to do, and how long there was in all.
fn idle_ticks() -> [u64; 2] {
    let text = std::fs::read_to_string("/proc/stat").unwrap_or_default();
    let first = text.lines().next().unwrap_or_default();
    let ticks: Vec<u64> = first.split_whitespace().filter_map(|field| field.parse().ok()).collect();
    // `proc(5)`: user, nice, system, idle, and time waiting for a disk.
    [ticks.iter().skip(3).take(2).sum(), ticks.iter().sum()]
}

const IDLE_LOOK: Duration = Duration::from_millis(250);
const IDLE_LOOKS_MAX: u32 = 80;

/// Their clients pause while the answer lives.
async fn hold(workloads: &[Arc<Workload>]) -> Vec<RwLockWriteGuard<'_, ()>> {
    let mut held = Vec::new();
    for workload in workloads {
        held.push(workload.hold().await);
    }
    held
}

const START_MAX: Duration = Duration::from_secs(60);
