//! Imports the roles, leases and unfinished rotations of Vault's and OpenBao's database engine.

mod connections;

use serde_json::Value;
use strongroom_base::clock::Timestamp;
use strongroom_sdk::import::{Fields, Import, Importer, SourceLease, UnfinishedRotations};
use strongroom_sdk::intent::StoredIntent;
use strongroom_sdk::password::Password;
use strongroom_sdk::request::{Error, Lease, Params};
use strongroom_sdk::schedule::Schedule;

use super::credential::Credential;
use super::creds::User;
use super::role::{self, Role};
use super::rotation::Rotation;
use super::static_role::{self, StaticRole};
use super::{ROTATE, ROTATE_STATIC_ROLE, USER, connection, names};

/// Converts a mount of the source.
pub const IMPORTER: Importer = Importer::new(records).leases(lease);

fn records(import: &mut Import<'_>) -> Result<(), Error> {
    import.each_json("config/", connections::convert)?;
    let mut unfinished = UnfinishedRotations::read(import, connections::resume_rotation)?;
    import.each_json("role/", dynamic_role)?;
    import.each_json("static-role/", |import, name, fields| {
        static_role(import, name, fields, &mut unfinished)
    })
}

fn dynamic_role(import: &mut Import<'_>, name: &str, fields: &mut Fields) -> Result<(), Error> {
    let mut role = Role {
        db_name: connection_of(import, name, fields)?,
        default_ttl: fields.seconds("default_ttl")?,
        max_ttl: fields.seconds("max_ttl")?,
        credential: credential(import, fields)?,
        ..Role::default()
    };
    // The first releases misspelled these two names.
    let statements = if fields.is_set("statments") { "statments" } else { "statements" };
    fields.within(statements, |stored| {
        role.creation_statements =
            statements_in(stored, &["creation", "creation_statements", "creation_statments"])?;
        role.revocation_statements =
            statements_in(stored, &["revocation", "revocation_statements"])?;
        role.rollback_statements = statements_in(stored, &["rollback", "rollback_statements"])?;
        role.renew_statements = statements_in(stored, &["renewal", "renew_statements"])?;
        Ok(())
    })?;
    fields.refuse_rest()?;
    import.storage().put(&role::key(name), &role)?;
    import.count("roles");
    Ok(())
}

fn static_role(
    import: &mut Import<'_>,
    name: &str,
    fields: &mut Fields,
    unfinished: &mut UnfinishedRotations,
) -> Result<(), Error> {
    let mut role = StaticRole {
        db_name: connection_of(import, name, fields)?,
        credential: credential(import, fields)?,
        skip_import_rotation: fields.take("skip_import_rotation")?,
        rotation_statements: fields.within("statements", |stored| stored.take("rotation"))?,
        ..StaticRole::default()
    };
    role::supported(&role.credential).map_err(Error::BadRequest)?;
    fields.within("static_account", |account| read_account(account, &mut role, import.now))?;
    role.pending = unfinished.take(name, &role.username, Some(role.rotated)).map(Password::from);
    import.storage().put(&static_role::key(name), &role)?;
    import.schedule(&ROTATE_STATIC_ROLE, name, role.next)?;
    if role.pending.is_some() {
        let rotation = Rotation { role: name.to_owned(), creates: false };
        let intent = StoredIntent::queued(ROTATE, &rotation, import.now)?;
        import.queue_intent(&format!("{ROTATE}-{name}"), &intent)?;
        import.count("unfinished rotations");
    }
    if !role.rotation_schedule.is_empty() {
        import.note("A rotation_schedule is in UTC here, whatever the server's time zone is.");
    }
    import.count("static roles");
    Ok(())
}

