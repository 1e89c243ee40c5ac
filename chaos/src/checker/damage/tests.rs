use super::judge;

#[test]
fn a_node_that_starts_or_ends_for_another_reason_is_caught() {
    let ended = || Err("it has ended".to_owned());
    assert_eq!(judge("n1", ended(), "the log is damaged"), Ok(()));
    assert!(judge("n1", ended(), "address in use").is_err());
    assert!(judge("n1", Ok(()), "the log is damaged").is_err());
}
