//! Checks whether an audit log is intact, and finds where it is not.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::chain::{ChainKey, Head, Sealed};

/// Reads a log line by line, in the order in which it was written, over any number of files.
pub struct Verifier {
    keys: Vec<ChainKey>,
    /// Heads that someone has remembered, and whether they were met.
    remembered: Vec<(Head, bool)>,
    /// The segments of remembered heads that the log has records of.
    segments_met: BTreeSet<String>,
    last: Option<Last>,
    /// The nodes that remembered heads are known to belong to, by segment.
    owners: BTreeMap<String, String>,
    /// The nodes that the first records of the segments name.
    writers: BTreeSet<String>,
    /// The lines since the last record that are not records, with one entry for each file.
    strange: Vec<Strange>,
    /// The file of the last record.
    record_file: Option<String>,
    /// Which key made a segment's records: the one that made the first.
    made_by: BTreeMap<String, usize>,
    verdict: Verdict,
}

struct Last {
    head: Head,
    file: String,
}

/// Consecutive lines of one file that are not records.
struct Strange {
    first: Location,
    last_line: u64,
    last_length: u64,
    follows_record: bool,
}

/// A line, counted from 1.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Location {
    pub file: String,
    pub line: u64,
}

/// Something that is not as it was written.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Finding {
    /// `None`: at the end of all that was given.
    pub place: Option<Location>,
    /// The last line, if consecutive lines have the same problem.
    pub last_line: Option<u64>,
    pub what: What,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub enum What {
    /// The line's content, or what it says of its place, was changed.
    Changed,
    /// The record before was replaced by another with the same number.
    Replaced,
    /// Records from this number on, up to the one before the second, are not there.
    Missing { from: u64, to: u64 },
    /// It has stood, or belongs, further up.
    OutOfOrder { number: u64 },
    /// No record of the chain.
    Foreign,
    /// No line of the file is a record of a chain.
    Unchained,
    /// No key that was given made it.
    NotByKey,
    /// The next segment says that the one before went on, or was another.
    EndMissing { said: Option<Head>, found: Option<Head> },
    /// A segment that does not begin with its first record.
    WithoutLink,
    /// What was remembered is not there: the end was cut off, or a file was not given.
    NotMet(Head),
    /// A remembered head belongs to `owner`, but `writers` wrote the log.
    OtherNode { owner: String, writers: String },
    /// The log has no record of a remembered head's segment, and the head names no other node.
    OtherSegment { head: Head, writers: String },
    /// What was remembered has another hash.
    OtherHash(Head),
}

/// What was found.
#[derive(Debug, Default)]
pub struct Verdict {
    pub records: u64,
    pub segments: u64,
    /// Lines that a crash left unfinished; the segment after tells of them.
    pub torn: u64,
    /// Where what was given begins.
    pub first: Option<Head>,
    /// What to remember.
    pub last: Option<Head>,
    pub findings: Vec<Finding>,
    /// Too many to list: only counted.
    pub further: u64,
}

impl Verifier {
    /// Without keys only hashes are checked: then whoever could write the file, and has computed
    /// all of it anew, is found by a remembered head alone.
    pub fn new(keys: Vec<ChainKey>, remembered: Vec<Head>) -> Self {
        Self {
            keys,
            remembered: remembered.into_iter().map(|head| (head, false)).collect(),
            segments_met: BTreeSet::new(),
            last: None,
            owners: BTreeMap::new(),
            writers: BTreeSet::new(),
            strange: Vec::new(),
            record_file: None,
            made_by: BTreeMap::new(),
            verdict: Verdict::default(),
        }
    }

    /// Says which node a remembered head was read from.
    pub fn attribute(&mut self, head: &Head, node: &str) {
        self.owners.insert(head.segment.clone(), node.to_owned());
    }

    /// Reads one line, without its newline. An empty line is skipped.
    pub fn line(&mut self, file: &str, number: u64, line: &[u8]) {
        if line.is_empty() {
            return;
        }
        let place = Location { file: file.to_owned(), line: number };
        let Some(sealed) = Sealed::read(line) else {
            self.note_strange(place, u64::try_from(line.len()).unwrap_or(u64::MAX));
            return;
        };
        if self.record_file.as_deref() != Some(file) {
            self.record_file = Some(file.to_owned());
        }
        self.verdict.records += 1;
        self.verdict.first.get_or_insert_with(|| sealed.head.clone());
        let follows = self.place_in_chain(&place, &sealed);
        if !sealed.is_unchanged() {
            self.find(Some(place), What::Changed);
        } else if !self.is_by_key(&sealed) {
            self.find(Some(place), What::NotByKey);
        } else {
            self.meet(&place, &sealed.head);
            if sealed.head.number == 1 && self.writers.len() < WRITERS_MAX {
                self.writers.extend(sealed.link().map(|link| link.node));
            }
        }
        // What is out of order does not move the place where the next one belongs.
        if follows {
            self.last = Some(Last { head: sealed.head, file: file.to_owned() });
        }
    }

