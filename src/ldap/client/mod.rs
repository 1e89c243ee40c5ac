//! The LDAP client and the connection settings that both plugins share.
//!
//! A [`Connection`] serves one request, sends one operation at a time and closes when it is dropped.
//! The `ldap3` crate supplies BER and the filter parser. Its own connection is not used, because it
//! buffers messages of any size and depth and panics on malformed ones.

mod connection;
mod error;
mod filter;
pub mod import;
mod names;
pub mod root;
mod schema;
mod settings;
mod transport;
mod wire;

pub use connection::{Change, Connection, Entry, Operation, Scope, Search};
pub use error::{Code, Error};
pub use filter::{Filter, FilterTemplate};
pub use names::{escape_dn, escape_filter, parse_dn};
pub use schema::Schema;
pub use settings::{Settings, SettingsFields, SettingsView};
pub use transport::check_urls;

#[cfg(test)]
mod tests;
