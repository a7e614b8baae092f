//! Provides an exclusive file lock that is free again as soon as its holder drops it.

use std::fs::{File, TryLockError};

/// An exclusive lock on a file. It is released when this value is dropped, or when the process ends.
#[derive(Debug)]
pub struct FileLock(File);

impl FileLock {
    /// Locks `file` without waiting. The lock has its own handle, so the caller may close `file`.
    ///
    /// # Errors
    /// Fails with [`TryLockError::WouldBlock`] if the file is already locked, by this or another process.
    pub fn try_acquire(file: &File) -> Result<Self, TryLockError> {
        let handle = file.try_clone().map_err(TryLockError::Error)?;
        handle.try_lock()?;
        Ok(Self(handle))
    }

    /// Returns the locked file.
    pub fn file(&self) -> &File {
        &self.0
    }
}

impl Drop for FileLock {
    fn drop(&mut self) {
        // Closing the file is not enough. If another thread is starting a process, the child holds a copy of the
        // handle, and with it the lock, until it calls `exec`.
        let _ = self.0.unlock();
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn a_dropped_lock_is_free_although_a_copy_of_its_handle_is_open() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let acquire = || FileLock::try_acquire(&file.reopen().unwrap());
        let lock = acquire().unwrap();
        assert_matches!(acquire(), Err(TryLockError::WouldBlock));
        let _inherited_by_child = lock.file().try_clone().unwrap();
        drop(lock);
        assert!(acquire().is_ok());
    }
}
