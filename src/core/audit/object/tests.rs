use proptest::prelude::*;
use serde_json::json;

use super::*;

proptest! {
    #[test]
    fn an_object_is_what_serde_json_writes(name in "\\?(?s:.){0,8}", text in "(?s:.){0,80}") {
        let mut line = Vec::new();
        Object::write(&mut line, |object| {
            object.text_unless_empty("absent", "");
            object.object("empty", |_| ());
            object.text("text", &text);
            object.object("inner", |inner| inner.value("number", &7));
            write_array(object.escaped_member(&name), [text.as_str(), "b"], write_text);
        });
        let expected =
            json!({ "empty": {}, "text": text, "inner": { "number": 7 }, name: [text, "b"] });
        prop_assert_eq!(String::from_utf8(line).unwrap(), expected.to_string());
    }
}
