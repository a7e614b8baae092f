//! A full disk on purpose, for test networks. The switch holds for the whole process.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};

static IS_ON: AtomicBool = AtomicBool::new(false);

/// Switches the fault on or off.
pub fn set(is_on: bool) {
    IS_ON.store(is_on, Ordering::Relaxed);
}

/// Whether files cannot grow.
pub fn is_on() -> bool {
    IS_ON.load(Ordering::Relaxed)
}

/// Call this before a file grows.
///
/// # Errors
/// The system's error for a full disk, while the fault is on.
pub fn room_to_grow() -> io::Result<()> {
    if is_on() { Err(io::Error::from_raw_os_error(libc::ENOSPC)) } else { Ok(()) }
}
