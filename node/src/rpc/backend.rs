//! The interface between the RPC server and the node. [`Backend`] combines one trait for each subject. The driver
//! implements them, and tests implement them with a small mock chain.
//!
//! A method may read the disk, unless it is documented as never blocking or returns a future. The server runs
//! such methods on bounded thread pools, so that a slow disk never stalls the network.
//!
//! Each response comes from one consistent view of the chain and states its height (RPC-5), so a client of
//! several nodes can tell which node lags. A node's height decreases only in a reorganisation, which is
//! reported to subscribers.
//!
//! No method administers the node (RPC-2); that is done with `node.toml`, flags and signals. An [`ApiError`]
//! never contains a file path or a secret (RPC-6).

use std::ops::RangeInclusive;
use std::pin::Pin;
use std::sync::Arc;

use synod_api::catalogue::{Catalogue, CatalogueStatus};
use synod_api::types::{
    AccessView, AccountView, ActiveBlocks, ApiError, BlockReference, BlockView, CallRequest, CallView,
    CertificateView, CodeView, CommitteeView, Cursor, ErrorCode, EstimateView, Event, EvidenceView, FeesView,
    HistoryKinds, HistoryPage, LogsFilter, LogsPage, LogsRequest, NonceUsesPage, PeerView, PoolView,
    ProofView, ReadIndexView, ReadinessView, RecentView, RulesView, SolveView, StatusView, StorageView,
    SubmitView, TemplateView, TraceView, TransactionStatusView,
};
use synod_ledger::logs::FoundLog;
use synod_ledger::overrides::Overrides;
use synod_ledger::simulated_blocks::{Plan, SimulatedBlock};
use synod_ledger::{Executed, SharedReceipts};
use synod_types::block::HEADER_LENGTH;
use synod_types::ethereum::Authorization;
use synod_types::transaction::Chain;
use synod_types::{
    Address, B256, Block, BlockHash, Bytes, Epoch, Height, Receipt, Transaction, TransactionId, U256,
    VerifiedTransaction,
};
use synod_vm::Execution;
use synod_vm::tracer::{Accessed, CallTracer, StepTracer, Tracer};
use tokio::sync::{broadcast, watch};

use super::ethereum::{CreatorTracer, FlatTracer};
use crate::test_network::controls::Operation;

/// The newest block, and the newest settled (final or deeply confirmed) block. Subscriptions watch these two
/// blocks for changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tips {
    /// The newest block of the best chain.
    pub head: Cursor,
    /// The highest settled block: one that the committee has finalised or, under proof of work, one with the
    /// number of confirmations that the genesis requires. It is the genesis block until another block
    /// qualifies.
    pub settled: Cursor,
}

/// Selects whether a subscription follows the newest block or the newest settled (final or deeply confirmed)
/// block.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Boundary {
    /// Follow the newest block ([`Tips::head`]).
    Head,
    /// Follow the newest block that is final or deeply confirmed ([`Tips::settled`]).
    Settled,
}

/// The parent block and the header constraints for the next mining template.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TemplateBase {
    /// The hash of the newest executed block, on which the next block builds.
    pub parent: BlockHash,
    /// The height of the next block.
    pub height: Height,
    /// The next block's proof-of-work target, in compact form.
    pub bits: u32,
    /// The earliest timestamp that the next block's header may have, in seconds.
    pub earliest: u32,
}

/// A query for the blocks that were reverted and added between a subscriber's cursor and the current chain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChangesQuery {
    /// Whether to advance to the newest block or only to the newest settled block.
    pub boundary: Boundary,
    /// The last block that the subscriber has seen.
    pub after: Cursor,
    /// The maximum number of events to return.
    pub limit: usize,
    /// Whether each event carries its block's transactions.
    pub transactions: bool,
    /// An optional log filter. If set, each event carries its block's matching contract logs, or `None` if no
    /// log matches.
    pub logs: Option<LogsFilter>,
}

