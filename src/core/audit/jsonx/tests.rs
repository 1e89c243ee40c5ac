use super::*;

#[test]
fn the_name_that_serde_json_reserves_is_a_name_like_any_other() {
    for (name, text) in [(NUMBER_MEMBER, "1"), (NUMBER_MEMBER, "x"), ("a", NUMBER_MEMBER)] {
        let json = format!(r#"{{"metadata":{{"{name}":"{text}_"}},"n":1.10}}"#);
        let expected = format!(
            "{BEGIN}<json:object name=\"metadata\"><json:string name=\"{name}\">{text}_\
             </json:string></json:object><json:number name=\"n\">1.10</json:number></json:object>"
        );
        assert_eq!(document(&json).unwrap(), expected);
    }
}
