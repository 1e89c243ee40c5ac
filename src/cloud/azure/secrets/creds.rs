//! The `creds/` endpoint, and the renewal and revocation of its leases.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;
use strongroom_base::clock::Timestamp;
use strongroom_sdk::framework::{Call, Intent, Leased, PendingIntent, Renewal};
use strongroom_sdk::password::Password;
use strongroom_sdk::request::{Error, Lease, Reply};

use super::cleanup::{Cleanup, Item};
use super::client::{Client, State};
use super::config::SECONDS_MAX;
use super::principal::Principal;
use super::role::Role;
use crate::azure::graph::Owner;
use crate::failure::failure;

#[derive(Deserialize, JsonSchema)]
pub(super) struct Input {
    /// The role's name, in which case is ignored.
    role: String,
}

/// The intent to create credentials.
#[derive(Deserialize, Serialize)]
pub(super) struct Creation {
    /// The display name of the new application or password, which is unique.
    name: String,
    tenant_id: String,
    /// The role as it was when the intent was stored.
    role: Role,
}

/// What a lease stores. It can be revoked whatever becomes of its role.
#[derive(Deserialize, Serialize)]
pub(super) struct Issued {
    pub(super) role: String,
    /// The lease's lifetime at most, in seconds. The password in Azure does not last much longer.
    pub(super) lifetime: u64,
    /// When the password ends, for a lease that Vault issued. Vault does not keep a lifetime.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) password_expires: Option<Timestamp>,
    pub(super) cleanup: Cleanup,
}

/// Credentials that exist in Azure.
struct Created {
    client_id: String,
    secret: Password,
    cleanup: Cleanup,
}

pub(super) async fn prepare(call: &mut Call<'_, State>, input: Input) -> Result<Intent, Error> {
    let tenant_id = Client::open(call)?.tenant_id;
    let role = Role::find(&mut call.storage, &input.role)?.ok_or_else(|| missing(&input.role))?;
    Intent::of(&Creation { name: format!("vault-{}", call.rng.uuid()), tenant_id, role })
}

pub(super) async fn create(call: &mut Call<'_, State>, input: Input) -> Result<Reply, Error> {
    let creation: Creation = call.intent()?;
    let (state, Creation { name, role, .. }) = (call.state, &creation);
    let client = open(call, &input.role, &creation);
    let client = client.inspect_err(|_| state.note_without_effect(name))?;
    let (lifetime, password_lifetime) = lifetimes(role, call.ttl.max);
    let end = call.now.plus(Duration::from_secs(password_lifetime));
    let (kind, created) = match application_of(role) {
        Some(application) => (PASSWORD, add_password(&client, name, application, end).await?),
        None => (PRINCIPAL, create_principal(&client, name, role, end).await?),
    };
    let issued =
        Issued { role: input.role, lifetime, password_expires: None, cleanup: created.cleanup };
    let lease = Lease {
        ttl: Duration::from_secs(role.ttl),
        max_ttl: Duration::from_secs(lifetime),
        ..Lease::of(kind, &issued)?
    };
    let data = json!({ "client_id": created.client_id, "client_secret": created.secret.expose() });
    Ok(Reply { lease: Some(lease.into()), ..Reply::of(&data)? })
}

/// Has credentials that never got a lease removed.
pub(super) async fn roll_back(
    call: &mut Call<'_, State>,
    pending: PendingIntent<Creation>,
) -> Result<(), Error> {
    let Creation { name, tenant_id, role } = pending.intent;
    if call.state.take_without_effect(&name) {
        return Ok(());
    }
    let cleanup = match application_of(&role) {
        Some(Application { id, .. }) => {
            let password = Item::NamedPassword { application: id.to_owned(), name };
            Cleanup::rollback(&tenant_id, vec![password])
        }
        None => Principal::rollback(&tenant_id, &name, &role),
    };
    cleanup.queue(call, Duration::ZERO)
}

