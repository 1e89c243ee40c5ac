use std::path::Path;

use super::{State, compare, open};
use crate::machine::Machine;
use crate::node::{Node, Place, Product};

fn state(node: &str, index: u64, digest: &str) -> State {
    State { node: node.into(), index, term: 1, digest: digest.into() }
}

#[test]
fn states_of_one_entry_must_be_equal() {
    let all = [state("n1", 7, "a"), state("n2", 7, "a"), state("n3", 7, "b")];
    assert_eq!(compare(&all[..2]), Some(Vec::new()));
    let found = compare(&all).unwrap();
    assert_eq!(found, ["n1 and n3 have applied entry 7, and differ"]);
}

#[test]
fn states_of_different_entries_say_nothing() {
    assert_eq!(compare(&[state("n1", 7, "a"), state("n2", 8, "b")]), None);
}

#[tokio::test]
async fn a_state_that_its_shares_do_not_open_is_found() {
    let folder = tempfile::tempdir().unwrap();
    for (program, opens) in [("/bin/true", true), ("/bin/false", false)] {
        let place = Place {
            program: Path::new(program),
            folder: folder.path(),
            machine: Machine::default(),
            product: Product::Strongroom,
            profile: "lan",
            log_entries_kept: 1,
            compares_logs: true,
            mixes_threads: false,
        };
        let node = Node::new(&place, 1).await.unwrap();
        let found = open(&node, &["share".to_owned()]).await;
        assert_eq!(found.is_ok(), opens, "{program}: {found:?}");
    }
}
