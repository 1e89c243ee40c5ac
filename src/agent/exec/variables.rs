//! Turns secrets and templates into environment variables.
//!
//! The writer of a secret chooses its keys. A name that comes from a key therefore never sets
//! a variable that makes a program load code or trust another host.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;

use serde_json::{Map, Value};
use strongroom_base::platform;

use crate::render::{Compiled, Live, SideFiles};
use crate::template::Dependency;
use crate::watch::{Key, Scope, Watcher};

pub(super) type Environment = BTreeMap<String, OsString>;

/// The variables to take from one secret.
#[derive(Debug, Eq, PartialEq)]
pub(super) struct Selection {
    pub(super) key: Key,
    /// If set, every field becomes a variable whose name starts with this.
    pub(super) prefix: Option<String>,
    /// The fields that the user has named, by variable.
    pub(super) named: BTreeMap<String, String>,
}

/// The sources of a program's environment.
pub(super) struct Variables {
    selections: Vec<Selection>,
    templates: Vec<(String, Live)>,
    /// The calls of `writeToFile` that were last performed, by variable.
    written: BTreeMap<String, SideFiles>,
    /// The warnings about the last environment, which are not repeated.
    warned: BTreeSet<String>,
}

impl Selection {
    pub(super) fn new(dependency: Dependency) -> Self {
        Self { key: Key { dependency, scope: Scope::Shared }, prefix: None, named: BTreeMap::new() }
    }

    /// Returns a variable for every field, except for those with reserved names.
    pub(super) fn derive(
        &self,
        fields: &Map<String, Value>,
        warnings: &mut BTreeSet<String>,
    ) -> Result<Environment, String> {
        let (mut environment, origin) = (Environment::new(), &self.key.dependency);
        let Some(prefix) = &self.prefix else { return Ok(environment) };
        for (field, value) in fields {
            let name = name_of(prefix, field);
            if is_reserved(&name) {
                warnings.insert(format!(
                    "{origin}: the field {field:?} is left out, because {name} controls how \
                     programs run: use a prefix, or name the variable with -env"
                ));
            } else if environment.insert(name.clone(), text_of(&name, value)?).is_some() {
                return Err(format!("{origin}: more than one field would set {name}"));
            }
        }
        Ok(environment)
    }

    fn pick(&self, fields: &Map<String, Value>) -> Result<Environment, String> {
        let pick = |(name, field): (&String, &String)| match fields.get(field) {
            Some(value) => Ok((name.clone(), text_of(name, value)?)),
            None => Err(format!("{}: there is no field {field:?} for {name}", self.key.dependency)),
        };
        self.named.iter().map(pick).collect()
    }
}

