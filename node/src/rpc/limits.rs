//! All bounds of the server (RPC-1, RPC-2).

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use super::tokens::Tokens;

const MIB: u32 = 1024 * 1024;
/// How long a call waits for a thread before it is refused as busy.
pub const THREAD_WAIT: Duration = Duration::from_secs(30);
/// No call takes more memory, with the default limits of blocks. A test holds every method to it.
pub const CALL_MEMORY: usize = 160 * MIB as usize;
/// A response of at most this size is sent to a connection that reads, whatever other connections leave unread.
pub const SMALL_RESPONSE_BYTES: usize = 64 * 1024;
/// The further threads of each kind, for callers that have none of that kind.
pub const SPARE_THREADS: usize = 4;
/// The most objects and lists in the parameters of a call, and the most values in them.
pub(super) const CONTAINERS: usize = 25_000;
pub(super) const VALUES: usize = 200_000;
/// Parameters with more objects and lists, or more values, may take over 256 KiB once they are parsed.
pub(super) const FEW_CONTAINERS: usize = 256;
pub(super) const FEW_VALUES: usize = 2_048;
/// How many such calls are in progress, beside the spare ones.
pub(super) const COMPLEX_CALLS: usize = 4;

/// Where the server listens, and from where it may be called.
#[derive(Debug, Clone)]
pub struct RpcConfig {
    /// The address, loopback by default.
    pub listen: SocketAddr,
    /// Origins whose pages may call, `*` for all; none by default.
    pub cors: Vec<String>,
    /// Host names under which the server may be called, beside `localhost` and plain addresses. Other names are refused
    /// because of DNS rebinding.
    pub hosts: Vec<String>,
    /// The callers that are admitted; `None` admits everybody.
    pub tokens: Option<Arc<Tokens>>,
    /// The bounds.
    pub limits: RpcLimits,
}

impl RpcConfig {
    /// The default configuration, listening on `listen`.
    pub fn new(listen: SocketAddr) -> Self {
        Self { listen, cors: Vec::new(), hosts: Vec::new(), tokens: None, limits: RpcLimits::default() }
    }
}

/// How many calls an address may make: a token bucket. Further calls wait.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rate {
    /// Requests a second in the long run.
    pub per_second: u32,
    /// Requests at once after a pause.
    pub burst: u32,
}

/// The bounds of the server.
#[derive(Debug, Clone)]
pub struct RpcLimits {
    /// Bytes of an HTTP request's body.
    pub body_bytes: u32,
    /// Bytes of a WebSocket message; the longest transaction in hex fits.
    pub message_bytes: u32,
    /// Bytes of an HTTP response's body.
    pub response_bytes: u32,
    /// Bytes of a response over WebSocket.
    pub message_response_bytes: u32,
    /// Calls in a batch.
    pub batch: u32,
    /// How long the calls of a batch may take together, without the waits for their address's rate.
    pub batch_time: Duration,
    /// Contracts in a filter, values of each of its topics, and accounts of a subscription.
    pub filter_values: usize,
    /// Filters that clients poll.
    pub filters: usize,
    /// Bytes of the values in these filters.
    pub filter_bytes: usize,
    /// The same for the subscriptions of one connection.
    pub filter_bytes_of_one: usize,
    /// Subscriptions of a connection.
    pub subscriptions: u32,
    /// How deep JSON may be nested.
    pub json_depth: usize,
    /// Connections of all kinds.
    pub connections: usize,
    /// Connections of one address that is not loopback, or of one caller with a token.
    pub connections_of_one: usize,
    /// Connections that became WebSockets.
    pub websockets: u32,
    /// Bytes of bodies being received, of all connections together.
    pub bodies_bytes: usize,
    /// Bytes of a refused body that are still read and dropped, so that its client gets to read the refusal.
    pub drain_bytes: usize,
    /// How long that reading may take.
    pub drain_timeout: Duration,
    /// How many connections may do so at a time; others are closed at once.
    pub drains: usize,
    /// Bytes of answers that clients have not read yet, of all connections together.
    pub output_bytes: usize,
    /// The same for one connection.
    pub output_of_one: usize,
    /// Calls of one WebSocket in progress. Its further messages are read when there is room.
    pub calls: usize,
    /// Miners that wait for a new template, of all connections together.
    pub long_polls: usize,
    /// Threads that read for the RPC.
    pub readers: usize,
    /// Reads that wait for one of them.
    pub waiting_reads: usize,
    /// Threads that execute calls of contracts for the RPC.
    pub executors: usize,
    /// Calls of contracts that wait for one of them.
    pub waiting_executions: usize,
    /// Calls from an address that is not loopback, or of a caller with a token.
    pub rate: Rate,
    /// Calls from loopback addresses, on a node without tokens.
    pub loopback_rate: Rate,
    /// How long a request's head may take, and how long a connection may be idle before it.
    pub head_timeout: Duration,
    /// How long a request's body may take.
    pub body_timeout: Duration,
    /// How long a client may read nothing of what is sent to it.
    pub stall_timeout: Duration,
    /// How long a WebSocket client may leave a ping unanswered.
    pub ping_timeout: Duration,
}

