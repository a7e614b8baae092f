//! A mock backend with a tree of empty blocks, the real mempool, and a miner whose solutions always succeed.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::mpsc::Receiver;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::ThreadId;

use serde_json::json;
use synod_api::catalogue::{Catalogue, CatalogueStatus};
use synod_api::types::*;
use synod_ledger::logs::FoundLog;
use synod_ledger::simulated_blocks::{Plan, SimulatedBlock};
use synod_ledger::{Executed, SharedReceipts};
use synod_pool::fixture::{Accounts, CHAIN, GENESIS, NOW, pool};
use synod_pool::{AccountState, Insertion, Origin, Pool, PoolLimits};
use synod_types::block::HEADER_LENGTH;
use synod_types::{
    Address, B256, Block, BlockHash, Bloom, Bytes, Commitment, Epoch, Gas, Header, Height, Log, Position,
    Receipt, Transaction, TransactionId, U256, UnixMillis,
};
use synod_vm::Execution;
use synod_vm::tracer::Tracer;
use tokio::sync::{broadcast, watch};

use crate::rpc::backend::{
    AccountApi, Backend, BlockApi, Boundary, ChangesQuery, CommitteeApi, ContractApi, EventApi, HistoryApi,
    MiningApi, Pending, PendingAccount, PendingApi, ResponseFuture, Simulation, StatusApi, TemplateBase,
    TestNetworkApi, Tips, TraceApi, TraceWith, Traced, TransactionApi, lowest_stored_height,
};
use crate::rpc::changes::{BlockTree, steps};
use crate::test_network::controls::{self, Operation};

/// How deep a block of the mock is when it is settled.
pub(super) const SETTLED_DEPTH: u64 = 3;

pub(super) struct Mock {
    chain: Mutex<Chain>,
    pool: Mutex<Pool>,
    tips: watch::Sender<Tips>,
    base: watch::Sender<Option<TemplateBase>>,
    arrivals: broadcast::Sender<TransactionId>,
    /// Bytes of padding in each block's answer, to make answers large.
    padding: usize,
    /// The height of the snapshot that it began with.
    base_height: Height,
    /// Calls of contracts, estimates and histories wait until the other end is dropped.
    hold: Option<Mutex<Receiver<()>>>,
    submitted: Mutex<Vec<(u64, ThreadId)>>,
    /// While this is true, submissions enter the mempool but get no response, as during a disk sync.
    pub(super) holds_responses: watch::Sender<bool>,
}

#[derive(Default)]
struct Chain {
    blocks: BTreeMap<BlockHash, (BlockSummary, Vec<TransactionOutcome>)>,
    /// Hashes by height.
    best: Vec<BlockHash>,
}

impl BlockTree for Chain {
    fn parent(&self, hash: BlockHash) -> Option<(Height, BlockHash)> {
        self.blocks.get(&hash).map(|(block, _)| (block.height, block.parent))
    }

    fn best_at(&self, height: Height) -> Option<BlockHash> {
        self.best.get(usize::try_from(height.0).ok()?).copied()
    }
}

impl Chain {
    fn tips(&self) -> Tips {
        let at = |height: usize| Cursor { height: Height(height as u64), hash: self.best[height] };
        let head = self.best.len() - 1;
        Tips { head: at(head), settled: at(head.saturating_sub(SETTLED_DEPTH as usize - 1)) }
    }
}

pub(super) fn outcome(sender: u8, to: u8) -> TransactionOutcome {
    TransactionOutcome {
        id: TransactionId(B256::repeat_byte(sender)),
        index: 0,
        sender: Address::repeat_byte(sender),
        to: Some(Address::repeat_byte(to)),
        value: U256::from(7),
        succeeded: true,
    }
}

