//! Builds a report from an audit log: who requested what and when, whether it was allowed, and by
//! which policy.

mod html;
mod kind;
mod text;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use strongroom_base::clock::Timestamp;

pub use self::kind::Kind;
use super::Sealed;

/// What of a log is told.
#[derive(Clone, Debug, Default)]
pub struct Filter {
    /// From then on.
    pub since: Option<Timestamp>,
    /// Before then.
    pub until: Option<Timestamp>,
    /// Selects a path and all below it; each `*` matches any text. A path matches with or
    /// without its namespace.
    pub path: Option<String>,
    /// An entity's id, a display name, a login role, or an accessor as the log shows it.
    pub entity: Option<String>,
    pub kind: Option<Kind>,
    /// The names of the operations to select; empty selects all.
    pub operations: Vec<String>,
    /// Gives a second spelling of a path, which [`Self::path`] also matches.
    pub shorten: Option<Shorten>,
}

/// Takes a path, its mount point and its mount type, and returns the path as users type it.
type Shorten = fn(&str, &str, &str) -> Option<String>;

/// What [`Report::line`] found.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Line {
    /// A record of a request.
    Record,
    /// The first record of a chain segment. `torn` is the length of the line before it if a crash
    /// cut that line off, and otherwise 0.
    Link { torn: u64 },
    /// Not an audit record in JSON.
    Unreadable,
}

/// What became of a request.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Outcome {
    Allowed,
    /// No valid token, or its policies do not allow it.
    Refused,
    /// It was allowed, and ended with an error.
    Failed,
    /// The log has no response: the server was stopped, or the log ends there.
    Unanswered,
}

/// One request, or one of the paths that a request touched in addition to its own.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Row {
    /// RFC 3339, of the request.
    pub time: String,
    pub kind: Kind,
    pub outcome: Outcome,
    pub operation: String,
    pub path: String,
    /// The display name of the token; empty where there was none.
    pub who: String,
    /// The role that the token's metadata names. All AppRole tokens share one display name.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub role: String,
    pub entity: String,
    /// As the log shows it: an HMAC, unless the device was told otherwise.
    pub accessor: String,
    pub remote: String,
    pub namespace: String,
    /// Those that granted it.
    pub policies: Vec<String>,
    /// Of a refusal: why, as the policies have it. Of a failure: the error.
    pub reason: String,
    pub request_id: String,
    /// For an additional path, the path of the request that touched it, such as `sys/kv/copy`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub via: String,
    /// For a KV path, the path that `kv` commands take: `secret/a` for `secret/data/a`.
    #[serde(skip)]
    short_path: Option<String>,
}

/// Reads a log line by line, and keeps what the filter lets through.
pub struct Report {
    filter: Filter,
    rows: Vec<Row>,
    /// Requests without a response yet, by id.
    open: BTreeMap<String, Row>,
    /// Indexes into `rows` of the additional paths that await their request's outcome, by its id.
    accessed: BTreeMap<String, Vec<usize>>,
    /// Rows that were too many to keep.
    pub left_out: u64,
}

#[derive(Deserialize)]
struct Entry {
    time: String,
    r#type: String,
    #[serde(default)]
    auth: Auth,
    request: Request,
    #[serde(default)]
    response: Option<Response>,
    #[serde(default)]
    error: String,
    #[serde(default)]
    paths: Vec<Access>,
}

#[derive(Deserialize)]
struct Access {
    operation: String,
    path: String,
    mount_point: String,
    mount_type: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Auth {
    accessor: String,
    display_name: String,
    entity_id: String,
    metadata: Option<Metadata>,
    policy_results: Option<PolicyResults>,
}

/// Each auth method names the role of a login under one of these keys.
#[derive(Deserialize)]
struct Metadata {
    role_name: Option<String>,
    role: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct PolicyResults {
    allowed: bool,
    granting_policies: Vec<Granting>,
    refusal: String,
}

#[derive(Deserialize)]
struct Granting {
    #[serde(default)]
    name: String,
}

#[derive(Deserialize)]
#[serde(default)]
#[derive(Default)]
struct Request {
    id: String,
    operation: String,
    path: String,
    mount_point: String,
    mount_type: String,
    mount_class: String,
    remote_address: String,
    namespace: Namespace,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Namespace {
    path: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Response {
    auth: Option<serde::de::IgnoredAny>,
}

impl Report {
    pub fn new(filter: Filter) -> Self {
        Self {
            filter,
            rows: Vec::new(),
            open: BTreeMap::new(),
            accessed: BTreeMap::new(),
            left_out: 0,
        }
    }

