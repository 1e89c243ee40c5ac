//! Times every feature with one client, as the files in `benches/features/` describe.

mod client;
mod report;
mod script;
mod service;
#[cfg(test)]
mod tests;
mod variables;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair};
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use futures_util::future::join_all;
use serde_json::json;

use self::client::Client;
use self::report::{Cell, Line};
use self::script::{Group, Row, Statement};
use self::service::Service;
use self::variables::Variables;
use crate::servers::{self, Server, Servers};
use crate::table::median;

#[derive(clap::Args)]
pub(crate) struct Args {
    /// Run only the groups whose name starts with one of these words.
    #[arg(long, value_delimiter = ',')]
    group: Vec<String>,
    /// Length of a turn. A turn runs its row at least once.
    #[arg(long, default_value = "0.08", value_parser = crate::seconds)]
    seconds: Duration,
    /// Number of turns that each server gets.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
    /// Factor for the large inputs. A small factor checks the rows quickly.
    #[arg(long, default_value = "1", value_parser = crate::positive)]
    scale: f64,
    /// The directory of the files that describe the rows.
    #[arg(long, value_name = "DIR", default_value = "benches/features")]
    rows: PathBuf,
    #[command(flatten)]
    servers: servers::Args,
}

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Mode {
    /// Measures the small and the large input.
    Compare,
    /// Measures the large input and ten times that.
    Growth,
}

pub(crate) async fn run(args: &Args, mode: Mode) -> Result<(), String> {
    let mut groups = script::read(&args.rows)?;
    let matches = |group: &Group, word: &String| group.name.starts_with(word);
    if let Some(word) = args.group.iter().find(|word| !groups.iter().any(|one| matches(one, word)))
    {
        return Err(format!("no group's name starts with `{word}`"));
    }
    groups.retain(|one| args.group.is_empty() || args.group.iter().any(|word| matches(one, word)));
    let servers = Servers::start(&args.servers).await?;
    let tokens = join_all(servers.all.iter().map(administrator_token)).await;
    let mut run = Run { args, services: BTreeMap::new(), lines: Vec::new(), failures: 0 };
    let (constants, start) = (constants(), Instant::now());
    // All first sizes come before any second, so that what a large input leaves affects no small one.
    for pass in 0..2 {
        for group in &groups {
            let Some(size) = size(group, mode, pass, args.scale) else { continue };
            eprintln!("{:.0?}: {}, size {size}", start.elapsed(), group.name);
            let mut participants = Vec::new();
            for (server, token) in servers.all.iter().zip(&tokens) {
                let mut variables = constants.clone();
                variables.set("m", format!("{}-{pass}", group.name));
                variables.set("n", size);
                participants.push(Participant::new(server, token, variables).await);
            }
            run.group(group, size, &mut participants).await;
        }
    }
    println!("Times are those of {}.", servers.names().join(" / "));
    match mode {
        Mode::Compare => report::print_comparison(&mut run.lines),
        Mode::Growth => {
            println!();
            report::print_growth(&mut run.lines);
        }
    }
    servers.stop();
    match run.failures {
        0 => Ok(()),
        failures => Err(format!("{failures} actions failed: search the output above for FAILED")),
    }
}

/// Returns a group's size in the first or second pass, or `None` if it does not run in that pass.
fn size(group: &Group, mode: Mode, pass: usize, scale: f64) -> Option<usize> {
    let Some(sizes) = &group.sizes else {
        return (mode == Mode::Compare && pass == 0).then_some(1);
    };
    let large = ((sizes.large as f64 * scale) as usize).max(sizes.small);
    Some(match mode {
        Mode::Compare => [sizes.small, large][pass],
        Mode::Growth => [large, 10 * large][pass],
    })
}

struct Run<'a> {
    args: &'a Args,
    services: BTreeMap<String, Result<Service, String>>,
    lines: Vec<Line>,
    failures: usize,
}

/// One server's state within one group.
struct Participant<'a> {
    client: Client<'a>,
    /// Whether the last `only` statement names it.
    is_included: bool,
    /// Whether its set-up failed, so that the group's remaining rows would measure something else.
    is_broken: bool,
}

impl<'a> Participant<'a> {
    async fn new(server: &'a Server, token: &Arc<str>, mut variables: Variables) -> Self {
        let address = &server.cluster.nodes[server.cluster.active().await].address;
        variables.set("root", &*server.cluster.token);
        variables.set("address", address.url());
        if let Some(tls) = &address.tls {
            variables.set("certificate", std::fs::read_to_string(&tls.certificate).unwrap());
        }
        let client = Client::new(server, address, token, variables);
        Self { client, is_included: true, is_broken: false }
    }

    fn is_active(&self) -> bool {
        self.is_included && !self.is_broken
    }
}

