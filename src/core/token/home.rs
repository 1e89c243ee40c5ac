//! Finds the namespace of a token, and names tokens across namespaces.
//!
//! A token is stored in its namespace under a bare name. Another namespace refers to it by that
//! name, `@`, and the token's [`Scope::home`]. That happens for a parent in a namespace above and
//! for a child in one below. A bare name always belongs to the namespace whose store is asked.

use std::borrow::Cow;

use strongroom_base::secret::Secret;
use strongroom_sdk::request::Error;
use strongroom_sdk::txn::Scope;

use super::store::TokenStore;
use crate::namespace::{self, Own};

impl TokenStore<'_, '_> {
    /// Goes to the namespace that a name is of.
    pub(super) fn at<R>(
        &mut self,
        name: &str,
        then: impl FnOnce(&mut TokenStore<'_, '_>, &str) -> Result<R, Error>,
    ) -> Result<R, Error> {
        match split(name) {
            None => then(&mut TokenStore { scope: self.scope }, name),
            Some((bare, home)) => {
                self.scope.core_of(home, |core| then(&mut TokenStore { scope: core }, bare))
            }
        }
    }

    /// The namespace whose store this is, see [`Scope::home`].
    pub fn home(&self) -> &str {
        self.scope.home()
    }

    /// What another namespace keeps that belongs to no mount.
    ///
    /// # Errors
    /// What `then` says.
    pub fn in_namespace<R>(
        &mut self,
        home: &str,
        then: impl FnOnce(&mut Scope<'_>) -> Result<R, Error>,
    ) -> Result<R, Error> {
        self.scope.core_of(home, then)
    }

    /// How a parent lists a token of this namespace.
    pub(super) fn as_child_of(&self, parent: &str, name: &str) -> String {
        let home = if is_foreign(parent) { self.scope.home() } else { "" };
        if home.is_empty() { name.to_owned() } else { format!("{name}{SEPARATOR}{home}") }
    }
}

/// Of another namespace than the one that names it.
pub(super) fn is_foreign(name: &str) -> bool {
    split(name).is_some()
}

/// A bare name of the namespace `home`, as the namespace `from` names it.
pub fn seen_from(from: &str, home: &str, bare: String) -> String {
    if from == home { bare } else { format!("{bare}{SEPARATOR}{home}") }
}

/// Returns a token's name in its own namespace, given its name in any.
pub(crate) fn bare(name: &str) -> &str {
    split(name).map_or(name, |(bare, _)| bare)
}

/// The home of a token, by its name as the namespace `from` names it.
pub fn of_name(from: &str, name: &str) -> String {
    split(name).map_or(from, |(_, home)| home).to_owned()
}

/// What a token names, as whoever names that token would name it.
pub fn below(token: &str, named: &str) -> String {
    match split(token) {
        Some((_, home)) if !named.is_empty() && !is_foreign(named) => {
            format!("{named}{SEPARATOR}{home}")
        }
        _ => named.to_owned(),
    }
}

/// The namespace of a token, by what the token ends in. `None` where it is being deleted.
///
/// # Errors
/// Where the store cannot be read.
pub(super) fn of_token(
    scope: &mut Scope<'_>,
    token: &Secret<String>,
) -> Result<Option<Cow<'static, str>>, Error> {
    let Some(id) = namespace::id_in_token(token.expose()) else {
        return Ok(Some(ROOT.into()));
    };
    let known = scope.core_of(ROOT, |core| namespace::known(core, id))?;
    Ok(match known {
        Some(known) => (!known.tainted).then(|| known.uuid.clone().into()),
        // Whoever chose a token of the root namespace may have chosen such an end.
        None => Some(ROOT.into()),
    })
}

/// What tokens of this namespace end in; nothing in the root namespace.
///
/// # Errors
/// Where the store cannot be read.
pub(super) fn suffix(scope: &mut Scope<'_>) -> Result<String, Error> {
    if matches!(scope.home(), "" | ROOT) {
        return Ok(String::new());
    }
    Ok(format!(".{}", Own::of(scope)?.id))
}

/// The bare name and the home. Names are long, and each request parts several.
fn split(name: &str) -> Option<(&str, &str)> {
    let at = memchr::memchr(SEPARATOR as u8, name.as_bytes())?;
    Some((name.get(..at)?, name.get(at + 1..)?))
}

const SEPARATOR: char = '@';

const ROOT: &str = "root";
