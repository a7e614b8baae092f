//! The HTTP server for getwork miners, which handles connections, authentication and rate limits.
//!
//! Only a request's headers are read before its password is checked. Failed logins are rate-limited per IP
//! address. Above that limit, requests are rejected without a check, except on connections that have already
//! authenticated. Headers, bodies and connections have timeouts, and headers and bodies have size limits. All
//! responses are small.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use http_body_util::{BodyExt, Limited};
use hyper::body::Incoming;
use hyper::header::{self, HeaderValue};
use hyper::{Method, Request, Response, StatusCode};
use jsonrpsee::server::{HttpBody, HttpResponse};
use serde_json::{Value, json};
use synod_api::recipient::UnsafeRecipient;
use synod_api::types::ApiError;
use synod_types::Address;
use tokio::task::AbortHandle;

use super::call::{self, Call, Fault};
use super::config::GetworkConfig;
use super::credentials::{Credentials, Denied};
use super::dispatcher::{Dispatcher, Verdict};
use crate::rpc::backend::MiningApi;
use crate::rpc::limits::Rate;
use crate::rpc::rate::Rates;
use crate::serving::http::{Connection, HttpFuture, HttpServer, Service, Settings};
use crate::serving::slots::{Slot, Slots};

/// The maximum number of connections from one IP address. Loopback is exempt.
const CONNECTIONS_OF_ONE: usize = 64;
/// The maximum size of a request body. A solution has about 300 bytes.
const BODY_BYTES: usize = 16 * 1024;
/// The timeout for reading a request's body.
const BODY_TIMEOUT: Duration = Duration::from_secs(10);
/// The time that a closing connection has to finish its last response, which may be a long poll.
const LAST_ANSWER_TIMEOUT: Duration = Duration::from_secs(75);
const HTTP_SETTINGS: Settings = Settings {
    head_timeout: Duration::from_secs(30),
    head_bytes: 16 * 1024,
    // Responses are small and are not counted. The lifetime ends a connection whose client does not read.
    stall_timeout: Duration::from_hours(1),
    unread_bytes: 0,
    unread_bytes_of_one: 0,
    no_delay: true,
    lifetime: Duration::from_mins(5),
    lifetime_grace: LAST_ANSWER_TIMEOUT,
    eviction_grace: LAST_ANSWER_TIMEOUT,
    stop_grace: Duration::from_secs(1),
    stop_ends_grace: true,
};
/// The rate limit for failed logins from one remote IP address.
const WRONG_PASSWORDS: Rate = Rate { per_second: 1, burst: 20 };
/// The rate limit for failed logins from loopback. It is higher than for remote addresses because all local
/// users share it, and one user's wrong password should not lock out the others for long.
const WRONG_PASSWORDS_HERE: Rate = Rate { per_second: 10, burst: 100 };
/// The rate limit for requests from one remote IP address.
const REQUESTS: Rate = Rate { per_second: 200, burst: 400 };
/// The rate limit for requests from loopback.
const REQUESTS_HERE: Rate = Rate { per_second: 2_000, burst: 4_000 };

/// The URL path for long polls, which JSON responses advertise in the `X-Long-Polling` header.
const LONG_POLL_PATH: &str = "/long-poll";
const LONG_POLL: HeaderValue = HeaderValue::from_static(LONG_POLL_PATH);

/// The server cannot listen on its address.
#[derive(Debug, thiserror::Error)]
#[error("getwork cannot listen on {address}: {error}; choose another getwork.listen")]
pub struct GetworkError {
    /// The configured address.
    pub address: SocketAddr,
    /// The system's error.
    pub error: io::Error,
}

/// The getwork server's statistics since it started.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct GetworkFigures {
    /// The number of open connections.
    pub connections: u64,
    /// The number of work units issued to miners.
    pub units: u64,
    /// The number of solutions that produced blocks.
    pub accepted: u64,
    /// The number of solutions that built on an earlier chain tip.
    pub stale: u64,
    /// The number of solutions that had already been submitted.
    pub duplicate: u64,
    /// The number of solutions for unknown or expired work.
    pub unknown: u64,
    /// The number of submitted headers that missed the target or were altered.
    pub wrong: u64,
}

/// A callback that returns the getwork server's current statistics.
pub type Figures = Arc<dyn Fn() -> GetworkFigures + Send + Sync>;

/// A handle to a running getwork server. Dropping the handle stops the server.
pub struct GetworkServer {
    http: HttpServer,
    figures: Figures,
}

/// The state that all connections of the getwork server share.
struct ServerState {
    dispatcher: Dispatcher,
    credentials: Credentials,
    wrong_passwords: Rates,
    requests: Rates,
}

