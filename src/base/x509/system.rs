//! The system's CA store, which is found as Go finds it.
//!
//! The store consists of one bundle and every file in a list of directories. `SSL_CERT_FILE`
//! replaces the bundle, and `SSL_CERT_DIR` replaces the list. macOS and Windows have neither by
//! default, and their own store is used unless one of the variables is set.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::PathBuf;
use std::sync::OnceLock;
use std::{env, fs};

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

use super::Anchors;
use crate::platform;

/// Returns the system's CAs, or `None` if it has none.
///
/// They are read at the first handshake that needs them, and kept until the process ends. An empty
/// result is not kept, because it may stem from a temporary failure to open files.
pub(super) fn anchors() -> Option<&'static Anchors> {
    static ANCHORS: OnceLock<Anchors> = OnceLock::new();
    ANCHORS.get().or_else(|| {
        let variable = |name: &str| env::var_os(name).filter(|value| !value.is_empty());
        let found = match (variable("SSL_CERT_FILE"), variable("SSL_CERT_DIR")) {
            (None, None) => [read(None, None), platform::native_certificates()].concat(),
            (bundle, directories) => read(bundle, directories),
        };
        (!found.is_empty()).then(|| ANCHORS.get_or_init(|| Anchors::parsable(found)))
    })
}

/// Skips whatever cannot be read, so that one bad file does not remove the trust in all others.
fn read(bundle: Option<OsString>, directories: Option<OsString>) -> Vec<CertificateDer<'static>> {
    let bundle = match bundle {
        Some(path) => fs::read(path).ok(),
        None => platform::CA_BUNDLES.iter().find_map(|path| fs::read(path).ok()),
    };
    let directories = directories.unwrap_or_else(|| platform::CA_DIRECTORIES.into());
    let entries = env::split_paths(&directories).filter_map(|path| fs::read_dir(path).ok());
    let files: BTreeSet<PathBuf> = entries
        .flatten()
        .filter_map(|entry| entry.ok()?.path().canonicalize().ok())
        .filter(|path| path.is_file())
        .collect();
    let mut found = BTreeSet::new();
    for text in bundle.into_iter().chain(files.iter().filter_map(|path| fs::read(path).ok())) {
        found.extend(CertificateDer::pem_slice_iter(&text).flatten().map(|der| der.to_vec()));
    }
    found.into_iter().map(CertificateDer::from).collect()
}

#[cfg(test)]
mod tests;
