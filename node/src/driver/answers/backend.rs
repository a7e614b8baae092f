//! Implements the RPC backend on top of the ledger's reader, the mempool, the network and the consensus
//! status.

use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use alloy_primitives::U256;
use crossbeam_channel::{Sender, bounded};
use synod_api::catalogue::{Catalogue, CatalogueStatus};
use synod_consensus_core::Status;
use synod_consensus_core::committee::Certificate;
use synod_ledger::AccountProof;
use synod_ledger::logs::FoundLog;
use synod_ledger::simulated_blocks::{Plan, SimulatedBlock};
use synod_ledger::state::StateRead;
use synod_types::block::HEADER_LENGTH;
use synod_types::{
    Address, B256, Block, BlockHash, Bytes, Epoch, Height, Receipt, Transaction, TransactionId, UnixMillis,
    codec, transaction,
};
use synod_vm::Execution;
use synod_vm::tracer::Tracer;
use tokio::sync::{broadcast, watch};

use super::peer_history::PeerHistory;
use super::refusals;
use crate::catalogue_file::CatalogueFile;
use crate::config::Config;
use crate::driver::chain::SharedChain;
use crate::driver::clock::Clock;
use crate::driver::committee::CommitteeBackend;
use crate::driver::intake::{AcceptedSubmission, Intake, SubmitError};
use crate::driver::peers::PeerTable;
use crate::driver::pow::MiningBackend;
use crate::driver::stall::StallDetector;
use crate::driver::views;
use crate::mempool::{Listed, Waiting};
use crate::network::Network;
use crate::port_mapping::NatStatus;
use crate::rpc::backend::{
    Backend, Boundary, ChangesQuery, Pending, PendingAccount, TemplateBase, Tips, Traced, Trial, lowest_above,
};
use crate::rpc::changes;
use crate::rpc::query_limits::POOL_PAGE;
use crate::rpc::types::{
    AccountView, ActiveBlocks, BlockReference, BlockView, CallView, CertificateView, CodeView, CommitteeView,
    ErrorCode, EstimateView, Event, EventKind, EvidenceView, FeesView, HistoryKinds, HistoryPage, LogsPage,
    LogsRequest, PeerView, PoolEntry, PoolView, ProofView, ReadIndexView, ReadinessView, RecentView, Refusal,
    RulesView, SolveView, StatusView, StorageView, SubmitOutcome, SubmitView, TemplateView, TraceView,
    TransactionStatus, TransactionStatusView,
};

/// How long an RPC request waits for the ledger's thread, or for a block's certificate.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The delay before retrying an account proof when the tip block has no finality certificate.
const PROOF_RETRY_DELAY: Duration = Duration::from_millis(10);
/// A pending transaction younger than this many milliseconds is assumed to be about to enter a block. An
/// older one is not, because its age shows that the validators are busy or have high latency.
const IMMINENT_MS: u64 = 100;
/// The suggested priority fee in wei per gas, which is enough for the next block while blocks are not full.
const SUGGESTED_TIP: u128 = 1_000_000_000;

/// A callback that asks the ledger's thread for an account proof at the chain tip. It returns `false` if the
/// thread is too busy.
pub(in crate::driver) type RequestProof = Box<dyn Fn(Address, Sender<AccountProof>) -> bool + Send + Sync>;

/// The RPC backend of a running node.
pub(in crate::driver) struct NodeBackend {
    pub(in crate::driver) config: Config,
    pub(in crate::driver) catalogue: CatalogueFile,
    pub(in crate::driver) chain: Arc<SharedChain>,
    pub(in crate::driver) intake: Intake,
    pub(in crate::driver) network: Network,
    /// The connected peers' local IDs and announced chain heights.
    pub(in crate::driver) peers: PeerTable,
    pub(in crate::driver) peer_history: PeerHistory,
    pub(in crate::driver) nat: NatStatus,
    pub(in crate::driver) stalls: StallDetector,
    pub(in crate::driver) ordering: watch::Receiver<Status>,
    pub(in crate::driver) prove: RequestProof,
    pub(in crate::driver) rpc_backend: OrderingBackend,
    pub(in crate::driver) clock: Clock,
    pub(in crate::driver) started_at: UnixMillis,
}

