//! What the same work costs the more there is.

use futures_util::future::join_all;
use hyper::Method;
use serde_json::{Value, json};

use crate::figure::{self, Line};
use crate::nodes::{Cluster, Node, wait};
use crate::offer;
use crate::options::{Growth, Options};
use crate::table;
use crate::target::Target;

pub(crate) async fn measure(targets: &[Target], growth: &Growth, options: &Options) {
    let one = match growth.of.as_str() {
        "secrets" => secret,
        "leases" => lease,
        "mounts" => mount,
        "policies" => policy,
        other => panic!("no growth of `{other}`"),
    };
    let loads = options.loads();
    let mut lines: Vec<Line> = Vec::new();
    let mut there = 0;
    for size in &growth.sizes {
        for target in targets {
            if let Target::Vault(cluster, _) = target {
                fill(cluster, there, *size, one).await;
            }
        }
        there = *size;
        println!("\n## {size} {}\n", growth.of);
        table::head(targets);
        for (place, load) in loads.iter().enumerate() {
            let results = offer::in_turn(targets, load, options).await;
            table::row(load, &results);
            for (target, (at, result)) in targets.iter().zip(results.iter().enumerate()) {
                let index = place * targets.len() + at;
                if lines.len() <= index {
                    let name = format!("{}, {}", target.name(), load.work.name);
                    lines.push(Line { name, points: Vec::new() });
                }
                if let Some(rate) = result.rate() {
                    lines[index].points.push((*size as f64, rate));
                }
            }
        }
        println!();
        targets.iter().for_each(Target::print_memory);
    }
    for line in &lines {
        let rates = line.points.iter().map(|point| point.1);
        let (least, most) = (rates.clone().fold(f64::MAX, f64::min), rates.fold(0.0, f64::max));
        println!("{}: the least rate is {:.0} % of the most", line.name, 100.0 * least / most);
    }
    if let Some(file) = &options.figure {
        std::fs::write(file, figure::draw(&growth.of, &lines)).unwrap();
    }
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

async fn fill(cluster: &Cluster, from: usize, to: usize, one: fn(usize) -> (String, Value)) {
    let begin = std::time::Instant::now();
    cluster.fill(from, to, one).await;
    let rate = (to - from) as f64 / begin.elapsed().as_secs_f64();
    println!("{}: {} more, {rate:.0} a second", cluster.name, to - from);
}

fn secret(number: usize) -> (String, Value) {
    let data = json!({ "data": { "user": "app", "password": "p".repeat(64) } });
    (format!("secret/data/fill/{}/{number}", number / 1000), data)
}

/// A token each.
fn lease(_: usize) -> (String, Value) {
    ("auth/token/create".to_owned(), json!({ "policies": ["load"], "ttl": "24h" }))
}

fn mount(number: usize) -> (String, Value) {
    (format!("sys/mounts/fill-{number}"), json!({ "type": "kv" }))
}

fn policy(number: usize) -> (String, Value) {
    let rule = format!("path \"secret/data/{number}/*\" {{ capabilities = [\"read\"] }}");
    (format!("sys/policies/acl/fill-{number}"), json!({ "policy": rule }))
}
