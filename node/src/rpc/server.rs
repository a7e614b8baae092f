//! The RPC server, which accepts connections and serves JSON-RPC over HTTP or, after an upgrade, over
//! WebSocket.
//!
//! jsonrpsee stores the methods and serialises their responses. An HTTP request passes through these layers:
//!
//! 1. `slots` limits the connections, in total and per address, and `admission` queues further ones.
//! 2. `stream` protects against clients that do not read.
//! 3. hyper parses the headers, with a timeout.
//! 4. `requests` checks the host, the origin, the token, the rate and the body.
//! 5. `calls` checks and runs each call.
//!
//! WebSocket messages pass through `socket` and then `calls`.

mod page;
mod socket;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use hyper::body::Incoming;
use hyper::{Request, StatusCode, header};
use jsonrpsee::core::RegisterMethodError;
use jsonrpsee::server::http::response;
use jsonrpsee::server::{HttpResponse, Methods, RpcModule, StopHandle, stop_channel};
use synod_api::types::{ApiError, ErrorCode};
use tokio::sync::watch;
use tokio::task::AbortHandle;

use super::backend::Backend;
use super::caller::Caller;
use super::calls::Calls;
use super::limits::{COMPLEX_CALLS, RpcConfig, RpcLimits};
use super::not_ready::{self, NotReady};
use super::ordered::Orders;
use super::requests::{Checked, RequestChecks, error_response};
use super::shares::Shares;
use super::start_order::Ticket;
use super::tokens::Pass;
use super::{methods, ordered};
use crate::serving::budget::Budget;
use crate::serving::http::{Connection, HttpFuture, HttpServer, Service, Settings};
use crate::serving::slots::{ConnectionLimits, Slots};
pub(crate) use page::PageCalls;

/// The reason why the RPC server failed to start.
#[derive(Debug, thiserror::Error)]
pub enum ServerError {
    /// The address is taken, or is not one of this machine.
    #[error("the RPC cannot listen on {address}: {error}; choose another rpc.listen")]
    Listen {
        /// The configured address.
        address: SocketAddr,
        /// The system's error.
        error: io::Error,
    },
    /// Two methods have the same name: a bug.
    #[error("the RPC's methods collide: {0}")]
    Methods(#[from] jsonrpsee::core::RegisterMethodError),
}

/// A handle to a running RPC server. Dropping the handle stops the server.
#[derive(Debug)]
pub struct RpcServer {
    http: HttpServer,
    /// Ends the WebSockets and the calls that wait. Dropping the handle does so too.
    stop: jsonrpsee::server::ServerHandle,
    slots: Arc<Slots>,
    /// The RPC endpoint for the block explorer, which the web server uses.
    page: PageCalls,
    /// A channel that closes when the last connection has ended.
    over: watch::Receiver<()>,
}

impl RpcServer {
    /// Starts the server on the current tokio runtime.
    pub(crate) async fn start(config: RpcConfig, backend: Arc<dyn Backend>) -> Result<Self, ServerError> {
        Self::serve(config, |limits, stop| methods::register(backend, limits, stop))
    }

    /// Starts the RPC server of a node that cannot open its chain yet.
    ///
    /// # Errors
    /// Fails in the same cases as [`Self::start`].
    pub(crate) async fn start_not_ready(
        config: RpcConfig,
        node: Box<dyn NotReady>,
    ) -> Result<Self, ServerError> {
        Self::serve(config, |limits, _| not_ready::register(node, limits))
    }

    /// Starts the RPC server for a consensus benchmark, in which the node agrees on opaque bytes instead of
    /// transactions.
    ///
    /// # Errors
    /// Fails in the same cases as [`Self::start`].
    pub(crate) async fn start_for_consensus_benchmark<O: Orders>(
        config: RpcConfig,
        orders: Arc<O>,
    ) -> Result<Self, ServerError> {
        Self::serve(config, |_, _| ordered::register(orders))
    }

    fn serve<C>(
        config: RpcConfig,
        register: impl FnOnce(&RpcLimits, StopHandle) -> Result<RpcModule<C>, RegisterMethodError>,
    ) -> Result<Self, ServerError> {
        super::large_messages::reserve_threads(config.limits.parsers);
        let address = config.listen;
        let settings = Settings {
            head_timeout: config.limits.head_timeout,
            head_bytes: 64 * 1024,
            stall_timeout: config.limits.stall_timeout,
            unread_bytes: config.limits.output_bytes,
            unread_bytes_of_one: config.limits.output_of_one,
            no_delay: true,
            lifetime: Duration::MAX,
            lifetime_grace: Duration::MAX,
            eviction_grace: Duration::MAX,
            // A call may be waiting for a thread that has already exited.
            stop_grace: socket::LAST_CALLS,
            stop_ends_grace: false,
        };
        let (stop_handle, stop) = stop_channel();
        let module = register(&config.limits, stop_handle.clone())?;
        let (running, over) = watch::channel(());
        let shared = Arc::new(Shared::new(config, module.into(), stop_handle, running));
        let slots = Arc::clone(&shared.slots);
        let page = PageCalls::new(&shared);
        let http = HttpServer::start(address, Arc::clone(&slots), settings, shared)
            .map_err(|error| ServerError::Listen { address, error })?;
        Ok(Self { http, stop, slots, page, over })
    }

    /// Returns the address on which the server listens.
    pub fn address(&self) -> SocketAddr {
        self.http.address()
    }

