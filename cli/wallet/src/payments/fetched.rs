//! Records the transactions that were signed elsewhere, and decides which of them a request must be compared with. This
//! module extends [`Journal`], and does no I/O.
//!
//! A used nonce is *recorded* if the journal has the transaction that used it. A name is paid only while every used
//! nonce is recorded, or the user has accepted the risk. The user's decision that a payment was made also explains its
//! nonce. The wallet's own assumption does not, because another machine may have used the nonce for a name.

use synod_types::UnixMillis;

use super::engine::Signed;
use super::journal::{AccountState, Journal};
use super::record::{Attempt, Call, Obligation, Payment, PaymentKey, Purpose, Reporting, Slot, Status};

impl AccountState {
    /// Returns the lowest nonce that may still have to be fetched.
    pub(super) fn first_unchecked_nonce(&self) -> u64 {
        // Damage may have erased records below the older mark.
        if self.is_incomplete { self.recorded_below } else { self.recorded_below.max(self.explained_below) }
    }

    /// Returns the nonce below which the user has dismissed the transactions with unknown names. Release 0.8.0 only
    /// recorded that it had stopped comparing.
    pub(super) fn dismissed_below(&self) -> u64 {
        self.dismissed_below.unwrap_or(if self.compares_salvaged { 0 } else { self.explained_below })
    }

    /// Makes plain requests, too, stop at the salvaged transactions that the user has not dismissed.
    pub(super) fn start_comparing_salvaged(&mut self) {
        self.dismissed_below = Some(self.dismissed_below());
        self.compares_salvaged = true;
    }

    /// Notes that the chain has lost the transaction with `nonce`, so that a different one may take its place.
    pub(super) fn reopen_from(&mut self, nonce: u64) {
        self.recorded_below = self.recorded_below.min(nonce);
        self.explained_below = self.explained_below.min(nonce);
        self.dismissed_below = self.dismissed_below.map(|dismissed| dismissed.min(nonce));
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

    /// Moves the first unchecked nonce past the recorded nonces that no reorganisation can change.
    pub(super) fn skip_recorded_nonces(&mut self) {
        let is_final =
            |slot: &Slot| slot.is_recorded() && slot.inclusion.is_none_or(|inclusion| inclusion.settled);
        let mut nonce = self.account.first_unchecked_nonce();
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

    /// Returns true if the payment `other`, whose name is unknown, may be the same debt as the equal `request`.
    pub(super) fn may_have_made(&self, other: PaymentKey, request: &Payment) -> bool {
        let payment = self.payment(other);
        if !payment.is_salvaged
            || other.nonce < self.account.dismissed_below()
            || self.status(other).allows_retry()
        {
            return false;
        }
        // The equal transaction that has replaced this one is compared instead.
        if self.twin_that_executed(other).is_some() {
            return false;
        }
        match &request.origin {
            None => self.account.compares_salvaged && !payment.is_fetched,
            // A payment with the reference's own tag is no longer nameless, so this tag is that of another reference.
            Some(origin) if origin.is_reference() => self.slot_of(other).tag_of(other.index).is_none(),
            Some(_) => true,
        }
    }

    /// Returns true if the user has declared that the payment `other` has not made `payment`.
    pub(super) fn is_ruled_out(&self, other: PaymentKey, payment: &Payment) -> bool {
        payment.rules_out(other.nonce) || payment.disowned == Some(self.id(other))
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
            let known = payment_with_same_tag(slot, transaction);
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
fn payment_with_same_tag(slot: &Slot, transaction: &Signed) -> Option<PaymentKey> {
    let tag = transaction.fees.tag()?;
    slot.keys().rfind(|key| {
        let payment = &slot.payments[key.index];
        slot.tag_of(key.index) == Some(tag)
            && payment.call == transaction.call
            && payment.obligation == Obligation::Owed
            && payment.ending.is_none()
            && !payment.is_superseded
    })
}
