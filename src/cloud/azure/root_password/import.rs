//! Imports the application password of a mount, and a rotation that Vault has not finished.

use strongroom_base::clock::Timestamp;
use strongroom_sdk::import::{Fields, Import};
use strongroom_sdk::password::Password;
use strongroom_sdk::request::Error;

use super::{ACTIVATE, Activation, Addition, REPLICATION_TIME, fingerprint};
use crate::import::{queue, required};

/// The fields that the configurations of both of Vault's Azure plugins have for their password.
pub(in crate::azure) struct SourcePassword {
    pub(in crate::azure) client_id: String,
    pub(in crate::azure) secret: Option<Password>,
    pub(in crate::azure) ttl: u64,
    pub(in crate::azure) expires: Option<Timestamp>,
}

impl SourcePassword {
    /// Takes the fields, and queues the activation of a password that a rotation has added. That
    /// works even if Vault has removed the old password since the snapshot.
    pub(in crate::azure) fn import(
        import: &mut Import<'_>,
        fields: &mut Fields,
    ) -> Result<Self, Error> {
        fields.ignore_if("client_secret", "");
        fields.ignore_if("new_client_secret", "");
        let current = Self {
            client_id: fields.take("client_id")?,
            secret: fields.optional("client_secret")?,
            ttl: fields.seconds("root_password_ttl")?,
            expires: fields.time("root_password_expiration_date")?,
        };
        let created = fields.time("new_client_secret_created")?.unwrap_or(import.now);
        let expires = fields.time("new_client_secret_expiration_date")?.unwrap_or(import.now);
        if let Some(secret) = fields.optional::<Password>("new_client_secret")? {
            let client_id = current.client_id.clone();
            let old = current.secret.as_ref().map_or("", Password::expose);
            let replaces = fingerprint(&client_id, old);
            // Vault does not keep the password's name, so a rollback finds nothing to remove.
            let name = format!("vault-{}", import.rng.uuid());
            let addition = Addition { client_id, name, is_second_look: true };
            let key_id = required(fields, "new_client_secret_key_id")?;
            let activation = Activation { addition, key_id, secret, expires, replaces };
            queue(import, ACTIVATE, &activation, created.plus(REPLICATION_TIME))?;
        }
        // A rotation lists the passwords to remove, so it needs no ID of the current one.
        fields.ignore(&["client_secret_key_id", "new_client_secret_key_id"]);
        Ok(current)
    }
}

/// The type of Vault's write-ahead entry for a rotation. It holds nothing, because the
/// configuration has the rotation's state.
pub(in crate::azure) const SOURCE_ROTATION: &str = "rotateRootCreds";
