//! Runs one check against both servers, and finds the checks that follow from it.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::{Map, Value, json};
use strongroom_client::{Error, Request};

use super::checks::{self, Check};
use super::difference;
use super::servers::{Servers, Trouble};

/// A check at one place.
#[derive(Clone)]
pub(super) struct Task {
    check: &'static Check,
    /// The path of the namespace and the mount, which is empty or ends in a slash.
    prefix: Arc<str>,
    name: String,
    outer: String,
}

/// What a task has found.
#[derive(Default)]
pub(super) struct Outcome {
    /// How many things exist on both servers and were compared.
    pub(super) compared: u64,
    /// Each path that differs, and how. It never includes a value, which could be a secret.
    pub(super) differences: Vec<(String, String)>,
    pub(super) next: Vec<Task>,
}

impl Task {
    /// Returns a task for each check, below `prefix`.
    pub(super) fn all(
        prefix: &str,
        checks: &'static [Check],
    ) -> impl Iterator<Item = Self> + use<> {
        let prefix: Arc<str> = prefix.into();
        checks.iter().map(move |check| Self {
            check,
            prefix: prefix.clone(),
            name: String::new(),
            outer: String::new(),
        })
    }

    /// Fails only if a server cannot be reached.
    pub(super) async fn run(self, servers: &Servers) -> Result<Outcome, Error> {
        let mut found = Outcome::default();
        let path = self.path();
        match self.compare(servers, &path, &mut found).await {
            Ok(()) => {}
            Err(Trouble::Refused(why)) => found.differ(&path, format!("not compared: {why}")),
            Err(Trouble::Unreachable(error)) => return Err(error),
        }
        Ok(found)
    }

    fn path(&self) -> String {
        let (prefix, name) = (&self.prefix, &self.name);
        match self.check {
            Check::Read(path, _)
            | Check::Lookup(path, ..)
            | Check::Each(path, _)
            | Check::Mounts(path, _) => match path.split_once("{outer}") {
                Some((before, after)) => format!("{prefix}{before}{}{after}", self.outer),
                None => format!("{prefix}{}", path.replace("{}", name)),
            },
            Check::Tree("", _) | Check::Secret => format!("{prefix}{name}"),
            Check::Tree(path, _) => format!("{prefix}{path}/{name}"),
            Check::Versions => format!("{prefix}metadata/{name}"),
            Check::Version => format!("{prefix}data/{}", self.outer),
            Check::TransitKey => format!("{prefix}keys/{name}"),
            Check::AuditDevices => format!("{prefix}sys/audit"),
            Check::Namespaces => format!("{prefix}sys/namespaces"),
        }
    }

    async fn compare(
        &self,
        servers: &Servers,
        path: &str,
        found: &mut Outcome,
    ) -> Result<(), Trouble> {
        let read = || servers.both(Request::read(path));
        match self.check {
            Check::Read(_, ignored) => drop(found.fields(path, read().await?, ignored)),
            Check::Lookup(_, field, ignored) => {
                let both =
                    servers.both(Request::write(path, &json!({ *field: self.name }))).await?;
                found.fields(&format!("{path} {}", self.name), both, ignored);
            }
            Check::Each(_, checks) => {
                for name in self.names(servers, path, found).await? {
                    found.next.extend(checks.iter().map(|check| self.inner(check, &name)));
                }
            }
            Check::Tree(_, checks) => {
                for name in self.names(servers, path, found).await? {
                    let name = format!("{}{name}", self.name);
                    let checks = if name.ends_with('/') {
                        std::slice::from_ref(self.check)
                    } else {
                        *checks
                    };
                    found.next.extend(checks.iter().map(|check| self.inner(check, &name)));
                }
            }
            Check::Namespaces => {
                for name in self.names(servers, path, found).await? {
                    let prefix = format!("{}{name}", self.prefix);
                    found.next.extend(Self::all(&prefix, checks::NAMESPACE));
                }
            }
            Check::Secret => found.exactly(path, read().await?),
            Check::Versions => {
                let old = found.fields(path, read().await?, &["current_metadata_version"]);
                let versions = old.as_ref().and_then(|old| old.get("versions")?.as_object());
                let numbers = versions.into_iter().flat_map(Map::keys);
                found.next.extend(numbers.map(|number| self.inner(&Check::Version, number)));
            }
            Check::Version => {
                let (old, new) =
                    servers.both(Request::read(path).query("version", &self.name)).await?;
                let secret = |data: Option<Value>| Some(data?.get_mut("data")?.take());
                found.exactly(&format!("{path} version {}", self.name), (secret(old), secret(new)));
            }
            Check::TransitKey => {
                if let Some(key) = found.fields(path, read().await?, &[]) {
                    self.use_key(servers, path, &key, found).await?;
                }
            }
            Check::AuditDevices => audit_devices(servers, path, found).await?,
            Check::Mounts(_, table) => {
                for (name, mount) in found.table(path, read().await?) {
                    self.enter_mount(table, &name, &mount, found);
                }
            }
        }
        Ok(())
    }

