use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::config::Config;
use super::presented::{Presented, with_colons};
use super::role::{self, Role};
use super::trust::Refusal;
use super::{Call, Route, ocsp, revoked};
use crate::framework::{self, LoginTerms};
use crate::request::{Auth, Error, Reply};

pub(super) fn routes() -> Vec<Route> {
    let help = "Log in with the certificate that the connection shows.";
    vec![Route::new("login", help).login().write(login)]
}

#[derive(Deserialize, JsonSchema)]
struct Login {
    /// The role; where none is named, the first that fits.
    #[serde(default)]
    name: String,
}

/// What a token keeps of the certificate that it was given for.
#[derive(Deserialize, Serialize)]
pub(super) struct Bond {
    key: String,
    /// By which it is known again once its certificate was renewed.
    names: String,
}

impl Bond {
    fn of(client: &Presented) -> Self {
        Self { key: client.key_digest.clone(), names: client.name_digest() }
    }
}

async fn login(call: &mut Call<'_>, input: Login) -> Result<Reply, Error> {
    let config = Config::get(call)?;
    let (name, role, client) = match recognized(call, &config, &input.name) {
        Ok(recognized) => recognized,
        // A list that was fetched for this login is kept, also where it refuses it.
        Err(Error::BadRequest(text)) if call.storage.written_bytes() > 0 => {
            return Ok(Reply { status: Some(400), ..Reply::bare(&json!({ "errors": [text] }))? });
        }
        Err(error) => return Err(error),
    };
    let mut metadata = BTreeMap::from([
        ("authority_key_id".to_owned(), with_colons(&client.authority_key_id)),
        (ROLE.to_owned(), name),
        ("common_name".to_owned(), client.common_name.clone()),
        ("serial_number".to_owned(), client.serial_in_decimal.clone()),
        ("subject_key_id".to_owned(), with_colons(&client.subject_key_id)),
    ]);
    metadata.extend(role.told(&client));
    let alias_metadata =
        if config.enable_identity_alias_metadata { metadata.clone() } else { BTreeMap::new() };
    let bond = serde_json::to_value(Bond::of(&client)).map_err(Error::internal)?;
    let Value::Object(internal) = bond else {
        return Err(Error::internal("a bond is no object"));
    };
    let mut auth = Auth {
        metadata,
        alias_metadata,
        // Without a common name there is no entity.
        alias_name: client.common_name.clone(),
        display_name: role.stored.display_name.clone(),
        internal,
        ..Auth::default()
    };
    role.stored.token.grant(call.mount, call.request, &mut auth)?;
    Ok(Reply { auth: Some(auth.into()), ..Reply::default() })
}

