//! Abstracts the file operations that the logs need, over a real and a simulated disk.
//!
//! A [`Disk`] is one directory without subdirectories, and all data that must survive a power failure is
//! written through it. The same log code thus runs on [`RealDisk`] in a node and on [`SimDisk`] in the
//! simulator. The simulator loses, tears and reorders unsynced writes, fails syncs, and corrupts sectors.
//!
//! **A failed write or sync stops the caller permanently** (GEN-4), and no implementation retries a sync.
//! After an error, the kernel may have dropped the dirty pages and marked them clean, so a second sync would
//! report success for bytes that never reached the disk. A caller may continue only after
//! [`DiskError::NoSpace`], and only if the file holds no acknowledged data.
//!
//! File contents are durable after [`DiskFile::sync_data`]. Creations, renames and removals are durable after
//! [`Disk::sync_folder`]. Neither sync implies the other.

mod folders;
mod lock;
mod real;
mod sim;

use std::fmt;
use std::io;
use std::sync::LazyLock;

pub use folders::{Folders, RealFolders};
pub use lock::FileLock;
pub use real::{LOCK_NAME, RealDisk, RealFile};
pub use sim::{Choices, Faults, Image, PowerCut, SimDisk, SimFile};

/// A deferred sync that makes a write durable. The closure does not borrow the log, so the log can be read
/// while it runs.
pub type PendingSync = Box<dyn FnOnce() -> Result<(), DiskError>>;

/// The file operations on one directory, which has no subdirectories.
pub trait Disk {
    /// An open file.
    type File: DiskFile + fmt::Debug + 'static;

    /// Returns the names of the files in the directory, in no particular order.
    fn list(&self) -> Result<Vec<String>, DiskError>;

    /// Opens an existing file for reading and writing.
    fn open(&self, name: &str) -> Result<Self::File, DiskError>;

    /// Creates an empty file, and fails if the name already exists. The name is durable only after
    /// [`Disk::sync_folder`].
    fn create(&self, name: &str) -> Result<Self::File, DiskError>;

    /// Atomically renames a file, replacing any existing file named `to`. The rename is durable after
    /// [`Disk::sync_folder`].
    fn rename(&self, from: &str, to: &str) -> Result<(), DiskError>;

    /// Removes a file. The removal is durable after [`Disk::sync_folder`].
    fn remove(&self, name: &str) -> Result<(), DiskError>;

    /// Makes every creation, renaming and removal so far durable.
    fn sync_folder(&self) -> Result<(), DiskError>;
}

/// An open file, read and written by position.
pub trait DiskFile {
    /// Returns the size of the file, in bytes.
    fn length(&self) -> Result<u64, DiskError>;

    /// Returns an offset from which the rest of the file is known to hold only zeros. An implementation that creates
    /// sparse holes can thereby save its callers from reading them.
    fn zeros_from(&self) -> Result<u64, DiskError> {
        self.length()
    }

    /// Fills `buffer` with the bytes at `offset`. Fails with [`DiskError::ShortRead`] if the file is too
    /// short.
    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> Result<(), DiskError>;

    /// Writes all of `bytes` at `offset`, extending the file if necessary. The write is durable only after
    /// [`DiskFile::sync_data`].
    fn write_at(&self, offset: u64, bytes: &[u8]) -> Result<(), DiskError>;

    /// Appends `length` zero bytes at `offset`, the current end of the file.
    ///
    /// The zeros are physically written, so that overwriting them needs no new space. An implementation that
    /// never syncs may create a sparse hole instead.
    fn grow_by_zeros(&self, offset: u64, length: usize) -> Result<(), DiskError> {
        // Linux caches a large write in one large folio, and then visits all of that folio's blocks at every
        // small append and sync.
        static ZEROS: LazyLock<Vec<u8>> = LazyLock::new(|| vec![0; 32 << 10]);
        let mut starts = (0..length).step_by(ZEROS.len());
        starts.try_for_each(|at| self.write_at(offset + at as u64, &ZEROS[..ZEROS.len().min(length - at)]))
    }

    /// Makes all writes to this file so far durable, and its length too (`fdatasync`).
    fn sync_data(&self) -> Result<(), DiskError>;

    /// Advises the operating system to drop the file's synced data from the page cache. The file's content is
    /// unchanged.
    fn release_memory(&self) {}
}

/// The kind of file operation that failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Operation {
    /// Listing a directory.
    List,
    /// Opening a file or a directory.
    Open,
    /// Creating a file or a directory.
    Create,
    /// Renaming a file.
    Rename,
    /// Removing a file.
    Remove,
    /// Reading a file's length.
    Length,
    /// Reading from a file.
    Read,
    /// Writing to a file.
    Write,
    /// Syncing a file or a directory.
    Sync,
    /// Acquiring the directory's lock.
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

/// An error from a file operation.
#[derive(Debug, thiserror::Error)]
pub enum DiskError {
    /// The file does not exist.
    #[error("{name} does not exist")]
    NotFound {
        /// The name of the missing file.
        name: String,
    },
    /// The file to be created already exists.
    #[error("{name} already exists")]
    AlreadyExists {
        /// The name of the existing file.
        name: String,
    },
    /// The disk is full, or the user's quota is used up.
    #[error("no space left to {operation} {name}: free some space, then continue")]
    NoSpace {
        /// The operation that ran out of space.
        operation: Operation,
        /// The name of the affected file.
        name: String,
    },
    /// The file ends before the requested bytes.
    #[error("{name} ends before byte {end}")]
    ShortRead {
        /// The name of the file that is too short.
        name: String,
        /// The end offset of the requested byte range.
        end: u64,
    },
    /// Another process has locked the directory.
    #[error("{name} is locked by another process: stop that process, or use another directory")]
    Locked {
        /// The name of the lock file.
        name: String,
    },
    /// The file name is empty, starts with a dot, or contains a path separator or a NUL byte.
    #[error("{name:?} is not a plain file name")]
    BadName {
        /// The rejected file name.
        name: String,
    },
    /// The device failed. Everything written and not yet synced may be lost.
    #[error("cannot {operation} {name}: {source}; check the disk, then restart")]
    Failed {
        /// The operation that failed.
        operation: Operation,
        /// The name of the affected file.
        name: String,
        /// The error reported by the operating system.
        source: io::Error,
    },
    /// The simulated machine is off, or was restarted after this handle was opened.
    #[error("the simulated machine lost power")]
    PowerLost,
}

impl DiskError {
    /// Returns true if the disk is full. The caller may retry once space has been freed, provided that no
    /// acknowledged data is at risk.
    pub fn is_no_space(&self) -> bool {
        matches!(self, DiskError::NoSpace { .. })
    }

    fn from_io(operation: Operation, name: &str, source: io::Error) -> Self {
        let name = name.to_owned();
        match source.kind() {
            io::ErrorKind::NotFound => DiskError::NotFound { name },
            io::ErrorKind::AlreadyExists => DiskError::AlreadyExists { name },
            // A sync that runs out of space (due to delayed allocation) has lost data, so it must not be
            // reported as retryable.
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded if operation != Operation::Sync => {
                DiskError::NoSpace { operation, name }
            }
            _ => DiskError::Failed { operation, name, source },
        }
    }
}

/// Rejects file names that could refer to a path outside the directory.
fn check_name(name: &str) -> Result<(), DiskError> {
    let plain = !name.is_empty() && !name.starts_with('.') && !name.contains(['/', '\\', '\0']);
    plain.ok_or_else(|| DiskError::BadName { name: name.to_owned() })
}
