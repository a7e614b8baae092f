//! A typed JSON-RPC client for a node.
//!
//! A call can fail in three ways, and the difference matters for payments:
//!
//! - The node rejected the request ([`CallError::Refused`]).
//! - The request never reached the node ([`CallError::Unreachable`], [`CallError::Denied`]).
//! - The outcome is unknown ([`CallError::Silent`]).

pub mod batch;
mod catalogue;
pub mod denial;
mod failover;
mod nonce_uses;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use alloy_primitives::FixedBytes;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use synod_api::client::{self, HttpError, Pool, RequestTimeout, Url};
use synod_api::codes;
use synod_api::types::{
    AccountView, ApiError, BlockReference, BlockView, CallRequest, CallView, CertificateView, CodeView,
    CommitteeView, ErrorCode, EstimateView, EvidenceView, FeesView, HistoryKinds, HistoryPage, LogsPage,
    LogsRequest, PeerView, PoolView, ProofView, ReadIndexView, ReadinessView, SolveView, StatusView,
    SubmitView, TemplateView, TraceView, TransactionStatusView,
};
use synod_files::escape::escape_line;
use synod_types::address::format_address;
use synod_types::block::HEADER_LENGTH;
use synod_types::{Address, Bytes, Header, Height, TransactionId};

use crate::check::Checks;
use crate::failure::{Exit, Failure, Outcome, hint_for};

/// The timeout of an ordinary RPC call.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);
/// The timeout of the status request that distinguishes a busy node from an unreachable node.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);
/// The timeout of a long poll. The server holds such a request for up to 30 s.
const POLL_TIMEOUT: Duration = Duration::from_secs(40);
/// The timeout for a gateway's blocks. The gateway itself reports a committee that makes none.
const MINING_TIMEOUT: Duration = Duration::from_hours(1);
/// The methods that change a node's state.
const WRITES: [&str; 3] = ["synod_submit", "synod_solve", "hardhat_mine"];
/// The error code for a request that a proxy rejects as too large.
const TOO_LARGE: &str = codes::REQUEST_TOO_LARGE;
/// The error code for a response that cannot be parsed.
const UNREADABLE: &str = codes::NOT_A_NODE;
/// The field of an error's details that holds the status of a server's error page.
const HTTP_STATUS: &str = "http_status";
/// The interval at which `Node::pause` checks for Ctrl-C while it sleeps.
const PAUSE_SLICE: Duration = Duration::from_millis(50);

/// When set, aborts all RPC calls and pauses in this process. The CLI sets the flag on Ctrl-C.
pub static INTERRUPTED: AtomicBool = AtomicBool::new(false);

/// A node's RPC URL, and the hint to print if the node is unreachable.
#[derive(Debug, Clone)]
pub struct Located {
    /// The node's RPC URL.
    pub url: Url,
    /// The hint to print if no node responds at the URL.
    pub how_to_start: String,
}

/// Attaches an access token and trusted certificate authorities to a node's URL.
pub trait Authorize {
    fn authorize(&self, url: Url) -> Outcome<Url>;
}

impl Located {
    /// Attaches the access token and the certificate authorities from `access` to the URL.
    pub fn with_access(self, access: &impl Authorize) -> Outcome<Self> {
        Ok(Self { url: access.authorize(self.url)?, ..self })
    }
}

/// An RPC client that queries one node, and switches to a fallback node if a response is proven false.
#[derive(Debug)]
pub struct Node {
    pub(crate) candidates: Vec<Located>,
    /// The index in `candidates` of the node that is currently queried.
    pub(crate) current: AtomicUsize,
    pub(crate) checks: Arc<Checks>,
    /// True if the user listed all candidate nodes explicitly. Payments are then submitted to each of them.
    pub(crate) uses_all: bool,
    /// The connections that reads reuse.
    pool: Pool,
    timeout: Duration,
    /// A cancellation flag that this client uses instead of the global [`INTERRUPTED`].
    abandoned: Option<Arc<AtomicBool>>,
    next_request: AtomicU64,
}

