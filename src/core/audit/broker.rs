//! Keeps the enabled audit devices open, and hands each record to those that take it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::future::select_ok;
use parking_lot::{Mutex, MutexGuard, RwLock};
use strongroom_base::clock::{Clock, SystemClock};
use strongroom_base::record::{Leadership, Revision};
use strongroom_base::rng::{Rng, SystemRng};
use strongroom_sdk::request::{Error, Operation, Request};
use strongroom_sdk::txn::Scope;

use super::device::{Device, DeviceHealth, DeviceStatus, Surroundings, Unwritable};
use super::entry::Headers;
use super::options::{Options, Target, refuse_unsupported, skips_test};
use super::own_files::OwnFiles;
use super::shared::{file_of, share_file};
use super::store::{AuditStore, StoredDevice};
use super::{AuditDevice, Record, Side};
use crate::audit::log::Head;

/// Hands every record to every device. With several, one suffices; without any, requests are
/// served, as in Vault.
pub struct Broker {
    around: Surroundings,
    rules: Rules,
    /// Not stored.
    fixed: RwLock<Vec<Arc<dyn AuditDevice>>>,
    table: RwLock<Arc<Table>>,
    /// For a state that never had any.
    none: Devices,
    /// Held while the table is made anew.
    making: Mutex<()>,
    /// The leadership in which the store was given what the configuration declares.
    declared_in: Mutex<Option<Leadership>>,
    request_failures: AtomicU64,
    response_failures: AtomicU64,
}

/// What the configuration says of all devices.
#[derive(Clone, Debug, Default)]
pub struct Rules {
    /// `allow_audit_log_prefixing`.
    pub may_prefix: bool,
    /// Devices that it declares; their salts mean nothing.
    pub declared: Vec<StoredDevice>,
    /// The files that no device may write to.
    pub own_files: Arc<OwnFiles>,
}

/// Records since the device was opened, or since the start where it is about all.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Counts {
    pub requests: u64,
    pub responses: u64,
    pub request_failures: u64,
    pub response_failures: u64,
}

/// The devices as a request found them. They stay open while it holds them, so that its answer is
/// written where its question was, whatever becomes of the node.
#[derive(Clone, Default)]
pub struct Devices(Arc<Table>);

/// The stored devices as of one revision.
#[derive(Default)]
struct Table {
    /// `None`: nothing was read yet.
    revision: Option<Revision>,
    headers: Arc<Headers>,
    /// By path.
    devices: BTreeMap<String, (StoredDevice, Arc<Device>)>,
    /// What cannot be opened at all takes no record. These are the errors, by path.
    broken: BTreeMap<String, String>,
}

fn is_as_declared(stored: &StoredDevice, declared: &StoredDevice) -> bool {
    stored.declared
        && stored.kind == declared.kind
        && stored.options == declared.options
        && stored.description == declared.description
        && stored.local == declared.local
}

impl Rules {
    /// Checks a device that the configuration declares.
    ///
    /// # Errors
    /// [`Error::BadRequest`] if it has an unsupported option or would damage a file of the node.
    pub fn check_declared(&self, device: &StoredDevice) -> Result<(), Error> {
        refuse_unsupported(&device.options)?;
        let checked = file_of(device).map_or(Ok(()), |path| self.own_files.check(&path));
        checked.map_err(|text| Error::BadRequest(format!("audit device {}: {text}", device.path)))
    }
}

impl Default for Broker {
    fn default() -> Self {
        Self::new(Arc::new(SystemClock), Arc::new(SystemRng), String::new(), Rules::default())
    }
}

impl Broker {
    /// `node`: as this one is called.
    pub fn new(clock: Arc<dyn Clock>, rng: Arc<dyn Rng>, node: String, rules: Rules) -> Self {
        Self {
            around: Surroundings { clock, rng, node },
            rules,
            fixed: RwLock::default(),
            table: RwLock::default(),
            none: Devices::default(),
            making: Mutex::default(),
            declared_in: Mutex::default(),
            request_failures: AtomicU64::new(0),
            response_failures: AtomicU64::new(0),
        }
    }

    /// A device that is not stored.
    pub fn enable(&self, device: Arc<dyn AuditDevice>) {
        self.fixed.write().push(device);
    }

    /// Whether [`Self::declare`] was called, and committed, in this leadership.
    pub fn is_declared_in(&self, leadership: Leadership) -> bool {
        *self.declared_in() == Some(leadership)
    }

    /// Once what [`Self::declare`] wrote is committed.
    pub fn note_declared(&self, leadership: Leadership) {
        *self.declared_in() = Some(leadership);
    }

