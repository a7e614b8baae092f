//! The folder of a local network, and the two files in it that describe it.
//!
//! ```text
//! $SYNOD_HOME/testnet/
//!   genesis.json     the network's genesis
//!   endpoints.json   for users and tools: the nodes' addresses, the funded accounts
//!   network.json     for this crate: the options, the proxied links; the network exists once this file does
//!   test-time.json   how far the network's time was moved
//!   deleted          exists while the network is being deleted
//!   lock             held by one command at a time
//!   snapshots/       copies of the whole network
//!   node0/ node1/ …  the nodes' folders
//! ```

use std::fs::{File, OpenOptions, TryLockError};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use synod_api::client::{Credentials, Url};
use synod_files::write::{Existing, write_public};
use synod_node::config::{Config, ConfigError};
use synod_node::driver::begin_seat;
use synod_node::network::PeerName;
use synod_node::{home, identity, test_time};
use synod_types::Genesis;

use crate::accounts;
use crate::error::TestnetError;
use crate::plan::{Link, MOST_NODES, NodePlan, Options, Plan, peer_address};
use crate::ports::{self, Ports};
use crate::{exchange, holder};

/// How long to wait for another command on the same network.
const PATIENCE: Duration = Duration::from_secs(20);
const POLL: Duration = Duration::from_millis(20);
/// Marks a network whose deletion has begun.
const DELETED_FILE: &str = "deleted";
/// The folder of the network's snapshots.
pub(crate) const SNAPSHOTS: &str = "snapshots";

/// `endpoints.json`, a stable format for other programs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Endpoints {
    /// The chain's id.
    pub chain_id: u64,
    /// The genesis hash in hex, which identifies the network.
    pub genesis_hash: String,
    /// The ordering protocol of the genesis. A committee may have changed it since.
    pub ordering: String,
    /// The nodes.
    pub nodes: Vec<Endpoint>,
    /// The funded accounts whose keys the wallet knows.
    pub accounts: Vec<FundedAccount>,
}

impl Endpoints {
    /// Whether the nodes serve miners.
    pub fn has_miners(&self) -> bool {
        self.ordering == synod_types::genesis::Ordering::Pow.name()
    }
}

/// One node of `endpoints.json`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Endpoint {
    /// `node0`, …
    pub name: String,
    /// Its folder.
    pub folder: PathBuf,
    /// The URL of JSON-RPC over HTTP.
    pub rpc: String,
    /// The URL of JSON-RPC over WebSocket.
    pub ws: String,
    /// The URL of metrics and health checks.
    pub web: String,
    /// The URL for `getwork` miners; none in networks that an older version made.
    #[serde(default)]
    pub getwork: Option<String>,
    /// Its peer address.
    pub p2p: SocketAddr,
    /// Its peer id.
    pub peer_id: String,
    /// The token that this command shows to it. It is never written.
    #[serde(skip)]
    pub token: Option<Credentials>,
}

impl Endpoint {
    /// One of the node's URLs, with the token if there is one.
    ///
    /// # Errors
    /// When the URL is not valid.
    pub fn with_token(&self, url: &str) -> Result<Url, String> {
        Ok(self.token.iter().cloned().fold(Url::parse(url)?, Url::with_credentials))
    }

    /// The settings that the node starts with. This command's environment does not count.
    ///
    /// # Errors
    /// When its `node.toml` cannot be read.
    pub fn settings(&self) -> Result<Config, ConfigError> {
        Config::read_with(&self.folder.join("node.toml"), |_| None)
    }
}

/// A funded account.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FundedAccount {
    /// `dev0`, …
    pub name: String,
    /// Its address, with checksum.
    pub address: String,
}

/// `network.json`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Network {
    /// The options that the network was made with.
    pub options: Options,
    /// The links through the proxy.
    pub links: Vec<Link>,
    /// The address for commands to the proxy, while it runs.
    pub proxy_control: Option<SocketAddr>,
    /// The folder that this proxy was started for, so that a copy of the folder does not use the original's proxy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proxy_root: Option<PathBuf>,
}

impl Network {
    /// The address for commands to the proxy of the network in `root`, if one was started.
    pub fn proxy(&self, root: &Path) -> Option<SocketAddr> {
        let is_own = self
            .proxy_root
            .as_deref()
            .is_none_or(|proxied| holder::identity(proxied) == holder::identity(root));
        self.proxy_control.filter(|_| is_own)
    }
}

