//! Counts of a run under valgrind, beside those on record.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::process::Command;

use crate::COUNTED;

/// What may be more without a reason: counts differ a little from run to run.
const MORE_MAX: f64 = 1.05;
/// For instructions and bytes of another compiler than those on record are of: it lays out futures otherwise.
const MORE_OF_ANOTHER_COMPILER_MAX: f64 = 1.5;

/// Exits with 1 where a request costs more than is on record, or less: what a record has to spare
/// could be lost again unnoticed.
pub(crate) fn compare() {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("benches/requests/costs.tsv");
    let known = fs::read_to_string(&file).unwrap_or_default();
    let compiler = compiler();
    let is_same_compiler = known.starts_with(&compiler);
    let compiled_max = if is_same_compiler { MORE_MAX } else { MORE_OF_ANOTHER_COMPILER_MAX };
    let more_max =
        [("instructions", compiled_max), ("allocations", MORE_MAX), ("bytes", compiled_max)];
    let known: BTreeMap<&str, Vec<f64>> = known
        .lines()
        .skip(2)
        .filter_map(|line| {
            let (name, numbers) = line.split_once('\t')?;
            Some((name, numbers.split('\t').filter_map(|number| number.parse().ok()).collect()))
        })
        .collect();
    let mut text = format!("{compiler}request\tinstructions\tallocations\tbytes\n");
    let (mut has_more, mut has_less) = (false, false);
    for (name, count) in count() {
        writeln!(text, "{name}\t{}\t{}\t{}", count[0], count[1], count[2]).unwrap();
        for ((what, more_max), (now, number)) in more_max.iter().zip(count.iter().zip(0..)) {
            let before = known.get(name.as_str()).and_then(|known| known.get(number)).copied();
            let before = before.unwrap_or_default();
            let now = *now as f64;
            println!("{name:<14} {now:>9} {what}, {:+.1} %", 100.0 * (now / before - 1.0));
            has_more |= now > before * more_max;
            has_less |= is_same_compiler && before > now * more_max;
        }
    }
    if std::env::var_os("STRONGROOM_WRITE_COSTS").is_some() {
        fs::write(file, text).unwrap();
    } else if has_more {
        println!("A request costs more than benches/requests/costs.tsv says.");
        println!("Find out why; or say why in a commit that sets STRONGROOM_WRITE_COSTS=1's.");
        std::process::exit(1);
    } else if has_less {
        println!("A request costs less than benches/requests/costs.tsv says.");
        println!("Put that on record with STRONGROOM_WRITE_COSTS=1, so that it stays so.");
        std::process::exit(1);
    }
}

/// Its version, a line.
fn compiler() -> String {
    let done = Command::new("rustc").arg("--version").output().expect("rustc is installed");
    String::from_utf8(done.stdout).unwrap()
}

/// Of one request: instructions, allocations, and their bytes.
fn count() -> Vec<(String, [u64; 3])> {
    let folder = tempfile::tempdir().unwrap();
    let profile = folder.path().join("profile");
    let done = Command::new("valgrind")
        .args(["--tool=callgrind", "--compress-strings=no", "--compress-pos=no"])
        .args(["--toggle-collect=requests::counted", "--dump-after=requests::counted"])
        // Else the calls of other threads count, as far as they have come.
        .arg("--separate-threads=yes")
        .arg(format!("--callgrind-out-file={}", profile.display()))
        .arg(std::env::current_exe().unwrap())
        .arg("counted")
        .output()
        .expect("valgrind is installed");
    assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
    let printed = String::from_utf8(done.stdout).unwrap();
    let read = |(line, number): (&str, usize)| {
        let (name, bytes) = line.split_once('\t').unwrap();
        let part = fs::read_to_string(profile.with_extension(format!("{number}-01"))).unwrap();
        let sums = [instructions(&part), allocations(&part), bytes.parse().unwrap()];
        (name.to_owned(), sums.map(|sum| sum / COUNTED as u64))
    };
    printed.lines().zip((2..).step_by(2)).map(read).collect()
}

fn instructions(profile: &str) -> u64 {
    let sum = profile.lines().find_map(|line| line.strip_prefix("summary: "));
    sum.and_then(|sum| sum.trim().parse().ok()).expect("a summary")
}

/// Calls of the functions that give memory.
fn allocations(profile: &str) -> u64 {
    let (mut calls, mut gives) = (0, false);
    for line in profile.lines() {
        if let Some(name) = line.strip_prefix("cfn=") {
            gives = ["malloc", "calloc", "realloc", "posix_memalign"].contains(&name);
        } else if let Some(numbers) = line.strip_prefix("calls=").filter(|_| gives) {
            let number = numbers.split_whitespace().next().and_then(|number| number.parse().ok());
            calls += number.unwrap_or(0);
        }
    }
    calls
}
