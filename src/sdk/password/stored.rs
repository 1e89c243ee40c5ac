//! A secret text that an engine keeps in its records.

use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use strongroom_base::secret::Secret;

/// A password or key that can be stored. Serializing it gives the plaintext, but it is not printed,
/// it is compared in constant time, and it is wiped when its last clone is dropped.
#[derive(Clone, Debug)]
pub struct Password(Arc<Secret<String>>);

impl Password {
    /// Wraps the text.
    pub fn new(text: impl Into<String>) -> Self {
        Secret::new(text.into()).into()
    }

    /// Returns the plaintext.
    pub fn expose(&self) -> &str {
        self.0.expose()
    }

    /// Returns a copy, for an API that takes ownership.
    pub fn to_secret(&self) -> Secret<String> {
        Secret::new(self.expose().to_owned())
    }

    /// Returns whether there is no password.
    pub fn is_empty(&self) -> bool {
        self.expose().is_empty()
    }
}

impl From<Secret<String>> for Password {
    fn from(secret: Secret<String>) -> Self {
        Self(Arc::new(secret))
    }
}

impl Default for Password {
    fn default() -> Self {
        Self::new("")
    }
}

impl PartialEq for Password {
    fn eq(&self, other: &Self) -> bool {
        self.0.matches(other.expose().as_bytes())
    }
}

impl Serialize for Password {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.expose())
    }
}

impl<'de> Deserialize<'de> for Password {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer).map(Self::new)
    }
}
