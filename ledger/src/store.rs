//! Stores the pages of the account state in sled. This is the only file that uses sled (STO-2, STO-3).
//!
//! All data here can be rebuilt from a snapshot and the block log. It is therefore written after the log, and
//! discarded if anything about it is wrong.
//!
//! **Layout.** The store uses a single tree of sled 0.34. Values are generally a kilobyte or more, because
//! small values need tens of times their size in memory. A leaf of sled's tree holds up to 17 values, and is
//! written as a separate, unsynced blob file if it exceeds a quarter of a segment. With 2 MiB segments and
//! values of at most 24 KiB, no leaf reaches that size.
//!
//! **Durability.** sled's periodic flushing is disabled. Instead, each checkpoint ends with a flush that
//! blocks until sled has written its log, and sled also syncs its file when it is closed. On Linux the flush
//! uses `sync_file_range`, which covers neither file metadata nor the drive's cache. A power failure may thus
//! leave an older checkpoint or a damaged store. In both cases, the next startup recovers by replaying more
//! of the block log (STO-4).
//!
//! **Concurrency.** sled's transactions can deadlock, and are not used. One thread writes (STO-6), and each
//! reader holds a checkpoint whose pages are retained for it ([`crate::state::stored`]).
//!
//! **Integrity.** Each value carries a checksum of its key and content, so a flipped bit or a value under the
//! wrong key is reported as an error. After its first error, the store must not be used again (STO-5).

mod failure;
pub(crate) mod memory;
#[cfg(test)]
mod tests;

use std::io::ErrorKind;
use std::path::Path;
use std::time::Duration;

use synod_types::hash::sha256;

pub use self::failure::{Alarm, StoreError};
pub(crate) use self::failure::{FirstFailure, forget_failure, read_recorded_failure};

/// The maximum size of a value in the account database (sled), in bytes. Larger values could make sled write
/// separate files that it does not sync.
pub(crate) const VALUE_LIMIT: usize = 24 * 1024;
const SEGMENT_BYTES: usize = 2 * 1024 * 1024;
/// The size of the sled database's internal cache, in bytes. sled splits the cache into 256 shards. With
/// smaller shards, reading a few leaves of its B-tree would evict the inner nodes that every lookup needs.
const CACHE_BYTES: u64 = 32 * 1024 * 1024;
/// The number of accesses that a shard of sled's cache collects before it evicts anything.
const ACCESS_BATCH: usize = 64;
/// The first byte of the keys of contract code, whose values are the largest.
pub(crate) const CODE_PREFIX: u8 = b'c';
const CHECKSUM_BYTES: usize = 8;
/// The number of times to retry opening a locked database, with `LOCK_PAUSE` between attempts.
const LOCK_TRIES: u32 = 200;
const LOCK_PAUSE: Duration = Duration::from_millis(10);

/// A single write to the store: a key with its new value, or with `None` to delete the key.
pub(crate) type Write = (Vec<u8>, Option<Vec<u8>>);
/// An ordered key-value store for the pages of the account state.
pub(crate) trait Pages: Send + Sync {
    /// Returns the value stored under `key`, if any.
    fn page(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError>;

    /// Returns all keys that start with `prefix`, in sorted order.
    fn keys(&self, prefix: &[u8]) -> Result<Vec<Vec<u8>>, StoreError>;

    /// Applies the writes in order. The batch is not atomic, but after a crash the surviving writes are a
    /// prefix of all writes.
    fn write(&self, batch: Vec<Write>) -> Result<(), StoreError>;

    /// Blocks until all buffered writes have been written out. This does not guarantee that they survive a
    /// power failure.
    fn flush(&self) -> Result<(), StoreError>;

    fn first_failure(&self) -> &FirstFailure;

    /// Marks the store as failed because a caller found invalid data. Returns the store's first recorded
    /// failure.
    fn fail(&self, error: StoreError) -> StoreError {
        self.first_failure().fail(error)
    }
}

/// The page store backed by a sled database.
#[derive(Debug)]
pub(crate) struct SledPages {
    db: sled::Db,
    first_failure: FirstFailure,
}

impl SledPages {
    /// Opens or creates the store in the directory `folder`.
    ///
    /// # Errors
    /// Fails with a [`StoreError`] if sled returns an error or panics (STO-4).
    pub(crate) fn open(folder: &Path) -> Result<Self, StoreError> {
        let config = sled::Config::new()
            .path(folder)
            .segment_size(SEGMENT_BYTES)
            .cache_capacity(CACHE_BYTES)
            .flush_every_ms(None);
        let open = || {
            let opened = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| config.open()));
            opened.map_err(|_| StoreError::Failed("it panicked while it was opened".to_owned()))
        };
        let mut opened = open()?;
        for _ in 0..LOCK_TRIES {
            if !opened.as_ref().is_err_and(is_locked) {
                break;
            }
            std::thread::sleep(LOCK_PAUSE);
            opened = open()?;
        }
        Ok(Self { db: opened?, first_failure: FirstFailure::of(folder) })
    }

    /// Runs an operation on the database, converting a panic into an error. If the store has already failed,
    /// returns that failure instead.
    pub(crate) fn run<T>(
        &self,
        call: impl FnOnce(&sled::Db) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        self.first_failure.run(|| {
            let answer = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| call(&self.db)));
            answer.unwrap_or_else(|_| Err(StoreError::Failed("it panicked".to_owned())))
        })
    }
}

