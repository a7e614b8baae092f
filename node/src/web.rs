//! The web server, for monitoring systems and browsers.
//!
//! - `/` serves the block [explorer](page), if it is enabled.
//! - `/metrics` serves the metrics registry and the node's [`vitals`] in the OpenMetrics format, for
//!   Prometheus.
//! - `/health` returns 200 while the process runs.
//! - `/ready` returns 200 if the node accepts transactions, and otherwise 503 with the reason. Warnings that
//!   do not block transactions follow, one per line.
//! - `/ready/started`, `/ready/voting` and `/ready/to-stop` respond in the same format; see [`Probe`].
//!
//! A node with [access tokens](crate::rpc::tokens) requires a token for the explorer and for `/metrics`.
//! Health probes need no token, but without one they omit the reason and the warnings.
//! Under a host name that a web page may have rebound, they do the same, and `/metrics` is rejected.
//! Their responses state the node's instance id in the header [`INSTANCE_HEADER`].
//!
//! The node starts this server first, so that monitoring can follow a long startup. The server is meant for
//! small responses and few clients: connections are limited, request headers have a timeout, and request
//! bodies are not read.
//!
//! `/ready` fails without a quorum, because no payment could become final. The first member of a stopped
//! committee therefore cannot become ready alone, and a script that starts members in turn waits for
//! `/ready/started`.

mod monitors;
pub(crate) mod openmetrics;
mod page;
mod vitals;

use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Extension, Router};
use hyper::Request;
use hyper::body::Incoming;
use jsonrpsee::server::HttpBody;
use prometheus_client::encoding::text::{encode, encode_registry};
use prometheus_client::registry::Registry;
use tokio::sync::watch;
use tokio::task::AbortHandle;
use tower::ServiceExt;

use self::monitors::MonitorHosts;
pub use self::page::{NAMES_FILE, Page};
use self::vitals::Vitals;
use crate::config::{Config, web_port_advice};
use crate::free_space::poll_free_bytes;
use crate::rpc::server::PageCalls;
use crate::rpc::tokens::{self, Pass, Tokens};
use crate::serving::descriptors::Shares;
use crate::serving::http::{Connection, HttpFuture, HttpServer, Service, Settings};
use crate::serving::slots::{ConnectionLimits, Slots};

/// Responses on this port are immediate, so a closing connection gets at most a second to read its response.
const HTTP_SETTINGS: Settings = Settings {
    head_timeout: Duration::from_secs(30),
    head_bytes: 16 * 1024,
    stall_timeout: Duration::from_secs(20),
    unread_bytes: 16 * 1024 * 1024,
    unread_bytes_of_one: 4 * 1024 * 1024,
    no_delay: false,
    lifetime: Duration::from_mins(5),
    lifetime_grace: Duration::ZERO,
    eviction_grace: Duration::from_secs(1),
    stop_grace: Duration::from_secs(1),
    stop_ends_grace: false,
};

/// The response header with the random id that the running node has stored in its data directory's lock file.
pub const INSTANCE_HEADER: &str = "synod-instance";

/// The body of a failed probe for a caller without a valid token.
pub const WITHHELD_REASON: &str = "not ready";

const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// The response of the `/ready` endpoint.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReadyView {
    /// The reason why the node is not ready, or `None` if it is ready.
    pub reason: Option<String>,
    /// Problems that do not prevent the node from processing transactions.
    pub warnings: Vec<String>,
}

/// A callback that returns the node's current readiness.
pub type Readiness = Arc<dyn Fn() -> ReadyView + Send + Sync>;

impl ReadyView {
    /// Creates the response for a node that is not ready for the given reason.
    pub fn not_yet(reason: impl Into<String>) -> Self {
        Self { reason: Some(reason.into()), warnings: Vec::new() }
    }
}

impl fmt::Display for ReadyView {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "{}", self.reason.as_deref().unwrap_or("ready"))?;
        self.warnings.iter().try_for_each(|warning| writeln!(formatter, "warning: {warning}"))
    }
}

