//! The configuration, limits and timeouts of the peer-to-peer network.
//!
//! A test network differs only in its timing: the first heartbeat, back-offs, timeouts and bans are short.
//! Four processes on one machine therefore form a mesh within 100 ms and recover within a second.
//!
//! Outside test networks, nodes send a keep-alive every 2 s, and apply these deadlines:
//!
//! | situation | what the node does |
//! |---|---|
//! | nothing arrives on a socket for 10 s | drops the connection |
//! | a connection cannot be closed within 0.5 s | drops its socket |
//! | an incoming message advances by less than 60 KiB in 30 s | drops the connection, unless the message has not begun and a download from that peer is running |
//! | a peer accepts less than 60 KiB in 2 minutes | drops the connection |
//! | a download advances by less than 60 KiB in 60 s | queries another peer |
//! | a peer sends no gossip subscriptions | exchanges votes after 1 s, and reconnects after 60 s |
//! | a member is unreachable | dials for 4 s at a time, with pauses of up to 2.5 s |
//! | another configured peer is unreachable | dials with pauses of up to 30 s |
//!
//! Timeouts and a low gossip score never ban a member or a configured peer. For these peers, the log line `a
//! connection ended` gives the reason, at most every 30 s for each reason.

use super::endpoint::Endpoint;
use super::name::{NetworkKey, PeerAddress, PeerName};
use super::policy::AdmissionPolicy;
use alloy_primitives::B256;
use std::net::SocketAddr;
use std::time::Duration;

/// The maximum size of a direct message, in bytes. It is enough for a block body (4 MiB) and its framing.
pub const MESSAGE_LIMIT: usize = 8 * MIB;
/// The maximum size of a request, in bytes.
pub const REQUEST_LIMIT: usize = 64 * KIB;
/// The maximum size of a response, in bytes.
pub const RESPONSE_LIMIT: usize = 8 * MIB;

/// The number of one peer's requests that a node serves at once. Senders rely on this and the next two limits
/// (`pacing`), so they cannot be lowered.
pub(super) const REQUEST_SLOTS: usize = 4;
pub(super) const REQUEST_BURST: u32 = 2_048;
pub(super) const REQUESTS_PER_SECOND: u32 = 1_024;
/// The number of response bytes that count as one request in a peer's rate limit.
pub(super) const BYTES_PER_TOKEN: usize = 32 * KIB;

pub(super) const KIB: usize = 1024;
pub(super) const MIB: usize = 1024 * 1024;

/// The network configuration that [`start`](super::start()) takes.
#[derive(Clone, Debug)]
pub struct NetworkConfig {
    /// The genesis hash of this node's chain. Peers with another genesis are dropped during the handshake.
    pub genesis: B256,
    /// The node's network identity.
    pub key: NetworkKey,
    /// The addresses to listen on. Port 0 selects a free port (see
    /// [`Network::listening`](super::Network::listening)).
    pub listen: Vec<SocketAddr>,
    /// The peers to keep a connection to.
    pub peers: Vec<PeerAddress>,
    /// The committee members, whose connections are reserved so that untrusted peers cannot crowd them out.
    pub reserved: Vec<PeerName>,
    /// The initial policy for which peers may connect. [`Network::admit`](super::Network::admit) can update
    /// it later.
    pub door: AdmissionPolicy,
    /// The bounds on connections, queues and messages.
    pub limits: NetworkLimits,
    /// True to use short timeouts and back-offs, for a test network on one machine.
    pub testnet: bool,
}

/// A committee member, with the addresses that the member has announced.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LearntPeer {
    /// The peer id with which the member must authenticate when it is dialled.
    pub name: PeerName,
    /// The addresses at which to dial the member.
    pub endpoints: Vec<Endpoint>,
    /// True if the member runs on this machine. Only then may its loopback addresses be dialled.
    pub is_near: bool,
}

