//! Runs the actions of a group against one server, through its API or its own CLI.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Stdio;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::future::join_all;
use hyper::Method;
use hyper::header::{CONTENT_TYPE, HeaderValue};
use serde_json::Value;

use super::script::{Preparation, Row, word};
use super::variables::{Captures, Variables, check};
use crate::nodes::Address;
use crate::servers::Server;
use crate::session::{RESPONSE_TIME_MAX, Session};

/// One client of a server's active node.
pub(super) struct Client<'a> {
    pub(super) server: &'a Server,
    pub(super) variables: Variables,
    session: Session,
    certificate_session: Session,
    iterations: usize,
}

/// The time that an action took, and its status and body or output.
type Response = (Duration, u16, Bytes);

impl<'a> Client<'a> {
    pub(super) fn new(
        server: &'a Server,
        address: &Address,
        token: &Arc<str>,
        variables: Variables,
    ) -> Self {
        let with_certificate = Address { has_client_certificate: true, ..address.clone() };
        Self {
            server,
            variables,
            session: Session::new(address, token),
            certificate_session: Session::new(&with_certificate, token),
            iterations: 0,
        }
    }

    pub(super) async fn prepare(&mut self, step: &Preparation, size: usize) -> Result<(), String> {
        match step {
            Preparation::Join { name, separator, text } => {
                let mut items = Vec::new();
                for index in 0..size {
                    self.variables.set("i", index);
                    items.push(self.variables.expand(text)?);
                }
                self.variables.set_verbatim(name, items.join(separator));
                Ok(())
            }
            Preparation::File { name, text } => {
                let text = self.variables.expand(text)?;
                let text = serde_json::from_str::<String>(&text).unwrap_or(text);
                std::fs::write(self.home().join(name), text).map_err(|error| error.to_string())
            }
            Preparation::Do(action) => self.act(action).await.map(drop),
            Preparation::Until(action) => {
                let start = Instant::now();
                loop {
                    match self.act(action).await {
                        Err(_) if start.elapsed() < UNTIL_MAX => {}
                        result => return result.map(drop),
                    }
                    tokio::time::sleep(UNTIL_PAUSE).await;
                }
            }
            Preparation::Fill { clients, action } => self.fill(action, size, *clients).await,
        }
    }

    /// Runs a row once, and returns the time of its timed action.
    pub(super) async fn iterate(&mut self, row: &Row) -> Result<Duration, String> {
        self.iterations += 1;
        self.variables.set("k", self.iterations);
        for action in &row.before {
            self.act(action).await?;
        }
        let time = self.act(&row.timed).await?;
        for action in &row.after {
            self.act(action).await?;
        }
        Ok(time)
    }

    /// Runs an action `size` times. Each variable that it captures becomes an array.
    async fn fill(&mut self, action: &str, size: usize, clients: usize) -> Result<(), String> {
        let fills = (0..clients.min(size)).map(|first| {
            let Session { address, token, .. } = &self.session;
            let mut client = Self::new(self.server, address, token, self.variables.clone());
            async move {
                let mut captures = Vec::new();
                for index in (first..size).step_by(clients) {
                    client.variables.set("i", index);
                    captures.extend(client.run_checked(action).await?.1);
                }
                Ok::<_, String>(captures)
            }
        });
        let filled = join_all(fills).await;
        let mut arrays = BTreeMap::<String, Vec<Value>>::new();
        for captures in filled {
            for (name, value) in captures? {
                arrays.entry(name).or_default().push(value);
            }
        }
        arrays.into_iter().for_each(|(name, values)| self.variables.set(&name, values));
        Ok(())
    }

    async fn act(&mut self, action: &str) -> Result<Duration, String> {
        let (time, captures) = self.run_checked(action).await?;
        captures.into_iter().for_each(|(name, value)| self.variables.set(&name, value));
        Ok(time)
    }

    async fn run_checked(&mut self, action: &str) -> Result<(Duration, Captures), String> {
        let (command, checks) = action.split_once(" => ").unwrap_or((action, ""));
        let checked = async {
            let expanded = self.variables.expand(command)?;
            let (time, status, body) = match word(&expanded) {
                ("CLI", arguments) => self.run_cli(arguments).await?,
                _ => self.request(&expanded).await?,
            };
            Ok((time, check(&self.variables.expand(checks)?, status, &body)?))
        };
        checked.await.map_err(|error: String| format!("{command:.100}: {error:.600}"))
    }

    async fn request(&mut self, command: &str) -> Result<Response, String> {
        let (mut first, mut rest) = word(command);
        let default_token = Arc::clone(&self.session.token);
        let (mut token, mut session, mut headers) =
            (&*default_token, &mut self.session, Vec::new());
        let mut certificate_session = Some(&mut self.certificate_session);
        while let Some((option, value)) = first.split_once('=') {
            match (option, value) {
                ("token", _) => token = value,
                ("certificate", "yes") => session = certificate_session.take().unwrap_or(session),
                ("namespace", _) => headers.push(("x-vault-namespace", value)),
                ("wrap", _) => headers.push(("x-vault-wrap-ttl", value)),
                ("mfa", _) => headers.push(("x-vault-mfa", value)),
                _ => return Err(format!("unknown option `{first}`")),
            }
            (first, rest) = word(rest);
        }
        let method: Method = first.parse().map_err(|_| format!("invalid method `{first}`"))?;
        let (path, body) = word(rest);
        let mut request = session.address.request(method, path, token, body.to_owned().into());
        for (name, value) in headers {
            request.headers_mut().insert(name, value.parse().unwrap());
        }
        if request.method() == Method::PATCH {
            let merge_patch = HeaderValue::from_static("application/merge-patch+json");
            request.headers_mut().insert(CONTENT_TYPE, merge_patch);
        }
        let start = Instant::now();
        let (status, body) = session.exchange(request).await.map_err(|error| error.message)?;
        Ok((start.elapsed(), status, body))
    }

    /// Times the whole process. The status is its exit code, which must be 0.
    async fn run_cli(&self, arguments: &str) -> Result<Response, String> {
        let address = &self.session.address;
        let mut command = tokio::process::Command::new(&self.server.binary);
        command.args(arguments.split_whitespace()).current_dir(self.home()).env_clear();
        // OpenBao reads Vault's variables too.
        command.env("HOME", self.home()).env("VAULT_ADDR", address.url());
        command.env("VAULT_TOKEN", &*self.session.token);
        command.envs(address.tls.iter().map(|tls| ("VAULT_CACERT", &tls.certificate)));
        command.stdin(Stdio::null()).kill_on_drop(true);
        let start = Instant::now();
        let output = tokio::time::timeout(RESPONSE_TIME_MAX, command.output()).await;
        let time = start.elapsed();
        let output = output.map_err(|_| "timed out")?.map_err(|error| error.to_string())?;
        if !output.status.success() {
            let said = String::from_utf8_lossy(&output.stderr).replace('\n', " ");
            return Err(format!("{}: {said}", output.status));
        }
        Ok((time, 0, output.stdout.into()))
    }

    fn home(&self) -> &Path {
        &self.server.cluster.nodes[0].folder
    }
}

const UNTIL_MAX: Duration = Duration::from_secs(60);
const UNTIL_PAUSE: Duration = Duration::from_millis(100);
