//! The simulated disk: deterministic, in memory, and as unreliable as a real disk may be.
//!
//! Each file has two images: what a reader sees (the page cache) and what remains after a power cut (the
//! durable one), with the unsynced writes between them. [`SimDisk::power_cut`] keeps none, all, or an
//! arbitrary part of those writes: each is lost, kept, or torn at a sector or any byte, and overlapping ones
//! take effect in any order. Names have the same two images: an unsynced creation, renaming or removal may be
//! lost alone.
//!
//! [`Faults`] adds failing syncs and writes, short writes, a full disk, and a power cut after the n-th
//! operation (so that a test can try every crash point). After a **failed sync** the written bytes stay
//! visible and count as clean, but may never have reached the disk, as on Linux (faults S-D1 to S-D4). The
//! methods in `rot` damage bytes at rest (S-D5).
//!
//! Clones of a [`SimDisk`] and its [`SimDisk::folder`] views share one machine, so one power cut hits the
//! block log and the votes log at the same operation.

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

/// A folder of a simulated machine.
#[derive(Debug, Clone)]
pub struct SimDisk {
    machine: Arc<Mutex<Machine>>,
    folder: String,
}

impl SimDisk {
    /// An empty machine. `seed` decides what remains after failed syncs, and when random faults occur.
    pub fn new(seed: u64) -> Self {
        SimDisk { machine: Arc::new(Mutex::new(Machine::new(seed))), folder: String::new() }
    }

    /// A folder inside this one, on the same machine.
    pub fn folder(&self, name: &str) -> Self {
        SimDisk { machine: Arc::clone(&self.machine), folder: format!("{}{name}/", self.folder) }
    }

    /// Sets the faults from now on. Operations keep being counted from the machine's creation.
    pub fn set_faults(&self, faults: Faults) {
        self.machine().faults = faults;
    }

    /// The number of operations so far that change the disk: writes, syncs, creations, renamings, removals.
    pub fn operations(&self) -> u64 {
        self.machine().operations
    }

    /// The number of syncs so far, of files and folders, including failed ones.
    pub fn syncs(&self) -> u64 {
        self.machine().syncs
    }

    /// The number of writes so far, including failed ones.
    pub fn writes(&self) -> u64 {
        self.machine().writes
    }

    /// Cuts the power and switches it on again. Open handles stop working, and `cut` decides which unsynced
    /// writes and names remain. The configured crash point is cleared.
    pub fn power_cut(&self, cut: PowerCut, choices: &mut Choices) {
        self.machine().power_cut(cut, choices);
    }

    /// Kills the process but not the machine: open handles stop working, and the next process sees every
    /// write.
    pub fn kill(&self) {
        self.machine().kill();
    }

    /// The durable state of the whole machine, which [`SimDisk::restore`] can bring back (fault S-C5, or to
    /// branch a search).
    pub fn image(&self) -> Image {
        self.machine().image()
    }

    /// Restores a durable state, as restoring a virtual machine's snapshot does. Open handles stop working.
    pub fn restore(&self, image: &Image) {
        self.machine().restore(image);
    }

    /// Renames a folder in one step. It is durable after a sync of the parent folder.
    ///
    /// # Errors
    /// Also when the new name is taken, or when names in the folder are not synced (which no caller needs).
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
