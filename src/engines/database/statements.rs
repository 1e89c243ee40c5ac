//! Parses an operator's statements and substitutes values into them safely.
//!
//! Vault replaces placeholders such as `{{name}}` as plain text, so a value with a quote in it can
//! break out of its string. This module looks at the placeholder's context. Inside quotes, it
//! escapes the value as the database expects. Anywhere else, the value must be a single word.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::Value;
use strongroom_sdk::password::Password;
use strongroom_sdk::request::Error;

/// How a database reads quotes and comments.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Dialect {
    /// With `standard_conforming_strings`.
    Postgres,
    /// MariaDB too; without `NO_BACKSLASH_ESCAPES`.
    Mysql,
}

/// What stands for a word in two pairs of braces.
#[derive(Clone, Copy)]
pub(super) enum Substitution<'v> {
    /// A name or a password: quoted as its place demands.
    Text(&'v str),
    /// Made by this program, of characters that no quotes end at.
    Plain(&'v str),
}

/// A field that takes one text or a list of texts. Unlike other lists it is not split at commas:
/// statements have their own.
///
/// # Errors
/// [`Error::BadRequest`] with the field's name.
pub(super) fn read(field: &str, value: Option<Value>) -> Result<Option<Vec<String>>, Error> {
    let refuse = || {
        Error::BadRequest(format!(
            "Field validation failed: error converting input for field {field:?}: expected a \
             statement, or a list of statements"
        ))
    };
    let list = match value {
        None | Some(Value::Null) => return Ok(None),
        Some(Value::String(text)) if text.is_empty() => Vec::new(),
        Some(Value::String(text)) => vec![text],
        Some(Value::Array(items)) => items
            .into_iter()
            .map(|item| match item {
                Value::String(text) => Ok(text),
                _ => Err(refuse()),
            })
            .collect::<Result<Vec<_>, _>>()?,
        Some(_) => return Err(refuse()),
    };
    let bytes: usize = list.iter().map(String::len).sum();
    if list.len() > STATEMENTS_MAX || bytes > STATEMENTS_BYTES_MAX {
        return Err(Error::BadRequest(format!(
            "{field:?} has more than {STATEMENTS_MAX} statements, or more than \
             {STATEMENTS_BYTES_MAX} bytes"
        )));
    }
    Ok(Some(list))
}

/// Each text may be a statement, several with semicolons, a list in JSON, or base64 of these.
pub(super) fn expand(statements: &[String]) -> Vec<String> {
    let mut expanded = Vec::new();
    for text in statements {
        let decoded = decode(text);
        let text = decoded.as_deref().unwrap_or(text).trim();
        match serde_json::from_str::<Vec<String>>(text) {
            Ok(list) => expanded.extend(list),
            Err(_) => expanded.push(text.to_owned()),
        }
    }
    expanded.retain(|text| !text.trim().trim_matches(';').trim().is_empty());
    expanded
}

/// A statement has blanks; base64 has none.
fn decode(text: &str) -> Option<String> {
    let compact: String = text.split(['\r', '\n']).collect();
    let compact = compact.trim();
    if compact.is_empty() || compact.contains(' ') {
        return None;
    }
    let decoded = String::from_utf8(BASE64.decode(compact).ok()?).ok()?;
    decoded.contains(' ').then_some(decoded)
}

/// A statement with what it is told.
///
/// # Errors
/// [`Error::Failed`] where a value cannot stand where it is to. The value is not told.
pub(super) fn fill(
    dialect: Dialect,
    template: &str,
    fillers: &[(&str, Substitution<'_>)],
) -> Result<Password, Error> {
    let mut filled = String::with_capacity(template.len() + 64);
    let mut place = QuoteContext::Plain;
    let mut rest = template;
    while let Some(letter) = rest.chars().next() {
        if let Some((name, filler, after)) = filler_at(rest, fillers) {
            match filler {
                Substitution::Plain(text) => filled.push_str(text),
                Substitution::Text(text) => place.put(name, text, &mut filled)?,
            }
            rest = after;
            continue;
        }
        let taken = place.advance(dialect, rest, letter);
        filled.push_str(rest.get(..taken).unwrap_or(rest));
        rest = rest.get(taken..).unwrap_or_default();
    }
    Ok(Password::new(filled))
}

/// A text with several statements, one by one: semicolons in quotes and comments do not end them.
pub(super) fn split(dialect: Dialect, text: &str) -> Vec<String> {
    let mut statements = vec![String::new()];
    let mut place = QuoteContext::Plain;
    let mut rest = text;
    while let Some(letter) = rest.chars().next() {
        if letter == ';' && place == QuoteContext::Plain {
            statements.push(String::new());
            rest = rest.get(1..).unwrap_or_default();
            continue;
        }
        let (taken, after) = rest.split_at(place.advance(dialect, rest, letter));
        if let Some(last) = statements.last_mut() {
            last.push_str(taken);
        }
        rest = after;
    }
    statements.retain(|statement| !statement.trim().is_empty());
    statements
}

/// Whether a value of this name is put into any of them.
pub(super) fn mentions(statements: &[String], name: &str) -> bool {
    let place = format!("{{{{{name}}}}}");
    expand(statements).iter().any(|statement| statement.contains(&place))
}

fn filler_at<'r, 'v>(
    rest: &'r str,
    fillers: &[(&'v str, Substitution<'v>)],
) -> Option<(&'v str, Substitution<'v>, &'r str)> {
    let inner = rest.strip_prefix("{{")?;
    fillers.iter().find_map(|(name, filler)| {
        let after = inner.strip_prefix(name)?.strip_prefix("}}")?;
        Some((*name, *filler, after))
    })
}

/// Where in a statement something stands.
#[derive(Clone, Debug, Eq, PartialEq)]
enum QuoteContext {
    Plain,
    /// Within these quotes; whether a backslash has a meaning there.
    Quoted(char, Escapes),
    /// PostgreSQL's `$tag$ … $tag$`, with what ends it.
    Dollar(String),
    Line,
    Block,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Escapes {
    No,
    Backslash,
}

impl QuoteContext {
    /// Moves over the first letter, or what belongs to it; how many bytes that was.
    fn advance(&mut self, dialect: Dialect, rest: &str, letter: char) -> usize {
        let one = letter.len_utf8();
        match self {
            Self::Plain => {
                let (place, taken) = match dialect {
                    Dialect::Postgres => Self::enter_postgres(rest, letter),
                    Dialect::Mysql => Self::enter_mysql(rest, letter),
                };
                *self = place;
                return taken;
            }
            Self::Quoted(_, Escapes::Backslash) if letter == '\\' => {
                let next = rest.chars().nth(1).filter(|next| *next != '{');
                return one + next.map_or(0, char::len_utf8);
            }
            // A doubled one ends and begins again: the same.
            Self::Quoted(quote, _) if letter == *quote => *self = Self::Plain,
            Self::Dollar(end) if rest.starts_with(end.as_str()) => {
                let length = end.len();
                *self = Self::Plain;
                return length;
            }
            Self::Line if letter == '\n' => *self = Self::Plain,
            Self::Block if rest.starts_with("*/") => {
                *self = Self::Plain;
                return 2;
            }
            Self::Quoted(..) | Self::Dollar(_) | Self::Line | Self::Block => {}
        }
        one
    }

    /// Where one is after a letter outside of quotes, and what belonged to that.
    fn enter_postgres(rest: &str, letter: char) -> (Self, usize) {
        match letter {
            'e' | 'E' if rest.get(1..2) == Some("'") => {
                return (Self::Quoted('\'', Escapes::Backslash), 2);
            }
            '\'' | '"' => return (Self::Quoted(letter, Escapes::No), 1),
            '-' if rest.starts_with("--") => return (Self::Line, 2),
            '/' if rest.starts_with("/*") => return (Self::Block, 2),
            '$' => {
                let tag = rest.get(1..).and_then(|inner| inner.split_once('$'));
                let tag = tag.map(|(tag, _)| tag).filter(|tag| is_tag(tag));
                if let Some(tag) = tag {
                    return (Self::Dollar(format!("${tag}$")), tag.len() + 2);
                }
            }
            _ => {}
        }
        (Self::Plain, letter.len_utf8())
    }

    /// `"` may be around a text or a name: a backslash that is doubled in a name stays so, and
    /// ends nothing.
    fn enter_mysql(rest: &str, letter: char) -> (Self, usize) {
        let is_comment = |after: &str| after.is_empty() || after.starts_with(char::is_whitespace);
        match letter {
            '\'' | '"' => (Self::Quoted(letter, Escapes::Backslash), 1),
            '`' => (Self::Quoted(letter, Escapes::No), 1),
            '#' => (Self::Line, 1),
            '-' if rest.strip_prefix("--").is_some_and(is_comment) => (Self::Line, 2),
            // What stands in these is run.
            '/' if rest.starts_with("/*!") => (Self::Plain, 3),
            '/' if rest.starts_with("/*M!") => (Self::Plain, 4),
            '/' if rest.starts_with("/*") => (Self::Block, 2),
            _ => (Self::Plain, letter.len_utf8()),
        }
    }

    fn put(&self, name: &str, text: &str, filled: &mut String) -> Result<(), Error> {
        let refuse = |what: &str| {
            Error::Failed(format!(
                "the value of {{{{{name}}}}} {what}: quote it in the statement, or change how it \
                 is generated"
            ))
        };
        if text.chars().any(char::is_control) {
            return Err(refuse("has control characters"));
        }
        let is_word = |text: &str| {
            text.chars().all(|letter| letter.is_ascii_alphanumeric() || "_.@-".contains(letter))
        };
        match self {
            Self::Quoted(quote, escapes) => {
                let backslashes = filled.chars().rev().take_while(|letter| *letter == '\\').count();
                if *escapes == Escapes::Backslash && backslashes % 2 == 1 {
                    return Err(refuse("follows a backslash"));
                }
                for letter in text.chars() {
                    if letter == *quote || (letter == '\\' && *escapes == Escapes::Backslash) {
                        filled.push(letter);
                    }
                    filled.push(letter);
                }
            }
            // A string inside a `DO` block, or inside a string in it: the depth of quoting is not
            // known. A name is still held to one word, because a caller may have chosen it.
            Self::Dollar(end) if name == "password" && filled.ends_with('\'') => {
                if text.contains(['\'', '\\']) || text.contains(end.as_str()) {
                    return Err(Error::Failed(format!(
                        "the value of {{{{password}}}} contains a quote, a backslash or {end}, \
                         which is not allowed in a dollar-quoted block: change the password \
                         policy"
                    )));
                }
                filled.push_str(text);
            }
            Self::Plain if text.contains("--") => {
                return Err(refuse("would begin a comment outside of quotes"));
            }
            Self::Plain | Self::Dollar(_) | Self::Line | Self::Block => {
                if !is_word(text) {
                    return Err(refuse("has characters that are not safe outside of quotes"));
                }
                filled.push_str(text);
            }
        }
        Ok(())
    }
}

/// Also the empty one.
fn is_tag(tag: &str) -> bool {
    tag.chars().all(|letter| letter.is_alphanumeric() || letter == '_')
        && !tag.starts_with(|letter: char| letter.is_ascii_digit())
}

/// What a database says of a statement, without what was secret in it, in part or in whole.
pub(super) fn redact(text: &str, secrets: &[&str]) -> String {
    let letters: Vec<char> = text.chars().collect();
    let mut hidden = vec![false; letters.len()];
    for secret in secrets {
        let secret: Vec<char> = secret.chars().collect();
        let window = secret.len().min(WINDOW);
        if window == 0 {
            continue;
        }
        for part in secret.windows(window) {
            for (start, found) in letters.windows(window).enumerate() {
                if found == part {
                    hidden.iter_mut().skip(start).take(window).for_each(|hide| *hide = true);
                }
            }
        }
    }
    let mut shown = String::with_capacity(text.len());
    let mut before = false;
    for (letter, hide) in letters.into_iter().zip(hidden) {
        if !hide {
            shown.push(letter);
        } else if !before {
            shown.push_str("***");
        }
        before = hide;
    }
    shown
}

/// So many letters of a secret in a row are not shown.
const WINDOW: usize = 4;

const STATEMENTS_MAX: usize = 256;

const STATEMENTS_BYTES_MAX: usize = 256 * 1024;

#[cfg(test)]
mod tests;