impl Variables {
    pub(super) fn new(selections: Vec<Selection>, templates: &[(String, Compiled)]) -> Self {
        let live =
            |(name, compiled): &(String, Compiled)| (name.clone(), Live::new(compiled.clone()));
        let templates = templates.iter().map(live).collect();
        Self { selections, templates, written: BTreeMap::new(), warned: BTreeSet::new() }
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = &Key> {
        let of_templates = self.templates.iter().flat_map(|(_, live)| live.keys());
        self.selections.iter().map(|selection| &selection.key).chain(of_templates)
    }

    /// Returns the variables, or `None` while data is missing. Names that the user chose take
    /// precedence over names from keys, and among those a later secret over an earlier one.
    pub(super) fn evaluate(&mut self, watcher: &Watcher) -> Result<Option<Environment>, String> {
        let Some(templated) = self.render(watcher)? else { return Ok(None) };
        let (mut environment, mut named) = (Environment::new(), templated);
        let (mut warnings, none) = (BTreeSet::new(), Map::new());
        for selection in &self.selections {
            let Some(response) = watcher.value(&selection.key) else { return Ok(None) };
            let fields = fields_of(&response).unwrap_or(&none);
            environment.extend(selection.derive(fields, &mut warnings)?);
            named.extend(selection.pick(fields)?);
        }
        for (name, value) in environment.iter().filter(|(name, _)| !named.contains_key(*name)) {
            if std::env::var_os(name).is_some_and(|inherited| inherited != *value) {
                warnings.insert(format!("a secret replaces the inherited value of {name}"));
            }
        }
        for warning in warnings.difference(&self.warned) {
            tracing::warn!("{warning}");
        }
        self.warned = warnings;
        environment.extend(named);
        Ok(Some(environment))
    }

    /// Renders every template, also after one that fails, so that all their keys are known.
    fn render(&mut self, watcher: &Watcher) -> Result<Option<Environment>, String> {
        let outputs: Vec<_> =
            self.templates.iter_mut().map(|(_, live)| live.render(watcher)).collect();
        let mut environment = Environment::new();
        for ((name, live), output) in self.templates.iter().zip(outputs) {
            let failed = |text| format!("template for {name}: {text}");
            let Some(output) = output.map_err(failed)? else { continue };
            let side_files = self.written.entry(name.clone()).or_default();
            side_files.write(&output.writes, live.compiled.sandbox.as_deref()).map_err(failed)?;
            environment.insert(name.clone(), checked(name, output.text)?);
        }
        Ok(Some(environment).filter(|environment| environment.len() == self.templates.len()))
    }
}

/// Returns the fields of a response: a secret's own in KV version 2, and a new token's.
pub(super) fn fields_of(response: &Value) -> Option<&Map<String, Value>> {
    let object = |pointer| response.pointer(pointer)?.as_object();
    let versioned = response.pointer("/data/metadata/version").and(object("/data/data"));
    versioned.or_else(|| object("/data")).or_else(|| object("/auth"))
}

/// Returns the variable for a field: `api-key` becomes `API_KEY`.
fn name_of(prefix: &str, field: &str) -> String {
    let letter = |c: char| if c.is_ascii_alphanumeric() { c.to_ascii_uppercase() } else { '_' };
    let name: String = prefix.chars().chain(field.chars().map(letter)).collect();
    if is_name(&name) { name } else { format!("_{name}") }
}

/// Returns whether a shell could name this variable.
pub(super) fn is_name(text: &str) -> bool {
    text.starts_with(|first: char| !first.is_ascii_digit())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

fn is_reserved(name: &str) -> bool {
    let name = name.to_ascii_uppercase();
    RESERVED.split_whitespace().any(|pattern| match pattern.strip_suffix('*') {
        Some(start) => name.starts_with(start),
        None => name == pattern,
    })
}

fn text_of(name: &str, value: &Value) -> Result<OsString, String> {
    let text = match value {
        Value::String(text) => text.clone(),
        Value::Null => String::new(),
        other => other.to_string(),
    };
    checked(name, text.into_bytes())
}

/// Refuses what the system would, before a running program is stopped for it.
fn checked(name: &str, value: Vec<u8>) -> Result<OsString, String> {
    if value.contains(&0) {
        return Err(format!("the value of {name} has a zero byte, which a variable cannot hold"));
    }
    if name.len() + value.len() + 2 > VARIABLE_BYTES_MAX {
        return Err(format!("the value of {name} exceeds a variable's {VARIABLE_BYTES_MAX} bytes"));
    }
    platform::os_string(value).ok_or_else(|| {
        format!("the value of {name} is not UTF-8, as a variable on this system must be")
    })
}

/// Linux's limit for a name, `=`, the value and its terminator.
const VARIABLE_BYTES_MAX: usize = 128 << 10;

/// The variables of loaders, shells, language runtimes, TLS libraries and Vault's clients that
/// select code to run or hosts to trust. `*` stands for any ending.
const RESERVED: &str = "\
    LD_* DYLD_* GCONV_PATH GLIBC_TUNABLES LOCPATH NLSPATH MALLOC_* HOSTALIASES LOCALDOMAIN \
    RES_OPTIONS PATH HOME TMPDIR XDG_* SHELL IFS ENV CDPATH FPATH ZDOTDIR PS0 PS1 PS2 PS4 \
    PROMPT_COMMAND SHELLOPTS BASHOPTS BASH_* EDITOR VISUAL PAGER MANPAGER BROWSER LESSOPEN \
    LESSCLOSE PYTHON* PERL5* PERLLIB RUBYOPT RUBYLIB GEM_HOME GEM_PATH BUNDLE_GEMFILE NODE_OPTIONS \
    NODE_PATH NODE_EXTRA_CA_CERTS NODE_TLS_REJECT_UNAUTHORIZED NPM_CONFIG_* CLASSPATH JAVA_HOME \
    JAVA_OPTS JAVA_TOOL_OPTIONS _JAVA_OPTIONS JDK_JAVA_OPTIONS DOTNET_STARTUP_HOOKS CORECLR_* \
    PHPRC PHP_INI_SCAN_DIR LUA_INIT* LUA_PATH* LUA_CPATH* ERL_FLAGS ERL_AFLAGS ERL_LIBS GOFLAGS \
    GODEBUG RUSTC_WRAPPER GIT_SSH GIT_SSH_COMMAND GIT_ASKPASS GIT_CONFIG* GIT_EXEC_PATH \
    GIT_EXTERNAL_DIFF GIT_PAGER GIT_EDITOR GIT_PROXY_COMMAND GIT_SSL_* SSH_ASKPASS SSH_AUTH_SOCK \
    SUDO_ASKPASS OPENSSL_* SSL_CERT_FILE SSL_CERT_DIR SSLKEYLOGFILE CURL_CA_BUNDLE \
    REQUESTS_CA_BUNDLE HTTP_PROXY HTTPS_PROXY ALL_PROXY NO_PROXY VAULT_* BAO_*";
