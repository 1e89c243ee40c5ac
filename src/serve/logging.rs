//! Sets up the log's level, format and destinations.

use std::fs::File;
use std::io::{self, Write as _};
use std::path::PathBuf;
use std::sync::Arc;

use strongroom_base::clock::SystemClock;
use strongroom_base::duration::SignedDuration;
use strongroom_base::platform;
use strongroom_cli::{Env, Failure, LogFlags, ServerArgs};
use strongroom_config::{Config, LogFormat, LogLevel};
use strongroom_server::{WatchFilter, WatchLayer, directives, log, word};
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;
use tracing_subscriber::{EnvFilter, Layer as _, reload};

use super::log_file::{LogFile, Rotation};
use super::log_writer::LogWriter;

/// What flags, environment and file say together, in this order.
#[derive(Debug)]
pub(super) struct LogOptions {
    pub level: LogLevel,
    /// A flag holds against what the file says later.
    is_level_fixed: bool,
    format: LogFormat,
    file: Option<PathBuf>,
    rotation: Rotation,
    to_standard_output: bool,
}

impl LogOptions {
    /// Returns the options of a server.
    ///
    /// # Errors
    /// Words that are no level, no format.
    pub(super) fn new(
        args: &ServerArgs,
        env: &Env,
        config: Option<&Config>,
    ) -> Result<Self, Failure> {
        let configured = config.map(|Config { settings, .. }| Configured {
            level: settings.log_level,
            format: settings.log_format,
            file: settings.log_file.clone(),
            rotation: Rotation {
                bytes_max: settings.log_rotate_bytes.map_or(0, |size| size.0),
                age_max: settings.log_rotate_duration,
                files_max: settings.log_rotate_max_files,
            },
        });
        let configured = configured.unwrap_or_else(|| Configured {
            level: LogLevel::Info,
            format: LogFormat::Standard,
            file: None,
            rotation: Rotation::default(),
        });
        let options = Self::of(&args.log, env, configured)?;
        Ok(Self { to_standard_output: args.combine_logs, ..options })
    }

    /// Applies the flags and the environment to what a configuration says.
    pub(super) fn of(flags: &LogFlags, env: &Env, configured: Configured) -> Result<Self, Failure> {
        let level = (flags.log_level.as_deref().or_else(|| env.get("LOG_LEVEL")))
            .map(|word| {
                LogLevel::from_word(word).ok_or_else(|| Failure::local(wrong("level", word)))
            })
            .transpose()?;
        let format = (flags.log_format.as_deref().or_else(|| env.get("LOG_FORMAT")))
            .map(|word| {
                LogFormat::from_word(word).ok_or_else(|| Failure::local(wrong("format", word)))
            })
            .transpose()?;
        let age = flags.log_rotate_duration.as_deref().map(|text| {
            SignedDuration::parse(text).ok().and_then(SignedDuration::unsigned).ok_or_else(|| {
                Failure::local(format!("invalid duration for `-log-rotate-duration`: {text:?}"))
            })
        });
        let files_max = flags.log_rotate_max_files.unwrap_or(configured.rotation.files_max);
        if files_max < -1 {
            return Err(Failure::local("`-log-rotate-max-files` must be -1 or more"));
        }
        Ok(Self {
            level: level.unwrap_or(configured.level),
            is_level_fixed: flags.log_level.is_some(),
            format: format.unwrap_or(configured.format),
            file: flags.log_file.clone().or(configured.file),
            rotation: Rotation {
                bytes_max: flags.log_rotate_bytes.unwrap_or(configured.rotation.bytes_max),
                age_max: age.transpose()?.unwrap_or(configured.rotation.age_max),
                files_max,
            },
            to_standard_output: false,
        })
    }
}

/// The log settings of a configuration file.
pub(super) struct Configured {
    pub level: LogLevel,
    pub format: LogFormat,
    pub file: Option<PathBuf>,
    pub rotation: Rotation,
}

