//! The free space on the node's disk.

use std::path::Path;

use super::jobs::Failed;
use crate::faults;
use crate::free_space::free_bytes;

/// A node needs this much to continue: two segments of its block log.
const NEEDED: u64 = 32 * 1024 * 1024;

/// Whether the folder's disk has too little room for a node.
pub(crate) fn is_full(folder: &Path) -> bool {
    free_bytes(folder).is_some_and(|free| free < NEEDED)
}

/// Checks that a background job can write so many bytes, and leave the node what it needs.
pub(in crate::driver) fn ask_for(folder: &Path, bytes: u64) -> Result<(), Failed> {
    if free_bytes(folder).is_some_and(|free| free < bytes + NEEDED) {
        Err(lack(bytes + NEEDED))
    } else {
        Ok(())
    }
}

/// The failure of a job that waits for so many free bytes.
pub(in crate::driver) fn lack(bytes: u64) -> Failed {
    format!("it waits for {} MB of free space on its disk", bytes.div_ceil(1_000_000)).into()
}
