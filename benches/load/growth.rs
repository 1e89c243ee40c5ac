//! What the same work costs the more there is.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use hyper::Method;
use serde_json::{Value, json};

use crate::figure::{self, Line};
use crate::goals;
use crate::nodes::{Cluster, Node, wait};
use crate::offer;
use crate::options::{Growth, Options};
use crate::table::{self, Report};
use crate::target::Target;

/// Of what there can be more and more.
pub(crate) struct Kind {
    pub(crate) name: &'static str,
    /// The path and body that make the one of this number.
    one: fn(usize) -> (String, Value),
}

pub(crate) const KINDS: &[Kind] = &[
    Kind { name: "secrets", one: secret },
    Kind { name: "leases", one: lease },
    Kind { name: "mounts", one: mount },
    Kind { name: "policies", one: policy },
];

/// The cluster that stays at the first size: the machine's speed changes more than size changes ours.
pub(crate) const SMALL: &str = "small";

/// After a fill, for nodes to end what they do in the background.
const REST: Duration = Duration::from_secs(20);

pub(crate) async fn measure(
    targets: &mut Vec<Target>,
    growth: &Growth,
    options: &Options,
    report: &mut Report,
) {
    let loads = options.loads();
    let mut lines: Vec<Line> = Vec::new();
    let mut there = 0;
    for size in &growth.sizes {
        targets.retain(|target| target.name() != "bao" || *size <= options.bao_max);
        let grown = format!("{size} {}", growth.of.name);
        println!("\n## {grown}\n");
        let mut rested = BTreeMap::new();
        for target in targets.iter_mut().filter(|target| there == 0 || target.name() != SMALL) {
            grow(target, growth.of, there, *size).await;
            rested.extend(target.anonymous_kibibytes().map(|memory| (target.name(), memory)));
        }
        let [own, bao] = [targets[0].name(), "bao"].map(|name| rested.get(name).copied());
        if let Some(judged) = goals::of_memory(growth, *size, own, bao) {
            report.verdicts.add(&grown, judged);
        }
        println!();
        table::head(targets);
        let small = targets.iter().position(|target| target.name() == SMALL).filter(|_| there > 0);
        for load in &loads {
            let results = offer::in_turn(targets, load, options).await;
            report.row(load, &results);
            let work = load.to_string();
            if let Some(judged) = small.map(|at| goals::of_growth(&results[0], &results[at])) {
                report.verdicts.add(format_args!("{grown}: {work}"), judged);
            }
            for (target, result) in targets.iter().zip(&results) {
                let Some(point) = result.figures().map(|all| (*size as f64, all.rate)) else {
                    continue;
                };
                let whose = target.name();
                match lines.iter_mut().find(|line| line.whose == whose && line.work == work) {
                    Some(line) => line.points.push(point),
                    None => lines.push(Line { whose, work: work.clone(), points: vec![point] }),
                }
            }
        }
        report.end_table(options);
        there = *size;
    }
    if let Some(file) = &options.figure {
        std::fs::write(file, figure::draw(growth.of.name, &lines)).unwrap();
    }
}

/// Fills a cluster, and lets it rest.
async fn grow(target: &mut Target, kind: &Kind, from: usize, to: usize) {
    let Target::Vault(cluster, prepared) = target else { return };
    let taken = fill(cluster, from, to, kind.one).await;
    if kind.name == "mounts" {
        // One takes its memory only when it is first asked.
        fill(cluster, from, to, secret_of_mount).await;
    }
    prepared.filled = if kind.name == "secrets" { to } else { 0 };
    // Not once all are filled: the first would have rested for as long as the others take.
    target.print_memory();
    let rest = REST.min(taken);
    tokio::time::sleep(rest).await;
    println!("{}, after a rest of {rest:.0?}:", target.name());
    target.print_memory();
}

/// What the loads have left in memory, once caches have had time to let go of it.
pub(crate) async fn rest(targets: &[Target], report: &mut Report) {
    tokio::time::sleep(2 * REST).await;
    println!("\nAfter a rest of {:.0?}:", 2 * REST);
    targets.iter().for_each(Target::print_memory);
    report.verdicts.add("idle after these loads", goals::of_idle(targets[0].anonymous_kibibytes()));
}

/// From the start of three nodes that were killed until a secret is read.
pub(crate) async fn restart(targets: &mut [Target]) {
    for target in targets {
        let Target::Vault(cluster, _) = target else { continue };
        cluster.nodes.iter_mut().for_each(Node::kill);
        let begin = std::time::Instant::now();
        let starts = cluster.nodes.iter_mut().map(async |node| {
            node.start(None).await;
            node.unseal(&cluster.share).await;
        });
        join_all(starts).await;
        let read =
            || cluster.nodes[0].call(Method::GET, "secret/data/read/0", &cluster.token, None);
        wait("a secret", || async { read().await.0 == 200 }).await;
        println!("\n{}: serves {:.1?} after its start", cluster.name, begin.elapsed());
        target.print_memory();
    }
}

/// Tells how long it took.
async fn fill(
    cluster: &Cluster,
    from: usize,
    to: usize,
    one: fn(usize) -> (String, Value),
) -> Duration {
    let begin = std::time::Instant::now();
    let failed = cluster.fill(from, to, one).await;
    let taken = begin.elapsed();
    let rate = (to - from) as f64 / taken.as_secs_f64();
    println!("{}: {} more, {rate:.0} a second; {failed} tries failed", cluster.name, to - from);
    taken
}

fn secret(number: usize) -> (String, Value) {
    let data = json!({ "data": { "user": "app", "password": "p".repeat(64) } });
    (secret_path(number), data)
}

pub(crate) fn secret_path(number: usize) -> String {
    format!("secret/data/fill/{}/{number}", number / 1000)
}

/// A token each.
fn lease(_: usize) -> (String, Value) {
    ("auth/token/create".to_owned(), json!({ "policies": ["load"], "ttl": "24h" }))
}

fn mount(number: usize) -> (String, Value) {
    (format!("sys/mounts/fill-{number}"), json!({ "type": "kv" }))
}

fn secret_of_mount(number: usize) -> (String, Value) {
    (format!("fill-{number}/secret"), json!({ "user": "app" }))
}

fn policy(number: usize) -> (String, Value) {
    let rule = format!("path \"secret/data/{number}/*\" {{ capabilities = [\"read\"] }}");
    (format!("sys/policies/acl/fill-{number}"), json!({ "policy": rule }))
}