impl Mock {
    pub(super) fn new() -> Self {
        let mut chain = Chain::default();
        let genesis = summary(Height(0), BlockHash::default(), 0);
        chain.best.push(genesis.hash);
        chain.blocks.insert(genesis.hash, (genesis, Vec::new()));
        let (tips, _) = watch::channel(chain.tips());
        let pool = Mutex::new(pool(PoolLimits::default()));
        let chain = Mutex::new(chain);
        let base = watch::Sender::new(None);
        Self {
            chain,
            pool,
            tips,
            base,
            arrivals: broadcast::Sender::new(8),
            padding: 0,
            base_height: Height(0),
            hold: None,
            submitted: Mutex::default(),
            holds_responses: watch::Sender::new(false),
        }
    }

    /// One whose calls and estimates take until the sender is dropped.
    pub(super) fn blocking_calls_until(hold: Receiver<()>) -> Self {
        Self { hold: Some(Mutex::new(hold)), ..Self::new() }
    }

    /// Returns the nonce of each submitted transaction, and the thread that submitted it, in order of arrival.
    pub(super) fn submitted(&self) -> Vec<(u64, ThreadId)> {
        self.submitted.lock().unwrap().clone()
    }

    fn insert(&self, transaction: Transaction) -> Result<SubmitView, ApiError> {
        let verified = transaction.verify(&CHAIN).map_err(|error| ApiError::from(&error))?;
        let id = verified.id();
        let mut pool = self.pool.lock().unwrap();
        let mut accounts = Accounts::funded();
        let money = AccountState { nonce: 0, balance: U256::from(u128::MAX), has_code: false };
        accounts.0.insert(verified.sender(), money);
        let inserted = pool.insert(verified, Origin::Local, NOW, &accounts);
        let replaced = match inserted.map_err(|rejection| ApiError::from(&rejection))? {
            Insertion::Added { replaced, .. } => {
                let _ = self.arrivals.send(id);
                replaced
            }
            Insertion::Known { .. } => None,
        };
        let reason = pool.waiting(id, pool.base_fee()).map(|waiting| waiting.to_string());
        Ok(SubmitView { id, outcome: SubmitOutcome::Pending, height: None, depth: None, replaced, reason })
    }

    fn wait(&self) {
        if let Some(hold) = &self.hold {
            let _ = hold.lock().unwrap().recv();
        }
    }

    /// One whose blocks' answers are this many bytes longer.
    pub(super) fn padded(padding: usize) -> Self {
        Self { padding, ..Self::new() }
    }

    /// One that began with a snapshot at this height.
    pub(super) fn from_snapshot_at(height: u64) -> Self {
        Self { base_height: Height(height), ..Self::new() }
    }

    fn chain(&self) -> MutexGuard<'_, Chain> {
        self.chain.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Makes `count` blocks on the best chain's block at `fork`, the new best chain. `salt` tells branches
    /// apart.
    pub(super) fn add_best_branch(
        &self,
        fork: u64,
        count: u64,
        salt: u8,
        transactions: &[TransactionOutcome],
    ) {
        let tips = {
            let mut chain = self.chain();
            chain.best.truncate(fork as usize + 1);
            for _ in 0..count {
                let parent = *chain.best.last().unwrap();
                let block = summary(Height(chain.best.len() as u64), parent, salt);
                chain.best.push(block.hash);
                chain.blocks.insert(block.hash, (block, transactions.to_vec()));
            }
            chain.tips()
        };
        self.tips.send_replace(tips);
    }

    pub(super) fn best(&self) -> Vec<BlockHash> {
        self.chain().best.clone()
    }
}

fn summary(height: Height, parent: BlockHash, salt: u8) -> BlockSummary {
    let parts = [parent.0.as_slice(), &[salt]];
    BlockSummary {
        hash: BlockHash(synod_types::hash::sha256(&parts)),
        height,
        parent,
        time: UnixMillis(1_700_000_000_000 + height.0),
        transactions: 0,
        gas_used: Gas(0),
        fee_recipient: Address::ZERO,
    }
}

fn not_found(what: &str) -> ApiError {
    ApiError::new(ErrorCode::NotFound, format!("no such {what}"))
}

