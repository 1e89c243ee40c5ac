use clap::{Command, CommandFactory as _};

use super::{examples_of, wrap};
use crate::failure::Failure;
use crate::{CommandLine, Env, Io, parse};

#[test]
fn every_command_shows_examples_that_parse() {
    for (name, command) in commands() {
        let examples = examples_of(&command);
        assert!(!examples.is_empty(), "`{name}` has no example");
        let help = output(&format!("{name} -h"));
        for example in examples {
            assert!(example.starts_with(&name), "`{name}` shows another command: {example}");
            assert!(help.contains(&format!("\n  vault {example}\n")), "{help}");
            let before_redirection = example.split(['|', '<', '>']).next().unwrap();
            let (parsed, _) = run(before_redirection);
            assert!(matches!(parsed, Ok(Some(_))), "{example}: {:?}", parsed.err());
        }
    }
}

#[test]
fn global_flags_are_listed_only_on_request() {
    for (name, _) in commands() {
        for (flag, is_listed) in [("-h", false), ("-help", false), ("-help-all", true)] {
            let help = output(&format!("{name} {flag}"));
            assert_eq!(help.contains("Global options:"), is_listed, "{name} {flag}:\n{help}");
            assert_eq!(help.contains(" -tls-server-name"), is_listed, "{name} {flag}:\n{help}");
            assert_eq!(help.contains("Use -help-all"), !is_listed, "{name} {flag}:\n{help}");
        }
    }
}

#[test]
fn every_command_and_visible_argument_is_described() {
    for (name, command) in commands() {
        assert!(command.get_about().is_some(), "`{name}` has no description");
        for argument in command.get_arguments().filter(|argument| !argument.is_hide_set()) {
            assert!(argument.get_help().is_some(), "`{name}`: {}", argument.get_id());
        }
    }
}

#[test]
fn help_flags_after_two_dashes_are_arguments() {
    assert!(matches!(run("read -- --help-all").0, Ok(Some(_))));
}

#[test]
fn long_lines_wrap_at_their_last_column() {
    let word = "x".repeat(40);
    for (line, wrapped) in [
        (String::new(), String::new()),
        ("  -a  short".to_owned(), "  -a  short".to_owned()),
        (format!("{word} {word} {word}"), format!("{word} {word}\n{word}")),
        (format!("  -a  {word} {word} {word}"), format!("  -a  {word} {word}\n      {word}")),
    ] {
        assert_eq!(wrap(&line), wrapped);
    }
}

/// Returns every command with its full name, such as `kv get`. The root's name is empty.
fn commands() -> Vec<(String, Command)> {
    let mut found = Vec::new();
    let mut pending = vec![(String::new(), CommandLine::command())];
    while let Some((name, command)) = pending.pop() {
        for child in command.get_subcommands() {
            let name = format!("{name} {}", child.get_name()).trim_start().to_owned();
            pending.push((name, child.clone()));
        }
        found.push((name, command));
    }
    assert!(found.len() > 100, "{}", found.len());
    found
}

fn output(line: &str) -> String {
    let (parsed, output) = run(line);
    assert!(matches!(parsed, Ok(None)), "{line}: {:?}", parsed.err());
    output
}

fn run(line: &str) -> (Result<Option<CommandLine>, Failure>, String) {
    let arguments = std::iter::once("vault").chain(line.split_whitespace()).map(str::to_owned);
    let mut output = Vec::new();
    let mut io = Io {
        input: &mut std::io::empty(),
        output: &mut output,
        errors: &mut std::io::sink(),
        is_output_terminal: false,
        is_input_terminal: false,
    };
    let parsed = parse(arguments.collect(), "vault", "", &Env::default(), &mut io);
    (parsed, String::from_utf8(output).unwrap())
}