/// The part of the RPC backend that is specific to either proof of work or committee consensus.
pub(in crate::driver) enum OrderingBackend {
    Mining(MiningBackend),
    Committee(Box<CommitteeBackend>),
}

impl OrderingBackend {
    pub(in crate::driver) fn mining(&self) -> Option<&MiningBackend> {
        match self {
            Self::Mining(rpc_backend) => Some(rpc_backend),
            Self::Committee(_) => None,
        }
    }

    pub(in crate::driver) fn committee(&self) -> Option<&CommitteeBackend> {
        match self {
            Self::Mining(_) => None,
            Self::Committee(rpc_backend) => Some(rpc_backend),
        }
    }
}

impl Backend for NodeBackend {
    fn status(&self) -> StatusView {
        self.status_view()
    }

    fn genesis(&self) -> serde_json::Value {
        serde_json::to_value(&**self.chain.reader().genesis().whole()).expect("a genesis serializes")
    }

    fn genesis_bytes(&self) -> u64 {
        self.config.folder.join(crate::home::GENESIS_FILE).metadata().map_or(0, |file| file.len())
    }

    fn fees(&self) -> FeesView {
        let head = self.chain.reader().head();
        let (height, next_base_fee) = self.intake.pool.height_and_base_fee();
        let rules = self.intake.pool.rules();
        FeesView {
            base_fee: head.commitment.base_fee,
            next_base_fee,
            suggested_tip: if rules.free { 0 } else { SUGGESTED_TIP },
            gas_target_per_second: rules.fees.target_gas_per_second,
            fork: rules.forks.at(Height(height.0.saturating_add(1))),
            transaction_gas: rules.limits.transaction_gas,
            height,
        }
    }

    fn peers(&self) -> Vec<PeerView> {
        self.peers.views(&self.network, |peer| self.rpc_backend.mining()?.peer_clocks.ahead_seconds(peer))
    }

    fn tips(&self) -> watch::Receiver<Tips> {
        self.chain.tips()
    }

    fn template_base(&self) -> watch::Receiver<Option<TemplateBase>> {
        // Committees have no mining template, so the sender is dropped.
        self.rpc_backend.mining().map_or_else(|| watch::channel(None).1, MiningBackend::template_base)
    }

    fn heights(&self) -> (Height, Height) {
        (lowest_above(self.chain.base()), self.chain.reader().head().height())
    }

    fn lags_behind(&self) -> Option<Height> {
        self.height_ahead()
    }

    fn chain(&self) -> transaction::Chain {
        self.intake.pool.rules().chain()
    }

    fn arrivals(&self) -> broadcast::Receiver<TransactionId> {
        self.intake.pool.arrivals()
    }

    fn unlocks_test_accounts(&self) -> bool {
        let genesis = self.chain.reader().genesis();
        genesis.testnet
            && self.intake.pool.rules().ethereum_transactions
            && (self.config.rpc.listen.ip().is_loopback() || self.config.rpc.unlock_test_accounts)
    }

    fn shows_native_as_type_2(&self) -> bool {
        self.config.rpc.native_as_type_2
    }

    fn validators(&self) -> Result<CommitteeView, Refusal> {
        let rpc_backend = self.committee()?;
        Ok(rpc_backend.view(&self.peers, &self.chain.reader().head()))
    }

    async fn read_index(&self) -> Result<ReadIndexView, Refusal> {
        let rpc_backend = self.committee()?;
        rpc_backend.reads().index().await.map(|height| ReadIndexView { height })
    }

    async fn readiness(&self) -> Result<ReadinessView, Refusal> {
        self.committee()?.readiness().await
    }

    fn recent(&self) -> RecentView {
        let mut recent = self.chain.recent.view();
        // Omit reverted blocks that a later reorganisation put back on the best chain.
        recent.lost.retain(|lost| {
            self.chain.cursor_at(lost.block.height).is_none_or(|it| it.hash != lost.block.hash)
        });
        recent
    }

