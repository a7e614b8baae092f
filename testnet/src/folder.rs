//! Manages the directory of a local test network, including the two JSON files that describe the network.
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
//!   gateway/         the files of the gateway of `--test-controls`
//!   node0/ node1/ …  the nodes' data directories
//! ```

use std::collections::BTreeSet;
use std::fs::{File, OpenOptions, TryLockError};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use synod_api::client::{Credentials, Url, UrlError};
use synod_files::listing;
use synod_files::write::{Existing, write_private, write_public};
use synod_network::PeerName;
use synod_node::config::{Config, ConfigError};
use synod_node::driver::begin_seat;
use synod_node::test_network::{clock, controls};
use synod_node::{home, identity};
use synod_types::{Genesis, test_accounts};

use crate::error::TestnetError;
use crate::plan::{Link, MOST_NODES, NodePlan, Options, Plan, peer_address};
use crate::ports::{self, Ports};
use crate::{atomic_replace, node_pid};

/// The timeout for acquiring the network's lock while another command holds it.
const TIMEOUT: Duration = Duration::from_secs(20);
const POLL: Duration = Duration::from_millis(20);
/// The name of the marker file that exists while the network is being deleted.
const DELETED_FILE: &str = "deleted";
/// The name of the directory that holds the network's snapshots.
pub(crate) const SNAPSHOTS: &str = "snapshots";
/// The name of the directory of the test controls' gateway.
pub(crate) const GATEWAY: &str = "gateway";
/// The name of the file with the id that the gateway reports for the chain since its last reset.
pub(crate) const INSTANCE_FILE: &str = "instance-id.json";

/// The contents of `endpoints.json`, a stable format that describes the test network to other programs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Endpoints {
    /// The chain's id.
    pub chain_id: u64,
    /// The genesis hash in hex, which identifies the network.
    pub genesis_hash: String,
    /// The consensus protocol set in the genesis. A committee may have switched protocols since.
    pub ordering: String,
    /// The name and addresses of each node.
    pub nodes: Vec<Endpoint>,
    /// The URL of the gateway that serves the test controls over HTTP and WebSocket, if the network has them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gateway: Option<String>,
    /// The funded accounts whose keys the wallet knows.
    pub accounts: Vec<FundedAccount>,
}

impl Endpoints {
    /// Returns true if the network uses proof of work.
    pub fn has_miners(&self) -> bool {
        self.ordering == synod_types::genesis::Ordering::Pow.name()
    }
}

/// One node's entry in `endpoints.json`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Endpoint {
    /// The node's name, such as `node0`.
    pub name: String,
    /// The node's data directory.
    pub folder: PathBuf,
    /// The URL of JSON-RPC over HTTP.
    pub rpc: String,
    /// The URL of JSON-RPC over WebSocket.
    pub ws: String,
    /// The URL of metrics and health checks.
    pub web: String,
    /// The URL for `getwork` miners. It is absent in networks created by older releases.
    #[serde(default)]
    pub getwork: Option<String>,
    /// The address on which the node accepts peer connections.
    pub p2p: SocketAddr,
    /// The node's libp2p peer id.
    pub peer_id: String,
    /// The RPC token to present to the node. It is never written to the file.
    #[serde(skip)]
    pub token: Option<Credentials>,
}

impl Endpoint {
    /// Parses one of the node's URLs, and attaches the node's RPC token if there is one.
    ///
    /// # Errors
    /// Fails if the URL is invalid.
    pub fn with_token(&self, url: &str) -> Result<Url, UrlError> {
        Ok(self.token.iter().cloned().fold(Url::parse(url)?, Url::with_credentials))
    }

    /// Reads the node's configuration, ignoring this process's environment variables.
    ///
    /// # Errors
    /// Fails if the node's `node.toml` cannot be read.
    pub fn settings(&self) -> Result<Config, ConfigError> {
        Config::read_with_env(&self.folder.join("node.toml"), |_| None)
    }
}

/// A test account that the genesis funds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FundedAccount {
    /// The account's name, such as `dev0`.
    pub name: String,
    /// The account's checksummed address.
    pub address: String,
}

