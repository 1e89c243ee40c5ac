//! Receives the signals that reload and stop the server.

use std::io;

use strongroom_base::platform::SignalStream;

/// What the operating system tells the process. From when it is made, none of these signals ends
/// the process by itself.
pub struct Signals {
    hang_up: SignalStream,
    interrupt: SignalStream,
    terminate: SignalStream,
}

/// What a signal asks for.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum SignalAction {
    /// SIGINT or SIGTERM.
    End,
    /// SIGHUP.
    Reload,
}

impl Signals {
    /// Must be called within a runtime.
    ///
    /// # Errors
    /// Where signals cannot be received.
    pub fn new() -> io::Result<Self> {
        Ok(Self {
            hang_up: SignalStream::hang_up()?,
            interrupt: SignalStream::interrupt()?,
            terminate: SignalStream::terminate()?,
        })
    }

    pub async fn next(&mut self) -> SignalAction {
        tokio::select! {
            _ = self.hang_up.recv() => SignalAction::Reload,
            _ = self.interrupt.recv() => SignalAction::End,
            _ = self.terminate.recv() => SignalAction::End,
        }
    }

    /// Passes over SIGHUP.
    pub async fn end(&mut self) {
        while self.next().await != SignalAction::End {}
    }

    /// SIGINT alone.
    pub async fn interrupt(&mut self) {
        // `None` only where nothing can come any more.
        if self.interrupt.recv().await.is_none() {
            std::future::pending::<()>().await;
        }
    }
}