    /// Queues the checks of a mount that both servers have.
    fn enter_mount(&self, table: &str, name: &str, mount: &Value, found: &mut Outcome) {
        let text = |pointer| mount.pointer(pointer).and_then(Value::as_str).unwrap_or("");
        let prefix = format!("{}{table}{name}", self.prefix);
        match checks::of_mount(!table.is_empty(), text("/type"), text("/options/version")) {
            Some(checks) => found.next.extend(Self::all(&prefix, checks)),
            None => found.differ(&prefix, "not compared: its type is unknown".into()),
        }
    }

    /// Compares a listing. Returns the names that both servers have, and all of a tree's directories.
    async fn names(
        &self,
        servers: &Servers,
        path: &str,
        found: &mut Outcome,
    ) -> Result<Vec<String>, Trouble> {
        let (old, new) = servers.both(Request::list(path)).await?;
        let [old, new] = [&old, &new].map(|data| -> BTreeSet<&str> {
            let keys = data.as_ref().and_then(|data| data.get("keys")?.as_array());
            let names = keys.into_iter().flatten().filter_map(Value::as_str);
            names.filter(|name| !self.hides(name)).collect()
        });
        let (path, mut shared) = (path.trim_end_matches('/'), Vec::new());
        for name in old.union(&new) {
            let is_directory = matches!(self.check, Check::Tree(..)) && name.ends_with('/');
            match (old.contains(name), new.contains(name)) {
                (true, false) if !is_directory => {
                    found.differ(&format!("{path}/{name}"), ONLY_OLD.into())
                }
                (false, _) if !is_directory => {
                    found.differ(&format!("{path}/{name}"), ONLY_NEW.into())
                }
                _ => shared.push((*name).to_owned()),
            }
        }
        Ok(shared)
    }

    /// Returns whether a name in this task's listing is expected on only one of the servers.
    fn hides(&self, name: &str) -> bool {
        match self.check {
            // OpenBao lists the directory of its own wrapping key.
            Check::Each(_, [Check::TransitKey]) => name == "import/",
            // A token's lease ends in a hash that differs. Tokens are compared by their accessors.
            Check::Tree(_, [Check::Lookup(..)]) => {
                let hash = name.split('.').next().unwrap_or_default().trim_start_matches('h');
                (self.name.is_empty() && name == "auth/")
                    || (hash.len() >= 40 && hash.bytes().all(|byte| byte.is_ascii_hexdigit()))
            }
            _ => false,
        }
    }

    /// Shows that the key itself has moved: both servers compute one HMAC, and the new cluster
    /// decrypts what the source encrypts.
    async fn use_key(
        &self,
        servers: &Servers,
        path: &str,
        key: &Value,
        found: &mut Outcome,
    ) -> Result<(), Trouble> {
        let request = |verb: &str, field: &str, value: &Value| {
            let mut body = Map::from_iter([(field.to_owned(), value.clone())]);
            if key.get("derived") == Some(&Value::Bool(true)) && verb != "hmac" {
                body.insert("context".into(), PROBE.into());
            }
            let path = format!("{}{verb}/{}", self.prefix, self.name);
            Request::write(&path, &body.into()).never_wrapped()
        };
        let hmacs = servers.both(request("hmac", "input", &PROBE.into())).await?;
        found.fields(path, hmacs, &[]);
        // An imported RSA key may be only a public key. Its `public_key` has been compared.
        let is_rsa =
            key.get("type").and_then(Value::as_str).is_some_and(|kind| kind.starts_with("rsa"));
        if is_rsa || key.get("supports_decryption") != Some(&Value::Bool(true)) {
            return Ok(());
        }
        let encrypted = servers.of_source(&request("encrypt", "plaintext", &PROBE.into())).await?;
        if let Some(ciphertext) = encrypted.as_ref().and_then(|data| data.get("ciphertext")) {
            let decrypt = request("decrypt", "ciphertext", ciphertext);
            found.fields(path, servers.both(decrypt).await?, &[]);
        }
        Ok(())
    }

