//! The command line, which has Vault's commands, flags, output formats and exit codes.
//!
//! Commands reach a server only over HTTP. Each command is one file with an `Args` type and a `run`
//! function. The doc comments of `Args` are the command's help, and its `after_help` attribute
//! holds the examples. The commands that need server code, such as `server`, are only parsed here:
//! [`run`] hands them back to its caller as a [`Local`].

#![forbid(unsafe_code)]

mod args;
mod cloud_login;
mod data;
mod diagnose;
mod env;
mod failure;
mod field;
mod format;
mod global;
mod go_text;
mod help;
mod io;
mod private_file;
mod prompt;
mod provider_login;
mod scratch;
mod server;
mod session;
mod table;
mod token_helper;
mod unsupported;
mod yaml;

mod agent;
mod audit;
mod auth;
mod cluster;
mod completion;
mod debug;
mod delete;
mod events;
mod explain;
mod kv;
mod lease;
mod list;
mod login;
mod man;
mod mfa;
mod monitor;
mod mount;
mod namespace;
mod oidc;
mod operator;
mod patch;
mod path_help;
mod pki;
mod plugin;
mod policy;
mod print;
mod read;
mod recover;
mod run;
mod secrets;
mod ssh;
mod status;
mod token;
mod transit;
mod unwrap;
mod version;
mod who_can;
mod write;

use std::path::Path;

use clap::error::ErrorKind;
use clap::{CommandFactory as _, FromArgMatches as _};
use failure::{Hint, LOCAL, UNKNOWN_COMMAND};
use global::GlobalFlags;
use help::{Detail, examples};
use operator::migrate;
use session::Session;
use strongroom_base::text::document;

pub use agent::Start as AgentStart;
pub use diagnose::Args as DiagnoseArgs;
pub use env::Env;
pub use failure::Failure;
pub use io::{Io, printable};
pub use operator::migrate::{Args as MigrateArgs, MigrationProgress};
pub use print::shell_word;
pub use scratch::Scratch;
pub use server::{Args as ServerArgs, LogFlags, store_token};
pub use table::with_header as table_with_header;

/// Runs one command and returns the process's exit code.
///
/// `arguments` starts with the binary's name, and `version` prints `build_date`. `local` runs the
/// commands that need server code.
pub fn run(
    arguments: Vec<String>,
    build_date: &str,
    env: &Env,
    io: &mut Io<'_>,
    local: impl FnOnce(Local, &mut Io<'_>) -> Result<(), Failure>,
) -> u8 {
    let program = program_name(&arguments);
    if let Some(line) = completion::asked(env) {
        let root = args::with_go_flags(CommandLine::command());
        for candidate in completion::candidates(&line, &root, env) {
            // Whoever asked may have gone on typing.
            drop(io.print(&candidate));
        }
        drop(io.output.flush());
        return 0;
    }
    let result = parse(arguments, &program, build_date, env, io).and_then(|parsed| match parsed {
        Some(parsed) => dispatch(parsed, &program, build_date, env, io, local),
        None => Ok(()),
    });
    let flushed = io.output.flush().map_err(Failure::from);
    match result.and(flushed) {
        Ok(()) => 0,
        Err(failure) => {
            report(&failure, &program, io);
            failure.exit
        }
    }
}

/// A command that needs server code, which this crate does not depend on.
pub enum Local {
    /// Run a server.
    Server(ServerArgs),
    /// Run an agent.
    Agent(Box<AgentStart>),
    /// Run a proxy.
    Proxy(Box<AgentStart>),
    /// Check the host that a server is to run on.
    Diagnose(DiagnoseArgs),
    /// Plan or perform the conversion of a Vault's data.
    Migrate(Box<MigrateArgs>),
}

#[derive(clap::Parser)]
#[command(disable_help_subcommand = true, disable_version_flag = true)]
#[command(about = "Manage secrets and run the Strongroom server")]
#[command(after_help = examples(&[
    "server -dev",
    "kv put secret/app password=example",
    "kv get secret/app",
]))]
struct CommandLine {
    #[command(flatten)]
    global: GlobalFlags,
    #[command(subcommand)]
    command: Command,
}

