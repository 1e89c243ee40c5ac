//! A node whose log has lost what others count on does not go on as if it had never had it: it says what
//! is damaged, and ends.

use std::fs;

use memchr::memmem;

use super::logs;
use crate::node::Node;

/// One bit flips in the middle of what the node has committed. It does not run, and is as before
/// afterwards.
pub(crate) async fn is_refused(node: &Node) -> Result<(), String> {
    let folder = node.folder.join("data/raft/log");
    let log = logs::read(&folder)?;
    // At its very end a log may look unfinished, and a short entry may be found elsewhere too.
    let mut rest = log.committed.values().skip(log.committed.len() / 4);
    let entry = rest.find(|entry| entry.payload.len() > UNIQUE);
    let Some(entry) = entry.filter(|_| log.committed.len() >= ENTRIES_MIN) else {
        println!("LEFT OUT, as its log is short: whether {} refuses a damaged one", node.name);
        return Ok(());
    };
    let payload = &entry.payload;
    let text = |error: std::io::Error| error.to_string();
    for file in fs::read_dir(&folder).map_err(text)? {
        let path = file.map_err(text)?.path();
        if path.extension().is_none_or(|extension| extension != "log") {
            continue;
        }
        let whole = fs::read(&path).map_err(text)?;
        let Some(at) = memmem::find(&whole, payload) else { continue };
        let mut damaged = whole.clone();
        if let Some(byte) = damaged.get_mut(at + payload.len() / 2) {
            *byte ^= 1;
        }
        fs::write(&path, damaged).map_err(text)?;
        let started = node.start().await;
        node.kill().await?;
        fs::write(&path, whole).map_err(text)?;
        return judge(&node.name, started, &node.end_of_log());
    }
    Err(format!("{}: its log is not where it is looked for", node.name))
}

/// Of a start with a damaged log, and what the node has `said`.
fn judge(name: &str, started: Result<(), String>, said: &str) -> Result<(), String> {
    match started {
        Err(_) if said.contains("damaged") => Ok(()),
        Err(error) => Err(format!("{name} does not say that its log is damaged: {error}")),
        Ok(()) => Err(format!("{name} starts with a log that is damaged")),
    }
}

/// Bytes of an entry that no other has.
const UNIQUE: usize = 64;

const ENTRIES_MIN: usize = 100;

#[cfg(test)]
mod tests;
