//! Serves the block explorer.
//!
//! The explorer's files are embedded in the binary, and its content security policy forbids loading anything
//! from elsewhere. It reads the chain over a WebSocket, using a subset of the [RPC](crate::rpc) methods.
//!
//! Requests are accepted only under this node's host names (against DNS rebinding), never from other origins,
//! and only with an access token if the node requires one. On test networks, a browser on the node's own
//! machine may also send transactions. Such a browser also receives the names of the local wallet's accounts
//! and contracts, from a file that the CLI writes.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use axum::extract::{Path, Request, State};
use axum::http::StatusCode;
use axum::http::header::{self, HeaderMap, HeaderValue};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{MethodRouter, get};
use axum::{Extension, Router};
use jsonrpsee::server::HttpBody;
use synod_types::Address;

use super::host;
use crate::blocking::ThreadLimit;
use crate::config::{Config, RpcConfig};
use crate::rpc::hosts;
use crate::rpc::server::PageCalls;
use crate::rpc::tokens::Pass;
use crate::serving::http::Connection;
use crate::test_network::controls::GATEWAY_URL_FILE;

/// The file in a local test network's directory that maps account names to addresses for the explorer.
pub const NAMES_FILE: &str = "names.json";
/// The maximum size of the file of account names, in bytes.
const NAMES_LIMIT: usize = 4 * 1024 * 1024;

const HTML: &str = "text/html; charset=utf-8";
const CSS: &str = "text/css; charset=utf-8";
const SCRIPT: &str = "text/javascript; charset=utf-8";

macro_rules! files {
    ($($kind:ident $name:literal)*) => {
        /// The explorer's embedded files, each with its URL path, content type and content.
        const FILES: &[(&str, &str, &str)] =
            &[$((concat!("/page/", $name), $kind, include_str!(concat!("page/", $name)))),*];
    };
}

files! {
    CSS "style.css"
    CSS "parts.css"
    CSS "lists.css"
    CSS "forms.css"
    CSS "overview.css"
    CSS "ordering.css"
    CSS "values.css"
    SCRIPT "account.js"
    SCRIPT "accounts.js"
    SCRIPT "block.js"
    SCRIPT "bytes.js"
    SCRIPT "calls.js"
    SCRIPT "catalogue.js"
    SCRIPT "chain.js"
    SCRIPT "contacts.js"
    SCRIPT "contract.js"
    SCRIPT "declarations.js"
    SCRIPT "decode.js"
    SCRIPT "derive.js"
    SCRIPT "dom.js"
    SCRIPT "earnings.js"
    SCRIPT "effects.js"
    SCRIPT "encode.js"
    SCRIPT "events.js"
    SCRIPT "failure.js"
    SCRIPT "format.js"
    SCRIPT "functions.js"
    SCRIPT "history.js"
    SCRIPT "interfaces.js"
    SCRIPT "keccak.js"
    SCRIPT "latest.js"
    SCRIPT "live.js"
    SCRIPT "lookup.js"
    SCRIPT "main.js"
    SCRIPT "mining.js"
    SCRIPT "names.js"
    SCRIPT "naming.js"
    SCRIPT "node.js"
    SCRIPT "numbers.js"
    SCRIPT "ordering.js"
    SCRIPT "overview.js"
    SCRIPT "own.js"
    SCRIPT "paste.js"
    SCRIPT "pay.js"
    SCRIPT "proof.js"
    SCRIPT "quotes.js"
    SCRIPT "search.js"
    SCRIPT "seats.js"
    SCRIPT "send.js"
    SCRIPT "sending.js"
    SCRIPT "sent.js"
    SCRIPT "settings.js"
    SCRIPT "sha256.js"
    SCRIPT "shape.js"
    SCRIPT "statement.js"
    SCRIPT "states.js"
    SCRIPT "tabs.js"
    SCRIPT "text.js"
    SCRIPT "time.js"
    SCRIPT "token.js"
    SCRIPT "tokens.js"
    SCRIPT "trace.js"
    SCRIPT "transaction.js"
    SCRIPT "transactions.js"
    SCRIPT "transfers.js"
    SCRIPT "turns.js"
    SCRIPT "values.js"
    SCRIPT "votes.js"
    SCRIPT "waiting.js"
    SCRIPT "wallets.js"
}

const INDEX: &str = include_str!("page/index.html");
const ICON: &str = include_str!("page/icon.svg");

/// The content security policy. It allows only the explorer's own files, and forbids inline scripts and
/// creating markup from strings.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
                      base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
                      require-trusted-types-for 'script'; trusted-types 'none'";

