//! Finds the certificates and secrets that are about to expire, and queues one notice for each.
//!
//! A notice is queued in the same entry as a record that remembers it. A scan can therefore be
//! repeated at any time, and a new leader simply starts one.

use std::sync::Arc;
use std::time::Duration;

use strongroom_base::clock::Timestamp;
use strongroom_base::crypto::sha256;
use strongroom_base::rng::Rng;
use strongroom_base::text::hex;
use strongroom_sdk::event::Event;
use strongroom_sdk::expiring::{Expiring, ExpirySource, Window};
use strongroom_sdk::framework::Registry;
use strongroom_sdk::mount::{MountEntry, Table};
use strongroom_sdk::request::Error;
use strongroom_sdk::txn::{Scope, Txn};

use super::{Outbox, Queue, Subscription, WebhookStore, key};
use crate::mounts::MountTable;
use crate::namespace::Own;

/// What is left of one pass over a namespace. The last part is done first.
#[derive(Clone)]
pub struct Scan(Vec<Part>);

#[derive(Clone)]
enum Part {
    Records(Records),
    /// Deletes what a webhook remembers of expiries that are long past.
    Tidy {
        id: String,
        after: Option<String>,
    },
}

/// The rest of one directory of a mount.
#[derive(Clone)]
struct Records {
    mount: Arc<MountEntry>,
    source: &'static ExpirySource,
    /// The directory below the source's own. It is empty or ends in a slash.
    below: String,
    after: Option<String>,
}

impl Scan {
    /// Plans a pass over the mounts for whose notices a webhook of the namespace asks.
    ///
    /// # Errors
    /// Fails if the store cannot be read.
    pub fn plan(core: &mut Scope<'_>, registry: &Registry) -> Result<Self, Error> {
        let subscriptions = WebhookStore(core).subscriptions()?;
        let tidy = |own: &Subscription| Part::Tidy { id: own.id.clone(), after: None };
        let mut parts: Vec<Part> = subscriptions.iter().map(tidy).collect();
        for mount in MountTable::new(core).entries(Table::Secret, "")? {
            for source in registry.expiry_sources(&mount) {
                if subscriptions.iter().any(|own| lead_time(own, source) > Duration::ZERO) {
                    let (mount, below) = (mount.clone(), String::new());
                    parts.push(Part::Records(Records { mount, source, below, after: None }));
                }
            }
        }
        Ok(Self(parts))
    }

    pub fn is_finished(&self) -> bool {
        self.0.is_empty()
    }

    /// Runs the next step in the transaction's namespace, and returns what is left once it commits.
    ///
    /// # Errors
    /// Fails if the store cannot be read.
    pub fn step(&self, txn: &mut Txn, outbox: &Outbox, rng: &dyn Rng) -> Result<Self, Error> {
        // This read keeps the step from writing for a webhook that is deleted meanwhile.
        let subscriptions = WebhookStore(&mut txn.core()).subscriptions()?;
        let mut left = self.0.clone();
        // Most directories of a KV mount are small, so a step takes several.
        let mut records_left = STEP_RECORDS_MAX;
        while records_left > 0
            && let Some(part) = left.pop()
        {
            let read = match part {
                Part::Records(records) => {
                    records.visit(txn, &subscriptions, outbox, rng, &mut left)
                }
                Part::Tidy { id, after } => tidy(&mut txn.core(), id, after.as_deref(), &mut left),
            };
            let read = or_skip(read)?;
            records_left = records_left.saturating_sub(read + 1);
        }
        Ok(Self(left))
    }
}

impl Records {
    /// Queues the notices of one page, and returns the number of records that it read or wrote.
    fn visit(
        &self,
        txn: &mut Txn,
        subscriptions: &[Subscription],
        outbox: &Outbox,
        rng: &dyn Rng,
        left: &mut Vec<Part>,
    ) -> Result<usize, Error> {
        let (read, found) = self.read(txn, subscriptions, left)?;
        for expiring in &found {
            self.notify(&mut txn.core(), subscriptions, expiring, outbox, rng)?;
        }
        Ok(read + found.len() * subscriptions.len())
    }

