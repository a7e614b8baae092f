//! A fake node with a chain of contentless blocks, a mempool, and faults that tests can enable.
//!
//! The node checks nonces, signatures and replacements with its own implementation, so that it catches a
//! wallet that breaks these rules. Its responses use the real server's types.

use std::collections::{BTreeMap, VecDeque};
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::Child;
use std::sync::{Arc, Condvar, Mutex};
use std::time::Duration;

use serde_json::{Value, json};
use synod_api::types::{
    AccountView, BlockSummary, FeesView, HistoryItem, HistoryPage, MempoolSummary, NonceUse, NonceUsesPage,
    PoolView, ReceiptView, RulesView, SolveOutcome, SolveView, StatusView, SubmitOutcome, SubmitView,
    TemplateView, TransactionStatus, TransactionStatusView, TransactionView,
};
use synod_test_features::wait::DEADLINE;
use synod_types::address::parse_address;
use synod_types::amount::{GWEI, SYN};
use synod_types::claim::Claim;
use synod_types::rules::Settings;
use synod_types::transaction::Chain;
use synod_types::{
    Address, B256, BlockHash, Bytes, Commitment, Gas, Genesis, Header, Height, Transaction, TransactionId,
    U256, UnixMillis, VerifiedTransaction, codec,
};
use synod_wallet::text::date;

/// The fault in the answer to one submission.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SubmitFault {
    /// None: the node takes the transaction, and answers.
    Normal,
    /// The connection closes before the node has looked at the transaction.
    RequestLost,
    /// The node takes the transaction, and the answer is lost.
    ResponseLost,
    /// The node answers that it is busy.
    Busy,
    /// A gateway answers with HTTP 429, and the node does not get the transaction.
    RateLimited,
    /// The node refuses with this code.
    Refuse(&'static str),
    /// The node holds the transaction until [`FakeNode::release`], then drops it.
    Hold,
}

#[derive(Default)]
struct State {
    genesis: Option<Genesis>,
    height: u64,
    base_height: u64,
    name: Option<String>,
    nonces: BTreeMap<Address, u64>,
    balances: BTreeMap<Address, U256>,
    pool: Vec<VerifiedTransaction>,
    included: BTreeMap<TransactionId, (u64, VerifiedTransaction)>,
    replaced: BTreeMap<TransactionId, TransactionId>,
    faults: VecDeque<SubmitFault>,
    mines_at_once: bool,
    held: usize,
    submissions: usize,
    solved: usize,
    /// The error codes with which the next solutions, and the next template requests, are refused.
    solution_refusals: Vec<&'static str>,
    template_refusals: Vec<&'static str>,
    is_isolated: bool,
    /// The time that the node reports. `None` means the present.
    clock: Option<UnixMillis>,
    /// True if the node has one peer, whose heavier branch it has not fetched yet.
    is_reconnecting: bool,
    reorganisations: Vec<synod_api::types::ReorganisationView>,
}

pub struct FakeNode {
    port: u16,
    state: Arc<(Mutex<State>, Condvar)>,
}

impl FakeNode {
    /// From now on, the node reports a peer with which it has not caught up.
    pub fn begin_reconnecting(&self) {
        self.with_state(|state| state.is_reconnecting = true);
    }

    /// Adds a reorganisation to the node's status.
    pub fn report_reorganisation(&self, dropped: synod_api::types::ReorganisationView) {
        self.with_state(|state| state.reorganisations.insert(0, dropped));
    }

    /// From now on, the node reports a time that is `hours` after the present.
    pub fn set_clock_ahead(&self, hours: u64) {
        let clock = UnixMillis(date::now().0 + hours * 60 * 60 * 1_000);
        self.with_state(|state| state.clock = Some(clock));
    }

    /// From now on, the node reports that it has lost all its peers.
    pub fn isolate(&self) {
        self.with_state(|state| state.is_isolated = true);
    }

    /// A node of a test network that puts every transaction into a block at once.
    pub fn start() -> Self {
        Self::of(genesis(true, 1))
    }

