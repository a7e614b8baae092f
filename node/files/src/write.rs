//! Writes files atomically.
//!
//! The contents go to a temporary file in the same directory, which is synced and moved into place. The
//! directory is then synced. Readers therefore never see a partial file, and the file is durable when the
//! call returns.

use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use tempfile::{Builder, NamedTempFile, TempPath};

/// Whether a write may replace an existing file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Existing {
    /// An existing file is replaced.
    Replace,
    /// An existing file is kept, and the write fails.
    Keep,
}

/// Whether a write is synced to disk before it returns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Durability {
    /// The file is synced, so it survives a power failure.
    Synced,
    /// The file is not synced and may be lost in a power failure, as with `storage.sync = false`.
    Unsynced,
}

/// Atomically writes a file that only its owner can read.
///
/// # Errors
/// Fails on an I/O error, or if the file exists and `existing` is [`Existing::Keep`].
pub fn write_private(path: &Path, contents: &[u8], existing: Existing) -> io::Result<()> {
    write_shared(path, contents, existing, 0o600)
}

/// Atomically writes a world-readable file.
///
/// # Errors
/// Fails in the same cases as [`write_private`].
pub fn write_public(path: &Path, contents: &[u8], existing: Existing) -> io::Result<()> {
    write_shared(path, contents, existing, 0o644)
}

/// Atomically replaces a file that only this process writes. The temporary file is always `NAME.new`, so the
/// next write cleans up after a crash.
pub fn replace(path: &Path, contents: &[u8]) -> io::Result<()> {
    replace_with(path, Durability::Synced, |mut file| file.write_all(contents)).map(drop)
}

/// Atomically replaces a file that only this process writes, with the contents that `fill` streams into it.
/// Returns the new file, still open for writing.
pub fn replace_with(
    path: &Path,
    durability: Durability,
    fill: impl FnOnce(&File) -> io::Result<()>,
) -> io::Result<File> {
    let beside = path.with_added_extension("new");
    // An operator's command may run as root in a node's directory, so it must not follow a link with this name. If a
    // leftover cannot be removed, the creation reports that.
    let _ = std::fs::remove_file(&beside);
    let draft = NamedTempFile::from_parts(File::create_new(&beside)?, TempPath::try_from_path(beside)?);
    fill_and_move_into_place(draft, path, Existing::Replace, durability, fill)
}

/// Atomically creates or replaces a file in a directory that others use too, with the contents that `fill`
/// writes. The temporary file has a random name, and the default mode.
pub fn replace_shared_with(path: &Path, fill: impl FnOnce(&File) -> io::Result<()>) -> io::Result<()> {
    fill_and_move_into_place(create_draft(path, 0o666)?, path, Existing::Replace, Durability::Synced, fill)
        .map(drop)
}

/// Syncs a directory, making its entries durable.
///
/// Some file systems, such as VirtualBox shares, cannot sync a directory and report `EINVAL`. That error is
/// ignored.
pub fn sync_folder(folder: &Path) -> io::Result<()> {
    match File::open(folder)?.sync_all() {
        Err(error) if error.kind() == io::ErrorKind::InvalidInput => Ok(()),
        synced => synced,
    }
}

/// Atomically writes a file that several processes may write concurrently. Each call uses a randomly named
/// temporary file.
fn write_shared(path: &Path, contents: &[u8], existing: Existing, mode: u32) -> io::Result<()> {
    let fill = |mut file: &File| file.write_all(contents);
    fill_and_move_into_place(create_draft(path, mode)?, path, existing, Durability::Synced, fill).map(drop)
}

/// Creates a temporary file with a random name beside `path`.
fn create_draft(path: &Path, mode: u32) -> io::Result<NamedTempFile> {
    // With `tempfile_in`, an error would name the temporary file, which the user does not know.
    let create = |draft: &Path| File::options().write(true).create_new(true).mode(mode).open(draft);
    Builder::new().prefix(".").suffix(".new").make_in(folder_of(path), create)
}

