//! The free space on the node's disk.

use std::path::Path;

use super::jobs::Failed;
use crate::faults;

/// A node needs this much to continue: two segments of its block log.
const NEEDED: u64 = 32 * 1024 * 1024;
/// A node needs this many free inodes to create the files of a start.
const NEEDED_INODES: u64 = 64;

/// How many bytes the node can use on the directory's disk, or `None` if the system does not say. A disk without free
/// inodes has no usable space.
pub(crate) fn free(folder: &Path) -> Option<u64> {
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

/// Whether the folder's disk has too little room for a node.
pub(crate) fn is_full(folder: &Path) -> bool {
    free(folder).is_some_and(|free| free < NEEDED)
}

/// Checks that a background job can write so many bytes, and leave the node what it needs.
pub(in crate::driver) fn ask_for(folder: &Path, bytes: u64) -> Result<(), Failed> {
    if free(folder).is_some_and(|free| free < bytes + NEEDED) { Err(lack(bytes + NEEDED)) } else { Ok(()) }
}

/// The failure of a job that waits for so many free bytes.
pub(in crate::driver) fn lack(bytes: u64) -> Failed {
    format!("it waits for {} MB of free space on its disk", bytes.div_ceil(1_000_000)).into()
}
