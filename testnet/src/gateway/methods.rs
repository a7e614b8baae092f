//! Handles each JSON-RPC call, or forwards it unchanged to a node.
//!
//! A write excludes all other calls, so it gets a block of its own, and no read meets a node that is restarting.

use std::sync::{Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};
use std::time::{Duration, Instant};

use alloy_primitives::{Address, B256, Bytes, U256};
use serde_json::value::RawValue;
use serde_json::{Value, json};
use synod_api::types::ErrorCode;
use synod_node::rpc::ethereum::pending_transaction_json;
use tokio::sync::mpsc::Sender;

use super::filters::{Filters, Topic};
use super::held::Held;
use super::members::Members;
use super::mining::{Miner, Pending, Sent, node_seconds};
use super::request::{Outcome, Request, RpcError, decode, decode_number, quantity, response};
use super::snapshots::Snapshots;
use crate::network::Testnet;
use crate::plan;

/// Hardhat's helpers refuse a node unless its version begins with `anvil` or `hardhat`.
const CLIENT_VERSION: &str = concat!("anvil-compatible/synod/", env!("CARGO_PKG_VERSION"));
/// The maximum number of calls in a batch.
const MAX_BATCH: usize = 1_000;
/// The size in bytes at which a batch's response is cut off with errors.
const MAX_BATCH_RESPONSE_BYTES: usize = 64 << 20;
/// How long a transaction waits for an earlier nonce, which a tool may have sent on another connection.
const NONCE_GAP_TIMEOUT: Duration = Duration::from_millis(500);
const NONCE_GAP_POLL: Duration = Duration::from_millis(10);
const A_HASH: &str = "a hash: 0x and 64 hex digits";
const AN_ADDRESS: &str = "an address: 0x and 40 hex digits";

/// The gateway's state, which all connections share.
pub(super) struct Gateway {
    testnet: Testnet,
    members: Members,
    state: RwLock<State>,
    /// This lock is taken after `state`.
    filters: Mutex<Filters>,
}

struct State {
    pending: Pending,
    snapshots: Snapshots,
    automine: bool,
    /// The interval at which blocks are made without a request, and the time of the next one.
    interval_mining: Option<(Duration, Instant)>,
}

impl Gateway {
    /// Connects to the nodes. The process that starts the gateway holds the network's lock meanwhile.
    pub(super) fn open(testnet: Testnet) -> Outcome<Self> {
        let members = Members::new(testnet.root())?;
        let mut snapshots = Snapshots::default();
        let head = members.head()?;
        if head.height == 0 {
            snapshots.save_genesis(testnet.root(), head.hash)?;
        }
        let mut pending = Pending::default();
        let now = node_seconds(testnet.root());
        pending.clock.set(now.max(head.seconds), now)?;
        let state = State { pending, snapshots, automine: true, interval_mining: None };
        Ok(Self { testnet, members, state: RwLock::new(state), filters: Mutex::default() })
    }

    /// Returns the response to a call or a batch. `subscriber` is the queue of a WebSocket's notifications.
    pub(super) fn respond(&self, body: &[u8], subscriber: Option<&Sender<String>>) -> String {
        let malformed = |message| response(&Value::Null, Err(RpcError::new(ErrorCode::Malformed, message)));
        let text = str::from_utf8(body).unwrap_or_default();
        if !text.trim_start().starts_with('[') {
            return self.respond_to_call(text, subscriber);
        }
        let calls = serde_json::from_str::<Vec<&RawValue>>(text).unwrap_or_default();
        if !(1..=MAX_BATCH).contains(&calls.len()) {
            return malformed(format!("a batch is a JSON list of 1 to {MAX_BATCH} calls"));
        }
        let mut responses = Vec::new();
        let mut bytes = 0;
        for call in calls {
            if bytes > MAX_BATCH_RESPONSE_BYTES {
                let call: Value = call.get().parse().unwrap_or_default();
                let error = RpcError::new(ErrorCode::LimitExceeded, "the batch's response is too big");
                responses.push(response(&call["id"], Err(error)));
                continue;
            }
            let response = self.respond_to_call(call.get(), subscriber);
            bytes += response.len();
            responses.push(response);
        }
        format!("[{}]", responses.join(","))
    }

