//! Replaces a set of a test network's files atomically: either all are replaced, or none.
//!
//! ```text
//! incoming/       the new files, until they are in place
//! replaced/       the old files, until the exchange is complete
//! exchange.json   the exchanged paths; the exchange is complete once this file is gone
//! ```
//!
//! If the process exits before the exchange is complete, [`Exchange::roll_back`] restores the old files. This also
//! works after a power cut, because directories are synced before `exchange.json` is created and again before
//! it is removed. All paths are relative to the home directory, which is the parent of the network's
//! directory.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Component, Path, PathBuf};

use serde::{Deserialize, Serialize};
use synod_files::write::sync_folder;

use crate::error::TestnetError;
use crate::folder::{file_error, read_json, remove, write_json};

const INCOMING: &str = "incoming";
const REPLACED: &str = "replaced";
const LIST: &str = "exchange.json";

/// Removes the temporary files of an atomic file replacement from the test network's directory: the list of
/// paths, the staged new files, and the saved old files.
///
/// # Errors
/// Fails if a file cannot be removed.
pub(crate) fn remove_temporary_files(root: &Path) -> Result<(), TestnetError> {
    [LIST, INCOMING, REPLACED].into_iter().try_for_each(|name| remove(&root.join(name)))
}

/// An atomic replacement of files in a test network. The network's directory must be locked.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Exchange<'a> {
    root: &'a Path,
}

/// An entry of `exchange.json`: one path that is being replaced.
#[derive(Debug, Serialize, Deserialize)]
struct Exchanged {
    path: PathBuf,
    /// True if the path existed before the replacement began.
    existed: bool,
}

impl<'a> Exchange<'a> {
    /// Returns a handle for atomically replacing files of the test network in the directory `root`.
    pub(crate) fn of(root: &'a Path) -> Self {
        Self { root }
    }

    /// Returns the home directory, which is the parent of the network's directory.
    pub(crate) fn home(&self) -> &'a Path {
        self.root.parent().unwrap_or(self.root)
    }

    /// Returns the staging directory, in which each new file is placed under its relative path.
    pub(crate) fn staging_directory(&self) -> PathBuf {
        self.root.join(INCOMING)
    }

    /// Returns true if a replacement of the network's files was begun, but has been neither committed nor
    /// rolled back.
    pub(crate) fn is_unfinished(&self) -> bool {
        self.root.join(LIST).exists()
    }

    /// Moves the old files at `paths` aside, and the staged files into their places. A path without a staged
    /// file ends up absent.
    ///
    /// # Errors
    /// Fails if a file cannot be moved. The caller must then call [`Exchange::roll_back`].
    pub(crate) fn begin(&self, paths: &[PathBuf]) -> Result<(), TestnetError> {
        self.write_list(paths)?;
        paths.iter().try_for_each(|path| self.swap_in_staged_file(path))?;
        self.sync_parents(paths.iter())
    }

    /// Records the paths that are about to be replaced in `exchange.json`. A rollback after a crash needs
    /// this list, so it is synced before any file is moved.
    fn write_list(&self, paths: &[PathBuf]) -> Result<(), TestnetError> {
        let exchanged =
            |path: &PathBuf| Exchanged { path: path.clone(), existed: exists(&self.home().join(path)) };
        let list: Vec<Exchanged> = paths.iter().map(exchanged).collect();
        let written = self.staging_directory().join(LIST);
        write_json(&written, &list)?;
        rename(&written, &self.root.join(LIST))?;
        sync(self.root)
    }

    fn swap_in_staged_file(&self, path: &Path) -> Result<(), TestnetError> {
        let place = self.home().join(path);
        let new = self.staging_directory().join(path);
        if exists(&place) {
            rename(&place, &self.root.join(REPLACED).join(path))?;
        }
        if exists(&new) { rename(&new, &place) } else { Ok(()) }
    }

    /// Commits the file replacement, and deletes the old files that were kept for a rollback.
    ///
    /// # Errors
    /// Fails if a file cannot be removed.
    pub(crate) fn commit_replacement(&self) -> Result<(), TestnetError> {
        self.clean_up()
    }

    /// Rolls back an unfinished file replacement by restoring the old files, and removes any temporary files.
    /// The call can safely be repeated after an interruption.
    ///
    /// # Errors
    /// Fails if a file cannot be moved.
    pub(crate) fn roll_back(&self) -> Result<(), TestnetError> {
        if self.is_unfinished() {
            let list = self.read_list()?;
            for Exchanged { path, existed } in &list {
                let place = self.home().join(path);
                let old = self.root.join(REPLACED).join(path);
                if exists(&old) {
                    remove(&place)?;
                    rename(&old, &place)?;
                } else if !existed {
                    remove(&place)?;
                }
            }
            self.sync_parents(list.iter().map(|entry| &entry.path))?;
        }
        self.clean_up()
    }

    fn read_list(&self) -> Result<Vec<Exchanged>, TestnetError> {
        let path = self.root.join(LIST);
        let list: Vec<Exchanged> = read_json(&path)?;
        let is_inside =
            |entry: &Exchanged| entry.path.components().all(|part| matches!(part, Component::Normal(_)));
        if list.iter().all(is_inside) {
            return Ok(list);
        }
        Err(TestnetError::Damaged { path, problem: "it names a path outside the home directory".to_owned() })
    }

    /// Ends a file replacement by removing its list of paths, `exchange.json`, and then its temporary files.
    /// The list is removed first: while it exists, a crash leads to a rollback, which needs the saved old
    /// files.
    fn clean_up(&self) -> Result<(), TestnetError> {
        if self.is_unfinished() {
            remove(&self.root.join(LIST))?;
            sync(self.root)?;
        }
        remove_temporary_files(self.root)
    }

    /// Syncs the parent directories of `paths`.
    fn sync_parents<'p>(&self, paths: impl Iterator<Item = &'p PathBuf>) -> Result<(), TestnetError> {
        let folders: BTreeSet<&Path> = paths.filter_map(|path| path.parent()).collect();
        let mut folders = folders.into_iter().map(|folder| self.home().join(folder));
        folders.try_for_each(|folder| if folder.is_dir() { sync(&folder) } else { Ok(()) })
    }
}

