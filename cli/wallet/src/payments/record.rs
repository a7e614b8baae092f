//! The records of the payment journal.
//!
//! The chain executes one transaction for each nonce, so the journal keeps one [`Slot`] for each nonce. A [`Payment`] stays in its
//! slot for ever. Its [`Status`] is never stored: [`Slot::status`] derives it from the transaction that used the nonce.
//! If a payment is still owed after its nonce is lost, a new record in another slot *supersedes* it.
//!
//! One atomic write moves a debt to its new record. A record also names its run, so one write stores both a
//! row's nonce and the run that paid it. Whether the results were shown is stored once for the run, which
//! saves a write for each row.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};
use synod_api::types::{TransactionView, text};
use synod_types::committee::{COMMITTEE_ADDRESS, SignedChange};
use synod_types::hash::sha256;
use synod_types::{Address, B256, BlockHash, Bytes, Gas, Height, TransactionId, U256, UnixMillis};

use super::fees::Fees;
use super::mutants::{Mutant, is_broken};
use super::tag::Tag;
use crate::tokens::Token;
use crate::tokens::asset::{self, Transfer};
use crate::tokens::effect::Effect;

/// Everything that the wallet knows about one nonce of an account.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Slot {
    pub nonce: u64,
    /// The payments that were signed with this nonce, such as a payment and its cancellation. At most one of
    /// them can execute.
    pub payments: Vec<Payment>,
    /// All transactions recorded for this nonce, including fee bumps, oldest first.
    pub attempts: Vec<Attempt>,
    /// The transaction that the chain executed with this nonce, if known. It may have been signed outside
    /// this wallet.
    #[serde(default, skip_serializing_if = "is_default")]
    pub inclusion: Option<Inclusion>,
    /// True if the nonce was used on an earlier network, whose state this network has carried over. No node
    /// can show its transaction.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_carried_over: bool,
}

/// Identifies a payment in the journal by its nonce and its index among the payments with that nonce.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PaymentKey {
    pub nonce: u64,
    pub index: usize,
}

/// Identifies a payment whether or not it has a nonce.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PaymentRef {
    Signed(PaymentKey),
    /// The serial number of an owed payment without a nonce, such as a row that its list has not reached.
    Unsigned(u64),
}

/// The journal's record of a payment that the user requested. A payment always keeps the same nonce, but can
/// have several transactions, such as fee bumps.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Payment {
    pub call: Call,
    /// Earlier versions of this payment that were signed with a different recipient, value or data. For
    /// example, repeating a "send all" command changes the amount if the balance has changed.
    #[serde(default, skip_serializing_if = "is_default")]
    pub earlier_calls: Vec<Call>,
    /// The payment list or idempotency key under which the payment was made, if any.
    #[serde(default, skip_serializing_if = "is_default")]
    pub origin: Option<Origin>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub note: String,
    /// What the payment's list calls the recipient. Statements show this name, but it never identifies a row.
    #[serde(default, skip_serializing_if = "is_default")]
    pub recipient_name: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub purpose: Option<Purpose>,
    pub created_at: UnixMillis,
    /// For a row, the time of its first record, if an earlier command made that record.
    #[serde(default, skip_serializing_if = "is_default")]
    pub first_created_at: Option<UnixMillis>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub reporting: Reporting,
    #[serde(default, skip_serializing_if = "is_default")]
    pub ending: Option<Ending>,
    /// The id of an identical transaction that was signed elsewhere and used this payment's nonce. Set when
    /// the user declares that it was a separate payment, so this one is still owed.
    #[serde(default, skip_serializing_if = "is_default")]
    pub disowned: Option<TransactionId>,
    /// True if the user has asked to pay this list row again (`--again`). This payment then no longer causes
    /// the row to be skipped as already paid.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_repeated: bool,
    /// True if this payment did not succeed, and was retried as a later payment.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_superseded: bool,
    /// True for a pending list payment that was imported from an older Synod release. Those releases did not
    /// record rejections, so the nodes may have rejected the payment.
    #[serde(default, skip_serializing_if = "is_default")]
    pub may_be_rejected: bool,
    /// True if the nodes rejected the payment, and the user then resubmitted it or raised its fee. It still
    /// counts as rejected until the user has seen another result.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_revived: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub obligation: Obligation,
    /// True if this payment joined the nonce of an earlier, equal payment, because both may be the same debt.
    /// If the earlier payment executes, the user must decide.
    #[serde(default, skip_serializing_if = "is_default")]
    pub shares_nonce: bool,
    /// The transaction of an earlier payment with the same nonce, which the user has declared to be this
    /// payment, too.
    #[serde(default, skip_serializing_if = "is_default")]
    pub assigned: Option<TransactionId>,
    /// True if a rollback has removed the payment from the chain, and it has not been signed again.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_lost: bool,
    /// True if the payment's name is unknown, because this wallet has not signed its first transaction.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_salvaged: bool,
    /// True if the wallet has found the payment by itself, when it looked for a name on the chain or in a mempool.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_fetched: bool,
    /// True if the payment has no name, and has superseded an equal one.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_plain_retry: bool,
    /// Set if the payment got a new nonce while a reorganisation could still revive one of its transactions.
    #[serde(default, skip_serializing_if = "is_default")]
    pub early_retry: Option<EarlyRetry>,
    /// The nonces of the salvaged transactions that, according to the user, have not made this payment.
    #[serde(default, skip_serializing_if = "is_default")]
    pub ruled_out: Option<RangeInclusive<u64>>,
}