/// A call to simulate without submitting a transaction, as in `eth_call`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Simulation {
    /// The sender, recipient, data and other fields of the simulated call.
    pub call: CallRequest,
    /// The block on whose state the call runs. `None` means the pending block, where the call runs after the
    /// sender's pending transactions.
    pub at: Option<BlockReference>,
    /// The overrides to apply to the state and the block for this simulation.
    pub overrides: Option<Overrides>,
    /// The call's authorizations (EIP-7702).
    pub authorizations: Vec<Authorization>,
    /// True if a call simulated in the pending block runs after the pending transactions of other senders
    /// too, and not only after its own sender's.
    pub is_behind_others: bool,
    /// True if a revert without data is explained by the inner call that halted, which takes a second
    /// execution. The `eth_*` methods leave this off, because Ethereum tools expect a plain revert.
    pub explains_inner_halt: bool,
    /// True if a failed estimate returns its `console.log` messages, which takes a further execution.
    pub explains_failed_estimate: bool,
}

impl Simulation {
    /// Converts the simulated call into the VM's transaction type.
    pub(crate) fn to_vm_transaction(&self, gas_limit: u64) -> synod_vm::Transaction {
        let call = &self.call;
        let access = |declared: &AccessView| {
            (declared.address, declared.slots.iter().map(|slot| (*slot).into()).collect())
        };
        synod_vm::Transaction {
            sender: call.from.unwrap_or_default(),
            to: call.to,
            value: call.value,
            data: call.data.clone(),
            gas_limit,
            max_fee_per_gas: U256::from(call.max_fee),
            max_tip_per_gas: U256::from(call.max_tip),
            access_list: call.access_list.iter().map(access).collect(),
            authorizations: (!self.authorizations.is_empty()).then(|| self.authorizations.clone()),
            ..Default::default()
        }
    }
}

/// The state that an account would have after the pending block: the next block, as this node would build it
/// from its mempool now.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PendingAccount {
    /// The account's next nonce, counting all of its pending transactions up to the first nonce gap.
    pub nonce: u64,
    /// The account's balance, in wei.
    pub balance: U256,
    /// The account's bytecode.
    pub code: Bytes,
    /// The value of the requested storage slot.
    pub slot: B256,
}

/// The transaction or call to execute with a tracer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Traced {
    /// An included transaction, which is executed again on its original state.
    Transaction(TransactionId),
    /// A simulated call.
    Simulation(Box<Simulation>),
}

/// The pending transactions of one sender or of the whole mempool.
#[derive(Debug, Clone, Default)]
pub struct Pending {
    /// The total number of pending transactions.
    pub all: usize,
    /// The number of pending transactions that are not blocked by a nonce gap.
    pub unbroken: usize,
    /// The first pending transactions, ordered by sender and nonce. The flag is true if no nonce gap precedes
    /// the transaction.
    pub listed: Vec<(VerifiedTransaction, bool)>,
}

/// Returns the height of the lowest block that a node stores. `base` is the height of the last block that the
/// node has pruned or never downloaded, or 0 if it has all blocks.
pub(crate) fn lowest_stored_height(base: Height) -> Height {
    if base == Height(0) { base } else { Height(base.0.saturating_add(1)) }
}

/// Returns the RPC error for a pruned block. `kept` is the height of the oldest stored block.
pub(crate) fn pruned_block_error(kept: Height) -> ApiError {
    ApiError::new(
        ErrorCode::Pruned,
        format!("{}: this node keeps blocks from height {kept} on", ErrorCode::Pruned.as_str()),
    )
    .hint("query a node that has the whole chain")
    .details(serde_json::json!({ "first_height": kept }))
}

/// The response of a method that waits for another thread. The work starts at the future's first poll.
pub(crate) type ResponseFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T, ApiError>> + Send + 'a>>;

