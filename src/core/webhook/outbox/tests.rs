use super::*;

#[test]
fn queues_shrink_as_the_cluster_fills_and_grow_again() {
    let outbox = Outbox::default();
    assert_eq!(outbox.queue_events_max(), 10_000);
    for (pending, webhooks, events_max) in [
        (99_999, 1000, 10_000),
        (100_000, 1000, 100),
        (100_000, 5, 10_000),
        (199_999, 40, 2500),
        (200_000, 40, 0),
        (0, 0, 10_000),
    ] {
        outbox.note_backlog(pending, webhooks);
        assert_eq!(outbox.queue_events_max(), events_max, "{pending} for {webhooks}");
    }
}
