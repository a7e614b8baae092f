//! Exchanges the files of a network for others: all of them, or none.
//!
//! ```text
//! incoming/       the new files, until they are in place
//! replaced/       the old files, until the exchange is complete
//! exchange.json   the exchanged paths; the exchange is complete once this file is gone
//! ```
//!
//! If the process ends before that, [`Exchange::undo`] puts the old files back. That holds after a power cut, too:
//! folders are synced before the list appears, and again before it goes. All paths are relative to the home, which is
//! the folder around the network's own.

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

/// Removes everything that an exchange may leave in the folder of a network that is being deleted.
///
/// # Errors
/// When a file cannot be removed.
pub(crate) fn remove_from(root: &Path) -> Result<(), TestnetError> {
    [LIST, INCOMING, REPLACED].into_iter().try_for_each(|name| remove(&root.join(name)))
}

/// An exchange in the folder of a network, which must be locked.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Exchange<'a> {
    root: &'a Path,
}

/// One path of the list.
#[derive(Debug, Serialize, Deserialize)]
struct Exchanged {
    path: PathBuf,
    /// Whether there was something at this path before.
    existed: bool,
}

impl<'a> Exchange<'a> {
    /// The exchange in the network's folder `root`.
    pub(crate) fn of(root: &'a Path) -> Self {
        Self { root }
    }

    /// The folder around the network's own.
    pub(crate) fn home(&self) -> &'a Path {
        self.root.parent().unwrap_or(self.root)
    }

    /// Where the new files are collected, each under its path.
    pub(crate) fn incoming(&self) -> PathBuf {
        self.root.join(INCOMING)
    }

    /// Whether an exchange was begun and is not complete.
    pub(crate) fn is_open(&self) -> bool {
        self.root.join(LIST).exists()
    }

    /// Moves the old files at `paths` aside, and the incoming ones into their places. Where nothing comes in, nothing
    /// remains.
    ///
    /// # Errors
    /// When a file cannot be moved; then call [`Exchange::undo`].
    pub(crate) fn begin(&self, paths: &[PathBuf]) -> Result<(), TestnetError> {
        self.list(paths)?;
        paths.iter().try_for_each(|path| self.exchange(path))?;
        self.sync_around(paths.iter())
    }

    /// Writes the list. It must be on the disk before any file moves.
    fn list(&self, paths: &[PathBuf]) -> Result<(), TestnetError> {
        let exchanged =
            |path: &PathBuf| Exchanged { path: path.clone(), existed: exists(&self.home().join(path)) };
        let list: Vec<Exchanged> = paths.iter().map(exchanged).collect();
        let written = self.incoming().join(LIST);
        write_json(&written, &list)?;
        rename(&written, &self.root.join(LIST))?;
        sync(self.root)
    }

    fn exchange(&self, path: &Path) -> Result<(), TestnetError> {
        let place = self.home().join(path);
        let new = self.incoming().join(path);
        if exists(&place) {
            rename(&place, &self.root.join(REPLACED).join(path))?;
        }
        if exists(&new) { rename(&new, &place) } else { Ok(()) }
    }

    /// Makes the exchange final, and deletes the old files.
    ///
    /// # Errors
    /// When a file cannot be removed.
    pub(crate) fn complete(&self) -> Result<(), TestnetError> {
        self.end()
    }

    /// Puts the old files back if the exchange is not complete, and removes what is left over. If this is
    /// interrupted, it can be repeated.
    ///
    /// # Errors
    /// When a file cannot be moved.
    pub(crate) fn undo(&self) -> Result<(), TestnetError> {
        if self.is_open() {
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
            self.sync_around(list.iter().map(|one| &one.path))?;
        }
        self.end()
    }

    fn read_list(&self) -> Result<Vec<Exchanged>, TestnetError> {
        let path = self.root.join(LIST);
        let list: Vec<Exchanged> = read_json(&path)?;
        let is_inside =
            |one: &Exchanged| one.path.components().all(|part| matches!(part, Component::Normal(_)));
        if list.iter().all(is_inside) {
            return Ok(list);
        }
        Err(TestnetError::Damaged { path, problem: "it names a path outside the home".to_owned() })
    }

    /// Removes the list, and only then the files that it can bring back.
    fn end(&self) -> Result<(), TestnetError> {
        if self.is_open() {
            remove(&self.root.join(LIST))?;
            sync(self.root)?;
        }
        remove_from(self.root)
    }

    /// Syncs the folders that contain `paths`.
    fn sync_around<'p>(&self, paths: impl Iterator<Item = &'p PathBuf>) -> Result<(), TestnetError> {
        let folders: BTreeSet<&Path> = paths.filter_map(|path| path.parent()).collect();
        let mut folders = folders.into_iter().map(|folder| self.home().join(folder));
        folders.try_for_each(|folder| if folder.is_dir() { sync(&folder) } else { Ok(()) })
    }
}