impl Backend for Mock {
    fn genesis(&self) -> serde_json::Value {
        json!({ "chain_id": CHAIN.id })
    }

    fn genesis_bytes(&self) -> u64 {
        0
    }

    fn chain(&self) -> synod_types::transaction::Chain {
        CHAIN
    }

    fn fees(&self) -> FeesView {
        FeesView {
            base_fee: 1,
            next_base_fee: 2,
            suggested_tip: 3,
            gas_target_per_second: 4,
            fork: Default::default(),
            transaction_gas: None,
            height: Height(0),
        }
    }

    fn shows_native_as_type_2(&self) -> bool {
        false
    }

    fn catalogue(&self) -> Arc<Catalogue> {
        Arc::default()
    }

    fn catalogue_status(&self) -> CatalogueStatus {
        CatalogueStatus::default()
    }
}

impl StatusApi for Mock {
    fn status(&self) -> StatusView {
        let tips = *self.tips.borrow();
        let pool = self.pool.lock().unwrap();
        StatusView {
            version: "0".to_owned(),
            commit: None,
            name: "mock".to_owned(),
            chain_id: CHAIN.id,
            genesis_hash: GENESIS,
            ordering: "pow".to_owned(),
            facts: Default::default(),
            waits_for: String::new(),
            testnet: true,
            peer_id: "nobody".to_owned(),
            head: self.chain().blocks[&tips.head.hash].0.clone(),
            safe_height: Height(0),
            settled_height: tips.settled.height,
            base_height: self.base_height,
            state_height: None,
            snapshot_height: None,
            settled_reversals: 0,
            base_fee: 1,
            work: U256::from(1),
            peers: 0,
            configured_peers: 0,
            isolated: false,
            reorganisations: Vec::new(),
            reach: None,
            mempool: MempoolSummary { transactions: pool.len() as u64, bytes: pool.bytes() as u64 },
            mining: None,
            syncing: None,
            started_at: NOW,
            tokens: false,
            test_time: None,
            cache: None,
            ready: true,
            reason: None,
            concerns: Vec::new(),
            links: Vec::new(),
            clock: NOW,
        }
    }

    fn lags_behind(&self) -> Option<Height> {
        self.status().syncing.map(|syncing| syncing.target_height)
    }

    fn peers(&self) -> Vec<PeerView> {
        Vec::new()
    }
}

impl BlockApi for Mock {
    fn tips(&self) -> watch::Receiver<Tips> {
        self.tips.subscribe()
    }

    fn heights(&self) -> (Height, Height) {
        let status = self.status();
        (lowest_stored_height(status.base_height), status.head.height)
    }

    fn blocks_in_memory(&self, _: RangeInclusive<u64>) -> Option<Vec<Arc<Executed>>> {
        None
    }

    fn block(&self, reference: BlockReference, full: bool) -> Result<BlockView, ApiError> {
        let hash = match reference {
            BlockReference::Latest => self.tips.borrow().head.hash,
            BlockReference::Height(height) => {
                self.chain().best_at(height).ok_or_else(|| not_found("block"))?
            }
            BlockReference::Hash(hash) => hash,
            _ => self.chain().best[0],
        };
        let block = self.chain().blocks.get(&hash).map(|(block, _)| block.clone());
        let block = block.ok_or_else(|| not_found("block"))?;
        let transactions =
            if full { BlockTransactions::Full(Vec::new()) } else { BlockTransactions::Ids(Vec::new()) };
        Ok(view(block, transactions, self.padding))
    }

    fn whole_block(&self, reference: BlockReference) -> Result<Arc<Block>, ApiError> {
        self.block_head(reference).map(Arc::new)
    }

