//! Implements `login -method=oidc`.
//!
//! The user logs in to the provider in a browser. The provider then redirects the browser to a
//! local listener or to the server. In the second case, and in the device flow, the CLI polls the
//! server.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};
use strongroom_base::platform;
use strongroom_base::rng::{Rng, SystemRng};
use strongroom_client::{Config, Envelope, Request};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Duration, Instant, timeout};

use super::failure::Failure;
use super::session::Session;

/// What was given as key=value, as Vault's command line has it.
struct Options {
    role: String,
    listen_address: String,
    port: String,
    callback_method: Option<String>,
    callback_host: Option<String>,
    callback_port: Option<String>,
    mode: Mode,
    opens_browser: bool,
}

/// Whom the browser is sent back to, as the role has it.
#[derive(Clone, Copy, Eq, PartialEq)]
enum Mode {
    Client,
    /// Nobody: a code is typed there (RFC 8628).
    Device,
    /// The server.
    Direct,
}

pub(super) async fn log_in(
    session: &mut Session<'_, '_>,
    mount: &str,
    given: &Map<String, Value>,
) -> Result<Envelope, Failure> {
    let options = Options::of(given)?;
    let rng: &dyn Rng = &SystemRng;
    let client_nonce = rng.base62(20);
    if options.mode != Mode::Client {
        let redirect = options.of_server(session.client()?.config(), mount);
        let begun = begin(session, mount, &options, &redirect, &client_nonce).await?;
        return poll(session, mount, &options.role, &begun, &client_nonce).await;
    }
    let at = format!("{}:{}", options.listen_address, options.port);
    let listener = TcpListener::bind(&at).await;
    let listener = listener.map_err(|error| wrong(&format!("cannot listen on {at}: {error}")))?;
    let port = listener.local_addr().map_err(|error| wrong(&error.to_string()))?.port();
    begin(session, mount, &options, &options.redirect(port), &client_nonce).await?;
    called_back(session, mount, &listener, &client_nonce).await
}

/// Shows the person where to log in. What the server says of that.
async fn begin(
    session: &mut Session<'_, '_>,
    mount: &str,
    options: &Options,
    redirect: &str,
    client_nonce: &str,
) -> Result<Envelope, Failure> {
    let body = json!({
        "role": options.role, "redirect_uri": redirect, "client_nonce": client_nonce,
    });
    let path = format!("auth/{mount}/oidc/auth_url");
    let request = Request::write(&path, &body).without_token();
    let response = session.client()?.send(&request).await.map_err(failed)?;
    let envelope = response.envelope().map_err(failed)?.unwrap_or_default();
    let url = told(&envelope, "auth_url").filter(|url| !url.is_empty()).ok_or_else(|| {
        wrong(&format!(
            "unable to authorize role {:?} with redirect_uri {redirect:?}: check that it is an \
             OIDC role and that it allows this redirect URI",
            options.role
        ))
    })?;
    if options.opens_browser && open_browser(url).await {
        session.io.warn(&format!(
            "Complete the login via your OIDC provider. Launching browser to:\n\n    {url}\n\n"
        ));
    } else {
        session.io.warn(&format!("Complete the login via your OIDC provider:\n\n    {url}\n\n"));
    }
    if let Some(code) = told(&envelope, "user_code") {
        session.io.warn(&format!("When prompted, enter the code {code}\n\n"));
    }
    session.io.warn("Waiting for OIDC authentication to complete...\n");
    Ok(envelope)
}

/// Waits for the browser, and logs in with what it brings.
async fn called_back(
    session: &mut Session<'_, '_>,
    mount: &str,
    listener: &TcpListener,
    client_nonce: &str,
) -> Result<Envelope, Failure> {
    let waited = timeout(WAIT_MAX, first_callback(listener)).await;
    let (stream, query, is_posted) =
        waited.map_err(|_| wrong("the login was not completed within 5 minutes"))?;
    let path = format!("auth/{mount}/oidc/callback");
    let mut refusal = None;
    if is_posted {
        let names = ["state", "code", "id_token", "error"];
        let body = names.map(|name| (name, value_of(&query, name).unwrap_or_default()));
        let request = Request::write(&path, &json!(BTreeMap::from(body))).without_token();
        // Its answer is a page, and a refusal too where only the redirect is not the server's.
        let answer = session.client()?.send(&request).await;
        refusal = answer.err().map(|error| page_text(&error.to_string()));
    }
    let mut request = Request::read(&path).without_token();
    for name in ["state", "code", "error"] {
        if let Some(value) = value_of(&query, name) {
            request = request.query(name, &value);
        }
    }
    request = request.query("client_nonce", client_nonce);
    let answer = match session.client()?.send(&request).await {
        Ok(response) => response.envelope().map_err(failed),
        Err(error) => Err(failed(error)),
    };
    answer_browser(stream, answer.is_ok()).await;
    match (answer, refusal.filter(|text| !text.contains("Invalid redirect path"))) {
        (Err(_), Some(refusal)) => Err(wrong(&refusal)),
        (answer, _) => Ok(answer?.unwrap_or_default()),
    }
}

