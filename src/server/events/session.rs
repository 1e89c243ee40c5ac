//! One subscription, from its acceptance until its connection closes.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::{SinkExt as _, StreamExt as _};
use serde::Deserialize;
use strongroom_core::pipeline::{Pipeline, Subscriber};
use strongroom_core::subscription::Selection;
use strongroom_sdk::event::Event;
use strongroom_sdk::request::{Error, Request};
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::CloseFrame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;

use super::journal::{Position, Reader};
use super::message::{Format, Prepared, Source};
use super::slots::Holder;
use crate::http::WebSocket;
use crate::node::context::NodeContext;

/// The parameters of a subscription, as its route has accepted them.
#[derive(Deserialize)]
pub(crate) struct Asked {
    event_type: String,
    json: bool,
    namespaces: Vec<String>,
    filter: String,
    cursor: String,
}

/// The node that a subscription runs on.
pub(crate) struct Host {
    pub(crate) context: Arc<NodeContext>,
    pub(crate) pipeline: Arc<Pipeline>,
}

/// An accepted subscription.
pub(crate) struct Session {
    host: Host,
    request: Request,
    selection: Selection,
    format: Format,
    source: Source,
    reader: Reader,
    /// Everything before it has been sent, skipped, or reported as missed.
    position: Position,
    subscriber: Subscriber,
    /// When `subscriber` was looked up.
    checked: Instant,
    pinged: Instant,
    /// The log entries that were looked at since the client last learned its position.
    unreported: usize,
}

/// Why a subscription ends.
enum End {
    /// The connection is of no more use.
    Lost,
    Close(CloseCode, &'static str),
}

impl From<Error> for End {
    fn from(error: Error) -> Self {
        match error {
            Error::Sealed => Self::Close(CloseCode::Away, "the node is sealed"),
            error if error.is_callers() => Self::Close(CloseCode::Policy, "permission denied"),
            _ => Self::Close(CloseCode::Again, "the node cannot deliver events now"),
        }
    }
}

impl Session {
    /// Begins a subscription. The node must have applied all that was committed before the request.
    pub(crate) fn new(
        host: Host,
        request: Request,
        subscriber: Subscriber,
        asked: &Asked,
    ) -> Result<Self, Error> {
        let Asked { event_type, json, namespaces, filter, cursor } = asked;
        let selection = Selection::new(&subscriber.namespace, event_type, namespaces, filter)?;
        let consensus = &host.context.consensus;
        let entity = subscriber.entity().map(str::to_owned);
        let holder = Holder { token: subscriber.token().to_owned(), entity };
        let reader = consensus.journal().ok_or(Error::UnsupportedPath)?.reader(holder)?;
        let cluster = host.context.cluster()?.ok_or(Error::Uninitialized)?;
        let source = Source { name: cluster.name, tag: cluster.id.chars().take(8).collect() };
        let position = if cursor.is_empty() {
            reader.end()
        } else {
            // The journal does not see Raft's own entries, but another node's cursor may name one.
            let known = consensus.seen().map_or(0, |(index, _)| index);
            let end = reader.end().max(Position::after(known));
            source.position(cursor)?.filter(|position| *position <= end).unwrap_or(LOST)
        };
        Ok(Self {
            host,
            request,
            selection,
            format: if *json { Format::Json } else { Format::Protobuf },
            source,
            reader,
            position,
            subscriber,
            checked: Instant::now(),
            pinged: Instant::now(),
            unreported: 0,
        })
    }

    /// Returns the cursor from which the subscription goes on.
    pub(crate) fn cursor(&self) -> String {
        self.source.cursor(self.position)
    }

    /// Sends events until the subscription ends. `draining` completes when the listener shuts down.
    pub(crate) async fn run(mut self, mut socket: WebSocket, draining: BoxFuture<'static, ()>) {
        let end = self.serve(&mut socket, draining).await;
        let last_ping = self.ping();
        drop(self);
        let closing = async {
            if let End::Close(code, reason) = end {
                socket.feed(last_ping).await?;
                socket.close(Some(CloseFrame { code, reason: reason.into() })).await?;
                while let Some(Ok(_)) = socket.next().await {}
            }
            // This answers the client's own close frame.
            socket.flush().await
        };
        drop(timeout(CLOSING_TIME, closing).await);
    }

    async fn serve(&mut self, socket: &mut WebSocket, mut draining: BoxFuture<'static, ()>) -> End {
        let mut ticks = interval(TICK);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut heard = Instant::now();
        self.reader.changed.mark_changed();
        loop {
            let messages = tokio::select! {
                () = &mut draining => return End::Close(CloseCode::Away, "the node is shutting down"),
                received = socket.next() => match received {
                    Some(Ok(Message::Close(_)) | Err(_)) | None => return End::Lost,
                    Some(Ok(_)) => {
                        heard = Instant::now();
                        continue;
                    }
                },
                _ = self.reader.changed.changed() => self.advance().await,
                _ = ticks.tick() => self.tick(heard).await,
            };
            let sent = match messages {
                Ok(messages) if messages.is_empty() => continue,
                Ok(messages) => send(&self.host.context, socket, messages).await,
                Err(end) => Err(end),
            };
            if let Err(end) = sent {
                return end;
            }
        }
    }

