//! Lists directories without the metadata files of macOS.
//!
//! A directory that a Mac has packed with `tar`, or copied to exFAT or a network share, has a binary `._NAME`
//! beside each file. That name has the same extension as the real file. The Finder also adds `.DS_Store`.

use std::fs::DirEntry;
use std::io;
use std::path::Path;

/// Like [`std::fs::read_dir`], but omits the metadata files of macOS.
///
/// # Errors
/// Fails if the directory cannot be opened.
pub fn read_dir<P: AsRef<Path>>(directory: P) -> io::Result<impl Iterator<Item = io::Result<DirEntry>>> {
    let entries = std::fs::read_dir(directory)?;
    Ok(entries.filter(|entry| !entry.as_ref().is_ok_and(is_macos_metadata)))
}

fn is_macos_metadata(entry: &DirEntry) -> bool {
    let name = entry.file_name();
    name.as_encoded_bytes().starts_with(b"._") || name == ".DS_Store"
}
