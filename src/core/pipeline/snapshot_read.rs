//! Requests that read from a loaded snapshot, or recover a secret from it.

use serde_json::{Map, Value, json};
use strongroom_sdk::mount::MountEntry;
use strongroom_sdk::request::wire::with_data_read;
use strongroom_sdk::request::{Body, Error, Operation, Params, PathAccess, Reply, Request};
use strongroom_sdk::txn::Txn;

use super::Pipeline;
use super::state::RequestState;
use crate::mounts::Target;
use crate::policy::{Question, Tiers};

/// Returns the ID of the snapshot that a request names, or `None` if it is about the live data.
pub(super) fn wanted(request: &Request) -> Option<&str> {
    let given = match request.operation {
        Operation::Read | Operation::List => request.params.get(READ_ID)?.as_str()?,
        Operation::Recover => header(request, RECOVER_ID)
            .or_else(|| request.params.get(RECOVER_PARAMETER)?.as_str())
            .unwrap_or_default(),
        _ => return None,
    };
    Some(given)
}

/// Returns whether the caller may recover a secret from another path. That needs `recover` on the
/// source, and `read` too, since the caller may be able to read the copy. The paths in `acl` are
/// relative to `base`.
pub(super) fn may_copy(acl: &Tiers, base: &str, request: &Request) -> bool {
    let Some(source) = source(request) else { return true };
    let path = format!("{}{source}", request.namespace);
    let path = path.strip_prefix(base).unwrap_or_default();
    let (params, wrap_ttl) = (Params::new(), request.wrap_ttl);
    let may = |operation| {
        acl.judge(&Question { wrap_ttl, ..Question::new(operation, path, &params) }).is_allowed()
    };
    may(Operation::Recover) && (source == request.path || may(Operation::Read))
}

/// Answers a request that names a snapshot. Returns `None` for any other request.
pub(super) async fn run(
    pipeline: &Pipeline,
    txn: &mut Txn,
    request: &Request,
    state: &RequestState,
    target: &Target,
) -> Option<Result<Reply, Error>> {
    let id = wanted(request)?;
    Some(Box::pin(read_or_recover(pipeline, txn, request, state, target, id)).await)
}

async fn read_or_recover(
    pipeline: &Pipeline,
    txn: &mut Txn,
    request: &Request,
    state: &RequestState,
    target: &Target,
    id: &str,
) -> Result<Reply, Error> {
    let MountEntry { path: mount_point, kind, .. } = &*target.entry;
    if let Some(source) = source(request).filter(|source| source.starts_with(mount_point)) {
        let access = PathAccess::new(Operation::Read, source.to_owned(), mount_point, kind);
        txn.core().audit_access(access);
    }
    let snapshot = pipeline
        .snapshot
        .get(id, txn.now())
        .ok_or_else(|| Error::BadRequest(format!("no snapshot {id:?} is loaded: load it again")))?;
    let mut then = snapshot
        .begin(txn.now())
        .ok_or_else(|| Error::internal("the snapshot is being unloaded"))?;
    let mut from = target.clone();
    if let Some(source) = source(request) {
        let local = source.strip_prefix(target.entry.path.as_str());
        let local = local.ok_or_else(|| {
            Error::bad_request("the secret to recover from must be in the same mount")
        })?;
        local.clone_into(&mut from.path);
    }
    if request.operation != Operation::Recover {
        return read_snapshot(pipeline, &mut then, request, state, from).await;
    }
    let is_versioned = pipeline.registry.is_versioned(&target.entry);
    if is_versioned && !(from.path.starts_with(DATA) && target.path.starts_with(DATA)) {
        return Err(Error::bad_request(
            "only secrets can be recovered: use a path of the form data/PATH",
        ));
    }
    let reads = Request { operation: Operation::Read, params: Params::new(), ..request.clone() };
    let found = read_snapshot(pipeline, &mut then, &reads, state, from).await?;
    let found = with_data_read(found).map_err(Error::internal)?;
    let Body::Data(mut found) = found.body else { return Err(Error::NotFound) };
    let params = match is_versioned {
        false => found,
        true => {
            let data = found.remove("data").filter(Value::is_object).ok_or(Error::NotFound)?;
            let version = current_version(pipeline, txn, request, state, target).await?;
            Map::from_iter([
                ("data".to_owned(), data),
                ("options".to_owned(), json!({ "cas": version })),
            ])
        }
    };
    let writes = Request { operation: Operation::Update, params, ..request.clone() };
    call_handler(pipeline, txn, &writes, state, target).await
}