/// Links the records of a payment that was retried before its block was settled.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct EarlyRetry {
    /// The nonce of the payment's first record, and its index among the payments with that nonce.
    pub first_nonce: u64,
    pub first_index: usize,
    /// True for the record that was created last.
    pub is_latest: bool,
}

/// Whether the user still wants a payment that has not succeeded. This is independent of the payment's nonce.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Obligation {
    /// The record ends with its nonce. This holds for empty transactions, committee changes, transactions that
    /// were signed elsewhere, and payments that an earlier release has closed.
    #[default]
    Untracked,
    /// The payment is listed until it is paid.
    Owed,
    /// The user has cancelled or replaced the payment. Its transactions may still be able to execute.
    GivenUp,
}

/// A transaction's recipient, value and call data. Two payments count as equal if these three fields match.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Call {
    /// The recipient; `None` creates a contract.
    pub to: Option<Address>,
    #[serde(with = "text")]
    pub value: U256,
    #[serde(default, skip_serializing_if = "is_default")]
    pub data: Bytes,
}

/// Identifies the run (named execution of a payment list) and the row that a payment comes from. A single
/// payment with an idempotency key is stored as a one-row run that is named after the key.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Origin {
    /// The name of this execution of the payment list, or the idempotency key of a single payment.
    pub run: String,
    /// A digest of the payment list's file name and rows. Empty for a single payment.
    pub list: String,
    /// The payment's row number in the payment list's file.
    pub row: Option<usize>,
    /// The start time of the wallet command that created the payment.
    pub time: Option<UnixMillis>,
}

/// Identifies a payment by the command that requested it, so that a repeated command is recognised even if it
/// would build a different transaction. For example, "send all" computes a different amount once the first
/// transaction has executed.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Purpose {
    /// The arguments of the command that requested the payment, in a canonical form for comparison.
    pub request: String,
    /// A human-readable description of what the transaction does.
    pub action: String,
}

/// Tracks whether the user has been shown a payment's result. This determines whether a repeated command
/// resumes the payment or makes a new one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reporting {
    /// The payment is resumed only through its payment list or its idempotency key, and not by a plain
    /// request for an identical payment.
    #[default]
    ByName,
    /// The user has not seen the payment's result yet. A request for an identical payment, without an
    /// idempotency key, resumes this one.
    Awaited,
    /// The payment was imported from an older release that did not record whether the user saw the result. A
    /// repeated command resumes the payment only until it is in a block.
    AwaitedWhilePending,
    /// A wallet command has shown the payment's result to the user.
    Reported,
    /// The user has not seen the result of this payment with a reference, or the last reported result is out of date,
    /// for example because a reorganisation has dropped it. An equal plain request stops until the user has seen
    /// the outcome.
    OutcomeDue,
}

