//! The `server` command, which loads the configuration and runs a node until it is told to stop.

mod agent;
mod data_directory;
mod dev;
mod dev_cluster;
mod dev_tls;
mod log_file;
mod log_writer;
mod logging;
mod pid_file;
mod sample_data;

use std::io;
use std::sync::Arc;

pub use agent::run as run_agent;
use logging::{LogOptions, Logging};
use pid_file::PidFile;
use strongroom_base::crypto::{LockedKey, memory_is_locked};
use strongroom_base::platform::{self, Needs};
use strongroom_base::rng::SystemRng;
use strongroom_cli::{Env, Failure, Io, ServerArgs};
use strongroom_config::Interface;
use strongroom_config::{Config, ConfigErrors, Listener, Storage, Warning};
use strongroom_server::http::UiFiles;
use strongroom_server::{self as server, Notify, Running, Signals, Tasks, plain, word};

use crate::registry::REGISTRY;

/// Returns when the server has ended.
///
/// # Errors
/// With what to mend, where it cannot start.
pub fn run(args: &ServerArgs, env: &Env, io: &mut Io<'_>) -> Result<(), Failure> {
    // As in Vault, the flags that choose a kind of development server imply `-dev`.
    let is_dev = args.dev || args.dev_tls || args.dev_kv_v1 || args.dev_three_node;
    refuse_unused_flags(args, is_dev)?;
    // Every connection is a file. What is not granted shows when one cannot be accepted.
    platform::raise_open_file_limit();
    strongroom_base::allocator::keep_pages_small();
    strongroom_base::allocator::keep_freed_pages();
    let runtime = strongroom_base::threads::runtime()
        .build()
        .map_err(|error| Failure::local(format!("failed to start the async runtime: {error}")))?;
    let ended = runtime.block_on(async {
        match (is_dev, args.dev_three_node) {
            (_, true) => dev_cluster::run(args, env, io).await,
            (true, false) => dev::run(args, env, io).await,
            (false, false) => run_node(args, env, io).await,
        }
    });
    // What has not finished in its time is not waited for.
    runtime.shutdown_background();
    ended
}

/// Refuses a flag that this kind of server would not act on.
fn refuse_unused_flags(args: &ServerArgs, is_dev: bool) -> Result<(), Failure> {
    let (without_dev, without_tls) = ((!is_dev, "needs -dev"), (!args.dev_tls, "needs -dev-tls"));
    let with_three = (args.dev_three_node, "cannot be combined with -dev-three-node");
    let rotates = args.log.log_rotate_bytes.is_some()
        || args.log.log_rotate_duration.is_some()
        || args.log.log_rotate_max_files.is_some();
    let rules = [
        (
            "-dev-listen-address",
            args.dev_listen_address.as_ref().is_some_and(|text| !text.is_empty()),
            without_dev,
        ),
        (
            "-dev-root-token-id",
            args.dev_root_token_id.as_ref().is_some_and(|text| !text.is_empty()),
            without_dev,
        ),
        ("-dev-sample-data", args.dev_sample_data, without_dev),
        (
            "-dev-sample-data",
            args.dev_sample_data,
            (args.dev_kv_v1, "needs KV version 2, so it cannot be combined with -dev-kv-v1"),
        ),
        ("-dev-tls-cert-dir", args.dev_tls_cert_dir.is_some(), without_tls),
        ("-dev-tls-san", !args.dev_tls_san.is_empty(), without_tls),
        ("-config", !args.config.is_empty(), with_three),
        ("-dev-tls", args.dev_tls, with_three),
        ("-log-file", args.log.log_file.is_some(), with_three),
        ("-log-rotate-*", rotates, with_three),
        ("-combine-logs", args.combine_logs, with_three),
    ];
    match rules.into_iter().find(|(_, is_given, (is_unused, _))| *is_given && *is_unused) {
        Some((flag, _, (_, reason))) => Err(Failure::local(format!("{flag} {reason}"))),
        None => Ok(()),
    }
}

async fn run_node(args: &ServerArgs, env: &Env, io: &mut Io<'_>) -> Result<(), Failure> {
    if args.config.is_empty() {
        return Err(Failure::local("must specify at least one config path using -config"));
    }
    let (config, warnings) = usable(load(args, env, None)?)?;
    let options = LogOptions::new(args, env, Some(&config))?;
    let logging = Logging::start(&options)?;
    for warning in warnings {
        tracing::warn!("{warning}");
    }
    if !config.settings.disable_mlock {
        warn_of_unlocked_memory();
    }
    let mut signals = Signals::new()?;
    let notify = notify(env)?;
    let starting = Tasks::default();
    if notify.is_wanted() {
        starting.spawn("starting", notify.clone().keep_starting());
    }
    let started = tokio::select! {
        started = start(&config, &notify) => started,
        () = signals.end() => return Ok(()),
    };
    drop(starting);
    let running = started?;
    let pid_file = config.settings.pid_file.as_deref().map(PidFile::write).transpose()?;
    // Whoever closed standard output does not read it.
    drop(io.print(&announcement(&config, &running, word(options.level))));
    drop(io.output.flush());
    let service = running.node.service.clone();
    let reload = || reload(&logging, load(args, env, None), |config| service.reload(config));
    tokio::select! {
        ended = running.until_signal(&mut signals, &reload, &notify) => ended?,
        never = strongroom_base::allocator::keep_collecting() => match never {},
    }
    drop(pid_file);
    Ok(())
}

