//! Finds the equal payments that may have made a payment, and records the user's decisions about them. This module
//! extends [`Journal`], and does no I/O.
//!
//! Two payments are *equal* if they have the same recipient, value and data. Equality never links two payments. It only
//! makes one *ambiguous*, which stops its command until the user has decided. Ambiguity is derived, and never stored.

use std::collections::BTreeMap;
use std::fmt;

use serde::Serialize;
use synod_types::{Height, TransactionId, UnixMillis};

use super::fees::Fees;
use super::journal::Journal;
use super::mutants::{Mutant, is_broken};
use super::record::{Attempt, Call, Obligation, Origin, Payment, PaymentKey, PaymentRef, Reporting, Scope};
use crate::text::date;

/// The maximum number of transactions that one decision covers. Older ones are offered afterwards.
const MOST_LISTED: usize = 100;

/// A successful transaction that may have made an equal payment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct EqualTransaction {
    pub id: TransactionId,
    pub height: Height,
    /// The time of the transaction's block.
    pub time: UnixMillis,
    #[serde(skip)]
    pub(super) key: PaymentKey,
}

/// A selection of the loaded payments, in which those that equal a given payment are found quickly.
pub(super) struct EqualPayments<'a> {
    journal: &'a Journal,
    by_call: BTreeMap<&'a Call, Vec<PaymentRef>>,
    by_request: BTreeMap<&'a str, Vec<PaymentRef>>,
}

impl<'a> EqualPayments<'a> {
    pub(super) fn among(journal: &'a Journal, payments: impl Iterator<Item = PaymentRef>) -> Self {
        let mut selection = Self { journal, by_call: BTreeMap::new(), by_request: BTreeMap::new() };
        for payment in payments {
            let record = journal.record(payment);
            selection.by_call.entry(&record.call).or_default().push(payment);
            if let Some(purpose) = &record.purpose {
                selection.by_request.entry(&purpose.request).or_default().push(payment);
            }
        }
        selection
    }

    /// Selects each successful transaction once, as the payment for which it was signed.
    pub(super) fn successes(journal: &'a Journal) -> Self {
        let signed_for = journal.slots().filter_map(|slot| {
            let inclusion = slot.inclusion.filter(|inclusion| inclusion.succeeded)?;
            journal.find_at(slot.nonce, inclusion.id)
        });
        Self::among(journal, signed_for.map(PaymentRef::Signed))
    }

    /// Returns the selected payments that equal `payment`, newest first.
    pub(super) fn equal_to(&self, payment: &Payment) -> impl Iterator<Item = PaymentRef> + use<> {
        let by_request = payment.purpose.as_ref().and_then(|purpose| self.by_request.get(&*purpose.request));
        let equal = self.by_call.get(&payment.call).into_iter().chain(by_request);
        let mut equal: Vec<_> = equal.flatten().copied().collect();
        equal.sort_unstable();
        equal.dedup();
        equal.into_iter().rev()
    }

    /// Returns those of the [`Self::successes`] that make `payment` ambiguous, newest first.
    pub(super) fn may_have_made(&self, payment: &Payment) -> Vec<EqualTransaction> {
        let journal = self.journal;
        let describe = |key: PaymentKey| {
            let inclusion = journal.slot_of(key).inclusion?;
            let time = inclusion.block_time.unwrap_or(journal.payment(key).created_at);
            Some(EqualTransaction { id: inclusion.id, height: inclusion.height, time, key })
        };
        let equal = self.equal_to(payment).filter_map(PaymentRef::key);
        let undecided = equal.filter(|other| journal.may_have_made(*other, payment));
        undecided.filter_map(describe).take(MOST_LISTED).collect()
    }
}

impl Journal {
    /// Returns true if a success of `other` makes the equal `payment` ambiguous.
    pub(super) fn may_have_made(&self, other: PaymentKey, payment: &Payment) -> bool {
        let record = self.payment(other);
        let has_no_name = record.is_salvaged && !self.slot_of(other).carries_name(other.index);
        let is_later = payment.recorded_at_nonce.is_some_and(|recorded| other.nonce >= recorded)
            && !is_broken(Mutant::LaterPaymentIsIgnored);
        let is_suspect = match &payment.origin {
            Some(origin) => {
                let has_no_name = has_no_name && !is_broken(Mutant::NamelessPaymentIsIgnored);
                (has_no_name || is_later) && !self.has_paid_for_run(other.nonce, &origin.run)
            }
            None => {
                let is_salvaged = record.is_salvaged && !record.is_fetched && record.origin.is_none();
                is_later || is_salvaged && self.account.compares_salvaged
            }
        };
        let is_dismissed = other.nonce < self.account.dismissed_below
            || payment.disowned == Some(self.id(other))
            || record.dismissed_for.contains(&Scope::of(payment));
        is_suspect && !is_dismissed
    }

    /// Records that `other` is not `payment`, nor any other payment of the same [`Scope`].
    pub(super) fn dismiss(&mut self, other: PaymentKey, payment: PaymentRef) {
        let scope = Scope::of(self.record(payment));
        self.edit_payment(other, |record| {
            if !record.dismissed_for.contains(&scope) {
                record.dismissed_for.push(scope);
            }
        });
    }

    /// Records that the transaction of `other` has made `payment`, and returns that payment's new record.
    pub(super) fn assign_transaction(&mut self, payment: PaymentRef, other: PaymentKey) -> PaymentKey {
        let id = self.id(other);
        let fees = Fees { gas_limit: self.latest_attempt(other).fees.gas_limit, ..Fees::default() };
        let mut record = self.continuation_of(payment);
        record.call = self.payment(other).call.clone();
        record.mark_owed();
        let continues_unnamed_run =
            self.payment(other).origin.as_ref().is_some_and(Origin::is_in_unnamed_run);
        let run = record.origin.as_ref().map(|origin| origin.run.as_str());
        for unpaid in run.map_or_default(|run| self.unpaid_in_run(run)) {
            let is_same_name = self.record(unpaid).name() == record.name();
            if record.is_row() && continues_unnamed_run {
                // The list without a run name may have skipped this row, because an earlier run had paid it.
                self.edit_record(unpaid, |row| row.recorded_at_nonce = Some(0));
            } else if !record.is_row() && is_same_name && unpaid != payment && self.is_debt(unpaid) {
                // An edited reference is paid in its new version. Of a group, only the file shows what is still owed.
                self.supersede(unpaid);
            }
        }
        self.supersede(payment);

        self.edit(other.nonce, |slot| {
            let key = slot.add_payment(record);
            // The newest attempt with an id tells for which payment that transaction was signed.
            slot.attempts.insert(0, Attempt { payment: key.index, id, fees, raw: None, is_rejected: false });
            slot.set_rejected(other.index, false);
            let signed_for = &mut slot.payments[other.index];
            // After a rollback, only one of the two payments may be owed.
            signed_for.obligation = Obligation::GivenUp;
            signed_for.reporting = Reporting::Reported;
            signed_for.is_revived = false;
            signed_for.is_salvaged = false;
            key
        })
    }

    /// Returns true if the transaction with `nonce` stands for a payment of `run`.
    fn has_paid_for_run(&self, nonce: u64, run: &str) -> bool {
        let mut payments = self.slot(nonce).into_iter().flat_map(|slot| slot.keys());
        payments.any(|key| self.status(key).has_succeeded() && self.belongs_to_run(key, run))
    }
}

impl fmt::Display for EqualTransaction {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}, in block {}, {} UTC", self.id, self.height, date::format_to_minute(self.time))
    }
}
