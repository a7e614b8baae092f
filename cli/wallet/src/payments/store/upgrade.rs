//! Adds obligations to the records of releases up to 0.5.0, in which a payment ended with its nonce.

use crate::payments::journal::Journal;
use crate::payments::record::{Obligation, Payment, PaymentKey, Reporting, Slot, Status};

/// Marks the payments that can still succeed as owed. What the earlier release has closed stays closed.
pub(super) fn mark_open_payments_owed(journal: &mut Journal) {
    let keys: Vec<_> = journal.open_slots().flat_map(Slot::keys).collect();
    for key in keys {
        let payment = journal.payment(key);
        let row = if payment.is_row() { payment.origin.clone() } else { None };
        match journal.status(key) {
            _ if payment.obligation != Obligation::Untracked || payment.is_superseded => {}
            Status::Pending if is_cancelled(journal.slot_of(key), key) => {
                journal.edit_payment(key, |payment| payment.obligation = Obligation::GivenUp);
            }
            Status::Pending => {
                journal.edit_payment(key, Payment::mark_owed);
                journal.begin_row(row.as_ref(), key.nonce);
            }
            // When 0.5.0 imported a row of 0.4.0, it could reopen the row for the next equal plain request.
            Status::Paid(receipt)
                if row.is_some() && receipt.gas_used.is_none() && payment.reporting == Reporting::Awaited =>
            {
                journal.edit_payment(key, |payment| payment.reporting = Reporting::OutcomeDue);
            }
            Status::Paid(_) => journal.edit_payment(key, Payment::mark_owed),
            Status::Ambiguous(_) if !payment.is_reported_one_off_payment() => {
                journal.edit_payment(key, Payment::mark_owed);
            }
            _ => {}
        }
    }
}

/// Returns true if the user has cancelled the payment. Unlike a cancellation, a gap filler has no time.
fn is_cancelled(slot: &Slot, key: PaymentKey) -> bool {
    slot.payments[key.index + 1..].iter().any(|later| later.call.is_empty() && later.created_at.0 > 0)
}
