//! Declares and reads configuration blocks, which Vault calls stanzas.
//!
//! The `stanza!` macro generates a struct, its parser and its documentation from one list of keys,
//! so the three cannot drift apart. Each key is a field with a type, a default written as it would
//! be in a file, and a doc comment, which becomes its description in `docs/reference/configuration.md`.

use std::time::Duration;

use super::problem::{Location, Problem, Warning};
use super::sockaddr::Interface;
use super::syntax::{Entry, Node, Value};
use super::unsupported::Unsupported;

/// One key, as the documentation shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyDoc {
    /// Where the key stands, as in `listener "tcp"`; empty for the top level.
    pub stanza: &'static str,
    pub key: &'static str,
    /// What a value must be.
    pub kind: String,
    pub default: Option<&'static str>,
    /// What it does, or why it does nothing.
    pub help: String,
    /// Set for a key of Vault or OpenBao that is not implemented.
    pub unsupported: Option<Unsupported>,
}

/// Collects what is wrong while values are read.
pub struct Reader<'a> {
    pub interfaces: &'a [Interface],
    /// Keys of `storage "raft"` that the environment sets.
    pub(super) raft_overrides: Vec<Entry>,
    /// Whether the storage is `file`.
    pub(super) is_single_node: bool,
    pub problems: Vec<Problem>,
    pub warnings: Vec<Warning>,
}

impl<'a> Reader<'a> {
    pub fn new(interfaces: &'a [Interface], raft_overrides: Vec<Entry>) -> Self {
        let (problems, warnings) = (Vec::new(), Vec::new());
        Self { interfaces, raft_overrides, is_single_node: false, problems, warnings }
    }

    pub fn problem(&mut self, location: &Location, text: String) {
        self.problems.push(Problem { location: location.clone(), text });
    }

    pub fn warn(&mut self, location: &Location, text: String) {
        self.warnings.push(Warning { location: location.clone(), text });
    }
}

/// What one key was given: every entry of that name, in the order of files and lines.
pub struct Found<'a> {
    pub key: &'a str,
    pub entries: Vec<&'a Entry>,
}

impl<'a> Found<'a> {
    pub fn of(key: &'a str, entries: &'a [Entry]) -> Self {
        Self { key, entries: entries.iter().filter(|entry| entry.key == key).collect() }
    }

    /// The last entry, as in Vault; that it hides earlier ones is worth a warning.
    fn last(&self, reader: &mut Reader<'_>) -> Option<&'a Entry> {
        for pair in self.entries.windows(2) {
            if let [hidden, winner] = pair {
                let text = format!("`{}` overrides the one at {}", self.key, hidden.node.location);
                reader.warn(&winner.node.location, text);
            }
        }
        self.entries.last().copied()
    }

    /// Each block; in JSON and after `=` a list of objects is several.
    pub fn blocks(&self, reader: &mut Reader<'_>) -> Vec<Body<'a>> {
        let mut blocks = Vec::new();
        for entry in &self.entries {
            if let Some(label) = entry.labels.first() {
                reader.problem(
                    &entry.node.location,
                    format!("`{}` takes no label, found {label:?}", self.key),
                );
            }
            objects(self.key, &entry.node, reader, &mut blocks);
        }
        blocks
    }
}

/// The object in a node, or the objects in its list.
pub fn objects<'a>(key: &str, node: &'a Node, reader: &mut Reader<'_>, into: &mut Vec<Body<'a>>) {
    match &node.value {
        Value::Object(entries) => into.push(Body { location: node.location.clone(), entries }),
        Value::List(nodes) => {
            for node in nodes {
                match &node.value {
                    Value::Object(entries) => {
                        into.push(Body { location: node.location.clone(), entries });
                    }
                    other => reader.problem(&node.location, not_a_block(key, other)),
                }
            }
        }
        other => reader.problem(&node.location, not_a_block(key, other)),
    }
}

fn not_a_block(key: &str, found: &Value) -> String {
    format!("`{key}` must be a block, found {found}")
}

/// The keys inside a block.
#[derive(Clone)]
pub struct Body<'a> {
    pub location: Location,
    pub entries: &'a [Entry],
}

