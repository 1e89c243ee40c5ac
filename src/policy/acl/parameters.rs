//! What a rule says of a request's parameters.

use serde_json::{Number, Value};

use super::super::parse::Permissions;
use super::Refusal;
use crate::request::Params;

/// `None` where the rule has nothing against them.
///
/// A request without parameters passes but for those that are required, whatever is allowed: as
/// in Vault, where reads would otherwise fail.
pub(super) fn refusal(permissions: &Permissions, params: &Params) -> Option<Refusal> {
    for name in &permissions.required_parameters {
        // Handlers take `null` for nothing.
        if params.get(name).is_none_or(Value::is_null) {
            return Some(Refusal::ParameterRequired(name.clone()));
        }
    }
    let (allowed, denied) = (&permissions.allowed_parameters, &permissions.denied_parameters);
    if allowed.is_empty() && denied.is_empty() {
        return None;
    }
    if let Some(name) = too_costly(permissions, params) {
        return Some(Refusal::ParameterNotAllowed(name.clone()));
    }
    for name in OF_THE_PAST {
        if params.contains_key(name) && limits_version(permissions) && !allowed.contains_key(name) {
            return Some(Refusal::ParameterNotAllowed(name.to_owned()));
        }
    }
    for (name, value) in params {
        // Its values do not matter: as in Vault.
        if denied.contains_key(ANY) {
            return Some(Refusal::ParameterDenied(name.clone()));
        }
        let values = denied.get(&name.to_lowercase());
        if values.is_some_and(|values| is_denied(value, values)) {
            return Some(Refusal::ParameterDenied(name.clone()));
        }
    }
    if allowed.is_empty() {
        return None;
    }
    for (name, value) in params {
        let is_allowed = match allowed.get(&name.to_lowercase()) {
            Some(values) => is_allowed(value, values),
            None => allowed.contains_key(ANY),
        };
        if !is_allowed {
            return Some(Refusal::ParameterNotAllowed(name.clone()));
        }
    }
    None
}

/// Policies that were written for Vault keep a reader from earlier values by `version` alone.
fn limits_version(permissions: &Permissions) -> bool {
    permissions.denied_parameters.contains_key(VERSION)
        || permissions.allowed_parameters.get(VERSION).is_some_and(|values| !values.is_empty())
}

/// The parameter with which more than [`COMPARISONS_MAX`] would be made: each piece of its value meets each of the rule's.
fn too_costly<'p>(permissions: &Permissions, params: &'p Params) -> Option<&'p String> {
    let mut comparisons = 0_usize;
    for (name, value) in params {
        let lower = name.to_lowercase();
        let lists = [&permissions.allowed_parameters, &permissions.denied_parameters];
        let known: usize =
            lists.iter().filter_map(|list| list.get(&lower)).flatten().map(pieces).sum();
        if known > 0 {
            comparisons = comparisons.saturating_add(known.saturating_mul(pieces(value)));
        }
        if comparisons > COMPARISONS_MAX {
            return Some(name);
        }
    }
    None
}

/// One for each value within it, for each comma, and for [`PIECE_BYTES`] of text.
fn pieces(value: &Value) -> usize {
    1 + match value {
        Value::String(text) => text.len() / PIECE_BYTES + text.matches(',').count(),
        Value::Number(number) => number.as_str().len() / PIECE_BYTES,
        Value::Array(elements) => elements.iter().map(pieces).sum(),
        Value::Object(members) => members.values().map(pieces).sum(),
        Value::Null | Value::Bool(_) => 0,
    }
}

/// By `pagination_limit`, as in OpenBao.
pub(super) fn refusal_of_page(permissions: &Permissions, params: &Params) -> Option<Refusal> {
    let (most, name) = (permissions.pagination_limit?, LIMIT.to_owned());
    if permissions.required_parameters.contains(&name) && !params.contains_key(LIMIT) {
        return Some(Refusal::ParameterRequired(name));
    }
    limit(params).is_none_or(|limit| limit > most).then_some(Refusal::ParameterNotAllowed(name))
}

