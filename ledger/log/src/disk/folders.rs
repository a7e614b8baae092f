//! Provides the operations needed to replace one directory with another, on both the real and the simulated
//! disk.

use std::fs::{self, File};
use std::io;
use std::path::PathBuf;

use super::real::{disk_error, sync_directory};
use super::{Disk, DiskError, Operation, SimDisk};

/// A parent directory whose subdirectories can be renamed and removed.
pub trait Folders {
    /// Returns true if the subdirectory `folder` exists.
    fn holds(&self, folder: &str) -> Result<bool, DiskError>;

    /// Atomically renames a subdirectory to an unused name. The rename is durable after [`Folders::sync`].
    fn move_folder(&self, from: &str, to: &str) -> Result<(), DiskError>;

    /// Removes a subdirectory and its content, if it exists. A crash may leave the subdirectory partly
    /// removed.
    fn remove_folder(&self, folder: &str) -> Result<(), DiskError>;

    /// Syncs the parent directory, so that the creation, renaming and removal of its subdirectories survive a
    /// crash.
    fn sync(&self) -> Result<(), DiskError>;
}

/// The subdirectories of a directory in the real file system.
#[derive(Debug, Clone)]
pub struct RealFolders(
    /// The path of the parent directory.
    pub PathBuf,
);

impl Folders for RealFolders {
    fn holds(&self, folder: &str) -> Result<bool, DiskError> {
        let path = self.0.join(folder);
        path.try_exists().map_err(|error| disk_error(Operation::Open, &path, error))
    }

    fn move_folder(&self, from: &str, to: &str) -> Result<(), DiskError> {
        let path = self.0.join(from);
        fs::rename(&path, self.0.join(to)).map_err(|error| disk_error(Operation::Rename, &path, error))
    }

    fn remove_folder(&self, folder: &str) -> Result<(), DiskError> {
        let path = self.0.join(folder);
        match fs::remove_dir_all(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                Err(disk_error(Operation::Remove, &path, error))
            }
            _ => Ok(()),
        }
    }

    fn sync(&self) -> Result<(), DiskError> {
        let synced = File::open(&self.0).and_then(|folder| sync_directory(&folder));
        synced.map_err(|error| disk_error(Operation::Sync, &self.0, error))
    }
}

/// On the simulated disk, a directory exists as long as it contains a file.
impl Folders for SimDisk {
    fn holds(&self, folder: &str) -> Result<bool, DiskError> {
        Ok(!self.folder(folder).list()?.is_empty())
    }

    fn move_folder(&self, from: &str, to: &str) -> Result<(), DiskError> {
        self.rename_folder(from, to)
    }

    fn remove_folder(&self, folder: &str) -> Result<(), DiskError> {
        let folder = self.folder(folder);
        for name in folder.list()? {
            folder.remove(&name)?;
        }
        folder.sync_folder()
    }

    fn sync(&self) -> Result<(), DiskError> {
        self.sync_folder()
    }
}
