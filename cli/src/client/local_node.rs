//! Records the RPC URL of the local node that `synod init` or `synod join` has set up for a network, so that the
//! wallet finds the node on any port. A record never changes which network the wallet uses.
//!
//! The record follows the node if it is started on another port or in a moved directory.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use synod_api::client::Url;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::read;
use synod_node::home;
use synod_types::B256;
use synod_wallet::home::network::Pin;
use synod_wallet::home::{Home, create_private_directory};

use super::locate::{START_ANY_NODE, START_TESTNET};
use crate::output::shell_quote;

const FILE_LIMIT: usize = 16 * 1024;

/// The data directory and RPC URL of a network's local node. The record is stored next to that network's default
/// data directory.
#[derive(Serialize, Deserialize)]
pub(crate) struct LocalNode {
    folder: PathBuf,
    rpc: String,
}

impl LocalNode {
    /// Returns the recorded node of the network with this genesis hash.
    pub(crate) fn of(genesis: B256) -> Option<Self> {
        read::read_json(&default_data_directory(genesis).ok()?.with_extension("json"), FILE_LIMIT).ok()
    }

    /// Returns the recorded node of the wallet's network.
    pub(crate) fn of_wallet() -> Option<Self> {
        let pinned = Pin::new(&Home::locate().ok()?.wallet()).read().ok()??;
        Self::of(pinned.genesis_hash)
    }

    /// Returns the node's RPC URL, if the node is running.
    pub(crate) fn running_url(self) -> Option<String> {
        home::is_locked(&self.folder).then_some(self.rpc)
    }

    /// Returns the node's data directory, if this is the node that runs at `url`.
    pub(crate) fn data_directory_if_serving(self, url: &Url) -> Option<PathBuf> {
        let is_at_url = Url::parse(&self.rpc).is_ok_and(|recorded| recorded.is_same_node(url));
        (is_at_url && home::is_locked(&self.folder)).then_some(self.folder)
    }

    /// Returns the node's configuration file, unless the data directory has been moved or deleted.
    pub(crate) fn config_path(&self) -> Option<PathBuf> {
        Some(self.folder.join("node.toml")).filter(|file| file.exists())
    }

    /// Returns what to do after a command has not reached this node.
    pub(crate) fn unreachable_hint(&self) -> String {
        match self.config_path() {
            _ if home::is_locked(&self.folder) => format!("your node is at {0}; use --rpc {0}", self.rpc),
            Some(config) => format!(
                "your node of this network is not running; start it with `synod node --config {}`",
                shell_quote(config.display())
            ),
            None => format!(
                "your node is no longer in {}; start it with `synod node --config FILE`, or name a node with --rpc",
                self.folder.display()
            ),
        }
    }
}

/// Returns the default data directory for a node of the network with this genesis hash.
pub(crate) fn default_data_directory(genesis: B256) -> Outcome<PathBuf> {
    Ok(Home::locate()?.networks().join(&genesis.to_string()[2..10]))
}

/// Records the node in `folder` as its network's local node.
pub(crate) fn record(genesis: B256, folder: &Path, rpc: &str) -> Outcome<()> {
    create_private_directory(&Home::locate()?.networks())?;
    let path = default_data_directory(genesis)?.with_extension("json");
    let write = || {
        let node = LocalNode { folder: std::path::absolute(folder)?, rpc: rpc.to_owned() };
        // Several nodes of one home directory may join at the same time.
        synod_files::write::replace_shared_with(&path, |file| Ok(serde_json::to_writer(file, &node)?))
    };
    write().map_err(|error| Failure::file(&path, &error))
}

/// Updates the record if the recorded node is about to start on another port, or in a moved data directory.
pub(crate) fn update(genesis: B256, folder: &Path, rpc: &str) -> Outcome<()> {
    let Some(recorded) = LocalNode::of(genesis) else { return Ok(()) };
    // Joining `.` makes an empty path mean the working directory.
    let Ok(folder) = folder.join(".").canonicalize() else { return Ok(()) };
    let is_recorded = recorded.folder.canonicalize().is_ok_and(|recorded| recorded == folder);
    let is_outdated = if is_recorded { recorded.rpc != rpc } else { recorded.config_path().is_none() };
    // A second start in a locked directory will fail, and must not replace the running node's URL.
    if is_outdated && !home::is_locked(&folder) { record(genesis, &folder, rpc) } else { Ok(()) }
}

/// Returns the command that switches the wallet to the network of the node at `rpc`. A recorded node needs no URL,
/// so its command still works after a change of ports.
pub(crate) fn switch_network_command(genesis: impl std::fmt::Display, rpc: Option<&str>) -> String {
    match rpc {
        Some(rpc) => format!("synod wallet network --accept {genesis} --rpc {}", shell_quote(rpc)),
        None => format!("synod wallet network --accept {genesis}"),
    }
}

/// Adds advice on the recorded node of the wallet's network to the failure of a command without `--rpc`, if that
/// command has found no node, or a node of another network.
pub(crate) fn with_own_node_hint(failure: Failure) -> Failure {
    let Some(node) = LocalNode::of_wallet() else { return failure };
    let names_other_network = failure.to_json()["error"]["details"]["node"].is_string();
    let hint = match failure.next_step() {
        Some(START_ANY_NODE | START_TESTNET) => node.unreachable_hint(),
        Some(hint) if failure.code() == codes::WRONG_NETWORK && names_other_network => {
            format!("{hint}; to keep the wallet's network instead: {}", node.unreachable_hint())
        }
        _ => return failure,
    };
    failure.hint(hint)
}
