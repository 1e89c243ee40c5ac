//! A secret's metadata record, and the operations that add, change and prune its versions.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use strongroom_base::clock::{Dated, Epoch, Step, Timeline, Timestamp};
use strongroom_base::record::LEVEL_OF_HISTORY_PAGES;
use strongroom_base::rng::Rng;
use strongroom_base::secret::Secret as Hidden;
use strongroom_sdk::event::Event;
use strongroom_sdk::key::{VERSIONS, cohort_at, join_cohort};
use strongroom_sdk::mount::MountEntry;
use strongroom_sdk::request::{Error, Params, json};
use strongroom_sdk::txn::{Scope, is_default};

use super::super::{Change, UPGRADED, unversioned_key};
use super::attribution::{Attribution, Author};
use super::config::Config;
use super::history::{History, PAGE_VERSIONS, newest_at};
use super::rotation::Rotation;

/// A secret's own record: its settings and the metadata of its recent versions.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(super) struct Secret {
    /// Names its versions' records; empty until it has moved from version 1's place.
    id: String,
    /// The records of versions from this one on lie beside others of their second
    /// ([`strongroom_sdk::key::Key::cohort`]): else each has a page of the disk to itself in a checkpoint.
    #[serde(default, skip_serializing_if = "is_default")]
    cohorts_from: Option<u64>,
    /// 0: none was written yet.
    pub(super) current_version: u64,
    /// 0 until the first was pruned, as Vault shows it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) oldest_version: u64,
    pub(super) created: Timestamp,
    pub(super) updated: Timestamp,
    /// 0: the mount's.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) max_versions: u64,
    /// Whether the mount's limit applies instead if it is greater, as it does in Vault. It is set
    /// for an imported secret until its own limit changes, so that no write prunes more than before.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) keeps_mount_versions: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) cas_required: bool,
    /// Seconds; 0: the mount's.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) delete_version_after: i64,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) custom_metadata: BTreeMap<String, String>,
    /// The versions that are not in `history`. The current version is always one of them.
    #[serde(rename = "versions")]
    pub(super) recent: Versions,
    /// The older versions of a secret that has many.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    history: Option<History>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) rotation: Option<Rotation>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) attribution: Attribution,
}

/// The metadata of versions, by their numbers.
pub(super) type Versions = BTreeMap<u64, Version>;

#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
pub(super) struct Version {
    pub(super) created: Timestamp,
    /// Past: deleted. To come: deletes itself then.
    #[serde(default, skip_serializing_if = "is_default")]
    deletion: Option<Timestamp>,
    /// The epoch that `deletion` belongs to.
    #[serde(default, skip_serializing_if = "is_default")]
    epoch: Epoch,
    /// Its data is gone for good.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) destroyed: bool,
}

/// A version as told beside its data.
#[derive(Serialize)]
pub(super) struct VersionMetadata<'s> {
    created_time: String,
    custom_metadata: Option<&'s BTreeMap<String, String>>,
    deletion_time: String,
    destroyed: bool,
    version: u64,
}

/// A secret as `metadata/` shows it.
#[derive(Serialize)]
pub(super) struct Metadata<'s> {
    cas_required: bool,
    created_time: String,
    current_version: u64,
    custom_metadata: Value,
    delete_version_after: String,
    max_versions: u64,
    oldest_version: u64,
    updated_time: String,
    versions: BTreeMap<u64, ListedVersion<'s>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    last_updated_by: Option<&'s Author>,
}

#[derive(Serialize)]
struct ListedVersion<'s> {
    created_time: String,
    deletion_time: String,
    destroyed: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    created_by: Option<&'s Author>,
    #[serde(skip_serializing_if = "Option::is_none")]
    deleted_by: Option<&'s Author>,
}

impl Secret {
    /// One that is not stored yet.
    pub(super) fn new(rng: &dyn Rng, now: Timestamp) -> Self {
        let id = rng.base62(ID_LENGTH);
        Self { id, created: now, updated: now, ..Self::default() }
    }

