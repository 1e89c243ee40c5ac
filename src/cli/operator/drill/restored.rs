//! Restores a snapshot into a temporary node on this machine.

use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use serde_json::{Value, json};
use strongroom_base::platform;
use strongroom_base::rng::{Rng, SystemRng};
use strongroom_base::secret::Secret;
use strongroom_client::{Address, Client, Config, GET, POST, Request};
use tokio::process::{Child, Command};
use tokio::time::{Instant, sleep};

use crate::failure::Failure;
use crate::operator::raft::snapshot;

/// Restores the archive into a scratch node, which stays sealed, and describes the outcome.
pub(super) async fn restore(archive: &Path) -> Result<String, Failure> {
    let (mut node, client) = TempNode::start()?;
    let shares = json!({ "secret_shares": 1, "secret_threshold": 1 });
    let made = node.until(&client, &Request::write("sys/init", &shares)).await?;
    let text = |at: &str| made.pointer(at).and_then(Value::as_str).unwrap_or_default().to_owned();
    let unseal = Request::write("sys/unseal", &json!({ "key": text("/keys_base64/0") }));
    node.until(&client, &unseal).await?;
    let health = Request::new(GET, "sys/health");
    node.until(&client, &health).await?;
    let request = Request::new(POST, "sys/storage/raft/snapshot-force");
    let request = request.with_token(Secret::new(text("/root_token")));
    let what = "Error restoring into a new node";
    snapshot::upload(&client, &request, archive, what, |_, _| {}).await?;
    let status = Request::new(GET, "sys/seal-status");
    let begun = Instant::now();
    loop {
        let state = node.until(&client, &status).await?;
        if state.get("sealed") == Some(&Value::Bool(true)) {
            let number = |name: &str| state.get(name).and_then(Value::as_u64).unwrap_or_default();
            return Ok(format!(
                "restored into a temporary node, which needs {} of the cluster's {} keys to \
                 unseal",
                number("t"),
                number("n")
            ));
        }
        if begun.elapsed() > START_TIME {
            return Err(Failure::remote(
                "The temporary node did not switch to the snapshot's keys",
            ));
        }
        sleep(PAUSE).await;
    }
}

/// Its process and its folder go when this is dropped.
struct TempNode {
    process: Child,
    folder: TempDirectory,
}

struct TempDirectory(PathBuf);

impl Drop for TempDirectory {
    fn drop(&mut self) {
        // What is left is ciphertext, in the folder for temporary files.
        drop(std::fs::remove_dir_all(&self.0));
    }
}

impl TempNode {
    fn start() -> Result<(Self, Client), Failure> {
        let rng: &dyn Rng = &SystemRng;
        let folder = std::env::temp_dir().join(format!("strongroom-drill-{}", rng.base62(12)));
        platform::create_directory(&folder, 0o700)?;
        let folder = TempDirectory(folder);
        let (address, cluster) = (free()?, free()?);
        let api = format!("http://{address}");
        let configuration = json!({
            "storage": { "raft": { "path": folder.0.join("data"), "node_id": "drill" } },
            "listener": [{ "tcp": {
                "address": address, "cluster_address": cluster, "tls_disable": true,
            } }],
            "api_addr": api,
            "cluster_addr": format!("https://{cluster}"),
            "disable_mlock": true,
        });
        let file = folder.0.join("drill.json");
        std::fs::write(&file, configuration.to_string())?;
        let log = std::fs::File::create(folder.0.join("log"))?;
        let process = Command::new(std::env::current_exe()?)
            .arg("server")
            .arg(format!("-config={}", file.display()))
            // Nothing of the cluster's own settings.
            .env_clear()
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::from(log))
            .kill_on_drop(true)
            .spawn()?;
        let mut config = Config::new(Address::parse(&api)?);
        config.retries_max = 0;
        Ok((Self { process, folder }, Client::new(config)?))
    }

    /// Asks until it answers as it should.
    async fn until(&mut self, client: &Client, request: &Request) -> Result<Value, Failure> {
        let begun = Instant::now();
        loop {
            let error = match client.send(request).await {
                Ok(response) => return Ok(response.json()?),
                Err(error) => error,
            };
            let has_ended = self.process.try_wait()?.is_some();
            if has_ended || begun.elapsed() > START_TIME {
                let log = std::fs::read_to_string(self.folder.0.join("log")).unwrap_or_default();
                let lines: Vec<&str> = log.lines().rev().take(LOG_LINES).collect();
                let log = lines.into_iter().rev().collect::<Vec<_>>().join("\n");
                return Err(Failure::local(format!(
                    "Error contacting the temporary node: {error}\n{log}"
                )));
            }
            sleep(PAUSE).await;
        }
    }
}

/// An address that nobody listens on. It is free again until the node takes it.
fn free() -> Result<String, Failure> {
    Ok(TcpListener::bind(("127.0.0.1", 0))?.local_addr()?.to_string())
}

const START_TIME: Duration = Duration::from_secs(60);

const PAUSE: Duration = Duration::from_millis(100);

/// Of the node's log, shown where it does not come up.
const LOG_LINES: usize = 20;
