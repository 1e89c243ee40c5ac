use super::*;

fn looks<const N: usize>(kibibytes: [usize; N], has_room: bool) -> [Option<Due>; N] {
    let mut load = Load::default();
    kibibytes.map(|kibibytes| load.look(kibibytes << 10, has_room))
}

#[test]
fn once_a_load_has_ebbed_a_checkpoint_is_made_and_then_memory_given_back() {
    let due = [
        Some(Due::Memory),
        None,
        None,
        Some(Due::Checkpoint),
        Some(Due::Memory),
        Some(Due::Memory),
    ];
    assert_eq!(looks([0, 20_000, 9000, 9010, 10, 20], true), due);
}

#[test]
fn no_checkpoint_is_made_of_little_nor_on_a_full_disk() {
    assert_eq!(looks([1000; 2], true), [None, Some(Due::Memory)]);
    assert_eq!(looks([9000; 2], false), [None, Some(Due::Memory)]);
}

#[test]
fn nodes_differ_in_when_they_make_checkpoints_and_none_is_later_than_it_was_told() {
    let bounds = [0, 128, u64::MAX].map(|id| {
        let (raft, state) = staggered(id, Options::default(), StateOptions::default());
        (raft.snapshot_every_entries / 1000, state.checkpoint_bytes >> 20)
    });
    assert_eq!(bounds, [(50, 32), (43, 28), (37, 24)]);
}