    fn inner(&self, check: &'static Check, name: &str) -> Self {
        Self { check, prefix: self.prefix.clone(), name: name.to_owned(), outer: self.name.clone() }
    }
}

/// Compares the settings and the salt of each audit device. A device that the new nodes declare has
/// the settings of their configuration, so only its salt comes from the source.
async fn audit_devices(servers: &Servers, path: &str, found: &mut Outcome) -> Result<(), Trouble> {
    let (mut old, mut new) = servers.both(Request::read(path)).await?;
    let health = servers.of_new(&Request::read(&format!("{path}-health")).never_wrapped()).await?;
    let devices = health.as_ref().and_then(|health| health.get("devices")?.as_object());
    let is_declared = |device: &Value| device.get("declared") == Some(&Value::Bool(true));
    let mut shared = Vec::new();
    for (name, _) in devices.into_iter().flatten().filter(|(_, device)| is_declared(device)) {
        let remove = |table: &mut Option<Value>| table.as_mut()?.as_object_mut()?.swap_remove(name);
        remove(&mut new);
        shared.extend(remove(&mut old).map(|_| name.clone()));
        servers.skip(&format!("{path}/{name}"), "the new nodes' configuration declares it".into());
    }
    shared.extend(found.table(path, (old, new)).into_iter().map(|(name, _)| name));
    for name in shared {
        let path = format!("{path}-hash/{}", name.trim_end_matches('/'));
        let hashes = servers.both(Request::write(&path, &json!({ "input": PROBE })));
        found.exactly(&path, hashes.await?);
    }
    Ok(())
}

type Both = (Option<Value>, Option<Value>);

impl Outcome {
    /// Compares two responses field by field. Returns the source's if both exist.
    fn fields(&mut self, path: &str, both: Both, ignored: &[&str]) -> Option<Value> {
        let (old, new) = match both {
            (Some(old), Some(new)) => (old, new),
            // The products differ in whether a configuration that was never written has defaults.
            (None, _) => return None,
            (Some(_), None) => {
                self.differ(path, ONLY_OLD.into());
                return None;
            }
        };
        self.compared += 1;
        let names = difference::fields(&old, &new, &[ignored, OF_THE_PRODUCT].concat());
        if !names.is_empty() {
            self.differ(path, format!("differs in {}", names.join(", ")));
        }
        Some(old)
    }

    /// Compares the user's own data, in which every detail counts.
    fn exactly(&mut self, path: &str, both: Both) {
        match both {
            (None, None) => {}
            (Some(old), Some(new)) if difference::is_same_secret(&old, &new) => self.compared += 1,
            (Some(_), None) => self.differ(path, ONLY_OLD.into()),
            (None, _) => self.differ(path, ONLY_NEW.into()),
            _ => self.differ(path, "has another value".into()),
        }
    }

    /// Compares two tables of mounts. Returns the source's entries that both have.
    fn table(&mut self, path: &str, (old, new): Both) -> Vec<(String, Value)> {
        let entries = |table| match table {
            Some(Value::Object(entries)) => entries,
            _ => Map::new(),
        };
        let (mut new, mut shared) = (entries(new), Vec::new());
        for (name, mount) in entries(old) {
            // Vault mounts this by itself. `convert` reports whatever it holds.
            if mount.get("type").is_some_and(|kind| kind == "agent_registry") {
                continue;
            }
            // OpenBao gives a namespace's built-in mounts types of their own.
            let kind = mount.get("type").and_then(Value::as_str).unwrap_or_default();
            let ignored: &[&str] =
                if kind.starts_with("ns_") { &["type", "token_type"] } else { &[] };
            let both = (Some(mount), new.swap_remove(&name));
            let mount = self.fields(&format!("{path}/{name}"), both, ignored);
            shared.extend(mount.map(|mount| (name, mount)));
        }
        new.keys().for_each(|name| self.differ(&format!("{path}/{name}"), ONLY_NEW.into()));
        shared
    }

    fn differ(&mut self, path: &str, how: String) {
        self.differences.push((path.to_owned(), how));
    }
}

const ONLY_OLD: &str = "is only on the source";
const ONLY_NEW: &str = "is only on the new cluster";

/// The input of HMACs and encryption, in base64.
const PROBE: &str = "dmVyaWZ5";

/// Fields that describe the server's own code.
const OF_THE_PRODUCT: &[&str] = &["deprecation_status", "running_plugin_version", "running_sha256"];
