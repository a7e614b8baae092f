//! Starts and stops the process of a network's gateway, and completes a revert that it has begun.
//!
//! ```text
//! $SYNOD_HOME/testnet/gateway/   exists until the network is stopped
//!   lock, node.pid               identify the process, as in a node's data directory
//!   url                          the gateway's address, which the explorer offers to browser wallets
//!   0/ 1/ …                      copies of the nodes' data directories, and of the wallet's records
//!   reverting                    names the copy that is being restored
//! ```

use std::fs::File;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use synod_network::listen;
use synod_node::driver::forget_journal_identity;
use synod_node::home;
use synod_node::rpc::tokens::DefaultTokensFile;
use synod_node::test_network::clock;
use synod_node::test_network::controls::GATEWAY_URL_FILE;
use synod_types::B256;

use crate::copying::{LEFT_OUT, Zeros, copy};
use crate::error::TestnetError;
use crate::folder::{
    Endpoint, Folder, GATEWAY, INSTANCE_FILE, file_error, read_endpoints, read_json, remove, write_json,
};
use crate::plan::{Options, random_bytes};
use crate::ports::socket_address_of;
use crate::{node_pid, process};

/// The name of the file that names the image (a copy of all nodes) during a revert.
pub(crate) const MARKER_FILE: &str = "reverting";
/// The files that a revert keeps: a node's settings, because its ports may have changed, and its access tokens.
const KEPT_FILES: [&str; 2] = ["node.toml", DefaultTokensFile::NAME];

/// The directory of a running gateway, which it keeps locked.
#[derive(Debug)]
pub struct GatewayDirectory {
    path: PathBuf,
    lock: File,
}

impl GatewayDirectory {
    /// Makes this process the gateway of the network in `root`, and returns the listener on the gateway's port.
    ///
    /// # Errors
    /// Fails if the port is taken, or on an I/O error.
    pub fn create(root: &Path) -> Result<(Self, TcpListener), TestnetError> {
        let listener = bind(&Folder::read_network(root)?.options)?;
        let path = folder(root);
        let failed = |source| file_error(&path, source);
        // A gateway that was killed has left its snapshots behind.
        remove(&path)?;
        std::fs::create_dir(&path).map_err(failed)?;
        let lock = home::open_lock(&path).map_err(failed)?;
        lock.lock().map_err(failed)?;
        std::fs::write(path.join(home::PID_FILE), std::process::id().to_string()).map_err(failed)?;
        let url = format!("http://{}", listener.local_addr().map_err(failed)?);
        std::fs::write(root.join(GATEWAY_URL_FILE), url).map_err(failed)?;
        Ok((Self { path, lock }, listener))
    }

    /// Returns true if the directory was deleted or moved.
    pub fn is_gone(&self) -> bool {
        home::is_gone(&self.path, &self.lock)
    }
}

/// Returns the `instanceId` of `hardhat_metadata`, if the gateway has ever reset the network in `root`.
pub fn instance_id(root: &Path) -> Option<B256> {
    read_json(&root.join(INSTANCE_FILE)).ok()
}

/// Chooses a new [`instance_id`], from which deployment tools learn that their contracts are gone. It outlives the gateway,
/// like the chain.
///
/// # Errors
/// Fails on an I/O error.
pub fn renew_instance_id(root: &Path) -> Result<(), TestnetError> {
    write_json(&root.join(INSTANCE_FILE), &random_bytes()?)
}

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
    let saved_time = image.join(clock::FILE);
    remove(&root.join(clock::FILE))?;
    if saved_time.exists() {
        copy(&saved_time, &root.join(clock::FILE), Zeros::SkipWithoutSync, &|| false)?;
    }
    remove(&marker)
}

fn replace_files(node: &Endpoint, saved: &Path) -> Result<(), TestnetError> {
    // A stale pid file would only make the wait for the new process inspect the old one.
    remove(&node.folder.join(home::PID_FILE))?;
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
