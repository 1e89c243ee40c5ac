//! What `build.rs` does for release builds alone.

#[path = "../../deploy/packaging/function_order.rs"]
mod build;

use std::fs;
use std::path::Path;
use std::process::Command;

use build::link_argument;

const V0: &str = "-Csymbol-mangling-version=v0";
const GNU_LD: &str = "-Clink-arg=-fuse-ld=bfd";
const USUAL: &str = "-Cdebuginfo=0";
const LISTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/deploy/packaging/hot-functions");

#[test]
fn functions_lie_in_the_order_of_the_list_and_before_the_others() {
    let folder = tempfile::Builder::new().prefix("a b,").tempdir().unwrap();
    let folder = folder.path();
    let [a, b, c, d] = ["a", "b", "c", "d"]
        .map(|name| format!("#[inline(never)] fn {name}() {{ std::hint::black_box('{name}'); }}"));
    let source = format!("{a} {b} #[cold] {c} {d} fn main() {{ a(); b(); c(); d() }}");
    fs::write(folder.join("p.rs"), source).unwrap();
    for (file, name) in [("legacy.txt", "_ZN1p1@17h*\n"), ("v0.txt", "_RNvCs*_1p1@*\n")] {
        let names = ["d", "c", "x", "b"].map(|function| name.replace('@', function));
        fs::write(folder.join(file), format!("# (A comment.)\n\n{}", names.concat())).unwrap();
    }
    let run = |command: &[&str]| output(Command::new("env").args(command).current_dir(folder));
    for flag in [USUAL, V0, GNU_LD] {
        let argument = link_argument(&["rustc", flag].map(Into::into), folder, folder).unwrap();
        run(&["rustc", "-O", flag, &format!("-Clink-arg={argument}"), "p.rs"]);
        let symbols = run(&["nm", "--demangle", "--numeric-sort", "p"]);
        let order = symbols.lines().filter_map(|line| Some(line.split_once(" p::")?.1));
        assert_eq!(order.take(3).collect::<String>(), "dcb", "{flag}");
        run(&["strip", "p"]);
        run(&["./p"]);
    }
}

#[test]
fn linkers_take_both_lists() {
    for flags in [[USUAL, USUAL], [USUAL, GNU_LD], [V0, USUAL], [V0, GNU_LD]] {
        let folder = tempfile::tempdir().unwrap();
        let rustc = ["rustc", flags[0], flags[1]].map(Into::into);
        link_argument(&rustc, Path::new(LISTS), folder.path()).unwrap();
    }
}

#[test]
fn each_list_names_the_allocator_in_its_own_mangling() {
    for (file, start) in [("legacy.txt", "_ZN"), ("v0.txt", "_RNvNtCs*_")] {
        let list = fs::read_to_string(Path::new(LISTS).join(file)).unwrap();
        let name = format!("\n{start}10strongroom9allocator4free");
        assert!(list.contains(&name), "{file}: run benches/hot");
    }
}

#[test]
fn a_linker_that_refuses_the_script_is_not_given_it() {
    let folder = tempfile::tempdir().unwrap();
    let rustc = ["rustc", "-Clinker=false"].map(Into::into);
    let error = link_argument(&rustc, Path::new(LISTS), folder.path()).unwrap_err();
    assert!(error.to_string().contains("function_order.ld"), "{error}");
}

fn output(command: &mut Command) -> String {
    let done = command.output().unwrap();
    assert!(done.status.success(), "{command:?}: {}", String::from_utf8_lossy(&done.stderr));
    String::from_utf8(done.stdout).unwrap()
}
