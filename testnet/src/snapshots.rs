//! Saves and restores snapshots of a whole test network. A snapshot is a copy of all data directories, taken
//! while no node is running.
//!
//! ```text
//! snapshots/NAME/
//!   snapshot.json   the snapshot's metadata
//!   testnet/        the network's files, and the data directories of all nodes
//!   wallet/ …       other files in the home directory that belong to the chain
//! ```
//!
//! All nodes are always restored together. A member that was restored alone would have forgotten votes that
//! the other members remember, and could contradict them. Members that are restored together share a
//! consistent history.
//!
//! A snapshot is renamed into place only once it is complete. A restore deletes the current chain only after
//! all nodes have started from the snapshot. If the restore is interrupted before that, the next command on
//! the network rolls it back.

use std::path::{Component, Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use serde::{Deserialize, Serialize};
use synod_files::listing;
use synod_log::blocks::{BlockLog, OpenedBlocks};
use synod_log::disk::RealDisk;
use synod_log::{LogOptions, Salt};
use synod_node::config::Config;
use synod_node::driver::forget_journal_identity;
use synod_node::home::GENESIS_FILE;
use synod_node::rpc::tokens::DefaultTokensFile;

use crate::atomic_replace::{Exchange, remove_temporary_files, sync};
use crate::copying::{Zeros, copy, ensure_space_for_restore, sizes, sync_folders};
use crate::error::TestnetError;
use crate::folder::{Endpoints, Folder, SNAPSHOTS, file_error, read_json, write_json};
use crate::network::{Started, Testnet, stopped_nodes};
use crate::plan::MOST_NODES;
use crate::process;
use crate::wallet_copy::WalletLock;

const DESCRIPTION: &str = "snapshot.json";
/// The format version of a test network snapshot. It covers only the snapshot's own layout; each node checks
/// the format of its data files when it starts.
const FORMAT: u32 = 1;
/// The maximum length of a snapshot's name.
const NAME_LIMIT: usize = 64;

/// The metadata of a test network snapshot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    /// The snapshot's name.
    pub name: String,
    /// The chain height in the snapshot, or `None` if no node's block log could be read.
    pub height: Option<u64>,
    /// The names of the nodes in the snapshot.
    pub nodes: Vec<String>,
    /// The snapshot's creation time, in milliseconds since the Unix epoch.
    pub created_at: u64,
    /// The disk space that the snapshot uses, in bytes.
    pub bytes: u64,
}

/// The contents of `snapshot.json`.
#[derive(Serialize, Deserialize)]
struct Description {
    format: u32,
    genesis_hash: String,
    #[serde(flatten)]
    snapshot: Snapshot,
}

/// The options for saving or restoring a snapshot: extra paths to include, and a cancellation check.
pub struct Scope<'a> {
    /// Extra paths that belong to the chain, such as the wallet's payment journals, relative to the home
    /// directory. They need not exist.
    pub beside: &'a [PathBuf],
    /// A callback that returns true if the user has cancelled. It is called before each file is copied.
    pub is_interrupted: &'a dyn Fn() -> bool,
}

impl Testnet {
    /// Saves a snapshot of the whole network under `name`. Running nodes are stopped for the copy and then
    /// restarted.
    ///
    /// # Errors
    /// Fails if the name is taken or invalid, a file cannot be copied, or a node does not stop or start, and
    /// while a command uses the wallet's records. An incomplete copy is removed.
    pub fn save(&self, name: &str, scope: &Scope<'_>) -> Result<Snapshot, TestnetError> {
        let place = self.snapshot_folder(name)?;
        let folder = self.lock()?;
        let endpoints = folder.endpoints()?;
        if place.exists() {
            return Err(TestnetError::SnapshotExists(name.to_owned()));
        }
        let _wallet_lock = WalletLock::try_exclusive(self.root())?;
        let stopped = stopped_nodes(&endpoints);
        let saved = self
            .stop_all(&folder, false)
            .and_then(|_| self.copy_to_staging(name, &endpoints, scope))
            .and_then(|snapshot| {
                let snapshots = self.root().join(SNAPSHOTS);
                std::fs::create_dir_all(&snapshots).map_err(|source| file_error(&snapshots, source))?;
                let renamed = std::fs::rename(Exchange::of(self.root()).staging_directory(), &place);
                renamed.map_err(|source| file_error(&place, source))?;
                sync(&snapshots)?;
                Ok(snapshot)
            });
        // Remove the staging directory in case the copy was incomplete.
        let cleared = Exchange::of(self.root()).roll_back();
        self.restart_nodes(&folder, &endpoints, &stopped)?;
        cleared?;
        saved
    }

