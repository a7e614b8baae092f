//! Combines the backends of a running and of a waiting node in one type.
//!
//! The RPC server is generic over its backend, so each backend type would add a copy of every method handler
//! to the build. [`Backend`] has generic and async methods, which rules out a trait object.

use std::ops::Range;
use std::sync::Arc;

use synod_api::catalogue::{Catalogue, CatalogueStatus};
use synod_ledger::SharedReceipts;
use synod_ledger::logs::FoundLog;
use synod_ledger::simulated_blocks::{Plan, SimulatedBlock};
use synod_types::block::HEADER_LENGTH;
use synod_types::transaction::Chain;
use synod_types::{
    Address, B256, Block, BlockHash, Bytes, Epoch, Height, Receipt, Transaction, TransactionId,
};
use synod_vm::Execution;
use synod_vm::tracer::Tracer;
use tokio::sync::{broadcast, watch};

use super::backend::NodeBackend;
use super::not_ready::RepairBackend;
use crate::rpc::backend::{
    Backend, ChangesQuery, Pending, PendingAccount, TemplateBase, Tips, Traced, Trial,
};
use crate::rpc::types::{
    AccountView, ActiveBlocks, BlockReference, BlockView, CallView, CertificateView, CodeView, CommitteeView,
    EstimateView, Event, EvidenceView, FeesView, HistoryKinds, HistoryPage, LogsPage, LogsRequest,
    NonceUsesPage, PeerView, PoolView, ProofView, ReadIndexView, ReadinessView, RecentView, Refusal,
    RulesView, SolveView, StatusView, StorageView, SubmitView, TemplateView, TraceView,
    TransactionStatusView,
};
use crate::test_controls::Operation;

/// The backend with which the driver starts the RPC server.
pub(in crate::driver) enum AnyBackend {
    Running(Arc<NodeBackend>),
    Waiting(Box<RepairBackend>),
}

/// Evaluates an expression with whichever backend an [`AnyBackend`] holds.
macro_rules! either {
    ($any:expr, $backend:ident => $call:expr) => {
        match $any {
            AnyBackend::Running(running) => {
                let $backend: &NodeBackend = running;
                $call
            }
            AnyBackend::Waiting(waiting) => {
                let $backend: &RepairBackend = waiting;
                $call
            }
        }
    };
}

/// Implements each listed method by calling the same method of the inner backend.
macro_rules! forward {
    ($(fn $name:ident(&self $(, $argument:ident: $type:ty)*) -> $result:ty;)*) => {
        $(fn $name(&self $(, $argument: $type)*) -> $result {
            either!(self, backend => Backend::$name(backend $(, $argument)*))
        })*
    };
}