    /// Reads one page outside the read set, and adds what follows it to `left`. Returns the number
    /// of names, and what is about to expire.
    fn read(
        &self,
        txn: &mut Txn,
        subscriptions: &[Subscription],
        left: &mut Vec<Part>,
    ) -> Result<(usize, Vec<Expiring>), Error> {
        let entry = Table::Secret.key_in_core(&self.mount.path);
        let current = txn.core().peek_shared::<MountEntry>(&entry)?;
        if current.is_none_or(|current| current.tainted || current.uuid != self.mount.uuid) {
            return Ok((0, Vec::new()));
        }
        let longest = subscriptions.iter().map(|own| lead_time(own, self.source)).max();
        let window = Window { now: txn.now(), until: txn.now().plus(longest.unwrap_or_default()) };
        let prefix = [txn.place(), &self.mount.storage_prefix()].concat();
        txn.scope(&prefix).peek(|storage| {
            let directory = format!("{}/{}", self.source.directory, self.below);
            let page = storage.page(&directory, self.after.as_deref(), PAGE_RECORDS_MAX)?;
            if !page.is_last {
                left.push(Part::Records(Self {
                    after: page.names.last().cloned(),
                    ..self.clone()
                }));
            }
            let mut found = Vec::new();
            for name in &page.names {
                let below = [self.below.as_str(), name].concat();
                if name.ends_with('/') {
                    left.push(Part::Records(Self { below, after: None, ..self.clone() }));
                    continue;
                }
                found.extend(or_skip((self.source.inspect)(storage, &below, window))?);
            }
            Ok((page.names.len(), found))
        })
    }

    /// Queues the notice for each webhook that wants it now and has not had it.
    fn notify(
        &self,
        core: &mut Scope<'_>,
        subscriptions: &[Subscription],
        expiring: &Expiring,
        outbox: &Outbox,
        rng: &dyn Rng,
    ) -> Result<(), Error> {
        let Expiring { path, expires, details } = expiring;
        let event = Event::new(&self.mount, self.source.event_type, path).unmodified();
        let mut event = details.iter().fold(event, |event, (name, value)| event.with(name, value));
        (event.id, event.time) = (rng.uuid(), core.now().0);
        event.namespace.clone_from(&Own::of(core)?.path);
        let event = event.with("expires_at", expires.rfc3339_seconds());
        // The mount's UUID stays when the mount is moved.
        let identity = format!("{} {} {path}", self.mount.uuid, expires.0);
        let hash = hex(&sha256(&[identity.as_bytes()]));
        for subscription in subscriptions.iter().filter(|own| own.wants(&event)) {
            let noticed = format!("{}/{hash}", key(&subscription.id, NOTICED));
            let is_due = *expires <= core.now().plus(lead_time(subscription, self.source));
            // A notice that finds no room is not lost, because the next pass finds it again.
            if is_due
                && !core.exists(&noticed)?
                && Queue::new(core, &subscription.id).pending()? < outbox.queue_events_max() / 2
            {
                Queue::new(core, &subscription.id).push(&event)?;
                core.put(&noticed, expires)?;
            }
        }
        Ok(())
    }
}

/// Passes over what cannot be read, so that one damaged record does not cost all later notices.
fn or_skip<T: Default>(result: Result<T, Error>) -> Result<T, Error> {
    match result {
        Err(error) if !error.is_of_node() => {
            tracing::warn!(error = error.case(), "cannot check a record for an expiry notice");
            Ok(T::default())
        }
        other => other,
    }
}

/// Tidies one page, adds what follows it to `left`, and returns the number of records.
fn tidy(
    core: &mut Scope<'_>,
    id: String,
    after: Option<&str>,
    left: &mut Vec<Part>,
) -> Result<usize, Error> {
    let directory = key(&id, NOTICED);
    let records = core.peek_records::<Timestamp>(&directory, after, PAGE_RECORDS_MAX)?;
    for (name, expires) in &records {
        if expires.plus(REMEMBERED) < core.now() {
            core.delete(&format!("{directory}/{name}"))?;
        }
    }
    if records.len() == PAGE_RECORDS_MAX {
        left.push(Part::Tidy { id, after: records.last().map(|(name, _)| name.clone()) });
    }
    Ok(records.len())
}

/// Returns zero if the webhook does not want this source's notices.
fn lead_time(subscription: &Subscription, source: &ExpirySource) -> Duration {
    let is_wanted = subscription.wants_type(source.event_type);
    Duration::from_secs(if is_wanted { subscription.expiry_lead_time } else { 0 })
}

const NOTICED: &str = "noticed";

/// How long a notice is remembered after the expiry, in case the cluster's time is set back.
const REMEMBERED: Duration = Duration::from_secs(24 * 3600);

const PAGE_RECORDS_MAX: usize = 64;

/// A step reads no further page once it has read or written this many records.
const STEP_RECORDS_MAX: usize = 256;