    /// A block without transactions, whose transactions' root is the hash that the mock has for it.
    fn block_head(&self, reference: BlockReference) -> Result<Block, ApiError> {
        let block = self.block(reference, false)?;
        let commitment = Commitment {
            format: 1,
            height: block.height,
            transactions_root: block.hash.0,
            gas_limit: Gas(1),
            base_fee: 1,
            ..Commitment::default()
        };
        let parent = block.header.parent;
        let header =
            Header { version: 1, parent, commitment: commitment.digest(), time: 5, bits: 0, nonce: 0 };
        Ok(Block { header, commitment, transactions: Vec::new() })
    }

    /// Each transaction emits one event without topics. Its data is the block's height.
    fn block_receipts(&self, block: &Block) -> Result<SharedReceipts, ApiError> {
        let chain = self.chain();
        let hash = BlockHash(block.commitment.transactions_root);
        if chain.best_at(block.height()) != Some(hash) {
            return Err(not_found("block"));
        }
        let data = Bytes::copy_from_slice(&[block.height().0 as u8]);
        let receipt = |outcome: &TransactionOutcome| Receipt {
            transaction: outcome.id,
            succeeded: true,
            gas_used: Gas(0),
            effective_fee: 0,
            created: None,
            output: Bytes::new(),
            logs: vec![Log { address: outcome.sender, topics: Vec::new(), data: data.clone() }],
        };
        Ok(chain.blocks[&hash].1.iter().map(receipt).collect::<Vec<_>>().into())
    }

    fn headers(&self, from: Height, count: u32) -> Result<Vec<[u8; HEADER_LENGTH]>, ApiError> {
        let length = self.chain().best.len() as u64;
        Ok((from.0..length).take(count as usize).map(|height| [height as u8; HEADER_LENGTH]).collect())
    }

    fn active_blocks(&self, _: u32, _: Option<Height>) -> Result<ActiveBlocks, ApiError> {
        Err(ApiError::new(ErrorCode::Unavailable, "this node cannot search its blocks at the moment"))
    }
}

impl EventApi for Mock {
    fn changes(&self, query: ChangesQuery) -> Result<Vec<Event>, ApiError> {
        let chain = self.chain();
        let tips = chain.tips();
        let end = if query.boundary == Boundary::Settled { tips.settled } else { tips.head };
        let steps = steps(&*chain, query.after, end.height, query.limit)?;
        let event = |step: crate::rpc::changes::Step| {
            let (block, transactions) = chain.blocks[&step.block].clone();
            Event {
                kind: if step.joins { EventKind::Block } else { EventKind::Reverted },
                cursor: step.cursor,
                block,
                transactions: query.transactions.then_some(transactions),
                logs: query.logs.is_some().then(Vec::new),
                truncated: false,
            }
        };
        Ok(steps.into_iter().map(event).collect())
    }

    fn changes_via_abandoned(&self, query: ChangesQuery, _: &mut u64) -> Result<Vec<Event>, ApiError> {
        self.changes(query)
    }

    fn abandoned_branches(&self) -> u64 {
        0
    }

    fn reverted_logs(&self, _: BlockHash) -> Option<Arc<[FoundLog]>> {
        None
    }

    fn recent(&self) -> RecentView {
        RecentView::default()
    }
}

impl AccountApi for Mock {
    fn account(&self, address: Address, at: Option<BlockReference>) -> Result<AccountView, ApiError> {
        if at.is_some_and(|at| at != BlockReference::Latest) {
            return Err(ApiError::new(ErrorCode::Pruned, "pruned"));
        }
        let head = self.tips.borrow().head;
        Ok(AccountView {
            address,
            nonce: 0,
            balance: U256::MAX,
            immature: U256::ZERO,
            pending_nonce: self.pool.lock().unwrap().next_nonce(address).unwrap_or(0),
            pending_out: U256::ZERO,
            pending_in: U256::ZERO,
            code_hash: None,
            height: head.height,
            block_hash: head.hash,
        })
    }

    fn proof(&self, _: Address, _: bool) -> Result<ProofView, ApiError> {
        panic!("a fault of the backend, at /secret/path");
    }
}