    /// Makes a block if one is due, and tells subscribers of blocks that clients of the nodes have caused.
    pub(super) fn tick(&self) {
        let is_due = self.read().interval_mining.is_some_and(|(_, due)| due <= Instant::now());
        if is_due {
            // No client awaits this block. The next tick tries again.
            let _ = self.write(|state| {
                state.interval_mining =
                    state.interval_mining.map(|(pause, _)| (pause, Instant::now() + pause));
                self.miner(state).mine(1, None)
            });
        }
        let _state = self.read();
        self.filters().notify_subscribers(&self.members);
    }

    fn respond_to_call(&self, text: &str, subscriber: Option<&Sender<String>>) -> String {
        let mut call: Value = text.parse().unwrap_or_default();
        let Some(method) = call["method"].as_str().map(str::to_owned) else {
            let error = RpcError::new(ErrorCode::Malformed, "a call is a JSON object with a method");
            return response(&call["id"], Err(error));
        };
        let params = match call["params"].take() {
            Value::Array(params) => params,
            Value::Null => Vec::new(),
            single => vec![single],
        };
        match self.handle(&Request { method, params }, subscriber).transpose() {
            Some(outcome) => response(&call["id"], outcome),
            None => {
                let _state = self.read();
                self.members
                    .forward(text.as_bytes())
                    .unwrap_or_else(|error| response(&call["id"], Err(error)))
            }
        }
    }

    /// Handles a call, or returns `None` if a node should.
    fn handle(&self, request: &Request, subscriber: Option<&Sender<String>>) -> Outcome<Option<Value>> {
        let result = match request.method.as_str() {
            "web3_clientVersion" => CLIENT_VERSION.into(),
            "eth_sendTransaction" => self.send_unsigned(request)?,
            "eth_sendRawTransaction" => json!(self.send_signed(request)?),
            "eth_sendRawTransactionSync" => self.send_for_receipt(request)?,
            "eth_call" | "eth_estimateGas" => self.simulate(request)?,
            "eth_getTransactionByHash" => return Ok(self.held_transaction(request.param(0))),
            "eth_getTransactionCount" if request.is_pending_block(1) => self.pending_nonce(request)?,
            "eth_getBlockByNumber" if request.is_pending_block(0) => self.pending_block(request)?,
            "eth_pendingTransactions" => held_json(&self.read().pending.held),
            "eth_newFilter" => self.add_filter(log_topic(request, 0)?, None)?,
            "eth_newBlockFilter" => self.add_filter(Topic::Blocks, None)?,
            "eth_newPendingTransactionFilter" => self.add_filter(pending_topic(request, 0)?, None)?,
            "eth_subscribe" => self.subscribe(request, subscriber)?,
            "eth_uninstallFilter" | "eth_unsubscribe" => self.filters().remove(request.number(0)?).into(),
            "eth_getFilterChanges" => {
                let _state = self.read();
                self.filters().changes(&self.members, request.number(0)?)?
            }
            "eth_getFilterLogs" => {
                let _state = self.read();
                self.filters().logs(&self.members, request.number(0)?)?
            }
            method => match method.split_once('_') {
                Some(("evm" | "hardhat" | "anvil", action)) => {
                    self.write(|state| self.control(action, request, state))?
                }
                _ => return Ok(None),
            },
        };
        Ok(Some(result))
    }