/// The reason why the wallet closed a payment without seeing which transaction, if any, used its nonce.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Ending {
    /// All transactions signed for the payment expired while its nonce was still unused.
    Expired,
    /// The wallet no longer expects these transactions to execute. For example, the user declared it
    /// unpaid, or the user's trusted proof-of-work nodes rejected it.
    Withdrawn,
    /// The payment is assumed to have been made: its nonce is used, but the block that would prove it has
    /// been pruned.
    AssumedPaid,
}

/// A transaction that was signed for a payment.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Attempt {
    /// The index in `Slot::payments` of the payment for which this transaction was signed.
    pub payment: usize,
    pub id: TransactionId,
    pub fees: Fees,
    /// The signed transaction's bytes, kept so that later commands can resubmit it. They are not kept for a
    /// row of a payment list, because the user may delete the row and then no longer wants it paid.
    #[serde(default, skip_serializing_if = "is_default")]
    pub raw: Option<Bytes>,
    /// True if the nodes rejected the transaction. It can still execute, because a node may have kept the bytes.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_rejected: bool,
}

/// The journal's record of an executed transaction: its block, fee and result.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Inclusion {
    pub id: TransactionId,
    /// A hash of the transaction's recipient, value and call data.
    pub call: B256,
    pub height: Height,
    #[serde(default, skip_serializing_if = "is_default")]
    pub block_hash: Option<BlockHash>,
    /// The time of the block. Releases up to 0.7.0 do not record it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub block_time: Option<UnixMillis>,
    #[serde(with = "text")]
    pub fee: U256,
    #[serde(default, skip_serializing_if = "is_default")]
    pub gas_used: Option<u64>,
    pub succeeded: bool,
    /// True if the transaction's block is irreversible: certified by the committee or, under proof of work,
    /// buried deeply enough.
    pub settled: bool,
    /// For a token transfer, whether tokens reached the recipient, and how many.
    #[serde(default, skip_serializing_if = "is_default")]
    pub effect: Option<Effect>,
    /// True if the light client has verified the transaction and its receipt against a finality certificate.
    pub checked: bool,
}

/// The status of a payment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Status {
    /// The payment was not made and is not pending. Either no transaction was signed for it, or its
    /// transactions provably cannot execute.
    Unpaid,
    /// The payment is signed, and may still be included in a block.
    Pending,
    /// A transaction that was signed for this payment was executed successfully.
    Paid(Inclusion),
    /// The payment's transaction was included in a block, but its execution failed.
    Failed(Inclusion),
    /// The transaction succeeded, but the token contract transferred no tokens. The wallet does not retry the
    /// payment.
    Unmoved(Inclusion),
    /// The transaction succeeded, but the wallet cannot tell whether the recipient received the tokens. The
    /// wallet does not retry the payment.
    Unclear(Inclusion),
    /// The payment's nonce was used by a transaction that has the same recipient, value and data, but was
    /// signed elsewhere or under another name. The wallet cannot tell whether that was a separate payment.
    Ambiguous(Inclusion),
    /// The payment's nonce has been used, but no node returns the transaction that used it, for example
    /// because the block was pruned.
    Unknown,
    /// The payment is assumed to have been made: its nonce is used, but no node has the block that would
    /// prove it.
    AssumedPaid,
}

