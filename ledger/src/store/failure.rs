//! The first failure of a part of the index, and who hears of it (STO-5).

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use synod_types::mutant;

use crate::disk::DiskError;

/// Why the store cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StoreError {
    /// sled or the disk failed.
    #[error("the index failed ({0}): restart, and it is rebuilt from the block log")]
    Failed(String),
    /// A stored value is damaged.
    #[error("the index is damaged ({0}): restart, and it is rebuilt from the block log")]
    Damaged(&'static str),
    /// A table of the past is damaged or lost. Only the answers that need it fail, until it is made again.
    #[error("the index of blocks {first} to {last} is damaged, and is being made again")]
    Table {
        /// Its first block.
        first: u64,
        /// Its last one.
        last: u64,
    },
    /// The disk has no room. Nothing is damaged.
    #[error("no space left to write the index: free some space, then continue")]
    Full,
}

impl From<DiskError> for StoreError {
    fn from(error: DiskError) -> Self {
        if error.is_no_space() { Self::Full } else { Self::Failed(error.to_string()) }
    }
}

/// Called at once when the store fails.
#[derive(Clone)]
pub struct Alarm(Arc<dyn Fn(&StoreError) + Send + Sync>);

impl Alarm {
    /// Calls `sound` with the first failure, on the thread where it happened.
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

/// The first failure ends a store. It is written to a file beside the folder, so that the next start does not trust the
/// folder. Then the alarm is called, and every later call returns the same failure.
#[derive(Debug, Default)]
pub(crate) struct FirstFailure {
    note: Option<PathBuf>,
    alarm: OnceLock<Alarm>,
    failure: OnceLock<StoreError>,
}

impl FirstFailure {
    pub(crate) fn of(folder: &Path) -> Self {
        Self { note: Some(note_of(folder)), ..Self::default() }
    }

    /// From now on a failure calls this alarm. An earlier failure calls it at once. (Earlier, while the
    /// ledger opens, a failure only means that the store is rebuilt.)
    pub(crate) fn arm(&self, alarm: Alarm) {
        let alarm = self.alarm.get_or_init(|| alarm);
        if let Some(failure) = self.failure.get() {
            (alarm.0)(failure);
        }
    }

    pub(crate) fn failure(&self) -> Option<&StoreError> {
        self.failure.get()
    }

    /// Calls the store, unless something has failed before.
    pub(crate) fn run<T>(&self, call: impl FnOnce() -> Result<T, StoreError>) -> Result<T, StoreError> {
        match self.failure.get().filter(|_| !mutant!("sto-5-go-on")) {
            Some(failure) => Err(failure.clone()),
            None => self.watch(call()),
        }
    }

    /// Records the result's error, if it has one.
    pub(crate) fn watch<T>(&self, result: Result<T, StoreError>) -> Result<T, StoreError> {
        result.map_err(|error| self.fail(error))
    }

    /// Records a failure, and returns the first one.
    pub(crate) fn fail(&self, error: StoreError) -> StoreError {
        if self.failure.set(error.clone()).is_ok() {
            if let Some(note) = self.note.as_ref().filter(|_| error != StoreError::Full) {
                // If the disk cannot even store this, the next start finds the damage itself.
                let _unwritten = std::fs::write(note, error.to_string());
            }
            if let Some(alarm) = self.alarm.get() {
                (alarm.0)(&error);
            }
        }
        self.failure.get().cloned().unwrap_or(error)
    }
}

/// The failure that an earlier process recorded for the store in this folder.
pub(crate) fn noted_failure(folder: &Path) -> Option<StoreError> {
    std::fs::read_to_string(note_of(folder)).ok().map(StoreError::Failed)
}

/// Removes the recorded failure, because the folder was replaced.
pub(crate) fn forget_failure(folder: &Path) -> std::io::Result<()> {
    match std::fs::remove_file(note_of(folder)) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

fn note_of(folder: &Path) -> PathBuf {
    let mut name = folder.file_name().unwrap_or_default().to_owned();
    name.push(".failed");
    folder.with_file_name(name)
}
