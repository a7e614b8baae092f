//! Lists the payments that need attention, and records the user's decisions about them.

use serde::Serialize;
use synod_api::codes;
use synod_client::failure::Failure;
use synod_types::{Address, Height, TransactionId, U256, UnixMillis};

use super::error::PaymentError;
use super::journal::{Decision, Journal};
use super::payer::Payer;
use super::record::{Ending, Obligation, Payment, PaymentKey, PaymentRef, Slot, Status};
use super::salvaged::{EqualTransaction, SalvagedPayments};
use crate::text::escape_and_quote;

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
    /// For an ambiguous payment, the salvaged transactions that may have made it, newest first.
    #[doc(hidden)]
    pub equal: Vec<EqualTransaction>,
    #[doc(hidden)]
    pub circumstance: Option<Circumstance>,
}

/// A fact about a payment that changes the advice for its state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Circumstance {
    /// The payment is still wanted, but an unsettled block holds its failure, or another transaction with its nonce.
    Unsettled { may_retry_now: bool },
    /// The transaction has succeeded in addition to its early retry.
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

impl Journal {
    /// Returns the payments that need attention, in nonce order.
    pub(super) fn unresolved_payments(&self) -> Vec<UnresolvedPayment> {
        let salvaged = SalvagedPayments::of(self);
        let with_equal = |payment| match payment {
            PaymentRef::Signed(key) => {
                UnresolvedPayment { equal: salvaged.equal_to(self, key), ..describe(self, payment) }
            }
            PaymentRef::Unsigned(_) => describe(self, payment),
        };
        self.needing_attention().map(with_equal).collect()
    }
}

