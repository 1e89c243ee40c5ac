//! Rejects the Vault commands and flags that are not supported, and gives a reason for each.

use super::args::go_bool;
use super::env::Env;
use super::failure::{Failure, UNKNOWN_COMMAND};
use super::global::GlobalFlags;

/// Refuses a command of Vault's that this program lacks.
pub(super) fn check_command(name: &str) -> Result<(), Failure> {
    match COMMANDS.iter().find(|(command, _)| *command == name) {
        Some((_, reason)) => {
            Err(Failure::local(format!("`{name}` is not supported: {reason}"))
                .exit(UNKNOWN_COMMAND))
        }
        None => Ok(()),
    }
}

/// Returns true for an unsupported flag that is turned off, such as `-recovery=false`, and false
/// for a flag that is not listed here. `flag` is `name` or `name=value`.
///
/// # Errors
/// Names an unsupported flag that asks for something. Its value is not shown: it may be a token.
pub(super) fn is_dropped(command: &str, flag: &str) -> Result<bool, Failure> {
    let (name, value) = flag.split_once('=').unwrap_or((flag, "true"));
    if command == "operator migrate" && STORAGE_MIGRATION_FLAGS.contains(&name) {
        let text = format!(
            "-{name} is not supported: `operator migrate` does not copy between storage backends. \
             It converts the data of a Vault or an OpenBao."
        );
        return Err(Failure::local(text)
            .hint("operator migrate plan -config=PATH", "reads the storage that Vault's file names")
            .hint("operator raft snapshot save PATH", "saves the data of a Strongroom cluster"));
    }
    match FLAGS.iter().find(|(group, known, _)| *known == name && is_in(command, group)) {
        None => Ok(false),
        Some(_) if value.is_empty() || (value != "0" && go_bool(value) == Ok(false)) => Ok(true),
        Some((.., reason)) => Err(Failure::local(format!("-{name} is not supported: {reason}"))),
    }
}

/// Refuses a global flag that this command cannot honour, before anything is sent.
pub(super) fn check_global(command: &str, global: &GlobalFlags, env: &Env) -> Result<(), Failure> {
    let is_among = |groups: &[&str]| groups.iter().any(|group| is_in(command, group));
    if is_among(READ_THEIR_REPLY) && global.wrap_ttl(env)?.is_some() {
        return Err(Failure::remote(format!(
            "-wrap-ttl and VAULT_WRAP_TTL do not apply to `{command}`, which must read the reply"
        )));
    }
    Ok(())
}

/// Returns whether `command` is `group` or one of its subcommands.
fn is_in(command: &str, group: &str) -> bool {
    command.strip_prefix(group).is_some_and(|rest| rest.is_empty() || rest.starts_with(' '))
}

const COMMANDS: &[(&str, &str)] = &[
    ("hcp", "it signs in to HashiCorp's cloud"),
    ("transform", "the server has no transform engine"),
    ("operator usage", NO_CLIENT_COUNTS),
    ("operator utilization", NO_CLIENT_COUNTS),
    ("plugin register", BUILT_IN),
    ("plugin deregister", BUILT_IN),
    ("plugin runtime", BUILT_IN),
    ("plugin reload-status", "a reload is complete when `plugin reload` returns"),
];

/// The command, the flag and the reason.
const FLAGS: &[(&str, &str, &str)] = &[
    ("operator", "dr-token", "there is no replication between clusters"),
    ("operator generate-root", "recovery-token", NO_RECOVERY_MODE),
    ("operator diagnose", "debug", "-format=json prints everything that was found"),
    ("operator init", "consul-auto", NO_CONSUL),
    ("operator init", "consul-service", NO_CONSUL),
    ("operator raft snapshot inspect", "details", NO_BREAKDOWN),
    ("operator raft snapshot inspect", "depth", NO_BREAKDOWN),
    ("operator raft snapshot inspect", "filter", NO_BREAKDOWN),
    ("server", "dev-cluster-json", "the addresses and the root token are printed at startup"),
    ("server", "dev-plugin-dir", BUILT_IN),
    ("server", "experiment", "there are no experiments"),
    ("server", "pprof-dump-dir", "there are no Go profiles"),
    ("server", "recovery", NO_RECOVERY_MODE),
];

/// The flags of Vault's own `operator migrate`, which has no subcommands.
const STORAGE_MIGRATION_FLAGS: [&str; 5] =
    ["config", "log-level", "max-parallel", "reset", "start"];

/// These commands would show a wrapped reply as an empty one, and lose its wrapping token.
const READ_THEIR_REPLY: &[&str] = &[
    "agent",
    "audit list",
    "auth list",
    "auth move",
    "explain",
    "kv cp",
    "kv find",
    "kv mv",
    "kv tree",
    "namespace create",
    "namespace delete",
    "namespace lock",
    "namespace lookup",
    "namespace patch",
    "operator benchmark",
    "operator key-status",
    "operator members",
    "operator raft autopilot get-config",
    "operator raft autopilot state",
    "operator raft list-peers",
    "operator rotate",
    "pki",
    "plugin info",
    "plugin list",
    "policy list",
    "policy read",
    "proxy",
    "run",
    "secrets list",
    "secrets move",
    "token capabilities",
    "transit",
    "version-history",
    "who-can",
];

const BUILT_IN: &str = "all plugins are built in";
const NO_BREAKDOWN: &str = "`operator raft snapshot verify` counts the records of a snapshot";
const NO_CLIENT_COUNTS: &str = "the server does not count clients";
const NO_CONSUL: &str = "nodes do not register in Consul";
const NO_RECOVERY_MODE: &str = "there is no recovery mode; see `operator raft recover`";
