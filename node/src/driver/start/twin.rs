//! Implements the *twins* attack, in which a member runs twice with the same key, as if its whole machine had
//! been cloned.
//!
//! The twin is a second node in this process, which starts with copies of the member's key, vote journal and
//! blocks. It connects to half of the other members before this node introduces itself to them. Each member
//! accepts the copy that it heard from first, and rejects the second copy (`committee::members`, P2P-12).

use std::path::{Path, PathBuf};
use std::thread::JoinHandle;
use std::time::Duration;
use std::{fs, io};

use crossbeam_channel::{Sender, bounded};
use synod_network::ports;

use super::Node;
use crate::config::Config;
use crate::driver::committee::seat::copies::identity::forget_journal_identity;
use crate::driver::committee::seat::quarantine::void_votes;
use crate::driver::committee::seat::vote_journal::VOTES;
use crate::driver::error::NodeError;
use crate::driver::stop::StopHandle;
use crate::driver::storage::disk::failed;
use crate::home::GENESIS_FILE;
use crate::identity::{KeyPaths, VALIDATOR_KEY_FILE};
use crate::test_network::attack::Attack;
use crate::test_network::byzantine::ByzantineMember;

/// The name of the data directory, inside `lies/`, of the second node that the twins attack runs with the
/// same validator key.
const TWIN: &str = "twin";
/// The files that the twins attack copies into the second node's data directory. The network key is not among
/// them, so the second node gets its own peer ID.
const COPIED: [&str; 4] = [GENESIS_FILE, "blocks", "certificates", "snapshots"];
/// In the twins attack, how long this node delays its startup so that its duplicate can connect to a peer
/// first. Validators accept only the first node that presents a key, so a duplicate that came second would be
/// rejected by all.
const TIMEOUT: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(10);

/// Starts the duplicate node on a new thread, and waits until it is connected. The thread exits when this
/// node stops.
///
/// # Errors
/// Fails on an I/O error, or if no port or thread is available.
fn spawn(node: &Config, lies: &Path, stop: &StopHandle) -> Result<JoinHandle<()>, NodeError> {
    let config = copy_data_directory(node, lies).map_err(NodeError::System)?;
    let (connected, is_connected) = bounded(1);
    let stop = stop.clone();
    let thread = std::thread::Builder::new().name("twin".to_owned()).spawn(move || {
        if let Err(error) = run(config, &connected, &stop) {
            tracing::error!(%error, "the twin failed to start");
        }
        // Keep the thread alive, because the node stops when one of its threads exits early.
        let _ = stop.signal().recv();
    });
    let _ = is_connected.recv_timeout(TIMEOUT);
    thread.map_err(NodeError::System)
}

/// Copies the member's data directory, and returns the configuration of the duplicate node.
fn copy_data_directory(node: &Config, lies: &Path) -> io::Result<Config> {
    let folder = lies.join(TWIN);
    if folder.is_dir() {
        fs::remove_dir_all(&folder)?;
    }
    fs::create_dir_all(&folder)?;
    copy_all(&lies.join(VOTES), &folder.join(VOTES))?;
    for name in COPIED {
        copy_all(&node.folder.join(name), &folder.join(name))?;
    }
    if let Some(key) = KeyPaths::of(node).validator_files().map_err(io::Error::other)?.current {
        fs::copy(key.path, folder.join(VALIDATOR_KEY_FILE))?;
    }
    let mut config = node.clone();
    config.keys = Default::default();
    config.name = format!("{}-twin", node.name);
    config.folder = folder;
    config.rpc.listen = ports::unused()?;
    config.web.listen = ports::unused()?;
    config.getwork.enabled = false;
    config.p2p.listen = vec![ports::unused()?];
    config.p2p.peers = node.p2p.peers.iter().skip(1).step_by(2).cloned().collect();
    config.p2p.learn = false;
    config.p2p.attack = None;
    Ok(config)
}

/// Recursively copies a file or directory, if it exists.
fn copy_all(from: &Path, to: &Path) -> io::Result<()> {
    if !from.is_dir() {
        return if from.exists() { fs::copy(from, to).map(drop) } else { Ok(()) };
    }
    fs::create_dir_all(to)?;
    fs::read_dir(from)?.try_for_each(|entry| {
        let entry = entry?;
        copy_all(&entry.path(), &to.join(entry.file_name()))
    })
}

/// Runs the duplicate node until the original node stops.
fn run(config: Config, connected: &Sender<()>, stop: &StopHandle) -> Result<(), NodeError> {
    let runtime = config.runtime();
    runtime.map_err(NodeError::System)?.block_on(async {
        let twin = Node::start(config, None).await?;
        while twin.network.peers().is_empty() && !stop.is_stopping() {
            tokio::time::sleep(PAUSE).await;
        }
        let _ = connected.send(());
        let end = twin.stopper();
        tokio::join!(twin.run(), async {
            stop.stopped().await;
            end();
        });
        Ok(())
    })
}

/// Prepares a test node that is configured to misbehave: moves its vote journal into `lies/`, and, for the
/// twins attack, starts a second node with the same key. Returns the directory that now contains the journal,
/// and the second node's thread. For an honest node, just returns the data directory.
///
/// # Errors
/// Fails on an I/O error, or if no port or thread is available.
pub(super) fn prepare_byzantine_node(
    member: Option<ByzantineMember>,
    node: &Config,
    stop: &StopHandle,
) -> Result<(PathBuf, Option<JoinHandle<()>>), NodeError> {
    let Some(member) = member else { return Ok((node.folder.clone(), None)) };
    let lies = void_votes(&node.folder)?;
    // A Byzantine member must not wait for its peers, even if it starts from a copy.
    forget_journal_identity(&lies).map_err(failed(&lies))?;
    let twin = (member.attack() == Attack::Twins).then(|| spawn(node, &lies, stop)).transpose()?;
    Ok((lies, twin))
}
