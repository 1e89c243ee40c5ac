//! Requests, replies and errors, as all layers pass them. They do not depend on HTTP, Raft or
//! storage.

mod abridge;
mod envelope;
mod error;
mod external;
mod fields;
mod identity;
pub mod json;
mod keys;
mod lease;
mod mfa;
mod path_access;
mod reply;
pub mod wire;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

pub use abridge::abridge;
pub use envelope::{envelope, envelope_around, members_before_envelope};
pub use error::Error;
pub use external::{ExternalCall, LookupResult, LookupResults};
pub use fields::{RouteFields, Untyped};
pub use identity::{Identity, IdentityAlias, IdentityGroup, LoginAlias};
pub use keys::{Keys, KeysBuilder};
pub use lease::{FollowUp, Lease};
pub use mfa::{MFA_HEADER, MfaChoice, MfaConstraint, MfaCredentials, MfaRequirement};
pub use path_access::PathAccess;
pub use reply::{Auth, Body, RawBody, Reply, TokenType, WrapInfo};
use serde_json::{Map, Value};
use strongroom_base::clock::Timestamp;
use strongroom_base::record::RequestId;
use strongroom_base::secret::Secret;

/// A request's parameters, merged from its query, its body and the path's captures.
pub type Params = Map<String, Value>;

/// The parameter that holds a binary body in base64, such as an OCSP request.
pub const BINARY_BODY: &str = "body";

/// The spellings of a path that its route treats as equal. A policy must apply to all of them.
#[derive(Clone, Copy, Debug, Default)]
pub struct Spelling {
    /// Whether `a/` is the same as `a`. Otherwise the handler decides.
    pub ignores_slash: bool,
    /// Whether captures ignore case.
    pub ignores_case: bool,
}

/// The operation of a request, from its HTTP method or from an internal caller.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Operation {
    /// A write to a path that the route's existence check does not find.
    Create,
    /// DELETE.
    Delete,
    /// HEAD.
    Header,
    /// GET with `?help=1`.
    Help,
    /// LIST, or GET with `?list=true`.
    List,
    /// PATCH.
    Patch,
    /// GET.
    Read,
    /// OpenBao's SCAN, which lists recursively.
    Scan,
    /// Restores a secret from a loaded snapshot.
    Recover,
    /// POST or PUT, unless it is a [`Self::Create`].
    Update,
}

impl Operation {
    /// Returns whether the operation lists names. Its path then ends in a slash.
    pub fn lists(self) -> bool {
        matches!(self, Self::List | Self::Scan)
    }

    /// Returns the operation's name in policies and audit records.
    pub fn name(self) -> &'static str {
        match self {
            Self::Create => "create",
            Self::Delete => "delete",
            Self::Header => "header",
            Self::Help => "help",
            Self::List => "list",
            Self::Patch => "patch",
            Self::Read => "read",
            Self::Scan => "scan",
            Self::Recover => "recover",
            Self::Update => "update",
        }
    }
}

/// One decoded request.
#[derive(Clone, Debug, Default)]
pub struct Request {
    /// A version 4 UUID from the node that the client reached.
    pub id: String,
    /// The ID by which the log recognizes a repetition. With `None`, the request is never repeated
    /// and its outcome is not kept.
    pub known_as: Option<RequestId>,
    /// The operation.
    pub operation: Operation,
    /// The namespace's path with a trailing slash, or empty for the root. Until the pipeline has
    /// resolved it, this is the header's value, and more of it may be in `path`.
    pub namespace: String,
    /// The namespace's ID, which is the suffix of its tokens. It is empty for the root and before
    /// resolution.
    pub namespace_id: String,
    /// The path without `/v1/` or a leading slash. The path of a list ends in a slash.
    pub path: String,
    /// The parameters from the query and the body.
    pub params: Params,
    /// The client's token.
    pub token: Option<Arc<Secret<String>>>,
    /// The value of `X-Vault-Wrap-TTL`.
    pub wrap_ttl: Option<Duration>,
    /// The client's address, as far as trusted proxies report it.
    pub remote: Option<SocketAddr>,
    /// The client's certificate chain in DER, leaf first. Only possession of the leaf's key has
    /// been verified.
    pub client_certificates: Vec<Vec<u8>>,
    /// The headers, with names in lower case. A handler sees only those that its mount is tuned to
    /// pass through.
    pub headers: BTreeMap<String, Vec<String>>,
    /// The node that the client reached, if it forwarded the request.
    pub forwarded_from: Option<String>,
}

/// The authenticated caller of a request.
#[derive(Clone, Debug, Default)]
pub struct Caller {
    /// The digest that the token is stored under, never the token itself. If the token belongs to
    /// an ancestor of the request's namespace, `@` and its `home` follow.
    pub token: String,
    /// The token's namespace as storage names it. See [`crate::txn::Scope::home`].
    pub home: String,
    /// The path of the token's namespace.
    pub namespace: String,
    /// The ID of the token's namespace.
    pub namespace_id: String,
    /// The token's accessor.
    pub accessor: String,
    /// The token's display name.
    pub display_name: String,
    /// The policies of the token and of its identity.
    pub policies: Vec<String>,
    /// The policies of the identity alone.
    pub identity_policies: Vec<String>,
    /// The policies that groups in other namespaces grant there.
    pub elsewhere: Vec<PoliciesElsewhere>,
    /// The ID of the token's entity, or empty if it has none.
    pub entity_id: String,
    /// The token's entity, if it has one.
    pub identity: Option<Arc<Identity>>,
    /// The alias metadata of the login that the token came from.
    pub login_alias: Option<LoginAlias>,
    /// The token's type.
    pub token_type: TokenType,
    /// Whether the token is denied the policies of its entity.
    pub is_confined: bool,
    /// Whether the token has the `root` policy.
    pub is_root: bool,
    /// Whether a policy grants `sudo` on the request's path.
    pub has_sudo: bool,
    /// Further details for the audit log.
    pub facts: TokenFacts,
}

/// The policies that a caller has in a namespace other than its token's.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct PoliciesElsewhere {
    /// That namespace as storage names it. See [`crate::txn::Scope::home`].
    pub home: String,
    /// That namespace's path.
    pub namespace: String,
    /// That namespace's ID.
    pub namespace_id: String,
    /// The names of the policies.
    pub policies: Vec<String>,
}

/// Details of a token that the audit log shows, but that authorization does not use.
#[derive(Clone, Debug, Default)]
pub struct TokenFacts {
    /// The token's own policies, without those of its identity.
    pub policies: Vec<String>,
    /// The token's metadata.
    pub metadata: BTreeMap<String, String>,
    /// The remaining uses including this one, or 0 for no limit.
    pub remaining_uses: u64,
    /// The TTL at creation in seconds, or 0 if the token never expires.
    pub ttl: u64,
    /// When the token was issued.
    pub issued: Timestamp,
}

impl Default for Operation {
    /// The default operation changes nothing.
    fn default() -> Self {
        Self::Read
    }
}
