//! Copies the wallet's records of a test network for the gateway, and puts them back at a revert.
//!
//! **The records are never copied or replaced while a command uses them.** A command whose pending payment had vanished from
//! the journal would still submit it, and its repetition would then pay twice. If the records are in use, or a copy fails,
//! a revert leaves them alone. The wallet then notices the rollback by itself, as on any other network.
//! `synod testnet snapshot` and `restore` take the same lock, and fail if the records are in use.

use std::fs::{File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};

use synod_files::wallet_lock;

use crate::copying::{Zeros, copy, sizes};
use crate::error::TestnetError;
use crate::folder::{file_error, remove};
use crate::images::NumberedCopy;

/// The exclusive [`wallet_lock`], which a snapshot, restore or revert takes. Dropping it releases the lock.
#[derive(Debug)]
pub struct WalletLock {
    _file: File,
}

/// A copy of the wallet's records.
#[derive(Debug)]
pub struct WalletCopy {
    copy: NumberedCopy,
    /// Each path, and its copy if the path existed.
    paths: Vec<(PathBuf, Option<PathBuf>)>,
}

impl WalletLock {
    /// Locks the records, unless a command uses them.
    ///
    /// # Errors
    /// Fails with [`TestnetError::WalletInUse`] if the lock is held, or on an I/O error.
    pub fn try_exclusive(root: &Path) -> Result<Self, TestnetError> {
        let failed = |source: io::Error| file_error(&root.join(wallet_lock::FILE), source);
        let file = wallet_lock::open(root).map_err(failed)?;
        match file.try_lock() {
            Ok(()) => Ok(Self { _file: file }),
            Err(TryLockError::WouldBlock) => Err(TestnetError::WalletInUse),
            Err(TryLockError::Error(source)) => Err(failed(source)),
        }
    }

    fn is_held_exclusively(root: &Path) -> bool {
        wallet_lock::open(root)
            .is_ok_and(|file| matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock)))
    }
}

impl WalletCopy {
    /// Copies `paths`, which are relative to the parent of the network's directory `root`. Never reuse `number`.
    pub fn save(root: &Path, number: u64, paths: &[PathBuf]) -> Self {
        let mut saved = Self { copy: NumberedCopy::new(root, number), paths: Vec::new() };
        // A gateway that `synod testnet snapshot` or `restore` starts makes its first copy under that command's lock.
        let lock = WalletLock::try_exclusive(root);
        if lock.is_err() && !WalletLock::is_held_exclusively(root) {
            return saved;
        }

        for (index, path) in paths.iter().enumerate() {
            let path = root.with_file_name(path);
            let destination = saved.copy.folder.join(index.to_string());
            if !path.exists() {
                saved.paths.push((path, None));
            } else if copy(&path, &destination, Zeros::SkipWithoutSync, &|| false).is_ok() {
                saved.paths.push((path, Some(destination)));
            } else {
                // Reverting only some of the records would leave them inconsistent.
                saved.paths.clear();
                break;
            }
        }
        saved.copy.bytes = sizes(&saved.copy.folder).map_or(0, |sizes| sizes.on_disk);
        saved
    }

    /// Replaces the records with their copies. If any copy fails, all records stay as they are.
    pub fn restore(&self, _exclusive: &WalletLock) {
        let staging = self.copy.folder.join("staging");
        // The wallet notices the rollback by itself if its records are not replaced, so the revert need not fail.
        let _ = self.restore_through(&staging);
        let _ = remove(&staging);
    }

    fn restore_through(&self, staging: &Path) -> Result<(), TestnetError> {
        remove(staging)?;
        std::fs::create_dir_all(staging).map_err(|source| file_error(staging, source))?;
        let staged = |index: usize| staging.join(index.to_string());
        for (index, (_, saved)) in self.paths.iter().enumerate() {
            if let Some(saved) = saved {
                copy(saved, &staged(index), Zeros::SkipWithoutSync, &|| false)?;
            }
        }

        for (index, (path, _)) in self.paths.iter().enumerate() {
            replace(path, &staged(index)).map_err(|source| file_error(path, source))?;
        }
        Ok(())
    }

    /// Returns the copy's disk space, in bytes.
    pub fn bytes(&self) -> u64 {
        self.copy.bytes
    }
}

/// Moves `path` next to `staged`, and then moves `staged`, if it exists, to `path`. A failure leaves `path` as it was.
fn replace(path: &Path, staged: &Path) -> io::Result<()> {
    let previous = staged.with_extension("previous");
    if path.exists() {
        std::fs::rename(path, &previous)?;
    }
    if !staged.exists() {
        return Ok(());
    }

    if let Some(parent) = path.parent() {
        std::fs::create_dir_all(parent)?;
    }
    let moved = std::fs::rename(staged, path);
    if moved.is_err() && previous.exists() {
        std::fs::rename(&previous, path)?;
    }
    moved
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a home directory with two files of records, its network's directory, and the records' relative paths.
    fn home_with_records() -> (tempfile::TempDir, PathBuf, [PathBuf; 2]) {
        let home = tempfile::tempdir().unwrap();
        let root = home.path().join("testnet");
        std::fs::create_dir(&root).unwrap();
        let paths = ["payments", "lists"].map(PathBuf::from);
        for path in &paths {
            std::fs::write(home.path().join(path), "saved").unwrap();
        }
        (home, root, paths)
    }

    #[test]
    fn a_command_locks_the_records_of_a_network_without_a_gateway() {
        let (_home, root, paths) = home_with_records();
        let _command = wallet_lock::shared(&root).unwrap();
        std::assert_matches!(WalletLock::try_exclusive(&root), Err(TestnetError::WalletInUse));
        assert!(WalletCopy::save(&root, 0, &paths).paths.is_empty());
    }

    #[test]
    fn a_gateway_copies_the_records_under_the_lock_of_the_restore_that_starts_it() {
        let (_home, root, paths) = home_with_records();
        let _restore = WalletLock::try_exclusive(&root).unwrap();
        assert_eq!(WalletCopy::save(&root, 0, &paths).paths.len(), 2);
    }

    #[test]
    fn a_revert_replaces_all_records_or_keeps_all_if_a_copy_fails() {
        let (home, root, paths) = home_with_records();
        let lock = WalletLock::try_exclusive(&root).unwrap();
        let saved = WalletCopy::save(&root, 0, &paths);
        let records = paths.map(|path| home.path().join(path));
        let edit_and_revert = || {
            for record in &records {
                std::fs::write(record, "newer").unwrap();
            }
            saved.restore(&lock);
            records.each_ref().map(|record| std::fs::read_to_string(record).unwrap())
        };
        assert_eq!(edit_and_revert(), ["saved", "saved"]);

        std::fs::remove_file(saved.copy.folder.join("1")).unwrap();
        assert_eq!(edit_and_revert(), ["newer", "newer"]);
    }
}
