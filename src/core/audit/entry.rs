//! Serializes an audit record in Vault's format. Programs that read audit logs rely on the field
//! names, their order, and which values are hashed.
//!
//! A record is serialized directly from the request and the reply, because building a tree of
//! values first costs more than all the hashing.

use std::borrow::Cow;
use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value, json};
use strongroom_base::crypto::sha256;
use strongroom_sdk::mount::{MountEntry, Table};
use strongroom_sdk::request::json::{write_object, write_text};
use strongroom_sdk::request::wire::{Malformed, parse};
use strongroom_sdk::request::{
    Auth, Body, Caller, Error, MFA_HEADER, Params, Reply, Request, WrapInfo,
};
use x509_parser::prelude::{FromDer as _, X509Certificate};

use super::hash::Hasher;
use super::object::{Object, write_array};
use super::options::Shape;
use super::scalars::Scalars;
use super::{PolicyResults, Record, Side};

/// Request headers that are logged, in lower case, and whether hashed.
pub(super) type Headers = BTreeMap<String, bool>;

/// What decides how a device writes.
pub(super) struct Writing<'w> {
    pub(super) hasher: &'w Hasher,
    pub(super) shape: &'w Shape,
    pub(super) headers: &'w Headers,
}

/// One record, as one device writes it.
struct Entry<'e> {
    writing: &'e Writing<'e>,
    record: &'e Record<'e>,
    /// The caller's token and accessor as JSON strings. Each stands in two places.
    token: Option<Vec<u8>>,
    accessor: Option<Vec<u8>>,
    /// See [`is_excessive`].
    elides_data: bool,
}

impl Writing<'_> {
    /// Appends a record as a JSON object. `time` is in RFC 3339.
    ///
    /// # Errors
    /// Fails if the reply's data is not a JSON object.
    pub(super) fn write(
        &self,
        line: &mut Vec<u8>,
        record: &Record<'_>,
        time: &str,
    ) -> Result<(), Malformed> {
        let shown = |write: fn(&Self, &mut Vec<u8>, &str), text: &str| {
            let mut json = Vec::with_capacity(HASHED_BYTES);
            write(self, &mut json, text);
            json
        };
        let token = record.request.token.as_ref().map(|token| shown(Self::secret, token.expose()));
        let caller = record.caller.filter(|caller| !caller.accessor.is_empty());
        let accessor = caller.map(|caller| shown(Self::accessor, &caller.accessor));
        let entry =
            Entry { writing: self, record, token, accessor, elides_data: is_excessive(record) };
        Object::write(line, |members| entry.members(time, members))
    }

    fn request_headers(&self, sent: &BTreeMap<String, Vec<String>>, request: &mut Object<'_>) {
        if !self.headers.keys().any(|name| sent.contains_key(name)) {
            return;
        }
        request.object("headers", |headers| {
            for (name, hashed) in self.headers {
                let Some(values) = sent.get(name) else { continue };
                // A passcode may still be valid when its request is logged.
                let hashed = *hashed || name == MFA_HEADER;
                write_array(headers.escaped_member(name), values, |line, value| {
                    if hashed { self.secret(line, value) } else { write_text(line, value) }
                });
            }
        });
    }

    fn wrap_info(&self, wrap: &WrapInfo, info: &mut Object<'_>) {
        info.value("ttl", &wrap.ttl.as_secs());
        self.secret(info.member("token"), &wrap.token);
        self.accessor(info.member("accessor"), &wrap.accessor);
        info.text("creation_time", &wrap.creation_time.rfc3339());
        info.text("creation_path", &wrap.creation_path);
        if let Some(accessor) = &wrap.wrapped_accessor {
            self.accessor(info.member("wrapped_accessor"), accessor);
        }
    }

    /// Describes a token that was just created or renewed.
    fn new_auth(&self, new: &Auth, auth: &mut Object<'_>) {
        if !new.client_token.is_empty() {
            self.secret(auth.member("client_token"), &new.client_token);
        }
        if !new.accessor.is_empty() {
            self.accessor(auth.member("accessor"), &new.accessor);
        }
        auth.text_unless_empty("display_name", &new.display_name);
        auth.value("policies", &new.policies);
        auth.value("token_policies", &new.token_policies);
        if !new.identity_policies.is_empty() {
            auth.value("identity_policies", &new.identity_policies);
        }
        if !new.metadata.is_empty() {
            auth.value("metadata", &new.metadata);
        }
        if new.num_uses > 0 {
            auth.value("num_uses", &new.num_uses);
        }
        auth.text_unless_empty("entity_id", &new.entity_id);
        auth.value("token_type", &new.token_type);
        if !new.ttl.is_zero() {
            auth.value("token_ttl", &new.ttl.as_secs());
        }
    }

    fn data(&self, line: &mut Vec<u8>, data: &Params, clear: &[String], scalars: Scalars) {
        if self.shape.log_raw {
            write_object(line, data);
        } else {
            self.hasher.write_all(line, data, clear, scalars);
        }
    }

    fn secret(&self, line: &mut Vec<u8>, text: &str) {
        if self.shape.log_raw { write_text(line, text) } else { self.hasher.write_hash(line, text) }
    }

    fn accessor(&self, line: &mut Vec<u8>, text: &str) {
        if self.shape.hmac_accessor { self.secret(line, text) } else { write_text(line, text) }
    }
}