impl Slot {
    /// Derives the status of the payment at `index` from the transaction that used its nonce, if any.
    pub fn status(&self, index: usize) -> Status {
        let payment = &self.payments[index];
        let Some(inclusion) = self.inclusion else {
            return match payment.ending {
                None if self.is_carried_over => Status::Unknown,
                None => Status::Pending,
                Some(Ending::Expired | Ending::Withdrawn) => Status::Unpaid,
                Some(Ending::AssumedPaid) => Status::AssumedPaid,
            };
        };
        let owner = self.attempt_with_id(inclusion.id).map(|attempt| attempt.payment);
        // A failure that an early retry has superseded must not hold the payment's name until it is settled.
        let is_closed =
            payment.is_superseded && payment.ending == Some(Ending::Withdrawn) && !inclusion.succeeded;
        if !is_closed && (owner == Some(index) || payment.assigned == Some(inclusion.id)) {
            return inclusion.status();
        }
        if matches!(payment.ending, Some(Ending::Expired | Ending::Withdrawn)) {
            return Status::Unpaid;
        }
        // Fetching a transaction does not show that it was a separate payment, unless it has another reference's tag.
        let is_from_elsewhere = owner.is_none_or(|owner| {
            let tags = self.tag_of(owner).zip(self.tag_of(index));
            owner > index && self.payments[owner].is_fetched && tags.is_none_or(|(other, own)| other == own)
        });
        let may_be_fee_bump = is_from_elsewhere
            && inclusion.succeeded
            && payment.disowned != Some(inclusion.id)
            && payment
                .earlier_calls
                .iter()
                .chain([&payment.call])
                .any(|call| call.digest() == inclusion.call);
        if may_be_fee_bump && is_broken(Mutant::EqualTransactionIsOwn) {
            return inclusion.status();
        }
        // Calling this payment unpaid could pay it twice, and calling it paid could leave a debt open. Only
        // the user knows whether the equal transaction was the same payment.
        if may_be_fee_bump && !is_broken(Mutant::EqualTransactionFreesNonce) {
            return Status::Ambiguous(inclusion);
        }
        let may_be_same_debt = payment.shares_nonce
            && inclusion.succeeded
            && payment.disowned != Some(inclusion.id)
            && owner.is_some_and(|owner| owner < index && self.payments[owner].is_duplicate_of(payment));
        if may_be_same_debt && is_broken(Mutant::NewNameTakesReceipt) {
            return inclusion.status();
        }
        if may_be_same_debt {
            return Status::Ambiguous(inclusion);
        }
        // A reorganisation can still bring the payment back until the other transaction is settled.
        if inclusion.settled || is_broken(Mutant::UnsettledBlockFreesNonce) {
            Status::Unpaid
        } else {
            Status::Pending
        }
    }

    /// Returns true if the payment at `index` is still owed, or if its outcome is undetermined or must still
    /// be shown to the user.
    pub fn is_unresolved(&self, index: usize) -> bool {
        let payment = &self.payments[index];
        match self.status(index) {
            Status::Unpaid | Status::Failed(_) if payment.is_wanted() => {
                !is_broken(Mutant::DebtEndsWithNonce)
            }
            Status::Unpaid => false,
            Status::Failed(own) if own.settled && payment.obligation != Obligation::Untracked => false,
            // The user saw a rejection, and may have retried the payment since. A late report of its failure
            // would be misleading.
            Status::Failed(own) if own.settled && self.is_rejected(index) => false,
            Status::AssumedPaid => payment.reporting == Reporting::Awaited,
            Status::Pending | Status::Unknown => true,
            Status::Ambiguous(_) => payment.is_wanted() || !payment.is_reported_one_off_payment(),
            _ => {
                matches!(payment.reporting, Reporting::Awaited | Reporting::OutcomeDue)
                    || self.is_rejected(index)
            }
        }
    }

    /// Returns true if the wallet must keep tracking this nonce: one of its payments is unresolved, or a
    /// reorganisation could still undo its transaction. Such records are loaded whenever the journal is
    /// opened.
    pub fn is_open(&self) -> bool {
        let is_unsettled = match self.inclusion {
            Some(inclusion) => !inclusion.settled,
            None => !self.is_carried_over && self.payments.iter().any(Payment::may_be_revived),
        };
        is_unsettled || (0..self.payments.len()).any(|index| self.is_unresolved(index))
    }

    /// Returns true if the slot has a receipt from an irreversible block of this network.
    pub(super) fn has_settled_receipt(&self) -> bool {
        !self.is_carried_over && self.inclusion.is_some_and(|inclusion| inclusion.settled)
    }

