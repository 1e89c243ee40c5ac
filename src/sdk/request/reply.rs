//! The successful result of a request.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use strongroom_base::budget::{Share, UNCOUNTED_BYTES_MAX};
use strongroom_base::clock::Timestamp;

use super::json::room_for_object;
use super::{FollowUp, Keys, Lease, MfaRequirement, Params};

/// A handler's reply. [`super::envelope`] writes it in Vault's format.
#[derive(Debug, Default)]
pub struct Reply {
    /// The response's data.
    pub body: Body,
    /// The warnings for the client.
    pub warnings: Vec<String>,
    /// A new or renewed token.
    pub auth: Option<Box<Auth>>,
    /// The lease, if the data is a leased secret.
    pub lease: Option<Box<Lease>>,
    /// The wrapping token, if the response was wrapped.
    pub wrap_info: Option<Box<WrapInfo>>,
    /// An HTTP status to send instead of 200 or 204.
    pub status: Option<u16>,
    /// Further response headers, with names in lower case.
    pub headers: BTreeMap<String, String>,
    /// The type of the mount that answered, such as `kv`.
    pub mount_type: String,
    /// Work that the pipeline still has to do.
    pub follow_up: Option<FollowUp>,
    /// The memory that is reserved for a large body until it has been sent.
    pub memory: Option<Share>,
}

/// The body of a reply.
#[derive(Debug, Default)]
pub enum Body {
    /// No body. The status is 204, or 404 for a read.
    #[default]
    Empty,
    /// The envelope's `data`.
    Data(Map<String, Value>),
    /// Data that consists only of `{"keys": […]}`.
    Keys(Keys),
    /// Data that is already JSON and is sent without parsing, such as a stored secret or the active
    /// node's answer to a standby. Audit does parse it. It must never be a client's unchecked
    /// bytes.
    Written(Bytes),
    /// JSON without an envelope, as from `sys/health` and `sys/seal-status`.
    Bare(Value),
    /// Bytes with their own content type.
    Raw(RawBody),
}

/// A body that is sent as it is.
#[derive(Debug)]
pub struct RawBody {
    /// The value of the `Content-Type` header.
    pub content_type: String,
    /// The body.
    pub bytes: Bytes,
}

impl Reply {
    /// Returns the approximate size of the body, if it is large enough to need [`Self::memory`].
    pub fn counted_bytes(&self) -> Option<usize> {
        let bytes = match &self.body {
            Body::Data(data) | Body::Bare(Value::Object(data)) => room_for_object(data),
            Body::Keys(keys) => keys.bytes(),
            Body::Written(data) => data.len(),
            Body::Raw(raw) => raw.bytes.len(),
            Body::Empty | Body::Bare(_) => 0,
        };
        (bytes > UNCOUNTED_BYTES_MAX).then_some(bytes)
    }

    /// Returns a reply with this data.
    pub fn data(data: Map<String, Value>) -> Self {
        Self { body: Body::Data(data), ..Self::default() }
    }

    /// Returns a reply whose data is the serialized value.
    ///
    /// # Errors
    /// Fails if the value does not serialize to an object.
    pub fn of<T: Serialize>(value: &T) -> Result<Self, super::Error> {
        match serde_json::to_value(value).map_err(super::Error::internal)? {
            Value::Object(data) => Ok(Self::data(data)),
            _ => Err(super::Error::internal("a reply's data is not an object")),
        }
    }

    /// Like [`Self::of`], but it writes the JSON at once, which is much cheaper for large data. The
    /// value must serialize to an object.
    ///
    /// # Errors
    /// Fails if the value cannot be serialized.
    pub fn written<T: Serialize>(value: &T) -> Result<Self, super::Error> {
        let text = serde_json::to_vec(value).map_err(super::Error::internal)?;
        Ok(Self { body: Body::Written(text.into()), ..Self::default() })
    }

    /// Returns a reply that is the serialized value, without an envelope.
    ///
    /// # Errors
    /// Fails if the value cannot be serialized.
    pub fn bare<T: Serialize>(value: &T) -> Result<Self, super::Error> {
        let value = serde_json::to_value(value).map_err(super::Error::internal)?;
        Ok(Self { body: Body::Bare(value), ..Self::default() })
    }

