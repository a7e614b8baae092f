//! The network's settings, and the numbers that bound it.
//!
//! A test network differs only in its clocks: the first heartbeat, back-offs, timeouts and bans are short. So
//! four processes on one machine form a mesh within 100 ms and recover within a second.

use super::endpoint::Endpoint;
use super::name::{NetworkKey, PeerAddress, PeerName};
use super::policy::AdmissionPolicy;
use alloy_primitives::B256;
use std::net::SocketAddr;
use std::time::Duration;

/// The longest direct message, in bytes. It has room for a block body (4 MiB) and the frame around it.
pub const MESSAGE_LIMIT: usize = 8 * MIB;
/// The longest request, in bytes.
pub const REQUEST_LIMIT: usize = 64 * KIB;
/// The longest answer to a request, in bytes.
pub const RESPONSE_LIMIT: usize = 8 * MIB;

pub(super) const KIB: usize = 1024;
pub(super) const MIB: usize = 1024 * 1024;

/// Everything that [`start`](super::start()) needs.
#[derive(Clone, Debug)]
pub struct NetworkConfig {
    /// The chain that this node is on. Peers of another chain are dropped at the first message.
    pub genesis: B256,
    /// The node's network identity.
    pub key: NetworkKey,
    /// Where to listen; port 0 takes a free one (see [`Network::listening`](super::Network::listening)).
    pub listen: Vec<SocketAddr>,
    /// The peers to keep a connection to.
    pub peers: Vec<PeerAddress>,
    /// Peers that strangers cannot crowd out: the committee's members.
    pub reserved: Vec<PeerName>,
    /// Whom it admits at first ([`Network::admit`](super::Network::admit)).
    pub door: AdmissionPolicy,
    /// The bounds on connections, queues and messages.
    pub limits: NetworkLimits,
    /// Uses short clocks, for networks on one machine.
    pub testnet: bool,
}

/// A committee's member, with the address that it gives for itself.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LearntPeer {
    /// The peer that must prove its key there.
    pub name: PeerName,
    /// Where to dial it.
    pub endpoints: Vec<Endpoint>,
    /// Whether it is on this machine. Only then may its loopback addresses be dialled.
    pub is_near: bool,
}

/// The limits of everything that a peer can make grow.
#[derive(Clone, Debug)]
pub struct NetworkLimits {
    /// How many established connections strangers may have opened.
    pub inbound: u32,
    /// How many established connections this node may have opened.
    pub outbound: u32,
    /// How many handshakes may be in progress, in each direction.
    pub pending: u32,
    /// How many strangers may be connected from one public /24 (IPv4) or /48 (IPv6).
    pub per_subnet: usize,
    /// How many events may wait for the node. Gossiped transactions are dropped when it is three quarters
    /// full, and blocks when it is full.
    pub events: usize,
    /// How many bytes of direct messages may wait for the node: this much from strangers, and as much from
    /// configured peers.
    pub waiting_bytes: usize,
    /// How many bytes of gossip may wait for the node.
    pub gossip_bytes: usize,
    /// Messages queued for one peer.
    pub outbox_messages: usize,
    /// Bytes queued for one peer.
    pub outbox_bytes: usize,
    /// Bytes queued for all strangers together. Votes, and up to 256 KiB for each stranger, are queued even
    /// beyond this limit.
    pub outbox_bytes_of_strangers: usize,
    /// How many requests are served at a time: of one peer, and of all peers together.
    pub serving: (usize, usize),
    /// How many requests and direct questions a peer may send in a burst. Each 32 KiB of an answer cost as
    /// much as one.
    pub request_burst: u32,
    /// How many of them grow back each second.
    pub requests_per_second: u32,
    /// How long a request may take from end to end.
    pub request_timeout: Duration,
    /// Untrusted peers are rejected when the process uses more than this share of the memory of its machine or
    /// container.
    pub memory_share: f64,
}

impl Default for NetworkLimits {
    fn default() -> Self {
        Self {
            inbound: 48,
            outbound: 32,
            pending: 32,
            per_subnet: 8,
            events: 1024,
            waiting_bytes: 32 * MIB,
            gossip_bytes: 32 * MIB,
            outbox_messages: 4096,
            outbox_bytes: 16 * MIB,
            outbox_bytes_of_strangers: 32 * MIB,
            serving: (4, 32),
            request_burst: 2_048,
            requests_per_second: 1_024,
            request_timeout: Duration::from_secs(10),
            memory_share: 0.85,
        }
    }
}

/// The clocks. They cannot be configured: each network uses one of two sets.
#[derive(Clone, Copy, Debug)]
pub(super) struct Clocks {
    /// The wait before gossip's first heartbeat.
    pub(super) first_heartbeat: Duration,
    /// The time between heartbeats.
    pub(super) heartbeat: Duration,
    /// How long a pruned peer stays out of the mesh.
    pub(super) prune: Duration,
    /// How long a connection may take to come up, handshakes included.
    pub(super) connect: Duration,
    /// How long the first message on the direct stream may take.
    pub(super) hello: Duration,
    /// After this much silence, a sign of life is written.
    pub(super) alive: Duration,
    /// After this much silence, a link counts as dead. A write may also stall no longer than this.
    pub(super) dead: Duration,
    /// How long one frame may take to arrive, once it has begun.
    pub(super) frame: Duration,
    /// The first wait before redialling. It doubles.
    pub(super) redial_first: Duration,
    /// The longest wait before redialling.
    pub(super) redial_cap: Duration,
    /// How long a peer that broke the rules is banned.
    pub(super) ban: Duration,
    /// Two connections that came up within this time count as one simultaneous dial.
    pub(super) simultaneous: Duration,
}

/// Members are redialled at least this often, because a committee may depend on them.
pub(super) const REDIAL_RESERVED: Duration = Duration::from_millis(200);
/// How long a gossiped message may wait for its verdict.
pub(super) const VERDICT_TIME: Duration = Duration::from_secs(10);

impl Clocks {
    pub(super) const fn of(testnet: bool) -> Self {
        if testnet { Self::TESTNET } else { Self::PUBLIC }
    }

    const PUBLIC: Self = Self {
        first_heartbeat: Duration::from_millis(500),
        heartbeat: Duration::from_millis(700),
        prune: Duration::from_secs(60),
        connect: Duration::from_secs(10),
        hello: Duration::from_secs(10),
        alive: Duration::from_secs(5),
        dead: Duration::from_secs(20),
        frame: Duration::from_secs(30),
        redial_first: Duration::from_millis(250),
        redial_cap: Duration::from_secs(30),
        ban: Duration::from_secs(60),
        simultaneous: Duration::from_secs(5),
    };

    const TESTNET: Self = Self {
        first_heartbeat: Duration::from_millis(20),
        heartbeat: Duration::from_millis(200),
        prune: Duration::from_secs(1),
        connect: Duration::from_secs(2),
        hello: Duration::from_secs(3),
        alive: Duration::from_secs(1),
        dead: Duration::from_secs(5),
        frame: Duration::from_secs(10),
        redial_first: Duration::from_millis(20),
        redial_cap: Duration::from_millis(200),
        ban: Duration::from_secs(2),
        simultaneous: Duration::from_secs(1),
    };
}