    fn evidence(&self) -> Result<Vec<EvidenceView>, Refusal> {
        let rpc_backend = self.committee()?;
        rpc_backend.evidence().map_err(|error| {
            tracing::error!(%error, "evidence/ cannot be read");
            Refusal::new(
                ErrorCode::Internal,
                "this node's evidence cannot be read; see the node's log for the reason",
            )
        })
    }

    fn certificate(&self, at: Option<BlockReference>) -> Result<CertificateView, Refusal> {
        let rpc_backend = self.committee()?;
        let tip = self.chain.reader().head().height();
        let height = match at {
            Some(at) => self.resolve_block(at)?.0,
            None => self.chain.settled_height(),
        };
        // A client takes the certificate as this node's report that the block is final, but a power failure
        // could still remove an unsynced block from this node.
        let is_durable = height <= self.chain.durable_height();
        if let Some(certificate) = rpc_backend.certificate(height, tip)
            && is_durable
        {
            return Ok(certificate);
        }
        Err(Refusal::new(ErrorCode::NotFound, format!("block {height} is not certified yet"))
            .hint("run `synod chain status` to see the last final block"))
    }

    fn account(&self, address: Address, at: Option<BlockReference>) -> Result<AccountView, Refusal> {
        let block = self.resolve_block(at.unwrap_or(BlockReference::Latest))?;
        let view = self.chain.reader().view_at(block.0).map_err(refusals::no_state)?;
        // States are read by height, so a reverted block would otherwise be reported with the balance of
        // another branch.
        if !self.chain.is_best(block.0, block.1) {
            return Err(refusals::not_on_best_chain(block.1));
        }
        let account = view.account(&address);
        let immature = self.immature_rewards(&view, block.0, address);
        let pool = self.intake.pool.lock();
        Ok(AccountView {
            address,
            nonce: account.nonce,
            balance: account.balance,
            immature,
            pending_nonce: pool.next_nonce(address).unwrap_or(account.nonce).max(account.nonce),
            pending_out: pool.outgoing(address),
            pending_in: pool.incoming(address),
            code_hash: account.code_hash.map(|hash| *hash),
            height: block.0,
            block_hash: block.1,
        })
    }

    fn transaction(&self, id: TransactionId) -> Result<TransactionStatusView, Refusal> {
        let tip_height = self.chain.reader().head().height();
        let genesis = self.genesis_hash();
        let mut answer = TransactionStatusView {
            id,
            status: TransactionStatus::Unknown,
            transaction: None,
            receipt: None,
            block_hash: None,
            height: None,
            block_time: None,
            index: None,
            depth: None,
            work_on_top: None,
            settled: false,
            reason: None,
            replaced_by: None,
            tip_height,
        };
        let located = match self.chain.reader().transaction(&id) {
            // A damaged index table does not matter for a transaction that is still in the mempool. Otherwise
            // retry the lookup, because the transaction may have been included just now.
            Err(_) if self.intake.pool.lock().find(id).is_some() => None,
            located => {
                located.or_else(|_| self.chain.reader().transaction(&id)).map_err(refusals::internal)?
            }
        };
        if let Some(located) = located {
            let block = self.chain.reader().block_at(located.height).map_err(refusals::internal)?;
            // A reorganisation between the two reads may have put another block at this height.
            let included = |block: &Block| Some(block.transactions.get(located.index as usize)?.id(genesis));
            let block = block.filter(|block| included(block) == Some(id));
            let Some(block) = block else { return Ok(answer) };
            let depth = tip_height.0.saturating_sub(located.height.0) + 1;
            answer.status = TransactionStatus::Included;
            answer.transaction =
                block.transactions.get(located.index as usize).map(|one| views::transaction(one, id));
            answer.receipt = Some((&located.receipt).into());
            answer.block_hash = Some(block.hash());
            answer.height = Some(located.height);
            answer.block_time = Some(block.time());
            answer.index = Some(located.index);
            answer.depth = Some(depth);
            let works = self.chain.work_at(tip_height).zip(self.chain.work_at(located.height));
            answer.work_on_top = works.map(|(tip, block)| tip.saturating_sub(block));
            answer.settled = located.height <= self.chain.settled_height();
            return Ok(answer);
        }
        let pool = self.intake.pool.lock();
        if let Some(listed) = pool.find(id) {
            answer.status = TransactionStatus::Pending;
            answer.transaction = Some(views::transaction(listed.transaction.transaction(), id));
            answer.reason = pool.waiting(id, self.intake.pool.base_fee()).map(|waiting| waiting.to_string());
        } else {
            answer.replaced_by = pool.replaced_by(id);
            if let Some(kept) = self.oldest_kept_height() {
                // The transaction may be in a block that this node does not have.
                answer.reason = Some(refusals::pruned(kept).message);
            }
        }
        Ok(answer)
    }

