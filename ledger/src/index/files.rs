//! Provides type-erased access to a directory on a real or simulated disk, so that the ledger needs no type
//! parameter for the index's disk.

use synod_log::disk::{Disk, DiskError, DiskFile};

pub(crate) type File = Box<dyn DiskFile + Send + Sync>;

/// An object-safe version of [`Disk`].
pub(crate) trait Files: Send + Sync {
    fn list(&self) -> Result<Vec<String>, DiskError>;
    fn open(&self, name: &str) -> Result<File, DiskError>;
    fn create(&self, name: &str) -> Result<File, DiskError>;
    fn rename(&self, from: &str, to: &str) -> Result<(), DiskError>;
    fn remove(&self, name: &str) -> Result<(), DiskError>;
    fn sync_folder(&self) -> Result<(), DiskError>;
}

/// An adapter that implements [`Files`] for any `Disk`.
pub(crate) struct On<D>(pub(crate) D);

impl<D: Disk<File: Send + Sync> + Send + Sync> Files for On<D> {
    fn list(&self) -> Result<Vec<String>, DiskError> {
        self.0.list()
    }

    fn open(&self, name: &str) -> Result<File, DiskError> {
        Ok(Box::new(self.0.open(name)?))
    }

    fn create(&self, name: &str) -> Result<File, DiskError> {
        Ok(Box::new(self.0.create(name)?))
    }

    fn rename(&self, from: &str, to: &str) -> Result<(), DiskError> {
        self.0.rename(from, to)
    }

    fn remove(&self, name: &str) -> Result<(), DiskError> {
        self.0.remove(name)
    }

    fn sync_folder(&self) -> Result<(), DiskError> {
        self.0.sync_folder()
    }
}
