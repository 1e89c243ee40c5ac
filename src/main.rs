//! Parses arguments, and runs a command or the server.

mod allocator;

use std::io::{self, IsTerminal as _};
use std::process::ExitCode;

use strongroom::{convert, diagnose, serve};
use strongroom_agent::config::Role;
use strongroom_base::crypto;
use strongroom_base::platform;
use strongroom_cli as cli;
use strongroom_cli::{Env, Io, Local};

#[global_allocator]
static ALLOCATOR: allocator::Allocator = allocator::Allocator;

fn main() -> ExitCode {
    platform::run_main(run)
}

fn run() -> ExitCode {
    // First of all, before there is a secret to protect.
    let protected = crypto::protect_process_memory();
    let arguments = std::env::args_os().map(|argument| argument.to_string_lossy().into_owned());
    // Neither output is locked: the log and audit devices write there too, from other threads.
    let (stdin, stdout, mut stderr) = (io::stdin(), io::stdout(), io::stderr());
    let mut io = Io {
        is_output_terminal: stdout.is_terminal(),
        is_input_terminal: stdin.is_terminal(),
        input: &mut stdin.lock(),
        output: &mut io::BufWriter::new(&stdout),
        errors: &mut stderr,
    };
    if let Err(error) = protected {
        io.warn(&format!("memory may be written to core dumps: {error}"));
    }
    let env = Env::of_process();
    let local = |work: Local, io: &mut Io<'_>| match work {
        Local::Server(args) => serve::run(&args, &env, io),
        Local::Agent(start) => serve::run_agent(Role::Agent, &start, io),
        Local::Proxy(start) => serve::run_agent(Role::Proxy, &start, io),
        Local::Diagnose(args) => diagnose::run(&args, &env, io),
        Local::Migrate(args) => convert::run(&args, io),
    };
    cli::run(arguments.collect(), &strongroom::build_date(), &env, &mut io, local).into()
}
