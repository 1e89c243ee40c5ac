//! The variables of a group, and the checks that set them from a response.

use std::collections::BTreeMap;

use serde_json::Value;

/// Values by name. A string is kept as it is written between JSON's quotes.
#[derive(Clone, Default)]
pub(super) struct Variables(BTreeMap<String, String>);

impl Variables {
    pub(super) fn set(&mut self, name: &str, value: impl Into<Value>) {
        let text = match value.into() {
            value @ Value::String(_) => {
                let quoted = value.to_string();
                quoted[1..quoted.len() - 1].to_owned()
            }
            value => value.to_string(),
        };
        self.set_verbatim(name, text);
    }

    pub(super) fn set_verbatim(&mut self, name: &str, text: String) {
        self.0.insert(name.to_owned(), text);
    }

    /// Replaces each `$name`.
    pub(super) fn expand(&self, template: &str) -> Result<String, String> {
        let mut parts = template.split('$');
        let mut text = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let end = part.find(|next: char| !next.is_ascii_alphanumeric() && next != '_');
            let (name, rest) = part.split_at(end.unwrap_or(part.len()));
            text.push_str(self.0.get(name).ok_or_else(|| format!("${name} is not set"))?);
            text.push_str(rest);
        }
        Ok(text)
    }
}

/// Applies checks to a response, and returns the values that they capture.
pub(super) fn check(checks: &str, status: u16, body: &[u8]) -> Result<Captures, String> {
    let json: Value = serde_json::from_slice(body).unwrap_or_default();
    let text = String::from_utf8_lossy(body);
    let at = |pointer: &str| json.pointer(pointer).filter(|value| !is_empty(value));
    let mut captures = Vec::new();
    for check in checks.split_whitespace() {
        let holds = if let Some(wanted) = check.strip_prefix('~') {
            text.contains(wanted)
        } else if let Some(bytes) = check.strip_prefix('>') {
            bytes.parse().is_ok_and(|bytes: usize| body.len() > bytes)
        } else if let Some((pointer, wanted)) = check.split_once('=') {
            let parsed = serde_json::from_str::<Value>(wanted).ok();
            at(pointer).is_some_and(|value| *value == wanted || parsed.as_ref() == Some(value))
        } else if let Some((pointer, count)) = check.split_once('#') {
            count.parse().is_ok_and(|count: usize| at(pointer).map_or(0, length) >= count)
        } else if let Some((name, pointer)) = check.split_once(':') {
            captures.extend(at(pointer).map(|value| (name.to_owned(), value.clone())));
            at(pointer).is_some()
        } else if check.starts_with('/') {
            at(check).is_some()
        } else {
            check == status.to_string()
        };
        if !holds {
            return Err(format!(
                "expected {check:.100}, got status {status}: {:.400}",
                text.trim()
            ));
        }
    }
    Ok(captures)
}

pub(super) type Captures = Vec<(String, Value)>;

fn is_empty(value: &Value) -> bool {
    !value.is_boolean() && !value.is_number() && length(value) == 0
}

fn length(value: &Value) -> usize {
    match value {
        Value::Array(items) => items.len(),
        Value::Object(fields) => fields.len(),
        Value::String(text) => text.len(),
        _ => 0,
    }
}
