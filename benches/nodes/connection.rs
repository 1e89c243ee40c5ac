//! HTTP connections to one node, with or without TLS.

use std::fs;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full};
use hyper::client::conn::{http1, http2};
use hyper::{Method, Request};
use hyper_util::rt::{TokioExecutor, TokioIo};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use serde_json::Value;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::node::zone_host;

/// Where a node listens, and how.
#[derive(Clone)]
pub(crate) struct Address {
    pub(crate) host: Ipv4Addr,
    pub(crate) port: u16,
    pub(crate) tls: Option<Arc<Certificate>>,
    /// Whether the client presents the nodes' certificate as its own, for a certificate login.
    pub(crate) has_client_certificate: bool,
}

impl Address {
    pub(crate) fn url(&self) -> String {
        let scheme = if self.tls.is_some() { "https" } else { "http" };
        format!("{scheme}://{}:{}", self.host, self.port)
    }

    pub(crate) fn request(
        &self,
        method: Method,
        path: &str,
        token: &str,
        body: Bytes,
    ) -> Request<Full<Bytes>> {
        let mut request = Request::builder()
            .method(method)
            .uri(format!("{}/v1/{path}", self.url()))
            .header("host", format!("{}:{}", self.host, self.port));
        if !token.is_empty() {
            request = request.header("x-vault-token", token);
        }
        request.body(Full::new(body)).unwrap()
    }

    pub(crate) async fn connect(&self, protocol: &[u8]) -> std::io::Result<TokioIo<Stream>> {
        let stream = TcpStream::connect((self.host, self.port)).await?;
        stream.set_nodelay(true)?;
        let Some(certificate) = &self.tls else { return Ok(TokioIo::new(Box::new(stream))) };
        let connector = certificate.connector(protocol, self);
        let name = ServerName::from(std::net::IpAddr::V4(self.host));
        Ok(TokioIo::new(Box::new(connector.connect(name, stream).await?)))
    }
}

pub(crate) trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Duplex for S {}

type Stream = Box<dyn Duplex>;

/// A self-signed certificate that all nodes share.
pub(crate) struct Certificate {
    pub(crate) certificate: PathBuf,
    pub(crate) key: PathBuf,
    der: CertificateDer<'static>,
    key_der: Vec<u8>,
}

impl Certificate {
    pub(crate) fn new(folder: &Path) -> Arc<Self> {
        let hosts = (1..=3).map(zone_host).chain([Ipv4Addr::LOCALHOST]);
        let names: Vec<_> = hosts.map(|host| host.to_string()).collect();
        let pair = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let made = rcgen::CertificateParams::new(names).unwrap().self_signed(&pair).unwrap();
        let (certificate, key) = (folder.join("certificate.pem"), folder.join("key.pem"));
        fs::create_dir_all(folder).unwrap();
        fs::write(&certificate, made.pem()).unwrap();
        fs::write(&key, pair.serialize_pem()).unwrap();
        let key_der = pair.serialize_der();
        Arc::new(Self { certificate, key, der: made.der().clone(), key_der })
    }

    fn connector(&self, protocol: &[u8], address: &Address) -> TlsConnector {
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let mut roots = rustls::RootCertStore::empty();
        roots.add(self.der.clone()).unwrap();
        let builder = rustls::ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])
            .unwrap()
            .with_root_certificates(roots);
        let mut config = if address.has_client_certificate {
            let key = PrivateKeyDer::Pkcs8(self.key_der.clone().into());
            builder.with_client_auth_cert(vec![self.der.clone()], key).unwrap()
        } else {
            builder.with_no_client_auth()
        };
        config.alpn_protocols = vec![protocol.to_vec()];
        Arc::new(config).into()
    }
}

/// One connection; over HTTP/2 many may share it.
#[derive(Debug)]
pub(crate) enum Sender {
    Http1(http1::SendRequest<Full<Bytes>>),
    Http2(http2::SendRequest<Full<Bytes>>),
}

impl Sender {
    pub(crate) async fn http1(address: &Address) -> std::io::Result<Self> {
        let stream = address.connect(b"http/1.1").await?;
        let (sender, connection) = http1::handshake(stream).await.map_err(std::io::Error::other)?;
        tokio::spawn(connection);
        Ok(Self::Http1(sender))
    }

    pub(crate) async fn http2(address: &Address) -> http2::SendRequest<Full<Bytes>> {
        let stream = address.connect(b"h2").await.unwrap();
        let (sender, connection) = http2::handshake(TokioExecutor::new(), stream).await.unwrap();
        tokio::spawn(connection);
        sender
    }

    /// Returns the status and the body. The status is 0 if no response arrives.
    pub(crate) async fn send(&mut self, request: Request<Full<Bytes>>) -> (u16, Bytes) {
        let answer = match self {
            Self::Http1(sender) => match sender.ready().await {
                Ok(()) => sender.send_request(request).await,
                Err(error) => Err(error),
            },
            Self::Http2(sender) => sender.send_request(request).await,
        };
        let Ok(answer) = answer else { return (0, Bytes::new()) };
        let status = answer.status().as_u16();
        let body = answer.into_body().collect().await;
        body.map_or((0, Bytes::new()), |body| (status, body.to_bytes()))
    }
}

/// Encodes a request's body.
pub(crate) fn bytes(body: &Value) -> Bytes {
    body.to_string().into()
}
