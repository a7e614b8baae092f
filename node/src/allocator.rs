//! Returns the memory that the process has freed to the operating system.
//!
//! glibc keeps freed memory in the arena of the thread that allocated it. A node that restarts inside its process has
//! new threads, which fill their caches in other arenas. Each restart would therefore add the size of the caches to
//! the process. Other C libraries have no such arenas, or release them by themselves.
//!
//! The node releases its free memory before a restart, and again once it has filled its caches.
//!
//! # Safety
//!
//! `malloc_trim` takes no pointer, locks each arena while it works, and releases only pages that hold no allocation.
//! Any thread may call it at any time.
#![allow(unsafe_code)]

/// Releases the free pages of all of glibc's arenas. Does nothing with another C library.
pub(crate) fn release_free_memory() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    // SAFETY: the function has no preconditions. Its result only says whether any memory was released.
    unsafe {
        libc::malloc_trim(0);
    }
}