impl Body<'_> {
    /// Where a key was set, or else where its block begins.
    pub fn location_of(&self, key: &str) -> &Location {
        let last = self.entries.iter().rfind(|entry| entry.key == key);
        last.map_or(&self.location, |entry| &entry.node.location)
    }

    /// Refuses unsupported keys that ask for something, and warns of unknown keys as Vault does.
    pub fn check_other_keys(
        &self,
        stanza: &str,
        known: &[&str],
        unsupported: &[(&str, Unsupported)],
        reader: &mut Reader<'_>,
    ) {
        let inside = if stanza.is_empty() { String::new() } else { format!(" in `{stanza}`") };
        for entry in self.entries {
            let Entry { key, node, .. } = entry;
            if known.contains(&key.as_str()) || (key == "type" && !stanza.is_empty()) {
                continue;
            }
            if let Some((_, rule)) = unsupported.iter().find(|(name, _)| name == key) {
                rule.check(stanza, entry, reader);
                continue;
            }
            let near = known.iter().find(|name| is_near(name, key));
            let meant = near.map(|name| format!(": did you mean `{name}`?")).unwrap_or_default();
            reader.warn(&node.location, format!("unknown key `{key}`{inside}{meant}"));
        }
    }
}

/// A type that a key can have.
pub trait Setting: Sized {
    /// What a value must be, in words.
    fn kind() -> String;

    /// `None` when something was wrong, which is then among the reader's problems.
    fn read(found: &Found<'_>, reader: &mut Reader<'_>) -> Option<Self>;

    /// The value of a key that is not given and has no default; `None` if it must be given.
    fn absent() -> Option<Self> {
        None
    }

    /// Adds the keys inside, if it is a stanza.
    fn document(_into: &mut Vec<KeyDoc>) {}
}

/// What a single value is not.
pub enum Invalid {
    /// Not what `Scalar::EXPECTED` says.
    Kind,
    /// Something more particular, as a part of a sentence about the key.
    Because(String),
}

/// A type that is read from one value.
pub trait Scalar: Sized {
    /// What a value must be, as in "must be …".
    const EXPECTED: &'static str;
    /// Whether a wrong value must not be shown.
    const IS_SECRET: bool = false;

    fn parse(value: &Value, reader: &Reader<'_>) -> Result<Self, Invalid>;
}

impl<T: Scalar> Setting for T {
    fn kind() -> String {
        T::EXPECTED.to_owned()
    }

    fn read(found: &Found<'_>, reader: &mut Reader<'_>) -> Option<Self> {
        let entry = found.last(reader)?;
        let (key, value) = (found.key, &entry.node.value);
        match T::parse(value, reader) {
            Ok(value) => Some(value),
            Err(Invalid::Kind) => {
                let shown = if T::IS_SECRET {
                    "a value of another type".to_owned()
                } else {
                    value.to_string()
                };
                let text = format!("`{key}` must be {}, found {shown}", T::EXPECTED);
                reader.problem(&entry.node.location, text);
                None
            }
            Err(Invalid::Because(text)) => {
                reader.problem(&entry.node.location, format!("`{key}` {text}"));
                None
            }
        }
    }
}

/// Absent unless given.
impl<T: Setting> Setting for Option<T> {
    fn kind() -> String {
        T::kind()
    }

    fn read(found: &Found<'_>, reader: &mut Reader<'_>) -> Option<Self> {
        T::read(found, reader).map(Some)
    }

    fn absent() -> Option<Self> {
        Some(None)
    }

    fn document(into: &mut Vec<KeyDoc>) {
        T::document(into);
    }
}

/// A struct that `stanza!` declares.
pub trait Block: Setting {
    /// Reads one block. It returns `None` if the reader was told of a problem.
    fn read_block(body: &Body<'_>, reader: &mut Reader<'_>) -> Option<Self>;
}

/// A block that may stand several times.
impl<T: Block> Setting for Vec<T> {
    fn kind() -> String {
        "a block, repeatable".to_owned()
    }

