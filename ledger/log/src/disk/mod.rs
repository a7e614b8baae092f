//! Storage: the few file operations that the logs need, on the real disk and on a simulated one.
//!
//! A [`Disk`] is one folder without subfolders. Everything that must survive a power cut goes through it. So
//! the same log code runs on [`RealDisk`] in a node and on [`SimDisk`] in the simulator, where unsynced
//! writes are lost, torn and reordered, syncs fail, and sectors are damaged.
//!
//! The rule (GEN-4): **a failed write or sync stops the caller for good.** No implementation retries a sync.
//! After an error the kernel may have dropped the dirty pages and marked them clean, so a second sync would
//! report success for bytes that never reached the disk. A caller may continue only after
//! [`DiskError::NoSpace`], and only with a file that holds nothing acknowledged.
//!
//! The bytes of a file are durable after [`DiskFile::sync_data`]; names (created, renamed, removed) are
//! durable after [`Disk::sync_folder`]. One does not imply the other.

mod folders;
mod real;
mod sim;

use std::fmt;
use std::io;
use std::sync::LazyLock;

pub use folders::{Folders, RealFolders};
pub use real::{LOCK_NAME, RealDisk, RealFile};
pub use sim::{Choices, Faults, Image, PowerCut, SimDisk, SimFile};

/// The sync that makes a write durable. It runs once, and can run without the log that wrote.
pub type PendingSync = Box<dyn FnOnce() -> Result<(), DiskError>>;

/// One folder without subfolders.
pub trait Disk {
    /// An open file.
    type File: DiskFile + fmt::Debug + 'static;

    /// The names in the folder, in no particular order.
    fn list(&self) -> Result<Vec<String>, DiskError>;

    /// Opens an existing file for reading and writing.
    fn open(&self, name: &str) -> Result<Self::File, DiskError>;

    /// Creates an empty file; refuses a name that exists. The name is durable only after
    /// [`Disk::sync_folder`].
    fn create(&self, name: &str) -> Result<Self::File, DiskError>;

    /// Renames a file in one step, replacing a file of the new name. Durable after [`Disk::sync_folder`].
    fn rename(&self, from: &str, to: &str) -> Result<(), DiskError>;

    /// Removes a file. Durable after [`Disk::sync_folder`].
    fn remove(&self, name: &str) -> Result<(), DiskError>;

    /// Makes every creation, renaming and removal so far durable.
    fn sync_folder(&self) -> Result<(), DiskError>;
}

/// An open file, read and written by position.
pub trait DiskFile {
    /// Bytes in the file.
    fn length(&self) -> Result<u64, DiskError>;

    /// Fills `buffer` from `offset`; [`DiskError::ShortRead`] when the file ends before.
    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> Result<(), DiskError>;

    /// Writes all of `bytes` at `offset`, growing the file when they end past it. Durable only after
    /// [`DiskFile::sync_data`].
    fn write_at(&self, offset: u64, bytes: &[u8]) -> Result<(), DiskError>;

    /// Extends the file by zeros from its end at `offset`. The zeros are written, so that later writes in
    /// place need no new space. If nothing is ever synced, a hole is enough.
    fn grow_by_zeros(&self, offset: u64, length: usize) -> Result<(), DiskError> {
        static ZEROS: LazyLock<Vec<u8>> = LazyLock::new(|| vec![0; 1 << 20]);
        let mut starts = (0..length).step_by(ZEROS.len());
        starts.try_for_each(|at| self.write_at(offset + at as u64, &ZEROS[..ZEROS.len().min(length - at)]))
    }

    /// Makes all writes to this file so far durable, and its length too (`fdatasync`).
    fn sync_data(&self) -> Result<(), DiskError>;

    /// Advises the system that the file's synced bytes need not stay in memory. No content changes.
    fn release_memory(&self) {}
}

/// The operation that failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Operation {
    /// Listing a folder.
    List,
    /// Opening a file or a folder.
    Open,
    /// Creating a file or a folder.
    Create,
    /// Renaming a file.
    Rename,
    /// Removing a file.
    Remove,
    /// Reading a file's length.
    Length,
    /// Reading.
    Read,
    /// Writing.
    Write,
    /// Syncing a file or a folder.
    Sync,
    /// Taking the folder's lock.
    Lock,
}

impl fmt::Display for Operation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Operation::List => "list",
            Operation::Open => "open",
            Operation::Create => "create",
            Operation::Rename => "rename",
            Operation::Remove => "remove",
            Operation::Length => "measure",
            Operation::Read => "read",
            Operation::Write => "write",
            Operation::Sync => "sync",
            Operation::Lock => "lock",
        })
    }
}

/// Why a file operation failed.
#[derive(Debug, thiserror::Error)]
pub enum DiskError {
    /// There is no such file.
    #[error("{name} does not exist")]
    NotFound {
        /// The file.
        name: String,
    },
    /// A new file's name is taken.
    #[error("{name} already exists")]
    AlreadyExists {
        /// The file.
        name: String,
    },
    /// The disk is full, or the user's quota is used up.
    #[error("no space left to {operation} {name}: free some space, then continue")]
    NoSpace {
        /// The operation.
        operation: Operation,
        /// The file.
        name: String,
    },
    /// The file ends before the requested bytes.
    #[error("{name} ends before byte {end}")]
    ShortRead {
        /// The file.
        name: String,
        /// The end of the requested bytes.
        end: u64,
    },
    /// Another process has locked the folder.
    #[error("{name} is locked by another process: stop that process, or use another folder")]
    Locked {
        /// The lock file.
        name: String,
    },
    /// A name that is not a plain file name.
    #[error("{name:?} is not a plain file name")]
    BadName {
        /// The name.
        name: String,
    },
    /// The device failed. Everything written and not yet synced may be lost.
    #[error("cannot {operation} {name}: {source}; check the disk, then restart")]
    Failed {
        /// The operation.
        operation: Operation,
        /// The file.
        name: String,
        /// The system's error.
        source: io::Error,
    },
    /// The simulated machine is off, or was restarted after this handle was opened.
    #[error("the simulated machine lost power")]
    PowerLost,
}

impl DiskError {
    /// Returns whether the disk is full. A caller that risks nothing acknowledged may then retry after space
    /// was freed.
    pub fn is_no_space(&self) -> bool {
        matches!(self, DiskError::NoSpace { .. })
    }

    fn from_io(operation: Operation, name: &str, source: io::Error) -> Self {
        let name = name.to_owned();
        match source.kind() {
            io::ErrorKind::NotFound => DiskError::NotFound { name },
            io::ErrorKind::AlreadyExists => DiskError::AlreadyExists { name },
            // If a sync runs out of space (delayed allocation), bytes are lost: that is a failure.
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded if operation != Operation::Sync => {
                DiskError::NoSpace { operation, name }
            }
            _ => DiskError::Failed { operation, name, source },
        }
    }
}

/// Refuses names that could point outside the folder.
fn check_name(name: &str) -> Result<(), DiskError> {
    let plain = !name.is_empty() && !name.starts_with('.') && !name.contains(['/', '\\', '\0']);
    if plain { Ok(()) } else { Err(DiskError::BadName { name: name.to_owned() }) }
}
