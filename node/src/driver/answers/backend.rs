//! Implements the RPC backend on top of the ledger's reader, the mempool, the network and the consensus
//! status. The longer queries are in the modules beside this one.

use std::ops::{Range, RangeInclusive};
use std::sync::Arc;

use crossbeam_channel::Sender;
use synod_api::catalogue::{Catalogue, CatalogueStatus};
use synod_api::types::{
    AccountView, ActiveBlocks, BlockReference, BlockView, CallView, CertificateView, CodeView, CommitteeView,
    ErrorCode, EstimateView, Event, EvidenceView, FeesView, HistoryKinds, HistoryPage, LogsPage, LogsRequest,
    NonceUsesPage, PeerView, PoolView, ProofView, ReadIndexView, ReadinessView, RecentView, Refusal,
    RulesView, SolveView, StatusView, StorageView, SubmitView, TemplateView, TraceView,
    TransactionStatusView,
};
use synod_consensus_core::Status;
use synod_consensus_core::committee::Certificate;
use synod_ledger::logs::FoundLog;
use synod_ledger::simulated_blocks::{Plan, SimulatedBlock};
use synod_ledger::{AccountProof, Executed, SharedReceipts};
use synod_network::Network;
use synod_types::block::HEADER_LENGTH;
use synod_types::{
    Address, B256, Block, BlockHash, Bytes, Epoch, Height, Receipt, Transaction, TransactionId, UnixMillis,
    transaction,
};
use synod_vm::Execution;
use synod_vm::tracer::Tracer;
use tokio::sync::{broadcast, watch};

use super::peer_history::PeerHistory;
use super::test_secret::Secret;
use crate::blocking::Polled;
use crate::catalogue_file::CatalogueFile;
use crate::config::Config;
use crate::driver::chain::SharedChain;
use crate::driver::clock::Clock;
use crate::driver::committee::CommitteeBackend;
use crate::driver::intake::Intake;
use crate::driver::peers::PeerTable;
use crate::driver::pow::MiningBackend;
use crate::driver::pow::templates::SubmittedSolution;
use crate::driver::stall::StallDetector;
use crate::port_mapping::NatStatus;
use crate::rpc::backend::{
    Backend, ChangesQuery, Pending, PendingAccount, Simulation, TemplateBase, Tips, Traced,
    lowest_stored_height,
};
use crate::test_controls::Operation;

/// The suggested priority fee in wei per gas, which is enough for the next block while blocks are not full.
const SUGGESTED_TIP: u128 = 1_000_000_000;

/// A callback that asks the ledger's thread for an account proof at the chain tip. It returns `false` if the
/// thread is too busy.
pub(in crate::driver) type RequestProof = Box<dyn Fn(Address, Sender<AccountProof>) -> bool + Send + Sync>;