    /// Handles a method of Hardhat Network or anvil. `action` is its name without the prefix.
    fn control(&self, action: &str, request: &Request, state: &mut State) -> Outcome {
        let now = node_seconds(self.testnet.root());
        let clock = &mut state.pending.clock;
        match action {
            "snapshot" => {
                let head = self.members.head()?.hash;
                return Ok(quantity(state.snapshots.take(&self.testnet, head, &state.pending)?));
            }
            "revert" => return self.revert(request.number(0)?, state).map(Value::from),
            "reset" if request.param(0)["forking"].is_null() => {
                state.snapshots.reset(&self.testnet, &self.members)?;
                state.pending = Pending::default();
                self.filters().note_revert(0);
            }
            "mine" if request.method == "evm_mine" => {
                self.mine_at(request, state)?;
                return Ok("0".into());
            }
            "mine" => {
                let count = request.optional_number(0)?.unwrap_or(1);
                self.miner(state).mine(count, request.optional_number(1)?)?;
            }
            "increaseTime" => {
                clock.set(clock.current(now).saturating_add(request.number(0)?), now)?;
                let total = clock.current(now).cast_signed() - plan::now().seconds().cast_signed();
                return Ok(total.to_string().into());
            }
            "setTime" => clock.set(request.number(0)?, now)?,
            "setNextBlockTimestamp" => {
                clock.pin(request.number(0)?, self.members.head()?.seconds)?;
                return Ok(request.number(0)?.to_string().into());
            }
            "setBlockTimestampInterval" => clock.interval = Some(request.number(0)?),
            "removeBlockTimestampInterval" => return Ok(clock.interval.take().is_some().into()),
            "getAutomine" => return Ok(state.automine.into()),
            "setAutomine" => state.automine = request.parse(0, "true or false")?,
            "setIntervalMining" => {
                let unit_ms = if request.method.starts_with("anvil_") { 1_000 } else { 1 };
                let pause = Duration::from_millis(request.number(0)?.min(u32::MAX.into()) * unit_ms);
                state.interval_mining = (!pause.is_zero()).then(|| (pause, Instant::now() + pause));
            }
            "dropTransaction" => return Ok(state.pending.held.remove(request.parse(0, A_HASH)?).into()),
            "dropAllTransactions" => state.pending.held = Held::default(),
            "setBalance" => self.set_balance(request, state)?,
            "metadata" => {
                let mut metadata = self.members.call("hardhat_metadata", json!([]))?;
                metadata["clientVersion"] = CLIENT_VERSION.into();
                return Ok(metadata);
            }
            // The gateway has no log of calls to turn off.
            "setLoggingEnabled" => {}
            _ => return Err(refusal(&request.method, reason_for_refusal(action))),
        }
        Ok(true.into())
    }

    fn revert(&self, id: u64, state: &mut State) -> Outcome<bool> {
        let Some(pending) = state.snapshots.revert(&self.testnet, &self.members, id)? else {
            return Ok(false);
        };
        state.pending = pending;
        self.filters().note_revert(self.members.head()?.height);
        Ok(true)
    }

    /// Handles `evm_mine`, whose parameter is a timestamp or, as for anvil, an object with `timestamp` and `blocks`.
    fn mine_at(&self, request: &Request, state: &mut State) -> Outcome<()> {
        let params = match request.param(0) {
            options @ Value::Object(_) => vec![options["timestamp"].clone(), options["blocks"].clone()],
            timestamp => vec![timestamp.clone()],
        };
        let request = Request { method: request.method.clone(), params };
        let count = request.optional_number(1)?.unwrap_or(1);
        if let Some(time) = request.optional_number(0)? {
            state.pending.clock.pin(time, self.members.head()?.seconds)?;
        }
        self.miner(state).mine(count, None)
    }

    fn set_balance(&self, request: &Request, state: &mut State) -> Outcome<()> {
        let address: Address = request.parse(0, AN_ADDRESS)?;
        let wanted: U256 = request.parse(1, "an amount in wei")?;
        let balance: U256 = decode(&self.members.call("eth_getBalance", json!([address, "latest"]))?)?;
        if wanted < balance {
            return Err(refusal(&request.method, "only an account's own transaction can lower its balance"));
        }
        self.miner(state).raise_balance(address, wanted)
    }

    fn send_unsigned(&self, request: &Request) -> Outcome {
        let call = request.param(0);
        if decode::<Address>(&call["from"]).is_err() {
            return Err(request.malformed(0, "a transaction with the address `from`"));
        }
        self.send(|miner| miner.sign(call.clone()), |sent| self.hash_or_failure(sent))
    }

