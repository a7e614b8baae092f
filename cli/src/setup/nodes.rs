//! Creates the data directories of new nodes, with their keys and configuration files.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::str::FromStr;

use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::write::{Existing, write_private, write_public};
use synod_network::{Endpoint, PeerAddress};
use synod_node::config::{Config, Settings};
use synod_node::home::GENESIS_FILE;
use synod_types::{Genesis, PublicKey};
use synod_wallet::home::create_private_directory;
use synod_wallet::names::{Name, NameError};

use super::keys::{KEY_FILES, NodeKeys};
use crate::client::local_address::local_url;
use crate::output::shell_quote;
use crate::settings::{SettingsOptions, parse_new_name};
use crate::wallet::password::{Password, PasswordSource};

/// The default port for peer-to-peer connections.
pub(crate) const PEER_PORT: u16 = 30300;
/// The name of a node's configuration file.
pub(crate) const CONFIG_FILE: &str = "node.toml";

/// A new node's name and public address, parsed from `NAME=IP:PORT`.
#[derive(Debug, Clone)]
pub(crate) struct NodeAddress {
    name: Name,
    address: Endpoint,
}

impl FromStr for NodeAddress {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (name, address) =
            text.split_once('=').ok_or("write NAME=IP:PORT, for example paris=203.0.113.5:30300")?;
        let name = name.parse().map_err(|error: NameError| error.to_string())?;
        let address = address.parse().map_err(|_| {
            format!(
                "{address:?} is not an address with a port, such as 203.0.113.5:30300 or paris.example:30300"
            )
        })?;
        Ok(Self { name, address })
    }
}

/// The nodes that `synod init` will create, with their names, directories and addresses. Their configurations
/// have not been built yet.
pub(crate) struct Nodes {
    root: PathBuf,
    planned: Vec<PlannedNode>,
    /// The keys of each planned node. Empty until `with_keys` is called.
    keys: Vec<NodeKeys>,
}

struct PlannedNode {
    name: String,
    folder: PathBuf,
    listen: Vec<SocketAddr>,
    /// The address at which peers reach the node, if known.
    address: Option<Endpoint>,
    /// The number of previously planned nodes on the same machine. The node's RPC and web ports are offset by
    /// this number.
    neighbours: u16,
}

/// Fully configured nodes whose files are ready to be written.
pub(crate) struct Configured {
    root: PathBuf,
    nodes: Vec<(PlannedNode, Config, NodeKeys)>,
}

/// A summary of a node whose data directory has been created.
#[derive(Debug, Serialize)]
pub(crate) struct MadeNode {
    pub(crate) name: String,
    pub(crate) folder: String,
    pub(crate) config: String,
    pub(crate) peer_id: String,
    /// The node's validator public key, on a committee network.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) validator_key: Option<PublicKey>,
    address: Option<String>,
    #[serde(skip)]
    port: u16,
}

impl MadeNode {
    /// Returns the node's peer multiaddress, with the placeholder `ADDRESS` if its IP address is unknown.
    pub(crate) fn shown_address(&self) -> String {
        self.address.clone().unwrap_or_else(|| format!("/ip4/ADDRESS/tcp/{}/p2p/{}", self.port, self.peer_id))
    }
}

impl Nodes {
    /// Plans one subdirectory of `root` for each named node. If no nodes are named, plans a single node in
    /// `root` itself.
    pub(crate) fn plan(
        root: &Path,
        named: &[NodeAddress],
        settings: &SettingsOptions,
        address: Option<Endpoint>,
    ) -> Self {
        let mut planned: Vec<PlannedNode> = Vec::new();
        for NodeAddress { name, address } in named {
            let beside = planned
                .iter()
                .filter(|node| node.address.as_ref().is_some_and(|other| is_same_host(other, address)));
            planned.push(PlannedNode {
                name: name.to_string(),
                folder: root.join(name.as_ref()),
                listen: listen_addresses_for(address),
                neighbours: u16::try_from(beside.count()).unwrap_or(u16::MAX),
                address: Some(address.clone()),
            });
        }
        if planned.is_empty() {
            let listen = match settings.p2p_listen.as_slice() {
                [] => address.as_ref().map_or_else(|| all_interfaces(PEER_PORT), listen_addresses_for),
                given => given.to_vec(),
            };
            let stem = root.file_name().and_then(|name| name.to_str()).unwrap_or("synod");
            planned.push(PlannedNode {
                name: settings.name.clone().unwrap_or_else(|| stem.to_owned()),
                folder: root.to_owned(),
                address: address.or_else(|| {
                    let real = listen.iter().copied().find(|address| !address.ip().is_unspecified());
                    real.map(Endpoint::from)
                }),
                listen,
                neighbours: 0,
            });
        }
        Self { root: root.to_owned(), planned, keys: Vec::new() }
    }

