//! Lends the accounts of a set, and takes them back.
//!
//! A check-out does not touch the directory: the loan and its lease are one log entry, so an account
//! is never lent twice. A loan ends only when the directory has accepted a new password, so the next
//! borrower never gets one that the last borrower knows.

use std::collections::BTreeMap;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use strongroom_sdk::framework::{Call, Intent, Leased, Renewal, Seconds};
use strongroom_sdk::password::Password;
use strongroom_sdk::request::{Error, Lease, Params, Reply};

use super::account::{Account, Loan};
use super::config::Config;
use super::directory::{Directory, Failure};
use super::library::Set;
use super::names::{self, Name, account_id};
use super::{State, events, rotation, seconds};

/// The type of a check-out's lease.
pub(super) const CHECK_OUT: &str = "check_out";

#[derive(Deserialize, JsonSchema)]
pub(super) struct CheckOut {
    /// The name of the set.
    name: String,
    /// How long the check-out lasts, in seconds or as a duration. The default and the maximum is the
    /// set's `ttl`.
    ttl: Option<Seconds>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct CheckIn {
    /// The name of the set.
    name: String,
    /// The accounts to check in. By default it is the only one that the caller may check in.
    #[serde(default)]
    service_account_names: Vec<String>,
}

#[derive(JsonSchema, Serialize)]
pub(super) struct CheckedIn {
    /// The accounts that this request has checked in.
    check_ins: Vec<String>,
}

#[derive(JsonSchema, Serialize)]
pub(super) struct Status {
    /// Whether the account can be checked out.
    available: bool,
    /// A hash that identifies the borrower's token.
    #[serde(skip_serializing_if = "String::is_empty")]
    borrower_client_token: String,
    /// The ID of the borrower's entity.
    #[serde(skip_serializing_if = "String::is_empty")]
    borrower_entity_id: String,
}

/// What a lease records.
#[derive(Deserialize, Serialize)]
pub(super) struct Lent {
    pub(super) set: String,
    pub(super) username: String,
    pub(super) loan: String,
}

/// The intent of a check-in. Its reconciliation reads it as a [`rotation::Rotation`].
#[derive(Default, Deserialize, Serialize)]
struct Returning {
    accounts: Vec<String>,
    names: Vec<String>,
}

/// Whose loans a caller may end.
#[derive(Clone, Copy, Eq, PartialEq)]
enum Reach {
    Own,
    All,
}

pub(super) async fn check_out(call: &mut Call<'_, State>, input: CheckOut) -> Result<Reply, Error> {
    let name = names::parse(&input.name)?;
    let Set { service_account_names, terms } = Set::require(call, &name)?;
    let requested = seconds("ttl", input.ttl)?;
    let ttl = requested.filter(|ttl| *ttl > 0 && (terms.ttl == 0 || *ttl < terms.ttl));
    for username in service_account_names {
        let mut account = Account::named(call, &username)?;
        if !account.is_available() {
            continue;
        }
        let (id, (entity_id, token)) = (call.rng.uuid(), borrower(call));
        let next_password = Config::require(call)?.generate_password(call)?;
        account.loan = Some(Loan { id: id.clone(), entity_id, token, next_password });
        account.save(call)?;
        events::emit(call, "library-check-out", &format!("library/{name}/check-out"), &name);
        let data = Params::from_iter([
            ("password".into(), account.password.expose().into()),
            ("service_account_name".into(), username.as_str().into()),
        ]);
        let lease = Lease {
            ttl: Duration::from_secs(ttl.unwrap_or(terms.ttl)),
            max_ttl: Duration::from_secs(terms.max_ttl),
            ..Lease::of(CHECK_OUT, &Lent { set: name, username, loan: id })?
        };
        return Ok(Reply { lease: Some(lease.into()), ..Reply::data(data) });
    }
    Err(Error::bad_request("No service accounts available for check-out."))
}

pub(super) async fn status(
    call: &mut Call<'_, State>,
    input: Name,
) -> Result<BTreeMap<String, Status>, Error> {
    let mut all = BTreeMap::new();
    for username in Set::require(call, &input.parse()?)?.service_account_names {
        let account = Account::named(call, &username)?;
        let available = account.is_available();
        let (borrower_entity_id, borrower_client_token) =
            account.loan.map(|loan| (loan.entity_id, loan.token)).unwrap_or_default();
        all.insert(username, Status { available, borrower_client_token, borrower_entity_id });
    }
    Ok(all)
}

pub(super) async fn prepare_own(
    call: &mut Call<'_, State>,
    input: CheckIn,
) -> Result<Intent, Error> {
    prepare(call, &input, Reach::Own)
}

pub(super) async fn prepare_any(
    call: &mut Call<'_, State>,
    input: CheckIn,
) -> Result<Intent, Error> {
    prepare(call, &input, Reach::All)
}

pub(super) async fn check_in(
    call: &mut Call<'_, State>,
    input: CheckIn,
) -> Result<CheckedIn, Error> {
    let Returning { accounts, names } = call.intent()?;
    rotation::complete(call, &accounts).await?;
    if !accounts.is_empty() {
        let name = names::parse(&input.name)?;
        events::emit(call, "library-check-in", &format!("library/{name}/check-in"), &name);
    }
    Ok(CheckedIn { check_ins: names })
}

fn prepare(call: &mut Call<'_, State>, input: &CheckIn, reach: Reach) -> Result<Intent, Error> {
    Config::require(call)?;
    let set = Set::require(call, &names::parse(&input.name)?)?;
    let reach = if set.terms.disable_check_in_enforcement { Reach::All } else { reach };
    let (entity_id, token) = borrower(call);
    let is_unnamed = input.service_account_names.is_empty();
    let mut members: BTreeMap<_, _> =
        set.service_account_names.iter().map(|name| (account_id(name), false)).collect();
    let mut returning = Returning::default();
    for name in if is_unnamed { &set.service_account_names } else { &input.service_account_names } {
        let was_named = members.get_mut(&account_id(name)).ok_or_else(|| {
            Error::BadRequest(format!("service_account_names: {name:?} is not in this set"))
        })?;
        if std::mem::replace(was_named, true) {
            continue;
        }
        let mut account = Account::named(call, name)?;
        let Some(loan) = &account.loan else { continue };
        let is_same = |ours: &str, theirs: &str| !ours.is_empty() && ours == theirs;
        if reach == Reach::All
            || is_same(&entity_id, &loan.entity_id)
            || is_same(&token, &loan.token)
        {
            if !account.is_rotating {
                // A revocation may be sending this password already.
                account.pending = Some(loan.next_password.clone());
            }
            rotation::begin(call, &mut account)?;
            returning.accounts.push(account.id());
            returning.names.push(name.clone());
        } else if !is_unnamed {
            return Err(Error::BadRequest(format!(
                "{name:?} can't be checked in because it wasn't checked out by the caller"
            )));
        }
    }
    if is_unnamed && returning.names.len() > 1 {
        return Err(Error::bad_request(
            "when multiple service accounts are checked out, the \"service_account_names\" to \
             check in must be provided",
        ));
    }
    Intent::of(&returning)
}

/// Returns the caller's entity ID and a hash for its token. Either may be empty.
fn borrower(call: &Call<'_, State>) -> (String, String) {
    let Some(caller) = call.caller else { return Default::default() };
    let token = if caller.token.is_empty() { String::new() } else { names::digest(&caller.token) };
    (caller.entity_id.clone(), token)
}

/// Returns the account of a lease, unless that loan has ended.
fn on_loan(call: &mut Call<'_, State>, lent: &Lent) -> Result<Option<(Account, Loan)>, Error> {
    Ok(Account::find(call, &account_id(&lent.username))?.and_then(|account| {
        let loan = account.loan.clone().filter(|loan| loan.id == lent.loan)?;
        Some((account, loan))
    }))
}

pub(super) async fn renew(
    call: &mut Call<'_, State>,
    lease: Leased<Lent>,
) -> Result<Renewal, Error> {
    let terms = Set::require(call, &lease.internal.set)?.terms;
    if on_loan(call, &lease.internal)?.is_none_or(|(account, _)| account.is_rotating) {
        return Err(Error::BadRequest(format!(
            "{} is already checked in, please call check-out to regain it",
            lease.internal.username
        )));
    }
    Ok(Renewal { ttl: terms.ttl, max_ttl: terms.max_ttl })
}

pub(super) async fn revoke(call: &mut Call<'_, State>, lease: Leased<Lent>) -> Result<(), Error> {
    let _turn = call.state.take_turn(&account_id(&lease.internal.username)).await;
    let Some((mut account, loan)) = on_loan(call, &lease.internal)? else { return Ok(()) };
    match end_loan(call, &mut account, loan.next_password).await {
        // A lease is given up after a few refusals, and a rotation never is. The loan lasts until
        // that succeeds. A mount that is being disabled has no rotations any more.
        Err(failure) if failure.is_refusal() && !call.mount.tainted => {
            account.is_rotating = true;
            rotation::schedule(call, &mut account, call.now)?;
            account.save(call)
        }
        ended => ended.map_err(Failure::retried),
    }
}

async fn end_loan(
    call: &mut Call<'_, State>,
    account: &mut Account,
    mut password: Password,
) -> Result<(), Failure> {
    let mut directory = Directory::open(call)?;
    if account.pending.is_some() {
        return rotation::send_pending(call, &mut directory, account).await;
    }
    let dn = rotation::locate(call, &mut directory, account).await?;
    match directory.set_password(&dn, &password).await {
        // The policy has changed, or an earlier attempt has put the password in the history. This
        // one need not be stored first: until it is, the loan lasts and the revocation is retried.
        Err(failure) if failure.is_refusal() => {
            password = Config::require(call)?.generate_password(call)?;
            directory.set_password(&dn, &password).await?;
        }
        sent => sent?,
    }
    Ok(rotation::finish(call, account, password)?)
}
