//! Sets up new nodes and networks, for `synod init`, `synod join` and `synod validator`.
//!
//! - [`invitation`] obtains the genesis for an invitation, and [`checks`] checks a genesis.
//! - [`allocation`] collects the initial balances and contracts, also for `synod testnet up`.
//! - [`state`] carries the accounts and rules of a network that has ended into a new genesis.
//! - [`nodes`] writes the data directories and configurations, and [`keys`] writes the encrypted keys.

pub(crate) mod allocation;
pub(crate) mod checks;
pub(crate) mod invitation;
pub(crate) mod keys;
pub(crate) mod lost_key;
pub(crate) mod nodes;
pub(crate) mod state;

use synod_types::rules::is_node_name;

/// Returns the command that a member runs to add a node to a closed network's allowlist.
pub(crate) fn allow_command(name: &str, peer_id: &str) -> String {
    let name = if is_node_name(name) { name } else { "NAME" };
    format!("synod validator allow node {name} --peer {peer_id} --out change.json --member FOLDER")
}
