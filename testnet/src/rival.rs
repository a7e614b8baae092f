//! A temporary node that offers a competing branch to a mined test network.
//!
//! The node is an ordinary peer, so the network's nodes reorganise by their usual rules and need no special RPC
//! method. It runs inside this process, and therefore cannot outlive an interrupted command.

use std::net::SocketAddr;

use synod_node::config::Config;
use synod_node::driver::Node;
use synod_node::home::GENESIS_FILE;
use synod_node::identity;
use synod_node::rival::RivalBranch;
use synod_types::Height;

use crate::error::TestnetError;
use crate::folder::{Endpoint, Folder, file_error, remove};
use crate::network::Testnet;
use crate::plan::peer_address;

/// The temporary node's data directory, which is deleted on drop. It holds the test network's lock.
#[derive(Debug)]
pub struct RivalNode {
    config: Config,
    _lock: Folder,
}

impl RivalNode {
    /// Creates the data directory.
    ///
    /// # Errors
    /// Fails if another command is using the test network, or if a file cannot be written.
    pub fn create(testnet: &Testnet) -> Result<Self, TestnetError> {
        let lock = testnet.lock()?;
        let folder = testnet.root().join("rival");
        let any_port = SocketAddr::from(([127, 0, 0, 1], 0));
        let mut config = Config { name: "rival".to_owned(), folder: folder.clone(), ..Config::default() };
        config.rpc.listen = any_port;
        config.web.listen = any_port;
        // Without a listener, the other nodes have no address of this node to remember.
        config.p2p.listen.clear();
        config.p2p.learn = false;
        config.storage.sync = false;
        let rival = Self { config, _lock: lock };

        remove(&folder)?;
        std::fs::create_dir(&folder)
            .and_then(|()| std::fs::copy(testnet.root().join(GENESIS_FILE), folder.join(GENESIS_FILE)))
            .map_err(|error| file_error(&folder, error))?;
        let mut seed = [0; 32];
        getrandom::fill(&mut seed).map_err(rival_error)?;
        identity::write_plain(&folder.join(identity::NODE_KEY_FILE), &seed).map_err(rival_error)?;
        Ok(rival)
    }

    /// Copies the chain of `source` up to `height`. Drop the branch before calling [`Self::serve_during`].
    ///
    /// # Errors
    /// Fails if a block cannot be read or written.
    pub fn fork(&self, source: &Endpoint, height: Height) -> Result<RivalBranch, TestnetError> {
        RivalBranch::fork(&self.config, &source.folder, height).map_err(rival_error)
    }

    /// Runs the node, connected to `peers`, until `wait` returns.
    ///
    /// # Errors
    /// Fails if the node cannot start.
    pub fn serve_during<T>(&self, peers: &[Endpoint], wait: impl FnOnce() -> T) -> Result<T, TestnetError> {
        let mut config = self.config.clone();
        config.p2p.peers = peers.iter().map(|peer| peer_address(peer.p2p, &peer.peer_id)).collect();
        let runtime = tokio::runtime::Runtime::new().map_err(rival_error)?;
        let node = runtime.block_on(Node::start(config, None)).map_err(rival_error)?;
        let outcome = wait();
        node.stopper()();
        runtime.block_on(node.run());
        Ok(outcome)
    }
}

impl Drop for RivalNode {
    fn drop(&mut self) {
        // The next reorganisation removes anything that is left.
        let _ = remove(&self.config.folder);
    }
}

fn rival_error(error: impl std::fmt::Display) -> TestnetError {
    TestnetError::Rival(error.to_string())
}
