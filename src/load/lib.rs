//! The load generator of `operator benchmark` and of the benchmarks in `benches/driver`.
//!
//! A [`Setup`] creates temporary mounts and a token, and removes them again. A [`Load`] then sends
//! the requests of one [`Workload`] from many clients, and returns a [`Tally`] of the responses.
//! The requests are those of Vault's API, so the server may be Strongroom, Vault or OpenBao.
//!
//! The caller supplies each [`Connection`]. The CLI's honours all client settings, while the
//! benchmarks' is a bare socket, because it shares its CPUs with the servers that it measures.

#![forbid(unsafe_code)]
#![warn(missing_docs)]

mod connection;
mod generator;
mod setup;
mod stop;
mod tally;
mod workload;

pub use connection::{Call, Connection, Error, Token};
pub use generator::Load;
pub use setup::{Plan, Setup};
pub use stop::Stop;
pub use tally::Tally;
pub use workload::{Fixture, WORKLOADS, Workload};