fn fill_and_move_into_place(
    draft: NamedTempFile,
    path: &Path,
    existing: Existing,
    durability: Durability,
    fill: impl FnOnce(&File) -> io::Result<()>,
) -> io::Result<File> {
    let is_synced = durability == Durability::Synced;
    fill(draft.as_file())?;
    if is_synced {
        draft.as_file().sync_all()?;
    }
    let file = match existing {
        Existing::Replace => draft.persist(path)?,
        Existing::Keep => persist_without_overwriting(draft, path)?,
    };
    if is_synced {
        sync_folder(folder_of(path))?;
    }
    Ok(file)
}

fn persist_without_overwriting(draft: NamedTempFile, path: &Path) -> io::Result<File> {
    match draft.persist_noclobber(path) {
        Err(failed) if failed.error.kind() != io::ErrorKind::AlreadyExists => {
            reserve_and_persist(failed.file, path)
        }
        persisted => Ok(persisted?),
    }
}

fn folder_of(path: &Path) -> &Path {
    path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Moves a file without overwriting the destination, on file systems that have neither hard links nor an exclusive
/// rename, such as VirtualBox shares. The destination is first reserved by creating an empty file, which fails if
/// the path exists.
fn reserve_and_persist(draft: NamedTempFile, path: &Path) -> io::Result<File> {
    File::create_new(path)?;
    draft.persist(path).map_err(|failed| {
        let _ = std::fs::remove_file(path);
        failed.error
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_private_whole_and_never_overwritten_by_accident() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("alice.json");
        write_private(&path, b"one", Existing::Keep).unwrap();
        let refused = write_private(&path, b"two", Existing::Keep).unwrap_err();
        assert_eq!(refused.kind(), io::ErrorKind::AlreadyExists);
        assert_eq!(std::fs::read(&path).unwrap(), b"one");
        write_private(&path, b"three", Existing::Replace).unwrap();
        assert_eq!(std::fs::read(&path).unwrap(), b"three");
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 1, "nothing is left beside it");
        #[cfg(unix)]
        {
            use std::os::unix::fs::PermissionsExt;
            assert_eq!(std::fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        }
    }

    #[test]
    fn a_link_in_place_of_the_temporary_file_is_not_followed() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("note.json");
        let other = folder.path().join("other");
        std::fs::write(&other, "kept").unwrap();
        std::os::unix::fs::symlink(&other, folder.path().join("note.json.new")).unwrap();
        replace(&path, b"new").unwrap();
        assert_eq!(std::fs::read(&other).unwrap(), b"kept");
        assert_eq!(std::fs::read(&path).unwrap(), b"new");
    }

    #[test]
    fn a_write_that_fails_leaves_the_old_file_and_nothing_else() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("pool.log");
        std::fs::write(folder.path().join("pool.log.new"), "left by a crash").unwrap();
        replace(&path, b"one").unwrap();
        let half = |mut file: &File| file.write_all(b"t").and(Err(io::ErrorKind::StorageFull.into()));
        assert!(replace_with(&path, Durability::Synced, half).is_err());
        assert_eq!(std::fs::read(&path).unwrap(), b"one");
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 1);
    }

    #[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
    #[test]
    fn a_file_system_without_directory_sync_is_not_a_failure() {
        assert!(File::open("/proc").unwrap().sync_all().is_err());
        sync_folder(Path::new("/proc")).unwrap();
    }

    #[test]
    fn without_hard_links_a_file_is_not_overwritten_either() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("alice.json");
        let write = |text: &str| {
            let mut draft = create_draft(&path, 0o600).unwrap();
            draft.write_all(text.as_bytes()).unwrap();
            reserve_and_persist(draft, &path)
        };
        write("one").unwrap();
        assert_eq!(write("two").unwrap_err().kind(), io::ErrorKind::AlreadyExists);
        assert_eq!(std::fs::read(&path).unwrap(), b"one");
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 1);
    }
}
