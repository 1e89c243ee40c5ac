//! Asks the servers of an authority whether a certificate was revoked (RFC 6960).

use std::time::Duration;

use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use bytes::Bytes;
use rustls::pki_types::{AlgorithmIdentifier, CertificateDer, Der, TrustAnchor, UnixTime};
use serde_json::{Value, json};
use webpki::{ALL_VERIFICATION_ALGS, EndEntityCert, KeyUsage, anchor_from_trusted_cert};
use x509_cert::der::asn1::{Null, ObjectIdentifier, OctetString};
use x509_cert::der::{Decode as _, Encode as _};
use x509_cert::serial_number::SerialNumber;
use x509_cert::spki::AlgorithmIdentifierOwned;
use x509_ocsp::{
    BasicOcspResponse, CertId, CertStatus, OcspGeneralizedTime, OcspRequest, OcspResponse,
    OcspResponseStatus, Request, SingleResponse, TbsRequest, Version,
};
use x509_parser::asn1_rs::Any;
use x509_parser::prelude::FromDer as _;
use x509_parser::x509::SubjectPublicKeyInfo;

use super::Call;
use super::presented::Presented;
use super::role::{Ocsp, Role};
use super::trust::Issuer;
use crate::client::Web;
use crate::clock::Timestamp;
use crate::crypto::sha256;
use crate::request::{Answer, Error};
use crate::text::{hex, of_hex};

/// All that one question needs.
struct Question {
    servers: Vec<String>,
    ca_pem: String,
    queries_all: bool,
    tries: u64,
    age_max: u64,
    responders: Vec<CertificateDer<'static>>,
    issuer: Issuer,
    id: CertId,
    request: Bytes,
    now: Timestamp,
}

/// Whether a role's settings let a certificate log in that `issuer` has signed.
///
/// # Errors
/// [`Error::Outside`] where its servers must be asked; [`Error::BadRequest`] with a reason, where
/// the certificate was revoked, or nobody says that it was not and the role wants to know.
pub(super) fn check(
    call: &Call<'_>,
    cache_size: usize,
    role: &Role,
    client: &Presented,
    issuer: Option<&Issuer>,
) -> Result<(), Error> {
    let rules = &role.stored.ocsp;
    if !rules.ocsp_enabled || (issuer.is_none() && client.is_self_issued) {
        return Ok(());
    }
    let question = issuer.ok_or("the role does not hold the certificate of its issuer".to_owned());
    let question = question.and_then(|issuer| Question::of(role, client, issuer, call.now));
    let answer = match question {
        Err(reason) => Err(reason),
        Ok(question) => {
            let name = question.name();
            match call.state.ocsp.known(&name, call.now) {
                Some(answer) => answer,
                None => call.ask("ocsp", &name, || {
                    call.state.ocsp.ask(&name, cache_size, call.now, question.ask())
                })?,
            }
        }
    };
    match answer {
        Ok(Value::Bool(true)) => Ok(()),
        Ok(_) => Err(Error::bad_request("the certificate was revoked")),
        Err(_) if rules.ocsp_fail_open => Ok(()),
        Err(reason) => Err(Error::BadRequest(format!(
            "nobody says whether the certificate was revoked: {reason}"
        ))),
    }
}

impl Question {
    fn of(
        role: &Role,
        client: &Presented,
        issuer: &Issuer,
        now: Timestamp,
    ) -> Result<Self, String> {
        let rules: &Ocsp = &role.stored.ocsp;
        let given = &rules.ocsp_servers_override;
        let servers = if given.is_empty() { &client.ocsp_servers } else { given };
        if servers.is_empty() {
            return Err("neither the certificate nor the role names an OCSP server".into());
        }
        let id = id(client, issuer).ok_or("its serial number cannot be asked for")?;
        let asked = Request { req_cert: id.clone(), single_request_extensions: None };
        let request = OcspRequest {
            tbs_request: TbsRequest {
                version: Version::V1,
                requestor_name: None,
                request_list: vec![asked],
                request_extensions: None,
            },
            optional_signature: None,
        };
        let request = request.to_der().map_err(|error| error.to_string())?;
        Ok(Self {
            servers: servers.iter().take(SERVERS_MAX).cloned().collect(),
            ca_pem: rules.ocsp_ca_certificates.clone(),
            queries_all: rules.ocsp_query_all_servers,
            tries: rules.ocsp_max_retries + 1,
            age_max: rules.ocsp_this_update_max_age,
            responders: role.trusted.responders.clone(),
            issuer: issuer.clone(),
            id,
            request: request.into(),
            now,
        })
    }

    /// Another one where anything of the question is another.
    fn name(&self) -> String {
        let how = json!([self.servers, self.ca_pem, self.queries_all, self.tries, self.age_max]);
        let how = sha256(&[how.to_string().as_bytes()]);
        let issuer = sha256(&[&self.issuer.public_key]);
        format!("ocsp {}", hex(&sha256(&[&how, &issuer, &self.request])))
    }