    /// Copies the network into the staging directory, and writes the snapshot's metadata there.
    fn copy_to_staging(
        &self,
        name: &str,
        endpoints: &Endpoints,
        scope: &Scope<'_>,
    ) -> Result<Snapshot, TestnetError> {
        let exchange = Exchange::of(self.root());
        let incoming = exchange.staging_directory();
        for path in self.covered_paths(exchange.home(), scope.beside) {
            copy(&exchange.home().join(&path), &incoming.join(&path), Zeros::Skip, scope.is_interrupted)?;
        }
        let own = incoming.join(self.folder_name());
        let nodes: Vec<String> = endpoints.nodes.iter().map(|node| node.name.clone()).collect();
        let height = nodes.iter().filter_map(|node| read_chain_height(&own.join(node))).max();
        let bytes = sizes(&incoming).map_err(|source| file_error(&incoming, source))?.on_disk;
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let created_at = u64::try_from(since.as_millis()).unwrap_or(u64::MAX);
        let snapshot = Snapshot { name: name.to_owned(), height, nodes, created_at, bytes };
        let genesis_hash = endpoints.genesis_hash.clone();
        let description = Description { format: FORMAT, genesis_hash, snapshot };
        write_json(&incoming.join(DESCRIPTION), &description)?;
        sync(&incoming.join(DESCRIPTION))?;
        sync_folders(&incoming).map_err(|source| file_error(&incoming, source))?;
        Ok(description.snapshot)
    }

    /// Restores the whole network from a snapshot, and starts all nodes. If they fail to start, the restore
    /// is rolled back.
    ///
    /// # Errors
    /// Fails if the snapshot is missing, incomplete, or from another network or format version, or if the
    /// disk is full. Fails with [`TestnetError::NotRestored`] if the nodes do not start from the snapshot,
    /// and with [`TestnetError::WalletInUse`] while a command uses the wallet's records.
    pub fn restore(&self, name: &str, scope: &Scope<'_>) -> Result<(Snapshot, Started), TestnetError> {
        let place = self.snapshot_folder(name)?;
        let folder = self.lock()?;
        let endpoints = folder.endpoints()?;
        let snapshot = self.read_metadata(name, Some(&endpoints.genesis_hash))?;
        let new = self.covered_paths(&place, scope.beside);
        self.require_complete(&snapshot, &new)?;
        endpoints.nodes.iter().try_for_each(|node| process::stoppable_pid(node).map(drop))?;
        ensure_space_for_restore(&place)?;
        // A running command would submit its payment again after the journal has lost it, so a repetition would pay twice.
        let _wallet_lock = WalletLock::try_exclusive(self.root())?;

        // The nodes keep running on the current chain until the copy is complete.
        let exchange = Exchange::of(self.root());
        let incoming = exchange.staging_directory();
        let copied = new
            .iter()
            .try_for_each(|path| {
                copy(&place.join(path), &incoming.join(path), Zeros::Write, scope.is_interrupted)
            })
            .and_then(|()| {
                snapshot.nodes.iter().try_for_each(|name| {
                    let node = incoming.join(self.folder_name()).join(name);
                    keep_current_tokens(&self.root().join(name), &node)?;
                    // The members are restored together, so none has to wait for the others before it votes.
                    forget_journal_identity(&node).map_err(|source| file_error(&node, source))
                })
            })
            .and_then(|()| sync_folders(&incoming).map_err(|source| file_error(&incoming, source)));
        if let Err(error) = copied {
            exchange.roll_back()?;
            return Err(error);
        }
        let stopped = stopped_nodes(&endpoints);
        let mut paths = self.covered_paths(exchange.home(), scope.beside);
        paths.extend(new);
        paths.sort();
        paths.dedup();
        let restored = self
            .stop_all(&folder, false)
            .and_then(|_| exchange.begin(&paths))
            .and_then(|()| self.start_all(&folder, false, &[]));
        match restored {
            Ok(started) => {
                exchange.commit_replacement()?;
                Ok((snapshot, started))
            }
            Err(error) => {
                self.stop_all(&folder, true)?;
                exchange.roll_back()?;
                self.restart_nodes(&folder, &endpoints, &stopped)?;
                Err(TestnetError::NotRestored(Box::new(error)))
            }
        }
    }

