//! Queues events for webhooks in the events' own transaction.
//!
//! **Invariant:** neither a delivery nor another writer makes a writer conflict. A writer only adds
//! records under new names, and depends only on the namespace's subscriptions and on the queue's
//! directory marker. A permanent record in each queue keeps that marker from being deleted when the
//! last event has been delivered.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use strongroom_base::clock::Timestamp;
use strongroom_base::secret::Secret;
use strongroom_sdk::event::Event;
use strongroom_sdk::request::Error;
use strongroom_sdk::txn::{Scope, Txn};

use super::{SUBSCRIPTIONS, Subscription, WebhookStore, key};

/// What the writers and the senders share in memory, because a counter in storage would make all
/// writers conflict.
pub struct Outbox {
    /// The events that found no room, by their webhook's ID, until its sender stores the count.
    dropped: Mutex<Dropped>,
    queue_events_max: AtomicU64,
}

impl Default for Outbox {
    fn default() -> Self {
        Self { dropped: Mutex::default(), queue_events_max: AtomicU64::new(QUEUE_EVENTS_MAX) }
    }
}

type Dropped = BTreeMap<String, u64>;

impl Outbox {
    /// Adds each of the transaction's events to the queues of its namespace's webhooks that want
    /// it. Returns what found no room, to be passed to [`Self::count`] after the commit.
    pub(crate) fn queue(&self, txn: &mut Txn) -> Result<Dropped, Error> {
        let mut dropped = Dropped::new();
        let mut homes: Vec<String> = txn.events().map(|event| event.home.clone()).collect();
        homes.sort_unstable();
        homes.dedup();
        let mut bytes_left = TRANSACTION_BYTES_MAX;
        for home in homes {
            let peek = |core: &mut Scope<'_>| core.peek_shared::<Vec<Subscription>>(SUBSCRIPTIONS);
            if txn.core().core_of(&home, peek)?.is_none() {
                continue;
            }
            let events: Vec<Event> = txn.events().filter(|own| own.home == home).cloned().collect();
            txn.core().core_of(&home, |core| {
                for subscription in WebhookStore(core).subscriptions()?.iter() {
                    let wanted = events.iter().filter(|event| subscription.wants(event));
                    let count = Queue::new(core, &subscription.id).add(
                        wanted,
                        self.queue_events_max(),
                        &mut bytes_left,
                    )?;
                    if count > 0 {
                        dropped.insert(subscription.id.clone(), count);
                    }
                }
                Ok(())
            })?;
        }
        Ok(dropped)
    }

    /// Returns how many events may wait for one webhook now.
    pub fn queue_events_max(&self) -> u64 {
        self.queue_events_max.load(Ordering::Relaxed)
    }

    /// Sets the bound of each queue by how many events wait for all the cluster's webhooks.
    ///
    /// While the cluster is crowded, each queue has an equal share, so the webhooks whose receivers
    /// keep up still get their events. The total can exceed its bound by what is written between
    /// two calls.
    pub fn note_backlog(&self, pending: u64, webhooks: usize) {
        let events_max = match pending {
            ..CROWDED_EVENTS => QUEUE_EVENTS_MAX,
            CROWDED_EVENTS..CLUSTER_EVENTS_MAX => {
                let shared = CLUSTER_EVENTS_MAX - CROWDED_EVENTS;
                (shared / (webhooks as u64).max(1)).min(QUEUE_EVENTS_MAX)
            }
            CLUSTER_EVENTS_MAX.. => 0,
        };
        self.queue_events_max.store(events_max, Ordering::Relaxed);
    }

    /// Adds to the counts of dropped events.
    pub(crate) fn count(&self, dropped: Dropped) {
        for (id, count) in dropped {
            *self.dropped.lock().entry(id).or_default() += count;
        }
    }

    /// Returns how many dropped events a webhook's status does not include yet.
    pub fn unstored(&self, id: &str) -> u64 {
        self.dropped.lock().get(id).copied().unwrap_or_default()
    }

    /// Notes that the webhook's status now includes `count` more dropped events.
    pub fn mark_stored(&self, id: &str, count: u64) {
        if let Some(unstored) = self.dropped.lock().get_mut(id) {
            *unstored = unstored.saturating_sub(count);
        }
    }

