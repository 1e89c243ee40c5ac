use super::*;

fn holder(token: &str, entity: Option<&str>) -> Holder {
    Holder { token: token.to_owned(), entity: entity.map(str::to_owned) }
}

/// Subscribes until the first refusal, and returns the number of slots that were taken.
fn fill(slots: &mut Slots, nth: impl Fn(usize) -> Holder) -> usize {
    (0..=SUBSCRIBERS_MAX).take_while(|number| slots.take(&nth(*number)).is_ok()).count()
}

#[test]
fn large_clients_leave_room_for_small_ones() {
    let slots = &mut Slots::default();
    assert_eq!(fill(slots, |_| holder("leaking", Some("fleet"))), TOKEN_SUBSCRIBERS_MAX);
    let fleet = fill(slots, |number| holder(&format!("agent {number}"), Some("fleet")));
    assert_eq!(fleet, SUBSCRIBERS_MAX - RESERVED - TOKEN_SUBSCRIBERS_MAX);
    assert_eq!(fill(slots, |_| holder("without an entity", None)), FEW);
    assert_eq!(fill(slots, |number| holder(&format!("job {number}"), Some("jobs"))), FEW);
    assert_eq!(fill(slots, |number| holder(&number.to_string(), None)), RESERVED - 2 * FEW);
}

#[test]
fn released_slots_are_free_again_and_leave_nothing_behind() {
    let (slots, own) = (&mut Slots::default(), || holder("token", Some("entity")));
    let taken = fill(slots, |_| own());
    slots.release(&own());
    assert_eq!(fill(slots, |_| own()), 1);
    for _ in 0..taken {
        slots.release(&own());
    }
    assert!(slots.is_empty() && slots.by_token.0.is_empty() && slots.by_entity.0.is_empty());
}
