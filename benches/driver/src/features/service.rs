//! Runs the external servers that some features need, such as PostgreSQL.

use std::fs;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use tempfile::TempDir;

use crate::nodes::free_port;

/// A server on a loopback port. It is killed when this is dropped.
pub(super) struct Service {
    pub(super) port: u16,
    process: Child,
    directory: TempDir,
}

impl Service {
    /// Runs `script PORT` in an empty directory, and waits until the port is bound.
    pub(super) async fn start(script: &Path) -> Result<Self, String> {
        let failed = |error: std::io::Error| format!("{}: {error}", script.display());
        let (port, directory) = (free_port(), tempfile::tempdir().map_err(failed)?);
        let log = fs::File::create(directory.path().join("log")).map_err(failed)?;
        let mut command = Command::new(script.canonicalize().map_err(failed)?);
        command.arg(port.to_string()).current_dir(directory.path()).stdin(Stdio::null());
        command.stdout(log.try_clone().map_err(failed)?).stderr(log);
        let mut service = Self { port, process: command.spawn().map_err(failed)?, directory };
        let start = Instant::now();
        while !service.is_listening() {
            if service.process.try_wait().map_err(failed)?.is_some() || start.elapsed() > START_MAX
            {
                let log = fs::read_to_string(service.directory.path().join("log"));
                let log = log.unwrap_or_default();
                return Err(format!("{} did not start: {log}", script.display()));
            }
            tokio::time::sleep(POLL).await;
        }
        Ok(service)
    }

    fn is_listening(&self) -> bool {
        let udp_sockets = fs::read_to_string("/proc/net/udp").unwrap_or_default();
        std::net::TcpStream::connect(("127.0.0.1", self.port)).is_ok()
            || udp_sockets.contains(&format!(": 0100007F:{:04X} ", self.port))
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        drop(self.process.kill());
        drop(self.process.wait());
    }
}

const START_MAX: Duration = Duration::from_secs(120);
const POLL: Duration = Duration::from_millis(50);
