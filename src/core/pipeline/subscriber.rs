//! Decides which events a subscriber may see, by what this node has applied.

use std::collections::BTreeMap;
use std::sync::Arc;

use strongroom_base::log::Point;
use strongroom_base::record::{Leadership, View};
use strongroom_sdk::event::{Event, PATH, READ_PATH};
use strongroom_sdk::request::{Caller, Error, Request};
use strongroom_sdk::txn::Txn;

use super::Pipeline;
use super::authenticate::authenticate;
use super::authorize::{acl_of, authorize};
use super::route::find_mount;
use super::state::{RequestSource, RequestState};
use crate::namespace;
use crate::policy::Tiers;
use crate::token;

/// A subscriber's token and policies at one moment.
pub struct Subscriber {
    /// The path of the request's namespace.
    pub namespace: String,
    /// The request's path within that namespace.
    pub path: String,
    /// It is never committed. Its read set tells when the verdicts are out of date.
    txn: Box<Txn>,
    caller: Caller,
    /// By the storage name of each namespace that an event came from: the ACL, and the namespace
    /// that it is relative to.
    acls: BTreeMap<String, Option<(Tiers, String)>>,
}

impl Pipeline {
    /// Authenticates and authorizes an accepted request again, on any node. This counts no use of
    /// the token and is not audited. `view` must include the events that are to be judged.
    ///
    /// # Errors
    /// Returns the refusal that the request would get now.
    pub async fn subscriber(
        &self,
        view: Arc<dyn View>,
        request: &Request,
    ) -> Result<Subscriber, Error> {
        let point = Point { leadership: Leadership { term: 0, node: 0 }, view };
        let mut txn = Box::new(self.barrier.begin(point, self.clock.as_ref())?);
        let state = &mut RequestState::new(request, RequestSource::Local, false);
        let resolved = namespace::resolve(&mut txn, &request.namespace, &request.path)?;
        let (scoped, target) = find_mount(self, &mut txn, request, state, resolved)?;
        let (request, target) = (scoped.as_deref().unwrap_or(request), target.as_ref());
        let verdict = match authenticate(self, &mut txn, request, state, target)? {
            Ok(caller) => authorize(self, &mut txn, request, state, target, caller).await?,
            Err(refused) => refused,
        };
        if let Some(refusal) = verdict.refusal {
            return Err(refusal);
        }
        let caller = state.attempt.caller.take().ok_or(Error::Denied)?;
        let (namespace, path) = (request.namespace.clone(), request.path.clone());
        Ok(Subscriber { namespace, path, txn, caller, acls: BTreeMap::new() })
    }
}

impl Subscriber {
    /// Returns the digest of the token, which is the same in every namespace.
    pub fn token(&self) -> &str {
        token::home::bare(&self.caller.token)
    }

    /// Returns the ID of the token's entity, if it has one.
    pub fn entity(&self) -> Option<&str> {
        Some(self.caller.entity_id.as_str()).filter(|id| !id.is_empty())
    }

    /// Returns whether a token, policy or entity that was consulted has changed. It does not notice
    /// that time has passed.
    ///
    /// # Errors
    /// Fails if the store cannot be read.
    pub fn is_outdated(&self) -> Result<bool, Error> {
        self.txn.is_outdated()
    }

    /// Returns whether the policies allow the event on its path, or on the path from which its
    /// secret is read.
    ///
    /// # Errors
    /// Fails if the store cannot be read.
    pub fn may_see(&mut self, event: &Event) -> Result<bool, Error> {
        if !self.acls.contains_key(&event.home) {
            if self.acls.len() >= NAMESPACES_MAX {
                self.acls.clear();
            }
            let acl = self.acl_for(event)?;
            self.acls.insert(event.home.clone(), acl);
        }
        let Some(Some((acl, base))) = self.acls.get(&event.home) else { return Ok(false) };
        let Some(below) = event.namespace.strip_prefix(base.as_str()) else { return Ok(false) };
        let allows = |path: &str| match below {
            "" => acl.may_subscribe(path, &event.kind),
            _ => acl.may_subscribe(&[below, path].concat(), &event.kind),
        };
        let (path, read_path) = (event.get(PATH), event.get(READ_PATH));
        Ok(allows(path) || (!read_path.is_empty() && read_path != path && allows(read_path)))
    }

    /// Returns `None` if the event's namespace is locked or gone. A later namespace at the same path
    /// may belong to someone else.
    fn acl_for(&mut self, event: &Event) -> Result<Option<(Tiers, String)>, Error> {
        let found = namespace::find(&mut self.txn.core(), &event.namespace)?;
        if found.locked.is_some() || found.namespace.uuid != event.home {
            return Ok(None);
        }
        acl_of(&mut self.txn, &event.namespace, &self.caller, self.caller.identity.as_ref())
    }
}

/// The most ACLs that are kept for one subscriber.
const NAMESPACES_MAX: usize = 64;
