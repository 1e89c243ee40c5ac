//! Changes of the membership that meet each other, or are given up.

use std::pin::{Pin, pin};

use futures_util::FutureExt as _;

use super::harness::*;
use crate::raft::Options;

/// Takes a change of voters as far as its first half, which is committed; nobody goes on with it.
async fn first_half<T>(world: &World, change: Pin<&mut impl Future<Output = T>>) {
    assert!(change.now_or_never().is_none());
    world.put(1, b"after it in the log").await;
}

/// Name, and whether it votes.
async fn become_members(world: &World, expected: &[(&str, bool)]) {
    let raft = &world.node("a").raft;
    let are = async {
        loop {
            let members = raft.configuration();
            let mut told: Vec<_> = members.iter().map(|one| (&*one.info.name, one.voter)).collect();
            told.sort_unstable();
            if told == expected {
                return;
            }
            world.put(2, b"another look").await;
        }
    };
    within(are, &format!("the members are {expected:?}")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn no_change_comes_between_the_halves_of_another() {
    let world = World::of(&["a", "b", "c"], Options::default()).await;
    let raft = &world.node("a").raft;
    let mut demoted = pin!(raft.demote(world.id("b")));
    first_half(&world, demoted.as_mut()).await;
    let mut removed = pin!(raft.remove(world.id("c")));
    for _ in 0..3 {
        assert!(removed.as_mut().now_or_never().is_none(), "it waits for its turn");
        world.put(1, b"raft has had time for it").await;
    }
    demoted.await.unwrap();
    removed.await.unwrap();
    become_members(&world, &[("a", true), ("b", false)]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn who_loses_its_vote_while_its_removal_waits_is_removed() {
    let world = World::of(&["a", "b", "c"], Options::default()).await;
    let (raft, b) = (&world.node("a").raft, world.id("b"));
    let mut demoted = pin!(raft.demote(b));
    first_half(&world, demoted.as_mut()).await;
    let (removed, demoted) = tokio::join!(biased; raft.remove(b), demoted);
    demoted.unwrap();
    removed.unwrap();
    become_members(&world, &[("a", true), ("c", true)]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_leader_finishes_the_change_that_it_has_given_up_waiting_for() {
    let world = World::of(&["a", "b", "c"], Options::default()).await;
    first_half(&world, pin!(world.node("a").raft.demote(world.id("b")))).await;
    become_members(&world, &[("a", true), ("b", false), ("c", true)]).await;
}
