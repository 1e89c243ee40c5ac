//! Writes Vault's response envelope, for clients and for wrapping tokens. The order of its members
//! is part of the API, because shell scripts depend on it.

use bytes::Bytes;
use serde::Serialize;

use super::reply::{Auth, Body, Reply, WrapInfo};
use super::{Params, json};

/// Returns the reply in its envelope as JSON. A bare or raw body is omitted.
pub fn envelope(reply: &Reply, request_id: &str) -> Vec<u8> {
    write(reply, request_id, written(reply).as_ref()).0
}

/// Like [`envelope`], but it does not copy large data that is already JSON. That data is returned
/// separately, with the offset in the text where it belongs.
pub fn envelope_around(reply: &Reply, request_id: &str) -> (Vec<u8>, Option<(usize, Bytes)>) {
    match written(reply) {
        Some(data) if data.len() > COPIED_BYTES_MAX => {
            // With empty data, the offset of its end is also the offset of its start.
            let (text, place) = write(reply, request_id, Some(&Bytes::new()));
            (text, Some((place, data)))
        }
        data => (write(reply, request_id, data.as_ref()).0, None),
    }
}

/// Returns the members of `data` as JSON, each followed by a comma, to go before the envelope's own.
/// It leaves out those that have the name of one of the envelope's.
pub fn members_before_envelope(data: &Params) -> Vec<u8> {
    let mut text = Vec::with_capacity(json::room_for_object(data));
    for (name, value) in data.iter().filter(|(name, _)| !MEMBERS.contains(&name.as_str())) {
        json::write_text(&mut text, name);
        text.push(b':');
        json::write_value(&mut text, value);
        text.push(b',');
    }
    text
}

/// Returns the reply's data if it is already JSON.
fn written(reply: &Reply) -> Option<Bytes> {
    match &reply.body {
        Body::Keys(keys) => Some(keys.to_json()),
        Body::Written(data) => Some(data.clone()),
        Body::Data(_) | Body::Empty | Body::Bare(_) | Body::Raw(_) => None,
    }
}

/// Returns the envelope, and the offset at which its data ends.
fn write(reply: &Reply, request_id: &str, written: Option<&Bytes>) -> (Vec<u8>, usize) {
    let mut text = Vec::with_capacity(room_for(reply, written));
    let lease = reply.lease.as_deref();
    let mut object = Object::begin(&mut text);
    object.add("request_id", request_id);
    object.add("lease_id", lease.map_or("", |lease| &lease.id));
    object.add("renewable", lease.is_some_and(|lease| lease.renewable));
    object.add("lease_duration", lease.map_or(0, |lease| lease.ttl.as_secs()));
    match (&reply.body, written) {
        (_, Some(data)) => object.member("data").extend_from_slice(data),
        (Body::Data(data), None) => json::write_object(object.member("data"), data),
        (_, None) => object.add("data", NULL),
    }
    let place = object.text.len();
    object.nest("wrap_info", reply.wrap_info.as_deref(), wrap_info);
    object.add("warnings", Some(&reply.warnings).filter(|warnings| !warnings.is_empty()));
    object.nest("auth", reply.auth.as_deref(), auth);
    object.add("mount_type", &reply.mount_type);
    object.end();
    (text, place)
}

/// Returns a capacity that fits most envelopes. Growing a buffer copies it and wipes the old one.
fn room_for(reply: &Reply, written: Option<&Bytes>) -> usize {
    let data = match &reply.body {
        Body::Data(data) => json::room_for_object(data),
        _ => written.map_or(0, Bytes::len),
    };
    ENVELOPE_BYTES + data + if reply.auth.is_some() { AUTH_BYTES } else { 0 }
}

fn auth(object: &mut Object<'_>, auth: &Auth) {
    object.add("client_token", &auth.client_token);
    object.add("accessor", &auth.accessor);
    // As in Vault, a login that waits for a second factor has no policies and no token type yet.
    let is_issued = auth.mfa_requirement.is_none();
    object.add("policies", is_issued.then_some(&auth.policies));
    if !auth.token_policies.is_empty() {
        object.add("token_policies", &auth.token_policies);
    }
    if !auth.identity_policies.is_empty() {
        object.add("identity_policies", &auth.identity_policies);
    }
    object.add("metadata", Some(&auth.metadata).filter(|metadata| !metadata.is_empty()));
    object.add("lease_duration", auth.ttl.as_secs());
    object.add("renewable", auth.renewable);
    object.add("entity_id", &auth.entity_id);
    if is_issued {
        object.add("token_type", auth.token_type);
    } else {
        object.add("token_type", "default");
    }
    object.add("orphan", auth.orphan);
    object.add("mfa_requirement", &auth.mfa_requirement);
    object.add("num_uses", auth.num_uses);
}

fn wrap_info(object: &mut Object<'_>, wrapping: &WrapInfo) {
    object.add("token", &wrapping.token);
    object.add("accessor", &wrapping.accessor);
    object.add("ttl", wrapping.ttl.as_secs());
    object.add("creation_time", wrapping.creation_time.rfc3339());
    object.add("creation_path", &wrapping.creation_path);
    if let Some(accessor) = wrapping.wrapped_accessor.as_ref().filter(|text| !text.is_empty()) {
        object.add("wrapped_accessor", accessor);
    }
}

/// Writes a JSON object. serde can embed existing JSON only with the `raw_value` feature, which
/// would give one more member name a special meaning in clients' input.
struct Object<'t> {
    text: &'t mut Vec<u8>,
    has_members: bool,
}

impl<'t> Object<'t> {
    fn begin(text: &'t mut Vec<u8>) -> Self {
        text.push(b'{');
        Self { text, has_members: false }
    }

    /// Writes a member's name, which must need no escaping, and returns the buffer for its value.
    fn member(&mut self, name: &'static str) -> &mut Vec<u8> {
        if std::mem::replace(&mut self.has_members, true) {
            self.text.push(b',');
        }
        self.text.push(b'"');
        self.text.extend_from_slice(name.as_bytes());
        self.text.extend_from_slice(b"\":");
        self.text
    }

    fn add(&mut self, name: &'static str, value: impl Serialize) {
        // Serialization cannot fail, because all map keys are strings.
        drop(serde_json::to_writer(self.member(name), &value));
    }

    fn nest<T>(&mut self, name: &'static str, of: Option<&T>, fill: fn(&mut Object<'_>, &T)) {
        let Some(of) = of else { return self.add(name, NULL) };
        let mut inner = Object::begin(self.member(name));
        fill(&mut inner, of);
        inner.end();
    }

    fn end(self) {
        self.text.push(b'}');
    }
}

/// The names of the members that [`write`] writes.
const MEMBERS: [&str; 9] = [
    "request_id",
    "lease_id",
    "renewable",
    "lease_duration",
    "data",
    "wrap_info",
    "warnings",
    "auth",
    "mount_type",
];

const NULL: Option<bool> = None;

/// Smaller data is cheap to copy. The copy also frees the buffer in which it came from the active
/// node before the client has read it.
const COPIED_BYTES_MAX: usize = 8 << 10;

const ENVELOPE_BYTES: usize = 320;
const AUTH_BYTES: usize = 512;
