//! Makes the new nodes' folders, with keys and configurations.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::str::FromStr;

use serde::Serialize;
use synod_files::write::{Existing, write_private, write_public};
use synod_node::config::{Config, Settings};
use synod_node::home::GENESIS_FILE;
use synod_node::network::{Endpoint, PeerAddress};
use synod_types::{Genesis, PublicKey};

use super::keys::{KEY_FILES, NodeKeys};
use crate::commands::settings::{SettingsOptions, new_name};
use crate::failure::{Failure, Outcome};
use crate::home::private_folder;
use crate::wallet::names::{Name, NameError};
use crate::wallet::password::{Password, PasswordSource};

/// The default port for peers.
pub(crate) const PEER_PORT: u16 = 30300;
/// The name of a node's configuration file.
pub(crate) const CONFIG_FILE: &str = "node.toml";

/// `NAME=IP:PORT`.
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

/// Nodes with a folder but no settings yet.
pub(crate) struct Nodes {
    root: PathBuf,
    planned: Vec<Planned>,
    /// The keys of all planned nodes; empty until they are made.
    keys: Vec<NodeKeys>,
}

struct Planned {
    name: String,
    folder: PathBuf,
    listen: Vec<SocketAddr>,
    /// The address at which others reach it, if known.
    address: Option<Endpoint>,
    /// The number of earlier nodes on the same machine, by which its ports are shifted.
    neighbours: u16,
}

/// Nodes that are ready to be written.
pub(crate) struct Configured {
    root: PathBuf,
    nodes: Vec<(Planned, Config, NodeKeys)>,
}

/// A node that was written.
#[derive(Debug, Serialize)]
pub(crate) struct MadeNode {
    pub(crate) name: String,
    pub(crate) folder: String,
    pub(crate) config: String,
    pub(crate) peer_id: String,
    /// The public key for its votes, under a committee.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) validator_key: Option<PublicKey>,
    address: Option<String>,
    #[serde(skip)]
    port: u16,
}

impl MadeNode {
    /// Its peer address, with the placeholder ADDRESS if that is unknown.
    pub(crate) fn shown_address(&self) -> String {
        self.address.clone().unwrap_or_else(|| format!("/ip4/ADDRESS/tcp/{}/p2p/{}", self.port, self.peer_id))
    }
}

