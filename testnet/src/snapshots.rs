//! Snapshots of a whole network: copies of all nodes' folders, made while no node runs.
//!
//! ```text
//! snapshots/NAME/
//!   snapshot.json   what it is a snapshot of
//!   testnet/        the network's files, and the folders of all nodes
//!   wallet/ …       other files of the home that belong to the chain
//! ```
//!
//! All nodes go back together, and never one alone. A member that went back alone would have forgotten votes that the
//! others remember, and could contradict them. Members that went back together share one past.
//!
//! A snapshot gets its name when it is complete. A restore deletes the present chain only after all nodes have
//! started on the snapshot. If it ends before that, the next command on the network puts that chain back.

use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use serde::{Deserialize, Serialize};
use synod_ledger::disk::RealDisk;
use synod_ledger::log::blocks::{BlockLog, OpenedBlocks};
use synod_ledger::log::{LogOptions, Salt};
use synod_node::home::GENESIS_FILE;

use crate::copying::{Zeros, copy, demand_space, sizes, sync_folders};
use crate::error::TestnetError;
use crate::exchange::{Exchange, sync};
use crate::folder::{Endpoints, Folder, SNAPSHOTS, file_error, read_json, write_json};
use crate::network::{Started, Testnet};
use crate::plan::MOST_NODES;
use crate::process;

const DESCRIPTION: &str = "snapshot.json";
/// The version of the snapshots' form. Nodes check the form of their own files when they start.
const FORMAT: u32 = 1;
/// The longest name.
const NAME_LIMIT: usize = 64;

/// A saved network.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    /// Its name.
    pub name: String,
    /// The height of its chain; none if no node's log could be read.
    pub height: Option<u64>,
    /// Its nodes.
    pub nodes: Vec<String>,
    /// When it was made, in milliseconds since 1970.
    pub created_at: u64,
    /// The space that it takes, in bytes.
    pub bytes: u64,
}

/// `snapshot.json`.
#[derive(Serialize, Deserialize)]
struct Description {
    format: u32,
    genesis_hash: String,
    #[serde(flatten)]
    snapshot: Snapshot,
}

/// The other files of the home that belong to the chain, and whether the user has interrupted the command.
pub struct Scope<'a> {
    /// Paths inside the home. They need not exist.
    pub beside: &'a [PathBuf],
    /// Asked between any two files.
    pub is_interrupted: &'a dyn Fn() -> bool,
}

impl Testnet {
    /// Saves the whole network under a name. The nodes stop for the copy, and those that were running start again.
    ///
    /// # Errors
    /// When the name is taken or not valid, a file cannot be copied, or a node does not stop or start. Without the
    /// whole copy, nothing remains of it.
    pub fn save(&self, name: &str, scope: &Scope<'_>) -> Result<Snapshot, TestnetError> {
        let place = self.snapshot_folder(name)?;
        let folder = self.lock()?;
        let endpoints = folder.endpoints()?;
        if place.exists() {
            return Err(TestnetError::SnapshotExists(name.to_owned()));
        }
        let stopped = stopped_nodes(&endpoints);
        let saved = self
            .stop_all(&folder, false)
            .and_then(|_| self.copy_out(name, &endpoints, scope))
            .and_then(|snapshot| {
                let snapshots = self.root().join(SNAPSHOTS);
                std::fs::create_dir_all(&snapshots).map_err(|source| file_error(&snapshots, source))?;
                let renamed = std::fs::rename(Exchange::of(self.root()).incoming(), &place);
                renamed.map_err(|source| file_error(&place, source))?;
                sync(&snapshots)?;
                Ok(snapshot)
            });
        // Removes an incomplete copy.
        let cleared = Exchange::of(self.root()).undo();
        self.start_again(&folder, &endpoints, &stopped)?;
        cleared?;
        saved
    }