/// Syncs a file's content or a directory's entries to disk.
pub(crate) fn sync(path: &Path) -> Result<(), TestnetError> {
    let synced =
        if path.is_dir() { sync_folder(path) } else { File::open(path).and_then(|file| file.sync_all()) };
    synced.map_err(|source| file_error(path, source))
}

/// Returns true if anything exists at `path`, including a dangling symbolic link.
fn exists(path: &Path) -> bool {
    fs::symlink_metadata(path).is_ok()
}

fn rename(from: &Path, to: &Path) -> Result<(), TestnetError> {
    let folder = to.parent().unwrap_or(to);
    fs::create_dir_all(folder).map_err(|source| file_error(folder, source))?;
    fs::rename(from, to).map_err(|source| file_error(to, source))
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    const PATHS: [&str; 5] =
        ["testnet/network.json", "testnet/node0", "testnet/node1", "testnet/node2", "wallet/outbox/1a"];

    fn paths() -> Vec<PathBuf> {
        PATHS.map(PathBuf::from).to_vec()
    }

    fn write(path: &Path, text: &str) {
        fs::create_dir_all(path.parent().expect("a folder")).expect("made");
        fs::write(path, text).expect("written");
    }

    /// Creates a home directory with a three-node network and no pending payments, plus staged files for two
    /// nodes.
    fn home() -> tempfile::TempDir {
        let home = tempfile::tempdir().expect("a folder");
        write(&home.path().join("testnet/network.json"), "old");
        for node in 0..3 {
            write(&home.path().join(format!("testnet/node{node}/blocks/0")), "old");
        }
        let incoming = home.path().join("testnet/incoming");
        write(&incoming.join("testnet/network.json"), "new");
        for node in 0..2 {
            write(&incoming.join(format!("testnet/node{node}/blocks/0")), "new");
        }
        write(&incoming.join("wallet/outbox/1a/0.json"), "new");
        home
    }

    /// Returns every file in a directory tree, with its content.
    fn files(folder: &Path) -> Vec<(PathBuf, String)> {
        let mut found = Vec::new();
        for entry in fs::read_dir(folder).expect("a folder") {
            let path = entry.expect("read").path();
            if path.is_dir() {
                found.extend(files(&path));
            } else {
                found.push((path.clone(), fs::read_to_string(&path).expect("text")));
            }
        }
        found.sort();
        found
    }

    #[test]
    fn a_committed_replacement_leaves_only_the_new_files() {
        let home = home();
        let root = home.path().join("testnet");
        let exchange = Exchange::of(&root);
        exchange.begin(&paths()).expect("exchanged");
        assert!(exchange.is_unfinished());
        exchange.commit_replacement().expect("completed");
        let left = files(home.path());
        assert!(left.iter().all(|(_, text)| text == "new"), "{left:?}");
        assert_eq!(left.len(), 4);
        // The next command finds nothing to undo.
        exchange.roll_back().expect("nothing to do");
        assert_eq!(files(home.path()), left);
    }

    /// The old files are restored even if the process crashes at any point of the exchange, and again at any
    /// point of the rollback.
    #[test]
    fn a_replacement_interrupted_at_any_step_rolls_back_to_the_old_files() {
        for moved in 0..=PATHS.len() {
            for moved_back in 0..=PATHS.len() {
                let home = home();
                let root = home.path().join("testnet");
                let old: Vec<_> = files(home.path()).into_iter().filter(|(_, text)| text == "old").collect();
                let exchange = Exchange::of(&root);
                exchange.write_list(&paths()).expect("written");
                for path in &paths()[..moved] {
                    exchange.swap_in_staged_file(path).expect("moved");
                }
                for path in &paths()[..moved_back] {
                    let place = home.path().join(path);
                    let replaced = root.join(REPLACED).join(path);
                    if exists(&replaced) {
                        remove(&place).expect("removed");
                        rename(&replaced, &place).expect("moved back");
                    }
                }
                exchange.roll_back().expect("undone");
                assert_eq!(files(home.path()), old, "{moved} moved, {moved_back} moved back");
                assert!(![LIST, INCOMING, REPLACED].iter().any(|name| root.join(name).exists()));
            }
        }
    }

    #[test]
    fn a_rollback_rejects_paths_outside_the_home_directory() {
        let home = home();
        let root = home.path().join("testnet");
        for path in ["../victim", "/victim"] {
            write(&root.join(LIST), &format!("[{{\"path\": \"{path}\", \"existed\": false}}]"));
            assert_matches!(Exchange::of(&root).roll_back(), Err(TestnetError::Damaged { .. }), "{path}");
        }
    }
}
