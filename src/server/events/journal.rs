//! The recent events of the log, which every node keeps in memory as ciphertext.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strongroom_base::record::Ciphertext;
use strongroom_core::barrier::Barrier;
use strongroom_sdk::request::Error;
use tokio::sync::{Notify, watch};

use super::message::Prepared;
use super::slots::{Holder, Slots};

/// The events that this node has applied most recently.
#[derive(Default)]
pub struct Journal {
    ring: Mutex<Ring>,
    readers: Mutex<Readers>,
    /// Wakes [`wake_subscribers`], so that the thread that applies entries wakes at most one task.
    appended: Notify,
    changed: watch::Sender<()>,
}

#[derive(Default)]
struct Ring {
    /// By ascending log index.
    entries: VecDeque<(u64, Ciphertext)>,
    bytes: usize,
    /// The events of all log entries after this one are in `entries`.
    floor: u64,
    /// The newest log entry that was seen, with or without events.
    applied: u64,
}

/// What exists only while there are subscribers.
#[derive(Default)]
struct Readers {
    slots: Slots,
    /// The newest entries that were decrypted, so that subscribers share the work.
    opened: BTreeMap<u64, Arc<[Prepared]>>,
    opened_events: usize,
}

/// A place in the sequence of events, which is the same on all nodes: before the event with this
/// ordinal in the log entry with this index.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) struct Position {
    pub(super) index: u64,
    pub(super) ordinal: usize,
}

impl Position {
    /// Returns the place after all events of a log entry.
    pub(super) fn after(index: u64) -> Self {
        Self { index: index.saturating_add(1), ordinal: 0 }
    }
}

/// The entries that follow a position.
pub(super) struct Page<T> {
    pub(super) entries: Vec<T>,
    pub(super) end: Position,
    pub(super) is_last: bool,
}

/// One subscriber's access to the journal. The last one to be dropped forgets all plaintext.
pub(super) struct Reader {
    journal: Arc<Journal>,
    holder: Holder,
    pub(super) changed: watch::Receiver<()>,
}

impl Journal {
    /// Notes an applied log entry, with its events if it took effect.
    pub(crate) fn append(&self, index: u64, events: Option<&Ciphertext>) {
        let mut ring = self.ring.lock();
        ring.applied = index;
        let Some(events) = events else { return };
        let events = Barrier::detach_events(events);
        ring.bytes += size(&events);
        ring.entries.push_back((index, events));
        while ring.bytes > BYTES_MAX
            && ring.entries.len() > 1
            && let Some((index, oldest)) = ring.entries.pop_front()
        {
            ring.bytes -= size(&oldest);
            ring.floor = index;
        }
        drop(ring);
        if self.changed.receiver_count() > 0 {
            self.appended.notify_one();
        }
    }

    /// Notes that the state is that of `index`, and was not reached by applying entries here.
    pub(crate) fn restart_at(&self, index: u64) {
        *self.ring.lock() = Ring { floor: index, applied: index, ..Ring::default() };
        self.appended.notify_one();
    }

    /// Returns the index of the newest log entry that was seen.
    pub(crate) fn applied(&self) -> u64 {
        self.ring.lock().applied
    }

    /// Admits a subscriber, unless there are too many.
    pub(super) fn reader(self: &Arc<Self>, holder: Holder) -> Result<Reader, Error> {
        self.readers.lock().slots.take(&holder)?;
        metrics::gauge!("events_subscriptions").increment(1.0);
        Ok(Reader { journal: Arc::clone(self), holder, changed: self.changed.subscribe() })
    }

    /// Returns `None` if events from `from` on have been dropped.
    fn sealed_page(&self, from: Position) -> Option<Page<(u64, Ciphertext)>> {
        let ring = self.ring.lock();
        if from.index <= ring.floor {
            return None;
        }
        let start = ring.entries.partition_point(|(index, _)| *index < from.index);
        let mut bytes = 0;
        let has_room = |(_, events): &&(u64, Ciphertext)| {
            let before = bytes;
            bytes += size(events);
            before < PAGE_BYTES
        };
        let following = ring.entries.range(start..).take(PAGE_ENTRIES);
        let entries: Vec<_> = following.take_while(has_room).cloned().collect();
        let is_last = start + entries.len() == ring.entries.len();
        let last = entries.last().filter(|_| !is_last).map_or(ring.applied, |(index, _)| *index);
        Some(Page { entries, end: Position::after(last).max(from), is_last })
    }
}

impl Reader {
    /// Returns the place after everything that this node has applied.
    pub(super) fn end(&self) -> Position {
        Position::after(self.journal.applied())
    }

    /// Returns the next entries, starting with the whole one that `from` is in. Returns `None` if
    /// the journal does not reach back so far.
    pub(super) fn page(
        &self,
        barrier: &Barrier,
        from: Position,
    ) -> Result<Option<Page<Arc<[Prepared]>>>, Error> {
        let Some(Page { entries, end, is_last }) = self.journal.sealed_page(from) else {
            return Ok(None);
        };
        let mut readers = self.journal.readers.lock();
        let opened = entries.iter().map(|(index, sealed)| readers.open(barrier, *index, sealed));
        Ok(Some(Page { entries: opened.collect::<Result<_, _>>()?, end, is_last }))
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        let mut readers = self.journal.readers.lock();
        readers.slots.release(&self.holder);
        if readers.slots.is_empty() {
            *readers = Readers::default();
        }
        metrics::gauge!("events_subscriptions").decrement(1.0);
    }
}

impl Readers {
    fn open(
        &mut self,
        barrier: &Barrier,
        index: u64,
        sealed: &Ciphertext,
    ) -> Result<Arc<[Prepared]>, Error> {
        if let Some(known) = self.opened.get(&index) {
            return Ok(Arc::clone(known));
        }
        let events = Prepared::of_entry(index, barrier.open_events(sealed)?);
        self.opened_events += events.len();
        self.opened.insert(index, Arc::clone(&events));
        while self.opened_events > OPENED_EVENTS_MAX
            && self.opened.len() > 1
            && let Some((_, oldest)) = self.opened.pop_first()
        {
            self.opened_events -= oldest.len();
        }
        Ok(events)
    }
}

/// Tells the subscribers of new events, until it is dropped. The more there are, the longer it
/// pauses between two rounds, so that under load each handles many events at once.
pub(crate) async fn wake_subscribers(journal: Arc<Journal>) {
    loop {
        journal.appended.notified().await;
        journal.changed.send_replace(());
        let subscribers = u32::try_from(journal.changed.receiver_count()).unwrap_or(u32::MAX);
        tokio::time::sleep(PAUSE_PER_SUBSCRIBER * subscribers).await;
    }
}

fn size(events: &Ciphertext) -> usize {
    events.as_bytes().len() + size_of::<(u64, Ciphertext)>()
}

/// About 10,000 events of KV writes.
const BYTES_MAX: usize = 4 << 20;

const OPENED_EVENTS_MAX: usize = 2048;
const PAGE_ENTRIES: usize = 64;

/// A page takes no further entry once it has this size, because a slow subscriber keeps its messages.
const PAGE_BYTES: usize = 32 << 10;

const PAUSE_PER_SUBSCRIBER: Duration = Duration::from_micros(20);

#[cfg(test)]
mod tests;