    /// Returns the hash even if the transaction reverts, as every real node does. viem then awaits the failed receipt.
    fn send_signed(&self, request: &Request) -> Outcome<B256> {
        let raw: Bytes = request.parse(0, "a signed transaction's bytes: 0x and hex digits")?;
        self.send(|_| Ok(raw.clone()), |sent| Ok(sent.hash))
    }

    /// Returns the hash of a transaction. If the transaction was included and has failed, returns its error instead.
    fn hash_or_failure(&self, Sent { hash, failure }: Sent) -> Outcome {
        // A held transaction has no receipt yet.
        if self.members.call("eth_getTransactionReceipt", json!([hash]))?["status"] != "0x0" {
            return Ok(json!(hash));
        }
        let failure = failure.unwrap_or_else(|| RpcError::new(ErrorCode::Failed, "execution reverted"));
        Err(failure.with_halt_as_revert())
    }

    fn send_for_receipt(&self, request: &Request) -> Outcome {
        let hash = self.send_signed(request)?;
        let _state = self.read();
        let receipt = self.members.call("eth_getTransactionReceipt", json!([hash]))?;
        if receipt.is_null() {
            let message = "automine is off, so the transaction waits for evm_mine".to_owned();
            return Err(RpcError { code: ErrorCode::NotIncluded.number(), message, data: json!(hash) });
        }
        Ok(receipt)
    }

