//! The `backup/` and `restore/` endpoints.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;
use strongroom_base::clock::Timestamp;
use strongroom_base::rng::Rng;
use strongroom_base::secret::Secret;
use strongroom_base::text::base64::decode;
use strongroom_sdk::framework::Call;
use strongroom_sdk::import::{Fields, Product};
use strongroom_sdk::request::{Error, Reply};

use super::key::{Key, knows_vault_keys};
use super::key_type::KeyType;
use super::material::StoredVersion;
use super::whole_key::WholeKey;
use super::{as_failure, vault};

#[derive(Deserialize, JsonSchema)]
pub(super) struct Backup {
    /// Name of the key.
    name: String,
    /// The product that is to restore the backup: `vault` or `openbao`. They number some key types
    /// differently, and Strongroom restores both. The default is `vault`, or `openbao` for a type
    /// that Vault lacks.
    format: Option<String>,
}

/// The format that nodes below [`super::key::LEVEL_OF_VAULT_KEYS`] write and read.
#[derive(Deserialize, Serialize)]
struct FirstFormat {
    format: u32,
    key: Key,
    versions: Vec<StoredVersion>,
}

pub(super) async fn backup(call: &mut Call<'_>, input: Backup) -> Result<Reply, Error> {
    let asked = match input.format.as_deref().unwrap_or_default() {
        "" => None,
        "openbao" => Some(Product::OpenBao),
        "vault" => Some(Product::Vault),
        _ => return Err(Error::bad_request("format must be vault or openbao")),
    };
    let key = Key::find(call, &input.name).await?;
    let key =
        key.ok_or_else(|| Error::Failed(format!("key {:?} not found", input.name)))?.in_use()?;
    if !key.exportable {
        return Err(Error::Failed("exporting is disallowed on the policy".into()));
    }
    if !key.allow_plaintext_backup {
        return Err(Error::Failed("plaintext backup is disallowed on the policy".into()));
    }
    let versions = key.numbers().map(|number| key.stored(call, number));
    let whole = WholeKey { versions: versions.collect::<Result<_, _>>()?, key: Key::clone(&key) };
    let stored_bytes = restorable_bytes(&whole)?;
    let (json, warnings) = if asked.is_none() && !knows_vault_keys(call)? {
        let WholeKey { key, versions } = whole;
        let first = FirstFormat { format: FIRST_FORMAT, key, versions };
        (serde_json::to_vec(&first), [Some(UPGRADING), None])
    } else {
        let usual = if key.kind == KeyType::XChaCha20 { Product::OpenBao } else { Product::Vault };
        let product = asked.unwrap_or(usual);
        let backup = vault::write(&whole, product)?;
        let lacks_type = asked.is_none() && usual == Product::OpenBao;
        let warnings = [lacks_type.then_some(NO_XCHACHA20), vault::difference(&whole, product)];
        (serde_json::to_vec(&backup), warnings)
    };
    let json = Secret::new(json.map_err(Error::internal)?);
    let text = BASE64.encode(json.expose());
    let limits = limits_to_raise(stored_bytes, text.len());
    let reply = Reply::of(&json!({ "backup": text }))?;
    let reply = warnings.into_iter().flatten().fold(reply, Reply::warn);
    Ok(limits.into_iter().fold(reply, Reply::warn))
}

/// Returns an upper estimate of what restoring the key writes. Both `backup` and `restore` ask
/// here, so that they agree on which keys are too large.
///
/// # Errors
/// Returns [`Error::BadRequest`] if no server could write that much in one transaction.
fn restorable_bytes(whole: &WholeKey) -> Result<usize, Error> {
    let record = |version: &StoredVersion| {
        let chain: usize = version.certificate_chain.iter().map(String::len).sum();
        // JSON escapes the line ends of PEM.
        version.secret.len() + version.hmac.len() + chain + chain / 32 + RECORD_OVERHEAD_BYTES
    };
    let records: usize = whole.versions.iter().map(record).sum();
    let bytes = records + whole.versions.len() * whole.key.name.len();
    if bytes > TRANSACTION_BYTES_MOST {
        return Err(Error::BadRequest(format!(
            "the key's {} versions take about {} MiB, but at most {} MiB can be restored: trim the \
             key before the backup",
            whole.versions.len(),
            bytes.div_ceil(MIB),
            TRANSACTION_BYTES_MOST / MIB
        )));
    }
    Ok(bytes)
}