/// The limits on all resources that peers can consume.
#[derive(Clone, Debug)]
pub struct NetworkLimits {
    /// The maximum number of inbound connections from untrusted peers.
    pub inbound: u32,
    /// The maximum number of outbound connections.
    pub outbound: u32,
    /// How many handshakes may be in progress, in each direction.
    pub pending: u32,
    /// The maximum number of inbound connections from untrusted peers in one public /24 (IPv4) or /48 (IPv6)
    /// subnet.
    pub per_subnet: usize,
    /// The capacity of the event queue to the node. Gossiped transactions are dropped when the queue is three
    /// quarters full, and gossiped blocks when it is full.
    pub events: usize,
    /// The maximum total size of received direct messages that the node has not processed yet. Trusted and
    /// untrusted peers each have a budget of this size.
    pub waiting_bytes: usize,
    /// The maximum total size of received gossip that the node has not processed yet.
    pub gossip_bytes: usize,
    /// The maximum number of outgoing messages queued for one peer.
    pub outbox_messages: usize,
    /// The maximum number of outgoing bytes queued for one peer.
    pub outbox_bytes: usize,
    /// The maximum number of outgoing bytes queued for all untrusted peers together. Votes, and up to 256 KiB
    /// per untrusted peer, are queued even beyond this limit.
    pub outbox_bytes_of_strangers: usize,
    /// The maximum number of requests served concurrently, per peer and for all untrusted peers together.
    pub serving: (usize, usize),
    /// The number of requests, including those sent as direct messages, that a peer may send in a burst.
    /// Every 32 KiB of response data counts as one more request.
    pub request_burst: u32,
    /// The sustained number of requests per second that a peer may send.
    pub requests_per_second: u32,
    /// How long a request may take. While request slots are free, a download has no such limit, and fails only
    /// if it makes no progress for six times as long.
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
            serving: (REQUEST_SLOTS, 32),
            request_burst: REQUEST_BURST,
            requests_per_second: REQUESTS_PER_SECOND,
            request_timeout: Duration::from_secs(10),
            memory_share: 0.85,
        }
    }
}

/// The network's timeouts and intervals. They are not configurable; there is one set for test networks and
/// one for all other networks.
#[derive(Clone, Copy, Debug)]
pub(super) struct Timeouts {
    /// The delay before the first gossipsub heartbeat.
    pub(super) first_heartbeat: Duration,
    /// The interval between gossipsub heartbeats.
    pub(super) heartbeat: Duration,
    /// How long a pruned peer stays out of the gossipsub mesh.
    pub(super) prune: Duration,
    /// The timeout for establishing a connection, including its handshakes.
    pub(super) connect: Duration,
    /// The timeout for a peer's hello, the first message on the direct stream.
    pub(super) hello: Duration,
    /// The idle time after which a keep-alive frame is sent.
    pub(super) alive: Duration,
    /// The time without any incoming data after which a connection counts as dead. It must be well above the
    /// peer's keep-alive interval.
    pub(super) dead: Duration,
    /// How long the direct stream of a live connection may make no progress in either direction.
    pub(super) stalled: Duration,
    /// How long a new session waits for the peer's gossip subscriptions before it continues without them.
    pub(super) subscriptions: Duration,
    /// How long a connection may lack gossip subscriptions before it is replaced.
    pub(super) without_gossip: Duration,
    /// The initial back-off before redialling a peer. It doubles after each failure.
    pub(super) redial_first: Duration,
    /// The maximum back-off before redialling a peer.
    pub(super) redial_cap: Duration,
    /// How long a misbehaving peer is banned.
    pub(super) ban: Duration,
    /// The window within which two new connections to the same peer count as a simultaneous dial.
    pub(super) simultaneous: Duration,
}

/// The maximum back-off before redialling a peer in [`NetworkConfig::reserved`].
pub(super) const REDIAL_RESERVED: Duration = Duration::from_millis(200);
/// The maximum back-off before redialling a committee member. It is short because a quorum may depend on that
/// member.
pub(super) const REDIAL_MEMBER: Duration = Duration::from_secs(2);
/// The timeout for the TCP handshake of a dial. The kernel tries at least three times in this period, and then
/// pauses for so long that a new dial is faster.
pub(super) const TCP_CONNECT: Duration = Duration::from_secs(4);
/// The time that the node has to validate a gossiped message.
pub(super) const VERDICT_TIME: Duration = Duration::from_secs(10);

impl Timeouts {
    pub(super) const fn of(testnet: bool) -> Self {
        if testnet { Self::TESTNET } else { Self::PUBLIC }
    }

    const PUBLIC: Self = Self {
        first_heartbeat: Duration::from_millis(500),
        heartbeat: Duration::from_millis(700),
        prune: Duration::from_mins(1),
        connect: Duration::from_secs(10),
        hello: Duration::from_secs(10),
        alive: Duration::from_secs(2),
        dead: Duration::from_secs(10),
        stalled: Duration::from_secs(30),
        subscriptions: Duration::from_secs(1),
        without_gossip: Duration::from_mins(1),
        redial_first: Duration::from_millis(250),
        redial_cap: Duration::from_secs(30),
        ban: Duration::from_mins(1),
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
        stalled: Duration::from_secs(10),
        subscriptions: Duration::from_secs(1),
        without_gossip: Duration::from_secs(10),
        redial_first: Duration::from_millis(20),
        redial_cap: Duration::from_millis(200),
        ban: Duration::from_secs(2),
        simultaneous: Duration::from_secs(1),
    };
}
