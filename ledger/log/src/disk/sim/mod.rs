//! A deterministic, in-memory disk that simulates the failures of a real disk.
//!
//! Each file has two images: the page cache that readers see, and the durable image that survives a power
//! failure. They differ by the unsynced writes. [`SimDisk::power_cut`] keeps none, all, or a random part of
//! those writes: each write is lost, kept, or torn at a sector boundary or any byte, and overlapping writes
//! take effect in any order. Directory entries also have two images, so each unsynced creation, rename or
//! removal may be lost independently.
//!
//! [`Faults`] adds failing syncs and writes, short writes, a full disk, and a power failure after the n-th
//! operation, which lets a test try every crash point. After a **failed sync**, the written bytes stay
//! visible and are marked clean, but may never reach the disk, as on Linux (faults S-D1 to S-D4). The methods
//! in `rot` corrupt data at rest (S-D5).
//!
//! Clones of a [`SimDisk`] and its [`SimDisk::folder`] views share one machine, so a power failure affects
//! the block log and the vote journal at the same moment.

mod choices;
mod faults;
mod file;
mod machine;
mod rot;
#[cfg(test)]
mod tests;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

pub use choices::Choices;
pub use faults::{Faults, PowerCut};
pub use file::SimFile;
pub use machine::Image;

use super::{Disk, DiskError, check_name};
use machine::Machine;

/// A directory on a simulated machine.
#[derive(Debug, Clone)]
pub struct SimDisk {
    machine: Arc<Mutex<Machine>>,
    folder: String,
}

impl SimDisk {
    /// Creates a machine with an empty disk. `seed` determines when random faults occur, and which data
    /// survives a failed sync.
    pub fn new(seed: u64) -> Self {
        SimDisk { machine: Arc::new(Mutex::new(Machine::new(seed))), folder: String::new() }
    }

    /// Returns a handle to the subdirectory `name`, on the same machine.
    pub fn folder(&self, name: &str) -> Self {
        SimDisk { machine: Arc::clone(&self.machine), folder: format!("{}{name}/", self.folder) }
    }

    /// Replaces the faults to inject. The operation counters are not reset.
    pub fn set_faults(&self, faults: Faults) {
        self.machine().faults = faults;
    }

    /// Returns the number of modifying operations so far: writes, syncs, creations, renames and removals.
    pub fn operations(&self) -> u64 {
        self.machine().operations
    }

    /// Returns the number of file and directory syncs so far, including failed syncs.
    pub fn syncs(&self) -> u64 {
        self.machine().syncs
    }

    /// Returns the number of writes so far, including failed writes.
    pub fn writes(&self) -> u64 {
        self.machine().writes
    }

    /// Simulates a power failure and a reboot. Open handles stop working, and `cut` decides which unsynced
    /// changes survive. The configured crash point is cleared.
    pub fn power_cut(&self, cut: PowerCut, choices: &mut Choices) {
        self.machine().power_cut(cut, choices);
    }

    /// Simulates killing the process while the machine stays up. Open handles stop working, but no write is
    /// lost.
    pub fn kill(&self) {
        self.machine().kill();
    }

    /// Returns a snapshot of the simulated disk's durable content. Tests pass it to [`SimDisk::restore`] to
    /// simulate a rollback (fault S-C5), or to try several scenarios from the same state.
    pub fn image(&self) -> Image {
        self.machine().image()
    }

    /// Resets the disk to `image`, like restoring a VM snapshot. Open handles stop working.
    pub fn restore(&self, image: &Image) {
        self.machine().restore(image);
    }

    /// Atomically renames a subdirectory. The rename is durable after the parent directory is synced.
    ///
    /// # Errors
    /// Fails on a simulated fault, if `from` is missing, or if `to` exists. Renaming a directory with
    /// unsynced entries is unsupported, and also fails.
    pub(in crate::disk) fn rename_folder(&self, from: &str, to: &str) -> Result<(), DiskError> {
        let folder = |name| Ok::<_, DiskError>(format!("{}/", self.full_name(name)?));
        self.machine().rename_folder(&folder(from)?, &folder(to)?)
    }

    fn machine(&self) -> MutexGuard<'_, Machine> {
        // If a test's thread panics, report that panic, not the poisoned lock.
        self.machine.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn full_name(&self, name: &str) -> Result<String, DiskError> {
        check_name(name)?;
        Ok(format!("{}{name}", self.folder))
    }
}

impl Disk for SimDisk {
    type File = SimFile;

    fn list(&self) -> Result<Vec<String>, DiskError> {
        self.machine().list(&self.folder)
    }

    fn open(&self, name: &str) -> Result<SimFile, DiskError> {
        let name = self.full_name(name)?;
        let (id, boot) = self.machine().open(&name)?;
        Ok(SimFile { machine: Arc::clone(&self.machine), id, boot, name })
    }

    fn create(&self, name: &str) -> Result<SimFile, DiskError> {
        let name = self.full_name(name)?;
        let (id, boot) = self.machine().create(&name)?;
        Ok(SimFile { machine: Arc::clone(&self.machine), id, boot, name })
    }

    fn rename(&self, from: &str, to: &str) -> Result<(), DiskError> {
        let from = self.full_name(from)?;
        let to = self.full_name(to)?;
        self.machine().rename(&from, &to)
    }

    fn remove(&self, name: &str) -> Result<(), DiskError> {
        let name = self.full_name(name)?;
        self.machine().remove(&name)
    }

    fn sync_folder(&self) -> Result<(), DiskError> {
        self.machine().sync_folder(&self.folder)
    }
}
