//! A client for a node: JSON-RPC calls that return the node's own structs.
//!
//! A call fails in one of three ways, and the difference matters when money is involved: the node refused
//! ([`CallError::Refused`]); nothing reached it ([`CallError::Unreachable`], [`CallError::Denied`]); or the outcome is unknown
//! ([`CallError::Silent`]).

pub mod batch;
pub mod denial;
mod several;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use synod_api::client::{self, HttpError, Patience, Pool, Url, http};
use synod_api::types::{
    AccountView, BlockReference, BlockView, CallRequest, CallView, CertificateView, CodeView, CommitteeView,
    ErrorCode, EstimateView, EvidenceView, FeesView, HistoryKinds, HistoryPage, LogsPage, LogsRequest,
    PeerView, PoolView, ProofView, ReadIndexView, ReadinessView, Refusal, SolveView, StatusView, SubmitView,
    TemplateView, TraceView, TransactionStatusView,
};
use synod_files::escape::shown;
use synod_types::address::format_address;
use synod_types::{Address, Bytes, TransactionId};

use crate::check::Checks;
use crate::failure::{Exit, Failure, Outcome, hint_for};

/// How long an ordinary call may take.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a busy node may take to tell its status.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a long poll may take: the server holds it for 30 s.
const POLL_TIMEOUT: Duration = Duration::from_secs(40);
/// The error code for a request that a proxy refuses for its size.
const TOO_LARGE: &str = "request_too_large";
/// The error code for an answer that cannot be read.
const UNREADABLE: &str = "not_a_node";
/// How often a pause checks for Ctrl-C.
const PAUSE_SLICE: Duration = Duration::from_millis(50);

/// Ends all calls and pauses of this process. The command sets it at Ctrl-C.
pub static INTERRUPTED: AtomicBool = AtomicBool::new(false);

/// A node's address, and the hint to print when nothing answers there.
#[derive(Debug, Clone)]
pub struct Located {
    /// Its address.
    pub url: Url,
    /// How to get a node to answer there.
    pub how_to_start: String,
}

/// Gives a node's URL its token and its certificate authorities.
pub trait Authorize {
    fn authorize(&self, url: Url) -> Outcome<Url>;
}

impl Located {
    /// The same with its token and its authorities.
    pub fn with(self, access: &impl Authorize) -> Outcome<Self> {
        Ok(Self { url: access.authorize(self.url)?, ..self })
    }
}

/// A node that answers, and those that take its place if it is caught in a lie.
#[derive(Debug)]
pub struct Node {
    pub(crate) candidates: Vec<Located>,
    /// The index of the one that is asked.
    pub(crate) current: AtomicUsize,
    pub(crate) checks: Arc<Checks>,
    /// True if the user has named all candidates, so that payments go through each of them.
    pub(crate) uses_all: bool,
    /// Without it, each call has a connection of its own.
    pool: Option<Pool>,
    timeout: Duration,
    /// Takes the place of [`INTERRUPTED`].
    abandoned: Option<Arc<AtomicBool>>,
    next_request: AtomicU64,
}

/// Why a call has no result.
#[derive(Debug)]
pub enum CallError {
    /// The node refused.
    Refused(Refusal),
    /// Nothing listens there, so nothing was sent.
    Unreachable(Failure),
    /// The token, the certificate or the request's size was not accepted, so nothing was done; or the last node was caught
    /// in a lie. Asking again does not help.
    Denied(Failure),
    /// The request may have been sent, but no valid answer came back.
    Silent(Failure),
    /// Ctrl-C.
    Interrupted,
}

impl Node {
    /// The node that was found.
    pub fn new(located: Located) -> Self {
        Self {
            candidates: vec![located],
            current: AtomicUsize::new(0),
            checks: Arc::default(),
            uses_all: false,
            pool: None,
            timeout: CALL_TIMEOUT,
            abandoned: None,
            next_request: AtomicU64::new(1),
        }
    }

    /// A node that is called over open connections, until `abandoned` is set.
    pub fn pooled(url: Url, pool: Pool, timeout: Duration, abandoned: Arc<AtomicBool>) -> Self {
        let node = Self::new(Located { url, how_to_start: String::new() });
        Self { pool: Some(pool), timeout, abandoned: Some(abandoned), ..node }
    }