    pub fn end(mut self) -> Verdict {
        self.report_strange(0);
        let missed: Vec<Head> =
            self.remembered.iter().filter(|(_, met)| !met).map(|(head, _)| head.clone()).collect();
        for head in missed {
            let what = self.why_missed(head);
            self.find(None, what);
        }
        self.verdict.last = self.last.map(|last| last.head);
        self.verdict
    }

    fn why_missed(&self, head: Head) -> What {
        let owner = self.owners.get(&head.segment);
        if self.writers.is_empty()
            || self.segments_met.contains(&head.segment)
            || owner.is_some_and(|owner| self.writers.contains(owner))
        {
            return What::NotMet(head);
        }
        let writers = self.writers.iter().map(|node| format!("{node:?}"));
        let writers = writers.collect::<Vec<_>>().join(" and ");
        match owner {
            Some(owner) => What::OtherNode { owner: owner.clone(), writers },
            None => What::OtherSegment { head, writers },
        }
    }

    fn note_strange(&mut self, place: Location, last_length: u64) {
        let last_line = place.line;
        let run = self.strange.last_mut();
        if let Some(run) =
            run.filter(|run| run.first.file == place.file && run.last_line < last_line)
        {
            (run.last_line, run.last_length) = (last_line, last_length);
            return;
        }
        let follows_record = self.record_file.as_ref() == Some(&place.file);
        self.strange.push(Strange { first: place, last_line, last_length, follows_record });
    }

    /// Whether the next record is to follow this one.
    fn place_in_chain(&mut self, place: &Location, sealed: &Sealed<'_>) -> bool {
        let head = &sealed.head;
        let last = self.last.as_ref().map(|last| (last.head.clone(), last.file != place.file));
        let Some((last, other_file)) = last else {
            self.verdict.segments += 1;
            let link = sealed.link().filter(|_| head.number == 1);
            self.report_strange(link.map_or(0, |link| link.torn));
            return true;
        };
        if last.segment == head.segment {
            self.report_strange(0);
            let next = last.number.saturating_add(1);
            if head.number > next {
                let missing = What::Missing { from: next, to: head.number };
                self.find(Some(place.clone()), missing);
            } else if head.number < next {
                self.find(Some(place.clone()), What::OutOfOrder { number: head.number });
                return false;
            } else if strongroom_base::text::hex(&sealed.previous) != last.hash {
                self.find(Some(place.clone()), What::Replaced);
            }
            return true;
        }
        self.verdict.segments += 1;
        let Some(link) = sealed.link().filter(|_| head.number == 1) else {
            self.report_strange(0);
            self.find(Some(place.clone()), What::WithoutLink);
            return true;
        };
        self.report_strange(link.torn);
        // In another file it may be another node's, or the log was taken away and begun anew.
        let begins_anew = link.previous.is_none() && other_file;
        if link.previous.as_ref() != Some(&last) && !begins_anew {
            let missing = What::EndMissing { said: link.previous, found: Some(last) };
            self.find(Some(place.clone()), missing);
        }
        true
    }

    /// What is no record: a torn line, if the segment after says so, or else put there.
    fn report_strange(&mut self, torn: u64) {
        let mut strange = std::mem::take(&mut self.strange);
        if let Some(run) = strange.last_mut().filter(|run| torn > 0 && run.last_length == torn) {
            self.verdict.torn += 1;
            run.last_line = run.last_line.saturating_sub(1);
        }
        for Strange { first, last_line, follows_record, .. } in strange {
            if last_line < first.line {
                continue;
            }
            let has_records = follows_record || self.record_file.as_ref() == Some(&first.file);
            self.list(Finding {
                last_line: (last_line > first.line).then_some(last_line),
                place: Some(first),
                what: if has_records { What::Foreign } else { What::Unchained },
            });
        }
    }

    fn is_by_key(&mut self, sealed: &Sealed<'_>) -> bool {
        if self.keys.is_empty() {
            return true;
        }
        let segment = &sealed.head.segment;
        if let Some(key) = self.made_by.get(segment).and_then(|at| self.keys.get(*at)) {
            return sealed.is_by(key);
        }
        match self.keys.iter().position(|key| sealed.is_by(key)) {
            Some(at) => {
                self.made_by.insert(segment.clone(), at);
                true
            }
            None => false,
        }
    }

