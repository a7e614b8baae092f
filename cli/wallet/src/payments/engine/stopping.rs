//! Stops a request that may be the same debt as an equal payment. Implements rule 4 of the parent module.

use super::{Engine, Stop};
use crate::payments::equality::EqualPayments;
use crate::payments::journal::Journal;
use crate::payments::mutants::{Mutant, is_broken};
use crate::payments::record::{Call, Payment, PaymentKey, PaymentRef, Reporting, Status};

impl Engine {
    /// Stops if a request that the command would send equals an unfinished payment, or may have been made by another.
    pub(super) fn compare_with_equal_payments(&mut self, journal: &mut Journal) -> Result<(), Stop> {
        // A request such as "send all" first only looks for its earlier payment, and has no call yet.
        let unsent = (0..self.jobs.len()).filter(|index| {
            self.may_send(journal, *index) && self.jobs[*index].request.payment.call != Call::default()
        });
        let unsent: Vec<_> = unsent.collect();
        if unsent.is_empty() {
            return Ok(());
        }

        if !self.settings.ignores_equal_payments && !is_broken(Mutant::EqualPaymentIsIgnored) {
            self.conflicts = self.find_unfinished_equals(journal, &unsent);
            // The user needs the payment's id for either decision, so the payment must be listed.
            if let Some((_, other)) = self.conflicts.first().copied()
                && other.key().is_some_and(|key| journal.is_in_stopped_run(key) && !journal.is_open(key))
            {
                journal.edit_record(other, Payment::mark_unreported);
            }
            self.stop_at_conflicts(Stop::EqualPayment)?;
        }

        let successes = EqualPayments::successes(journal);
        let mut ambiguous = Vec::new();
        for index in unsent {
            let own = self.record_with_content(journal, index);
            let record = own.map_or(&self.jobs[index].request.payment, |own| journal.record(own));
            ambiguous.extend(successes.may_have_made(record).first().map(|other| (index, other.key)));
        }
        for (index, other) in ambiguous {
            // The user needs an id for the decision. This record is no debt yet, because nobody has confirmed it.
            if self.record_with_content(journal, index).is_none() {
                self.jobs[index].debt = Some(journal.add_unsigned(self.first_record(index)));
            }
            self.conflicts.push((index, PaymentRef::Signed(other)));
        }
        self.stop_at_conflicts(Stop::Ambiguous)
    }

    pub(super) fn stop_at_conflicts(&mut self, stop: Stop) -> Result<(), Stop> {
        self.conflicts.sort_unstable();
        self.conflicts.is_empty().ok_or(stop)
    }

    /// Returns the record of the request at `index`, unless that is a cancelled version of its name with other content.
    fn record_with_content(&self, journal: &Journal, index: usize) -> Option<PaymentRef> {
        let wanted = &self.jobs[index].request.payment;
        self.record_of(index)
            .filter(|own| wanted.origin.is_none() || journal.record(*own).content() == wanted.content())
    }

    /// Pairs each of the `unsent` requests that needs a nonce with an equal payment that it may not pass.
    fn find_unfinished_equals(&self, journal: &Journal, unsent: &[usize]) -> Vec<(usize, PaymentRef)> {
        let run = self.run();
        let is_candidate = |payment: &PaymentRef| {
            let record = journal.record(*payment);
            let is_unfinished =
                payment.key().is_none_or(|key| journal.is_open(key) || journal.is_in_stopped_run(key));
            is_unfinished && !record.is_filler() && !run.is_some_and(|run| record.is_in_run(run))
        };
        let candidates = EqualPayments::among(journal, journal.all().filter(is_candidate));

        let mut conflicts = Vec::new();
        for index in unsent.iter().copied().filter(|index| self.jobs[*index].payment.is_none()) {
            let job = &self.jobs[index];
            let debt = job.debt.map(|debt| journal.record(debt)).filter(|debt| debt.is_wanted());
            // Equal plain payments are interchangeable, so it does not matter which of them is retried.
            if debt.is_some_and(|debt| debt.recorded_at_nonce.is_none()) {
                continue;
            }
            let wanted = &job.request.payment;
            let mut others = candidates.equal_to(wanted).filter(|other| Some(*other) != job.debt);
            let other = others.find(|other| self.is_stopped_by(journal, wanted, debt.is_none(), *other));
            conflicts.extend(other.map(|other| (index, other)));
        }
        conflicts
    }

    /// Returns true if the equal payment `other` stops `wanted`, which is either new or an earlier debt.
    fn is_stopped_by(&self, journal: &Journal, wanted: &Payment, is_new: bool, other: PaymentRef) -> bool {
        let record = journal.record(other);
        let PaymentRef::Signed(key) = other else { return is_new && record.is_wanted() };
        let status = journal.status(key);
        if record.is_foreign() {
            // If this transaction succeeds, it makes the name ambiguous.
            return wanted.origin.is_some()
                && self.is_held(journal, key)
                && journal.may_have_made(key, wanted);
        }
        let are_named = wanted.origin.is_some() && record.origin.is_some();
        if status.is_made() {
            return is_new && !are_named && is_unshown(journal, key);
        }
        // The payment's current record is at least as far from being settled.
        if record.is_superseded && journal.slot_of(key).inclusion.is_some() {
            return false;
        }
        let are_references = are_named && !wanted.is_row() && !record.is_row();
        let is_accepted =
            status == Status::Pending && !journal.is_rejected(key) && !journal.is_displaced(key);
        if are_references && record.is_wanted() && (is_accepted || !is_new) {
            return false;
        }
        !status.is_finally_unpaid() || is_new && record.is_wanted()
    }
}

/// Returns true if the user may not know that the payment `key` has succeeded.
fn is_unshown(journal: &Journal, key: PaymentKey) -> bool {
    let is_awaited = matches!(journal.payment(key).reporting, Reporting::Awaited | Reporting::OutcomeDue);
    is_awaited || journal.is_rejected(key) || journal.is_in_stopped_run(key)
}
