//! Finds the mount that answers a path. The longest prefix wins, and mounts do not nest.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::RwLock;
use strongroom_base::text::as_name;
use strongroom_sdk::framework::{Backend, Found};
use strongroom_sdk::mount::{BuiltIn, MountEntry, Table};
use strongroom_sdk::request::{Caller, Error};
use strongroom_sdk::txn::{Listing, Scope, Txn, place_of};

use crate::namespace::{Namespace, ROOT_HOME, ROOT_PLACE};
use crate::token::cubbyholes_below;

/// Opens a mount of a kind; `None` where there is no such kind.
pub type Open = dyn Fn(&MountEntry) -> Option<Arc<dyn Backend>> + Send + Sync;

pub struct Router {
    open: Box<Open>,
    /// `sys/`, which must answer before anything can be read.
    system: (Arc<MountEntry>, Arc<dyn Backend>),
    /// The mounts' names as of a revision of each table's directory.
    paths: RwLock<Paths<'static>>,
    /// What is open, by where it is mounted.
    opened: RwLock<BTreeMap<MountKey<'static>, Opened>>,
}

/// A namespace's home, a table, and a mount's name in it. Borrowed for a look-up.
type MountKey<'p> = (Cow<'p, str>, Table, Cow<'p, str>);

/// A mount, and what chose it: another uuid or version needs another.
struct Opened {
    uuid: String,
    version: String,
    mount: Arc<dyn Backend>,
}

/// By a namespace's home.
type Paths<'p> = BTreeMap<(Cow<'p, str>, Table), Arc<Listing>>;

/// A mount, and the path within it.
#[derive(Clone)]
pub struct Target {
    pub entry: Arc<MountEntry>,
    pub mount: Arc<dyn Backend>,
    pub path: String,
    pub found: Option<Found>,
    /// Its namespace's part of every key.
    pub place: String,
}

impl Target {
    /// The mount's part of the storage, for this caller. What a token of a namespace above keeps
    /// in a cubbyhole lies with the token, so that it goes with it.
    pub fn prefix_for(&self, caller: Option<&Caller>) -> String {
        let foreign = caller.and_then(|caller| caller.token.split_once('@'));
        if let Some((name, home)) =
            foreign.filter(|_| self.entry.built_in() == Some(BuiltIn::Cubbyhole))
        {
            return format!("{}core/{}", place_of(home), cubbyholes_below(name, &self.place));
        }
        [self.place.as_str(), &self.entry.storage_prefix()].concat()
    }
}

impl Router {
    pub fn new(system_entry: MountEntry, system: Arc<dyn Backend>, open: Box<Open>) -> Self {
        Self {
            open,
            system: (Arc::new(system_entry), system),
            paths: RwLock::default(),
            opened: RwLock::default(),
        }
    }

    /// What `sys/` answers without storage, as far as the path is its own.
    pub fn system(&self, path: &str) -> Option<Target> {
        let path = path.strip_prefix("sys/")?;
        let (entry, mount) = self.system.clone();
        let found = mount.find(path);
        let place = ROOT_PLACE.to_owned();
        Some(Target { entry, mount, path: path.to_owned(), found, place })
    }

    /// Forgets what mounts keep in memory: on seal, and when leadership ends.
    pub fn close_all(&self) {
        self.opened.write().clear();
        self.paths.write().clear();
    }

    /// Closes the mounts of all namespaces but those at these places. Nobody asks for a deleted one's tables
    /// again, so its connections to databases would stay.
    pub fn close_all_but(&self, places: &[String]) {
        let places: BTreeSet<&String> = places.iter().collect();
        self.opened.write().retain(|(home, _, _), _| places.contains(&place_of(home)));
        self.paths.write().retain(|(home, _), _| places.contains(&place_of(home)));
    }

    /// Who answers a path; the mount's record is noted in the transaction.
    ///
    /// # Errors
    /// Where the store cannot be read.
    pub fn resolve(
        &self,
        txn: &mut Txn,
        namespace: &Namespace,
        path: &str,
    ) -> Result<Option<Target>, Error> {
        let home = namespace.uuid.as_str();
        let (table, local) = Table::of(path);
        let Some(entry) = self.entry(txn, home, table, local)? else {
            return Ok(None);
        };
        if entry.tainted {
            return Ok(None);
        }
        // `GET kv` asks the mount `kv/` for its top.
        let path = local.strip_prefix(entry.path.as_str()).unwrap_or_default().to_owned();
        let mount = self.mount(home, &entry)?;
        let found = mount.find(&path);
        Ok(Some(Target { entry, mount, path, found, place: namespace.place() }))
    }

