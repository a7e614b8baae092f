//! Measures the free space on the disk that holds the data directory.

use std::path::Path;

use crate::blocking::Polled;
use crate::test_network::faults;

/// The minimum number of free inodes that a node needs to create its files at startup.
const NEEDED_INODES: u64 = 64;

/// Keeps measuring [`free_bytes`] in the background, for callers that must not wait for the disk.
pub(crate) fn poll_free_bytes(folder: &Path) -> Polled<Option<u64>> {
    let folder = folder.to_owned();
    Polled::start(move || free_bytes(&folder))
}

/// Returns the free space on the directory's disk in bytes, or `None` if it cannot be determined. A disk with
/// too few free inodes counts as having no space.
pub(crate) fn free_bytes(folder: &Path) -> Option<u64> {
    if faults::is_disk_full() {
        return Some(0);
    }
    let disk = rustix::fs::statvfs(folder).ok()?;
    // File systems that allocate inodes on demand report a total of 0.
    if disk.f_files > 0 && disk.f_favail < NEEDED_INODES {
        return Some(0);
    }
    Some(disk.f_bavail.saturating_mul(disk.f_frsize))
}