/// Reads from the mount that had this path in the snapshot. It may have been replaced since.
async fn read_snapshot(
    pipeline: &Pipeline,
    then: &mut Txn,
    request: &Request,
    state: &RequestState,
    mut target: Target,
) -> Result<Reply, Error> {
    if !pipeline.registry.is_recoverable(&target.entry) {
        let kind = &target.entry.kind;
        let text = format!("mounts of type {kind} cannot be read from snapshots");
        return Err(Error::BadRequest(text));
    }
    let key = target.entry.table.key(&target.entry.path);
    let entry = then.scope(&target.place).get_shared::<MountEntry>(&key)?;
    if let Some(entry) = entry {
        if (&entry.kind, pipeline.registry.is_versioned(&entry))
            != (&target.entry.kind, pipeline.registry.is_versioned(&target.entry))
        {
            let text = "the mount had another type or version when the snapshot was taken";
            return Err(Error::bad_request(text));
        }
        target.entry = entry;
    }
    let mut request = request.clone();
    request.params.remove(READ_ID);
    call_handler(pipeline, then, &request, state, &target).await
}

/// Returns the secret's live version, because a mount may require check-and-set.
async fn current_version(
    pipeline: &Pipeline,
    txn: &mut Txn,
    request: &Request,
    state: &RequestState,
    target: &Target,
) -> Result<Value, Error> {
    let mut target = target.clone();
    target.path = target.path.replacen(DATA, "metadata/", 1);
    let reads = Request { operation: Operation::Read, params: Params::new(), ..request.clone() };
    let found = call_handler(pipeline, txn, &reads, state, &target).await;
    match found.and_then(|found| with_data_read(found).map_err(Error::internal)) {
        Ok(Reply { body: Body::Data(mut found), .. }) => {
            Ok(found.remove("current_version").unwrap_or_else(|| json!(0)))
        }
        Ok(_) | Err(Error::NotFound | Error::NotFoundWith(_)) => Ok(json!(0)),
        Err(error) => Err(error),
    }
}

async fn call_handler(
    pipeline: &Pipeline,
    txn: &mut Txn,
    request: &Request,
    state: &RequestState,
    target: &Target,
) -> Result<Reply, Error> {
    let prefix = target.prefix_for(state.attempt.caller.as_ref());
    let context =
        pipeline.backends.context(txn, &prefix, target, state.attempt.caller.as_ref(), request);
    let mut reply = target.mount.handle(context, request.operation, &target.path).await?;
    reply.mount_type.clone_from(&target.entry.kind);
    Ok(reply)
}

/// Returns the secret's path in the snapshot, if it differs from the request's path.
fn source(request: &Request) -> Option<&str> {
    let given = header(request, SOURCE).filter(|_| request.operation == Operation::Recover)?;
    Some(given.trim_matches('/')).filter(|source| !source.is_empty())
}

fn header<'r>(request: &'r Request, name: &str) -> Option<&'r str> {
    request.headers.get(name)?.first().map(String::as_str)
}

/// The path under which KV version 2 keeps its secrets.
const DATA: &str = "data/";

const READ_ID: &str = "read_snapshot_id";
const RECOVER_ID: &str = "x-vault-recover-snapshot-id";
const RECOVER_PARAMETER: &str = "recover_snapshot_id";
const SOURCE: &str = "x-vault-recover-source-path";
