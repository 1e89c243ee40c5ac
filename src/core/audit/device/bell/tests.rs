use super::*;

#[test]
fn the_first_ring_serves_the_jobs_before_it_and_no_later_one() {
    let (bell, rung) = Bell::new();
    let (first, second) = (bell.owe(), bell.owe());
    assert!(rung.try_recv().is_err());
    drop(second);
    let later = bell.owe();
    assert!(rung.try_recv().is_ok());
    drop(first);
    assert!(rung.try_recv().is_err());
    drop(later);
    assert!(rung.try_recv().is_ok());
}

#[test]
fn a_ring_that_outlives_the_device_is_heard_before_the_thread_ends() {
    let (bell, rung) = Bell::new();
    let ring = bell.owe();
    drop(bell);
    drop(ring);
    assert_eq!(rung.iter().count(), 1);
}