impl HistoryApi for Mock {
    fn history(
        &self,
        _: Address,
        cursor: Option<&str>,
        _: u32,
        _: HistoryKinds,
    ) -> Result<HistoryPage, ApiError> {
        self.wait();
        let next_cursor = cursor.is_none().then(|| "next".to_owned());
        Ok(HistoryPage { items: Vec::new(), next_cursor, height: Height(0), base_height: Height(0) })
    }

    fn nonce_uses(&self, _: Address, _: &[u64], _: Option<&str>) -> Result<NonceUsesPage, ApiError> {
        Err(ApiError::new(ErrorCode::Unavailable, "this node cannot search its blocks at the moment"))
    }
}

impl TransactionApi for Mock {
    fn submit(self: Arc<Self>, transaction: Transaction) -> ResponseFuture<'static, SubmitView> {
        Box::pin(async move {
            self.submitted.lock().unwrap().push((transaction.body().nonce, std::thread::current().id()));
            let response = self.insert(transaction);
            self.holds_responses.subscribe().wait_for(|holds| !holds).await.unwrap();
            response
        })
    }

    fn arrivals(&self) -> broadcast::Receiver<TransactionId> {
        self.arrivals.subscribe()
    }

    fn transaction(&self, id: TransactionId) -> Result<TransactionStatusView, ApiError> {
        let pool = self.pool.lock().unwrap();
        let found = pool.find(id).map(|entry| entry.transaction.clone());
        let status = if found.is_some() { TransactionStatus::Pending } else { TransactionStatus::Unknown };
        Ok(TransactionStatusView {
            block_time: None,
            id,
            status,
            transaction: found.map(|verified| {
                TransactionView::new(verified.transaction(), verified.id(), verified.sender())
            }),
            receipt: None,
            block_hash: None,
            height: None,
            index: None,
            depth: None,
            work_on_top: None,
            settled: false,
            reason: pool.waiting(id, pool.base_fee()).map(|waiting| waiting.to_string()),
            replaced_by: pool.replaced_by(id),
            tip_height: self.tips.borrow().head.height,
        })
    }

    fn is_imminent(&self, _: TransactionId) -> bool {
        false
    }

    fn pool(&self, sender: Option<Address>) -> Result<PoolView, ApiError> {
        let pool = self.pool.lock().unwrap();
        let listed = |entry: synod_pool::Listed<'_>| PoolEntry {
            id: entry.transaction.id(),
            sender: entry.transaction.sender(),
            nonce: entry.transaction.body().nonce,
            to: entry.transaction.body().to,
            value: entry.transaction.body().value,
            max_fee: entry.transaction.body().max_fee,
            max_tip: entry.transaction.body().max_tip,
            gas_limit: entry.transaction.body().gas_limit.0,
            size: entry.bytes as u32,
            waiting_ms: 0,
            local: entry.origin == Origin::Local,
            reason: None,
        };
        let wanted = |entry: &PoolEntry| sender.is_none_or(|sender| entry.sender == sender);
        Ok(PoolView {
            transactions: pool.len() as u64,
            bytes: pool.bytes() as u64,
            bytes_limit: pool.limits().bytes as u64,
            senders: pool.senders() as u64,
            fee_to_enter: pool.fee_to_enter(),
            entries: pool.all().map(listed).filter(wanted).collect(),
            truncated: false,
        })
    }

    fn pending(&self, sender: Option<Address>, limit: usize) -> Result<Pending, ApiError> {
        let pool = self.pool.lock().unwrap();
        let wanted =
            pool.all().filter(|entry| sender.is_none_or(|sender| entry.transaction.sender() == sender));
        let listed =
            wanted.take(limit).map(|entry| (entry.transaction.clone(), entry.transaction.body().nonce == 0));
        Ok(Pending { all: pool.len(), unbroken: pool.unbroken(), listed: listed.collect() })
    }
}

