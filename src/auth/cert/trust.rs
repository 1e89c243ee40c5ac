//! Whether a role's certificates vouch for a client's. Paths are built and checked by webpki; what
//! stands here is which certificates it may use.

use std::time::Duration;

use rustls::pki_types::{CertificateDer, TrustAnchor, UnixTime};
use webpki::{
    ALL_VERIFICATION_ALGS, EndEntityCert, Error as PathError, ExtendedKeyUsageValidator,
    KeyPurposeId, KeyPurposeIdIter, KeyUsage, RequiredEkuNotFoundContext, VerifiedPath,
    anchor_from_trusted_cert,
};
use x509_parser::certificate::X509Certificate;
use x509_parser::prelude::FromDer as _;

use super::presented::{is_current, serial_of};
use crate::clock::Timestamp;

/// What a role trusts.
#[derive(Default)]
pub(super) struct Trusted {
    certificates: Vec<Certificate>,
    /// Who else may sign what OCSP servers say, in DER.
    pub(super) responders: Vec<CertificateDer<'static>>,
    /// The same, as those who may have signed a certificate that is trusted itself.
    issuers: Vec<Certificate>,
}

struct Certificate {
    der: CertificateDer<'static>,
    serial: String,
    is_authority: bool,
    /// How many authorities may follow; `None`: any number.
    path_length: Option<u32>,
}

/// Who signed a client's certificate: its public key in DER, and what its name has inside.
#[derive(Clone)]
pub(super) struct Issuer {
    pub(super) subject: Vec<u8>,
    pub(super) public_key: Vec<u8>,
}

/// Why a role does not vouch for a client.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Refusal {
    /// Its certificates have nothing to do with the client's.
    Unknown,
    /// What is wrong with the client's.
    Bad(&'static str),
}

impl Trusted {
    /// # Errors
    /// With a reason, where there is no certificate or one cannot be read.
    pub(super) fn parse(certificates: &str, responders: &str) -> Result<Self, String> {
        let certificates = read(certificates).ok_or("failed to parse certificate")?;
        if certificates.is_empty() {
            return Err("failed to parse certificate".into());
        }
        let certificates = certificates.into_iter().map(Certificate::of);
        let responders = read(responders).ok_or("failed to parse ocsp_ca_certificates")?;
        Ok(Self {
            certificates: certificates
                .collect::<Option<_>>()
                .ok_or("failed to parse certificate")?,
            issuers: responders.iter().cloned().filter_map(Certificate::of).collect(),
            responders,
        })
    }

    /// As in Vault, the first certificate says whether it is authorities that are trusted, or
    /// itself alone.
    pub(super) fn is_client(&self) -> bool {
        self.certificates.first().is_some_and(|first| !first.is_authority)
    }

    pub(super) fn serials(&self) -> impl Iterator<Item = &str> {
        self.certificates.iter().chain(&self.issuers).map(|one| one.serial.as_str())
    }

    /// # Errors
    /// With a reason, where nobody could ever log in.
    pub(super) fn check(&self) -> Result<(), String> {
        match self.certificates.first().filter(|_| self.is_client()) {
            Some(client) if !client.is_for_clients() => Err(
                "nonCA certificates should have TLS client authentication set as an extended key \
                 usage"
                    .into(),
            ),
            _ => Ok(()),
        }
    }

