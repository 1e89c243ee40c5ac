//! Endpoints that create, look up and destroy a role's secret IDs.

use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value};
use strongroom_base::secret::Secret;
use strongroom_sdk::cidr;
use strongroom_sdk::framework::{Call, Fields, Route, Seconds};
use strongroom_sdk::request::{Error, Reply};

use super::roles::RoleName;
use super::store::{
    Role, SecretId, accessors, by_accessor, delete_secret_id, digest, find_secret_id, put_accessor,
    put_secret_id, role, secret_id,
};
use super::tidy::{EXPIRE_SECRET_ID, task_name};

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::new(
            "role/{role_name}/secret-id",
            "Generate a secret ID, or list the accessors of a role's secret IDs.",
        )
        .ignoring_case()
        .list(list)
        .write(draw),
        Route::new(
            "role/{role_name}/custom-secret-id",
            "Register a secret ID that the caller has chosen.",
        )
        .ignoring_case()
        .write(custom),
        Route::new("role/{role_name}/secret-id/lookup", "Look up the properties of a secret ID.")
            .ignoring_case()
            .write(lookup),
        Route::new("role/{role_name}/secret-id/destroy", "Destroy a secret ID.")
            .ignoring_case()
            .write(destroy)
            .delete(destroy),
        Route::new(
            "role/{role_name}/secret-id-accessor/lookup",
            "Look up the properties of a secret ID by its accessor.",
        )
        .ignoring_case()
        .write(lookup_accessor),
        Route::new(
            "role/{role_name}/secret-id-accessor/destroy",
            "Destroy a secret ID by its accessor.",
        )
        .ignoring_case()
        .write(destroy_accessor)
        .delete(destroy_accessor),
    ]
}

#[derive(Deserialize, JsonSchema)]
struct CreateSecretId {
    /// Name of the role.
    role_name: String,
    /// The secret ID to register, of at most 4096 bytes. Used only by `custom-secret-id`.
    secret_id: Option<Secret<String>>,
    /// Metadata for the tokens of this secret ID, which templates see as alias metadata. It is a
    /// map, or text with a JSON object or `key=value` pairs, optionally in base64. Empty by default.
    #[serde(default)]
    metadata: Value,
    /// The CIDR blocks from which this secret ID may be used. They must be within the role's. By
    /// default, only the role's limit applies.
    #[serde(default)]
    cidr_list: Vec<String>,
    /// The CIDR blocks from which this secret ID's tokens may be used. They must be within the
    /// role's. The default is the role's `token_bound_cidrs`.
    #[serde(default)]
    token_bound_cidrs: Vec<String>,
    /// The number of logins that this secret ID allows. The default is the role's
    /// `secret_id_num_uses`, which is also the maximum.
    num_uses: Option<i64>,
    /// The lifetime of this secret ID. Accepts seconds or a duration such as `1h30m`. The default
    /// is the role's `secret_id_ttl`, which is also the maximum.
    ttl: Option<Seconds>,
}

#[derive(Deserialize, JsonSchema)]
struct BySecretId {
    /// Name of the role.
    role_name: String,
    /// The secret ID to look up or destroy.
    secret_id: Option<Secret<String>>,
}

#[derive(Deserialize, JsonSchema)]
struct ByAccessor {
    /// Name of the role.
    role_name: String,
    /// The accessor of the secret ID to look up or destroy.
    #[serde(default)]
    secret_id_accessor: String,
}

async fn list(call: &mut Call<'_>, input: RoleName) -> Result<Reply, Error> {
    let role = existing(call, &input.role_name)?;
    Ok(Reply::keys(accessors(&mut call.storage, &role.uuid)?))
}

async fn draw(call: &mut Call<'_>, input: CreateSecretId) -> Result<Reply, Error> {
    let drawn = Secret::new(call.rng.uuid());
    create(call, input, &drawn)
}

async fn custom(call: &mut Call<'_>, mut input: CreateSecretId) -> Result<Reply, Error> {
    let given = input.secret_id.take().filter(|given| !given.expose().is_empty());
    let given = given.ok_or_else(|| Error::bad_request("missing secret_id"))?;
    if given.expose().len() > CUSTOM_BYTES_MAX {
        return Err(Error::BadRequest(format!(
            "secret_id must not be longer than {CUSTOM_BYTES_MAX} bytes"
        )));
    }
    create(call, input, &given)
}

