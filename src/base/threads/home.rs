//! Wakes many tasks from another thread at the cost of waking one.
//!
//! A task that is woken from outside its runtime goes through the runtime's shared queue, and may
//! wake a sleeping worker with a system call. A task that a worker wakes goes to that worker's own
//! queue, from which the others steal.

use tokio::runtime::Handle;

/// The runtime on which a task waits.
#[derive(Clone)]
pub struct Home(Option<Handle>);

impl Home {
    /// Returns the caller's runtime, if it has one.
    pub fn current() -> Self {
        Self(Handle::try_current().ok())
    }

    /// Calls `wake` for each waiter, in one task of this runtime if there are several. If the
    /// runtime has shut down, they are dropped instead.
    pub fn wake_all<T: Send + 'static>(
        &self,
        waiters: Vec<T>,
        wake: impl FnMut(T) + Send + 'static,
    ) {
        match self.0.as_ref().filter(|_| waiters.len() > 1) {
            Some(runtime) => drop(runtime.spawn(async { waiters.into_iter().for_each(wake) })),
            None => waiters.into_iter().for_each(wake),
        }
    }
}

#[cfg(test)]
mod tests;
