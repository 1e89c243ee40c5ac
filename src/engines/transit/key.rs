//! A named key. Its settings are one record, and each of its versions is another.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use strongroom_base::clock::Timestamp;
use strongroom_sdk::framework::Call;
use strongroom_sdk::request::Error;
use strongroom_sdk::txn::{Scope, is_default};

use super::derivation::{Kdf, NonceRule};
use super::key_type::KeyType;
use super::material::{StoredVersion, Version};

#[derive(Clone, Debug, Deserialize, Serialize)]
pub(super) struct Key {
    pub(super) name: String,
    pub(super) kind: KeyType,
    pub(super) latest: u32,
    /// Versions before it are gone for good; 0: none is.
    #[serde(default)]
    pub(super) min_available: u32,
    /// Versions before it decrypt and verify nothing.
    pub(super) min_decryption: u32,
    /// Versions before it encrypt and sign nothing; 0: the newest alone, unless one is asked for.
    #[serde(default)]
    pub(super) min_encryption: u32,
    #[serde(default)]
    pub(super) deletion_allowed: bool,
    #[serde(default)]
    pub(super) derived: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) kdf: Kdf,
    #[serde(default)]
    pub(super) convergent: bool,
    /// The version of convergent encryption that early releases of Vault fixed for a whole key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) convergent_version: Option<i8>,
    #[serde(default)]
    pub(super) exportable: bool,
    #[serde(default)]
    pub(super) allow_plaintext_backup: bool,
    /// Seconds; 0: never.
    #[serde(default)]
    pub(super) auto_rotate_period: u64,
    /// The newest version came from outside.
    #[serde(default)]
    pub(super) imported: bool,
    #[serde(default)]
    pub(super) allow_imported_rotation: bool,
    /// Of `hmac` keys.
    #[serde(default)]
    pub(super) hmac_bytes: Option<usize>,
    pub(super) rotated: Timestamp,
    #[serde(default)]
    pub(super) soft_deleted: bool,
    /// The last backup that the source of a migration recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) backup_info: Option<Milestone>,
    /// The last restore that the source of a migration recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) restore_info: Option<Milestone>,
}

/// When something happened to a key, and its latest version then.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
pub(super) struct Milestone {
    pub(super) time: Timestamp,
    pub(super) version: u32,
}

impl Key {
    pub(super) fn new(name: &str, kind: KeyType, now: Timestamp) -> Self {
        Self {
            name: name.to_owned(),
            kind,
            latest: 0,
            min_available: 0,
            min_decryption: 1,
            min_encryption: 0,
            deletion_allowed: false,
            derived: false,
            kdf: Kdf::Hkdf,
            convergent: false,
            convergent_version: None,
            exportable: false,
            allow_plaintext_backup: false,
            auto_rotate_period: 0,
            imported: false,
            allow_imported_rotation: false,
            hmac_bytes: None,
            rotated: now,
            soft_deleted: false,
            backup_info: None,
            restore_info: None,
        }
    }

    /// Rotated first, where its period is over.
    ///
    /// # Errors
    /// [`Error::BadRequest`] where there is none.
    pub(super) async fn load(call: &mut Call<'_>, name: &str) -> Result<Arc<Self>, Error> {
        Self::find(call, name).await?.ok_or_else(|| Error::bad_request(NO_KEY))?.in_use()
    }

    /// # Errors
    /// [`Error::BadRequest`] where it is soft-deleted.
    pub(super) fn in_use(self: Arc<Self>) -> Result<Arc<Self>, Error> {
        if self.soft_deleted {
            return Err(Error::bad_request("the key is soft-deleted: restore it to use it"));
        }
        Ok(self)
    }

    /// As [`Self::load`], whatever became of it.
    ///
    /// # Errors
    /// Where the store cannot be read.
    pub(super) async fn find(call: &mut Call<'_>, name: &str) -> Result<Option<Arc<Self>>, Error> {
        check_name(name)?;
        let Some(key) = call.storage.get_shared::<Self>(&path(name))? else {
            return Ok(None);
        };
        if !key.is_rotation_due(call.now) {
            return Ok(Some(key));
        }
        let mut key = Self::clone(&key);
        key.rotate(call).await?;
        key.save(call)?;
        Ok(Some(Arc::new(key)))
    }

