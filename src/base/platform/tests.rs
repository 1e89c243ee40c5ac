use std::fs;
use std::io::Write as _;

use super::*;

#[test]
fn an_existing_file_is_treated_as_asked() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("file");
    for (if_exists, expected) in [
        (IfExists::Fail, "old"),
        (IfExists::Truncate, "n"),
        (IfExists::Append, "oldn"),
        (IfExists::Keep, "nld"),
    ] {
        let mut created = create_private_file(&path, if_exists).unwrap();
        assert_eq!(access_of(&created.metadata().unwrap()).mode, 0o600, "{if_exists:?}");
        created.write_all(b"old").unwrap();
        let written = create_private_file(&path, if_exists).and_then(|mut file| file.write(b"n"));
        assert_eq!(written.is_err(), if_exists == IfExists::Fail, "{if_exists:?}");
        assert_eq!(fs::read_to_string(&path).unwrap(), expected, "{if_exists:?}");
        fs::remove_file(&path).unwrap();
        assert!(is_deleted(&created).unwrap(), "{if_exists:?}");
    }
}

#[test]
fn linux_refuses_nothing() {
    require(Needs::Unix, "a setting").unwrap();
    require(Needs::Linux, "a setting").unwrap();
}
