//! Dates the build, and links the unwinder statically so that the binary needs only libc.
//!
//! Both belong to the root package: here they rebuild none of the workspace's crates.

use std::path::Path;
use std::process::Command;
use std::time::UNIX_EPOCH;
use std::{env, fs, io};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    watch_sources()?;
    println!("cargo:rerun-if-env-changed=SOURCE_DATE_EPOCH");
    let seconds: u32 = match env::var("SOURCE_DATE_EPOCH") {
        Ok(text) if !text.is_empty() => text
            .parse()
            .map_err(|_| format!("SOURCE_DATE_EPOCH: `{text}` is not a number of seconds"))?,
        _ => match commit_seconds() {
            Some(seconds) => seconds,
            None => UNIX_EPOCH.elapsed()?.as_secs().try_into()?,
        },
    };
    println!("cargo:rustc-env=BUILD_EPOCH={seconds}");
    link_unwinder();
    Ok(())
}

/// Renews the date only when the binary's sources change, so that a commit alone rebuilds nothing.
fn watch_sources() -> io::Result<()> {
    for path in ["Cargo.lock", "Cargo.toml", "proto", "src/ui/dist", "src/ui/lib.rs"] {
        println!("cargo:rerun-if-changed={path}");
    }
    for entry in fs::read_dir("src")? {
        let path = entry?.path();
        // The rest of `src/ui` is TypeScript and its packages, which are not in the binary.
        if !path.ends_with("ui") {
            println!("cargo:rerun-if-changed={}", path.display());
        }
    }
    Ok(())
}

/// Returns the time of the checked-out commit, or `None` if the sources are not exactly a commit.
fn commit_seconds() -> Option<u32> {
    // Otherwise Git would answer for any repository that the sources were unpacked in.
    if !Path::new(".git").exists() {
        return None;
    }
    let changes = output("git", &["--no-optional-locks", "status", "--porcelain", "-uno"])?;
    let time = output("git", &["log", "-1", "--no-show-signature", "--format=%ct"])?;
    time.parse().ok().filter(|_| changes.is_empty())
}

/// Links GCC's static unwinder, as `gcc -static-libgcc` does, so that the linker drops `libgcc_s`.
///
/// Its symbols stay private. A PKCS #11 module that is written in C++ loads its own unwinder, and
/// no exception or panic crosses the C interface between the two.
fn link_unwinder() {
    let is = |name: &str, value: &str| env::var(name).is_ok_and(|found| found == value);
    let is_static = env::var("CARGO_CFG_TARGET_FEATURE").is_ok_and(|on| on.contains("crt-static"));
    if !is("CARGO_CFG_TARGET_OS", "linux") || !is("CARGO_CFG_TARGET_ENV", "gnu") || is_static {
        return;
    }
    let linker = env::var("RUSTC_LINKER").unwrap_or_else(|_| "cc".to_owned());
    let archive = output(&linker, &["-print-file-name=libgcc_eh.a"]);
    if archive.is_some_and(|path| Path::new(&path).is_file()) {
        // The whole archive, because the standard library comes after it on the linker's line.
        println!("cargo:rustc-link-lib=static:-bundle,+whole-archive=gcc_eh");
    } else {
        println!("cargo:warning=`{linker}` has no libgcc_eh.a, so the binary may need libgcc_s");
    }
}

/// Returns what a command prints, or `None` if it is missing or fails.
fn output(program: &str, arguments: &[&str]) -> Option<String> {
    let output = Command::new(program).args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
