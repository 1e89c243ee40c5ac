//! The database secrets engine. It creates short-lived users on request, and rotates the passwords
//! of existing users.
//!
//! A database is outside the cluster's log. Each change is therefore recorded first as a
//! write-ahead intent, which the next leader completes or rolls back if necessary.

mod config;
mod connection;
mod credential;
mod creds;
mod destination;
mod events;
mod expiration;
mod import;
pub(crate) mod names;
mod password;
pub mod plugin;
mod role;
mod root;
mod rotation;
mod statements;
mod static_role;

pub use connection::State;
pub use import::IMPORTER;
pub use rotation::ROTATE_STATIC_ROLE;
use strongroom_sdk::framework::{Engine, Overlap, Route, SecretType};
use strongroom_sdk::request::Operation;

/// # Errors
/// Where two routes match the same paths.
pub fn engine() -> Result<Engine<State>, Overlap> {
    let routes = [
        Route::new("config", "List the connections.").list(config::list),
        Route::new("config/{name}", "Manage a database connection.")
            .exists(config::exists)
            .read(config::read)
            .write(config::write)
            .delete(config::delete)
            .unsupported(config::UNSUPPORTED),
        Route::new("reset/{name}", "Close a connection so that its next use reconnects.")
            .write(config::reset),
        Route::new("reload/{plugin_name}", "Close all connections of a plugin.")
            .write(config::reload),
        Route::new(
            "rotate-root/{name}",
            "Rotate the administrator's password to a value that is never revealed.",
        )
        .write(root::rotate)
        .write_ahead(ROTATE_ROOT, root::prepare),
        Route::new("roles", "List the roles.").list(role::list),
        Route::new(
            "roles/{name}",
            "Manage a role, which defines how database users are created and removed.",
        )
        .exists(role::exists)
        .read(role::read)
        .write(role::write)
        .patch(role::patch)
        .delete(role::delete),
        Route::new("creds/{name}", "Create a database user that is removed when its lease ends.")
            .read(creds::create)
            .write_ahead("create_user", creds::prepare),
        Route::new("static-roles", "List the static roles.").list(static_role::list),
        Route::new(
            "static-roles/{name}",
            "Manage a static role, which rotates the password of an existing database user.",
        )
        .exists(static_role::exists)
        .read(static_role::read)
        .write(static_role::write)
        .patch(static_role::patch)
        .delete(static_role::delete)
        .unsupported(static_role::UNSUPPORTED)
        .write_ahead(ROTATE, static_role::prepare)
        .external_effects_only_on(Operation::Update),
        Route::new("static-creds/{name}", "Read a static role's current credentials.")
            .read_is_action()
            .read(static_role::credentials),
        Route::new("rotate-role/{name}", "Rotate a static role's password now.")
            .write(rotation::rotate)
            .write_ahead(ROTATE, rotation::prepare),
    ];
    let engine = Engine::new(
        "database",
        "Creates database users on request, and rotates the passwords of existing users.",
        routes,
    )?;
    Ok(engine
        .secret(SecretType::new(USER).renew(creds::renew).revoke(creds::revoke))
        .reconcile("create_user", creds::settle)
        .reconcile(ROTATE_ROOT, root::settle)
        .reconcile(ROTATE, rotation::settle)
        .reconcile(DUE, rotation::settle_due)
        .with_names(names::is_well_formed))
}

/// The fields of a username template.
const TEMPLATE_FIELDS: &[&str] = &["DisplayName", "RoleName"];

/// What is leased.
const USER: &str = "user";

/// The act that gives the administrator a password that is stored.
const ROTATE_ROOT: &str = "rotate_root";

/// The act that gives a static role's user a password that is stored.
const ROTATE: &str = "rotate_static";

/// The act that chooses the next password of a static role.
const DUE: &str = "rotate_due";
