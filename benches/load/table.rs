//! Results as Markdown.

use crate::offer::Measured;
use crate::options::Load;
use crate::probe::Probes;
use crate::target::Target;

pub(crate) fn head(targets: &[Target]) {
    println!("Requests a second; p50, p99 and p99.9 in milliseconds; microseconds of all nodes'");
    println!("processors for one; the most RssAnon that a node had meanwhile.");
    println!("After each peer: how many times its rate the first has.");
    println!("{}\n", Probes::LEGEND);
    print!("| Work | Clients | Through | Machine |");
    for (number, target) in targets.iter().enumerate() {
        print!(" {} |{}", target.name(), if number == 0 { "" } else { " |" });
    }
    println!("\n|---|---|---|---|{}", "---|".repeat(targets.len() * 2 - 1));
}

pub(crate) fn row(load: &Load, results: &[Measured]) {
    print!("| {} | {} | {:?} |", load.work.name, load.clients, load.through);
    print!(" {} |", results[0].probes);
    let own = results[0].rate();
    for (number, result) in results.iter().enumerate() {
        let Some(rate) = result.rate() else {
            print!(" | |");
            continue;
        };
        print!(
            " {rate:.0}; {:.2}, {:.2}, {:.2}; {:.0}",
            result.percentile(500),
            result.percentile(990),
            result.percentile(999),
            result.cost()
        );
        if let Some(kibibytes) = result.kibibytes_max {
            print!("; {:.0} MB", megabytes(kibibytes));
        }
        if result.failed > 0 {
            print!("; {} failed", result.failed);
        }
        print!(" |");
        if number > 0 {
            print!(" {:.2} |", own.unwrap_or_default() / rate);
        }
    }
    println!();
}

pub(crate) fn megabytes(kibibytes: u64) -> f64 {
    kibibytes as f64 * 1024.0 / 1e6
}