    pub fn of(genesis: Genesis) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let state = State { genesis: Some(genesis), height: 10, mines_at_once: true, ..State::default() };
        let state = Arc::new((Mutex::new(state), Condvar::new()));
        let shared = state.clone();
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                let shared = shared.clone();
                std::thread::spawn(move || serve(stream.unwrap(), &shared));
            }
        });
        Self { port, state }
    }

    pub fn url(&self) -> String {
        format!("http://127.0.0.1:{}", self.port)
    }

    pub fn genesis(&self) -> Genesis {
        self.with_state(|state| state.genesis.clone().unwrap())
    }

    pub fn set_instant_mining(&self, mines: bool) {
        self.with_state(|state| state.mines_at_once = mines);
    }

    pub fn set_submit_faults(&self, faults: &[SubmitFault]) {
        self.with_state(|state| state.faults = faults.iter().copied().collect());
    }

    /// Puts the pool into a block, and `more` empty blocks on top.
    pub fn mine(&self, more: u64) {
        self.with_state(|state| {
            state.mine();
            state.height += more;
        });
    }

    /// Loses the pool, as a restart without its journal would.
    pub fn forget_pool(&self) {
        self.with_state(|state| state.pool.clear());
    }

    /// Forgets which transactions were replaced, as a restart does.
    pub fn forget_replacements(&self) {
        self.with_state(|state| state.replaced.clear());
    }

    /// Forgets all blocks so far, as a start from a snapshot does.
    pub fn prune(&self) {
        self.with_state(|state| {
            state.included.clear();
            state.base_height = state.height;
        });
    }

    /// Puts the pool into a block and forgets all blocks, before any client has seen the new one.
    pub fn mine_and_prune(&self) {
        self.with_state(|state| {
            state.mine();
            state.included.clear();
            state.base_height = state.height;
        });
    }

    /// Reverts every block: the transactions in them are unknown again.
    pub fn reorganise_everything(&self) {
        self.with_state(|state| {
            let included = std::mem::take(&mut state.included);
            for (_, transaction) in included.into_values() {
                *state.nonces.entry(transaction.sender()).or_default() -= 1;
                if let Some(record) = name_record(&transaction) {
                    state.nonces.remove(&record);
                }
            }
        });
    }

    pub fn set_name(&self, name: &str) {
        self.with_state(|state| state.name = Some(name.to_owned()));
    }

    pub fn set_balance(&self, address: Address, wei: u128) {
        self.with_state(|state| state.balances.insert(address, U256::from(wei)));
    }

    pub fn wait_for_submission(&self, count: usize) {
        self.wait_until(|state| state.submissions >= count);
    }

    pub fn wait_for_pool(&self, transactions: usize) {
        self.wait_until(|state| state.pool.len() == transactions);
    }

    pub fn nonce_of(&self, address: Address) -> u64 {
        self.with_state(|state| state.nonce(address))
    }

    pub fn wait_for_hold(&self) {
        self.wait_until(|state| state.held > 0);
    }

    /// Kills `command` as soon as the node holds its submission, and then releases the submission.
    pub fn kill_at_hold(&self, mut command: Child) {
        self.wait_for_hold();
        command.kill().unwrap();
        command.wait().unwrap();
        self.release();
    }

    pub fn release(&self) {
        self.with_state(|state| state.held = 0);
    }

    /// (nonce, value) of everything in the pool and in blocks, by nonce.
    pub fn payments(&self) -> Vec<(u64, u128)> {
        self.with_state(|state| {
            let included = state.included.values().map(|(_, transaction)| transaction);
            let mut all: Vec<(u64, u128)> = included
                .chain(&state.pool)
                .map(|transaction| (transaction.body().nonce, transaction.body().value.to::<u128>()))
                .collect();
            all.sort_unstable();
            all
        })
    }

    pub fn solution_count(&self) -> usize {
        self.with_state(|state| state.solved)
    }

    /// Refuses the next solutions with these error codes, and one template request after each of them.
    pub fn refuse_mining(&self, codes: &[&'static str]) {
        self.with_state(|state| state.solution_refusals = codes.to_vec());
    }

    pub fn wait_for_solution(&self) {
        self.wait_until(|state| state.solved > 0);
    }

    pub fn submission_count(&self) -> usize {
        self.with_state(|state| state.submissions)
    }

    fn with_state<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let result = change(&mut self.state.0.lock().unwrap());
        self.state.1.notify_all();
        result
    }

    fn wait_until(&self, holds: impl Fn(&State) -> bool) {
        let guard = self.state.0.lock().unwrap();
        let (_guard, timeout) =
            self.state.1.wait_timeout_while(guard, DEADLINE, |state| !holds(state)).unwrap();
        assert!(!timeout.timed_out(), "the command never came so far");
    }
}