/// A health check for orchestrators and upgrade scripts. All probes fail until the node has started.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Probe {
    /// The node has opened its data and its ports. No quorum is needed.
    Started,
    /// The node is ready. If it is a committee member, it also votes and has caught up.
    Voting,
    /// The other members form a voting quorum without this node.
    ToStop,
}

impl Probe {
    const ALL: [Self; 3] = [Self::Started, Self::Voting, Self::ToStop];

    /// Returns the probe's URL path.
    pub fn path(self) -> &'static str {
        match self {
            Self::Started => "/ready/started",
            Self::Voting => "/ready/voting",
            Self::ToStop => "/ready/to-stop",
        }
    }
}

/// A callback that runs a probe on a node that has started.
pub(crate) type Probes = Arc<dyn Fn(Probe) -> Pin<Box<dyn Future<Output = ReadyView> + Send>> + Send + Sync>;

/// The web server cannot listen on its address.
#[derive(Debug, thiserror::Error)]
#[error("the web server cannot listen on {address}: {error}; {}", web_port_advice(*address))]
pub struct WebError {
    /// The configured address.
    pub address: SocketAddr,
    /// The system's error.
    pub error: io::Error,
}

/// Returns all URL paths that the server handles, for tests.
pub fn routes() -> impl Iterator<Item = &'static str> {
    ["/metrics", "/health", "/ready"]
        .into_iter()
        .chain(Probe::ALL.map(Probe::path))
        .chain(Page::handlers().map(|(address, _)| address))
}

/// A handle to a running web server. Dropping the handle stops the server.
#[derive(Debug)]
pub struct WebServer {
    http: HttpServer,
    pages: watch::Sender<Pages>,
    page: Option<Page>,
    tokens: Option<Arc<Tokens>>,
}

/// The names by which monitors know the node.
#[derive(Clone)]
struct Identity {
    /// The node's instance id, if it could store one.
    instance_id: Option<String>,
    hosts: MonitorHosts,
}

/// The data sources of `/metrics` and `/ready`.
#[derive(Clone)]
struct Pages {
    registry: Arc<Registry>,
    readiness: Readiness,
    /// The probes of a node that has started. Without them, every probe responds like `/ready`.
    probes: Option<Probes>,
}

impl fmt::Debug for Pages {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Pages")
    }
}

impl WebServer {
    /// Starts the web server on the current tokio runtime, with at most `connections` connections and without
    /// access control.
    pub async fn start(
        listen: SocketAddr,
        connections: usize,
        page: Option<Page>,
        registry: Arc<Registry>,
        readiness: Readiness,
    ) -> Result<Self, WebError> {
        Self::open(
            listen,
            Slots::new("web", connections, connections),
            page,
            None,
            Identity { instance_id: None, hosts: MonitorHosts::new(listen, &[]) },
            Registry::default(),
            watch::Sender::new(Pages { registry, readiness, probes: None }),
        )
    }

    /// Starts the web server according to a node's configuration.
    pub(crate) fn of_node(
        config: &Config,
        testnet: bool,
        shares: Shares,
        instance_id: Option<String>,
        readiness: Readiness,
    ) -> Result<Self, WebError> {
        let tokens = Tokens::of_node(config.rpc.tokens_file.as_deref(), &config.rpc.default_tokens_file);
        let pages = watch::Sender::new(Pages { registry: Arc::default(), readiness, probes: None });
        let free_bytes = poll_free_bytes(&config.folder);
        let mut vitals = Registry::default();
        vitals.register_collector(Box::new(Vitals { free_bytes, pages: pages.subscribe() }));
        let limits = ConnectionLimits::new(shares.web, shares.web, shares.web_queue);
        let slots = Slots::with_limits("web", limits, config.rpc.proxies());
        let page = Page::of(config, testnet);
        let identity =
            Identity { instance_id, hosts: MonitorHosts::new(config.web.listen, &config.rpc.hosts) };
        Self::open(config.web.listen, slots, page, tokens, identity, vitals, pages)
    }

