//! The platform API on Linux and macOS.

pub(super) mod files;
pub(super) mod memory;
pub(super) mod process;
pub(super) mod signals;
pub(super) mod sockets;
pub(super) mod system;
pub(super) mod terminal;