/// How many keys a listing asks for; 0: as many as it may. `None` where that is no such number.
pub(super) fn limit(params: &Params) -> Option<u64> {
    match params.get(LIMIT).map(weak_text).as_deref() {
        None | Some("" | "max") => Some(0),
        Some(text) => text.parse().ok(),
    }
}

const LIMIT: &str = "limit";

const VERSION: &str = "version";

/// These give an earlier version of a secret without naming it.
const OF_THE_PAST: [&str; 2] = ["as_of", "read_snapshot_id"];

/// For one request, on a thread that serves others too.
const COMPARISONS_MAX: usize = 1 << 20;

const PIECE_BYTES: usize = 256;

/// The name that stands for every parameter.
const ANY: &str = "*";

/// Handlers take `"a,b"` for a list: no wildcard reaches over a comma.
fn is_allowed(value: &Value, values: &[Value]) -> bool {
    let commas = |value: &Value| value.as_str().map(|text| text.matches(',').count());
    let is_match = |value: &Value| values.iter().any(|known| matches(value, known));
    let do_all_match = |text: &str| text.split(',').all(|part| is_match(&part.trim().into()));
    values.is_empty()
        || values.iter().any(|known| matches(value, known) && commas(value) == commas(known))
        || is_match(value) && value.as_str().is_some_and(do_all_match)
}

/// Stricter than Vault. Handlers take `"5"` for 5, `"1"` for true, `["a"]` for `"a"`, and some `"A"` for it,
/// so that what is denied in one form is denied in all of them.
fn is_denied(value: &Value, values: &[Value]) -> bool {
    values.is_empty() || values.iter().any(|known| may_mean(value, known))
}

fn may_mean(value: &Value, known: &Value) -> bool {
    match (value, known) {
        _ if matches(value, known) => true,
        (_, Value::Array(all)) if !all.is_empty() => all.iter().all(|known| may_mean(value, known)),
        (Value::Array(elements), _) if !elements.is_empty() => {
            elements.iter().any(|element| may_mean(element, known))
        }
        (Value::Null | Value::Object(_), _) => false,
        _ => {
            let (text, known) = (weak_text(value), weak_text(known));
            let mut parts = text.split(',').map(str::trim).chain([text.as_str()]);
            parts.any(|part| text_may_mean(part, &known))
        }
    }
}

fn text_may_mean(text: &str, known: &str) -> bool {
    let number = match text {
        "t" | "true" => Some(1.0),
        "" | "f" | "false" => Some(0.0),
        _ => text.parse::<f64>().ok(),
    };
    match (number, known) {
        _ if text_matches(text, known) => true,
        (None, _) => false,
        (Some(number), "true" | "false") => (number != 0.0) == (known == "true"),
        (Some(number), _) => known.parse() == Ok(number),
    }
}

fn matches(value: &Value, known: &Value) -> bool {
    match (value, known) {
        (Value::String(value), Value::String(known)) => text_matches(value, known),
        (Value::Number(value), Value::Number(known)) => same_number(value, known),
        _ => value == known,
    }
}

/// `*` is a wildcard at either end, unless it is all there is: as in Vault.
fn text_matches(value: &str, known: &str) -> bool {
    if known.len() < 2 {
        return value == known;
    }
    match (known.strip_prefix('*'), known.strip_suffix('*')) {
        (Some(rest), Some(_)) => value.contains(rest.strip_suffix('*').unwrap_or(rest)),
        (Some(end), None) => value.ends_with(end),
        (None, Some(start)) => value.starts_with(start),
        (None, None) => value == known,
    }
}

/// However they are written.
fn same_number(one: &Number, other: &Number) -> bool {
    match (one.as_i128(), other.as_i128()) {
        (Some(one), Some(other)) => one == other,
        _ => one == other || (one.as_f64().is_some() && one.as_f64() == other.as_f64()),
    }
}

fn weak_text(value: &Value) -> String {
    match value {
        Value::String(text) => text.to_lowercase(),
        Value::Array(elements) if elements.is_empty() => String::new(),
        other => other.to_string(),
    }
}
