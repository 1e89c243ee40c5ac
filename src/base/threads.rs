//! Starts the threads and runtimes of a node.
//!
//! **Invariant:** every thread of a server is started here, so that it wipes its stack when it ends.

mod background;
mod collector;
mod home;

use std::io;
use std::thread::JoinHandle;

pub use background::Background;
pub use collector::Collector;
pub use home::Home;
use tokio::runtime::Builder;

use crate::allocator;

/// Starts a named thread. It wipes its stack when `work` returns, because the C library keeps the
/// stack for the next thread.
///
/// # Errors
/// Fails as [`std::thread::Builder::spawn`] does.
pub fn spawn<T: Send + 'static>(
    name: &str,
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<JoinHandle<T>> {
    // Unboxed, its captures would be copied through the thread's first frames, which are not wiped.
    let work = Box::new(work);
    std::thread::Builder::new().name(name.to_owned()).spawn(|| {
        let done = in_own_frame(work);
        allocator::wipe_stack();
        done
    })
}

/// Returns a builder for a runtime with timers and sockets. Its workers release free memory before
/// they sleep, and its threads wipe their stacks when they end.
pub fn runtime() -> Builder {
    let mut builder = Builder::new_multi_thread();
    builder.enable_all().on_thread_park(allocator::collect).on_thread_stop(allocator::wipe_stack);
    builder
}

#[inline(never)]
fn in_own_frame<T>(work: Box<dyn FnOnce() -> T>) -> T {
    work()
}
