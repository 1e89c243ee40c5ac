//! The console's modes.

use std::io;
use std::os::windows::io::AsRawHandle;

use windows_sys::Win32::System::Console::{
    CONSOLE_MODE, ENABLE_ECHO_INPUT, ENABLE_LINE_INPUT, ENABLE_PROCESSED_INPUT,
    ENABLE_VIRTUAL_TERMINAL_PROCESSING, GetConsoleMode, SetConsoleMode,
};

pub struct HiddenInput(CONSOLE_MODE);

impl HiddenInput {
    pub fn begin() -> Option<Self> {
        let cooked = ENABLE_ECHO_INPUT | ENABLE_LINE_INPUT | ENABLE_PROCESSED_INPUT;
        change_mode(&io::stdin(), |mode| mode & !cooked).map(Self)
    }
}

impl Drop for HiddenInput {
    fn drop(&mut self) {
        change_mode(&io::stdin(), |_| self.0);
    }
}

/// Without this, the classic console prints the codes of colours as text.
pub(super) fn enable_escape_sequences() {
    change_mode(&io::stdout(), |mode| mode | ENABLE_VIRTUAL_TERMINAL_PROCESSING);
    change_mode(&io::stderr(), |mode| mode | ENABLE_VIRTUAL_TERMINAL_PROCESSING);
}

/// Returns the old mode, or `None` if the stream is not a console.
fn change_mode(
    stream: &impl AsRawHandle,
    change: impl FnOnce(CONSOLE_MODE) -> CONSOLE_MODE,
) -> Option<CONSOLE_MODE> {
    let (handle, mut mode) = (stream.as_raw_handle(), 0);
    // SAFETY: both calls fail for a handle that is not a console's.
    let is_changed = unsafe {
        GetConsoleMode(handle, &raw mut mode) != 0 && SetConsoleMode(handle, change(mode)) != 0
    };
    is_changed.then_some(mode)
}