/// Returns true if sled could not open the database because its file is locked. This can happen just after
/// the database was closed, while sled's threads still hold the lock. sled has no error code for this case,
/// so the message text is checked.
fn is_locked(error: &sled::Error) -> bool {
    matches!(error, sled::Error::Io(error) if error.to_string().contains("could not acquire lock"))
}

/// Makes sled apply its cache limit after an access to `key`, if that key belongs to contract code.
///
/// sled's 256 shards can hold 16,384 leaves beyond the limit before they evict any, and a leaf with code has
/// up to 400 KiB. Without this step, reading many contracts would load gigabytes. sled has no call that
/// evicts, so repeated lookups complete the shard's batch instead. Small and absent values need this too,
/// because they share their leaves with large ones.
fn enforce_cache_limit(db: &sled::Db, key: &[u8]) -> Result<(), StoreError> {
    if key.first() == Some(&CODE_PREFIX) {
        for _ in 0..ACCESS_BATCH {
            db.contains_key(key)?;
        }
    }
    Ok(())
}

impl Pages for SledPages {
    fn page(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        self.run(|db| {
            let value = db.get(key)?;
            enforce_cache_limit(db, key)?;
            value.map(|value| verify_and_strip_checksum(key, &value)).transpose()
        })
    }

    fn keys(&self, prefix: &[u8]) -> Result<Vec<Vec<u8>>, StoreError> {
        self.run(|db| {
            let mut keys = Vec::new();
            for key in db.scan_prefix(prefix).keys() {
                let key = key?;
                enforce_cache_limit(db, &key)?;
                keys.push(key.to_vec());
            }
            Ok(keys)
        })
    }

    fn write(&self, batch: Vec<Write>) -> Result<(), StoreError> {
        self.run(|db| {
            for (key, value) in batch {
                match value {
                    None => db.remove(&key)?,
                    Some(value) if value.len() <= VALUE_LIMIT => {
                        db.insert(&key, prepend_checksum(&key, &value))?
                    }
                    // Reject oversized values, which sled might write as unsynced blob files (STO-3).
                    Some(value) => {
                        let length = value.len();
                        return Err(StoreError::Failed(format!(
                            "a value of {length} bytes, above {VALUE_LIMIT}"
                        )));
                    }
                };
                enforce_cache_limit(db, &key)?;
            }
            Ok(())
        })
    }

    fn flush(&self) -> Result<(), StoreError> {
        self.run(|db| Ok(db.flush().map(drop)?))
    }

    fn first_failure(&self) -> &FirstFailure {
        &self.first_failure
    }
}

impl From<sled::Error> for StoreError {
    fn from(error: sled::Error) -> Self {
        match error {
            sled::Error::Io(error)
                if matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded) =>
            {
                Self::Full
            }
            error => Self::Failed(error.to_string()),
        }
    }
}

fn prepend_checksum(key: &[u8], value: &[u8]) -> Vec<u8> {
    let mut sealed = Vec::with_capacity(CHECKSUM_BYTES + value.len());
    sealed.extend_from_slice(&checksum(key, value));
    sealed.extend_from_slice(value);
    sealed
}

fn verify_and_strip_checksum(key: &[u8], sealed: &[u8]) -> Result<Vec<u8>, StoreError> {
    let (sum, value) = sealed.split_at_checked(CHECKSUM_BYTES).ok_or(StoreError::Damaged("a short value"))?;
    // Values written in format 1 use a truncated SHA-256 as their checksum.
    if sum == checksum(key, value)
        || sha256(&[&(key.len() as u64).to_be_bytes(), key, value]).starts_with(sum)
    {
        Ok(value.to_vec())
    } else {
        Err(StoreError::Damaged("a wrong checksum"))
    }
}

