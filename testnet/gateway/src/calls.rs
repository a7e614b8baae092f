//! Runs a JSON-RPC call or a batch. Each call is handled by the gateway, or forwarded unchanged to a node.
//!
//! Only two kinds of call await, and so let others through: mining of many blocks, and a transaction that waits for an
//! earlier nonce. The server drops such a call when its client leaves, so the state is consistent at every `await`.

use std::cell::RefCell;
use std::time::{Duration, Instant};

use serde_json::value::RawValue;
use serde_json::{Value, json};
use synod_api::types::ErrorCode;
use tokio::sync::mpsc::Sender;
use tokio::time::sleep;

use crate::controls::Reply;
use crate::filters::Topic;
use crate::request::{Outcome, Request, RpcError, quantity, response};
use crate::state::{CLIENT_VERSION, Gateway};

/// The maximum number of calls in a batch.
const MAX_BATCH: usize = 1_000;
/// The size in bytes at which a batch's response is cut off with errors.
const MAX_BATCH_RESPONSE_BYTES: usize = 64 << 20;
/// How long a transaction waits for an earlier nonce, which a tool may have sent on another connection.
const NONCE_GAP_TIMEOUT: Duration = Duration::from_millis(500);
const NONCE_GAP_POLL: Duration = Duration::from_millis(10);
/// The pause between the steps of long work, in which the server runs other calls and notices a closed connection.
const STEP_PAUSE: Duration = Duration::from_millis(1);
/// How long a batch runs before it pauses.
const BATCH_STEP: Duration = Duration::from_millis(100);

/// What the gateway knows about the sender of a request.
#[derive(Clone, Copy)]
pub(crate) struct Caller<'a> {
    /// True if the request's user agent is Hardhat.
    pub(crate) is_hardhat: bool,
    /// The queue of a WebSocket's notifications.
    pub(crate) subscriber: Option<&'a Sender<String>>,
}

/// Returns the response to a call or a batch.
pub(crate) async fn respond(gateway: &RefCell<Gateway>, body: &[u8], caller: Caller<'_>) -> String {
    let text = str::from_utf8(body).unwrap_or_default();
    if !text.trim_start().starts_with('[') {
        return respond_to_call(gateway, &Request::parse(text), caller).await;
    }
    let calls = serde_json::from_str::<Vec<&RawValue>>(text).unwrap_or_default();
    if !(1..=MAX_BATCH).contains(&calls.len()) {
        let message = format!("a batch is a JSON list of 1 to {MAX_BATCH} calls");
        return response(&Value::Null, Err(RpcError::new(ErrorCode::Malformed, message)));
    }
    let requests: Vec<Request<'_>> = calls.iter().map(|call| Request::parse(call.get())).collect();
    format!("[{}]", respond_to_batch(gateway, &requests, caller).await.join(","))
}

