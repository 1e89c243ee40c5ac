//! The `audit report` command.

use std::path::PathBuf;

use strongroom_base::clock::{Clock as _, SystemClock, Timestamp};
use strongroom_base::duration::SignedDuration;
use strongroom_core::audit::log::{Filter, Kind, Line, Report};

use super::lines;
use crate::failure::Failure;
use crate::format::Format;
use crate::help::examples;
use crate::io::Io;
use crate::session::Session;
use crate::table;

/// Report who accessed what and when, and which policy allowed it
///
/// This command reads JSON audit logs, which may be gzipped. Pass the logs of one device, oldest
/// first, so that each request appears once. -format accepts table, json, csv and html (a
/// self-contained page). The command fails if any line cannot be read.
#[derive(clap::Args)]
#[command(after_help = examples(&[
    "audit report -since=24h -path=secret/prod audit.log",
    "audit report -format=html audit.log > report.html",
]))]
pub(crate) struct Args {
    /// Audit log files, or - for standard input.
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Show requests from this time on: a date (midnight UTC), an RFC 3339 time, or a duration
    /// such as 24h, counted back from now.
    #[arg(long, value_name = "TIME")]
    since: Option<String>,
    /// Show requests before this time, written as for -since.
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    /// Show only this path and the paths under it. * matches any text. A KV path may omit data/, as
    /// in the kv commands.
    #[arg(long, value_name = "PATH")]
    path: Option<String>,
    /// Show only this caller: an entity ID, a display name, a login role, or an accessor as it is
    /// logged.
    #[arg(long, value_name = "WHO")]
    entity: Option<String>,
    /// Show only this kind of request: secret, login, token, policy, auth, mount, key, audit or
    /// system.
    #[arg(long, value_name = "KIND")]
    kind: Option<String>,
    /// Show only these operations, separated by commas: read, list, create, update, patch, delete,
    /// recover, scan, header or help. "write" stands for create, update, patch and recover.
    #[arg(long, value_name = "OPERATION", action = clap::ArgAction::Append)]
    operation: Vec<String>,
}

pub(crate) fn run(session: &mut Session<'_, '_>, args: &Args) -> Result<(), Failure> {
    let now = SystemClock.now();
    let kind = match args.kind.as_deref() {
        None => None,
        Some(name) => Some(Kind::parse(name).ok_or_else(|| {
            let names = Kind::ALL.map(Kind::name).join(", ");
            Failure::local(format!("invalid kind {name:?}: use one of {names}"))
        })?),
    };
    let mut report = Report::new(Filter {
        shorten: Some(kv_path),
        since: args.since.as_deref().map(|text| time(text, now)).transpose()?,
        until: args.until.as_deref().map(|text| time(text, now)).transpose()?,
        path: args.path.clone(),
        entity: args.entity.clone(),
        kind,
        operations: operations(&args.operation)?,
    });
    let unreadable = read(&args.files, session.io, &mut report)?;
    let text = match session.format {
        Format::Csv => report.csv(),
        Format::Html => report.html(&now.rfc3339_seconds()),
        Format::Json => report.json().map_err(|error| Failure::local(error.to_string()))?,
        Format::Table => table::with_header(&report.table()),
        Format::Pretty | Format::Raw | Format::Yaml => {
            return Err(Failure::local(
                "This command supports only the formats table, json, csv and html.",
            ));
        }
    };
    session.io.print(text.trim_end())?;
    if report.left_out > 0 {
        let left_out = report.left_out;
        session.io.warn(&format!(
            "{left_out} more requests are not shown: narrow the report with -since."
        ));
    }
    match unreadable.first {
        None => Ok(()),
        Some(first) => Err(Failure::local(format!(
            "the report is incomplete: {first} is not an audit record (unreadable lines: {})",
            unreadable.count
        ))),
    }
}

/// The lines that are not audit records.
#[derive(Default)]
struct Unreadable {
    count: u64,
    /// The file and line number of the first.
    first: Option<String>,
    /// The length of the previous line, if it was one of them.
    previous_bytes: Option<u64>,
}

