//! Abstracts the storage location of an index, which is either a real directory or a simulated disk.
//!
//! In a directory, `accounts/` holds the sled database and `past/` holds the sorted tables. Any other files
//! there were left by an earlier release.
//!
//! sled can release disk space only at the end of its file. At startup, a bloated database is therefore
//! copied into a new one.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use synod_log::disk::{Disk, RealDisk, SimDisk};
use synod_types::B256;

use super::files::{Files, On};
use crate::state::stored::{Version, Versions};
use crate::store::memory::MemoryPages;
use crate::store::{FirstFailure, SledPages, StoreError, forget_failure, read_recorded_failure};

/// The two thresholds above which the account database file counts as bloated: a multiple of the live data's
/// size, and a size in bytes.
///
/// sled cannot release space in the middle of its file. Startup therefore copies the accounts into a new
/// database if the file exceeds both thresholds. It also does so if the database uses storage format 1.
const SWOLLEN: (u64, u64) = (8, if cfg!(test) { 8 << 20 } else { 1 << 30 });

pub(crate) trait Home {
    fn tables(&self) -> Result<(Arc<dyn Files>, FirstFailure), StoreError>;

    fn accounts(&self, genesis: B256, cache_bytes: usize) -> Result<Versions, StoreError>;

    /// Discards the stored accounts, or the whole index if `is_whole` is true. The index must be closed.
    fn discard(&self, is_whole: bool) -> io::Result<()>;

    /// Returns the location of a temporary scratch index, which is used to rebuild a damaged table.
    fn scratch(&self) -> Box<dyn Home>;

    /// Deletes the temporary index that was used to rebuild a damaged table. The temporary index must be
    /// closed.
    fn clear_scratch(&self) -> io::Result<()>;

    /// Returns the index's directory, or `None` on a simulated disk.
    fn folder(&self) -> Option<PathBuf>;
}

impl Home for PathBuf {
    fn scratch(&self) -> Box<dyn Home> {
        Box::new(self.join("scratch"))
    }

    fn clear_scratch(&self) -> io::Result<()> {
        remove(&self.join("scratch")).and_then(|()| forget_failure(&self.join("scratch")))
    }

    fn folder(&self) -> Option<PathBuf> {
        Some(self.clone())
    }

    fn tables(&self) -> Result<(Arc<dyn Files>, FirstFailure), StoreError> {
        read_recorded_failure(self).map_or(Ok(()), Err)?;
        Ok((Arc::new(On(RealDisk::open(&self.join("past"))?)), FirstFailure::of(self)))
    }

    fn accounts(&self, genesis: B256, cache_bytes: usize) -> Result<Versions, StoreError> {
        let [folder, copy, old] = ["accounts", "accounts.copy", "accounts.old"].map(|name| self.join(name));
        let failed = |error: io::Error| StoreError::Failed(error.to_string());
        let open = |folder: &Path| Versions::open(Arc::new(SledPages::open(folder)?), genesis, cache_bytes);
        read_recorded_failure(&folder).map_or(Ok(()), Err)?;
        // An earlier startup may have crashed between the two renames below, so finish the swap.
        if old.exists() && copy.exists() && !folder.exists() {
            std::fs::rename(&copy, &folder).map_err(failed)?;
        }
        remove(&copy).and_then(|()| remove(&old)).and_then(|()| self.clear_scratch()).map_err(failed)?;
        let versions = open(&folder)?;
        let size = std::fs::metadata(folder.join("db")).map_or(0, |file| file.len());
        let needs_copy = |version: &Arc<Version>| {
            version.has_unpacked_pages() || size > (version.stored_bytes() * SWOLLEN.0).max(SWOLLEN.1)
        };
        let Some(version) = versions.newest().filter(needs_copy) else { return Ok(versions) };
        match open(&copy).and_then(|into| copy_version(&version, &into)) {
            // The copy is only an optimisation, so keep using the old database if there is no space for it.
            Err(StoreError::Full) => return remove(&copy).map(|()| versions).map_err(failed),
            copied => copied?,
        }
        drop((version, versions));
        std::fs::rename(&folder, &old)
            .and_then(|()| std::fs::rename(&copy, &folder))
            .and_then(|()| remove(&old))
            .map_err(failed)?;
        open(&folder)
    }

    /// Deletes the account database. If `is_whole` is true, renames the whole index directory with the suffix
    /// `.aside` instead, replacing any earlier directory of that name.
    fn discard(&self, is_whole: bool) -> io::Result<()> {
        if !is_whole {
            let accounts = self.join("accounts");
            return remove(&accounts).and_then(|()| forget_failure(&accounts));
        }
        if self.exists() {
            let mut aside = self.clone();
            aside.as_mut_os_string().push(".aside");
            remove(&aside)?;
            std::fs::rename(self, aside)?;
        }
        forget_failure(self)
    }
}

fn remove(folder: &Path) -> io::Result<()> {
    if folder.exists() { std::fs::remove_dir_all(folder) } else { Ok(()) }
}

fn copy_version(version: &Version, into: &Versions) -> Result<(), StoreError> {
    let mut update = into.begin_update_from_empty();
    let mut items = version.items().peekable();
    while items.peek().is_some() {
        let some =
            items.by_ref().take(16 * 1024).map(|entry| entry.map(|(leaf, item)| (leaf.key, Some(item))));
        update.apply(&some.collect::<Result<Vec<_>, _>>()?)?;
    }
    for hash in version.code_hashes()? {
        update.add_code(&hash, &version.code(&hash)?.unwrap_or_default())?;
    }
    update.publish(*version.header(), version.commitment().clone())
}

/// The location of an index on a simulated disk. Checkpoints are written synchronously there, so that
/// simulations are deterministic.
#[derive(Debug, Clone)]
pub struct SimulatedIndex(pub SimDisk);

impl Home for SimulatedIndex {
    fn scratch(&self) -> Box<dyn Home> {
        Box::new(Self(self.0.folder("scratch")))
    }

    fn clear_scratch(&self) -> io::Result<()> {
        self.scratch().discard(true)
    }

    fn folder(&self) -> Option<PathBuf> {
        None
    }

    fn tables(&self) -> Result<(Arc<dyn Files>, FirstFailure), StoreError> {
        Ok((Arc::new(On(self.0.folder("past"))), FirstFailure::default()))
    }

    fn accounts(&self, genesis: B256, cache_bytes: usize) -> Result<Versions, StoreError> {
        Versions::open(Arc::new(MemoryPages::open(&self.0.folder("accounts"))?), genesis, cache_bytes)
    }

    fn discard(&self, is_whole: bool) -> io::Result<()> {
        for folder in
            ["accounts", "past"].iter().take(1 + usize::from(is_whole)).map(|name| self.0.folder(name))
        {
            let removed =
                folder.list().and_then(|names| names.iter().try_for_each(|name| folder.remove(name)));
            removed.and_then(|()| folder.sync_folder()).map_err(io::Error::other)?;
        }
        Ok(())
    }
}