    /// Returns the messages for the next page of the journal.
    async fn advance(&mut self) -> Result<Vec<Message>, End> {
        let page = match self.reader.page(&self.host.context.barrier, self.position) {
            Ok(Some(page)) => page,
            Err(Error::Sealed) => return Err(Error::Sealed.into()),
            // Events that cannot be decrypted are lost too.
            Ok(None) | Err(_) => return self.skip_gap().await,
        };
        // The token and the policies are looked up after the page, so they are at least as new.
        let (mut messages, mut is_current, mut is_fresh) = (Vec::new(), false, false);
        for entry in &page.entries {
            for prepared in entry.iter() {
                if prepared.end <= self.position || !self.selection.matches(&prepared.event) {
                    continue;
                }
                // Most subscribers may not see most events, which the last lookup can tell as long
                // as none of its records has changed. Only a new lookup notices an expiry.
                is_current = is_current || !self.subscriber.is_outdated()?;
                if is_current && !self.subscriber.may_see(&prepared.event)? {
                    continue;
                }
                if !is_fresh {
                    self.look_up().await?;
                    (is_current, is_fresh) = (true, true);
                    if !self.subscriber.may_see(&prepared.event)? {
                        continue;
                    }
                }
                messages.push(prepared.message(self.format, &self.source));
            }
        }
        if !messages.is_empty() {
            metrics::counter!("events_delivered").increment(messages.len() as u64);
        }
        self.position = page.end;
        self.unreported += page.entries.len();
        if self.unreported >= UNREPORTED_MAX {
            messages.push(self.ping());
        }
        if !page.is_last {
            self.reader.changed.mark_changed();
            tokio::task::yield_now().await;
        }
        Ok(messages)
    }

    /// Goes on at the journal's end, and returns the event that says so.
    async fn skip_gap(&mut self) -> Result<Vec<Message>, End> {
        self.look_up().await?;
        metrics::counter!("events_missed").increment(1);
        self.position = self.reader.end();
        let event = Event {
            id: self.host.context.rng().uuid(),
            time: self.host.context.now().0,
            namespace: self.subscriber.namespace.clone(),
            ..Event::without_mount(MISSED, &self.subscriber.path).unmodified()
        };
        Ok(vec![Prepared::new(event, self.position).message(self.format, &self.source)])
    }

    /// Checks that the subscription may go on, and returns a ping if one is due.
    async fn tick(&mut self, heard: Instant) -> Result<Vec<Message>, End> {
        let context = &self.host.context;
        if context.barrier.is_sealed() {
            return Err(Error::Sealed.into());
        }
        // Such a node would learn neither of events nor of revocations.
        let silence = context.consensus.replicated().map(|node| node.raft().since_quorum());
        if context.is_removed() || silence.is_some_and(|time| time > ISOLATION_MAX) {
            return Err(End::Close(CloseCode::Again, "the node has lost contact with its cluster"));
        }
        if heard.elapsed() > SILENCE_MAX {
            return Err(End::Close(CloseCode::Away, "the client does not answer pings"));
        }
        if self.checked.elapsed() >= LOOKUP_PAUSE || self.subscriber.is_outdated()? {
            self.look_up().await?;
        }
        if self.pinged.elapsed() < PING_PAUSE {
            return Ok(Vec::new());
        }
        let mut messages = self.advance().await?;
        messages.push(self.ping());
        Ok(messages)
    }

    async fn look_up(&mut self) -> Result<(), Error> {
        let view = self.host.context.consensus.view();
        self.subscriber = Box::pin(self.host.pipeline.subscriber(view, &self.request)).await?;
        self.checked = Instant::now();
        Ok(())
    }

    /// Returns a ping that carries the cursor, so that a client that gets few events can still
    /// resume from a recent place.
    fn ping(&mut self) -> Message {
        (self.pinged, self.unreported) = (Instant::now(), 0);
        Message::Ping(self.cursor().into())
    }
}

/// Sends messages to a client that may be slow, unless the node is sealed meanwhile.
async fn send(
    context: &NodeContext,
    socket: &mut WebSocket,
    messages: Vec<Message>,
) -> Result<(), End> {
    let mut sending = pin!(async {
        for message in messages {
            socket.feed(message).await?;
        }
        socket.flush().await
    });
    let begun = Instant::now();
    while begun.elapsed() < SILENCE_MAX && !context.barrier.is_sealed() {
        if let Ok(sent) = timeout(TICK, &mut sending).await {
            return sent.map_err(|_| End::Lost);
        }
    }
    Err(End::Lost)
}

/// The type of the event that reports a gap. Every subscriber gets it, whatever it asked for.
const MISSED: &str = "events/missed";

/// A place that no journal covers.
const LOST: Position = Position { index: 0, ordinal: 0 };

const TICK: Duration = Duration::from_secs(1);

/// How long an expired token keeps a connection on which it gets no events.
const LOOKUP_PAUSE: Duration = Duration::from_secs(15);

const PING_PAUSE: Duration = Duration::from_secs(15);
const SILENCE_MAX: Duration = Duration::from_secs(90);
const ISOLATION_MAX: Duration = Duration::from_secs(10);
const CLOSING_TIME: Duration = Duration::from_secs(1);

/// A small part of what the journal holds.
const UNREPORTED_MAX: usize = 1024;