/// The reason why an RPC call failed.
#[derive(Debug)]
pub enum CallError {
    /// The node rejected the request.
    Refused(ApiError),
    /// The connection failed, so the request was not sent.
    Unreachable(Failure),
    /// A failure that a retry cannot fix. Either the access token, the TLS certificate or the request size
    /// was rejected, so the request had no effect, or the last available node gave a false response.
    Denied(Failure),
    /// The request may have been sent, but no valid response arrived.
    Silent(Failure),
    /// The call was interrupted, usually by Ctrl-C.
    Interrupted,
}

impl Node {
    /// Creates a client for the given node.
    pub fn new(located: Located) -> Self {
        Self {
            candidates: vec![located],
            current: AtomicUsize::new(0),
            checks: Arc::default(),
            uses_all: false,
            pool: Pool::default(),
            timeout: CALL_TIMEOUT,
            abandoned: None,
            next_request: AtomicU64::new(1),
        }
    }

    /// Creates a client that reuses the connections in `pool`. Setting `abandoned` aborts its calls.
    pub fn pooled(url: Url, pool: Pool, timeout: Duration, abandoned: Arc<AtomicBool>) -> Self {
        let node = Self::new(Located { url, how_to_start: String::new() });
        Self { pool, timeout, abandoned: Some(abandoned), ..node }
    }

    /// Returns the URL of the node that is currently queried.
    pub fn url(&self) -> &Url {
        &self.current_node().url
    }

    /// Calls `synod_status`.
    ///
    /// # Errors
    /// Fails with a [`CallError`], like the other calls.
    pub fn status(&self) -> Result<StatusView, CallError> {
        self.call("synod_status", json!([]))
    }

    /// Calls `synod_status` with a custom timeout, for a node that may hang.
    pub fn status_within(&self, time_limit: Duration) -> Result<StatusView, CallError> {
        self.call_within("synod_status", json!([]), time_limit)
    }

    /// Calls `synod_genesis`.
    pub fn genesis(&self) -> Result<Value, CallError> {
        self.call("synod_genesis", json!([]))
    }

    /// Submits a signed transaction with `synod_submit`.
    pub fn submit(&self, raw: &[u8]) -> Result<SubmitView, CallError> {
        self.call("synod_submit", json!([Bytes::copy_from_slice(raw)]))
    }

    /// Calls `synod_account` at the chain tip.
    pub fn account(&self, address: Address) -> Result<AccountView, CallError> {
        // The wallet takes the sender of a payment list from this response, so the node must not choose the
        // address.
        Ok(AccountView { address, ..self.call("synod_account", json!([format_address(&address)]))? })
    }

    /// Calls `synod_account` at the given block.
    pub fn account_at(&self, address: Address, block: BlockReference) -> Result<AccountView, CallError> {
        self.call("synod_account", json!([format_address(&address), block]))
    }

    /// Calls `synod_transaction`.
    pub fn transaction(&self, id: TransactionId) -> Result<TransactionStatusView, CallError> {
        self.call("synod_transaction", json!([id.to_string()]))
    }

    /// Calls `synod_block`.
    pub fn block(&self, reference: BlockReference, full: bool) -> Result<BlockView, CallError> {
        self.call("synod_block", json!([reference, full]))
    }

    /// Calls `synod_headers`.
    pub fn headers(&self, from: Height, count: u32) -> Result<Vec<Header>, CallError> {
        let headers: Vec<FixedBytes<HEADER_LENGTH>> = self.call("synod_headers", json!([from, count]))?;
        Ok(headers.iter().map(|bytes| Header::from_bytes(&bytes.0)).collect())
    }

    /// Calls `synod_fees`.
    pub fn fees(&self) -> Result<FeesView, CallError> {
        self.call("synod_fees", json!([]))
    }

    /// Calls `synod_history`.
    pub fn history(
        &self,
        address: Address,
        cursor: Option<&str>,
        limit: u32,
        kinds: HistoryKinds,
    ) -> Result<HistoryPage, CallError> {
        let params = match kinds {
            HistoryKinds::Transactions => json!([format_address(&address), cursor, limit]),
            kinds => json!([format_address(&address), cursor, limit, kinds]),
        };
        self.call("synod_history", params)
    }