    /// Who signed the client's certificate, the first of the `chain`; `None` where that is not
    /// known, or it is its own. What was `revoked`, by serial number, vouches for nobody.
    pub(super) fn vouch(
        &self,
        chain: &[Vec<u8>],
        revoked: &dyn Fn(&str) -> bool,
        now: Timestamp,
    ) -> Result<Option<Issuer>, Refusal> {
        let (client, others) = chain.split_first().ok_or(Refusal::Unknown)?;
        let itself = if self.is_client() { 1 } else { self.certificates.len() };
        if serial(client).is_none_or(|serial| revoked(&serial)) {
            return Err(Refusal::Bad("it was revoked"));
        }
        if let Some(itself) = self.certificates.iter().take(itself).find(|one| *one.der == **client)
        {
            return self.vouch_for_itself(itself, revoked, now);
        }
        if self.is_client() {
            return Err(Refusal::Unknown);
        }
        // webpki looks neither at what a trusted authority is for, nor at the key usage of any.
        let authorities = self.certificates.iter().filter(|one| one.may_sign(revoked, now));
        let (authorities, unfit): (Vec<_>, Vec<_>) =
            authorities.partition(|one| one.is_for_clients());
        let others: Vec<CertificateDer<'_>> = others
            .iter()
            .filter(|der| serial(der).is_some_and(|serial| !revoked(&serial)))
            .filter(|der| {
                X509Certificate::from_der(der).is_ok_and(|(_, one)| signs(&one) == Some(true))
            })
            .map(|der| CertificateDer::from(der.as_slice()))
            .collect();
        let client = CertificateDer::from(client.as_slice());
        match issuer(&client, &others, &authorities, now) {
            Err(_) if !unfit.is_empty() && issuer(&client, &others, &unfit, now).is_ok() => {
                Err(Refusal::Bad("its authority is not for TLS clients"))
            }
            found => found.map(Some),
        }
    }

    /// A certificate that is trusted by name needs nobody's signature.
    fn vouch_for_itself(
        &self,
        itself: &Certificate,
        revoked: &dyn Fn(&str) -> bool,
        now: Timestamp,
    ) -> Result<Option<Issuer>, Refusal> {
        if !itself.is_current(now) {
            return Err(Refusal::Bad(NOT_CURRENT));
        }
        if !itself.is_for_clients() {
            return Err(Refusal::Bad(NOT_FOR_CLIENTS));
        }
        // The role alone may say who signed it: a client could make a key that fits a signature.
        let others = self.certificates.iter().chain(&self.issuers);
        let others = others.filter(|one| one.der != itself.der);
        let (gone, mut others): (Vec<_>, Vec<_>) = others.partition(|one| revoked(&one.serial));
        others.retain(|one| one.may_sign(revoked, now));
        let signer = issuer(&itself.der, &[], &others, now).ok();
        // What follows a client's certificate in a role is its chain.
        let is_cut = self.is_client() && self.certificates.iter().any(|one| revoked(&one.serial));
        if is_cut || signer.is_none() && issuer(&itself.der, &[], &gone, now).is_ok() {
            return Err(Refusal::Bad("its authority was revoked"));
        }
        Ok(signer)
    }
}

/// Of the first path from the client to an authority that holds.
fn issuer(
    client: &CertificateDer<'_>,
    others: &[CertificateDer<'_>],
    authorities: &[&Certificate],
    now: Timestamp,
) -> Result<Issuer, Refusal> {
    let anchors = authorities.iter().filter_map(|one| anchor_from_trusted_cert(&one.der).ok());
    let anchors: Vec<TrustAnchor<'_>> = anchors.collect();
    // webpki does not look at what an authority that is trusted says of its paths.
    let is_short = |path: &VerifiedPath<'_>| {
        let length = u32::try_from(path.intermediate_certificates().count()).unwrap_or(u32::MAX);
        let allows = |one: &&Certificate| {
            let is_it = anchor_from_trusted_cert(&one.der).is_ok_and(|own| own == *path.anchor());
            is_it && one.path_length.is_none_or(|max| length <= max)
        };
        let is_allowed = authorities.iter().any(allows);
        if is_allowed { Ok(()) } else { Err(PathError::PathLenConstraintViolated) }
    };
    let client = EndEntityCert::try_from(client).map_err(refusal)?;
    let time = UnixTime::since_unix_epoch(Duration::from_secs(now.seconds()));
    let algorithms = ALL_VERIFICATION_ALGS;
    let path = client
        .verify_for_usage(algorithms, &anchors, others, time, ForClients, None, Some(&is_short))
        .map_err(refusal)?;
    let subject = path.intermediate_certificates().next().map_or_else(
        || path.anchor().subject.as_ref().to_vec(),
        |issuer| issuer.subject().to_vec(),
    );
    Ok(Issuer { subject, public_key: path.issuer_spki().to_vec() })
}

impl Certificate {
    fn of(der: CertificateDer<'static>) -> Option<Self> {
        let (_, parsed) = X509Certificate::from_der(&der).ok()?;
        let constraints = parsed.basic_constraints().ok()?;
        let may_sign = signs(&parsed)?;
        let (is_authority, path_length) = constraints
            .map(|found| (found.value.ca && may_sign, found.value.path_len_constraint))
            .unwrap_or_default();
        let serial = serial_of(parsed.raw_serial());
        Some(Self { der, serial, is_authority, path_length })
    }