fn checksum(key: &[u8], value: &[u8]) -> [u8; CHECKSUM_BYTES] {
    (u64::from(crc32fast::hash(key)) << 32 | u64::from(crc32fast::hash(value))).to_be_bytes()
}

#[cfg(test)]
mod failure_tests {
    use std::sync::{Arc, Mutex};

    use synod_types::mutant;

    use super::*;

    /// Returns a store with one valid page, and the list in which its failure callback records errors.
    fn store(folder: &Path) -> (SledPages, Arc<Mutex<Vec<StoreError>>>) {
        let failures = Arc::new(Mutex::new(Vec::new()));
        let reported = failures.clone();
        let pages = SledPages::open(folder).unwrap();
        pages
            .first_failure
            .set_failure_callback(Alarm::new(move |error| reported.lock().unwrap().push(error.clone())));
        pages.write(vec![(b"good".to_vec(), Some(b"page".to_vec()))]).unwrap();
        (pages, failures)
    }

    /// Checks that opening a store waits for an earlier store in the same directory to be dropped (STO-8).
    #[test]
    fn sto_8_opening_waits_for_a_store_that_is_being_dropped() {
        let home = tempfile::tempdir().unwrap();
        let folder = home.path().join("index");
        let (pages, _) = store(&folder);
        // Flush now, so that the drop has little left to write. On a slow disk it could otherwise outlast the
        // retries.
        pages.flush().unwrap();
        let dropped = std::thread::spawn(move || {
            std::thread::sleep(5 * LOCK_PAUSE);
            drop(pages);
        });
        let again = SledPages::open(&folder).unwrap();
        assert_eq!(again.page(b"good").unwrap(), Some(b"page".to_vec()));
        dropped.join().unwrap();
    }

    #[test]
    fn sto_5_an_earlier_failure_is_reported_when_the_callback_is_registered() {
        let home = tempfile::tempdir().unwrap();
        let pages = SledPages::open(&home.path().join("index")).unwrap();
        pages.db.insert(b"rotten", b"no checksum fits this").unwrap();
        let failure = pages.page(b"rotten").unwrap_err();
        let failures = Arc::new(Mutex::new(Vec::new()));
        let reported = failures.clone();
        pages
            .first_failure
            .set_failure_callback(Alarm::new(move |error| reported.lock().unwrap().push(error.clone())));
        assert_eq!(*failures.lock().unwrap(), [failure]);
    }

    #[test]
    fn sto_5_the_mutant_that_continues_after_a_failure_is_detected() {
        let sound = sto_5_the_first_failure_is_reported_once_and_fails_all_later_calls;
        let died = std::panic::catch_unwind(|| mutant::with("sto-5-go-on", sound));
        assert!(died.is_err() || !cfg!(feature = "mutants"));
    }

    #[test]
    fn sto_5_the_first_failure_is_reported_once_and_fails_all_later_calls() {
        let home = tempfile::tempdir().unwrap();
        let folder = home.path().join("index");
        let (pages, failures) = store(&folder);
        assert_eq!(pages.page(b"good").unwrap(), Some(b"page".to_vec()));
        pages.db.insert(b"rotten", b"no checksum fits this").unwrap();
        let failure = pages.page(b"rotten").unwrap_err();
        assert_eq!(pages.page(b"good"), Err(failure.clone()));
        assert_eq!(pages.write(Vec::new()), Err(failure.clone()));
        assert_eq!(*failures.lock().unwrap(), std::slice::from_ref(&failure));
        // The failure is recorded for the next process, until the directory is replaced.
        assert_eq!(read_recorded_failure(&folder), Some(StoreError::Failed(failure.to_string())));
        forget_failure(&folder).unwrap();
        forget_failure(&folder).unwrap();
        assert_eq!(read_recorded_failure(&folder), None);
    }

    #[test]
    fn sto_5_a_panic_inside_the_store_is_a_failure() {
        let home = tempfile::tempdir().unwrap();
        let (pages, failures) = store(&home.path().join("index"));
        let failed: Result<(), _> = pages.run(|_| panic!("inside sled"));
        assert_eq!(failed, Err(StoreError::Failed("it panicked".to_owned())));
        assert_eq!(failures.lock().unwrap().len(), 1);
        assert!(pages.keys(b"").is_err());
    }
}
