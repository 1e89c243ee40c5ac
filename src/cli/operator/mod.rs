//! The `operator` command group.

mod benchmark;
mod drill;
mod generate_root;
mod init;
mod key_input;
mod key_status;
mod members;
pub(crate) mod migrate;
mod raft;
mod rekey;
mod resume_external_effects;
mod rotate;
mod seal;
mod step_down;
#[cfg(feature = "tui")]
mod top;
mod unseal;
mod validate_config;

use super::failure::Failure;
use super::session::Session;
use crate::help::examples;

/// Initialize, unseal and maintain a cluster
#[derive(clap::Subcommand)]
#[command(after_help = examples(&["operator init", "operator unseal", "operator raft list-peers"]))]
pub(super) enum Command {
    Init(init::Args),
    Unseal(unseal::Args),
    Seal(seal::Args),
    StepDown(step_down::Args),
    Members(members::Args),
    #[cfg(feature = "tui")]
    Top(top::Args),
    Drill(drill::Args),
    Benchmark(benchmark::Args),
    KeyStatus(key_status::Args),
    Rotate(rotate::Args),
    GenerateRoot(generate_root::Args),
    Rekey(rekey::Args),
    #[command(subcommand)]
    Raft(raft::Command),
    ResumeExternalEffects(resume_external_effects::Args),
    ValidateConfig(validate_config::Args),
    Diagnose(super::diagnose::Args),
    #[command(subcommand)]
    Migrate(migrate::Command),
}

pub(super) async fn run(session: &mut Session<'_, '_>, command: Command) -> Result<(), Failure> {
    match command {
        Command::Init(args) => init::run(session, &args).await,
        Command::Unseal(args) => unseal::run(session, &args).await,
        Command::Seal(args) => seal::run(session, &args).await,
        Command::StepDown(args) => step_down::run(session, &args).await,
        Command::Members(args) => members::run(session, &args).await,
        #[cfg(feature = "tui")]
        Command::Top(args) => top::run(session, &args).await,
        Command::Drill(args) => drill::run(session, &args).await,
        Command::Benchmark(args) => benchmark::run(session, &args).await,
        Command::KeyStatus(args) => key_status::run(session, &args).await,
        Command::Rotate(args) => rotate::run(session, &args).await,
        Command::GenerateRoot(args) => generate_root::run(session, &args).await,
        Command::Rekey(args) => rekey::run(session, &args).await,
        Command::Raft(command) => raft::run(session, command).await,
        Command::ResumeExternalEffects(args) => resume_external_effects::run(session, &args).await,
        Command::ValidateConfig(args) => validate_config::run(session, args),
        Command::Migrate(migrate::Command::Verify(args)) => {
            migrate::verify::run(session, &args).await
        }
        // `dispatch` has handed it over.
        Command::Diagnose(_) | Command::Migrate(_) => Ok(()),
    }
}
