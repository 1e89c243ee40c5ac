//! Measures requests per second from many clients.

use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

use strongroom_load::{Fixture, Load, Plan, Setup, Stop, Tally, Workload};

use crate::nodes::{Node, Sender, cpu_ticks};
use crate::probe::Probes;
use crate::servers::{self, Server, Servers};
use crate::session::Session;
use crate::table::{self, median, number};

#[derive(clap::Args)]
pub(crate) struct Args {
    /// Workloads of `operator benchmark`. The default is the five rows of the manual.
    #[arg(long, value_delimiter = ',', value_parser = Workload::find)]
    workload: Vec<&'static Workload>,
    /// Numbers of clients.
    #[arg(long, value_delimiter = ',', default_value = "64")]
    clients: Vec<NonZeroUsize>,
    /// The nodes that the clients connect to. The default is the active node.
    #[arg(long, value_delimiter = ',', requires = "workload")]
    through: Vec<Through>,
    /// Length of a turn.
    #[arg(long, default_value = "1.5", value_parser = crate::seconds)]
    seconds: Duration,
    /// Number of turns that each server gets.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
    /// Requests to start each second, whatever has been answered (an open loop).
    #[arg(long, value_parser = crate::positive)]
    rate: Option<f64>,
    /// Number of secrets that kv-read and kv-mixed read.
    #[arg(long, default_value = "100")]
    secrets: NonZeroUsize,
    /// Share one HTTP/2 connection among all clients of a node.
    #[arg(long)]
    http2: bool,
    #[command(flatten)]
    servers: servers::Args,
}

#[derive(Clone, Copy, clap::ValueEnum)]
enum Through {
    Active,
    Standby,
    All,
}

struct Row {
    workload: &'static Workload,
    clients: usize,
    through: Through,
}

/// One server's turns in one row.
#[derive(Default)]
struct Measured {
    total: Tally,
    rates: Vec<f64>,
    node_ticks: u64,
    generator_ticks: u64,
    leader_changes: usize,
    anonymous_kibibytes_max: u64,
    probes: Probes,
}

pub(crate) async fn run(args: &Args) -> Result<(), String> {
    let rows = args.rows()?;
    let servers = Servers::start(&args.servers).await?;
    let mut fixtures = Vec::new();
    for server in &servers.all {
        fixtures.push(prepare(server, &rows, args).await?);
    }
    print_header(&servers.names());
    let mut disturbed = 0;
    for row in &rows {
        let mut results: Vec<_> = servers.all.iter().map(|_| Measured::default()).collect();
        for round in 0..args.rounds {
            for index in crate::turn_order(round, results.len()) {
                let load = Load {
                    workload: row.workload,
                    fixture: Arc::clone(&fixtures[index]),
                    duration: args.seconds,
                    rate: args.rate,
                    stop: Stop::default(),
                    runtime: tokio::runtime::Handle::current(),
                };
                results[index].take_turn(&servers.all[index], &load, row, args).await;
            }
        }
        for (name, result) in servers.names().iter().zip(&results) {
            eprintln!("{}, {name}: {}", row.title(), result.details());
        }
        table::print_row(&cells(row, &results));
        disturbed += results.iter().filter(|result| result.is_disturbed()).count();
    }
    servers.stop();
    match disturbed {
        0 => Ok(()),
        _ => Err(format!("{disturbed} results had errors or a change of leader")),
    }
}

impl Args {
    fn rows(&self) -> Result<Vec<Row>, String> {
        let mut kinds = Vec::new();
        let through = if self.through.is_empty() { &[Through::Active] } else { &self.through[..] };
        for workload in &self.workload {
            kinds.extend(through.iter().map(|through| (*workload, *through)));
        }
        if kinds.is_empty() {
            for (name, through) in MANUAL_ROWS {
                kinds.push((Workload::find(name)?, through));
            }
        }
        let mut rows = Vec::new();
        for (workload, through) in kinds {
            let row = |clients: &NonZeroUsize| Row { workload, clients: clients.get(), through };
            rows.extend(self.clients.iter().map(row));
        }
        Ok(rows)
    }
}

/// Creates the workloads' mounts. They disappear with the cluster, so nothing is cleaned up.
async fn prepare(server: &Server, rows: &[Row], args: &Args) -> Result<Arc<Fixture>, String> {
    let cluster = &server.cluster;
    let address = &cluster.nodes[cluster.active().await].address;
    let writers = (0..WRITERS).map(|_| Session::new(address, &cluster.token)).collect();
    let workloads: Vec<_> = rows.iter().map(|row| row.workload).collect();
    let secrets = args.secrets.get();
    let plan = Plan { name: "load", workloads: &workloads, secrets, token_ttl: TOKEN_TTL };
    let fixture = Setup::new(writers, Stop::default()).prepare(&plan).await;
    server.settle().await;
    fixture.map(Arc::new).map_err(|error| format!("{}: {error}", cluster.name))
}

impl Row {
    fn title(&self) -> String {
        let through = match self.through {
            Through::Active => "",
            Through::Standby => ", through a standby",
            Through::All => ", spread over the nodes",
        };
        format!("{}{through}", self.workload.description)
    }

