//! Checks each listener's certificate, and that its address can be bound.

use std::net::{IpAddr, TcpListener as Socket};
use std::os::unix::fs::MetadataExt as _;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::sync::Arc;

use strongroom_base::clock::{Clock as _, SystemClock};
use strongroom_config::{Config, Endpoint, ListenAddress, Listener, Storage, TcpListener};
use strongroom_server::http::Tls;
use strongroom_server::{NodeHeaders, listener_settings};
use x509_parser::extensions::GeneralName;
use x509_parser::prelude::{FromDer as _, X509Certificate};

use super::check::Check;
use super::describe;

pub(super) fn run_checks(config: &Config, server_pid: Option<u32>) -> Check {
    let mut parts = Vec::new();
    for listener in &config.settings.listener {
        match listener {
            Listener::Tcp(tcp) => {
                parts.push(tls(listener, tcp, config));
                parts.push(bindable("Check Address", &tcp.address, server_pid));
            }
            Listener::Unix(unix) => parts.push(socket(&unix.address, server_pid)),
        }
    }
    if let (Some(address), Storage::Raft(_)) = (config.cluster_listen(), &config.settings.storage) {
        parts.push(bindable("Check Cluster Address", &address, server_pid));
    }
    Check::group("Check Listeners", parts)
}

/// Bound for a moment, and let go.
fn bindable(name: &str, address: &ListenAddress, server_pid: Option<u32>) -> Check {
    let name = format!("{name} {address}");
    let address = match address.resolve() {
        Ok(address) => address,
        Err(error) => {
            let advice = "Correct the host name, or add it to DNS or /etc/hosts.";
            return Check::fail(&name, &error.to_string(), advice);
        }
    };
    match (Socket::bind(address), server_pid) {
        (Ok(_), _) => Check::ok(&name, "The address is available."),
        (Err(error), Some(process)) if error.kind() == std::io::ErrorKind::AddrInUse => {
            Check::skipped(
                &name,
                &format!("In use while this node is running as process {process}."),
            )
        }
        (Err(error), _) if error.kind() == std::io::ErrorKind::AddrInUse => Check::fail(
            &name,
            "Another process is listening on this address.",
            &format!(
                "Find it with `ss -ltnp 'sport = :{}'`. Stop it, or change the address.",
                address.port()
            ),
        ),
        (Err(error), _) => Check::fail(
            &name,
            &format!("Cannot listen on this address: {}.", describe(error)),
            "Use one of this machine's addresses (`ip address`). A port below 1024 needs a \
             capability (systemd: `AmbientCapabilities=CAP_NET_BIND_SERVICE`).",
        ),
    }
}

fn socket(path: &Path, server_pid: Option<u32>) -> Check {
    let name = format!("Check Socket {}", path.display());
    if UnixStream::connect(path).is_ok() {
        return match server_pid {
            Some(process) => Check::skipped(
                &name,
                &format!("In use while this node is running as process {process}."),
            ),
            None => Check::fail(
                &name,
                "Another process is listening on this address.",
                "Stop that process, or change the path.",
            ),
        };
    }
    let above = path.parent().filter(|directory| !directory.as_os_str().is_empty());
    let above = above.unwrap_or(Path::new("."));
    match rustix::fs::access(above, rustix::fs::Access::WRITE_OK | rustix::fs::Access::EXEC_OK) {
        Ok(()) => Check::ok(&name, "The socket can be created."),
        Err(error) => Check::fail(
            &name,
            &format!("{}: {}.", above.display(), describe(error)),
            "Create the directory and make the server's user its owner (systemd: \
             `RuntimeDirectory`).",
        ),
    }
}

fn tls(listener: &Listener, tcp: &TcpListener, config: &Config) -> Check {
    let name = format!("Check TLS Of {}", tcp.address);
    let Some(files) = tcp.tls() else {
        return match tcp.address.resolve().is_ok_and(|address| address.ip().is_loopback()) {
            true => Check::ok(&name, "Plain HTTP on a loopback address."),
            false => Check::warn(
                &name,
                "Plain HTTP: secrets and tokens are sent unencrypted unless a proxy adds TLS.",
                "Set `tls_cert_file` and `tls_key_file`, and remove `tls_disable`.",
            ),
        };
    };
    let settings = listener_settings(listener, &config.settings, &NodeHeaders::default());
    let loaded = settings.map_err(|error| error.to_string()).and_then(|settings| {
        settings.tls.map_or(Ok(()), |tls| {
            Tls::load(tls, Arc::new(SystemClock)).map(drop).map_err(|error| error.to_string())
        })
    });
    let loaded = match loaded {
        Ok(()) => Check::ok("Read Files", "The private key matches the certificate."),
        Err(text) => Check::fail(
            "Read Files",
            &text,
            "Provide a PEM certificate followed by its intermediate CAs, and its unencrypted \
             private key. The server's user must be able to read both files.",
        ),
    };
    let mut parts = vec![loaded, key_permissions(files.key)];
    let pem = std::fs::read(files.certificate).unwrap_or_default();
    let chain = strongroom_base::x509::pem::certificates(&pem).unwrap_or_default();
    let mut parsed = Vec::new();
    for der in &chain {
        match X509Certificate::from_der(der) {
            Ok((_, certificate)) => parsed.push(certificate),
            Err(error) => {
                let advice = "Reissue the certificate.";
                parts.push(Check::fail("Read Chain", &error.to_string(), advice));
            }
        }
    }
    if let Some(leaf) = parsed.first() {
        parts.extend(parsed.iter().map(dates));
        parts.extend(links(&parsed));
        parts.push(names(leaf, &config.api_addr));
    }
    Check::group(&name, parts)
}