/// The security and caching headers of every explorer response.
const HEADERS: [(&str, &str); 6] = [
    ("content-security-policy", POLICY),
    ("x-content-type-options", "nosniff"),
    ("referrer-policy", "no-referrer"),
    ("cross-origin-opener-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    // After a restart, the node may serve another version of the explorer.
    ("cache-control", "no-cache"),
];

/// The URL paths that Ethereum wallets open in a block explorer (EIP-3091), each with the view that it
/// redirects to.
const EXPLORED: [(&str, &str); 4] = [
    ("/tx/{what}", "tx"),
    ("/block/{what}", "block"),
    ("/address/{what}", "account"),
    ("/token/{what}", "account"),
];

/// The maximum size of the file with the gateway's URL, in bytes.
const URL_LIMIT: usize = 256;

/// The configuration and state of the node's block explorer.
#[derive(Debug, Clone)]
pub struct Page {
    /// The RPC's settings, which give the accepted `Host` names, and say whether tokens are required.
    rpc_settings: Arc<RpcConfig>,
    /// Whether a browser on this machine may send transactions.
    sends: bool,
    /// The RPC URL that the explorer offers to browser wallets on this machine.
    rpc: Option<String>,
    /// The path of the file with the local test network's account names.
    names: PathBuf,
    /// The path of the file with the URL of the local test network's gateway, which replaces `rpc`.
    gateway_url: PathBuf,
    file_reader: ThreadLimit,
    /// The explorer's RPC endpoint, which is set once the RPC server has started.
    calls: Arc<OnceLock<PageCalls>>,
}

impl Page {
    /// Creates the explorer from a node's configuration. Returns `None` if the explorer is disabled.
    pub fn of(config: &Config, testnet: bool) -> Option<Self> {
        let sends = testnet && (config.web.listen.ip().is_loopback() || config.rpc.unlock_test_accounts);
        let rpc_settings = Arc::new(config.rpc.clone());
        let rpc = local_rpc_url(config.rpc.listen);
        let names = config.folder.join("..").join(NAMES_FILE);
        let page = Self {
            rpc_settings,
            sends,
            rpc,
            names,
            gateway_url: config.folder.join("..").join(GATEWAY_URL_FILE),
            file_reader: ThreadLimit::new(1),
            calls: Arc::default(),
        };
        config.web.has_page().then_some(page)
    }

    /// Connects the explorer to the RPC server.
    pub(super) fn connect(&self, calls: PageCalls) {
        // A node starts its RPC once.
        let _ = self.calls.set(calls);
    }

    /// Returns each URL path of the explorer with its handler.
    pub(super) fn handlers() -> impl Iterator<Item = (&'static str, MethodRouter<Self>)> {
        let files = [("/", HTML, INDEX), ("/page/icon.svg", "image/svg+xml", ICON)];
        let files = files.into_iter().chain(FILES.iter().copied()).map(|(address, kind, content)| {
            let answer = ([(header::CONTENT_TYPE, kind)], content);
            (address, get(move || std::future::ready(answer)))
        });
        let views = EXPLORED.map(|(address, view)| {
            (address, get(move |Path(what): Path<String>| std::future::ready(redirect_to_view(view, &what))))
        });
        let others = [
            ("/page/common.js", get(standard_declarations)),
            ("/page/settings.json", get(settings)),
            ("/page/names.json", get(account_names)),
            ("/page/rpc", get(open_websocket)),
        ];
        files.chain(views).chain(others)
    }

    pub(super) fn routes(self) -> Router {
        Self::handlers()
            .fold(Router::new(), |router, (address, handler)| router.route(address, handler))
            .route_layer(middleware::from_fn_with_state(self.clone(), check_access))
            .with_state(self)
    }

    /// Returns true if the requesting browser may send transactions from the explorer, which requires a test
    /// network and a browser on the node's machine. The check uses the `Host` header rather than the source
    /// address, because remote visitors behind a proxy also connect from loopback.
    fn may_send_transactions(&self, headers: &HeaderMap) -> bool {
        self.sends && hosts::is_loopback(host(headers))
    }
}

/// Returns the RPC URL for browser wallets on the node's own machine. Wallets allow plain HTTP only to
/// `127.0.0.1` and `localhost`, and the RPC accepts their calls only if it listens on loopback.
fn local_rpc_url(listen: SocketAddr) -> Option<String> {
    let host = match listen.ip() {
        IpAddr::V4(Ipv4Addr::LOCALHOST) => "127.0.0.1",
        IpAddr::V6(Ipv6Addr::LOCALHOST) => "localhost",
        _ => return None,
    };
    Some(format!("http://{host}:{}", listen.port()))
}

/// Redirects an EIP-3091 URL to the corresponding explorer view.
fn redirect_to_view(view: &str, what: &str) -> Response {
    if !what.is_empty() && what.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
        Redirect::temporary(&format!("/#/{view}/{what}")).into_response()
    } else {
        StatusCode::NOT_FOUND.into_response()
    }
}