impl PendingApi for Mock {
    fn pending_block(&self) -> Result<(Block, Vec<Receipt>), ApiError> {
        let head = self.block_head(BlockReference::Latest)?;
        let parent = head.hash();
        let time = self.status().clock.max(head.time());
        let commitment = Commitment {
            height: Height(head.height().0.saturating_add(1)),
            logs_bloom: Default::default(),
            gas_used: Default::default(),
            base_fee: self.fees().next_base_fee,
            ..head.commitment
        };
        let header =
            Header { parent, time: u32::try_from(time.seconds()).unwrap_or(u32::MAX), ..head.header };
        Ok((Block { header, commitment, transactions: Vec::new() }, Vec::new()))
    }

    fn pending_account(&self, address: Address, slot: B256) -> Result<PendingAccount, ApiError> {
        let account = self.account(address, None)?;
        Ok(PendingAccount {
            nonce: account.pending_nonce,
            balance: account.balance,
            code: self.code(address, None)?.code,
            slot: self.storage(address, slot, None)?.value,
        })
    }

    fn pending_nonce(&self, address: Address) -> Option<u64> {
        Some(self.account(address, None).ok()?.pending_nonce)
    }
}

impl ContractApi for Mock {
    fn call(&self, simulation: &Simulation) -> Result<CallView, ApiError> {
        self.wait();
        let head = self.tips.borrow().head;
        Ok(CallView {
            halt: None,
            console: Default::default(),
            succeeded: true,
            output: simulation.call.data.clone(),
            reason: None,
            gas_used: 21_000,
            created: None,
            logs: Vec::new(),
            height: head.height,
            block_hash: head.hash,
        })
    }

    fn estimate_gas(&self, _: &Simulation) -> Result<EstimateView, ApiError> {
        self.wait();
        let head = self.tips.borrow().head;
        let gas = Some(21_000);
        let output = Default::default();
        let reason = None;
        Ok(EstimateView {
            gas,
            output,
            reason,
            halt: None,
            console: Default::default(),
            height: head.height,
            block_hash: head.hash,
        })
    }

    fn estimate_ceiling(&self, simulation: &Simulation) -> u64 {
        simulation.call.gas_limit.unwrap_or_default()
    }

    fn simulate(&self, _: &Plan, _: Option<BlockReference>) -> Result<Vec<SimulatedBlock>, ApiError> {
        Err(ApiError::new(ErrorCode::NotReady, "this node cannot run calls now"))
    }

    fn logs(&self, _: LogsRequest) -> Result<LogsPage, ApiError> {
        Ok(LogsPage { logs: Vec::new(), next_cursor: None, height: self.tips.borrow().head.height })
    }

    fn code(&self, address: Address, _: Option<BlockReference>) -> Result<CodeView, ApiError> {
        let head = self.tips.borrow().head;
        let code = Default::default();
        let code_hash = None;
        Ok(CodeView { address, code, code_hash, height: head.height, block_hash: head.hash })
    }

    fn storage(
        &self,
        address: Address,
        slot: B256,
        _: Option<BlockReference>,
    ) -> Result<StorageView, ApiError> {
        let head = self.tips.borrow().head;
        Ok(StorageView { address, slot, value: B256::ZERO, height: head.height, block_hash: head.hash })
    }
}

impl TraceApi for Mock {
    fn trace(&self, _: TransactionId) -> Result<TraceView, ApiError> {
        Err(not_found("transaction"))
    }
}

impl<T: Tracer> TraceWith<T> for Mock {
    fn execute_with_tracer(&self, _: &Traced, _: T) -> Result<(Execution, T), ApiError> {
        Err(not_found("transaction"))
    }

    fn execute_block_with_tracer(
        &self,
        _: &Block,
        _: &dyn Fn() -> T,
        _: &mut dyn FnMut(TransactionId, Execution, T) -> bool,
    ) -> Result<(), ApiError> {
        Ok(())
    }
}

impl CommitteeApi for Mock {
    fn has_committee(&self) -> bool {
        false
    }

    fn validators(&self) -> Result<CommitteeView, ApiError> {
        Err(ApiError::no_committee())
    }

