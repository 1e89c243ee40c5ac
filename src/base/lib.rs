//! The vocabulary that every other crate uses: time, randomness, secrets, cryptography, telemetry,
//! and the formats of log entries and of messages between nodes.
//!
//! It knows nothing of requests, engines or Raft. An edit here rebuilds everything.

pub mod allocator;
pub mod auth_methods;
pub mod budget;
pub mod clock;
pub mod cohort;
pub mod connection_limiter;
pub mod crypto;
pub mod duration;
pub mod go_time;
pub mod hcl;
pub mod log;
pub mod log_rotation;
pub mod network;
pub mod platform;
pub mod proto;
pub mod record;
pub mod rng;
pub mod secret;
pub mod telemetry;
pub mod text;
pub mod threads;
pub mod x509;