fn create(call: &mut Call<'_>, input: CreateSecretId, id: &Secret<String>) -> Result<Reply, Error> {
    let role = role(call, &input.role_name)?
        .ok_or_else(|| Error::Missing(format!("role {:?} does not exist", input.role_name)))?;
    if !role.bind_secret_id {
        return Err(Error::bad_request("bind_secret_id is not set on the role"));
    }
    check_cidrs(&role, &input)?;
    let num_uses = uses(&role, input.num_uses)?;
    let ttl = ttl(&role, input.ttl)?;
    let digest = digest(&role, id.expose());
    let now = call.now;
    match secret_id(&mut call.storage, &role.uuid, &digest)? {
        Some(other) if other.has_expired(now) => {
            delete_secret_id(&mut call.storage, &role.uuid, &digest, &other)?;
        }
        Some(_) => {
            return Err(Error::bad_request(
                "failed to store secret_id: SecretID is already registered",
            ));
        }
        None => {}
    }
    let lives = if ttl == 0 { 0 } else { ttl.min(call.ttl.max) };
    let expires = (lives > 0).then(|| now.plus(Duration::from_secs(lives)));
    let secret = SecretId {
        accessor: call.rng.uuid(),
        num_uses,
        ttl,
        cidr_list: input.cidr_list,
        token_bound_cidrs: input.token_bound_cidrs,
        metadata: metadata(input.metadata)?,
        created: now,
        updated: now,
        expires,
        epoch: call.storage.timeline().epoch(),
    };
    put_secret_id(&mut call.storage, &role.uuid, &digest, &secret)?;
    put_accessor(&mut call.storage, &role.uuid, &digest, &secret.accessor)?;
    if let Some(expires) = expires {
        call.schedule(&EXPIRE_SECRET_ID, &task_name(&role.uuid, &digest), expires)?;
    }
    let mut data = Map::<String, Value>::new();
    data.insert("secret_id".into(), id.expose().clone().into());
    data.insert("secret_id_accessor".into(), secret.accessor.into());
    data.insert("secret_id_num_uses".into(), num_uses.into());
    // Clients plan their rotation by this value, so it is the capped lifetime, as in Vault.
    data.insert("secret_id_ttl".into(), lives.into());
    Ok(Reply::data(data))
}

/// Decodes base64, if that is what was sent, and then reads the value like any other map field.
fn metadata(mut given: Value) -> Result<BTreeMap<String, String>, Error> {
    #[derive(Deserialize, JsonSchema)]
    struct Decoded {
        #[serde(default)]
        metadata: BTreeMap<String, String>,
    }
    static FIELDS: LazyLock<Fields> = LazyLock::new(|| Fields::of(&schemars::schema_for!(Decoded)));
    if let Some(text) = given.as_str().and_then(strongroom_base::text::base64::decode_text)
        && text.contains(['{', '='])
    {
        given = text.into();
    }
    // Unlike in other map fields, commas separate the pairs of one string.
    if let Some(text) = given.as_str().filter(|text| !text.trim_start().starts_with('{')) {
        given = text.split(',').filter(|pair| !pair.trim().is_empty()).collect();
    }
    let (params, _) = FIELDS.coerce(Map::from_iter([("metadata".to_owned(), given)]))?;
    let decoded: Decoded = serde_json::from_value(params.into()).map_err(Error::internal)?;
    Ok(decoded.metadata)
}

/// A secret id may narrow what its role allows, never widen it.
fn check_cidrs(role: &Role, input: &CreateSecretId) -> Result<(), Error> {
    for (own, of_role, name) in [
        (&input.cidr_list, &role.secret_id_bound_cidrs, "cidr_list"),
        (&input.token_bound_cidrs, &role.token.token_bound_cidrs, "token_bound_cidrs"),
    ] {
        cidr::check_blocks(own)?;
        if !of_role.is_empty() && !own.is_empty() && !cidr::are_within(own, of_role) {
            return Err(Error::BadRequest(format!(
                "{name} is not within the CIDR blocks of the role"
            )));
        }
    }
    Ok(())
}

fn uses(role: &Role, asked: Option<i64>) -> Result<u64, Error> {
    let Some(asked) = asked else {
        return Ok(role.secret_id_num_uses);
    };
    let asked =
        u64::try_from(asked).map_err(|_| Error::bad_request("num_uses cannot be negative"))?;
    let most = role.secret_id_num_uses;
    if most > 0 && (asked == 0 || asked > most) {
        return Err(Error::bad_request(
            "num_uses cannot be higher than the role's secret_id_num_uses",
        ));
    }
    Ok(asked)
}

