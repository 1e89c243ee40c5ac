//! A running audit device: a bounded queue, and the only thread that touches its sink. A device
//! that hangs delays only the requests that no other device records.

mod bell;
mod health;
mod writer;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use metrics::{Histogram, histogram};
use parking_lot::{Mutex, RwLock};
use strongroom_base::clock::{Clock, rfc3339_of_nanoseconds};
use strongroom_base::log::BoxFuture;
use strongroom_base::rng::Rng;
use strongroom_base::telemetry::milliseconds;
use strongroom_base::threads::Home;
use strongroom_sdk::request::Error;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::{Instant, timeout};

use self::bell::{Bell, Ring};
use self::health::Condition;
pub use self::health::{DeviceHealth, DeviceStatus};
use self::writer::Writer;
use super::entry::{Headers, Writing};
use super::hash::Hasher;
use super::jsonx;
use super::options::{Options, Shape};
use super::{AuditDevice, Record};
use crate::audit::log::{ChainKey, Head, Style};

pub(super) struct Device {
    name: String,
    options: Options,
    hasher: Hasher,
    clock: Arc<dyn Clock>,
    headers: RwLock<Arc<Headers>>,
    queue: Arc<Queue>,
    counters: Arc<Counters>,
    head: Arc<Mutex<Option<Head>>>,
}

/// The way to a device's thread.
struct Queue {
    jobs: mpsc::Sender<Job>,
    /// One permit for each byte.
    room: Arc<Semaphore>,
    bell: Arc<Bell>,
}

/// What a device's thread is told to do, in this order.
enum Job {
    Write(Item),
    Reopen,
}

struct Item {
    line: String,
    side: &'static str,
    queued: Instant,
    done: oneshot::Sender<Result<(), Unwritable>>,
    home: Home,
    _room: OwnedSemaphorePermit,
}

/// Why a record is not written.
#[derive(Clone, Debug, thiserror::Error)]
pub(super) enum Unwritable {
    #[error("{0}")]
    Open(String),
    #[error("{0}")]
    Write(String),
    /// There was no room in time: whoever is to read does not.
    #[error("{0}")]
    Stuck(String),
    #[error("the device did not respond within {} s", DEADLINE.as_secs())]
    Hangs,
    #[error("the device has stopped")]
    Ended,
}

/// Since the device was opened.
pub(super) struct Counters {
    requests: AtomicU64,
    responses: AtomicU64,
    request_failures: AtomicU64,
    response_failures: AtomicU64,
    /// From the queue to the end of the writing.
    request_times: Histogram,
    response_times: Histogram,
    condition: Mutex<Condition>,
}

/// What a device is made with.
#[derive(Clone)]
pub(super) struct Surroundings {
    pub(super) clock: Arc<dyn Clock>,
    pub(super) rng: Arc<dyn Rng>,
    /// As this node is called.
    pub(super) node: String,
}

impl Device {
    /// Its thread opens what it writes to, now and again later where that fails.
    ///
    /// # Errors
    /// Where there are no threads left.
    pub(super) fn start(
        name: String,
        options: Options,
        hasher: Hasher,
        headers: Arc<Headers>,
        around: &Surroundings,
    ) -> std::io::Result<Self> {
        let ((jobs, queued), (bell, rung)) = (mpsc::channel(QUEUE_RECORDS_MAX), Bell::new());
        let counters = Arc::new(Counters::new(&name));
        let head = Arc::new(Mutex::new(None));
        let writer = Writer::new(
            name.clone(),
            &options,
            ChainKey::of_salt(hasher.salt()),
            around.clone(),
            counters.clone(),
            head.clone(),
        );
        let run = move || writer.run(queued, &rung);
        strongroom_base::threads::spawn(&format!("audit {name}"), run)?;
        Ok(Self {
            name,
            options,
            hasher,
            clock: around.clock.clone(),
            headers: RwLock::new(headers),
            queue: Arc::new(Queue { jobs, room: Arc::new(Semaphore::new(QUEUE_BYTES_MAX)), bell }),
            counters,
            head,
        })
    }