pub fn genesis(testnet: bool, salt: u8) -> Genesis {
    Genesis { salt: B256::repeat_byte(salt), testnet, payment_names: true, ..Genesis::for_tests() }
}

type Shared = (Mutex<State>, Condvar);

/// The answer of a method: a result, an error object, a gateway's HTTP 429, or a closed connection.
enum Answer {
    Result(Value),
    Error(&'static str),
    RateLimited,
    Silence,
}

fn serve(mut stream: TcpStream, shared: &Shared) {
    let Some(request) = read_request(&mut stream) else { return };
    let reply = |call: &Value| match answer(call, shared) {
        Answer::Silence => None,
        Answer::RateLimited => {
            let _ = (&stream).write_all(
                b"HTTP/1.1 429 Too Many Requests\r\nconnection: close\r\ncontent-length: 0\r\n\r\n",
            );
            None
        }
        Answer::Result(result) => Some(json!({"jsonrpc": "2.0", "id": call["id"], "result": result})),
        Answer::Error(code) => Some(json!({"jsonrpc": "2.0", "id": call["id"], "error": {
            "code": -32000, "message": format!("refused: {code}"), "data": {"code": code, "hint": "a hint"}}})),
    };
    let body = match request.as_array() {
        Some(batch) => batch.iter().map(reply).collect(),
        None => reply(&request),
    };
    let Some(body) = body.as_ref().map(Value::to_string) else { return };
    let head = format!(
        "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-type: application/json\r\ncontent-length: {}\r\n\r\n",
        body.len()
    );
    let _ = stream.write_all(&[head.as_bytes(), body.as_bytes()].concat());
}

pub fn read_request(stream: &mut TcpStream) -> Option<Value> {
    let mut bytes = Vec::new();
    let mut chunk = [0; 4096];
    loop {
        let length = stream.read(&mut chunk).ok().filter(|length| *length > 0)?;
        bytes.extend_from_slice(&chunk[..length]);
        let Some(at) = bytes.windows(4).position(|window| window == b"\r\n\r\n") else { continue };
        let head = String::from_utf8_lossy(&bytes[..at]).to_lowercase();
        let promised: usize = head.split("content-length: ").nth(1)?.lines().next()?.trim().parse().ok()?;
        if bytes.len() >= at + 4 + promised {
            return serde_json::from_slice(&bytes[at + 4..]).ok();
        }
    }
}

fn answer(request: &Value, shared: &Shared) -> Answer {
    let params = &request["params"];
    let text = |index: usize| params[index].as_str().unwrap_or_default().to_owned();
    let method = request["method"].as_str().unwrap_or_default();
    match method {
        "synod_submit" => return submit(&text(0), shared),
        "synod_template" => return template(&text(0), params[1].as_str(), shared),
        "synod_solve" => return accept_solution(params, shared),
        _ => {}
    }
    let state = shared.0.lock().unwrap();
    let genesis = state.genesis.as_ref().unwrap();
    let result = match method {
        "synod_status" => serde_json::to_value(state.status()),
        "synod_genesis" => serde_json::from_str(&genesis.to_json()),
        "synod_account" => serde_json::to_value(state.account(parse_address(&text(0)).unwrap())),
        "synod_transaction" => serde_json::to_value(state.transaction(text(0).parse().unwrap())),
        "synod_fees" => serde_json::to_value(FeesView {
            base_fee: GWEI,
            next_base_fee: GWEI,
            suggested_tip: GWEI,
            gas_target_per_second: 50_000_000,
            fork: Default::default(),
            transaction_gas: None,
            height: Height(state.height),
        }),
        "synod_rules" => serde_json::to_value(RulesView {
            height: Height(state.height),
            settings: Settings::of(genesis),
            since: BTreeMap::new(),
            nodes: Vec::new(),
            accounts: Vec::new(),
            listed_accounts: 0,
            mintable: false,
            issued: U256::ZERO,
            burnt: U256::ZERO,
            supply: genesis.supply(),
        }),
        "synod_history" => serde_json::to_value(HistoryPage {
            items: state.history(parse_address(&text(0)).unwrap()),
            next_cursor: None,
            height: Height(state.height),
            base_height: Height(0),
        }),
        "synod_nonce_uses" => serde_json::to_value(NonceUsesPage {
            items: state.nonce_uses(parse_address(&text(0)).unwrap(), params[1].as_array().unwrap()),
            next_cursor: None,
            height: Height(state.height),
            base_height: Height(state.base_height),
        }),
        "synod_pool" => serde_json::to_value(PoolView {
            transactions: state.pool.len() as u64,
            bytes: 0,
            bytes_limit: 1 << 26,
            senders: 1,
            fee_to_enter: 0,
            entries: Vec::new(),
            truncated: false,
        }),
        // Calls always exceed the limits of this node.
        "synod_call" => return Answer::Error("limit_exceeded"),
        _ => return Answer::Error("method_not_found"),
    };
    Answer::Result(result.unwrap())
}

fn submit(raw: &str, shared: &Shared) -> Answer {
    let mut state = shared.0.lock().unwrap();
    state.submissions += 1;
    let fault = state.faults.pop_front();
    shared.1.notify_all();
    match fault {
        Some(SubmitFault::RequestLost) => return Answer::Silence,
        Some(SubmitFault::RateLimited) => return Answer::RateLimited,
        Some(SubmitFault::Busy) => return Answer::Error("busy"),
        Some(SubmitFault::Refuse(code)) => return Answer::Error(code),
        Some(SubmitFault::Hold) => {
            state.held += 1;
            shared.1.notify_all();
            drop(shared.1.wait_while(state, |state| state.held > 0).unwrap());
            return Answer::Silence;
        }
        Some(SubmitFault::Normal | SubmitFault::ResponseLost) | None => {}
    }
    let raw: Bytes = raw.parse().unwrap();
    let answer = state.accept_transaction(&raw);
    shared.1.notify_all();
    if fault == Some(SubmitFault::ResponseLost) { Answer::Silence } else { answer }
}

/// The template of the current height. If the request names a template, the answer waits until that one is old.
fn template(reward_to: &str, old: Option<&str>, shared: &Shared) -> Answer {
    if let Some(code) = shared.0.lock().unwrap().template_refusals.pop() {
        return Answer::Error(code);
    }
    let state = shared.0.lock().unwrap();
    let limit = Duration::from_millis(500);
    let waiting = |state: &mut State| old == Some(state.height.to_string().as_str());
    let (state, _) = shared.1.wait_timeout_while(state, limit, waiting).unwrap();
    let header = header(state.height + 1, 0, 1_700_000_000, 0);
    Answer::Result(
        serde_json::to_value(TemplateView {
            template_id: state.height.to_string(),
            height: Height(state.height + 1),
            parent: BlockHash::default(),
            bits: header.bits,
            target: B256::ZERO,
            commitment: codec::encode(&commitment(state.height + 1, 0)).into(),
            header: header.to_bytes().to_vec().into(),
            min_time: 1_700_000_000,
            max_time: 1_700_000_005,
            expires_at: 0,
            transactions: 0,
            pays: U256::from(5 * SYN),
            reward_to: parse_address(reward_to).unwrap(),
        })
        .unwrap(),
    )
}

fn accept_solution(params: &Value, shared: &Shared) -> Answer {
    let mut state = shared.0.lock().unwrap();
    if let Some(code) = state.solution_refusals.pop() {
        state.template_refusals.push(code);
        return Answer::Error(code);
    }
    let number = |index: usize| params[index].as_u64().unwrap() as u32;
    let extra_nonce = params[1].as_str().unwrap().parse().unwrap();
    let header = header(state.height + 1, extra_nonce, number(2), number(3));
    let outcome = if params[0].as_str() != Some(state.height.to_string().as_str()) {
        SolveOutcome::Stale
    } else if header.hash().to_number() <= TARGET << 232 {
        SolveOutcome::Accepted
    } else {
        SolveOutcome::Wrong
    };
    let height = Height(state.height + 1);
    if outcome == SolveOutcome::Accepted {
        state.height += 1;
        state.solved += 1;
    }
    shared.1.notify_all();
    let view = SolveView { outcome, block_hash: Some(header.hash()), height: Some(height), reason: None };
    Answer::Result(serde_json::to_value(view).unwrap())
}

/// The bits 0x1f00ff00 mean 0xff00 · 2^224, which is this number · 2^232: one hash in some 65,000 will do.
const TARGET: U256 = U256::from_limbs([0x00ff, 0, 0, 0]);

fn header(height: u64, extra_nonce: u64, time: u32, nonce: u32) -> Header {
    let commitment = commitment(height, extra_nonce).digest();
    Header { version: 1, parent: BlockHash::default(), commitment, time, bits: 0x1f00_ff00, nonce }
}

fn commitment(height: u64, extra_nonce: u64) -> Commitment {
    Commitment {
        format: 1,
        height: Height(height),
        gas_limit: Gas(1),
        base_fee: 1,
        extra_nonce,
        ..Commitment::default()
    }
}

impl State {
    fn accept_transaction(&mut self, raw: &[u8]) -> Answer {
        let genesis = self.genesis.as_ref().unwrap();
        let Ok(transaction) = Transaction::from_bytes(raw) else { return Answer::Error("malformed") };
        let Ok(verified) = transaction.verify(&Chain::from(genesis)) else {
            return Answer::Error("bad_signature");
        };
        if let Some((height, _)) = self.included.get(&verified.id()) {
            let depth = self.height - height + 1;
            return submit_response(verified.id(), Some((*height, depth)));
        }
        if self.pool.iter().any(|pending| pending.id() == verified.id()) {
            return submit_response(verified.id(), None);
        }
        let sender = verified.sender();
        let nonce = verified.body().nonce;
        if verified.body().valid_until.is_some_and(|last| last.0 <= self.height) {
            return Answer::Error("expired");
        }
        if nonce < self.nonce(sender) {
            return Answer::Error("nonce_too_low");
        }
        let rival =
            self.pool.iter().position(|pending| (pending.sender(), pending.body().nonce) == (sender, nonce));
        if let Some(rival) = rival {
            let old = self.pool[rival].body();
            let new = verified.body();
            if new.max_fee * 10 < old.max_fee * 11 || new.max_tip * 10 < old.max_tip * 11 {
                return Answer::Error("replacement_underpriced");
            }
            let old = self.pool.remove(rival).id();
            let new = verified.id();
            self.replaced.values_mut().filter(|by| **by == old).for_each(|by| *by = new);
            self.replaced.insert(old, new);
        }
        let id = verified.id();
        self.pool.push(verified);
        if self.mines_at_once {
            self.mine();
        }
        submit_response(id, None)
    }

