//! Copies the data directories of stopped nodes, for test network snapshots.
//!
//! A node preallocates its log files with zeros, because writing to allocated space is faster. A snapshot
//! stores these zeros as holes in sparse files, and so needs only a fraction of the space. Restoring the
//! snapshot writes the zeros out again.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, FileExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;

use rustix::fs::{SeekFrom, seek};
use rustix::io::Errno;
use synod_files::write::sync_folder;

use crate::error::TestnetError;
use crate::folder::file_error;

/// The entries of a node's data directory that a snapshot omits, because they belong to the running process
/// and not to the node's state.
pub(crate) const LEFT_OUT: [&str; 3] = ["lock", "node.pid", "logs"];
/// The maximum directory depth to copy. A node's data directory has four levels.
const MOST_LEVELS: usize = 16;
/// The size of the copy buffer, which is also the smallest hole in a sparse copy.
const CHUNK: usize = 64 * 1024;
/// The disk space, in bytes, that must stay free when a test network snapshot is restored. The nodes keep
/// running while the snapshot is copied, and need that space.
const RESERVE: u64 = 256 << 20;
const MIB: u64 = 1 << 20;
static ZEROS: [u8; CHUNK] = [0; CHUNK];

/// How a copy treats long runs of zeros.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Zeros {
    /// Runs of zeros become holes in a sparse file, and take no disk space.
    Skip,
    /// Like `Skip`, and the copy is not synced. This is for networks that never sync.
    SkipWithoutSync,
    /// Runs of zeros are written to disk like any other data.
    Write,
}

/// Copies a file or a directory tree, creating the parent of `to` if needed. File contents are synced before
/// this returns, unless `zeros` says otherwise. Call [`sync_folders`] after the last copy to sync the directories.
///
/// # Errors
/// Fails with [`TestnetError::File`] on an I/O error, or with [`TestnetError::Interrupted`] once
/// `is_interrupted` returns true. A partial copy may remain.
pub(crate) fn copy(
    from: &Path,
    to: &Path,
    zeros: Zeros,
    is_interrupted: &dyn Fn() -> bool,
) -> Result<(), TestnetError> {
    if let Some(folder) = to.parent() {
        fs::create_dir_all(folder).map_err(|source| file_error(folder, source))?;
    }
    copy_recursively(from, to, zeros, is_interrupted, MOST_LEVELS)
}

fn copy_recursively(
    from: &Path,
    to: &Path,
    zeros: Zeros,
    is_interrupted: &dyn Fn() -> bool,
    levels: usize,
) -> Result<(), TestnetError> {
    if is_interrupted() {
        return Err(TestnetError::Interrupted);
    }
    let failed = |source| file_error(from, source);
    // Follow symbolic links, because a node's data directory may be on another disk.
    let metadata = fs::metadata(from).map_err(failed)?;
    if metadata.is_file() {
        // Name the destination in the error, because the usual cause is a full disk.
        return copy_file(from, to, zeros).map_err(|source| file_error(to, source));
    }
    if !metadata.is_dir() || levels == 0 {
        return Err(failed(io::Error::other("it is neither a file nor a plain directory")));
    }
    let mode = metadata.permissions().mode();
    DirBuilder::new().recursive(true).mode(mode).create(to).map_err(|source| file_error(to, source))?;
    for entry in fs::read_dir(from).map_err(failed)? {
        let name = entry.map_err(failed)?.file_name();
        if !LEFT_OUT.iter().any(|left_out| name == *left_out) {
            copy_recursively(&from.join(&name), &to.join(&name), zeros, is_interrupted, levels - 1)?;
        }
    }
    Ok(())
}

fn copy_file(from: &Path, to: &Path, zeros: Zeros) -> io::Result<()> {
    match zeros {
        Zeros::Write => {
            fs::copy(from, to)?;
            File::open(to)?.sync_all()
        }
        Zeros::Skip => copy_with_holes(&File::open(from)?, to)?.sync_all(),
        Zeros::SkipWithoutSync => copy_with_holes(&File::open(from)?, to).map(drop),
    }
}

fn copy_with_holes(from: &File, to: &Path) -> io::Result<File> {
    let metadata = from.metadata()?;
    let mode = metadata.permissions().mode();
    let copy = OpenOptions::new().write(true).create_new(true).mode(mode).open(to)?;
    copy.set_len(metadata.len())?;
    let mut chunk = vec![0; CHUNK];
    let mut at = 0;
    while at < metadata.len() {
        match seek(from, SeekFrom::Data(at)) {
            Ok(data_at) => at = data_at,
            // The rest of the file is a hole.
            Err(Errno::NXIO) => break,
            // The file system does not report holes, so they are read as zeros.
            Err(_) => {}
        }
        let length = usize::try_from(metadata.len() - at).unwrap_or(CHUNK).min(CHUNK);
        from.read_exact_at(&mut chunk[..length], at)?;
        if chunk[..length] != ZEROS[..length] {
            copy.write_all_at(&chunk[..length], at)?;
        }
        at += length as u64;
    }
    Ok(copy)
}

