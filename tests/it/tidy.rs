//! Properties of the source itself.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// Who may make a `Ciphertext` of bytes: the barrier, which has sealed them, and what reads back
/// what it sealed.
const MAY_CALL_FROM_SEALED: &[&str] =
    &["src/base/record", "src/base/record.rs", "src/core/barrier", "src/storage"];

/// Files with `unsafe` code. Each says in an expectation why, or the module above it does.
const MAY_BE_UNSAFE: &[&str] = &[
    "benches/requests/allocated.rs",
    "src/base/allocator.rs",
    "src/allocator/mod.rs",
    "src/allocator/tests.rs",
    "src/base/allocator/stack.rs",
    "src/base/allocator/tests.rs",
    "src/base/crypto/hash/tests.rs",
    "src/base/crypto/memory.rs",
    "src/base/platform/linux.rs",
    "src/base/platform/not_linux.rs",
    "src/base/platform/unix/memory.rs",
    "src/base/platform/unix/signals.rs",
    "src/base/platform/unix/system.rs",
    "src/base/platform/windows/acl.rs",
    "src/base/platform/windows/files.rs",
    "src/base/platform/windows/memory.rs",
    "src/base/platform/windows/mod.rs",
    "src/base/platform/windows/process.rs",
    "src/base/platform/windows/system.rs",
    "src/base/platform/windows/terminal.rs",
    "src/engines/transit/rsa.rs",
    "src/base/secret/tests.rs",
    "src/storage/store/state/lmdb.rs",
];

const FILE_LINES_MAX: usize = 600;

#[test]
fn threads_are_started_in_one_place() {
    for (file, text) in sources() {
        // On Windows, `run_main` replaces the first thread, whose stack is not wiped either.
        let free = [
            "src/cli",
            "src/base/threads",
            "src/base/threads.rs",
            "src/base/platform/windows/system.rs",
        ];
        let is_free = is_in(&file, &free) || is_test(&file);
        for way in ["thread::Builder", "thread::spawn", "new_multi_thread"] {
            assert!(
                is_free || !text.contains(way),
                "{}: use `crate::threads`, not `{way}`: its stack would not be wiped",
                file.display(),
            );
        }
    }
}

/// Only `tests/platforms` compiles for other systems, and it is not part of the gate.
#[test]
fn only_the_platform_module_uses_an_operating_systems_own_interfaces() {
    let signs = [
        "std::os::",
        "libc::",
        "nix::",
        "rustix::",
        "signal_hook",
        "signal::unix",
        "windows_sys",
        "net::Unix",
    ];
    for (file, text) in sources() {
        // `operator diagnose` is compiled only on Linux, as are the tests.
        if is_in(&file, &["src/base/platform", "src/diagnose"]) || is_test(&file) {
            continue;
        }
        let product = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
        for sign in signs {
            let is_word = |(at, _)| !product[..at].ends_with(char::is_alphanumeric);
            assert!(
                !product.match_indices(sign).any(is_word),
                "{}: use `strongroom_base::platform`, not `{sign}`",
                file.display(),
            );
        }
    }
}

fn is_test(file: &Path) -> bool {
    file.file_stem().is_some_and(|stem| stem == "tests")
        || file.components().any(|part| part.as_os_str() == "tests")
}

#[test]
fn only_those_who_read_ciphertext_back_make_it_of_bytes() {
    for (file, text) in sources() {
        if text.contains("Ciphertext::from_sealed") {
            assert!(
                is_in(&file, MAY_CALL_FROM_SEALED),
                "{}: it may not call `Ciphertext::from_sealed`: plaintext could pass",
                file.display(),
            );
        }
    }
}

#[test]
fn unsafe_is_only_where_it_was_reviewed() {
    // Not the lint alone: a module has the expectation of the one above it.
    let signs = ["_code", " {", " fn ", " impl", " extern "].map(|rest| ["unsafe", rest].concat());
    let ban = ["forbid(unsafe", "_code)"].concat();
    let found: BTreeSet<String> = all_rust()
        .into_iter()
        .map(|(file, text)| (file, text.replace(&ban, "")))
        .filter(|(_, text)| signs.iter().any(|sign| text.contains(sign)))
        .map(|(file, _)| file.strip_prefix(root()).unwrap().to_str().unwrap().to_owned())
        .collect();
    assert_eq!(found, MAY_BE_UNSAFE.iter().map(|file| (*file).to_owned()).collect());
}

