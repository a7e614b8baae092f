//! Gives a thread the lowest priority on the machine.
//!
//! Under Linux's SCHED_IDLE a thread gets only the time that other threads leave, and any thread that wakes
//! takes the core at once. So the node answers quickly while it mines. With a nice value alone, the other
//! thread would wait for the end of the miner's time slice.
//!
//! # Safety
//!
//! There is one system call. Its only pointer is to a value on this function's stack, which the kernel reads.
#![allow(unsafe_code)]

use std::io;

/// Gives the calling thread the lowest scheduling priority.
///
/// # Errors
///
/// Fails if the system call fails, or with `Unsupported` on systems other than Linux.
pub(super) fn give_way() -> io::Result<()> {
    #[cfg(target_os = "linux")]
    {
        let parameter = libc::sched_param { sched_priority: 0 };
        // SAFETY: the pointer is to a live, initialised value. Thread 0 means the calling one.
        match unsafe { libc::sched_setscheduler(0, libc::SCHED_IDLE, &parameter) } {
            0 => Ok(()),
            _ => Err(io::Error::last_os_error()),
        }
    }
    #[cfg(not(target_os = "linux"))]
    Err(io::ErrorKind::Unsupported.into())
}
