//! Implements the disk interface on a directory of the real file system, using positional reads and writes
//! and `fdatasync`. A lock file ensures that the directory has only one writer.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use super::{Disk, DiskError, DiskFile, FileLock, Operation, check_name};

/// The name of the directory's lock file, which is omitted from file listings.
pub const LOCK_NAME: &str = "lock";

/// A directory in the real file system. Unless opened read-only, the directory is locked until this value is
/// dropped.
#[derive(Debug)]
pub struct RealDisk {
    path: PathBuf,
    folder: File,
    /// `None` if the directory was opened read-only.
    lock: Option<FileLock>,
}

impl RealDisk {
    /// Opens and locks the directory, creating it durably if it is missing.
    ///
    /// # Errors
    /// Fails with [`DiskError::Locked`] if the directory is already locked, by this or another process.
    pub fn open(path: &Path) -> Result<Self, DiskError> {
        create_folder(path)?;
        let lock = take_lock(&path.join(LOCK_NAME))?;
        let folder = File::open(path).map_err(|error| disk_error(Operation::Open, path, error))?;
        Ok(RealDisk { path: path.to_owned(), folder, lock: Some(lock) })
    }

    /// Opens an existing directory read-only. No lock is taken, so the directory's owner can keep writing.
    ///
    /// # Errors
    /// Fails if the directory does not exist.
    pub fn open_to_read(path: &Path) -> Result<Self, DiskError> {
        let folder = File::open(path).map_err(|error| disk_error(Operation::Open, path, error))?;
        Ok(RealDisk { path: path.to_owned(), folder, lock: None })
    }

    /// Fails with a permission error if the directory was opened read-only.
    fn check_writable(&self, operation: Operation, name: &str) -> Result<(), DiskError> {
        if self.lock.is_some() {
            return Ok(());
        }
        Err(DiskError::from_io(operation, name, io::ErrorKind::PermissionDenied.into()))
    }

    /// Returns the path of the directory.
    pub fn path(&self) -> &Path {
        &self.path
    }

    fn file(&self, operation: Operation, name: &str, options: &OpenOptions) -> Result<RealFile, DiskError> {
        check_name(name)?;
        let file =
            options.open(self.path.join(name)).map_err(|error| DiskError::from_io(operation, name, error))?;
        Ok(RealFile { file, name: name.to_owned() })
    }
}

impl Disk for RealDisk {
    type File = RealFile;

    fn list(&self) -> Result<Vec<String>, DiskError> {
        let list_failed = |error| disk_error(Operation::List, &self.path, error);
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.path).map_err(list_failed)? {
            // The log only creates UTF-8 names, so other files can be ignored.
            if let Ok(name) = entry.map_err(list_failed)?.file_name().into_string() {
                names.push(name);
            }
        }
        // Hidden files belong to other programs. For example, macOS puts `._NAME` beside each copied file.
        names.retain(|name| name != LOCK_NAME && !name.starts_with('.'));
        Ok(names)
    }

    fn open(&self, name: &str) -> Result<RealFile, DiskError> {
        self.file(Operation::Open, name, OpenOptions::new().read(true).write(self.lock.is_some()))
    }

    fn create(&self, name: &str) -> Result<RealFile, DiskError> {
        self.check_writable(Operation::Create, name)?;
        self.file(Operation::Create, name, OpenOptions::new().read(true).write(true).create_new(true))
    }

    fn rename(&self, from: &str, to: &str) -> Result<(), DiskError> {
        self.check_writable(Operation::Rename, from)?;
        check_name(from)?;
        check_name(to)?;
        fs::rename(self.path.join(from), self.path.join(to))
            .map_err(|error| DiskError::from_io(Operation::Rename, from, error))
    }

    fn remove(&self, name: &str) -> Result<(), DiskError> {
        self.check_writable(Operation::Remove, name)?;
        check_name(name)?;
        fs::remove_file(self.path.join(name))
            .map_err(|error| DiskError::from_io(Operation::Remove, name, error))
    }

    fn sync_folder(&self) -> Result<(), DiskError> {
        sync_directory(&self.folder).map_err(|error| disk_error(Operation::Sync, &self.path, error))
    }
}

/// An open file of a [`RealDisk`].
#[derive(Debug)]
pub struct RealFile {
    file: File,
    name: String,
}

impl RealFile {
    /// Sets the file's length. Any part that was never written becomes a sparse hole.
    pub fn end_at(&self, length: u64) -> Result<(), DiskError> {
        self.file.set_len(length).map_err(|error| DiskError::from_io(Operation::Write, &self.name, error))
    }

    /// Returns the offset at which the file's last hole begins, or its length if it does not end with a hole.
    ///
    /// # Errors
    /// Fails if the file's length cannot be read.
    pub fn last_hole(&self) -> Result<u64, DiskError> {
        use rustix::fs::{SeekFrom, seek};
        let mut hole = 0;
        loop {
            let next_data = match seek(&self.file, SeekFrom::Data(hole)) {
                Err(rustix::io::Errno::NXIO) => return Ok(hole),
                next_data => next_data,
            };
            match next_data.and_then(|data| seek(&self.file, SeekFrom::Hole(data))) {
                Ok(next_hole) if next_hole > hole => hole = next_hole,
                // The file system does not report holes.
                _ => return self.length(),
            }
        }
    }
}

