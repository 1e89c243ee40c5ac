//! Keeps what Vault 2 recorded about who changed a secret before it was imported. This engine adds
//! nothing to it, because the audit log has the same facts.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use strongroom_sdk::txn::is_default;

/// The authors of an imported secret's changes. The maps are by version number.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
#[serde(default)]
pub(super) struct Attribution {
    #[serde(skip_serializing_if = "is_default")]
    pub(super) last_updated_by: Option<Author>,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) created_by: BTreeMap<u64, Author>,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) deleted_by: BTreeMap<u64, Author>,
}

/// The author of one change, as Vault stores and shows it.
#[derive(Clone, Deserialize, PartialEq, Serialize, prost::Message)]
#[serde(default)]
pub(super) struct Author {
    #[prost(string, tag = "1")]
    #[serde(skip_serializing_if = "is_default")]
    actor: String,
    #[prost(string, tag = "2")]
    #[serde(skip_serializing_if = "is_default")]
    operation: String,
    #[prost(string, tag = "3")]
    #[serde(skip_serializing_if = "is_default")]
    entity_id: String,
    #[prost(string, tag = "4")]
    #[serde(skip_serializing_if = "is_default")]
    client_id: String,
}

impl Attribution {
    /// Forgets what a change to the secret has made untrue, and the authors of pruned versions.
    pub(super) fn after_change(&mut self, oldest_version: u64) {
        self.last_updated_by = None;
        self.created_by.retain(|number, _| *number >= oldest_version);
        self.deleted_by.retain(|number, _| *number >= oldest_version);
    }
}
