//! The configuration and the resource limits of the RPC server (RPC-1, RPC-2).

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use super::tokens::Tokens;
pub use crate::serving::proxies::{InvalidProxy, TrustedProxies};
use crate::serving::slots::QUEUE_TIMEOUT;

const MIB: u32 = 1024 * 1024;
/// How long a call waits for a worker thread before it is rejected as busy.
pub const THREAD_WAIT: Duration = Duration::from_secs(30);
/// The maximum memory that one call uses under the default block limits. A test checks this bound for every
/// method.
pub const CALL_MEMORY: usize = 160 * MIB as usize;
/// The number of extra threads in each RPC thread pool. They are reserved for callers that have no call
/// running in the pool, so that one busy caller cannot block the others.
pub const SPARE_THREADS: usize = 4;
/// The number of cores beyond which the RPC thread pools do not grow.
const MAX_POOL_CORES: usize = 16;
/// The maximum number of JSON objects and arrays in a call's parameters. `VALUES` limits the number of
/// values.
pub(super) const CONTAINERS: usize = 25_000;
pub(super) const VALUES: usize = 200_000;
/// The number of JSON objects and arrays in a call's parameters above which the parsed parameters may exceed
/// 256 KiB. Only a few such calls may run at once. `FEW_VALUES` is the corresponding threshold for the number
/// of JSON values.
pub(super) const FEW_CONTAINERS: usize = 256;
pub(super) const FEW_VALUES: usize = 2_048;
/// The maximum number of concurrent RPC calls with very large parameters. A few more are allowed for callers
/// that have no such call running.
pub(super) const COMPLEX_CALLS: usize = 4;

/// The RPC server's listen address, access control and limits.
#[derive(Debug, Clone)]
pub struct RpcConfig {
    /// The listen address, which is loopback by default.
    pub listen: SocketAddr,
    /// The web origins allowed by CORS, or `*` for all. Empty by default.
    pub cors: Vec<String>,
    /// True on a test network, which also allows the pages and wallets of a developer's browser.
    pub testnet: bool,
    /// The accepted `Host` names, in addition to `localhost` and IP addresses. Other names are rejected to
    /// prevent DNS rebinding.
    pub hosts: Vec<String>,
    /// The access tokens of the authorised callers. If `None`, no token is required.
    pub tokens: Option<Arc<Tokens>>,
    /// The reverse proxies that may name their callers in `X-Forwarded-For`.
    pub trusted_proxies: TrustedProxies,
    /// The server's resource limits.
    pub limits: RpcLimits,
}

impl RpcConfig {
    /// Returns the default configuration with the given listen address.
    pub fn new(listen: SocketAddr) -> Self {
        Self {
            listen,
            cors: Vec::new(),
            testnet: false,
            hosts: Vec::new(),
            tokens: None,
            trusted_proxies: TrustedProxies::default(),
            limits: RpcLimits::default(),
        }
    }
}

/// The token bucket parameters of a caller's rate limit. RPC calls above the rate are delayed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rate {
    /// The sustained number of requests per second.
    pub per_second: u32,
    /// The maximum number of requests in a burst.
    pub burst: u32,
}