// A method that is missing here would run the trait's default instead of the inner backend's version.
#[deny(clippy::missing_trait_methods)]
impl Backend for AnyBackend {
    forward! {
        fn status(&self) -> StatusView;
        fn genesis(&self) -> serde_json::Value;
        fn genesis_bytes(&self) -> u64;
        fn fees(&self) -> FeesView;
        fn peers(&self) -> Vec<PeerView>;
        fn tips(&self) -> watch::Receiver<Tips>;
        fn template_base(&self) -> watch::Receiver<Option<TemplateBase>>;
        fn validators(&self) -> Result<CommitteeView, Refusal>;
        fn heights(&self) -> (Height, Height);
        fn check_available(&self, method: &str) -> Result<(), Refusal>;
        fn lags_behind(&self) -> Option<Height>;
        fn chain(&self) -> Chain;
        fn arrivals(&self) -> broadcast::Receiver<TransactionId>;
        fn unlocks_test_accounts(&self) -> bool;
        fn has_test_controls(&self) -> bool;
        fn test_operation(&self, secret: B256, operation: Operation) -> Result<(), Refusal>;
        fn shows_native_as_type_2(&self) -> bool;
        fn certificate(&self, at: Option<BlockReference>) -> Result<CertificateView, Refusal>;
        fn evidence(&self) -> Result<Vec<EvidenceView>, Refusal>;
        fn recent(&self) -> RecentView;
        fn account(&self, address: Address, at: Option<BlockReference>) -> Result<AccountView, Refusal>;
        fn transaction(&self, id: TransactionId) -> Result<TransactionStatusView, Refusal>;
        fn block(&self, reference: BlockReference, full: bool) -> Result<BlockView, Refusal>;
        fn whole_block(&self, reference: BlockReference) -> Result<Arc<Block>, Refusal>;
        fn block_head(&self, reference: BlockReference) -> Result<Block, Refusal>;
        fn block_receipts(&self, block: &Block) -> Result<SharedReceipts, Refusal>;
        fn headers(&self, from: Height, count: u32) -> Result<Vec<[u8; HEADER_LENGTH]>, Refusal>;
        fn history(&self, address: Address, cursor: Option<&str>, limit: u32) -> Result<HistoryPage, Refusal>;
        fn history_of(
            &self,
            address: Address,
            cursor: Option<&str>,
            limit: u32,
            kinds: HistoryKinds
        ) -> Result<HistoryPage, Refusal>;
        fn proof(&self, address: Address) -> Result<ProofView, Refusal>;
        fn proof_without_epochs(&self, address: Address) -> Result<ProofView, Refusal>;
        fn epoch_ends(&self, epochs: Range<Epoch>) -> Result<Vec<Bytes>, Refusal>;
        fn covering_certificate(&self, height: Height) -> Option<Bytes>;
        fn pool(&self, sender: Option<Address>) -> Result<PoolView, Refusal>;
        fn pending(&self, sender: Option<Address>, limit: usize) -> Result<Pending, Refusal>;
        fn is_imminent(&self, id: TransactionId) -> bool;
        fn pending_block(&self) -> Result<(Block, Vec<Receipt>), Refusal>;
        fn pending_account(&self, address: Address, slot: B256) -> Result<PendingAccount, Refusal>;
        fn pending_nonce(&self, address: Address) -> Result<Option<u64>, Refusal>;
        fn simulate(&self, plan: &Plan, at: Option<BlockReference>) -> Result<Vec<SimulatedBlock>, Refusal>;
        fn call(&self, trial: &Trial) -> Result<CallView, Refusal>;
        fn estimate_ceiling(&self, trial: &Trial) -> Option<u64>;
        fn estimate_gas(&self, trial: &Trial) -> Result<EstimateView, Refusal>;
        fn trace(&self, id: TransactionId) -> Result<TraceView, Refusal>;
        fn logs(&self, request: LogsRequest) -> Result<LogsPage, Refusal>;
        fn code(&self, address: Address, at: Option<BlockReference>) -> Result<CodeView, Refusal>;
        fn storage(
            &self,
            address: Address,
            slot: B256,
            at: Option<BlockReference>
        ) -> Result<StorageView, Refusal>;
        fn changes(&self, query: ChangesQuery) -> Result<Vec<Event>, Refusal>;
        fn catalogue(&self) -> Arc<Catalogue>;
        fn catalogue_status(&self) -> CatalogueStatus;
        fn nonce_uses(
            &self,
            sender: Address,
            nonces: &[u64],
            cursor: Option<&str>
        ) -> Result<NonceUsesPage, Refusal>;
        fn active_blocks(&self, count: u32, below: Option<Height>) -> Result<ActiveBlocks, Refusal>;
        fn abandoned_branches(&self) -> u64;
        fn reverted_logs(&self, block: BlockHash) -> Option<Arc<[FoundLog]>>;
        fn changes_via_abandoned(&self, query: ChangesQuery, visited_branches: &mut u64) -> Result<Vec<Event>, Refusal>;
        fn rules(&self, only: Option<Address>, at: Option<BlockReference>) -> Result<RulesView, Refusal>;
    }

    fn watch<T: Tracer>(&self, what: &Traced, tracer: T) -> Result<(Execution, T), Refusal> {
        either!(self, backend => backend.watch(what, tracer))
    }

    fn watch_block<T: Tracer>(
        &self,
        block: &Block,
        tracer: impl Fn() -> T,
        each: impl FnMut(TransactionId, Execution, T) -> bool,
    ) -> Result<(), Refusal> {
        either!(self, backend => backend.watch_block(block, tracer, each))
    }

    async fn submit(&self, transaction: Transaction) -> Result<SubmitView, Refusal> {
        either!(self, backend => backend.submit(transaction).await)
    }

    async fn read_index(&self) -> Result<ReadIndexView, Refusal> {
        either!(self, backend => backend.read_index().await)
    }

    async fn readiness(&self) -> Result<ReadinessView, Refusal> {
        either!(self, backend => backend.readiness().await)
    }

    async fn template(
        &self,
        reward_to: Address,
        wait_for_change_of: Option<String>,
    ) -> Result<TemplateView, Refusal> {
        either!(self, backend => backend.template(reward_to, wait_for_change_of).await)
    }

    async fn solve(
        &self,
        template_id: String,
        extra_nonce: u64,
        time: u32,
        nonce: u32,
    ) -> Result<SolveView, Refusal> {
        either!(self, backend => backend.solve(template_id, extra_nonce, time, nonce).await)
    }
}