impl GetworkServer {
    /// Starts the server in the current tokio runtime. `reward_to` is paid for the work of the configured
    /// user. Extra nonces begin at `first_extra_nonce`, which should be random. `connections` limits the open
    /// connections. Unless `allows_unsafe_recipient` is true, a miner cannot log in with a public test account or the
    /// zero address.
    pub(crate) fn start(
        config: &GetworkConfig,
        reward_to: Option<Address>,
        allows_unsafe_recipient: bool,
        first_extra_nonce: u64,
        connections: usize,
        backend: Arc<dyn MiningApi>,
    ) -> Result<Self, GetworkError> {
        let server_state = Arc::new(ServerState {
            dispatcher: Dispatcher::new(backend, first_extra_nonce),
            credentials: Credentials::new(config, reward_to, allows_unsafe_recipient),
            wrong_passwords: Rates::new(WRONG_PASSWORDS, WRONG_PASSWORDS_HERE),
            requests: Rates::new(REQUESTS, REQUESTS_HERE),
        });
        let slots = Slots::new("getwork", connections, CONNECTIONS_OF_ONE.min(connections.div_ceil(2)));
        let figures: Figures = {
            let server_state = Arc::clone(&server_state);
            let slots = Arc::clone(&slots);
            Arc::new(move || server_state.figures(&slots))
        };
        let http = HttpServer::start(config.listen, slots, HTTP_SETTINGS, server_state)
            .map_err(|error| GetworkError { address: config.listen, error })?;
        let address = http.address();
        if !address.ip().is_loopback() {
            tracing::warn!(%address, "getwork sends passwords unencrypted: use a tunnel or a private \
                                      network");
        }
        Ok(Self { http, figures })
    }

    /// Returns a handle to the accept loop's task. If that task ends, the server accepts no more connections.
    pub(crate) fn accept_task_handle(&self) -> AbortHandle {
        self.http.accept_task_handle()
    }

    /// Returns the address on which the server listens.
    pub fn address(&self) -> SocketAddr {
        self.http.address()
    }

    /// Returns a callback that reads the server's current statistics.
    pub fn figures(&self) -> Figures {
        Arc::clone(&self.figures)
    }

    /// Stops accepting connections, and waits until all open connections have closed.
    pub async fn stop(self) {
        self.http.stop().await;
    }
}

impl Service for ServerState {
    fn respond(self: Arc<Self>, request: Request<Incoming>, connection: Arc<Connection>) -> HttpFuture {
        Box::pin(async move {
            let slot = &connection.slot;
            let mut response = self.handle_request(request, connection.address, slot).await;
            // A miner keeps its connection, because third parties may be filling the queue.
            if !slot.is_authenticated() {
                slot.close_if_contended(&mut response);
            }
            response
        })
    }
}

impl ServerState {
    async fn handle_request(&self, request: Request<Incoming>, address: IpAddr, slot: &Slot) -> HttpResponse {
        let account = match self.authenticate(&request, address, slot) {
            Ok(account) => account,
            Err(answer) => return *answer,
        };
        if request.method() != Method::POST {
            let mut answer =
                plain_text_response(StatusCode::METHOD_NOT_ALLOWED, "send JSON-RPC calls with POST\n");
            answer.headers_mut().insert(header::ALLOW, HeaderValue::from_static("POST"));
            return answer;
        }
        let is_long_poll = request.uri().path().ends_with(LONG_POLL_PATH);
        let takes_codes = !request.headers().contains_key("x-mining-extensions");
        let receiving = Limited::new(request.into_body(), BODY_BYTES).collect();
        let body = match tokio::time::timeout(BODY_TIMEOUT, receiving).await {
            Ok(Ok(body)) => body.to_bytes(),
            Ok(Err(_)) => {
                return plain_text_response(
                    StatusCode::PAYLOAD_TOO_LARGE,
                    "the request's body is too long or incomplete\n",
                );
            }
            Err(_) => {
                return plain_text_response(
                    StatusCode::REQUEST_TIMEOUT,
                    "the request's body arrived too slowly\n",
                );
            }
        };
        let (id, call) = call::parse_request(&body);
        match call {
            Ok(Call::Work) if is_long_poll => {
                work_response(&id, self.dispatcher.wait_for_new_work((address, account)).await)
            }
            Ok(Call::Work) => work_response(&id, self.dispatcher.work((address, account)).await),
            Ok(Call::Solution(Some(solved))) => verdict_response(&id, self.dispatcher.submit(&solved).await),
            Ok(Call::Solution(None)) => verdict_response(&id, Ok(Verdict::Wrong("no header"))),
            Ok(Call::Unknown) => method_not_found_response(&id, takes_codes),
            Err(fault) => fault_answer(StatusCode::BAD_REQUEST, &id, fault),
        }
    }