    /// Forgets the counts of all other webhooks, which were deleted.
    pub fn retain(&self, ids: &BTreeSet<&str>) {
        self.dropped.lock().retain(|id, _| ids.contains(id.as_str()));
    }
}

/// The events that one webhook has not delivered yet, over its namespace's `core/` scope. Nothing
/// here joins the read set. Every method fails if the store cannot be read.
pub struct Queue<'s, 't> {
    core: &'s mut Scope<'t>,
    directory: String,
}

impl<'s, 't> Queue<'s, 't> {
    pub fn new(core: &'s mut Scope<'t>, id: &str) -> Self {
        Self { core, directory: key(id, "queue") }
    }

    /// Returns the number of events, with one lookup.
    pub fn pending(&mut self) -> Result<u64, Error> {
        Ok(self.core.directory_records(&self.directory)?.saturating_sub(1))
    }

    /// Returns the names of the events, oldest first.
    pub fn names(&mut self) -> Result<Vec<String>, Error> {
        let mut names = self.core.peek_names(&self.directory)?;
        names.retain(|name| name != ANCHOR);
        Ok(names)
    }

    /// Returns the log time at which the event with this name was queued.
    pub fn queued_at(name: &str) -> Timestamp {
        Timestamp(name.split('.').next().and_then(|time| time.parse().ok()).unwrap_or_default())
    }

    pub fn get(&mut self, name: &str) -> Result<Option<Event>, Error> {
        let path = self.path(name);
        self.core.peek(|core| core.get(&path))
    }

    /// Adds an event that has its ID, even if the queue is full.
    pub fn push(&mut self, event: &Event) -> Result<(), Error> {
        let path = self.new_path(0, event);
        self.core.put(&path, event)
    }

    pub fn remove(&mut self, name: &str) -> Result<(), Error> {
        let path = self.path(name);
        self.core.delete(&path)
    }

    pub(super) fn create(&mut self) -> Result<(), Error> {
        let path = self.path(ANCHOR);
        self.core.put(&path, &true)
    }

    /// Adds the events that fit, and returns the number of the others. Concurrent writers do not
    /// see each other, so the queue can exceed its bound by what they add.
    fn add<'e>(
        &mut self,
        events: impl Iterator<Item = &'e Event>,
        events_max: u64,
        bytes_left: &mut usize,
    ) -> Result<u64, Error> {
        let (mut room, mut dropped) = (events_max.saturating_sub(self.pending()?), 0);
        for (position, event) in events.enumerate() {
            let value = serde_json::to_vec(event).map_err(Error::internal)?;
            let bytes = value.len() + OVERHEAD_BYTES;
            if room == 0 || value.len() > EVENT_BYTES_MAX || bytes > *bytes_left {
                dropped += 1;
                continue;
            }
            room -= 1;
            *bytes_left -= bytes;
            let path = self.new_path(position, event);
            self.core.put_bytes(&path, Secret::new(value))?;
        }
        Ok(dropped)
    }

    fn new_path(&self, position: usize, event: &Event) -> String {
        self.path(&format!("{:015}.{position:05}.{}", self.core.log_time().0, event.id))
    }

    fn path(&self, name: &str) -> String {
        format!("{}/{name}", self.directory)
    }
}

/// The events that wait for one webhook. Further events are dropped.
pub const QUEUE_EVENTS_MAX: u64 = 10_000;

/// The events that wait for all webhooks of the cluster, which usually take about 140 MB.
const CLUSTER_EVENTS_MAX: u64 = 200_000;

/// From this total on, the rest of [`CLUSTER_EVENTS_MAX`] is divided equally.
const CROWDED_EVENTS: u64 = 100_000;

/// An event usually has about 500 bytes.
const EVENT_BYTES_MAX: usize = 16 << 10;

/// What the queues may add to one log entry, which is an eighth of its default limit.
const TRANSACTION_BYTES_MAX: usize = 1 << 20;

/// A record's key, name and encryption.
const OVERHEAD_BYTES: usize = 200;

/// The name of the record that keeps a queue's directory from becoming empty.
const ANCHOR: &str = "anchor";

#[cfg(test)]
mod tests;