async fn start(config: &Config, notify: &Notify) -> Result<Running, Failure> {
    if let Storage::Raft(raft) = &config.settings.storage {
        // Windows cannot make a rename durable, or remove a file that is mapped.
        platform::require(Needs::Unix, "`storage` other than \"inmem\"")?;
        data_directory::wait_for(&raft.path, raft.path_wait, notify).await?;
    }
    notify.status("starting: reading the log");
    server::start(config, &REGISTRY, UI, &crate::build_date())
        .await
        .map_err(|error| Failure::local(error_chain(error.as_ref())))
}

/// The service manager that has started this process, if one has.
fn notify(env: &Env) -> Result<Arc<Notify>, Failure> {
    let notify = Notify::of(&|name| env.plain(name).map(str::to_owned));
    notify.map(Arc::new).map_err(Failure::local)
}

type Loaded = Result<(Config, Vec<Warning>), ConfigErrors>;

/// `dev_listener` holds the keys of a development server's own listener.
fn load(
    args: &ServerArgs,
    env: &Env,
    dev_listener: Option<&serde_json::Value>,
) -> Result<Loaded, Failure> {
    let interfaces =
        Interface::all().map_err(|error| Failure::local(format!("network interfaces: {error}")))?;
    let variable = |name: &str| env.plain(name).map(str::to_owned);
    Ok(match dev_listener {
        Some(listener) => Config::load_for_dev(listener, &args.config, &variable, &interfaces),
        None => Config::load(&args.config, &variable, &interfaces),
    })
}

fn usable(loaded: Loaded) -> Result<(Config, Vec<Warning>), Failure> {
    loaded.map_err(|errors| Failure::local(format!("invalid configuration:\n{errors}")))
}

/// Reopens the log file and applies the configuration that was read again.
fn reload(logging: &Logging, loaded: Result<Loaded, Failure>, apply: impl FnOnce(&Config)) {
    logging.reopen();
    match loaded {
        Ok(Ok((config, _))) => {
            logging.set_level(config.settings.log_level);
            apply(&config);
        }
        Ok(Err(errors)) => tracing::error!(%errors, "failed to reload the configuration"),
        Err(failure) => tracing::error!("{}", failure.message),
    }
}

/// Tries it out: whether a page may be locked depends on more than a limit.
fn warn_of_unlocked_memory() {
    drop(LockedKey::generate(&SystemRng));
    if !memory_is_locked() {
        tracing::warn!(
            "memory cannot be locked, so keys may be written to swap: allow locking (systemd: \
             LimitMEMLOCK=infinity; containers: --ulimit memlock=-1), or disable or encrypt swap \
             and set `disable_mlock`"
        );
    }
}

fn announcement(config: &Config, running: &Running, level: &str) -> String {
    let identity = running.node.control.context.identity();
    let settings = &config.settings;
    let mut rows = vec![("Api Address".to_owned(), identity.api_address.clone())];
    if !identity.cluster_address.is_empty() {
        rows.push(("Cluster Address".to_owned(), identity.cluster_address.clone()));
    }
    for (number, (listener, address)) in
        settings.listener.iter().zip(running.addresses()).enumerate()
    {
        let text = match listener {
            Listener::Unix(_) => format!("unix (addr: \"{address}\")"),
            Listener::Tcp(tcp) => {
                let tls = if tcp.tls().is_some() { "enabled" } else { "disabled" };
                format!("tcp (addr: \"{address}\", tls: \"{tls}\")")
            }
        };
        rows.push((format!("Listener {}", number.saturating_add(1)), text));
    }
    rows.push(("Log Level".to_owned(), level.to_owned()));
    let storage = match &settings.storage {
        Storage::Raft(raft) if config.is_single_node => format!("file ({})", raft.path.display()),
        Storage::Raft(raft) => format!("raft ({})", raft.path.display()),
        Storage::Inmem(_) => "inmem".to_owned(),
    };
    rows.push(("Storage".to_owned(), storage));
    let version = env!("CARGO_PKG_VERSION");
    let version = format!("Strongroom v{version} (Vault {} to clients)", identity.version);
    if settings.ui {
        rows.push((
            "Web UI".to_owned(),
            format!("{}/ui/", identity.api_address.trim_end_matches('/')),
        ));
    }
    rows.push(("Version".to_owned(), version));
    let mut text = "==> Strongroom server configuration:\n\n".to_owned();
    for (name, value) in rows {
        text.push_str(&format!("{name:>24}: {value}\n"));
    }
    text.push_str("\n==> Strongroom server started! Log data will stream in below:\n");
    text
}

/// An error with all that led to it.
fn error_chain(error: &(dyn std::error::Error + 'static)) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(error) = source {
        // Some tell their source themselves.
        if !text.ends_with(&error.to_string()) {
            text.push_str(": ");
            match error.downcast_ref::<io::Error>() {
                Some(error) => text.push_str(&plain(error)),
                None => text.push_str(&error.to_string()),
            }
        }
        source = error.source();
    }
    text
}

static UI: UiFiles = UiFiles {
    page: strongroom_ui::PAGE,
    script: strongroom_ui::SCRIPT,
    style: strongroom_ui::STYLE,
    icon: strongroom_ui::ICON,
};
