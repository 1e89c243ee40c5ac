//! Delivers the events that wait for webhooks, and scans for expiry notices.
//!
//! Each webhook with work gets a task of its own, apart from the workers that revoke leases. A
//! receiver that hangs therefore delays only its own events.

mod backoff;
mod schedule;
mod sender;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use metrics::{counter, gauge};
use schedule::Schedule;
use sender::Sender;
use strongroom_base::record::Revision;
use strongroom_core::pipeline::{Pipeline, guarded};
use strongroom_core::webhook::{Queue, Scan, Subscription, WebhookStore};
use strongroom_sdk::request::Error;
use strongroom_sdk::txn::{Scope, Txn};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::workers::within;
use crate::node::consensus::Role;
use crate::node::context::NodeContext;
use crate::observe::gauge::number;

/// Runs until it is dropped, and works only while this node is active.
pub(crate) async fn run_webhooks(context: Arc<NodeContext>, pipeline: Arc<Pipeline>) {
    for name in [DELIVERED, DROPPED, FAILURES] {
        counter!(name).increment(0);
    }
    let mut roles = context.consensus.roles();
    loop {
        Survey::default().report();
        let is_active = *roles.borrow_and_update() == Role::Active;
        let mut dispatcher = Dispatcher::default();
        let changed = tokio::select! {
            () = dispatcher.run(&context, &pipeline), if is_active => return,
            changed = roles.changed() => changed,
        };
        if changed.is_err() {
            return;
        }
    }
}

/// The tasks of one leadership. Dropping it ends them, and the next leader repeats their work.
#[derive(Default)]
struct Dispatcher {
    /// By the webhook's ID. The value is `None` while the sender is in a task.
    senders: BTreeMap<String, Option<Sender>>,
    sending: JoinSet<Sender>,
    schedule: Schedule,
    /// Each task returns the place of its namespace, and the outcome.
    scans: JoinSet<(String, Result<(), Error>)>,
}

/// The webhooks of all namespaces.
#[derive(Default)]
struct Survey {
    scan_interval: Duration,
    /// The place of each namespace that has webhooks, and their revision.
    namespaces: BTreeMap<String, Revision>,
    webhooks: Vec<Surveyed>,
}

struct Surveyed {
    place: String,
    id: String,
    name: String,
    generation: u64,
    pending: u64,
    is_failing: bool,
}