    fn declared_in(&self) -> MutexGuard<'_, Option<Leadership>> {
        self.declared_in.lock()
    }

    /// Makes the stored devices those that the configuration of this node declares, beside those
    /// that were enabled by request, unless a declared one takes their place or file. `core`: the
    /// root namespace's.
    ///
    /// # Errors
    /// Where the store cannot be read.
    pub fn declare(&self, core: &mut Scope<'_>) -> Result<(), Error> {
        let mut store = AuditStore::new(core);
        let stored = store.devices()?;
        let declared = &self.rules.declared;
        for old in &stored {
            if declared.iter().any(|device| device.path == old.path) {
                continue;
            }
            // Two cannot write to one file: the configuration's does.
            if old.declared || declared.iter().any(|device| share_file(device, old)) {
                store.delete(&old.path)?;
            }
        }
        for device in declared {
            let old = stored.iter().find(|old| old.path == device.path);
            if old.is_some_and(|old| is_as_declared(old, device)) {
                continue;
            }
            let new =
                StoredDevice::new(device.path.clone(), device.kind.clone(), &*self.around.rng);
            let salt = old.map_or(new.salt, |old| old.salt.clone());
            store.put(&StoredDevice { salt, declared: true, ..device.clone() })?;
        }
        Ok(())
    }

    /// As [`Self::open_stored`], for a request: it must not run before the devices that the
    /// configuration declares can be told of it.
    ///
    /// # Errors
    /// [`Error::NotActive`] until [`Self::declare`] has taken effect in this leadership.
    pub fn follow(&self, core: &mut Scope<'_>) -> Result<Devices, Error> {
        if !self.rules.declared.is_empty() && !self.is_declared_in(core.leadership()) {
            return Err(Error::NotActive);
        }
        self.open_stored(core)
    }

    /// As [`Self::follow`], on a node that does not lead, and so declares nothing itself.
    ///
    /// # Errors
    /// [`Error::NotActive`] unless an active node has enabled all that this one's configuration declares.
    pub fn follow_as_standby(&self, core: &mut Scope<'_>) -> Result<Devices, Error> {
        let open = self.open_stored(core)?;
        let is_open = |declared: &StoredDevice| {
            let device = open.0.devices.get(&declared.path);
            device.is_some_and(|(stored, _)| is_as_declared(stored, declared))
        };
        if self.rules.declared.iter().all(is_open) { Ok(open) } else { Err(Error::NotActive) }
    }

    /// As [`Self::follow`], for a node that is to write no record: it opens no device.
    ///
    /// # Errors
    /// [`Error::NotActive`] where there is one, be it stored or only declared by this node's configuration.
    pub fn expect_none(&self, core: &mut Scope<'_>) -> Result<Devices, Error> {
        let has_fixed = !self.fixed.read().is_empty();
        if has_fixed || !self.rules.declared.is_empty() || AuditStore::new(core).has_devices()? {
            return Err(Error::NotActive);
        }
        Ok(self.none.clone())
    }

    /// Opens what was enabled and closes what was disabled since the last call. `core`: the root
    /// namespace's; what it notes makes a request run again that a change has overtaken.
    ///
    /// # Errors
    /// Where the store cannot be read.
    pub fn open_stored(&self, core: &mut Scope<'_>) -> Result<Devices, Error> {
        let mut store = AuditStore::new(core);
        let Some(revision) = store.revision()? else { return Ok(self.none.clone()) };
        let is_new = |table: &Table| table.revision.is_none_or(|at| at < revision);
        let table = self.table();
        if !is_new(&table) {
            return Ok(Devices(table));
        }
        let (settings, stored) = (store.newest_settings()?, store.devices()?);
        let _making = self.making.lock();
        let old = self.table();
        if !is_new(&old) {
            return Ok(Devices(old));
        }
        let headers = Arc::new(settings.headers.clone());
        let table = Arc::new(self.make(&old, stored, revision, headers));
        *self.table.write() = table.clone();
        Ok(Devices(table))
    }

    /// Devices that stay the same stay open.
    fn make(
        &self,
        old: &Table,
        stored: Vec<StoredDevice>,
        revision: Revision,
        headers: Arc<Headers>,
    ) -> Table {
        let mut table = Table { revision: Some(revision), headers, ..Table::default() };
        for stored in stored {
            let path = stored.path.clone();
            let open = old.devices.get(&path).filter(|(old, _)| {
                old.salt == stored.salt && old.kind == stored.kind && old.options == stored.options
            });
            let device = match open {
                Some((_, device)) => {
                    device.set_headers(table.headers.clone());
                    Ok(device.clone())
                }
                None => self.open(&stored, table.headers.clone()).map(|(device, _)| device),
            };
            match device {
                Ok(device) => drop(table.devices.insert(path, (stored, device))),
                Err(error) => {
                    tracing::error!(device = path, %error, "failed to open an audit device");
                    table.broken.insert(path, error.to_string());
                }
            }
        }
        table
    }

    fn open(
        &self,
        stored: &StoredDevice,
        headers: Arc<Headers>,
    ) -> Result<(Arc<Device>, Vec<String>), Error> {
        let (mut options, unknown) =
            Options::read(&stored.kind, &stored.options, self.rules.may_prefix)?;
        if let Target::File(file) = &mut options.target {
            file.own_files = self.rules.own_files.clone();
        }
        let hasher = stored.hasher()?;
        let device = Device::start(stored.path.clone(), options, hasher, headers, &self.around)
            .map_err(Error::internal)?;
        Ok((Arc::new(device), unknown))
    }

    /// Whether a device that is to be enabled takes a record: it is shown one. Returns the
    /// options that mean nothing.
    ///
    /// # Errors
    /// [`Error::BadRequest`] with the reason.
    pub async fn test(&self, stored: &StoredDevice) -> Result<Vec<String>, Error> {
        refuse_unsupported(&stored.options)?;
        if let Some(path) = file_of(stored) {
            self.rules.own_files.check_new(&path).map_err(Error::BadRequest)?;
        }
        let (device, unknown) = self.open(stored, Arc::default())?;
        if skips_test(&stored.options)? {
            return Ok(unknown);
        }
        let request = Request {
            id: self.around.rng.uuid(),
            operation: Operation::Update,
            path: "sys/audit/test".into(),
            ..Request::default()
        };
        let record = Record {
            request: &request,
            operation: Operation::Update,
            caller: None,
            mount: None,
            payload: None,
            policies: None,
            is_repeated: false,
            accesses: &[],
            side: Side::Request(None),
        };
        match device.submit(&record).await {
            Ok(()) => Ok(unknown),
            Err(Unwritable::Open(text)) if stored.kind == "file" => Err(Error::BadRequest(text)),
            Err(error) => {
                Err(Error::BadRequest(format!("audit backend failed test message: {error}")))
            }
        }
    }

    /// # Errors
    /// [`Error::Internal`] where devices are enabled and none took the record.
    pub async fn write(&self, devices: &Devices, record: &Record<'_>) -> Result<(), Error> {
        let Devices(table) = devices;
        let fixed = self.fixed.read().clone();
        let stored =
            table.devices.values().map(|(_, device)| device.clone() as Arc<dyn AuditDevice>);
        let all: Vec<Arc<dyn AuditDevice>> = fixed.into_iter().chain(stored).collect();
        let takes = |fallback: bool| {
            let devices = all.iter().filter(move |device| device.is_fallback() == fallback);
            devices.filter(|device| device.takes(record)).collect::<Vec<_>>()
        };
        let mut takers = takes(false);
        if takers.is_empty() {
            takers = takes(true);
        }
        if !record.accesses.is_empty() {
            // These come on top, so that the device that took the request also gets its response.
            let by_access = |device: &&Arc<dyn AuditDevice>| {
                !device.takes(record) && device.takes_access(record)
            };
            takers.extend(all.iter().filter(by_access));
        }
        if takers.is_empty() {
            if table.broken.is_empty() {
                return Ok(());
            }
            self.count_failure(record);
            return Err(Error::internal("no audit device can be opened"));
        }
        // Each has the record before the first is waited for.
        let writes: Vec<_> = takers.iter().map(|device| device.write(record)).collect();
        match select_ok(writes).await {
            Ok(_) => Ok(()),
            Err(error) => {
                self.count_failure(record);
                tracing::error!(
                    request_id = record.request.id,
                    side = record.side.name(),
                    error = &error as &dyn std::error::Error,
                    "no audit device accepted the record"
                );
                Err(error)
            }
        }
    }

    fn count_failure(&self, record: &Record<'_>) {
        let counter = match record.side {
            Side::Request(_) | Side::Access(_) => &self.request_failures,
            Side::Response(_) => &self.response_failures,
        };
        counter.fetch_add(1, Ordering::Relaxed);
    }

    /// Requests that no device took, and those of each device, for metrics.
    pub fn counts(&self) -> (Counts, BTreeMap<String, Counts>) {
        let all = Counts {
            request_failures: self.request_failures.load(Ordering::Relaxed),
            response_failures: self.response_failures.load(Ordering::Relaxed),
            ..Counts::default()
        };
        let table = self.table();
        let each = table.devices.iter().map(|(path, (_, device))| {
            let [requests, responses, request_failures, response_failures] =
                device.counters().read();
            let counts = Counts { requests, responses, request_failures, response_failures };
            (path.clone(), counts)
        });
        (all, each.collect())
    }

    /// Returns the health of an enabled device on this node.
    pub fn health(&self, path: &str) -> DeviceHealth {
        let table = self.table();
        if let Some(error) = table.broken.get(path) {
            let (status, last_error) = (DeviceStatus::Failing, Some(error.clone()));
            return DeviceHealth { status, last_error, ..DeviceHealth::default() };
        }
        table.devices.get(path).map(|(_, device)| device.health()).unwrap_or_default()
    }

    /// Returns the name under which this node writes its chains.
    pub fn node(&self) -> &str {
        &self.around.node
    }

    /// Where the chain of a device has come to on this node.
    pub fn head(&self, path: &str) -> Option<Head> {
        self.table().devices.get(path).and_then(|(_, device)| device.head())
    }

    /// Opens files again, after another program has put them aside.
    pub fn reopen(&self) {
        for (_, device) in self.table().devices.values() {
            device.reopen();
        }
    }

    /// When this node no longer leads, or is sealed. What is queued is still written.
    pub fn close(&self) {
        let making = self.making.lock();
        *self.table.write() = Arc::default();
        *self.declared_in() = None;
        drop(making);
    }

    fn table(&self) -> Arc<Table> {
        self.table.read().clone()
    }
}
