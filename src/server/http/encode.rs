//! Encodes replies and errors in Vault's wire format.

use bytes::Bytes;
use hyper::StatusCode;
use hyper::header::{self, HeaderMap, HeaderName, HeaderValue};
use serde::Serialize;
use serde_json::{Value, json};
use strongroom_sdk::request::{self, Body, Error, Operation, Params, Reply, wire};

use super::segmented_body::SegmentedBody;
use super::status::{Connection, Refusal};

/// What an answer's form depends on beside the answer.
#[derive(Debug)]
pub(super) struct RequestContext {
    pub(super) request_id: String,
    pub(super) operation: Operation,
    pub(super) path: String,
}

/// Status, headers and body, before the listener adds what every answer has.
pub(super) struct Encoded {
    pub(super) status: StatusCode,
    pub(super) headers: HeaderMap,
    pub(super) body: SegmentedBody,
}

pub(super) fn outcome(outcome: Result<Reply, Error>, asked: &RequestContext) -> Encoded {
    let is_told_by_data = |reply: &Reply| {
        copies_data(&asked.path) || (asked.operation.lists() && !begins_with_a_key(reply))
    };
    let outcome = match outcome {
        Ok(reply) if is_told_by_data(&reply) => {
            wire::with_data_read(reply).map_err(Error::internal)
        }
        outcome => outcome,
    };
    match outcome {
        Ok(reply) => self::reply(reply, asked),
        // As in Vault: without a newline at the end.
        Err(Error::NotFoundWith(reply)) => {
            let reply = *reply;
            let status = status(reply.status.unwrap_or(404));
            let headers = headers_of(&reply);
            let (mut headers, body) = match reply.body {
                Body::Raw(raw) => (with_content_type(headers, &raw.content_type), raw.bytes.into()),
                Body::Bare(value) => (headers, to_bytes(&value, Newline::Without)),
                Body::Data(_) | Body::Keys(_) | Body::Written(_) | Body::Empty => {
                    (headers, envelope(reply, asked, Newline::Without))
                }
            };
            headers.entry(header::CONTENT_TYPE).or_insert(JSON);
            Encoded { status, headers, body }
        }
        Err(error) => {
            if let Error::Internal(source) = &error {
                tracing::error!(request_id = asked.request_id, %source, "internal error");
            }
            let mut encoded = refusal(&Refusal::from(&error));
            if let Error::TooManyWith { headers, .. } = &error {
                add_headers(&mut encoded.headers, headers.iter());
            }
            encoded
        }
    }
}

