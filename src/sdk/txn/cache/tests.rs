use super::*;
use crate::txn::listing::tests::listing_of;

fn key(number: usize) -> Key {
    Key::new(format!("a/{number:06}"))
}

#[test]
fn what_was_parsed_before_the_cache_was_dropped_is_not_kept() {
    let cache = RecordCache::default();
    let before = cache.current().0;
    cache.insert(before, key(1), Revision(1), Arc::new(1_u8), 1);
    assert_eq!(cache.get::<u8>(&key(1), Revision(1)).as_deref(), Some(&1));
    assert_eq!(cache.get::<u8>(&key(1), Revision(2)), None);
    cache.clear();
    cache.insert(before, key(1), Revision(1), Arc::new(1_u8), 1);
    assert_eq!(cache.get::<u8>(&key(1), Revision(1)), None);
    cache.insert(cache.current().0, key(1), Revision(1), Arc::new(1_u8), 1);
    assert!(cache.get::<u8>(&key(1), Revision(1)).is_some());
}

#[test]
fn full_cache_drops_what_was_asked_for_longest_ago() {
    let cache = RecordCache::with_shards(1);
    // Ten would fit but for their names. One that is replaced counts once.
    for number in (0..12).flat_map(|number| [number; 2]) {
        cache.insert(0, key(number), Revision(1), Arc::new(()), PARSED_BYTES_MAX / 10);
        assert!(cache.get::<()>(&key(0), Revision(1)).is_some());
    }
    let kept = |number| cache.get::<()>(&key(number), Revision(1)).is_some();
    assert_eq!(cache.shard(&key(0)).by_key.len(), 9);
    assert_eq!([0, 1, 2, 3, 4].map(kept), [true, false, false, false, true]);
    assert!(kept(11));
}

#[test]
fn the_limits_apply_to_all_shards_together() {
    let cache = RecordCache::default();
    let sizes = || {
        let of_shard = |records: &Mutex<Records>| -> usize {
            records.lock().by_key.iter().map(|(_, parsed)| parsed.bytes).sum()
        };
        let sum: usize = cache.shards.iter().map(of_shard).sum();
        assert_eq!(sum, cache.parsed_bytes());
        sum
    };
    for number in (0..1000).flat_map(|number| [number; 2]) {
        cache.insert(0, key(number), Revision(1), Arc::new(()), PARSED_BYTES_MAX / 200);
    }
    assert!((PARSED_BYTES_MAX / 10 * 9..=PARSED_BYTES_MAX).contains(&sizes()));
    cache.sweep();
    cache.sweep();
    assert!((1..=UNUSED_BYTES_MAX).contains(&sizes()));
    cache.clear();
    (0..1000).for_each(|number| cache.insert(0, key(number), Revision(1), Arc::new(()), 1));
    assert_eq!(sizes(), 0);
}

/// Two are all that is kept unused.
fn offer_half(cache: &RecordCache, number: usize, revision: u64) {
    let stored_bytes = (UNUSED_BYTES_MAX / 2 - ENTRY_BYTES_MIN - key(0).path().len()) / 2;
    cache.insert(0, key(number), Revision(revision), Arc::new(()), stored_bytes * 2);
}

/// Without asking for them.
fn held(cache: &RecordCache) -> Vec<usize> {
    (0..100).filter(|number| cache.shard(&key(*number)).by_key.contains(&key(*number))).collect()
}

#[test]
fn beyond_a_few_a_record_is_kept_once_it_is_missed_again() {
    let cache = RecordCache::default();
    (0..100).for_each(|number| offer_half(&cache, number, 1));
    assert_eq!(held(&cache), [0, 1]);
    offer_half(&cache, 99, 1);
    assert_eq!(held(&cache), [0, 1, 99]);
    offer_half(&cache, 0, 2);
    assert!(
        cache.get::<()>(&key(0), Revision(2)).is_some(),
        "one that has changed keeps its place"
    );
}

#[test]
fn a_sweep_drops_what_was_not_asked_for_since_the_last_but_for_a_few() {
    let cache = RecordCache::with_shards(1);
    let offer_all = || (0..12).for_each(|twice| offer_half(&cache, twice / 2, 1));
    offer_all();
    cache.sweep();
    assert_eq!(held(&cache).len(), 6);
    for (asked, left) in [(&[0, 2, 5][..], &[0, 2, 5][..]), (&[0], &[0, 5]), (&[], &[0, 5])] {
        asked.iter().for_each(|number| drop(cache.get::<()>(&key(*number), Revision(1))));
        cache.sweep();
        assert_eq!(held(&cache), left, "{asked:?}");
    }
    offer_all();
    assert_eq!(held(&cache).len(), 6, "there is room as before");
}

