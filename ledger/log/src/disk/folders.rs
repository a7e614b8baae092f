//! Operations on whole folders, which let one replace another, on the real disk and the simulated one.

use std::fs::{self, File};
use std::io;
use std::path::PathBuf;

use super::real::{failed, sync_directory};
use super::{Disk, DiskError, Operation, SimDisk};

/// A folder that contains folders.
pub trait Folders {
    /// Returns whether there is such a folder.
    fn holds(&self, folder: &str) -> Result<bool, DiskError>;

    /// Moves a folder to a free name in one step. It is durable after [`Folders::sync`].
    fn move_folder(&self, from: &str, to: &str) -> Result<(), DiskError>;

    /// Removes a folder with its content, if it exists. A crash may leave part of it.
    fn remove_folder(&self, folder: &str) -> Result<(), DiskError>;

    /// Makes the names of all folders durable.
    fn sync(&self) -> Result<(), DiskError>;
}

/// The subfolders of a real folder.
#[derive(Debug, Clone)]
pub struct RealFolders(
    /// Its path.
    pub PathBuf,
);

impl Folders for RealFolders {
    fn holds(&self, folder: &str) -> Result<bool, DiskError> {
        let path = self.0.join(folder);
        path.try_exists().map_err(|error| failed(Operation::Open, &path, error))
    }

    fn move_folder(&self, from: &str, to: &str) -> Result<(), DiskError> {
        let path = self.0.join(from);
        fs::rename(&path, self.0.join(to)).map_err(|error| failed(Operation::Rename, &path, error))
    }

    fn remove_folder(&self, folder: &str) -> Result<(), DiskError> {
        let path = self.0.join(folder);
        match fs::remove_dir_all(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                Err(failed(Operation::Remove, &path, error))
            }
            _ => Ok(()),
        }
    }

    fn sync(&self) -> Result<(), DiskError> {
        let synced = File::open(&self.0).and_then(|folder| sync_directory(&folder));
        synced.map_err(|error| failed(Operation::Sync, &self.0, error))
    }
}

/// On the simulated disk a folder exists as long as it contains a file.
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
