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
        let mut matched = Vec::new();
        let mut revivable = BTreeMap::new();
        for family in journal.families() {
            let is_cancelled = |key: &PaymentKey| {
                journal.payment(*key).is_cancelled_row() && journal.status(*key).allows_retry()
            };
            let Some(key) = family.iter().copied().find(is_cancelled) else { continue };
            if !family.iter().any(|key| journal.is_open(*key)) {
                continue;
            }
            let cancelled = journal.payment(key);
            if let Some(index) = self.find_repeating_row(cancelled) {
                self.jobs[index].debt = Some(PaymentRef::Signed(key));
                self.jobs[index].repeats_cancelled_row = true;
                matched.push(key);
            } else if self.may_continue(cancelled)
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

    /// Returns the queued, equal row of the same run that has the note of `cancelled`, or else its place in the file.
    fn find_repeating_row(&self, cancelled: &Payment) -> Option<usize> {
        let origin = cancelled.origin.as_ref()?;
        let row_of = |index: usize| &self.jobs[index].request.payment;
        let mut equal_rows = self.awaiting_nonce.iter().copied().filter(|index| {
            let row = row_of(*index);
            self.jobs[*index].debt.is_none() && row.call == cancelled.call && row.is_in_run(&origin.run)
        });
        let with_same_note = equal_rows.clone().find(|index| row_of(*index).note == cancelled.note);
        let is_in_same_place =
            |index: &usize| row_of(*index).origin.as_ref().is_some_and(|own| own.row == origin.row);
        with_same_note.or_else(|| equal_rows.find(is_in_same_place))
    }

    /// Returns true if an equal row of the list may be the same debt as `row`.
    fn may_continue(&self, row: &Payment) -> bool {
        row.origin.as_ref().is_some_and(|origin| {
            self.jobs[0].request.payment.is_in_run(&origin.run)
                || self.settings.continues_other_lists && !origin.is_single() && !row.is_repeated
        })
    }
}

/// Returns true if a superseded record has reached the network, and no settled block has used its nonce. Its status
/// does not tell, because such a record counts as unpaid.
fn may_still_succeed(journal: &Journal, key: PaymentKey) -> bool {
    let record = journal.payment(key);
    let slot = journal.slot_of(key);
    // A transaction can be mined although it counts as rejected, for example behind a rejected row of its batch.
    let is_first = record.early_retry.is_some_and(|retry| retry.first_nonce == key.nonce);
    let is_mined =
        slot.attempts_of(key.index).any(|attempt| slot.inclusion.is_some_and(|own| own.id == attempt.id));
    let has_reached_network = is_first || is_mined || !slot.latest_attempt(key.index).is_rejected;
    record.may_be_revived()
        && has_reached_network
        && slot.inclusion.is_none_or(|inclusion| !inclusion.settled)
}