    /// Authenticates a request, and returns the account that it mines for.
    fn authenticate(
        &self,
        request: &Request<Incoming>,
        address: IpAddr,
        slot: &Slot,
    ) -> Result<Address, Box<HttpResponse>> {
        let too_fast = || {
            Box::new(plain_text_response(
                StatusCode::TOO_MANY_REQUESTS,
                "too many requests from this address\n",
            ))
        };
        if !self.requests.try_take_token(address)
            || !(slot.is_authenticated() || self.wrong_passwords.has_token(address))
        {
            return Err(too_fast());
        }
        let authorization = request.headers().get(header::AUTHORIZATION).map(HeaderValue::as_bytes);
        match self.credentials.authenticate(authorization) {
            Ok(account) => {
                slot.mark_authenticated();
                Ok(account)
            }
            Err(Denied::NoReward) => Err(Box::new(plain_text_response(
                StatusCode::FORBIDDEN,
                "there is no address for the reward: set getwork.reward_to in node.toml, or use an address \
                 as the user name\n",
            ))),
            Err(Denied::Unsafe(reason)) => Err(Box::new(plain_text_response(
                StatusCode::FORBIDDEN,
                match reason {
                    UnsafeRecipient::PublicKey(_) => {
                        "the user name is a public test account, so anybody could take the reward: use an address of \
                         your own, or set mining.allow_unsafe_recipient in node.toml\n"
                    }
                    UnsafeRecipient::Zero => {
                        "the user name is the zero address, so the reward would be lost: use an address of your own, \
                         or set mining.allow_unsafe_recipient in node.toml\n"
                    }
                },
            ))),
            Err(Denied::Unknown) => {
                self.wrong_passwords.try_take_token(address);
                let mut answer =
                    plain_text_response(StatusCode::UNAUTHORIZED, "wrong user name or password\n");
                let challenge = HeaderValue::from_static("Basic realm=\"synod getwork\"");
                answer.headers_mut().insert(header::WWW_AUTHENTICATE, challenge);
                Err(Box::new(answer))
            }
        }
    }

    fn figures(&self, slots: &Slots) -> GetworkFigures {
        let counts = &self.dispatcher.counts;
        GetworkFigures {
            connections: slots.open_count() as u64,
            units: counts.units.load(Ordering::Relaxed),
            accepted: counts.accepted.load(Ordering::Relaxed),
            stale: counts.stale.load(Ordering::Relaxed),
            duplicate: counts.duplicate.load(Ordering::Relaxed),
            unknown: counts.unknown.load(Ordering::Relaxed),
            wrong: counts.wrong.load(Ordering::Relaxed),
        }
    }
}

fn work_response(id: &Value, work: Result<super::units::Unit, ApiError>) -> HttpResponse {
    match work {
        Ok(unit) => json_answer(StatusCode::OK, call::success_response(id, &call::encode_work(&unit))),
        Err(refusal) => unavailable_response(id, &refusal),
    }
}

fn verdict_response(id: &Value, verdict: Result<Verdict, ApiError>) -> HttpResponse {
    let verdict = match verdict {
        Ok(verdict) => verdict,
        Err(refusal) => return unavailable_response(id, &refusal),
    };
    let mut answer =
        json_answer(StatusCode::OK, call::success_response(id, &json!(verdict == Verdict::Accepted)));
    if let Some(reason) = verdict.reason() {
        answer.headers_mut().insert("x-reject-reason", HeaderValue::from_static(reason));
    }
    answer
}

/// Builds the HTTP 503 response for a node that has no work or is too busy. Miners retry after a pause.
fn unavailable_response(id: &Value, refusal: &ApiError) -> HttpResponse {
    let body = call::error_response(id, &json!(refusal.code.number()), &refusal.message);
    json_answer(StatusCode::SERVICE_UNAVAILABLE, body)
}

/// Builds the "Method not found" response, which makes miners fall back from `getblocktemplate` to `getwork`.
///
/// If `takes_codes` is false, the error code is written as a float. The mining program cpuminer-opt mistakes
/// an integer code for a failed connection and retries forever, but ignores a float, which other miners read
/// as the same number. The caller recognises cpuminer-opt and its relatives by their `X-Mining-Extensions`
/// header.
fn method_not_found_response(id: &Value, takes_codes: bool) -> HttpResponse {
    let (code, message) = call::METHOD_NOT_FOUND;
    let code = if takes_codes { json!(code) } else { json!(f64::from(code)) };
    json_answer(StatusCode::NOT_FOUND, call::error_response(id, &code, message))
}

fn fault_answer(status: StatusCode, id: &Value, (code, message): Fault) -> HttpResponse {
    json_answer(status, call::error_response(id, &json!(code), message))
}

fn json_answer(status: StatusCode, body: String) -> HttpResponse {
    let mut answer = Response::new(HttpBody::from(body + "\n"));
    *answer.status_mut() = status;
    let headers = answer.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    headers.insert("x-long-polling", LONG_POLL);
    answer
}

/// Builds a plain-text response to a request that was not read completely. It closes the connection, so that
/// the unread data is not parsed as another request.
fn plain_text_response(status: StatusCode, text: &'static str) -> HttpResponse {
    let mut answer = Response::new(HttpBody::from(text));
    *answer.status_mut() = status;
    let headers = answer.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
    headers.insert(header::CONNECTION, HeaderValue::from_static("close"));
    answer
}
