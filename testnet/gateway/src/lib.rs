//! The gateway of `synod testnet up --test-controls`: a process that serves the test methods of Hardhat Network and
//! anvil in front of the nodes. It is separate from them, because a revert restarts every node.
//!
//! This crate is internal to Synod. Other programs use `synod-client` or `synod-wallet`.
//!
//! **Every block passes through the committee, and no running member forgets a block or a vote.** The gateway only
//! sets the nodes' clocks and gives them blocks to propose ([`synod_node::test_network::controls`]). To revert, it kills all
//! nodes, and restarts them from copies that were taken at one moment.
//!
//! One thread does everything, because a hand-off between threads costs more than most calls. A call therefore excludes
//! all others until it ends or awaits, and no read meets a node that is restarting.
//!
//! - `server` accepts HTTP and WebSocket connections, and `calls` runs their requests.
//! - `state` is what all calls share. `members` calls the nodes.
//! - `controls` handles the `evm_*`, `hardhat_*` and `anvil_*` methods.
//! - `sending` accepts transactions into `held`, and `pending` shows them.
//! - `mining` makes blocks at the times that `clock` chooses.
//! - `reverting` saves and restores the network, whose copies `snapshots` keeps.
//! - `filters` and `watch_feed` keep what clients have not read yet, so that it survives a revert.

mod calls;
mod clock;
mod controls;
mod filters;
mod held;
mod members;
mod mining;
mod pending;
mod request;
mod reverting;
mod sending;
mod server;
mod snapshots;
mod state;
mod watch_feed;

use std::net::SocketAddr;
use std::path::PathBuf;

use synod_testnet::error::TestnetError;
use synod_testnet::gateway_process::GatewayDirectory;
use synod_testnet::network::Testnet;

/// Runs the gateway until its directory disappears. `listening` is called with its address.
///
/// A snapshot includes `wallet_paths`, which are relative to the parent of the network's directory.
///
/// # Errors
/// Fails if the port is taken, if a node belongs to another network, or on an I/O error.
pub fn serve(
    testnet: Testnet,
    wallet_paths: Vec<PathBuf>,
    listening: impl FnOnce(SocketAddr),
) -> Result<(), TestnetError> {
    let (directory, listener) = GatewayDirectory::create(testnet.root())?;
    let gateway =
        state::Gateway::open(testnet, wallet_paths).map_err(|error| TestnetError::Gateway(error.message))?;
    let system = |error: std::io::Error| TestnetError::Gateway(error.to_string());
    listening(listener.local_addr().map_err(system)?);
    server::run(listener, gateway, &directory).map_err(system)
}
