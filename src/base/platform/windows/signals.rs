//! The console's events, under the names of the signals that they resemble.

use std::str::FromStr;
use std::{fmt, io};

use tokio::signal::windows::{
    CtrlBreak, CtrlC, CtrlClose, CtrlShutdown, ctrl_break, ctrl_c, ctrl_close, ctrl_shutdown,
};

use crate::platform::Received;

/// The signals that the supervisor of `run` and of the agent knows, with Linux's numbers.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Signal {
    SIGHUP = 1,
    SIGINT = 2,
    SIGQUIT = 3,
    SIGKILL = 9,
    SIGTERM = 15,
}

/// A child can only be ended, so only the signals that ask for nothing else can be configured.
impl FromStr for Signal {
    type Err = io::Error;

    fn from_str(name: &str) -> io::Result<Self> {
        match name {
            "SIGKILL" => Ok(Self::SIGKILL),
            "SIGTERM" => Ok(Self::SIGTERM),
            _ => Err(crate::platform::unsupported(name)),
        }
    }
}

impl fmt::Display for Signal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

pub struct SignalStream(Events);

enum Events {
    None,
    Interrupt(CtrlC),
    Terminate(CtrlBreak, CtrlClose, CtrlShutdown),
}

impl SignalStream {
    /// No event asks for a reload.
    pub fn hang_up() -> io::Result<Self> {
        Ok(Self(Events::None))
    }

    pub fn hang_up_unless_ignored() -> io::Result<Option<Self>> {
        Ok(None)
    }

    pub fn interrupt() -> io::Result<Self> {
        Ok(Self(Events::Interrupt(ctrl_c()?)))
    }

    pub fn terminate() -> io::Result<Self> {
        Ok(Self(Events::Terminate(ctrl_break()?, ctrl_close()?, ctrl_shutdown()?)))
    }

    pub async fn recv(&mut self) -> Option<()> {
        match &mut self.0 {
            Events::None => std::future::pending().await,
            Events::Interrupt(key) => key.recv().await,
            Events::Terminate(key, close, shutdown) => tokio::select! {
                event = key.recv() => event,
                event = close.recv() => event,
                event = shutdown.recv() => event,
            },
        }
    }
}

/// The console sends its events to every process that is attached to it, so none is passed on.
pub struct ForwardedSignals {
    interrupt: CtrlC,
    quit: CtrlBreak,
    close: CtrlClose,
}

impl ForwardedSignals {
    pub fn listen() -> io::Result<Self> {
        Ok(Self { interrupt: ctrl_c()?, quit: ctrl_break()?, close: ctrl_close()? })
    }

    pub async fn next(&mut self) -> Received {
        let signal = tokio::select! {
            Some(()) = self.interrupt.recv() => Signal::SIGINT,
            Some(()) = self.quit.recv() => Signal::SIGQUIT,
            Some(()) = self.close.recv() => Signal::SIGTERM,
            else => std::future::pending().await,
        };
        Received { signal, is_from_terminal: true }
    }
}
