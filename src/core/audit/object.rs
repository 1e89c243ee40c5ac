//! Writes the objects of an audit record, byte for byte as `serde_json` would.
//!
//! A record consists mostly of fixed names and of hashes. `serde_json` would examine each of their
//! bytes for escapes.

use serde::Serialize;
use strongroom_sdk::request::json::write_text;

/// A JSON object that is being appended to a line.
pub(super) struct Object<'l> {
    line: &'l mut Vec<u8>,
    has_members: bool,
}

impl Object<'_> {
    /// Appends an object with the members that `members` adds.
    pub(super) fn write<R>(line: &mut Vec<u8>, members: impl FnOnce(&mut Object<'_>) -> R) -> R {
        line.push(b'{');
        let written = members(&mut Object { line, has_members: false });
        line.push(b'}');
        written
    }

    /// Begins a member whose name needs no escapes. The caller appends one value to the result.
    #[inline]
    pub(super) fn member(&mut self, name: &'static str) -> &mut Vec<u8> {
        self.separate();
        self.line.push(b'"');
        self.line.extend_from_slice(name.as_bytes());
        self.line.extend_from_slice(b"\":");
        self.line
    }

    /// Works like [`Self::member`] for any name.
    pub(super) fn escaped_member(&mut self, name: &str) -> &mut Vec<u8> {
        self.separate();
        write_text(self.line, name);
        self.line.push(b':');
        self.line
    }

    pub(super) fn object<R>(
        &mut self,
        name: &'static str,
        members: impl FnOnce(&mut Object<'_>) -> R,
    ) -> R {
        Object::write(self.member(name), members)
    }

    #[inline]
    pub(super) fn text(&mut self, name: &'static str, text: &str) {
        write_text(self.member(name), text);
    }

    pub(super) fn text_unless_empty(&mut self, name: &'static str, text: &str) {
        if !text.is_empty() {
            self.text(name, text);
        }
    }

    /// Adds a value whose maps have strings as keys, so that serializing it cannot fail.
    pub(super) fn value<V: Serialize + ?Sized>(&mut self, name: &'static str, value: &V) {
        let written = serde_json::to_writer(self.member(name), value);
        debug_assert!(written.is_ok(), "{name} cannot be serialized");
    }

    fn separate(&mut self) {
        if std::mem::replace(&mut self.has_members, true) {
            self.line.push(b',');
        }
    }
}

/// Appends an array. `write` appends one value for each item.
pub(super) fn write_array<T>(
    line: &mut Vec<u8>,
    items: impl IntoIterator<Item = T>,
    mut write: impl FnMut(&mut Vec<u8>, T),
) {
    line.push(b'[');
    for (number, item) in items.into_iter().enumerate() {
        if number > 0 {
            line.push(b',');
        }
        write(line, item);
    }
    line.push(b']');
}

#[cfg(test)]
mod tests;