    /// Where it answers.
    pub fn url(&self) -> &Url {
        &self.located().url
    }

    /// `synod_status`.
    ///
    /// # Errors
    /// [`CallError`], as every call below.
    pub fn status(&self) -> Result<StatusView, CallError> {
        self.call("synod_status", json!([]))
    }

    /// The same, for a node that may hang.
    pub fn status_within(&self, patience: Duration) -> Result<StatusView, CallError> {
        self.call_within("synod_status", json!([]), patience)
    }

    /// `synod_genesis`.
    pub fn genesis(&self) -> Result<Value, CallError> {
        self.call("synod_genesis", json!([]))
    }

    /// `synod_submit`.
    pub fn submit(&self, raw: &[u8]) -> Result<SubmitView, CallError> {
        self.call("synod_submit", json!([Bytes::copy_from_slice(raw)]))
    }

    /// `synod_account` at the tip.
    pub fn account(&self, address: Address) -> Result<AccountView, CallError> {
        // The wallet reads the sender of a list from this answer.
        Ok(AccountView { address, ..self.call("synod_account", json!([format_address(&address)]))? })
    }

    /// `synod_account` at a block.
    pub fn account_at(&self, address: Address, block: BlockReference) -> Result<AccountView, CallError> {
        self.call("synod_account", json!([format_address(&address), block]))
    }

    /// `synod_transaction`.
    pub fn transaction(&self, id: TransactionId) -> Result<TransactionStatusView, CallError> {
        self.call("synod_transaction", json!([id.to_string()]))
    }

    /// `synod_block`.
    pub fn block(&self, reference: BlockReference, full: bool) -> Result<BlockView, CallError> {
        self.call("synod_block", json!([reference, full]))
    }

    /// `synod_fees`.
    pub fn fees(&self) -> Result<FeesView, CallError> {
        self.call("synod_fees", json!([]))
    }

    /// `synod_history`. Earlier releases refuse all `kinds` but the default.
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

    /// `synod_proof`.
    pub fn proof(&self, address: Address) -> Result<ProofView, CallError> {
        self.call("synod_proof", json!([format_address(&address)]))
    }

    /// `synod_certificate`, the newest or the one that vouches for a block.
    pub fn certificate(&self, at: Option<BlockReference>) -> Result<CertificateView, CallError> {
        self.call("synod_certificate", json!([at]))
    }

    /// `synod_validators`.
    pub fn validators(&self) -> Result<CommitteeView, CallError> {
        self.call("synod_validators", json!([]))
    }

    /// `synod_peers`.
    pub fn peers(&self) -> Result<Vec<PeerView>, CallError> {
        self.call("synod_peers", json!([]))
    }

    /// `synod_readIndex`.
    pub fn read_index(&self) -> Result<ReadIndexView, CallError> {
        self.call("synod_readIndex", json!([]))
    }

    /// `synod_rules`.
    pub fn rules(
        &self,
        only: Option<Address>,
        at: Option<BlockReference>,
    ) -> Result<synod_api::types::RulesView, CallError> {
        self.call("synod_rules", json!([only, at]))
    }

    /// `synod_readiness`.
    pub fn readiness(&self) -> Result<ReadinessView, CallError> {
        self.call("synod_readiness", json!([]))
    }

    /// `synod_evidence`.
    pub fn evidence(&self) -> Result<Vec<EvidenceView>, CallError> {
        self.call("synod_evidence", json!([]))
    }

    /// `synod_pool`, of one account or of all.
    pub fn pool(&self, address: Option<Address>) -> Result<PoolView, CallError> {
        self.call("synod_pool", json!([address.map(|address| format_address(&address))]))
    }

    /// `synod_call` at the tip: what a call would do.
    pub fn call_contract(&self, request: &CallRequest) -> Result<CallView, CallError> {
        self.call("synod_call", json!([request]))
    }

