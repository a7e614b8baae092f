//! Locates a node's key files, which are in the data directory unless `[keys]` names other paths.
//!
//! Operator commands are given only the data directory, and `node.toml` may be elsewhere. A starting node
//! therefore records its configured paths in the data directory.

use std::path::{Path, PathBuf};

use synod_files::read;

use super::{IdentityError, NEXT_VALIDATOR_KEY_FILE, NODE_KEY_FILE, VALIDATOR_KEY_FILE};
use crate::config::{Config, KeysConfig};

const RECORDED_PATHS_FILE: &str = "key-paths.json";
const RECORDED_PATHS_LIMIT: usize = 64 * 1024;

/// The locations of one node's key files.
#[derive(Debug, Clone)]
pub struct KeyPaths {
    pub(super) folder: PathBuf,
    pub(super) configured: KeysConfig,
}

impl KeyPaths {
    /// Returns the locations under a node's configuration.
    pub fn of(config: &Config) -> Self {
        Self { folder: config.folder.clone(), configured: config.keys.clone() }
    }

    /// Returns the locations for a data directory: those in its `node.toml`, or else those with which its
    /// node was last started.
    pub fn of_folder(folder: &Path) -> Self {
        let configured = match Config::read_with_env(&folder.join("node.toml"), |_| None) {
            Ok(config) if !config.keys.is_default() => config.keys,
            _ => {
                let mut recorded: KeysConfig =
                    read::read_json(&folder.join(RECORDED_PATHS_FILE), RECORDED_PATHS_LIMIT)
                        .unwrap_or_default();
                // The keys may have been moved back since the last start.
                recorded.node.take_if(|path| !path.exists() && folder.join(NODE_KEY_FILE).exists());
                recorded.validator.take_if(|path| !path.exists() && folder.join(VALIDATOR_KEY_FILE).exists());
                recorded
            }
        };
        Self { folder: folder.to_owned(), configured }
    }

    /// Returns the path of the identity key.
    pub fn identity_key(&self) -> PathBuf {
        self.configured.node.clone().unwrap_or_else(|| self.folder.join(NODE_KEY_FILE))
    }

    /// Returns the path of the main validator key. After a rotation, another file may hold the key in use.
    pub fn validator(&self) -> PathBuf {
        self.configured.validator.clone().unwrap_or_else(|| self.folder.join(VALIDATOR_KEY_FILE))
    }

    /// Returns the paths at which replacement keys may be: the configured path, and then the generated files
    /// from oldest to newest.
    pub fn replacements(&self) -> Vec<PathBuf> {
        let generated = self.generated_numbers().into_iter().map(|number| self.generated_key_path(number));
        self.configured.next_validator.iter().cloned().chain(generated).collect()
    }

    /// Returns every path at which the node looks for a key.
    pub fn all(&self) -> Vec<PathBuf> {
        [self.identity_key(), self.validator()].into_iter().chain(self.replacements()).collect()
    }

    /// Returns the unused path in the data directory at which to put a new replacement key.
    pub fn next_replacement_path(&self) -> PathBuf {
        self.generated_key_path(self.generated_numbers().last().map_or(1, |last| last.saturating_add(1)))
    }

    /// Records the configured paths for [`Self::of_folder`], unless the record is up to date.
    pub(crate) fn record(&self) -> Result<(), IdentityError> {
        let path = self.folder.join(RECORDED_PATHS_FILE);
        let write = || {
            if self.configured.is_default() {
                return if path.exists() { std::fs::remove_file(&path) } else { Ok(()) };
            }
            let mut absolute = self.configured.clone();
            absolute.resolve(&std::env::current_dir()?);
            if read::read_json(&path, RECORDED_PATHS_LIMIT).is_ok_and(|old: KeysConfig| old == absolute) {
                return Ok(());
            }
            synod_files::write::replace(&path, &serde_json::to_vec(&absolute)?)
        };
        write().map_err(|source| IdentityError::File { path, source })
    }

    fn generated_key_path(&self, number: u32) -> PathBuf {
        match number {
            1 => self.folder.join(NEXT_VALIDATOR_KEY_FILE),
            _ => self.folder.join(format!("validator.next.{number}.key")),
        }
    }

    fn generated_numbers(&self) -> Vec<u32> {
        let number = |name: &str| match name {
            NEXT_VALIDATOR_KEY_FILE => Some(1),
            _ => name.strip_prefix("validator.next.")?.strip_suffix(".key")?.parse().ok(),
        };
        // Joining `.` makes an empty path mean the working directory.
        let entries = std::fs::read_dir(self.folder.join(".")).into_iter().flatten().flatten();
        let mut numbers: Vec<u32> = entries.filter_map(|entry| number(entry.file_name().to_str()?)).collect();
        numbers.sort_unstable();
        numbers
    }
}