    /// Fetches an account proof with `synod_proof`.
    pub fn proof(&self, address: Address) -> Result<ProofView, CallError> {
        self.call("synod_proof", json!([format_address(&address)]))
    }

    /// Calls `synod_certificate` for the certificate that covers the block `at`, or for the newest
    /// certificate.
    pub fn certificate(&self, at: Option<BlockReference>) -> Result<CertificateView, CallError> {
        self.call("synod_certificate", json!([at]))
    }

    /// Calls `synod_validators`.
    pub fn validators(&self) -> Result<CommitteeView, CallError> {
        self.call("synod_validators", json!([]))
    }

    /// Calls `synod_peers`.
    pub fn peers(&self) -> Result<Vec<PeerView>, CallError> {
        self.call("synod_peers", json!([]))
    }

    /// Calls `synod_readIndex`, which returns the block height to use for a linearizable read.
    pub fn read_index(&self) -> Result<ReadIndexView, CallError> {
        self.call("synod_readIndex", json!([]))
    }

    /// Fetches the chain rules with `synod_rules`.
    pub fn rules(
        &self,
        only: Option<Address>,
        at: Option<BlockReference>,
    ) -> Result<synod_api::types::RulesView, CallError> {
        self.call("synod_rules", json!([only, at]))
    }

    /// Calls `synod_readiness`.
    pub fn readiness(&self) -> Result<ReadinessView, CallError> {
        self.call("synod_readiness", json!([]))
    }

    /// Fetches evidence of equivocation with `synod_evidence`.
    pub fn evidence(&self) -> Result<Vec<EvidenceView>, CallError> {
        self.call("synod_evidence", json!([]))
    }

    /// Calls `synod_pool` for the pending transactions of one account, or of all accounts.
    pub fn pool(&self, address: Option<Address>) -> Result<PoolView, CallError> {
        self.call("synod_pool", json!([address.map(|address| format_address(&address))]))
    }

    /// Simulates a contract call at the chain tip with `synod_call`.
    pub fn call_contract(&self, request: &CallRequest) -> Result<CallView, CallError> {
        self.call("synod_call", json!([request]))
    }

    /// Calls `synod_estimate_gas` at the chain tip.
    pub fn estimate_gas(&self, request: &CallRequest) -> Result<EstimateView, CallError> {
        self.call("synod_estimate_gas", json!([request]))
    }

    /// Calls `synod_failed_calls`.
    pub fn failed_calls(&self, cursor: Option<&str>) -> Result<synod_api::types::FailedCallsPage, CallError> {
        self.call("synod_failed_calls", json!([cursor]))
    }

    /// Calls `synod_code` at the chain tip.
    pub fn code(&self, address: Address) -> Result<CodeView, CallError> {
        self.call("synod_code", json!([format_address(&address)]))
    }

    /// Returns an account's code after the given block (`synod_code`).
    pub fn code_at(&self, address: Address, at: BlockReference) -> Result<CodeView, CallError> {
        self.call("synod_code", json!([format_address(&address), at]))
    }

    /// Calls `synod_logs`.
    pub fn logs(&self, request: &LogsRequest) -> Result<LogsPage, CallError> {
        self.call("synod_logs", json!([request]))
    }

    /// Calls `synod_trace`.
    pub fn trace(&self, id: TransactionId) -> Result<TraceView, CallError> {
        let mut trace: TraceView = self.call("synod_trace", json!([id.to_string()]))?;
        trace.derive_effects();
        Ok(trace)
    }

    /// Fetches a mining template with `synod_template`. With `wait_for_change_of`, the node responds once
    /// that template is out of date.
    pub fn template(
        &self,
        reward_to: Address,
        wait_for_change_of: Option<&str>,
    ) -> Result<TemplateView, CallError> {
        let params = json!([format_address(&reward_to), wait_for_change_of]);
        self.call_within("synod_template", params, POLL_TIMEOUT)
    }

