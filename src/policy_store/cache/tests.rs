use std::cell::Cell;

use serde_json::json;

use super::*;

#[derive(Default)]
struct Asker {
    cache: AclCache,
    compilations: Cell<usize>,
}

impl Asker {
    fn reads(&self, policy: &Arc<Parsed>, who: &Arc<Identity>, path: &str, now: u64) -> bool {
        let named = || {
            self.compilations.set(self.compilations.get() + 1);
            vec![policy.named("p")]
        };
        let found = [("p", policy.clone())];
        let acl = compiled(&self.cache, ("root", &found), named, Some(who), Timestamp(now));
        acl.capabilities(path) == ["read"]
    }
}

fn policy(text: &str) -> Arc<Parsed> {
    Arc::new(serde_json::from_value(json!({ "text": text, "modified": Timestamp::ZERO })).unwrap())
}

fn entity(id: &str, name: &str) -> Arc<Identity> {
    Arc::new(Identity { id: id.into(), name: name.into(), ..Identity::default() })
}

const HOMES: &str = r#"
path "all" { capabilities = ["read"] }
path "home/admin" { capabilities = ["deny"] }
path "home/{{identity.entity.name}}" {
  capabilities = ["read"]
  expiration = "1970-01-01T00:00:01Z"
}"#;

#[test]
fn entities_share_one_compilation_and_none_of_their_own_rules() {
    let (asker, homes) = (Asker::default(), policy(HOMES));
    let entities = [entity("1", "a"), entity("2", "b")];
    for who in entities.iter().chain(&entities) {
        let reads = ["all", "home/a", "home/b"].map(|path| asker.reads(&homes, who, path, 0));
        assert_eq!(reads, [true, who.name == "a", who.name == "b"]);
    }
    assert_eq!(asker.compilations.get(), 1);
    assert!(!asker.reads(&homes, &entity("3", "admin"), "home/admin", 0));
}

#[test]
fn an_entitys_rule_ends_with_its_name_its_policy_and_its_time() {
    let (asker, homes, who) = (Asker::default(), policy(HOMES), entity("1", "a"));
    let (moved, renamed) = (policy(&HOMES.replace("home", "away")), entity("1", "b"));
    for (then, as_whom, at) in [(&homes, &renamed, 0), (&moved, &who, 0), (&homes, &who, 1000)] {
        assert!(asker.reads(&homes, &who, "home/a", 0));
        assert!(!asker.reads(then, as_whom, "home/a", at));
    }
}