    fn read(found: &Found<'_>, reader: &mut Reader<'_>) -> Option<Self> {
        let blocks = found.blocks(reader);
        let read: Vec<_> = blocks.iter().map(|body| T::read_block(body, reader)).collect();
        read.into_iter().collect()
    }

    fn absent() -> Option<Self> {
        Some(Self::new())
    }

    fn document(into: &mut Vec<KeyDoc>) {
        T::document(into);
    }
}

/// A block of a kind that its label tells, as `listener "tcp" { … }` does.
pub struct Labelled<'a> {
    pub label: &'a str,
    pub body: Body<'a>,
}

/// Reads every way to write it: `listener "tcp" { … }`, `listener { tcp { … } }` (which JSON's
/// `{"listener": {"tcp": {…}}}` is), lists of these, and `listener { type = "tcp" … }`.
pub fn labelled<'a>(found: &Found<'a>, reader: &mut Reader<'_>) -> Vec<Labelled<'a>> {
    let mut read = Vec::new();
    for entry in &found.entries {
        let mut bodies = Vec::new();
        objects(found.key, &entry.node, reader, &mut bodies);
        for body in bodies {
            if let Some(label) = entry.labels.first() {
                read.push(Labelled { label, body });
                continue;
            }
            let kind = body.entries.iter().find(|entry| entry.key == "type");
            if let Some(Entry { node: Node { value: Value::Text(label), .. }, .. }) = kind {
                read.push(Labelled { label, body });
                continue;
            }
            for inner in body.entries {
                let mut bodies = Vec::new();
                objects(&inner.key, &inner.node, reader, &mut bodies);
                read.extend(bodies.into_iter().map(|body| Labelled { label: &inner.key, body }));
            }
        }
    }
    read
}

/// What holds between the keys of a stanza.
pub trait Check {
    fn check(&self, _body: &Body<'_>, _reader: &mut Reader<'_>) {}
}

/// For a length of time that would stop everything if it were 0.
pub fn more_than_zero(key: &str, length: Duration, body: &Body<'_>, reader: &mut Reader<'_>) {
    if length.is_zero() {
        reader.problem(body.location_of(key), format!("`{key}` must be more than 0"));
    }
}

/// One key of a stanza, read. As in Vault, empty text is as good as none: charts write it for
/// what nobody has set.
pub fn read_key<T: Setting>(
    key: &str,
    default: Option<&str>,
    body: &Body<'_>,
    reader: &mut Reader<'_>,
) -> Option<T> {
    let mut found = Found::of(key, body.entries);
    found.entries.retain(|entry| match &entry.node.value {
        Value::Null => false,
        Value::Text(text) => !text.is_empty(),
        _ => true,
    });
    if !found.entries.is_empty() {
        return T::read(&found, reader);
    }
    if let Some(default) = default {
        let value = Value::Text(default.to_owned());
        let node = Node { location: Location::whole("the default"), value };
        let entry = Entry { key: key.to_owned(), labels: Vec::new(), node };
        return T::read(&Found { key, entries: vec![&entry] }, reader);
    }
    let absent = T::absent();
    if absent.is_none() {
        reader.problem(&body.location, format!("`{key}` must be set: {}", T::kind()));
    }
    absent
}

/// The last of several blocks of a kind that may stand once.
pub fn last_block<'a>(found: &Found<'a>, reader: &mut Reader<'_>) -> Option<Body<'a>> {
    let mut blocks = found.blocks(reader);
    let last = blocks.pop()?;
    for hidden in blocks {
        let text = format!("`{}` overrides the one at {}", found.key, hidden.location);
        reader.warn(&last.location, text);
    }
    Some(last)
}