/// All node operations that the RPC server needs. The trait's own methods return the node's settings.
pub(crate) trait Backend:
    StatusApi
    + BlockApi
    + EventApi
    + AccountApi
    + HistoryApi
    + TransactionApi
    + PendingApi
    + ContractApi
    + TraceApi
    + CommitteeApi
    + MiningApi
    + TestNetworkApi
    + Send
    + Sync
    + 'static
{
    /// Returns the genesis as JSON.
    fn genesis(&self) -> serde_json::Value;

    /// Returns the size of the genesis file in bytes, or 0 if there is no file.
    fn genesis_bytes(&self) -> u64;

    /// Returns the chain parameters, such as the chain id, against which transactions are verified. Never
    /// blocks.
    fn chain(&self) -> Chain;

    /// Returns the current base fee and a suggested tip. Never blocks.
    fn fees(&self) -> FeesView;

    /// Returns true if the Ethereum RPC methods present Synod's native (ed25519-signed) transactions as
    /// EIP-1559 transactions (type 2). Never blocks.
    fn shows_native_as_type_2(&self) -> bool;

    /// Returns the node's catalogue of ABIs.
    fn catalogue(&self) -> Arc<Catalogue>;

    /// Returns what the node's catalogue holds, and why its file is not loaded.
    fn catalogue_status(&self) -> CatalogueStatus;
}

/// The node's own status. No method blocks.
pub(crate) trait StatusApi {
    /// Returns the node's status.
    fn status(&self) -> StatusView;

    /// Returns the network's height if this node knows that it is behind, and otherwise `None`.
    fn lags_behind(&self) -> Option<Height>;

    /// Returns the connected peers.
    fn peers(&self) -> Vec<PeerView>;
}

/// The blocks of the chain.
pub(crate) trait BlockApi {
    /// Returns a watch channel that is updated whenever the newest or the newest settled block changes. Never
    /// blocks.
    fn tips(&self) -> watch::Receiver<Tips>;

    /// Returns the heights of the lowest and the highest block that this node has. Never blocks.
    fn heights(&self) -> (Height, Height);

    /// Returns the blocks at these heights, if all are in memory with their receipts. Never blocks.
    fn blocks_in_memory(&self, heights: RangeInclusive<u64>) -> Option<Vec<Arc<Executed>>>;

    /// Returns a block, with its full transactions if `full` is set and otherwise with their ids.
    ///
    /// # Errors
    /// Fails with `not_found` or `pruned` if the node does not have the block.
    fn block(&self, reference: BlockReference, full: bool) -> Result<BlockView, ApiError>;

    /// Returns a block in the ledger's own representation.
    ///
    /// # Errors
    /// Fails with `not_found` or `pruned` if the node does not have the block.
    fn whole_block(&self, reference: BlockReference) -> Result<Arc<Block>, ApiError>;

    /// Returns a block without its transactions, which spares reading a recent block.
    ///
    /// # Errors
    /// Fails in the same cases as [`Self::whole_block`].
    fn block_head(&self, reference: BlockReference) -> Result<Block, ApiError>;

    /// Returns the receipts of a block's transactions, in order. `block` may come from [`Self::block_head`].
    ///
    /// # Errors
    /// Fails with `not_found` if the block is not on the best chain.
    fn block_receipts(&self, block: &Block) -> Result<SharedReceipts, ApiError>;

    /// Returns up to `count` consecutive headers of the best chain, starting at `from`.
    ///
    /// # Errors
    /// Fails with `pruned` if the node no longer has these blocks.
    fn headers(&self, from: Height, count: u32) -> Result<Vec<[u8; HEADER_LENGTH]>, ApiError>;

    /// Returns up to `count` of the newest blocks that have transactions. With `below`, returns only lower blocks.
    ///
    /// # Errors
    /// Fails with `busy` if the chain is reorganised meanwhile.
    fn active_blocks(&self, count: u32, below: Option<Height>) -> Result<ActiveBlocks, ApiError>;
}

/// The changes of the chain, which subscriptions and filters follow.
pub(crate) trait EventApi {
    /// Returns the events that lead from the query's cursor to the current chain: first the reverted blocks
    /// down to the fork point, then the added blocks. The result is empty if the cursor is up to date.
    /// Implementations can use [`super::changes::steps`].
    ///
    /// # Errors
    /// Fails with `cursor_too_old` if the cursor's block is unknown.
    fn changes(&self, query: ChangesQuery) -> Result<Vec<Event>, ApiError>;

