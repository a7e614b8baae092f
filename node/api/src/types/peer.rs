//! RPC types for connected peers, link statistics and reachability.

use std::net::{IpAddr, SocketAddr};

use serde::{Deserialize, Serialize};
use synod_types::Height;

/// A connected peer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerView {
    /// The peer's libp2p id.
    pub peer_id: String,
    /// The peer's network address.
    pub address: String,
    /// True if this node dialled the connection.
    pub outbound: bool,
    /// The highest block height that the peer announced.
    pub height: Option<Height>,
    /// The age of the connection, in milliseconds.
    pub connected_ms: u64,
    /// The peer's software name and version.
    pub agent: Option<String>,
    /// The number of seconds by which the peer's clock is ahead of this node's, or a negative number if it is
    /// behind. Present only under proof of work, once the peer has reported its clock.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_ahead_seconds: Option<i64>,
}

/// Statistics of the link to a peer over the last 30 seconds, used by `synod doctor`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct LinkView {
    /// The peer's libp2p id.
    pub peer_id: String,
    /// True if the peer is connected.
    pub connected: bool,
    /// The number of round trips of small requests that were measured, at most 32.
    pub answers: u32,
    /// The median round-trip time of small requests, in milliseconds.
    pub answer_ms: u32,
    /// The number of sporadic responses that took at least 180 ms longer than the median, which suggests
    /// packet loss.
    pub late: u32,
    /// The number of connections that ended because corrupt data arrived.
    pub damaged: u32,
    /// The measured throughput to the peer, if it is below 1 Mbit/s.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bytes_per_second: Option<u64>,
    /// True if the last connection ended because the peer stopped sending data.
    pub fell_silent: bool,
    /// The number of times that the peer reconnected while still connected, which happens when two machines
    /// share a node key.
    pub replaced: u32,
    /// Whether the peer has another genesis.
    pub other_genesis: bool,
    /// True if the peer rejects this node because the network is closed and this node is not on its
    /// allowlist.
    pub refuses: bool,
}

/// Information on whether a node and its peers can reach each other.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ReachView {
    /// The addresses on which the node listens for peers.
    pub listen: Vec<SocketAddr>,
    /// The addresses that the node announces: the address that its router has mapped, and those in
    /// `p2p.announce`.
    pub announce: Vec<String>,
    /// The most distant kind of address (loopback, private or public) from which a peer has connected since
    /// the node started, or `null` if no peer has connected.
    pub reached_from: Option<ReachedFrom>,
    /// The number of peers in the address book that were reachable at the last attempt. `null` if peer
    /// exchange is off.
    pub reachable_peers: Option<usize>,
    /// The number of current connections that this node dialled.
    pub outbound_peers: usize,
    /// The number of connected peers that dialled this node from a public address.
    pub public_inbound_peers: Option<usize>,
    /// The state of the NAT between the node and the internet, or `null` if no NAT was detected.
    pub nat: Option<NatView>,
    /// The public port that earlier invitations name, present only while the router has granted a different one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lost_port: Option<u16>,
}

/// What a node knows about the NAT in front of it, and about the mapping of its peer port.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "state", rename_all = "snake_case")]
#[non_exhaustive]
pub enum NatView {
    /// The node has a private address behind a router, and `p2p.map_port` is off.
    BehindRouter,
    /// The first port mapping request is in progress.
    Pending,
    /// The router forwards a public address to the peer port.
    Mapped {
        /// The public address.
        address: SocketAddr,
        /// The port mapping protocol: `UPnP`, `NAT-PMP` or `PCP`.
        protocol: String,
    },
    /// The connection has no public IPv4 address, as behind carrier-grade NAT, so a mapping cannot help.
    NoPublicAddress {
        /// The IP address closest to the internet that the node knows on its path through the routers. Some
        /// routers do not reveal their external address if it is private.
        outer: Option<IpAddr>,
    },
    /// The router granted no port mapping.
    Failed {
        /// The reason why each port mapping protocol failed.
        reason: String,
    },
    /// A NAT state that this release does not recognise, reported by a node with a later release.
    #[serde(other)]
    Unknown,
}

/// The network scope from which a peer has connected.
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
