//! The inputs and outputs of the payment engine.

use std::collections::{BTreeMap, BTreeSet};

use synod_api::types::{AccountView, ErrorCode};
use synod_types::claim::PaymentName;
use synod_types::{Address, B256, Bytes, Gas, Height, TransactionId, UnixMillis};

use crate::payments::fees::Fees;
use crate::payments::record::{Call, Inclusion, Payment, PaymentKey, PaymentRef};

/// A payment that the user asks for.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Request {
    /// The journal record to create if the request does not resume an earlier payment.
    pub payment: Payment,
    pub gas_limit: Gas,
    pub kind: RequestKind,
}

impl Request {
    /// Returns the requests that cancel `payments`.
    pub fn cancellations(payments: impl IntoIterator<Item = PaymentRef>) -> Vec<Self> {
        let cancel = |target| Self {
            payment: Payment::default(),
            gas_limit: Gas(0),
            kind: RequestKind::Cancel(target),
        };
        payments.into_iter().map(cancel).collect()
    }
}

/// The kind of a payment request, which determines whether it resumes an earlier payment or creates a new
/// one.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum RequestKind {
    /// An ordinary payment. If the user has not yet seen the result of an earlier payment with the same
    /// recipient, value and data, that payment is resumed instead.
    Send,
    /// A deliberate second payment, made even if one with the same recipient, value and data is pending or
    /// complete.
    SendAgain,
    /// A payment with a reference (idempotency key). If an earlier payment has the same reference, that
    /// payment is resumed.
    Reference,
    /// One row of a payment list.
    Row,
    /// A transaction that is already signed and only needs to be submitted. For a fee bump or a cancellation,
    /// `replaces` is the original transaction.
    Signed { transaction: Box<Signed>, replaces: Option<Box<Signed>> },
    /// Finishes the listed payment with this id, under the payment's own name.
    Resume(TransactionId),
    /// Gives up a payment, and replaces its transaction if that can still execute.
    Cancel(PaymentRef),
}

/// A signed transaction.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Signed {
    pub id: TransactionId,
    pub nonce: u64,
    pub call: Call,
    pub fees: Fees,
    pub raw: Bytes,
}

/// Signs transactions deterministically.
pub trait Sign {
    fn sign(&self, nonce: u64, call: &Call, fees: &Fees) -> Signed;
}

/// The stage that a payment must reach before the command returns.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Wait {
    /// Wait until a node has accepted the transaction into its mempool.
    #[default]
    Submitted,
    /// Wait until the transaction is included in a block.
    Included,
    /// Wait until the transaction's block is final or, under proof of work, deep enough to count as
    /// irreversible.
    Final,
}

/// The payment engine's settings for one wallet command.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Settings {
    pub has_committee: bool,
    /// The node's clock when the command began.
    pub now: UnixMillis,
    pub wait: Wait,
    /// The fees for newly signed transactions, with a small random variation (salt) that makes their ids
    /// unique. The gas limit here is ignored, because each payment request has its own.
    pub fees: Fees,
    /// The recipient of the zero-value transactions that the wallet sends to fill nonce gaps.
    pub filler_recipient: Address,
    /// The fee cap, in wei per gas, below which this command's pending payments are signed again with the
    /// current fees.
    pub raise_below: u128,
    /// True to keep retrying, instead of failing, when the mempool is full or another transaction competes
    /// for the nonce.
    pub is_persistent: bool,
    /// True if the user has confirmed a rollback, so that receipts that the chain lacks are discarded.
    pub confirms_rollback: bool,
    /// True if cancelled names are paid after all.
    pub reopens: bool,
    /// True if the user has declared that the request is separate from the wallet's equal payments.
    pub ignores_equal_payments: bool,
    /// True if the request's pending payment is signed again, with `fees`.
    pub replaces_pending: bool,
    /// True if the requests are all rows of a file, and not just the owed rows of their run.
    pub is_whole_file: bool,
    /// True if the engine finishes once it has matched the requests with the journal and the chain.
    pub only_matches: bool,
    /// True if the network charges fees, so that an account whose pending transactions cost nothing has none.
    pub charges_fees: bool,
    /// The payments that other running wallet commands are working on, which this command must not resume.
    pub in_progress: BTreeSet<PaymentKey>,
}

/// Chooses the recipient of the zero-value transactions that only use up a nonce of `account`.
///
/// Normally the account pays itself. If it has delegated code (EIP-7702), that would run the code, so the
/// zero address is used instead.
pub fn filler_recipient(account: &AccountView) -> Address {
    if account.code_hash.is_some() { Address::ZERO } else { account.address }
}

