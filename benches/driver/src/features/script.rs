//! Parses the files of `benches/features/`, whose README describes the format.

use std::fs;
use std::path::Path;

/// Statements that share variables, and run once for each size.
pub(super) struct Group {
    pub(super) name: String,
    pub(super) sizes: Option<Sizes>,
    pub(super) statements: Vec<Statement>,
}

pub(super) struct Sizes {
    pub(super) small: usize,
    pub(super) large: usize,
    pub(super) unit: String,
}

pub(super) enum Statement {
    /// Names the products to which the following statements apply.
    Only(Vec<String>),
    Service(String),
    Prepare(Preparation),
    Row(Row),
}

/// A statement that is not timed.
pub(super) enum Preparation {
    Join { name: String, separator: String, text: String },
    File { name: String, text: String },
    Do(String),
    Until(String),
    Fill { clients: usize, action: String },
}

pub(super) struct Row {
    pub(super) title: String,
    pub(super) before: Vec<String>,
    pub(super) timed: String,
    pub(super) after: Vec<String>,
}

/// Reads every `.txt` file of a directory, in the order of their names.
pub(super) fn read(directory: &Path) -> Result<Vec<Group>, String> {
    let entries = fs::read_dir(directory);
    let entries = entries.map_err(|error| format!("{}: {error}", directory.display()))?;
    let mut files: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
    files.retain(|file| file.extension().is_some_and(|extension| extension == "txt"));
    files.sort();
    let mut groups = Vec::new();
    for file in files {
        let text = fs::read_to_string(&file).map_err(|error| error.to_string());
        let parsed = text.and_then(|text| parse(&text));
        groups.extend(parsed.map_err(|error| format!("{}: {error}", file.display()))?);
    }
    let mut titles = std::collections::BTreeSet::new();
    let repeated =
        groups.iter().flat_map(Group::rows).find(|row| !titles.insert(row.title.clone()));
    match repeated {
        Some(row) => Err(format!("two rows have the title {:?}", row.title)),
        None => Ok(groups),
    }
}

pub(super) fn parse(text: &str) -> Result<Vec<Group>, String> {
    let mut groups: Vec<Group> = Vec::new();
    for (index, line) in text.lines().enumerate() {
        let added = match (word(line), groups.last_mut()) {
            (("" | "#", _), _) => Ok(()),
            (("group", rest), _) => Group::new(rest).map(|group| groups.push(group)),
            ((keyword, rest), Some(group)) => group.add(keyword, rest),
            (_, None) => Err("a statement must be in a group".to_owned()),
        };
        added.map_err(|error| format!("line {}: {error}", index + 1))?;
    }
    let unchecked = groups.iter().flat_map(Group::rows).find(|row| !row.timed.contains(" => "));
    match unchecked {
        Some(row) => Err(format!("the row {:?} needs a `time` line with a check", row.title)),
        None => Ok(groups),
    }
}

impl Group {
    fn new(text: &str) -> Result<Self, String> {
        let (name, rest) = word(text);
        let (small, rest) = word(rest);
        let (large, unit) = word(rest);
        let sizes = match (small.parse(), large.parse()) {
            (Ok(small), Ok(large)) => Some(Sizes { small, large, unit: unit.to_owned() }),
            _ if small.is_empty() => None,
            _ => return Err("write `group NAME` or `group NAME SMALL LARGE UNIT`".to_owned()),
        };
        Ok(Self { name: name.to_owned(), sizes, statements: Vec::new() })
    }

    fn add(&mut self, keyword: &str, rest: &str) -> Result<(), String> {
        if let Some(Statement::Row(row)) = self.statements.last_mut()
            && matches!(keyword, "time" | "untimed")
        {
            match (keyword, row.timed.is_empty()) {
                ("time", true) => rest.clone_into(&mut row.timed),
                ("time", false) => return Err("a row has only one `time` line".to_owned()),
                (_, true) => row.before.push(rest.to_owned()),
                (_, false) => row.after.push(rest.to_owned()),
            }
            return Ok(());
        }
        self.statements.push(match keyword {
            "only" => Statement::Only(rest.split_whitespace().map(str::to_owned).collect()),
            "service" => Statement::Service(rest.to_owned()),
            "row" => Statement::Row(Row {
                title: rest.to_owned(),
                before: Vec::new(),
                timed: String::new(),
                after: Vec::new(),
            }),
            _ => Statement::Prepare(preparation(keyword, rest)?),
        });
        Ok(())
    }

    pub(super) fn rows(&self) -> impl Iterator<Item = &Row> {
        self.statements.iter().filter_map(|statement| match statement {
            Statement::Row(row) => Some(row),
            _ => None,
        })
    }
}

fn preparation(keyword: &str, rest: &str) -> Result<Preparation, String> {
    let (name, text) = word(rest);
    let (name, text, action) = (name.to_owned(), text.to_owned(), rest.to_owned());
    Ok(match keyword {
        "join" => Preparation::Join { name, separator: ",".to_owned(), text },
        "concat" => Preparation::Join { name, separator: String::new(), text },
        "file" => Preparation::File { name, text },
        "do" => Preparation::Do(action),
        "until" => Preparation::Until(action),
        "fill" => Preparation::Fill { clients: FILL_CLIENTS, action },
        "repeat" => Preparation::Fill { clients: 1, action },
        _ => return Err(format!("unexpected `{keyword}`")),
    })
}

/// Splits a text after its first word.
pub(super) fn word(text: &str) -> (&str, &str) {
    let text = text.trim();
    text.split_once(' ').map_or((text, ""), |(first, rest)| (first, rest.trim_start()))
}

const FILL_CLIENTS: usize = 16;