    /// The mount at or above a path, in one table.
    ///
    /// # Errors
    /// Where the store cannot be read.
    pub fn entry(
        &self,
        txn: &mut Txn,
        home: &str,
        table: Table,
        path: &str,
    ) -> Result<Option<Arc<MountEntry>>, Error> {
        let place = place_of(home);
        let mut scope = txn.scope(&place);
        let paths = self.paths(&mut scope, home, table)?;
        let name = as_name(path);
        // Longest first, at a cost that does not grow with the number of mounts.
        match Table::at_or_above(&name).find(|name| paths.contains(name)) {
            Some(name) => scope.get_shared(&[table.directory(), name].concat()),
            None => Ok(None),
        }
    }

    /// `scope` is all of the namespace.
    fn paths(
        &self,
        scope: &mut Scope<'_>,
        home: &str,
        table: Table,
    ) -> Result<Arc<Listing>, Error> {
        let revision = scope.directory_revision(table.directory())?;
        let cached = Paths::get(&self.paths.read(), &(home.into(), table)).cloned();
        if let Some(paths) = cached.filter(|paths| paths.revision() == revision) {
            return Ok(paths);
        }
        let paths = scope.peek_listing(table.directory())?;
        self.close_others(home, table, &paths);
        let (key, mut all) = ((home.to_owned().into(), table), self.paths.write());
        if all.len() >= TABLES_MAX && !all.contains_key(&key) {
            self.make_room(&mut all);
        }
        all.insert(key, paths.clone());
        Ok(paths)
    }

    /// What is mounted no more would be kept for ever.
    fn close_others(&self, home: &str, table: Table, mounted: &Listing) {
        // Both are sorted by name.
        let mut mounted = mounted.lines().peekable();
        self.opened.write().retain(|(of, other, name), _| {
            if of != home || *other != table {
                return true;
            }
            while mounted.next_if(|mounted| *mounted < &**name).is_some() {}
            mounted.peek() == Some(&&**name)
        });
    }

    /// Forgets a namespace's tables and mounts: they are read and opened again when asked for. The
    /// root namespace's are kept.
    fn make_room(&self, all: &mut Paths<'_>) {
        let victim = all.keys().map(|(home, _)| home).find(|home| *home != ROOT_HOME).cloned();
        let Some(victim) = victim else { return };
        all.retain(|(home, _), _| *home != victim);
        self.opened.write().retain(|(home, _, _), _| *home != victim);
    }

    /// A mount by its entry, also one that is mounted no more.
    ///
    /// # Errors
    /// Where no engine of this program has its type.
    pub fn mount(&self, home: &str, entry: &MountEntry) -> Result<Arc<dyn Backend>, Error> {
        let version = entry.options.get("version").map_or("", String::as_str);
        let name = as_name(entry.path.trim_end_matches('/'));
        let key: MountKey<'_> = (home.into(), entry.table, Cow::Borrowed(&name));
        let fits = |opened: &&Opened| opened.uuid == entry.uuid && opened.version == version;
        if let Some(opened) = BTreeMap::get(&self.opened.read(), &key).filter(fits) {
            return Ok(opened.mount.clone());
        }
        let mount = (self.open)(entry).ok_or_else(|| {
            Error::internal(format!("no engine is registered for the mount type {:?}", entry.kind))
        })?;
        let key = (home.to_owned().into(), entry.table, name.into_owned().into());
        let mut opened = self.opened.write();
        // Two may have opened it at once: one of them is kept.
        if let Some(opened) = opened.get(&key).filter(fits) {
            return Ok(opened.mount.clone());
        }
        let uuid = entry.uuid.clone();
        opened.insert(key, Opened { uuid, version: version.to_owned(), mount: mount.clone() });
        Ok(mount)
    }
}

/// Of namespaces that are kept at one time: two each.
const TABLES_MAX: usize = 8192;
