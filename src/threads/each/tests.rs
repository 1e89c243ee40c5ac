use std::collections::BTreeSet;
use std::sync::mpsc;
use std::thread::{self, ThreadId};

use super::*;
use crate::threads::runtime;

#[test]
fn every_worker_has_its_turn_also_the_one_that_asks() {
    let runtime = runtime().worker_threads(32).build().unwrap();
    let from_outside = turns(runtime.handle(), LONG);
    assert_eq!(distinct(&from_outside), 32);
    let from_within = runtime.block_on(runtime.spawn(async { turns(&Handle::current(), LONG) }));
    assert_eq!(distinct(&from_within.unwrap()), 32);
}

#[test]
fn a_worker_that_hangs_does_not_keep_the_others() {
    let runtime = runtime().worker_threads(2).build().unwrap();
    let ((hangs, hanging), (_release, released)) = (mpsc::channel(), mpsc::channel::<()>());
    drop(runtime.spawn(async move {
        hangs.send(thread::current().id()).unwrap();
        released.recv()
    }));
    let hanging = hanging.recv().unwrap();
    let turns = turns(runtime.handle(), Duration::from_millis(1));
    assert_ne!(turns.recv_timeout(LONG).unwrap(), hanging);
}

fn turns(runtime: &Handle, wait_max: Duration) -> mpsc::Receiver<ThreadId> {
    let (tell, told) = mpsc::channel();
    on_each_worker(runtime, wait_max, move || {
        tell.send(thread::current().id()).unwrap_or_default()
    });
    told
}

fn distinct(turns: &mpsc::Receiver<ThreadId>) -> usize {
    turns.iter().map(|thread| format!("{thread:?}")).collect::<BTreeSet<_>>().len()
}

const LONG: Duration = Duration::from_secs(60);
