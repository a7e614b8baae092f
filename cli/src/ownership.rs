//! Keeps a data directory usable by the node's user when another user runs a command in it, as with `sudo`.
//!
//! The node's user controls the directory and may have planted links in it. Files are therefore opened only
//! relative to open directories. A symbolic link is followed only to a directory that the node's user owns,
//! and a file with several hard links never changes its owner.

use std::collections::BTreeSet;
use std::ffi::{CStr, CString};
use std::fs::{File, Metadata};
use std::io;
use std::os::unix::fs::{MetadataExt, fchown};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::Path;

use rustix::fs::{AtFlags, Dir, FileType, Mode, OFlags, openat, readlinkat, statat};
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_node::identity::NODE_KEY_FILE;

use crate::output::shell_quote;

const ROOT: u32 = 0;
/// The files and subdirectories of a data directory that must belong to the Unix user who runs the node,
/// matched by name up to the first dot. A command run as root gives them to that user, even if they were left
/// by an earlier, interrupted command.
const NODES_OWN: &[&str] = &[
    "blocks",
    "certificates",
    "epochs",
    "evidence",
    "floor",
    "follower",
    "headers",
    "history",
    "index",
    "key-paths",
    "lock",
    "logs",
    "members",
    "peers",
    "pool",
    "reorganisations",
    "snapshots",
    "validator",
    "votes",
];
/// The maximum recursion depth when changing ownership. Real data directories are shallower.
const DEPTH_LIMIT: usize = 8;

/// Runs `write`, which changes the data directory `folder`, and gives ownership of the new files to the Unix
/// user who runs the node. This keeps the directory usable after `sudo`, even if `write` fails. The node's
/// user is the owner of `node.key`, or of the directory if there is no key yet.
///
/// # Errors
/// Returns any error from `write`. A user who is neither root nor the node's user is rejected before `write`
/// runs.
pub(crate) fn write_and_restore_owner<T>(folder: &Path, write: impl FnOnce() -> Outcome<T>) -> Outcome<T> {
    let folder = if folder.as_os_str().is_empty() { Path::new(".") } else { folder };
    let user = rustix::process::geteuid().as_raw();
    let key = folder.join(NODE_KEY_FILE).metadata().ok();
    let owner = key.clone().or_else(|| folder.metadata().ok());
    let Some(owner) = owner.filter(|owner| owner.uid() != user && owner.uid() != ROOT) else {
        return write();
    };
    if user != ROOT {
        // On a file system without Unix modes the key is open to everybody, and ownership does not matter.
        if key.is_some_and(|key| key.mode() & 0o077 == 0) {
            return Err(other_owner_failure(folder, &owner));
        }
        return write();
    }

    let directory = File::open(folder).map_err(|error| Failure::file(folder, &error))?;
    let before = entries_owned_by_root(&directory).map_err(|error| Failure::file(folder, &error))?;
    let outcome = catch_unwind(AssertUnwindSafe(write));
    let given = chown_new_entries(&directory, &before, &owner);
    let value = outcome.unwrap_or_else(|panic| resume_unwind(panic))?;
    given.map_err(|error| {
        let command = format!("chown -R {}:{} {}", owner.uid(), owner.gid(), shell_quote(folder.display()));
        Failure::file(folder, &error)
            .hint(format!("the node cannot open the new files until you run `{command}`"))
    })?;
    Ok(value)
}

/// Gives an open file the owner recorded in `like`, and also the group if the file is group-readable. Callers
/// use this on a temporary file before renaming it over the original.
pub(crate) fn copy_owner(file: &File, like: &Metadata) -> io::Result<()> {
    let own = file.metadata()?;
    let needs_group = own.gid() != like.gid() && own.mode() & 0o040 != 0;
    if own.uid() == like.uid() && !needs_group {
        return Ok(());
    }
    fchown(file, Some(like.uid()), Some(like.gid()))?;
    match file.sync_all() {
        Err(error) if own.is_dir() && error.kind() == io::ErrorKind::InvalidInput => Ok(()),
        synced => synced,
    }
}

fn other_owner_failure(folder: &Path, owner: &Metadata) -> Failure {
    let message = format!(
        "the node in {} belongs to user {}, who could not open the files that you write",
        folder.display(),
        owner.uid()
    );
    Failure::failed(codes::OTHER_OWNER, message).hint("run the command as that user, or with sudo")
}

/// Makes the Unix user who runs the node the owner of the data directory's new entries, and of those listed
/// in `NODES_OWN`. Other entries that root already owned, such as a password file, stay with root.
fn chown_new_entries(directory: &File, before: &BTreeSet<CString>, owner: &Metadata) -> io::Result<()> {
    let after = entries_owned_by_root(directory)?;
    for name in names_in(directory)? {
        let is_new = after.contains(&name) && !before.contains(&name);
        let text = name.to_string_lossy();
        if is_new || NODES_OWN.contains(&text.split('.').next().unwrap_or_default()) {
            chown_tree(directory, &name, owner, DEPTH_LIMIT)?;
            if let Some(linked) = open_linked_store(directory, &name, owner) {
                chown_tree(&linked, c".", owner, DEPTH_LIMIT)?;
            }
        }
    }
    Ok(())
}