/// Responds to `/` when the explorer is disabled.
pub(super) async fn explorer_disabled() -> (StatusCode, &'static str) {
    (
        StatusCode::NOT_FOUND,
        "the explorer is disabled on this node: web.page = true in its node.toml turns it on\n",
    )
}

/// Middleware that rejects unknown host names, cross-origin requests and unauthenticated visitors.
async fn check_access(State(page): State<Page>, request: Request, next: Next) -> Response {
    let headers = request.headers();
    let is_own = |origin: &HeaderValue| hosts::is_origin_of(origin.as_bytes(), host(headers));
    let mut response = if !hosts::is_accepted_host(host(headers), &page.rpc_settings.hosts) {
        super::foreign_host()
    } else if headers.get(header::ORIGIN).is_some_and(|origin| !is_own(origin)) {
        (StatusCode::FORBIDDEN, "other web pages may not use the explorer\n").into_response()
    } else if request.extensions().get::<Pass>().is_none() {
        super::unauthorized()
    } else {
        next.run(request).await
    };
    for (name, value) in HEADERS {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}

/// Serves the built-in declarations, which the CLI uses too, as a module.
async fn standard_declarations() -> impl IntoResponse {
    let text = serde_json::json!(synod_api::catalogue::STANDARD_DECLARATIONS);
    ([(header::CONTENT_TYPE, SCRIPT)], format!("export const COMMON = {text};\n"))
}

async fn settings(State(page): State<Page>, headers: HeaderMap) -> impl IntoResponse {
    // Offer no RPC URL if tokens are required, because the explorer cannot pass its token to a wallet.
    let offers_rpc = hosts::is_loopback(host(&headers)) && !page.rpc_settings.requires_tokens();
    let sends = page.may_send_transactions(&headers);
    let mut rpc = page.rpc.filter(|_| offers_rpc);
    if sends && rpc.is_some() {
        // A wallet that calls the node itself would bypass the test controls.
        let read = move || synod_files::read::read_text(&page.gateway_url, URL_LIMIT);
        rpc = page.file_reader.run(read).await.ok().or(rpc);
    }
    let text = serde_json::json!({ "sends": sends, "rpc": rpc }).to_string();
    ([(header::CONTENT_TYPE, "application/json")], text)
}

/// Serves the names of the local wallet's accounts to the explorer, but only on a test network and to a
/// browser on the node's machine. If the file with the names is malformed, the response lists none.
async fn account_names(State(page): State<Page>, headers: HeaderMap) -> Response {
    if !page.may_send_transactions(&headers) {
        return StatusCode::NOT_FOUND.into_response();
    }
    let read = move || synod_files::read::read_json::<BTreeMap<String, Address>>(&page.names, NAMES_LIMIT);
    let names = page.file_reader.run(read).await.unwrap_or_default();
    let names: BTreeMap<String, String> =
        names.into_iter().map(|(name, address)| (name, address.to_string())).collect();
    ([(header::CONTENT_TYPE, "application/json")], serde_json::json!(names).to_string()).into_response()
}

/// Opens the explorer's WebSocket. An `Origin` header is required, because browsers always send one for
/// WebSockets.
async fn open_websocket(
    State(page): State<Page>,
    Extension(connection): Extension<Arc<Connection>>,
    Extension(pass): Extension<Pass>,
    request: Request,
) -> Response {
    let headers = request.headers();
    if !headers.contains_key(header::ORIGIN) || !headers.contains_key(header::UPGRADE) {
        // A browser hides why a WebSocket was rejected, so the explorer repeats the request without an upgrade.
        if let Some(error) = page.calls.get().and_then(|calls| calls.tab_limit_error(&pass)) {
            return error.map(axum::body::Body::new);
        }
        return (
            StatusCode::FORBIDDEN,
            "this endpoint is only for the explorer: programs use the RPC port\n",
        )
            .into_response();
    }
    let may_send = page.may_send_transactions(headers);
    let opened = match page.calls.get() {
        Some(calls) => {
            calls.upgrade_to_websocket(request.map(HttpBody::new), connection, pass, may_send).await
        }
        None => None,
    };
    match opened {
        Some(response) => response.map(axum::body::Body::new),
        None => (StatusCode::SERVICE_UNAVAILABLE, "the node is starting or stopping\n").into_response(),
    }
}