    /// Generates the nodes' keys, or opens the keys already in a member's data directory.
    ///
    /// # Errors
    /// Fails if the system's random number generator is unavailable, or if the password is wrong.
    pub(crate) fn with_keys(mut self, votes: bool, password: &PasswordSource) -> Outcome<Self> {
        let waiting = match self.planned.as_slice() {
            [only] if votes => NodeKeys::load_existing(&only.folder, password)?,
            _ => None,
        };
        self.keys = match waiting {
            Some(keys) => vec![keys],
            None => self.planned.iter().map(|_| NodeKeys::generate(votes)).collect::<Outcome<_>>()?,
        };
        Ok(self)
    }

    /// Returns the name and validator public key of each node that has such a key.
    pub(crate) fn voters(&self) -> impl Iterator<Item = (&str, PublicKey)> {
        let all = self.planned.iter().zip(&self.keys);
        all.filter_map(|(node, keys)| Some((node.name.as_str(), keys.validator?)))
    }

    /// Returns the number of planned nodes.
    pub(crate) fn count(&self) -> usize {
        self.planned.len()
    }

    /// Builds and validates each node's configuration.
    ///
    /// # Errors
    /// Fails if the settings conflict.
    pub(crate) fn configure(self, settings: Settings, genesis: &Genesis) -> Outcome<Configured> {
        let mut nodes: Vec<(PlannedNode, Config, NodeKeys)> = Vec::with_capacity(self.planned.len());
        for (node, keys) in self.planned.into_iter().zip(self.keys) {
            if nodes.iter().any(|(other, ..)| {
                other.folder == node.folder || other.address == node.address && node.address.is_some()
            }) {
                return Err(Failure::usage(
                    codes::NODE_TWICE,
                    format!("--node {}: another node has the same name or address", node.name),
                ));
            }
            keys.check_journal(&node.folder, genesis)?;
            parse_new_name(&node.name).map_err(|problem| {
                Failure::usage(codes::BAD_NAME, problem).hint("choose a name with --name")
            })?;
            let mut config = Config::default();
            if genesis.ordering.has_committee() {
                config.committee.heartbeat = synod_node::config::CommitteeConfig::NEW_HEARTBEAT;
            }
            config.rpc.listen.set_port(config.rpc.listen.port().saturating_add(node.neighbours));
            config.web.listen.set_port(config.web.listen.port().saturating_add(node.neighbours));
            let node_addresses =
                if settings.announce.is_empty() { node.announced_addresses() } else { Vec::new() };
            config.apply(Settings {
                name: Some(node.name.clone()),
                p2p: node.listen.clone(),
                announce: [settings.announce.clone(), node_addresses].concat(),
                ..settings.clone()
            });
            if config.getwork.enabled {
                config.apply_password(std::env::var("SYNOD_GETWORK_PASSWORD").ok());
            }
            let refused =
                |error: synod_node::config::ConfigError| Failure::usage(codes::CONFIG, error.to_string());
            config.check().map_err(refused)?;
            config.check_with(genesis).map_err(refused)?;
            nodes.push((node, config, keys));
        }
        Ok(Configured { root: self.root, nodes })
    }
}

impl PlannedNode {
    /// Returns the public address that the node must announce, if it differs from the listen addresses.
    fn announced_addresses(&self) -> Vec<String> {
        let is_heard = |socket: &SocketAddr| self.listen.contains(socket);
        match &self.address {
            Some(address) => match address.socket() {
                Some(socket) if is_heard(&socket) => Vec::new(),
                Some(socket) => vec![socket.to_string()],
                None => vec![format!("{}:{}", address.host_name().unwrap_or_default(), address.port())],
            },
            None => Vec::new(),
        }
    }
}

impl Configured {
    /// Checks that creating the nodes' data directories would not overwrite any file.
    ///
    /// # Errors
    /// Fails if any file to be written already exists.
    pub(crate) fn require_unused_directories(&self) -> Outcome<()> {
        let mut folders = self.nodes.iter().map(|(node, ..)| &node.folder).chain([&self.root]);
        if let Some(folder) = folders.find(|folder| holds_node(folder)) {
            let config = shell_quote(folder.join(CONFIG_FILE).display());
            let message = format!("{} already holds a node, so nothing was changed", folder.display());
            return Err(Failure::failed(codes::EXISTS, message).hint(format!(
                "start it with `synod node --config {config}`; for another node or network, choose another directory"
            )));
        }
        let files = self.nodes.iter().flat_map(|(node, _, keys)| {
            let keys = if keys.are_fresh() { &KEY_FILES[..] } else { &[] };
            keys.iter().chain(&[GENESIS_FILE, CONFIG_FILE]).map(|file| node.folder.join(file))
        });
        match files.chain([self.genesis_file()]).find(|path| path.exists()) {
            Some(path) => Err(already_exists_failure(&path)),
            None => Ok(()),
        }
    }

