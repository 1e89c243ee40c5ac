use super::*;

#[test]
fn a_copy_gives_the_lines_of_the_original_however_it_was_saved() {
    let windows = "\u{feff}{\"a\":\"\u{10a}\"}\r\n{}\r\n";
    for saved in [
        "{\"a\":\"\u{10a}\"}\n{}".as_bytes().to_vec(),
        windows.as_bytes().to_vec(),
        windows.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        windows.encode_utf16().flat_map(u16::to_be_bytes).collect(),
    ] {
        let mut lines = Vec::new();
        let mut each = |_: &str, _: u64, line: &[u8]| lines.push(line.to_vec());
        decompress("log", saved.as_slice(), &mut each).unwrap();
        assert_eq!(lines, ["{\"a\":\"\u{10a}\"}".as_bytes(), b"{}".as_slice()], "{saved:?}");
    }
}
