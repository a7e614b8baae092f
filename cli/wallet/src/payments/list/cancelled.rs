//! Finds the cancelled rows that a repeated list would pay after all. This module does no I/O.
//!
//! Such a row is *revived*. Users often cancel a row because they have paid it in another way. A revived row therefore
//! counts as *replaced* if an equal payment outside its run was recorded after the row, and has succeeded or can still
//! execute. A list with a replaced row stops, because paying that row could pay one debt twice.

use std::collections::{HashMap, HashSet};

use synod_types::UnixMillis;

use super::matching::RowMatcher;
use super::runs::Scope;
use super::{Entry, RunPayment};
use crate::payments::journal::Journal;
use crate::payments::record::{Payment, PaymentKey, Status};
use crate::tokens::asset::Transfer;

type RecordsByTransfer<'a> = HashMap<Transfer, Vec<&'a Payment>>;

/// A row of the file that stands for a cancelled row.
pub(crate) struct RevivedRow {
    /// The row's position among the list's entries.
    pub(crate) index: usize,
    /// The time of the cancelled row's first record.
    pub(crate) requested_at: UnixMillis,
    /// The run in which the row was cancelled.
    run: String,
    /// The cancelled row's note.
    note: String,
}

/// A revived row, and the newest payment that may have replaced it.
pub(crate) struct ReplacedRow {
    /// The row's number in the file.
    pub(crate) row: usize,
    /// The cancelled row's note, if the file has another one.
    pub(crate) cancelled_note: Option<String>,
    pub(crate) replacement: PaymentKey,
}

impl RevivedRow {
    fn new(index: usize, cancelled: &Payment) -> Self {
        let run = cancelled.origin.as_ref().map(|origin| origin.run.clone()).unwrap_or_default();
        Self { index, requested_at: cancelled.requested_at(), run, note: cancelled.note.clone() }
    }
}

