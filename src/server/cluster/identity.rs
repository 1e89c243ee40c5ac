//! Stores this node's ID, private key and certificate in its data directory.
//!
//! **Invariant:** a certificate is on disk before it is used, and no other user can read the files.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::RwLock;
use rcgen::{CertificateParams, KeyPair};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use strongroom_base::platform::{self, IfExists};
use strongroom_base::rng::Rng;

use super::ca::{CertificateError, NodeName, certificate_pem};

/// A node's own key, and what was issued for it.
pub struct Identity {
    folder: PathBuf,
    id: u64,
    key: KeyPair,
    issued: RwLock<Option<Arc<Issued>>>,
}

/// A certificate, and the authorities that nodes of the cluster trust.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Issued {
    pub name: NodeName,
    pub certificate: CertificateDer<'static>,
    pub authorities: Vec<CertificateDer<'static>>,
}

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum IdentityError {
    #[error("`{}`: {error}", .path.display())]
    File { path: PathBuf, error: io::Error },
    #[error("`{}` is damaged", .path.display())]
    Damaged { path: PathBuf },
    #[error("`{}` is missing", .path.display())]
    Missing { path: PathBuf },
    #[error("`{}` does not match the node's id and key beside it", .path.display())]
    Mismatched { path: PathBuf },
    #[error(transparent)]
    Certificate(#[from] CertificateError),
    /// Of another node, another cluster or another key.
    #[error("the certificate does not belong to this node")]
    Foreign,
}

impl Identity {
    /// Reads what the folder holds. An empty one gets a new id and a new key: a node that lost its
    /// folder is another node.
    ///
    /// # Errors
    /// Where a file is missing beside the others, damaged, or cannot be read or written.
    pub fn open(folder: &Path, rng: &dyn Rng) -> Result<Self, IdentityError> {
        if let Some(identity) = Self::read(folder)? {
            return Ok(identity);
        }
        // A crash can leave the key without the id.
        let key = match read_key(folder)? {
            Some(key) => key,
            None => {
                let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
                    .map_err(CertificateError::from)?;
                write(&folder.join(KEY_FILE), &key.serialize_pem())?;
                key
            }
        };
        // 0 is what a message without an id would carry.
        let id = u64::from_le_bytes(rng.bytes()).max(1);
        write(&folder.join(ID_FILE), &format!("{id}\n"))?;
        Ok(Self { folder: folder.into(), id, key, issued: RwLock::new(None) })
    }

    /// Reads the identity without writing anything. Returns `None` if the node has no id yet.
    ///
    /// # Errors
    /// Names the file that is damaged, unreadable, or missing beside the others.
    pub fn read(folder: &Path) -> Result<Option<Self>, IdentityError> {
        let (id_file, certificate_file) = (folder.join(ID_FILE), folder.join(CERTIFICATE_FILE));
        // The files are read in the reverse of the order in which they are first written.
        let (certificate, id, key) = (read(&certificate_file)?, read(&id_file)?, read_key(folder)?);
        let Some(id) = id else {
            return certificate.map_or(Ok(None), |_| Err(IdentityError::Missing { path: id_file }));
        };
        let id = id.trim().parse().ok().filter(|id| *id != 0);
        let id = id.ok_or(IdentityError::Damaged { path: id_file })?;
        let key = key.ok_or_else(|| IdentityError::Missing { path: folder.join(KEY_FILE) })?;
        let identity = Self { folder: folder.into(), id, key, issued: RwLock::new(None) };
        if let Some(text) = certificate {
            identity.set(identity.parse(&text).map_err(|error| match error {
                IdentityError::Foreign => IdentityError::Mismatched { path: certificate_file },
                _ => IdentityError::Damaged { path: certificate_file },
            })?);
        }
        Ok(Some(identity))
    }

    pub fn id(&self) -> u64 {
        self.id
    }

    /// `None` until the node belongs to a cluster.
    pub fn issued(&self) -> Option<Arc<Issued>> {
        self.issued.read().clone()
    }

    /// A signing request, DER.
    ///
    /// # Errors
    /// Where it cannot be signed.
    pub fn request(&self) -> Result<Vec<u8>, CertificateError> {
        let request = CertificateParams::default().serialize_request(&self.key)?;
        Ok(request.der().to_vec())
    }

    /// Takes a certificate for this node, durably. Later certificates must be of the same cluster.
    ///
    /// # Errors
    /// [`IdentityError::Foreign`] where it is not for this node and its key.
    pub fn install(
        &self,
        certificate: CertificateDer<'static>,
        authorities: Vec<CertificateDer<'static>>,
    ) -> Result<(), IdentityError> {
        let issued = self.check(certificate, authorities)?;
        if self.issued().is_some_and(|before| before.name != issued.name) {
            return Err(IdentityError::Foreign);
        }
        let certificates = std::iter::once(&issued.certificate).chain(&issued.authorities);
        let text: String = certificates.map(certificate_pem).collect();
        // One file, so that certificate and authorities never disagree.
        write(&self.folder.join(CERTIFICATE_FILE), &text)?;
        self.set(issued);
        Ok(())
    }

    /// The next certificate may be of any cluster; the file stays until then.
    pub(super) fn forget(&self) {
        *self.issued.write() = None;
    }

    pub(super) fn private_key(&self) -> PrivateKeyDer<'static> {
        PrivateKeyDer::Pkcs8(PrivatePkcs8KeyDer::from(self.key.serialize_der()))
    }

    fn set(&self, issued: Issued) {
        *self.issued.write() = Some(Arc::new(issued));
    }

    fn parse(&self, text: &str) -> Result<Issued, IdentityError> {
        let damaged = || IdentityError::Damaged { path: self.folder.join(CERTIFICATE_FILE) };
        let all = CertificateDer::pem_slice_iter(text.as_bytes()).collect::<Result<Vec<_>, _>>();
        let mut all = all.map_err(|_| damaged())?.into_iter();
        let certificate = all.next().ok_or_else(damaged)?;
        self.check(certificate, all.collect())
    }

    fn check(
        &self,
        certificate: CertificateDer<'static>,
        authorities: Vec<CertificateDer<'static>>,
    ) -> Result<Issued, IdentityError> {
        let name = NodeName::of(&certificate)?;
        let (_, parsed) = x509_parser::parse_x509_certificate(&certificate)
            .map_err(|_| CertificateError::Unreadable)?;
        let key = &parsed.public_key().subject_public_key.data;
        if name.node != self.id || **key != *self.key.public_key_raw() || authorities.is_empty() {
            return Err(IdentityError::Foreign);
        }
        Ok(Issued { name, certificate, authorities })
    }
}

fn read_key(folder: &Path) -> Result<Option<KeyPair>, IdentityError> {
    let path = folder.join(KEY_FILE);
    let key = read(&path)?.map(|text| KeyPair::from_pem(&text));
    key.transpose().map_err(|_| IdentityError::Damaged { path })
}

fn read(path: &Path) -> Result<Option<String>, IdentityError> {
    match fs::read_to_string(path) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(IdentityError::File { path: path.into(), error }),
    }
}

/// Written beside, synced, renamed, and the folder synced: the old file or the new one.
fn write(path: &Path, text: &str) -> Result<(), IdentityError> {
    let beside = path.with_extension("new");
    let written = || -> io::Result<()> {
        let mut file = platform::create_private_file(&beside, IfExists::Truncate)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        fs::rename(&beside, path)?;
        let folder = path.parent().ok_or(io::ErrorKind::NotFound)?;
        File::open(folder)?.sync_all()
    };
    written().map_err(|error| IdentityError::File { path: path.into(), error })
}

const ID_FILE: &str = "node-id";
const KEY_FILE: &str = "node-key.pem";
const CERTIFICATE_FILE: &str = "node-certificate.pem";

#[cfg(test)]
mod tests;
