//! A profile's `credential_process`: a command that prints credentials.

use std::process::Stdio;
use std::time::Duration;

use serde::Deserialize;
use strongroom_base::platform;
use strongroom_base::secret::Secret;
use tokio::io::AsyncReadExt as _;
use tokio::process::Command;

use super::Credentials;
use crate::Error;

/// Runs the command in a shell. Errors quote neither the command nor its output.
pub(super) async fn credentials(command: &str) -> Result<Credentials, Error> {
    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct Format {
        version: u32,
    }
    let output = tokio::time::timeout(TIMEOUT, run(command)).await;
    let output = output.map_err(|_| Error::Credentials("the command timed out".into()))?;
    let output = output.map_err(|error| Error::Credentials(error.to_string()))?;
    if !matches!(serde_json::from_slice(output.expose()), Ok(Format { version: 1 })) {
        return Err(Error::Credentials("the command must print JSON with `Version` 1".into()));
    }
    Credentials::from_json(output.expose())
}

async fn run(command: &str) -> std::io::Result<Secret<Vec<u8>>> {
    let mut child = Command::from(platform::shell(command))
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()?;
    let mut output = Vec::with_capacity(OUTPUT_BYTES_MAX);
    if let Some(stdout) = child.stdout.take() {
        stdout.take(OUTPUT_BYTES_MAX as u64).read_to_end(&mut output).await?;
    }
    let output = Secret::new(output);
    match child.wait().await? {
        status if status.success() => Ok(output),
        status => Err(std::io::Error::other(format!("the command failed: {status}"))),
    }
}

const TIMEOUT: Duration = Duration::from_secs(60);

const OUTPUT_BYTES_MAX: usize = 1 << 16;
