//! The gateway of `synod testnet up --test-controls`: a process that serves the test methods of Hardhat Network and
//! anvil in front of the nodes. It is separate from them, because a revert restarts every node.
//!
//! **Every block passes through the committee, and no running member forgets a block or a vote.** The gateway only
//! sets the nodes' clocks and gives them blocks to propose ([`synod_node::test_controls`]). To revert, it kills all
//! nodes, and restarts them from copies that were taken at one moment. Where the two simulators differ, it follows
//! Hardhat.
//!
//! - `server` accepts HTTP and WebSocket connections.
//! - `methods` handles each call, or forwards it through `members`.
//! - `mining` makes blocks from the transactions in `held`, at the times that `clock` chooses.
//! - `snapshots` saves and restores the nodes.
//! - `filters` follows the chain for filters and subscriptions, so that they survive a revert.

mod clock;
mod filters;
mod held;
mod members;
mod methods;
mod mining;
mod request;
mod server;
mod snapshots;

use std::net::SocketAddr;

use synod_node::home::{self, PID_FILE};

use crate::error::TestnetError;
use crate::folder::{file_error, remove};
use crate::gateway_process::{bind, folder};
use crate::network::Testnet;

/// Runs the gateway until its directory disappears. `listening` is called with its address.
///
/// # Errors
/// Fails if the port is taken, if a node belongs to another network, or on an I/O error.
pub fn serve(testnet: Testnet, listening: impl FnOnce(SocketAddr)) -> Result<(), TestnetError> {
    let listener = bind(&testnet.options()?)?;
    let folder = folder(testnet.root());
    let failed = |source| file_error(&folder, source);
    // A gateway that was killed has left its snapshots behind.
    remove(&folder)?;
    std::fs::create_dir(&folder).map_err(failed)?;
    let lock = home::open_lock(&folder).map_err(failed)?;
    lock.lock().map_err(failed)?;
    std::fs::write(folder.join(PID_FILE), std::process::id().to_string()).map_err(failed)?;

    let gateway = methods::Gateway::open(testnet).map_err(|error| TestnetError::Gateway(error.message))?;
    let system = |error: std::io::Error| TestnetError::Gateway(error.to_string());
    listening(listener.local_addr().map_err(system)?);
    server::run(listener, gateway, || home::is_gone(&folder, &lock)).map_err(system)
}