fn read_account(account: &mut Fields, role: &mut StaticRole, now: Timestamp) -> Result<(), Error> {
    if account.is_set("self_managed_password") {
        return Err(Error::bad_request("self-managed static roles are not supported"));
    }
    role.username = account.take("username")?;
    role.password = account.take("password")?;
    role.rotation_period = account.seconds("rotation_period")?;
    role.rotation_schedule = account.take("rotation_schedule")?;
    role.rotation_window = account.seconds("rotation_window")?;
    if role.rotation_period == 0 || !role.rotation_schedule.is_empty() {
        Schedule::parse(&role.rotation_schedule)
            .map_err(|why| Error::BadRequest(format!("invalid rotation_schedule: {why}")))?;
    }
    // This is the parsed form of `rotation_schedule`.
    account.ignore(&["schedule"]);
    let rotated = account.time("last_vault_rotation")?;
    role.rotated = rotated.unwrap_or(Timestamp::ZERO);
    let next = account.time("next_vault_rotation")?;
    role.next = next.unwrap_or_else(|| role.due_after(rotated.unwrap_or(now)));
    Ok(())
}

/// Checks a role's name, and returns the name of its connection.
fn connection_of(
    import: &mut Import<'_>,
    name: &str,
    fields: &mut Fields,
) -> Result<String, Error> {
    names::check(name)?;
    fields.ignore(&["name"]);
    let db_name: String = fields.take("db_name")?;
    check_connection(import, &db_name)?;
    Ok(db_name)
}

/// Refuses a connection that did not move. One that the source lacks too can still be created.
fn check_connection(import: &mut Import<'_>, name: &str) -> Result<(), Error> {
    names::check(name)?;
    if !import.storage().exists(&connection::key(name))?
        && import.source.get(&format!("config/{name}"))?.is_some()
    {
        return Err(Error::BadRequest(format!("its connection {name:?} cannot move")));
    }
    Ok(())
}

fn credential(import: &Import<'_>, fields: &mut Fields) -> Result<Credential, Error> {
    let kind = match fields.take::<u64>("credential_type")? {
        0 => "password",
        1 => "rsa_private_key",
        2 => "client_certificate",
        _ => return Err(Error::bad_request("its credential_type is unknown")),
    };
    let config = fields.object("credential_config")?.take_all();
    let config = config.into_iter().map(|(name, value)| (name, into_text(value))).collect();
    let mut credential = Credential::default();
    credential.change(Some(kind.to_owned()), Some(config), (import.now, import.rng))?;
    Ok(credential)
}

fn into_text(value: Value) -> String {
    match value {
        Value::String(text) => text,
        Value::Null => String::new(),
        other => other.to_string(),
    }
}

/// Takes all of these fields, and returns the first that has statements. Old records have one text
/// in place of a list, or beside it.
fn statements_in(fields: &mut Fields, names: &[&str]) -> Result<Vec<String>, Error> {
    let mut found = Vec::new();
    for name in names {
        let statements = super::statements::read(name, fields.optional(name)?)?;
        if found.is_empty() {
            found = statements.unwrap_or_default();
        }
    }
    Ok(found)
}

fn lease(
    import: &mut Import<'_>,
    lease: &mut SourceLease,
) -> Result<(&'static str, Params), Error> {
    let internal = &mut lease.internal;
    let mut user = User {
        username: internal.take("username")?,
        db_name: internal.take("db_name")?,
        role: internal.take("role")?,
        revocation_statements: statements_in(internal, &["revocation_statements"])?,
        ..User::default()
    };
    if user.username.is_empty() {
        return Err(Error::bad_request("it names no user"));
    }
    // An old lease names only its role.
    if user.db_name.is_empty() {
        let role = import.storage().get::<Role>(&role::key(&user.role))?;
        let role = role.ok_or_else(|| Error::bad_request("it has no connection and no role"))?;
        (user.db_name, user.revocation_statements) = (role.db_name, role.revocation_statements);
    }
    check_connection(import, &user.db_name)?;
    Ok((USER, Lease::of(USER, &user)?.internal))
}
