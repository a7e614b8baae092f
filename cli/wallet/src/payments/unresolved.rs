//! Lists the payments that need attention.

use std::cell::LazyCell;

use serde::Serialize;
use synod_api::codes;
use synod_client::failure::Failure;
use synod_types::{Address, Height, TransactionId, U256, UnixMillis};

use super::equality::{EqualPayments, EqualTransaction};
use super::journal::Journal;
use super::payer::Payer;
use super::record::{Obligation, PaymentKey, PaymentRef, Status};

/// A payment that is still owed, or whose outcome is undetermined or has not yet been shown to the user.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct UnresolvedPayment {
    /// The id of the payment's transaction. If nothing was signed, only this wallet knows the id.
    pub id: TransactionId,
    /// The account nonce with which the payment was signed, or `u64::MAX` if it has none yet.
    pub nonce: u64,
    /// The payment's idempotency key or, for a row of a payment list, the name of its batch (run).
    pub reference: Option<String>,
    /// The number of the row in its file, if the payment is a row of a list.
    pub row: Option<usize>,
    /// The recipient, or the contract that is called; `None` for the creation of a contract.
    pub to: Option<Address>,
    /// The token's contract; `None` for SYN.
    pub token: Option<Address>,
    /// The amount, in wei or in the token's smallest unit.
    pub amount: U256,
    /// When the payment was first recorded.
    pub created_at: UnixMillis,
    /// Why the payment is unresolved.
    pub state: PaymentState,
    /// For an ambiguous payment, the newest transaction that may have made it. That transaction has the same
    /// recipient, value and data, but was signed outside this wallet or under another name.
    pub other: Option<TransactionId>,
    /// The height of the block with the `other` transaction.
    pub other_height: Option<Height>,
    /// The time of that block.
    #[doc(hidden)]
    pub other_time: Option<UnixMillis>,
    /// For an ambiguous payment, the transactions that may have made it, newest first.
    #[doc(hidden)]
    pub equal: Vec<EqualTransaction>,
    #[doc(hidden)]
    pub circumstance: Option<Circumstance>,
}

/// A fact about a payment that changes the advice for its state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Circumstance {
    /// The payment is still wanted, but an unsettled block holds its failure, or another transaction with its nonce.
    Unsettled,
    /// The transaction has succeeded although another one has taken its place.
    Duplicate,
    /// Another transaction stands for the payment, but this one can still execute.
    Needless,
}

/// Why a payment is unresolved.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum PaymentState {
    /// The payment is signed, and may still be included in a block.
    Pending,
    /// The nodes rejected the payment. It may still be executed, because a node may have kept the signed
    /// transaction.
    Rejected,
    /// A successful transaction has the same recipient, value and data, but was
    /// signed outside this wallet or under another name. The user must decide whether it counts as this payment.
    Ambiguous,
    /// The payment's nonce has been used, but no node returns the transaction that used it, for example
    /// because the block was pruned.
    Unknown,
    /// The payment's transaction is in a block, but the user has not been shown the receipt yet.
    Unreported,
    /// The payment is still owed, but has no transaction that can succeed.
    Unpaid,
    /// A rollback of the network has removed the payment from the chain. It keeps its nonce.
    Lost,
    /// The payment was given up, but can still execute until another transaction with its nonce is final.
    Cancelling,
}

impl Journal {
    /// Returns the payments that need attention, in nonce order.
    pub(super) fn unresolved_payments(&self) -> Vec<UnresolvedPayment> {
        let successes = LazyCell::new(|| EqualPayments::successes(self));
        let mut payments = Vec::new();
        for listed in self.needing_attention() {
            let mut payment = describe(self, listed);
            let record = self.record(listed);
            // An equal success says nothing about a payment that is still on its way.
            if matches!(payment.state, PaymentState::Unpaid | PaymentState::Rejected | PaymentState::Lost) {
                payment.equal = successes.may_have_made(record);
            }
            match payment.equal.first().copied() {
                Some(newest) => {
                    payment.state = PaymentState::Ambiguous;
                    payment.set_other(newest);
                }
                // The record only awaited a decision, which it no longer needs.
                None if self.is_unconfirmed(listed) => continue,
                None => {}
            }
            payments.push(payment);
        }
        payments
    }
}

impl UnresolvedPayment {
    pub(super) fn set_other(&mut self, other: EqualTransaction) {
        self.other = Some(other.id);
        self.other_height = Some(other.height);
        self.other_time = Some(other.time);
    }
}

impl Payer<'_> {
    /// Returns the payments that need attention, in nonce order. The caller should synchronise first.
    pub fn unresolved(&self) -> Vec<UnresolvedPayment> {
        self.journal().unresolved_payments()
    }
}

/// Builds the error for a transaction id that matches none of the wallet's unresolved payments.
pub fn not_found_error(id: TransactionId) -> Failure {
    Failure::failed(
        codes::UNKNOWN_TRANSACTION,
        format!("this wallet has no unresolved payment with the transaction {id}"),
    )
}

pub(super) fn describe(journal: &Journal, listed: PaymentRef) -> UnresolvedPayment {
    let payment = journal.record(listed);
    let key = listed.key();
    let sent = payment.call.amount_sent();
    let (state, other) = match journal.status_of(listed) {
        Status::Ambiguous(other) => (PaymentState::Ambiguous, Some(other)),
        Status::Unknown => (PaymentState::Unknown, None),
        Status::Unpaid => (PaymentState::Unpaid, None),
        Status::Failed(_) if payment.is_wanted() => (PaymentState::Unpaid, None),
        Status::Pending if journal.is_debt(listed) => (PaymentState::Unpaid, None),
        Status::Pending | Status::Failed(_)
            if payment.obligation == Obligation::GivenUp || payment.is_superseded =>
        {
            (PaymentState::Cancelling, None)
        }
        Status::Pending if payment.is_lost => (PaymentState::Lost, None),
        Status::Pending if key.is_some_and(|key| journal.latest_attempt(key).is_rejected) => {
            (PaymentState::Rejected, None)
        }
        Status::Pending => (PaymentState::Pending, None),
        _ => (PaymentState::Unreported, None),
    };
    UnresolvedPayment {
        id: journal.id_of(listed),
        nonce: key.map_or(u64::MAX, |key| key.nonce),
        row: match &payment.origin {
            Some(origin) if payment.is_row() => origin.row,
            _ => None,
        },
        reference: payment.origin.as_ref().map(|origin| origin.run.clone()),
        to: payment.call.to.map(|_| sent.to),
        token: sent.token,
        amount: sent.amount,
        created_at: payment.created_at,
        state,
        other: other.map(|other| other.id),
        other_height: other.map(|other| other.height),
        other_time: other.and_then(|other| other.block_time),
        equal: Vec::new(),
        circumstance: key.and_then(|key| circumstance(journal, key)),
    }
}

fn circumstance(journal: &Journal, key: PaymentKey) -> Option<Circumstance> {
    let payment = journal.payment(key);
    if payment.is_superseded {
        return Some(if journal.is_duplicate(key) {
            Circumstance::Duplicate
        } else {
            Circumstance::Needless
        });
    }
    let has_ended = journal.slot_of(key).inclusion.is_some() && journal.status(key).may_be_given_up();
    let must_wait = has_ended && payment.is_wanted() && !journal.allows_retry(PaymentRef::Signed(key));
    must_wait.then_some(Circumstance::Unsettled)
}
