//! TLS for a MySQL connection. The driver accepts neither a certificate verifier nor a stream, so
//! it speaks plain MySQL to a socket inside this process, and a task relays that over TLS.
//!
//! MySQL starts TLS in the middle of its handshake, with an extra packet:
//!
//! ```text
//! driver                tunnel                 server
//!    <--- greeting (0) ---|<--- greeting (0) -----
//!    ---- response (1) -->|---- SSLRequest (1) -->
//!                         |<=== TLS handshake ===>
//!                         |==== response (2) ====>
//!    <--- OK (2) ---------|<=== OK (3) ===========
//! ```
//!
//! Sequence numbers therefore differ by one until authentication ends. Each command starts again
//! at 0, so from then on the bytes are copied as they are.

use std::io;
use std::sync::Arc;

use mysql_async::{Conn, DriverError, Error, Opts, OptsBuilder};
use rustls::pki_types::ServerName;
use strongroom_base::platform::{self, Needs, UnixListener, UnixStream};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::super::stream::Encryption;

/// Connects over TLS to the host that the options name.
///
/// # Errors
/// Returns the error of the network, of TLS or of the database, or
/// [`DriverError::NoClientSslFlagFromServer`] if the server does not offer TLS.
pub(super) async fn connect(options: OptsBuilder, tls: &Encryption) -> Result<Conn, Error> {
    // Only Linux has abstract sockets.
    platform::require(Needs::Linux, "TLS to MySQL (`tls`, `tls_ca`)")?;
    let options = Opts::from(options);
    let host = options.ip_or_hostname();
    let name = if tls.server_name.is_empty() { host } else { &tls.server_name };
    let name = ServerName::try_from(name.to_owned()).map_err(io::Error::other)?;
    let server = TcpStream::connect((host, options.tcp_port())).await?;
    server.set_nodelay(true)?;
    if let Some(idle) = options.tcp_keepalive() {
        platform::set_keepalive(&server, idle)?;
    }
    // An abstract address needs no writable directory and leaves nothing behind.
    let address = format!("\0strongroom-mysql-{}", uuid::Uuid::new_v4());
    let listener = UnixListener::bind(&address)?;
    let connector = TlsConnector::from(Arc::clone(&tls.config));
    let tunnel = async { start(accept(listener).await?, server, connector, name).await };
    let driver = Conn::new(OptsBuilder::from_opts(options).socket(Some(address)));
    // The tunnel's error comes first: the driver only sees that its socket was closed.
    let ((), connection) = futures_util::future::try_join(tunnel, driver).await?;
    Ok(connection)
}

/// Accepts the driver's connection and no other. Any local process can reach an abstract socket,
/// and would otherwise get a connection that carries our client certificate.
async fn accept(listener: UnixListener) -> io::Result<UnixStream> {
    loop {
        let (stream, _) = listener.accept().await?;
        if platform::is_from_this_process(&stream)? {
            return Ok(stream);
        }
    }
}

/// Relays the handshake until TLS is established, and leaves the rest to a task.
async fn start(
    mut driver: UnixStream,
    mut server: TcpStream,
    connector: TlsConnector,
    name: ServerName<'static>,
) -> Result<(), Error> {
    let greeting = Packet::read(&mut server).await?;
    if greeting.payload.first() == Some(&ERR) {
        // The driver reports it, for example "Too many connections".
        return Ok(greeting.write(&mut driver).await?);
    }
    if !offers_tls(&greeting.payload) {
        return Err(DriverError::NoClientSslFlagFromServer.into());
    }
    greeting.write(&mut driver).await?;
    let mut response = Packet::read(&mut driver).await?;
    if let Some(flags) = response.payload.get_mut(1) {
        *flags |= CLIENT_SSL;
    }
    let request = response.payload.iter().copied().take(SSL_REQUEST_BYTES).collect();
    Packet { sequence: 1, payload: request }.write(&mut server).await?;
    let mut server = connector.connect(name, server).await?;
    Packet { sequence: 2, ..response }.write(&mut server).await?;
    #[expect(clippy::disallowed_methods, reason = "it ends when the driver drops its connection")]
    tokio::spawn(relay(driver, server));
    Ok(())
}

/// Runs until either side closes its connection.
async fn relay(mut driver: UnixStream, server: TlsStream<TcpStream>) {
    let (mut from_driver, mut to_driver) = driver.split();
    let (mut from_server, mut to_server) = tokio::io::split(server);
    let upstream = async {
        loop {
            let packet = Packet::read(&mut from_driver).await?;
            if packet.sequence == 0 {
                packet.write(&mut to_server).await?;
                return tokio::io::copy(&mut from_driver, &mut to_server).await;
            }
            Packet { sequence: packet.sequence.wrapping_add(1), ..packet }
                .write(&mut to_server)
                .await?;
        }
    };
    let downstream = async {
        loop {
            let mut packet = Packet::read(&mut from_server).await?;
            packet.sequence = packet.sequence.wrapping_sub(1);
            packet.write(&mut to_driver).await?;
            if matches!(packet.payload.first(), Some(&(OK | ERR))) {
                return tokio::io::copy(&mut from_server, &mut to_driver).await;
            }
        }
    };
    // The driver reports a failure as a closed connection.
    tokio::select! {
        _ = upstream => {}
        _ = downstream => {}
    }
}

/// Reads the capability flags of a greeting. They follow the server's version, which ends with a
/// zero byte, a connection ID of 4 bytes, and 9 bytes of the nonce.
fn offers_tls(greeting: &[u8]) -> bool {
    let version_end = greeting.iter().position(|byte| *byte == 0);
    let second_flags_byte = version_end.and_then(|end| greeting.get(end + 1 + 4 + 9 + 1));
    second_flags_byte.is_some_and(|flags| flags & CLIENT_SSL != 0)
}

/// A packet of the MySQL protocol. Its length field has 3 bytes, which bounds it at 16 MiB.
struct Packet {
    sequence: u8,
    payload: Vec<u8>,
}

impl Packet {
    async fn read(from: &mut (impl AsyncRead + Unpin)) -> io::Result<Self> {
        let [low, middle, high, sequence] = from.read_u32_le().await?.to_le_bytes();
        let mut payload = vec![0; u32::from_le_bytes([low, middle, high, 0]) as usize];
        from.read_exact(&mut payload).await?;
        Ok(Self { sequence, payload })
    }

    async fn write(&self, to: &mut (impl AsyncWrite + Unpin)) -> io::Result<()> {
        let [low, middle, high, ..] = self.payload.len().to_le_bytes();
        let header = [low, middle, high, self.sequence];
        to.write_all(&[&header, self.payload.as_slice()].concat()).await?;
        to.flush().await
    }
}

/// The capability flag 0x0800, within the second byte of the flags.
const CLIENT_SSL: u8 = 0x08;

/// An SSLRequest is the start of the handshake response, up to the user's name.
const SSL_REQUEST_BYTES: usize = 32;

const OK: u8 = 0x00;
const ERR: u8 = 0xff;