impl Nodes {
    /// Plans the named nodes, each in a subfolder; without any, a single node in `root` itself.
    pub(crate) fn plan(
        root: &Path,
        named: &[NodeAddress],
        settings: &SettingsOptions,
        address: Option<Endpoint>,
    ) -> Self {
        let mut planned: Vec<Planned> = Vec::new();
        for NodeAddress { name, address } in named {
            let beside = planned
                .iter()
                .filter(|node| node.address.as_ref().is_some_and(|one| is_one_machine(one, address)));
            planned.push(Planned {
                name: name.to_string(),
                folder: root.join(name.as_ref()),
                listen: listen_for(address),
                neighbours: u16::try_from(beside.count()).unwrap_or(u16::MAX),
                address: Some(address.clone()),
            });
        }
        if planned.is_empty() {
            let listen = match settings.p2p_listen.as_slice() {
                [] => address.as_ref().map_or_else(|| all_interfaces(PEER_PORT), listen_for),
                given => given.to_vec(),
            };
            let stem = root.file_name().and_then(|name| name.to_str()).unwrap_or("synod");
            planned.push(Planned {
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

    /// Makes the nodes' keys, or opens those that a member's folder already has.
    ///
    /// # Errors
    /// When the system has no random bytes, or the password is wrong.
    pub(crate) fn with_keys(mut self, votes: bool, password: &PasswordSource) -> Outcome<Self> {
        let waiting = match self.planned.as_slice() {
            [only] if votes => NodeKeys::kept(&only.folder, password)?,
            _ => None,
        };
        self.keys = match waiting {
            Some(keys) => vec![keys],
            None => self.planned.iter().map(|_| NodeKeys::fresh(votes)).collect::<Outcome<_>>()?,
        };
        Ok(self)
    }

    /// The nodes that vote, with the public keys for their votes.
    pub(crate) fn voters(&self) -> impl Iterator<Item = (&str, PublicKey)> {
        let all = self.planned.iter().zip(&self.keys);
        all.filter_map(|(node, keys)| Some((node.name.as_str(), keys.validator?)))
    }

    /// The number of nodes.
    pub(crate) fn count(&self) -> usize {
        self.planned.len()
    }

    /// Makes each node's configuration.
    ///
    /// # Errors
    /// When settings contradict each other.
    pub(crate) fn configure(self, settings: Settings, genesis: &Genesis) -> Outcome<Configured> {
        let mut nodes: Vec<(Planned, Config, NodeKeys)> = Vec::with_capacity(self.planned.len());
        for (node, keys) in self.planned.into_iter().zip(self.keys) {
            if nodes.iter().any(|(other, ..)| {
                other.folder == node.folder || other.address == node.address && node.address.is_some()
            }) {
                return Err(Failure::usage(
                    "node_twice",
                    format!("--node {}: another node has the same name or address", node.name),
                ));
            }
            keys.check_journal(&node.folder, genesis)?;
            new_name(&node.name)
                .map_err(|problem| Failure::usage("bad_name", problem).hint("give one with --name"))?;
            let mut config = Config::default();
            // Earlier releases can join a network of the fork Cancun, and they refuse this setting.
            if genesis.ordering.has_committee() && genesis.fork != synod_types::ForkName::Cancun {
                config.committee.heartbeat = synod_node::config::CommitteeConfig::NEW_HEARTBEAT;
            }
            config.rpc.listen.set_port(config.rpc.listen.port().saturating_add(node.neighbours));
            config.web.listen.set_port(config.web.listen.port().saturating_add(node.neighbours));
            let told = if settings.announce.is_empty() { node.announced() } else { Vec::new() };
            config.apply(Settings {
                name: Some(node.name.clone()),
                p2p: node.listen.clone(),
                announce: [settings.announce.clone(), told].concat(),
                ..settings.clone()
            });
            if config.getwork.enabled {
                config.apply_password(std::env::var("SYNOD_GETWORK_PASSWORD").ok());
            }
            let refused =
                |error: synod_node::config::ConfigError| Failure::usage("config", error.to_string());
            config.check().map_err(refused)?;
            config.check_with(genesis).map_err(refused)?;
            nodes.push((node, config, keys));
        }
        Ok(Configured { root: self.root, nodes })
    }
}

impl Planned {
    /// The address that a node announces, if others do not reach it at the one where it listens.
    fn announced(&self) -> Vec<String> {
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
    /// Refuses to go on if a file to write exists already.
    ///
    /// # Errors
    /// When one exists.
    pub(crate) fn demand_free(&self) -> Outcome<()> {
        let files = self.nodes.iter().flat_map(|(node, _, keys)| {
            let keys = if keys.are_fresh() { &KEY_FILES[..] } else { &[] };
            keys.iter().chain(&[GENESIS_FILE, CONFIG_FILE]).map(|file| node.folder.join(file))
        });
        match files.chain([self.genesis_file()]).find(|path| path.exists()) {
            Some(path) => Err(exists(&path)),
            None => Ok(()),
        }
    }

    /// The keys that the password protects, for the prompt.
    pub(crate) fn whose(&self) -> &'static str {
        if self.nodes.len() == 1 { "the node's key" } else { "the nodes' keys" }
    }

    /// Whether there are new keys to seal; existing ones have their password already.
    pub(crate) fn need_password(&self) -> bool {
        self.nodes.iter().any(|(_, _, keys)| keys.are_fresh())
    }

    /// Whether the nodes mine.
    pub(crate) fn mine(&self) -> bool {
        self.nodes.iter().any(|(_, config, _)| config.mining.enabled)
    }

    /// The network's genesis document.
    pub(crate) fn genesis_file(&self) -> PathBuf {
        self.root.join(GENESIS_FILE)
    }

    /// Seals the keys, and writes all files. Each configuration lists the other nodes as peers. Also returns warnings
    /// for the operator. The genesis is the last file in each folder, so that a node cannot start from an incomplete
    /// folder.
    ///
    /// # Errors
    /// When the disk fails, or the system has no random bytes.
    pub(crate) fn write(
        &self,
        genesis: &Genesis,
        password: Option<&Password>,
    ) -> Outcome<(Vec<MadeNode>, Vec<String>)> {
        let mut made = Vec::new();
        let mut warnings = Vec::new();
        for (index, (node, config, keys)) in self.nodes.iter().enumerate() {
            let mut config = config.clone();
            config.p2p.peers.extend(self.others(index));
            private_folder(&node.folder)?;
            keys.write(&node.folder, password)?;
            let write = |file: &str, text: String, is_secret: bool| {
                let path = node.folder.join(file);
                let write = if is_secret { write_private } else { write_public };
                write(&path, text.as_bytes(), Existing::Keep).map_err(|error| written(&path, &error))
            };
            write(CONFIG_FILE, config.to_toml(), config.getwork.enabled)?;
            write(GENESIS_FILE, genesis.to_json() + "\n", false)?;
            warnings.extend(config.warnings(genesis).into_iter().filter(|_| index == 0));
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
                .map_err(|error| written(&shared, &error))?;
        }
        Ok((made, warnings))
    }

    fn others(&self, own: usize) -> impl Iterator<Item = String> {
        let nodes = self.nodes.iter().enumerate().filter(move |(index, _)| *index != own);
        nodes.filter_map(|(_, (node, _, keys))| {
            node.address.clone().map(|place| PeerAddress::new(keys.peer, place).to_string())
        })
    }
}

/// The address to listen on so that others reach `address`. A machine behind NAT does not own its public address, so
/// the node listens on all interfaces.
fn listen_for(address: &Endpoint) -> Vec<SocketAddr> {
    match address.socket() {
        Some(socket) if socket.ip().is_loopback() => vec![socket],
        _ => all_interfaces(address.port()),
    }
}

/// The listeners for a port on all interfaces, for IPv4 and IPv6.
pub(crate) fn all_interfaces(port: u16) -> Vec<SocketAddr> {
    vec![(Ipv4Addr::UNSPECIFIED, port).into(), (Ipv6Addr::UNSPECIFIED, port).into()]
}

/// Whether two nodes share a machine, and so need different ports.
fn is_one_machine(one: &Endpoint, other: &Endpoint) -> bool {
    let ip = |endpoint: &Endpoint| endpoint.socket().map(|socket| socket.ip());
    ip(one) == ip(other) && one.host_name() == other.host_name()
}

fn exists(path: &Path) -> Failure {
    Failure::failed("exists", format!("{} exists already and will not be replaced", path.display()))
        .hint("choose another folder, or remove that file if you no longer need it")
}

/// The failure for a new file that could not be written.
pub(crate) fn written(path: &Path, error: &std::io::Error) -> Failure {
    if error.kind() == std::io::ErrorKind::AlreadyExists { exists(path) } else { Failure::file(path, error) }
}