    /// Collects the copy in the folder for incoming files.
    fn copy_out(
        &self,
        name: &str,
        endpoints: &Endpoints,
        scope: &Scope<'_>,
    ) -> Result<Snapshot, TestnetError> {
        let exchange = Exchange::of(self.root());
        let incoming = exchange.incoming();
        for path in self.paths_in(exchange.home(), scope.beside) {
            copy(&exchange.home().join(&path), &incoming.join(&path), Zeros::Skip, scope.is_interrupted)?;
        }
        let own = incoming.join(self.folder_name());
        let nodes: Vec<String> = endpoints.nodes.iter().map(|node| node.name.clone()).collect();
        let height = nodes.iter().filter_map(|node| height(&own.join(node))).max();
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

    /// Puts the whole network back to a snapshot, and starts all nodes. If they do not start, the present chain comes
    /// back.
    ///
    /// # Errors
    /// When there is no such snapshot, or it is of another network or version, or incomplete; when the disk is full;
    /// and [`TestnetError::NotRestored`] if the nodes do not start on it.
    pub fn restore(&self, name: &str, scope: &Scope<'_>) -> Result<(Snapshot, Started), TestnetError> {
        let place = self.snapshot_folder(name)?;
        let folder = self.lock()?;
        let endpoints = folder.endpoints()?;
        let snapshot = self.described(name, Some(&endpoints.genesis_hash))?;
        let new = self.paths_in(&place, scope.beside);
        self.demand_whole(&snapshot, &new)?;
        endpoints.nodes.iter().try_for_each(|node| process::stoppable_pid(node).map(drop))?;
        demand_space(&place)?;

        // The present chain goes on until the copy is complete.
        let exchange = Exchange::of(self.root());
        let incoming = exchange.incoming();
        let copied = new
            .iter()
            .try_for_each(|path| {
                copy(&place.join(path), &incoming.join(path), Zeros::Write, scope.is_interrupted)
            })
            .and_then(|()| sync_folders(&incoming).map_err(|source| file_error(&incoming, source)));
        if let Err(error) = copied {
            exchange.undo()?;
            return Err(error);
        }
        let stopped = stopped_nodes(&endpoints);
        let mut paths = self.paths_in(exchange.home(), scope.beside);
        paths.extend(new);
        paths.sort();
        paths.dedup();
        let restored = self
            .stop_all(&folder, false)
            .and_then(|_| exchange.begin(&paths))
            .and_then(|()| self.start_all(&folder, false, &[]));
        match restored {
            Ok(started) => {
                exchange.complete()?;
                Ok((snapshot, started))
            }
            Err(error) => {
                self.stop_all(&folder, true)?;
                exchange.undo()?;
                self.start_again(&folder, &endpoints, &stopped)?;
                Err(TestnetError::NotRestored(Box::new(error)))
            }
        }
    }

    /// Stops one node, and puts it alone back to a snapshot. This is an attack: the member will contradict its votes
    /// since then.
    ///
    /// # Errors
    /// When there is no such snapshot or node, or a file cannot be copied.
    pub fn make_forget(&self, node: &str, name: &str) -> Result<(), TestnetError> {
        let node = self.find(node)?;
        let saved = self.snapshot_folder(name)?.join(self.folder_name()).join(&node.name);
        let _folder = self.lock()?;
        self.demand_snapshot(name)?;
        process::stop(&node, false)?;
        std::fs::remove_dir_all(&node.folder).map_err(|source| file_error(&node.folder, source))?;
        copy(&saved, &node.folder, Zeros::Write, &|| false)
    }

    /// Settles a restore that was interrupted. Once all nodes had started on the snapshot, people may have used it, so
    /// it stays. Before that, the chain that it was replacing comes back.
    ///
    /// # Errors
    /// When a node does not stop, or a file cannot be moved.
    pub(crate) fn settle_restore(&self, folder: &Folder) -> Result<(), TestnetError> {
        let exchange = Exchange::of(self.root());
        if exchange.is_open() {
            if folder.endpoints().is_ok_and(|endpoints| stopped_nodes(&endpoints).is_empty()) {
                return exchange.complete();
            }
            self.stop_all(folder, true)?;
        }
        exchange.undo()
    }

    /// All snapshots, the oldest first. Those that this version cannot read come as errors, after the others.
    ///
    /// # Errors
    /// When there is no network, or the folder cannot be read.
    pub fn snapshots(&self) -> Result<Vec<Result<Snapshot, TestnetError>>, TestnetError> {
        Folder::read_network(self.root())?;
        let names = self.snapshot_names()?;
        let mut all: Vec<_> = names.iter().map(|name| self.described(name, None)).collect();
        all.sort_by_key(|one| one.as_ref().map_or(u64::MAX, |snapshot| snapshot.created_at));
        Ok(all)
    }

    /// Deletes a snapshot.
    ///
    /// # Errors
    /// When there is none of this name, or a file cannot be removed.
    pub fn forget(&self, name: &str) -> Result<(), TestnetError> {
        let place = self.snapshot_folder(name)?;
        let _folder = self.lock()?;
        self.demand_snapshot(name)?;
        // Half a snapshot must not keep its name.
        let exchange = Exchange::of(self.root());
        std::fs::rename(&place, exchange.incoming()).map_err(|source| file_error(&place, source))?;
        exchange.undo()
    }

    fn start_again(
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

    /// The folder of a snapshot with this name.
    fn snapshot_folder(&self, name: &str) -> Result<PathBuf, TestnetError> {
        let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"-_".contains(&byte);
        if name.is_empty() || name.len() > NAME_LIMIT || name.starts_with('-') || !name.bytes().all(is_plain)
        {
            return Err(TestnetError::SnapshotName(name.to_owned()));
        }
        Ok(self.root().join(SNAPSHOTS).join(name))
    }

    fn snapshot_names(&self) -> Result<Vec<String>, TestnetError> {
        let folder = self.root().join(SNAPSHOTS);
        let failed = |source| file_error(&folder, source);
        let mut names = Vec::new();
        match std::fs::read_dir(&folder) {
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

    fn demand_snapshot(&self, name: &str) -> Result<(), TestnetError> {
        let names = self.snapshot_names()?;
        if names.iter().any(|known| known == name) {
            return Ok(());
        }
        let known = match names.is_empty() {
            true => "make one with `synod testnet snapshot NAME`".to_owned(),
            false => format!("the snapshots are {}", names.join(", ")),
        };
        Err(TestnetError::NoSnapshot { wanted: name.to_owned(), known })
    }

    /// Reads what a snapshot says of itself. With `genesis_hash`, refuses one of another network.
    fn described(&self, name: &str, genesis_hash: Option<&str>) -> Result<Snapshot, TestnetError> {
        #[derive(Deserialize)]
        struct Format {
            format: u32,
        }
        self.demand_snapshot(name)?;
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
                "it is of another network, with the genesis {}",
                description.genesis_hash
            ))),
            _ => Ok(Snapshot { name: name.to_owned(), ..description.snapshot }),
        }
    }