    /// Submits a proof-of-work solution with `synod_solve`.
    pub fn submit_solution(
        &self,
        template_id: &str,
        extra_nonce: u64,
        time: u32,
        nonce: u32,
    ) -> Result<SolveView, CallError> {
        self.call("synod_solve", json!([template_id, extra_nonce.to_string(), time, nonce]))
    }

    /// Asks the gateway of a test network for `count` blocks, with `hardhat_mine`.
    pub fn mine_at_gateway(&self, count: u64) -> Result<(), CallError> {
        self.call_within::<bool>("hardhat_mine", json!([count]), MINING_TIMEOUT).map(drop)
    }

    /// Sleeps for `duration`.
    ///
    /// # Errors
    /// Fails with [`CallError::Interrupted`] if Ctrl-C is pressed.
    pub fn pause(&self, duration: Duration) -> Result<(), CallError> {
        let end = Instant::now() + duration;
        loop {
            if self.interrupt_flag().load(Ordering::Relaxed) {
                return Err(CallError::Interrupted);
            }
            let left = end.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return Ok(());
            }
            std::thread::sleep(left.min(PAUSE_SLICE));
        }
    }

    pub(crate) fn call<T: DeserializeOwned>(&self, method: &str, params: Value) -> Result<T, CallError> {
        self.call_within(method, params, self.timeout)
    }

    fn call_within<T: DeserializeOwned>(
        &self,
        method: &str,
        params: Value,
        timeout: Duration,
    ) -> Result<T, CallError> {
        let request =
            client::encode_request(self.next_request.fetch_add(1, Ordering::Relaxed), method, params);
        self.with_failover(method, || {
            let body = self.post(method, &request, timeout)?;
            let answer = client::decode_response(&body)
                .map_err(|error| self.unparsable_response_error(method, &error))?;
            answer.map_err(|refusal| self.refusal_error(refusal))
        })
    }

    fn post(&self, method: &str, request: &[u8], timeout: Duration) -> Result<Vec<u8>, CallError> {
        let time_limit = RequestTimeout::of(timeout).with_cancel_flag(self.interrupt_flag());
        let url = self.url();
        // A server may close an idle connection just as it is used. A read is then repeated, but a write cannot be: the
        // node could reject the repetition of a transaction that it has taken, or mine twice.
        let response = if WRITES.contains(&method) {
            self.pool.post_over_new_socket(url, request, time_limit)
        } else {
            match self.pool.post(url, request, time_limit) {
                Err(HttpError::Broken(_)) => self.pool.post_over_new_socket(url, request, time_limit),
                response => response,
            }
        };
        response.map_err(|error| self.diagnose_http_error(method, error))
    }

    /// Discards the hint text in all later error responses from nodes. A command that sends payments must not
    /// show an untrusted node's advice to the user.
    pub fn ignore_hints(&self) {
        self.checks.ignores_hints.store(true, Ordering::Relaxed);
    }

    fn refusal_error(&self, mut refusal: ApiError) -> CallError {
        if self.checks.ignores_hints.load(Ordering::Relaxed) {
            refusal.hint = None;
        }
        CallError::Refused(refusal)
    }

    fn current_node(&self) -> &Located {
        &self.candidates[self.current.load(Ordering::Relaxed)]
    }

    fn interrupt_flag(&self) -> &AtomicBool {
        self.abandoned.as_deref().unwrap_or(&INTERRUPTED)
    }

    /// Converts an HTTP error into a call error. A node serves `synod_status` without a worker thread, so a
    /// node that still returns its status after a timeout is reported as busy rather than down.
    fn diagnose_http_error(&self, method: &str, error: HttpError) -> CallError {
        let may_be_busy = matches!(error, HttpError::Timeout(_)) && method != "synod_status";
        if !may_be_busy || self.status_within(STATUS_TIMEOUT).is_err() {
            return self.convert_http_error(error);
        }
        let message =
            format!("the node at {} is busy: it runs, but did not answer {method} in time", self.url());
        CallError::Silent(
            Failure::new(Exit::Unreachable, codes::BUSY, message)
                .hint("try again shortly, or ask another node with --rpc"),
        )
    }

    fn convert_http_error(&self, error: HttpError) -> CallError {
        let message = format!("the node at {} does not answer: {error}", self.url());
        let failure = Failure::new(Exit::Unreachable, codes::NODE_UNREACHABLE, message)
            .hint(&self.current_node().how_to_start);
        match error {
            HttpError::Interrupted => CallError::Interrupted,
            HttpError::Connect(_) => CallError::Unreachable(failure),
            HttpError::Unauthorized => CallError::Denied(denial::unauthorized_failure(self.url())),
            HttpError::Exposed => CallError::Denied(denial::unencrypted_token_failure(self.url())),
            HttpError::UnusableProxy(variable) => CallError::Denied(
                Failure::usage(codes::USAGE, format!("nothing was sent to {}: {error}", self.url())).hint(format!(
                    "SOCKS proxies are not supported; set {variable} to http://HOST:PORT, or unset it to connect directly"
                )),
            ),
            HttpError::Tls(error) => CallError::Denied(denial::tls_failure(self.url(), &error)),
            HttpError::TooLarge => CallError::Denied(
                Failure::failed(TOO_LARGE, format!("the proxy at {} answers {error}", self.url()))
                    .hint("raise the proxy's limit on the size of requests, or ask another node with --rpc"),
            ),
            HttpError::Unavailable(_) => CallError::Silent(
                Failure::new(
                    Exit::Unreachable,
                    codes::BUSY,
                    format!("the server at {} answers {error}", self.url()),
                )
                .hint("try again shortly, or ask another node with --rpc"),
            ),
            HttpError::Status { status, .. } => {
                let message = format!("the server at {} answers {error}", self.url());
                CallError::Silent(
                    Failure::new(Exit::Unreachable, codes::NODE_UNREACHABLE, message)
                        .hint("check the access rules and the log of the node or its proxy, or ask another node with --rpc")
                        .details(serde_json::json!({ HTTP_STATUS: status.as_u16() })),
                )
            }
            HttpError::Redirect { .. } => {
                let message = format!("the server at {} redirects: {error}", self.url());
                let hint = "redirects are not followed; if you trust the new address, name it with --rpc";
                CallError::Silent(
                    Failure::new(Exit::Unreachable, codes::NODE_UNREACHABLE, message).hint(hint),
                )
            }
            HttpError::Answer(_) => CallError::Silent(self.incompatible_node_failure(&error.to_string())),
            HttpError::Broken(_) | HttpError::Timeout(_) | HttpError::Gateway(_) => {
                CallError::Silent(failure)
            }
        }
    }

    fn unparsable_response_error(&self, method: &str, error: &serde_json::Error) -> CallError {
        CallError::Silent(
            self.incompatible_node_failure(&format!("cannot read its answer to {method}: {error}")),
        )
    }

    fn incompatible_node_failure(&self, problem: &str) -> Failure {
        let message = format!("{} is not a Synod node of this version: {problem}", self.url());
        Failure::new(Exit::Unreachable, UNREADABLE, message)
            .hint("name a node's RPC address with --rpc http://HOST:PORT, or its proxy's with https://")
    }
}