    pub(super) fn set_max_versions(&mut self, max_versions: u64) {
        self.keeps_mount_versions &= max_versions == self.max_versions;
        self.max_versions = max_versions;
    }

    pub(super) fn load(mount: &mut Scope<'_>, path: &str) -> Result<Option<Self>, Error> {
        if let Some(secret) = mount.get(&metadata_key(path))? {
            return Ok(Some(secret));
        }
        Self::load_unversioned(mount, path)
    }

    /// As [`Self::load`], decrypted and parsed only where it has changed.
    pub(super) fn load_shared(
        mount: &mut Scope<'_>,
        path: &str,
    ) -> Result<Option<Arc<Self>>, Error> {
        match mount.get_shared(&metadata_key(path))? {
            None => Ok(Self::load_unversioned(mount, path)?.map(Arc::new)),
            found => Ok(found),
        }
    }

    /// What is still in version 1's place.
    fn load_unversioned(mount: &mut Scope<'_>, path: &str) -> Result<Option<Self>, Error> {
        let Some(upgraded) = mount.get_shared::<Timestamp>(UPGRADED)? else {
            return Ok(None);
        };
        if mount.get_bytes(&unversioned_key(path))?.is_none() {
            return Ok(None);
        }
        let version = Version::new(*upgraded);
        Ok(Some(Self {
            current_version: 1,
            created: *upgraded,
            updated: *upgraded,
            recent: BTreeMap::from([(1, version)]),
            ..Self::default()
        }))
    }

    /// Whether [`Self::load`] would find one.
    pub(super) fn exists(mount: &mut Scope<'_>, path: &str) -> Result<bool, Error> {
        Ok(mount.exists(&metadata_key(path))?
            || mount.get_shared::<Timestamp>(UPGRADED)?.is_some()
                && mount.exists(&unversioned_key(path))?)
    }

    /// As [`Self::load`]; what is still in version 1's place moves, in the same transaction.
    pub(super) fn load_to_change(
        mount: &mut Scope<'_>,
        rng: &dyn Rng,
        path: &str,
    ) -> Result<Option<Self>, Error> {
        let Some(mut secret) = Self::load(mount, path)? else {
            return Ok(None);
        };
        if secret.id.is_empty() {
            let data = mount.get_bytes(&unversioned_key(path))?;
            secret.id = rng.base62(ID_LENGTH);
            if let Some((data, version)) = data.zip(secret.current()) {
                mount.put_bytes(&secret.version_key(1, version), data)?;
            }
            mount.delete(&unversioned_key(path))?;
            secret.save(mount, path)?;
        }
        Ok(Some(secret))
    }

    /// Returns the event for a change of the secret's versions.
    pub(super) fn event(&self, change: Change, entry: &MountEntry, path: &str) -> Event {
        let event = change.event(entry, path).with("current_version", self.current_version);
        event.with("oldest_version", self.oldest_version)
    }

    /// Writes the secret's record after a change.
    pub(super) fn save(&mut self, mount: &mut Scope<'_>, path: &str) -> Result<(), Error> {
        self.attribution.after_change(self.oldest_version);
        self.write(mount, path)
    }

    /// Writes the secret's record, after moving its older versions to pages if it has many.
    pub(super) fn write(&mut self, mount: &mut Scope<'_>, path: &str) -> Result<(), Error> {
        if self.recent.len() as u64 > PAGE_VERSIONS
            && mount.feature_level()? >= LEVEL_OF_HISTORY_PAGES
        {
            self.history = History::extend(self.history, mount, &self.id, &mut self.recent)?;
        }
        mount.put(&metadata_key(path), &*self)
    }

    /// Returns the current version's metadata, or `None` if no version was written yet.
    pub(super) fn current(&self) -> Option<Version> {
        self.recent.get(&self.current_version).copied()
    }

