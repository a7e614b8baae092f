//! Sets up the node's log, which goes to standard error or to a file. A log file is rotated at 10 MiB, and
//! five files are kept.
//!
//! Logging never blocks the node: [`lines`] queues the lines for a writer thread. [`level`] parses the log
//! filter. [`escaped`] prevents untrusted text from forging log lines.

mod escaped;
mod file;
mod level;
mod lines;

use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use self::file::RotatingFile;
pub use self::level::filter;
use self::lines::Lines;
use crate::config::{LogConfig, LogFormat};

/// The process-wide queue of log lines.
static LINES: OnceLock<Lines> = OnceLock::new();
/// True if the log goes to a terminal as text, at the default level.
static IS_READ_BY_PERSON: AtomicBool = AtomicBool::new(false);

/// Why logging cannot start.
#[derive(Debug, thiserror::Error)]
pub enum LoggingError {
    /// The filter does not parse.
    #[error("log level {level:?}: {problem}; write for example info or info,synod_network=debug")]
    Level {
        /// The level that was given.
        level: String,
        /// The reason why the filter is invalid.
        problem: String,
    },
    /// The log file cannot be opened.
    #[error("{path}: {source}")]
    File {
        /// The log file.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// The log writer thread could not be created.
    #[error("the system has no thread left for the log: {0}")]
    Thread(io::Error),
    /// Logging was already started in this process.
    #[error("logging was already started in this process")]
    Twice,
}

/// Sends the process's log lines to `file`, or to standard error without one.
pub fn start(config: &LogConfig, file: Option<&Path>) -> Result<(), LoggingError> {
    let filter = filter(&config.level)?;
    let target: Box<dyn io::Write + Send> = match file {
        Some(path) => Box::new(
            RotatingFile::open(path)
                .map_err(|source| LoggingError::File { path: path.to_owned(), source })?,
        ),
        None => Box::new(io::stderr()),
    };
    let lines = match config.format {
        LogFormat::Text => Lines::start(target),
        LogFormat::Json => Lines::start(escaped::Json(target)),
    };
    let lines = lines.map_err(LoggingError::Thread)?;
    let is_terminal = file.is_none() && io::stderr().is_terminal();
    let colour = is_terminal && std::env::var_os("NO_COLOR").is_none_or(|no| no.is_empty());
    // Module names help only a reader who is debugging or filtering the log.
    let is_brief = is_terminal && config.level == LogConfig::default().level;
    // Without this, tracing would print what it cannot log, and printing panics when the output is closed.
    let builder = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_target(true)
        .log_internal_errors(false)
        .with_writer(lines.clone());
    let started = match config.format {
        LogFormat::Text => {
            builder.with_target(!is_brief).with_ansi(colour).fmt_fields(escaped::Fields).try_init()
        }
        LogFormat::Json => builder.json().try_init(),
    };
    started.map_err(|_| LoggingError::Twice)?;
    if file.is_some() {
        install_panic_hook();
    }
    // Only the first start gets here.
    let _ = LINES.set(lines);
    IS_READ_BY_PERSON.store(is_brief && matches!(config.format, LogFormat::Text), Ordering::Relaxed);
    Ok(())
}

/// Returns true if a person reads the log in a terminal, so that a sentence serves better than fields.
pub(crate) fn logs_to_terminal() -> bool {
    IS_READ_BY_PERSON.load(Ordering::Relaxed)
}

/// Installs a hook that also writes panics to the log file, because standard error may go unread. The hook
/// does nothing else, since some panics are caught on purpose.
fn install_panic_hook() {
    let usual = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        let thread = std::thread::current();
        let message = panic.payload_as_str().unwrap_or_default();
        let at = panic.location().map(ToString::to_string);
        tracing::error!(thread = thread.name(), at, "a thread panicked: {message}");
        usual(panic);
    }));
}

/// Waits until all queued log lines are written or the timeout expires. Call this before the process exits.
pub fn flush(time_limit: Duration) {
    if let Some(lines) = LINES.get() {
        lines.flush(time_limit);
    }
}