    /// Returns a listing of these names. See [`Keys`].
    pub fn keys(names: Vec<String>) -> Self {
        Keys::from_iter(names).into()
    }

    /// Adds a warning.
    #[must_use]
    pub fn warn(mut self, warning: impl Into<String>) -> Self {
        self.warnings.push(warning.into());
        self
    }

    /// Returns whether the reply has no body, token, lease, wrapping token or warning.
    pub fn is_empty(&self) -> bool {
        matches!(self.body, Body::Empty)
            && self.auth.is_none()
            && self.lease.is_none()
            && self.wrap_info.is_none()
            && self.warnings.is_empty()
    }
}

/// An empty listing becomes an empty body, and so a 404.
impl From<Keys> for Reply {
    fn from(keys: Keys) -> Self {
        let body = if keys.is_empty() { Body::Empty } else { Body::Keys(keys) };
        Self { body, ..Self::default() }
    }
}

/// Vault's two types of token.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum TokenType {
    /// A self-contained token, which is not stored and cannot be revoked.
    Batch,
    /// A stored token.
    #[default]
    Service,
}

/// A token that was just created or renewed. A login handler leaves `client_token` empty, and the
/// pipeline creates the token in the same transaction. It is stored while a login waits for a second
/// factor.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub struct Auth {
    /// The token.
    pub client_token: String,
    /// The token's accessor.
    pub accessor: String,
    /// The policies of the token and of its identity.
    pub policies: Vec<String>,
    /// The token's own policies.
    pub token_policies: Vec<String>,
    /// The policies of the token's identity.
    pub identity_policies: Vec<String>,
    /// The token's metadata.
    pub metadata: BTreeMap<String, String>,
    /// The token's TTL.
    pub ttl: Duration,
    /// Whether the token can be renewed.
    pub renewable: bool,
    /// The ID of the token's entity, or empty if it has none.
    pub entity_id: String,
    /// The token's type.
    pub token_type: TokenType,
    /// Whether the token has no parent.
    pub orphan: bool,
    /// How often the token can be used, or 0 for no limit.
    pub num_uses: u64,
    /// The token's display name.
    pub display_name: String,
    /// A maximum lifetime that also applies to a periodic token, or zero for none.
    pub explicit_max_ttl: Duration,
    /// The maximum lifetime of a login that is not periodic, or zero for the mount's.
    pub max_ttl: Duration,
    /// Whether a login's token omits the `default` policy.
    pub no_default_policy: bool,
    /// The period of a periodic token, or zero.
    pub period: Duration,
    /// The CIDR blocks that the token may be used from. An empty list allows all.
    pub bound_cidrs: Vec<String>,
    /// The user's name in the auth method, or empty if there is none.
    pub alias_name: String,
    /// The auth method's metadata about the user. It is stored on the alias, for policy templates.
    pub alias_metadata: BTreeMap<String, String>,
    /// The role's `alias_metadata`, which templates see as the alias's custom metadata.
    pub role_metadata: BTreeMap<String, String>,
    /// The names of the user's groups in the auth method.
    pub group_aliases: Vec<String>,
    /// The data that the auth method receives again at a renewal, such as the role's name.
    pub internal: Params,
    /// What the login needs before it gets a token. Only the pipeline sets this, and it then leaves
    /// all other fields empty.
    pub mfa_requirement: Option<Box<MfaRequirement>>,
}

impl Auth {
    /// The key in [`Self::internal`] of the alias name that Vault or OpenBao would give this login.
    /// An auth method whose own names differ sets it, so that a migrated user keeps their entity.
    pub const SOURCE_ALIAS_NAME: &str = "source_alias_name";
}

/// The wrapping token that replaces a wrapped response.
#[derive(Clone, Debug)]
pub struct WrapInfo {
    /// The wrapping token.
    pub token: String,
    /// The wrapping token's accessor.
    pub accessor: String,
    /// The wrapping token's TTL.
    pub ttl: Duration,
    /// When the response was wrapped.
    pub creation_time: Timestamp,
    /// The path of the request whose response was wrapped.
    pub creation_path: String,
    /// The accessor of the token or secret ID inside, if there is one.
    pub wrapped_accessor: Option<String>,
}