impl Entry<'_> {
    fn members(&self, time: &str, entry: &mut Object<'_>) -> Result<(), Malformed> {
        let record = self.record;
        entry.text("time", time);
        entry.text("type", record.side.name());
        entry.object("auth", |auth| match (record.caller, &record.side) {
            (Some(caller), _) => self.caller(caller, auth),
            // Whoever logged in is known by the answer alone.
            (None, Side::Response(Ok(Reply { auth: Some(new), .. }))) => {
                self.writing.new_auth(new, auth);
            }
            (None, _) => auth.text("token_type", "default"),
        });
        entry.object("request", |request| self.request(request));
        match record.side {
            Side::Request(_) => {}
            Side::Access(paths) => entry.value("paths", paths),
            Side::Response(_) => entry.object("response", |response| self.response(response))?,
        }
        let error = match &record.side {
            Side::Request(refusal) => refusal.and_then(|error| told(error, record)),
            Side::Response(Err(error)) => told(error, record),
            Side::Access(_) | Side::Response(Ok(_)) => None,
        };
        if let Some(error) = error {
            entry.text("error", &error);
        }
        if let Some(from) = &record.request.forwarded_from {
            entry.text("forwarded_from", from);
        }
        Ok(())
    }

    fn caller(&self, caller: &Caller, auth: &mut Object<'_>) {
        if let Some(token) = &self.token {
            auth.member("client_token").extend_from_slice(token);
        }
        if let Some(accessor) = &self.accessor {
            auth.member("accessor").extend_from_slice(accessor);
        }
        auth.text_unless_empty("display_name", &caller.display_name);
        auth.value("policies", &caller.policies);
        let facts = &caller.facts;
        auth.value("token_policies", &facts.policies);
        let of_identity: Vec<&String> =
            caller.policies.iter().filter(|policy| !facts.policies.contains(policy)).collect();
        if !of_identity.is_empty() {
            auth.value("identity_policies", &of_identity);
        }
        if !caller.elsewhere.is_empty() {
            let of = caller.elsewhere.iter();
            let of = of.map(|of| (of.namespace_id.clone(), json!(of.policies)));
            auth.value("external_namespace_policies", &Map::from_iter(of));
        }
        if let Some(results) = self.record.policies {
            auth.object("policy_results", |shown| policy_results(results, caller, shown));
        }
        if !facts.metadata.is_empty() {
            auth.value("metadata", &facts.metadata);
        }
        auth.text_unless_empty("entity_id", &caller.entity_id);
        if facts.remaining_uses > 0 {
            auth.value("remaining_uses", &facts.remaining_uses);
        }
        auth.value("token_type", &caller.token_type);
        if facts.ttl > 0 {
            auth.value("token_ttl", &facts.ttl);
        }
        auth.text("token_issue_time", &facts.issued.rfc3339_seconds());
    }

    fn request(&self, request: &mut Object<'_>) {
        let (record, asked) = (self.record, self.record.request);
        request.text("id", &asked.id);
        if let Some(caller) = record.caller {
            request.text("client_id", &client_id(caller));
        }
        request.text("operation", record.operation.name());
        if let Some(mount) = record.mount {
            mount_members(mount, "mount_running_version", request);
        }
        if let Some(token) = &self.token {
            request.member("client_token").extend_from_slice(token);
        }
        if let Some(accessor) = &self.accessor {
            request.member("client_token_accessor").extend_from_slice(accessor);
        }
        request.object("namespace", |shown| namespace(asked, shown));
        request.text("path", &asked.path);
        if self.elides_data {
            request.value("data_elided", &true);
        } else if !asked.params.is_empty() && !matches!(record.side, Side::Access(_)) {
            let clear =
                record.mount.map(|mount| mount.config.audit_non_hmac_request_keys.as_slice());
            let (clear, scalars) = (clear.unwrap_or_default(), Scalars::of_request(record));
            self.writing.data(request.member("data"), &asked.params, clear, scalars);
        }
        if let Some(remote) = asked.remote {
            request.value("remote_address", &remote.ip());
            request.value("remote_port", &remote.port());
        }
        if let Some(ttl) = asked.wrap_ttl.filter(|ttl| !ttl.is_zero()) {
            request.value("wrap_ttl", &ttl.as_secs());
        }
        self.writing.request_headers(&asked.headers, request);
        if record.is_repeated {
            request.value("repeated", &true);
        }
        let serial = asked.client_certificates.first().and_then(|der| serial_number(der));
        if let Some(serial) = serial {
            request.text("client_certificate_serial_number", &serial);
        }
    }

    fn response(&self, response: &mut Object<'_>) -> Result<(), Malformed> {
        let (record, writing) = (self.record, self.writing);
        let reply = match &record.side {
            Side::Response(Ok(reply)) => Some(*reply),
            Side::Response(Err(Error::NotFoundWith(reply))) => Some(reply.as_ref()),
            _ => None,
        };
        if let Some(new) = reply.and_then(|reply| reply.auth.as_ref()) {
            response.object("auth", |auth| writing.new_auth(new, auth));
        }
        if let Some(mount) = record.mount {
            mount_members(mount, "mount_running_plugin_version", response);
        }
        let Some(reply) = reply else {
            if let Side::Response(Err(error)) = &record.side
                && let Some(text) = hidden(error)
            {
                response.object("data", |data| writing.secret(data.member("error"), &text));
            }
            return Ok(());
        };
        if let Some(lease) = reply.lease.as_ref().filter(|lease| !lease.id.is_empty()) {
            response.object("secret", |secret| secret.text("lease_id", &lease.id));
        }
        if let Some(data) = self.reply_data(reply)? {
            let clear =
                record.mount.map(|mount| mount.config.audit_non_hmac_response_keys.as_slice());
            let mut clear = Cow::from(clear.unwrap_or_default());
            if matches!(reply.body, Body::Raw(_)) {
                clear.to_mut().push("http_content_type".to_owned());
            }
            writing.data(response.member("data"), &data, &clear, Scalars::of_response(record));
        }
        // They name the parameters that were not known.
        if !reply.warnings.is_empty() && !self.elides_data {
            response.value("warnings", &reply.warnings);
        }
        if let Some(wrap) = &reply.wrap_info {
            response.object("wrap_info", |info| writing.wrap_info(wrap, info));
        }
        Ok(())
    }

    /// Not hashed yet.
    fn reply_data<'r>(&self, reply: &'r Reply) -> Result<Option<Cow<'r, Params>>, Malformed> {
        let counts = self.writing.shape.elide_list_responses && self.record.operation.lists();
        Ok(Some(match &reply.body {
            // What is in the wrapping is not answered.
            _ if reply.wrap_info.is_some() => return Ok(None),
            Body::Empty => return Ok(None),
            Body::Written(data) if counts => Cow::Owned(counted(&parse(data)?)),
            Body::Written(data) => Cow::Owned(parse(data)?),
            Body::Data(data) if counts => Cow::Owned(counted(data)),
            Body::Data(data) | Body::Bare(Value::Object(data)) => Cow::Borrowed(data),
            Body::Keys(keys) if counts => {
                Cow::Owned(Map::from_iter([("keys".to_owned(), keys.len().into())]))
            }
            Body::Keys(keys) => Cow::Owned(keys.to_data()),
            Body::Bare(other) => Cow::Owned(Map::from_iter([("value".to_owned(), other.clone())])),
            Body::Raw(raw) => Cow::Owned(Map::from_iter([
                ("http_content_type".to_owned(), raw.content_type.as_str().into()),
                ("http_raw_body".to_owned(), STANDARD.encode(&raw.bytes).into()),
                ("http_status_code".to_owned(), reply.status.unwrap_or(200).into()),
            ])),
        }))
    }
}

