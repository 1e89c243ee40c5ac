//! Sends a workload's requests from many clients at once.

use std::sync::Arc;
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

use crate::{Connection, Error, Fixture, Stop, Tally, Workload};

/// One workload, and for how long and how fast it is sent.
#[derive(Clone)]
pub struct Load {
    /// The requests to send.
    pub workload: &'static Workload,
    /// The mounts and the token that they use.
    pub fixture: Arc<Fixture>,
    /// The time after which no request starts.
    pub duration: Duration,
    /// The requests that start each second, over all clients (an open loop). Without it, each
    /// client sends its next request as soon as it has a response (a closed loop).
    pub rate: Option<f64>,
    /// Ends the load early.
    pub stop: Stop,
    /// The runtime on which the clients run.
    pub runtime: Handle,
}

impl Load {
    /// Sends one request on each connection, so that TLS handshakes are not measured.
    ///
    /// # Errors
    /// Fails if a connection's request keeps failing.
    pub async fn warm_up<C: Connection>(&self, connections: Vec<C>) -> Result<Vec<C>, Error> {
        let mut tasks = JoinSet::new();
        for (client, connection) in connections.into_iter().enumerate() {
            tasks.spawn_on(self.clone().warm_up_client(connection, client), &self.runtime);
        }
        tasks.join_all().await.into_iter().collect()
    }

    /// Runs one client on each connection, and returns when all have their last response.
    pub async fn run<C: Connection>(&self, connections: Vec<C>) -> Tally {
        let schedule = Schedule { start: Instant::now(), clients: connections.len() };
        let mut tasks = JoinSet::new();
        for (client, connection) in connections.into_iter().enumerate() {
            tasks.spawn_on(self.clone().run_client(connection, client, schedule), &self.runtime);
        }
        let mut total = Tally::default();
        for tally in tasks.join_all().await {
            total.merge(&tally);
        }
        total.elapsed = schedule.start.elapsed();
        if !self.stop.is_set() {
            // At a fixed rate, the last response may arrive before the time is over.
            total.elapsed = total.elapsed.max(self.duration);
        }
        total
    }

    /// Retries, because a standby of Vault or OpenBao may not have the new mounts yet.
    async fn warm_up_client<C: Connection>(self, mut link: C, client: usize) -> Result<C, Error> {
        let deadline = Instant::now() + WARM_UP_MAX;
        loop {
            match self.request(&mut link, client, 0).await {
                Ok(()) => return Ok(link),
                Err(error) if self.stop.is_set() || Instant::now() > deadline => return Err(error),
                Err(_) => sleep(RETRY_PAUSE).await,
            }
        }
    }

    async fn run_client<C: Connection>(self, mut link: C, client: usize, at: Schedule) -> Tally {
        let mut tally = Tally::default();
        let mut number = 0;
        while let Some(start) = self.next_start(at, client, number).await {
            let outcome = self.request(&mut link, client, number).await.map(|()| start.elapsed());
            let is_unanswered = outcome.as_ref().is_err_and(|error| error.status.is_none());
            tally.record(outcome);
            if is_unanswered {
                // A node that is down refuses at once, which would starve the other clients.
                sleep(RETRY_PAUSE).await;
            }
            number += 1;
        }
        tally
    }

    async fn request<C: Connection>(
        &self,
        connection: &mut C,
        client: usize,
        number: usize,
    ) -> Result<(), Error> {
        let call = self.workload.call(&self.fixture, client, number);
        self.workload.check(&connection.send(call).await?)
    }

    /// Waits until a client's next request is due, and returns the time from which its latency
    /// counts. Returns `None` when the load is over.
    async fn next_start(&self, at: Schedule, client: usize, number: usize) -> Option<Instant> {
        let now = Instant::now();
        if now - at.start >= self.duration || self.stop.is_set() {
            return None;
        }
        let Some(rate) = self.rate else { return Some(now) };
        let seconds = (number * at.clients + client) as f64 / rate;
        if seconds >= self.duration.as_secs_f64() {
            return None;
        }
        let due = at.start + Duration::from_secs_f64(seconds);
        if due <= now {
            // The wait for the previous response counts, which avoids coordinated omission.
            return Some(due);
        }
        tokio::select! {
            // A timer is late by about a millisecond, which is not the server's latency.
            () = sleep_until(due) => Some(Instant::now()),
            () = self.stop.wait() => None,
        }
    }
}

#[derive(Clone, Copy)]
struct Schedule {
    start: Instant,
    clients: usize,
}

const WARM_UP_MAX: Duration = Duration::from_secs(5);

const RETRY_PAUSE: Duration = Duration::from_millis(100);