    /// Reads one line, without its newline.
    pub fn line(&mut self, line: &[u8]) -> Line {
        // A device may be told to write something before each record.
        let start = line.iter().position(|byte| *byte == b'{').unwrap_or(line.len());
        let entry = serde_json::from_slice::<Entry>(line.get(start..).unwrap_or_default());
        let entry = entry.ok().filter(|entry| Timestamp::parse_rfc3339(&entry.time).is_some());
        let Some(entry) = entry else {
            // Only the JSON style counts: a JSONx log has links, but no record that can be read.
            let link = Sealed::read(line).filter(|_| line.trim_ascii_end().ends_with(b"}"));
            let link = link.and_then(|sealed| sealed.link());
            return link.map_or(Line::Unreadable, |link| Line::Link { torn: link.torn });
        };
        match entry.r#type.as_str() {
            "request" => {
                let id = entry.request.id.clone();
                if self.open.len() >= OPEN_MAX {
                    // So many are not under way at one time: the oldest ids were never answered.
                    self.end_open();
                }
                self.open.insert(id, row(entry, &self.filter));
            }
            "access" => self.access(entry),
            "response" => {
                let asked = self.open.remove(&entry.request.id);
                let mut row = row(entry, &self.filter);
                if let Some(asked) = asked {
                    row.time = asked.time;
                    // The response to a login is its new token's; whoever asked had none.
                    if row.policies.is_empty() {
                        row.policies = asked.policies;
                    }
                }
                for index in self.accessed.remove(&row.request_id).unwrap_or_default() {
                    if let Some(accessed) = self.rows.get_mut(index) {
                        accessed.outcome = row.outcome;
                        accessed.reason.clone_from(&row.reason);
                    }
                }
                self.keep(row);
            }
            _ => return Line::Unreadable,
        }
        Line::Record
    }

    /// Adds a row for each additional path. The request's response later gives them their outcome.
    fn access(&mut self, mut entry: Entry) {
        let paths = std::mem::take(&mut entry.paths);
        let request = row(entry, &self.filter);
        let first = self.rows.len();
        for Access { operation, path, mount_point, mount_type } in paths {
            self.keep(Row {
                kind: Kind::Secret,
                outcome: Outcome::Unanswered,
                short_path: self.filter.short_path(&path, &mount_point, &mount_type),
                operation,
                path,
                // These granted the request's own path, which says nothing of this one.
                policies: Vec::new(),
                via: request.path.clone(),
                ..request.clone()
            });
        }
        if first < self.rows.len() {
            self.accessed.entry(request.request_id).or_default().extend(first..self.rows.len());
        }
    }

    /// Sorted by time.
    pub fn rows(&mut self) -> &[Row] {
        self.end_open();
        self.accessed.clear();
        self.rows.sort_by(|a, b| (time(a), &a.time).cmp(&(time(b), &b.time)));
        &self.rows
    }

    fn end_open(&mut self) {
        for (_, mut row) in std::mem::take(&mut self.open) {
            if row.outcome != Outcome::Refused {
                row.outcome = Outcome::Unanswered;
            }
            self.keep(row);
        }
    }

    fn keep(&mut self, row: Row) {
        if !self.filter.lets_through(&row) {
            return;
        }
        if self.rows.len() >= ROWS_MAX {
            self.left_out = self.left_out.saturating_add(1);
        } else {
            self.rows.push(row);
        }
    }

    /// As text; a table is for whoever prints tables, see [`Self::table`].
    pub fn csv(&mut self) -> String {
        text::csv(self.rows())
    }

    /// # Errors
    /// Where a row cannot be serialized.
    pub fn json(&mut self) -> serde_json::Result<String> {
        serde_json::to_string_pretty(self.rows())
    }

    /// `made`: when, for the page's head. RFC 3339.
    pub fn html(&mut self, made: &str) -> String {
        let left_out = self.left_out;
        html::page(self.rows(), left_out, made)
    }

    /// A header and the rows.
    pub fn table(&mut self) -> Vec<Vec<String>> {
        text::table(self.rows())
    }
}

impl Filter {
    fn short_path(&self, path: &str, mount_point: &str, mount_type: &str) -> Option<String> {
        self.shorten?(path, mount_point, mount_type)
    }