    /// Stops one node, and restores only that node from a snapshot. Attack demonstrations use this to make a
    /// validator forget the votes that it cast after the snapshot, so that it can contradict them.
    ///
    /// # Errors
    /// Fails if the snapshot or the node does not exist, or if a file cannot be copied.
    pub fn make_forget(&self, node: &str, name: &str) -> Result<(), TestnetError> {
        let node = self.find(node)?;
        let saved = self.snapshot_folder(name)?.join(self.folder_name()).join(&node.name);
        let _folder = self.lock()?;
        self.require_snapshot(name)?;
        process::stop(&node, false)?;
        std::fs::remove_dir_all(&node.folder).map_err(|source| file_error(&node.folder, source))?;
        copy(&saved, &node.folder, Zeros::Write, &|| false)?;
        // Otherwise the member would notice the copy, and wait for the others.
        forget_journal_identity(&node.folder).map_err(|source| file_error(&node.folder, source))
    }

    /// Completes or rolls back an interrupted restore. If all nodes have started from the snapshot, the
    /// restore is completed, because users may already have used the restored chain. Otherwise, the previous
    /// chain is put back.
    ///
    /// # Errors
    /// Fails if a node does not stop, if a file cannot be moved, or if a rollback is due while a command uses the
    /// wallet's records.
    pub(crate) fn recover_interrupted_restore(&self, folder: &Folder) -> Result<(), TestnetError> {
        let exchange = Exchange::of(self.root());
        if !exchange.is_unfinished() {
            return remove_temporary_files(self.root());
        }
        if folder.endpoints().is_ok_and(|endpoints| stopped_nodes(&endpoints).is_empty()) {
            return exchange.commit_replacement();
        }

        // The rollback replaces the wallet's records, as the restore did.
        let _wallet_lock = WalletLock::try_exclusive(self.root())?;
        self.stop_all(folder, true)?;
        exchange.roll_back()
    }

    /// Lists all snapshots, oldest first. Snapshots that this version cannot read appear as errors at the
    /// end.
    ///
    /// # Errors
    /// Fails if there is no network, or if the snapshot directory cannot be read.
    pub fn snapshots(&self) -> Result<Vec<Result<Snapshot, TestnetError>>, TestnetError> {
        Folder::read_network(self.root())?;
        let names = self.snapshot_names()?;
        let mut all: Vec<_> = names.iter().map(|name| self.read_metadata(name, None)).collect();
        all.sort_by_key(|entry| entry.as_ref().map_or(u64::MAX, |snapshot| snapshot.created_at));
        Ok(all)
    }

    /// Deletes a snapshot.
    ///
    /// # Errors
    /// Fails if there is no snapshot with this name, or if a file cannot be removed.
    pub fn forget(&self, name: &str) -> Result<(), TestnetError> {
        let place = self.snapshot_folder(name)?;
        let _folder = self.lock()?;
        self.require_snapshot(name)?;
        // Rename first, so that an interruption cannot leave a partly deleted snapshot under its name.
        let exchange = Exchange::of(self.root());
        std::fs::rename(&place, exchange.staging_directory()).map_err(|source| file_error(&place, source))?;
        exchange.roll_back()
    }

