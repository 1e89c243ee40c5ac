//! Replaces sensitive values by their HMAC under the device's salt. An auditor can search the log
//! for a known value, but cannot read one from it.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value};
use strongroom_base::crypto::HmacKey;
use strongroom_base::text::{extend_hex, push_hex};
use strongroom_sdk::request::json::write_value;

use super::object::{Object, write_array};
use super::scalars::Scalars;

/// Hashes with one device's salt.
#[derive(Clone)]
pub struct Hasher {
    salt: Vec<u8>,
    key: HmacKey,
}

impl Hasher {
    /// `salt` in base64, as it is stored; `None` where it is not.
    pub fn of_stored(salt: &str) -> Option<Self> {
        let salt = STANDARD.decode(salt).ok().filter(|salt| salt.len() >= SALT_BYTES)?;
        Some(Self { key: HmacKey::new(&salt), salt })
    }

    /// `hmac-sha256:` and 64 hexadecimal digits.
    pub fn hash(&self, text: &str) -> String {
        let mut hash = String::with_capacity(PREFIX.len() + 64);
        hash.push_str(PREFIX);
        push_hex(&mut hash, &self.key.sign(&[text.as_bytes()]));
        hash
    }

    /// Appends the result of [`Self::hash`] as a JSON string.
    pub(super) fn write_hash(&self, line: &mut Vec<u8>, text: &str) {
        line.push(b'"');
        line.extend_from_slice(PREFIX.as_bytes());
        extend_hex(line, &self.key.sign(&[text.as_bytes()]));
        line.push(b'"');
    }

    /// Appends an object in which every string is hashed, and the numbers and booleans that
    /// `scalars` selects, except under the keys in `clear`. Member names and nulls stay.
    pub(super) fn write_all(
        &self,
        line: &mut Vec<u8>,
        data: &Map<String, Value>,
        clear: &[String],
        scalars: Scalars,
    ) {
        Object::write(line, |object| {
            for (key, value) in data {
                let (is_clear, scalars) = (clear.contains(key), scalars.of_member(key));
                let member = Member { hasher: self, clear, is_clear, scalars };
                member.write(object.escaped_member(key), value);
            }
        });
    }

    /// For what else a device derives of its salt.
    pub fn salt(&self) -> &[u8] {
        &self.salt
    }
}

/// How the value of one member is hashed, or each of its items if it is an array.
struct Member<'d> {
    hasher: &'d Hasher,
    clear: &'d [String],
    is_clear: bool,
    scalars: Scalars,
}

impl Member<'_> {
    fn write(&self, line: &mut Vec<u8>, value: &Value) {
        let Self { hasher, clear, is_clear, scalars } = *self;
        match value {
            Value::Array(items) => write_array(line, items, |line, item| self.write(line, item)),
            Value::Object(data) => hasher.write_all(line, data, clear, scalars),
            Value::String(text) if !is_clear => hasher.write_hash(line, text),
            Value::Number(number) if !is_clear && scalars.hashes_numbers() => {
                hasher.write_hash(line, number.as_str());
            }
            Value::Bool(flag) if !is_clear && scalars.hashes_booleans() => {
                hasher.write_hash(line, if *flag { "true" } else { "false" });
            }
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {
                write_value(line, value);
            }
        }
    }
}

impl fmt::Debug for Hasher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Hasher(..)")
    }
}

const PREFIX: &str = "hmac-sha256:";

pub(super) const SALT_BYTES: usize = 32;

#[cfg(test)]
mod tests;