async fn respond_to_batch(
    gateway: &RefCell<Gateway>,
    requests: &[Request<'_>],
    caller: Caller<'_>,
) -> Vec<String> {
    // A block for each row of a payment list would take longer than the wallet waits for its batch.
    if requests.iter().all(|request| request.method == "synod_submit") {
        let outcomes = gateway.borrow_mut().submit_all(requests);
        return requests
            .iter()
            .zip(outcomes)
            .map(|(request, outcome)| response(&request.id, outcome))
            .collect();
    }

    let mut responses = Vec::new();
    let mut bytes = 0;
    let mut paused_at = Instant::now();
    for request in requests {
        if bytes > MAX_BATCH_RESPONSE_BYTES {
            let error = RpcError::new(ErrorCode::LimitExceeded, "the batch's response is too big");
            responses.push(response(&request.id, Err(error)));
            continue;
        }
        if paused_at.elapsed() > BATCH_STEP {
            sleep(STEP_PAUSE).await;
            paused_at = Instant::now();
        }
        let response = respond_to_call(gateway, request, caller).await;
        bytes += response.len();
        responses.push(response);
    }
    responses
}

async fn respond_to_call(gateway: &RefCell<Gateway>, request: &Request<'_>, caller: Caller<'_>) -> String {
    let outcome = match request.method.split_once('_') {
        Some(("evm" | "hardhat" | "anvil", _)) => control(gateway, request, caller).await,
        Some(("eth", "sendTransaction" | "sendRawTransaction" | "sendRawTransactionSync")) => {
            send(gateway, request).await
        }
        _ => {
            let mut gateway = gateway.borrow_mut();
            match gateway.handle(request, caller).transpose() {
                Some(outcome) => outcome,
                None => match gateway.members.forward(request.text.as_bytes()) {
                    Ok(text) => return text,
                    Err(error) => Err(error),
                },
            }
        }
    };
    response(&request.id, outcome)
}

async fn control(gateway: &RefCell<Gateway>, request: &Request<'_>, caller: Caller<'_>) -> Outcome {
    let reply = gateway.borrow_mut().control(request, caller.is_hardhat)?;
    let (mut series, result) = match reply {
        Reply::Done(result) => return Ok(result),
        Reply::AfterMining(series, result) => (series, result),
    };
    while gateway.borrow_mut().mine_step(&mut series)?.is_continue() {
        sleep(STEP_PAUSE).await;
    }
    Ok(result)
}

async fn send(gateway: &RefCell<Gateway>, request: &Request<'_>) -> Outcome {
    let mut waited = Duration::ZERO;
    loop {
        let outcome = gateway.borrow_mut().send(request);
        match outcome {
            Err(error) if error.is(ErrorCode::NonceTooHigh) && waited < NONCE_GAP_TIMEOUT => {
                sleep(NONCE_GAP_POLL).await;
                waited += NONCE_GAP_POLL;
            }
            outcome => return outcome,
        }
    }
}

impl Gateway {
    /// Handles a call that never awaits, or returns `None` if a node should.
    fn handle(&mut self, request: &Request<'_>, caller: Caller<'_>) -> Outcome<Option<Value>> {
        let result = match request.method.as_str() {
            "" => return Err(RpcError::new(ErrorCode::Malformed, "a call is a JSON object with a method")),
            "web3_clientVersion" => CLIENT_VERSION.into(),
            // Hardhat asks for these two before most other calls.
            "eth_chainId" => quantity(self.style.chain.id),
            "eth_accounts" => self.keys.iter().map(|key| json!(key.address())).collect(),
            "eth_pendingTransactions" => self.held_transactions(),
            "synod_submit" => self.submit_all(std::slice::from_ref(request)).remove(0)?,
            "synod_failed_calls" => {
                let cursor: Option<String> =
                    request.parse_param(0, "the next_cursor of the previous page")?;
                json!(self.watch_feed.poll(&mut self.members, cursor.as_deref())?)
            }
            "eth_newFilter" => self.filters.add(&mut self.members, log_topic(request, 0)?, None)?,
            "eth_newBlockFilter" => self.filters.add(&mut self.members, Topic::Blocks, None)?,
            "eth_newPendingTransactionFilter" => {
                self.filters.add(&mut self.members, pending_topic(request, 0)?, None)?
            }
            "synod_subscribe" => {
                let message =
                    "the gateway serves only eth_subscribe; endpoints.json has each node's own WebSocket";
                return Err(RpcError::new(ErrorCode::Unavailable, message));
            }
            "eth_subscribe" => self.subscribe(request, caller)?,
            "eth_uninstallFilter" | "eth_unsubscribe" => self.filters.remove(request.number(0)?).into(),
            "eth_getFilterChanges" => self.filters.changes(&mut self.members, request.number(0)?)?,
            "eth_getFilterLogs" => self.filters.logs(&mut self.members, request.number(0)?)?,
            _ => return self.read_pending(request),
        };
        Ok(Some(result))
    }

    fn subscribe(&mut self, request: &Request<'_>, caller: Caller<'_>) -> Outcome {
        if caller.subscriber.is_none() {
            return Err(RpcError::new(ErrorCode::Unavailable, "subscriptions need a WebSocket connection"));
        }
        let topic = match request.param(0).as_str() {
            Some("newHeads") => Topic::Blocks,
            Some("logs") => log_topic(request, 1)?,
            Some("newPendingTransactions") => pending_topic(request, 1)?,
            _ => return Err(request.malformed(0, "newHeads, logs or newPendingTransactions")),
        };
        self.filters.add(&mut self.members, topic, caller.subscriber.cloned())
    }
}

fn pending_topic(request: &Request<'_>, index: usize) -> Outcome<Topic> {
    let full: Option<bool> = request.parse_param(index, "true or false")?;
    Ok(Topic::PendingTransactions { full: full.unwrap_or(false) })
}

fn log_topic(request: &Request<'_>, index: usize) -> Outcome<Topic> {
    match request.param(index) {
        Value::Null => Ok(Topic::Logs(json!({}))),
        criteria @ Value::Object(_) => Ok(Topic::Logs(criteria.clone())),
        _ => Err(request.malformed(index, "an object with address and topics")),
    }
}
