//! Simulates a full disk, for fault injection on test networks. The switch applies to the whole process.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};

static IS_ON: AtomicBool = AtomicBool::new(false);

/// Turns the full-disk simulation on or off.
pub fn set(is_on: bool) {
    IS_ON.store(is_on, Ordering::Relaxed);
}

/// Returns true if a full disk is being simulated.
pub fn is_on() -> bool {
    IS_ON.load(Ordering::Relaxed)
}

/// Checks that no full disk is being simulated. Call this before growing a file.
///
/// # Errors
/// Fails with `ENOSPC` while the simulation is on.
pub fn fail_if_simulated() -> io::Result<()> {
    if is_on() { Err(io::Error::from_raw_os_error(libc::ENOSPC)) } else { Ok(()) }
}
