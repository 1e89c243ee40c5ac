use std::path::Path;

use super::report::{Cell, ratio};
use super::script;
use super::variables::{Variables, check};

#[test]
fn files_of_the_repository_parse() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../features");
    let groups = script::read(&directory).unwrap();
    assert!(groups.iter().flat_map(script::Group::rows).count() > 100);
}

#[test]
fn row_without_a_check_is_refused() {
    for text in ["group a\nrow A\n time GET sys/health", "group a\nrow A"] {
        assert!(script::parse(text).err().unwrap().contains("with a check"), "{text}");
    }
}

#[test]
fn checks_accept_only_what_the_response_has() {
    let body = br#"{"data":{"keys":["a","b"],"valid":false,"name":"x","none":""}}"#;
    for (holds, fails) in [
        ("200", "204"),
        ("/data/name", "/data/none"),
        ("/data/keys#2", "/data/keys#3"),
        ("/data/valid=false", "/data/valid=true"),
        ("/data/name=x", "/data/name=y"),
        ("name:/data/name", "name:/data/other"),
        ("~keys", "~errors"),
        (">10", ">1000"),
    ] {
        assert!(check(holds, 200, body).is_ok(), "{holds}");
        assert!(check(fails, 200, body).is_err(), "{fails}");
    }
}

#[test]
fn variables_are_escaped_for_json_and_must_be_set() {
    let mut variables = Variables::default();
    variables.set("pem", "a\nb");
    assert_eq!(variables.expand(r#"{"key":"$pem"}"#).unwrap(), r#"{"key":"a\nb"}"#);
    assert!(variables.expand("$other").is_err());
}

#[test]
fn ratio_skips_a_peer_without_the_feature_but_not_one_that_failed() {
    let time = Cell::Milliseconds;
    assert_eq!(ratio(&[time(2.0), time(8.0), time(6.0)]), Some(3.0));
    assert_eq!(ratio(&[time(2.0), Cell::Absent, time(8.0)]), Some(4.0));
    assert_eq!(ratio(&[time(2.0), Cell::Failed, time(8.0)]), None);
}