/// The folder, locked for one command.
#[derive(Debug)]
pub struct Folder {
    root: PathBuf,
    _lock: File,
}

impl Folder {
    /// Locks the folder at `root`, and creates it if it is missing. Waits a while for another command that uses it:
    /// `up` takes a moment, and a second `up` should not fail.
    ///
    /// # Errors
    /// [`TestnetError::Busy`] if another command still uses it after that.
    pub fn lock(root: &Path) -> Result<Self, TestnetError> {
        std::fs::create_dir_all(root).map_err(|source| file_error(root, source))?;
        let path = root.join("lock");
        let lock = OpenOptions::new()
            .create(true)
            .truncate(false)
            .write(true)
            .open(&path)
            .map_err(|source| file_error(&path, source))?;
        let begun = Instant::now();
        loop {
            match lock.try_lock() {
                Ok(()) => return Ok(Self { root: root.to_owned(), _lock: lock }),
                Err(TryLockError::WouldBlock) if begun.elapsed() < PATIENCE => std::thread::sleep(POLL),
                Err(TryLockError::WouldBlock) => return Err(TestnetError::Busy(root.to_owned())),
                Err(TryLockError::Error(source)) => return Err(file_error(&path, source)),
            }
        }
    }

    /// The folder's path.
    pub fn root(&self) -> &Path {
        &self.root
    }

    /// Whether a network was made here.
    pub fn has_network(&self) -> bool {
        self.root.join("network.json").exists()
    }

    /// Whether the folder was moved or copied since its nodes were started.
    pub(crate) fn has_moved(&self) -> bool {
        let written = read_json::<Endpoints>(&self.root.join("endpoints.json")).ok();
        let first = written.as_ref().and_then(|written| written.nodes.first()?.folder.parent());
        first.is_some_and(|root| holder::identity(root) != holder::identity(&self.root))
    }

    /// Removes the files of a network whose creation or deletion was interrupted. It never removes a chain: if nodes
    /// have blocks, only [`Folder::clear`] deletes them.
    ///
    /// # Errors
    /// [`TestnetError::Damaged`] if the nodes have a chain but `network.json` is lost.
    pub fn clear_leftovers(&self) -> Result<(), TestnetError> {
        let has_chain = self.node_folders().iter().any(|folder| folder.join("blocks").exists());
        if has_chain && !self.root.join(DELETED_FILE).exists() {
            let problem = "it is missing, although the nodes have a chain".to_owned();
            return Err(TestnetError::Damaged { path: self.root.join("network.json"), problem });
        }
        self.clear()
    }

    /// Writes a planned network.
    ///
    /// # Errors
    /// [`TestnetError::File`].
    pub fn write(&self, plan: &Plan, options: &Options) -> Result<Endpoints, TestnetError> {
        write_text(&self.root.join(home::GENESIS_FILE), &plan.genesis.to_json())?;
        for node in &plan.nodes {
            self.write_node(&plan.genesis, node)?;
        }
        let endpoints = endpoints(&self.root, plan);
        write_json(&self.root.join("endpoints.json"), &endpoints)?;
        // Written last: a network exists once this file does.
        self.write_network(&Network {
            options: options.clone(),
            links: plan.links.clone(),
            proxy_control: None,
            proxy_root: None,
        })?;
        Ok(endpoints)
    }

    fn write_node(&self, genesis: &Genesis, node: &NodePlan) -> Result<(), TestnetError> {
        let damaged = |path: &Path, error: &dyn std::fmt::Display| TestnetError::Damaged {
            path: path.to_owned(),
            problem: error.to_string(),
        };
        let folder = self.root.join(&node.name);
        std::fs::create_dir_all(folder.join("logs")).map_err(|source| file_error(&folder, source))?;
        write_text(&folder.join(home::GENESIS_FILE), &genesis.to_json())?;
        write_text(&folder.join("node.toml"), &node.config.to_toml())?;
        let key = folder.join(identity::NODE_KEY_FILE);
        identity::write_plain(&key, &node.key_seed).map_err(|error| damaged(&key, &error))?;
        if let Some(seed) = &node.validator_seed {
            let key = folder.join(identity::VALIDATOR_KEY_FILE);
            identity::write_plain(&key, seed).map_err(|error| damaged(&key, &error))?;
            begin_seat(&folder, &synod_types::SecretKey::from_seed(seed).public())
                .map_err(|error| damaged(&folder.join("votes"), &error))?;
        }
        Ok(())
    }