    /// Returns events like [`Self::changes`], but on a path that first visits each branch that was abandoned
    /// since the client last read. The client may have learnt of that branch's logs from `eth_getLogs`, and must
    /// see them removed. An event's `logs` says only whether its block may have matching logs.
    ///
    /// `visited_branches` starts at [`Self::abandoned_branches`], and this method advances it.
    ///
    /// # Errors
    /// Fails in the same cases as [`Self::changes`].
    fn changes_via_abandoned(
        &self,
        query: ChangesQuery,
        visited_branches: &mut u64,
    ) -> Result<Vec<Event>, ApiError>;

    /// Returns the number of branches that reorganisations have abandoned since the node started. Never
    /// blocks.
    fn abandoned_branches(&self) -> u64;

    /// Returns all logs of a block that a reorganisation has reverted, if the node still has them. Never
    /// blocks.
    fn reverted_logs(&self, block: BlockHash) -> Option<Arc<[FoundLog]>>;

    /// Returns the most recent leader changes and reorganisations since the node started.
    fn recent(&self) -> RecentView;
}

/// The state of accounts.
pub(crate) trait AccountApi {
    /// Returns an account at the given block, or at the chain tip by default.
    ///
    /// # Errors
    /// Fails with `not_found` for an unknown block, or with `pruned` if the block's state has been pruned.
    fn account(&self, address: Address, at: Option<BlockReference>) -> Result<AccountView, ApiError>;

    /// Returns a proof of an account's state, or of its absence, at the chain tip. The proofs of past
    /// committee changes are included only if `with_epochs` is set.
    ///
    /// # Errors
    /// Fails only if the node cannot read its data.
    fn proof(&self, address: Address, with_epochs: bool) -> Result<ProofView, ApiError>;
}

/// The past transactions of accounts.
pub(crate) trait HistoryApi {
    /// Returns up to `limit` items of an account's history, newest first. `cursor` is the `next_cursor` of
    /// the previous page, whose format the backend defines. `kinds` selects what is listed, such as
    /// transactions, balance changes or token transfers.
    ///
    /// # Errors
    /// Fails with `malformed` if the cursor is invalid.
    fn history(
        &self,
        address: Address,
        cursor: Option<&str>,
        limit: u32,
        kinds: HistoryKinds,
    ) -> Result<HistoryPage, ApiError>;

    /// Finds the executed transactions that have used `nonces` of `sender`. `cursor` is the `next_cursor` of the
    /// previous page.
    ///
    /// # Errors
    /// Fails with `malformed` if the cursor is invalid, or with `busy` if the chain is reorganised meanwhile.
    fn nonce_uses(
        &self,
        sender: Address,
        nonces: &[u64],
        cursor: Option<&str>,
    ) -> Result<NonceUsesPage, ApiError>;
}

/// Submitted transactions and the mempool.
pub(crate) trait TransactionApi {
    /// Verifies a transaction, adds it to the mempool, and writes it to the mempool's log before returning.
    /// Submitting the same transaction again returns its current status (rule RPC-4).
    ///
    /// The future must queue the transaction at its first poll and not before, because the server may create it
    /// while the caller's earlier transactions are still waiting.
    fn submit(self: Arc<Self>, transaction: Transaction) -> ResponseFuture<'static, SubmitView>;

    /// Subscribes to the ids of transactions as they enter the mempool. A slow receiver misses the oldest
    /// ids. Never blocks.
    fn arrivals(&self) -> broadcast::Receiver<TransactionId>;

    /// Returns a transaction's status, which is `unknown` if this node has no record of it.
    ///
    /// # Errors
    /// Fails only if the node cannot read its data.
    fn transaction(&self, id: TransactionId) -> Result<TransactionStatusView, ApiError>;

    /// Returns true if a pending transaction is very likely to be included within moments.
    fn is_imminent(&self, id: TransactionId) -> bool;

    /// Returns mempool statistics and the pending transactions of `sender`, or of all senders.
    ///
    /// # Errors
    /// Fails only if the node cannot read its data.
    fn pool(&self, sender: Option<Address>) -> Result<PoolView, ApiError>;

    /// Counts the pending transactions of `sender`, or of all senders, and lists up to `limit` of them.
    ///
    /// # Errors
    /// Fails only if the node cannot read its data.
    fn pending(&self, sender: Option<Address>, limit: usize) -> Result<Pending, ApiError>;
}

