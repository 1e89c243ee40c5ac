//! Runs `server -dev` and prints its startup message.

use std::net::{SocketAddr, ToSocketAddrs as _};
use std::path::Path;

use serde_json::json;
use strongroom_base::clock::SystemClock;
use strongroom_base::rng::SystemRng;
use strongroom_base::secret::Secret;
use strongroom_cli::{Env, Failure, Io, ServerArgs, store_token};
use strongroom_server::{Dev, DevServer, Signals, start_dev};

use super::dev_tls::DevTls;
use super::logging::{LogOptions, Logging};
use super::pid_file::PidFile;
use super::{UI, error_chain, load, reload, sample_data, usable};
use crate::registry::REGISTRY;

/// Returns when the server has ended.
pub(super) async fn run(args: &ServerArgs, env: &Env, io: &mut Io<'_>) -> Result<(), Failure> {
    let mut signals = Signals::new()?;
    let flag_or = |flag: &Option<String>, variable: &str| {
        let given = flag.clone().or_else(|| env.get(variable).map(str::to_owned));
        given.filter(|text| !text.is_empty())
    };
    let listen = flag_or(&args.dev_listen_address, "DEV_LISTEN_ADDRESS");
    let listen = address(listen.as_deref().unwrap_or("127.0.0.1:8200"))?;
    let tls = match args.dev_tls {
        true => {
            let folder = args.dev_tls_cert_dir.as_deref();
            Some(DevTls::make(folder, listen, &args.dev_tls_san, &SystemClock, &SystemRng)?)
        }
        false => None,
    };
    let listener = match &tls {
        None => json!({ "address": listen, "tls_disable": true }),
        Some(files) => json!({
            "address": listen,
            "tls_cert_file": files.certificate().to_string_lossy(),
            "tls_key_file": files.key().to_string_lossy(),
        }),
    };
    let (config, warnings) = usable(load(args, env, Some(&listener))?)?;
    let logging = Logging::start(&LogOptions::new(args, env, Some(&config))?)?;
    for warning in warnings {
        tracing::warn!("{warning}");
    }
    let dev = Dev {
        root_token: flag_or(&args.dev_root_token_id, "DEV_ROOT_TOKEN_ID").map(Secret::new),
        kv_v1: args.dev_kv_v1,
    };
    let server = start_dev(&config, &REGISTRY, UI, &crate::build_date(), dev)
        .await
        .map_err(|error| Failure::local(error_chain(error.as_ref())))?;
    let _pid_file = config.settings.pid_file.as_deref().map(PidFile::write).transpose()?;
    let stored = match args.dev_no_store_token {
        true => Stored::No,
        // The server is of use without it, and may run where there is no home.
        false => match store_token(env, &server.root_token) {
            Ok(()) => Stored::Yes,
            Err(failure) => {
                tracing::warn!("{}", failure.message);
                Stored::No
            }
        },
    };
    let ca = tls.as_ref().map(DevTls::ca);
    let scheme = if ca.is_some() { "https" } else { "http" };
    let address = server.running.addresses().next().map(ToString::to_string).unwrap_or_default();
    let url = format!("{scheme}://{address}");
    let mut extras = if config.settings.ui { ui_notice(&url) } else { String::new() };
    if args.dev_sample_data {
        extras.push_str(&sample_data::load(&url, ca.as_deref(), &server.root_token).await?);
    }
    // Whoever closed standard output does not read it.
    drop(io.print(&announcement(&server, &url, ca.as_deref(), stored, &extras)));
    drop(io.output.flush());
    let service = server.running.node.service.clone();
    let reload =
        || reload(&logging, load(args, env, Some(&listener)), |config| service.reload(config));
    server.running.until_signal(&mut signals, &reload, &super::notify(env)?).await?;
    Ok(())
}

/// Whether `~/.vault-token`, or what stands in for it, has the root token.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Stored {
    No,
    Yes,
}

/// Scripts read it: lines that begin with `Unseal Key: `, `Root Token: ` and `    $ export ` stay
/// as they are.
fn announcement(
    server: &DevServer,
    url: &str,
    ca: Option<&Path>,
    stored: Stored,
    extras: &str,
) -> String {
    let DevServer { unseal_key, root_token, .. } = server;
    let mut text = format!(
        "==> Strongroom is running in development mode: unsealed, in memory, one root token.\n\
         ==> All data is lost when it stops. Never use it for real secrets.\n\n\
         In another terminal:\n\n    \
         $ export VAULT_ADDR='{url}'\n"
    );
    if let Some(ca) = ca {
        text.push_str(&format!("    $ export VAULT_CACERT='{}'\n", ca.display()));
    }
    text.push_str(match stored {
        Stored::Yes => "\nThe command line is logged in with the root token.\n",
        Stored::No => "\nLog in with the root token, or set VAULT_TOKEN to it.\n",
    });
    text.push_str(extras);
    let (unseal_key, root_token) = (unseal_key.expose(), root_token.expose());
    text.push_str(&format!("\nUnseal Key: {unseal_key}\nRoot Token: {root_token}\n"));
    text
}

/// Returns the paragraph that says where the web UI of the node at `url` is.
pub(super) fn ui_notice(url: &str) -> String {
    // Browsers refuse to connect to the address that stands for all interfaces.
    let url = url.replace("//0.0.0.0:", "//127.0.0.1:").replace("//[::]:", "//[::1]:");
    format!("\nWeb UI: {url}/ui/\n")
}

pub(super) fn address(text: &str) -> Result<SocketAddr, Failure> {
    let found = text.to_socket_addrs().ok().and_then(|mut addresses| addresses.next());
    found.ok_or_else(|| {
        Failure::local(format!(
            "invalid listen address `{text}`: use a host and port such as 127.0.0.1:8200"
        ))
    })
}
