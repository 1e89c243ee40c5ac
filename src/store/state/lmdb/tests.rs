use super::*;
use crate::store::state::table::RawKey;

/// LMDB writes pages out before the commit where it holds too many (`mdb_idl_logn_8` in `Cargo.toml`).
#[test]
fn a_commit_may_change_more_pages_than_are_held_in_memory() {
    let folder = tempfile::tempdir().unwrap();
    let lmdb = Lmdb::open(folder.path(), 1 << 30).unwrap();
    // Two to a page.
    let keys = || (0..40_000_u32).map(|number| RawKey::new(1, &number.to_be_bytes()));
    for value in [Some(vec![1; 1500]), Some(vec![2; 1500]), None] {
        lmdb.commit(&mut keys().map(|key| (key, value.clone()))).unwrap();
        assert!(keys().all(|key| lmdb.get(key.as_slice()).unwrap().as_deref() == value.as_deref()));
    }
}

#[test]
fn a_value_may_take_more_pages_than_are_held_in_memory() {
    let folder = tempfile::tempdir().unwrap();
    let lmdb = Lmdb::open(folder.path(), 1 << 30).unwrap();
    let keys = [1, 2].map(|number| RawKey::new(1, &[number]));
    for value in [Some(vec![1; 32 << 20]), Some(vec![2; 32 << 20]), None] {
        lmdb.commit(&mut keys.iter().map(|key| (*key, value.clone()))).unwrap();
        assert!(
            keys.iter().all(|key| lmdb.get(key.as_slice()).unwrap().as_deref() == value.as_deref())
        );
    }
}