impl CallError {
    /// Returns true if a response arrived but could not be parsed. That includes the error page of a proxy that forbids
    /// some methods.
    pub fn is_unparsable_response(&self) -> bool {
        let Self::Silent(failure) = self else { return false };
        failure.code() == UNREADABLE || failure.to_json()["error"]["details"][HTTP_STATUS].is_number()
    }

    /// Returns true if the request exceeded a limit, so that a smaller request may succeed.
    pub(crate) fn is_too_large(&self) -> bool {
        match self {
            Self::Refused(refusal) => refusal.code == ErrorCode::LimitExceeded,
            Self::Denied(failure) => failure.code() == TOO_LARGE,
            _ => false,
        }
    }
}

#[doc(hidden)]
impl From<CallError> for Failure {
    fn from(error: CallError) -> Self {
        match error {
            CallError::Refused(refusal) => node_refusal_failure(&refusal),
            CallError::Unreachable(failure) | CallError::Denied(failure) | CallError::Silent(failure) => {
                failure
            }
            CallError::Interrupted => Self::new(Exit::Interrupted, codes::INTERRUPTED, "interrupted"),
        }
    }
}

/// Converts a node's error response into a failure with the same error code. The node's text is prefixed with
/// "the node reports" or "the node advises". For a rejected transaction, a built-in hint replaces the node's
/// hint.
pub fn node_refusal_failure(refusal: &ApiError) -> Failure {
    let node_hint = if is_transaction_rejection(refusal.code) {
        None
    } else {
        refusal.hint.as_ref().map(|hint| format!("the node advises: {hint}"))
    };
    let hint = node_hint.or_else(|| hint_for(refusal.code).map(str::to_owned));
    local_refusal_failure(&ApiError {
        message: format!("the node reports: {}", refusal.message),
        hint,
        ..refusal.clone()
    })
}