/// The RPC backend of a running node.
pub(in crate::driver) struct NodeBackend {
    /// The secret of the test controls, or `None` if this node has none.
    pub(in crate::driver) test_secret: Option<Secret>,
    pub(in crate::driver) config: Config,
    pub(in crate::driver) catalogue: CatalogueFile,
    /// The free space on the disk of the data directory.
    pub(in crate::driver) free_bytes: Polled<Option<u64>>,
    /// The memory of the machine or container, if it is known.
    pub(in crate::driver) memory_limit_bytes: Option<u64>,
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
        serde_json::to_value(&**self.chain.reader().genesis().with_initial_state())
            .expect("a genesis serializes")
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
        (lowest_stored_height(self.chain.history_base()), self.chain.reader().head().height())
    }

    fn blocks_in_memory(&self, heights: RangeInclusive<u64>) -> Option<Vec<Arc<Executed>>> {
        self.chain.reader().recent_blocks_with_receipts(heights)
    }

    fn lags_behind(&self) -> Option<Height> {
        self.network_height_if_behind()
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

    fn has_test_controls(&self) -> bool {
        self.test_secret.is_some()
    }

    fn test_operation(&self, secret: B256, operation: Operation) -> Result<(), Refusal> {
        self.perform_test_operation(secret, operation)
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
        rpc_backend.read_index().await.map(|height| ReadIndexView { height })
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
        self.account_view(address, at)
    }

    fn transaction(&self, id: TransactionId) -> Result<TransactionStatusView, Refusal> {
        self.transaction_status(id)
    }

    fn is_imminent(&self, id: TransactionId) -> bool {
        self.is_about_to_be_included(id)
    }

    fn block(&self, reference: BlockReference, full: bool) -> Result<BlockView, Refusal> {
        self.block_view(reference, full)
    }

    fn whole_block(&self, reference: BlockReference) -> Result<Arc<Block>, Refusal> {
        let (height, hash) = self.resolve_block(reference)?;
        self.block_of(height, hash)
    }

    fn block_head(&self, reference: BlockReference) -> Result<Block, Refusal> {
        self.read_block_head(reference)
    }

    fn block_receipts(&self, block: &Block) -> Result<SharedReceipts, Refusal> {
        self.receipts_on_best_chain(block)
    }

    fn headers(&self, from: Height, count: u32) -> Result<Vec<[u8; HEADER_LENGTH]>, Refusal> {
        self.read_headers(from, count)
    }

    fn history(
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
        self.account_proof(address)
    }

    fn pool(&self, sender: Option<Address>) -> Result<PoolView, Refusal> {
        self.pool_view(sender)
    }

    fn pending(&self, sender: Option<Address>, limit: usize) -> Result<Pending, Refusal> {
        self.list_pending(sender, limit)
    }

    fn pending_block(&self) -> Result<(Block, Vec<Receipt>), Refusal> {
        Ok(self.chain.reader().next_block(self.clock.wall(), self.next_transactions()))
    }

    fn pending_account(&self, address: Address, slot: B256) -> Result<PendingAccount, Refusal> {
        self.account_after_pending_block(address, slot)
    }

    fn pending_nonce(&self, address: Address) -> Result<Option<u64>, Refusal> {
        Ok(self.pending_nonce_without_execution(address))
    }

    fn simulate(&self, plan: &Plan, at: Option<BlockReference>) -> Result<Vec<SimulatedBlock>, Refusal> {
        self.simulate_plan(plan, at)
    }

    fn watch_block<T: Tracer>(
        &self,
        block: &Block,
        tracer: impl Fn() -> T,
        each: impl FnMut(TransactionId, Execution, T) -> bool,
    ) -> Result<(), Refusal> {
        self.run_within_rpc_limits(|bounds| self.chain.reader().trace_block(block, bounds, tracer, each))
    }

    fn call(&self, simulation: &Simulation) -> Result<CallView, Refusal> {
        self.simulate_call(simulation)
    }

    fn estimate_ceiling(&self, simulation: &Simulation) -> Option<u64> {
        Some(self.gas_ceiling(simulation).gas())
    }

    fn estimate_gas(&self, simulation: &Simulation) -> Result<EstimateView, Refusal> {
        self.estimate_call_gas(simulation)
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
        self.events_after(query)
    }

    fn catalogue(&self) -> Arc<Catalogue> {
        self.catalogue.current()
    }

    fn catalogue_status(&self) -> CatalogueStatus {
        self.catalogue.status()
    }

    fn nonce_uses(
        &self,
        sender: Address,
        nonces: &[u64],
        cursor: Option<&str>,
    ) -> Result<NonceUsesPage, Refusal> {
        self.find_nonce_uses(sender, nonces, cursor)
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
        self.events_via_abandoned(query, visited_branches)
    }

    async fn submit(&self, transaction: Transaction) -> Result<SubmitView, Refusal> {
        self.submit_transaction(transaction).await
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
        let solution = SubmittedSolution { extra_nonce, time, nonce };
        self.mining()?.solve(&self.chain, &template_id, solution, self.clock.wall()).await
    }
}

impl NodeBackend {
    pub(super) fn genesis_hash(&self) -> synod_types::B256 {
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
}
