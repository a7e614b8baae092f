//! Writes the files that users name in flags such as `--out`.
//!
//! A mistyped name must not destroy a key or a backup, so a command replaces only its own kind of file. Neither a power
//! cut nor a full disk destroys the earlier contents, such as the signatures collected in a change file.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::read::read_text;
use synod_files::write::replace_shared_with;
use synod_node::archive::archive_network;
use synod_node::identity;

use crate::ownership::copy_owner;

/// The size of the largest file that can be an earlier output of a command.
const LENGTH_LIMIT: usize = 256 * 1024 * 1024;

/// A kind of text file that a command writes, and may therefore replace.
pub(crate) struct OutputKind {
    /// The flag that names the file.
    pub(crate) flag: &'static str,
    /// The kind's name with its article, such as `a proof`.
    pub(crate) name: &'static str,
    /// Returns true if a text is of this kind.
    pub(crate) is_own: fn(&str) -> bool,
}

impl OutputKind {
    /// Fails if `path` holds anything other than this kind of output. A slow command calls this before its work.
    pub(crate) fn require_replaceable(&self, path: &Path) -> Outcome<()> {
        let has_contents = path.metadata().is_ok_and(|file| file.is_file() && file.len() > 0);
        if !has_contents || read_text(path, LENGTH_LIMIT).is_ok_and(|text| (self.is_own)(&text)) {
            return Ok(());
        }
        let message =
            format!("{} holds something other than {}, and will not be replaced", path.display(), self.name);
        Err(Failure::failed(codes::EXISTS, message).hint(format!("choose another file with {}", self.flag)))
    }

    /// Writes `text` to `path`, unless that would replace another kind of file.
    pub(crate) fn write(&self, path: &Path, text: &str) -> Outcome<()> {
        self.require_replaceable(path)?;
        save(path, text.as_bytes()).map_err(|error| Failure::file(path, &error))
    }
}

/// Returns true if `path` holds a key or an archive of the chain, which may be the only copy.
pub(crate) fn is_key_or_archive(path: &Path) -> bool {
    // Reading a pipe or a terminal would block.
    path.is_file()
        && (identity::address_in(path).is_ok_and(|key| key.is_some()) || archive_network(path).is_ok())
}

/// Writes `contents` to `path` durably, and atomically if the file can be replaced. An existing file keeps its
/// owner, its mode and its links.
pub(crate) fn save(path: &Path, contents: &[u8]) -> io::Result<()> {
    if path.is_symlink() && !path.exists() {
        // Create the link's target, so that the target is replaced instead of the link.
        File::create(path)?;
    }
    let Ok(old) = path.metadata() else {
        return replace_shared_with(path, |mut file| file.write_all(contents));
    };
    if !old.is_file() {
        // A pipe or a terminal, such as `/dev/stdout`, can be neither replaced nor synced.
        return fs::write(path, contents);
    }
    // Opening the file first also rejects a write-protected file, which a rename would replace.
    let original = File::options().write(true).open(path)?;
    if old.nlink() > 1 {
        // After a rename, the file's other hard links would keep the old contents.
        return write_in_place(original, contents);
    }
    let replaced = replace_shared_with(&path.canonicalize()?, |mut file| {
        file.set_permissions(old.permissions())?;
        copy_owner(file, &old)?;
        file.write_all(contents)
    });
    if !replaced.as_ref().is_err_and(requires_in_place_write) {
        return replaced;
    }
    write_in_place(original, contents)
}

fn write_in_place(mut file: File, contents: &[u8]) -> io::Result<()> {
    file.write_all(contents)?;
    file.set_len(contents.len() as u64)?;
    file.sync_all()
}

/// Returns true if the error means that a file can only be written in place. Examples are another user's
/// file, and a single file that is mounted into a container.
fn requires_in_place_write(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::PermissionDenied
            | ErrorKind::Unsupported
            | ErrorKind::ResourceBusy
            | ErrorKind::ReadOnlyFilesystem
    )
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt, symlink};

    use super::*;

    #[test]
    fn earlier_signatures_are_not_overwritten_in_place() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("change.json");
        save(&path, b"one signature").unwrap();
        let earlier = File::open(&path).unwrap();

        save(&path, b"two signatures").unwrap();

        assert_eq!(io::read_to_string(earlier).unwrap(), "one signature");
        assert_eq!(fs::read_to_string(&path).unwrap(), "two signatures");
    }

    #[test]
    fn the_target_of_a_link_is_updated_and_keeps_its_mode() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("change.json");
        let link = folder.path().join("link.json");
        fs::write(&path, "one signature").unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o660)).unwrap();
        symlink(&path, &link).unwrap();

        save(&link, b"two signatures").unwrap();

        assert_eq!(fs::read_to_string(&path).unwrap(), "two signatures");
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o660);
    }

    #[test]
    fn the_missing_target_of_a_link_is_created() {
        let folder = tempfile::tempdir().unwrap();
        let link = folder.path().join("link.json");
        symlink("change.json", &link).unwrap();

        save(&link, b"one signature").unwrap();

        assert!(link.is_symlink());
        assert_eq!(fs::read_to_string(folder.path().join("change.json")).unwrap(), "one signature");
    }

    #[test]
    fn every_hard_link_shows_the_new_signature() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("change.json");
        let link = folder.path().join("link.json");
        fs::write(&path, "one signature").unwrap();
        fs::hard_link(&path, &link).unwrap();

        save(&path, b"two signatures").unwrap();

        assert_eq!(fs::read_to_string(&link).unwrap(), "two signatures");
    }
}