impl RpcLimits {
    /// How many tabs of the explorer may be open: a quarter of the RPC's WebSockets, in addition to those.
    pub fn explorer_tabs(&self) -> usize {
        (self.websockets as usize / 4).max(1)
    }

    /// The same limits with fewer connections, for a system that allows no more. WebSockets and waiting miners get a
    /// quarter of them at most, so that enough are left for short calls.
    #[must_use]
    pub fn with_connections(self, connections: usize) -> Self {
        let quarter = (connections / 4).max(1);
        Self {
            connections,
            connections_of_one: self.connections_of_one.min(connections.div_ceil(2)),
            websockets: self.websockets.min(u32::try_from(quarter).unwrap_or(u32::MAX)),
            long_polls: self.long_polls.min(quarter),
            ..self
        }
    }
}

impl Default for RpcLimits {
    fn default() -> Self {
        Self {
            body_bytes: 5 * MIB,
            message_bytes: MIB,
            response_bytes: 16 * MIB,
            message_response_bytes: 4 * MIB,
            batch: 10_000,
            batch_time: Duration::from_secs(30),
            filter_values: 1_000,
            filters: 4_096,
            filter_bytes: 32 * MIB as usize,
            filter_bytes_of_one: 4 * MIB as usize,
            subscriptions: 1_024,
            json_depth: 64,
            connections: 256,
            connections_of_one: 32,
            websockets: 64,
            bodies_bytes: 40 * MIB as usize,
            drain_bytes: 32 * MIB as usize,
            drain_timeout: Duration::from_secs(5),
            drains: 8,
            output_bytes: 64 * MIB as usize,
            output_of_one: 4 * MIB as usize,
            calls: 256,
            long_polls: 32,
            readers: 4,
            waiting_reads: 256,
            executors: 2,
            waiting_executions: 256,
            rate: Rate { per_second: 500, burst: 1_000 },
            loopback_rate: Rate { per_second: 20_000, burst: 40_000 },
            head_timeout: Duration::from_secs(30),
            body_timeout: Duration::from_secs(15),
            stall_timeout: Duration::from_secs(20),
            ping_timeout: Duration::from_secs(40),
        }
    }
}

/// The bounds that no setting changes and that belong to single methods, in words, for the manual.
#[doc(hidden)]
pub fn of_methods() -> Vec<(&'static str, String)> {
    let of_all = vec![
        (
            "the memory of one call",
            format!("{} MiB, on the fullest blocks of the default rules", CALL_MEMORY >> 20),
        ),
        ("the parameters of a call", format!("{CONTAINERS} objects and lists, {VALUES} values")),
        (
            "calls with many parameters",
            format!(
                "above {FEW_CONTAINERS} objects and lists or {FEW_VALUES} values: {COMPLEX_CALLS} at once; further calls wait"
            ),
        ),
        (
            "spare threads",
            format!("{SPARE_THREADS} of each kind, and as many such calls, for callers that have none"),
        ),
    ];
    [of_all, super::query_limits::descriptions(), super::ethereum::limits()].concat()
}