    /// Refuses a snapshot without one of its nodes or of the network's files.
    fn demand_whole(&self, snapshot: &Snapshot, paths: &[PathBuf]) -> Result<(), TestnetError> {
        let needed = NETWORK_FILES.into_iter().chain(snapshot.nodes.iter().map(String::as_str));
        for name in needed {
            if !paths.contains(&self.folder_name().join(name)) {
                let problem = format!("{name} is missing in it, and only the whole network can go back");
                return Err(TestnetError::SnapshotUnusable { name: snapshot.name.clone(), problem });
            }
        }
        Ok(())
    }

    /// The paths below `base` that make up the network, relative to it.
    fn paths_in(&self, base: &Path, beside: &[PathBuf]) -> Vec<PathBuf> {
        let nodes = (0..MOST_NODES).map(|index| format!("node{index}"));
        let own =
            NETWORK_FILES.into_iter().chain([synod_node::test_time::FILE]).map(str::to_owned).chain(nodes);
        let own = own.map(|name| self.folder_name().join(name));
        own.chain(beside.iter().cloned()).filter(|path| base.join(path).exists()).collect()
    }

    /// The name of the network's folder in the home.
    fn folder_name(&self) -> &Path {
        self.root().file_name().map_or(Path::new("testnet"), Path::new)
    }
}

/// The network's own files.
const NETWORK_FILES: [&str; 3] = [GENESIS_FILE, "endpoints.json", "network.json"];

fn stopped_nodes(endpoints: &Endpoints) -> Vec<String> {
    let stopped = endpoints.nodes.iter().filter(|node| crate::holder::listening(&node.folder).is_none());
    stopped.map(|node| node.name.clone()).collect()
}

/// The height of the chain in the copy of a node's folder. Opening its log changes the copy as the node's next start
/// would.
fn height(folder: &Path) -> Option<u64> {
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
