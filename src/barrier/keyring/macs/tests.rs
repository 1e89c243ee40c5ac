use super::*;

const MAC: [u8; 32] = [7; 32];

fn keeping(batch: &[u8]) -> OwnMacs {
    let own = OwnMacs::new();
    own.keep(&Bytes::copy_from_slice(batch), MAC);
    own
}

#[test]
fn a_mac_is_known_once_and_with_its_own_batch_alone() {
    let own = keeping(b"batch");
    assert!(own.take(b"batch", &MAC) && !own.take(b"batch", &MAC));
    let mut same_place = MAC;
    same_place[31] ^= 1;
    let others: [(&[u8], &[u8]); 5] = [
        (b"Batch", &MAC),
        (b"batc", &MAC),
        (b"batch", &same_place),
        (b"batch", &MAC[..16]),
        (b"batch", &[]),
    ];
    for (batch, mac) in others {
        assert!(!keeping(b"batch").take(batch, mac), "{batch:?} {mac:?}");
    }
}

#[test]
fn a_large_batch_is_not_kept() {
    for (bytes, is_kept) in [(BATCH_BYTES_MAX, true), (BATCH_BYTES_MAX + 1, false)] {
        let batch = vec![0; bytes];
        assert_eq!(keeping(&batch).take(&batch, &MAC), is_kept);
    }
}
