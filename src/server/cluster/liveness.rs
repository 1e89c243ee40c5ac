//! Liveness connections, whose closing tells other nodes immediately that this process has exited.
//!
//! The kernel closes a killed process's files only after it has freed its memory, which takes about
//! a tenth of a second per gigabyte. A thread with its own file descriptor table closes its files
//! earlier, as it exits. So each liveness connection belongs to such a thread.

use std::collections::BTreeMap;
use std::io::{self, Read as _, Write as _};
use std::net::TcpStream;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use rustls::ClientConnection;
use strongroom_base::platform::entrust_to_thread;
use strongroom_storage::raft::NodeInfo;

use super::dial::Dialler;

/// This node's connections of that kind.
pub struct Liveness {
    dialler: Arc<Dialler>,
    shown: BTreeMap<u64, JoinHandle<()>>,
    is_possible: bool,
}

impl Liveness {
    pub(super) fn new(dialler: Arc<Dialler>) -> Self {
        Self { dialler, shown: BTreeMap::new(), is_possible: true }
    }

    /// Connects to those of `nodes` that have no such connection. Where one cannot be made, the next
    /// call tries again.
    pub async fn show(&mut self, nodes: impl IntoIterator<Item = (u64, NodeInfo)>) {
        self.shown.retain(|_, thread| !thread.is_finished());
        for (node, info) in nodes {
            // A removed node would be refused each time.
            let is_removed = *self.dialler.removed().borrow();
            if !self.is_possible || is_removed || self.shown.contains_key(&node) {
                continue;
            }
            let Ok((tcp, tls)) = self.dialler.present(node, &info).await else { continue };
            let entrusted = move || entrust_to_thread(tcp, |tcp| drop(beat(tcp, tls)));
            match tokio::task::spawn_blocking(entrusted).await {
                Ok(Ok(thread)) => drop(self.shown.insert(node, thread)),
                // As in a sandbox that does not know the call.
                Ok(Err(error)) => {
                    tracing::debug!(%error, "liveness connections are unavailable, so other nodes \
                         will detect this process's exit later");
                    self.is_possible = false;
                }
                Err(_) => return,
            }
        }
    }
}

/// Says again and again that the process is there, until the other end closes the connection or is gone.
fn beat(mut tcp: TcpStream, mut tls: ClientConnection) -> io::Result<()> {
    tcp.set_read_timeout(Some(BEAT))?;
    let mut stream = rustls::Stream::new(&mut tls, &mut tcp);
    loop {
        stream.write_all(&[0])?;
        stream.flush()?;
        match stream.read(&mut [0]) {
            Ok(0) => return Ok(()),
            Ok(_) => {}
            Err(error) if is_timeout(&error) => {}
            Err(error) => return Err(error),
        }
    }
}

fn is_timeout(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut)
}

/// Shorter than any proxy lets a connection be silent.
pub(super) const BEAT: Duration = Duration::from_secs(10);

#[cfg(test)]
mod tests;