    /// Without a rotation: also for who may not do anything with it.
    ///
    /// # Errors
    /// Where the store cannot be read.
    pub(super) fn exists(call: &mut Call<'_>, name: &str) -> Result<bool, Error> {
        check_name(name)?;
        Ok(call.storage.get_shared::<Self>(&path(name))?.is_some())
    }

    pub(super) fn save(&self, call: &mut Call<'_>) -> Result<(), Error> {
        call.storage.put(&path(&self.name), self)
    }

    /// Stores the key with one version for each of [`Self::numbers`].
    pub(super) fn save_with(
        &self,
        storage: &mut Scope<'_>,
        versions: &[StoredVersion],
    ) -> Result<(), Error> {
        for (number, version) in self.numbers().zip(versions) {
            storage.put(&version_path(&self.name, number), version)?;
        }
        storage.put(&path(&self.name), self)
    }

    /// Returns whether clients choose the nonces, as [`NonceRule::Vault1`] requires.
    pub(super) fn takes_nonces(&self) -> bool {
        self.convergent && self.convergent_version == Some(1)
    }

    /// Returns the rule of a new version. Clients that send nonces must be able to go on doing so.
    fn next_nonce_rule(&self, call: &Call<'_>) -> Result<NonceRule, Error> {
        if self.takes_nonces() {
            return Ok(NonceRule::Vault1);
        }
        let is_portable = self.convergent && self.kdf == Kdf::Hkdf && knows_vault_keys(call)?;
        Ok(if is_portable { NonceRule::Portable } else { NonceRule::Strongroom })
    }

    /// Where there is no room the newest version stays in use until old ones are trimmed: better
    /// than a key that does nothing at all.
    fn is_rotation_due(&self, now: Timestamp) -> bool {
        self.auto_rotate_period > 0
            && self.has_room()
            && !self.soft_deleted
            && (!self.imported || self.allow_imported_rotation)
            && (self.rotated.plus(Duration::from_secs(self.auto_rotate_period)) <= now
                || self.rotated.is_stranded_beyond(now))
    }

    fn has_room(&self) -> bool {
        self.latest.saturating_sub(self.min_available.max(1)) + 1 < VERSIONS_MAX
    }

    fn check_room(&self) -> Result<(), Error> {
        if self.has_room() {
            return Ok(());
        }
        Err(Error::BadRequest(format!(
            "a key can have at most {VERSIONS_MAX} versions: trim it first"
        )))
    }

    /// A new version, made here. The caller saves the key.
    ///
    /// # Errors
    /// Where it cannot be made.
    pub(super) async fn rotate(&mut self, call: &mut Call<'_>) -> Result<(), Error> {
        self.check_room()?;
        let mut version =
            StoredVersion::generate(self.kind, self.hmac_bytes, call.rng, call.now, call.request)
                .await?;
        version.nonce_rule = self.next_nonce_rule(call)?;
        self.add(call, &version)?;
        self.imported = false;
        Ok(())
    }

    /// The caller saves the key.
    ///
    /// # Errors
    /// [`Error::BadRequest`] where there are too many.
    pub(super) fn add(
        &mut self,
        call: &mut Call<'_>,
        version: &StoredVersion,
    ) -> Result<(), Error> {
        self.check_room()?;
        self.latest += 1;
        self.rotated = call.now;
        call.storage.put(&version_path(&self.name, self.latest), version)
    }

    /// # Errors
    /// Where the record is missing or damaged.
    pub(super) fn version(&self, call: &mut Call<'_>, number: u32) -> Result<Arc<Version>, Error> {
        let version = call.storage.get_shared(&version_path(&self.name, number))?;
        version.ok_or_else(|| Error::internal("a version of a transit key is missing"))
    }