impl RowMatcher<'_> {
    /// Assigns the payments that are being `cancelled` to the remaining equal rows, and returns the number of those
    /// rows. If these payments came first, deleting a cancelled row would revive it in place of an equal row.
    pub(super) fn assign_cancelled_payments(
        &self,
        entries: &mut [Entry],
        cancelled: Vec<RunPayment<'_>>,
    ) -> usize {
        let mut by_transfer: HashMap<Transfer, Vec<RunPayment<'_>>> = HashMap::new();
        for payment in cancelled {
            by_transfer.entry(payment.transfer).or_default().push(payment);
        }
        let records = by_transfer.values().flatten().map(|payment| payment.record);
        let mut assigned_count = 0;
        for (transfer, indexes) in self.choose_rows(entries, &self.by_transfer(records)) {
            let payments = by_transfer.get_mut(&transfer).expect("only these transfers are chosen");
            for index in indexes {
                let entry = &mut entries[index];
                let position = payments.iter().position(|payment| payment.record.note == entry.note);
                let payment = payments.swap_remove(position.unwrap_or_default());
                entry.payment = Some(payment.key);
                entry.is_skipped = !matches!(payment.status, Status::Pending | Status::Failed(_));
                assigned_count += 1;
            }
        }
        assigned_count
    }

    /// Returns the revived rows in the order of the file. The rows must have been assigned their payments.
    pub(crate) fn find_revived_rows(&self, entries: &[Entry]) -> Vec<RevivedRow> {
        let journal = self.journal;
        let mut revived = Vec::new();
        for (index, entry) in entries.iter().enumerate() {
            if let Some(payment) = entry.payment.and_then(|key| RunPayment::new(journal, key))
                && payment.is_being_cancelled()
            {
                revived.push(RevivedRow::new(index, payment.record));
            }
        }
        let closed = journal.all().filter(|payment| journal.status_of(*payment).allows_retry());
        let closed = closed.map(|payment| journal.record(payment)).chain(journal.cancelled_unsigned_rows());
        let cancelled = self.by_transfer(closed.filter(|record| record.is_cancelled_row()));
        for (transfer, indexes) in self.choose_rows(entries, &cancelled) {
            let mut records = cancelled[&transfer].clone();
            records.sort_by_key(|record| record.requested_at());
            let by_note: HashMap<_, _> = records.iter().rev().map(|record| (&record.note, *record)).collect();
            for index in indexes {
                revived
                    .push(RevivedRow::new(index, by_note.get(&entries[index].note).unwrap_or(&records[0])));
            }
        }
        revived.sort_unstable_by_key(|row| row.index);
        revived
    }

    /// Chooses the rows without a payment that stand for the `cancelled` records. Equal owed records account for rows
    /// first, and the notes tell for which.
    fn choose_rows(
        &self,
        entries: &[Entry],
        cancelled: &RecordsByTransfer<'_>,
    ) -> HashMap<Transfer, Vec<usize>> {
        let mut chosen: HashMap<Transfer, Vec<usize>> = HashMap::new();
        for (index, entry) in entries.iter().enumerate() {
            if entry.payment.is_none() && cancelled.contains_key(&entry.transfer) {
                chosen.entry(entry.transfer).or_default().push(index);
            }
        }
        if chosen.is_empty() {
            return chosen;
        }
        let debts =
            self.journal.needing_attention().filter(|payment| self.journal.is_wanted_and_retryable(*payment));
        let debts = self.by_transfer(debts.map(|payment| self.journal.record(payment)));
        for (transfer, indexes) in &mut chosen {
            let owed = debts.get(transfer).map_or(&[][..], Vec::as_slice);
            let owed_notes: HashSet<_> = owed.iter().map(|record| &record.note).collect();
            let cancelled_notes: HashSet<_> = cancelled[transfer].iter().map(|record| &record.note).collect();
            let has_cancelled_note = |index: usize| cancelled_notes.contains(&entries[index].note);
            let has_owed_note = |index: usize| owed_notes.contains(&entries[index].note);
            indexes.sort_by_key(|index| (!has_cancelled_note(*index), has_owed_note(*index)));
            // A row that has only a cancelled record's note is that row, even if an equal owed row was deleted.
            let recognised_count =
                indexes.iter().filter(|index| has_cancelled_note(**index) && !has_owed_note(**index)).count();
            let spare_count = indexes.len().saturating_sub(owed.len());
            indexes.truncate(spare_count.max(recognised_count).min(cancelled[transfer].len()));
        }
        chosen
    }

    /// Groups those of `records` that a row of the list may stand for.
    fn by_transfer<'r>(&self, records: impl Iterator<Item = &'r Payment>) -> RecordsByTransfer<'r> {
        let mut groups: HashMap<_, Vec<_>> = HashMap::new();
        for record in records {
            // If a run has no signed row, its name may be spelt differently from command to command.
            let is_in_scope = match self.scope {
                Scope::Run(run) => record.is_in_run(run),
                Scope::All | Scope::Again => self.may_match_row(record),
            };
            if is_in_scope {
                groups.entry(record.call.amount_sent()).or_default().push(record);
            }
        }
        groups
    }
}

/// Returns the replaced rows among the `revived` ones. `later` must hold the equal payments that were recorded since the
/// earliest revived row.
pub(crate) fn find_replaced_rows(
    journal: &Journal,
    entries: &[Entry],
    revived: &[RevivedRow],
    later: &[PaymentKey],
) -> Vec<ReplacedRow> {
    let mut live: HashMap<Transfer, Vec<PaymentKey>> = HashMap::new();
    // A payment that stands for another row of the file has replaced nothing.
    let assigned: HashSet<_> = entries.iter().filter_map(|entry| entry.payment).collect();
    for key in later.iter().filter(|key| !journal.status(**key).allows_retry() && !assigned.contains(key)) {
        if let Some(transfer) = journal.payment(*key).call.transfer() {
            live.entry(transfer).or_default().push(*key);
        }
    }
    let mut replaced = Vec::new();
    for row in revived {
        let entry = &entries[row.index];
        let may_replace = |key: &&PaymentKey| {
            let other = journal.payment(**key);
            other.created_at >= row.requested_at && !other.is_in_run(&row.run)
        };
        if let Some(replacement) = live.get(&entry.transfer).and_then(|equal| equal.iter().rfind(may_replace))
        {
            let cancelled_note = (row.note != entry.note).then(|| row.note.clone());
            replaced.push(ReplacedRow { row: entry.row, cancelled_note, replacement: *replacement });
        }
    }
    replaced
}
