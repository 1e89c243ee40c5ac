use std::collections::BTreeMap;
use std::sync::Arc;

/// Who makes a request, as far as templates may speak of it: `{{identity.…}}`.
#[derive(Clone, Debug, Default)]
pub struct Identity {
    pub id: String,
    pub name: String,
    pub metadata: BTreeMap<String, String>,
    /// By the accessor of the mount that knows the entity under it.
    pub aliases: BTreeMap<String, IdentityAlias>,
    /// By id: those that the entity is in, directly or not.
    pub groups: BTreeMap<String, IdentityGroup>,
}

#[derive(Clone, Debug, Default)]
pub struct IdentityAlias {
    pub id: String,
    pub name: String,
    pub metadata: BTreeMap<String, String>,
    pub custom_metadata: BTreeMap<String, String>,
}

#[derive(Clone, Debug, Default)]
pub struct IdentityGroup {
    pub name: String,
    pub metadata: Arc<BTreeMap<String, String>>,
}