/// Logs are read by many: they name mounts and request ids, never paths, leases, or what an
/// engine's backend or a client has said.
#[test]
fn what_serves_requests_logs_no_text_of_theirs() {
    for (file, source) in sources() {
        let file = file.display().to_string();
        let serves = [
            "src/core/pipeline/",
            "src/core/lease/",
            "src/server/leader/workers.rs",
            "src/server/leader/revoker.rs",
        ];
        if !serves.iter().any(|part| file.contains(part))
            && !file.ends_with("src/core/audit/broker.rs")
        {
            continue;
        }
        for call in source.split("tracing::").skip(1) {
            let call = call.split(");").next().unwrap_or_default();
            for told in [".path", "lease = ", "{error", "request.params", "text_of"] {
                assert!(!call.contains(told), "{file}: tells `{told}`: {call}");
            }
            let by_itself = call.contains("%error") && !file.ends_with("src/core/audit/broker.rs");
            assert!(!by_itself, "{file}: tells an error's text: {call}");
        }
    }
}

#[test]
fn files_are_short() {
    for (file, text) in sources() {
        let lines = text.lines().count();
        assert!(
            lines <= FILE_LINES_MAX,
            "{}: {lines} lines: find the second idea in it",
            file.display()
        );
    }
}

#[test]
fn source_has_no_leftovers() {
    // Put together here, so that this file does not find itself.
    let marks =
        [["TO", "DO"], ["FIX", "ME"], ["XX", "X"], ["#[ig", "nore"]].map(|mark| mark.concat());
    for (file, text) in all_rust() {
        for (number, line) in text.lines().enumerate() {
            for mark in &marks {
                assert!(!line.contains(mark), "{}:{}: `{mark}`", file.display(), number + 1);
            }
        }
    }
}

#[test]
fn every_test_file_runs() {
    let root = root().join("tests/it");
    for file in files(&root) {
        let module = if file.ends_with("mod.rs") { file.parent().unwrap() } else { &file };
        let (stem, parent) =
            (module.file_stem().unwrap().to_str().unwrap(), module.parent().unwrap());
        let declared = stem == "main"
            || [parent.join("main.rs"), parent.join("mod.rs"), parent.with_extension("rs")]
                .iter()
                .filter_map(|owner| fs::read_to_string(owner).ok())
                .any(|owner| owner.contains(&format!("mod {stem};")));
        assert!(declared, "{}: its `mod {stem};` is missing", file.display());
    }
}

#[test]
fn every_bad_input_has_tests_that_exist() {
    let list = fs::read_to_string(root().join("tests/bad-input.md")).unwrap();
    let mut checked = 0;
    for line in list.lines() {
        for (file, test) in line.split('`').filter_map(|word| word.split_once("::")) {
            let text = fs::read_to_string(root().join(file));
            let text = text.unwrap_or_else(|error| panic!("{line}: {error}"));
            let names = [format!("fn {test}("), format!("def {test}(")];
            assert!(names.iter().any(|name| text.contains(name)), "no test {file}::{test}");
            checked += 1;
        }
    }
    assert!(checked > 22, "{checked} tests");
}

fn sources() -> Vec<(PathBuf, String)> {
    read(files(&root().join("src")))
}

fn all_rust() -> Vec<(PathBuf, String)> {
    let folders = ["src", "tests", "chaos", "benches"];
    read(folders.iter().flat_map(|folder| files(&root().join(folder))).collect())
}

fn read(files: Vec<PathBuf>) -> Vec<(PathBuf, String)> {
    files.into_iter().map(|file| (file.clone(), fs::read_to_string(file).unwrap())).collect()
}

fn files(folder: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).into_iter().flatten() {
        let path = entry.unwrap().path();
        if path.is_dir() && !path.ends_with("target") {
            found.extend(files(&path));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(path);
        }
    }
    found
}

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn is_in(file: &Path, places: &[&str]) -> bool {
    places.iter().any(|place| file.starts_with(root().join(place)))
}
