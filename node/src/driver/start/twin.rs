//! A member that runs twice under one key, as after a copy of its whole machine.
//!
//! The twin is a second node in this process. It begins with copies of the member's key, votes and blocks. It connects
//! to half of the others before this node introduces itself to them. Each of the others listens to the copy that it
//! heard first, and refuses the other one (`committee::members`, P2P-12).

use std::path::{Path, PathBuf};
use std::thread::JoinHandle;
use std::time::Duration;
use std::{fs, io};

use crossbeam_channel::{Sender, bounded};

use super::Node;
use crate::attack::Attack;
use crate::config::Config;
use crate::driver::committee::seat::voided::void_votes;
use crate::driver::committee::seat::vote_journal::VOTES;
use crate::driver::error::NodeError;
use crate::driver::stop::Stop;
use crate::home::GENESIS_FILE;
use crate::identity::VALIDATOR_KEY_FILE;
use crate::ports;

/// The twin's folder, beside the vote journal of the lies.
const TWIN: &str = "twin";
/// What it copies from the node's own folder. It makes a network key of its own.
const COPIED: [&str; 5] = [GENESIS_FILE, VALIDATOR_KEY_FILE, "blocks", "certificates", "snapshots"];
/// How long this node waits for the twin's first connection. A late twin is refused by everybody.
const PATIENCE: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(10);

/// Starts the twin, and waits until it is connected. The thread ends with the node.
///
/// # Errors
/// The disk failed, or the system has no port or thread left.
fn spawn(node: &Config, lies: &Path, stop: &Stop) -> Result<JoinHandle<()>, NodeError> {
    let config = copy(node, lies).map_err(NodeError::System)?;
    let (connected, is_connected) = bounded(1);
    let stop = stop.clone();
    let thread = std::thread::Builder::new().name("twin".to_owned()).spawn(move || {
        if let Err(error) = run(config, &connected, &stop) {
            tracing::error!(%error, "the twin does not run");
        }
        // The node stops when one of its threads ends early.
        let _ = stop.signal().recv();
    });
    let _ = is_connected.recv_timeout(PATIENCE);
    thread.map_err(NodeError::System)
}

/// Copies the member, and returns the copy's settings.
fn copy(node: &Config, lies: &Path) -> io::Result<Config> {
    let folder = lies.join(TWIN);
    if folder.is_dir() {
        fs::remove_dir_all(&folder)?;
    }
    fs::create_dir_all(&folder)?;
    copy_all(&lies.join(VOTES), &folder.join(VOTES))?;
    for name in COPIED {
        copy_all(&node.folder.join(name), &folder.join(name))?;
    }
    let mut config = node.clone();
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

/// Copies a file or a folder, if it exists.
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

/// Runs the twin until the node stops.
fn run(config: Config, connected: &Sender<()>, stop: &Stop) -> Result<(), NodeError> {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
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

/// The folder with a node's vote journal, and the thread of its twin. All but lying members use their own folder,
/// and have no twin.
///
/// # Errors
/// The disk failed, or the system has no port or thread left.
pub(super) fn prepare(node: &Config, stop: &Stop) -> Result<(PathBuf, Option<JoinHandle<()>>), NodeError> {
    let Some(attack) = node.p2p.attack else { return Ok((node.folder.clone(), None)) };
    let lies = void_votes(&node.folder)?;
    let twin = (attack == Attack::Twins).then(|| spawn(node, &lies, stop)).transpose()?;
    Ok((lies, twin))
}