/// Asks until the person has logged in.
async fn poll(
    session: &mut Session<'_, '_>,
    mount: &str,
    role: &str,
    begun: &Envelope,
    client_nonce: &str,
) -> Result<Envelope, Failure> {
    let pause = told(begun, "poll_interval").and_then(|seconds| seconds.parse().ok());
    let (Some(state), Some(pause)) = (told(begun, "state"), pause) else {
        return Err(wrong(&format!(
            "the role {role:?} uses the client callback mode: omit callbackmode"
        )));
    };
    let (body, mut pause) =
        (json!({ "state": state, "client_nonce": client_nonce }), Duration::from_secs(pause));
    let deadline = Instant::now() + WAIT_MAX;
    while Instant::now() < deadline {
        tokio::time::sleep(pause).await;
        let request = Request::write(&format!("auth/{mount}/oidc/poll"), &body).without_token();
        let answer = session.client()?.send(&request).await;
        let refused = match answer.and_then(|response| response.envelope()) {
            Ok(envelope) => return Ok(envelope.unwrap_or_default()),
            Err(error) => error,
        };
        let text = refused.to_string();
        if text.contains("slow_down") {
            // RFC 8628, section 3.5.
            pause += Duration::from_secs(5);
        } else if !text.contains("authorization_pending") {
            return Err(failed(refused));
        }
    }
    Err(wrong("the login was not completed within 5 minutes"))
}

/// Of a page of the server's, without its markup.
fn page_text(page: &str) -> String {
    let mut text = String::new();
    let mut is_markup = false;
    for letter in page.chars() {
        match letter {
            '<' => is_markup = true,
            '>' => {
                is_markup = false;
                text.push(' ');
            }
            letter if !is_markup => text.push(letter),
            _ => {}
        }
    }
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn told<'e>(envelope: &'e Envelope, name: &str) -> Option<&'e str> {
    envelope.data()?.get(name)?.as_str()
}

fn failed(error: strongroom_client::Error) -> Failure {
    Failure::during("Error authenticating", error)
}

fn wrong(reason: &str) -> Failure {
    Failure::remote(format!("Error authenticating: {reason}"))
}

impl Options {
    fn of(given: &Map<String, Value>) -> Result<Self, Failure> {
        let said = |name: &str| {
            let value = given.get(name).map(|value| match value {
                Value::String(text) => text.clone(),
                other => other.to_string(),
            });
            value.filter(|text| !text.is_empty())
        };
        let text = |name: &str, usual: &str| said(name).unwrap_or_else(|| usual.to_owned());
        if let Some(name) = given.keys().find(|name| !KNOWN.contains(&name.as_str())) {
            let known = KNOWN.join(", ");
            return Err(Failure::local(format!(
                "unknown OIDC parameter {name:?}: use one of {known}"
            )));
        }
        let mode = match text("callbackmode", "client").as_str() {
            "client" => Mode::Client,
            "device" => Mode::Device,
            "direct" => Mode::Direct,
            other => {
                return Err(Failure::local(format!(
                    "invalid callbackmode {other:?}: use client, direct or device"
                )));
            }
        };
        let port = text("port", "8250");
        Ok(Self {
            role: text("role", ""),
            listen_address: text("listenaddress", "localhost"),
            callback_method: said("callbackmethod"),
            callback_host: said("callbackhost"),
            callback_port: said("callbackport"),
            opens_browser: !matches!(text("skip_browser", "false").as_str(), "true" | "1"),
            mode,
            port,
        })
    }

    /// Where browsers reach the server: as this command line does, unless something else is said.
    fn of_server(&self, config: &Config, mount: &str) -> String {
        let namespace = config.namespace.as_deref().unwrap_or_default().trim_matches('/');
        let slash = if namespace.is_empty() { "" } else { "/" };
        let path = format!("{namespace}{slash}auth/{mount}/oidc/callback");
        let own = config.address.url(&Request::read(&path));
        let Ok(uri) = own.parse::<hyper::Uri>() else { return own };
        let host = self.callback_host.as_deref().or(uri.host()).unwrap_or_default();
        let port = self.callback_port.clone().or(uri.port().map(|port| port.to_string()));
        let port = port.map(|port| format!(":{port}")).unwrap_or_default();
        let method = self.callback_method.as_deref().or(uri.scheme_str()).unwrap_or_default();
        format!("{method}://{host}{port}{}", uri.path())
    }

