//! What this project has set itself for two cores, beside what it reaches: each ratio of rounds that
//! were taken in turn.

use crate::offer::{self, Measured};
use crate::options::{Growth, Load, Options, Through};
use crate::table;
use crate::target::Target;
use crate::verdicts::{Bound, Failed, Judged, Verdicts};
use crate::work::Work;

/// The loads as usual, each with a verdict on its goals. One whose peer is not there is left out.
pub(crate) async fn measure(targets: &[Target], options: &Options) -> Verdicts {
    let mut verdicts = Verdicts::default();
    if let Some(kibibytes) = targets[0].anonymous_kibibytes() {
        let (what, reached) = ("RssAnon, MB".to_owned(), table::megabytes(kibibytes));
        verdicts.add("idle", Judged { what, goal: IDLE, reached, failed: Failed::Nobody });
    }
    table::head(targets);
    for work in &options.works {
        for clients in CLIENTS {
            let [active, standby] =
                [Through::Active, Through::Standby].map(|through| Load { work, clients, through });
            let goals = goals_of(work);
            // Peers take long, and are not needed where the one goal is that of a standby.
            let asked = if goals.is_empty() { &targets[..1] } else { targets };
            let turns = asked.iter().map(|target| (target, &active));
            let turns: Vec<_> = turns.chain([(&targets[0], &standby)]).collect();
            let mut results = offer::each_in_turn(&turns, options).await;
            let forwarded = results.split_off(asked.len());
            table::row(&active, &results);
            table::row(&standby, &forwarded);
            let of = |peer: &str| Some(&results[asked.iter().position(|one| one.name() == peer)?]);
            let judged = goals.iter().filter(|goal| goal.holds_for(clients));
            let judged = judged.filter_map(|goal| goal.judge(&results[0], of));
            for judged in judged.chain([of_standby(&results[0], &forwarded[0])]) {
                verdicts.add(format_args!("{}, {clients} clients", work.name), judged);
            }
        }
    }
    verdicts
}

/// All that have goals, but for what needs a database.
pub(crate) fn works() -> Vec<&'static Work> {
    let names = GOALS.iter().map(|(name, _)| *name).chain(OTHERS);
    names.map(Work::named).collect()
}

/// The rate of a cluster that was filled, beside that of one that was not.
pub(crate) fn of_growth(filled: &Measured, small: &Measured) -> Option<Judged> {
    Some(Judged {
        what: "rate, times a small cluster's".to_owned(),
        goal: GROWN,
        reached: filled.rate()? / small.rate()?,
        failed: Failed::of(filled.failed, small.failed),
    })
}

/// RssAnon of our node that has most and of OpenBao's, both filled to `size` and rested.
pub(crate) fn of_memory(growth: &Growth, size: usize, own: u64, bao: u64) -> Option<Judged> {
    (growth.of == "secrets" && size >= MANY_SECRETS).then(|| Judged {
        what: "RssAnon at rest, times bao's".to_owned(),
        goal: FILLED,
        reached: own as f64 / bao as f64,
        failed: Failed::Nobody,
    })
}

fn of_standby(active: &Measured, standby: &Measured) -> Judged {
    Judged {
        what: "cost through a standby, times".to_owned(),
        goal: STANDBY,
        reached: standby.cost() / active.cost(),
        failed: Failed::of(active.failed + standby.failed, 0),
    }
}

fn goals_of(work: &Work) -> &'static [Goal] {
    GOALS.iter().find(|(name, _)| *name == work.name).map_or(&[], |(_, goals)| goals)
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

impl Goal {
    fn holds_for(self, clients: usize) -> bool {
        !matches!(self, Self::Cost(_, least) if clients < least)
    }

    fn judge<'m>(
        self,
        own: &Measured,
        of: impl Fn(&str) -> Option<&'m Measured>,
    ) -> Option<Judged> {
        let (what, goal, reached) = match self {
            Self::Rate(peer, goal) => {
                let reached = own.rate()? / of(peer)?.rate()?;
                (format!("rate, times {peer}'s"), Bound::AtLeast(goal), reached)
            }
            Self::P99(peer, goal) => {
                let reached = own.percentile(990) / of(peer)?.percentile(990);
                (format!("p99, times {peer}'s"), Bound::AtMost(goal), reached)
            }
            Self::Cost(goal, _) => ("microseconds".to_owned(), Bound::AtMost(goal), own.cost()),
        };
        let of_peer = match self {
            Self::Rate(peer, _) | Self::P99(peer, _) => of(peer)?.failed,
            Self::Cost(..) => 0,
        };
        Some(Judged { what, goal, reached, failed: Failed::of(own.failed, of_peer) })
    }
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

/// MB of RssAnon, before any load.
const IDLE: Bound = Bound::AtMost(30.0);

/// Times OpenBao's RssAnon, from [`MANY_SECRETS`] on.
const FILLED: Bound = Bound::AtMost(0.5);
const MANY_SECRETS: usize = 1_000_000;

/// Times the rate at the first size.
const GROWN: Bound = Bound::AtLeast(0.8);