    /// Returns true if a payment whose name is unknown has used the nonce, or still may.
    pub(super) fn has_nameless_payment(&self) -> bool {
        self.keys().any(|key| self.payments[key.index].is_salvaged && !self.status(key.index).allows_retry())
    }

    /// Returns true if the last result that the user saw for the payment at `index` was a rejection by the
    /// nodes.
    pub fn is_rejected(&self, index: usize) -> bool {
        let payment = &self.payments[index];
        let was_rejected = payment.is_revived || self.attempts_of(index).all(|attempt| attempt.is_rejected);
        was_rejected && payment.reporting != Reporting::Reported
    }

    /// Returns the transaction that the wallet currently wants executed with this nonce: the newest one that
    /// was neither rejected nor given up.
    pub fn current_attempt(&self) -> Option<&Attempt> {
        self.attempts.iter().rfind(|attempt| {
            let payment = &self.payments[attempt.payment];
            let is_wanted = payment.ending.is_none() && payment.obligation != Obligation::GivenUp;
            is_wanted && !attempt.is_rejected && !self.is_only_observed(attempt)
        })
    }

    /// Returns true for a transaction of another machine that this wallet has recorded, but never submits.
    pub(super) fn is_only_observed(&self, attempt: &Attempt) -> bool {
        attempt.raw.is_none() && self.payments[attempt.payment].is_foreign()
    }

    /// Returns the id that stands for the payment at `index` if it has joined this nonce without a transaction.
    pub(super) fn placeholder_id(&self, index: usize) -> TransactionId {
        let payment = &self.payments[index];
        let place = [self.nonce, index as u64, payment.created_at.0].map(u64::to_be_bytes);
        TransactionId(sha256(&[b"placeholder", place.as_flattened(), payment.call.digest().as_slice()]))
    }

    /// Returns true if a transaction was signed for the payment at `index`.
    pub(super) fn has_transaction(&self, index: usize) -> bool {
        !self.payments[index].shares_nonce
            || self.attempts_of(index).any(|attempt| attempt.id != self.placeholder_id(index))
    }

    /// Marks or unmarks all transactions of the payment at `index` as rejected.
    pub(super) fn set_rejected(&mut self, index: usize, is_rejected: bool) {
        for attempt in self.attempts.iter_mut().filter(|attempt| attempt.payment == index) {
            attempt.is_rejected = is_rejected;
        }
    }

    /// Returns the transactions signed for the payment at `index`, including fee bumps, oldest first.
    pub fn attempts_of(&self, index: usize) -> impl DoubleEndedIterator<Item = &Attempt> {
        self.attempts.iter().filter(move |attempt| attempt.payment == index)
    }

    /// Returns the newest transaction signed for the payment at `index`, preferring one that the nodes have
    /// not rejected.
    pub fn latest_attempt(&self, index: usize) -> &Attempt {
        self.attempts_of(index)
            .max_by_key(|attempt| !attempt.is_rejected)
            .expect("a payment has a transaction")
    }

    /// Returns the tag of the reference for which the payment at `index` was signed, if its transactions carry one.
    pub(super) fn tag_of(&self, index: usize) -> Option<Tag> {
        self.attempts_of(index).find_map(|attempt| attempt.fees.tag())
    }

    /// Finds the transaction `id` among those recorded for this nonce.
    pub fn attempt_with_id(&self, id: TransactionId) -> Option<&Attempt> {
        self.attempts.iter().rfind(|attempt| attempt.id == id)
    }

    /// Returns the journal keys of all payments that use this nonce.
    pub fn keys(&self) -> impl DoubleEndedIterator<Item = PaymentKey> + use<> {
        let nonce = self.nonce;
        (0..self.payments.len()).map(move |index| PaymentKey { nonce, index })
    }

