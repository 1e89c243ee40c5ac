//! A run from its start to its end.

use std::path::Path;

use crate::nodes::{Certificate, Cluster, Node, Setting};
use crate::options::Options;
use crate::servers::Postgres;
use crate::table::{self, Report};
use crate::target::Target;
use crate::work::{Need, Prepared};
use crate::{goals, growth, machine, offer, peers};

/// Whatever it has started and stored goes with it, also where it is dropped halfway.
pub(crate) async fn run(options: &Options) -> Report {
    let folder = tempfile::tempdir_in(&options.folder).unwrap();
    let database = options.needs(Need::Database).then(Postgres::start);
    let mut targets = start(options, folder.path(), database.as_ref()).await;
    targets.iter().for_each(Target::print_memory);
    println!();
    let before = machine::State::now(options);
    let mut report = Report::default();
    if let Some(growth) = &options.growth {
        growth::measure(&mut targets, growth, options, &mut report).await;
    } else if options.goals {
        goals::measure(&targets, options, &mut report).await;
    } else {
        table::head(&targets);
        for load in options.loads() {
            report.row(&load, &offer::in_turn(&targets, &load, options).await);
        }
        report.end_table(options);
    }
    println!("\n{}", before.until_now(options));
    targets.iter().for_each(Target::print_memory);
    if options.growth.is_some() {
        growth::rest(&targets, &mut report).await;
        growth::restart(&mut targets).await;
    }
    print!("{}", report.verdicts);
    if let Some(Target::Vault(own, _)) = targets.first_mut() {
        own.nodes.iter_mut().for_each(Node::stop);
    }
    report
}

/// Ready for the work. The first is the one that is measured.
pub(crate) async fn start(
    options: &Options,
    folder: &Path,
    database: Option<&Postgres>,
) -> Vec<Target> {
    let mut targets = Vec::new();
    for mut cluster in clusters(options, folder) {
        cluster.found().await;
        cluster.nodes[0].unseal(&cluster.share).await;
        cluster.join().await;
        let prepared = Prepared::new(&cluster, options, database).await;
        targets.push(Target::Vault(cluster, prepared));
    }
    for peer in &options.peers {
        targets.push(peers::start(*peer, folder, &targets[0]).await);
    }
    targets
}

fn clusters(options: &Options, folder: &Path) -> Vec<Cluster> {
    let tls = options.tls.then(|| Certificate::new(&folder.join("tls")));
    let programs = &options.programs;
    let own = programs.own.as_deref().unwrap_or(Path::new(env!("CARGO_BIN_EXE_strongroom")));
    let reads = options.standby_reads.map(|reads| format!("disable_standby_reads = {}\n", !reads));
    let reads = reads.unwrap_or_default();
    let setting = |more: &str| Setting { tls: tls.clone(), more: [&reads, more].concat().leak() };
    let mut clusters = vec![Cluster::new("strongroom", own, folder, &setting(""))];
    if options.growth.is_some() {
        clusters.push(Cluster::new(growth::SMALL, own, folder, &setting("")));
    }
    if let Some(bao) = &programs.bao {
        // It takes audit devices over its API only if it is told to.
        let audited = setting("unsafe_allow_api_audit_creation = true\n");
        clusters.push(Cluster::new("bao", bao, folder, &audited));
    }
    for other in &programs.others {
        let name = format!("{}-{}", other.file_name().unwrap().display(), clusters.len() + 1);
        clusters.push(Cluster::new(name.leak(), other, folder, &setting("")));
    }
    clusters
}