    /// Returns a version's metadata, or `None` if no such version is kept.
    pub(super) fn version(
        &self,
        mount: &mut Scope<'_>,
        number: u64,
    ) -> Result<Option<Version>, Error> {
        match (self.recent.get(&number), &self.history) {
            (None, Some(history)) => history.version(mount, &self.id, number),
            (found, _) => Ok(found.copied()),
        }
    }

    /// Returns the metadata of every version that is kept.
    pub(super) fn versions(&self, mount: &mut Scope<'_>) -> Result<Versions, Error> {
        let mut all = match &self.history {
            Some(history) => history.all(mount, &self.id)?,
            None => Versions::new(),
        };
        all.extend(&self.recent);
        Ok(all)
    }

    /// A version's data, which must neither be deleted nor destroyed.
    pub(super) fn data(
        &self,
        mount: &mut Scope<'_>,
        path: &str,
        number: u64,
        version: Version,
    ) -> Result<Value, Error> {
        mount.get(&self.data_key(path, number, version))?.ok_or_else(lost)
    }

    /// [`Self::data`] as it is stored: JSON that this program has written.
    pub(super) fn written_data(
        &self,
        mount: &mut Scope<'_>,
        path: &str,
        number: u64,
        version: Version,
    ) -> Result<Hidden<Vec<u8>>, Error> {
        mount.get_bytes(&self.data_key(path, number, version))?.ok_or_else(lost)
    }

    /// Where a version's data is.
    pub(super) fn data_key(&self, path: &str, number: u64, version: Version) -> String {
        if self.id.is_empty() { unversioned_key(path) } else { self.version_key(number, version) }
    }

    /// Adds a version, and prunes those beyond the number that is kept.
    pub(super) fn add(
        &mut self,
        mount: &mut Scope<'_>,
        now: Timestamp,
        config: &Config,
        data: &Value,
    ) -> Result<(), Error> {
        self.current_version += 1;
        let number = self.current_version;
        let mut version = Version::new(now);
        version.delete_at(config.deletion_time(now, self.delete_version_after), mount.timeline());
        self.recent.insert(number, version);
        self.updated = now;
        self.cohorts_from.get_or_insert(number);
        let key = self.version_key(number, version);
        // What a transaction has seen, no node looks up again. It changes with the secret's own record
        // alone, so that nothing more can conflict.
        mount.exists(&key)?;
        mount.put_bytes(&key, Hidden::new(json::of_value(data)))?;
        let at_least = if self.keeps_mount_versions { config.max_versions } else { 0 };
        let kept = config.versions_max(self.max_versions).max(at_least);
        if number - self.oldest_version >= kept {
            self.oldest_version = number - kept + 1;
            self.prune(mount)?;
        }
        Ok(())
    }

    /// Deletes the versions below `oldest_version`.
    fn prune(&mut self, mount: &mut Scope<'_>) -> Result<(), Error> {
        if let Some(history) = self.history {
            let mut pruned = Vec::new();
            self.history = history.prune(mount, &self.id, self.oldest_version, &mut pruned)?;
            // Noting these keys as read would double the size of an entry that prunes many.
            self.delete_data(mount, pruned)?;
        }
        while let Some(oldest) = self.recent.first_entry()
            && *oldest.key() < self.oldest_version
        {
            let (number, version) = oldest.remove_entry();
            let key = self.version_key(number, version);
            if mount.exists(&key)? {
                mount.delete(&key)?;
            }
        }
        Ok(())
    }