    fn mine(&mut self) {
        self.height += 1;
        let mut pool = std::mem::take(&mut self.pool);
        pool.sort_by_key(|pending| pending.body().nonce);
        for transaction in pool {
            let nonce = self.nonces.entry(transaction.sender()).or_default();
            if *nonce == transaction.body().nonce {
                *nonce += 1;
                // A used name succeeds again, so that the tests notice if the wallet relies on the ledger needlessly.
                if let Some(record) = name_record(&transaction) {
                    self.nonces.insert(record, transaction.body().nonce + 1);
                }
                self.included.insert(transaction.id(), (self.height, transaction));
            } else {
                self.pool.push(transaction);
            }
        }
    }

    fn nonce(&self, address: Address) -> u64 {
        self.nonces.get(&address).copied().unwrap_or_default()
    }

    fn account(&self, address: Address) -> AccountView {
        let waiting = |nonce: u64| {
            self.pool.iter().any(|pending| pending.sender() == address && pending.body().nonce == nonce)
        };
        let pending_nonce = (self.nonce(address)..).find(|nonce| !waiting(*nonce)).unwrap();
        AccountView {
            address,
            nonce: self.nonce(address),
            balance: self.balances.get(&address).copied().unwrap_or(U256::from(1_000_000 * SYN)),
            immature: U256::ZERO,
            pending_nonce,
            pending_out: U256::ZERO,
            pending_in: U256::ZERO,
            code_hash: None,
            height: Height(self.height),
            block_hash: BlockHash::default(),
        }
    }

