//! Delivers the events of applied log entries to this node's subscribers.
//!
//! Applying an entry only appends its ciphertext to the [`Journal`]. Each subscriber has a place in
//! that journal and reads on at its own pace, so none can slow a writer down.

mod journal;
mod message;
mod session;
mod slots;

pub use journal::Journal;
pub(crate) use journal::wake_subscribers;
pub(crate) use session::{Asked, Host, Session};