    /// Applies `change` to those of the numbered versions that are kept and not destroyed, and
    /// saves the secret if it returned true for any. Deletes the data of those that it destroyed.
    /// Returns the numbers of the versions that it changed.
    pub(super) fn change(
        &mut self,
        mount: &mut Scope<'_>,
        path: &str,
        mut numbers: Vec<u64>,
        change: impl Fn(&mut Version) -> bool,
    ) -> Result<Vec<u64>, Error> {
        numbers.sort_unstable();
        numbers.dedup();
        let mut changed = Vec::new();
        let mut apply = |number: u64, version: &mut Version| {
            let is_changed = !version.destroyed && change(version);
            if is_changed {
                changed.push((number, *version));
            }
            is_changed
        };
        for number in &numbers {
            if let Some(version) = self.recent.get_mut(number) {
                apply(*number, version);
            }
        }
        if let Some(history) = &self.history {
            history.change(mount, &self.id, &numbers, apply)?;
        }
        for (number, version) in changed.iter().filter(|(_, version)| version.destroyed) {
            mount.delete(&self.version_key(*number, *version))?;
        }
        for (number, _) in changed.iter().filter(|(_, version)| !version.destroyed) {
            self.attribution.deleted_by.remove(number);
        }
        if !changed.is_empty() {
            self.save(mount, path)?;
        }
        numbers.clear();
        numbers.extend(changed.iter().map(|(number, _)| *number));
        numbers.sort_unstable();
        Ok(numbers)
    }

    /// Deletes it with all its versions.
    pub(super) fn purge(self, mount: &mut Scope<'_>, path: &str) -> Result<(), Error> {
        self.purge_data(mount)?;
        self.forget(mount, path)
    }

    /// Deletes its versions' data and its pages, wherever its own record is.
    pub(super) fn purge_data(&self, mount: &mut Scope<'_>) -> Result<(), Error> {
        let versions = self.versions(mount)?;
        self.delete_data(mount, versions)?;
        self.history.map_or(Ok(()), |history| history.delete(mount, &self.id))
    }

    fn delete_data(
        &self,
        mount: &mut Scope<'_>,
        versions: impl IntoIterator<Item = (u64, Version)>,
    ) -> Result<(), Error> {
        let mut with_data = versions.into_iter().filter(|(_, version)| !version.destroyed);
        with_data.try_for_each(|(number, version)| mount.delete(&self.version_key(number, version)))
    }

    /// Takes its record away from a path, and leaves what its versions hold.
    pub(super) fn forget(&self, mount: &mut Scope<'_>, path: &str) -> Result<(), Error> {
        mount.delete(&metadata_key(path))
    }

    /// Whether it is still in version 1's place.
    pub(super) fn is_unversioned(&self) -> bool {
        self.id.is_empty()
    }

    /// Makes another secret of it, with these versions, whose data and pages are not written yet.
    pub(super) fn rename(&mut self, id: String, versions: Versions) {
        self.id = id;
        (self.recent, self.history) = (versions, None);
        // Their places would tell the disk when the original's were written.
        self.cohorts_from = None;
    }

    /// Names its versions' records, wherever it is.
    pub(super) fn id(&self) -> &str {
        &self.id
    }

    /// The version that was the newest at a time, be it kept or not any more: `None`.
    pub(super) fn version_at(
        &self,
        mount: &mut Scope<'_>,
        time: Timestamp,
    ) -> Result<Option<u64>, Error> {
        match (newest_at(&self.recent, time), &self.history) {
            (None, Some(history)) => history.version_at(mount, &self.id, time),
            (found, _) => Ok(found),
        }
    }

