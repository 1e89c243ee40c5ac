//! The terminal's modes.

use rustix::stdio::stdin;
use rustix::termios::{
    LocalModes, OptionalActions, SpecialCodeIndex, Termios, tcgetattr, tcsetattr,
};

/// While it lives, a terminal on standard input shows nothing that is typed, and delivers each key
/// at once. Ctrl-C is a key like any other.
pub struct HiddenInput(Termios);

impl HiddenInput {
    /// Returns `None` if standard input is not a terminal.
    pub fn begin() -> Option<Self> {
        let before = tcgetattr(stdin()).ok()?;
        let mut silent = before.clone();
        silent
            .local_modes
            .remove(LocalModes::ECHO | LocalModes::ECHONL | LocalModes::ICANON | LocalModes::ISIG);
        silent.special_codes[SpecialCodeIndex::VMIN] = 1;
        silent.special_codes[SpecialCodeIndex::VTIME] = 0;
        tcsetattr(stdin(), OptionalActions::Flush, &silent).ok()?;
        Some(Self(before))
    }
}

impl Drop for HiddenInput {
    fn drop(&mut self) {
        // It worked a moment ago; if it does not, there is nothing else to try.
        let _: Result<(), _> = tcsetattr(stdin(), OptionalActions::Now, &self.0);
    }
}
