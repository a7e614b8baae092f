//! Stores pages of accounts. This is the one file that names sled (STO-2, STO-3).
//!
//! Everything here can be rebuilt from a snapshot and the block log. So it is written later than the log, and discarded
//! when anything about it is wrong. sled 0.34 is used in a simple way: one tree, values of a kilobyte or more (many
//! small ones need tens of times their size in memory), and one write at a time. A leaf of sled's tree
//! holds up to 17 values. If it exceeds a quarter of a segment, it becomes an unsynced blob file. With
//! segments of 2 MiB and values of at most 24 KiB, no leaf comes close to that.
//!
//! **Nothing waits for a sync here.** (This departs from STO-3, which would sync through a descriptor of our
//! own on sled's file.) A power cut may leave an older state or damage, and in both cases the next start only
//! replays more of the log (STO-4). sled's transactions could deadlock and would need a watchdog (STO-6), so they
//! are not used: one thread writes, and readers hold a version whose pages stay ([`crate::state::stored`]).
//!
//! Each value has a checksum of its key and content. So a flipped bit, or a value under the wrong key, is an
//! error and never an answer. After the first error the store must not be used again (STO-5).

mod failure;
pub(crate) mod memory;
#[cfg(test)]
mod tests;

use std::io::ErrorKind;
use std::path::Path;
use std::time::Duration;

use synod_types::hash::sha256;

pub use self::failure::{Alarm, StoreError};
pub(crate) use self::failure::{FirstFailure, forget_failure, noted_failure};

/// The longest value, in bytes.
pub(crate) const VALUE_LIMIT: usize = 24 * 1024;
const SEGMENT_BYTES: usize = 2 * 1024 * 1024;
/// sled divides its cache into 256 parts. With less, a few of its leaves push its own inner nodes out of a part.
const CACHE_BYTES: u64 = 32 * 1024 * 1024;
const CHECKSUM_BYTES: usize = 8;
/// How often a locked folder is tried again, and the pause in between.
const LOCK_TRIES: u32 = 200;
const LOCK_PAUSE: Duration = Duration::from_millis(10);

/// A write: a key, and its value or its removal.
pub(crate) type Write = (Vec<u8>, Option<Vec<u8>>);
/// Pages, ordered by key.
pub(crate) trait Pages: Send + Sync {
    /// The value of a key.
    fn page(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError>;

    /// The keys that begin with `prefix`, in order.
    fn keys(&self, prefix: &[u8]) -> Result<Vec<Vec<u8>>, StoreError>;

    /// Writes the batch in its order. After a crash, the writes up to some one are there, and no later ones.
    fn write(&self, batch: Vec<Write>) -> Result<(), StoreError>;

    /// Passes the written data to the operating system.
    fn flush(&self) -> Result<(), StoreError>;

    fn first_failure(&self) -> &FirstFailure;

    /// Reports a failure that a reader of the pages has found. Returns the store's first failure.
    fn fail(&self, error: StoreError) -> StoreError {
        self.first_failure().fail(error)
    }
}

/// Pages in sled.
#[derive(Debug)]
pub(crate) struct SledPages {
    db: sled::Db,
    first_failure: FirstFailure,
}

impl SledPages {
    /// Opens or creates the store in a folder.
    ///
    /// # Errors
    /// [`StoreError`], also where sled itself would panic (STO-4).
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

    /// Calls sled, unless something has failed before.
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

/// sled's own threads may hold the file for a moment after the store was dropped, so a new store may find it
/// locked. sled reports that only in its message.
fn is_locked(error: &sled::Error) -> bool {
    matches!(error, sled::Error::Io(error) if error.to_string().contains("could not acquire lock"))
}

impl Pages for SledPages {
    fn page(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        self.run(|db| db.get(key)?.map(|value| unseal(key, &value)).transpose())
    }

    fn keys(&self, prefix: &[u8]) -> Result<Vec<Vec<u8>>, StoreError> {
        self.run(|db| db.scan_prefix(prefix).keys().map(|key| Ok(key?.to_vec())).collect())
    }