    /// # Errors
    /// As [`Self::version`].
    pub(super) fn stored(&self, call: &mut Call<'_>, number: u32) -> Result<StoredVersion, Error> {
        let version = call.storage.get(&version_path(&self.name, number))?;
        version.ok_or_else(|| Error::internal("a version of a transit key is missing"))
    }

    pub(super) fn save_version(
        &self,
        call: &mut Call<'_>,
        number: u32,
        version: &StoredVersion,
    ) -> Result<(), Error> {
        call.storage.put(&version_path(&self.name, number), version)
    }

    /// Of those that are there the numbers, oldest first.
    pub(super) fn numbers(&self) -> std::ops::RangeInclusive<u32> {
        self.min_available.max(1)..=self.latest
    }

    /// Which version encrypts or signs; 0 asks for the newest.
    ///
    /// # Errors
    /// [`Error::BadRequest`] where it must not.
    pub(super) fn to_encrypt(&self, asked: i64) -> Result<u32, Error> {
        let number = match u32::try_from(asked) {
            Err(_) if asked < 0 => {
                return Err(Error::bad_request("requested version for encryption is negative"));
            }
            Ok(0) => return Ok(self.latest),
            Ok(number) if number <= self.latest => number,
            _ => {
                return Err(Error::bad_request(
                    "requested version for encryption is higher than the latest key version",
                ));
            }
        };
        if number < self.min_encryption.max(self.min_available) {
            return Err(Error::bad_request(
                "requested version for encryption is less than the minimum encryption key version",
            ));
        }
        Ok(number)
    }

    /// Whether a version may decrypt or verify.
    ///
    /// # Errors
    /// [`Error::BadRequest`] where it must not.
    pub(super) fn to_decrypt(&self, number: u32) -> Result<u32, Error> {
        if number > self.latest {
            return Err(Error::bad_request("invalid ciphertext: version is too new"));
        }
        if number < self.min_decryption.max(self.min_available) {
            return Err(Error::bad_request(
                "ciphertext or signature version is disallowed by policy (too old)",
            ));
        }
        Ok(number)
    }

    /// All of it.
    ///
    /// # Errors
    /// Where the store cannot be written.
    pub(super) fn delete(&self, call: &mut Call<'_>) -> Result<(), Error> {
        for number in self.numbers() {
            call.storage.delete(&version_path(&self.name, number))?;
        }
        call.storage.delete(&path(&self.name))
    }

    pub(super) fn delete_version(&self, call: &mut Call<'_>, number: u32) -> Result<(), Error> {
        call.storage.delete(&version_path(&self.name, number))
    }
}

/// # Errors
/// [`Error::BadRequest`] for a name that is none.
pub(super) fn check_name(name: &str) -> Result<(), Error> {
    if name.is_empty() || name.contains('/') || name.len() > NAME_BYTES_MAX {
        return Err(Error::BadRequest(format!(
            "a key name must be 1 to {NAME_BYTES_MAX} bytes long and contain no slash"
        )));
    }
    Ok(())
}

/// Returns whether the cluster has reached [`LEVEL_OF_VAULT_KEYS`].
pub(super) fn knows_vault_keys(call: &Call<'_>) -> Result<bool, Error> {
    Ok(!(1..LEVEL_OF_VAULT_KEYS).contains(&call.storage.feature_level()?))
}

fn path(name: &str) -> String {
    format!("{KEYS}/{name}")
}

/// Ten digits, so that versions list in their order.
fn version_path(name: &str, number: u32) -> String {
    format!("version/{name}/{number:010}")
}

/// From this feature level on, every member knows Vault's backups, derivations and nonce rules.
pub(super) const LEVEL_OF_VAULT_KEYS: u32 = 4;

pub(super) const KEYS: &str = "key";

/// As in Vault: clients look for it.
pub(super) const NO_KEY: &str = "encryption key not found";

/// A key with this many versions gets no further one. A migration or a restore can bring more.
pub(super) const VERSIONS_MAX: u32 = 4096;

const NAME_BYTES_MAX: usize = 512;