    pub(super) fn set_headers(&self, headers: Arc<Headers>) {
        *self.headers.write() = headers;
    }

    /// Opens its file again, after all that came before.
    pub(super) fn reopen(&self) {
        if self.queue.jobs.try_send(Job::Reopen).is_err() {
            tracing::error!(
                device = self.name,
                "failed to reopen the audit log: the device's queue is full"
            );
        }
        drop(self.queue.bell.owe());
    }

    /// What to remember of its chain.
    pub(super) fn head(&self) -> Option<Head> {
        self.head.lock().clone()
    }

    /// Returns whether the device writes its records, and how many it has written and lost.
    pub(super) fn health(&self) -> DeviceHealth {
        let [requests, responses, request_failures, response_failures] = self.counters.read();
        DeviceHealth {
            written: requests + responses,
            failed: request_failures + response_failures,
            queued: self.queue.jobs.max_capacity() - self.queue.jobs.capacity(),
            ..self.counters.condition.lock().health()
        }
    }

    pub(super) fn counters(&self) -> &Counters {
        &self.counters
    }

    /// As [`AuditDevice::write`], with the reason.
    pub(super) fn submit(
        &self,
        record: &Record<'_>,
    ) -> impl Future<Output = Result<(), Unwritable>> + Send + use<> {
        let side = record.side.name();
        let placed = self.line(record).map(|line| self.queue.place(line, side));
        let counters = self.counters.clone();
        async move {
            let placed = placed.inspect_err(|_| counters.failed(side))?;
            let answer = async {
                let Queued { ring, done } = match placed {
                    Placed::Waits(queued) => queued,
                    // Whoever else takes the record ends this wait, and it is lost here.
                    Placed::Full(queue, line) => {
                        let lost = Lost { counters: &counters, side };
                        let queued = Box::pin(queue.wait_for_room(line, side)).await?;
                        std::mem::forget(lost);
                        queued
                    }
                };
                ring.after_others().await;
                done.await.unwrap_or(Err(Unwritable::Ended))
            };
            match timeout(DEADLINE, answer).await {
                Ok(outcome) => outcome,
                Err(_) => {
                    counters.failed(side);
                    Err(Unwritable::Hangs)
                }
            }
        }
    }

    /// Without the chain, which the thread adds in the order of writing.
    fn line(&self, record: &Record<'_>) -> Result<String, Unwritable> {
        let headers = self.headers.read().clone();
        let Shape { style, prefix, .. } = &self.options.shape;
        let writing =
            Writing { hasher: &self.hasher, shape: &self.options.shape, headers: &headers };
        let time = rfc3339_of_nanoseconds(self.clock.nanoseconds());
        let failed = |error: &dyn std::error::Error| Unwritable::Write(error.to_string());
        let mut line = Vec::with_capacity(LINE_BYTES);
        line.extend_from_slice(prefix.as_bytes());
        writing.write(&mut line, record, &time).map_err(|error| failed(&error))?;
        let line = String::from_utf8(line).map_err(|error| failed(&error))?;
        match style {
            Style::Json => Ok(line),
            Style::Jsonx => {
                let document = jsonx::document(line.split_at(prefix.len()).1);
                Ok(format!("{prefix}{}", document.map_err(|error| failed(&error))?))
            }
        }
    }
}

impl AuditDevice for Device {
    fn name(&self) -> &str {
        &self.name
    }

    fn takes(&self, record: &Record<'_>) -> bool {
        self.options.filter.as_ref().is_none_or(|filter| filter.takes(record))
    }

    fn takes_access(&self, record: &Record<'_>) -> bool {
        self.options.filter.as_ref().is_some_and(|filter| filter.takes_access(record))
    }

    fn is_fallback(&self) -> bool {
        self.options.fallback
    }

