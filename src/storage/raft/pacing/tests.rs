use futures_util::FutureExt as _;

use super::*;

/// Followers 0, 1, ..., which have just answered in so many microseconds.
fn answered(takes: &[u64], now: Instant) -> FollowerPacing {
    let pacing = FollowerPacing::of_entries();
    pacing.set_voters(0..takes.len() as u64);
    for (node, took) in (0..).zip(takes) {
        pacing.note_answer(node, now, Duration::from_micros(*took));
    }
    pacing
}

#[test]
fn the_quickest_are_as_many_as_a_quorum_needs_and_none_that_fell_silent() {
    let quickest = |pacing: &FollowerPacing| {
        pacing.quickest().map(|(nodes, takes)| (nodes, takes.as_micros()))
    };
    let pacing = answered(&[4, 1, 3, 2], Instant::now());
    assert_eq!(quickest(&pacing), Some((vec![1, 3], 2)));
    pacing.note_silence(1, Duration::from_millis(10));
    assert_eq!(quickest(&pacing), Some((vec![3, 2], 3)));
    pacing.set_voters(0..2);
    assert_eq!(quickest(&pacing), None);
    assert_eq!(quickest(&answered(&[], Instant::now())), None);
}

#[test]
fn the_quickest_that_make_a_quorum_never_rest() {
    let now = Instant::now();
    for (takes, resting) in [
        (vec![1], vec![]),
        (vec![1, 2], vec![1]),
        (vec![2, 2], vec![0]),
        (vec![3, 2, 1], vec![0]),
        (vec![4, 1, 3, 2], vec![0, 2]),
    ] {
        let pacing = answered(&takes, now);
        let rest: Vec<_> = (0..9).filter(|node| pacing.rest(*node, now).is_some()).collect();
        assert_eq!(rest, resting, "{takes:?}");
    }
}

#[test]
fn nobody_rests_on_one_that_has_fallen_silent() {
    let now = Instant::now();
    let pacing = answered(&[1, 2], now);
    let later = pacing.rest(1, now).unwrap();
    pacing.note_answer(1, later, Duration::from_micros(2));
    assert_eq!(pacing.rest(1, later), None);
}

#[tokio::test]
async fn a_hurry_ends_a_rest_and_none_begins_for_as_long() {
    let (now, hour) = (Instant::now(), Duration::from_secs(3600));
    let pacing = FollowerPacing::new(hour);
    pacing.set_voters(0..2);
    let answer = |at| (0..2).for_each(|node| pacing.note_answer(node, at, hour * node as u32));
    answer(now);
    let until = pacing.rest(1, now);
    let mut rested = Box::pin(pacing.rested(1, until));
    assert!((&mut rested).now_or_never().is_none());
    pacing.hurry();
    assert!(rested.now_or_never().is_some());
    assert!(pacing.rested(1, until).now_or_never().is_some());
    assert_eq!(pacing.rest(1, now), None);
    answer(now + hour * 2);
    assert!(pacing.rest(1, now + hour * 2).is_some());
}

#[test]
fn a_follower_rests_again_once_nobody_reads_there() {
    let now = Instant::now();
    let pacing = answered(&[1, 2, 3, 4], now);
    let resting = |at| (0..4).filter(|node| pacing.rest(*node, at).is_some()).collect::<Vec<_>>();
    pacing.note_reader(3, now);
    assert_eq!(resting(now), [2]);
    let later = now + pacing.rest;
    (0..4).for_each(|node| pacing.note_answer(node, later, Duration::from_micros(node + 1)));
    assert_eq!(resting(later), [2, 3]);
}