/// Converts a rejection that this program produced itself into a failure with the same code, message and
/// hint.
pub fn local_refusal_failure(refusal: &ApiError) -> Failure {
    let exit = if is_transaction_rejection(refusal.code) { Exit::Refused } else { Exit::Failed };
    let mut failure = Failure::new(exit, refusal.code.as_str(), escape_line(&refusal.message));
    if let Some(hint) = &refusal.hint {
        failure = failure.hint(escape_line(hint));
    }
    match &refusal.details {
        Some(details) => failure.details(details.clone()),
        None => failure,
    }
}

/// Returns true if the code reports a problem with the transaction, rather than with the node or the request.
pub fn is_transaction_rejection(code: ErrorCode) -> bool {
    use ErrorCode::{
        BadSignature, Expired, FeeTooLow, GasTooLow, InsufficientFunds, NonceTooHigh, NonceTooLow,
        NotPermitted, PoolFull, ReplacementUnderpriced, TooLarge, WeakKey, WrongChain,
    };
    matches!(
        code,
        NonceTooLow
            | NonceTooHigh
            | InsufficientFunds
            | FeeTooLow
            | ReplacementUnderpriced
            | NotPermitted
            | PoolFull
            | BadSignature
            | WeakKey
            | WrongChain
            | Expired
            | GasTooLow
            | TooLarge
    )
}

/// Returns true if the code reports a temporary condition of the node, rather than a problem with the
/// transaction.
pub fn is_transient(code: ErrorCode) -> bool {
    use ErrorCode::{Busy, Internal, LimitExceeded, NotReady};
    matches!(code, Busy | Internal | LimitExceeded | NotReady)
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader, Write};
    use std::net::TcpListener;

    use super::*;

    /// Starts a server that responds to each request with the number of its connection.
    fn connection_counter() -> Node {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = Url::at(listener.local_addr().unwrap(), "/");
        std::thread::spawn(move || {
            for (number, stream) in listener.incoming().flatten().enumerate() {
                std::thread::spawn(move || {
                    let body = json!({"result": number}).to_string();
                    // The requests have no parameters, so their only closing brace ends them.
                    for _request in BufReader::new(&stream).split(b'}').map_while(Result::ok) {
                        let response =
                            format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{body}", body.len());
                        (&stream).write_all(response.as_bytes()).unwrap();
                    }
                });
            }
        });
        Node::new(Located { url, how_to_start: String::new() })
    }

    #[test]
    fn reads_share_a_connection_and_each_write_opens_its_own() {
        let node = connection_counter();
        let connection = |method| node.call::<u64>(method, json!([])).unwrap();
        // A stall can outlast the pool's idle time, but not between every two reads.
        let reads = ["synod_status"; 8].map(connection);
        assert!(reads.array_windows().any(|[first, second]| first == second), "{reads:?}");

        let last = reads[7];
        assert_eq!(WRITES.map(connection), [last + 1, last + 2, last + 3]);
    }
}