/// The process's log, at work.
pub(super) struct Logging {
    sink: Sink,
    file: Option<Arc<LogFile>>,
    is_level_fixed: bool,
}

impl Logging {
    /// `RUST_LOG`, where it is set, says what is logged instead of the level.
    ///
    /// # Errors
    /// Where the log file cannot be opened.
    pub(super) fn start(options: &LogOptions) -> Result<Self, Failure> {
        let file = options.file.as_ref().map(|path| {
            LogFile::open(path, options.rotation, Arc::new(SystemClock))
                .map(Arc::new)
                .map_err(|error| Failure::local(format!("log file {}: {error}", path.display())))
        });
        let file = file.transpose()?;
        let console = match options.to_standard_output {
            // Not `Stdout`, which the command that runs the server has locked.
            true => platform::duplicate(&io::stdout())?,
            false => platform::duplicate(&io::stderr())?,
        };
        let sink = Sink::start(console, file.clone())?;
        let from_environment = EnvFilter::try_from_default_env().ok();
        let is_level_fixed = options.is_level_fixed || from_environment.is_some();
        let filter = from_environment.unwrap_or_else(|| EnvFilter::new(directives(options.level)));
        let (filter, reloaded) = reload::Layer::new(filter);
        log().connect(options.level, move |directives| {
            // After the subscriber is gone there is nothing to filter.
            drop(reloaded.reload(EnvFilter::new(directives)));
        });
        let events = tracing_subscriber::fmt::layer().with_ansi(false).with_writer(sink.clone());
        let events = match options.format {
            LogFormat::Standard => events.boxed(),
            LogFormat::Json => events.json().boxed(),
        };
        // A second start in one process keeps the first log: tests do that.
        let watched = WatchLayer.with_filter(WatchFilter);
        let registry = tracing_subscriber::registry().with(events.with_filter(filter));
        drop(registry.with(watched).try_init());
        Ok(Self { sink, file, is_level_fixed })
    }

    /// Takes over what the configuration says at this time, unless a flag or `RUST_LOG` holds.
    pub(super) fn set_level(&self, level: LogLevel) {
        if !self.is_level_fixed {
            log().configure(level);
            tracing::info!(level = word(level), "set the log level");
        }
    }

    pub(super) fn reopen(&self) {
        if let Some(file) = &self.file
            && let Err(error) = file.reopen()
        {
            tracing::error!(%error, "failed to reopen the log file");
        }
    }
}

impl Drop for Logging {
    fn drop(&mut self) {
        drop((&self.sink).flush());
    }
}

fn wrong(what: &str, word: &str) -> String {
    format!("invalid log {what} `{word}`: see `server -help`")
}

/// Gets every event whole, in one call.
#[derive(Clone)]
struct Sink(Vec<LogWriter>);

impl Sink {
    fn start(mut console: File, file: Option<Arc<LogFile>>) -> io::Result<Self> {
        // Whoever closed the console does not read it.
        let console = LogWriter::start("console", move |event| drop(console.write_all(event)))?;
        let Some(file) = file else { return Ok(Self(vec![console])) };
        let (told, mut has_failed) = (console.clone(), false);
        // A log that cannot be written ends no server; it is said once, until it can be again.
        let file = LogWriter::start("log_file", move |event| {
            let result = file.write(event);
            if !std::mem::replace(&mut has_failed, result.is_err())
                && let Err(error) = result
            {
                told.write(format!("failed to write to the log file: {error}\n").as_bytes());
            }
        })?;
        Ok(Self(vec![file, console]))
    }
}

impl io::Write for &Sink {
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        self.0.iter().for_each(|log_writer| log_writer.write(event));
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.iter().for_each(LogWriter::flush);
        Ok(())
    }
}

impl<'a> MakeWriter<'a> for Sink {
    type Writer = &'a Self;

    fn make_writer(&'a self) -> Self::Writer {
        self
    }
}

#[cfg(test)]
mod tests;
