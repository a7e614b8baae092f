//! Finds the rows of a list that contradict the journal, so that paying the list could pay a debt twice, or could show
//! a row the receipt of another. This module does no I/O.
//!
//! - A row is *corrected* if it is new, and a paid or pending row with its recipient and token has left the file.
//! - A row has a *changed note* if it would get the receipt of a payment of its run that has another note.
//! - An owed row is *paid elsewhere* if an equal payment outside its run was recorded after it.
//!
//! Only the user knows whether the two are one debt, so each conflict stops the list.

use std::collections::{HashMap, HashSet, VecDeque};

use synod_types::UnixMillis;

use super::cancelled::RevivedRow;
use super::matching::RowMatcher;
use super::runs::Scope;
use super::{Entry, RunPayment};
use crate::payments::journal::Journal;
use crate::payments::record::{Payment, PaymentKey, PaymentRef, Status};
use crate::tokens::asset::Transfer;

/// A row of the file, and the payment that it contradicts.
pub(crate) struct Conflict<'a> {
    pub(crate) entry: &'a Entry,
    pub(crate) other: PaymentKey,
}

/// A row of the file that stands for an owed record.
#[derive(Clone, Copy)]
pub(crate) struct OwedRow {
    /// The row's position among the list's entries.
    pub(crate) index: usize,
    pub(crate) record: PaymentRef,
}

impl RowMatcher<'_> {
    /// Returns the rows that are recorded, but not paid yet, in the order of the file. The rows must have been assigned
    /// their payments. Like the engine, this prefers a record of the same run, and then one with the same note.
    pub(crate) fn find_owed_rows(&self, entries: &[Entry]) -> Vec<OwedRow> {
        let journal = self.journal;
        let mut owed = Vec::new();
        let mut unmatched = Vec::new();
        for (index, entry) in entries.iter().enumerate() {
            match entry.payment {
                Some(key) if journal.payment(key).is_wanted() && journal.status(key).may_be_given_up() => {
                    owed.push(OwedRow { index, record: PaymentRef::Signed(key) });
                }
                None if !entry.was_cancelled => unmatched.push(index),
                _ => {}
            }
        }
        let (mut own, mut others): (Vec<_>, Vec<_>) = journal
            .needing_attention()
            .filter(|debt| journal.is_wanted_and_retryable(*debt))
            .partition(|debt| journal.record(*debt).is_in_run(self.run));
        let continues_other_lists = !matches!(self.scope, Scope::Run(_));
        others.retain(|debt| continues_other_lists && self.may_match_row(journal.record(*debt)));
        for debts in [&mut own, &mut others] {
            for compares_notes in [true, false] {
                owed.extend(take_equal_pairs(journal, entries, &mut unmatched, debts, compares_notes));
            }
        }
        owed.sort_unstable_by_key(|row| row.index);
        owed
    }

    /// Returns the corrected rows, each with the newest row that has left the file. The whole run must be loaded.
    pub(crate) fn find_corrected_rows<'e>(
        &self,
        entries: &'e [Entry],
        owed: &[OwedRow],
        revived: &[RevivedRow],
    ) -> Vec<Conflict<'e>> {
        let journal = self.journal;
        let assigned: HashSet<_> = entries.iter().filter_map(|entry| entry.payment).collect();
        let mut departed: HashMap<_, Vec<RunPayment<'_>>> = HashMap::new();
        for payment in self.live_payments_of_run() {
            let pays_nothing = matches!(payment.status, Status::Failed(_) | Status::Unmoved(_));
            if !pays_nothing && !assigned.contains(&payment.key) {
                departed.entry((payment.transfer.token, payment.transfer.to)).or_default().push(payment);
            }
        }
        // One payment stands for all that were recorded at the same times, so that a long trimmed list stays cheap.
        for payments in departed.values_mut() {
            payments.reverse();
            payments.dedup_by_key(|payment| (payment.record.requested_at(), payment.record.created_at));
        }
        let owed_times = owed.iter().map(|row| (row.index, journal.record(row.record).requested_at()));
        let revived_times = revived.iter().map(|row| (row.index, row.requested_at));
        let recorded_at: HashMap<usize, UnixMillis> = owed_times.chain(revived_times).collect();

        let mut conflicts = Vec::new();
        for (index, entry) in entries.iter().enumerate().filter(|(_, entry)| entry.payment.is_none()) {
            // A file that once had both rows was only trimmed. But if the row was recorded earlier, it may have been
            // corrected to the departed one, and this file undoes that correction.
            let was_beside = |payment: &RunPayment<'_>| {
                recorded_at.get(&index).is_some_and(|time| {
                    *time == payment.record.requested_at() || *time >= payment.record.created_at
                })
            };
            let candidates = departed.get(&(entry.transfer.token, entry.transfer.to));
            if let Some(payment) = candidates.and_then(|all| all.iter().find(|payment| !was_beside(payment)))
            {
                conflicts.push(Conflict { entry, other: payment.key });
            }
        }
        conflicts
    }

    /// Returns the payment of this run that stands for `entry`, if the two have different notes, and neither is empty.
    pub(crate) fn payment_with_other_note(&self, entry: &Entry) -> Option<RunPayment<'_>> {
        let payment = RunPayment::new(self.journal, entry.payment?)?;
        let note = &payment.record.note;
        let differs = *note != entry.note && !note.is_empty() && !entry.note.is_empty();
        (differs && payment.record.is_in_run(self.run) && !payment.is_being_cancelled()).then_some(payment)
    }

    /// Returns the rows with a changed note. For each row that has a [`Self::payment_with_other_note`], all equal
    /// payments of the run must be loaded.
    pub(crate) fn find_changed_notes<'e>(&self, entries: &'e [Entry]) -> Vec<Conflict<'e>> {
        let assigned_own: HashSet<_> = entries
            .iter()
            .filter_map(|entry| entry.payment.filter(|key| self.journal.payment(*key).note == entry.note))
            .collect();
        // A trimmed file may have been matched with the wrong one of several equal payments.
        let mut spare: HashMap<(Transfer, &str), usize> = HashMap::new();
        for payment in self.live_payments_of_run().filter(|payment| !assigned_own.contains(&payment.key)) {
            *spare.entry((payment.transfer, &payment.record.note)).or_default() += 1;
        }
        let mut conflicts = Vec::new();
        for entry in entries {
            let Some(payment) = self.payment_with_other_note(entry) else { continue };
            match spare.get_mut(&(entry.transfer, entry.note.as_str())) {
                Some(count) if *count > 0 => *count -= 1,
                _ => conflicts.push(Conflict { entry, other: payment.key }),
            }
        }
        conflicts
    }

    /// Returns the loaded transfers of the run that were executed or still may be, unless they are being cancelled.
    fn live_payments_of_run(&self) -> impl Iterator<Item = RunPayment<'_>> {
        RunPayment::executed_or_executable(self.journal)
            .filter(|payment| payment.record.is_in_run(self.run) && !payment.is_being_cancelled())
    }
}

