//! The `operator init` command.

mod ceremony;

use serde_json::{Map, Value, json};
use strongroom_client::{GET, Request};

use super::key_input::pgp_keys;
use crate::failure::{Failure, LOCAL, REMOTE};
use crate::format::Format;
use crate::go_text;
use crate::help::examples;
use crate::session::Session;
use crate::status::object;

/// Initialize a new server and create its unseal keys and root token
///
/// The keys and the token are shown only once. Give each key to a different person, because anyone
/// who holds the threshold number of keys can unseal the server.
#[derive(clap::Args)]
#[command(after_help = examples(&[
    "operator init",
    "operator init -key-shares=3 -key-threshold=2",
]))]
pub(crate) struct Args {
    /// Only report whether the server is initialized. Exits with 0 if so, 2 if not, 1 on an error.
    #[arg(long)]
    status: bool,
    /// Number of unseal keys to create. The default is 5.
    #[arg(long, visible_alias = "n")]
    key_shares: Option<u32>,
    /// Number of keys required to unseal. The default is 3.
    #[arg(long, visible_alias = "t")]
    key_threshold: Option<u32>,
    /// Show each unseal key separately, have its holder retype it, and then unseal the server.
    #[arg(long)]
    ceremony: bool,
    /// Comma-separated PGP public key files to encrypt the unseal keys with.
    #[arg(long, value_name = "FILE", value_delimiter = ',')]
    pgp_keys: Vec<String>,
    /// PGP public key to encrypt the root token with.
    #[arg(long, value_name = "FILE")]
    root_token_pgp_key: Option<String>,
    /// Number of recovery keys to create with auto-unseal. The default is 5.
    #[arg(long)]
    recovery_shares: Option<u32>,
    /// Number of recovery keys required for a quorum. The default is 3.
    #[arg(long)]
    recovery_threshold: Option<u32>,
    /// Comma-separated PGP public key files to encrypt the recovery keys with.
    #[arg(long, value_name = "FILE", value_delimiter = ',')]
    recovery_pgp_keys: Vec<String>,
    /// Number of keys to store with auto-unseal. Accepted for older scripts.
    #[arg(long)]
    stored_shares: Option<u32>,
}

pub(crate) async fn run(session: &mut Session<'_, '_>, args: &Args) -> Result<(), Failure> {
    session.refuse_raw()?;
    if args.status {
        return print_status(session).await;
    }
    let failed = |error| Failure::during("Error initializing", error);
    let status = Request::new(GET, "sys/seal-status").always_sent();
    let status = session.client()?.send(&status).await.map_err(failed)?;
    let is_auto_unseal = status.json().map_err(failed)?.get("recovery_seal") == Some(&json!(true));
    if args.ceremony {
        ceremony::check(session, args, is_auto_unseal)?;
    }
    refuse_flags_of_other_seal(args, is_auto_unseal)?;
    let body = Value::Object(body(args, is_auto_unseal)?);
    let request = Request::write("sys/init", &body);
    let response = session.client()?.send(&request).await.map_err(failed)?;
    let made = object(response.json().map_err(failed)?);
    let body = object(body);
    let made = InitResult::new(&made, &body, is_auto_unseal);
    if args.ceremony {
        return ceremony::hold(session, &made).await;
    }
    match session.format {
        Format::Table => {
            let text = made.to_text(session.program, is_auto_unseal);
            session.io.print(&text)
        }
        _ => session.print_value(&made.to_value()),
    }
}

async fn print_status(session: &mut Session<'_, '_>) -> Result<(), Failure> {
    let failed = |error| Failure::during("Error checking initialization status", error).exit(LOCAL);
    let response = session.client()?.send(&Request::new(GET, "sys/init")).await.map_err(failed)?;
    let is_initialized =
        response.json().map_err(failed)?.get("initialized") == Some(&Value::Bool(true));
    let word = if is_initialized { "is" } else { "is not" };
    match session.format {
        Format::Table => session.io.print(&format!("Vault {word} initialized"))?,
        _ => session.print_value(&json!({ "initialized": is_initialized }))?,
    }
    if is_initialized { Ok(()) } else { Err(Failure::silent(REMOTE)) }
}

/// Ignoring such a flag would make other keys than the operator asked for, or print them in clear.
fn refuse_flags_of_other_seal(args: &Args, is_auto_unseal: bool) -> Result<(), Failure> {
    let is_set = |count: Option<u32>| count.is_some_and(|count| count > 0);
    let unseal = [
        ("-key-shares", is_set(args.key_shares)),
        ("-key-threshold", is_set(args.key_threshold)),
        ("-pgp-keys", !args.pgp_keys.is_empty()),
    ];
    let recovery = [
        ("-recovery-shares", is_set(args.recovery_shares)),
        ("-recovery-threshold", is_set(args.recovery_threshold)),
        ("-recovery-pgp-keys", !args.recovery_pgp_keys.is_empty()),
    ];
    let (wrong, right, seal) = if is_auto_unseal {
        (unseal, recovery, "auto-unseal")
    } else {
        (recovery, unseal, "a Shamir seal")
    };
    match wrong.into_iter().zip(right).find(|((_, is_given), _)| *is_given) {
        Some(((flag, _), (instead, _))) => Err(Failure::remote(format!(
            "{flag} does not apply to a server with {seal}: use {instead}"
        ))),
        None => Ok(()),
    }
}

