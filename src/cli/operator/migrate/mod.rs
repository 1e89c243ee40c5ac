//! The `operator migrate` command group. The caller of [`crate::run`] performs `plan` and
//! `convert`, which need the engines.

mod progress;
mod shares;
pub(super) mod verify;

use std::path::PathBuf;

pub use progress::MigrationProgress;

use crate::failure::Failure;
use crate::help::examples;
use crate::session::Session;

/// Move the data of a Vault or an OpenBao to Strongroom
#[derive(clap::Subcommand)]
#[command(after_help = examples(&[
    "operator migrate plan -snapshot=vault.snap",
    "operator migrate convert -snapshot=vault.snap -out=strongroom.snap",
    "operator migrate verify -source=https://vault.example.com:8200",
]))]
pub(crate) enum Command {
    /// List what a conversion would move and what it would lose
    ///
    /// This command converts the source in a temporary directory and discards the result. It only
    /// reads the source, and writes no plaintext to disk. Set TMPDIR to choose the directory.
    #[command(after_help = examples(&[
        "operator migrate plan -snapshot=vault.snap -unseal-keys-file=keys",
        "operator migrate plan -config=/etc/vault.d/vault.hcl -format=json",
    ]))]
    Plan(SourceArgs),
    Convert(ConvertArgs),
    Verify(verify::Args),
}

/// Convert the data of a Vault or an OpenBao into a snapshot
///
/// The snapshot is encrypted under new keys, and by default it has the source's seal: the same
/// unseal keys, or the same key service and recovery keys. Restore it with `operator raft snapshot
/// restore -force`. This command only reads the source, and writes no plaintext to disk. It refuses
/// to lose anything that -drop does not name.
#[derive(clap::Args)]
#[command(after_help = examples(&[
    "operator migrate convert -snapshot=vault.snap -unseal-keys-file=keys -out=strongroom.snap",
    "operator migrate convert -config=vault.hcl -out=strongroom.snap -drop=nomad/",
    "operator migrate convert -snapshot=vault.snap -config=vault.hcl -out=strongroom.snap",
]))]
pub(crate) struct ConvertArgs {
    #[command(flatten)]
    source: SourceArgs,
    /// The snapshot to create. It must not exist yet.
    #[arg(long, value_name = "PATH")]
    out: PathBuf,
    #[command(flatten)]
    new_seal: NewSealArgs,
}

/// The flags that give the snapshot another seal than the source's.
#[derive(clap::Args, Default)]
pub struct NewSealArgs {
    /// Auto-unseal the new cluster with the `seal` stanza in this configuration file. The source's
    /// unseal or recovery keys become its recovery keys. With -root-key-file, new ones are printed.
    #[arg(long, value_name = "PATH")]
    pub new_seal: Option<PathBuf>,
    /// Print this many new unseal keys for the new cluster, or recovery keys with -new-seal.
    #[arg(long, value_name = "NUMBER", requires = "key_threshold")]
    pub key_shares: Option<u32>,
    /// The number of new keys that are required together.
    #[arg(long, value_name = "NUMBER", requires = "key_shares")]
    pub key_threshold: Option<u32>,
}

/// The flags that `plan` and `convert` share.
#[derive(clap::Args)]
pub struct SourceArgs {
    /// A Raft snapshot of the source.
    #[arg(long, value_name = "PATH", required_unless_present = "config")]
    pub snapshot: Option<PathBuf>,
    /// The source's configuration file, which names its storage and its auto-unseal seal. Without
    /// -snapshot the storage is read, so the source must be stopped.
    #[arg(long, value_name = "PATH")]
    pub config: Option<PathBuf>,
    /// A file with the source's unseal keys, one on each line, or with the output of its `operator
    /// init`. By default, they are prompted for.
    #[arg(long, value_name = "PATH")]
    pub unseal_keys_file: Option<PathBuf>,
    /// A file with the source's root key, for an auto-unsealed source whose key service cannot be
    /// used. Export it from sys/raw/core/master (Vault) or sys/raw/core/root-key (OpenBao).
    #[arg(long, value_name = "PATH", conflicts_with = "unseal_keys_file")]
    pub root_key_file: Option<PathBuf>,
    /// A file with the unseal keys of one OpenBao namespace that has a seal of its own. The namespace
    /// then moves, but loses that seal. May be repeated.
    #[arg(long, value_name = "PATH")]
    pub namespace_keys_file: Vec<PathBuf>,
    /// Accept the loss of this name and of all losses below it. Whatever can move still does. May
    /// be repeated.
    #[arg(long, value_name = "NAME")]
    pub drop: Vec<String>,
}

/// An `operator migrate plan` or `operator migrate convert` command.
pub struct Args {
    /// The source and its keys.
    pub source: SourceArgs,
    /// The snapshot to create, or `None` for `plan`.
    pub out: Option<PathBuf>,
    /// The seal of that snapshot.
    pub new_seal: NewSealArgs,
    /// Set by `-format=json`.
    pub is_json: bool,
    /// Cleared by `-non-interactive`.
    pub is_interactive: bool,
    /// The name by which this binary was called.
    pub program: String,
}

impl Args {
    pub(crate) fn new(
        source: SourceArgs,
        out: Option<PathBuf>,
        session: &Session<'_, '_>,
    ) -> Result<Self, Failure> {
        Ok(Self {
            source,
            out,
            new_seal: NewSealArgs::default(),
            is_json: crate::diagnose::is_json(session.format)?,
            is_interactive: !session.global.non_interactive,
            program: session.program.to_owned(),
        })
    }
}

impl ConvertArgs {
    pub(crate) fn into_args(self, session: &Session<'_, '_>) -> Result<Args, Failure> {
        Ok(Args { new_seal: self.new_seal, ..Args::new(self.source, Some(self.out), session)? })
    }
}