/// Returns those of the `owed` rows that are paid elsewhere, each with its record. `later` must hold the equal payments
/// that were recorded since the earliest of these rows.
pub(crate) fn find_rows_paid_elsewhere<'e>(
    journal: &Journal,
    entries: &'e [Entry],
    owed: &[OwedRow],
    later: &[PaymentKey],
) -> Vec<(Conflict<'e>, PaymentRef)> {
    // A payment that stands for another row of the file has not paid this one.
    let assigned: HashSet<_> = entries.iter().filter_map(|entry| entry.payment).collect();
    let mut by_transfer: HashMap<Transfer, Vec<PaymentKey>> = HashMap::new();
    for key in later.iter().filter(|key| !assigned.contains(key)) {
        // The engine makes a row ambiguous if a salvaged transaction equals it.
        if !journal.payment(*key).is_salvaged && (is_made(journal, *key) || is_submitted(journal, *key)) {
            by_transfer.entry(journal.payment(*key).call.amount_sent()).or_default().push(*key);
        }
    }
    let mut conflicts = Vec::new();
    for row in owed {
        let entry = &entries[row.index];
        let record = journal.record(row.record);
        // Stopping would not keep two submitted payments from executing.
        let is_row_submitted = matches!(row.record, PaymentRef::Signed(key) if is_submitted(journal, key));
        let may_have_paid = |key: &&PaymentKey| {
            let is_declared_separate = record.disowned == Some(journal.id(**key));
            is_later_and_outside_run(journal.payment(**key), record)
                && !is_declared_separate
                && (!is_row_submitted || is_made(journal, **key))
        };
        if let Some(other) =
            by_transfer.get(&entry.transfer).and_then(|equal| equal.iter().rfind(may_have_paid))
        {
            conflicts.push((Conflict { entry, other: *other }, row.record));
        }
    }
    conflicts
}

/// Pairs the `unmatched` rows with equal `debts`, and removes each pair from both lists.
fn take_equal_pairs(
    journal: &Journal,
    entries: &[Entry],
    unmatched: &mut Vec<usize>,
    debts: &mut Vec<PaymentRef>,
    compares_notes: bool,
) -> Vec<OwedRow> {
    let mut equal: HashMap<_, VecDeque<PaymentRef>> = HashMap::new();
    for debt in debts.iter() {
        let record = journal.record(*debt);
        let note = compares_notes.then_some(&record.note);
        equal.entry((record.call.amount_sent(), note)).or_default().push_back(*debt);
    }
    let mut pairs = Vec::new();
    unmatched.retain(|&index| {
        let entry = &entries[index];
        let note = compares_notes.then_some(&entry.note);
        let debt = equal.get_mut(&(entry.transfer, note)).and_then(VecDeque::pop_front);
        pairs.extend(debt.map(|record| OwedRow { index, record }));
        debt.is_none()
    });
    let taken: HashSet<_> = pairs.iter().map(|row| row.record).collect();
    debts.retain(|debt| !taken.contains(debt));
    pairs
}

fn is_later_and_outside_run(other: &Payment, row: &Payment) -> bool {
    other.created_at >= row.requested_at()
        && !row.origin.as_ref().is_some_and(|own| other.is_in_run(&own.run))
}

/// Returns true if a payment has reached its recipient, or may have.
fn is_made(journal: &Journal, key: PaymentKey) -> bool {
    matches!(
        journal.status(key),
        Status::Paid(_) | Status::AssumedPaid | Status::Unclear(_) | Status::Unknown
    )
}

/// Returns true if a node has accepted a wanted payment, which will probably execute.
fn is_submitted(journal: &Journal, key: PaymentKey) -> bool {
    journal.status(key) == Status::Pending
        && journal.payment(key).is_wanted()
        && !journal.is_rejected(key)
        && !journal.is_displaced(key)
}