    /// Writes the folder of one more node.
    ///
    /// # Errors
    /// When there are too many nodes, no free ports, or a file fails.
    pub fn add_node(&self) -> Result<Endpoint, TestnetError> {
        let network = self.network()?;
        let mut known = self.endpoints()?;
        let genesis = home::read_genesis(&self.root)
            .map_err(|error| TestnetError::Damaged { path: self.root.clone(), problem: error.to_string() })?;
        let peers = known.nodes.iter().map(|node| peer_address(node.p2p, &node.peer_id)).collect();
        // The ports of stopped nodes and links look free.
        let mut reserved = Ports::default();
        let links = network.links.iter().map(|link| link.listen);
        for address in known.nodes.iter().flat_map(ports::of_node).flatten().chain(links) {
            reserved.hold(address);
        }
        let node = NodePlan::joining(&network.options, &genesis, known.nodes.len(), peers)?;
        // A folder that the endpoints do not list is left over from an interrupted attempt.
        remove(&self.root.join(&node.name))?;
        self.write_node(&genesis, &node)?;
        let endpoint = endpoint(&self.root.join(&node.name), &node.config, node.p2p, node.peer);
        known.nodes.push(endpoint.clone());
        write_json(&self.root.join("endpoints.json"), &known)?;
        Ok(endpoint)
    }

    /// Replaces `network.json`.
    ///
    /// # Errors
    /// [`TestnetError::File`].
    pub fn write_network(&self, network: &Network) -> Result<(), TestnetError> {
        write_json(&self.root.join("network.json"), network)
    }

    /// Reads `network.json`.
    ///
    /// # Errors
    /// [`TestnetError::NoNetwork`], or a damaged file.
    pub fn network(&self) -> Result<Network, TestnetError> {
        Self::read_network(&self.root)
    }

    /// Reads the `network.json` of the network at `root` without locking it.
    ///
    /// # Errors
    /// [`TestnetError::NoNetwork`], or a damaged file.
    pub fn read_network(root: &Path) -> Result<Network, TestnetError> {
        let path = root.join("network.json");
        if !path.exists() {
            return Err(TestnetError::NoNetwork(root.to_owned()));
        }
        read_json(&path)
    }

    /// Reads `endpoints.json`. If it is missing or damaged, writes it again from the nodes' own folders.
    ///
    /// # Errors
    /// [`TestnetError::NoNetwork`], or a node's damaged folder.
    pub fn endpoints(&self) -> Result<Endpoints, TestnetError> {
        match read_endpoints(&self.root) {
            Err(TestnetError::NoNetwork(_) | TestnetError::Damaged { .. }) if self.has_network() => {
                let endpoints = self.recollect()?;
                write_json(&self.root.join("endpoints.json"), &endpoints)?;
                Ok(endpoints)
            }
            read => read,
        }
    }

    /// Writes `endpoints.json` if its contents have changed.
    ///
    /// # Errors
    /// [`TestnetError::File`].
    pub fn write_endpoints(&self, endpoints: &Endpoints) -> Result<(), TestnetError> {
        let path = self.root.join("endpoints.json");
        let written: Option<Endpoints> = read_json(&path).ok();
        if written.as_ref() == Some(endpoints) { Ok(()) } else { write_json(&path, endpoints) }
    }

    fn recollect(&self) -> Result<Endpoints, TestnetError> {
        let damaged = |path: &Path, problem: String| TestnetError::Damaged { path: path.to_owned(), problem };
        let genesis =
            home::read_genesis(&self.root).map_err(|error| damaged(&self.root, error.to_string()))?;
        let mut nodes = Vec::new();
        for folder in self.node_folders() {
            let config = Config::read_with(&folder.join("node.toml"), |_| None)
                .map_err(|error| damaged(&folder, error.to_string()))?;
            if !folder.join(identity::NODE_KEY_FILE).exists() {
                return Err(damaged(&folder, "it has no node.key".to_owned()));
            }
            let key = identity::open(&folder, genesis.testnet, &[0; 32], None)
                .map_err(|error| damaged(&folder, error.to_string()))?;
            let p2p = *config.p2p.listen.first().ok_or_else(|| damaged(&folder, "p2p.listen".to_owned()))?;
            nodes.push(endpoint(&folder, &config, p2p, PeerName::from_bytes(key.public().0)));
        }
        Ok(describe(&genesis, nodes))
    }

