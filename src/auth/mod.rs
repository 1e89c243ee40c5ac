//! The URL space `auth/`: tokens, and for each method a folder and a line in the list.

pub mod approle;
pub mod cert;
pub mod cidr;
pub mod glob;
pub mod jose;
pub mod jwt;
pub mod kubernetes;
pub mod lockout;
pub mod passwords;
mod role_name;
pub mod token;
pub mod token_parameters;
pub mod userpass;

use std::sync::Arc;

use crate::framework::{Kind, Mount, Overlap};
use crate::mount::MountEntry;

/// Sorted. Tokens are built in.
pub const ALL: &[Kind] = &[
    Kind::new("approle", |_| Ok(approle::engine()?.mount(()).into()))
        .timer(approle::TIMER)
        .steps(approle::tidy_step)
        .locks_out(),
    Kind::new("cert", |_| Ok(cert::engine()?.mount(cert::State::default()).into())),
    Kind::new("jwt", |_| Ok(jwt::engine()?.mount(jwt::State::default()).into())),
    Kind::new("kubernetes", |_| {
        Ok(kubernetes::engine()?.mount(kubernetes::State::default()).into())
    }),
    Kind::new("oidc", |_| Ok(jwt::engine()?.mount(jwt::State::default()).into())),
    Kind::new("token", |_| Ok(token::engine()?.mount(()).into())).built_in(),
    Kind::new("userpass", |_| Ok(userpass::engine()?.mount(()).into())).locks_out(),
];

/// The kinds that can be enabled, sorted.
pub const KINDS: &[&str] = &Kind::names::<{ Kind::count(ALL) }>(ALL);

/// What an auth mount of this kind answers with; `None` where there is no such kind.
///
/// # Errors
/// Where a method's table has two routes for the same paths.
pub fn open(entry: &MountEntry) -> Result<Option<Arc<dyn Mount>>, Overlap> {
    Kind::open(ALL, entry)
}