    fn is_imminent(&self, id: TransactionId) -> bool {
        let pool = self.intake.pool.lock();
        let now = self.clock.wall();
        self.chain.reader().rules().ordering.has_committee()
            && pool.find(id).is_some_and(|listed| now.0.abs_diff(listed.received.0) < IMMINENT_MS)
            && pool.waiting(id, self.intake.pool.base_fee()) == Some(Waiting::Turn)
    }

    fn block(&self, reference: BlockReference, full: bool) -> Result<BlockView, Refusal> {
        let (height, hash) = self.resolve_block(reference)?;
        let block = self.block_of(height, hash)?;
        let is_best = self.chain.is_best(height, hash);
        let tip = self.chain.reader().head().height();
        let depth = if is_best { tip.0.saturating_sub(height.0) + 1 } else { 0 };
        let settled = is_best && height <= self.chain.settled_height();
        let work = if is_best { self.chain.work_at(height).unwrap_or_default() } else { U256::ZERO };
        let rules = self.chain.reader().rules();
        let reward = if rules.ordering.has_committee() { U256::ZERO } else { rules.pow.reward_at(height.0) };
        Ok(BlockView { depth, settled, work, reward, ..BlockView::new(&block, full, self.genesis_hash()) })
    }

    fn whole_block(&self, reference: BlockReference) -> Result<Block, Refusal> {
        let (height, hash) = self.resolve_block(reference)?;
        self.block_of(height, hash)
    }

    fn block_receipts(&self, block: &Block) -> Result<Vec<Receipt>, Refusal> {
        let height = block.height();
        let hash = block.hash();
        let receipts = self.receipts(height)?.unwrap_or_default();
        // Checked after the read: the receipts belong to this block only if it is still on the best chain.
        if self.chain.is_best(height, hash) { Ok(receipts) } else { Err(refusals::not_on_best_chain(hash)) }
    }

    fn headers(&self, from: Height, count: u32) -> Result<Vec<[u8; HEADER_LENGTH]>, Refusal> {
        let tip = self.chain.reader().head().height();
        let end = from.0.saturating_add(u64::from(count)).min(tip.0.saturating_add(1));
        let mut headers = Vec::new();
        if let Some(kept) = self.oldest_kept_height().filter(|kept| from < *kept && end > from.0.max(1)) {
            return Err(refusals::pruned(kept));
        }
        for height in from.0..end {
            let header = self.chain.reader().header_at(Height(height)).map_err(refusals::internal)?;
            let Some(header) = header else { break };
            headers.push(header.to_bytes());
        }
        Ok(headers)
    }

    fn history(&self, address: Address, cursor: Option<&str>, limit: u32) -> Result<HistoryPage, Refusal> {
        self.history_of(address, cursor, limit, HistoryKinds::Transactions)
    }

    fn history_of(
        &self,
        address: Address,
        cursor: Option<&str>,
        limit: u32,
        kinds: HistoryKinds,
    ) -> Result<HistoryPage, Refusal> {
        self.history_page(address, cursor, limit as usize, kinds)
    }

    fn covering_certificate(&self, height: Height) -> Option<Bytes> {
        // A client takes the certificate as this node's report that the block is final.
        if height > self.chain.durable_height() {
            return None;
        }
        Some(self.rpc_backend.committee()?.covering(height)?.to_bytes().into())
    }

