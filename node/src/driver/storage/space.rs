//! Checks the free space on the node's disk.

use std::path::Path;

use super::jobs::JobError;
use crate::free_space::free_bytes;

/// The minimum free space in bytes that a node needs to keep running, which is two segments of its block log.
const NEEDED: u64 = 32 * 1024 * 1024;

/// Returns true if the directory's disk has too little free space to run a node.
pub(crate) fn is_full(folder: &Path) -> bool {
    free_bytes(folder).is_some_and(|free| free < NEEDED)
}

/// Checks that a background job can write `bytes` and still leave the node its minimum free space.
pub(in crate::driver) fn ensure_free(folder: &Path, bytes: u64) -> Result<(), JobError> {
    if free_bytes(folder).is_some_and(|free| free < bytes + NEEDED) {
        Err(shortage_error(bytes + NEEDED))
    } else {
        Ok(())
    }
}

/// Returns the error for a background job that needs `bytes` of free disk space.
pub(in crate::driver) fn shortage_error(bytes: u64) -> JobError {
    format!("it waits for {} MB of free space on its disk", bytes.div_ceil(1_000_000)).into()
}