fn ttl(role: &Role, asked: Option<Seconds>) -> Result<u64, Error> {
    let Some(Seconds(asked)) = asked else {
        return Ok(role.secret_id_ttl);
    };
    let asked = u64::try_from(asked).map_err(|_| Error::bad_request("ttl cannot be negative"))?;
    let most = role.secret_id_ttl;
    if most > 0 && (asked == 0 || asked > most) {
        return Err(Error::bad_request("ttl cannot be longer than the role's secret_id_ttl"));
    }
    Ok(asked)
}

async fn lookup(call: &mut Call<'_>, input: BySecretId) -> Result<Reply, Error> {
    let (role, given) = named(call, &input)?;
    let found = find_secret_id(&mut call.storage, &role, given)?;
    Ok(found.map_or_else(Reply::default, |(_, secret)| describe(&secret)))
}

async fn destroy(call: &mut Call<'_>, input: BySecretId) -> Result<Reply, Error> {
    let (role, given) = named(call, &input)?;
    if let Some((digest, secret)) = find_secret_id(&mut call.storage, &role, given)? {
        delete_secret_id(&mut call.storage, &role.uuid, &digest, &secret)?;
    }
    Ok(Reply::default())
}

async fn lookup_accessor(call: &mut Call<'_>, input: ByAccessor) -> Result<Reply, Error> {
    // 500 as in Vault: only by that does Terraform's provider know that it is gone.
    let gone = || Error::Failed(format!("role {:?} does not exist", input.role_name));
    let role = role(call, &input.role_name)?.ok_or_else(gone)?;
    match find(call, &role, &input)? {
        Some((_, secret)) => Ok(describe(&secret)),
        None => {
            // As in Vault: clients read it from the data.
            let data = Map::from_iter([("error".to_owned(), unknown(&input).into())]);
            Err(Error::NotFoundWith(Box::new(Reply::data(data))))
        }
    }
}

async fn destroy_accessor(call: &mut Call<'_>, input: ByAccessor) -> Result<Reply, Error> {
    let role = existing(call, &input.role_name)?;
    let found = find(call, &role, &input)?;
    let (digest, secret) = found.ok_or_else(|| Error::BadRequest(unknown(&input)))?;
    delete_secret_id(&mut call.storage, &role.uuid, &digest, &secret)?;
    Ok(Reply::default())
}

fn named<'i>(call: &mut Call<'_>, input: &'i BySecretId) -> Result<(Role, &'i str), Error> {
    let given = input.secret_id.as_ref().filter(|given| !given.expose().is_empty());
    let given = given.ok_or_else(|| Error::bad_request("missing secret_id"))?;
    let role = existing(call, &input.role_name)?;
    Ok((role, given.expose()))
}

fn find(
    call: &mut Call<'_>,
    role: &Role,
    input: &ByAccessor,
) -> Result<Option<(String, SecretId)>, Error> {
    if input.secret_id_accessor.is_empty() {
        return Err(Error::bad_request("missing secret_id_accessor"));
    }
    by_accessor(&mut call.storage, &role.uuid, &input.secret_id_accessor)
}

fn existing(call: &mut Call<'_>, name: &str) -> Result<Role, Error> {
    role(call, name)?.ok_or_else(|| Error::BadRequest(format!("role {name:?} does not exist")))
}

fn unknown(input: &ByAccessor) -> String {
    let accessor = &input.secret_id_accessor;
    format!("failed to find accessor entry for secret_id_accessor: {accessor:?}")
}

fn describe(secret: &SecretId) -> Reply {
    let mut data = Map::new();
    let mut add = |name: &str, value: Value| data.insert(name.to_owned(), value);
    add("cidr_list", secret.cidr_list.clone().into());
    add("creation_time", secret.created.rfc3339().into());
    let never = || NEVER.to_owned();
    let expires = secret.expires.map_or_else(never, |expires| expires.rfc3339());
    add("expiration_time", expires.into());
    add("last_updated_time", secret.updated.rfc3339().into());
    let metadata = secret.metadata.iter().map(|(key, value)| (key.clone(), value.clone().into()));
    add("metadata", Value::Object(metadata.collect()));
    add("secret_id_accessor", secret.accessor.clone().into());
    add("secret_id_num_uses", secret.num_uses.into());
    add("secret_id_ttl", secret.ttl.into());
    add("token_bound_cidrs", secret.token_bound_cidrs.clone().into());
    Reply::data(data)
}

/// Go's zero time.
const NEVER: &str = "0001-01-01T00:00:00Z";

const CUSTOM_BYTES_MAX: usize = 4096;
