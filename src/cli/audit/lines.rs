//! Reads audit log files line by line.

use std::fs::File;
use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

use flate2::read::MultiGzDecoder;

use crate::failure::Failure;
use crate::io::Io;

/// Calls `each` with the file's name, the line's number and the line without its newline. `-` is
/// standard input. Gzipped input is recognized by its content and decompressed. A copy that was
/// saved with CRLF, a byte order mark or as UTF-16 gives the same lines as the original.
pub(super) fn each(
    files: &[PathBuf],
    io: &mut Io<'_>,
    mut each: impl FnMut(&str, u64, &[u8]),
) -> Result<(), Failure> {
    for path in files {
        let name = path.display().to_string();
        let failed = |error| Failure::local(format!("Error reading {name}: {error}"));
        if path.as_os_str() == "-" {
            decompress(&name, &mut *io.input, &mut each).map_err(failed)?;
        } else {
            let file = File::open(Path::new(path)).map_err(failed)?;
            decompress(&name, file, &mut each).map_err(failed)?;
        }
    }
    Ok(())
}

fn decompress(
    name: &str,
    mut from: impl Read,
    each: &mut impl FnMut(&str, u64, &[u8]),
) -> std::io::Result<()> {
    let mut magic = Vec::new();
    from.by_ref().take(2).read_to_end(&mut magic)?;
    let whole = magic.as_slice().chain(from);
    if magic == GZIP_MAGIC {
        read(name, &mut BufReader::new(MultiGzDecoder::new(whole)), each)
    } else {
        read(name, &mut BufReader::new(whole), each)
    }
}

/// Returns the error for input that holds nothing at all, such as the output of a failed `zcat`.
pub(super) fn empty(files: &[PathBuf]) -> Failure {
    let names: Vec<String> = files.iter().map(|file| file.display().to_string()).collect();
    Failure::local(format!("there are no audit records in {}", names.join(", ")))
}

fn read(
    name: &str,
    from: &mut impl BufRead,
    each: &mut impl FnMut(&str, u64, &[u8]),
) -> std::io::Result<()> {
    let mut number = 0_u64;
    let mut line = Vec::new();
    let unit: Option<fn([u8; 2]) -> u16> = match from.fill_buf()? {
        [0xff, 0xfe, ..] => Some(u16::from_le_bytes),
        [0xfe, 0xff, ..] => Some(u16::from_be_bytes),
        _ => None,
    };
    loop {
        line.clear();
        let mut limited = from.by_ref().take(LINE_BYTES_MAX);
        let count = match unit {
            Some(unit) => read_utf16(&mut limited, unit, &mut line)?,
            None => limited.read_until(b'\n', &mut line)?,
        };
        if count == 0 {
            return Ok(());
        }
        number = number.saturating_add(1);
        let ends = line.last() == Some(&b'\n');
        if !ends && u64::try_from(count).is_ok_and(|count| count == LINE_BYTES_MAX) {
            let text = format!("line {number} is longer than {LINE_BYTES_MAX} bytes");
            return Err(std::io::Error::new(std::io::ErrorKind::InvalidData, text));
        }
        if ends {
            line.pop();
        }
        let text = line.strip_suffix(b"\r").unwrap_or(&line);
        // Files that were concatenated can each have a mark.
        each(name, number, text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(text));
    }
}

/// Appends a line of UTF-16 to `line` as UTF-8, and returns the number of bytes that it read.
fn read_utf16(
    from: &mut impl BufRead,
    unit: fn([u8; 2]) -> u16,
    line: &mut Vec<u8>,
) -> std::io::Result<usize> {
    let mut units = Vec::new();
    while units.last() != Some(&u16::from(b'\n')) && !from.fill_buf()?.is_empty() {
        let mut pair = [0; 2];
        from.read_exact(&mut pair)?;
        units.push(unit(pair));
    }
    line.extend_from_slice(String::from_utf16_lossy(&units).as_bytes());
    Ok(units.len() * 2)
}

/// RFC 1952, section 2.3.1.
const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];

/// More than a record of the largest request has.
const LINE_BYTES_MAX: u64 = 512 << 20;

#[cfg(test)]
mod tests;