    /// Returns the RPC endpoint for the block explorer, which the web server uses.
    pub(crate) fn explorer_endpoint(&self) -> PageCalls {
        self.page.clone()
    }

    /// Returns the number of open connections, for the metrics.
    pub fn connections(&self) -> usize {
        self.slots.open_count()
    }

    /// Returns the number of connections that have no request in progress.
    #[cfg(test)]
    pub(super) fn idle_connection_count(&self) -> usize {
        self.slots.idle_count()
    }

    /// Returns a handle to the accept loop's task. If that task ends, the server accepts no more connections.
    pub(crate) fn accept_task_handle(&self) -> AbortHandle {
        self.http.accept_task_handle()
    }

    /// Stops accepting connections, gives running calls a few seconds to finish, and waits until all
    /// connections have closed.
    pub async fn stop(mut self) {
        // An error means that it has stopped already.
        let _ = self.stop.stop();
        self.http.stop().await;
        // No value is ever sent: the channel closes with the last connection.
        let _ = self.over.changed().await;
    }
}

/// The state that all connections share.
struct Shared {
    limits: RpcLimits,
    requests: RequestChecks,
    http_calls: Arc<Calls>,
    websocket_calls: Arc<Calls>,
    /// The shared limit on WebSocket connections.
    websockets: Budget,
    slots: Arc<Slots>,
    stop: StopHandle,
    _running: watch::Sender<()>,
}

impl Shared {
    fn new(config: RpcConfig, methods: Methods, stop: StopHandle, running: watch::Sender<()>) -> Self {
        let limits = config.limits.clone();
        let connection_limits = ConnectionLimits {
            queue_timeout: limits.queue_timeout,
            ..ConnectionLimits::new(limits.connections, limits.connections_of_one, limits.queued_connections)
        };
        let slots = Slots::with_limits("rpc", connection_limits, config.trusted_proxies.clone());
        let requests = RequestChecks::new(config);
        let complex = Shares::new(COMPLEX_CALLS);
        let calls = |response_bytes: u32| Calls {
            methods: methods.clone(),
            only: None,
            complex: complex.clone(),
            rates: Arc::clone(&requests.rates),
            limits: limits.clone(),
            response_bytes: response_bytes as usize,
        };
        Self {
            http_calls: Arc::new(calls(limits.response_bytes)),
            websocket_calls: Arc::new(calls(limits.message_response_bytes)),
            websockets: Budget::new(limits.websockets as usize),
            slots,
            requests,
            limits,
            stop,
            _running: running,
        }
    }
}

/// Generates the id of a subscription or a filter. The id is a hex number, as Ethereum tools expect, and is
/// random so that other clients cannot guess it.
pub(super) fn random_id() -> String {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).expect("the system gave randomness when the node started");
    // No leading zero: some tools read it as a quantity.
    bytes[0] |= 0x10;
    alloy_primitives::hex::encode_prefixed(bytes)
}

/// Creates the caller of an HTTP request or a WebSocket, to whom the connection's unread responses then count.
fn new_caller(connection: &Connection, pass: Pass) -> Caller {
    connection.outbox.attribute_to_client(&pass.client);
    Caller {
        pass,
        outbox: Arc::clone(&connection.outbox),
        socket: None,
        submissions: Arc::default(),
        is_in_batch: false,
        expects_large: false,
    }
}

impl Service for Shared {
    fn respond(self: Arc<Self>, request: Request<Incoming>, connection: Arc<Connection>) -> HttpFuture {
        Box::pin(async move { respond(request, &self, &connection).await })
    }
}

/// Validates and handles one HTTP request.
async fn respond(
    request: Request<Incoming>,
    shared: &Arc<Shared>,
    connection: &Arc<Connection>,
) -> HttpResponse {
    let origin = request.headers().get(header::ORIGIN).cloned();
    let mut response =
        match shared.requests.check_and_read_body(request, connection.address, &connection.slot).await {
            Checked::Calls(pass, body, _counted) => {
                let answer = Arc::clone(&shared.http_calls)
                    .answer(body, Arc::new(new_caller(connection, pass)), Ok(()), Ticket::default())
                    .await;
                response::ok_response(answer.unwrap_or_else(|| "null".to_owned()))
            }
            Checked::Upgrade(pass, request) => match shared.websockets.take_one(&pass.client) {
                Some(permit) => socket::accept_upgrade(
                    *request,
                    pass,
                    Arc::clone(shared),
                    Arc::clone(connection),
                    Arc::clone(&shared.websocket_calls),
                    permit,
                ),
                None => too_many_websockets(shared.websockets.limit()),
            },
            Checked::Answer(response) => response,
        };
    // Add CORS headers to errors too, so that a web page can read them, unless its origin or host is
    // forbidden.
    if response.status() != StatusCode::FORBIDDEN {
        shared.requests.add_cors_headers(origin, &mut response);
    }
    connection.slot.close_if_contended(&mut response);
    response
}

fn too_many_websockets(limit: usize) -> HttpResponse {
    let message = format!(
        "too many WebSockets: the node serves at most {limit}, and a remote caller gets at most half"
    );
    let refusal = ApiError::new(ErrorCode::Busy, message)
        .hint("close a WebSocket, or call over HTTP")
        .details(serde_json::json!({ "limit": limit }));
    error_response(StatusCode::TOO_MANY_REQUESTS, &refusal)
}
