//! The pipeline's metrics and trace attributes. Metric handles are cached, because looking one up
//! costs more than using it.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::time::Duration;

use metrics::{Counter, Histogram, counter, histogram};
use parking_lot::{Mutex, RwLock};
use strongroom_base::telemetry::trace::Span;
use strongroom_base::telemetry::{milliseconds, namespace_label, ttl_label};
use strongroom_sdk::mount::{MountEntry, Table};
use strongroom_sdk::request::{Auth, Error, Operation, Reply, TokenType};

use super::revocation::Revocation;
use super::state::AttemptState;

/// The metrics of one pipeline, in the recorder that was installed when they were first used.
#[derive(Default)]
pub(super) struct Metrics {
    common: OnceLock<Common>,
    routes: RwLock<BTreeMap<Route<'static>, Histogram>>,
    /// The mounts that have labels of their own, by accessor. They are the first that were used.
    mounts: Mutex<BTreeMap<String, MountSeries>>,
}

/// An operation, and a mount's namespace, table and path. A lookup borrows the strings.
type Route<'r> = (Operation, Cow<'r, str>, Table, Cow<'r, str>);

/// The counters of a mount, under the path that it had when it was last used.
struct MountSeries {
    namespace: String,
    path: String,
    /// The token counters, by TTL and token type.
    tokens: BTreeMap<(&'static str, &'static str), Counter>,
    /// The lease counters, by TTL.
    leases: BTreeMap<&'static str, Counter>,
}

struct Common {
    apply: Counter,
    check: Histogram,
    commit: Histogram,
    conflict: Counter,
    login: Histogram,
    log_request: Histogram,
    log_response: Histogram,
    request: Histogram,
    piggybacked: Counter,
}

impl Metrics {
    fn common(&self) -> &Common {
        self.common.get_or_init(|| Common {
            apply: counter!("raft.apply"),
            check: histogram!("core.check_token"),
            commit: histogram!("raft.commitTime"),
            conflict: counter!("request.conflicts"),
            login: histogram!("core.handle_login_request"),
            log_request: histogram!("audit.log_request"),
            log_response: histogram!("audit.log_response"),
            request: histogram!("core.handle_request"),
            piggybacked: counter!("request.witnessed"),
        })
    }

    pub(super) fn check(&self, time: Duration) {
        self.common().check.record(milliseconds(time));
    }

    pub(super) fn commit(&self, time: Duration) {
        self.common().apply.increment(1);
        self.common().commit.record(milliseconds(time));
    }

    pub(super) fn conflict(&self) {
        self.common().conflict.increment(1);
    }

    pub(super) fn piggybacked(&self) {
        self.common().piggybacked.increment(1);
    }

    pub(super) fn audit(&self, is_request: bool, time: Duration, accepted: bool) {
        let common = self.common();
        let (summary, failure) = if is_request {
            (&common.log_request, "audit.log_request_failure")
        } else {
            (&common.log_response, "audit.log_response_failure")
        };
        summary.record(milliseconds(time));
        if !accepted {
            counter!(failure).increment(1);
        }
    }

    /// Returns the counter for tokens like this one. There are few auth methods, but there may be
    /// thousands of mounts, so only the mount's labels are bounded.
    pub(super) fn tokens(&self, mount: &MountEntry, namespace: &str, auth: &Auth) -> Counter {
        let kind = (ttl_label(auth.ttl), type_label(auth.token_type));
        let mut mounts = self.mounts.lock();
        let Some(series) = series_of(&mut mounts, mount, namespace) else {
            return tokens_of(&mount.kind, (OTHERS, OTHERS), kind);
        };
        let counter = series.tokens.entry(kind).or_insert_with(|| {
            tokens_of(&mount.kind, (namespace_label(namespace), &mount.api_path()), kind)
        });
        counter.clone()
    }

    /// Records how long an expired lease waited for its revocation.
    #[expect(clippy::unused_self, reason = "every metric goes through this type")]
    pub(super) fn lease_taken_up(&self, waited: Duration) {
        histogram!("expire.lease_expiration.time_in_queue").record(milliseconds(waited));
    }

    #[expect(clippy::unused_self, reason = "every metric goes through this type")]
    pub(super) fn lease_refused(&self) {
        counter!("quota.lease_count.violation").increment(1);
    }

    #[expect(clippy::unused_self, reason = "every metric goes through this type")]
    pub(super) fn rate_refused(&self) {
        counter!("quota.rate_limit.violation").increment(1);
    }

