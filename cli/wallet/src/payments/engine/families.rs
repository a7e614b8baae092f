//! Links the rows of a list to the families of their early retries. Implements rule 9 of the parent module.
//!
//! A row that is recorded outside its family stays owed if a reorganisation revives the first transaction, and would
//! then be paid again. A row that equals a cancelled early retry therefore either continues that retry, or stops the
//! list until the earlier transactions are settled.

use std::collections::BTreeMap;

use super::{Engine, PaymentJob, Stop};
use crate::payments::journal::Journal;
use crate::payments::record::{Payment, PaymentKey, PaymentRef};

impl Engine {
    /// Links rows to their early retries before the nodes are queried. The response may show that such a retry's
    /// first transaction has succeeded, and the row would then look like a new one.
    pub(super) fn attach_early_retries(&mut self, journal: &mut Journal) -> Result<(), Stop> {
        if !journal.has_open_family() || !self.jobs.iter().any(PaymentJob::is_row) {
            return Ok(());
        }
        self.match_owed_rows(journal);
        for key in self.match_cancelled_early_retries(journal)? {
            journal.edit_payment(key, Payment::mark_owed);
        }
        for job in &mut self.jobs {
            job.debt.take_if(|debt| journal.record(*debt).early_retry.is_none());
        }
        Ok(())
    }

    /// Makes each cancelled early retry the debt of the row that repeats it, and returns those retries. The owed rows
    /// must have been matched. Stops if a remaining row may stand for a retry that can still be revived.
    pub(super) fn match_cancelled_early_retries(
        &mut self,
        journal: &Journal,
    ) -> Result<Vec<PaymentKey>, Stop> {
        let is_cancelled = |key: &PaymentKey| {
            journal.payment(*key).is_cancelled_row() && journal.status(*key).allows_retry()
        };
        let mut unmatched: Vec<_> = journal
            .families()
            .into_iter()
            .filter(|family| family.iter().any(|key| journal.is_open(*key)))
            .filter_map(|family| Some((family.iter().copied().find(is_cancelled)?, family)))
            .collect();
        let mut matched = Vec::new();
        // The notes come first, because deleting a row moves the next one into its place.
        for is_same_row in [has_same_note, has_same_place] {
            unmatched.retain(|(key, _)| {
                let Some(index) = self.find_repeating_row(journal, *key, is_same_row) else { return true };
                self.jobs[index].debt = Some(PaymentRef::Signed(*key));
                self.jobs[index].repeats_cancelled_row = true;
                matched.push(*key);
                false
            });
            // An owed record may have lost its row.
            self.match_owed_rows(journal);
        }

        let mut revivable = BTreeMap::new();
        for (key, family) in unmatched {
            let cancelled = journal.payment(key);
            if self.may_continue(cancelled)
                && let Some(earlier) = family.into_iter().rfind(|key| may_still_succeed(journal, *key))
            {
                revivable.insert(&cancelled.call, earlier);
            }
        }
        let remaining =
            self.awaiting_nonce.iter().map(|index| &self.jobs[*index]).filter(|job| job.debt.is_none());
        // The highest nonce is the last to be settled.
        match remaining.filter_map(|job| revivable.get(&job.request.payment.call)).max() {
            Some(earlier) => Err(Stop::MayBeRevived(*earlier)),
            None => Ok(matched),
        }
    }

    /// Returns a queued row that equals the cancelled retry `key`, is in its run, and satisfies `is_same_row`. A row with
    /// the retry's note qualifies even if it was matched with an owed record that has another note.
    fn find_repeating_row(
        &self,
        journal: &Journal,
        key: PaymentKey,
        is_same_row: fn(&Payment, &Payment) -> bool,
    ) -> Option<usize> {
        let cancelled = journal.payment(key);
        let origin = cancelled.origin.as_ref()?;
        self.awaiting_nonce.iter().copied().find(|index| {
            let job = &self.jobs[*index];
            let row = &job.request.payment;
            let is_available = job.debt.is_none_or(|debt| {
                has_same_note(row, cancelled) && !has_same_note(row, journal.record(debt))
            });
            is_available
                && row.call == cancelled.call
                && row.is_in_run(&origin.run)
                && is_same_row(row, cancelled)
        })
    }

    /// Returns true if an equal row of the list may be the same debt as `row`.
    fn may_continue(&self, row: &Payment) -> bool {
        let own = &self.jobs[0].request.payment;
        row.origin.as_ref().is_some_and(|origin| own.is_in_run(&origin.run))
            || self.settings.continues_other_lists && !row.is_repeated
    }
}

fn has_same_note(row: &Payment, other: &Payment) -> bool {
    row.note == other.note
}

fn has_same_place(row: &Payment, other: &Payment) -> bool {
    row.origin.as_ref().zip(other.origin.as_ref()).is_some_and(|(own, other)| own.row == other.row)
}

/// Returns true if a superseded record may have reached the network, and no settled block has used its nonce. Its status
/// does not tell, because such a record counts as unpaid.
fn may_still_succeed(journal: &Journal, key: PaymentKey) -> bool {
    let record = journal.payment(key);
    // A first transaction may have been mined although it counts as rejected, behind a rejected row of its batch.
    let is_first = record.early_retry.is_some_and(|retry| retry.first_nonce == key.nonce);
    record.may_be_revived()
        && match journal.slot_of(key).inclusion {
            Some(inclusion) => !inclusion.settled,
            None => is_first || !journal.latest_attempt(key).is_rejected,
        }
}
