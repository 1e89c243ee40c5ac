//! Credentials and API clients for AWS, Azure and Google Cloud, and for Duo, Okta and PingID.
//!
//! Each cloud's credential chain is written once, here. The cloud engines, the seals, the snapshot
//! destinations, auto-join and the CLI all use it. Every request goes through [`Exchange`], so all
//! providers share one retry policy and one form of error. [`kubernetes`] has what the Kubernetes
//! auth method and secrets engine share.

#![forbid(unsafe_code)]
#![warn(missing_docs)]

pub mod aws;
pub mod azure;
pub mod discovery;
pub mod duo;
mod environment;
mod error;
mod exchange;
pub mod gcp;
pub mod kubernetes;
pub mod login;
#[cfg(test)]
mod mock;
pub mod okta;
pub mod paging;
pub mod pingid;
mod refresh;
pub mod second_factor;

pub use environment::Environment;
pub use error::{ApiError, Error};
pub use exchange::{Exchange, Repeat};