    /// Returns true if every recorded transaction belongs to an existing payment, and every payment has at
    /// least one transaction. The other methods of `Slot` rely on this invariant.
    pub(super) fn is_consistent(&self) -> bool {
        self.attempts.iter().all(|attempt| attempt.payment < self.payments.len())
            && (0..self.payments.len()).all(|index| self.attempts_of(index).next().is_some())
    }

    /// Adds a payment for this nonce. Every payment needs at least one transaction, so the caller must then
    /// call `add_attempt`.
    pub(super) fn add_payment(&mut self, payment: Payment) -> PaymentKey {
        self.payments.reserve_exact(1);
        self.payments.push(payment);
        PaymentKey { nonce: self.nonce, index: self.payments.len() - 1 }
    }

    /// Adds a payment that shares this nonce with an equal one, and has no transaction yet.
    pub(super) fn add_shared_payment(&mut self, payment: Payment, gas_limit: Gas) -> PaymentKey {
        let key = self.add_payment(Payment { shares_nonce: true, ..payment });
        let id = self.placeholder_id(key.index);
        let fees = Fees { gas_limit, ..Fees::default() };
        self.add_attempt(Attempt { payment: key.index, id, fees, raw: None, is_rejected: true });
        key
    }

    /// Records `attempt` as the newest transaction for this nonce, replacing any earlier record of the same
    /// attempt.
    pub(super) fn add_attempt(&mut self, attempt: Attempt) {
        self.attempts.retain(|known| known.id != attempt.id || known.payment != attempt.payment);
        self.attempts.reserve_exact(1);
        self.attempts.push(attempt);
    }
}

impl Payment {
    /// Returns true if no later command will ask for this payment's result. That is the case once the user
    /// has seen the result, unless the payment comes from a list or has an idempotency key.
    pub fn is_reported_one_off_payment(&self) -> bool {
        self.origin.is_none() && !matches!(self.reporting, Reporting::Awaited | Reporting::OutcomeDue)
    }

    /// Returns true if the user wants the payment, and no later record has superseded this one.
    pub fn is_wanted(&self) -> bool {
        self.obligation == Obligation::Owed && !self.is_superseded
    }

    /// Returns the time at which the user first asked for the payment.
    pub(super) fn requested_at(&self) -> UnixMillis {
        self.first_created_at.unwrap_or(self.created_at)
    }

    /// Returns true for a row that the user has given up, and that no later record has continued.
    pub(super) fn is_cancelled_row(&self) -> bool {
        self.is_row() && self.obligation == Obligation::GivenUp && !self.is_superseded
    }

    /// Returns true for an empty transaction that only uses up a nonce, such as a cancellation.
    pub fn is_filler(&self) -> bool {
        self.call.is_empty() && self.is_reported_one_off_payment() && !self.is_wanted()
    }

    /// Returns true for a fetched payment that belongs to none of this wallet's names. The wallet only compares requests
    /// with such a payment. It neither owes nor lists it, because another machine may still be working on it.
    pub(super) fn is_foreign(&self) -> bool {
        self.is_fetched && self.origin.is_none()
    }

    /// Returns the payment's reference, unless the payment is a row or has no name.
    pub(super) fn reference(&self) -> Option<&str> {
        let origin = self.origin.as_ref().filter(|origin| origin.is_reference())?;
        Some(&origin.run)
    }

    /// Returns true for a superseded record whose transaction could still succeed when the payment was retried.
    pub fn may_be_revived(&self) -> bool {
        self.is_superseded && self.early_retry.is_some()
    }

    /// Returns true if the user has declared that the salvaged transaction with `nonce` is another payment.
    pub(super) fn rules_out(&self, nonce: u64) -> bool {
        self.ruled_out.as_ref().is_some_and(|nonces| nonces.contains(&nonce))
    }

    /// Returns true if the user has asked to send the whole balance of SYN.
    pub fn sends_all_coins(&self) -> bool {
        let (Some(purpose), Some(to)) = (&self.purpose, self.call.to) else { return false };
        // Every salvaged transfer has this request as a guess, but has no action.
        !purpose.action.is_empty() && purpose.request == Purpose::request_for_all(None, to)
    }