/// Feeds the files to the report. It fails at once on a file that is not an audit log at all.
fn read(files: &[PathBuf], io: &mut Io<'_>, report: &mut Report) -> Result<Unreadable, Failure> {
    let mut unreadable = Unreadable::default();
    let mut has_records = false;
    for file in files {
        let (mut is_empty, mut is_log) = (true, false);
        lines::each(std::slice::from_ref(file), io, |name, number, line| {
            if line.trim_ascii().is_empty() {
                return;
            }
            is_empty = false;
            let found = report.line(line);
            is_log |= found != Line::Unreadable;
            match (found, unreadable.previous_bytes.take()) {
                (Line::Unreadable, _) => {
                    unreadable.count += 1;
                    unreadable.first.get_or_insert_with(|| format!("{name}:{number}"));
                    unreadable.previous_bytes = u64::try_from(line.len()).ok();
                }
                // A crash cut that line off, so its record was never acknowledged.
                (Line::Link { torn }, Some(bytes)) if torn == bytes => {
                    unreadable.count -= 1;
                    unreadable.first.take_if(|_| unreadable.count == 0);
                }
                _ => {}
            }
        })?;
        if !is_empty && !is_log {
            return Err(Failure::local(format!(
                "{} is not an audit log in JSON, plain or gzipped",
                file.display()
            )));
        }
        has_records |= is_log;
    }
    if has_records { Ok(unreadable) } else { Err(lines::empty(files)) }
}

fn operations(given: &[String]) -> Result<Vec<String>, Failure> {
    let mut names = Vec::new();
    for name in given.iter().flat_map(|list| list.split(',')).map(str::trim) {
        match name {
            "write" => names.extend(WRITES.map(str::to_owned)),
            _ if WRITES.contains(&name) || OTHER_OPERATIONS.contains(&name) => {
                names.push(name.to_owned())
            }
            _ => {
                let known = [OTHER_OPERATIONS.join(", "), WRITES.join(", ")].join(", ");
                return Err(Failure::local(format!(
                    "invalid operation {name:?}: use {known} or write"
                )));
            }
        }
    }
    Ok(names)
}

fn time(text: &str, now: Timestamp) -> Result<Timestamp, Failure> {
    let back = || SignedDuration::parse(text).ok().and_then(SignedDuration::unsigned);
    let past = |length: std::time::Duration| {
        Timestamp(now.0.saturating_sub(u64::try_from(length.as_millis()).unwrap_or(now.0)))
    };
    // A date, or a time without seconds or zone, is completed as UTC.
    let completed = ["", "T00:00:00Z", "Z", ":00Z"].into_iter().find_map(|rest| {
        Timestamp::parse_rfc3339(&format!("{}{rest}", text.replacen(' ', "T", 1)))
    });
    completed.or_else(|| back().map(past)).ok_or_else(|| {
        Failure::local(format!(
            "invalid time {text:?}: use a date (2026-11-24), an RFC 3339 time, or a duration \
             such as 24h"
        ))
    })
}

const WRITES: [&str; 4] = ["create", "update", "patch", "recover"];

const OTHER_OPERATIONS: [&str; 6] = ["read", "list", "delete", "scan", "header", "help"];

/// Removes the segment that the KV version 2 API puts after the mount. A record does not give the
/// mount's version, so a version 1 directory named `data` matches in both spellings too.
fn kv_path(path: &str, mount_point: &str, mount_type: &str) -> Option<String> {
    let (segment, secret) = path.strip_prefix(mount_point)?.split_once('/')?;
    (mount_type == "kv" && KV_SEGMENTS.contains(&segment)).then(|| format!("{mount_point}{secret}"))
}

const KV_SEGMENTS: [&str; 7] =
    ["data", "delete", "destroy", "detailed-metadata", "metadata", "subkeys", "undelete"];