    fn restart_nodes(
        &self,
        folder: &Folder,
        endpoints: &Endpoints,
        stopped: &[String],
    ) -> Result<(), TestnetError> {
        if stopped.len() == endpoints.nodes.len() {
            return Ok(());
        }
        self.start_all(folder, false, stopped).map(drop)
    }

    /// Validates a snapshot's name, and returns the path of its directory.
    fn snapshot_folder(&self, name: &str) -> Result<PathBuf, TestnetError> {
        let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"-_".contains(&byte);
        if name.is_empty() || name.len() > NAME_LIMIT || name.starts_with('-') || !name.bytes().all(is_plain)
        {
            return Err(TestnetError::SnapshotName(name.to_owned()));
        }
        Ok(self.root().join(SNAPSHOTS).join(name))
    }

    /// Returns the names of all snapshots, including those that cannot be restored.
    ///
    /// # Errors
    /// Fails if the snapshot directory cannot be read.
    pub fn snapshot_names(&self) -> Result<Vec<String>, TestnetError> {
        let folder = self.root().join(SNAPSHOTS);
        let failed = |source| file_error(&folder, source);
        let mut names = Vec::new();
        match listing::read_dir(&folder) {
            Err(source) if source.kind() == std::io::ErrorKind::NotFound => {}
            Err(source) => return Err(failed(source)),
            Ok(entries) => {
                for entry in entries {
                    names.push(entry.map_err(failed)?.file_name().to_string_lossy().into_owned());
                }
            }
        }
        names.retain(|name| self.snapshot_folder(name).is_ok());
        names.sort();
        Ok(names)
    }

    fn require_snapshot(&self, name: &str) -> Result<(), TestnetError> {
        let names = self.snapshot_names()?;
        if names.iter().any(|known| known == name) {
            return Ok(());
        }
        let known = if names.is_empty() {
            "make one with `synod testnet snapshot NAME`".to_owned()
        } else {
            format!("the snapshots are {}", names.join(", "))
        };
        Err(TestnetError::NoSnapshot { wanted: name.to_owned(), known })
    }

    /// Reads a snapshot's metadata. If `genesis_hash` is given, rejects a snapshot of a different network.
    fn read_metadata(&self, name: &str, genesis_hash: Option<&str>) -> Result<Snapshot, TestnetError> {
        #[derive(Deserialize)]
        struct Format {
            format: u32,
        }
        self.require_snapshot(name)?;
        let unusable = |problem: String| TestnetError::SnapshotUnusable { name: name.to_owned(), problem };
        let path = self.snapshot_folder(name)?.join(DESCRIPTION);
        let unreadable = |error: TestnetError| match error {
            TestnetError::Damaged { path, problem } => unusable(format!("{}: {problem}", path.display())),
            error => unusable(error.to_string()),
        };
        let Format { format } = read_json(&path).map_err(unreadable)?;
        if format != FORMAT {
            return Err(unusable(format!("another version of synod made it (format {format})")));
        }
        let description: Description = read_json(&path).map_err(unreadable)?;
        match genesis_hash {
            Some(own) if own != description.genesis_hash => Err(unusable(format!(
                "it belongs to another network, with the genesis {}",
                description.genesis_hash
            ))),
            _ => Ok(Snapshot { name: name.to_owned(), ..description.snapshot }),
        }
    }

    /// Rejects a snapshot that lacks any of its nodes or any of the network's files.
    fn require_complete(&self, snapshot: &Snapshot, paths: &[PathBuf]) -> Result<(), TestnetError> {
        let needed = NETWORK_FILES.into_iter().chain(snapshot.nodes.iter().map(String::as_str));
        for name in needed {
            if !paths.contains(&self.folder_name().join(name)) {
                let problem =
                    format!("{name} is missing from it, and only the whole network can be restored");
                return Err(TestnetError::SnapshotUnusable { name: snapshot.name.clone(), problem });
            }
        }
        Ok(())
    }

