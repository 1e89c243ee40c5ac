//! The `operator benchmark` command.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use clap::builder::{PossibleValuesParser, RangedU64ValueParser};
use serde_json::{Value, json};
use strongroom_base::platform::SignalStream;
use strongroom_base::rng::{Rng, SystemRng};
use strongroom_base::secret::Secret;
use strongroom_client::{Client, Mode, Request};
use strongroom_load::{
    Call, Connection, Error, Load, Plan, Setup, Stop, Tally, Token, WORKLOADS, Workload,
};
use tokio::runtime::Handle;

use crate::args;
use crate::failure::{Failure, REMOTE};
use crate::help::examples;
use crate::session::Session;

/// Measure a cluster's throughput and latency
///
/// This command runs each workload in turn, from many clients at once. It works in temporary
/// mounts with random names, and removes them and its tokens when it ends, even after Ctrl-C.
/// Without -rate it loads the cluster fully, which slows other clients down. It also works with
/// Vault and OpenBao. The exit code is 2 if any request failed.
#[derive(clap::Args)]
#[command(after_help = examples(&[
    "operator benchmark",
    "operator benchmark -workload=kv-read,kv-write -clients=64 -duration=30s",
    "operator benchmark -rate=500 -node=https://a.example:8200 -node=https://b.example:8200",
]))]
pub(crate) struct Args {
    /// Workloads to run, separated by commas.
    #[arg(
        long, value_name = "NAME", value_delimiter = ',', value_parser = workload_names(),
        default_value = "kv-write,kv-read,approle-login,encrypt"
    )]
    workload: Vec<String>,
    /// Number of concurrent clients.
    #[arg(long, default_value_t = 16, value_parser = count(10_000))]
    clients: usize,
    /// How long each workload runs, from 1s to 24h.
    #[arg(long, default_value = "10s", value_parser = duration)]
    duration: Duration,
    /// Requests to start each second, over all clients. By default there is no limit.
    #[arg(long, value_parser = count(10_000_000))]
    rate: Option<usize>,
    /// Number of secrets that kv-read and kv-mixed read.
    #[arg(long, default_value_t = 100, value_parser = count(10_000_000))]
    secrets: usize,
    /// API address to use instead of -address. Repeat it to spread the clients across nodes.
    #[arg(long, value_name = "URL", value_delimiter = ',')]
    node: Vec<String>,
}

pub(crate) async fn run(session: &mut Session<'_, '_>, args: &Args) -> Result<(), Failure> {
    session.refuse_raw()?;
    // A connection stays on the runtime that opened it, so the set-up has pools of its own.
    let (writers, connections) = (connections(session, args)?, connections(session, args)?);
    let rng: &dyn Rng = &SystemRng;
    let name = format!("benchmark-{}", rng.base62(12).to_lowercase());
    // The command's own runtime has one thread, which a large cluster would outrun.
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let stop = Stop::default();
    let benchmark =
        Benchmark { args, name: &name, writers, connections, stop, runtime: runtime.handle() };
    let result = tokio::select! {
        biased;
        failure = second_interrupt(&benchmark.stop, &name) => Err(failure),
        result = benchmark.run(session) => result,
    };
    runtime.shutdown_background();
    result
}

struct Benchmark<'a> {
    args: &'a Args,
    name: &'a str,
    writers: Vec<ApiConnection>,
    connections: Vec<ApiConnection>,
    stop: Stop,
    runtime: &'a Handle,
}