    #[expect(clippy::unused_self, reason = "every metric goes through this type")]
    pub(super) fn lease_ended(&self, time: Duration, outcome: &Result<Revocation, Error>) {
        histogram!("expire.revoke").record(milliseconds(time));
        match outcome {
            Ok(Revocation::Done) => counter!("expire.lease_expiration").increment(1),
            Ok(Revocation::Pending(_)) => counter!("expire.lease_expiration.error").increment(1),
            // The revocation was not attempted, because this node does not lead.
            Err(_) => {}
        }
    }

    /// Counts a secret's lease, as [`Self::tokens`] counts tokens.
    pub(super) fn lease(&self, mount: &MountEntry, namespace: &str, ttl: Duration) {
        let ttl = ttl_label(ttl);
        let mut mounts = self.mounts.lock();
        match series_of(&mut mounts, mount, namespace) {
            Some(series) => {
                let path = mount.api_path();
                let counter = series.leases.entry(ttl);
                counter
                    .or_insert_with(|| {
                        leases_of(&mount.kind, (namespace_label(namespace), &path), ttl)
                    })
                    .increment(1);
            }
            None => leases_of(&mount.kind, (OTHERS, OTHERS), ttl).increment(1),
        }
    }

    pub(super) fn request(&self, attempt: &AttemptState, time: Duration) {
        let common = self.common();
        let summary = if attempt.is_login { &common.login } else { &common.request };
        summary.record(milliseconds(time));
        let Some(mount) = &attempt.mount else {
            return;
        };
        let namespace = attempt.namespace.as_ref().map_or("", |of| of.path.as_str());
        let key: Route<'_> =
            (attempt.operation, namespace.into(), mount.table, (&mount.path).into());
        let routes = self.routes.read();
        if let Some(route) = BTreeMap::get(&routes, &key) {
            return route.record(milliseconds(time));
        }
        if routes.len() >= ROUTES_MAX {
            return;
        }
        drop(routes);
        let mut routes = self.routes.write();
        if routes.len() < ROUTES_MAX {
            let place = [namespace, &mount.api_path()].concat().replace('/', "-");
            let route = histogram!(format!("route.{}.{place}", attempt.operation.name()));
            route.record(milliseconds(time));
            let (namespace, path) = (namespace.to_owned().into(), mount.path.clone().into());
            routes.insert((attempt.operation, namespace, mount.table, path), route);
        }
    }
}

/// Returns a mount's counters, or `None` if too many other mounts have labels of their own.
fn series_of<'p>(
    mounts: &'p mut BTreeMap<String, MountSeries>,
    mount: &MountEntry,
    namespace: &str,
) -> Option<&'p mut MountSeries> {
    let known = mounts.get(&mount.accessor);
    if !known.is_some_and(|series| series.namespace == namespace && series.path == mount.path)
        && (known.is_some() || mounts.len() < MOUNTS_MAX)
    {
        let (namespace, path) = (namespace.to_owned(), mount.path.clone());
        let series =
            MountSeries { namespace, path, tokens: BTreeMap::new(), leases: BTreeMap::new() };
        mounts.insert(mount.accessor.clone(), series);
    }
    mounts.get_mut(&mount.accessor)
}

fn leases_of(engine: &str, (namespace, mount_point): (&str, &str), ttl: &'static str) -> Counter {
    counter!(
        "secret.lease.creation",
        "secret_engine" => engine.to_owned(),
        "mount_point" => mount_point.to_owned(),
        "namespace" => namespace.to_owned(),
        "creation_ttl" => ttl,
    )
}

fn tokens_of(
    method: &str,
    (namespace, mount_point): (&str, &str),
    (ttl, token_type): (&'static str, &'static str),
) -> Counter {
    counter!(
        "token.creation",
        "auth_method" => method.to_owned(),
        "mount_point" => mount_point.to_owned(),
        "namespace" => namespace.to_owned(),
        "creation_ttl" => ttl,
        "token_type" => token_type,
    )
}

fn type_label(token_type: TokenType) -> &'static str {
    match token_type {
        TokenType::Batch => "batch",
        TokenType::Service => "service",
    }
}

/// Adds a request's attributes to its trace. None of them names a secret.
pub(super) fn annotate(span: &mut Span, attempt: &AttemptState, outcome: &Result<Reply, Error>) {
    span.note("strongroom.operation", attempt.operation.name());
    if let Some(mount) = &attempt.mount {
        span.note("strongroom.mount", &mount.accessor);
    }
    if let Err(error) = outcome {
        span.fail(error.case());
    }
}

/// How many routes are timed separately. It equals Vault's `maximum_gauge_cardinality`.
const ROUTES_MAX: usize = 500;

/// How many mounts have labels of their own. Each has up to twenty series.
const MOUNTS_MAX: usize = 100;

/// The label of all other mounts. No namespace or mount has this path.
const OTHERS: &str = "*";

#[cfg(test)]
mod tests;
