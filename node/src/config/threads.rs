//! The setting `threads`, from which a node sizes its thread pools.
//!
//! The default is determined at each start and is never written to `node.toml`, because the file may move to
//! another machine, and earlier releases reject the key.
//!
//! | pool | size |
//! |---|---|
//! | network connections | `threads` |
//! | signature verification, also during an import | `threads` |
//! | prefetching of a large state; hashing of a large block's changes | up to `threads` each |
//! | RPC look-ups; long RPC reads | `threads` each, from 4 to 16 |
//! | RPC contract calls; recovery of Ethereum senders | half of `threads` each, from 2 to 8 |
//! | parsing of large RPC requests | a quarter of `threads`, from 1 to 4 |
//!
//! A local test network divides the cores among its nodes whenever it starts one, rounding up.
//! `SYNOD_THREADS`, or `threads` in a node's file, overrides that share.

use std::num::NonZero;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::runtime::{Builder, Runtime};

use super::{Config, ConfigError, ValueError};

/// The environment variable that overrides the setting `threads`.
pub const THREADS_VARIABLE: &str = "SYNOD_THREADS";
/// The highest value of the setting `threads`.
pub(super) const MAX_THREADS: usize = 256;

impl Config {
    /// Returns the number of cores for which the thread pools are sized: the setting `threads`, or else the
    /// cores that this process may use under its CPU affinity and cgroup quota. The result is at least 1.
    pub fn threads(&self) -> usize {
        let available = || std::thread::available_parallelism().map_or(1, NonZero::get);
        self.threads.unwrap_or_else(available).clamp(1, MAX_THREADS)
    }

    /// Builds the tokio runtime for a node with this configuration. The runtime may have a single worker, so
    /// no task may block while it waits for another task.
    ///
    /// # Errors
    /// Fails if the operating system cannot provide the runtime's resources.
    pub fn runtime(&self) -> std::io::Result<Runtime> {
        let workers = self.threads();
        let started = AtomicUsize::new(0);
        // Tokio names all its threads through one function, and starts the workers first.
        let name = move || {
            let is_worker = started.fetch_add(1, Ordering::Relaxed) < workers;
            if is_worker { "tokio-worker" } else { "tokio-blocking" }.to_owned()
        };
        Builder::new_multi_thread().worker_threads(workers).thread_name_fn(name).enable_all().build()
    }

    pub(super) fn check_threads(&self) -> Result<(), ConfigError> {
        match self.threads {
            None | Some(1..=MAX_THREADS) => Ok(()),
            Some(_) => Err(ConfigError::Value { key: "threads", problem: ValueError::Threads.to_string() }),
        }
    }
}

/// Parses a value of the setting `threads`.
///
/// # Errors
/// Fails with a description of the accepted values.
pub fn parse_threads(text: &str) -> Result<usize, ValueError> {
    match text.trim().parse::<usize>() {
        Ok(threads @ 1..=MAX_THREADS) => Ok(threads),
        _ => Err(ValueError::Threads),
    }
}

/// Reads [`THREADS_VARIABLE`], for a configuration that is not loaded from a file. Returns `None` if the
/// variable is unset or empty.
///
/// # Errors
/// Fails with [`ConfigError::Environment`] if the value is invalid.
pub fn threads_from_environment() -> Result<Option<usize>, ConfigError> {
    let value = std::env::var_os(THREADS_VARIABLE).unwrap_or_default();
    parse_variable(&value.to_string_lossy())
}

pub(super) fn parse_variable(value: &str) -> Result<Option<usize>, ConfigError> {
    if value.trim().is_empty() {
        return Ok(None);
    }
    let invalid = |error: ValueError| ConfigError::Environment {
        variable: THREADS_VARIABLE,
        value: value.to_owned(),
        problem: error.to_string(),
    };
    parse_threads(value).map(Some).map_err(invalid)
}
