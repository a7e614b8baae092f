//! Implements the node's `Disk`, which is a locked directory of files. A test network may disable syncs or
//! simulate a full disk. Operations that wait for the disk are marked, so that a hung disk is noticed.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use synod_files::write::sync_folder;
use synod_log::disk::{Disk, DiskError, DiskFile, Operation, RealDisk, RealFile};

use crate::driver::error::NodeError;
use crate::driver::stall::{watch_disk_operation, watch_sync};
use crate::test_network::faults;

/// Creates the directory if it is missing, and locks it.
///
/// # Errors
/// Returns [`NodeError::Folder`] if the directory cannot be created or locked.
pub(crate) fn open_disk(path: &Path, sync: bool) -> Result<NodeDisk, NodeError> {
    let fail = |problem: String| NodeError::Folder { path: path.to_owned(), problem };
    std::fs::create_dir_all(path).map_err(|error| fail(error.to_string()))?;
    NodeDisk::open(path, sync).map_err(|error| fail(error.to_string()))
}

/// The number of disk syncs that this process has performed.
static SYNCS: AtomicU64 = AtomicU64::new(0);

/// Returns the number of file and directory syncs that this process has performed. Benchmarks use it to count
/// the syncs per consensus decision.
pub(crate) fn syncs() -> u64 {
    SYNCS.load(Ordering::Relaxed)
}

fn count_sync<T>(sync: impl FnOnce() -> T) -> T {
    SYNCS.fetch_add(1, Ordering::Relaxed);
    watch_sync(sync)
}

/// A locked directory of files on the real disk. A test network may disable its syncs.
#[derive(Debug, Clone)]
pub(crate) struct NodeDisk {
    real: Arc<RealDisk>,
    sync: bool,
}

#[derive(Debug)]
pub(crate) struct NodeFile {
    real: RealFile,
    name: String,
    sync: bool,
}

/// Fails with `NoSpace` while a test network simulates a full disk. Only creating and growing files is
/// checked, because a real full disk still allows overwriting.
fn check_simulated_full_disk(operation: Operation, name: &str) -> Result<(), DiskError> {
    if faults::is_disk_full() { Err(DiskError::NoSpace { operation, name: name.to_owned() }) } else { Ok(()) }
}

impl NodeFile {
    fn check_injected_full_disk(&self, end: u64) -> Result<(), DiskError> {
        if faults::is_disk_full() && end > self.real.length()? {
            return check_simulated_full_disk(Operation::Write, &self.name);
        }
        Ok(())
    }
}

impl NodeDisk {
    /// Opens and locks a directory. If `sync` is false, written data survives a process crash but not a power
    /// failure.
    pub(crate) fn open(folder: &Path, sync: bool) -> Result<Self, DiskError> {
        Ok(Self { real: Arc::new(RealDisk::open(folder)?), sync })
    }
}

impl Disk for NodeDisk {
    type File = NodeFile;

    fn list(&self) -> Result<Vec<String>, DiskError> {
        watch_disk_operation(|| self.real.list())
    }

    fn open(&self, name: &str) -> Result<NodeFile, DiskError> {
        let real = watch_disk_operation(|| Disk::open(&*self.real, name))?;
        Ok(NodeFile { real, name: name.to_owned(), sync: self.sync })
    }

    fn create(&self, name: &str) -> Result<NodeFile, DiskError> {
        check_simulated_full_disk(Operation::Create, name)?;
        let real = watch_disk_operation(|| self.real.create(name))?;
        Ok(NodeFile { real, name: name.to_owned(), sync: self.sync })
    }

    fn rename(&self, from: &str, to: &str) -> Result<(), DiskError> {
        watch_disk_operation(|| self.real.rename(from, to))
    }

    fn remove(&self, name: &str) -> Result<(), DiskError> {
        watch_disk_operation(|| self.real.remove(name))
    }

    fn sync_folder(&self) -> Result<(), DiskError> {
        if self.sync { count_sync(|| self.real.sync_folder()) } else { Ok(()) }
    }
}

impl DiskFile for NodeFile {
    fn length(&self) -> Result<u64, DiskError> {
        self.real.length()
    }

    fn zeros_from(&self) -> Result<u64, DiskError> {
        if self.sync { self.length() } else { watch_disk_operation(|| self.real.last_hole()) }
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> Result<(), DiskError> {
        watch_disk_operation(|| self.real.read_at(offset, buffer))
    }

    fn write_at(&self, offset: u64, bytes: &[u8]) -> Result<(), DiskError> {
        self.check_injected_full_disk(offset.saturating_add(bytes.len() as u64))?;
        watch_disk_operation(|| self.real.write_at(offset, bytes))
    }

    fn grow_by_zeros(&self, offset: u64, length: usize) -> Result<(), DiskError> {
        let end = offset.saturating_add(length as u64);
        self.check_injected_full_disk(end)?;
        if self.sync {
            return watch_disk_operation(|| self.real.grow_by_zeros(offset, length));
        }
        if self.real.length()? < end { watch_disk_operation(|| self.real.end_at(end)) } else { Ok(()) }
    }

    fn sync_data(&self) -> Result<(), DiskError> {
        if self.sync { count_sync(|| self.real.sync_data()) } else { Ok(()) }
    }

    fn release_memory(&self) {
        if self.sync {
            self.real.release_memory();
        }
    }
}

/// Renames a file or directory, and syncs both parent directories.
///
/// # Errors
/// Fails on an I/O error.
pub(in crate::driver) fn rename_durably(
    from: &Path,
    to: &Path,
) -> Result<(), crate::driver::error::NodeError> {
    let sync = |path: &Path| sync_folder(path.parent().unwrap_or(Path::new(".")));
    let mut renamed = std::fs::rename(from, to).and_then(|()| sync(to));
    if from.parent() != to.parent() {
        renamed = renamed.and_then(|()| sync(from));
    }
    renamed.map_err(|error| crate::driver::error::NodeError::Folder {
        path: from.to_owned(),
        problem: error.to_string(),
    })
}

pub(in crate::driver) fn failed(path: &Path) -> impl Fn(std::io::Error) -> NodeError {
    move |error| NodeError::Folder { path: path.to_owned(), problem: error.to_string() }
}

pub(super) fn write_text(path: &Path, text: &str) -> Result<(), NodeError> {
    watch_disk_operation(|| synod_files::write::replace(path, text.as_bytes())).map_err(failed(path))
}

pub(in crate::driver) fn read_text(path: &Path) -> Result<Option<String>, NodeError> {
    match fs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        read => Ok(Some(String::from_utf8_lossy(&read.map_err(failed(path))?).into_owned())),
    }
}