    /// The nodes' folders, by number.
    fn node_folders(&self) -> Vec<PathBuf> {
        let folders = (0..MOST_NODES).map(|index| self.root.join(format!("node{index}")));
        folders.filter(|folder| folder.is_dir()).collect()
    }

    /// All nodes that have a folder here, even if no file lists them.
    pub fn nodes_at_hand(&self) -> Vec<Endpoint> {
        if let Ok(endpoints) = self.endpoints() {
            return endpoints.nodes;
        }
        let nodes = self.node_folders().into_iter().map(|folder| Endpoint {
            name: folder.file_name().unwrap_or_default().to_string_lossy().into_owned(),
            folder,
            rpc: String::new(),
            ws: String::new(),
            web: String::new(),
            getwork: None,
            p2p: SocketAddr::from(([127, 0, 0, 1], 0)),
            peer_id: String::new(),
            token: None,
        });
        nodes.collect()
    }

    /// Deletes the network's files and its snapshots. The nodes must have stopped. If the deletion is interrupted, the
    /// next `up` completes it.
    ///
    /// # Errors
    /// [`TestnetError::File`].
    pub fn clear(&self) -> Result<(), TestnetError> {
        let deleted = self.root.join(DELETED_FILE);
        write_text(&deleted, "")?;
        remove(&self.root.join("network.json"))?;
        // Right after `network.json`: until then, an interrupted restore can still be undone.
        exchange::remove_from(&self.root)?;
        for folder in self.node_folders() {
            remove(&folder)?;
        }
        for name in ["endpoints.json", home::GENESIS_FILE, test_time::FILE, SNAPSHOTS] {
            remove(&self.root.join(name))?;
        }
        remove(&deleted)
    }
}

/// Reads the endpoints of the network at `root` without locking it.
///
/// # Errors
/// [`TestnetError::NoNetwork`], or a damaged file.
pub fn read_endpoints(root: &Path) -> Result<Endpoints, TestnetError> {
    let path = root.join("endpoints.json");
    if !path.exists() {
        return Err(TestnetError::NoNetwork(root.to_owned()));
    }
    let mut endpoints: Endpoints = read_json(&path)?;
    // The folder may have been moved or copied since the file was written, so its nodes are those inside it.
    for node in &mut endpoints.nodes {
        node.folder = root.join(&node.name);
    }
    Ok(endpoints)
}

fn endpoints(root: &Path, plan: &Plan) -> Endpoints {
    let nodes =
        plan.nodes.iter().map(|node| endpoint(&root.join(&node.name), &node.config, node.p2p, node.peer));
    describe(&plan.genesis, nodes.collect())
}

fn endpoint(folder: &Path, config: &Config, p2p: SocketAddr, peer: PeerName) -> Endpoint {
    Endpoint {
        name: config.name.clone(),
        folder: folder.to_owned(),
        rpc: format!("http://{}", config.rpc.listen),
        ws: format!("ws://{}", config.rpc.listen),
        web: format!("http://{}", config.web.listen),
        getwork: Some(format!("http://{}", config.getwork.listen)),
        p2p,
        peer_id: peer.to_string(),
        token: None,
    }
}

fn describe(genesis: &Genesis, nodes: Vec<Endpoint>) -> Endpoints {
    let accounts = accounts::dev_accounts().into_iter().map(|(name, address)| FundedAccount {
        name,
        address: synod_types::address::format_address(&address),
    });
    Endpoints {
        chain_id: genesis.chain_id,
        genesis_hash: genesis.hash().to_string(),
        ordering: genesis.ordering.name().to_owned(),
        nodes,
        accounts: accounts.collect(),
    }
}

/// An error with the file's path.
pub(crate) fn file_error(path: &Path, source: std::io::Error) -> TestnetError {
    TestnetError::File { path: path.to_owned(), source }
}

pub(crate) fn read_json<T: DeserializeOwned>(path: &Path) -> Result<T, TestnetError> {
    let text = std::fs::read_to_string(path).map_err(|source| file_error(path, source))?;
    serde_json::from_str(&text)
        .map_err(|error| TestnetError::Damaged { path: path.to_owned(), problem: error.to_string() })
}

pub(crate) fn write_json<T: Serialize>(path: &Path, value: &T) -> Result<(), TestnetError> {
    let mut text = serde_json::to_string_pretty(value).expect("our files always serialize");
    text.push('\n');
    write_text(path, &text)
}