impl Dispatcher {
    /// Never returns.
    async fn run(&mut self, context: &NodeContext, pipeline: &Arc<Pipeline>) {
        loop {
            while let Some(Ok(sender)) = self.sending.try_join_next() {
                self.senders.insert(sender.id().to_owned(), Some(sender));
            }
            while let Some(Ok((place, outcome))) = self.scans.try_join_next() {
                self.schedule.finish(&place, &outcome, Instant::now());
            }
            match pipeline.internal(|txn| Survey::take(txn, pipeline)).await {
                Ok(survey) => {
                    survey.report();
                    pipeline.outbox.note_backlog(survey.pending(), survey.webhooks.len());
                    self.start_senders(context, pipeline, &survey);
                    self.start_scans(pipeline, &survey);
                }
                // A sealed node may still lead, and must not keep URLs, names or connections.
                Err(Error::Sealed) => *self = Self::default(),
                Err(error) => {
                    tracing::debug!(error = error.case(), "cannot list webhooks; will retry");
                }
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    fn start_senders(&mut self, context: &NodeContext, pipeline: &Arc<Pipeline>, survey: &Survey) {
        let ids: BTreeSet<&str> = survey.webhooks.iter().map(|found| found.id.as_str()).collect();
        self.senders.retain(|id, _| ids.contains(id.as_str()));
        pipeline.outbox.retain(&ids);
        let mut due = Vec::new();
        for found in &survey.webhooks {
            let slot = self.senders.entry(found.id.clone());
            let Some(sender) = slot.or_insert_with(|| Some(Sender::new(found))) else { continue };
            sender.follow(found.generation);
            // This only saves work. The sender checks the pause in its own transaction.
            let may_send =
                found.pending > 0 && sender.is_due() && context.paused_copy_of().is_none();
            if may_send || pipeline.outbox.unstored(&found.id) > 0 {
                due.push((found.is_failing, sender.last_turn(), found));
            }
        }
        // Webhooks that work go first, and those that fail never take all places.
        due.sort_by_key(|(is_failing, last_turn, _)| (*is_failing, *last_turn));
        for (is_failing, _, found) in due {
            let senders_max = if is_failing { SENDERS_MAX / 2 } else { SENDERS_MAX };
            if self.sending.len() < senders_max
                && let Some(sender) = self.senders.get_mut(&found.id).and_then(Option::take)
            {
                self.sending.spawn(sender.take_turn(pipeline.clone()));
            }
        }
    }

    fn start_scans(&mut self, pipeline: &Arc<Pipeline>, survey: &Survey) {
        for place in self.schedule.start(&survey.namespaces, survey.scan_interval, Instant::now()) {
            let pipeline = pipeline.clone();
            self.scans.spawn(async move {
                let outcome = guarded(scan(&pipeline, &place)).await;
                if let Err(error) = &outcome {
                    let error = error.case();
                    tracing::debug!(error, "cannot scan for expiry notices; will retry");
                }
                (place, outcome)
            });
        }
    }
}

impl Survey {
    /// Reads outside the read set. A cluster that has never allowed a host takes one lookup.
    fn take(txn: &mut Txn, pipeline: &Pipeline) -> Result<Self, Error> {
        let Some(settings) = WebhookStore(&mut txn.core()).settings()? else {
            return Ok(Self::default());
        };
        let scan_interval = Duration::from_secs(settings.expiry_scan_interval);
        let mut survey = Self { scan_interval, ..Self::default() };
        for place in pipeline.namespaces.all(txn)?.iter() {
            txn.enter(place);
            txn.core().peek(|core| survey.add(core, place))?;
        }
        Ok(survey)
    }

    fn add(&mut self, core: &mut Scope<'_>, place: &str) -> Result<(), Error> {
        let revision = WebhookStore(core).revision()?;
        if revision == Revision::ABSENT {
            return Ok(());
        }
        self.namespaces.insert(place.to_owned(), revision);
        let subscriptions = WebhookStore(core).subscriptions()?;
        for Subscription { id, name, generation, .. } in subscriptions.iter() {
            let pending = Queue::new(core, id).pending()?;
            let is_failing = pending > 0 && WebhookStore(core).status(id)?.consecutive_failures > 0;
            let (place, id, name) = (place.to_owned(), id.clone(), name.clone());
            let generation = *generation;
            self.webhooks.push(Surveyed { place, id, name, generation, pending, is_failing });
        }
        Ok(())
    }

    fn pending(&self) -> u64 {
        self.webhooks.iter().map(|found| found.pending).sum()
    }

    fn report(&self) {
        let failing = self.webhooks.iter().filter(|found| found.is_failing).count();
        gauge!("webhook_events_pending").set(number(self.pending()));
        gauge!("webhooks_failing").set(number(failing));
    }
}

/// Makes one pass over a namespace, in steps that leave time for requests.
async fn scan(pipeline: &Pipeline, place: &str) -> Result<(), Error> {
    let plan = |txn: &mut Txn| Scan::plan(&mut txn.core(), pipeline.registry);
    let mut left = within(pipeline, place, plan).await?;
    while !left.is_finished() {
        let step = |txn: &mut Txn| left.step(txn, &pipeline.outbox, pipeline.rng.as_ref());
        let rest = within(pipeline, place, step).await?;
        left = rest;
        tokio::time::sleep(STEP_PAUSE).await;
    }
    Ok(())
}

const DELIVERED: &str = "webhook_events_delivered";
const DROPPED: &str = "webhook_events_dropped";
const FAILURES: &str = "webhook_attempts_failed";

/// How soon a queued event is found.
const PAUSE: Duration = Duration::from_millis(500);

/// The webhooks that send at the same time.
const SENDERS_MAX: usize = 128;

const STEP_PAUSE: Duration = Duration::from_millis(20);
