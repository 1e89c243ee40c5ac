//! Receives signals.

use std::collections::VecDeque;
use std::io;

use libc::siginfo_t;
pub use nix::sys::signal::Signal;
use signal_hook::iterator::backend::SignalDelivery;
use signal_hook::iterator::exfiltrator::WithRawSiginfo;
use tokio::io::AsyncReadExt as _;
use tokio::net::UnixStream;
use tokio::signal::unix::{SignalKind, signal};

use crate::platform::Received;

/// The arrivals of one signal, which no longer ends the process. It must be made within a runtime.
pub struct SignalStream(tokio::signal::unix::Signal);

impl SignalStream {
    /// Listens for SIGHUP.
    pub fn hang_up() -> io::Result<Self> {
        signal(SignalKind::hangup()).map(Self)
    }

    /// Listens for SIGHUP, unless the process was started to ignore it, as `nohup` does.
    pub fn hang_up_unless_ignored() -> io::Result<Option<Self>> {
        (!is_ignored(libc::SIGHUP)).then(Self::hang_up).transpose()
    }

    /// Listens for SIGINT.
    pub fn interrupt() -> io::Result<Self> {
        signal(SignalKind::interrupt()).map(Self)
    }

    /// Listens for SIGTERM.
    pub fn terminate() -> io::Result<Self> {
        signal(SignalKind::terminate()).map(Self)
    }

    /// Waits for the next arrival, and returns `None` if there can be none. It is safe to cancel.
    pub async fn recv(&mut self) -> Option<()> {
        self.0.recv().await
    }
}

/// Receives the signals that a supervisor passes on to its program.
///
/// A terminal sends Ctrl-C to the whole foreground process group, so the program already has it,
/// and many programs take a second one as an order to stop without cleaning up. Tokio's signals do
/// not say who sent them, which is why this type does not use them.
pub struct ForwardedSignals {
    delivery: SignalDelivery<UnixStream, WithRawSiginfo>,
    received: VecDeque<Received>,
}

impl ForwardedSignals {
    /// Installs the handlers. It must be called within a runtime.
    pub fn listen() -> io::Result<Self> {
        let (reader, writer) = UnixStream::pair()?;
        // A handler would end the inheritance of an ignored signal, on which `nohup` relies.
        let numbers = FORWARDED.map(|signal| signal as i32);
        let numbers = numbers.into_iter().filter(|number| !is_ignored(*number));
        let delivery = SignalDelivery::with_pipe(reader, writer, WithRawSiginfo, numbers)?;
        Ok(Self { delivery, received: VecDeque::new() })
    }

    /// Waits for the next signal. It is safe to cancel.
    pub async fn next(&mut self) -> Received {
        loop {
            self.received.extend(self.delivery.pending().filter_map(|info| received(&info)));
            if let Some(received) = self.received.pop_front() {
                return received;
            }
            if self.delivery.get_read_mut().read_u8().await.is_err() {
                return std::future::pending().await;
            }
        }
    }
}

fn received(info: &siginfo_t) -> Option<Received> {
    let signal = Signal::try_from(info.si_signo).ok()?;
    // The kernel sends a hangup to the session's leader alone, so that is always passed on.
    let is_for_group = matches!(signal, Signal::SIGINT | Signal::SIGQUIT | Signal::SIGWINCH);
    #[cfg(target_os = "linux")]
    let is_from_kernel = info.si_code == libc::SI_KERNEL;
    #[cfg(not(target_os = "linux"))]
    let is_from_kernel = info.si_pid == 0;
    Some(Received { signal, is_from_terminal: is_for_group && is_from_kernel })
}

#[expect(unsafe_code, reason = "no library of ours reads a signal's action without setting it")]
fn is_ignored(number: i32) -> bool {
    // SAFETY: zeros are a valid action, and without a new action the call only fills in the old.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        libc::sigaction(number, std::ptr::null(), &raw mut action) == 0
            && action.sa_sigaction == libc::SIG_IGN
    }
}

const FORWARDED: [Signal; 8] = [
    Signal::SIGHUP,
    Signal::SIGINT,
    Signal::SIGQUIT,
    Signal::SIGTERM,
    Signal::SIGUSR1,
    Signal::SIGUSR2,
    Signal::SIGALRM,
    Signal::SIGWINCH,
];