    fn redirect(&self, listening: u16) -> String {
        let method = self.callback_method.as_deref().unwrap_or("http");
        let host = self.callback_host.as_deref().unwrap_or("localhost");
        let port = self.callback_port.clone().unwrap_or_else(|| listening.to_string());
        format!("{method}://{host}:{port}/oidc/callback")
    }
}

/// Waits for the browser; whatever else asks is sent away. With what it brings, and whether that was
/// posted.
async fn first_callback(listener: &TcpListener) -> (TcpStream, String, bool) {
    loop {
        let Ok((mut stream, _)) = listener.accept().await else {
            // Too many open files, or a connection that is gone: not at once again.
            tokio::time::sleep(Duration::from_millis(100)).await;
            continue;
        };
        let (line, body) =
            timeout(READ_WAIT_MAX, read_request(&mut stream)).await.unwrap_or_default();
        let mut words = line.split(' ');
        let (method, target) = (words.next(), words.next().unwrap_or_default());
        if method == Some("POST") && target == "/oidc/callback" {
            return (stream, body, true);
        }
        if let Some(query) = target.strip_prefix("/oidc/callback?") {
            let query = query.to_owned();
            return (stream, query, false);
        }
        let answer = b"HTTP/1.1 404 Not Found\r\nconnection: close\r\ncontent-length: 0\r\n\r\n";
        drop(stream.write_all(answer).await);
    }
}

/// The first line, and the body.
async fn read_request(stream: &mut TcpStream) -> (String, String) {
    let mut read = Vec::new();
    let mut chunk = [0; 1024];
    while read.len() < REQUEST_BYTES_MAX && !is_whole(&read) {
        match stream.read(&mut chunk).await {
            Ok(0) | Err(_) => break,
            Ok(count) => read.extend(chunk.iter().take(count)),
        }
    }
    let text = String::from_utf8_lossy(&read);
    let (head, body) = text.split_once(END_OF_HEAD).unwrap_or((&text, ""));
    (head.lines().next().unwrap_or_default().to_owned(), body.to_owned())
}

fn is_whole(read: &[u8]) -> bool {
    let text = String::from_utf8_lossy(read);
    let Some((head, body)) = text.split_once(END_OF_HEAD) else { return false };
    let length = head.lines().find_map(|line| {
        let (name, value) = line.split_once(':')?;
        name.eq_ignore_ascii_case("content-length").then(|| value.trim().parse::<usize>().ok())?
    });
    body.len() >= length.unwrap_or_default()
}

const END_OF_HEAD: &str = "\r\n\r\n";

async fn answer_browser(mut stream: TcpStream, succeeded: bool) {
    let text = if succeeded {
        "Signed in. You can close this window and return to the command line."
    } else {
        "The login failed. See the command line for details."
    };
    let answer = format!(
        "HTTP/1.1 200 OK\r\ncontent-type: text/plain; charset=utf-8\r\nconnection: close\r\n\
         content-length: {}\r\n\r\n{text}",
        text.len()
    );
    // Whoever has closed the window does not need it.
    drop(stream.write_all(answer.as_bytes()).await);
    drop(stream.shutdown().await);
}

/// False where there is none.
async fn open_browser(url: &str) -> bool {
    let mut command = tokio::process::Command::from(platform::open_browser(url));
    command.stdin(std::process::Stdio::null());
    command.stdout(std::process::Stdio::null()).stderr(std::process::Stdio::null());
    command.spawn().is_ok()
}

/// Of a query, decoded.
fn value_of(query: &str, name: &str) -> Option<String> {
    let pair = query.split('&').filter_map(|pair| pair.split_once('='));
    let (_, value) = pair.into_iter().find(|(of, _)| *of == name)?;
    let mut bytes = Vec::new();
    let mut rest = value.bytes();
    while let Some(byte) = rest.next() {
        match byte {
            b'+' => bytes.push(b' '),
            b'%' => {
                let digits = [rest.next()?, rest.next()?];
                let digits = std::str::from_utf8(&digits).ok()?.to_owned();
                bytes.push(u8::from_str_radix(&digits, 16).ok()?);
            }
            byte => bytes.push(byte),
        }
    }
    String::from_utf8(bytes).ok()
}

const KNOWN: &[&str] = &[
    "role",
    "listenaddress",
    "port",
    "callbackmethod",
    "callbackhost",
    "callbackport",
    "callbackmode",
    "skip_browser",
];

/// For a person to log in.
const WAIT_MAX: Duration = Duration::from_secs(300);

const READ_WAIT_MAX: Duration = Duration::from_secs(10);

const REQUEST_BYTES_MAX: usize = 128 << 10;