    fn epoch_ends(&self, epochs: Range<Epoch>) -> Result<Vec<Bytes>, Refusal> {
        let ends = self.committee()?.ends_of(epochs).unwrap_or_default();
        Ok(ends.iter().map(|end| end.to_bytes().into()).collect())
    }

    fn proof(&self, address: Address) -> Result<ProofView, Refusal> {
        let view = self.proof_without_epochs(address)?;
        match view.certificate.as_ref().and_then(|bytes| Certificate::from_bytes(bytes).ok()) {
            Some(Certificate { statement, .. }) => {
                Ok(ProofView { epochs: self.epoch_ends(Epoch(0)..statement.position.epoch)?, ..view })
            }
            None => Ok(view),
        }
    }

    fn proof_without_epochs(&self, address: Address) -> Result<ProofView, Refusal> {
        let (proof, certificate) = self.certified_proof(address)?;
        let is_absent = proof.account.is_empty();
        Ok(ProofView {
            address,
            account: (!is_absent).then(|| codec::encode(&proof.account).into()),
            proof: proof.proof.to_bytes().into(),
            state_root: proof.commitment.state_root,
            block_hash: proof.header.hash(),
            height: proof.commitment.height,
            header: proof.header.to_bytes().into(),
            commitment: codec::encode(&proof.commitment).into(),
            certificate: certificate.map(|certificate| certificate.to_bytes().into()),
            epochs: Vec::new(),
        })
    }