#[test]
fn listings_are_kept_while_there_is_room() {
    let cache = RecordCache::default();
    let kept = |directory: &str| cache.listing(directory).map(|listing| listing.lines().count());
    let keep = |directory: &str, names: &[&str]| {
        cache.insert_listing(cache.current().0, directory, Arc::new(listing_of(names)));
    };
    let short = ["a", "b"];
    let bytes_of = |names: &[&str]| ENTRY_BYTES_MIN + "a/".len() + listing_of(names).bytes();
    let long = |bytes: usize| "a".repeat(bytes - bytes_of(&[""]));
    let rest = NAMES_BYTES_MAX - bytes_of(&short);
    keep("a/", &short);
    assert_eq!(kept("a/"), Some(2));
    keep("b/", &[&long(NAMES_BYTES_MAX + 1)]);
    assert_eq!((kept("a/"), kept("b/")), (Some(2), None));
    // One that is replaced counts once.
    keep("b/", &[&long(rest)]);
    keep("b/", &[&long(rest)]);
    assert_eq!((kept("a/"), kept("b/")), (Some(2), Some(1)));
    keep("c/", &short[..1]);
    assert_eq!((kept("a/"), kept("b/"), kept("c/")), (None, Some(1), Some(1)));
    let before = cache.current().0;
    cache.clear();
    cache.insert_listing(before, "b/", Arc::new(listing_of(&short)));
    keep("a/", &short);
    assert_eq!((kept("b/"), kept("c/"), kept("a/")), (None, None, Some(2)));
    for number in 0..=DIRECTORIES_MAX {
        keep(&number.to_string(), &short);
    }
    assert_eq!((kept("0"), cache.listings.lock().by_directory.len()), (None, DIRECTORIES_MAX));
}

#[test]
fn listings_that_nobody_asks_for_go_after_some_sweeps_but_for_a_few() {
    let cache = RecordCache::default();
    let third = Arc::new(listing_of(&[&"a".repeat(UNUSED_BYTES_MAX / 3)]));
    let all = ["a", "b", "c", "d", "e"];
    let left_after = |sweeps| {
        (0..sweeps).for_each(|_| cache.sweep());
        all.into_iter()
            .filter(|name| cache.listings.lock().by_directory.contains(*name))
            .collect::<String>()
    };
    cache.sweep();
    all.iter().for_each(|name| cache.insert_listing(0, name, third.clone()));
    assert_eq!(left_after(LISTING_SWEEPS), "abcde");
    drop(["a", "c", "d"].map(|name| cache.listing(name)));
    assert_eq!(left_after(1), "acd");
    assert_eq!(left_after(100), "cd");
}

#[test]
fn long_names_of_empty_directories_count_against_the_bound() {
    let cache = RecordCache::default();
    for letter in ["a", "b", "c"] {
        cache.insert_listing(0, &letter.repeat(NAMES_BYTES_MAX / 3), Arc::new(Listing::empty()));
    }
    assert_eq!(cache.listings.lock().by_directory.len(), 2);
}

#[test]
fn what_is_derived_is_shared_by_its_type_until_it_is_swept_or_dropped() {
    let cache = RecordCache::default();
    let derive = |caches: &MemoCaches| {
        caches.of::<u8, { usize::MAX }>().insert("key".into(), 1, UNUSED_BYTES_MAX);
        caches.of::<u16, { usize::MAX }>().insert("key".into(), 2, UNUSED_BYTES_MAX);
    };
    let found = || {
        let (_, caches) = cache.current();
        let second = caches.of::<u16, { usize::MAX }>().get("key", |value| Some(*value));
        (caches.of::<u8, { usize::MAX }>().get("key", |value| Some(*value)), second)
    };
    let (_, before) = cache.current();
    derive(&before);
    assert_eq!(found(), (Some(1), Some(2)));
    // Values of this size survive one sweep more than small ones.
    for _ in 0..3 {
        cache.sweep();
    }
    assert_eq!(found(), (None, None));
    cache.clear();
    derive(&before);
    assert_eq!(found(), (None, None), "of a request that was under way at the seal");
}