    /// Returns true for a row of a list, as opposed to a plain payment or one with a reference.
    pub fn is_row(&self) -> bool {
        self.origin.as_ref().is_some_and(|origin| !origin.is_reference())
    }

    /// Starts to track the payment as owed. A committee change is exempt, because any account can submit it.
    pub(super) fn mark_owed(&mut self) {
        let is_filler = self.call.is_empty() && self.origin.is_none() && self.reporting != Reporting::Awaited;
        if self.obligation == Obligation::GivenUp || !is_filler && self.call.to != Some(COMMITTEE_ADDRESS) {
            self.obligation = Obligation::Owed;
        }
    }

    pub(super) fn give_up(&mut self) {
        self.obligation = Obligation::GivenUp;
        // If the row executes anyway, it must not disappear from the listing.
        if self.is_row() {
            self.mark_unreported();
        }
    }

    /// Notes that the user has yet to see the payment's outcome.
    pub(super) fn mark_unreported(&mut self) {
        if self.reporting != Reporting::Awaited {
            self.reporting = Reporting::OutcomeDue;
        }
    }

    /// Returns true if two payments count as duplicates: they have the same recipient, value and data, or
    /// were requested with the same command arguments.
    pub fn is_duplicate_of(&self, other: &Self) -> bool {
        match (&self.purpose, &other.purpose) {
            (Some(own), Some(theirs)) if own.request == theirs.request => true,
            _ => self.call == other.call && self.earlier_calls.is_empty(),
        }
    }

    /// Returns true if the payment belongs to the run (named execution of a payment list) called `name`,
    /// ignoring case.
    pub fn is_in_run(&self, name: &str) -> bool {
        self.origin.as_ref().is_some_and(|origin| is_same_name(&origin.run, name))
    }
}

impl Purpose {
    /// Returns the canonical request to send the whole balance of SYN or of a token.
    pub fn request_for_all(token: Option<Address>, to: Address) -> String {
        match token {
            Some(token) => format!("all of {token} to {to}"),
            None => format!("all to {to}"),
        }
    }
}

impl Origin {
    /// Returns true for a single payment with an idempotency key, as opposed to a row of a payment list.
    pub fn is_single(&self) -> bool {
        self.list.is_empty() && self.row.is_some()
    }

    /// Returns true for a reference of the CLI or of the library. The library stores its reference as the
    /// list's digest, too.
    pub fn is_reference(&self) -> bool {
        self.is_single() || self.row == Some(1) && is_same_name(&self.list, &self.run)
    }
}

impl Call {
    /// Builds a transfer with no value and no data, whose only purpose is to use up a nonce.
    pub fn empty(to: Address) -> Self {
        Self { to: Some(to), ..Self::default() }
    }

    /// Whether the call has neither a value nor data.
    pub fn is_empty(&self) -> bool {
        self.value.is_zero() && self.data.is_empty()
    }

    /// A hash of the recipient, the value and the data.
    pub fn digest(&self) -> B256 {
        let has_recipient = [u8::from(self.to.is_some())];
        sha256(&[
            &has_recipient,
            self.to.unwrap_or_default().as_slice(),
            &self.value.to_be_bytes::<32>(),
            &self.data,
        ])
    }

    /// Decodes the call as a plain coin transfer or an ERC-20 `transfer`. Returns `None` for any other call.
    pub fn transfer(&self) -> Option<Transfer> {
        let to = self.to?;
        if self.data.is_empty() {
            return Some(Transfer { token: None, to, amount: self.value });
        }
        if !self.value.is_zero() {
            return None;
        }
        let (holder, amount) = Token::decode_transfer(&self.data)?;
        Some(Transfer { token: Some(to), to: holder, amount })
    }

    /// Returns the asset, recipient and amount that the call sends. A contract call other than an ERC-20
    /// `transfer` counts as sending its coin value to the contract.
    pub fn amount_sent(&self) -> Transfer {
        self.transfer().unwrap_or(Transfer {
            token: None,
            to: self.to.unwrap_or_default(),
            amount: self.value,
        })
    }

