use std::cell::Cell;

use super::*;

#[test]
fn a_name_is_computed_once_while_none_takes_its_place() {
    let (names, computed) = (Names::new(), Cell::new(0));
    let ask = |name: &str| {
        names.get(Name::new(name), || {
            computed.set(computed.get() + 1);
            name.len()
        })
    };
    assert_eq!((ask("a/b"), ask("a/b"), computed.get()), (3, 3, 1));
    // More than there are places, each right whoever was there before.
    for number in 0..2 * PLACES {
        let name = "x".repeat(number % 100) + &number.to_string();
        assert_eq!(ask(&name), name.len());
    }
    let long = "x".repeat(NAME_BYTES_MAX + 1);
    let before = computed.get();
    assert_eq!((ask(&long), ask(&long), computed.get()), (513, 513, before + 2));
}