    /// Returns the description of the keys that appears in the password prompt.
    pub(crate) fn key_description(&self) -> &'static str {
        if self.nodes.len() == 1 { "the node's key" } else { "the nodes' keys" }
    }

    /// Returns true if there are new keys to encrypt. Reused keys already have a password.
    pub(crate) fn need_password(&self) -> bool {
        self.nodes.iter().any(|(_, _, keys)| keys.are_fresh())
    }

    pub(crate) fn any_node_mines(&self) -> bool {
        self.nodes.iter().any(|(_, config, _)| config.mining.enabled)
    }

    /// Returns the data directory and RPC URL of the node that will run on this machine, if that is known: the
    /// only node, or else the first node with a loopback address.
    pub(crate) fn local_node(&self) -> Option<(&Path, String)> {
        let is_local = |node: &PlannedNode| {
            self.nodes.len() == 1 || node.listen.iter().any(|address| address.ip().is_loopback())
        };
        let (node, config, _) = self.nodes.iter().find(|(node, ..)| is_local(node))?;
        Some((&node.folder, local_url(config.rpc.listen)))
    }

    /// Returns the path of the network's genesis file.
    pub(crate) fn genesis_file(&self) -> PathBuf {
        self.root.join(GENESIS_FILE)
    }

    /// Writes each node's encrypted keys, configuration and genesis. Returns the created nodes, and warnings
    /// for the operator.
    ///
    /// Each configuration lists the other nodes as peers. The genesis is written last, so that a node cannot
    /// start from an incomplete data directory.
    ///
    /// # Errors
    /// Fails on an I/O error, or if the system's random number generator is unavailable.
    pub(crate) fn write(
        &self,
        genesis: &Genesis,
        password: Option<&Password>,
    ) -> Outcome<(Vec<MadeNode>, Vec<String>)> {
        let mut made = Vec::new();
        let mut warnings = Vec::new();
        for (index, (node, config, keys)) in self.nodes.iter().enumerate() {
            let mut config = config.clone();
            config.p2p.peers.extend(self.other_peer_addresses(index));
            create_private_directory(&node.folder)?;
            keys.write(&node.folder, password)?;
            let write = |file: &str, text: String, is_secret: bool| {
                let path = node.folder.join(file);
                let write = if is_secret { write_private } else { write_public };
                write(&path, text.as_bytes(), Existing::Keep).map_err(|error| write_failure(&path, &error))
            };
            write(CONFIG_FILE, config.to_toml(), config.getwork.enabled)?;
            write(GENESIS_FILE, genesis.to_json() + "\n", false)?;
            if index == 0 {
                warnings.extend(config.warnings(genesis));
            }
            let name = keys.peer;
            made.push(MadeNode {
                name: config.name.clone(),
                folder: node.folder.display().to_string(),
                config: node.folder.join(CONFIG_FILE).display().to_string(),
                peer_id: name.to_string(),
                validator_key: keys.validator,
                address: node.address.clone().map(|place| PeerAddress::new(name, place).to_string()),
                port: node.listen.first().map_or(PEER_PORT, SocketAddr::port),
            });
        }
        let shared = self.genesis_file();
        if !shared.exists() {
            write_public(&shared, (genesis.to_json() + "\n").as_bytes(), Existing::Keep)
                .map_err(|error| write_failure(&shared, &error))?;
        }
        Ok((made, warnings))
    }

    fn other_peer_addresses(&self, own: usize) -> impl Iterator<Item = String> {
        let nodes = self.nodes.iter().enumerate().filter(move |(index, _)| *index != own);
        nodes.filter_map(|(_, (node, _, keys))| {
            node.address.clone().map(|place| PeerAddress::new(keys.peer, place).to_string())
        })
    }
}

/// Returns the listen addresses for a node that peers reach at `address`. A machine behind NAT cannot bind
/// its public address, so the node listens on all interfaces unless `address` is a loopback address.
fn listen_addresses_for(address: &Endpoint) -> Vec<SocketAddr> {
    match address.socket() {
        Some(socket) if socket.ip().is_loopback() => vec![socket],
        _ => all_interfaces(address.port()),
    }
}

/// Returns the IPv4 and IPv6 wildcard addresses for `port`.
pub(crate) fn all_interfaces(port: u16) -> Vec<SocketAddr> {
    vec![(Ipv4Addr::UNSPECIFIED, port).into(), (Ipv6Addr::UNSPECIFIED, port).into()]
}

/// Returns true if two endpoints are on the same host, so their nodes need different ports.
fn is_same_host(left: &Endpoint, right: &Endpoint) -> bool {
    let ip = |endpoint: &Endpoint| endpoint.socket().map(|socket| socket.ip());
    ip(left) == ip(right) && left.host_name() == right.host_name()
}

fn holds_node(folder: &Path) -> bool {
    folder.join(CONFIG_FILE).exists() && folder.join(GENESIS_FILE).exists()
}

fn already_exists_failure(path: &Path) -> Failure {
    Failure::failed(codes::EXISTS, format!("{} exists already and will not be replaced", path.display()))
        .hint("choose another directory; this one may hold keys or votes that cannot be replaced")
}

/// Converts an I/O error from creating the file at `path` into a user-facing error.
pub(crate) fn write_failure(path: &Path, error: &std::io::Error) -> Failure {
    if error.kind() == std::io::ErrorKind::AlreadyExists {
        already_exists_failure(path)
    } else {
        Failure::file(path, error)
    }
}