    fn meet(&mut self, place: &Location, head: &Head) {
        let mut others = Vec::new();
        for (remembered, met) in &mut self.remembered {
            if remembered.segment == head.segment && !self.segments_met.contains(&head.segment) {
                self.segments_met.insert(head.segment.clone());
            }
            if remembered.segment == head.segment && remembered.number == head.number {
                *met = true;
                if remembered.hash != head.hash {
                    others.push(remembered.clone());
                }
            }
        }
        for other in others {
            self.find(Some(place.clone()), What::OtherHash(other));
        }
    }

    /// Adds a finding, or extends the last one if the line before has the same problem.
    fn find(&mut self, place: Option<Location>, what: What) {
        if let (Some(place), Some(last)) = (&place, self.verdict.findings.last_mut())
            && let Some(first) = &last.place
            && first.file == place.file
            && last.last_line.unwrap_or(first.line).saturating_add(1) == place.line
            && matches!(what, What::Changed | What::NotByKey | What::OutOfOrder { .. })
            && std::mem::discriminant(&what) == std::mem::discriminant(&last.what)
        {
            last.last_line = Some(place.line);
            return;
        }
        self.list(Finding { place, last_line: None, what });
    }

    fn list(&mut self, finding: Finding) {
        if self.verdict.findings.len() < FINDINGS_MAX {
            self.verdict.findings.push(finding);
        } else {
            self.verdict.further = self.verdict.further.saturating_add(1);
        }
    }
}

impl Verdict {
    pub fn is_whole(&self) -> bool {
        self.findings.is_empty()
    }

    /// Returns whether the check failed only because a file has no chain or a head is another
    /// node's. The log is then neither shown to be intact nor shown to be altered.
    pub fn is_inconclusive(&self) -> bool {
        let is_mismatch = |what: &What| matches!(what, What::Unchained | What::OtherNode { .. });
        !self.is_whole()
            && self.further == 0
            && self.findings.iter().all(|it| is_mismatch(&it.what))
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.place {
            Some(Location { file, .. }) if self.what == What::Unchained => {
                write!(f, "{file}: {}", self.what)
            }
            Some(Location { file, line }) => {
                write!(f, "{file}:{line}: {}", self.what)?;
                self.last_line.map_or(Ok(()), |last| write!(f, " (likewise up to line {last})"))
            }
            None => write!(f, "at the end: {}", self.what),
        }
    }
}

impl fmt::Display for What {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Changed => f.write_str("the record was changed"),
            Self::Replaced => f.write_str("the record before this one was replaced"),
            Self::Missing { from, to } if from.saturating_add(1) == *to => {
                write!(f, "record {from} is missing before this one")
            }
            Self::Missing { from, to } => {
                write!(f, "records {from} to {} are missing before this one", to.saturating_sub(1))
            }
            Self::OutOfOrder { number } => {
                write!(f, "record {number} is duplicated or out of order")
            }
            Self::Foreign => {
                f.write_str("the line is not a record of the chain: it was inserted or damaged")
            }
            Self::Unchained => f.write_str(
                "the file has no hash chain: Vault or OpenBao wrote it, or it is not an audit log",
            ),
            Self::OtherNode { owner, writers } => write!(
                f,
                "the saved head belongs to node {owner:?}, but node {writers} wrote this log"
            ),
            Self::OtherSegment { head, writers } => write!(
                f,
                "record {head} is missing with its whole segment: the head was not read from node \
                 {writers}, which wrote this log, or the log was truncated, or a file was left out"
            ),
            Self::NotByKey => f.write_str("the record was not authenticated with this key"),
            Self::EndMissing { said, found } => write!(
                f,
                "this segment says that the previous one ended with {}, but it ends with {}",
                shown(said.as_ref()),
                shown(found.as_ref())
            ),
            Self::WithoutLink => f.write_str("a segment begins here without its first record"),
            Self::NotMet(head) => {
                write!(f, "record {head} is missing: the log was truncated, or a file was left out")
            }
            Self::OtherHash(head) => {
                write!(
                    f,
                    "the record does not match the saved head {head}: it or an earlier one was \
                     changed"
                )
            }
        }
    }
}

fn shown(head: Option<&Head>) -> String {
    head.map_or("nothing".into(), |head| format!("record {} of {}", head.number, head.segment))
}

/// The number of nodes that a finding names as the log's writers.
const WRITERS_MAX: usize = 16;

/// The number of findings that are listed. Further ones are only counted.
const FINDINGS_MAX: usize = 1000;

#[cfg(test)]
mod tests;
