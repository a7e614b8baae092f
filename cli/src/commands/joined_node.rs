//! Records the RPC address of the node that `synod join` runs, so that the wallet finds the node on any port.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use synod_node::config::Config;
use synod_node::{files, home};
use synod_types::{B256, Genesis};

use crate::client::locate::{START_ANY_NODE, START_TESTNET};
use crate::commands::local_address::local_url;
use crate::failure::{Failure, Outcome};
use crate::home::{Home, private_folder};
use crate::output::shell_word;
use crate::wallet::network::{Network, Pin};

const FILE_LIMIT: usize = 16 * 1024;

/// The data directory and RPC URL of the local node that `synod join` most recently started for a network.
/// The record is stored next to that network's default data directory.
#[derive(Serialize, Deserialize)]
struct JoinedNode {
    folder: PathBuf,
    rpc: String,
}

/// Returns the default data directory for a node of the network with this genesis hash.
pub(super) fn usual_folder(genesis: B256) -> Outcome<PathBuf> {
    Ok(Home::locate()?.networks().join(&genesis.to_string()[2..10]))
}

/// Saves the node's data directory and RPC URL so that the wallet can find the node. If the wallet is not yet
/// bound to a network, binds it to this one. If the wallet is bound to a different network, returns the
/// command that switches it.
pub(super) fn connect(config: &Config, genesis: &Genesis) -> Outcome<Option<String>> {
    let home = Home::locate()?;
    let hash = genesis.hash();
    let rpc = local_url(config.rpc.listen);
    private_folder(&home.networks())?;
    let path = usual_folder(hash)?.with_extension("json");
    let write = || {
        let node = JoinedNode { folder: std::path::absolute(&config.folder)?, rpc: rpc.clone() };
        // Several nodes of one home directory may join at the same time.
        synod_files::write::replace_shared_with(&path, |file| Ok(serde_json::to_writer(file, &node)?))
    };
    write().map_err(|error| Failure::file(&path, &error))?;
    let network = Network { chain_id: genesis.chain_id, genesis_hash: hash, testnet: false };
    let is_other = Pin::new(&home.wallet()).check(&network, None).is_err();
    Ok(is_other.then(|| format!("synod wallet network --accept {hash} --rpc {rpc}")))
}

/// Returns the RPC URL of the local node that joined the wallet's network, if that node is running.
pub(crate) fn running_node() -> Option<String> {
    joined_node().filter(|node| home::is_locked(&node.folder)).map(|node| node.rpc)
}

/// Returns the configuration file of the local node that joined the wallet's network.
pub(crate) fn joined_config() -> Option<PathBuf> {
    Some(joined_node()?.folder.join(super::init::nodes::CONFIG_FILE)).filter(|file| file.exists())
}

/// If the failure's hint is the generic advice to start a node, replaces it with the command that restarts
/// the node that the user set up with `synod join`.
pub(crate) fn with_restart_hint(failure: Failure) -> Failure {
    if !matches!(failure.next_step(), Some(START_ANY_NODE | START_TESTNET)) {
        return failure;
    }
    let Some(config) = joined_config() else { return failure };
    failure.hint(format!(
        "your node of this network is not running; run `synod join INVITATION {}`, or run `synod node --config {}`",
        shell_word(config.parent().unwrap_or(&config).display()),
shell_word(config.display())
    ))
}

fn joined_node() -> Option<JoinedNode> {
    let pinned = Pin::new(&Home::locate().ok()?.wallet()).read().ok()??;
    let path = usual_folder(pinned.genesis_hash).ok()?.with_extension("json");
    files::read_json(&path, FILE_LIMIT).ok()
}
