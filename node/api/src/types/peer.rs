//! Connected peers, and the links to them.

use std::net::{IpAddr, SocketAddr};

use serde::{Deserialize, Serialize};
use synod_types::Height;

/// A connected peer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerView {
    /// Its libp2p id.
    pub peer_id: String,
    /// Its address.
    pub address: String,
    /// Whether this node dialled.
    pub outbound: bool,
    /// The best height that it announced.
    pub height: Option<Height>,
    /// Milliseconds since it connected.
    pub connected_ms: u64,
    /// Its software.
    pub agent: Option<String>,
}

/// How the link to a peer behaved during the last 30 seconds, for `synod doctor`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct LinkView {
    /// Its libp2p id.
    pub peer_id: String,
    /// Whether it is connected.
    pub connected: bool,
    /// How many answers to short questions were measured, at most 32.
    pub answers: u32,
    /// The median time until such an answer, in milliseconds.
    pub answer_ms: u32,
    /// How many of them came at least 180 ms later than that, here and there, as after a loss.
    pub late: u32,
    /// How many connections ended because data arrived damaged.
    pub damaged: u32,
    /// How fast data reaches the peer, if that is less than 1 Mbit/s.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bytes_per_second: Option<u64>,
    /// Whether the last connection ended because nothing more came from the peer.
    pub fell_silent: bool,
    /// How often the peer connected again while it was still connected, as two machines with one key do.
    pub replaced: u32,
    /// Whether the peer has another genesis.
    pub other_genesis: bool,
    /// Whether the peer refuses this node, which is not listed in its closed network.
    pub refuses: bool,
}

/// Whether a node and its peers can reach each other.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ReachView {
    /// Where it listens for peers.
    pub listen: Vec<SocketAddr>,
    /// The addresses that it announces: the one that its router has mapped, and those in `p2p.announce`.
    pub announce: Vec<String>,
    /// The farthest place from which a peer has connected since it started; `null` if none has.
    pub reached_from: Option<ReachedFrom>,
    /// How many peers of its address book answered at the last attempt; `null` without peer exchange.
    pub reachable_peers: Option<usize>,
    /// How many of its connections it has dialled.
    pub outbound_peers: usize,
    /// How many of its present peers have dialled it from a public address; `null` from releases up to 0.4.0.
    pub public_inbound_peers: Option<usize>,
    /// The NAT between it and the internet; `null` if it knows of none.
    pub nat: Option<NatView>,
}

/// What a node knows about the NAT in front of it, and about the mapping of its peer port.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "state", rename_all = "snake_case")]
#[non_exhaustive]
pub enum NatView {
    /// The node has a private address behind a router, and `p2p.map_port` is off.
    BehindRouter,
    /// The first request for a mapping is in progress.
    Pending,
    /// The router forwards a public address to the peer port.
    Mapped {
        /// The public address.
        address: SocketAddr,
        /// `UPnP`, `NAT-PMP` or `PCP`.
        protocol: String,
    },
    /// The connection has no public IPv4 address, as behind carrier-grade NAT, so a mapping cannot help.
    NoPublicAddress {
        /// The outermost known address. Some routers do not reveal a private one.
        outer: Option<IpAddr>,
    },
    /// No mapping was obtained.
    Failed {
        /// The reason for each protocol.
        reason: String,
    },
    /// A state of a later release.
    #[serde(other)]
    Unknown,
}

/// From where a peer has connected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReachedFrom {
    /// The node's own machine.
    Loopback,
    /// A private network.
    Private,
    /// The internet.
    Public,
}