/// Whether a stranger has sent more than is written down for one: names and numbers are not hashed, and
/// a full disk stops all requests. Whoever has logged in by it hides nothing by padding.
fn is_excessive(record: &Record<'_>) -> bool {
    record.caller.is_none()
        && !matches!(record.side, Side::Response(Ok(Reply { auth: Some(_), .. })))
        && weigh_members(&record.request.params) > STRANGER_BYTES_MAX
}

/// Roughly, in bytes, hashed or not.
fn weigh_members(members: &Map<String, Value>) -> usize {
    members.iter().map(|(name, value)| name.len() + weigh(value)).sum()
}

fn weigh(value: &Value) -> usize {
    HASHED_BYTES
        + match value {
            Value::Array(items) => items.iter().map(weigh).sum(),
            Value::Object(members) => weigh_members(members),
            Value::Number(number) => number.as_str().len(),
            Value::String(text) => text.len(),
            Value::Bool(_) | Value::Null => 0,
        }
}

/// How many names instead of which; `key_info` tells of each.
fn counted(data: &Map<String, Value>) -> Map<String, Value> {
    let count = |(name, value): (&String, &Value)| {
        let count = match (name.as_str(), value) {
            ("keys", Value::Array(keys)) => Some(keys.len()),
            ("key_info", Value::Object(info)) => Some(info.len()),
            _ => None,
        };
        (name.clone(), count.map_or_else(|| value.clone(), Value::from))
    };
    data.iter().map(count).collect()
}