    fn pool(&self, sender: Option<Address>) -> Result<PoolView, Refusal> {
        let pool = self.intake.pool.lock();
        let now = self.clock.wall();
        let base_fee = self.intake.pool.base_fee();
        let entry = |listed: Listed<'_>| PoolEntry {
            reason: pool.waiting(listed.transaction.id(), base_fee).map(|waiting| waiting.to_string()),
            ..views::pool_entry(&listed, now)
        };
        let total = sender.map_or(pool.len(), |sender| pool.of_sender(sender).count());
        let entries: Vec<PoolEntry> = match sender {
            Some(sender) => pool.of_sender(sender).take(POOL_PAGE).map(entry).collect(),
            None => pool.all().take(POOL_PAGE).map(entry).collect(),
        };
        Ok(PoolView {
            transactions: pool.len() as u64,
            bytes: pool.bytes() as u64,
            bytes_limit: pool.limits().bytes as u64,
            senders: pool.senders() as u64,
            fee_to_enter: pool.fee_to_enter(),
            truncated: entries.len() < total,
            entries,
        })
    }

    fn pending(&self, sender: Option<Address>, limit: usize) -> Result<Pending, Refusal> {
        let pool = self.intake.pool.lock();
        let listed = |one: Listed<'_>| {
            let waiting = pool.waiting(one.transaction.id(), 0);
            (one.transaction.clone(), !matches!(waiting, Some(Waiting::Gap { .. })))
        };
        Ok(match sender {
            Some(sender) => {
                let listed: Vec<_> = pool.of_sender(sender).map(listed).collect();
                let unbroken = listed.iter().filter(|(_, follows)| *follows).count();
                Pending { all: listed.len(), unbroken, listed: listed.into_iter().take(limit).collect() }
            }
            None => Pending {
                all: pool.len(),
                unbroken: pool.unbroken(),
                listed: pool.all().take(limit).map(listed).collect(),
            },
        })
    }

    fn pending_block(&self) -> Result<(Block, Vec<Receipt>), Refusal> {
        Ok(self.chain.reader().next_block(self.clock.wall(), self.next_transactions()))
    }

    fn pending_account(&self, address: Address, slot: B256) -> Result<PendingAccount, Refusal> {
        self.account_after_next(address, slot)
    }

    fn pending_nonce(&self, address: Address) -> Result<Option<u64>, Refusal> {
        Ok(self.plain_nonce(address))
    }

    fn simulate(&self, plan: &Plan, at: Option<BlockReference>) -> Result<Vec<SimulatedBlock>, Refusal> {
        self.run_plan(plan, at)
    }

    fn watch_block<T: Tracer>(
        &self,
        block: &Block,
        tracer: impl Fn() -> T,
        each: impl FnMut(TransactionId, Execution, T) -> bool,
    ) -> Result<(), Refusal> {
        self.bounded(|bounds| self.chain.reader().trace_block(block, bounds, tracer, each))
    }

    fn call(&self, trial: &Trial) -> Result<CallView, Refusal> {
        self.try_call(trial)
    }

    fn estimate_gas(&self, trial: &Trial) -> Result<EstimateView, Refusal> {
        self.try_estimate(trial)
    }

    fn watch<T: Tracer>(&self, what: &Traced, tracer: T) -> Result<(Execution, T), Refusal> {
        self.run_traced(what, tracer)
    }

    fn trace(&self, id: TransactionId) -> Result<TraceView, Refusal> {
        self.trace_calls(id)
    }

    fn logs(&self, request: LogsRequest) -> Result<LogsPage, Refusal> {
        self.find_logs(&request)
    }

    fn code(&self, address: Address, at: Option<BlockReference>) -> Result<CodeView, Refusal> {
        self.read_code(address, at)
    }

    fn storage(
        &self,
        address: Address,
        slot: B256,
        at: Option<BlockReference>,
    ) -> Result<StorageView, Refusal> {
        self.read_slot(address, slot, at)
    }

    fn rules(&self, only: Option<Address>, at: Option<BlockReference>) -> Result<RulesView, Refusal> {
        self.read_rules(only, at)
    }

    fn changes(&self, query: ChangesQuery) -> Result<Vec<Event>, Refusal> {
        let tips = *self.chain.tips().borrow();
        let end = match query.boundary {
            Boundary::Head => tips.head.height,
            Boundary::Settled => tips.settled.height,
        };
        let steps = changes::steps(&*self.chain, query.after, end, query.limit)?;
        let mut events = Vec::with_capacity(steps.len());
        for step in steps {
            let kind = match (query.boundary, step.joins) {
                (Boundary::Head, true) => EventKind::Block,
                (Boundary::Head, false) => EventKind::Reverted,
                (Boundary::Settled, true) => EventKind::Settled,
                (Boundary::Settled, false) => EventKind::SettledReversed,
            };
            // Avoid a disk read if the subscriber needs only a summary and the block is still in memory.
            let needs_body = query.transactions || query.logs.is_some();
            let kept = self.chain.reader().recent_block(&step.block).filter(|kept| kept.has_receipts());
            if let Some(kept) = kept
                && !needs_body
            {
                let cursor = step.cursor;
                let block = views::executed_summary(&kept);
                events.push(Event { kind, cursor, block, transactions: None, logs: None, truncated: false });
                continue;
            }
            let block = self.read_block(step.block)?;
            let receipts =
                if step.joins && query.transactions { Some(self.receipts_of_joined(&block)?) } else { None };
            let transactions = query.transactions.then(|| {
                views::outcomes(&block, self.genesis_hash(), receipts.as_deref().unwrap_or_default())
            });
            let logs = query.logs.as_ref().map(|filter| self.logs_of(&block, step.joins, filter));
            let (logs, truncated) =
                logs.transpose()?.flatten().map_or((None, false), |(logs, more)| (Some(logs), more));
            let cursor = step.cursor;
            let block = views::summary(&block);
            events.push(Event { kind, cursor, block, transactions, logs, truncated });
        }
        Ok(events)
    }

    fn catalogue(&self) -> Arc<Catalogue> {
        self.catalogue.current()
    }

    fn catalogue_status(&self) -> CatalogueStatus {
        self.catalogue.status()
    }

    fn active_blocks(&self, count: u32, below: Option<Height>) -> Result<ActiveBlocks, Refusal> {
        self.find_active_blocks(count, below)
    }

    fn abandoned_branches(&self) -> u64 {
        self.chain.abandoned.count()
    }

    fn reverted_logs(&self, block: BlockHash) -> Option<Arc<[FoundLog]>> {
        self.chain.abandoned.logs(block)
    }

    fn changes_via_abandoned(
        &self,
        query: ChangesQuery,
        visited_branches: &mut u64,
    ) -> Result<Vec<Event>, Refusal> {
        let steps = self.chain.abandoned.detour(&*self.chain, query.after, query.limit, visited_branches)?;
        if steps.is_empty() {
            return self.changes(query);
        }
        let filter = query.logs.unwrap_or_default();
        let mut events = Vec::new();
        for step in steps {
            let block = self.read_block(step.block)?;
            events.push(Event {
                kind: if step.joins { EventKind::Block } else { EventKind::Reverted },
                cursor: step.cursor,
                block: views::summary(&block),
                transactions: None,
                logs: self.logs_of(&block, false, &filter)?.map(|(logs, _)| logs),
                truncated: false,
            });
        }
        Ok(events)
    }

    async fn submit(&self, transaction: Transaction) -> Result<SubmitView, Refusal> {
        let submitted = self.intake.submit(transaction).await;
        // The mempool learns of a block slightly after readers do, so a transaction that is still in the
        // mempool may already be included.
        if let Ok(AcceptedSubmission { id, is_new: false, .. }) | Err(SubmitError::Pool { id, .. }) =
            &submitted
            && let Some(included) = self.response_if_included(*id)?
        {
            return Ok(included);
        }
        let submitted = submitted.map_err(|refused| refusals::submission(&refused))?;
        Ok(SubmitView {
            id: submitted.id,
            outcome: SubmitOutcome::Pending,
            height: None,
            depth: None,
            replaced: submitted.replaced,
            reason: submitted.waiting.map(|waiting| waiting.to_string()),
        })
    }

    async fn template(
        &self,
        reward_to: Address,
        wait_for_change_of: Option<String>,
    ) -> Result<TemplateView, Refusal> {
        self.mining()?.template(&self.chain, self.clock, reward_to, wait_for_change_of).await
    }

    async fn solve(
        &self,
        template_id: String,
        extra_nonce: u64,
        time: u32,
        nonce: u32,
    ) -> Result<SolveView, Refusal> {
        self.mining()?.solve(&self.chain, &template_id, (extra_nonce, time, nonce), self.clock.wall()).await
    }
}