/// Writes a file whole, so that a reader never sees half of it.
pub(crate) fn write_text(path: &Path, text: &str) -> Result<(), TestnetError> {
    write_public(path, text.as_bytes(), Existing::Replace).map_err(|source| file_error(path, source))
}

/// Removes a file or a folder, if it is there.
pub(crate) fn remove(path: &Path) -> Result<(), TestnetError> {
    let result = if path.is_dir() { std::fs::remove_dir_all(path) } else { std::fs::remove_file(path) };
    match result {
        Err(source) if source.kind() != std::io::ErrorKind::NotFound => Err(file_error(path, source)),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options() -> Options {
        Options {
            ordering: synod_types::genesis::Ordering::Pow,
            nodes: 2,
            mining_threads: 0,
            seed: Some(3),
            rpc_port: 37_545,
            p2p_port: 37_600,
            web_port: 37_700,
            getwork_port: 37_800,
            ..crate::plan::tests::options()
        }
    }

    #[test]
    fn endpoints_that_are_lost_are_written_anew() {
        let root = tempfile::tempdir().expect("a folder");
        let folder = Folder::lock(root.path()).expect("free");
        assert!(matches!(folder.endpoints(), Err(TestnetError::NoNetwork(_))));
        let options = options();
        let plan = Plan::new(&options).expect("free ports");
        let written = folder.write(&plan, &options).expect("written");
        let path = root.path().join("endpoints.json");
        for spoil in [None, Some("{\"nodes\": 5")] {
            std::fs::remove_file(&path).expect("there");
            if let Some(text) = spoil {
                std::fs::write(&path, text).expect("written");
            }
            assert_eq!(folder.endpoints().expect("from the nodes' folders"), written);
            assert_eq!(read_endpoints(root.path()).expect("written again"), written);
        }
        folder.clear().expect("deleted");
        assert!(!folder.has_network() && !root.path().join("node1").exists());
    }

    fn made(root: &Path) -> (Folder, Endpoints) {
        let folder = Folder::lock(root).expect("free");
        let options = options();
        let endpoints = folder.write(&Plan::new(&options).expect("free ports"), &options).expect("written");
        (folder, endpoints)
    }

    #[test]
    fn a_copy_names_the_nodes_in_it() {
        let first = tempfile::tempdir().expect("a folder");
        let copy = tempfile::tempdir().expect("a folder");
        let (folder, endpoints) = made(first.path());
        for file in ["endpoints.json", "network.json"] {
            std::fs::copy(first.path().join(file), copy.path().join(file)).expect("copied");
        }
        let copied = read_endpoints(copy.path()).expect("whole");
        assert_eq!(copied.nodes[1].folder, copy.path().join("node1"));
        assert_eq!(endpoints.nodes[1].folder, first.path().join("node1"));

        // The proxy of the folder that was copied is not the copy's.
        let control = Some(SocketAddr::from(([127, 0, 0, 1], 9)));
        let network = folder.network().expect("whole");
        let network =
            Network { proxy_control: control, proxy_root: Some(first.path().to_owned()), ..network };
        assert_eq!((network.proxy(first.path()), network.proxy(copy.path())), (control, None));
        assert_eq!(
            Network { proxy_root: None, ..network }.proxy(copy.path()),
            control,
            "of an older version"
        );
    }

    #[test]
    fn what_was_half_made_or_half_deleted_is_cleared_and_a_chain_is_not() {
        let root = tempfile::tempdir().expect("a folder");
        let (folder, _) = made(root.path());
        std::fs::remove_file(root.path().join("network.json")).expect("there");
        let blocks = root.path().join("node1/blocks");
        std::fs::create_dir(&blocks).expect("made");
        assert!(matches!(folder.clear_leftovers(), Err(TestnetError::Damaged { .. })));
        assert!(blocks.exists());
        std::fs::write(root.path().join(DELETED_FILE), "").expect("written");
        folder.clear_leftovers().expect("its deletion goes on");
        assert!(!root.path().join("node0").exists() && !root.path().join(DELETED_FILE).exists());

        drop(folder);
        let (folder, _) = made(root.path());
        std::fs::remove_file(root.path().join("network.json")).expect("there");
        folder.clear_leftovers().expect("no node ever ran");
        assert!(!root.path().join("node0").exists());
    }
}