fn mount_members(mount: &MountEntry, version: &'static str, members: &mut Object<'_>) {
    let class = match mount.table {
        Table::Auth => "auth",
        Table::Secret => "secret",
    };
    members.text("mount_point", &mount.api_path());
    members.text("mount_type", &mount.kind);
    members.text("mount_accessor", &mount.accessor);
    members.text(version, RUNNING_VERSION);
    members.text("mount_class", class);
}

fn policy_results(results: &PolicyResults, caller: &Caller, shown: &mut Object<'_>) {
    let namespace_id = if caller.namespace.is_empty() { "root" } else { &caller.namespace_id };
    shown.value("allowed", &results.allowed);
    if results.allowed && !results.granting.is_empty() {
        write_array(shown.member("granting_policies"), &results.granting, |line, name| {
            Object::write(line, |policy| {
                policy.text("name", name);
                policy.text("namespace_id", namespace_id);
                policy.text_unless_empty("namespace_path", &caller.namespace);
                policy.text("type", "acl");
            });
        });
    }
    if let Some(rule) = &results.rule {
        shown.text("rule", rule);
    }
    if let Some(refusal) = &results.refusal {
        shown.text("refusal", refusal);
    }
}

/// One that was not found has no id.
fn namespace(asked: &Request, shown: &mut Object<'_>) {
    match (asked.namespace_id.as_str(), asked.namespace.as_str()) {
        ("", "") => shown.text("id", "root"),
        (id, path) => {
            shown.text_unless_empty("id", id);
            shown.text("path", path);
        }
    }
}

/// As Vault counts clients: an entity is one, and so are all tokens without one that have the same
/// policies.
fn client_id(caller: &Caller) -> String {
    if !caller.entity_id.is_empty() {
        return caller.entity_id.clone();
    }
    let namespace_id =
        if caller.namespace_id.is_empty() { "root" } else { caller.namespace_id.as_str() };
    let mut policies = caller.policies.clone();
    policies.sort_unstable();
    STANDARD.encode(sha256(&[policies.join("\x7F").as_bytes(), b"\0", namespace_id.as_bytes()]))
}

/// In decimal, as Go prints it. `None` for a long one: a stranger shows it once, and it would be in each record.
fn serial_number(der: &[u8]) -> Option<String> {
    let (_, certificate) = X509Certificate::from_der(der).ok()?;
    (certificate.raw_serial().len() <= SERIAL_BYTES_MAX).then(|| certificate.serial.to_string())
}

/// What stands in clear: the case, never the text that the caller is told, which may repeat what
/// they sent. `None` where nothing is there, which is no error to Vault.
fn told(error: &Error, record: &Record<'_>) -> Option<String> {
    let is_stranger = record.caller.is_none() && matches!(record.side, Side::Request(_));
    match error {
        Error::NotFound | Error::NotFoundWith(_) | Error::Missing(_) => None,
        // As in Vault: without a token there is no policy that denies.
        Error::Denied if is_stranger => Some(error.case().into()),
        _ => Some(format!("1 error occurred:\n\t* {}\n\n", error.case())),
    }
}

/// What is hashed: the text that the caller is told.
fn hidden(error: &Error) -> Option<String> {
    match error {
        Error::NotFound | Error::Internal(_) => None,
        other => Some(other.to_string()),
    }
}

/// As much as the head of a request may have.
const STRANGER_BYTES_MAX: usize = 64 * 1024;

/// Of a value, with what stands around it.
const HASHED_BYTES: usize = 80;

const RUNNING_VERSION: &str = concat!("v", env!("CARGO_PKG_VERSION"), "+builtin.vault");

/// RFC 5280, section 4.1.2.2, allows 20.
const SERIAL_BYTES_MAX: usize = 64;

#[cfg(test)]
mod tests;