/// The contents of `network.json`: the test network's options and the state of its fault proxy.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Network {
    /// The options with which the network was created.
    pub options: Options,
    /// The peer links that pass through the fault proxy.
    pub links: Vec<Link>,
    /// The fault proxy's control address, while the proxy is running.
    pub proxy_control: Option<SocketAddr>,
    /// The test network directory for which the fault-injection proxy was started. If the directory is
    /// copied, this path no longer matches, so the copied network does not control the original's proxy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proxy_root: Option<PathBuf>,
    /// The ports that the user has written into a `node.toml`. They do not return to the default numbering.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub edited_ports: BTreeSet<u16>,
}

impl Network {
    /// Returns the fault proxy's control address, if a proxy was started for the network in `root`.
    pub fn proxy(&self, root: &Path) -> Option<SocketAddr> {
        let is_own = self
            .proxy_root
            .as_deref()
            .is_none_or(|proxied| node_pid::file_identity(proxied) == node_pid::file_identity(root));
        if is_own { self.proxy_control } else { None }
    }
}

/// A test network's directory, locked for exclusive use by one command.
#[derive(Debug)]
pub struct Folder {
    root: PathBuf,
    _lock: File,
}

impl Folder {
    /// Locks the directory `root`, creating it if needed. If another command holds the lock, waits for a
    /// while, so that two concurrent `up` commands both succeed.
    ///
    /// # Errors
    /// Fails with [`TestnetError::Busy`] if the wait times out.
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
                Err(TryLockError::WouldBlock) if begun.elapsed() < TIMEOUT => std::thread::sleep(POLL),
                Err(TryLockError::WouldBlock) => return Err(TestnetError::Busy(root.to_owned())),
                Err(TryLockError::Error(source)) => return Err(file_error(&path, source)),
            }
        }
    }

    /// Returns the path of the network's directory.
    pub fn root(&self) -> &Path {
        &self.root
    }

    /// Returns true if the directory contains a fully created network.
    pub fn has_network(&self) -> bool {
        self.root.join("network.json").exists()
    }

    /// Returns true if the directory has been moved or copied since its nodes were started.
    pub(crate) fn has_moved(&self) -> bool {
        let written = read_json::<Endpoints>(&self.root.join("endpoints.json")).ok();
        let first = written.as_ref().and_then(|written| written.nodes.first()?.folder.parent());
        first.is_some_and(|root| node_pid::file_identity(root) != node_pid::file_identity(&self.root))
    }

    /// Removes the files of a test network whose creation or deletion was interrupted. To avoid destroying a
    /// chain by accident, snapshots and nodes with stored blocks are removed only if [`Folder::clear`] had already begun to
    /// delete the network.
    ///
    /// # Errors
    /// Fails with [`TestnetError::Damaged`] if a chain exists but `network.json` is missing.
    pub fn clear_leftovers(&self) -> Result<(), TestnetError> {
        let has_chain = self.node_folders().iter().any(|folder| folder.join("blocks").exists());
        if (has_chain || self.has_snapshots()) && !self.root.join(DELETED_FILE).exists() {
            let problem = "it is missing, although the network has a chain or snapshots".to_owned();
            return Err(TestnetError::Damaged { path: self.root.join("network.json"), problem });
        }
        self.clear()
    }

    pub(crate) fn has_snapshots(&self) -> bool {
        listing::read_dir(self.root.join(SNAPSHOTS)).is_ok_and(|mut entries| entries.next().is_some())
    }

    /// Writes all files of a planned network.
    ///
    /// # Errors
    /// Fails with [`TestnetError::File`] if a file cannot be written.
    pub fn write(&self, plan: &Plan, options: &Options) -> Result<Endpoints, TestnetError> {
        let genesis_json = plan.genesis.to_json();
        write_text(&self.root.join(home::GENESIS_FILE), &genesis_json)?;
        // Writing a node is mostly waiting for syncs, which the file system can combine if they are concurrent.
        std::thread::scope(|scope| {
            let writers: Vec<_> =
                plan.nodes.iter().map(|node| scope.spawn(|| self.write_node(&genesis_json, node))).collect();
            writers.into_iter().try_for_each(|writer| writer.join().expect("writing does not panic"))
        })?;
        let endpoints = endpoints(&self.root, plan);
        write_json(&self.root.join("endpoints.json"), &endpoints)?;
        // Written last: a network exists once this file does.
        self.write_network(&Network {
            options: options.clone(),
            links: plan.links.clone(),
            proxy_control: None,
            proxy_root: None,
            edited_ports: BTreeSet::new(),
        })?;
        Ok(endpoints)
    }

    fn write_node(&self, genesis_json: &str, node: &NodePlan) -> Result<(), TestnetError> {
        let damaged = |path: &Path, error: &dyn std::fmt::Display| TestnetError::Damaged {
            path: path.to_owned(),
            problem: error.to_string(),
        };
        let folder = self.root.join(&node.name);
        std::fs::create_dir_all(folder.join("logs")).map_err(|source| file_error(&folder, source))?;
        write_text(&folder.join(home::GENESIS_FILE), genesis_json)?;
        write_text(&folder.join("node.toml"), &node.config.to_toml())?;
        let key = folder.join(identity::NODE_KEY_FILE);
        identity::write_plain(&key, &node.key_seed).map_err(|error| damaged(&key, &error))?;
        if let Some(secret) = node.test_secret {
            let path = folder.join(controls::SECRET_FILE);
            write_private(&path, secret.to_string().as_bytes(), Existing::Replace)
                .map_err(|source| file_error(&path, source))?;
        }
        if let Some(seed) = &node.validator_seed {
            let key = folder.join(identity::VALIDATOR_KEY_FILE);
            identity::write_plain(&key, seed).map_err(|error| damaged(&key, &error))?;
            begin_seat(&folder, &synod_types::SecretKey::from_seed(seed).public())
                .map_err(|error| damaged(&folder.join("votes"), &error))?;
        }
        Ok(())
    }

    /// Creates the data directory of an additional node, and adds the node to `endpoints.json`.
    ///
    /// # Errors
    /// Fails if the network has too many nodes, no ports are free, or a file cannot be read or written.
    pub fn add_node(&self) -> Result<Endpoint, TestnetError> {
        let network = self.network()?;
        let mut known = self.endpoints()?;
        let genesis = read_genesis(&self.root)?;
        let peers = known.nodes.iter().map(|node| peer_address(node.p2p, &node.peer_id)).collect();
        // Reserve the ports of stopped nodes and proxy links, which would otherwise appear free.
        let mut reserved = Ports::default();
        let links = network.links.iter().map(|link| link.listen);
        for address in known.nodes.iter().flat_map(ports::of_node).flatten().chain(links) {
            reserved.reserve_exact(address);
        }
        let node = NodePlan::joining(&network.options, &genesis, known.nodes.len(), peers)?;
        // A data directory that `endpoints.json` does not list is left over from an interrupted attempt.
        remove(&self.root.join(&node.name))?;
        self.write_node(&genesis.to_json(), &node)?;
        let endpoint = endpoint(&self.root.join(&node.name), &node.config, node.p2p, node.peer);
        known.nodes.push(endpoint.clone());
        write_json(&self.root.join("endpoints.json"), &known)?;
        Ok(endpoint)
    }

    /// Replaces `network.json`.
    ///
    /// # Errors
    /// Fails with [`TestnetError::File`] if the file cannot be written.
    pub fn write_network(&self, network: &Network) -> Result<(), TestnetError> {
        write_json(&self.root.join("network.json"), network)
    }

    /// Reads `network.json`.
    ///
    /// # Errors
    /// Fails if the file is missing ([`TestnetError::NoNetwork`]) or damaged.
    pub fn network(&self) -> Result<Network, TestnetError> {
        Self::read_network(&self.root)
    }

    /// Reads `network.json` in `root` without taking the network's lock.
    ///
    /// # Errors
    /// Fails if the file is missing ([`TestnetError::NoNetwork`]) or damaged.
    pub fn read_network(root: &Path) -> Result<Network, TestnetError> {
        let path = root.join("network.json");
        if !path.exists() {
            return Err(TestnetError::NoNetwork(root.to_owned()));
        }
        read_json(&path)
    }

    /// Reads `endpoints.json`. If the file is missing or damaged, rebuilds it from the nodes' data
    /// directories.
    ///
    /// # Errors
    /// Fails if there is no network ([`TestnetError::NoNetwork`]), or if a data directory is damaged.
    pub fn endpoints(&self) -> Result<Endpoints, TestnetError> {
        match read_endpoints(&self.root) {
            Err(TestnetError::NoNetwork(_) | TestnetError::Damaged { .. }) if self.has_network() => {
                let endpoints = self.rebuild_endpoints()?;
                write_json(&self.root.join("endpoints.json"), &endpoints)?;
                Ok(endpoints)
            }
            read => read,
        }
    }

    /// Writes `endpoints.json` if its contents have changed.
    ///
    /// # Errors
    /// Fails with [`TestnetError::File`] if the file cannot be written.
    pub fn write_endpoints(&self, endpoints: &Endpoints) -> Result<(), TestnetError> {
        let path = self.root.join("endpoints.json");
        let written: Option<Endpoints> = read_json(&path).ok();
        if written.as_ref() == Some(endpoints) { Ok(()) } else { write_json(&path, endpoints) }
    }

    fn rebuild_endpoints(&self) -> Result<Endpoints, TestnetError> {
        let damaged = |path: &Path, problem: String| TestnetError::Damaged { path: path.to_owned(), problem };
        let genesis = read_genesis(&self.root)?;
        let mut nodes = Vec::new();
        for folder in self.node_folders() {
            let config = Config::read_with_env(&folder.join("node.toml"), |_| None)
                .map_err(|error| damaged(&folder, error.to_string()))?;
            if !identity::KeyPaths::of_folder(&folder).identity_key().exists() {
                return Err(damaged(&folder, "it has no node.key".to_owned()));
            }
            let key = identity::open(&folder, genesis.testnet, &[0; 32], None)
                .map_err(|error| damaged(&folder, error.to_string()))?;
            let p2p = *config.p2p.listen.first().ok_or_else(|| damaged(&folder, "p2p.listen".to_owned()))?;
            nodes.push(endpoint(&folder, &config, p2p, PeerName::from_bytes(key.public().0)));
        }
        Ok(endpoints_from_genesis(&genesis, nodes))
    }

    /// Returns the nodes' data directories, ordered by node number.
    fn node_folders(&self) -> Vec<PathBuf> {
        let folders = (0..MOST_NODES).map(|index| self.root.join(format!("node{index}")));
        folders.filter(|folder| folder.is_dir()).collect()
    }

    /// Returns the test network's nodes, even if `endpoints.json` cannot be read or rebuilt. In that case,
    /// the nodes are found by their data directories, and have no network addresses.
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

    /// Deletes the network's files and snapshots. The nodes must be stopped. If the deletion is interrupted,
    /// the next `up` completes it.
    ///
    /// # Errors
    /// Fails with [`TestnetError::File`] if a file cannot be removed.
    pub fn clear(&self) -> Result<(), TestnetError> {
        let deleted = self.root.join(DELETED_FILE);
        write_text(&deleted, "")?;
        remove(&self.root.join("network.json"))?;
        // Remove these only after `network.json`, because until then an interrupted restore must remain
        // reversible.
        atomic_replace::remove_temporary_files(&self.root)?;
        for folder in self.node_folders() {
            remove(&folder)?;
        }
        for name in ["endpoints.json", home::GENESIS_FILE, clock::FILE, SNAPSHOTS, GATEWAY, INSTANCE_FILE] {
            remove(&self.root.join(name))?;
        }
        remove(&deleted)
    }
}

