use std::collections::BTreeSet;

use super::*;

#[test]
fn what_is_drawn_ahead_is_given_out_once_and_does_not_run_out() {
    let ahead: &dyn Rng = &DrawnAhead::new(&SystemRng, 40);
    let drawn: BTreeSet<[u8; 12]> = (0..6).map(|_| ahead.bytes()).collect();
    assert_eq!(drawn.len(), 6);
}

#[test]
fn what_is_drawn_in_bulk_is_given_out_once_whatever_its_length() {
    let bulk: &dyn Rng = &InBulk::new(Arc::new(SystemRng));
    let drawn: BTreeSet<[u8; 12]> = (0..500).map(|_| bulk.bytes()).collect();
    assert_eq!(drawn.len(), 500);
    let long = bulk.bytes::<{ 2 * BULK_BYTES }>();
    assert!(long.chunks(16).all(|part| part != [0; 16]));
}
