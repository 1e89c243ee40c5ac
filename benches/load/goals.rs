//! What this project has set itself for two cores, beside what it reaches: each ratio of rounds that
//! were taken in turn.

use crate::offer::{self, Measured};
use crate::options::{Load, Options, Through};
use crate::table;
use crate::target::Target;
use crate::work::Work;

/// The loads as usual, then a line for each goal. One whose peer is not there is left out.
pub(crate) async fn measure(targets: &[Target], options: &Options) {
    table::head(targets);
    let mut lines = Vec::new();
    for (name, goals) in GOALS {
        let work = Work::named(name);
        for clients in CLIENTS {
            let [active, standby] =
                [Through::Active, Through::Standby].map(|through| Load { work, clients, through });
            let turns = targets.iter().map(|target| (target, &active));
            let turns: Vec<_> = turns.chain([(&targets[0], &standby)]).collect();
            let mut results = offer::each_in_turn(&turns, options).await;
            let forwarded = results.split_off(targets.len());
            table::row(&active, &results);
            table::row(&standby, &forwarded);
            let of =
                |peer: &str| Some(&results[targets.iter().position(|one| one.name() == peer)?]);
            for goal in goals.iter().filter(|goal| goal.holds_for(clients)) {
                let judged = goal.judge(&results[0], &forwarded[0], of);
                lines.extend(judged.map(|judged| format!("| {name} | {clients} | {judged} |")));
            }
        }
    }
    println!("\n| Work | Clients | What | Goal | Reached | |\n|---|---|---|---|---|---|");
    println!("{}", lines.join("\n"));
}

/// All that have goals.
pub(crate) fn works() -> Vec<&'static Work> {
    GOALS.iter().map(|(name, _)| Work::named(name)).collect()
}

#[derive(Clone, Copy)]
enum Goal {
    /// At least so many times a peer's.
    Rate(&'static str, f64),
    /// At most so many times a peer's.
    P99(&'static str, f64),
    /// Microseconds of all nodes' processors at most, from so many clients on.
    Cost(f64, usize),
    /// At most so many times the cost at the active node.
    Standby(f64),
}

impl Goal {
    fn holds_for(self, clients: usize) -> bool {
        !matches!(self, Self::Cost(_, least) if clients < least)
    }

    fn judge<'m>(
        self,
        own: &Measured,
        forwarded: &Measured,
        of: impl Fn(&str) -> Option<&'m Measured>,
    ) -> Option<String> {
        let (what, goal, reached) = match self {
            Self::Rate(peer, goal) => {
                (format!("rate, times {peer}'s"), goal, own.rate()? / of(peer)?.rate()?)
            }
            Self::P99(peer, goal) => {
                let reached = own.percentile(990) / of(peer)?.percentile(990);
                (format!("p99, times {peer}'s"), goal, reached)
            }
            Self::Cost(goal, _) => ("microseconds".to_owned(), goal, own.cost()),
            Self::Standby(goal) => {
                ("cost through a standby, times".to_owned(), goal, forwarded.cost() / own.cost())
            }
        };
        let is_met = if matches!(self, Self::Rate(..)) { reached >= goal } else { reached <= goal };
        // Only what succeeds counts towards a rate: a peer that fails would seem slow.
        let peer_failed =
            matches!(self, Self::Rate(peer, _) | Self::P99(peer, _) if of(peer)?.failed > 0);
        let verdict = match is_met && own.failed + forwarded.failed == 0 {
            true if peer_failed => "void: the peer failed requests",
            true => "met",
            false => "missed",
        };
        Some(format!("{what} | {goal} | {reached:.3} | {verdict}"))
    }
}

const CLIENTS: [usize; 2] = [16, 64];

const STANDBY: Goal = Goal::Standby(1.5);

const GOALS: [(&str, &[Goal]); 7] = [
    (
        "kv-write",
        &[
            Goal::Rate("bao", 10.0),
            Goal::Rate("etcd", 2.0),
            Goal::P99("bao", 0.1),
            Goal::Cost(250.0, 16),
            STANDBY,
        ],
    ),
    ("kv-read", &[Goal::Rate("bao", 6.0), Goal::Rate("nginx", 0.5), Goal::Cost(60.0, 64), STANDBY]),
    ("encrypt", &[Goal::Rate("bao", 6.0), STANDBY]),
    ("token-create", &[Goal::Rate("bao", 15.0), STANDBY]),
    ("approle-login", &[Goal::Rate("bao", 15.0), STANDBY]),
    // Of all work, these cost a standby most: they are long.
    ("kv-list", &[STANDBY]),
    ("encrypt-100", &[Goal::Rate("bao", 6.0), STANDBY]),
];
