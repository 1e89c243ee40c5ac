//! The auth method and the secrets engine for Azure.

pub mod auth;
mod graph;
mod retry;
pub mod root_password;
pub mod secrets;
