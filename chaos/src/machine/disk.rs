//! A node's own file system, in a file: one can cut its power, fill it, and make it wait.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use super::run;

pub(crate) struct Disk {
    image: String,
    folder: PathBuf,
    path: String,
}

impl Disk {
    /// Mounted at `folder`, which is made.
    pub(crate) async fn new(image: &Path, folder: &Path) -> Result<Self, String> {
        let text = |error: std::io::Error| format!("{}: {error}", image.display());
        fs::create_dir_all(folder).map_err(text)?;
        File::create(image).and_then(|file| file.set_len(BYTES)).map_err(text)?;
        let disk = Self {
            image: image.display().to_string(),
            folder: folder.to_owned(),
            path: folder.display().to_string(),
        };
        // No reserve for root: it would let a node write on that is run by root.
        run("mkfs.ext4", &["-q", "-F", "-m", "0", &disk.image]).await?;
        disk.mount().await?;
        Ok(disk)
    }

    async fn mount(&self) -> Result<(), String> {
        run("mount", &["-o", "loop", &self.image, &self.path]).await.map(drop)
    }

    /// What was not synced is gone for good; whoever writes or syncs from now on gets an error.
    pub(crate) async fn cut_power(&self) -> Result<(), String> {
        run("perl", &["-e", SHUT_DOWN, &self.path]).await.map(drop)
    }

    /// As after a start of the machine. Nobody may have a file open.
    pub(crate) async fn restore_power(&self) -> Result<(), String> {
        run("umount", &[&self.path]).await?;
        self.mount().await
    }

    /// Whoever writes waits as long as what this answers lives.
    pub(crate) async fn freeze(&self) -> Result<Frozen<'_>, String> {
        let frozen = Frozen(self);
        run("fsfreeze", &["--freeze", &self.path]).await.map(|_| frozen)
    }

    /// To the last block.
    pub(crate) async fn fill(&self) -> Result<(), String> {
        let filler = self.filler().display().to_string();
        // It takes what there is, and then says that there is no more.
        let size = BYTES.to_string();
        match run("fallocate", &["--length", &size, &filler]).await {
            Ok(_) => Err(format!("{} is larger than it should be", self.path)),
            Err(error) if error.contains("No space left") => Ok(()),
            Err(error) => Err(error),
        }
    }

    pub(crate) fn make_room(&self) -> Result<(), String> {
        fs::remove_file(self.filler()).map_err(|error| format!("{}: {error}", self.path))
    }

    fn filler(&self) -> PathBuf {
        self.folder.join("filler")
    }
}

/// Thaws however a run ends: a process that waits for a frozen disk cannot even be killed.
pub(crate) struct Frozen<'a>(&'a Disk);

impl Frozen<'_> {
    pub(crate) async fn thaw(self) -> Result<(), String> {
        run("fsfreeze", &["--unfreeze", &self.0.path]).await?;
        std::mem::forget(self);
        Ok(())
    }
}

impl Drop for Frozen<'_> {
    fn drop(&mut self) {
        // It tells its own errors.
        drop(std::process::Command::new("fsfreeze").args(["--unfreeze", &self.0.path]).status());
    }
}

/// Sparse: it takes what is written.
const BYTES: u64 = 3 << 30;

/// `FS_IOC_SHUTDOWN` with `EXT4_GOING_FLAGS_NOLOGFLUSH`: perl is on every Debian, and calling it
/// from here would be unsafe code.
const SHUT_DOWN: &str = r#"open(my $at, "<", $ARGV[0]) or die "open: $!\n"; my $flags = pack("L", 2);
ioctl($at, 0x8004587D, $flags) or die "ioctl: $!\n";"#;
