//! Tells whether a file has changed, without reading it.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// A value that changes when a file is written, replaced, or given other permissions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FileVersion {
    inode: u64,
    bytes: u64,
    /// The time of the last status change. Unlike the modification time, `cp -p` and `rsync` cannot preserve it.
    changed_seconds: i64,
    changed_nanoseconds: i64,
}

impl FileVersion {
    /// Returns the file's current version, or `None` if the file is missing or out of reach.
    pub fn of(path: &Path) -> Option<Self> {
        let file = path.metadata().ok()?;
        Some(Self {
            inode: file.ino(),
            bytes: file.len(),
            changed_seconds: file.ctime(),
            changed_nanoseconds: file.ctime_nsec(),
        })
    }
}
