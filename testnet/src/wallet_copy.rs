//! Copies the wallet's records of a test network for the gateway, and puts them back at a revert.
//!
//! **The records are never copied or replaced while a command uses them.** A command whose pending payment had vanished from
//! the journal would still submit it, and its repetition would then pay twice. If the records are in use, or a copy fails,
//! a revert leaves them alone. The wallet then notices the rollback by itself, as on any other network.

use std::fs::File;
use std::path::{Path, PathBuf};

use crate::copying::{Zeros, copy, sizes};
use crate::folder::remove;
use crate::images::NumberedCopy;

/// The name of the lock file in the network's directory. It is never deleted, because a command that holds it may outlive the
/// gateway.
const LOCK_FILE: &str = "wallet-lock";

/// A lock on the wallet's records, which commands share and the gateway takes alone. Dropping it releases the lock.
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
    /// Waits for a running revert, and keeps later ones away from the records. Returns `None` if the network in `root` has
    /// never had a gateway.
    pub fn shared(root: &Path) -> Option<Self> {
        let file = File::open(root.join(LOCK_FILE)).ok()?;
        file.lock_shared().ok()?;
        Some(Self { _file: file })
    }

    /// Locks the records, unless a command uses them.
    pub fn try_exclusive(root: &Path) -> Option<Self> {
        let file = File::options().create(true).append(true).open(root.join(LOCK_FILE)).ok()?;
        file.try_lock().ok()?;
        Some(Self { _file: file })
    }
}

impl WalletCopy {
    /// Copies `paths`, which are relative to the parent of the network's directory `root`. Never reuse `number`.
    pub fn save(root: &Path, number: u64, paths: &[PathBuf]) -> Self {
        let mut saved = Self { copy: NumberedCopy::new(root, number), paths: Vec::new() };
        let Some(_lock) = WalletLock::try_exclusive(root) else { return saved };
        for (index, path) in paths.iter().enumerate() {
            let path = root.with_file_name(path);
            let destination = saved.copy.folder.join(index.to_string());
            if !path.exists() {
                saved.paths.push((path, None));
            } else if copy(&path, &destination, Zeros::SkipWithoutSync, &|| false).is_ok() {
                saved.paths.push((path, Some(destination)));
            }
        }
        saved.copy.bytes = sizes(&saved.copy.folder).map_or(0, |sizes| sizes.on_disk);
        saved
    }

    /// Replaces the records with their copies.
    pub fn restore(&self, _exclusive: &WalletLock) {
        for (path, saved) in &self.paths {
            if remove(path).is_ok()
                && let Some(saved) = saved
            {
                let _ = copy(saved, path, Zeros::SkipWithoutSync, &|| false);
            }
        }
    }

    /// Returns the copy's disk space, in bytes.
    pub fn bytes(&self) -> u64 {
        self.copy.bytes
    }
}