    fn open(
        listen: SocketAddr,
        slots: Arc<Slots>,
        page: Option<Page>,
        tokens: Option<Arc<Tokens>>,
        identity: Identity,
        vitals: Registry,
        pages: watch::Sender<Pages>,
    ) -> Result<Self, WebError> {
        let mut router = Router::new();
        for probe in Probe::ALL {
            router = router.route(probe.path(), get(ready).layer(Extension(probe)));
        }
        let router = router
            .route("/metrics", get(metrics).layer(Extension(Arc::new(vitals))))
            .route("/health", get(health))
            .route("/ready", get(ready))
            .route_layer(Extension(identity))
            .with_state(pages.subscribe())
            .merge(match page.clone() {
                Some(page) => page.routes(),
                None => Router::new().route("/", get(page::explorer_disabled)),
            });
        let shared = Arc::new(Shared { router, tokens: tokens.clone() });
        let http = HttpServer::start(listen, slots, HTTP_SETTINGS, shared)
            .map_err(|error| WebError { address: listen, error })?;
        Ok(Self { http, pages, page, tokens })
    }

    /// Returns the server's access tokens, so that the RPC server can share them.
    pub(crate) fn tokens(&self) -> Option<Arc<Tokens>> {
        self.tokens.clone()
    }

    /// Replaces the data sources of `/metrics` and `/ready`.
    pub fn show(&self, registry: Arc<Registry>, readiness: Readiness) {
        self.pages.send_replace(Pages { registry, readiness, probes: None });
    }

    /// Replaces the data sources with those of a node that has started.
    pub(crate) fn attach_running_node(&self, registry: Arc<Registry>, readiness: Readiness, probes: Probes) {
        self.pages.send_replace(Pages { registry, readiness, probes: Some(probes) });
    }

    /// Connects the explorer, if it is enabled, to the RPC server.
    pub(crate) fn connect_explorer(&self, calls: PageCalls) {
        if let Some(page) = &self.page {
            page.connect(calls);
        }
    }

    /// Returns the address on which the server listens.
    pub fn address(&self) -> SocketAddr {
        self.http.address()
    }

    /// Returns a handle to the accept loop's task. If that task ends, the server accepts no more connections.
    pub(crate) fn accept_task_handle(&self) -> AbortHandle {
        self.http.accept_task_handle()
    }

    /// Stops accepting connections, and waits until all open connections have closed.
    pub async fn stop(self) {
        self.http.stop().await;
    }
}

/// Builds the HTTP 401 response, which is identical for a missing, a wrong and a revoked token.
fn unauthorized() -> Response {
    let advice =
        "this node demands a valid token: in a browser, give it as the password, with any user name\n";
    let mut response = (StatusCode::UNAUTHORIZED, advice).into_response();
    tokens::add_challenge_headers(response.headers_mut());
    response
}

/// Builds the HTTP 403 response for a `Host` header that is not a name of this node.
fn foreign_host() -> Response {
    let advice = "the request's Host is not a name of this node: call it by its address or by localhost, or add the \
                  name to rpc.hosts in node.toml\n";
    (StatusCode::FORBIDDEN, advice).into_response()
}

fn host(headers: &HeaderMap) -> &str {
    headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default()
}

async fn metrics(
    State(pages): State<watch::Receiver<Pages>>,
    Extension(vitals): Extension<Arc<Registry>>,
    Extension(identity): Extension<Identity>,
    pass: Option<Extension<Pass>>,
    headers: HeaderMap,
) -> Response {
    if !identity.hosts.accepts(&headers) {
        return foreign_host();
    }
    if pass.is_none() {
        return unauthorized();
    }
    let registry = Arc::clone(&pages.borrow().registry);
    let mut text = String::new();
    match encode_registry(&mut text, &vitals).and_then(|()| encode(&mut text, &registry)) {
        Ok(()) => {
            let text = openmetrics::strip_sums_of_negative_histograms(&text);
            (StatusCode::OK, [(header::CONTENT_TYPE, OPEN_METRICS)], text).into_response()
        }
        Err(error) => {
            tracing::error!(%error, "the metrics cannot be written");
            (StatusCode::INTERNAL_SERVER_ERROR, "the metrics cannot be written\n").into_response()
        }
    }
}

async fn health() -> &'static str {
    "alive\n"
}

