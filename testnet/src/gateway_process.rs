//! Starts and stops the process of a network's [gateway](crate::gateway), and completes a revert that it has begun.
//!
//! ```text
//! $SYNOD_HOME/testnet/gateway/   exists until the network is stopped
//!   lock, node.pid               identify the process, as in a node's data directory
//!   0/ 1/ …                      copies of the nodes' data directories
//!   reverting                    names the copy that is being restored
//! ```

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use synod_network::listen;
use synod_node::driver::forget_journal_identity;
use synod_node::rpc::tokens::DefaultTokensFile;
use synod_node::{home, test_time};

use crate::copying::{LEFT_OUT, Zeros, copy};
use crate::error::TestnetError;
use crate::folder::{Endpoint, GATEWAY, file_error, read_endpoints, remove};
use crate::plan::Options;
use crate::ports::socket_address_of;
use crate::{node_pid, process};

/// The name of the file that names the image (a copy of all nodes) during a revert.
pub(crate) const MARKER_FILE: &str = "reverting";
/// The files that a revert keeps: a node's settings, because its ports may have changed, and its access tokens.
const KEPT_FILES: [&str; 2] = ["node.toml", DefaultTokensFile::NAME];

/// Fails if the network in `root` needs a gateway, and another program has its port. The gateway never moves to
/// another port, because the tests would then run against that program.
///
/// # Errors
/// Fails with [`TestnetError::GatewayPort`].
pub fn require_port(root: &Path, options: &Options) -> Result<(), TestnetError> {
    let own_port = || {
        running_pid(root)?;
        Some(socket_address_of(&read_endpoints(root).ok()?.gateway?)?.port())
    };
    if options.test_controls && own_port() != Some(options.rpc_port) {
        bind(options)?;
    }
    Ok(())
}

pub(crate) fn bind(options: &Options) -> Result<TcpListener, TestnetError> {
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

pub(crate) fn folder(root: &Path) -> PathBuf {
    root.join(GATEWAY)
}

/// Kills all nodes and replaces their files, if the marker file names an image. The caller must hold the network's
/// lock.
///
/// # Errors
/// Fails if a node does not stop, or on an I/O error. The marker then stays.
pub(crate) fn finish_revert(root: &Path) -> Result<(), TestnetError> {
    let marker = folder(root).join(MARKER_FILE);
    let Some(number) = std::fs::read_to_string(&marker).ok().and_then(|text| text.parse::<u64>().ok()) else {
        return Ok(());
    };
    let image = folder(root).join(number.to_string());
    let nodes = read_endpoints(root)?.nodes;
    process::stop_all(&nodes, true)?;
    for node in &nodes {
        replace_files(node, &image.join(&node.name))?;
    }
    let saved_time = image.join(test_time::FILE);
    remove(&root.join(test_time::FILE))?;
    if saved_time.exists() {
        copy(&saved_time, &root.join(test_time::FILE), Zeros::SkipWithoutSync, &|| false)?;
    }
    remove(&marker)
}

fn replace_files(node: &Endpoint, saved: &Path) -> Result<(), TestnetError> {
    // List the image first, so that nothing is deleted if the image is missing.
    let saved_names = replaced_names(saved)?;
    for name in replaced_names(&node.folder)? {
        remove(&node.folder.join(name))?;
    }
    for name in saved_names {
        copy(&saved.join(&name), &node.folder.join(&name), Zeros::SkipWithoutSync, &|| false)?;
    }
    // The members are restored together, so none has to wait for the others before it votes.
    forget_journal_identity(&node.folder).map_err(|source| file_error(&node.folder, source))
}

/// Returns the entries of a data directory that a revert replaces.
fn replaced_names(folder: &Path) -> Result<Vec<PathBuf>, TestnetError> {
    let mut names = Vec::new();
    for entry in std::fs::read_dir(folder).map_err(|source| file_error(folder, source))? {
        let name = entry.map_err(|source| file_error(folder, source))?.file_name();
        if !KEPT_FILES.iter().chain(&LEFT_OUT).any(|kept| name == *kept) {
            names.push(name.into());
        }
    }
    Ok(names)
}