impl Benchmark<'_> {
    async fn run(&self, session: &mut Session<'_, '_>) -> Result<(), Failure> {
        let mut setup = Setup::new(self.writers.clone(), self.stop.clone());
        let mut results = Vec::new();
        let measured = self.measure(session, &mut setup, &mut results).await;
        session.io.warn("Removing the temporary mounts and tokens");
        let leftovers = setup.clean_up().await;
        for (what, error) in &leftovers {
            session.io.warn(&format!("Could not remove {what}: {error}"));
        }
        if !results.is_empty() {
            report(session, self.args, &results)?;
        }
        if self.stop.is_set() {
            return Err(Failure::local("The benchmark was interrupted").exit(INTERRUPTED));
        }
        measured?;
        let is_clean = leftovers.is_empty() && results.iter().all(|(_, tally)| tally.errors == 0);
        if is_clean { Ok(()) } else { Err(Failure::silent(REMOTE)) }
    }

    async fn measure(
        &self,
        session: &mut Session<'_, '_>,
        setup: &mut Setup<ApiConnection>,
        results: &mut Vec<(&'static str, Tally)>,
    ) -> Result<(), Failure> {
        let Self { args, name, .. } = *self;
        let workloads = args.workload.iter().map(|name| Workload::find(name));
        let workloads = workloads.collect::<Result<Vec<_>, _>>().map_err(Failure::local)?;
        let total: Duration = workloads.iter().map(|_| args.duration).sum();
        let token_ttl = total + TOKEN_TTL_MARGIN;
        let plan = Plan { name, workloads: &workloads, secrets: args.secrets, token_ttl };
        let failed = |doing: &str, error: Error| Failure::remote(format!("Error {doing}: {error}"));
        // A wrong address or token fails here, with the usual hints.
        if let Some(ApiConnection(client)) = self.writers.first() {
            client.send(&Request::read("auth/token/lookup-self")).await?;
        }
        session.io.warn(&format!("Creating a policy and mounts whose names start with {name}"));
        let prepared = setup.prepare(&plan).await;
        let fixture = Arc::new(prepared.map_err(|error| failed("preparing the benchmark", error))?);
        for workload in workloads.iter().copied().take_while(|_| !self.stop.is_set()) {
            session.io.warn(&format!("Running {} for {:?}", workload.name, args.duration));
            let load = Load {
                workload,
                fixture: Arc::clone(&fixture),
                duration: args.duration,
                rate: args.rate.map(|rate| rate as f64),
                stop: self.stop.clone(),
                runtime: self.runtime.clone(),
            };
            let warm = load.warm_up(self.connections.clone()).await;
            let warm =
                warm.map_err(|error| failed(&format!("starting {}", workload.name), error))?;
            results.push((workload.name, load.run(warm).await));
        }
        Ok(())
    }
}

/// Sets `stop` at the first signal, and returns at the second.
async fn second_interrupt(stop: &Stop, name: &str) -> Failure {
    if let Err(error) = two_signals(stop).await {
        return error.into();
    }
    let text = format!(
        "Interrupted again: remove the mounts, the auth method and the policy whose names start \
         with {name}, and the auth method's entity. Their tokens expire by themselves."
    );
    Failure::local(text).exit(INTERRUPTED)
}

/// A hangup counts only as the first signal, because a terminal that closes may send two.
async fn two_signals(stop: &Stop) -> std::io::Result<()> {
    let (mut interrupt, mut terminate) = (SignalStream::interrupt()?, SignalStream::terminate()?);
    let hang_up = SignalStream::hang_up_unless_ignored()?;
    let hung_up = async {
        match hang_up {
            Some(mut stream) => stream.recv().await,
            None => std::future::pending().await,
        }
    };
    tokio::select! {
        _ = interrupt.recv() => {}
        _ = terminate.recv() => {}
        _ = hung_up => {}
    }
    stop.set();
    tokio::select! {
        _ = interrupt.recv() => Ok(()),
        _ = terminate.recv() => Ok(()),
    }
}

/// The clients of one address share a pool, which opens a connection for each request in progress.
#[derive(Clone)]
struct ApiConnection(Arc<Client>);

