//! The interface between the RPC server and the node. The driver implements [`Backend`], and tests implement it with a
//! small chain of their own.
//!
//! There are three kinds of methods, by where they run:
//!
//! - *instant* ones answer from memory and never wait: they run on the async executor;
//! - *reading* ones are synchronous and may touch the disk: the server runs each on a bounded pool of
//!   reader threads, so that a slow disk never stops the network;
//! - *asking* ones are async: they wait for the thread that owns the answer.
//!
//! Each answer comes from one consistent view of the chain and states its height (RPC-5). Departure: requests have no
//! `min_height`. A node's height falls only during a reorganisation, of which subscribers get events; a client of
//! several nodes compares the heights in their answers.
//!
//! No method administers the node (RPC-2): its file, its flags and its signals do. A [`Refusal`] never names a path
//! or holds a secret (RPC-6).

use std::future::Future;

use synod_ledger::overrides::Overrides;
use synod_ledger::simulation::{Plan, SimulatedBlock};
use synod_types::block::HEADER_LENGTH;
use synod_types::ethereum::Authorization;
use synod_types::transaction::Chain;
use synod_types::{
    Address, B256, Block, BlockHash, Bytes, Commitment, Epoch, Header, Height, Receipt, Transaction,
    TransactionId, U256, VerifiedTransaction,
};
use synod_vm::Execution;
use synod_vm::tracer::Tracer;
use tokio::sync::{broadcast, watch};

use super::types::{
    AccessView, AccountView, BlockReference, BlockView, CallRequest, CallView, CertificateView, CodeView,
    CommitteeView, Cursor, ErrorCode, EstimateView, Event, EvidenceView, FeesView, HistoryPage, LogsFilter,
    LogsPage, LogsRequest, PeerView, PoolView, ProofView, ReadIndexView, ReadinessView, RecentView, Refusal,
    RulesView, SolveView, StatusView, StorageView, SubmitView, TemplateView, TraceView,
    TransactionStatusView,
};

/// The ends of the chain that subscribers follow.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tips {
    /// The tip.
    pub head: Cursor,
    /// The highest settled block: as deep as the genesis demands, or certified by a committee. The genesis block
    /// until there is one.
    pub settled: Cursor,
}

/// Which end of the chain a subscriber follows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Boundary {
    /// [`Tips::head`].
    Head,
    /// [`Tips::settled`].
    Settled,
}

/// The base of a template: the tip, and the rules for the next block.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TemplateBase {
    /// The executed tip.
    pub parent: BlockHash,
    /// The height of the next block.
    pub height: Height,
    /// Its bits.
    pub bits: u32,
    /// The earliest time that its header may have, in seconds.
    pub earliest: u32,
}

/// A request for the steps from a cursor to the present chain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChangesQuery {
    /// The end to reach.
    pub boundary: Boundary,
    /// The cursor to start from.
    pub after: Cursor,
    /// The most steps to return.
    pub limit: usize,
    /// Whether each event carries its block's transactions.
    pub transactions: bool,
    /// With a filter, each event carries the matching events of contracts in its block, or `None` if there are none.
    pub logs: Option<LogsFilter>,
}

/// A call that is tried and not sent.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Trial {
    /// The call.
    pub call: CallRequest,
    /// The block on whose state it runs. `None` is the next block: the call then runs behind the sender's pending
    /// transactions.
    pub at: Option<BlockReference>,
    /// The call's overrides.
    pub overrides: Option<Overrides>,
    /// The call's authorizations (EIP-7702).
    pub authorizations: Vec<Authorization>,
    /// Whether a call in the next block also runs behind that block's transactions of other senders.
    pub is_behind_others: bool,
}

impl Trial {
    /// The call as the VM takes it.
    pub(crate) fn for_machine(&self, gas_limit: u64) -> synod_vm::Transaction {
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

/// An account after the next block.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PendingAccount {
    /// Its next nonce, also after its further waiting transactions up to the first gap.
    pub nonce: u64,
    /// Its balance, in wei.
    pub balance: U256,
    /// Its code.
    pub code: Bytes,
    /// The value of the slot that was asked for.
    pub slot: B256,
}

/// A run under a tracer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Traced {
    /// A transaction of a recent block, again.
    Transaction(TransactionId),
    /// A call that is not sent.
    Trial(Box<Trial>),
}

/// The pending transactions of one sender or of all.
#[derive(Debug, Clone, Default)]
pub struct Pending {
    /// How many there are.
    pub all: usize,
    /// How many of them follow their account's nonce without a gap.
    pub unbroken: usize,
    /// Some of them by sender and nonce, and whether each follows without a gap.
    pub listed: Vec<(VerifiedTransaction, bool)>,
}

