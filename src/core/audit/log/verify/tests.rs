use super::*;
use crate::audit::log::{Chain, Link, Style};

const SALT: &[u8] = b"salt";

/// Writes logs as a device does.
struct Log {
    lines: Vec<String>,
    head: Option<Head>,
    segment: u8,
    salt: &'static [u8],
}

impl Log {
    fn new() -> Self {
        Self { lines: Vec::new(), head: None, segment: 0, salt: SALT }
    }

    fn segment(&mut self, records: u64, torn: u64) {
        self.segment += 1;
        let mut chain = Chain::begin(ChainKey::of_salt(self.salt), [self.segment; 8]);
        let link = Link { previous: self.head.clone(), torn, node: "a".into(), ..Link::default() };
        let mut line = link.line("t", "", Style::Json);
        chain.seal(&mut line, Style::Json);
        self.lines.push(line);
        for number in 0..records {
            let mut line = format!("{{\"type\":\"request\",\"n\":{number}}}");
            chain.seal(&mut line, Style::Json);
            self.lines.push(line);
        }
        self.head = chain.head();
    }
}

fn verify(lines: &[String], keys: &[&[u8]], heads: &[Head]) -> Verdict {
    let keys = keys.iter().map(|salt| ChainKey::of_salt(salt)).collect();
    let mut verifier = Verifier::new(keys, heads.to_vec());
    for (at, line) in lines.iter().enumerate() {
        verifier.line("log", at as u64 + 1, line.as_bytes());
    }
    verifier.end()
}

fn told(lines: &[String], keys: &[&[u8]], heads: &[Head]) -> Vec<String> {
    let findings = verify(lines, keys, heads).findings;
    findings.iter().map(ToString::to_string).collect()
}

fn log() -> Log {
    let mut log = Log::new();
    log.segment(4, 0);
    log.segment(4, 0);
    log
}

#[test]
fn a_log_as_written_is_whole() {
    let log = log();
    let verdict = verify(&log.lines, &[SALT], &[log.head.clone().unwrap()]);
    assert!(verdict.is_whole(), "{:?}", verdict.findings);
    assert_eq!((verdict.records, verdict.segments), (10, 2));
    assert_eq!(verdict.last, log.head);
    // A part of it too, where it is known to be one.
    let verdict = verify(&log.lines[2..], &[SALT], &[]);
    assert!(verdict.is_whole());
    assert_eq!(verdict.first.unwrap().number, 3);
}

#[test]
fn what_was_done_to_a_log_is_found_at_its_line() {
    type Change = fn(&mut Vec<String>);
    let rows: &[(&str, Change, &[&str])] = &[
        (
            "changed",
            |lines| lines[2] = lines[2].replace("\"n\":1", "\"n\":9"),
            &["log:3: the record was changed"],
        ),
        ("removed", |lines| drop(lines.remove(2)), &["log:3: record 3 is missing before this one"]),
        (
            "several removed",
            |lines| drop(lines.drain(1..4)),
            &["log:2: records 2 to 4 are missing before this one"],
        ),
        (
            "moved",
            |lines| lines.swap(2, 3),
            &[
                "log:3: record 3 is missing before this one",
                "log:4: record 3 is duplicated or out of order",
            ],
        ),
        (
            "put in",
            |lines| lines.insert(2, "{\"type\":\"request\"}".into()),
            &["log:3: the line is not a record of the chain: it was inserted or damaged"],
        ),
        (
            "copied",
            |lines| lines.insert(3, lines[1].clone()),
            &["log:4: record 2 is duplicated or out of order"],
        ),
        (
            "the end of a segment removed",
            |lines| drop(lines.drain(3..5)),
            &["log:4: this segment says that the previous one ended with record 5 of \
                 0101010101010101, but it ends with record 3 of 0101010101010101"],
        ),
        (
            "a link removed",
            |lines| drop(lines.remove(5)),
            &["log:6: a segment begins here without its first record"],
        ),
        (
            "garbage at the end",
            |lines| lines.push("x".into()),
            &["log:11: the line is not a record of the chain: it was inserted or damaged"],
        ),
    ];
    for (what, change, expected) in rows {
        let mut lines = log().lines;
        change(&mut lines);
        for keys in [&[][..], &[SALT]] {
            assert_eq!(told(&lines, keys, &[]), *expected, "{what}");
        }
    }
}