    /// Returns the existing paths below `base` that a snapshot covers, relative to `base`.
    fn covered_paths(&self, base: &Path, beside: &[PathBuf]) -> Vec<PathBuf> {
        let nodes = (0..MOST_NODES).map(|index| format!("node{index}"));
        let own = NETWORK_FILES
            .into_iter()
            .chain([synod_node::test_network::clock::FILE])
            .map(str::to_owned)
            .chain(nodes);
        let own = own.map(|name| self.folder_name().join(name));
        own.chain(beside.iter().cloned()).filter(|path| base.join(path).exists()).collect()
    }

    /// Returns the name of the network's directory within the home directory.
    fn folder_name(&self) -> &Path {
        self.root().file_name().map_or(Path::new("testnet"), Path::new)
    }
}

/// The files that describe the network as a whole, which every snapshot must contain.
const NETWORK_FILES: [&str; 3] = [GENESIS_FILE, "endpoints.json", "network.json"];

/// Returns the chain height in a copied data directory. Opening the block log modifies the copy, in the same
/// way as the node's next start would.
fn read_chain_height(folder: &Path) -> Option<u64> {
    let blocks = folder.join("blocks");
    if !blocks.is_dir() {
        return Some(0);
    }
    let mut salt = [0; 16];
    getrandom::fill(&mut salt).ok()?;
    let disk = RealDisk::open(&blocks).ok()?;
    match BlockLog::open_existing(disk, LogOptions::blocks(Salt(salt))).ok()? {
        OpenedBlocks::Whole(log, _) => Some(log.tip().map_or(0, |tip| tip.height.0)),
        OpenedBlocks::Damaged(_) => None,
    }
}

/// Gives the `restored` copy of a data directory the access tokens of the `current` one. A restore would otherwise open
/// the RPC again, or bring revoked tokens back.
fn keep_current_tokens(current: &Path, restored: &Path) -> Result<(), TestnetError> {
    if cfg!(test) && synod_types::mutant::active("restore-drops-tokens") {
        return Ok(());
    }
    // Unreadable settings must not prevent the restore that repairs them.
    let configured_file =
        |folder: &Path| Config::read_with_env(&folder.join("node.toml"), |_| None).ok()?.rpc.tokens_file;
    let configured = configured_file(current);
    let file = configured.clone().unwrap_or_else(|| current.join(DefaultTokensFile::NAME));
    let name = file.strip_prefix(current).unwrap_or(&file);

    let is_in_data_directory = name.components().all(|part| matches!(part, Component::Normal(_)));
    if is_in_data_directory && file.is_file() {
        copy(&file, &restored.join(name), Zeros::Write, &|| false)?;
    }
    // The snapshot's settings may name an earlier file, which still has the revoked tokens.
    let restored_file = configured_file(restored);
    let has_tokens = configured.is_some() || (restored_file.is_some() && file.is_file());
    if has_tokens && restored_file != Some(restored.join(name)) {
        let settings = restored.join("node.toml");
        Config::text_with_tokens_file(&settings, &name.to_string_lossy())
            .map_err(std::io::Error::other)
            .and_then(|text| synod_files::write::replace(&settings, text.as_bytes()))
            .map_err(|source| file_error(&settings, source))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restored_node_gets_the_current_tokens_and_the_setting_that_names_them() {
        let restored_tokens = |settings: &str| {
            let [current, restored] = [(); 2].map(|()| tempfile::tempdir().unwrap());
            std::fs::write(current.path().join("node.toml"), "[rpc]\ntokens_file = 'callers'\n").unwrap();
            std::fs::write(current.path().join("callers"), "current").unwrap();
            std::fs::write(restored.path().join("node.toml"), settings).unwrap();
            std::fs::write(restored.path().join("earlier"), "revoked").unwrap();
            keep_current_tokens(current.path(), restored.path()).unwrap();
            let config = Config::read(&restored.path().join("node.toml")).unwrap();
            config.rpc.find_tokens_file().map(|file| std::fs::read_to_string(file).unwrap())
        };
        for settings in ["", "[rpc]\ntokens_file = 'earlier'\n"] {
            assert_eq!(restored_tokens(settings).as_deref(), Some("current"), "{settings}");
        }
        assert_eq!(synod_types::mutant::with("restore-drops-tokens", || restored_tokens("")), None);
    }
}