impl NodeBackend {
    /// Returns an account proof at the chain tip, with the tip's finality certificate. Under EPaxos, only
    /// some blocks have their own certificate, so the proof is retried at later tips until a timeout.
    fn certified_proof(&self, address: Address) -> Result<(AccountProof, Option<Certificate>), Refusal> {
        let busy = || Refusal::new(ErrorCode::Busy, "the ledger is busy").hint("try again in a few seconds");
        let begun = Instant::now();
        loop {
            let (reply, answer) = bounded(1);
            if !(self.prove)(address, reply) {
                return Err(busy());
            }
            let proof = answer.recv_timeout(TIMEOUT).map_err(|_| busy())?;
            let Some(rpc_backend) = self.rpc_backend.committee() else { return Ok((proof, None)) };
            let certificate = rpc_backend.wait_for_certificate(proof.commitment.height, TIMEOUT);
            if certificate.is_some() || begun.elapsed() >= TIMEOUT {
                return Ok((proof, certificate));
            }
            std::thread::sleep(PROOF_RETRY_DELAY);
        }
    }
}

impl NodeBackend {
    fn genesis_hash(&self) -> synod_types::B256 {
        self.chain.reader().rules().genesis
    }

    fn committee(&self) -> Result<&CommitteeBackend, Refusal> {
        self.rpc_backend.committee().ok_or_else(Refusal::no_committee)
    }

    fn mining(&self) -> Result<&MiningBackend, Refusal> {
        self.rpc_backend.mining().ok_or_else(|| {
            let message = "there is no mining here: a committee orders this network";
            Refusal::new(ErrorCode::Unavailable, message).hint("`synod chain status` shows the ordering")
        })
    }

