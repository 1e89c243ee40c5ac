//! The `operator migrate plan` and `operator migrate convert` commands, which join the command
//! line, the registry and the `migrate` crate.

mod keys;
mod kms;
mod output;
mod report;

use std::fmt::Display;

use strongroom_base::platform::{self, Needs};
use strongroom_cli::{Failure, Io, MigrateArgs, MigrationProgress, Scratch};
use strongroom_migrate::{Conversion, Report, convert};

use self::output::Output;
use crate::registry::REGISTRY;

/// Converts the source and prints the report. `convert` then writes the snapshot.
///
/// # Errors
/// Fails if the source cannot be read, or if `convert` would lose something that `-drop` does not
/// name. No snapshot is left behind then.
pub fn run(args: &MigrateArgs, io: &mut Io<'_>) -> Result<(), Failure> {
    // Only `/proc` shows whether a server still writes to the source.
    platform::require(Needs::Linux, "`operator migrate plan` or `convert`")?;
    let mut progress = MigrationProgress::new(args, io);
    let result = run_steps(args, io, &mut progress);
    progress.clear(io);
    result
}

fn run_steps(
    args: &MigrateArgs,
    io: &mut Io<'_>,
    progress: &mut MigrationProgress,
) -> Result<(), Failure> {
    let output = args.out.as_deref().map(Output::new).transpose()?;
    let parent = output.as_ref().map_or_else(std::env::temp_dir, |out| out.directory().to_owned());
    let scratch = Scratch::within(&parent).map_err(|failure| {
        let (parent, cause) = (parent.display(), failure.message);
        Failure::local(format!("Error creating a temporary directory in {parent}: {cause}"))
    })?;
    let (source, seal, unsealing) = keys::open(args, scratch.folder(), io, progress)?;
    let converted = convert(Conversion {
        source: &source,
        registry: &REGISTRY,
        seal,
        scratch: scratch.folder(),
        drops: &args.source.drop,
        progress: &mut |done, total| progress.show(io, "Converting", done, Some(total)),
    })
    .map_err(failure)?;
    drop(source);
    progress.clear(io);
    report::print(args, &converted.report, &unsealing, io)?;
    io.output.flush()?;
    check_drops(&converted.report)?;
    let Some(output) = output else { return Ok(()) };
    check_losses(&converted.report)?;
    progress.show(io, "Writing the snapshot", 0, None);
    output.write(scratch.folder(), converted)?;
    progress.clear(io);
    report::print_next_steps(args, output.path(), &unsealing, io)
}

/// Refuses a `-drop` that covers nothing, which is probably mistyped or out of date.
fn check_drops(report: &Report) -> Result<(), Failure> {
    let unused: Vec<String> = report.unused_drops().map(report::drop_flag).collect();
    if unused.is_empty() {
        return Ok(());
    }
    Err(Failure::local(format!("No loss matches {}: correct or remove it", unused.join(" "))))
}

fn check_losses(report: &Report) -> Result<(), Failure> {
    if report.losses().all(|loss| loss.dropped) {
        return Ok(());
    }
    Err(Failure::local(format!(
        "No snapshot was written, because some data cannot move. Remove it from the source, or \
         accept its loss with these flags:\n\n    {}",
        report::missing_flags(report).join(" ")
    )))
}

fn failure(error: impl Display) -> Failure {
    Failure::local(format!("Error migrating: {error}"))
}