fn key_permissions(key: &Path) -> Check {
    const NAME: &str = "Check Key File";
    match key.metadata() {
        Ok(found) if found.mode() & 0o007 != 0 => Check::warn(
            NAME,
            &format!("{} is accessible to every user of this machine.", key.display()),
            &format!("chmod 600 {}", key.display()),
        ),
        Ok(_) => Check::ok(NAME, ""),
        Err(error) => Check::skipped(NAME, &describe(error)),
    }
}

fn dates(certificate: &X509Certificate<'_>) -> Check {
    let name = format!("Check Dates Of {}", certificate.subject());
    let now = i64::try_from(SystemClock.now().seconds()).unwrap_or(i64::MAX);
    let (begin, end) = (certificate.validity().not_before, certificate.validity().not_after);
    let days = end.timestamp().saturating_sub(now).div_euclid(DAY_SECONDS);
    let advice = "Renew the certificate and replace the file. Then send the server SIGHUP, or wait \
                  10 seconds (docs/runbooks/certificate-expired.md).";
    if begin.timestamp() > now {
        let advice = "Check this machine's clock and the certificate's start date.";
        return Check::fail(&name, &format!("The certificate is not valid until {begin}."), advice);
    }
    match days {
        ..0 => Check::fail(&name, &format!("The certificate expired on {end}."), advice),
        0..DAYS_MIN => Check::warn(
            &name,
            &format!("The certificate expires on {end}, in {days} days."),
            advice,
        ),
        _ => Check::ok(&name, &format!("The certificate expires on {end}, in {days} days.")),
    }
}

/// Each must be signed by the next: whoever connects is sent them in this order.
fn links(chain: &[X509Certificate<'_>]) -> Option<Check> {
    const NAME: &str = "Check Chain";
    let [leaf, ..] = chain else { return None };
    for pair in chain.windows(2) {
        let [certificate, issuer] = pair else { continue };
        if certificate.verify_signature(Some(issuer.public_key())).is_err() {
            return Some(Check::fail(
                NAME,
                &format!("{} was not signed by {}.", certificate.subject(), issuer.subject()),
                "Put the server certificate first, followed by each issuer in order, and remove \
                 any others.",
            ));
        }
    }
    let has_sans = matches!(leaf.subject_alternative_name(), Ok(Some(_)));
    if leaf.is_ca() && !has_sans && leaf.subject() != leaf.issuer() {
        return Some(Check::warn(
            NAME,
            "The server's certificate is a CA certificate, which clients reject.",
            "Use that CA to issue a server certificate with basicConstraints CA:FALSE.",
        ));
    }
    Some(match leaf.subject() == leaf.issuer() {
        true => {
            Check::ok(NAME, "The certificate is self-signed, so clients need it as VAULT_CACERT.")
        }
        false => {
            Check::ok(NAME, &format!("{} certificate(s), each signed by the next.", chain.len()))
        }
    })
}

/// Others are sent to `api_addr`, and refuse a certificate without its host.
fn names(leaf: &X509Certificate<'_>, api: &Endpoint) -> Check {
    const NAME: &str = "Check Names";
    let found = leaf.subject_alternative_name().ok().flatten();
    let names =
        found.as_ref().map(|names| names.value.general_names.as_slice()).unwrap_or_default();
    let host = api.host.trim_matches(['[', ']']).to_ascii_lowercase();
    let address: Option<IpAddr> = host.parse().ok();
    let is_named = names.iter().any(|name| match (name, address) {
        (GeneralName::IPAddress(bytes), Some(IpAddr::V4(ip))) => *bytes == ip.octets(),
        (GeneralName::IPAddress(bytes), Some(IpAddr::V6(ip))) => *bytes == ip.octets(),
        (GeneralName::DNSName(name), None) => {
            let name = name.to_ascii_lowercase();
            let one_label = host.split_once('.').map(|(_, rest)| rest);
            name == host || name.strip_prefix("*.").is_some_and(|rest| one_label == Some(rest))
        }
        _ => false,
    });
    let common_name = leaf.subject().iter_common_name().last().and_then(|name| name.as_str().ok());
    let has_common_name_only =
        found.is_none() && common_name.is_some_and(|name| name.eq_ignore_ascii_case(&host));
    match is_named {
        true => Check::ok(NAME, &format!("The certificate covers {host}, the host of `api_addr`.")),
        false if has_common_name_only && leaf.subject() == leaf.issuer() => Check::warn(
            NAME,
            &format!(
                "{host} is only in the common name. Many clients, such as `vault`, need a SAN."
            ),
            "Reissue the certificate with the host as a subject alternative name.",
        ),
        false => Check::fail(
            NAME,
            &format!(
                "The certificate does not cover {host}, the host of `api_addr`, so clients and \
                 nodes will reject it."
            ),
            &format!(
                "Reissue it with {}:{host} as a subject alternative name, or correct `api_addr`.",
                if address.is_some() { "IP" } else { "DNS" },
            ),
        ),
    }
}

const DAY_SECONDS: i64 = 24 * 60 * 60;
const DAYS_MIN: i64 = 30;
