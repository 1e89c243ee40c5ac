//! How each kind of directory stores passwords.

use serde::{Deserialize, Serialize};

use super::{Change, Operation};

/// The way in which a directory stores passwords.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Schema {
    /// The attribute `userPassword`.
    #[default]
    Openldap,
    /// Active Directory's `unicodePwd`.
    Ad,
    /// A password of IBM's RACF.
    Racf,
    /// A password phrase of IBM's RACF.
    RacfPhrase,
}

impl Schema {
    /// Returns the schema that the field `schema` names: `openldap`, `ad` or `racf`.
    pub fn named(name: &str) -> Option<Self> {
        [Self::Openldap, Self::Ad, Self::Racf].into_iter().find(|schema| schema.name() == name)
    }

    /// Returns the value of the field `schema`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Openldap => "openldap",
            Self::Ad => "ad",
            Self::Racf | Self::RacfPhrase => "racf",
        }
    }

    /// Returns the modifications that replace an entry's password.
    pub(super) fn replacement(self, password: &str) -> Vec<Change> {
        let mut changes = vec![self.change(Operation::Replace, password)];
        if matches!(self, Self::Racf | Self::RacfPhrase) {
            // RACF otherwise demands a change at the next login.
            changes.push(Change::new(Operation::Replace, "racfAttributes", "noexpired"));
        }
        changes
    }

    pub(super) fn change(self, operation: Operation, password: &str) -> Change {
        match self {
            Self::Openldap => Change::new(operation, "userPassword", password),
            Self::Racf => Change::new(operation, "racfPassword", password),
            Self::RacfPhrase => Change::new(operation, "racfPassPhrase", password),
            Self::Ad => {
                let quoted = ["\"", password, "\""].into_iter().flat_map(str::encode_utf16);
                let value: Vec<u8> = quoted.flat_map(u16::to_le_bytes).collect();
                Change::new(operation, "unicodePwd", value)
            }
        }
    }
}