fn chown_tree(parent: &File, name: &CStr, owner: &Metadata, depth_left: usize) -> io::Result<()> {
    let Some(file) = open_entry(parent, name)? else { return Ok(()) };
    let metadata = file.metadata()?;
    if metadata.is_dir() && depth_left > 0 {
        for child in names_in(&file)? {
            chown_tree(&file, &child, owner, depth_left - 1)?;
        }
    }
    if metadata.uid() == ROOT && (metadata.is_dir() || metadata.nlink() == 1) {
        copy_owner(&file, owner)?;
    }
    Ok(())
}

/// Opens the target of a symbolic link, such as `blocks` on another disk, if it is a directory that the
/// node's user owns.
fn open_linked_store(directory: &File, name: &CStr, owner: &Metadata) -> Option<File> {
    readlinkat(directory, name, Vec::new()).ok()?;
    let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
    let target = File::from(openat(directory, name, flags, Mode::empty()).ok()?);
    (target.metadata().ok()?.uid() == owner.uid()).then_some(target)
}

/// Opens a regular file or a directory. Returns `None` for anything else, and for an entry that a running node has removed.
fn open_entry(parent: &File, name: &CStr) -> io::Result<Option<File>> {
    let opened = statat(parent, name, AtFlags::SYMLINK_NOFOLLOW).and_then(|entry| {
        if !matches!(FileType::from_raw_mode(entry.st_mode), FileType::RegularFile | FileType::Directory) {
            return Ok(None);
        }
        let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
        openat(parent, name, flags, Mode::empty()).map(|file| Some(File::from(file)))
    });
    match opened {
        Err(rustix::io::Errno::NOENT) => Ok(None),
        opened => Ok(opened?),
    }
}

fn entries_owned_by_root(directory: &File) -> io::Result<BTreeSet<CString>> {
    let mut names = names_in(directory)?;
    names.retain(|name| {
        statat(directory, name, AtFlags::SYMLINK_NOFOLLOW).is_ok_and(|entry| entry.st_uid == ROOT)
    });
    Ok(names)
}

fn names_in(directory: &File) -> io::Result<BTreeSet<CString>> {
    let mut names = BTreeSet::new();
    for entry in Dir::read_from(directory)? {
        names.insert(entry?.file_name().to_owned());
    }
    names.remove(c".");
    names.remove(c"..");
    Ok(names)
}

/// Only root can change a file's owner, so these tests check nothing when run by other users.
#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::{chown, symlink};

    use super::*;

    const SERVICE: u32 = 65_534;

    /// A directory of another user, or `None` if the tests do not run as root.
    fn directory_of_service() -> Option<tempfile::TempDir> {
        // A successful `chown` is not enough, because it also succeeds for the user `SERVICE`.
        if !rustix::process::geteuid().is_root() {
            return None;
        }
        let folder = tempfile::tempdir().unwrap();
        chown(folder.path(), Some(SERVICE), Some(SERVICE)).ok()?;
        Some(folder)
    }

    #[test]
    fn the_files_of_a_failed_command_belong_to_the_nodes_user() {
        let Some(folder) = directory_of_service() else { return };
        let note = folder.path().join("votes/seat.json");
        let failed: Outcome<()> = write_and_restore_owner(folder.path(), || {
            fs::create_dir(note.parent().unwrap()).unwrap();
            fs::write(&note, "").unwrap();
            Err(Failure::failed("file", "the disk is full"))
        });
        assert!(failed.is_err());
        assert_eq!(note.metadata().unwrap().uid(), SERVICE);
        assert_eq!(note.parent().unwrap().metadata().unwrap().uid(), SERVICE);
    }

    #[test]
    fn new_files_in_a_symlinked_store_belong_to_the_nodes_user() {
        let Some((folder, disk)) = directory_of_service().zip(directory_of_service()) else { return };
        symlink(disk.path(), folder.path().join("blocks")).unwrap();
        let marker = folder.path().join("blocks/marker");
        write_and_restore_owner(folder.path(), || {
            fs::write(&marker, "").map_err(|error| Failure::file(&marker, &error))
        })
        .unwrap();
        assert_eq!(marker.metadata().unwrap().uid(), SERVICE);
    }

    #[test]
    fn roots_own_files_are_not_given_away_even_through_links() {
        let Some(folder) = directory_of_service() else { return };
        let secrets = ["password", "backup"].map(|name| folder.path().join(name));
        for secret in &secrets {
            fs::write(secret, "").unwrap();
        }
        symlink(&secrets[0], folder.path().join("votes")).unwrap();
        fs::hard_link(&secrets[1], folder.path().join("lock")).unwrap();
        write_and_restore_owner(folder.path(), || Ok(())).unwrap();
        assert_eq!(secrets.map(|secret| secret.metadata().unwrap().uid()), [ROOT, ROOT]);
    }
}