/// Renews by the role's current terms, but never beyond the life of the password in Azure.
pub(super) async fn renew(
    call: &mut Call<'_, State>,
    lease: Leased<Issued>,
) -> Result<Renewal, Error> {
    let Issued { role: name, lifetime, password_expires, .. } = lease.internal;
    let lifetime =
        password_expires.map_or(lifetime, |end| end.since(lease.issued).as_secs().max(1));
    let role = Role::find(&mut call.storage, &name)?.ok_or_else(|| missing(&name))?;
    Ok(Renewal { ttl: role.ttl, max_ttl: lifetimes(&role, call.ttl.max).0.min(lifetime) })
}

pub(super) async fn revoke(call: &mut Call<'_, State>, lease: Leased<Issued>) -> Result<(), Error> {
    let age = call.now.since(lease.issued);
    lease.internal.cleanup.run(call, age).await
}

/// Returns the longest lifetime of a lease and the lifetime of its password, in seconds. The
/// password ends by itself, in case the lease is never revoked.
pub(super) fn lifetimes(role: &Role, mount_max: u64) -> (u64, u64) {
    let limit = |seconds, most| if most == 0 { seconds } else { u64::min(seconds, most) };
    let lease = limit(mount_max.min(SECONDS_MAX), role.lifetime_max());
    (lease, limit(lease + GRACE_SECONDS, role.explicit_max_ttl))
}

/// Returns the client, if the intent still describes what would be created.
fn open<'a>(
    call: &mut Call<'a, State>,
    role: &str,
    creation: &Creation,
) -> Result<Client<'a>, Error> {
    let client = Client::open(call)?;
    let role = Role::find(&mut call.storage, role)?;
    if client.tenant_id != creation.tenant_id || role.as_ref() != Some(&creation.role) {
        let text = "the role or the configuration has changed during the request: try again";
        return Err(Error::Unavailable(text.into()));
    }
    Ok(client)
}

/// The application that a role adds passwords to.
#[derive(Clone, Copy)]
struct Application<'a> {
    id: &'a str,
    client_id: &'a str,
    owner: Owner<'a>,
}

fn application_of(role: &Role) -> Option<Application<'_>> {
    if let Some(Principal { application: id, client_id, .. }) = &role.persisted {
        return Some(Application { id, client_id, owner: Owner::NewApplication(id) });
    }
    let (id, client_id) = (role.application_object_id.as_str(), &role.client_id);
    (!id.is_empty()).then_some(Application { id, client_id, owner: Owner::Application(id) })
}

async fn create_principal(
    client: &Client<'_>,
    name: &str,
    role: &Role,
    end: Timestamp,
) -> Result<Created, Error> {
    let principal = Principal::create(client, name, role).await?;
    // Unlike an application's password, a service principal's works only in this tenant.
    let added = client.graph.add_password(Owner::NewPrincipal(&principal.id), name, end).await;
    let secret = added.map_err(|e| failure("error creating service principal", &e))?.secret_text;
    Ok(Created { cleanup: principal.cleanup(role), client_id: principal.client_id, secret })
}

async fn add_password(
    client: &Client<'_>,
    name: &str,
    application: Application<'_>,
    end: Timestamp,
) -> Result<Created, Error> {
    let _turn = client.state.lock_application(application.id).await;
    let added = client.graph.add_password(application.owner, name, end).await.map_err(|error| {
        if !error.may_have_taken_effect() {
            client.state.note_without_effect(name);
        }
        if error.code() == Some("Directory_ResourceSizeExceeded") {
            let text =
                "error updating credentials: maximum number of Application passwords reached";
            return Error::Failed(text.into());
        }
        failure("error updating credentials", &error)
    })?;
    let password = Item::Password { application: application.id.to_owned(), key_id: added.key_id };
    Ok(Created {
        client_id: application.client_id.to_owned(),
        secret: added.secret_text,
        cleanup: Cleanup::new(&client.tenant_id, vec![password]),
    })
}

fn missing(role: &str) -> Error {
    Error::BadRequest(format!("role '{}' does not exist", role.to_ascii_lowercase()))
}

/// The name of the intent that holds a [`Creation`].
pub(super) const CREATE: &str = "create_credentials";

/// The types of secret: a whole service principal, or one password of an application.
pub(super) const PRINCIPAL: &str = "service_principal";
pub(super) const PASSWORD: &str = "static_service_principal";

/// Covers the time that creation takes, and the difference between our clock and Azure's.
const GRACE_SECONDS: u64 = 300;
