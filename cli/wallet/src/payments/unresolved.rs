//! Lists the payments that need attention, and records the user's decisions about them.

use serde::Serialize;
use synod_api::codes;
use synod_client::failure::Failure;
use synod_types::{Address, Height, TransactionId, U256, UnixMillis};

use super::error::PaymentError;
use super::journal::{Decision, Journal};
use super::payer::Payer;
use super::record::{Ending, Obligation, Payment, PaymentKey, PaymentRef, Slot, Status};
use crate::text::in_quotes;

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
    /// For an ambiguous payment, the transaction that used its nonce. That transaction has the same
    /// recipient, value and data, but was signed outside this wallet or under another name.
    pub other: Option<TransactionId>,
    /// The height of the block with the `other` transaction.
    pub other_height: Option<Height>,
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
    /// The payment's nonce was used by a transaction that has the same recipient, value and data, but was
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

impl Payer<'_> {
    /// Returns the payments that need attention, in nonce order. The caller should synchronise first.
    pub fn unresolved(&self) -> Vec<UnresolvedPayment> {
        self.journal().listed().map(|payment| describe(self.journal(), payment)).collect()
    }

    /// Records one decision for all rows of a run that need it. Returns their states from before the decision.
    pub fn resolve_run(
        &mut self,
        run: &str,
        decision: Decision,
    ) -> Result<Vec<UnresolvedPayment>, PaymentError> {
        self.synchronise()?;
        let name = self.store.run_named(run)?.unwrap_or_default();
        self.store.load_stopped_run(&name, None)?;
        if decision == Decision::Paid {
            demand_one_sequence(self.journal(), run)?;
        }
        let resolved = self.store.update(|journal| {
            let rows: Vec<_> = journal
                .slots()
                .flat_map(Slot::keys)
                .filter(|key| journal.payment(*key).is_in_run(run))
                .collect();
            let mut resolved = Vec::new();
            for key in rows {
                if decision == Decision::Paid
                    && journal.is_in_stopped_run(key)
                    && journal.status(key).is_paid()
                {
                    journal.edit_payment(key, Payment::expect_report);
                }
                let before = describe(journal, PaymentRef::Signed(key));
                if journal.resolve(key, decision) {
                    resolved.push(before);
                }
            }
            resolved
        })?;
        if resolved.is_empty() {
            return Err(Failure::usage(
                codes::NOTHING_TO_RESOLVE,
                format!("no row of run {} needs this decision", in_quotes(run)),
            )
            .into());
        }
        Ok(resolved)
    }

    /// Records the user's decision on whether the payment with transaction `id` was made. Returns the
    /// payment's state from before the decision.
    pub fn resolve(
        &mut self,
        id: TransactionId,
        decision: Decision,
    ) -> Result<UnresolvedPayment, PaymentError> {
        self.synchronise()?;
        let key = match find(self.journal(), id).ok_or_else(|| not_found(id))? {
            PaymentRef::Signed(key) => key,
            PaymentRef::Unsigned(_) => return Err(needs_no_decision(id, Status::Unpaid)),
        };
        let payment = describe(self.journal(), PaymentRef::Signed(key));
        if decision == Decision::NotPaid && self.engine().is_out_of_reach(key) {
            self.store.update(|journal| {
                journal.give_up(PaymentRef::Signed(key));
                journal.end(key, Ending::Withdrawn);
            })?;
            return Ok(payment);
        }
        if self.store.update(|journal| journal.resolve(key, decision))? {
            return Ok(payment);
        }
        Err(needs_no_decision(id, self.journal().status(key)))
    }
}

/// Fails unless the salvaged transactions that a run's rows equal follow each other as those rows do. If the run
/// was paid only in part, its other rows equal the transactions of an earlier month.
fn demand_one_sequence(journal: &Journal, run: &str) -> Result<(), Failure> {
    let has_salvaged_twin = |key: &PaymentKey| {
        journal.twin_that_executed(*key).is_some_and(|twin| journal.payment(twin).is_salvaged)
    };
    let rows: Vec<_> = journal
        .unresolved()
        .filter(|key| journal.payment(*key).is_in_run(run))
        .filter(has_salvaged_twin)
        .collect();
    let number = |key: PaymentKey| journal.payment(key).origin.as_ref().and_then(|origin| origin.row);
    if rows.windows(2).all(|pair| pair[0].nonce + 1 == pair[1].nonce && number(pair[0]) < number(pair[1])) {
        return Ok(());
    }
    Err(Failure::failed(
        codes::MIXED_ROWS,
        "the rows must be decided one by one, because their equal transactions may come from different runs",
    ))
}

fn needs_no_decision(id: TransactionId, status: Status) -> PaymentError {
    let message = format!("the payment needs no decision, because it is {}: {id}", status.word());
    Failure::usage(codes::NOTHING_TO_RESOLVE, message).into()
}

/// Finds the payment that the equal transaction `id` has made ambiguous, or else the payment with that id.
fn find(journal: &Journal, id: TransactionId) -> Option<PaymentRef> {
    let is_ambiguous =
        |key: &PaymentKey| matches!(journal.status(*key), Status::Ambiguous(other) if other.id == id);
    journal.unresolved().find(is_ambiguous).map(PaymentRef::Signed).or_else(|| journal.locate(id))
}

/// Builds the error for a transaction id that matches none of the wallet's unresolved payments.
pub fn not_found(id: TransactionId) -> Failure {
    Failure::failed(
        codes::UNKNOWN_TRANSACTION,
        format!("this wallet has no unresolved payment with the transaction {id}"),
    )
}

pub(super) fn describe(journal: &Journal, listed: PaymentRef) -> UnresolvedPayment {
    let payment = journal.record(listed);
    let key = if let PaymentRef::Signed(key) = listed { Some(key) } else { None };
    let sent = payment.call.amount_sent();
    let (state, other) = match journal.status_of(listed) {
        Status::Ambiguous(other) => (PaymentState::Ambiguous, Some(other)),
        Status::Unknown => (PaymentState::Unknown, None),
        Status::Unpaid => (PaymentState::Unpaid, None),
        Status::Failed(_) if payment.is_wanted() => (PaymentState::Unpaid, None),
        Status::Pending | Status::Failed(_) if payment.obligation == Obligation::GivenUp => {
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
        row: payment.origin.as_ref().and_then(|origin| origin.row).filter(|_| payment.is_row()),
        reference: payment.origin.as_ref().map(|origin| origin.run.clone()),
        to: payment.call.to.map(|_| sent.to),
        token: sent.token,
        amount: sent.amount,
        created_at: payment.created_at,
        state,
        other: other.map(|other| other.id),
        other_height: other.map(|other| other.height),
    }
}
