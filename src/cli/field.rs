//! Decides which commands accept `-field`.
//!
//! The flag is global, but only a command that prints named values can honour it. Those are listed
//! here. Every other command, including any new one, refuses the flag before it does anything.

use clap::ArgMatches;

use super::env::Env;
use super::failure::Failure;
use super::global::GlobalFlags;

/// When a command honours `-field`.
#[derive(Clone, Copy)]
enum Rule {
    Always,
    /// This switch makes the command print something else.
    Without(&'static str),
    /// The command prints a response only with this switch.
    With(&'static str),
    /// A list has no fields, but its wrapping token has.
    Wrapped,
    /// The command shows this value only once, so asking for another field would lose it.
    Only(&'static str),
}

/// Refuses `-field` unless the command, with the flags in `matches`, honours it.
pub(super) fn check(matches: &ArgMatches, global: &GlobalFlags, env: &Env) -> Result<(), Failure> {
    let Some(field) = &global.field else { return Ok(()) };
    let (mut words, mut own) = (Vec::new(), matches);
    while let Some((word, below)) = own.subcommand() {
        words.push(word);
        own = below;
    }
    let command = words.join(" ");
    let is_on =
        |switch: &str| matches!(own.try_get_one(&switch.replace('-', "_")), Ok(Some(&true)));
    let condition = match RULES.iter().find(|(name, _)| *name == command).map(|(_, rule)| *rule) {
        None => String::new(),
        Some(Rule::Without(switch)) if is_on(switch) => format!(" with -{switch}"),
        Some(Rule::With(switch)) if !is_on(switch) => format!(" without -{switch}"),
        Some(Rule::Wrapped) if global.wrap_ttl(env)?.is_none() => ": use -format=json".to_owned(),
        Some(Rule::Only(name)) if field != name => format!(", except for -field={name}"),
        Some(_) => return Ok(()),
    };
    Err(Failure::local(format!("-field does not apply to `{command}`{condition}")))
}

/// `operator init` is absent on purpose. It shows the keys and the root token only once, and any
/// one field would lose the others.
const RULES: &[(&str, Rule)] = &[
    ("delete", Rule::Always),
    ("explain", Rule::Always),
    ("kv delete", Rule::Always),
    ("kv get", Rule::Always),
    ("kv list", Rule::Wrapped),
    ("kv metadata get", Rule::Always),
    ("kv patch", Rule::Always),
    ("kv put", Rule::Always),
    ("kv rollback", Rule::Always),
    ("lease lookup", Rule::Always),
    ("lease renew", Rule::Always),
    ("list", Rule::Wrapped),
    ("login", Rule::Always),
    ("namespace create", Rule::Always),
    ("namespace list", Rule::Wrapped),
    ("namespace lock", Rule::Only("unlock_key")),
    ("namespace lookup", Rule::Always),
    ("namespace patch", Rule::Always),
    ("namespace scan", Rule::Wrapped),
    ("operator raft autopilot get-config", Rule::Always),
    ("operator raft snapshot inspect", Rule::Always),
    ("operator raft snapshot load", Rule::Always),
    ("operator raft snapshot verify", Rule::Always),
    ("operator rekey", Rule::With("backup-retrieve")),
    ("operator unseal", Rule::Without("all")),
    ("patch", Rule::Always),
    ("pki issue", Rule::Always),
    ("pki reissue", Rule::Always),
    ("plugin info", Rule::Always),
    ("read", Rule::Always),
    ("recover", Rule::Without("recursive")),
    ("scan", Rule::Wrapped),
    ("ssh", Rule::With("no-exec")),
    ("status", Rule::Without("all")),
    ("token create", Rule::Always),
    ("token lookup", Rule::Always),
    ("token renew", Rule::Always),
    ("unwrap", Rule::Always),
    ("who-can", Rule::Always),
    ("write", Rule::Always),
];

#[cfg(test)]
mod tests;