    /// Decodes the call as a signed change to the validator committee. Returns `None` for any other call.
    pub fn committee_change(&self) -> Option<SignedChange> {
        if self.to != Some(COMMITTEE_ADDRESS) {
            return None;
        }
        SignedChange::from_bytes(&self.data).ok()
    }
}

impl From<&TransactionView> for Call {
    fn from(transaction: &TransactionView) -> Self {
        Self { to: transaction.to, value: transaction.value, data: transaction.data.clone() }
    }
}

impl From<Transfer> for Call {
    fn from(transfer: Transfer) -> Self {
        let (to, value, data) = asset::call(transfer.token, transfer.to, transfer.amount);
        Self { to: Some(to), value, data }
    }
}

impl Inclusion {
    /// Returns true if the transaction `id`, in the given block, is the one that this record describes.
    pub(super) fn is_at(&self, id: TransactionId, height: Height, block_hash: Option<BlockHash>) -> bool {
        let has_same_hash = self.block_hash.zip(block_hash).is_none_or(|(own, other)| own == other);
        self.id == id && self.height == height && has_same_hash
    }

    /// Returns the amount that the recipient of a token transfer received, if tokens are known to have
    /// arrived.
    pub fn tokens_received(self) -> Option<U256> {
        if let Some(Effect::Arrived(amount)) = self.effect { Some(amount) } else { None }
    }

    /// Converts this transaction's execution result into the status of the payment for which it was signed.
    fn status(self) -> Status {
        match self.effect {
            _ if !self.succeeded => Status::Failed(self),
            None | Some(Effect::Arrived(_)) => Status::Paid(self),
            Some(Effect::Nothing) => Status::Unmoved(self),
            Some(Effect::Unclear) => Status::Unclear(self),
        }
    }
}

impl Status {
    /// Returns the block and execution result of the payment's transaction, if it has been included in a
    /// block.
    pub fn inclusion(self) -> Option<Inclusion> {
        match self {
            Self::Paid(own) | Self::Failed(own) | Self::Unmoved(own) | Self::Unclear(own) => Some(own),
            Self::Unpaid | Self::Pending | Self::Ambiguous(_) | Self::Unknown | Self::AssumedPaid => None,
        }
    }

    /// Returns true if the payment succeeded, or is assumed to have succeeded.
    pub fn is_paid(self) -> bool {
        matches!(self, Self::Paid(_) | Self::AssumedPaid)
    }

    /// Returns true if a block holds the payment's transaction, and it did not fail. It may have moved no tokens.
    pub fn has_succeeded(self) -> bool {
        self.inclusion().is_some_and(|inclusion| inclusion.succeeded)
    }

    /// Returns true if the payment definitely did not succeed and never will, so that it is safe to retry
    /// with a new nonce.
    pub fn allows_retry(self) -> bool {
        match self {
            Self::Unpaid => true,
            // A reorganisation can execute the failed transaction again, with success. A retry would then pay
            // twice.
            Self::Failed(inclusion) => inclusion.settled || is_broken(Mutant::UnsettledFailureFreesNonce),
            _ => false,
        }
    }

    /// Returns true if the user can still cancel the payment, because nothing suggests that it was made.
    pub fn may_be_given_up(self) -> bool {
        matches!(self, Self::Pending | Self::Unpaid | Self::Failed(_))
    }

    /// Returns the label for this status in a payment list's results, such as `paid` or `failed`.
    pub fn label(self) -> &'static str {
        match self {
            Self::Unpaid => "unpaid",
            Self::Pending => "pending",
            Self::Paid(_) | Self::AssumedPaid => "paid",
            Self::Failed(_) | Self::Unmoved(_) => "failed",
            Self::Unclear(_) => "unclear",
            Self::Ambiguous(_) => "ambiguous",
            Self::Unknown => "unknown",
        }
    }
}

/// Compares two names of payment batches (runs), ignoring case.
pub fn is_same_name(one: &str, other: &str) -> bool {
    one == other || one.to_lowercase() == other.to_lowercase()
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
