//! What was reached, beside what is wanted: the table that ends a run with goals.

use std::fmt;

use crate::measured::{Figures, Measured};

#[derive(Default)]
pub(crate) struct Verdicts(Vec<(String, Judged)>);

/// One figure, and the goal for it.
pub(crate) struct Judged {
    what: String,
    goal: Bound,
    /// None where the peer is not there.
    reached: Option<f64>,
    /// The same of each round alone. Where some meet the goal and some do not, another run may judge otherwise.
    rounds: Vec<f64>,
    disturbed: Disturbed,
}

#[derive(Clone, Copy)]
pub(crate) enum Bound {
    AtLeast(f64),
    AtMost(f64),
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Verdict {
    Met,
    Missed,
    OwnDisturbed,
    PeerDisturbed,
    NotMeasured,
}

/// Whose requests failed, or whose leader changed, while a figure was taken.
#[derive(Clone, Copy)]
enum Disturbed {
    Nobody,
    Own,
    /// It would seem slow.
    Peer,
}

/// What a figure of ours is divided by.
#[derive(Clone, Copy)]
pub(crate) enum Beside<'m> {
    Peer(Option<&'m Measured>),
    /// Another load or cluster of ours.
    Own(&'m Measured),
}

impl Verdicts {
    /// `when`: the load, or the state of the cluster.
    pub(crate) fn add(&mut self, when: impl fmt::Display, judged: Judged) {
        self.0.push((when.to_string(), judged));
    }
}

impl Judged {
    /// A figure that has no rounds.
    pub(crate) fn once(what: &str, goal: Bound, reached: Option<f64>) -> Self {
        let (what, rounds) = (what.to_owned(), Vec::new());
        Self { what, goal, reached, rounds, disturbed: Disturbed::Nobody }
    }

    pub(crate) fn alone(what: &str, goal: Bound, figure: Figure, own: &Measured) -> Self {
        Self {
            rounds: own.each_round().map(|round| figure(&round)).collect(),
            disturbed: if own.is_disturbed() { Disturbed::Own } else { Disturbed::Nobody },
            ..Self::once(what, goal, own.figures().map(|all| figure(&all)))
        }
    }

    /// Ours, as times another's of the same rounds.
    pub(crate) fn ratio(
        what: &str,
        goal: Bound,
        figure: Figure,
        own: &Measured,
        beside: Beside<'_>,
    ) -> Self {
        let (other, whose) = match beside {
            Beside::Peer(None) => return Self::once(what, goal, None),
            Beside::Peer(Some(peer)) => (peer, Disturbed::Peer),
            Beside::Own(other) => (other, Disturbed::Own),
        };
        let divide = |(own, other): (Figures, Figures)| figure(&own) / figure(&other);
        Self {
            rounds: own.each_round().zip(other.each_round()).map(divide).collect(),
            disturbed: match (own.is_disturbed(), other.is_disturbed()) {
                (true, _) => Disturbed::Own,
                (false, true) => whose,
                (false, false) => Disturbed::Nobody,
            },
            ..Self::once(what, goal, own.figures().zip(other.figures()).map(divide))
        }
    }

    pub(crate) fn verdict(&self) -> Verdict {
        let Some(reached) = self.reached else { return Verdict::NotMeasured };
        match self.disturbed {
            Disturbed::Own => Verdict::OwnDisturbed,
            _ if !self.goal.is_met_by(reached) => Verdict::Missed,
            Disturbed::Peer => Verdict::PeerDisturbed,
            Disturbed::Nobody => Verdict::Met,
        }
    }
}

/// Picks one.
pub(crate) type Figure = fn(&Figures) -> f64;

impl Bound {
    fn is_met_by(self, reached: f64) -> bool {
        match self {
            Self::AtLeast(least) => reached >= least,
            Self::AtMost(most) => reached <= most,
        }
    }
}

/// Nothing where there are none.
impl fmt::Display for Verdicts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return Ok(());
        }
        writeln!(f, "\n| When | What | Goal | Reached | Rounds that meet it | |")?;
        writeln!(f, "|---|---|---|---|---|---|")?;
        for (when, judged) in &self.0 {
            let Judged { what, goal, reached, rounds, .. } = judged;
            let reached = reached.map(|reached| format!("{reached:.3}")).unwrap_or_default();
            write!(f, "| {when} | {what} | {goal} | {reached} | ")?;
            if !rounds.is_empty() {
                let met = rounds.iter().filter(|round| goal.is_met_by(**round)).count();
                write!(f, "{met} of {}", rounds.len())?;
            }
            writeln!(f, " | {} |", judged.verdict())?;
        }
        let count = |verdict| self.0.iter().filter(|(_, one)| one.verdict() == verdict).count();
        write!(f, "\n{} of {} goals are met", count(Verdict::Met), self.0.len())?;
        match count(Verdict::NotMeasured) {
            0 => writeln!(f, "."),
            absent => writeln!(f, "; {absent} were not measured."),
        }
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Met => "met",
            Self::Missed => "missed",
            Self::OwnDisturbed => "missed: requests failed, or the leader changed",
            Self::PeerDisturbed => "void: the peer failed requests, or its leader changed",
            Self::NotMeasured => "not measured: the peer is not there",
        })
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
