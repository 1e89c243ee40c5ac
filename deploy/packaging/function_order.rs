//! Part of `build.rs`: has the linker put the functions that run under load side by side (*function ordering*).
//! Strewn among the others, they lie on thousands of pages, presumably more than the TLB holds.
//!
//! `benches/hot` writes the lists. A name that is missing there, or is no longer the program's, costs only speed.

use std::path::Path;
use std::process::Command;
use std::{fs, io};

/// Writes a linker script into `folder`, of the one of `lists` that fits the compiler's mangling of names.
/// Returns the linker's argument for it. `rustc` is the compiler with its arguments.
///
/// # Errors
/// Where an empty program cannot be linked with it: lld and GNU ld take such a script, gold does not.
pub(crate) fn link_argument(rustc: &[String], lists: &Path, folder: &Path) -> io::Result<String> {
    let is_legacy =
        String::from_utf8_lossy(&probe(rustc, "--emit=asm", folder)?).contains("_ZN5probe");
    let list = fs::read_to_string(lists.join(if is_legacy { "legacy.txt" } else { "v0.txt" }))?;
    let file = folder.join("function_order.ld");
    fs::write(&file, script(&list))?;
    let argument = format!("-T{}", file.display());
    probe(rustc, &format!("-Clink-arg={argument}"), folder)?;
    Ok(argument)
}

/// Not lld's `--symbol-ordering-file`: that takes whole names, whose hashes differ from build to build.
fn script(list: &str) -> String {
    let names = list.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    // What is `#[cold]` to its author, such as the growth of a `Vec`, may run for every request.
    let sections: String =
        names.map(|name| format!("*(.text.{name} .text.unlikely.{name})\n")).collect();
    format!("SECTIONS {{ .text.hot : {{\n{sections}}} }} INSERT BEFORE .text;\n")
}

/// What the compiler makes of an empty program.
fn probe(rustc: &[String], argument: &str, folder: &Path) -> io::Result<Vec<u8>> {
    let (program, arguments) = rustc.split_first().ok_or(io::ErrorKind::InvalidInput)?;
    let (source, output) = (folder.join("probe.rs"), folder.join("probe"));
    // With a docstring, for who builds with `-Dmissing-docs`.
    fs::write(&source, "//! Nothing.\nfn main() {}")?;
    let mut command = Command::new(program);
    let done = command.args(arguments).arg(source).args([argument, "-o"]).arg(&output).output()?;
    if !done.status.success() {
        let log = folder.join("probe.log");
        fs::write(&log, done.stderr)?;
        return Err(io::Error::other(format!("`rustc {argument}` fails: see {}", log.display())));
    }
    fs::read(output)
}