impl Payer<'_> {
    /// Returns the payments that need attention, in nonce order. The caller should synchronise first.
    pub fn unresolved(&self) -> Vec<UnresolvedPayment> {
        self.journal().unresolved_payments()
    }

    /// Records one decision for all rows of a run that need it. Returns their states from before the decision.
    pub fn resolve_run(
        &mut self,
        run: &str,
        decision: Decision,
    ) -> Result<Vec<UnresolvedPayment>, PaymentError> {
        self.synchronise()?;
        let rows = self.store.unfinished_rows(run)?;
        if decision == Decision::Paid && !self.journal().undecided_rows_match_consecutive_nonces(run) {
            let message = "the rows must be decided one by one, because their equal transactions may come from different runs";
            return Err(Failure::failed(codes::MIXED_ROWS, message).into());
        }
        let resolved = self.store.update(|journal| {
            let salvaged = SalvagedPayments::of(journal);
            let listed: Vec<_> = rows.iter().map(|key| salvaged.equal_to(journal, *key)).collect();
            let mut resolved = Vec::new();
            for (key, equal) in rows.into_iter().zip(listed) {
                if decision == Decision::NotPaid {
                    journal.rule_out(key, &equal);
                }
                if decision == Decision::Paid
                    && journal.is_in_stopped_run(key)
                    && journal.status(key).is_paid()
                {
                    journal.edit_payment(key, Payment::mark_unreported);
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
                format!("no row of run {} needs this decision", escape_and_quote(run)),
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
        let key = self.find_undecided(id)?;
        let equal = SalvagedPayments::of(self.journal()).equal_to(self.journal(), key);
        if decision == Decision::Paid && equal.iter().any(|transaction| transaction.id == id) {
            return self.assign_to(key, id);
        }
        let payment = describe(self.journal(), PaymentRef::Signed(key));
        if decision == Decision::NotPaid && self.engine().is_nonce_too_far_ahead(key) {
            self.store.update(|journal| {
                journal.give_up(PaymentRef::Signed(key));
                journal.set_ending(key, Ending::Withdrawn);
            })?;
            return Ok(payment);
        }
        self.store.load_twins_of(&[key])?;
        let is_resolved = self.store.update(|journal| {
            if decision == Decision::NotPaid {
                journal.rule_out(key, &equal);
                if journal.rule_out_twins_of_pending(key) {
                    return true;
                }
            }
            journal.resolve(key, decision)
        })?;
        if !is_resolved {
            return Err(no_decision_needed_error(id, self.journal().status(key)));
        }
        // Once a plain payment is shown, its record no longer tells this decision from the wallet's own assumption.
        self.store.skip_recorded_nonces()?;
        Ok(payment)
    }

    /// Records that the equal `transaction` has made the ambiguous payment `id`. Returns the payment's state from
    /// before the decision, with `transaction` as the other one.
    pub fn resolve_as(
        &mut self,
        id: TransactionId,
        transaction: TransactionId,
    ) -> Result<UnresolvedPayment, PaymentError> {
        self.synchronise()?;
        let key = self.find_undecided(id)?;
        self.assign_to(key, transaction)
    }

    fn assign_to(&mut self, key: PaymentKey, id: TransactionId) -> Result<UnresolvedPayment, PaymentError> {
        let payment = describe(self.journal(), PaymentRef::Signed(key));
        if payment.other == Some(id) {
            self.store.update(|journal| journal.resolve(key, Decision::Paid))?;
            return Ok(payment);
        }
        let equal = SalvagedPayments::of(self.journal()).equal_to(self.journal(), key);
        let Some(transaction) = equal.iter().find(|transaction| transaction.id == id) else {
            let message =
                format!("{id} is not one of the equal transactions that may have made this payment");
            return Err(Failure::usage(codes::NOTHING_TO_RESOLVE, message).into());
        };
        self.store.update(|journal| journal.assign_transaction(key, transaction))?;
        Ok(UnresolvedPayment { other: Some(id), other_height: Some(transaction.height), ..payment })
    }

    /// Finds the payment that the equal transaction `id` has made ambiguous, or else the payment with that id.
    fn find_undecided(&self, id: TransactionId) -> Result<PaymentKey, PaymentError> {
        let journal = self.journal();
        let salvaged = SalvagedPayments::of(journal);
        let is_ambiguous =
            |key: &PaymentKey| matches!(journal.status(*key), Status::Ambiguous(other) if other.id == id);
        let is_listed =
            |key: &PaymentKey| salvaged.equal_to(journal, *key).iter().any(|equal| equal.id == id);
        if let Some(key) = journal.unresolved().find(is_ambiguous) {
            return Ok(key);
        }
        if let [key] = Vec::from_iter(journal.unresolved().filter(is_listed))[..] {
            return Ok(key);
        }
        match journal.locate(id).ok_or_else(|| not_found_error(id))? {
            PaymentRef::Signed(key) => Ok(key),
            PaymentRef::Unsigned(_) => Err(no_decision_needed_error(id, Status::Unpaid)),
        }
    }
}

fn no_decision_needed_error(id: TransactionId, status: Status) -> PaymentError {
    let message = format!("the payment needs no decision, because it is {}: {id}", status.label());
    Failure::usage(codes::NOTHING_TO_RESOLVE, message).into()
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
        equal: Vec::new(),
        circumstance: key.and_then(|key| circumstance(journal, key)),
    }
}

fn circumstance(journal: &Journal, key: PaymentKey) -> Option<Circumstance> {
    if journal.is_duplicate(key) && !is_only_success(journal, key) {
        return Some(Circumstance::Duplicate);
    }
    if journal.payment(key).may_be_revived()
        && journal.status(key) == Status::Pending
        && journal.slot_of(key).inclusion.is_none()
    {
        return Some(Circumstance::Needless);
    }
    let is_unsettled = journal.slot_of(key).inclusion.is_some_and(|inclusion| !inclusion.settled);
    let is_waiting = matches!(journal.status(key), Status::Pending | Status::Failed(_));
    (is_unsettled && is_waiting && journal.payment(key).is_wanted())
        .then(|| Circumstance::Unsettled { may_retry_now: journal.allows_early_retry(key) })
}

/// Returns true if another machine's attempt has replaced the early retry of the revived payment `key`, and no other
/// record of their reference has succeeded or is pending.
fn is_only_success(journal: &Journal, key: PaymentKey) -> bool {
    let Some(reference) = journal.payment(key).reference() else { return false };
    let mut others = journal
        .slots()
        .flat_map(Slot::keys)
        .filter(|other| *other != key && journal.payment(*other).is_in_run(reference));
    // Without an owed record, the successful one may just not be loaded.
    journal.owes_reference(reference)
        && others.all(|other| matches!(journal.status(other), Status::Failed(_) | Status::Unpaid))
}