impl Connection for ApiConnection {
    async fn send(&mut self, call: Call) -> Result<Bytes, Error> {
        let (path, query) = call.path.split_once('?').unwrap_or((&call.path, ""));
        let mut request = Request::new(call.method, path).raw_body(call.body);
        if let Some((name, value)) = query.split_once('=') {
            request = request.query(name, value);
        }
        let request = match call.token {
            Token::Operator => request,
            Token::Given(token) => request.with_token(Secret::new(token.to_string())),
            Token::Absent => request.without_token(),
        };
        self.0.send(&request).await.map(|response| response.body).map_err(|error| Error {
            status: error.status(),
            message: error.to_string().split_whitespace().collect::<Vec<_>>().join(" "),
        })
    }
}

/// Returns a connection for each client.
fn connections(session: &Session<'_, '_>, args: &Args) -> Result<Vec<ApiConnection>, Failure> {
    if args.clients < args.node.len() {
        return Err(Failure::local("-clients must be at least the number of -node addresses"));
    }
    let mut clients = Vec::new();
    for address in &args.node {
        clients.push(Arc::new(Client::new(session.global.client_config(session.env, address)?)?));
    }
    if clients.is_empty() {
        clients.push(Arc::new(session.global.client(session.env)?));
    }
    if clients.iter().any(|client| client.config().mode == Mode::Outline) {
        return Err(Failure::local(
            "-output-curl-string and -output-policy do not apply to `operator benchmark`",
        ));
    }
    Ok(clients.into_iter().map(ApiConnection).cycle().take(args.clients).collect())
}

fn report(
    session: &mut Session<'_, '_>,
    args: &Args,
    results: &[(&'static str, Tally)],
) -> Result<(), Failure> {
    let mut titles = ["Workload", "Requests", "Errors", "Requests/s"].map(str::to_owned).to_vec();
    titles.extend(QUANTILES.map(|(name, _)| format!("{name} ms")));
    let (mut rows, mut values) = (vec![titles], Vec::new());
    for (workload, tally) in results {
        let (requests, errors) = (tally.requests().to_string(), tally.errors.to_string());
        let mut row =
            vec![(*workload).to_owned(), requests, errors, format!("{:.0}", tally.rate())];
        let mut latencies = serde_json::Map::new();
        for (name, quantile) in QUANTILES {
            let latency = tally.latency(quantile);
            row.push(latency.map(|latency| format!("{latency:.2}")).unwrap_or_default());
            latencies.insert(name.to_owned(), json!(latency.map(rounded)));
        }
        rows.push(row);
        values.push(json!({
            "workload": workload,
            "clients": args.clients,
            "seconds": rounded(tally.elapsed.as_secs_f64()),
            "requests": tally.requests(),
            "errors": tally.errors,
            "first_error": tally.first_error.as_ref().map(ToString::to_string),
            "requests_per_second": rounded(tally.rate()),
            "latency_ms": latencies,
        }));
    }
    session.print_table(&rows, &Value::Array(values))?;
    for (workload, tally) in results {
        if let Some(error) = &tally.first_error {
            session.io.warn(&format!("* {workload}: {error}"));
        }
    }
    Ok(())
}

fn rounded(number: f64) -> f64 {
    (number * 1000.0).round() / 1000.0
}

fn workload_names() -> PossibleValuesParser {
    PossibleValuesParser::new(WORKLOADS.iter().map(|workload| workload.name))
}

fn count(max: u64) -> RangedU64ValueParser<usize> {
    RangedU64ValueParser::new().range(1..=max)
}

fn duration(text: &str) -> Result<Duration, String> {
    match u64::try_from(args::seconds(text)?) {
        Ok(seconds @ 1..=86_400) => Ok(Duration::from_secs(seconds)),
        _ => Err("use a duration from 1s to 24h".to_owned()),
    }
}

const QUANTILES: [(&str, f64); 5] =
    [("p50", 0.5), ("p90", 0.9), ("p99", 0.99), ("p99.9", 0.999), ("max", 1.0)];

/// Covers the time that writing the secrets takes.
const TOKEN_TTL_MARGIN: Duration = Duration::from_secs(12 * 3600);

/// The exit code with which shells report Ctrl-C.
const INTERRUPTED: u8 = 130;
