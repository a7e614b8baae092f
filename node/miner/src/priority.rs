//! Gives a thread the lowest priority on the machine.
//!
//! Under Linux's SCHED_IDLE a thread gets only the time that other threads leave, and any thread that wakes
//! takes the core at once. So the node answers quickly while it mines. With a nice value alone, the other
//! thread would wait for the end of the miner's time slice.
//!
//! On macOS, the thread gets the quality-of-service class "utility", which ranks below ordinary threads. The
//! lower class "background" would confine the thread to the efficiency cores, even on an idle machine.
//!
//! # Safety
//!
//! Each system needs one call. The only pointer is to a value on this function's stack, which the kernel reads.
#![allow(unsafe_code)]

use std::io;

/// Gives the calling thread the lowest scheduling priority.
///
/// # Errors
///
/// Fails if the system call fails, or with `Unsupported` on systems other than Linux and macOS.
pub(super) fn set_lowest_priority() -> io::Result<()> {
    #[cfg(target_os = "linux")]
    {
        let parameter = libc::sched_param { sched_priority: 0 };
        // SAFETY: the pointer is to a live, initialised value. Thread 0 means the calling one.
        match unsafe { libc::sched_setscheduler(0, libc::SCHED_IDLE, &parameter) } {
            0 => Ok(()),
            _ => Err(io::Error::last_os_error()),
        }
    }
    #[cfg(target_os = "macos")]
    {
        // SAFETY: the function takes two plain values, and changes only the calling thread.
        match unsafe { libc::pthread_set_qos_class_self_np(libc::qos_class_t::QOS_CLASS_UTILITY, 0) } {
            0 => Ok(()),
            code => Err(io::Error::from_raw_os_error(code)),
        }
    }
    #[cfg(not(any(target_os = "linux", target_os = "macos")))]
    Err(io::ErrorKind::Unsupported.into())
}