    /// Sends the transaction that `sign` returns, and runs `finish` before any other write.
    fn send<T>(
        &self,
        sign: impl Fn(&Miner<'_>) -> Outcome<Bytes>,
        finish: impl Fn(Sent) -> Outcome<T>,
    ) -> Outcome<T> {
        let mut waited = Duration::ZERO;
        loop {
            let outcome = self.write(|state| {
                let mut miner = self.miner(state);
                let sent = miner.send(sign(&miner)?)?;
                self.filters().note_transaction(sent.hash, || match state.pending.held.find(sent.hash) {
                    Some(held) => Some(pending_transaction_json(held)),
                    None => self.members.call("eth_getTransactionByHash", json!([sent.hash])).ok(),
                });
                finish(sent)
            });
            match outcome {
                Err(error) if error.is(ErrorCode::NonceTooHigh) && waited < NONCE_GAP_TIMEOUT => {
                    std::thread::sleep(NONCE_GAP_POLL);
                    waited += NONCE_GAP_POLL;
                }
                outcome => return outcome,
            }
        }
    }

    /// Handles `eth_call` and `eth_estimateGas`. In the pending block, an estimate's default, they see the next time.
    fn simulate(&self, request: &Request) -> Outcome {
        let state = self.read();
        let mut params = request.params.clone();
        let block = request.param(1);
        if request.is_pending_block(1) || (block.is_null() && request.method == "eth_estimateGas") {
            params.resize(params.len().max(4), Value::Null);
            params[1] = "pending".into();
            if (params[3].is_null() || params[3].is_object()) && params[3]["time"].is_null() {
                params[3]["time"] = self.next_block_time(&state)?;
            }
        }
        let result =
            self.members.call(&request.method, params.into()).map_err(RpcError::with_halt_as_revert)?;
        if request.method == "eth_estimateGas" {
            return Ok(quantity(
                state.pending.held.correct_estimate(request.param(0), decode_number(&result)?),
            ));
        }
        Ok(result)
    }

    fn next_block_time(&self, state: &State) -> Outcome {
        let parent = self.members.head()?.seconds;
        Ok(quantity(state.pending.clock.next_block(parent, node_seconds(self.testnet.root()))))
    }

    fn held_transaction(&self, hash: &Value) -> Option<Value> {
        self.read().pending.held.find(decode(hash).ok()?).map(pending_transaction_json)
    }

    fn pending_nonce(&self, request: &Request) -> Outcome {
        let state = self.read();
        let address: Address = request.parse(0, AN_ADDRESS)?;
        let nonce =
            decode_number(&self.members.call("eth_getTransactionCount", json!([address, "pending"]))?)?;
        Ok(quantity(state.pending.held.next_nonce(address, nonce)))
    }

    fn pending_block(&self, request: &Request) -> Outcome {
        let state = self.read();
        let mut block = self.members.call(&request.method, json!(request.params))?;
        let held = &state.pending.held;
        block["timestamp"] = self.next_block_time(&state)?;
        block["transactions"] = if request.param(1) == true {
            held_json(held)
        } else {
            held.in_block_order().iter().map(|transaction| json!(transaction.hash())).collect()
        };
        Ok(block)
    }

    fn subscribe(&self, request: &Request, subscriber: Option<&Sender<String>>) -> Outcome {
        if subscriber.is_none() {
            return Err(RpcError::new(ErrorCode::Unavailable, "subscriptions need a WebSocket connection"));
        }
        let topic = match request.param(0).as_str() {
            Some("newHeads") => Topic::Blocks,
            Some("logs") => log_topic(request, 1)?,
            Some("newPendingTransactions") => pending_topic(request, 1)?,
            _ => return Err(request.malformed(0, "newHeads, logs or newPendingTransactions")),
        };
        self.add_filter(topic, subscriber.cloned())
    }

    fn add_filter(&self, topic: Topic, subscriber: Option<Sender<String>>) -> Outcome {
        let _state = self.read();
        self.filters().add(&self.members, topic, subscriber)
    }

    /// Runs `change` while no other call runs, and then notifies the subscribers, before a revert can remove a block.
    fn write<T>(&self, change: impl FnOnce(&mut State) -> Outcome<T>) -> Outcome<T> {
        let mut state: RwLockWriteGuard<'_, State> =
            self.state.write().unwrap_or_else(PoisonError::into_inner);
        let outcome = change(&mut state);
        self.filters().notify_subscribers(&self.members);
        outcome
    }

    fn read(&self) -> RwLockReadGuard<'_, State> {
        self.state.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn filters(&self) -> MutexGuard<'_, Filters> {
        self.filters.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn miner<'a>(&'a self, state: &'a mut State) -> Miner<'a> {
        Miner {
            root: self.testnet.root(),
            members: &self.members,
            pending: &mut state.pending,
            automine: state.automine,
        }
    }
}

fn held_json(held: &Held) -> Value {
    held.in_block_order().into_iter().map(pending_transaction_json).collect()
}

fn pending_topic(request: &Request, index: usize) -> Outcome<Topic> {
    let full: Option<bool> = request.parse(index, "true or false")?;
    Ok(Topic::PendingTransactions { full: full.unwrap_or(false) })
}

fn log_topic(request: &Request, index: usize) -> Outcome<Topic> {
    match request.param(index) {
        Value::Null => Ok(Topic::Logs(json!({}))),
        criteria @ Value::Object(_) => Ok(Topic::Logs(criteria.clone())),
        _ => Err(request.malformed(index, "an object with address and topics")),
    }
}

fn reason_for_refusal(action: &str) -> &'static str {
    match action {
        "impersonateAccount" | "stopImpersonatingAccount" | "autoImpersonateAccount" => {
            "the committee accepts only transactions that their sender has signed"
        }
        "setCode"
        | "setStorageAt"
        | "setNonce"
        | "setAccountCode"
        | "setAccountStorageAt"
        | "setAccountNonce"
        | "loadState" => "only transactions change the state of a real chain",
        "reset" | "setRpcUrl" => "a committee cannot fork another chain",
        "setNextBlockBaseFeePerGas"
        | "setBlockGasLimit"
        | "setMinGasPrice"
        | "setCoinbase"
        | "setPrevRandao"
        | "setChainId" => "the chain's rules determine that value",
        _ => "the gateway does not have this method",
    }
}

/// Returns the error for something that would bypass consensus.
fn refusal(method: &str, reason: &str) -> RpcError {
    let method: String = method.chars().take(48).collect();
    let message = format!(
        "{method} is not available: {reason}; for such tests, run `anvil --fork-url` with this gateway's address"
    );
    RpcError::new(ErrorCode::MethodNotFound, message)
}
