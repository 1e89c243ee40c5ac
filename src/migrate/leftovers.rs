//! Accounts for the records that no importer has read.

use std::collections::BTreeMap;

use strongroom_sdk::import::Source;
use strongroom_sdk::request::Error;

use crate::namespaces::{DATA, SourceNamespace};
use crate::report::{Report, first_directory};
use crate::source::Opened;

/// Ignores the source server's own records, and reports every other unread record as a loss.
pub(crate) fn account(
    opened: &Opened,
    namespaces: &[SourceNamespace],
    report: &mut Report,
) -> Result<(), Error> {
    let all = Source::new(opened);
    for (path, note) in UNNEEDED {
        if !all.records().paths(path, "", 1)?.is_empty() {
            all.ignore(path)?;
            report.note("sys/", note);
        }
    }
    for path in SERVER_RECORDS {
        all.below("core/").ignore(path)?;
    }
    let by_uuid = namespaces.iter().map(|namespace| {
        let mounts = namespace.mounts.iter().map(|mount| (mount.uuid.as_str(), mount.api_path()));
        (namespace.record.uuid.as_str(), (namespace.record.path.as_str(), mounts.collect()))
    });
    let paths: Paths<'_> = by_uuid.collect();
    opened.unread(&mut |path| {
        let (mount, below, reason) = locate(&paths, path);
        report.lose(&mount, first_directory(below), reason);
    })
}

/// The path of each namespace and of its mounts, by their UUIDs.
type Paths<'n> = BTreeMap<&'n str, (&'n str, BTreeMap<&'n str, String>)>;

/// Returns the mount or directory that a record belongs to, its path below that, and the reason
/// for its loss.
fn locate<'p>(paths: &Paths<'_>, path: &'p str) -> (String, &'p str, &'static str) {
    let in_namespace = path.strip_prefix(DATA);
    let (uuid, local) =
        in_namespace.and_then(|rest| rest.split_once('/')).unwrap_or(("root", path));
    let Some((namespace, mounts)) = paths.get(uuid) else {
        return (DATA.to_owned(), in_namespace.unwrap_or(path), UNKNOWN_NAMESPACE);
    };
    let top = first_directory(local);
    let below = local.strip_prefix(top).unwrap_or_default();
    if let Some(below) = local.strip_prefix("sys/token/") {
        return (format!("{namespace}auth/token/"), below, UNKNOWN_RECORDS);
    }
    if !matches!(top, "auth/" | "logical/") {
        return ([namespace, top].concat(), below, UNKNOWN_RECORDS);
    }
    match below.split_once('/').and_then(|(uuid, below)| Some((mounts.get(uuid)?, below))) {
        Some((mount, below)) => (format!("{namespace}{mount}"), below, UNKNOWN_RECORDS),
        None => ([namespace, top].concat(), below, NO_MOUNT),
    }
}

/// The records below `core/` with the source's own keys, membership and history.
const SERVER_RECORDS: &[&str] = &[
    "autoloaded-license",
    "canary-keyring",
    "cluster/",
    "leader/",
    "license",
    "namespace/forwarded-root-key/",
    "poison-pill",
    "poison-pill-dr",
    "primary-addrs/",
    "raft/autopilot/state",
    "raft/tls",
    "recovery-seal-config",
    "seal-initialization-flag",
    "status/self-init",
    "versions/",
];

/// Records that have no use here, each with the note that tells the operator so.
const UNNEEDED: &[(&str, &str)] = &[
    ("core/plugin-catalog/", CATALOG_NOTE),
    ("core/plugin-runtime-catalog/", CATALOG_NOTE),
    ("core/recovery-keys-backup", BACKUP_NOTE),
    ("core/unseal-keys-backup", BACKUP_NOTE),
    ("pki-certificate-counts/", STATISTICS_NOTE),
];

const STATISTICS_NOTE: &str = "Client counts, the activity log and usage statistics do not move.";

const CATALOG_NOTE: &str =
    "The catalog of external plugins does not move, because all plugins are built in.";

const BACKUP_NOTE: &str =
    "The backup of the PGP-encrypted shares from the last rekey does not move.";

const UNKNOWN_RECORDS: &str = "Strongroom has no feature that uses these records";

const NO_MOUNT: &str = "these records belong to no mount, so the source cannot serve them either";

const UNKNOWN_NAMESPACE: &str =
    "these records belong to a namespace of Vault Enterprise, or to one that is deleted or sealed";