async fn ready(
    State(pages): State<watch::Receiver<Pages>>,
    Extension(Identity { instance_id, hosts }): Extension<Identity>,
    probe: Option<Extension<Probe>>,
    pass: Option<Extension<Pass>>,
    headers: HeaderMap,
) -> Response {
    let Pages { readiness, probes, .. } = pages.borrow().clone();
    let view = match (probes, probe) {
        (Some(probes), Some(Extension(probe))) => probes(probe).await,
        _ => readiness(),
    };
    let view = match view {
        view if pass.is_some() && hosts.accepts(&headers) => view,
        view => ReadyView { reason: view.reason.map(|_| WITHHELD_REASON.to_owned()), warnings: Vec::new() },
    };
    let status = if view.reason.is_none() { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    (status, instance_id.map(|id| [(INSTANCE_HEADER, id)]), view.to_string()).into_response()
}

/// The state that all connections share.
struct Shared {
    router: Router,
    tokens: Option<Arc<Tokens>>,
}

impl Service for Shared {
    fn respond(self: Arc<Self>, mut request: Request<Incoming>, connection: Arc<Connection>) -> HttpFuture {
        Box::pin(async move {
            let slot = &connection.slot;
            let caller = slot.proxies().resolve_client_ip(connection.address, request.headers());
            // Handlers treat a request as authenticated only if its extensions contain a `Pass`.
            if let Some(pass) = Pass::authenticate(self.tokens.as_ref(), request.headers(), caller).await {
                // This port has no per-client limit, so the claim only protects the connection from eviction by
                // unauthenticated clients.
                slot.claim(&pass.client);
                request.extensions_mut().insert(pass);
            }
            request.extensions_mut().insert(Arc::clone(&connection));

            let response = self.router.clone().oneshot(request.map(axum::body::Body::new)).await;
            let mut response = response.unwrap_or_else(|never| match never {});
            slot.close_if_contended(&mut response);
            response.map(HttpBody::new)
        })
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use prometheus_client::metrics::counter::Counter;
    use std::sync::atomic::{AtomicBool, Ordering};
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpStream;

    const CONNECTIONS: usize = 8;

    async fn fetch(address: SocketAddr, path: &str) -> String {
        fetch_as(address, "localhost", path).await
    }

    async fn fetch_as(address: SocketAddr, host: &str, path: &str) -> String {
        let mut stream = TcpStream::connect(address).await.unwrap();
        let head = format!("GET {path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n");
        stream.write_all(head.as_bytes()).await.unwrap();
        let mut reply = String::new();
        stream.read_to_string(&mut reply).await.unwrap();
        reply
    }

    async fn start(readiness: Readiness) -> WebServer {
        let mut registry = Registry::default();
        let blocks = Counter::<u64>::default();
        registry.register("blocks", "Blocks executed", blocks.clone());
        blocks.inc_by(7);
        WebServer::start("127.0.0.1:0".parse().unwrap(), CONNECTIONS, None, Arc::new(registry), readiness)
            .await
            .unwrap()
    }

    #[tokio::test]
    async fn monitors_read_metrics_health_and_readiness() {
        let synced = Arc::new(AtomicBool::new(false));
        let asked = Arc::clone(&synced);
        let readiness: Readiness = Arc::new(move || {
            let warnings = vec!["the clock is 3 s off".to_owned()];
            let reason = (!asked.load(Ordering::Relaxed)).then(|| "synchronising: 3 of 9 blocks".to_owned());
            ReadyView { reason, warnings }
        });
        let server = start(readiness).await;
        let address = server.address();
        let metrics = fetch(address, "/metrics").await;
        assert!(metrics.contains("blocks_total 7") && metrics.contains("# EOF"), "{metrics}");
        assert!(metrics.contains(OPEN_METRICS));
        assert!(fetch(address, "/health").await.starts_with("HTTP/1.1 200"));
        let not_yet = fetch(address, "/ready").await;
        assert!(not_yet.starts_with("HTTP/1.1 503") && not_yet.contains("3 of 9"), "{not_yet}");
        synced.store(true, Ordering::Relaxed);
        let ready = fetch(address, "/ready").await;
        assert!(
            ready.starts_with("HTTP/1.1 200") && ready.ends_with("ready\nwarning: the clock is 3 s off\n")
        );
        assert!(fetch(address, "/secret").await.starts_with("HTTP/1.1 404"));
        server.stop().await;
    }

    #[tokio::test]
    async fn idle_connections_are_evicted_for_a_new_request_and_do_not_delay_shutdown() {
        let server = start(Arc::new(ReadyView::default)).await;
        let address = server.address();
        let mut held = Vec::new();
        for _ in 0..CONNECTIONS {
            held.push(TcpStream::connect(address).await.unwrap());
        }
        assert!(fetch(address, "/health").await.starts_with("HTTP/1.1 200"));
        assert_matches!(held[0].read(&mut [0; 1]).await, Ok(0) | Err(_), "the longest idle one is closed");
        server.stop().await;
        assert_matches!(held[CONNECTIONS - 1].read(&mut [0; 1]).await, Ok(0) | Err(_));
    }

    #[tokio::test]
    async fn without_a_token_a_probe_learns_the_instance_but_no_reason() {
        let folder = tempfile::tempdir().unwrap();
        let mut config = Config::default();
        config.web.listen.set_port(0);
        config.rpc.tokens_file = Some(folder.path().join("tokens"));
        let view = ReadyView { reason: Some("oslo is down".to_owned()), warnings: vec!["oslo".to_owned()] };
        let shares = Shares { web: CONNECTIONS, ..config.connection_limits() };
        let instance_id = Some("c0ffee".to_owned());
        let server =
            WebServer::of_node(&config, false, shares, instance_id, Arc::new(move || view.clone())).unwrap();
        for path in ["/ready"].into_iter().chain(Probe::ALL.map(Probe::path)) {
            let answer = fetch(server.address(), path).await;
            assert!(answer.starts_with("HTTP/1.1 503") && answer.ends_with("\r\nnot ready\n"), "{answer}");
            assert!(answer.contains("\r\nsynod-instance: c0ffee\r\n"), "{answer}");
        }
    }

    #[tokio::test]
    async fn a_foreign_host_name_gets_the_verdicts_but_neither_metrics_nor_reasons() {
        let server = start(Arc::new(|| ReadyView::not_yet("oslo is down"))).await;
        let fetch = |path| fetch_as(server.address(), "other.example:9100", path);
        let metrics = fetch("/metrics").await;
        assert!(metrics.starts_with("HTTP/1.1 403") && metrics.contains("rpc.hosts"), "{metrics}");
        assert!(fetch("/health").await.starts_with("HTTP/1.1 200"));
        for path in ["/ready"].into_iter().chain(Probe::ALL.map(Probe::path)) {
            let response = fetch(path).await;
            assert!(response.starts_with("HTTP/1.1 503") && !response.contains("oslo"), "{response}");
        }
    }

    #[tokio::test]
    async fn the_served_metrics_and_readiness_can_be_replaced_at_runtime() {
        let server = start(Arc::new(|| ReadyView::not_yet("starting: reading the block log"))).await;
        assert!(fetch(server.address(), "/ready").await.contains("reading the block log"));
        server.show(Arc::default(), Arc::new(ReadyView::default));
        assert!(fetch(server.address(), "/ready").await.starts_with("HTTP/1.1 200"));
        assert!(!fetch(server.address(), "/metrics").await.contains("blocks_total"));
    }

    #[tokio::test]
    async fn an_address_in_use_is_reported_with_a_hint() {
        let server = start(Arc::new(ReadyView::default)).await;
        let taken = WebServer::start(
            server.address(),
            CONNECTIONS,
            None,
            Arc::default(),
            Arc::new(ReadyView::default),
        )
        .await;
        assert!(taken.unwrap_err().to_string().contains("choose another web.listen"));
        assert!(web_port_advice("0.0.0.0:9100".parse().unwrap()).contains("node_exporter"));
        assert!(!web_port_advice("0.0.0.0:9101".parse().unwrap()).contains("node_exporter"));
    }
}