/// The pending block: the block that this node would build from its mempool now.
pub(crate) trait PendingApi {
    /// Returns the pending block with its receipts.
    ///
    /// # Errors
    /// Fails only if the node cannot read its data.
    fn pending_block(&self) -> Result<(Block, Vec<Receipt>), ApiError>;

    /// Returns an account and one of its storage slots in the state after [`Self::pending_block`].
    ///
    /// # Errors
    /// Fails only if the node cannot read its data.
    fn pending_account(&self, address: Address, slot: B256) -> Result<PendingAccount, ApiError>;

    /// Returns the nonce of [`Self::pending_account`] if it is known without executing the pending block.
    /// This is a fast path, because wallets query the nonce before each payment.
    fn pending_nonce(&self, address: Address) -> Option<u64>;
}

/// The code, storage and events of contracts, and simulated calls.
pub(crate) trait ContractApi {
    /// Simulates a call and returns its result.
    ///
    /// # Errors
    /// - `not_found` or `pruned` if the node does not have the block's state.
    /// - `insufficient_funds`, `fee_too_low`, `gas_too_low` or `too_large` if the call cannot start.
    /// - `limit_exceeded` if the call takes too long.
    fn call(&self, simulation: &Simulation) -> Result<CallView, ApiError>;

    /// Estimates the gas limit that a call needs.
    ///
    /// # Errors
    /// Fails in the same cases as [`Self::call`].
    fn estimate_gas(&self, simulation: &Simulation) -> Result<EstimateView, ApiError>;

    /// Returns the highest gas limit that [`Self::estimate_gas`] tries.
    fn estimate_ceiling(&self, simulation: &Simulation) -> u64;

    /// Simulates a sequence of blocks on top of the block `at`, or on top of the pending block if `at` is `None`.
    ///
    /// # Errors
    /// Fails in the same cases as [`Self::call`].
    fn simulate(&self, plan: &Plan, at: Option<BlockReference>) -> Result<Vec<SimulatedBlock>, ApiError>;

    /// Returns one page of the contract events that match a request.
    ///
    /// # Errors
    /// Fails with `malformed` if the cursor is invalid.
    fn logs(&self, request: LogsRequest) -> Result<LogsPage, ApiError>;

    /// Returns an account's code at the given block, or at the chain tip by default.
    ///
    /// # Errors
    /// Fails with `not_found` or `pruned` if the node does not have the block's state.
    fn code(&self, address: Address, at: Option<BlockReference>) -> Result<CodeView, ApiError>;

    /// Returns a storage slot at the given block, or at the chain tip by default.
    ///
    /// # Errors
    /// Fails with `not_found` or `pruned` if the node does not have the block's state.
    fn storage(
        &self,
        address: Address,
        slot: B256,
        at: Option<BlockReference>,
    ) -> Result<StorageView, ApiError>;
}

/// Traces of transactions and simulated calls, with each tracer that the RPC uses.
pub(crate) trait TraceApi:
    TraceWith<Accessed>
    + TraceWith<CallTracer>
    + TraceWith<StepTracer>
    + TraceWith<CreatorTracer>
    + for<'a> TraceWith<FlatTracer<'a>>
{
    /// Re-executes an included transaction and returns its call trace.
    ///
    /// # Errors
    /// Fails with `not_found` or `pruned` if the node lacks the transaction or its state, or with
    /// `limit_exceeded` if tracing takes too long.
    fn trace(&self, id: TransactionId) -> Result<TraceView, ApiError>;
}

/// Execution with the tracer `T`. The trait has the type parameter, because a trait object cannot have generic
/// methods.
pub(crate) trait TraceWith<T: Tracer> {
    /// Executes an included transaction or a simulated call with a tracer.
    ///
    /// # Errors
    /// Fails in the same cases as [`ContractApi::call`].
    fn execute_with_tracer(&self, what: &Traced, tracer: T) -> Result<(Execution, T), ApiError>;

    /// Re-executes a block's transactions, each with a new tracer from `tracer`, and passes the results to
    /// `each` until it returns false.
    ///
    /// # Errors
    /// Fails in the same cases as [`ContractApi::call`].
    fn execute_block_with_tracer(
        &self,
        block: &Block,
        tracer: &dyn Fn() -> T,
        each: &mut dyn FnMut(TransactionId, Execution, T) -> bool,
    ) -> Result<(), ApiError>;
}