impl DiskFile for RealFile {
    fn length(&self) -> Result<u64, DiskError> {
        let metadata =
            self.file.metadata().map_err(|error| DiskError::from_io(Operation::Length, &self.name, error))?;
        Ok(metadata.len())
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> Result<(), DiskError> {
        self.file.read_exact_at(buffer, offset).map_err(|error| match error.kind() {
            io::ErrorKind::UnexpectedEof => DiskError::ShortRead {
                name: self.name.clone(),
                end: offset.saturating_add(buffer.len() as u64),
            },
            _ => DiskError::from_io(Operation::Read, &self.name, error),
        })
    }

    fn write_at(&self, offset: u64, bytes: &[u8]) -> Result<(), DiskError> {
        self.file
            .write_all_at(bytes, offset)
            .map_err(|error| DiskError::from_io(Operation::Write, &self.name, error))
    }

    fn sync_data(&self) -> Result<(), DiskError> {
        self.file.sync_data().map_err(|error| DiskError::from_io(Operation::Sync, &self.name, error))
    }

    #[cfg(target_os = "linux")]
    fn release_memory(&self) {
        // The call is only a hint, so a failure is harmless.
        let _ = rustix::fs::fadvise(&self.file, 0, None, rustix::fs::Advice::DontNeed);
    }
}

/// Creates a directory and any missing ancestors, syncing the parent after each creation.
fn create_folder(path: &Path) -> Result<(), DiskError> {
    if path.is_dir() {
        return Ok(());
    }
    let parent = match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => parent,
        _ => Path::new("."),
    };
    create_folder(parent)?;
    match fs::create_dir(path) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => {
            return Err(disk_error(Operation::Create, path, error));
        }
        _ => {}
    }
    File::open(parent)
        .and_then(|folder| sync_directory(&folder))
        .map_err(|error| disk_error(Operation::Sync, parent, error))
}

/// Syncs an open directory. A file system that cannot do so reports `EINVAL`, which does not mean that a write was lost.
pub(super) fn sync_directory(directory: &File) -> io::Result<()> {
    match directory.sync_all() {
        Err(error) if error.kind() == io::ErrorKind::InvalidInput => Ok(()),
        synced => synced,
    }
}

fn take_lock(path: &Path) -> Result<FileLock, DiskError> {
    let file = OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(false)
        .open(path)
        .map_err(|error| disk_error(Operation::Open, path, error))?;
    match FileLock::try_acquire(&file) {
        Ok(lock) => Ok(lock),
        Err(TryLockError::WouldBlock) => Err(DiskError::Locked { name: path.display().to_string() }),
        Err(TryLockError::Error(error)) => Err(disk_error(Operation::Lock, path, error)),
    }
}

pub(super) fn disk_error(operation: Operation, path: &Path, error: io::Error) -> DiskError {
    DiskError::from_io(operation, &path.display().to_string(), error)
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn sto_8_a_locked_directory_cannot_be_opened_a_second_time() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("a/b");
        let first = RealDisk::open(&path).unwrap();
        assert_matches!(RealDisk::open(&path), Err(DiskError::Locked { .. }));
        drop(first);
        assert!(RealDisk::open(&path).is_ok());
    }

    #[test]
    fn the_last_hole_begins_after_all_data() {
        let home = tempfile::tempdir().unwrap();
        let file = RealDisk::open(home.path()).unwrap().create("sparse").unwrap();
        file.end_at(16 << 20).unwrap();
        for offset in [0, 4 << 20, (16 << 20) - 1] {
            file.write_at(offset, b"x").unwrap();
            assert!((offset + 1..=16 << 20).contains(&file.last_hole().unwrap()), "{offset}");
        }
    }

    #[test]
    fn files_are_written_read_renamed_and_removed() {
        let home = tempfile::tempdir().unwrap();
        let disk = RealDisk::open(home.path()).unwrap();
        let file = disk.create("one").unwrap();
        assert_matches!(disk.create("one"), Err(DiskError::AlreadyExists { .. }));
        file.write_at(3, b"abc").unwrap();
        file.sync_data().unwrap();
        assert_eq!(file.length().unwrap(), 6);
        let mut bytes = [9; 6];
        file.read_at(0, &mut bytes).unwrap();
        assert_eq!(&bytes, b"\0\0\0abc");
        assert_matches!(file.read_at(1, &mut bytes), Err(DiskError::ShortRead { end: 7, .. }));
        disk.rename("one", "two").unwrap();
        disk.sync_folder().unwrap();
        fs::write(home.path().join("._two"), "metadata").unwrap();
        assert_eq!(disk.list().unwrap(), ["two"]);
        assert_matches!(disk.open("one"), Err(DiskError::NotFound { .. }));
        disk.remove("two").unwrap();
        assert_matches!(disk.open("../passwd"), Err(DiskError::BadName { .. }));
    }
}