/// The resource limits of the RPC server.
#[derive(Debug, Clone)]
pub struct RpcLimits {
    /// The maximum size of an HTTP request body, in bytes.
    pub body_bytes: u32,
    /// The maximum size of an incoming WebSocket message, in bytes. The default is enough for the largest
    /// transaction in hex encoding.
    pub message_bytes: u32,
    /// The maximum size of an HTTP response body, in bytes.
    pub response_bytes: u32,
    /// The maximum size of a response over WebSocket, in bytes.
    pub message_response_bytes: u32,
    /// The maximum number of calls in a batch.
    pub batch: u32,
    /// The total time limit for the calls of a batch, excluding delays from rate limiting.
    pub batch_time: Duration,
    /// The maximum number of addresses in a log filter, of values per topic, and of accounts in a
    /// subscription.
    pub filter_values: usize,
    /// The maximum number of installed polling filters.
    pub filters: usize,
    /// The maximum total size of the addresses and topics in all polling filters, in bytes.
    pub filter_bytes: usize,
    /// The maximum total size of the addresses and topics in one connection's subscriptions, in bytes.
    pub filter_bytes_of_one: usize,
    /// The maximum number of subscriptions per connection.
    pub subscriptions: u32,
    /// The maximum nesting depth of JSON parameters.
    pub json_depth: usize,
    /// The maximum number of open connections, including WebSockets.
    pub connections: usize,
    /// The maximum number of connections per non-loopback address, or per caller with an access token.
    pub connections_of_one: usize,
    /// The maximum number of connections that wait because a connection limit is reached.
    pub queued_connections: usize,
    /// The time after which a waiting connection is refused.
    pub queue_timeout: Duration,
    /// The maximum number of WebSocket connections.
    pub websockets: u32,
    /// The maximum total size of the request bodies being received on all connections, in bytes.
    pub bodies_bytes: usize,
    /// The number of bytes of a rejected request body that are read and discarded, so that the client can
    /// receive the error.
    pub drain_bytes: usize,
    /// The time limit for discarding a rejected request body.
    pub drain_timeout: Duration,
    /// The maximum number of connections that discard a rejected body at the same time. Further connections
    /// are closed immediately.
    pub drains: usize,
    /// The maximum total size of the responses that clients have not read yet, in bytes.
    pub output_bytes: usize,
    /// The maximum size of the unread responses on one connection, in bytes.
    pub output_of_one: usize,
    /// The maximum number of concurrent calls per WebSocket. Further messages are not read until a call
    /// finishes.
    pub calls: usize,
    /// The maximum number of concurrent long polls for a new mining template.
    pub long_polls: usize,
    /// The number of threads in each pool that serves RPC reads.
    pub readers: usize,
    /// The maximum number of reads queued for a reader thread.
    pub waiting_reads: usize,
    /// The number of threads that execute contract calls for the RPC.
    pub executors: usize,
    /// The maximum number of contract calls queued for an executor thread.
    pub waiting_executions: usize,
    /// The number of threads that parse large messages. All servers in a process share these threads, whose
    /// number is fixed when the first large message arrives.
    pub parsers: usize,
    /// The number of threads that recover the senders of submitted Ethereum transactions.
    pub recovery_threads: usize,
    /// The maximum memory for the transactions that wait for a recovery thread, in bytes.
    pub recovery_bytes: usize,
    /// The rate limit per non-loopback address, or per caller with an access token.
    pub rate: Rate,
    /// The rate limit for loopback addresses, if the node requires no access token.
    pub loopback_rate: Rate,
    /// The timeout for reading a request's headers, which is also the idle timeout between requests.
    pub head_timeout: Duration,
    /// The timeout for reading a request's body.
    pub body_timeout: Duration,
    /// The time after which a client that reads none of its pending responses is disconnected.
    pub stall_timeout: Duration,
    /// How long a WebSocket client may leave a ping unanswered.
    pub ping_timeout: Duration,
}

impl RpcLimits {
    /// Returns the maximum number of open explorer tabs. It is a quarter of the RPC's WebSocket limit, and is
    /// counted separately.
    pub fn explorer_tabs(&self) -> usize {
        (self.websockets as usize / 4).max(1)
    }

    /// Enlarges the thread pools for a node that may use `threads` cores. The pools never shrink, because
    /// reads also wait for the disk and for certificates. Their growth is limited, because each running call
    /// may use [`CALL_MEMORY`].
    #[must_use]
    pub fn with_threads(self, threads: usize) -> Self {
        let cores = threads.min(MAX_POOL_CORES);
        Self {
            readers: self.readers.max(cores),
            executors: self.executors.max(cores / 2),
            parsers: self.parsers.max(cores / 4),
            recovery_threads: self.recovery_threads.max(cores / 2),
            ..self
        }
    }

    /// Lowers the connection limit, for a system that allows fewer open files. WebSockets and long polls each
    /// get at most a quarter of the connections, so that enough remain for short calls.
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
            queued_connections: 1_024,
            queue_timeout: QUEUE_TIMEOUT,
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
            parsers: 1,
            recovery_threads: 2,
            recovery_bytes: 128 * MIB as usize,
            rate: Rate { per_second: 500, burst: 1_000 },
            loopback_rate: Rate { per_second: 20_000, burst: 40_000 },
            head_timeout: Duration::from_secs(30),
            body_timeout: Duration::from_secs(15),
            stall_timeout: Duration::from_secs(20),
            ping_timeout: Duration::from_secs(40),
        }
    }
}

/// Returns descriptions of the fixed, method-specific limits, for the manual.
pub fn method_limit_descriptions() -> Vec<(&'static str, String)> {
    let of_all = vec![
        (
            "the memory of one call",
            format!("{} MiB, with full blocks under the default rules", CALL_MEMORY >> 20),
        ),
        ("the parameters of a call", format!("{CONTAINERS} objects and lists, {VALUES} values")),
        (
            "calls with many parameters",
            format!(
                "{COMPLEX_CALLS} at once among calls with more than {FEW_CONTAINERS} objects and \
                 lists or {FEW_VALUES} values; further calls wait"
            ),
        ),
        (
            "transactions that wait for sender recovery",
            format!("{} MiB in all", RpcLimits::default().recovery_bytes >> 20),
        ),
        (
            "spare threads",
            format!(
                "{SPARE_THREADS} in each thread pool, and as many slots for calls with many parameters, \
                 reserved for callers that are not using any"
            ),
        ),
    ];
    [of_all, super::query_limits::descriptions(), super::ethereum::limit_descriptions()].concat()
}
