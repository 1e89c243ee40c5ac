//! Imports the accounts whose passwords the mount manages: those of static roles and of sets.

use std::time::Duration;

use strongroom_base::clock::Timestamp;
use strongroom_sdk::framework::Call;
use strongroom_sdk::import::{Fields, Import, SourceLease, UnfinishedRotations};
use strongroom_sdk::password::Password;
use strongroom_sdk::request::Error;

use super::stored_name;
use crate::client::root::RootConfig as _;
use crate::secrets::account::{Account, Loan, already_managed};
use crate::secrets::check_out::Lent;
use crate::secrets::config::Config;
use crate::secrets::library::{self, Set, Terms};
use crate::secrets::names::{account_id, digest};
use crate::secrets::{rotation, static_role};

pub(super) fn static_roles(import: &mut Import<'_>) -> Result<(), Error> {
    let mut unfinished = UnfinishedRotations::read(import, |_, entry| Err(entry.unknown()))?;
    import.each_json("static-role/", |import, name, fields| {
        let mut account = fields.within("static_account", |stored| account(stored, import.now))?;
        let pending = unfinished.take(name, &account.username, account.rotated);
        account.pending = pending.map(Password::from);
        account.is_rotating = account.pending.is_some();
        import.call(|call| store_role(call, &stored_name(name)?, &mut account))?;
        if account.is_rotating {
            import.count("unfinished rotations");
        }
        import.count("static roles");
        Ok(())
    })
}

fn account(stored: &mut Fields, now: Timestamp) -> Result<Account, Error> {
    // These would make the mount's own account rotate a password, or only one of two.
    if ["self_managed", "dual_account_mode"].iter().any(|name| stored.is_set(name)) {
        return Err(Error::bad_request("this kind of static role is not supported"));
    }
    let period = stored.seconds("rotation_period")?;
    if period == 0 {
        return Err(Error::bad_request("a static role needs a rotation_period"));
    }
    let (rotated, length) = (stored.time("last_vault_rotation")?, Duration::from_secs(period));
    let due = stored.time("next_vault_rotation")?;
    let due = due.unwrap_or_else(|| rotated.unwrap_or(now).plus(length));
    Ok(Account {
        username: stored.take("username")?,
        dn: stored.take("dn")?,
        password: stored.take("password")?,
        last_password: stored.take("last_password")?,
        added: due.minus(length),
        rotated,
        period,
        due: Some(due),
        ..Account::default()
    })
}

fn store_role(call: &mut Call<'_>, name: &str, account: &mut Account) -> Result<(), Error> {
    if !static_role::adopt(call, name, &account.username)? {
        return Err(Error::bad_request("another name differs from this one only by case"));
    }
    if let Some(due) = account.due {
        rotation::schedule(call, account, due)?;
    }
    if account.is_rotating {
        rotation::queue(call, &account.id())?;
    }
    store(call, account)
}

/// Stores an account that has no owner yet.
fn store(call: &mut Call<'_>, account: &mut Account) -> Result<(), Error> {
    if Account::find(call, &account.id())?.is_some() {
        return Err(already_managed(&account.username));
    }
    let dn = account.dn.clone();
    account.index(call, &dn)?;
    account.save(call)
}

pub(super) fn library(
    import: &mut Import<'_>,
    name: &str,
    fields: &mut Fields,
) -> Result<(), Error> {
    let name = stored_name(name)?;
    library::check_name(&name)?;
    let terms = Terms {
        ttl: fields.seconds("ttl")?,
        max_ttl: fields.seconds("max_ttl")?,
        disable_check_in_enforcement: fields.take("disable_check_in_enforcement")?,
    };
    let set = Set { service_account_names: fields.take("service_account_names")?, terms };
    for username in &set.service_account_names {
        let mut account = member(import, username)?;
        import.call(|call| store(call, &mut account))?;
    }
    import.storage().put(&library::key(&name), &set)?;
    import.count("library sets");
    Ok(())
}

fn member(import: &mut Import<'_>, username: &str) -> Result<Account, Error> {
    let missing = || Error::BadRequest(format!("the source has no valid record of {username:?}"));
    let password = import.source.get(&format!("password/{username}"))?.ok_or_else(missing)?;
    let password = serde_json::from_slice(password.expose()).map_err(|_| missing())?;
    let mut check_out = import.source.json(&format!("checkout/{username}"))?.ok_or_else(missing)?;
    let (username, added) = (username.to_owned(), import.now);
    let mut account = Account { username, password, added, ..Account::default() };
    if !check_out.take::<bool>("is_available")? {
        let config = import.storage().get::<Config>(Config::KEY)?.unwrap_or_default();
        // A missing policy must not keep the borrower's password in force.
        let next_password = import
            .call(|call| config.generate_password(call))
            .or_else(|_| import.call(|call| Config::default().generate_password(call)))?;
        account.loan = Some(Loan {
            id: import.rng.uuid(),
            entity_id: check_out.take("borrower_entity_id")?,
            token: check_out.take("borrower_client_token")?,
            next_password,
        });
    }
    Ok(account)
}

/// Ties a lease to its check-out. The source keeps a lease after its account has been checked in,
/// and only the password shows whether it is that of the current borrower.
pub(super) fn lent(import: &mut Import<'_>, lease: &mut SourceLease) -> Result<Lent, Error> {
    let set = stored_name(&lease.internal.take::<String>("set_name")?)?;
    let username: String = lease.internal.take("service_account_name")?;
    let password = lease.data.optional::<Password>("password")?;
    let account = import.call(|call| Account::find(call, &account_id(&username)))?;
    if account.is_none() && import.source.get(&format!("checkout/{username}"))?.is_some() {
        return Err(Error::BadRequest(format!("its set {set:?} cannot move")));
    }
    let account = account.filter(|account| password.is_none_or(|lent| lent == account.password));
    let Some(mut account) = account else { return Ok(Lent { set, username, loan: String::new() }) };
    let loan = account.loan.as_ref().map(|loan| loan.id.clone()).unwrap_or_default();
    if let Some(loan) = account.loan.as_mut().filter(|_| !lease.owner.is_empty()) {
        // The source's hash of the borrower's token means nothing here.
        loan.token = digest(&lease.owner);
        import.call(|call| account.save(call))?;
    }
    Ok(Lent { set, username, loan })
}
