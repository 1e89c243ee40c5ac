//! Writes JSON that is byte for byte what `serde_json` writes, and checks JSON from clients.
//!
//! `serde_json` examines each byte of a string separately, which costs a tenth of the instructions
//! of a read. Most strings need no escaping, and that can be tested for many bytes at once. The
//! others are left to `serde_json`.

use serde_json::Value;

use super::{Error, Params};

/// The member name that `serde_json` uses to pass a number with all its digits. An object that
/// starts with this member is parsed as a number, or fails to parse.
pub const NUMBER_MEMBER: &str = "$serde_json::private::Number";

/// The memory of one parsed member of an object: its entry, its hash and its value.
pub const MEMBER_BYTES: usize = 160;

/// Refuses the one member name that could be stored but not read back.
///
/// # Errors
/// Returns [`Error::BadRequest`] for [`NUMBER_MEMBER`].
pub fn check_name(name: &str) -> Result<(), Error> {
    if name == NUMBER_MEMBER {
        return Err(Error::BadRequest(format!("the name {name:?} is reserved: choose another")));
    }
    Ok(())
}

/// Applies [`check_name`] to the members of a value at any depth.
///
/// # Errors
/// Fails like [`check_name`].
pub fn check_names(value: &Value) -> Result<(), Error> {
    match value {
        Value::Object(members) => members
            .iter()
            .try_for_each(|(name, value)| check_name(name).and_then(|()| check_names(value))),
        Value::Array(values) => values.iter().try_for_each(check_names),
        _ => Ok(()),
    }
}

/// Checks a string that is about to be parsed as JSON or split at commas. The listener counted it
/// as one value, but a few of its bytes can become hundreds in memory.
///
/// # Errors
/// Returns [`Error::BadRequest`] with the field's name if the string has more than
/// [`TEXT_MEMBERS_MAX`] commas and opening brackets.
pub fn check_text_members(field: &str, text: &str) -> Result<(), Error> {
    if memchr::memchr3_iter(b',', b'[', b'{', text.as_bytes()).nth(TEXT_MEMBERS_MAX).is_some() {
        return Err(Error::BadRequest(format!(
            "{field:?} is one string with more than {TEXT_MEMBERS_MAX} members: send it as a list \
             or a JSON object"
        )));
    }
    Ok(())
}

/// Returns a value as JSON.
pub fn of_value(value: &Value) -> Vec<u8> {
    let mut json = Vec::with_capacity(room_for_value(value));
    write_value(&mut json, value);
    json
}

/// Returns an object as JSON.
pub fn of_object(members: &Params) -> Vec<u8> {
    let mut json = Vec::with_capacity(room_for_object(members));
    write_object(&mut json, members);
    json
}

/// Returns an upper bound of an object's size as JSON, ignoring escapes. It should be tight: a
/// buffer that grows is copied, and one that is too large is still wiped in full.
pub fn room_for_object(members: &Params) -> usize {
    let member = |(name, value): (&String, &Value)| name.len() + 4 + room_for_value(value);
    2 + members.iter().map(member).sum::<usize>()
}

fn room_for_value(value: &Value) -> usize {
    match value {
        Value::Object(members) => room_for_object(members),
        Value::Array(values) => 2 + values.len() + values.iter().map(room_for_value).sum::<usize>(),
        Value::String(text) => 2 + text.len(),
        Value::Number(number) => number.as_str().len(),
        Value::Null | Value::Bool(_) => "false".len(),
    }
}

/// Appends an object as JSON.
pub fn write_object(json: &mut Vec<u8>, members: &Params) {
    json.push(b'{');
    for (number, (name, value)) in members.iter().enumerate() {
        if number > 0 {
            json.push(b',');
        }
        write_text(json, name);
        json.push(b':');
        write_value(json, value);
    }
    json.push(b'}');
}

/// Appends a value as JSON.
pub fn write_value(json: &mut Vec<u8>, value: &Value) {
    match value {
        Value::Object(members) => write_object(json, members),
        Value::Array(values) => {
            json.push(b'[');
            for (number, value) in values.iter().enumerate() {
                if number > 0 {
                    json.push(b',');
                }
                write_value(json, value);
            }
            json.push(b']');
        }
        Value::String(text) => write_text(json, text),
        // Writing to a vector cannot fail.
        Value::Null | Value::Bool(_) | Value::Number(_) => drop(serde_json::to_writer(json, value)),
    }
}

/// Appends a string as JSON.
pub fn write_text(json: &mut Vec<u8>, text: &str) {
    if needs_escape(text) {
        return drop(serde_json::to_writer(json, text));
    }
    json.push(b'"');
    json.extend_from_slice(text.as_bytes());
    json.push(b'"');
}

/// It does not stop at the first match, so that the compiler can vectorize the loop.
fn needs_escape(text: &str) -> bool {
    let mut found = false;
    for byte in text.as_bytes() {
        found |= is_escaped(*byte);
    }
    found
}

/// Returns the number of bytes that would need escaping in a JSON string.
pub(super) fn count_escapes(text: &str) -> usize {
    // Summing into bytes lets the CPU process the most at once.
    let count = |piece: &[u8]| piece.iter().map(|byte| u8::from(is_escaped(*byte))).sum::<u8>();
    text.as_bytes().chunks(224).map(|piece| usize::from(count(piece))).sum()
}

/// See RFC 8259, section 7.
fn is_escaped(byte: u8) -> bool {
    (byte < b' ') | (byte == b'"') | (byte == b'\\')
}

/// The number of members that one string may hold. Parsed, they take up to 3 MB outside the
/// listener's budget for bodies.
pub const TEXT_MEMBERS_MAX: usize = 10_000;

#[cfg(test)]
mod tests;