/// Returns a warning for each setting whose default is too small to restore the backup.
fn limits_to_raise(stored_bytes: usize, text_bytes: usize) -> Vec<String> {
    let needs = [
        ("max_transaction_size", stored_bytes, TRANSACTION_BYTES_DEFAULT),
        ("max_request_size", text_bytes + REQUEST_OVERHEAD_BYTES, REQUEST_BYTES_DEFAULT),
    ];
    let warning = |(setting, bytes, _): (&str, usize, usize)| {
        format!(
            "To restore this backup, set {setting} to {} MiB or more, or trim the key and back it \
             up again.",
            bytes.div_ceil(MIB)
        )
    };
    needs.into_iter().filter(|(_, bytes, default)| bytes > default).map(warning).collect()
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Restore {
    /// The name under which to restore the key. The default is the name in the backup.
    name: Option<String>,
    /// The backup, as `backup/` of Strongroom, Vault or OpenBao returned it.
    backup: Option<Secret<String>>,
    /// Replaces an existing key with the same name. The default is false.
    #[serde(default)]
    force: bool,
}

pub(super) async fn restore(call: &mut Call<'_>, input: Restore) -> Result<Reply, Error> {
    if input.backup.as_ref().is_none_or(|text| text.expose().is_empty()) {
        return Err(Error::bad_request("'backup' must be supplied"));
    }
    restore_key(call, input).await.map_err(as_failure)
}

async fn restore_key(call: &mut Call<'_>, input: Restore) -> Result<Reply, Error> {
    let text = input.backup.ok_or_else(unreadable)?;
    let json = decode(text.expose().trim()).map(Secret::new).map_err(|_| unreadable())?;
    let (whole, warnings) = parse(json.expose(), call.rng, call.now)?;
    restorable_bytes(&whole)?;
    let name = input.name.filter(|name| !name.is_empty());
    let name = name.unwrap_or_else(|| whole.key.name.clone());
    let whole = whole.checked(&name, call.now)?;
    if whole.needs_vault_rules() && !knows_vault_keys(call)? {
        return Err(Error::bad_request(
            "this key can be restored once every node has been upgraded",
        ));
    }
    if let Some(present) = Key::find(call, &name).await? {
        if !input.force {
            return Err(Error::BadRequest(format!("key {name:?} already exists")));
        }
        present.delete(call)?;
    }
    whole.key.save_with(&mut call.storage, &whole.versions)?;
    Ok(Reply { warnings, ..Reply::default() })
}

/// Reads a backup in any format. Returns the unchecked key, and warnings about what it leaves out.
fn parse(json: &[u8], rng: &dyn Rng, now: Timestamp) -> Result<(WholeKey, Vec<String>), Error> {
    let mut backup = Fields::parse(json).map_err(|_| unreadable())?;
    if !backup.is_set("policy") {
        if backup.take::<u32>("format").map_err(|_| unreadable())? > FIRST_FORMAT {
            return Err(Error::bad_request("the backup was made by a newer version of Strongroom"));
        }
        let FirstFormat { key, versions, .. } =
            serde_json::from_slice(json).map_err(|_| unreadable())?;
        return Ok((WholeKey { key, versions }, Vec::new()));
    }
    let mut policy = backup.object("policy")?;
    // Nothing else tells the products apart.
    let soft_deleted: Option<bool> = policy.clone().optional("soft_deleted")?;
    let product = if soft_deleted.is_some() { Product::OpenBao } else { Product::Vault };
    let read = vault::read(&mut policy, backup.object("archived_keys")?, product, (rng, now))?;
    policy.ignore(&["backup_info", "restore_info"]);
    let unknown = policy.rest().chain(read.unknown.iter().map(String::as_str));
    let warning = |field| format!("Strongroom has no setting {field:?}, so it was not restored.");
    let warnings = unknown.take(WARNINGS_MAX).map(warning).collect();
    Ok((read.whole, warnings))
}

fn unreadable() -> Error {
    Error::bad_request("cannot parse the backup: send it exactly as `backup` returned it")
}

const FIRST_FORMAT: u32 = 1;

const MIB: usize = 1 << 20;

/// The default and the greatest value of `max_transaction_size`. An engine cannot know the settings
/// of the server that will restore a backup.
const TRANSACTION_BYTES_DEFAULT: usize = 8 * MIB;
const TRANSACTION_BYTES_MOST: usize = 32 * MIB;

/// The default of a listener's `max_request_size`.
const REQUEST_BYTES_DEFAULT: usize = 32 * MIB;

/// The other fields of a request to `restore`.
const REQUEST_OVERHEAD_BYTES: usize = 4096;

/// A version's other fields, and its record's key, name and encryption.
const RECORD_OVERHEAD_BYTES: usize = 256;

const WARNINGS_MAX: usize = 16;

const UPGRADING: &str = "Some nodes have not been upgraded, so this backup has the format that they \
     read. Set format=vault or format=openbao for one that those products can restore.";

const NO_XCHACHA20: &str = "Vault has no xchacha20-poly1305 keys, and would restore this backup as \
     an HMAC key. Restore it only in Strongroom or OpenBao.";
