//! Records transactions that the caller has signed, such as fee bumps, and finds those that compete for a nonce.

use synod_types::TransactionId;
use synod_types::committee::COMMITTEE_ADDRESS;

use super::{Engine, Held, RequestKind, Signed, Stop};
use crate::payments::journal::Journal;
use crate::payments::record::{
    Attempt, Obligation, Payment, PaymentKey, PaymentRef, Reporting, Slot, Status,
};

impl Engine {
    /// Returns the pending transaction of a different payment that a replacement of `key` would evict.
    pub fn evicted_by_replacing(&self, journal: &Journal, key: PaymentKey) -> Option<TransactionId> {
        let slot = journal.slot_of(key);
        if slot.inclusion.is_some() {
            return None;
        }
        // If the payment's own transaction is in a mempool, the other payment has not taken its place.
        if !self.is_held(journal, key)
            && let Some(offer) = slot.current_attempt()
            && offer.payment != key.index
            && !slot.payments[offer.payment].call.is_empty()
        {
            return Some(offer.id);
        }
        let foreign = self.foreign_transaction(journal, key.nonce)?;
        let may_be_fee_bump = is_equal(journal, foreign, key) && !journal.is_rejected(key);
        (!may_be_fee_bump).then_some(foreign.id)
    }

    /// Returns a transaction that was signed elsewhere, and holds `nonce` in a mempool.
    pub fn foreign_transaction(&self, journal: &Journal, nonce: u64) -> Option<&Held> {
        let is_foreign = |held: &&Held| {
            let Some(slot) = journal.slot(nonce) else { return true };
            slot.attempt_with_id(held.id).is_none_or(|attempt| slot.is_only_observed(attempt))
        };
        self.view.held.get(&nonce)?.iter().find(is_foreign)
    }

    /// Returns true if a node lists the transaction in its mempool.
    pub fn is_in_mempool(&self, nonce: u64, id: TransactionId) -> bool {
        self.view.held.get(&nonce).is_some_and(|held| held.iter().any(|pending| pending.id == id))
    }

    /// Returns true if a node lists one of the payment's transactions in its mempool.
    pub(super) fn is_held(&self, journal: &Journal, key: PaymentKey) -> bool {
        journal.slot_of(key).attempts_of(key.index).any(|attempt| self.is_in_mempool(key.nonce, attempt.id))
    }

    /// Records the transaction of the request at `index`, which is already signed.
    pub(super) fn attach_signed(&mut self, journal: &mut Journal, index: usize) -> Result<(), Stop> {
        let request = &self.jobs[index].request;
        let RequestKind::Signed { transaction, replaces } = &request.kind else { return Ok(()) };
        let known = journal.find(transaction.id);
        let cancels = replaces.as_ref().is_some_and(|original| original.call != transaction.call);
        let bumped = match replaces {
            Some(original) if !cancels => journal.find(original.id),
            _ => None,
        };
        // The payment continues with another nonce, so both transactions could execute.
        let is_superseded =
            |key: PaymentKey| journal.payment(key).is_superseded && !journal.is_duplicate(key);
        if bumped.or(known).is_some_and(is_superseded) {
            return Err(Stop::NotOwed);
        }
        let key = journal.edit(transaction.nonce, |slot| {
            record_signed_transaction(slot, transaction, replaces.as_deref(), &request.payment)
        });
        if cancels
            && let Some(original) = replaces
            && let Some(cancelled) = journal.find(original.id)
        {
            journal.give_up(PaymentRef::Signed(cancelled));
        }
        self.assign_payment(index, key, false);
        self.jobs[index].is_first_submission = known.is_none();
        Ok(())
    }
}

/// Returns true if a pending transaction has the recipient, value and data of the payment `key`.
pub(super) fn is_equal(journal: &Journal, held: &Held, key: PaymentKey) -> bool {
    let recorded = journal.find_at(held.nonce, held.id).map(|other| journal.payment(other).call.digest());
    held.call.or(recorded) == Some(journal.payment(key).call.digest())
}

/// Records an already signed transaction as the one to submit for its nonce. Returns the payment that the
/// transaction belongs to, which is created if no recorded payment matches.
pub(super) fn record_signed_transaction(
    slot: &mut Slot,
    transaction: &Signed,
    replaces: Option<&Signed>,
    template: &Payment,
) -> PaymentKey {
    if let Some(original) = replaces.filter(|original| slot.attempt_with_id(original.id).is_none()) {
        let known_count = slot.payments.len();
        let key = record_signed_transaction(slot, original, None, template);
        // A later request in this wallet must not resume a cancelled transaction of another wallet.
        if key.index == known_count && original.call != transaction.call {
            slot.payments[key.index].reporting = Reporting::Reported;
        }
    }
    let bumped = replaces.filter(|original| original.call == transaction.call);
    let known =
        [Some(transaction), bumped].into_iter().flatten().find_map(|signed| slot.attempt_with_id(signed.id));
    let is_same_payment = |index: &usize| {
        // Without this comparison, one name would succeed with the receipt of an equal one.
        let has_same_name = slot.claim_of(*index) == transaction.fees.claim
            && slot.tag_of(*index).zip(transaction.fees.tag()).is_none_or(|(recorded, own)| recorded == own);
        slot.payments[*index].call == transaction.call
            && has_same_name
            && !slot.payments[*index].is_superseded
            && matches!(slot.status(*index), Status::Pending | Status::Ambiguous(_))
    };
    let owner =
        known.map(|attempt| attempt.payment).or_else(|| (0..slot.payments.len()).rfind(is_same_payment));
    let index = owner.unwrap_or_else(|| {
        // A cancellation starts as reported, because no later payment request should resume it.
        let reporting = if transaction.call.is_empty() { Reporting::Reported } else { Reporting::Awaited };
        // The transaction may have been signed under a name that this wallet does not know. Without the mark, the
        // record would explain its nonce, and that name could be paid again.
        let is_salvaged = !transaction.call.is_empty() && transaction.call.to != Some(COMMITTEE_ADDRESS);
        slot.add_payment(Payment {
            call: transaction.call.clone(),
            reporting,
            is_salvaged,
            ..template.clone()
        })
        .index
    });
    slot.payments[index].is_revived = owner.is_some() && slot.is_rejected(index);
    let payment = &mut slot.payments[index];
    payment.is_lost = false;
    if payment.obligation == Obligation::GivenUp {
        payment.mark_owed();
    }
    if payment.origin.is_none() || payment.is_wanted() {
        payment.ending = None;
    }
    let raw = Some(transaction.raw.clone());
    slot.add_attempt(Attempt {
        payment: index,
        id: transaction.id,
        fees: transaction.fees,
        raw,
        is_rejected: false,
    });
    PaymentKey { nonce: slot.nonce, index }
}