    /// Returns what a reply says about a version.
    pub(super) fn beside(&self, number: u64, version: Version) -> VersionMetadata<'_> {
        VersionMetadata {
            created_time: version.created.rfc3339(),
            custom_metadata: Some(&self.custom_metadata).filter(|custom| !custom.is_empty()),
            deletion_time: version.deletion_shown(),
            destroyed: version.destroyed,
            version: number,
        }
    }

    /// [`Self::beside`], as a reply's data.
    pub(super) fn shown(&self, number: u64, version: Version) -> Params {
        match serde_json::to_value(self.beside(number, version)) {
            Ok(Value::Object(shown)) => shown,
            _ => Params::new(),
        }
    }

    /// Returns [`Self::shown`] for the current version.
    pub(super) fn current_shown(&self) -> Params {
        self.current().map(|version| self.shown(self.current_version, version)).unwrap_or_default()
    }

    /// Returns the settings and every version, as `metadata/` shows them.
    pub(super) fn metadata(&self, mount: &mut Scope<'_>) -> Result<Metadata<'_>, Error> {
        let Attribution { last_updated_by, created_by, deleted_by } = &self.attribution;
        let listed = |(number, version): (u64, Version)| {
            let listed = ListedVersion {
                created_time: version.created.rfc3339(),
                deletion_time: version.deletion_shown(),
                destroyed: version.destroyed,
                created_by: created_by.get(&number),
                deleted_by: deleted_by.get(&number),
            };
            (number, listed)
        };
        Ok(Metadata {
            cas_required: self.cas_required,
            created_time: self.created.rfc3339(),
            current_version: self.current_version,
            custom_metadata: self.custom_metadata_shown(),
            delete_version_after: super::config::duration_text(self.delete_version_after),
            max_versions: self.max_versions,
            oldest_version: self.oldest_version,
            updated_time: self.updated.rfc3339(),
            versions: self.versions(mount)?.into_iter().map(listed).collect(),
            last_updated_by: last_updated_by.as_ref(),
        })
    }

    pub(super) fn custom_metadata_shown(&self) -> Value {
        if self.custom_metadata.is_empty() { Value::Null } else { json!(self.custom_metadata) }
    }

    fn version_key(&self, number: u64, version: Version) -> String {
        let has_cohort = self.cohorts_from.is_some_and(|first| first <= number);
        let cohort = has_cohort.then(|| cohort_at(version.created));
        let mut key = String::with_capacity(VERSION_KEY_BYTES);
        key.extend([VERSIONS, &self.id, ".", &number.to_string()]);
        join_cohort(key, cohort.as_deref())
    }
}

/// Only a copy is ever converted, because `created` is part of the key of the version's data.
impl Dated for Version {
    fn epoch(&self) -> Epoch {
        self.epoch
    }

    fn set_epoch(&mut self, epoch: Epoch) {
        self.epoch = epoch;
    }

    fn follow(&mut self, step: &Step) {
        self.deletion = self.deletion.map(|deletion| step.deadline(self.created, deletion));
        self.created = step.event(self.created);
    }
}

impl Version {
    pub(super) fn new(created: Timestamp) -> Self {
        Self { created, deletion: None, epoch: Epoch::default(), destroyed: false }
    }

    /// Sets when the version counts as deleted; `None` means never.
    pub(super) fn delete_at(&mut self, deletion: Option<Timestamp>, timeline: &Timeline) {
        self.deletion = deletion;
        self.epoch = deletion.map(|_| timeline.epoch()).unwrap_or_default();
    }

    /// Returns when the version was deleted or deletes itself, if ever.
    pub(super) fn deletion_time(mut self, timeline: &Timeline) -> Option<Timestamp> {
        timeline.convert(&mut self);
        self.deletion
    }

    pub(super) fn is_deleted(self, now: Timestamp, timeline: &Timeline) -> bool {
        self.deletion_time(timeline).is_some_and(|deletion| deletion <= now)
    }

    /// Its data can be read.
    pub(super) fn is_live(self, now: Timestamp, timeline: &Timeline) -> bool {
        !self.destroyed && !self.is_deleted(now, timeline)
    }

    fn deletion_shown(&self) -> String {
        self.deletion.map(Timestamp::rfc3339).unwrap_or_default()
    }
}

fn lost() -> Error {
    Error::internal("the data of a secret's version is missing")
}

pub(super) fn metadata_key(path: &str) -> String {
    [METADATA, path].concat()
}

/// The directory of all secrets' records.
pub(in crate::kv) const METADATA: &str = "metadata/";

/// Room for the longest.
const VERSION_KEY_BYTES: usize = 64;

/// 119 bits: two secrets never draw the same.
pub(super) const ID_LENGTH: usize = 20;

/// A secret is deleted in one log entry. With this many versions, that entry takes about half of
/// the default `max_transaction_size`.
pub(super) const VERSIONS_MAX: u64 = 100_000;