pub(super) fn refusal(refusal: &Refusal) -> Encoded {
    let mut headers = HeaderMap::from_iter([(header::CONTENT_TYPE, JSON)]);
    if let Some(seconds) = refusal.retry_after_seconds {
        headers.insert(header::RETRY_AFTER, HeaderValue::from(seconds));
    }
    if refusal.connection == Connection::Close {
        headers.insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    let body = to_bytes(&json!({ "errors": refusal.errors }), Newline::With);
    Encoded { status: status(refusal.status), headers, body }
}

/// 307.
pub(super) fn redirect(location: &str) -> Encoded {
    let Ok(value) = HeaderValue::from_bytes(location.as_bytes()) else {
        return refusal(&Refusal::text(400, "the path cannot be redirected"));
    };
    Encoded {
        status: StatusCode::TEMPORARY_REDIRECT,
        headers: HeaderMap::from_iter([(header::CONTENT_TYPE, JSON), (header::LOCATION, value)]),
        body: SegmentedBody::default(),
    }
}

/// 200, without a body.
pub(super) fn nothing() -> Encoded {
    let headers = HeaderMap::from_iter([(header::CONTENT_TYPE, JSON)]);
    Encoded { status: StatusCode::OK, headers, body: SegmentedBody::default() }
}

pub(super) fn text(body: &'static str) -> Encoded {
    let plain = HeaderValue::from_static("text/plain; charset=utf-8");
    Encoded {
        status: StatusCode::OK,
        headers: HeaderMap::from_iter([(header::CONTENT_TYPE, plain)]),
        body: Bytes::from_static(body.as_bytes()).into(),
    }
}

fn reply(reply: Reply, asked: &RequestContext) -> Encoded {
    let is_read =
        asked.operation.lists() || matches!(asked.operation, Operation::Header | Operation::Read);
    if reply.is_empty() && reply.status.is_none() {
        if is_read {
            return with_headers(refusal(&Refusal::from(&Error::NotFound)), headers_of(&reply));
        }
        let mut headers = headers_of(&reply);
        headers.entry(header::CONTENT_TYPE).or_insert(JSON);
        return Encoded { status: StatusCode::NO_CONTENT, headers, body: SegmentedBody::default() };
    }
    let mut headers = headers_of(&reply);
    let code = reply.status;
    // As in Vault: what names its status itself is written without a newline at the end.
    let newline = if code.is_some() { Newline::Without } else { Newline::With };
    let (default, body) = match reply.body {
        Body::Raw(raw) => {
            headers = with_content_type(headers, &raw.content_type);
            (200, raw.bytes.into())
        }
        Body::Bare(value) => (200, to_bytes(&value, Newline::With)),
        Body::Empty if reply.is_empty() => (204, SegmentedBody::default()),
        Body::Empty if lists_nothing(&reply, None, asked) => (404, envelope(reply, asked, newline)),
        Body::Data(ref data) if lists_nothing(&reply, Some(data), asked) && code.is_none() => {
            if reply.warnings.is_empty() {
                return with_headers(refusal(&Refusal::from(&Error::NotFound)), headers);
            }
            (404, envelope(reply, asked, newline))
        }
        Body::Data(_) | Body::Keys(_) | Body::Written(_) | Body::Empty => {
            (200, envelope(reply, asked, newline))
        }
    };
    let status = status(code.unwrap_or(default));
    headers.entry(header::CONTENT_TYPE).or_insert(JSON);
    let body = if status == StatusCode::NO_CONTENT { SegmentedBody::default() } else { body };
    Encoded { status, headers, body }
}

/// Whether a listing is seen to have keys without being read: to read it and
/// write it again costs more than the active node has spent on it.
fn begins_with_a_key(reply: &Reply) -> bool {
    match &reply.body {
        Body::Keys(keys) => !keys.is_empty(),
        Body::Written(data) => data.starts_with(br#"{"keys":[""#),
        Body::Empty | Body::Data(_) | Body::Bare(_) | Body::Raw(_) => false,
    }
}

fn lists_nothing(reply: &Reply, data: Option<&Params>, asked: &RequestContext) -> bool {
    asked.operation.lists()
        && reply.wrap_info.is_none()
        && match data.and_then(|data| data.get("keys")) {
            Some(Value::Array(keys)) => keys.is_empty(),
            Some(Value::Null) | None => true,
            Some(_) => false,
        }
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Newline {
    With,
    Without,
}

fn envelope(reply: Reply, asked: &RequestContext, newline: Newline) -> SegmentedBody {
    // A wrapped answer shows nothing of what is in the wrapping.
    if reply.wrap_info.is_some() {
        let shown = Reply { auth: None, lease: None, body: Body::Empty, ..reply };
        return ended(request::envelope(&shown, ""), newline).into();
    }
    let (text, apart) = request::envelope_around(&reply, &asked.request_id);
    if let Some((place, data)) = apart {
        return SegmentedBody::inserted(ended(text, newline), place, data);
    }
    if let Body::Data(data) = &reply.body
        && copies_data(&asked.path)
    {
        let copy = request::members_before_envelope(data);
        return SegmentedBody::inserted(ended(text, newline), "{".len(), copy.into());
    }
    ended(text, newline).into()
}

/// Paths whose data stood at the top level before there was an envelope: old clients still read it
/// there.
fn copies_data(path: &str) -> bool {
    let Some(path) = path.strip_prefix("sys/") else {
        return false;
    };
    let path = path.strip_suffix('/').unwrap_or(path);
    EXACT.contains(&path) || BELOW.iter().any(|prefix| path.starts_with(prefix))
}

const EXACT: &[&str] = &[
    "audit",
    "auth",
    "config/auditing/request-headers",
    "config/cors",
    "ha-status",
    "key-status",
    "mounts",
    "policy",
    "rekey/backup",
    "rekey/recovery-key-backup",
    "remount",
    "wrapping/wrap",
];

const BELOW: &[&str] = &[
    "audit-hash/",
    "auth/",
    "capabilities",
    "config/auditing/request-headers/",
    "mounts/",
    "policy/",
];

fn headers_of(reply: &Reply) -> HeaderMap {
    let mut headers = HeaderMap::new();
    add_headers(&mut headers, reply.headers.iter());
    headers
}

/// Those that are no valid headers are left out, with a line in the log.
fn add_headers<'a>(headers: &mut HeaderMap, more: impl Iterator<Item = (&'a String, &'a String)>) {
    for (name, value) in more {
        match (HeaderName::from_bytes(name.as_bytes()), HeaderValue::from_bytes(value.as_bytes())) {
            (Ok(name), Ok(value)) => drop(headers.insert(name, value)),
            _ => tracing::warn!(name, "a response header is invalid"),
        }
    }
}

/// Each in the place of what there is of its name.
pub(super) fn set_headers(headers: &mut HeaderMap, more: Vec<(HeaderName, HeaderValue)>) {
    for (name, value) in more {
        headers.insert(name, value);
    }
}

fn with_headers(mut encoded: Encoded, headers: HeaderMap) -> Encoded {
    encoded.headers.extend(headers);
    encoded
}

fn with_content_type(mut headers: HeaderMap, content_type: &str) -> HeaderMap {
    if let Ok(value) = HeaderValue::from_bytes(content_type.as_bytes()) {
        headers.insert(header::CONTENT_TYPE, value);
    }
    headers
}

fn status(code: u16) -> StatusCode {
    StatusCode::from_u16(code).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
}

fn to_bytes(value: &impl Serialize, newline: Newline) -> SegmentedBody {
    // What has text for names can always be written.
    ended(serde_json::to_vec(value).unwrap_or_default(), newline).into()
}

fn ended(mut text: Vec<u8>, newline: Newline) -> Bytes {
    if newline == Newline::With {
        text.push(b'\n');
    }
    Bytes::from(text)
}

const JSON: HeaderValue = HeaderValue::from_static("application/json");

#[cfg(test)]
mod tests;