/// An event that drives the payment engine: a timer, or responses from the nodes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    /// Tells the payment engine to query the nodes. Sent at the start, and after each polling interval.
    Poll,
    /// Tells the payment engine to query the nodes, and allows it to resubmit transactions that are missing
    /// from a mempool.
    Retry,
    /// The payments have made no progress for the length of the command's timeout.
    Timeout,
    /// Each node's view of the paying account, in response to [`Action::Observe`]. `is_complete` is false if
    /// some nodes have not responded yet.
    Observed { observations: Vec<Observation>, is_complete: bool },
    /// The responses to [`Action::Submit`]: for each transaction, the response of each node.
    Submitted(Vec<Vec<Response>>),
}

/// The I/O that the payment engine asks its caller to perform next. The caller must first write all changes
/// in the payment journal to disk.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Action {
    /// Query all nodes for the state of the paying account and its transactions.
    Observe(Query),
    /// Submit these transactions to all nodes.
    Submit(Vec<Bytes>),
    /// Wait for the polling interval, then call the payment engine again.
    Sleep,
    /// The payment engine has finished. `Ok` does not mean that every payment succeeded: the caller must read
    /// each payment's status from the journal.
    Finish(Result<(), Stop>),
}

/// The account nonces for which the payment engine needs to know which transaction, if any, was executed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Query {
    pub nonces: BTreeMap<u64, Wanted>,
    /// True if the payment engine may sign a new payment, and therefore needs the account's next free nonce.
    pub needs_free_nonce: bool,
    /// True if the engine needs to know which of the account's transactions each mempool holds.
    pub needs_mempool: bool,
    /// Like `needs_mempool`, but the listing may be assumed to be empty if no pending transaction costs anything.
    pub needs_mempool_unless_idle: bool,
    /// The account's names whose records in the ledger the engine needs.
    pub names: BTreeSet<PaymentName>,
}

/// Hints from the payment journal for looking up which transaction has used a nonce.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Wanted {
    /// The ids of all transactions that the wallet knows for the queried nonce.
    pub ids: Vec<TransactionId>,
    /// True if all payments with the queried nonce are plain coin transfers. The account's history then shows
    /// their full outcome, so no receipt is needed.
    pub is_plain: bool,
    /// The height of the block in which the nonce was already seen to be used. If set, the lookup need not be
    /// repeated until that block is irreversible.
    pub skip_until_settled: Option<Height>,
    /// The earliest expiry height among the wallet's transactions with the queried nonce.
    pub valid_until: Option<Height>,
    /// True if a transaction with the queried nonce changes the validator committee. Such a change is valid
    /// only in the epoch for which it was signed.
    pub has_committee_change: bool,
    /// A settled receipt to compare with the chain. A node that confirms it need not report the transaction.
    pub receipt: Option<Inclusion>,
}

/// One node's view of the paying account's nonces and transactions.
///
/// On a network with a validator committee, the light client has verified all fields except those documented
/// as the node's claims.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Observation {
    /// The chain height that the node claims to have reached.
    pub height: Height,
    /// The account's next nonce on the chain. All lower nonces have been used by executed transactions.
    pub nonce: u64,
    /// The account's next nonce at `height`, as claimed by the node.
    pub claimed_nonce: u64,
    /// The account's transactions in the node's mempool, if the engine has asked and the node lists them.
    pub mempool: Option<Vec<Held>>,
    /// True if the node has more of the account's pending transactions than `mempool` lists.
    pub is_mempool_truncated: bool,
    /// The executed and pending transactions that were found, but that the query does not name.
    pub foreign: Vec<Signed>,
    /// The queried nonces that the node claims to be used, but for which it shows no transaction. Unlike `hidden`,
    /// this set may be the result of a reorganisation during the search.
    pub unexplained: BTreeSet<u64>,
    /// The account's next free nonce, counting transactions in the mempool, as claimed by the node.
    pub pending_nonce: u64,
    /// The nonces of pending transactions with valid signatures.
    pub pending: BTreeSet<u64>,
    /// True if the node claims that more of the account's nonces are taken than it can currently prove.
    pub has_unproven_nonces: bool,
    /// The executed transaction that was found for each queried nonce.
    pub inclusions: BTreeMap<u64, Inclusion>,
    /// The queried nonces that are used on the chain, but for which the node returns no transaction, for
    /// example because it has pruned the block.
    pub hidden: BTreeSet<u64>,
    /// The height up to which the node claims to have pruned its blocks.
    pub pruned_height: Height,
    /// The account's nonce at an irreversible block. Fetched only when needed to prove that a transaction
    /// expired without being executed, or that a receipt was rolled back.
    pub settled: Option<SettledAccount>,
    /// The height up to which a proof-of-work node reports blocks as settled, including blocks that have little
    /// work on top or that no peer has. Such a block ends the wait for a payment, but frees no nonce.
    pub provisional_height: Height,
    /// The queried names that the ledger has a record of, each with the nonce of its successful transaction.
    pub used_names: BTreeMap<PaymentName, u64>,
}