    /// True: it is good. And until when that is known.
    async fn ask(self) -> (Timestamp, Answer) {
        let heard = tokio::time::timeout(ASK_TIME_MAX, self.ask_each()).await;
        let heard = heard.unwrap_or_else(|_| Err("the OCSP servers are too slow".into()));
        match heard {
            Ok((is_good, until)) => (until, Ok(is_good.into())),
            Err(reason) => (self.now.plus(FAILURE_PAUSE), Err(reason)),
        }
    }

    /// The first that answers says it, or all must. That a certificate was revoked is believed of
    /// any.
    async fn ask_each(&self) -> Result<(bool, Timestamp), String> {
        let web = Web::new(&self.ca_pem).map_err(|error| error.to_string())?;
        let (mut failure, mut good_until) = (None, None::<Timestamp>);
        for server in &self.servers {
            match self.ask_one(&web, server).await {
                Ok((false, until)) => return Ok((false, until)),
                Ok((true, until)) => {
                    good_until = Some(good_until.map_or(until, |other| other.min(until)));
                    if !self.queries_all {
                        break;
                    }
                }
                Err(reason) => failure = Some(failure.unwrap_or(reason)),
            }
        }
        match (good_until, failure) {
            (Some(until), failure) if failure.is_none() || !self.queries_all => Ok((true, until)),
            (_, failure) => Err(failure.unwrap_or_default()),
        }
    }

    async fn ask_one(&self, web: &Web, server: &str) -> Result<(bool, Timestamp), String> {
        let mut failure = String::new();
        for _ in 0..self.tries {
            let body = self.request.clone();
            let got = web.post(server, None, "application/ocsp-request", body).await;
            match got.and_then(|got| got.ok(server)) {
                Ok(body) => {
                    return self.read(&body).map_err(|reason| format!("{server}: {reason}"));
                }
                Err(error) => failure = error.to_string(),
            }
        }
        Err(failure)
    }

    /// Whether the certificate is good, and until when that can be relied on.
    fn read(&self, answer: &[u8]) -> Result<(bool, Timestamp), &'static str> {
        let answer = OcspResponse::from_der(answer).map_err(|_| "its answer is none of OCSP")?;
        if answer.response_status != OcspResponseStatus::Successful {
            return Err("it refuses to answer");
        }
        let answer = answer.response_bytes.ok_or("its answer is empty")?;
        let answer = answer.response.as_bytes();
        let parsed =
            BasicOcspResponse::from_der(answer).map_err(|_| "its answer cannot be read")?;
        if !self.is_signed(answer, &parsed) {
            return Err("its answer is not signed by the certificate's issuer, nor for it");
        }
        let mut all = parsed.tbs_response_data.responses.iter();
        let ours = all.find(|one| {
            one.cert_id.serial_number == self.id.serial_number
                && one.cert_id.issuer_key_hash == self.id.issuer_key_hash
                && one.cert_id.issuer_name_hash == self.id.issuer_name_hash
        });
        let ours = ours.ok_or("its answer is of another certificate")?;
        let until = match (self.good_until(ours), &ours.cert_status) {
            (Some(until), _) => until,
            // As a failure, `ocsp_fail_open` would let it pass. It is asked for again as soon.
            (None, CertStatus::Revoked(_)) => self.now.plus(FAILURE_PAUSE),
            (None, _) => return Err("its answer is old"),
        };
        match ours.cert_status {
            // It ages while it is kept. What was revoked stays so.
            CertStatus::Good(_) if self.age_max > 0 => {
                let made = ours.this_update.0.to_unix_duration().as_secs();
                let end = made.saturating_add(self.age_max).min(until.seconds());
                Ok((true, Timestamp::from_seconds(end)))
            }
            CertStatus::Good(_) => Ok((true, until)),
            CertStatus::Revoked(_) => Ok((false, until)),
            CertStatus::Unknown(_) => Err("it does not know the certificate"),
        }
    }

    /// `None` where it is over, or of the future. An answer without an end is good now.
    fn good_until(&self, answer: &SingleResponse) -> Option<Timestamp> {
        let time = |time: OcspGeneralizedTime| {
            Timestamp::from_seconds(time.0.to_unix_duration().as_secs())
        };
        let made = time(answer.this_update);
        let oldest = match (self.age_max, answer.next_update) {
            (0, Some(_)) => None,
            (0, None) => Some(SKEW),
            (seconds, _) => Some(Duration::from_secs(seconds)),
        };
        let is_old = oldest.is_some_and(|oldest| self.now.since(made) > oldest);
        let end = answer.next_update.map_or(self.now, time);
        (!is_old && made <= self.now.plus(SKEW) && self.now <= end.plus(SKEW))
            .then(|| end.min(self.now.plus(KEPT)))
    }

    /// By the issuer, by whoever has its certificate for that, or by whom the role trusts for it.
    fn is_signed(&self, answer: &[u8], parsed: &BasicOcspResponse) -> bool {
        let Some(signed) = first_inside(answer) else { return false };
        let is_by = |key: &[u8]| is_signed_by(key, signed, parsed);
        if is_by(&self.issuer.public_key) {
            return true;
        }
        let time = UnixTime::since_unix_epoch(Duration::from_secs(self.now.seconds()));
        let mut anchors: Vec<TrustAnchor<'_>> =
            self.responders.iter().filter_map(|one| anchor_from_trusted_cert(one).ok()).collect();
        anchors.extend(inside(&self.issuer.public_key).map(|key| TrustAnchor {
            subject: Der::from(self.issuer.subject.as_slice()),
            subject_public_key_info: Der::from(key),
            name_constraints: None,
        }));
        let may_answer = |der: &CertificateDer<'_>| {
            self.responders.contains(der)
                || EndEntityCert::try_from(der).is_ok_and(|certificate| {
                    let algorithms = ALL_VERIFICATION_ALGS;
                    let usage = KeyUsage::required(OCSP_SIGNING);
                    let path = certificate.verify_for_usage(
                        algorithms,
                        &anchors,
                        &[],
                        time,
                        usage,
                        None,
                        None,
                    );
                    path.is_ok()
                })
        };
        let shown = parsed.certs.iter().flatten().take(SERVERS_MAX);
        let shown = shown.filter_map(|one| one.to_der().ok());
        let known = self.responders.iter().map(|one| one.to_vec());
        shown.chain(known).map(CertificateDer::from).any(|der| {
            let key = public_key(&der);
            key.is_some_and(|key| is_by(&key)) && may_answer(&der)
        })
    }
}

