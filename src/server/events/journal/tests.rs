use std::sync::Arc;

use bytes::Bytes;
use prost::Message as _;
use strongroom_base::proto::log::Batch;
use strongroom_base::record::{Ciphertext, SealedBatch};

use super::{BYTES_MAX, Holder, Journal, PAGE_BYTES, PAGE_ENTRIES, Position};

fn sealed(bytes: usize) -> Ciphertext {
    let batch = Batch { events: vec![0; bytes].into(), ..Batch::default() }.encode_to_vec();
    let entry = SealedBatch::entry(SealedBatch::PACKED_VERSION, batch.into(), Bytes::new());
    SealedBatch::decode_entry(entry).unwrap().0.events.unwrap()
}

fn indexes(journal: &Journal, after: u64) -> Option<Vec<u64>> {
    let page = journal.sealed_page(Position::after(after))?;
    Some(page.entries.iter().map(|(index, _)| *index).collect())
}

#[test]
fn place_before_dropped_events_is_a_gap() {
    let journal = Journal::default();
    for index in [2, 4, 6] {
        journal.append(index, Some(&sealed(BYTES_MAX / 3)));
    }
    assert_eq!(indexes(&journal, 1), None);
    assert_eq!(indexes(&journal, 2), Some(vec![4]));
    assert_eq!(indexes(&journal, 4), Some(vec![6]));
    journal.restart_at(9);
    assert_eq!(indexes(&journal, 6), None);
    assert_eq!(indexes(&journal, 9), Some(Vec::new()));
}

#[test]
fn last_page_ends_after_the_entries_without_events() {
    let journal = Journal::default();
    let count = u64::try_from(PAGE_ENTRIES).unwrap();
    for index in 1..=count + 1 {
        journal.append(index, Some(&sealed(1)));
    }
    journal.append(500, None);
    let first = journal.sealed_page(Position::after(0)).unwrap();
    assert_eq!((first.end, first.is_last), (Position::after(count), false));
    let second = journal.sealed_page(first.end).unwrap();
    assert_eq!((second.entries.len(), second.end, second.is_last), (1, Position::after(500), true));
}

#[test]
fn page_ends_with_the_entry_that_fills_it() {
    let journal = Journal::default();
    for index in 1..=3 {
        journal.append(index, Some(&sealed(PAGE_BYTES / 2)));
    }
    let first = journal.sealed_page(Position::after(0)).unwrap();
    assert_eq!((first.entries.len(), first.end, first.is_last), (2, Position::after(2), false));
}

#[test]
fn dropped_reader_frees_its_slot() {
    let journal = Arc::new(Journal::default());
    let reader = || journal.reader(Holder { token: "token".to_owned(), entity: None }).ok();
    let mut readers: Vec<_> = std::iter::from_fn(reader).take(10_000).collect();
    assert!(reader().is_none());
    readers.truncate(1);
    assert!(reader().is_some());
}