#[test]
fn whoever_computes_the_rest_anew_is_found_by_key_or_by_a_remembered_head() {
    let honest = log();
    let mut forged = Log { salt: b"guess", ..Log::new() };
    forged.segment(3, 0);
    forged.segment(4, 0);
    assert!(verify(&forged.lines, &[], &[]).is_whole());
    let by_key = told(&forged.lines, &[SALT], &[]);
    assert_eq!(
        by_key,
        ["log:1: the record was not authenticated with this key (likewise up to line 9)"]
    );
    let head = honest.head.clone().unwrap();
    let by_head = told(&forged.lines, &[], std::slice::from_ref(&head));
    assert_eq!(
        by_head,
        [format!(
            "log:9: the record does not match the saved head {head}: it or an earlier one was \
             changed"
        )]
    );
}

#[test]
fn an_end_that_was_cut_off_is_found_by_a_remembered_head() {
    let log = log();
    let head = log.head.clone().unwrap();
    let cut = &log.lines[..8];
    assert!(
        verify(cut, &[SALT], &[]).is_whole(),
        "nothing else tells it from a log that ends there"
    );
    assert_eq!(
        told(cut, &[SALT], std::slice::from_ref(&head)),
        [format!(
            "at the end: record {head} is missing: the log was truncated, or a file was left out"
        )]
    );
}

#[test]
fn a_line_that_a_crash_tore_is_no_finding_where_the_next_segment_tells_of_it() {
    let mut log = Log::new();
    log.segment(2, 0);
    log.lines.push("{\"type\":\"req".into());
    log.segment(2, 12);
    let verdict = verify(&log.lines, &[SALT], &[]);
    assert!(verdict.is_whole(), "{:?}", verdict.findings);
    assert_eq!(verdict.torn, 1);
    // Of another length it is another.
    log.lines[3].push('x');
    assert_eq!(told(&log.lines, &[SALT], &[]).len(), 1);
}

#[test]
fn a_device_that_was_enabled_again_has_another_key() {
    let mut log = Log::new();
    log.segment(2, 0);
    log.salt = b"second";
    log.segment(2, 0);
    assert!(verify(&log.lines, &[SALT, b"second"], &[]).is_whole());
    assert_eq!(
        told(&log.lines, &[SALT], &[]),
        ["log:4: the record was not authenticated with this key (likewise up to line 6)"]
    );
}

#[test]
fn findings_are_bounded() {
    let mut log = Log::new();
    log.segment(2999, 0);
    let lines: Vec<String> = log.lines.into_iter().flat_map(|line| [line, "x".into()]).collect();
    let verdict = verify(&lines, &[], &[]);
    assert_eq!(verdict.findings.len(), FINDINGS_MAX);
    assert_eq!(verdict.further, 2000);
}

#[test]
fn lines_without_a_chain_are_reported_once() {
    let mut lines = vec!["{\"type\":\"request\"}".to_owned(); 3000];
    let verdict = verify(&lines, &[], &[]);
    assert!(verdict.is_inconclusive());
    assert_eq!(
        told(&lines, &[], &[]),
        ["log: the file has no hash chain: Vault or OpenBao wrote it, or it is not an audit log"]
    );
    lines.extend(log().lines);
    let verdict = verify(&lines, &[], &[]);
    assert!(!verdict.is_inconclusive());
    let found: Vec<_> = verdict.findings.iter().map(|it| (&it.what, it.last_line)).collect();
    assert_eq!(found, [(&What::Foreign, Some(3000))]);
}

#[test]
fn the_head_of_another_node_is_told_from_a_truncation() {
    let log = log();
    let head = log.head.clone().unwrap();
    for (owner, is_inconclusive, text) in [
        (Some("b"), true, "belongs to node \"b\", but node \"a\" wrote this log"),
        (Some("a"), false, "is missing: the log was truncated"),
        (None, false, "the head was not read from node \"a\""),
    ] {
        let mut verifier = Verifier::new(Vec::new(), vec![head.clone()]);
        if let Some(owner) = owner {
            verifier.attribute(&head, owner);
        }
        for (line, number) in log.lines[..5].iter().zip(1..) {
            verifier.line("log", number, line.as_bytes());
        }
        let verdict = verifier.end();
        assert_eq!(verdict.is_inconclusive(), is_inconclusive, "{owner:?}");
        assert!(verdict.findings[0].to_string().contains(text), "{:?}", verdict.findings);
    }
}
