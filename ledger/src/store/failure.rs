//! Records and reports the first failure of the account store or the index tables (STO-5).

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use synod_log::disk::DiskError;
use synod_types::mutant;

/// An error from the on-disk index, which consists of the account store and the history tables.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StoreError {
    /// sled or the disk failed.
    #[error("the index failed ({0}): restart, and it is rebuilt from the block log")]
    Failed(String),
    /// A stored value is damaged.
    #[error("the index is damaged ({0}): restart, and it is rebuilt from the block log")]
    Damaged(&'static str),
    /// A history table is damaged or lost. Only the queries that need this table fail, until it has been
    /// rebuilt.
    #[error("the index of blocks {first} to {last} is damaged, and is being rebuilt")]
    Table {
        /// The height of the first block that the damaged table covers.
        first: u64,
        /// The height of the last block that the damaged table covers.
        last: u64,
    },
    /// The disk is full. No data is damaged.
    #[error("no space left to write the index: free some space, then continue")]
    Full,
}

impl From<DiskError> for StoreError {
    fn from(error: DiskError) -> Self {
        if error.is_no_space() { Self::Full } else { Self::Failed(error.to_string()) }
    }
}

/// A callback that is invoked as soon as the store fails.
#[derive(Clone)]
pub struct Alarm(Arc<dyn Fn(&StoreError) + Send + Sync>);

impl Alarm {
    /// Creates a callback that passes the store's first failure to `sound`, on the thread where the failure
    /// occurred.
    pub fn new(sound: impl Fn(&StoreError) + Send + Sync + 'static) -> Self {
        Self(Arc::new(sound))
    }
}

impl Default for Alarm {
    fn default() -> Self {
        Self::new(|_| {})
    }
}

impl fmt::Debug for Alarm {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Alarm")
    }
}

/// A latch that disables a store after its first failure.
///
/// The failure is recorded in a file next to the store's directory, so that the next startup does not trust
/// the store. Then the failure callback is invoked, and every later operation returns the same error.
#[derive(Debug, Default)]
pub(crate) struct FirstFailure {
    note: Option<PathBuf>,
    alarm: OnceLock<Alarm>,
    failure: OnceLock<StoreError>,
}

impl FirstFailure {
    pub(crate) fn of(folder: &Path) -> Self {
        Self { note: Some(failure_file_path(folder)), ..Self::default() }
    }

    /// Registers the callback for the store's first failure, and invokes it at once if the store has already
    /// failed.
    ///
    /// The ledger registers the callback only after startup, because it handles a failure during startup by
    /// rebuilding the store.
    pub(crate) fn set_failure_callback(&self, alarm: Alarm) {
        let alarm = self.alarm.get_or_init(|| alarm);
        if let Some(failure) = self.failure.get() {
            (alarm.0)(failure);
        }
    }

    pub(crate) fn failure(&self) -> Option<&StoreError> {
        self.failure.get()
    }

    /// Runs a store operation and records its error. If the store has already failed, returns that failure
    /// instead.
    pub(crate) fn run<T>(&self, call: impl FnOnce() -> Result<T, StoreError>) -> Result<T, StoreError> {
        if let Some(failure) = self.failure.get()
            && !mutant!("sto-5-go-on")
        {
            return Err(failure.clone());
        }
        self.record_if_error(call())
    }

    /// Returns `result`, and marks the store as failed if it is an error.
    pub(crate) fn record_if_error<T>(&self, result: Result<T, StoreError>) -> Result<T, StoreError> {
        result.map_err(|error| self.fail(error))
    }

    /// Records `error` unless the store has already failed, and returns the store's first failure.
    pub(crate) fn fail(&self, error: StoreError) -> StoreError {
        if self.failure.set(error.clone()).is_ok() {
            if error != StoreError::Full
                && let Some(note) = &self.note
            {
                // If even this file cannot be written, the next startup has to detect the damage by itself.
                let _unwritten = std::fs::write(note, error.to_string());
            }
            if let Some(alarm) = self.alarm.get() {
                (alarm.0)(&error);
            }
        }
        self.failure.get().cloned().unwrap_or(error)
    }
}

/// Returns the failure that an earlier process recorded for the store in `folder`, if any.
pub(crate) fn read_recorded_failure(folder: &Path) -> Option<StoreError> {
    std::fs::read_to_string(failure_file_path(folder)).ok().map(StoreError::Failed)
}

/// Deletes the recorded failure of the store in `folder`. Call this after the directory has been replaced.
pub(crate) fn forget_failure(folder: &Path) -> std::io::Result<()> {
    match std::fs::remove_file(failure_file_path(folder)) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

fn failure_file_path(folder: &Path) -> PathBuf {
    let mut name = folder.file_name().unwrap_or_default().to_owned();
    name.push(".failed");
    folder.with_file_name(name)
}
