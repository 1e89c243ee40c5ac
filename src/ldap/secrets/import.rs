//! Imports the records and leases of Vault's and OpenBao's LDAP secrets engine.

mod accounts;

use strongroom_base::clock::Timestamp;
use strongroom_sdk::import::{Fields, Import, Importer, SourceLease};
use strongroom_sdk::password::Password;
use strongroom_sdk::request::{Error, Lease, Params};
use strongroom_sdk::root_rotation::RootRotation;

use super::check_out::CHECK_OUT;
use super::config::Config;
use super::creds::{USER, User};
use super::names;
use super::role::{self, Role};
use crate::client::SettingsView;
use crate::client::import::{fold_names, schema, settings};
use crate::client::root::RootConfig as _;

pub(super) const IMPORTER: Importer = Importer::new(records).leases(lease);

fn records(import: &mut Import<'_>) -> Result<(), Error> {
    import.json("config", configuration)?;
    import.each_json("role/", dynamic_role)?;
    accounts::static_roles(import)?;
    import.each_json("library/", accounts::library)
}

fn configuration(import: &mut Import<'_>, fields: &mut Fields) -> Result<(), Error> {
    fold_names(fields);
    let mut config = Config::default();
    config.password_policy = fields.take("password_policy")?;
    config.length = fields.take::<usize>("length")?.max(fields.take("passwordlength")?);
    config.skip_static_role_import_rotation = fields.take("skip_static_role_import_rotation")?;
    fields.within("ldap", |directory| {
        fold_names(directory);
        let defaults = SettingsView { userattr: String::new(), ..SettingsView::default() };
        config.settings = settings(directory, &defaults)?;
        config.settings.rotated = directory.time("last_bind_password_rotation")?;
        config.schema = schema(directory)?;
        config.is_phrase = directory.take::<u8>("credential_type")? == PHRASE;
        // The source falls back to it only in the first minutes after a rotation.
        directory.ignore(&["last_bind_password"]);
        Ok(())
    })?;
    let userattr = config.settings.view.userattr.clone();
    config.complete(&userattr);
    RootRotation::import(import, fields)?;
    import.storage().put(Config::KEY, &config)?;
    import.count("configurations");
    Ok(())
}

fn dynamic_role(import: &mut Import<'_>, name: &str, fields: &mut Fields) -> Result<(), Error> {
    let name = stored_name(name)?;
    fields.ignore(&["name"]);
    let role = Role {
        creation_ldif: fields.take("creation_ldif")?,
        deletion_ldif: fields.take("deletion_ldif")?,
        rollback_ldif: fields.take("rollback_ldif")?,
        username_template: fields.take("username_template")?,
        default_ttl: fields.seconds("default_ttl")?,
        max_ttl: fields.seconds("max_ttl")?,
    };
    import.call(|call| role.check(call, &name)).map_err(Error::BadRequest)?;
    fields.refuse_rest()?;
    import.storage().put(&role::key(&name), &role)?;
    import.count("roles");
    Ok(())
}

fn stored_name(name: &str) -> Result<String, Error> {
    names::parse(name).map_err(|_| Error::bad_request("its name is malformed or too long"))
}

fn lease(
    import: &mut Import<'_>,
    lease: &mut SourceLease,
) -> Result<(&'static str, Params), Error> {
    let lease = match lease.secret_type.as_str() {
        "creds" => Lease::of(USER, &user(import, &mut lease.internal)?)?,
        "checkout-creds" => Lease::of(CHECK_OUT, &accounts::lent(import, lease)?)?,
        _ => return Err(Error::bad_request("its type of secret is unknown")),
    };
    Ok((lease.kind, lease.internal))
}

fn user(import: &mut Import<'_>, internal: &mut Fields) -> Result<User, Error> {
    let config = import.storage().get::<Config>(Config::KEY)?;
    let config = config.ok_or_else(|| Error::bad_request("its mount has no configuration"))?;
    let deletion_ldif: String = internal.take("deletion_ldif")?;
    let mut data = internal.object("template_data")?;
    let password = data.optional::<Password>("Password")?;
    let fields = role::Fields {
        username: data.take("Username")?,
        password: password.filter(|_| deletion_ldif.contains(".Password")).unwrap_or_default(),
        display_name: data.take("DisplayName")?,
        role: stored_name(&internal.take::<String>("name")?)?,
        issued: Timestamp::from_seconds(data.take("IssueTimeSeconds")?),
        expires: Timestamp::from_seconds(data.take("ExpirationTimeSeconds")?),
    };
    fields
        .records(&deletion_ldif, import.now, import.rng)
        .map_err(|_| Error::bad_request("its deletion_ldif is not valid here"))?;
    let role = import.call(|call| Role::find(call, &fields.role))?;
    let sample = role.and_then(|role| import.call(|call| role.username(call, "role", "name")).ok());
    let is_unique = sample.is_some_and(|(_, is_unique)| is_unique);
    let id = import.rng.uuid();
    Ok(User { id, fields, deletion_ldif, claim: None, urls: config.urls(), is_unique })
}

/// The source's number for the `credential_type` `phrase`.
const PHRASE: u8 = 2;