    fn write<'a>(&'a self, record: &'a Record<'a>) -> BoxFuture<'a, Result<(), Error>> {
        let written = self.submit(record);
        Box::pin(async move { written.await.map_err(Error::internal) })
    }
}

impl Queue {
    fn place(self: &Arc<Self>, line: String, side: &'static str) -> Placed {
        let room = self.room.clone().try_acquire_many_owned(weight(&line));
        match (room, self.jobs.try_reserve()) {
            (Ok(room), Ok(place)) => Placed::Waits(self.push(place, room, line, side)),
            _ => Placed::Full(self.clone(), line),
        }
    }

    async fn wait_for_room(&self, line: String, side: &'static str) -> Result<Queued, Unwritable> {
        let room = self.room.clone().acquire_many_owned(weight(&line)).await;
        let room = room.map_err(|_| Unwritable::Ended)?;
        let place = self.jobs.reserve().await.map_err(|_| Unwritable::Ended)?;
        Ok(self.push(place, room, line, side))
    }

    fn push(
        &self,
        place: mpsc::Permit<'_, Job>,
        room: OwnedSemaphorePermit,
        line: String,
        side: &'static str,
    ) -> Queued {
        let ((sender, done), queued, home) = (oneshot::channel(), Instant::now(), Home::current());
        place.send(Job::Write(Item { line, side, queued, done: sender, home, _room: room }));
        Queued { ring: self.bell.owe(), done }
    }
}

enum Placed {
    Waits(Queued),
    Full(Arc<Queue>, String),
}

/// A record in the queue. It is written even if this is dropped.
struct Queued {
    ring: Ring,
    done: oneshot::Receiver<Result<(), Unwritable>>,
}

/// Counts a record as not taken, unless it is forgotten.
struct Lost<'c> {
    counters: &'c Counters,
    side: &'static str,
}

impl Drop for Lost<'_> {
    fn drop(&mut self) {
        self.counters.failed(self.side);
    }
}

impl Counters {
    /// Vault's names have the device's path in them.
    fn new(name: &str) -> Self {
        let name = name.replace('/', "-");
        Self {
            requests: AtomicU64::new(0),
            responses: AtomicU64::new(0),
            request_failures: AtomicU64::new(0),
            response_failures: AtomicU64::new(0),
            request_times: histogram!(format!("audit.{name}.log_request")),
            response_times: histogram!(format!("audit.{name}.log_response")),
            condition: Mutex::default(),
        }
    }

    fn wrote(&self, item: &Item) {
        let (counter, times) = if item.side == "response" {
            (&self.responses, &self.response_times)
        } else {
            (&self.requests, &self.request_times)
        };
        counter.fetch_add(1, Ordering::Relaxed);
        times.record(milliseconds(item.queued.elapsed()));
    }

    fn failed(&self, side: &str) {
        let counter =
            if side == "response" { &self.response_failures } else { &self.request_failures };
        counter.fetch_add(1, Ordering::Relaxed);
    }

    /// Requests and responses that were written, then those that were not.
    pub(super) fn read(&self) -> [u64; 4] {
        let of = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        [
            of(&self.requests),
            of(&self.responses),
            of(&self.request_failures),
            of(&self.response_failures),
        ]
    }
}

/// One that is longer than the whole queue waits until that is empty.
fn weight(line: &str) -> u32 {
    u32::try_from(line.len().min(QUEUE_BYTES_MAX)).unwrap_or(u32::MAX)
}

/// Most records are shorter, and are written without growing.
const LINE_BYTES: usize = 2048;

/// Records that wait for one device's thread.
const QUEUE_RECORDS_MAX: usize = 16 << 10;

/// Their length together.
const QUEUE_BYTES_MAX: usize = 64 << 20;

/// How long a request waits for a device that does not answer.
pub(super) const DEADLINE: Duration = Duration::from_secs(5);

#[cfg(test)]
mod tests;
