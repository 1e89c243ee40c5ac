//! Tokio for openraft, but without its time limit on votes.
//!
//! openraft drops a vote that takes longer than the shortest election timeout, and has no setting for that.
//! A vote is flushed before it is sent: a disk that needs longer would never help to elect anyone, though it
//! takes entries. Raft is safe however late an answer is; `network` has the limits that apply instead.

use std::any::type_name;
use std::time::Duration;

use openraft::AsyncRuntime;
use openraft::errors::RPCError;
use openraft::raft::VoteResponse;

use super::types::TypeConfig;

type Tokio = openraft::impls::TokioRuntime;

/// What [`TypeConfig`] runs on.
#[derive(Debug)]
pub struct Runtime(Tokio);

/// By name: the trait does not ask for `'static`, which a `TypeId` needs.
fn is_vote<R>() -> bool {
    type_name::<R>() == type_name::<Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>>>()
}

impl AsyncRuntime for Runtime {
    type JoinError = <Tokio as AsyncRuntime>::JoinError;
    type JoinHandle<T: Send + 'static> = tokio::task::JoinHandle<T>;
    type Sleep = tokio::time::Sleep;
    type Instant = <Tokio as AsyncRuntime>::Instant;
    type TimeoutError = tokio::time::error::Elapsed;
    type Timeout<R, F: Future<Output = R> + Send> = tokio::time::Timeout<F>;
    type ThreadLocalRng = <Tokio as AsyncRuntime>::ThreadLocalRng;
    type Mpsc = <Tokio as AsyncRuntime>::Mpsc;
    type Watch = <Tokio as AsyncRuntime>::Watch;
    type Oneshot = <Tokio as AsyncRuntime>::Oneshot;
    type Mutex<T: Send + 'static> = <Tokio as AsyncRuntime>::Mutex<T>;

    fn timeout<R, F: Future<Output = R> + Send>(limit: Duration, future: F) -> Self::Timeout<R, F> {
        Tokio::timeout(if is_vote::<R>() { Duration::MAX } else { limit }, future)
    }

    fn timeout_at<R, F: Future<Output = R> + Send>(
        deadline: Self::Instant,
        future: F,
    ) -> Self::Timeout<R, F> {
        Tokio::timeout_at(deadline, future)
    }

    fn spawn<F>(future: F) -> Self::JoinHandle<F::Output>
    where
        F: Future + Send + 'static,
        F::Output: Send + 'static,
    {
        Tokio::spawn(future)
    }

    fn sleep(duration: Duration) -> Self::Sleep {
        Tokio::sleep(duration)
    }

    fn sleep_until(deadline: Self::Instant) -> Self::Sleep {
        Tokio::sleep_until(deadline)
    }

    fn is_panic(error: &Self::JoinError) -> bool {
        Tokio::is_panic(error)
    }

    fn thread_rng() -> Self::ThreadLocalRng {
        Tokio::thread_rng()
    }

    fn new(threads: usize) -> Self {
        Self(Tokio::new(threads))
    }

    fn block_on<F: Future<Output = T>, T>(&mut self, future: F) -> T {
        self.0.block_on(future)
    }
}
