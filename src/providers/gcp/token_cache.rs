//! Keeps access tokens until shortly before they expire.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strongroom_base::clock::{Clock, Timestamp};
use strongroom_base::secret::Secret;

use crate::Error;
use crate::refresh::Refresh;

/// An OAuth access token.
#[derive(Debug)]
pub struct AccessToken {
    /// The bearer token.
    pub value: Secret<String>,
    /// When Google stops accepting it.
    pub expires: Timestamp,
}

/// The access tokens of the credentials that were used last. Clones share their contents.
///
/// A token is found by a digest of its credentials, scopes and endpoints, so a change of
/// configuration needs no invalidation.
#[derive(Clone, Default)]
pub struct TokenCache(Arc<Mutex<Slots>>);

/// The most recently used slot comes first.
type Slots = VecDeque<(Fingerprint, Arc<Slot>)>;

pub(super) type Fingerprint = [u8; 32];

/// The token of one set of credentials. Only one request for it is in flight at a time.
#[derive(Default)]
pub(super) struct Slot {
    state: Mutex<State>,
    refresh: Refresh,
}

#[derive(Default)]
struct State {
    token: Option<Arc<AccessToken>>,
    refresh_at: Timestamp,
}

impl TokenCache {
    pub(super) fn slot(&self, fingerprint: Fingerprint) -> Arc<Slot> {
        let mut slots = self.0.lock();
        let position = slots.iter().position(|(known, _)| *known == fingerprint);
        let known = position.and_then(|position| slots.remove(position));
        let slot = known.map(|(_, slot)| slot).unwrap_or_default();
        slots.push_front((fingerprint, Arc::clone(&slot)));
        slots.truncate(SLOTS_MAX);
        slot
    }
}

impl Slot {
    /// Returns the cached token, or the one that `fetch` yields. If that fails, a token that has
    /// not expired is used a little longer.
    pub(super) async fn token(
        &self,
        clock: &dyn Clock,
        fetch: impl Future<Output = Result<AccessToken, Error>>,
    ) -> Result<Arc<AccessToken>, Error> {
        let usable = || {
            let needed_until = clock.now().plus(REMAINING_MIN);
            self.state.lock().token.clone().filter(|token| token.expires > needed_until)
        };
        let fresh = || {
            let state = self.state.lock();
            state.token.clone().filter(|_| clock.now() < state.refresh_at)
        };
        if let Some(token) = fresh().or_else(|| usable().filter(|_| self.refresh.is_running())) {
            return Ok(token);
        }
        let turn = self.refresh.turn().await?;
        if let Some(token) = fresh() {
            return Ok(token);
        }
        let outcome = match fetch.await {
            Ok(token) => {
                let margin = REFRESH_MARGIN.min(token.expires.since(clock.now()) / 2);
                let (refresh_at, token) = (token.expires.minus(margin), Arc::new(token));
                *self.state.lock() = State { token: Some(Arc::clone(&token)), refresh_at };
                Ok(token)
            }
            Err(error) => usable().ok_or(error),
        };
        turn.finish(outcome)
    }

    /// Forgets a token that Google has refused, unless it has been replaced already.
    pub(super) fn forget(&self, refused: &Arc<AccessToken>) {
        self.state.lock().token.take_if(|token| Arc::ptr_eq(token, refused));
    }
}

/// The metadata server replaces its token five minutes before it expires, so this must be less.
const REFRESH_MARGIN: Duration = Duration::from_secs(225);

const REMAINING_MIN: Duration = Duration::from_secs(10);

const SLOTS_MAX: usize = 64;