fn body(args: &Args, is_auto_unseal: bool) -> Result<Map<String, Value>, Failure> {
    let mut body = Map::new();
    if is_auto_unseal {
        // Such a seal keeps its own key: what is made are keys for emergencies.
        body.insert("recovery_shares".into(), json!(args.recovery_shares.unwrap_or(5)));
        body.insert("recovery_threshold".into(), json!(args.recovery_threshold.unwrap_or(3)));
        if !args.recovery_pgp_keys.is_empty() {
            body.insert("recovery_pgp_keys".into(), json!(pgp_keys(&args.recovery_pgp_keys)?));
        }
        if let Some(count) = args.stored_shares {
            body.insert("stored_shares".into(), json!(count));
        }
    } else {
        body.insert("secret_shares".into(), json!(args.key_shares.unwrap_or(5)));
        body.insert("secret_threshold".into(), json!(args.key_threshold.unwrap_or(3)));
        if !args.pgp_keys.is_empty() {
            body.insert("pgp_keys".into(), json!(pgp_keys(&args.pgp_keys)?));
        }
    }
    if let Some(key) = &args.root_token_pgp_key {
        let keys = pgp_keys(std::slice::from_ref(key))?;
        body.insert("root_token_pgp_key".into(), json!(keys.first()));
    }
    Ok(body)
}

/// What the server made.
struct InitResult {
    unseal: Keys,
    recovery: Keys,
    root_token: Value,
}

#[derive(Default)]
struct Keys {
    base64: Vec<Value>,
    hex: Vec<Value>,
    shares: Value,
    threshold: Value,
}

impl InitResult {
    fn new(made: &Map<String, Value>, asked: &Map<String, Value>, is_auto_unseal: bool) -> Self {
        let list =
            |name: &str| made.get(name).and_then(Value::as_array).cloned().unwrap_or_default();
        let count = |name: &str| asked.get(name).cloned().unwrap_or_else(|| json!(0));
        Self {
            unseal: Keys {
                base64: list("keys_base64"),
                hex: list("keys"),
                // As in Vault: a seal that opens itself counts as one share.
                shares: if is_auto_unseal { json!(1) } else { count("secret_shares") },
                threshold: if is_auto_unseal { json!(1) } else { count("secret_threshold") },
            },
            recovery: Keys {
                base64: list("recovery_keys_base64"),
                hex: list("recovery_keys"),
                shares: count("recovery_shares"),
                threshold: count("recovery_threshold"),
            },
            root_token: made.get("root_token").cloned().unwrap_or_default(),
        }
    }

    /// With the names of Vault's command line, which differ from the server's.
    fn to_value(&self) -> Value {
        let or_null = |keys: &[Value]| if keys.is_empty() { Value::Null } else { json!(keys) };
        json!({
            "unseal_keys_b64": self.unseal.base64,
            "unseal_keys_hex": self.unseal.hex,
            "unseal_shares": self.unseal.shares,
            "unseal_threshold": self.unseal.threshold,
            "recovery_keys_b64": or_null(&self.recovery.base64),
            "recovery_keys_hex": or_null(&self.recovery.hex),
            "recovery_keys_shares": self.recovery.shares,
            "recovery_keys_threshold": self.recovery.threshold,
            "root_token": self.root_token,
        })
    }

    /// Scripts read the lines of the keys and the token.
    fn to_text(&self, program: &str, is_auto_unseal: bool) -> String {
        let mut lines = Vec::new();
        for (kind, keys) in [("Unseal", &self.unseal), ("Recovery", &self.recovery)] {
            for (index, key) in keys.base64.iter().enumerate() {
                lines.push(format!("{kind} Key {}: {}", index + 1, go_text::text(key)));
            }
        }
        if !lines.is_empty() {
            lines.push(String::new());
        }
        lines.push(format!("Initial Root Token: {}", go_text::text(&self.root_token)));
        lines.push(String::new());
        if is_auto_unseal {
            lines.push("Success! Vault is initialized".into());
            lines.push(String::new());
            lines.push(format!(
                "The server unseals automatically. Any {} of the {} recovery keys can generate a \
                 new\n\
                 root token, so give each key to a different person.",
                go_text::text(&self.recovery.threshold),
                go_text::text(&self.recovery.shares)
            ));
        } else {
            let (shares, threshold) =
                (go_text::text(&self.unseal.shares), go_text::text(&self.unseal.threshold));
            lines.push(format!(
                "Vault initialized with {shares} key shares and a key threshold of {threshold}. \
                 The keys are shown\n\
                 only once, so give each to a different person now. After every restart or seal,\n\
                 you need {threshold} of them to unseal the server (`{program} operator unseal`). \
                 Without\n\
                 them, all data is lost.\n\n\
                 Revoke the root token after you have set up another way to log in: `{program} \
                 token revoke -self`."
            ));
        }
        lines.join("\n")
    }
}

#[cfg(test)]
mod tests;
