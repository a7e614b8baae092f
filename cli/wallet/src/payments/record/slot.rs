//! Everything that the journal holds about one nonce: its payments, and the transactions that were signed for them.

use serde::{Deserialize, Serialize};
use synod_types::claim::{Claim, PaymentName};
use synod_types::{Bytes, TransactionId};

use super::{Ending, Inclusion, Obligation, Payment, PaymentKey, Reporting, Status, is_default};
use crate::payments::fees::Fees;
use crate::payments::mutants::{Mutant, is_broken};
use crate::payments::name::Tag;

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
        // If the user has assigned a transaction to another payment, both payments have it.
        if self.attempts_of(index).any(|attempt| attempt.id == inclusion.id) {
            return inclusion.status();
        }
        if matches!(payment.ending, Some(Ending::Expired | Ending::Withdrawn)) {
            return Status::Unpaid;
        }
        // Fetching a transaction does not show that it was a separate payment, unless both have names.
        let is_from_elsewhere = owner.is_none_or(|owner| {
            let are_named = self.carries_name(owner) && self.carries_name(index);
            owner > index && self.payments[owner].is_fetched && !are_named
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
            Status::Pending if payment.is_superseded => self.inclusion.is_none(),
            status if payment.is_superseded && !status.has_succeeded() => false,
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
        let is_unsettled = self.inclusion.is_some_and(|inclusion| !inclusion.settled);
        is_unsettled || (0..self.payments.len()).any(|index| self.is_unresolved(index))
    }

    /// Returns true if the slot has a receipt from an irreversible block of this network.
    pub(in crate::payments) fn has_settled_receipt(&self) -> bool {
        !self.is_carried_over && self.inclusion.is_some_and(|inclusion| inclusion.settled)
    }

    /// Returns true if a payment whose name is unknown has used the nonce, or still may.
    pub(in crate::payments) fn has_nameless_payment(&self) -> bool {
        self.keys()
            .any(|key| self.payments[key.index].is_salvaged && !self.status(key.index).is_finally_unpaid())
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
            let is_wanted = payment.ending.is_none()
                && payment.obligation != Obligation::GivenUp
                && !payment.is_superseded;
            is_wanted && !attempt.is_rejected && !self.is_only_observed(attempt)
        })
    }

    /// Returns true for a transaction of another machine that this wallet has recorded, but never submits.
    pub(in crate::payments) fn is_only_observed(&self, attempt: &Attempt) -> bool {
        attempt.raw.is_none() && self.payments[attempt.payment].is_foreign()
    }

    /// Marks or unmarks all transactions of the payment at `index` as rejected.
    pub(in crate::payments) fn set_rejected(&mut self, index: usize, is_rejected: bool) {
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

    /// Returns the claim of the payment at `index`, if any of its transactions carries one.
    pub(in crate::payments) fn claim_of(&self, index: usize) -> Option<Claim> {
        self.attempts_of(index).find_map(|attempt| attempt.fees.claim)
    }

    /// Returns true if the chain shows that the payment at `index` has a name.
    pub(in crate::payments) fn carries_name(&self, index: usize) -> bool {
        self.claim_of(index).is_some() || self.tag_of(index).is_some()
    }

    /// Returns the name that the nonce's transaction has claimed, if it has succeeded.
    pub(in crate::payments) fn used_name(&self) -> Option<PaymentName> {
        let inclusion = self.inclusion.filter(|inclusion| inclusion.succeeded)?;
        Some(self.attempt_with_id(inclusion.id)?.fees.claim?.name())
    }

    /// Returns the tag of the reference for which the payment at `index` was signed, if its transactions carry one.
    pub(in crate::payments) fn tag_of(&self, index: usize) -> Option<Tag> {
        self.attempts_of(index).find_map(|attempt| attempt.fees.tag())
    }

    /// Returns the highest fee cap and the highest tip of the nonce's transactions, which a replacement must outbid.
    pub fn highest_fees(&self) -> Fees {
        let mut highest = Fees::default();
        for attempt in &self.attempts {
            highest.max_fee = highest.max_fee.max(attempt.fees.max_fee);
            highest.max_tip = highest.max_tip.max(attempt.fees.max_tip);
        }
        highest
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
    pub(in crate::payments) fn are_consistent(payment_count: usize, attempts: &[Attempt]) -> bool {
        attempts.iter().all(|attempt| attempt.payment < payment_count)
            && (0..payment_count).all(|index| attempts.iter().any(|attempt| attempt.payment == index))
    }

    /// Adds a payment for this nonce. Every payment needs at least one transaction, so the caller must then
    /// call `add_attempt`.
    pub(in crate::payments) fn add_payment(&mut self, payment: Payment) -> PaymentKey {
        self.payments.reserve_exact(1);
        self.payments.push(payment);
        PaymentKey { nonce: self.nonce, index: self.payments.len() - 1 }
    }

    /// Records `attempt` as the newest transaction for this nonce, replacing any earlier record of the same
    /// attempt.
    pub(in crate::payments) fn add_attempt(&mut self, attempt: Attempt) {
        self.attempts.retain(|known| known.id != attempt.id || known.payment != attempt.payment);
        self.attempts.reserve_exact(1);
        self.attempts.push(attempt);
    }
}
