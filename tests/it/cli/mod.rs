//! The command line against a server that answers what a test tells it to.

mod client;
mod commands;
mod flags;
mod input;
mod outcomes;
mod server;
mod terminal;
mod tls;

use std::path::Path;

use server::Server;
use strongroom_cli::{Env, Io, Local};

/// Runs `vault` with these words; answers all that a caller sees, in one text.
fn run(server: &Server, home: &Path, words: &[&str], input: &str) -> String {
    run_with(server, home, words, input, &[])
}

fn run_with(
    server: &Server,
    home: &Path,
    words: &[&str],
    input: &str,
    variables: &[(&str, &str)],
) -> String {
    run_as(server, home, words, input, variables, Reader::Program)
}

/// What a person types, and sees.
fn run_at_terminal(server: &Server, home: &Path, words: &[&str], typed: &str) -> String {
    run_as(server, home, words, typed, &[], Reader::Person)
}

#[derive(Clone, Copy, Eq, PartialEq)]
enum Reader {
    Person,
    Program,
}

fn run_as(
    server: &Server,
    home: &Path,
    words: &[&str],
    input: &str,
    variables: &[(&str, &str)],
    reader: Reader,
) -> String {
    let home = home.to_str().unwrap();
    let mut env = vec![("HOME", home), ("VAULT_ADDR", server.address())];
    env.extend(variables);
    let env = Env::of(env);
    let (mut output, mut errors) = (Vec::new(), Vec::new());
    let mut io = Io {
        input: &mut input.as_bytes(),
        output: &mut output,
        errors: &mut errors,
        is_output_terminal: reader == Reader::Person,
        is_input_terminal: reader == Reader::Person,
    };
    let arguments = std::iter::once("/usr/bin/vault").chain(words.iter().copied());
    let arguments = arguments.map(str::to_owned).collect();
    let code =
        strongroom_cli::run(
            arguments,
            "2026-01-01T00:00:00Z",
            &env,
            &mut io,
            |args, io| match args {
                Local::Server(args) => io.print(&format!("server {args:?}")),
                Local::Diagnose(args) => io.print(&format!("diagnose {args:?}")),
                Local::Migrate(_) => io.print("migrate"),
                Local::Agent(_) => io.print("agent"),
                Local::Proxy(_) => io.print("proxy"),
            },
        );
    let mut text = format!("exit {code}\n");
    text.push_str(&String::from_utf8(output).unwrap());
    if !errors.is_empty() {
        text.push_str("--- stderr\n");
        text.push_str(&String::from_utf8(errors).unwrap());
    }
    text.replace(server.address(), "ADDR")
}