    async fn sessions(&self, server: &Server, leader: usize, args: &Args) -> Vec<Session> {
        let nodes = &server.cluster.nodes;
        let mut shared = Vec::new();
        for node in nodes.iter().filter(|_| args.http2) {
            shared.push(Sender::http2(&node.address).await);
        }
        let session = |client: usize| {
            let after_leader = match self.through {
                Through::Active => 0,
                Through::Standby => 1,
                Through::All => client,
            };
            let node = (leader + after_leader) % nodes.len();
            let sender = shared.get(node).cloned().map(Sender::Http2);
            Session { sender, ..Session::new(&nodes[node].address, &server.cluster.token) }
        };
        (0..self.clients).map(session).collect()
    }
}

impl Measured {
    async fn take_turn(&mut self, server: &Server, load: &Load, row: &Row, args: &Args) {
        let leader = server.cluster.active().await;
        let sessions = match load.warm_up(row.sessions(server, leader, args).await).await {
            Ok(sessions) => sessions,
            Err(error) => return self.total.record(Err(error)),
        };
        let own_ticks = || cpu_ticks(std::process::id());
        let (nodes_before, own_before) = (server.cpu_ticks(), own_ticks());
        let tally = load.run(sessions).await;
        self.generator_ticks += own_ticks() - own_before;
        let memory = server.cluster.nodes.iter().filter_map(Node::anonymous_kibibytes);
        self.anonymous_kibibytes_max = memory.fold(self.anonymous_kibibytes_max, u64::max);
        // Deferred work is part of the requests' cost.
        server.settle().await;
        self.node_ticks += server.cpu_ticks().saturating_sub(nodes_before);
        self.leader_changes += usize::from(server.cluster.active().await != leader);
        self.rates.push(tally.rate());
        self.total.merge(&tally);
        self.probes.take();
    }

    fn is_disturbed(&self) -> bool {
        self.total.errors + self.leader_changes > 0
    }

    fn rate(&self) -> f64 {
        median(self.rates.clone()).unwrap_or_default()
    }

    fn microseconds_per_request(&self, ticks: u64) -> Option<f64> {
        let requests = self.total.requests();
        (requests > 0).then(|| ticks as f64 * 10_000.0 / requests as f64)
    }

    fn details(&self) -> String {
        let rates: Vec<_> = self.rates.iter().map(|rate| number(*rate)).collect();
        let error = self.total.first_error.as_ref();
        format!(
            "rounds {}; p99.9 {} ms; generator {} µs; RssAnon {} MiB; {}; {} leader changes{}",
            rates.join(" "),
            optional(self.total.latency(0.999)),
            optional(self.microseconds_per_request(self.generator_ticks)),
            self.anonymous_kibibytes_max / 1024,
            self.probes,
            self.leader_changes,
            error.map(|error| format!("; {error}")).unwrap_or_default(),
        )
    }
}

fn print_header(names: &[&str]) {
    let mut titles = vec!["Workload", "Clients"];
    titles.extend(names);
    titles.extend(["Ratio", "Median, ms", "p99, ms", "CPU, µs"]);
    table::print_header(&titles.into_iter().map(str::to_owned).collect::<Vec<_>>());
}

fn cells(row: &Row, results: &[Measured]) -> Vec<String> {
    let mut cells = vec![row.title(), row.clients.to_string()];
    cells.extend(results.iter().map(|result| match (result.total.errors, result.leader_changes) {
        (0, 0) => number(result.rate()),
        (0, _) => format!("{} (the leader changed)", number(result.rate())),
        (errors, _) => format!("{} ({errors} errors)", number(result.rate())),
    }));
    let fastest_peer = results[1..].iter().map(Measured::rate).reduce(f64::max);
    let is_comparable = !results.iter().any(Measured::is_disturbed);
    let ratio = fastest_peer.filter(|_| is_comparable).map(|peer| results[0].rate() / peer);
    cells.push(ratio.map_or_else(|| "-".to_owned(), |ratio| format!("**{ratio:.1}**")));
    let each = |figure: fn(&Measured) -> Option<f64>| {
        results.iter().map(|result| optional(figure(result))).collect::<Vec<_>>().join(" / ")
    };
    cells.push(each(|result| result.total.latency(0.5)));
    cells.push(each(|result| result.total.latency(0.99)));
    cells.push(each(|result| result.microseconds_per_request(result.node_ticks)));
    cells
}

fn optional(value: Option<f64>) -> String {
    value.map_or_else(|| "-".to_owned(), number)
}

const MANUAL_ROWS: [(&str, Through); 5] = [
    ("kv-write", Through::Active),
    ("kv-read", Through::Active),
    ("kv-read", Through::All),
    ("approle-login", Through::Active),
    ("encrypt", Through::Active),
];

/// The connections that write the secrets beforehand.
const WRITERS: usize = 64;

const TOKEN_TTL: Duration = Duration::from_secs(7 * 24 * 3600);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ratio_is_to_the_faster_peer_and_absent_after_errors() {
        let workload = Workload::find("kv-read").unwrap();
        let row = Row { workload, clients: 64, through: Through::Active };
        let mut results = [vec![900.0, 1000.0, 5000.0], vec![100.0], vec![250.0]]
            .map(|rates| Measured { rates, ..Measured::default() });
        assert_eq!(cells(&row, &results)[2..6], ["1,000", "100", "250", "**4.0**"]);
        results[1].total.errors = 3;
        assert_eq!(cells(&row, &results)[2..6], ["1,000", "100 (3 errors)", "250", "-"]);
    }
}
