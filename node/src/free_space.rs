//! Measures the free space on the disk that holds the data directory.

use std::path::Path;

use crate::faults;

/// A node needs this many free inodes to create the files of a start.
const NEEDED_INODES: u64 = 64;

/// How many bytes the node can use on the directory's disk, or `None` if the system does not say. A disk without free
/// inodes has no usable space.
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