/// A transaction that a node claims to hold in its mempool.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Held {
    pub nonce: u64,
    pub id: TransactionId,
    /// The digest of the transaction's call. It may be omitted for a transaction that the query names.
    pub call: Option<B256>,
}

/// The paying account's nonce at a settled (irreversible) block.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct SettledAccount {
    pub height: Height,
    pub nonce: u64,
    /// A lower bound on the committee's epoch at `height`. Committee changes that were signed for an earlier
    /// epoch have expired.
    pub epoch: u64,
}

/// One node's response to a submitted transaction. A rejection carries only the error code, because the
/// node's message text is untrusted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Response {
    Accepted,
    Rejected(ErrorCode),
    /// The transaction did not reach the node.
    Unreachable,
    /// The node did not respond, so it may or may not have received the transaction.
    Silent,
}

/// The reason why the payment engine stopped before completing its payments.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Stop {
    /// A transaction must be signed, and the engine has no key.
    NeedsKey,
    /// Another running wallet command is already making an identical payment.
    InProgress(PaymentKey),
    /// A payment with other content holds a request's name or group. This and the next three stops have
    /// [conflicts](super::Engine::conflicts).
    ReferenceTaken,
    /// The file adds a group to its run, and lacks another.
    GroupExchanged,
    /// A request equals another payment that is owed, can still succeed, or has succeeded unseen.
    EqualPayment,
    /// An equal transaction may have made a request's payment.
    Ambiguous,
    /// The ledger has a record of a request's name, but no node shows its transaction.
    NameUsed,
    /// The payment's transaction was rejected, and no node accepted it. `position` is its index in the last
    /// submitted batch.
    Rejected { payment: PaymentKey, id: TransactionId, position: usize },
    /// The nodes rejected an earlier pending payment, which has a lower nonce and must execute first. The new
    /// payment was therefore not signed.
    Blocked { id: TransactionId, position: usize },
    /// A cancellation failed, because the original payment was already executed.
    TooLate,
    /// The timeout expired. `request` is the index of the first payment request that was still unfinished.
    TimedOut { request: usize },
    /// The payment was given up, or continues under another id.
    NotOwed,
    /// The payment is cancelled.
    Cancelled(PaymentRef),
    /// The chain contradicts this stored receipt.
    RolledBack { id: TransactionId, height: Height },
    /// No node has reached the block of this stored receipt.
    ChainBehind { id: TransactionId, height: Height },
    /// The request's name may belong to a transaction that neither the journal nor a node has.
    JournalIncomplete,
    /// The journal lacks the key that tells whether a transaction from elsewhere has a request's name.
    NeedsTagKey,
}

/// Something that the user should know about a payment.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Notice {
    /// The command continues an earlier payment instead of making a new one.
    Resumed(PaymentKey),
    /// The command fills a nonce gap, so that these payments of other commands may execute.
    Releases(Vec<PaymentKey>),
    /// The command makes a second payment, whose result also tells the user of this old, equal payment's success.
    MadeEarlier(PaymentKey),
    /// The command takes the nonce of this named payment instead of submitting it again, because another machine may
    /// have paid the name.
    Withheld(PaymentKey),
    /// Both payments have succeeded under the same name.
    PaidTwice(PaymentKey, PaymentKey),
    /// The wallet signed a zero-value transaction to fill a nonce gap that would block the payment.
    Filled,
    /// An earlier payment was submitted again.
    Resubmitted(PaymentKey),
    /// An earlier payment can no longer be executed, because it expired or another transaction used its
    /// nonce.
    NotMade(PaymentKey),
    /// A reorganisation or a rollback has dropped the block of a payment.
    Dropped(PaymentKey),
}

impl Notice {
    /// Returns the payment whose success this notice retracts.
    pub fn retracted(&self) -> Option<PaymentKey> {
        match self {
            Self::Dropped(key) | Self::NotMade(key) => Some(*key),
            _ => None,
        }
    }
}
