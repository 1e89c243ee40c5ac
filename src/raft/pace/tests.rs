use super::*;

/// Followers 0, 1, ..., which have just answered in so many microseconds.
fn answered(takes: &[u64], now: Instant) -> Pace {
    let pace = Pace::default();
    pace.set_voters(0..takes.len() as u64);
    for (node, took) in (0..).zip(takes) {
        pace.note_answer(node, now, Duration::from_micros(*took));
    }
    pace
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
        let pace = answered(&takes, now);
        let rest: Vec<_> = (0..9).filter(|node| pace.rest(*node, now).is_some()).collect();
        assert_eq!(rest, resting, "{takes:?}");
    }
}

#[test]
fn nobody_rests_on_one_that_has_fallen_silent() {
    let now = Instant::now();
    let pace = answered(&[1, 2], now);
    let later = pace.rest(1, now).unwrap();
    pace.note_answer(1, later, Duration::from_micros(2));
    assert_eq!(pace.rest(1, later), None);
}