/// The lowest block of a chain with this base. A node that began with a snapshot has no blocks up to its base.
pub(crate) fn lowest_above(base: Height) -> Height {
    if base == Height(0) { base } else { Height(base.0.saturating_add(1)) }
}

/// The node, as the RPC server sees it.
pub trait Backend: Send + Sync + 'static {
    // Instant.

    /// The node's status.
    fn status(&self) -> StatusView;

    /// The genesis document's JSON.
    fn genesis(&self) -> serde_json::Value;

    /// The length of that document's file; 0 if there is none.
    fn genesis_bytes(&self) -> u64 {
        0
    }

    /// The current fees.
    fn fees(&self) -> FeesView;

    /// Connected peers.
    fn peers(&self) -> Vec<PeerView>;

    /// The ends of the chain, marked changed whenever one moves.
    fn tips(&self) -> watch::Receiver<Tips>;

    /// The base of new templates, marked changed whenever a new template would differ: the tip moved, transactions
    /// came, or time passed. `None` until there is a tip to mine on.
    fn template_base(&self) -> watch::Receiver<Option<TemplateBase>>;

    /// The committee and its members.
    ///
    /// # Errors
    /// `unavailable` under proof of work.
    fn validators(&self) -> Result<CommitteeView, Refusal> {
        Err(Refusal::no_committee())
    }

    /// The heights of the lowest block that this node has, and of its tip.
    fn heights(&self) -> (Height, Height) {
        let status = self.status();
        (lowest_above(status.base_height), status.head.height)
    }

    /// Rejects a method that the node cannot serve at present, as while it waits for disk space.
    fn check_available(&self, _method: &str) -> Result<(), Refusal> {
        Ok(())
    }

    /// The height that the network has reached, if this node knows that it lags behind.
    fn lags_behind(&self) -> Option<Height> {
        self.status().syncing.map(|syncing| syncing.target_height)
    }

    /// The chain that transactions are checked for.
    fn chain(&self) -> Chain;

    /// The ids of transactions as they enter the pool. A listener that reads too slowly misses the oldest.
    fn arrivals(&self) -> broadcast::Receiver<TransactionId>;

    /// Whether the node signs with the well-known keys of Ethereum's tools. Only a test network's node on loopback does.
    fn unlocks_test_accounts(&self) -> bool {
        false
    }

    /// Whether Ethereum's methods show native transactions with type 2.
    fn shows_native_as_type_2(&self) -> bool {
        false
    }

    // Reading: run on reader threads, may block on the disk.

    /// The certificate that vouches for a block, the newest by default: the block's own, or the lowest above it.
    ///
    /// # Errors
    /// `unavailable` under proof of work, `not_found` for a block that is not certified yet.
    fn certificate(&self, _at: Option<BlockReference>) -> Result<CertificateView, Refusal> {
        Err(Refusal::no_committee())
    }

    /// The faults of members that this node observed.
    ///
    /// # Errors
    /// `unavailable` under proof of work, `internal` when the disk cannot be read.
    fn evidence(&self) -> Result<Vec<EvidenceView>, Refusal> {
        Err(Refusal::no_committee())
    }

    /// The last changes of leader and of branch, since the node started.
    fn recent(&self) -> RecentView {
        RecentView::default()
    }

    /// The account at a block, the tip by default.
    ///
    /// # Errors
    /// `not_found` for an unknown block, `pruned` for one whose state is no longer kept.
    fn account(&self, address: Address, at: Option<BlockReference>) -> Result<AccountView, Refusal>;

    /// The status of a transaction; `unknown` for one that this node does not know.
    ///
    /// # Errors
    /// Only when the node cannot read.
    fn transaction(&self, id: TransactionId) -> Result<TransactionStatusView, Refusal>;

    /// A block, with whole transactions if `full`, otherwise with their ids.
    ///
    /// # Errors
    /// `not_found`, `pruned`.
    fn block(&self, reference: BlockReference, full: bool) -> Result<BlockView, Refusal>;

    /// A block as the ledger holds it.
    ///
    /// # Errors
    /// `not_found`, `pruned`.
    fn whole_block(&self, reference: BlockReference) -> Result<Block, Refusal>;

    /// The receipts of a block's transactions, in order.
    ///
    /// # Errors
    /// `not_found` for a block that is not on the best chain.
    fn block_receipts(&self, block: &Block) -> Result<Vec<Receipt>, Refusal>;

    /// Headers of the best chain from `from` upwards, at most `count`; fewer at the tip.
    ///
    /// # Errors
    /// `pruned`.
    fn headers(&self, from: Height, count: u32) -> Result<Vec<[u8; HEADER_LENGTH]>, Refusal>;

    /// A page of an account's history, newest first, at most `limit` items. `cursor` is a former page's
    /// `next_cursor`; its form is the backend's own.
    ///
    /// # Errors
    /// `malformed` for an invalid cursor.
    fn history(&self, address: Address, cursor: Option<&str>, limit: u32) -> Result<HistoryPage, Refusal>;

    /// As [`Backend::history`], with these kinds of item.
    ///
    /// # Errors
    /// `malformed` for an invalid cursor; `unavailable` from a backend that knows only transactions.
    fn history_of(
        &self,
        address: Address,
        cursor: Option<&str>,
        limit: u32,
        kinds: super::types::HistoryKinds,
    ) -> Result<HistoryPage, Refusal> {
        let page = self.history(address, cursor, limit)?;
        let unavailable =
            || Refusal::new(super::types::ErrorCode::Unavailable, "this node lists only transactions");
        (kinds == super::types::HistoryKinds::Transactions).then_some(page).ok_or_else(unavailable)
    }

    /// The account at the tip, or its absence, with a proof.
    ///
    /// # Errors
    /// Only when the node cannot read.
    fn proof(&self, address: Address) -> Result<ProofView, Refusal>;

    /// The same for a client that knows the committees.
    ///
    /// # Errors
    /// As [`Backend::proof`].
    fn proof_without_epochs(&self, address: Address) -> Result<ProofView, Refusal> {
        Ok(ProofView { epochs: Vec::new(), ..self.proof(address)? })
    }

    /// The ends of these epochs, as far as they have ended. Empty while the node lacks one of them.
    ///
    /// # Errors
    /// Under proof of work.
    fn epoch_ends(&self, _epochs: std::ops::Range<Epoch>) -> Result<Vec<Bytes>, Refusal> {
        Err(Refusal::no_committee())
    }

    /// The lowest certificate at or above `height`.
    fn covering_certificate(&self, _height: Height) -> Option<Bytes> {
        None
    }

    /// The pending transactions, of one sender or of all.
    ///
    /// # Errors
    /// Only when the node cannot read.
    fn pool(&self, sender: Option<Address>) -> Result<PoolView, Refusal>;

    /// The pending transactions, of one sender or of all; at most `limit` are listed.
    ///
    /// # Errors
    /// Only when the node cannot read.
    fn pending(&self, sender: Option<Address>, limit: usize) -> Result<Pending, Refusal>;

    /// Whether a block will most likely hold this waiting transaction in a moment. By default none will.
    fn is_imminent(&self, _id: TransactionId) -> bool {
        false
    }

    /// The next block as this node would fill it from its pool now, with its receipts. By default it is empty.
    ///
    /// # Errors
    /// Only when the node cannot read.
    fn pending_block(&self) -> Result<(Block, Vec<Receipt>), Refusal> {
        let head = self.whole_block(BlockReference::Latest)?;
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

    /// An account and one of its slots after [`Self::pending_block`].
    ///
    /// # Errors
    /// Only when the node cannot read.
    fn pending_account(&self, address: Address, slot: B256) -> Result<PendingAccount, Refusal> {
        let account = self.account(address, None)?;
        Ok(PendingAccount {
            nonce: account.pending_nonce,
            balance: account.balance,
            code: self.code(address, None)?.code,
            slot: self.storage(address, slot, None)?.value,
        })
    }

    /// The nonce of [`Self::pending_account`], if it is known without running the block. Wallets ask for it before each
    /// payment.
    ///
    /// # Errors
    /// Only when the node cannot read.
    fn pending_nonce(&self, address: Address) -> Result<Option<u64>, Refusal> {
        Ok(Some(self.account(address, None)?.pending_nonce))
    }

    /// Simulates blocks on top of one, or with `None` on top of [`Self::pending_block`].
    ///
    /// # Errors
    /// As [`Self::call`].
    fn simulate(&self, _plan: &Plan, _at: Option<BlockReference>) -> Result<Vec<SimulatedBlock>, Refusal> {
        Err(Refusal::new(ErrorCode::NotReady, "this node cannot run calls now"))
    }

    /// Runs all transactions of a block again, each under a tracer from `tracer`, until `each` returns false.
    ///
    /// # Errors
    /// As [`Self::call`].
    fn watch_block<T: Tracer>(
        &self,
        block: &Block,
        tracer: impl Fn() -> T,
        mut each: impl FnMut(TransactionId, Execution, T) -> bool,
    ) -> Result<(), Refusal> {
        for id in block.transactions.iter().map(|one| one.id(self.chain().genesis)) {
            let (execution, tracer) = self.watch(&Traced::Transaction(id), tracer())?;
            if !each(id, execution, tracer) {
                break;
            }
        }
        Ok(())
    }

    /// The result of a call that is not sent.
    ///
    /// # Errors
    /// `not_found`, `pruned`; `insufficient_funds`, `fee_too_low`, `gas_too_low`, `too_large` when it cannot be
    /// tried; `limit_exceeded` when it takes too long.
    fn call(&self, trial: &Trial) -> Result<CallView, Refusal>;

    /// The gas limit that a call needs.
    ///
    /// # Errors
    /// As [`Self::call`].
    fn estimate_gas(&self, trial: &Trial) -> Result<EstimateView, Refusal>;

    /// Runs a transaction or a call under a tracer.
    ///
    /// # Errors
    /// As [`Self::call`].
    fn watch<T: Tracer>(&self, what: &Traced, tracer: T) -> Result<(Execution, T), Refusal>;

    /// The calls of a transaction in a block that this node keeps. The transaction is executed again to find them.
    ///
    /// # Errors
    /// `not_found`, `pruned`, `limit_exceeded`.
    fn trace(&self, id: TransactionId) -> Result<TraceView, Refusal>;

    /// A page of events.
    ///
    /// # Errors
    /// `malformed` for an invalid cursor.
    fn logs(&self, request: LogsRequest) -> Result<LogsPage, Refusal>;

    /// An account's code at a block, the tip by default.
    ///
    /// # Errors
    /// `not_found`, `pruned`.
    fn code(&self, address: Address, at: Option<BlockReference>) -> Result<CodeView, Refusal>;

    /// A storage slot at a block, the tip by default.
    ///
    /// # Errors
    /// `not_found`, `pruned`.
    fn storage(
        &self,
        address: Address,
        slot: B256,
        at: Option<BlockReference>,
    ) -> Result<StorageView, Refusal>;

    /// The steps from the query's cursor to the present end of the chain, oldest first: down to the fork, then up.
    /// Empty when the cursor is at that end. [`super::changes::steps`] finds them in a tree of blocks.
    ///
    /// # Errors
    /// `cursor_too_old` for a block that is not known.
    fn changes(&self, query: ChangesQuery) -> Result<Vec<Event>, Refusal>;

    /// The rules after a block. With `only`, no other listed account is shown.
    ///
    /// # Errors
    /// The block or its state is not here.
    fn rules(&self, _only: Option<Address>, _at: Option<BlockReference>) -> Result<RulesView, Refusal> {
        Err(Refusal::new(ErrorCode::Unavailable, "this node cannot tell the rules now"))
    }

    // Asking: await the thread that owns the answer.

    /// Verifies the transaction and adds it to the pool; it is journalled before the answer. Submitting it again
    /// returns its current status (RPC-4).
    fn submit(&self, transaction: Transaction) -> impl Future<Output = Result<SubmitView, Refusal>> + Send;

    /// The lowest height for a linearizable read: no block that was final anywhere at the time of the request is
    /// higher.
    ///
    /// # Errors
    /// `unavailable` under proof of work, `not_ready` when no quorum of members answers, `busy`.
    fn read_index(&self) -> impl Future<Output = Result<ReadIndexView, Refusal>> + Send {
        std::future::ready(Err(Refusal::no_committee()))
    }

    /// Each member's readiness for a change of the ordering.
    ///
    /// # Errors
    /// `unavailable` under proof of work, `busy` while another client asks.
    fn readiness(&self) -> impl Future<Output = Result<ReadinessView, Refusal>> + Send {
        std::future::ready(Err(Refusal::no_committee()))
    }

    /// A template that pays `reward_to`. With `wait_for_change_of` it answers as soon as the best template differs
    /// from that one, or after 30 seconds with the present one.
    fn template(
        &self,
        reward_to: Address,
        wait_for_change_of: Option<String>,
    ) -> impl Future<Output = Result<TemplateView, Refusal>> + Send;

    /// Takes an outside miner's solution of a template.
    fn solve(
        &self,
        template_id: String,
        extra_nonce: u64,
        time: u32,
        nonce: u32,
    ) -> impl Future<Output = Result<SolveView, Refusal>> + Send;
}
