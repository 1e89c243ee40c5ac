//! Results as Markdown.

use std::process::ExitCode;

use crate::histograms::Histograms;
use crate::measured::Measured;
use crate::options::{Load, Options};
use crate::probe::Probes;
use crate::target::Target;
use crate::verdicts::Verdicts;

/// What is left of a run once its rows are printed.
#[derive(Default)]
pub(crate) struct Report {
    pub(crate) verdicts: Verdicts,
    /// Requests that the first cluster has failed.
    pub(crate) failed: usize,
    /// Of the rows of the table that is being printed.
    histograms: Histograms,
}

pub(crate) fn head(targets: &[Target]) {
    println!("Requests a second; p50, p99 and p99.9 in milliseconds; microseconds of all nodes'");
    println!(
        "processors for one; those of the loader; the most RssAnon that a node had meanwhile."
    );
    println!("After each peer: how many times its rate the first has.");
    println!("{}\n", Probes::LEGEND);
    print!("| Work | Clients | Through | Machine |");
    for (number, target) in targets.iter().enumerate() {
        print!(" {} |{}", target.name(), if number == 0 { "" } else { " |" });
    }
    println!("\n|---|---|---|---|{}", "---|".repeat(targets.len() * 2 - 1));
}

impl Report {
    pub(crate) fn row(&mut self, load: &Load, results: &[Measured]) {
        self.failed += results[0].failed();
        results.iter().for_each(|result| self.histograms.add(load, result));
        print!("| {} | {} | {:?} |", load.work.name, load.clients, load.through);
        print!(" {} | {} |", results[0].probes, cell(&results[0]));
        let own = results[0].figures();
        for peer in &results[1..] {
            match own.zip(peer.figures()) {
                Some((own, other)) => print!(" {} | {:.2} |", cell(peer), own.rate / other.rate),
                None => print!(" | |"),
            }
        }
        println!();
    }

    pub(crate) fn end_table(&mut self, options: &Options) {
        let histograms = std::mem::take(&mut self.histograms);
        if options.histogram {
            print!("{histograms}");
        }
    }

    /// Says why, where it is a failure.
    pub(crate) fn conclude(&self) -> ExitCode {
        if self.failed == 0 {
            return ExitCode::SUCCESS;
        }
        eprintln!("{} requests to our nodes failed", self.failed);
        ExitCode::FAILURE
    }
}

/// Empty where nothing was asked.
pub(crate) fn cell(result: &Measured) -> String {
    let Some(figures) = result.figures() else { return String::new() };
    let mut parts = vec![
        format!("{:.0}", figures.rate),
        figures.latency.map(|latency| format!("{latency:.2}")).join(", "),
        format!("{:.0}", figures.cost),
        format!("{:.0}", figures.loader_cost),
    ];
    parts.extend(result.kibibytes_max.map(|most| format!("{:.0} MB", megabytes(most))));
    parts.extend((figures.stolen >= STOLEN_MIN).then(|| format!("{:.0} % stolen", figures.stolen)));
    for (count, what) in [(result.failed(), "failed"), (result.leader_changes(), "new leaders")] {
        parts.extend((count > 0).then(|| format!("{count} {what}")));
    }
    parts.join("; ")
}

pub(crate) fn megabytes(kibibytes: u64) -> f64 {
    kibibytes as f64 * 1024.0 / 1e6
}

/// Percent. A run's average hides it where the host withholds time just during one kind of turn.
const STOLEN_MIN: f64 = 2.0;
