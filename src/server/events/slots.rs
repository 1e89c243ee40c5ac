//! Shares a node's subscriber slots, so that no token or entity can take them all.
//!
//! A fleet of agents often has one entity, so an entity may take most slots. The last ones are
//! reserved for clients that have few, however many large clients there are.

use std::collections::BTreeMap;

use strongroom_sdk::request::Error;

/// The subscribers of this node, counted by their holders.
#[derive(Default)]
pub(super) struct Slots {
    taken: usize,
    by_token: Counts,
    by_entity: Counts,
}

/// Whom a subscription counts against.
pub(super) struct Holder {
    /// The token's digest.
    pub(super) token: String,
    pub(super) entity: Option<String>,
}

/// It has no entry whose count is zero.
#[derive(Default)]
struct Counts(BTreeMap<String, usize>);

impl Slots {
    /// Takes a slot, or returns [`Error::TooMany`] with the limit that was reached.
    pub(super) fn take(&mut self, holder: &Holder) -> Result<(), Error> {
        let of_token = self.by_token.of(&holder.token);
        let of_entity = holder.entity.as_deref().map_or(0, |id| self.by_entity.of(id));
        if self.taken >= SUBSCRIBERS_MAX {
            return Err(Error::TooMany(format!(
                "this node already has {SUBSCRIBERS_MAX} event subscribers: use another node"
            )));
        }
        if of_token >= TOKEN_SUBSCRIBERS_MAX {
            return Err(Error::TooMany(format!(
                "this token already has {TOKEN_SUBSCRIBERS_MAX} event subscriptions on this node: \
                 close some, or use another node"
            )));
        }
        if self.taken >= SUBSCRIBERS_MAX - RESERVED && of_token.max(of_entity) >= FEW {
            return Err(Error::TooMany(format!(
                "this node's last {RESERVED} event subscriptions are reserved for tokens and \
                 entities that have fewer than {FEW}: use another node"
            )));
        }
        self.taken += 1;
        self.by_token.add(&holder.token);
        if let Some(id) = &holder.entity {
            self.by_entity.add(id);
        }
        Ok(())
    }

    /// Returns a slot that this holder has taken.
    pub(super) fn release(&mut self, holder: &Holder) {
        self.taken -= 1;
        self.by_token.remove(&holder.token);
        if let Some(id) = &holder.entity {
            self.by_entity.remove(id);
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.taken == 0
    }
}

impl Counts {
    fn of(&self, name: &str) -> usize {
        self.0.get(name).copied().unwrap_or_default()
    }

    fn add(&mut self, name: &str) {
        *self.0.entry(name.to_owned()).or_default() += 1;
    }

    fn remove(&mut self, name: &str) {
        match self.0.get_mut(name) {
            Some(count) if *count > 1 => *count -= 1,
            _ => {
                self.0.remove(name);
            }
        }
    }
}

const SUBSCRIBERS_MAX: usize = 4096;

/// One client that leaks connections leaves room for the other tokens of its entity.
const TOKEN_SUBSCRIBERS_MAX: usize = 2048;

/// The last slots, which go only to a token and an entity that have fewer than [`FEW`].
const RESERVED: usize = 512;
const FEW: usize = 16;

#[cfg(test)]
mod tests;