    fn lets_through(&self, row: &Row) -> bool {
        let at = time(row);
        self.since.is_none_or(|since| at.is_some_and(|at| at >= since))
            && self.until.is_none_or(|until| at.is_some_and(|at| at < until))
            && self.path.as_ref().is_none_or(|pattern| row.is_below(pattern))
            && (self.operations.is_empty() || self.operations.contains(&row.operation))
            && self.kind.is_none_or(|kind| kind == row.kind)
            && self
                .entity
                .as_ref()
                .is_none_or(|who| [&row.entity, &row.who, &row.role, &row.accessor].contains(&who))
    }
}

impl Row {
    /// Returns the caller as tables show it: the display name, followed by the role.
    fn caller(&self) -> String {
        match (self.who.as_str(), self.role.as_str()) {
            ("", _) => "(no token)".to_owned(),
            (who, "") => who.to_owned(),
            (who, role) => format!("{who} (role {role})"),
        }
    }

    fn is_below(&self, pattern: &str) -> bool {
        std::iter::once(&self.path).chain(&self.short_path).any(|path| {
            covers(pattern, path)
                || (!self.namespace.is_empty()
                    && covers(pattern, &format!("{}{path}", self.namespace)))
        })
    }
}

fn row(entry: Entry, filter: &Filter) -> Row {
    let Entry { time, auth, request, response, error, .. } = entry;
    let results = auth.policy_results.unwrap_or_default();
    let answered_login = response.is_some_and(|response| response.auth.is_some());
    // The `kv` commands look up a secret's mount first, and stop there if that is refused.
    let looked_up = request.path.strip_prefix(MOUNT_LOOKUP).filter(|_| !error.is_empty());
    let is_refused = error.contains("permission denied")
        || (looked_up.is_some() && error.contains("preflight capability check"));
    // Any token may call these routes, which then check the policies for each secret themselves.
    let checks_policies = request.path.starts_with("sys/kv/") || looked_up.is_some();
    let outcome = match (error.is_empty(), is_refused) {
        (true, _) => Outcome::Allowed,
        (false, true) if !results.allowed || checks_policies => Outcome::Refused,
        (false, _) => Outcome::Failed,
    };
    let reason = if results.refusal.is_empty() { plain(&error) } else { results.refusal };
    let subject = looked_up.unwrap_or(&request.path);
    Row {
        time,
        kind: kind::of(subject, &request.operation, &request.mount_class, answered_login),
        outcome,
        via: String::new(),
        short_path: looked_up.map(str::to_owned).or_else(|| {
            filter.short_path(&request.path, &request.mount_point, &request.mount_type)
        }),
        operation: request.operation,
        path: request.path,
        who: auth.display_name,
        role: auth.metadata.and_then(|of| of.role_name.or(of.role)).unwrap_or_default(),
        entity: auth.entity_id,
        accessor: auth.accessor,
        remote: request.remote_address,
        namespace: request.namespace.path,
        policies: results.granting_policies.into_iter().map(|policy| policy.name).collect(),
        reason,
        request_id: request.id,
    }
}

/// Without the frame that Vault puts around errors.
fn plain(error: &str) -> String {
    let text = error.trim();
    text.strip_prefix("1 error occurred:\n\t* ").unwrap_or(text).trim().to_owned()
}

fn time(row: &Row) -> Option<Timestamp> {
    Timestamp::parse_rfc3339(&row.time)
}

/// Whether a pattern is a path or what is below it.
fn covers(pattern: &str, path: &str) -> bool {
    let pattern = pattern.trim_matches('/');
    let Some((first, rest)) = pattern.split_once('*') else {
        let below = path.strip_prefix(pattern);
        return below.is_some_and(|below| below.is_empty() || below.starts_with('/'));
    };
    let Some(mut left) = path.strip_prefix(first) else {
        return false;
    };
    let mut parts = rest.split('*').peekable();
    while let Some(part) = parts.next() {
        if parts.peek().is_none() && !part.is_empty() {
            return left.ends_with(part);
        }
        match left.find(part).and_then(|at| left.get(at + part.len()..)) {
            Some(after) => left = after,
            None => return false,
        }
    }
    true
}

const MOUNT_LOOKUP: &str = "sys/internal/ui/mounts/";

/// What a report holds in memory.
const ROWS_MAX: usize = 1_000_000;

/// Requests that may wait for their response.
const OPEN_MAX: usize = 100_000;

#[cfg(test)]
mod tests;
