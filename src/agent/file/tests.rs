use std::os::unix::fs::PermissionsExt as _;

use super::*;

const ACCESS: Access = Access { mode: 0o660, owner: None, group: None };

#[test]
fn file_is_replaced_with_the_exact_mode() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("token");
    fs::write(&path, "a longer old text").unwrap();
    replace(&path, b"new", ACCESS).unwrap();
    assert_eq!(fs::read(&path).unwrap(), b"new");
    assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o660);
}

#[test]
fn failure_leaves_no_temporary_file() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("directory");
    fs::create_dir(&path).unwrap();
    assert!(replace(&path, b"new", ACCESS).is_err());
    assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
}