    fn parsed(&self) -> Option<X509Certificate<'_>> {
        X509Certificate::from_der(&self.der).ok().map(|(_, parsed)| parsed)
    }

    fn may_sign(&self, revoked: &dyn Fn(&str) -> bool, now: Timestamp) -> bool {
        self.is_authority && !revoked(&self.serial) && self.is_current(now)
    }

    fn is_current(&self, now: Timestamp) -> bool {
        self.parsed().is_some_and(|parsed| is_current(&parsed, now))
    }

    fn is_for_clients(&self) -> bool {
        let Some(parsed) = self.parsed() else { return false };
        let usage = parsed.extended_key_usage();
        usage
            .is_ok_and(|usage| usage.is_none_or(|usage| usage.value.client_auth || usage.value.any))
    }
}

/// Whether its key may sign certificates; `None` where that cannot be read.
fn signs(certificate: &X509Certificate<'_>) -> Option<bool> {
    Some(certificate.key_usage().ok()?.is_none_or(|usage| usage.value.key_cert_sign()))
}

/// Certificates that say what they are for must be for clients, or for anything.
struct ForClients;

impl ExtendedKeyUsageValidator for ForClients {
    fn validate(&self, purposes: KeyPurposeIdIter<'_, '_>) -> Result<(), PathError> {
        let purposes = purposes.collect::<Result<Vec<_>, _>>()?;
        let good = [KeyPurposeId::new(CLIENT_AUTH), KeyPurposeId::new(ANY_PURPOSE)];
        if purposes.is_empty() || purposes.iter().any(|purpose| good.contains(purpose)) {
            return Ok(());
        }
        let present = purposes.iter().map(KeyPurposeId::to_decoded_oid).collect();
        let required = KeyUsage::client_auth();
        Err(PathError::RequiredEkuNotFoundContext(RequiredEkuNotFoundContext { required, present }))
    }
}

#[expect(clippy::needless_pass_by_value, reason = "for `map_err`")]
fn refusal(error: PathError) -> Refusal {
    match error {
        PathError::UnknownIssuer => Refusal::Unknown,
        PathError::CertExpired { .. } | PathError::CertNotValidYet { .. } => {
            Refusal::Bad(NOT_CURRENT)
        }
        PathError::RequiredEkuNotFoundContext(_) => Refusal::Bad(NOT_FOR_CLIENTS),
        PathError::CaUsedAsEndEntity => Refusal::Bad("it is an authority's, and not a client's"),
        PathError::NameConstraintViolation => {
            Refusal::Bad("its names are not among those that its authority may give")
        }
        PathError::PathLenConstraintViolated => {
            Refusal::Bad("there are more authorities between than may be")
        }
        PathError::UnsupportedCriticalExtension => {
            Refusal::Bad("it has a critical extension that is not known")
        }
        _ => Refusal::Bad("its signatures cannot be verified"),
    }
}

/// Certificates in PEM. `None` where one cannot be read.
fn read(text: &str) -> Option<Vec<CertificateDer<'static>>> {
    let blocks = pem::parse_many(text).ok()?;
    let certificates = blocks.into_iter().filter(|block| block.tag().ends_with("CERTIFICATE"));
    let certificates: Vec<_> =
        certificates.map(|block| CertificateDer::from(block.into_contents())).collect();
    certificates.iter().all(|der| serial(der).is_some()).then_some(certificates)
}

fn serial(der: &[u8]) -> Option<String> {
    let (rest, certificate) = X509Certificate::from_der(der).ok()?;
    rest.is_empty().then(|| serial_of(certificate.raw_serial()))
}

const NOT_CURRENT: &str = "its time is over or has not begun";
const NOT_FOR_CLIENTS: &str = "it is not for TLS clients";

/// 1.3.6.1.5.5.7.3.2
const CLIENT_AUTH: &[u8] = &[43, 6, 1, 5, 5, 7, 3, 2];

/// 2.5.29.37.0
const ANY_PURPOSE: &[u8] = &[85, 29, 37, 0];
