//! The inputs and outputs of the payment engine.

use std::collections::{BTreeMap, BTreeSet};

use synod_api::types::{AccountView, ErrorCode};
use synod_types::{Address, Bytes, Gas, Height, TransactionId};

use crate::payments::fees::Fees;
use crate::payments::record::{Call, Inclusion, Payment, PaymentKey};

/// A payment that the user asks for.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Request {
    /// The record that a new payment gets.
    pub payment: Payment,
    pub gas_limit: Gas,
    pub kind: RequestKind,
}

/// How a request relates to the payments in the journal.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum RequestKind {
    /// Resumes an equal payment that no command has reported.
    Send,
    /// Makes a second payment beside an equal one that is pending or made.
    SendAgain,
    /// Resumes the payment with the reference in the request's origin.
    Reference,
    /// A row of a list, with the payment that its run has made or begun for it.
    Row(Option<PaymentKey>),
    /// Submits a transaction that is already signed. A fee bump or a cancellation names the transaction that it `replaces`.
    Signed { transaction: Box<Signed>, replaces: Option<Box<Signed>> },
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

/// How long to wait for a payment.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Wait {
    /// Until a node holds the transaction.
    #[default]
    Submitted,
    /// Until the transaction is in a block.
    Included,
    /// Until its block is final, or settled under proof of work.
    Final,
}

/// The settings of one command.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Settings {
    pub has_committee: bool,
    pub wait: Wait,
    /// The salted fees of new transactions. Each request has its own gas limit.
    pub fees: Fees,
    /// The recipient of the empty transactions that fill gaps.
    pub filler_recipient: Address,
    /// The command's pending payments with a lower fee cap than this are signed again with the current fees.
    pub raise_below: u128,
    /// True to wait for a full mempool or a contested nonce instead of stopping.
    pub is_persistent: bool,
    /// True if rows take over equal pending rows of other runs that no node holds.
    pub takes_abandoned_rows: bool,
    /// The payments whose commands are still running.
    pub in_progress: BTreeSet<PaymentKey>,
}

/// The recipient of an account's empty transactions. A payment to an account that delegates would run its code.
pub fn filler_recipient(account: &AccountView) -> Address {
    if account.code_hash.is_some() { Address::ZERO } else { account.address }
}

/// An event for the engine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    /// The command begins, or the polling interval has passed.
    Poll,
    /// As `Poll`, but transactions that a node lacks may be submitted again.
    Retry,
    /// The timeout has passed without progress.
    Timeout,
    /// The responses to [`Action::Observe`]. `is_complete` is false while some node may still respond.
    Observed { observations: Vec<Observation>, is_complete: bool },
    /// The responses to [`Action::Submit`]: for each transaction, the response of each node.
    Submitted(Vec<Vec<Response>>),
}

/// What the caller must do next, after it has persisted the journal's changes.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Action {
    /// Query all nodes.
    Observe(Query),
    /// Submit these transactions to all nodes.
    Submit(Vec<Bytes>),
    /// Wait for a timer.
    Sleep,
    /// Report the result. With `Ok`, each request has the status that the journal gives for its payment.
    Finish(Result<(), Stop>),
}

/// The nonces whose outcomes the engine needs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Query {
    pub nonces: BTreeMap<u64, Wanted>,
    /// True if the engine may have to choose a nonce.
    pub needs_free_nonce: bool,
}

/// What helps a node to find the outcome of one nonce.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Wanted {
    /// The transactions that are known to have this nonce.
    pub ids: Vec<TransactionId>,
    /// True if all these transactions only transfer coins, so that their receipts add nothing to the account's history.
    pub is_plain: bool,
    /// The lookup may be skipped until the block at this height is settled.
    pub skip_until_settled: Option<Height>,
    /// The lowest height at which one of the transactions expires.
    pub valid_until: Option<Height>,
    /// True if one of the transactions expires with its epoch.
    pub has_committee_change: bool,
}

/// One node's view of the account. Under a committee, the light client has proven every field that is not called a claim.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Observation {
    /// The height that the node claims.
    pub height: Height,
    /// All nonces below this one are used.
    pub nonce: u64,
    /// The first nonce that the node claims to have neither in a block nor in its mempool.
    pub pending_nonce: u64,
    /// The nonces of pending transactions with valid signatures.
    pub pending: BTreeSet<u64>,
    /// True if the node claims nonces that it cannot prove at the moment.
    pub has_unproven_nonces: bool,
    /// The transactions that used the nonces of the query.
    pub inclusions: BTreeMap<u64, Inclusion>,
    /// The used nonces of the query whose transactions the node does not show.
    pub hidden: BTreeSet<u64>,
    /// The height up to which the node claims to have pruned its blocks.
    pub pruned_height: Height,
    /// The account in a settled block, if a transaction of the query may have expired.
    pub settled: Option<SettledAccount>,
}

/// The account's nonce in a settled block.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct SettledAccount {
    pub height: Height,
    pub nonce: u64,
    /// All epochs below this one had ended at that height.
    pub epoch: u64,
}

/// One node's response to one transaction. The node's own words never reach the engine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Response {
    Accepted,
    Rejected(ErrorCode),
    /// The transaction did not reach the node.
    Unreachable,
    /// The transaction may have reached the node.
    Silent,
}

/// Why a command ends before its requests have reached the stage that it waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Stop {
    /// A transaction must be signed, and the engine has no key.
    NeedsKey,
    /// The command of an equal payment is still running.
    InProgress(PaymentKey),
    /// The reference belongs to a different payment.
    ReferenceTaken,
    /// All nodes rejected the transaction at this position of the last submission.
    Rejected { payment: PaymentKey, id: TransactionId, position: usize },
    /// All nodes rejected the transaction of an earlier payment, which must execute first. Nothing was signed.
    Blocked { id: TransactionId, position: usize },
    /// The payment was executed before its cancellation.
    TooLate,
    /// The timeout has passed while the request with this index was waiting.
    TimedOut { request: usize },
}

/// Something that the user should know about a payment.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Notice {
    /// The command continues an earlier payment instead of making a new one.
    Resumed(PaymentKey),
    /// The command has taken over a rejected or abandoned payment, which belonged to this run.
    TakenOver { payment: PaymentKey, run: Option<String> },
    /// The command makes a new payment, although this equal one is unresolved.
    EqualPending(PaymentKey),
    /// The command fills a gap below its payment with an empty transaction.
    Filled,
    /// An earlier payment was submitted again.
    Resubmitted(PaymentKey),
    /// An earlier payment can no longer execute.
    NotMade(PaymentKey),
    /// A reorganisation has dropped the block of a payment.
    Dropped(PaymentKey),
}
