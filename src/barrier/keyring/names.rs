//! Where names are stored, for those that were asked for last: a look-up of a record costs less
//! than the HMACs that tell where it is.

use std::sync::{Mutex, PoisonError};

use zeroize::Zeroizing;

use crate::key::{Key, hash_in_memory};
use crate::record::{Changes, Moment};

/// What is computed of names, with a place for each by a hash that nobody can choose: who comes to
/// a place that is taken takes it over. Dropped and wiped with the keys, because names are secret.
pub(super) struct Names<T> {
    places: Box<[Mutex<Option<Known<T>>>]>,
}

/// With its [`hash_in_memory`].
#[derive(Clone, Copy)]
pub(super) struct Name<'n> {
    pub(super) text: &'n str,
    hash: u64,
}

impl<'n> Name<'n> {
    pub(super) fn new(text: &'n str) -> Self {
        Self { text, hash: hash_in_memory(text) }
    }

    pub(super) fn of(key: &'n Key) -> Self {
        Self { text: key.path(), hash: key.hash_in_memory() }
    }
}

struct Known<T> {
    name: Zeroizing<Box<str>>,
    computed: T,
}

/// Where something is stored, and what was seen of it there when.
#[derive(Clone, Copy)]
pub(super) struct Located<K, S> {
    pub(super) key: K,
    seen: Option<(Moment, S)>,
}

impl<K, S> Located<K, S> {
    pub(super) fn new(key: K) -> Self {
        Self { key, seen: None }
    }
}

impl<K: Copy, S: Copy> Names<Located<K, S>> {
    /// What is at the place of `name`, asked of the store only where it may have changed since it
    /// was last.
    pub(super) fn see<E>(
        &self,
        name: Name<'_>,
        located: Located<K, S>,
        changes: &Changes,
        is_unchanged: impl FnOnce(&Changes, &K, Moment) -> bool,
        look_up: impl FnOnce(&K) -> Result<S, E>,
    ) -> Result<S, E> {
        if let Some((since, seen)) = located.seen
            && is_unchanged(changes, &located.key, since)
        {
            return Ok(seen);
        }
        let now = changes.now();
        let found = look_up(&located.key)?;
        self.renew(name, Located { seen: Some((now, found)), ..located });
        Ok(found)
    }
}

impl<T: Copy> Names<T> {
    pub(super) fn new() -> Self {
        let places = std::iter::repeat_with(Mutex::default).take(PLACES);
        Self { places: places.collect() }
    }

    pub(super) fn get(&self, name: Name<'_>, compute: impl FnOnce() -> T) -> T {
        let Some(place) = self.place(name) else { return compute() };
        let known = place.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = known.as_ref().filter(|known| **known.name == *name.text) {
            return known.computed;
        }
        // Others need not wait meanwhile.
        drop(known);
        let computed = compute();
        *place.lock().unwrap_or_else(PoisonError::into_inner) =
            Some(Known { name: Zeroizing::new(name.text.into()), computed });
        computed
    }

    pub(super) fn peek(&self, name: Name<'_>) -> Option<T> {
        let known = self.place(name)?.lock().unwrap_or_else(PoisonError::into_inner);
        known.as_ref().filter(|known| **known.name == *name.text).map(|known| known.computed)
    }

    /// Puts something else in the place of what is known of a name, while it is there.
    fn renew(&self, name: Name<'_>, computed: T) {
        let Some(place) = self.place(name) else { return };
        let mut known = place.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = known.as_mut().filter(|known| **known.name == *name.text) {
            known.computed = computed;
        }
    }

    /// `None` for names that would take much memory.
    fn place(&self, name: Name<'_>) -> Option<&Mutex<Option<Known<T>>>> {
        let place = usize::try_from(name.hash % PLACES as u64).unwrap_or_default();
        self.places.get(place).filter(|_| name.text.len() <= NAME_BYTES_MAX)
    }
}

/// With names of a hundred bytes they take less than 1 MiB.
const PLACES: usize = 4096;

const NAME_BYTES_MAX: usize = 512;

#[cfg(test)]
mod tests;