#[derive(clap::Subcommand)]
enum Command {
    Read(read::Args),
    Recover(recover::Args),
    Write(write::Args),
    Delete(delete::Args),
    List(list::Args),
    /// List all keys under a path, recursively
    #[command(after_help = examples(&["scan sys/namespaces"]))]
    Scan(list::Args),
    Patch(patch::Args),
    Unwrap(unwrap::Args),
    Login(login::Args),
    Server(ServerArgs),
    Status(status::Args),
    Agent(agent::Args),
    Proxy(agent::ProxyArgs),
    #[command(subcommand)]
    Audit(audit::Command),
    #[command(subcommand)]
    Auth(auth::Command),
    Completion(completion::Args),
    Debug(debug::Args),
    #[command(subcommand)]
    Events(events::Command),
    #[command(subcommand)]
    Kv(kv::Command),
    #[command(subcommand)]
    Lease(lease::Command),
    #[command(subcommand)]
    Operator(operator::Command),
    Explain(explain::Args),
    Man(man::Args),
    Monitor(monitor::Args),
    #[command(subcommand)]
    Namespace(namespace::Command),
    PathHelp(path_help::Args),
    #[command(subcommand)]
    Pki(pki::Command),
    #[command(subcommand)]
    Plugin(plugin::Command),
    #[command(subcommand)]
    Policy(policy::Command),
    #[command(subcommand)]
    Print(print::Command),
    Run(run::Args),
    #[command(subcommand)]
    Secrets(secrets::Command),
    Ssh(ssh::Args),
    #[command(subcommand)]
    Token(token::Command),
    #[command(subcommand)]
    Transit(transit::Command),
    Version(version::Args),
    VersionHistory(version::HistoryArgs),
    WhoCan(who_can::Args),
}

fn program_name(arguments: &[String]) -> String {
    arguments
        .first()
        .and_then(|path| Path::new(path).file_name())
        .map_or_else(|| "strongroom".into(), |name| name.to_string_lossy().into_owned())
}

/// Parses the arguments. Returns `None` if the request, such as for help, is already handled.
fn parse(
    arguments: Vec<String>,
    program: &str,
    build_date: &str,
    env: &Env,
    io: &mut Io<'_>,
) -> Result<Option<CommandLine>, Failure> {
    let command = args::with_go_flags(CommandLine::command());
    let (name, arguments) = args::scan(arguments, &command)?;
    let mut arguments = args::with_double_dashes(arguments);
    match arguments.get(1).map(String::as_str) {
        Some("--autocomplete-install") => {
            return completion::install(env, program, io).map(|()| None);
        }
        Some("--autocomplete-uninstall") => {
            return completion::uninstall(env, program, io).map(|()| None);
        }
        _ => {}
    }
    if matches!(arguments.get(1).map(String::as_str), Some("--v" | "--version")) {
        io.print(&version::line(program, build_date))?;
        return Ok(None);
    }
    let detail = Detail::take_from(&mut arguments);
    let is_known = |name: &str| command.find_subcommand(name).is_some();
    let first = arguments.iter().skip(1).find(|argument| !argument.starts_with('-'));
    let exit = match first {
        Some(name) if is_known(name) => LOCAL,
        _ => UNKNOWN_COMMAND,
    };
    let matches = detail.apply(command).bin_name(program).try_get_matches_from(arguments);
    match matches.and_then(|matches| Ok((CommandLine::from_arg_matches(&matches)?, matches))) {
        Ok((parsed, matches)) => {
            field::check(&matches, &parsed.global, env)?;
            unsupported::check_global(&name, &parsed.global, env).map(|()| Some(parsed))
        }
        Err(error) if error.kind() == ErrorKind::DisplayHelp => {
            io.print(&detail.render(&error.to_string(), program))?;
            Ok(None)
        }
        Err(error) if error.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
            Err(Failure::local(detail.render(&error.to_string(), program)).exit(exit))
        }
        Err(error) => {
            let text = args::with_single_dashes(&error.to_string());
            Err(Failure::local(text.trim_start_matches("error: ").trim_end()).exit(exit))
        }
    }
}