    /// `synod_estimate_gas` at the tip.
    pub fn estimate_gas(&self, request: &CallRequest) -> Result<EstimateView, CallError> {
        self.call("synod_estimate_gas", json!([request]))
    }

    /// `synod_code` at the tip.
    pub fn code(&self, address: Address) -> Result<CodeView, CallError> {
        self.call("synod_code", json!([format_address(&address)]))
    }

    /// `synod_logs`.
    pub fn logs(&self, request: &LogsRequest) -> Result<LogsPage, CallError> {
        self.call("synod_logs", json!([request]))
    }

    /// `synod_trace`.
    pub fn trace(&self, id: TransactionId) -> Result<TraceView, CallError> {
        self.call("synod_trace", json!([id.to_string()]))
    }

    /// `synod_template`. With `wait_for_change_of` the node answers once that template is out of date.
    pub fn template(
        &self,
        reward_to: Address,
        wait_for_change_of: Option<&str>,
    ) -> Result<TemplateView, CallError> {
        let params = json!([format_address(&reward_to), wait_for_change_of]);
        self.call_within("synod_template", params, POLL_TIMEOUT)
    }

    /// `synod_solve`.
    pub fn solve(
        &self,
        template_id: &str,
        extra_nonce: u64,
        time: u32,
        nonce: u32,
    ) -> Result<SolveView, CallError> {
        self.call("synod_solve", json!([template_id, extra_nonce.to_string(), time, nonce]))
    }