/// The committee, its certificates, and the chain rules that it can change.
pub(crate) trait CommitteeApi {
    /// Returns true if a committee orders the chain, and false under proof of work. Never blocks.
    fn has_committee(&self) -> bool;

    /// Returns the current committee and its members. Never blocks.
    ///
    /// # Errors
    /// Fails with `unavailable` under proof of work.
    fn validators(&self) -> Result<CommitteeView, ApiError>;

    /// Returns the first finality certificate at or above a block's height, which proves that block final.
    /// Returns the newest certificate if no block is given.
    ///
    /// # Errors
    /// Fails with `unavailable` under proof of work, or with `not_found` if the block is not certified yet.
    fn certificate(&self, at: Option<BlockReference>) -> Result<CertificateView, ApiError>;

    /// Returns the encoded finality certificate with the lowest height at or above `height`.
    fn covering_certificate(&self, height: Height) -> Option<Bytes>;

    /// Returns, for each finished epoch in the range, the encoded proof of which committee took over after
    /// it. The result is empty if the node lacks any of those proofs.
    ///
    /// # Errors
    /// Fails with `unavailable` under proof of work.
    fn epoch_ends(&self, epochs: std::ops::Range<Epoch>) -> Result<Vec<Bytes>, ApiError>;

    /// Returns this node's evidence of faults by committee members.
    ///
    /// # Errors
    /// Fails with `unavailable` under proof of work, or with `internal` if the disk cannot be read.
    fn evidence(&self) -> Result<Vec<EvidenceView>, ApiError>;

    /// Returns the lowest height at which a read is linearizable. No higher block was final on any node when
    /// the request arrived.
    ///
    /// # Errors
    /// Fails with `unavailable` under proof of work, with `not_ready` if no quorum of members responds, or
    /// with `busy` under overload.
    fn read_index(&self) -> ResponseFuture<'_, ReadIndexView>;

    /// Queries each member for its readiness to change the consensus protocol or the chain rules.
    ///
    /// # Errors
    /// Fails with `unavailable` under proof of work, or with `busy` while another such query is running.
    fn readiness(&self) -> ResponseFuture<'_, ReadinessView>;

    /// Returns the chain rules in force after a block. If `only` is set, the account allowlist is limited to
    /// that account.
    ///
    /// # Errors
    /// Fails if the node does not have the block or its state.
    fn rules(&self, only: Option<Address>, at: Option<BlockReference>) -> Result<RulesView, ApiError>;
}

/// Work for external miners.
pub(crate) trait MiningApi: Send + Sync {
    /// Returns a watch channel that is updated whenever a new mining template would differ, because the tip
    /// moved, transactions arrived, or time passed. The value is `None` until there is a block to mine on.
    /// Never blocks.
    fn template_base(&self) -> watch::Receiver<Option<TemplateBase>>;

    /// Returns a mining template that pays `reward_to`. With `wait_for_change_of`, first waits up to 30
    /// seconds for a template that differs from the named template.
    fn template(
        &self,
        reward_to: Address,
        wait_for_change_of: Option<String>,
    ) -> ResponseFuture<'_, TemplateView>;

    /// Submits an external miner's solution for a template.
    fn solve(
        &self,
        template_id: String,
        extra_nonce: u64,
        time: u32,
        nonce: u32,
    ) -> ResponseFuture<'_, SolveView>;
}

/// The operations that only a test network allows. No method blocks.
pub(crate) trait TestNetworkApi {
    /// Returns true if the node signs with the well-known development keys of Ethereum tools. Only test
    /// networks allow this, and by default only if the RPC listens on loopback.
    fn unlocks_test_accounts(&self) -> bool;

    /// Returns true if the node accepts the operations of [`crate::test_network::controls`].
    fn has_test_controls(&self) -> bool;

    /// Performs an operation of the test controls, if the node has them and `secret` is theirs.
    fn test_operation(&self, secret: B256, operation: Operation) -> Result<(), ApiError>;
}
