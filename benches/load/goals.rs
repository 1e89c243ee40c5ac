//! What this project has set itself for two cores, beside what it reaches: each ratio of rounds that
//! were taken in turn.

use crate::measured::{Figures, Measured};
use crate::offer;
use crate::options::{Growth, Load, Options, Through};
use crate::table::{self, Report};
use crate::target::Target;
use crate::verdicts::{Beside, Bound, Judged};

/// The loads as usual, each with a verdict on its goals.
pub(crate) async fn measure(targets: &[Target], options: &Options, report: &mut Report) {
    report.verdicts.add("idle", of_idle(targets[0].anonymous_kibibytes()));
    table::head(targets);
    for work in &options.works {
        for clients in CLIENTS {
            let [active, standby] =
                [Through::Active, Through::Standby].map(|through| Load { work, clients, through });
            // Peers take long, and are not needed where the one goal is that of a standby.
            let asked = if goals_of(work.name).is_empty() { &targets[..1] } else { targets };
            // Next to the turn at the active node: the machine changes within seconds.
            let mut turns = vec![(&targets[0], &standby)];
            turns.extend(asked.iter().map(|target| (target, &active)));
            let results = offer::each_in_turn(&turns, options).await;
            let (forwarded, results) = results.split_at(1);
            report.row(&active, results);
            report.row(&standby, forwarded);
            let of = |peer: &str| Some(&results[asked.iter().position(|one| one.name() == peer)?]);
            let mut judged = of_work(work.name, clients, &results[0], of);
            judged.push(of_standby(&results[0], &forwarded[0]));
            for judged in judged {
                report.verdicts.add(format_args!("{}, {clients} clients", work.name), judged);
            }
        }
    }
    report.end_table(options);
}

/// The names of all that have goals, but for what needs a database.
pub(crate) fn works() -> Vec<&'static str> {
    GOALS.iter().map(|(name, _)| *name).chain(OTHERS).collect()
}

/// At the active node. `of`: what a peer has shown, by its name.
pub(crate) fn of_work<'m>(
    work: &str,
    clients: usize,
    own: &Measured,
    of: impl Fn(&str) -> Option<&'m Measured>,
) -> Vec<Judged> {
    let judge = |goal: &Goal| match *goal {
        Goal::Rate(peer, least) => {
            let (what, goal) = (format!("rate, times {peer}'s"), Bound::AtLeast(least));
            Some(Judged::ratio(&what, goal, |all| all.rate, own, Beside::Peer(of(peer))))
        }
        Goal::P99(peer, most) => {
            let (what, goal) = (format!("p99, times {peer}'s"), Bound::AtMost(most));
            Some(Judged::ratio(&what, goal, Figures::p99, own, Beside::Peer(of(peer))))
        }
        Goal::Cost(most, clients_min) => (clients >= clients_min)
            .then(|| Judged::alone("microseconds", Bound::AtMost(most), |all| all.cost, own)),
    };
    goals_of(work).iter().filter_map(judge).collect()
}

pub(crate) fn of_standby(active: &Measured, standby: &Measured) -> Judged {
    let what = "cost through a standby, times";
    Judged::ratio(what, STANDBY, |all| all.cost, standby, Beside::Own(active))
}

/// The rate of a cluster that was filled, beside that of one that was not.
pub(crate) fn of_growth(filled: &Measured, small: &Measured) -> Judged {
    let what = "rate, times a small cluster's";
    Judged::ratio(what, GROWN, |all| all.rate, filled, Beside::Own(small))
}

/// RssAnon of our node that has most.
pub(crate) fn of_idle(kibibytes: Option<u64>) -> Judged {
    Judged::once("RssAnon, MB", IDLE, kibibytes.map(table::megabytes))
}

/// RssAnon of our node that has most and of OpenBao's, both filled to `size` and rested.
pub(crate) fn of_memory(
    growth: &Growth,
    size: usize,
    own: Option<u64>,
    bao: Option<u64>,
) -> Option<Judged> {
    let reached = own.zip(bao).map(|(own, bao)| own as f64 / bao as f64);
    (growth.of.name == "secrets" && size >= MANY_SECRETS)
        .then(|| Judged::once("RssAnon at rest, times bao's", FILLED, reached))
}

fn goals_of(work: &str) -> &'static [Goal] {
    GOALS.iter().find(|(name, _)| *name == work).map_or(&[], |(_, goals)| goals)
}

#[derive(Clone, Copy)]
enum Goal {
    /// At least so many times a peer's.
    Rate(&'static str, f64),
    /// At most so many times a peer's.
    P99(&'static str, f64),
    /// Microseconds of all nodes' processors at most, from so many clients on.
    Cost(f64, usize),
}

const CLIENTS: [usize; 2] = [16, 64];

const GOALS: [(&str, &[Goal]); 6] = [
    (
        "kv-write",
        &[
            Goal::Rate("bao", 10.0),
            Goal::Rate("etcd", 2.0),
            Goal::P99("bao", 0.1),
            Goal::Cost(250.0, 16),
        ],
    ),
    ("kv-read", &[Goal::Rate("bao", 6.0), Goal::Rate("nginx", 0.5), Goal::Cost(60.0, 64)]),
    ("encrypt", &[Goal::Rate("bao", 6.0)]),
    ("encrypt-100", &[Goal::Rate("bao", 6.0)]),
    ("token-create", &[Goal::Rate("bao", 15.0)]),
    ("approle-login", &[Goal::Rate("bao", 15.0)]),
];

/// Work of which only [`STANDBY`] is asked.
const OTHERS: [&str; 6] =
    ["kv-mixed", "kv-list", "token-lookup", "sign-ed25519", "sign-p256", "pki-issue"];

/// Of any work: times its cost at the active node.
const STANDBY: Bound = Bound::AtMost(1.5);

/// MB of RssAnon, before any load and at rest after one.
const IDLE: Bound = Bound::AtMost(30.0);

/// Times OpenBao's RssAnon, from [`MANY_SECRETS`] on.
const FILLED: Bound = Bound::AtMost(0.5);
const MANY_SECRETS: usize = 1_000_000;

/// Times the rate at the first size.
const GROWN: Bound = Bound::AtLeast(0.8);
