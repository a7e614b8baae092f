//! Tracks owed payments and reported results. This module extends [`Journal`], and does no I/O.
//!
//! A *debt* is a wanted payment without a live nonce: nothing was signed for it yet, or its transactions
//! have ended.

use std::collections::BTreeSet;

use synod_types::TransactionId;
use synod_types::hash::sha256;

use super::fees::Fees;
use super::journal::{Decision, Journal};
use super::mutants::{Mutant, is_broken};
use super::record::{
    Attempt, Ending, Obligation, Origin, Payment, PaymentKey, PaymentRef, Reporting, Slot, Status,
};

impl Journal {
    /// Returns all loaded payments, in nonce order and then those without a nonce.
    pub(super) fn all(&self) -> impl DoubleEndedIterator<Item = PaymentRef> {
        self.slots().flat_map(Slot::keys).map(PaymentRef::Signed).chain(self.unsigned())
    }

    /// Returns the payments that are unresolved, in nonce order and then those without a nonce.
    pub(super) fn open_payments(&self) -> impl Iterator<Item = PaymentRef> {
        let unsigned =
            self.unsigned().filter(|payment| self.record(*payment).obligation != Obligation::GivenUp);
        self.unresolved().map(PaymentRef::Signed).chain(unsigned)
    }

    /// Returns the payments that need the user's attention.
    pub fn needing_attention(&self) -> impl Iterator<Item = PaymentRef> {
        self.open_payments().filter(|payment| {
            let record = self.record(*payment);
            payment.key().is_none() || !record.is_filler() && !record.is_foreign()
        })
    }

    /// Returns the listed payments of a run that have not succeeded.
    pub fn unpaid_in_run(&self, run: &str) -> Vec<PaymentRef> {
        let is_unpaid = |payment| !matches!(self.status_of(payment), Status::Paid(_) | Status::AssumedPaid);
        self.needing_attention()
            .filter(|payment| self.record(*payment).is_in_run(run) && is_unpaid(*payment))
            .collect()
    }

    pub fn status_of(&self, payment: PaymentRef) -> Status {
        match payment {
            PaymentRef::Signed(key) => self.status(key),
            PaymentRef::Unsigned(_) => Status::Unpaid,
        }
    }

    /// Returns the id under which a payment is listed. Without a transaction, the id is known only to this
    /// wallet.
    pub fn id_of(&self, payment: PaymentRef) -> TransactionId {
        let record = self.record(payment);
        match payment {
            PaymentRef::Signed(key) => self.id(key),
            PaymentRef::Unsigned(serial) => {
                let numbers = [serial, record.created_at.0].map(u64::to_be_bytes);
                TransactionId(sha256(&[b"unsigned", numbers.as_flattened(), record.call.digest().as_slice()]))
            }
        }
    }

    /// Finds a loaded payment by the id under which it is listed, or by any of its transactions.
    pub fn locate(&self, id: TransactionId) -> Option<PaymentRef> {
        let Some(signed_for) = self.find(id) else {
            return self.unsigned().find(|payment| self.id_of(*payment) == id);
        };
        // The user may have assigned the transaction to another payment, which is then listed under its id.
        let slot = self.slot_of(signed_for);
        let listed = slot.keys().rfind(|key| slot.is_unresolved(key.index) && self.id(*key) == id);
        Some(PaymentRef::Signed(listed.unwrap_or(signed_for)))
    }

    /// Returns true if the payment is wanted, and needs a new nonce.
    pub fn is_debt(&self, payment: PaymentRef) -> bool {
        self.record(payment).is_wanted() && self.allows_retry(payment)
    }

    /// Returns true for a request that has stopped before its confirmation, and has a record only so that the user can
    /// decide about it.
    pub(super) fn is_unconfirmed(&self, payment: PaymentRef) -> bool {
        payment.key().is_none() && self.record(payment).obligation == Obligation::Untracked
    }

    /// Returns true if a payment that a rollback had undone was executed again without the user's doing.
    pub(super) fn was_reexecuted_after_rollback(&self, key: PaymentKey) -> bool {
        let payment = self.payment(key);
        payment.is_lost && payment.reporting != Reporting::Reported && self.status(key).has_succeeded()
    }

    /// Returns true for a row whose list has ended without showing the row's result.
    pub(super) fn is_in_stopped_run(&self, key: PaymentKey) -> bool {
        let payment = self.payment(key);
        let first_nonce =
            payment.origin.as_ref().and_then(|origin| self.account.stopped_runs.get(&origin.run));
        payment.reporting != Reporting::Reported && first_nonce.is_some_and(|first| *first <= key.nonce)
    }

    /// Records that a list works on `nonce`. The row's run counts as stopped until [`Self::finish_list`].
    pub(super) fn begin_row(&mut self, origin: Option<&Origin>, nonce: u64) {
        if is_broken(Mutant::StoppedRunIsForgotten) {
            return;
        }
        let Some(Origin { run, .. }) = origin else {
            return;
        };
        if self.account.stopped_runs.get(run).is_none_or(|first| nonce < *first) {
            self.account.stopped_runs.insert(run.clone(), nonce);
        }
    }