/// Makes a file's content, or a folder's list of files, safe from a power cut.
pub(crate) fn sync(path: &Path) -> Result<(), TestnetError> {
    let synced =
        if path.is_dir() { sync_folder(path) } else { File::open(path).and_then(|file| file.sync_all()) };
    synced.map_err(|source| file_error(path, source))
}

/// Whether there is anything at this path, even a link that leads nowhere.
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

    /// A network of three nodes without waiting payments, and files of two nodes that come in.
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

    /// Every file below a folder, with its content.
    fn files(folder: &Path) -> Vec<(PathBuf, String)> {
        let mut found = Vec::new();
        for entry in fs::read_dir(folder).expect("a folder") {
            let path = entry.expect("read").path();
            match path.is_dir() {
                true => found.extend(files(&path)),
                false => found.push((path.clone(), fs::read_to_string(&path).expect("text"))),
            }
        }
        found.sort();
        found
    }

    #[test]
    fn after_an_exchange_the_new_files_are_there_and_nothing_else() {
        let home = home();
        let root = home.path().join("testnet");
        let exchange = Exchange::of(&root);
        exchange.begin(&paths()).expect("exchanged");
        assert!(exchange.is_open());
        exchange.complete().expect("completed");
        let left = files(home.path());
        assert!(left.iter().all(|(_, text)| text == "new"), "{left:?}");
        assert_eq!(left.len(), 4);
        // The next command finds nothing to undo.
        exchange.undo().expect("nothing to do");
        assert_eq!(files(home.path()), left);
    }

    /// The process may end after any number of moves, and again after any number of moves back.
    #[test]
    fn wherever_an_exchange_ends_the_old_files_come_back() {
        for moved in 0..=PATHS.len() {
            for moved_back in 0..=PATHS.len() {
                let home = home();
                let root = home.path().join("testnet");
                let old: Vec<_> = files(home.path()).into_iter().filter(|(_, text)| text == "old").collect();
                let exchange = Exchange::of(&root);
                exchange.list(&paths()).expect("written");
                for path in &paths()[..moved] {
                    exchange.exchange(path).expect("moved");
                }
                for path in &paths()[..moved_back] {
                    let place = home.path().join(path);
                    let replaced = root.join(REPLACED).join(path);
                    if exists(&replaced) {
                        remove(&place).expect("removed");
                        rename(&replaced, &place).expect("moved back");
                    }
                }
                exchange.undo().expect("undone");
                assert_eq!(files(home.path()), old, "{moved} moved, {moved_back} moved back");
                assert!(![LIST, INCOMING, REPLACED].iter().any(|name| root.join(name).exists()));
            }
        }
    }

    #[test]
    fn a_list_that_names_other_places_moves_nothing() {
        let home = home();
        let root = home.path().join("testnet");
        for path in ["../victim", "/victim"] {
            write(&root.join(LIST), &format!("[{{\"path\": \"{path}\", \"existed\": false}}]"));
            assert!(matches!(Exchange::of(&root).undo(), Err(TestnetError::Damaged { .. })), "{path}");
        }
    }
}
