//! Reads a line from the terminal, with or without echoing it.

use std::io::{self, Read};

use strongroom_base::platform::HiddenInput;
use strongroom_base::secret::Secret;
use zeroize::Zeroize as _;

/// Hides what is typed while it reads, where standard input is a terminal.
///
/// Signals are off meanwhile and Ctrl-C is read as a key: a signal would end the process with the
/// terminal still silent.
pub(super) fn hidden_line(input: &mut dyn Read) -> io::Result<Secret<String>> {
    let _echo = HiddenInput::begin();
    read_keys(input)
}

/// Reads a line, which the terminal shows as it is typed.
pub(super) fn read_keys(input: &mut dyn Read) -> io::Result<Secret<String>> {
    let mut line = Vec::new();
    let mut key = [0];
    let result = loop {
        if input.read(&mut key)? == 0 {
            break Ok(());
        }
        match key {
            [b'\r' | b'\n' | END_OF_TRANSMISSION] => break Ok(()),
            [INTERRUPT] => break Err(io::Error::new(io::ErrorKind::Interrupted, "interrupted")),
            [BACKSPACE | DELETE] => {
                let _: Option<u8> = line.pop();
            }
            [LINE_KILL] => line.zeroize(),
            [key] => line.push(key),
        }
    };
    let text = result.and_then(|()| {
        std::str::from_utf8(&line)
            .map(|text| Secret::new(text.to_owned()))
            .map_err(|_| io::Error::other("the input is not valid UTF-8"))
    });
    line.zeroize();
    text
}

const INTERRUPT: u8 = 0x03;
const END_OF_TRANSMISSION: u8 = 0x04;
const BACKSPACE: u8 = 0x08;
const LINE_KILL: u8 = 0x15;
const DELETE: u8 = 0x7f;

#[cfg(test)]
mod tests;