    fn nonce_uses(&self, sender: Address, nonces: &[Value]) -> Vec<NonceUse> {
        let find = |nonce: u64| {
            let (height, transaction) = self
                .included
                .values()
                .find(|(_, sent)| sent.sender() == sender && sent.body().nonce == nonce)?;
            Some(NonceUse {
                nonce,
                id: transaction.id(),
                height: Height(*height),
                index: 0,
                is_authorization: false,
            })
        };
        nonces.iter().filter_map(Value::as_u64).filter_map(find).collect()
    }

    /// The transactions that an account sent, newest first.
    fn history(&self, sender: Address) -> Vec<HistoryItem> {
        let mut sent: Vec<_> =
            self.included.values().filter(|(_, transaction)| transaction.sender() == sender).collect();
        sent.sort_by_key(|(_, transaction)| std::cmp::Reverse(transaction.body().nonce));
        let item = |(height, transaction): &(u64, VerifiedTransaction)| HistoryItem {
            kind: Default::default(),
            token: None,
            id: Some(transaction.id()),
            height: Height(*height),
            block_hash: BlockHash::default(),
            time: UnixMillis(1_700_000_000_000),
            index: 0,
            sender: Some(sender),
            to: transaction.body().to,
            value: transaction.body().value,
            fee: U256::from(42_000 * GWEI),
            succeeded: true,
            depth: self.height - height + 1,
        };
        sent.into_iter().map(item).collect()
    }