/// By which role the request's certificate may log in; empty: by any.
fn recognized(
    call: &mut Call<'_>,
    config: &Config,
    name: &str,
) -> Result<(String, Arc<Role>, Presented), Error> {
    let chain = &call.request.client_certificates;
    let chain = chain.get(..CHAIN_MAX).unwrap_or(chain);
    let client = chain.first().ok_or_else(|| {
        Error::bad_request(
            "client certificate must be supplied: connect over TLS, and show one there",
        )
    })?;
    let is_small = client.len() <= UNVERIFIED_BYTES_MAX;
    let client = Presented::of(client);
    let client = client.ok_or_else(|| Error::bad_request("the certificate cannot be read"))?;
    let names = [&client.dns_names, &client.emails, &client.uris, &client.organizational_units];
    let is_small = is_small && names.into_iter().flatten().count() <= UNVERIFIED_NAMES_MAX;
    let roles = roles(call, name)?;
    let trusted = roles.iter().flat_map(|(_, role)| role.trusted.serials());
    let mut serials: BTreeSet<String> = trusted.map(str::to_owned).collect();
    serials.extend(chain.iter().filter_map(|der| Presented::of(der)).map(|one| one.serial));
    let revoked = revoked::among(call, &serials)?;
    let is_revoked = |serial: &str| revoked.contains(serial);
    let unverified = |reason| format!("failed to verify client's certificate: {reason}");
    let (mut refusal, mut passed_over) = (UNKNOWN.to_owned(), Vec::new());
    for (name, role) in roles {
        // Names first: many roles trust one authority, and would each check its signature.
        if is_small && !role.allows(&client) {
            passed_over.push(role);
            continue;
        }
        refusal = match role.trusted.vouch(chain, &is_revoked, call.now) {
            Err(Refusal::Unknown) => continue,
            Err(Refusal::Bad(reason)) => unverified(reason),
            Ok(_) if !role.allows(&client) => REFUSED.to_owned(),
            Ok(issuer) => {
                match ocsp::check(call, config.ocsp_cache_size, &role, &client, issuer.as_ref()) {
                    Ok(()) => return Ok((name, role, client)),
                    Err(Error::BadRequest(reason)) => format!("{REFUSED}: {reason}"),
                    Err(other) => return Err(other),
                }
            }
        };
        passed_over.clear();
    }
    // The last role that knows the chain says why.
    let later = passed_over.iter().rev().find_map(|role| {
        match role.trusted.vouch(chain, &is_revoked, call.now) {
            Err(Refusal::Unknown) => None,
            Err(Refusal::Bad(reason)) => Some(unverified(reason)),
            Ok(_) => Some(REFUSED.to_owned()),
        }
    });
    Err(Error::BadRequest(later.unwrap_or(refusal)))
}

/// As in Vault, those first that trust one certificate alone.
fn roles(call: &mut Call<'_>, name: &str) -> Result<Vec<(String, Arc<Role>)>, Error> {
    let names = match name {
        "" => call.storage.list(role::DIRECTORY)?,
        name => vec![name.to_lowercase()],
    };
    let mut roles = Vec::new();
    for name in names {
        if let Some(role) = Role::get(call, &name)? {
            roles.push((name, role));
        }
    }
    roles.sort_by_key(|(_, role)| !role.trusted.is_client());
    Ok(roles)
}

/// What a renewal may grant, by the role as it is now.
///
/// # Errors
/// [`Error::BadRequest`] where the role is gone, its policies are others now, or whoever asks does
/// not show the certificate that the token was given for, or the one after it.
pub(super) async fn renew(
    call: &mut Call<'_>,
    login: framework::Login<Bond>,
) -> Result<LoginTerms, Error> {
    let name = login.metadata.get(ROLE).map(String::as_str).unwrap_or_default();
    let role = if name.is_empty() { None } else { Role::get(call, name)? };
    let role = role
        .ok_or_else(|| Error::BadRequest(format!("role {name:?} does not exist during renewal")))?;
    let config = Config::get(call)?;
    if !config.disable_binding {
        let (_, _, client) = recognized(call, &config, name)?;
        let shown = Bond::of(&client);
        if shown.key != login.internal.key && shown.names != login.internal.names {
            return Err(Error::bad_request(
                "client identity during renewal not matching client identity used during login",
            ));
        }
    }
    if !role.stored.token.gives(&login.policies) {
        return Err(Error::bad_request("policies have changed, not renewing"));
    }
    Ok(role.stored.token.renewal())
}

/// What a token's metadata calls the role.
const ROLE: &str = "cert_name";

/// The names in a larger certificate, which anybody can make up, cost more to compare than a signature to check.
const UNVERIFIED_BYTES_MAX: usize = 4096;
const UNVERIFIED_NAMES_MAX: usize = 32;

const UNKNOWN: &str = "invalid certificate or no client certificate supplied";

const REFUSED: &str = "no chain matching all constraints could be found for this login certificate";

/// Certificates of a client that are looked at: its own, the six intermediates that webpki follows, and a root. webpki tries
/// them in every order before it checks a signature, and parses all anew at each step.
const CHAIN_MAX: usize = 8;