    /// Resolves a block reference to a height and a hash.
    pub(super) fn resolve_block(&self, reference: BlockReference) -> Result<(Height, BlockHash), Refusal> {
        let height = match reference {
            BlockReference::Latest => {
                let head = self.chain.reader().head();
                return Ok((head.height(), head.hash));
            }
            BlockReference::Safe => self.chain.safe_height(),
            BlockReference::Settled => self.chain.settled_height(),
            BlockReference::Genesis => Height(0),
            BlockReference::Height(height) => height,
            BlockReference::Hash(hash) => {
                // Ethereum tools show block hashes in reverse byte order, so accept both orders.
                for hash in [hash, hash.reversed()] {
                    if let Some(block) = self.chain.block(hash).map_err(refusals::internal)? {
                        return Ok((block.height(), hash));
                    }
                }
                let damage = self.chain.reader().damaged_table();
                return Err(damage.map_or_else(|| self.missing_block_error(&reference), refusals::internal));
            }
        };
        let is_kept = || height == Height(0) || height >= self.chain.base();
        let header = self.chain.reader().header_at(height).map_err(refusals::internal)?;
        match header {
            Some(header) if is_kept() => Ok((height, header.hash())),
            _ => Err(self.missing_block_error(&BlockReference::Height(height))),
        }
    }

    /// Returns the height of the oldest stored block, or `None` if this node has the whole chain (GEN-13).
    pub(super) fn oldest_kept_height(&self) -> Option<Height> {
        Some(lowest_above(self.chain.base())).filter(|lowest| *lowest > Height(0))
    }

    /// Returns the RPC error for a block that is pruned or unknown.
    fn missing_block_error(&self, reference: &BlockReference) -> Refusal {
        match (self.oldest_kept_height(), reference) {
            (Some(kept), BlockReference::Height(height)) if *height < kept => refusals::pruned(kept),
            (Some(kept), BlockReference::Hash(_)) => {
                let refusal = refusals::no_block(reference);
                let message = format!("{} from height {kept} on; earlier blocks are pruned", refusal.message);
                Refusal { message, ..refusal }.hint("query a node that has the whole chain")
            }
            _ => refusals::no_block(reference),
        }
    }

    pub(super) fn receipts(&self, height: Height) -> Result<Option<Vec<Receipt>>, Refusal> {
        self.chain.reader().receipts(height).map_err(refusals::internal)
    }

    /// Returns the receipts of a block that a subscriber is about to see. Fails with `busy` if the block has just
    /// left the chain, so that the subscription computes its path again.
    pub(super) fn receipts_of_joined(&self, block: &Block) -> Result<Vec<Receipt>, Refusal> {
        self.block_receipts(block).map_err(|refusal| match refusal.code {
            ErrorCode::NotFound => changes::chain_changed(),
            _ => refusal,
        })
    }

    /// Reads the block with this height and hash. Tries the faster lookup by height first, since most
    /// requested blocks are on the best chain.
    fn block_of(&self, height: Height, hash: BlockHash) -> Result<Block, Refusal> {
        let reader = self.chain.reader();
        if (Height(1)..=reader.base()).contains(&height) {
            return Err(self.missing_block_error(&BlockReference::Height(height)));
        }
        match reader.block_at(height).map_err(refusals::internal)? {
            Some(block) if block.hash() == hash => Ok(block),
            _ => self.read_block(hash),
        }
    }

    fn read_block(&self, hash: BlockHash) -> Result<Block, Refusal> {
        let block = self.chain.block(hash).map_err(refusals::internal)?;
        block.ok_or_else(|| {
            // For the block of the snapshot that the node started from, only the header is stored.
            let height = self.chain.reader().recent_block(&hash).map(|block| block.height());
            self.missing_block_error(&height.map_or(BlockReference::Hash(hash), BlockReference::Height))
        })
    }

    /// Returns the submission response for a transaction that is already in a block, or `None` if it is not.
    fn response_if_included(&self, id: TransactionId) -> Result<Option<SubmitView>, Refusal> {
        let located = self.chain.reader().transaction(&id).map_err(refusals::internal)?;
        let tip = self.chain.reader().head().height();
        Ok(located.map(|located| SubmitView {
            id,
            outcome: SubmitOutcome::Included,
            height: Some(located.height),
            depth: Some(tip.0.saturating_sub(located.height.0) + 1),
            replaced: None,
            reason: None,
        }))
    }
}
