use std::thread::{self, ThreadId};

use tokio::sync::oneshot;

use super::*;

#[tokio::test]
async fn several_waiters_are_woken_on_their_runtime_and_one_directly() {
    let (home, own) = (Home::current(), thread::current().id());
    for count in [1, 3] {
        let (senders, receivers): (Vec<_>, Vec<_>) = (0..count).map(|_| oneshot::channel()).unzip();
        let wake = |sender: oneshot::Sender<ThreadId>| sender.send(thread::current().id()).unwrap();
        let home = home.clone();
        crate::threads::spawn("waker", move || home.wake_all(senders, wake)).unwrap();
        for receiver in receivers {
            assert_eq!(receiver.await.unwrap() == own, count > 1, "{count} waiters");
        }
    }
}