    /// Returns the names of the runs that `rows` belong to.
    pub(super) fn runs_of(&self, rows: &[PaymentKey]) -> BTreeSet<String> {
        let origins = rows.iter().flat_map(|key| &self.payment(*key).origin);
        BTreeSet::from_iter(origins.map(|origin| &origin.run)).into_iter().cloned().collect()
    }

    /// Records that a list has shown the results of `rows`. The other rows of their stopped runs must be loaded.
    pub(super) fn finish_list(&mut self, rows: &[PaymentKey]) {
        for key in rows.iter().copied() {
            match self.status(key) {
                Status::Ambiguous(_) | Status::Unknown => self.edit_payment(key, Payment::mark_unreported),
                Status::Pending
                    if self.payment(key).reporting == Reporting::ByName && !self.is_rejected(key) => {}
                _ => self.mark_reported(key),
            }
        }
        let runs = self.runs_of(rows);
        let shown: BTreeSet<_> = rows.iter().collect();
        // A row that was deleted from the file may have been paid anyway.
        let is_left_out = |key: &PaymentKey| {
            let is_in_runs =
                self.payment(*key).origin.as_ref().is_some_and(|origin| runs.contains(&origin.run));
            !shown.contains(key)
                && is_in_runs
                && self.is_in_stopped_run(*key)
                && !self.status(*key).is_finally_unpaid()
        };
        let left_out: Vec<_> = self.slots().flat_map(Slot::keys).filter(is_left_out).collect();
        for key in left_out {
            self.edit_payment(key, Payment::mark_unreported);
        }
        self.account.stopped_runs.retain(|run, _| !runs.contains(run));
    }

    /// Records that the user has seen a payment's result. After a success, repeating the request makes a new
    /// payment instead of resuming this one.
    pub fn mark_reported(&mut self, key: PaymentKey) {
        if !self.is_open(key) {
            return;
        }
        let has_failed = matches!(self.status(key), Status::Failed(_));
        self.edit_payment(key, |payment| {
            if !has_failed || payment.obligation == Obligation::Untracked {
                payment.reporting = Reporting::Reported;
                return;
            }
            // A reorganisation can still turn the failure into a success, so a repeat must find the payment.
            payment.mark_unreported();
            // A developer's reverted calls would otherwise fill the listing.
            if payment.origin.is_none() && payment.call.transfer().is_none() {
                payment.obligation = Obligation::GivenUp;
            }
        });
    }

    /// Records that the user was told that these payments were dropped.
    pub(super) fn mark_reported_as_dropped(&mut self, payments: impl IntoIterator<Item = PaymentKey>) {
        for key in payments {
            let payment = self.payment(key);
            if !payment.call.is_empty() && !payment.is_foreign() && !is_broken(Mutant::RetractionIsForgotten)
            {
                self.edit_payment(key, Payment::mark_unreported);
            }
        }
    }

    /// Records that the user no longer wants a payment, unless it may have been made.
    pub(super) fn give_up(&mut self, payment: PaymentRef) {
        if self.status_of(payment).may_be_given_up() {
            self.edit_record(payment, Payment::give_up);
        }
    }

    /// Records the user's decision on whether a payment was made. Returns false, and changes nothing, if the
    /// payment's status leaves no room for that decision.
    pub fn resolve(&mut self, key: PaymentKey, decision: Decision) -> bool {
        match (self.status(key), decision) {
            (Status::Ambiguous(inclusion), Decision::Paid) => {
                // The other transaction has not claimed the name, so the ledger does not guard this payment.
                let own = self.latest_attempt(key);
                let fees = Fees { claim: None, ..own.fees };
                let own =
                    Attempt { payment: key.index, id: inclusion.id, fees, raw: None, is_rejected: false };
                if let Some(other) = self.find_at(key.nonce, inclusion.id) {
                    self.edit_payment(other, |other| other.is_salvaged = false);
                }
                // Insert the other transaction as the oldest attempt. The wallet lacks its bytes, so after a
                // reorganisation it must resubmit its own.
                self.edit(key.nonce, |slot| slot.attempts.insert(0, own));
            }
            (Status::Ambiguous(inclusion), Decision::NotPaid) => {
                self.edit_payment(key, |payment| payment.disowned = Some(inclusion.id));
                if let Some(other) = self.find_at(key.nonce, inclusion.id) {
                    self.dismiss(other, PaymentRef::Signed(key));
                }
            }
            (Status::Unknown, Decision::Paid) => self.set_ending(key, Ending::AssumedPaid),
            (Status::Unknown, Decision::NotPaid) => self.set_ending(key, Ending::Withdrawn),
            // An awaited payment is exempt, because a script may still be repeating its command.
            (Status::Paid(_), Decision::Paid)
                if self.slot_of(key).is_unresolved(key.index)
                    && self.payment(key).reporting != Reporting::Awaited =>
            {
                self.mark_reported(key);
            }
            _ => return false,
        }
        true
    }
}