    /// Waits, unless Ctrl-C is pressed.
    ///
    /// # Errors
    /// [`CallError::Interrupted`].
    pub fn pause(&self, duration: Duration) -> Result<(), CallError> {
        let end = Instant::now() + duration;
        loop {
            if self.interrupted().load(Ordering::Relaxed) {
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
        let request = client::request(self.next_request.fetch_add(1, Ordering::Relaxed), method, params);
        self.with_failover(method, || {
            let body = self.post(method, &request, timeout)?;
            let answer = client::answer(&body).map_err(|error| self.garbled(method, &error))?;
            answer.map_err(|refusal| self.refusal(refusal))
        })
    }

    fn post(&self, method: &str, request: &[u8], timeout: Duration) -> Result<Vec<u8>, CallError> {
        let patience = Patience::of(timeout).unless(self.interrupted());
        match &self.pool {
            Some(pool) => pool.post(self.url(), request, patience).map_err(|error| self.no_answer(error)),
            None => {
                http::post(self.url(), request, patience).map_err(|error| self.no_answer_to(method, error))
            }
        }
    }

    /// Drops the hints of all further refusals. A command that pays must not pass on a node's advice.
    pub fn ignore_hints(&self) {
        self.checks.ignores_hints.store(true, Ordering::Relaxed);
    }

    fn refusal(&self, mut refusal: Refusal) -> CallError {
        if self.checks.ignores_hints.load(Ordering::Relaxed) {
            refusal.hint = None;
        }
        CallError::Refused(refusal)
    }

    fn located(&self) -> &Located {
        &self.candidates[self.current.load(Ordering::Relaxed)]
    }

    fn interrupted(&self) -> &AtomicBool {
        self.abandoned.as_deref().unwrap_or(&INTERRUPTED)
    }

    /// A node tells its status without a thread. So one that still does after a timeout is busy, not down.
    fn no_answer_to(&self, method: &str, error: HttpError) -> CallError {
        let may_be_busy = matches!(error, HttpError::Timeout(_)) && method != "synod_status";
        if !may_be_busy || self.status_within(STATUS_TIMEOUT).is_err() {
            return self.no_answer(error);
        }
        let message =
            format!("the node at {} is busy: it runs, but did not answer {method} in time", self.url());
        CallError::Silent(
            Failure::new(Exit::Unreachable, "busy", message)
                .hint("try again shortly, or ask another node with --rpc"),
        )
    }

    fn no_answer(&self, error: HttpError) -> CallError {
        let message = format!("the node at {} does not answer: {error}", self.url());
        let failure =
            Failure::new(Exit::Unreachable, "node_unreachable", message).hint(&self.located().how_to_start);
        match error {
            HttpError::Interrupted => CallError::Interrupted,
            HttpError::Connect(_) => CallError::Unreachable(failure),
            HttpError::Unauthorized => CallError::Denied(denial::unauthorized(self.url())),
            HttpError::Exposed => CallError::Denied(denial::exposed(self.url())),
            HttpError::Tls(error) => CallError::Denied(denial::insecure(self.url(), &error)),
            HttpError::TooLarge => CallError::Denied(
                Failure::failed(TOO_LARGE, format!("the proxy at {} answers {error}", self.url()))
                    .hint("raise the proxy's limit on the size of requests, or ask another node with --rpc"),
            ),
            HttpError::Answer(_) => CallError::Silent(self.stranger(&error.to_string())),
            HttpError::Broken(_) | HttpError::Timeout(_) | HttpError::Gateway(_) => {
                CallError::Silent(failure)
            }
        }
    }

    fn garbled(&self, method: &str, error: &serde_json::Error) -> CallError {
        CallError::Silent(self.stranger(&format!("cannot read its answer to {method}: {error}")))
    }

    fn stranger(&self, problem: &str) -> Failure {
        let message = format!("{} is not a Synod node of this version: {problem}", self.url());
        Failure::new(Exit::Unreachable, UNREADABLE, message)
            .hint("name a node's RPC address with --rpc http://HOST:PORT, or its proxy's with https://")
    }
}

impl CallError {
    /// Whether an answer came, but cannot be read.
    pub fn is_unreadable(&self) -> bool {
        matches!(self, Self::Silent(failure) if failure.code() == UNREADABLE)
    }

    /// Whether a smaller request may be answered.
    pub(crate) fn is_too_large(&self) -> bool {
        match self {
            Self::Refused(refusal) => refusal.code == ErrorCode::LimitExceeded,
            Self::Denied(failure) => failure.code() == TOO_LARGE,
            _ => false,
        }
    }
}

impl From<CallError> for Failure {
    fn from(error: CallError) -> Self {
        match error {
            CallError::Refused(refusal) => refused(&refusal),
            CallError::Unreachable(failure) | CallError::Denied(failure) | CallError::Silent(failure) => {
                failure
            }
            CallError::Interrupted => Self::new(Exit::Interrupted, "interrupted", "interrupted"),
        }
    }
}

/// Turns a node's refusal into a failure with the same code. The node's words are marked as the node's, and the hint for a
/// rejected transaction follows from the code alone.
pub fn refused(refusal: &Refusal) -> Failure {
    let node_hint = refusal
        .hint
        .as_ref()
        .filter(|_| !is_ledgers(refusal.code))
        .map(|hint| format!("the node advises: {hint}"));
    let hint = node_hint.or_else(|| hint_for(refusal.code).map(str::to_owned));
    refused_locally(&Refusal {
        message: format!("the node reports: {}", refusal.message),
        hint,
        ..refusal.clone()
    })
}

/// Turns a refusal that this program has made itself into a failure with the same code, message and hint.
pub fn refused_locally(refusal: &Refusal) -> Failure {
    let exit = if is_ledgers(refusal.code) { Exit::Refused } else { Exit::Failed };
    let mut failure = Failure::new(exit, refusal.code.as_str(), shown(&refusal.message));
    if let Some(hint) = &refusal.hint {
        failure = failure.hint(shown(hint));
    }
    match &refusal.details {
        Some(details) => failure.details(details.clone()),
        None => failure,
    }
}

/// Whether a refusal is about the transaction, not about the node or the question.
pub fn is_ledgers(code: ErrorCode) -> bool {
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

/// Whether a refusal is temporary: about the node's present state, not about the transaction.
pub fn is_passing(code: ErrorCode) -> bool {
    use ErrorCode::{Busy, Internal, LimitExceeded, NotReady};
    matches!(code, Busy | Internal | LimitExceeded | NotReady)
}

/// Turns a call's result into a command's result.
pub trait Settle<T> {
    /// The value, or the failure that ends the command.
    fn settle(self) -> Outcome<T>;
}

impl<T> Settle<T> for Result<T, CallError> {
    fn settle(self) -> Outcome<T> {
        self.map_err(Failure::from)
    }
}
