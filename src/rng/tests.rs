use std::collections::BTreeSet;

use super::*;

#[test]
fn what_is_drawn_ahead_is_given_out_once_and_does_not_run_out() {
    let ahead: &dyn Rng = &DrawnAhead::new(&SystemRng, 40);
    let drawn: BTreeSet<[u8; 12]> = (0..6).map(|_| ahead.bytes()).collect();
    assert_eq!(drawn.len(), 6);
}