/// As servers know the certificate: SHA-1 is a name here, and proves nothing.
fn id(client: &Presented, issuer: &Issuer) -> Option<CertId> {
    let hash = |bytes: &[u8]| {
        let hash = digest(&SHA1_FOR_LEGACY_USE_ONLY, bytes);
        OctetString::new(hash.as_ref()).ok()
    };
    let (_, key) = SubjectPublicKeyInfo::from_der(&issuer.public_key).ok()?;
    Some(CertId {
        hash_algorithm: AlgorithmIdentifierOwned { oid: SHA1, parameters: Some(Null.into()) },
        issuer_name_hash: hash(&client.issuer)?,
        issuer_key_hash: hash(&key.subject_public_key.data)?,
        serial_number: SerialNumber::new(&of_hex(&client.serial)?).ok()?,
    })
}

fn is_signed_by(public_key: &[u8], signed: &[u8], answer: &BasicOcspResponse) -> bool {
    let algorithm = answer.signature_algorithm.to_der();
    let Ok((_, key)) = SubjectPublicKeyInfo::from_der(public_key) else { return false };
    let (Ok(algorithm), Some(signature)) = (algorithm, answer.signature.as_bytes()) else {
        return false;
    };
    let names = |id: AlgorithmIdentifier, der: &[u8]| inside(der) == Some(id.as_ref());
    let of_key = first_inside(public_key).unwrap_or_default();
    let mut fitting = ALL_VERIFICATION_ALGS.iter().filter(|one| {
        names(one.signature_alg_id(), &algorithm) && names(one.public_key_alg_id(), of_key)
    });
    let bits = &key.subject_public_key.data;
    fitting.any(|one| one.verify_signature(bits, signed, signature).is_ok())
}

fn public_key(certificate: &[u8]) -> Option<Vec<u8>> {
    let (_, certificate) = x509_parser::certificate::X509Certificate::from_der(certificate).ok()?;
    Some(certificate.public_key().raw.to_vec())
}

/// The content of a value in DER.
fn inside(der: &[u8]) -> Option<&[u8]> {
    Any::from_der(der).ok().map(|(_, value)| value.data)
}

/// The first value in a sequence, whole and as it came.
fn first_inside(der: &[u8]) -> Option<&[u8]> {
    let content = inside(der)?;
    let (rest, _) = Any::from_der(content).ok()?;
    content.get(..content.len().checked_sub(rest.len())?)
}

const SHA1: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.14.3.2.26");

/// 1.3.6.1.5.5.7.3.9
const OCSP_SIGNING: &[u8] = &[43, 6, 1, 5, 5, 7, 3, 9];

/// For all servers and tries of one question.
const ASK_TIME_MAX: Duration = Duration::from_secs(25);

/// Clocks differ.
const SKEW: Duration = Duration::from_secs(300);

/// The longest time for which a server is not asked again.
const KEPT: Duration = Duration::from_secs(3600);

/// Between two questions that nobody answers.
const FAILURE_PAUSE: Duration = Duration::from_secs(10);

/// Asked in one question, and certificates looked at in one answer.
const SERVERS_MAX: usize = 8;
