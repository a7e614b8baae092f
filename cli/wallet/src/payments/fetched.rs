//! Records the transactions that were signed elsewhere. This module extends [`Journal`], and does no I/O.
//!
//! A used nonce is *recorded* if the journal has the transaction that used it. A name is paid only while every used
//! nonce is recorded, has run under the rule `payment_names`, or the user has accepted the risk. The user's decision that a
//! payment was made also explains its nonce. The wallet's own assumption does not, because another machine may have used the nonce for a name.

use synod_types::UnixMillis;

use super::engine::Signed;
use super::journal::{AccountState, Journal};
use super::record::{
    Attempt, Call, Obligation, Payment, PaymentKey, PaymentRef, Purpose, Reporting, Slot, Status,
};

impl AccountState {
    /// Returns true if the transaction with `nonce` is known to run under the rule `payment_names`.
    pub(super) fn is_under_rule(&self, nonce: u64) -> bool {
        self.under_rule_from.is_some_and(|first| first <= nonce)
    }
}

impl Slot {
    /// Returns true if the slot explains how its nonce was used.
    pub(super) fn is_recorded(&self) -> bool {
        match self.inclusion {
            Some(inclusion) => self.attempt_with_id(inclusion.id).is_some(),
            None => {
                let is_declared_paid = |key: PaymentKey| {
                    self.status(key.index) == Status::AssumedPaid
                        && !self.payments[key.index].is_reported_one_off_payment()
                };
                self.is_carried_over || self.keys().any(is_declared_paid)
            }
        }
    }
}

impl Journal {
    pub(super) fn is_recorded(&self, nonce: u64) -> bool {
        self.slot(nonce).is_some_and(Slot::is_recorded)
    }

    /// Moves the first unchecked nonce past the recorded ones that no reorganisation can change.
    pub(super) fn skip_recorded_nonces(&mut self) {
        let is_final =
            |slot: &Slot| slot.is_recorded() && slot.inclusion.is_none_or(|inclusion| inclusion.settled);
        let mut nonce = self.account.recorded_below;
        while self.slot(nonce).is_some_and(is_final) {
            nonce += 1;
        }
        self.account.recorded_below = nonce;
    }

    /// Records a transaction that a command has found by itself. Returns `None` if the journal already has it.
    pub(super) fn record_fetched(&mut self, transaction: &Signed, time: UnixMillis) -> Option<PaymentKey> {
        // Without the signed bytes, this wallet cannot resubmit what the other machine has given up.
        self.record_from_elsewhere(
            transaction,
            Payment { is_fetched: true, ..nameless(transaction, time) },
            false,
        )
    }

    /// Records a transaction for a salvage. Returns `None` if the journal already has it.
    pub(super) fn record_salvaged(
        &mut self,
        transaction: &Signed,
        time: UnixMillis,
        is_settled: bool,
    ) -> Option<PaymentKey> {
        // The transaction may be a fee bump of a payment in its slot, and `Slot::status` needs the mark to see that.
        let is_fetched = self.slot(transaction.nonce).is_some();
        self.record_from_elsewhere(
            transaction,
            Payment { is_fetched, ..nameless(transaction, time) },
            !is_settled,
        )
    }

    /// Notes that the chain has lost the transaction with `nonce`, so that a different one may take its place.
    pub(super) fn reopen_from(&mut self, nonce: u64) {
        self.account.recorded_below = self.account.recorded_below.min(nonce);
        self.account.dismissed_below = self.account.dismissed_below.min(nonce);
        let is_recorded_later = |payment: &PaymentRef| {
            self.record(*payment).recorded_at_nonce > Some(nonce) && !self.status_of(*payment).is_made()
        };
        for payment in Vec::from_iter(self.all().filter(is_recorded_later)) {
            self.edit_record(payment, |record| record.recorded_at_nonce = Some(nonce));
        }
    }

    fn record_from_elsewhere(
        &mut self,
        transaction: &Signed,
        payment: Payment,
        keeps_bytes: bool,
    ) -> Option<PaymentKey> {
        let Signed { id, nonce, fees, .. } = *transaction;
        if self.find_at(nonce, id).is_some() {
            return None;
        }
        Some(self.edit(nonce, |slot| {
            let known = payment_with_same_name(slot, transaction);
            let key = known.unwrap_or_else(|| slot.add_payment(payment));
            let raw = (keeps_bytes || known.is_some()).then(|| transaction.raw.clone());
            slot.add_attempt(Attempt { payment: key.index, id, fees, raw, is_rejected: false });
            key
        }))
    }
}

/// Any transfer may have come from a request to send the whole balance, whose amount a repeat would not match.
pub(super) fn guess_purpose(call: &Call) -> Option<Purpose> {
    let transfer = call.transfer()?;
    Some(Purpose { request: Purpose::request_for_all(transfer.token, transfer.to), action: String::new() })
}

fn nameless(transaction: &Signed, created_at: UnixMillis) -> Payment {
    Payment {
        call: transaction.call.clone(),
        purpose: guess_purpose(&transaction.call),
        created_at,
        reporting: Reporting::Reported,
        is_salvaged: true,
        ..Payment::default()
    }
}

/// Finds the wanted payment that another machine has signed again for the same nonce, for example with a higher fee.
fn payment_with_same_name(slot: &Slot, transaction: &Signed) -> Option<PaymentKey> {
    slot.keys().rfind(|key| {
        let payment = &slot.payments[key.index];
        let has_same_name = match (transaction.fees.claim, transaction.fees.tag()) {
            (Some(claim), _) => slot.claim_of(key.index) == Some(claim),
            (None, Some(tag)) => slot.tag_of(key.index) == Some(tag),
            (None, None) => false,
        };
        has_same_name
            && payment.call == transaction.call
            && payment.obligation == Obligation::Owed
            && payment.ending.is_none()
            && !payment.is_superseded
    })
}
