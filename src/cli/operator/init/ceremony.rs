//! Implements `operator init -ceremony`.
//!
//! Each key is shown only to its holder, who retypes it. The retyped keys then unseal the server,
//! which proves that they were recorded correctly.

use serde_json::{Value, json};
use strongroom_base::secret::Secret;
use strongroom_client::Request;

use super::{Args, InitResult};
use crate::failure::Failure;
use crate::format::Format;
use crate::go_text;
use crate::session::Session;

/// Before there are keys: nobody could see them anew.
pub(super) fn check(
    session: &Session<'_, '_>,
    args: &Args,
    is_auto_unseal: bool,
) -> Result<(), Failure> {
    if !session.io.is_input_terminal || !session.io.is_output_terminal {
        return Err(Failure::local("-ceremony needs a terminal for the key holders to use"));
    }
    if session.format != Format::Table {
        return Err(Failure::local("-ceremony cannot be combined with -format"));
    }
    if is_auto_unseal || !args.pgp_keys.is_empty() {
        return Err(Failure::local("-ceremony cannot be used with -pgp-keys or auto-unseal"));
    }
    Ok(())
}

pub(super) async fn hold(session: &mut Session<'_, '_>, made: &InitResult) -> Result<(), Failure> {
    let held = hand_out(session, made).await;
    held.inspect_err(|_| {
        session.io.warn(
            "The ceremony did not finish, and the keys cannot be shown again. Empty the server's \
             data directory and start over.",
        );
    })?;
    session.io.print(&format!(
        "The keys are confirmed and the server is unsealed.\n\nInitial Root Token: {}",
        go_text::text(&made.root_token)
    ))
}

async fn hand_out(session: &mut Session<'_, '_>, made: &InitResult) -> Result<(), Failure> {
    let count = made.unseal.base64.len();
    let mut typed = Vec::new();
    for (number, key) in (1..).zip(&made.unseal.base64) {
        typed.push(confirmed(session, &format!("Key {number} of {count}"), &go_text::text(key))?);
    }
    let mut state = Value::Null;
    let needed = made.unseal.threshold.as_u64().and_then(|needed| usize::try_from(needed).ok());
    for key in typed.iter().take(needed.unwrap_or(count)) {
        let request = Request::write("sys/unseal", &json!({ "key": key.expose() }));
        state = session.client()?.send(&request).await?.json()?;
    }
    if state.get("sealed") == Some(&json!(false)) {
        return Ok(());
    }
    Err(Failure::remote("The keys did not unseal the server"))
}

/// Shows a key until its holder has it on paper.
fn confirmed(
    session: &mut Session<'_, '_>,
    name: &str,
    key: &str,
) -> Result<Secret<String>, Failure> {
    for _ in 0..TRIES_MAX {
        session.io.print(&format!("{name}, to be seen only by its holder:\n\n{key}\n"))?;
        session.io.prompt_hidden("Press Enter after writing it down", "operator init")?;
        session.io.print_styled(CLEAR)?;
        let typed = session.io.prompt_hidden(&format!("Retype {name}"), "operator init")?;
        if typed.expose().trim() == key {
            return Ok(Secret::new(key.to_owned()));
        }
        session.io.warn("The key does not match.");
    }
    Err(Failure::local(format!("{name} was not retyped correctly")))
}

/// A terminal that is gone types nothing, for ever.
const TRIES_MAX: usize = 5;

/// The screen, and what can be scrolled back to.
const CLEAR: &str = "\x1b[H\x1b[2J\x1b[3J";