/// Reads `endpoints.json` in `root` without taking the network's lock.
///
/// # Errors
/// Fails if the file is missing ([`TestnetError::NoNetwork`]) or damaged.
pub fn read_endpoints(root: &Path) -> Result<Endpoints, TestnetError> {
    let path = root.join("endpoints.json");
    if !path.exists() {
        return Err(TestnetError::NoNetwork(root.to_owned()));
    }
    let mut endpoints: Endpoints = read_json(&path)?;
    // The directory may have been moved or copied since the file was written, so ignore the stored paths.
    for node in &mut endpoints.nodes {
        node.folder = root.join(&node.name);
    }
    Ok(endpoints)
}

/// Reads the genesis of the network in `root`.
pub(crate) fn read_genesis(root: &Path) -> Result<Genesis, TestnetError> {
    home::read_genesis(root)
        .map_err(|error| TestnetError::Damaged { path: root.to_owned(), problem: error.to_string() })
}

fn endpoints(root: &Path, plan: &Plan) -> Endpoints {
    let nodes =
        plan.nodes.iter().map(|node| endpoint(&root.join(&node.name), &node.config, node.p2p, node.peer));
    endpoints_from_genesis(&plan.genesis, nodes.collect())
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

fn endpoints_from_genesis(genesis: &Genesis, nodes: Vec<Endpoint>) -> Endpoints {
    let accounts = test_accounts::dev_accounts().into_iter().map(|(name, address)| FundedAccount {
        name,
        address: synod_types::address::format_address(&address),
    });
    Endpoints {
        chain_id: genesis.chain_id,
        genesis_hash: genesis.hash().to_string(),
        ordering: genesis.ordering.name().to_owned(),
        nodes,
        gateway: None,
        accounts: accounts.collect(),
    }
}

/// Wraps an I/O error together with the path of the affected file.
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

/// Writes a file atomically, so that a reader never sees partial content.
pub(crate) fn write_text(path: &Path, text: &str) -> Result<(), TestnetError> {
    write_public(path, text.as_bytes(), Existing::Replace).map_err(|source| file_error(path, source))
}

/// Removes a file or a directory tree, if it exists.
pub(crate) fn remove(path: &Path) -> Result<(), TestnetError> {
    let result = if path.is_dir() { std::fs::remove_dir_all(path) } else { std::fs::remove_file(path) };
    match result {
        Err(source) if source.kind() != std::io::ErrorKind::NotFound => Err(file_error(path, source)),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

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
    fn a_missing_or_corrupt_endpoints_file_is_rebuilt() {
        let root = tempfile::tempdir().expect("a folder");
        let folder = Folder::lock(root.path()).expect("free");
        assert_matches!(folder.endpoints(), Err(TestnetError::NoNetwork(_)));
        let options = options();
        let plan = Plan::new(&options).expect("free ports");
        let written = folder.write(&plan, &options).expect("written");
        let path = root.path().join("endpoints.json");
        for spoil in [None, Some("{\"nodes\": 5")] {
            std::fs::remove_file(&path).expect("there");
            if let Some(text) = spoil {
                std::fs::write(&path, text).expect("written");
            }
            assert_eq!(folder.endpoints().expect("from the nodes' data directories"), written);
            assert_eq!(read_endpoints(root.path()).expect("written again"), written);
        }
        folder.clear().expect("deleted");
        assert!(!folder.has_network() && !root.path().join("node1").exists());
    }

    fn create_network_folder(root: &Path) -> (Folder, Endpoints) {
        let folder = Folder::lock(root).expect("free");
        let options = options();
        let endpoints = folder.write(&Plan::new(&options).expect("free ports"), &options).expect("written");
        (folder, endpoints)
    }

    #[test]
    fn a_copied_network_uses_its_own_node_directories_and_not_the_original_proxy() {
        let first = tempfile::tempdir().expect("a folder");
        let copy = tempfile::tempdir().expect("a folder");
        let (folder, endpoints) = create_network_folder(first.path());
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
    fn leftovers_of_interrupted_creation_or_deletion_are_cleared_but_chain_data_is_kept() {
        let root = tempfile::tempdir().expect("a folder");
        let (folder, _) = create_network_folder(root.path());
        std::fs::remove_file(root.path().join("network.json")).expect("there");
        let blocks = root.path().join("node1/blocks");
        std::fs::create_dir(&blocks).expect("made");
        assert_matches!(folder.clear_leftovers(), Err(TestnetError::Damaged { .. }));
        assert!(blocks.exists());
        std::fs::write(root.path().join(DELETED_FILE), "").expect("written");
        folder.clear_leftovers().expect("its deletion goes on");
        assert!(!root.path().join("node0").exists() && !root.path().join(DELETED_FILE).exists());

        drop(folder);
        let (folder, _) = create_network_folder(root.path());
        std::fs::remove_file(root.path().join("network.json")).expect("there");
        let snapshot = root.path().join("snapshots/deployed");
        std::fs::create_dir_all(&snapshot).expect("made");
        assert_matches!(folder.clear_leftovers(), Err(TestnetError::Damaged { .. }));
        std::fs::remove_dir(&snapshot).expect("kept");
        folder.clear_leftovers().expect("no node ever ran");
        assert!(!root.path().join("node0").exists());
    }
}
