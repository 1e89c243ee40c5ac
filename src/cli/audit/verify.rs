//! The `audit verify` command.

use std::path::PathBuf;

use serde_json::{Value, json};
use strongroom_core::audit::log::{ChainKey, Head, Verdict, Verifier};

use super::lines;
use crate::document;
use crate::failure::{Failure, REMOTE};
use crate::format::Format;
use crate::help::examples;
use crate::session::Session;

/// Verify the integrity of an audit log
///
/// This command locates records that were changed, removed, reordered or inserted. Pass the files
/// of one device on one node, oldest first. They may be gzipped.
///
/// Without -key, it detects simple edits. With -key, it also detects a recomputed hash chain.
/// Detecting truncation requires a -head that you saved earlier. `read sys/audit-chain/PATH` shows
/// the key and the current head. The exit code is 2 if the log is not intact, or cannot be
/// verified.
#[derive(clap::Args)]
#[command(after_help = examples(&["audit verify -key=@chain.key audit.log.1.gz audit.log"]))]
pub(crate) struct Args {
    /// Audit log files, or - for standard input.
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Chain key of the device, as 64 hexadecimal digits or @FILE. May be repeated, because a
    /// device gets a new key each time it is enabled.
    #[arg(long, value_name = "KEY", action = clap::ArgAction::Append)]
    key: Vec<String>,
    /// Previously saved chain head, as segment:number:hash or node:segment:number:hash. May be
    /// repeated.
    #[arg(long, value_name = "HEAD", action = clap::ArgAction::Append)]
    head: Vec<String>,
}

pub(crate) fn run(session: &mut Session<'_, '_>, args: &Args) -> Result<(), Failure> {
    session.refuse_raw()?;
    let mut keys = Vec::new();
    for key in &args.key {
        let text = match key.strip_prefix('@') {
            Some(path) => document::read(path)
                .map_err(|error| Failure::local(format!("Error reading {path}: {error}")))?,
            None => key.clone(),
        };
        keys.push(text.parse::<ChainKey>().map_err(Failure::local)?);
    }
    let heads = args.head.iter().map(|text| saved_head(text)).collect::<Result<Vec<_>, _>>()?;
    let mut verifier = Verifier::new(keys, heads.iter().map(|(_, head)| head.clone()).collect());
    for (node, head) in &heads {
        if let Some(node) = node {
            verifier.attribute(head, node);
        }
    }
    lines::each(&args.files, session.io, |file, number, line| verifier.line(file, number, line))?;
    let verdict = verifier.end();
    let is_whole = verdict.is_whole();
    if is_whole && verdict.records == 0 {
        return Err(lines::empty(&args.files));
    }
    match session.format {
        Format::Table => print(session, &verdict, !args.key.is_empty())?,
        _ => session.print_value(&value(&verdict))?,
    }
    if is_whole { Ok(()) } else { Err(Failure::silent(REMOTE)) }
}

/// Parses a head, and the name of its node if that comes first. The name may contain colons.
fn saved_head(text: &str) -> Result<(Option<&str>, Head), Failure> {
    let text = document::trimmed(text);
    let node = text.rsplitn(4, ':').nth(3);
    let head = node.and_then(|node| text.get(node.len() + 1..)).unwrap_or(text);
    Ok((node, head.parse::<Head>().map_err(Failure::local)?))
}

fn print(session: &mut Session<'_, '_>, verdict: &Verdict, by_key: bool) -> Result<(), Failure> {
    let Verdict { records, segments, torn, first, last, findings, further } = verdict;
    for finding in findings {
        session.io.print(&finding.to_string())?;
    }
    if *further > 0 {
        session.io.print(&format!("and {further} more"))?;
    }
    let checked = if by_key { "hashes and key" } else { "hashes only: pass -key for a full check" };
    session.io.print(&format!("{records} records in {segments} segments ({checked})"))?;
    if *torn > 0 {
        session
            .io
            .print(&format!("{torn} lines were truncated by a crash, which the log records"))?;
    }
    if let (Some(first), Some(last)) = (first, last) {
        if first.number > 1 {
            let number = first.number;
            session.io.print(&format!("the log starts at record {number} of its segment"))?;
        }
        session.io.print(&format!("head {last}"))?;
    }
    session.io.print(if findings.is_empty() {
        "The log is intact."
    } else if verdict.is_inconclusive() {
        "The log could NOT be verified."
    } else {
        "The log is NOT intact."
    })
}

fn value(verdict: &Verdict) -> Value {
    let findings: Vec<Value> = verdict
        .findings
        .iter()
        .map(|finding| {
            json!({
                "file": finding.place.as_ref().map(|place| &place.file),
                "line": finding.place.as_ref().map(|place| place.line),
                "last_line": finding.last_line,
                "what": finding.what.to_string(),
            })
        })
        .collect();
    json!({
        "whole": verdict.is_whole(),
        "records": verdict.records,
        "segments": verdict.segments,
        "torn": verdict.torn,
        "first": verdict.first.as_ref().map(ToString::to_string),
        "head": verdict.last.as_ref().map(ToString::to_string),
        "findings": findings,
        "further_findings": verdict.further,
    })
}