/// Whether one letter put in, left out, replaced or two swapped make the one the other.
fn is_near(known: &str, written: &str) -> bool {
    let (left, right) = (known.as_bytes(), written.as_bytes());
    let same = left.iter().zip(right).take_while(|(a, b)| a == b).count();
    let (left, right) =
        (left.get(same..).unwrap_or_default(), right.get(same..).unwrap_or_default());
    let after = |bytes: &'_ [u8], count: usize| bytes.get(count..).map(<[u8]>::to_vec);
    let swapped = left.len() > 1
        && left.first() == right.get(1)
        && left.get(1) == right.first()
        && after(left, 2) == after(right, 2);
    swapped
        || (left.len() == right.len() && after(left, 1) == after(right, 1))
        || after(left, 1).as_deref() == Some(right)
        || after(right, 1).as_deref() == Some(left)
}

/// Declares a stanza. A default stands as it would in a file; a type that is neither optional nor
/// a list and has no default must be given.
#[macro_export]
macro_rules! stanza {
    (
        $(#[doc = $about:literal])*
        pub struct $name:ident in $stanza:literal {
            $( $(#[doc = $help:literal])* $field_vis:vis $field:ident: $type:ty $(= $default:expr)?, )*
        }
        unsupported { $( $other:ident: $rule:expr, )* }
    ) => {
        $(#[doc = $about])*
        #[derive(Debug)]
        pub struct $name {
            $( $(#[doc = $help])* $field_vis $field: $type, )*
        }

        impl $name {
            /// Reads one block.
            pub(crate) fn read_body(
                body: &$crate::stanza::Body<'_>,
                reader: &mut $crate::stanza::Reader<'_>,
            ) -> Option<Self> {
                body.check_other_keys(
                    $stanza,
                    &[$( stringify!($field) ),*],
                    &[$( (stringify!($other), $rule) ),*],
                    reader,
                );
                let before = reader.problems.len();
                $(
                    let $field = $crate::stanza::read_key::<$type>(
                        stringify!($field),
                        None $( .or(Some($default)) )?,
                        body,
                        reader,
                    );
                )*
                let read = Self { $( $field: $field?, )* };
                if reader.problems.len() == before {
                    $crate::stanza::Check::check(&read, body, reader);
                }
                Some(read)
            }
        }

        impl $crate::stanza::Setting for $name {
            fn kind() -> String {
                "a block".to_owned()
            }

            fn read(
                found: &$crate::stanza::Found<'_>,
                reader: &mut $crate::stanza::Reader<'_>,
            ) -> Option<Self> {
                let body = $crate::stanza::last_block(found, reader)?;
                Self::read_body(&body, reader)
            }

            /// With every key at its default, if all have one.
            fn absent() -> Option<Self> {
                let location = $crate::Location::whole("the default");
                let body = $crate::stanza::Body { location, entries: &[] };
                let mut reader = $crate::stanza::Reader::new(&[], Vec::new());
                Self::read_body(&body, &mut reader)
            }

            fn document(into: &mut Vec<$crate::stanza::KeyDoc>) {
                $(
                    into.push($crate::stanza::KeyDoc {
                        stanza: $stanza,
                        key: stringify!($field),
                        kind: <$type as $crate::stanza::Setting>::kind(),
                        default: None $( .or(Some($default)) )?,
                        help: [$( $help ),*].concat().trim().to_owned(),
                        unsupported: None,
                    });
                )*
                $(
                    into.push($crate::stanza::KeyDoc {
                        stanza: $stanza,
                        key: stringify!($other),
                        kind: String::new(),
                        default: None,
                        help: $rule.reason.to_owned(),
                        unsupported: Some($rule),
                    });
                )*
                $( <$type as $crate::stanza::Setting>::document(into); )*
            }
        }

        impl $crate::stanza::Block for $name {
            fn read_block(
                body: &$crate::stanza::Body<'_>,
                reader: &mut $crate::stanza::Reader<'_>,
            ) -> Option<Self> {
                Self::read_body(body, reader)
            }
        }
    };
}

pub use stanza;
