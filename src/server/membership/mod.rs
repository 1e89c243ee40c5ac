//! Creates a cluster, and joins, admits, promotes and removes its members.

pub(crate) mod addresses;
pub(crate) mod admission;
pub(crate) mod autopilot;
pub(crate) mod ca;
pub(crate) mod challenge;
pub(crate) mod duplicates;
pub(crate) mod initialise;
mod join_log;
mod join_request;
pub(crate) mod join_tokens;
pub(crate) mod joining;
pub(crate) mod members;
pub(crate) mod removal;
pub(crate) mod renewal;