    fn transaction(&self, id: TransactionId) -> TransactionStatusView {
        let included = self.included.get(&id);
        let waiting = self.pool.iter().find(|pending| pending.id() == id);
        let status = match (included, waiting) {
            (Some(_), _) => TransactionStatus::Included,
            (None, Some(_)) => TransactionStatus::Pending,
            (None, None) => TransactionStatus::Unknown,
        };
        let depth = included.map(|(height, _)| self.height - height + 1);
        let settled_depth = self.genesis.as_ref().unwrap().pow.settled_depth;
        let shown = included.map(|(_, transaction)| transaction).or(waiting);
        TransactionStatusView {
            block_time: None,
            id,
            status,
            transaction: shown
                .map(|transaction| TransactionView::new(transaction.transaction(), id, transaction.sender())),
            receipt: included.map(|_| ReceiptView {
                succeeded: true,
                gas_used: Gas(21_000),
                effective_fee: 2 * GWEI,
                fee: U256::from(42_000 * GWEI),
                created: None,
                output: Bytes::new(),
                reason: None,
                logs: Vec::new(),
            }),
            block_hash: included.map(|_| BlockHash::default()),
            height: included.map(|(height, _)| Height(*height)),
            index: included.map(|_| 0),
            depth,
            work_on_top: None,
            settled: depth.is_some_and(|depth| depth >= settled_depth),
            reason: None,
            replaced_by: self.replaced.get(&id).copied(),
            tip_height: Height(self.height),
        }
    }

    fn status(&self) -> StatusView {
        let genesis = self.genesis.as_ref().unwrap();
        StatusView {
            version: "0.1.0".to_owned(),
            commit: None,
            name: self.name.clone().unwrap_or_else(|| "fake".to_owned()),
            chain_id: genesis.chain_id,
            genesis_hash: genesis.hash(),
            ordering: "pow".to_owned(),
            facts: [("caught_up_with_peers".to_owned(), "0".to_owned())].into(),
            waits_for: String::new(),
            testnet: genesis.testnet,
            peer_id: "12D3KooW".to_owned(),
            head: BlockSummary {
                hash: BlockHash::default(),
                height: Height(self.height),
                parent: BlockHash::default(),
                time: UnixMillis(1_700_000_000_000),
                transactions: 0,
                gas_used: Gas(0),
                fee_recipient: Address::ZERO,
            },
            safe_height: Height(self.height.saturating_sub(5)),
            settled_height: Height((self.height + 1).saturating_sub(genesis.pow.settled_depth)),
            base_height: Height(self.base_height),
            state_height: None,
            snapshot_height: None,
            settled_reversals: 0,
            base_fee: GWEI,
            work: U256::from(1),
            peers: self.is_reconnecting.into(),
            configured_peers: self.is_isolated.into(),
            isolated: self.is_isolated,
            reorganisations: self.reorganisations.clone(),
            reach: None,
            mempool: MempoolSummary { transactions: self.pool.len() as u64, bytes: 0 },
            mining: None,
            syncing: None,
            started_at: UnixMillis(0),
            tokens: false,
            test_time: None,
            cache: None,
            ready: true,
            reason: None,
            concerns: Vec::new(),
            links: Vec::new(),
            clock: self.clock.unwrap_or_else(date::now),
        }
    }
}

/// Returns the account that records the transaction's payment name, if it has one.
fn name_record(transaction: &VerifiedTransaction) -> Option<Address> {
    Some(Claim::find(transaction.body().access_list)?.name().record_address(transaction.sender()))
}

fn submit_response(id: TransactionId, included: Option<(u64, u64)>) -> Answer {
    let view = SubmitView {
        id,
        outcome: if included.is_some() { SubmitOutcome::Included } else { SubmitOutcome::Pending },
        height: included.map(|(height, _)| Height(height)),
        depth: included.map(|(_, depth)| depth),
        replaced: None,
        reason: None,
    };
    Answer::Result(serde_json::to_value(view).unwrap())
}
