//! Passes inputs to the parsers that read files.

use std::path::Path;

use tempfile::TempDir;

/// Creates a directory that is removed when it is dropped.
pub(crate) fn directory() -> TempDir {
    tempfile::tempdir().expect("the directory for temporary files is writable")
}

/// Replaces the file at `path`, and creates its directory if necessary.
pub(crate) fn write(path: &Path, bytes: &[u8]) {
    // Truncating an existing file would make ext4 flush it to the disk for each input.
    if std::fs::remove_file(path).is_err() {
        let directory = path.parent().expect("the file is in a directory");
        std::fs::create_dir_all(directory).expect("the temporary directory is writable");
    }
    std::fs::write(path, bytes).expect("the temporary directory is writable");
}