/// Syncs a directory tree, so that the copied files' directory entries survive a power cut. [`copy`] has
/// already synced their contents.
///
/// # Errors
/// Fails if a directory cannot be synced.
pub(crate) fn sync_folders(folder: &Path) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            sync_folders(&entry.path())?;
        }
    }
    sync_folder(folder)
}

/// The allocated and apparent size of a file or a directory tree.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Sizes {
    /// The disk space actually allocated, in bytes.
    pub(crate) on_disk: u64,
    /// The apparent size in bytes, which includes the holes in sparse files.
    pub(crate) whole: u64,
}

/// Adds up the sizes of all files below `path`.
///
/// # Errors
/// Fails if a directory cannot be read.
pub(crate) fn sizes(path: &Path) -> io::Result<Sizes> {
    use std::os::unix::fs::MetadataExt;
    /// The unit of `MetadataExt::blocks`, on every file system.
    const UNIT: u64 = 512;
    let metadata = fs::symlink_metadata(path)?;
    let mut sum = Sizes { on_disk: metadata.blocks() * UNIT, whole: metadata.len() };
    if metadata.is_dir() {
        for entry in fs::read_dir(path)? {
            let part = sizes(&entry?.path())?;
            sum = Sizes { on_disk: sum.on_disk + part.on_disk, whole: sum.whole + part.whole };
        }
    }
    Ok(sum)
}

/// Checks that restoring a snapshot would not fill the disk, which the running nodes still use.
///
/// # Errors
/// Fails with [`TestnetError::NoSpace`] if there is too little free space.
pub(crate) fn ensure_space_for_restore(snapshot: &Path) -> Result<(), TestnetError> {
    let needed = sizes(snapshot).map_err(|source| file_error(snapshot, source))?.whole + RESERVE;
    // If the file system does not report its free space, attempt the restore anyway.
    let Ok(disk) = rustix::fs::statvfs(snapshot) else { return Ok(()) };
    let free = disk.f_bavail.saturating_mul(disk.f_frsize);
    if free < needed {
        return Err(TestnetError::NoSpace { needed: needed.div_ceil(MIB), free: free / MIB });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn a_copy_preserves_contents_and_permissions_and_skips_process_files() {
        let folder = tempfile::tempdir().expect("a folder");
        let node = folder.path().join("node0");
        fs::create_dir_all(node.join("blocks")).expect("made");
        fs::create_dir_all(node.join("logs")).expect("made");
        let mut log = vec![0; 40 * CHUNK + 5];
        (log[7], log[3 * CHUNK], log[40 * CHUNK + 4]) = (1, 2, 3);
        fs::write(node.join("blocks/0"), &log).expect("written");
        for name in ["blocks/lock", "lock", "node.pid", "logs/node.log", "empty"] {
            fs::write(node.join(name), "").expect("written");
        }
        fs::write(node.join("node.key"), "secret").expect("written");
        fs::set_permissions(node.join("node.key"), fs::Permissions::from_mode(0o600)).expect("set");

        let saved = folder.path().join("saved");
        copy(&node, &saved, Zeros::Skip, &|| false).expect("copied");
        let restored = folder.path().join("restored");
        copy(&saved, &restored, Zeros::Write, &|| false).expect("copied");
        for copied in [&saved, &restored] {
            assert!(fs::read(copied.join("blocks/0")).expect("there") == log);
            assert_eq!(fs::read(copied.join("node.key")).expect("there"), b"secret");
            let mode = fs::metadata(copied.join("node.key")).expect("there").permissions().mode();
            assert_eq!(mode & 0o777, 0o600);
            assert!(copied.join("empty").exists());
            for name in ["blocks/lock", "lock", "node.pid", "logs"] {
                assert!(!copied.join(name).exists(), "{name}");
            }
        }
        let [saved, restored] = [&saved, &restored].map(|copied| sizes(copied).expect("there"));
        assert!(saved.on_disk < restored.on_disk / 4, "{saved:?} {restored:?}");
        assert!(saved.whole >= log.len() as u64);
    }

    #[test]
    fn an_interrupted_copy_stops_and_a_copy_error_names_the_file() {
        let folder = tempfile::tempdir().expect("a folder");
        let node = folder.path().join("node0");
        fs::create_dir(&node).expect("made");
        let to = folder.path().join("saved");
        assert_matches!(copy(&node, &to, Zeros::Skip, &|| true), Err(TestnetError::Interrupted));
        assert!(!to.exists());
        // A link to its own folder has no end.
        std::os::unix::fs::symlink(&node, node.join("again")).expect("made");
        let refused = copy(&node, &to, Zeros::Skip, &|| false).expect_err("endless").to_string();
        assert!(refused.contains("again") && refused.contains("neither a file nor"), "{refused}");
    }
}