    fn certificate(&self, _: Option<BlockReference>) -> Result<CertificateView, ApiError> {
        Err(ApiError::no_committee())
    }

    fn covering_certificate(&self, _: Height) -> Option<Bytes> {
        None
    }

    fn epoch_ends(&self, _: std::ops::Range<Epoch>) -> Result<Vec<Bytes>, ApiError> {
        Err(ApiError::no_committee())
    }

    fn evidence(&self) -> Result<Vec<EvidenceView>, ApiError> {
        Err(ApiError::no_committee())
    }

    fn read_index(&self) -> ResponseFuture<'_, ReadIndexView> {
        Box::pin(async { Err(ApiError::no_committee()) })
    }

    fn readiness(&self) -> ResponseFuture<'_, ReadinessView> {
        Box::pin(async { Err(ApiError::no_committee()) })
    }

    fn rules(&self, _: Option<Address>, _: Option<BlockReference>) -> Result<RulesView, ApiError> {
        Err(ApiError::new(ErrorCode::Unavailable, "this node cannot read the chain rules at the moment"))
    }
}

impl MiningApi for Mock {
    fn template_base(&self) -> watch::Receiver<Option<TemplateBase>> {
        self.base.subscribe()
    }

    fn template(&self, reward_to: Address, wait: Option<String>) -> ResponseFuture<'_, TemplateView> {
        Box::pin(async move {
            let mut tips = self.tips.subscribe();
            while wait.as_deref() == Some(tips.borrow().head.hash.to_string().as_str()) {
                tips.changed().await.map_err(|_| ApiError::internal())?;
            }
            let head = tips.borrow().head;
            Ok(TemplateView {
                template_id: head.hash.to_string(),
                height: head.height,
                parent: head.hash,
                bits: 0,
                target: B256::ZERO,
                commitment: vec![0; 8].into(),
                header: vec![0; 80].into(),
                min_time: 0,
                max_time: 1,
                expires_at: 0,
                transactions: 0,
                pays: U256::ZERO,
                reward_to,
            })
        })
    }

    fn solve(&self, template_id: String, _: u64, _: u32, _: u32) -> ResponseFuture<'_, SolveView> {
        Box::pin(async move {
            let head = self.tips.borrow().head;
            let stale = template_id != head.hash.to_string();
            let outcome = if stale { SolveOutcome::Stale } else { SolveOutcome::Accepted };
            Ok(SolveView { outcome, block_hash: Some(head.hash), height: Some(head.height), reason: None })
        })
    }
}

impl TestNetworkApi for Mock {
    fn unlocks_test_accounts(&self) -> bool {
        false
    }

    fn has_test_controls(&self) -> bool {
        false
    }

    fn test_operation(&self, _: B256, _: Operation) -> Result<(), ApiError> {
        Err(controls::unavailable_error())
    }
}

fn view(block: BlockSummary, transactions: BlockTransactions, padding: usize) -> BlockView {
    let header = HeaderView {
        version: 1,
        parent: block.parent,
        commitment: B256::ZERO,
        time: 0,
        bits: 0,
        nonce: 0,
        raw: "0".repeat(padding),
    };
    let commitment = CommitmentView {
        format: 1,
        position: Position::default(),
        millis: 0,
        transactions_root: B256::ZERO,
        state_root: B256::ZERO,
        receipts_root: B256::ZERO,
        logs_bloom: Bloom::ZERO,
        gas_used: Gas(0),
        gas_limit: Gas(0),
        base_fee: u128::MAX,
        proposer: Address::ZERO,
        fee_recipient: Address::ZERO,
        next_committee: B256::ZERO,
        extra_nonce: u64::MAX,
    };
    BlockView {
        hash: block.hash,
        height: block.height,
        time: block.time,
        header,
        commitment,
        transactions,
        size: 0,
        depth: 1,
        settled: false,
        work: U256::MAX,
        reward: U256::MAX,
    }
}