impl Run<'_> {
    async fn group(&mut self, group: &Group, size: usize, participants: &mut [Participant<'_>]) {
        let mut is_settled = false;
        for statement in &group.statements {
            match statement {
                Statement::Only(products) => {
                    for one in participants.iter_mut() {
                        let own = one.client.server.product;
                        one.is_included = products.iter().any(|name| name == own || name == "all");
                    }
                }
                Statement::Service(name) => self.use_service(name, participants).await,
                Statement::Prepare(step) => {
                    let active = participants.iter_mut().filter(|one| one.is_active());
                    let steps = active.map(async |one| (one.client.prepare(step, size).await, one));
                    for (result, one) in join_all(steps).await {
                        if let Err(error) = result {
                            self.fail(one, &error);
                            one.is_broken = true;
                        }
                    }
                    is_settled = false;
                }
                Statement::Row(row) => {
                    if !std::mem::replace(&mut is_settled, true) {
                        join_all(participants.iter().map(|one| one.client.server.settle())).await;
                    }
                    let cells = self.row(row, participants).await;
                    eprintln!("    {}: {}", row.title, report::times(&cells));
                    self.record(group, row, size, cells);
                }
            }
        }
    }

    async fn use_service(&mut self, name: &str, participants: &mut [Participant<'_>]) {
        if !self.services.contains_key(name) {
            let service = Service::start(&self.args.rows.join("services").join(name)).await;
            self.services.insert(name.to_owned(), service);
        }
        let port = self.services[name].as_ref().map(|service| service.port).map_err(String::clone);
        for one in participants {
            match &port {
                Ok(port) => one.client.variables.set("port", *port),
                Err(error) => {
                    self.fail(one, error);
                    one.is_broken = true;
                }
            }
        }
    }

    async fn row(&mut self, row: &Row, participants: &mut [Participant<'_>]) -> Vec<Cell> {
        // A server has no list of times once it has failed.
        let mut times: Vec<_> =
            participants.iter().map(|one| one.is_active().then(Vec::new)).collect();
        for round in 0..self.args.rounds {
            for index in crate::turn_order(round, participants.len()) {
                let (one, Some(own)) = (&mut participants[index], &mut times[index]) else {
                    continue;
                };
                match turn(&mut one.client, row, self.args.seconds).await {
                    Ok(more) => own.extend(more),
                    Err(error) => {
                        self.fail(one, &error);
                        times[index] = None;
                    }
                }
            }
        }
        let cell = |(times, one): (Option<Vec<f64>>, &Participant<'_>)| match times.and_then(median)
        {
            Some(time) => Cell::Milliseconds(time),
            None if one.is_included => Cell::Failed,
            None => Cell::Absent,
        };
        times.into_iter().zip(participants.iter()).map(cell).collect()
    }

    fn record(&mut self, group: &Group, row: &Row, size: usize, cells: Vec<Cell>) {
        if let Some(line) = self.lines.iter_mut().find(|line| line.title == row.title) {
            return line.sizes.push((size, cells));
        }
        let unit = group.sizes.as_ref().map(|sizes| sizes.unit.clone()).unwrap_or_default();
        self.lines.push(Line { title: row.title.clone(), unit, sizes: vec![(size, cells)] });
    }

    fn fail(&mut self, participant: &Participant<'_>, error: &str) {
        eprintln!("FAILED, {}: {error}", participant.client.server.cluster.name);
        self.failures += 1;
    }
}

/// Repeats a row for the length of a turn, and returns each time in milliseconds.
async fn turn(client: &mut Client<'_>, row: &Row, length: Duration) -> Result<Vec<f64>, String> {
    let (start, mut times) = (Instant::now(), Vec::new());
    while times.is_empty() || (start.elapsed() < length && times.len() < TURN_ITERATIONS_MAX) {
        times.push(client.iterate(row).await?.as_secs_f64() * 1000.0);
    }
    Ok(times)
}

/// Returns a token that may do everything, but whose policy is evaluated, unlike a root token's.
async fn administrator_token(server: &Server) -> Arc<str> {
    let policy = r#"path "*" {
        capabilities = ["create", "read", "update", "patch", "delete", "list", "sudo"]
    }"#;
    server.cluster.write("sys/policies/acl/administrator", &json!({ "policy": policy })).await;
    let wanted = json!({ "policies": ["administrator"], "ttl": "72h" });
    let created = server.cluster.write("auth/token/create", &wanted).await;
    created["auth"]["client_token"].as_str().unwrap().into()
}

/// Returns the variables that are the same for every server and group.
fn constants() -> Variables {
    let mut variables = Variables::default();
    variables.set("kib", "p".repeat(1024));
    // Without padding, so that copies can be joined. It decodes to 1,026 bytes.
    variables.set("kib64", "A".repeat(1368));
    let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let signer = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &key.serialize_der());
    let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs();
    let claims = json!({ "sub": "app", "aud": "bench", "nbf": now - 60, "exp": now + 72 * 3600 });
    let parts = [json!({ "alg": "ES256", "typ": "JWT" }), claims];
    let signed = parts.map(|part| BASE64_URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
    let signature = signer.unwrap().sign(&SystemRandom::new(), signed.as_bytes()).unwrap();
    variables.set("jwt", format!("{signed}.{}", BASE64_URL_SAFE_NO_PAD.encode(signature)));
    variables.set("jwt_key", key.public_key_pem());
    variables
}

/// Keeps a fast server from creating much more state than a slow one.
const TURN_ITERATIONS_MAX: usize = 25;
