//! What was reached, beside what is wanted: the table that ends a run with goals.

use std::fmt;

#[derive(Default)]
pub(crate) struct Verdicts(Vec<(String, Judged)>);

/// One figure, and the goal for it.
pub(crate) struct Judged {
    pub(crate) what: String,
    pub(crate) goal: Bound,
    pub(crate) reached: f64,
    pub(crate) failed: Failed,
}

#[derive(Clone, Copy)]
pub(crate) enum Bound {
    AtLeast(f64),
    AtMost(f64),
}

/// Whose requests failed while a figure was taken.
#[derive(Clone, Copy, Eq, PartialEq)]
pub(crate) enum Failed {
    Nobody,
    Own,
    /// Only what succeeds counts towards a rate: the peer would seem slow.
    Peer,
}

impl Verdicts {
    /// `when`: the load, or the state of the cluster.
    pub(crate) fn add(&mut self, when: impl fmt::Display, judged: Judged) {
        self.0.push((when.to_string(), judged));
    }

    /// Nothing where there are none.
    pub(crate) fn print(&self) {
        if self.0.is_empty() {
            return;
        }
        println!("\n| When | What | Goal | Reached | |\n|---|---|---|---|---|");
        for (when, judged) in &self.0 {
            let Judged { what, goal, reached, .. } = judged;
            println!("| {when} | {what} | {goal} | {reached:.3} | {} |", judged.verdict());
        }
        let met = self.0.iter().filter(|(_, judged)| judged.verdict() == MET).count();
        println!("\n{met} of {} goals are met.", self.0.len());
    }
}

impl Judged {
    fn verdict(&self) -> &'static str {
        let holds = match self.goal {
            Bound::AtLeast(least) => self.reached >= least,
            Bound::AtMost(most) => self.reached <= most,
        };
        match self.failed {
            Failed::Own => "missed: requests failed",
            _ if !holds => "missed",
            Failed::Peer => "void: the peer failed requests",
            Failed::Nobody => MET,
        }
    }
}

impl Failed {
    /// By the numbers of requests that failed.
    pub(crate) fn of(own: usize, peer: usize) -> Self {
        match (own, peer) {
            (0, 0) => Self::Nobody,
            (0, _) => Self::Peer,
            _ => Self::Own,
        }
    }
}

impl fmt::Display for Bound {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AtLeast(least) => write!(f, "at least {least}"),
            Self::AtMost(most) => write!(f, "at most {most}"),
        }
    }
}

const MET: &str = "met";
