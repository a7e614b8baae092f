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
//!
//! ```text
//! $SYNOD_HOME/testnet/gateway/   exists until the network is stopped
//!   lock, node.pid               identify the process, as in a node's data directory
//!   0/ 1/ …                      copies of the nodes' data directories
//!   reverting                    names the copy that is being restored
//! ```

mod clock;
mod filters;
mod held;
mod members;
mod methods;
mod mining;
mod request;
mod server;
mod snapshots;

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use synod_node::home::{self, PID_FILE};
use synod_node::network::listen;

pub(crate) use self::snapshots::finish_interrupted_revert;
use crate::error::TestnetError;
use crate::folder::{GATEWAY, file_error, remove};
use crate::network::Testnet;
use crate::plan::Options;
use crate::{node_pid, process};

/// Fails if the network in `root` needs a gateway, and another program has its port. The gateway never moves to
/// another port, because the tests would then run against that program.
///
/// # Errors
/// Fails with [`TestnetError::GatewayPort`].
pub fn require_port(root: &Path, options: &Options) -> Result<(), TestnetError> {
    if options.test_controls && running_pid(root).is_none() {
        bind(options)?;
    }
    Ok(())
}

fn bind(options: &Options) -> Result<TcpListener, TestnetError> {
    let port = options.rpc_port;
    listen::bind((Ipv4Addr::LOCALHOST, port).into())
        .map_err(|source| TestnetError::GatewayPort { port, source })
}

/// Starts the gateway of the network in `root` unless it is running, and returns its address if it was started.
pub(crate) fn start(synod: &Path, root: &Path) -> Result<Option<SocketAddr>, TestnetError> {
    if running_pid(root).is_some() {
        return Ok(None);
    }
    process::start_helper(synod, root, "gateway", "the gateway", TestnetError::Gateway).map(Some)
}

/// Stops the gateway of the network in `root`, and removes its snapshots. The caller must hold the network's lock,
/// without which the gateway neither suspends nor replaces a node.
pub(crate) fn stop(root: &Path) -> Result<(), TestnetError> {
    if let Some(pid) = running_pid(root) {
        process::end(pid, true);
        let begun = Instant::now();
        while home::is_locked(&folder(root)) || !process::has_exited(pid) {
            if begun.elapsed() > process::TIMEOUT {
                return Err(TestnetError::Gateway(format!("its process {pid} does not stop")));
            }
            std::thread::sleep(Duration::from_millis(3));
        }
    }
    remove(&folder(root))
}

fn running_pid(root: &Path) -> Option<i32> {
    node_pid::listening_pid(&folder(root))
}

fn folder(root: &Path) -> PathBuf {
    root.join(GATEWAY)
}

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
