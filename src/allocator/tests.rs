use super::*;

/// Its crate has no name for it, and another version may count otherwise.
#[test]
fn the_option_that_is_set_is_the_delay_of_ten_milliseconds() {
    assert_eq!(mi_option_get(PURGE_DELAY), 10);
}
