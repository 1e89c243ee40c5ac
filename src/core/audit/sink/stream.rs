//! Writes to a byte stream with a time limit, so that a stalled reader cannot block a device
//! forever.

use std::io::{self, Write};

use strongroom_base::platform::{self, AsFile};

use super::{Sink, Unwritten};

/// The process's own.
pub(super) enum Standard {
    Error,
    Output,
}

impl Sink for Standard {
    fn write(&mut self, lines: &[String]) -> Result<(), Unwritten> {
        let bytes = lines.concat();
        match self {
            Self::Error => write_all(&mut io::stderr().lock(), io::stderr(), bytes.as_bytes()),
            Self::Output => write_all(&mut io::stdout().lock(), io::stdout(), bytes.as_bytes()),
        }
        .map_err(|(written, error)| Unwritten { accepted: 0, partial: written > 0, error })
    }
}

/// Writes all of it, waiting at most [`super::WAIT_MAX`] each time that no room is left. Also how
/// much is written where it fails.
pub(super) fn write_all(
    to: &mut impl Write,
    descriptor: impl AsFile,
    mut bytes: &[u8],
) -> Result<(), (usize, io::Error)> {
    let mut written = 0;
    while !bytes.is_empty() {
        match to.write(bytes) {
            Ok(0) => return Err((written, io::ErrorKind::WriteZero.into())),
            Ok(count) => {
                written += count;
                bytes = bytes.get(count..).unwrap_or_default();
            }
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                match platform::wait_writable(&descriptor, super::WAIT_MAX) {
                    Ok(true) => {}
                    Ok(false) => {
                        let text = "cannot write the record: the reader has stopped reading";
                        return Err((written, io::Error::new(io::ErrorKind::TimedOut, text)));
                    }
                    Err(error) => return Err((written, error)),
                }
            }
            Err(error) => return Err((written, error)),
        }
    }
    to.flush().map_err(|error| (written, error))
}