    fn write(&self, batch: Vec<Write>) -> Result<(), StoreError> {
        self.run(|db| {
            for (key, value) in batch {
                match value {
                    None => db.remove(key)?,
                    Some(value) if value.len() <= VALUE_LIMIT => db.insert(&key, seal(&key, &value))?,
                    // sled might store the value as a blob.
                    Some(value) => {
                        let length = value.len();
                        return Err(StoreError::Failed(format!(
                            "a value of {length} bytes, above {VALUE_LIMIT}"
                        )));
                    }
                };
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

fn seal(key: &[u8], value: &[u8]) -> Vec<u8> {
    let mut sealed = Vec::with_capacity(CHECKSUM_BYTES + value.len());
    sealed.extend_from_slice(&checksum(key, value));
    sealed.extend_from_slice(value);
    sealed
}

fn unseal(key: &[u8], sealed: &[u8]) -> Result<Vec<u8>, StoreError> {
    let (sum, value) = sealed.split_at_checked(CHECKSUM_BYTES).ok_or(StoreError::Damaged("a short value"))?;
    // Format 1 has the beginning of a SHA-256 hash.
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
#[allow(clippy::unwrap_used)]
mod failure_tests {
    use std::sync::{Arc, Mutex};

    use synod_types::mutant;

    use super::*;

    /// A store with one good page, and the failures that its alarm received.
    fn store(folder: &Path) -> (SledPages, Arc<Mutex<Vec<StoreError>>>) {
        let heard = Arc::new(Mutex::new(Vec::new()));
        let told = heard.clone();
        let pages = SledPages::open(folder).unwrap();
        pages.first_failure.arm(Alarm::new(move |error| told.lock().unwrap().push(error.clone())));
        pages.write(vec![(b"good".to_vec(), Some(b"page".to_vec()))]).unwrap();
        (pages, heard)
    }

    /// STO-8: opening a folder waits while an earlier store there is still being dropped.
    #[test]
    fn sto_8_a_store_that_is_being_dropped_is_waited_for() {
        let home = tempfile::tempdir().unwrap();
        let folder = home.path().join("index");
        let (pages, _) = store(&folder);
        // Otherwise the drop would sync, and a slow disk would outlast the wait.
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
    fn sto_5_a_failure_before_the_alarm_was_armed_sounds_it_then() {
        let home = tempfile::tempdir().unwrap();
        let pages = SledPages::open(&home.path().join("index")).unwrap();
        pages.db.insert(b"rotten", b"no checksum fits this").unwrap();
        let failure = pages.page(b"rotten").unwrap_err();
        let heard = Arc::new(Mutex::new(Vec::new()));
        let told = heard.clone();
        pages.first_failure.arm(Alarm::new(move |error| told.lock().unwrap().push(error.clone())));
        assert_eq!(*heard.lock().unwrap(), [failure]);
    }

    #[test]
    fn sto_5_the_mutant_that_goes_on_after_a_failure_dies() {
        let sound = sto_5_the_first_failure_sounds_the_alarm_and_is_the_last_answer;
        let died = std::panic::catch_unwind(|| mutant::with("sto-5-go-on", sound));
        assert!(died.is_err() || !cfg!(feature = "mutants"));
    }

    #[test]
    fn sto_5_the_first_failure_sounds_the_alarm_and_is_the_last_answer() {
        let home = tempfile::tempdir().unwrap();
        let folder = home.path().join("index");
        let (pages, heard) = store(&folder);
        assert_eq!(pages.page(b"good").unwrap(), Some(b"page".to_vec()));
        pages.db.insert(b"rotten", b"no checksum fits this").unwrap();
        let failure = pages.page(b"rotten").unwrap_err();
        assert_eq!(pages.page(b"good"), Err(failure.clone()));
        assert_eq!(pages.write(Vec::new()), Err(failure.clone()));
        assert_eq!(*heard.lock().unwrap(), std::slice::from_ref(&failure));
        // The next process is told, until the folder is replaced.
        assert_eq!(noted_failure(&folder), Some(StoreError::Failed(failure.to_string())));
        forget_failure(&folder).unwrap();
        forget_failure(&folder).unwrap();
        assert_eq!(noted_failure(&folder), None);
    }

    #[test]
    fn sto_5_a_panic_inside_the_store_is_a_failure() {
        let home = tempfile::tempdir().unwrap();
        let (pages, heard) = store(&home.path().join("index"));
        let failed: Result<(), _> = pages.run(|_| panic!("inside sled"));
        assert_eq!(failed, Err(StoreError::Failed("it panicked".to_owned())));
        assert_eq!(heard.lock().unwrap().len(), 1);
        assert!(pages.keys(b"").is_err());
    }
}
