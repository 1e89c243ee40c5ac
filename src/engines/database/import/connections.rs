//! Imports connections, and the unfinished rotations of their administrators' passwords.

use serde_json::Value;
use strongroom_sdk::import::{Fields, Import, WalEntry};
use strongroom_sdk::intent::StoredIntent;
use strongroom_sdk::password::Password;
use strongroom_sdk::request::{Error, Params};

use super::into_text;
use crate::database::config::{Write, check_template, open_checked};
use crate::database::connection::{Connection, key};
use crate::database::plugin::KINDS;
use crate::database::{ROTATE_ROOT, State, names, root};

pub(super) fn convert(
    import: &mut Import<'_>,
    name: &str,
    fields: &mut Fields,
) -> Result<(), Error> {
    names::check(name)?;
    let mut connection = Connection {
        plugin_name: fields.take("plugin_name")?,
        allowed_roles: fields.take("allowed_roles")?,
        root_rotation_statements: fields.take("root_credentials_rotate_statements")?,
        password_policy: fields.take("password_policy")?,
        skip_static_role_import_rotation: fields.take("skip_static_role_import_rotation")?,
        disable_automated_rotation: fields.take("disable_automated_rotation")?,
        is_unverified: fields.optional::<bool>("verify_connection")? == Some(false),
        ..Connection::default()
    };
    if !KINDS.contains(&connection.plugin_name.as_str()) {
        let plugin = &connection.plugin_name;
        return Err(Error::BadRequest(format!("Strongroom has no database plugin {plugin:?}")));
    }
    let version: String = fields.take("plugin_version")?;
    fields.within("connection_details", |details| read_details(details, &mut connection))?;
    let state = State::default();
    import.call(|call| open_checked(call, &state, &connection))?;
    if let Err(why) = import.call(|call| check_template(call, &state, &connection)) {
        // The connection's leases and its password are worth more than the names of new users.
        connection.details.username_template.clear();
        connection.details.shown.swap_remove("username_template");
        import.lose(&format!("config/{name}#username_template"), &why.to_string());
    }
    if !version.is_empty() && !version.contains("+builtin") {
        let reason = "the built-in plugin replaces the external one";
        import.lose(&format!("config/{name}#plugin_version"), reason);
    }
    import.storage().put(&key(name), &connection)?;
    import.count("connections");
    Ok(())
}

/// The source stores each parameter as the client sent it, including those that no plugin reads.
fn read_details(details: &mut Fields, connection: &mut Connection) -> Result<(), Error> {
    let (mut typed, mut shown) = (Params::new(), details.take_all());
    shown.retain(|_, value| !value.is_null());
    let is_on = |name: &&&str| shown.get(**name).is_some_and(|value| switch(value) != Some(false));
    if let Some(name) = OTHER_LOGINS.iter().find(is_on) {
        return Err(Error::BadRequest(format!("Strongroom does not support `{name}`")));
    }
    for (name, value) in &shown {
        let converted = match name.as_str() {
            "max_connection_lifetime" => Some(value.clone()),
            known if NUMBERS.contains(&known) => number(value).map(Value::from),
            known if SWITCHES.contains(&known) => switch(value).map(Value::from),
            known if TEXTS.contains(&known) || SECRETS.contains(&known) => {
                Some(into_text(value.clone()).into())
            }
            _ => continue,
        };
        let malformed = || Error::BadRequest(format!("the field {name:?} has an unknown format"));
        typed.insert(name.clone(), converted.ok_or_else(malformed)?);
    }
    typed.insert("name".into(), "".into());
    serde_json::from_value::<Write>(typed.into()).map_err(Error::internal)?.apply(connection)?;
    let left = LEFT.iter().filter_map(|name| shown.remove_entry(*name));
    *details = left.collect::<Params>().into();
    shown.retain(|name, _| !SECRETS.contains(&name.as_str()));
    connection.details.shown = shown;
    Ok(())
}

fn number(value: &Value) -> Option<i64> {
    match value.as_str() {
        Some("") => Some(0),
        Some(text) => text.parse().ok(),
        None => value.as_i64(),
    }
}

fn switch(value: &Value) -> Option<bool> {
    match into_text(value.clone()).to_lowercase().as_str() {
        "" | "0" | "f" | "false" => Some(false),
        "1" | "t" | "true" => Some(true),
        _ => None,
    }
}

/// Keeps the administrator's new password until a login shows whether it is in force.
pub(super) fn resume_rotation(import: &mut Import<'_>, entry: WalEntry) -> Result<(), Error> {
    if entry.kind != "rotateRootWALKey" {
        return Err(entry.unknown());
    }
    let WalEntry { created, mut data, .. } = entry;
    let name: String = data.take("ConnectionName")?;
    super::check_connection(import, &name)?;
    let Some(mut connection) = import.storage().get::<Connection>(&key(&name))? else {
        return Ok(());
    };
    let (old, new): (Password, Password) = (data.take("OldPassword")?, data.take("NewPassword")?);
    let details = &connection.details;
    // The rotation has finished, or the operator has set other credentials since.
    if data.take::<String>("UserName")? != details.username
        || old.expose() != details.password.expose()
    {
        return Ok(());
    }
    let since = created.min(import.now);
    let is_second = connection.pending.is_some();
    if !is_second || connection.pending_since < since {
        (connection.pending, connection.pending_since) = (Some(new), since);
        import.storage().put(&key(&name), &connection)?;
        let rotation = root::Rotation { connection: name.clone() };
        let intent = StoredIntent::queued(ROTATE_ROOT, &rotation, since)?;
        import.queue_intent(&format!("{ROTATE_ROOT}-{name}"), &intent)?;
    }
    if is_second {
        let reason = "of several unfinished rotations only the last moves: let the source roll \
                      them back first";
        import.lose(&format!("config/{name}#rotate-root"), reason);
    } else {
        import.count("unfinished rotations");
    }
    Ok(())
}

const NUMBERS: [&str; 3] = ["max_idle_connections", "max_open_connections", "port"];

const SWITCHES: [&str; 4] = ["disable_escaping", "insecure_tls", "tls", "tls_skip_verify"];

const TEXTS: [&str; 10] = [
    "ca_cert",
    "connection_url",
    "host",
    "password_authentication",
    "tls_ca",
    "tls_certificate",
    "tls_server_name",
    "username",
    "username_template",
    "write_concern",
];

const SECRETS: [&str; 3] = ["password", "private_key", "tls_certificate_key"];

/// The parameters that select a way to connect that no plugin here has.
const OTHER_LOGINS: [&str; 4] = ["auth_type", "self_managed", "use_private_ip", "use_psc"];

/// The parameters that a connection works without, and that are reported as losses.
const LEFT: [&str; 4] =
    ["connect_timeout", "server_selection_timeout", "service_account_json", "socket_timeout"];