fn dispatch(
    line: CommandLine,
    program: &str,
    build_date: &str,
    env: &Env,
    io: &mut Io<'_>,
    local: impl FnOnce(Local, &mut Io<'_>) -> Result<(), Failure>,
) -> Result<(), Failure> {
    match line.command {
        Command::Server(args) => return local(Local::Server(args), io),
        Command::Agent(agent::Args { command: None, flags }) => {
            return local(Local::Agent(AgentStart::new(flags, line.global, env)?.into()), io);
        }
        Command::Proxy(agent::ProxyArgs { flags }) => {
            return local(Local::Proxy(AgentStart::new(flags, line.global, env)?.into()), io);
        }
        Command::Operator(operator::Command::Diagnose(mut args)) => {
            args.is_json = diagnose::is_json(line.global.format(env)?)?;
            return local(Local::Diagnose(args), io);
        }
        Command::Operator(operator::Command::Migrate(migrate::Command::Plan(source))) => {
            let args = MigrateArgs::new(
                source,
                None,
                &Session::new(io, env, &line.global, program, build_date)?,
            )?;
            return local(Local::Migrate(args.into()), io);
        }
        Command::Operator(operator::Command::Migrate(migrate::Command::Convert(args))) => {
            let args =
                args.into_args(&Session::new(io, env, &line.global, program, build_date)?)?;
            return local(Local::Migrate(args.into()), io);
        }
        _ => {}
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let is_curl = line.global.output_curl_string;
    let result = Session::new(io, env, &line.global, program, build_date)
        .and_then(|mut session| runtime.block_on(run_command(line.command, &mut session)));
    match result {
        Err(Failure { outline: Some(outline), .. }) if is_curl => {
            io.print(&print::curl(&outline, &line.global.tls(env)?, program))
        }
        Err(Failure { outline: Some(outline), .. }) => io.print(&print::policy(&outline)),
        result => result,
    }
}

async fn run_command(command: Command, session: &mut Session<'_, '_>) -> Result<(), Failure> {
    let is_report = matches!(command, Command::Audit(audit::Command::Report(_)));
    if session.format.is_of_reports() && !is_report {
        return Err(Failure::local("Only `audit report` supports -format=csv and -format=html."));
    }
    match command {
        Command::Read(args) => read::run(session, &args).await,
        Command::Recover(args) => recover::run(session, &args).await,
        Command::Write(args) => write::run(session, &args).await,
        Command::Delete(args) => delete::run(session, &args).await,
        Command::List(args) => list::run(session, &args, list::Depth::One).await,
        Command::Scan(args) => list::run(session, &args, list::Depth::All).await,
        Command::Patch(args) => patch::run(session, &args).await,
        Command::Unwrap(args) => unwrap::run(session, &args).await,
        Command::Login(args) => login::run(session, &args).await,
        // `dispatch` has handed it over.
        Command::Server(_) | Command::Proxy(_) => Ok(()),
        Command::Agent(args) => agent::run(session, args).await,
        Command::Status(args) => status::run(session, &args).await,
        Command::Audit(command) => audit::run(session, command).await,
        Command::Auth(command) => auth::run(session, command).await,
        Command::Completion(args) => completion::run(session, &args),
        Command::Debug(args) => debug::run(session, &args).await,
        Command::Kv(command) => kv::run(session, command).await,
        Command::Lease(command) => lease::run(session, command).await,
        Command::Operator(command) => operator::run(session, command).await,
        Command::Explain(args) => explain::run(session, &args).await,
        Command::Man(args) => {
            let root = args::with_go_flags(CommandLine::command().name("strongroom"));
            man::run(session, &args, &root)
        }
        Command::Events(command) => events::run(session, command).await,
        Command::Monitor(args) => monitor::run(session, &args).await,
        Command::Namespace(command) => namespace::run(session, command).await,
        Command::Pki(command) => pki::run(session, command).await,
        Command::Plugin(command) => plugin::run(session, command).await,
        Command::PathHelp(args) => path_help::run(session, &args).await,
        Command::Policy(command) => policy::run(session, command).await,
        Command::Print(command) => print::run(session, &command),
        Command::Run(args) => run::run(session, &args).await,
        Command::Secrets(command) => secrets::run(session, command).await,
        Command::Ssh(args) => ssh::run(session, &args).await,
        Command::Token(command) => token::run(session, command).await,
        Command::Transit(command) => transit::run(session, command).await,
        Command::Version(args) => version::run(session, &args),
        Command::VersionHistory(args) => version::run_history(session, &args).await,
        Command::WhoCan(args) => who_can::run(session, &args).await,
    }
}

fn report(failure: &Failure, program: &str, io: &mut Io<'_>) {
    if failure.message.is_empty() {
        return;
    }
    io.warn(&failure.message);
    if failure.hints.is_empty() {
        return;
    }
    io.warn("");
    for hint in &failure.hints {
        match hint {
            Hint::Command { command, why } => {
                io.warn(&format!("Hint: `{program} {command}` {why}."))
            }
            Hint::Text(text) => io.warn(&format!("Hint: {text}.")),
        }
    }
}

#[cfg(test)]
mod tests;
