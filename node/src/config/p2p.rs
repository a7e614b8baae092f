//! The `[p2p]` section of `node.toml`, which sets the listen addresses and the peers to dial.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use serde::{Deserialize, Serialize};
use synod_network::{AddressError, Endpoint, NetworkLimits};

use super::{ConfigError, loopback};
use crate::test_network::attack::Attack;

/// The maximum number of entries in `p2p.peers`.
const MAX_PEERS: usize = 256;

/// The `[p2p]` section of `node.toml`, which configures the peer-to-peer network.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct P2pConfig {
    /// The addresses on which the node listens for peers.
    pub listen: Vec<SocketAddr>,
    /// The peers that this node connects to: multiaddresses that end in `/p2p/<peer id>`.
    pub peers: Vec<String>,
    /// The addresses (`HOST:PORT` or `IP:PORT`) that this node advertises to peers, if they differ from its
    /// listen addresses. Peers store these addresses.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub announce: Vec<String>,
    /// Whether this node learns the addresses of other nodes, and sends them its own. Set it to `false` if
    /// peers must connect through proxies, because learnt addresses would bypass the proxies.
    #[serde(skip_serializing_if = "is_true")]
    pub learn: bool,
    /// The maximum number of untrusted peers that may connect from one public /24 (IPv4) or /48 (IPv6)
    /// subnet.
    #[serde(skip_serializing_if = "is_usual_per_subnet")]
    pub max_per_subnet: usize,
    /// Whether this node requests a mapping of its peer port from the default gateway.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub map_port: bool,
    /// True if the node is meant to run without peers, which suppresses the isolation warning.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub solo: bool,
    /// The Byzantine behaviour of this node on a test network. Only `synod node --attack` sets this; it is
    /// not read from the file.
    #[serde(skip)]
    pub attack: Option<Attack>,
}

fn is_true(value: &bool) -> bool {
    *value
}

fn is_usual_per_subnet(value: &usize) -> bool {
    *value == NetworkLimits::default().per_subnet
}

fn parse_announced_endpoint(text: &str) -> Result<Endpoint, ConfigError> {
    let refused = |problem: String| ConfigError::Value { key: "p2p.announce", problem };
    let place: Endpoint = text.parse().map_err(|error: AddressError| refused(error.to_string()))?;
    let is_nowhere =
        place.port() == 0 || place.socket().is_some_and(|socket| is_not_a_host_address(socket.ip()));
    if is_nowhere {
        let problem =
            format!("{text:?} is not an address that others can reach: give this machine's address and port");
        return Err(refused(problem));
    }
    Ok(place)
}

/// Returns true for an unspecified, multicast or broadcast address, which cannot identify a host.
fn is_not_a_host_address(ip: IpAddr) -> bool {
    ip.is_unspecified() || ip.is_multicast() || ip == IpAddr::V4(Ipv4Addr::BROADCAST)
}

impl Default for P2pConfig {
    fn default() -> Self {
        Self {
            listen: vec![loopback(30300)],
            peers: Vec::new(),
            announce: Vec::new(),
            learn: true,
            max_per_subnet: NetworkLimits::default().per_subnet,
            map_port: false,
            solo: false,
            attack: None,
        }
    }
}

impl P2pConfig {
    /// Prepends the given peers to the configured peers, skipping duplicates and stopping at `MAX_PEERS`.
    /// Returns true if any peer was added.
    pub fn add_peers(&mut self, peers: &[String]) -> bool {
        let mut added = 0;
        for peer in peers {
            if !self.peers.contains(peer) && self.peers.len() < MAX_PEERS {
                self.peers.insert(added, peer.clone());
                added += 1;
            }
        }
        added > 0
    }

    /// Validates the `[p2p]` settings.
    pub(super) fn check(&self) -> Result<(), ConfigError> {
        let lists = [
            (self.listen.len() <= 8, "p2p.listen", "at most 8 addresses"),
            (self.peers.len() <= MAX_PEERS, "p2p.peers", "at most 256 peers"),
            (self.announce.len() <= 4, "p2p.announce", "at most 4 addresses"),
            ((1..=1024).contains(&self.max_per_subnet), "p2p.max_per_subnet", "must be from 1 to 1024"),
        ];
        if let Some((_, key, problem)) = lists.into_iter().find(|(holds, ..)| !holds) {
            return Err(ConfigError::Value { key, problem: problem.to_owned() });
        }
        self.announce.iter().try_for_each(|text| parse_announced_endpoint(text).map(drop))
    }

    /// Returns the parsed endpoints of `p2p.announce`.
    pub(crate) fn announced(&self) -> Vec<Endpoint> {
        self.announce.iter().filter_map(|text| parse_announced_endpoint(text).ok()).collect()
    }
}
