//! Matches the rows of a payment list with the stored payments, and loads the payments that this takes.

use std::collections::{BTreeSet, HashMap, HashSet};

use synod_client::failure::Outcome;

use super::Store;
use super::index::Key;
use crate::payments::error::PaymentError;
use crate::payments::list::cancelled::{RevivedRow, find_replaced_rows};
use crate::payments::list::conflicts::{OwedRow, find_rows_paid_elsewhere};
use crate::payments::list::matching::{RowMatcher, payments_with_changed_notes};
use crate::payments::list::runs::Scope;
use crate::payments::list::{Entry, RunPayment};
use crate::payments::record::{Call, Payment, PaymentKey, PaymentRef, Slot, Status};
use crate::tokens::asset::Transfer;

impl Store {
    /// Gives each row the earlier payment that stands for it. `run` must be spelt as in the journal. Returns the
    /// number of already paid rows that [`Scope::Again`] will pay again.
    ///
    /// # Errors
    /// Fails if paying the list could pay a debt twice, or could show a row the receipt of another.
    pub(crate) fn match_rows(
        &mut self,
        run: &str,
        scope: Scope<'_>,
        entries: &mut [Entry],
    ) -> Result<usize, PaymentError> {
        self.load_equal_rows(entries, None)?;
        if self.run_named(run)?.is_some() {
            self.load_equal_rows(entries, Some(run))?;
        }
        self.demand_unambiguous_deletion(run, scope, entries)?;
        let mut repeated_count = self.assign_payments(run, scope, entries);
        // An older payment of the same run may have the row's note.
        if self.load_rows_with_changed_note(entries)? {
            repeated_count = self.assign_payments(run, scope, entries);
            self.demand_no_receipt_of_deleted_row(run, scope, entries)?;
        }
        let revived = self.demand_no_replaced_row(run, scope, entries)?;
        self.demand_unchanged_notes(run, scope, entries)?;
        let owed = self.row_matcher(run, scope).find_owed_rows(entries);
        self.demand_no_corrected_row(run, scope, entries, &owed, &revived)?;
        self.demand_no_row_paid_elsewhere(entries, &owed)?;
        Ok(repeated_count)
    }

    /// Returns, in nonce order, payments of lists that equal a row, and were executed or still may be. They include
    /// the newest successful one for each row.
    pub(crate) fn payments_equal_to(&mut self, entries: &[Entry]) -> Outcome<Vec<PaymentKey>> {
        self.load_equal_rows(entries, None)?;
        let transfers: HashSet<_> = entries.iter().map(|entry| entry.transfer).collect();
        let equal = RunPayment::executed_or_executable(&self.journal)
            .filter(|payment| transfers.contains(&payment.transfer));
        Ok(equal.map(|payment| payment.key).collect())
    }

    /// Returns the paid, pending and owed rows of `run` if all of them are in other assets than `entries`, and else
    /// nothing.
    pub fn rows_in_other_assets(&mut self, run: &str, entries: &[Entry]) -> Outcome<Vec<(Transfer, Status)>> {
        let assets: HashSet<_> = entries.iter().map(|entry| entry.transfer.token).collect();
        let is_in_asset = |payment: &Payment| assets.contains(&payment.call.amount_sent().token);
        let is_row_of_run = |payment: &Payment, status: Status| {
            let counts = match status {
                Status::Unpaid | Status::Failed(_) => payment.is_wanted(),
                Status::Pending => !payment.is_cancelled_row() && !payment.may_be_revived(),
                _ => true,
            };
            counts && payment.is_row() && payment.is_in_run(run)
        };
        self.load_matching(Key::run(run), |slot| {
            let mut payments = slot.payments.iter().enumerate();
            payments
                .any(|(index, payment)| is_row_of_run(payment, slot.status(index)) && is_in_asset(payment))
        })?;
        let journal = &self.journal;
        let with_status = |payment: PaymentRef| (journal.record(payment), journal.status_of(payment));
        let mut rows: Vec<_> = journal.all().map(with_status).collect();
        rows.retain(|(payment, status)| is_row_of_run(payment, *status));
        if rows.iter().any(|(payment, _)| is_in_asset(payment)) {
            return Ok(Vec::new());
        }
        Ok(rows.into_iter().map(|(payment, status)| (payment.call.amount_sent(), status)).collect())
    }

    /// Returns the name of the run that has last paid from the file with this digest.
    pub(crate) fn last_run_of_file(&mut self, digest: &str) -> Outcome<Option<String>> {
        let is_of_file = |slot: &Slot| {
            slot.payments.iter().flat_map(|payment| &payment.origin).any(|origin| origin.list == digest)
        };
        self.load_matching(Key::list(digest), is_of_file)?;
        let newest = RunPayment::all(&self.journal).rfind(|payment| payment.origin.list == digest);
        Ok(newest.map(|payment| payment.origin.run.clone()))
    }

    /// Records that a list has shown the results of these rows.
    pub fn mark_results_shown(&mut self, rows: &[PaymentKey]) -> Outcome<()> {
        for run in self.journal.runs_of(rows) {
            self.load_stopped_run(&run, None)?;
        }
        self.update(|journal| journal.finish_list(rows))
    }

    pub(crate) fn row_matcher<'a>(&'a self, run: &'a str, scope: Scope<'a>) -> RowMatcher<'a> {
        RowMatcher { journal: &self.journal, run, scope, repeating: &self.repeating }
    }

    /// Fails if the wallet cannot tell which of several equal rows was deleted from the file.
    fn demand_unambiguous_deletion(
        &mut self,
        run: &str,
        scope: Scope<'_>,
        entries: &[Entry],
    ) -> Result<(), PaymentError> {
        let matcher = self.row_matcher(run, scope);
        let listed = self.journal.needing_attention().map(|payment| self.journal.record(payment));
        let origins = listed
            .filter(|record| record.is_wanted() && matcher.may_match_row(record))
            .flat_map(|record| &record.origin);
        let unfinished: HashSet<_> = origins.map(|origin| origin.run.clone()).collect();
        if unfinished.is_empty() {
            return Ok(());
        }
        for unfinished_run in &unfinished {
            self.load_equal_rows(entries, Some(unfinished_run))?;
        }
        match self.row_matcher(run, scope).find_possibly_deleted_row(entries) {
            Some(payment) => Err(PaymentError::of_trimmed_list(&self.journal, payment)),
            None => Ok(()),
        }
    }

    /// Returns the number of already paid rows that [`Scope::Again`] will pay again.
    fn assign_payments(&self, run: &str, scope: Scope<'_>, entries: &mut [Entry]) -> usize {
        let mut paid_count = 0;
        if scope == Scope::Again {
            paid_count = self.row_matcher(run, Scope::All).assign_payments(entries);
        }
        paid_count.saturating_sub(self.row_matcher(run, scope).assign_payments(entries))
    }

    /// Loads the equal rows of each run that has paid a row under another note. Returns false if there is no such row.
    fn load_rows_with_changed_note(&mut self, entries: &[Entry]) -> Outcome<bool> {
        let renamed = payments_with_changed_notes(&self.journal, entries);
        let payments = renamed.iter().filter_map(|key| RunPayment::new(&self.journal, *key));
        let keys: BTreeSet<_> = payments
            .map(|payment| Key::run_and_call(Key::run(&payment.origin.run), Key::call(&payment.record.call)))
            .collect();
        for key in keys {
            self.load_matching(key, |_| false)?;
        }
        Ok(!renamed.is_empty())
    }

    /// Fails if a cancelled row would get the receipt of an equal row that was deleted from the file.
    fn demand_no_receipt_of_deleted_row(
        &self,
        run: &str,
        scope: Scope<'_>,
        entries: &[Entry],
    ) -> Result<(), PaymentError> {
        let renamed = payments_with_changed_notes(&self.journal, entries);
        match self.row_matcher(run, scope).find_cancelled_row(entries, &renamed) {
            Some((entry, other)) => Err(PaymentError::of_cancelled_row(&self.journal, entry.row, other)),
            None => Ok(()),
        }
    }

    /// Fails if a row would get the receipt of a payment of its run that has another note.
    fn demand_unchanged_notes(
        &mut self,
        run: &str,
        scope: Scope<'_>,
        entries: &[Entry],
    ) -> Result<(), PaymentError> {
        let matcher = self.row_matcher(run, scope);
        let payments = entries.iter().filter_map(|entry| matcher.payment_with_other_note(entry));
        let calls: BTreeSet<_> = payments.map(|payment| Key::call(&payment.record.call)).collect();
        if calls.is_empty() {
            return Ok(());
        }
        for call in calls {
            self.load_matching(Key::run_and_call(Key::run(run), call), |_| false)?;
        }
        let conflicts = self.row_matcher(run, scope).find_changed_notes(entries);
        if conflicts.is_empty() {
            Ok(())
        } else {
            Err(PaymentError::of_changed_notes(&self.journal, run, &conflicts))
        }
    }

    /// Fails if a named run would pay a new row in full, although that row may correct one that has left the file.
    fn demand_no_corrected_row(
        &mut self,
        run: &str,
        scope: Scope<'_>,
        entries: &[Entry],
        owed: &[OwedRow],
        revived: &[RevivedRow],
    ) -> Result<(), PaymentError> {
        if !matches!(scope, Scope::Run(_)) || entries.iter().all(|entry| entry.payment.is_some()) {
            return Ok(());
        }
        self.load_matching(Key::run(run), |_| false)?;
        let conflicts = self.row_matcher(run, scope).find_corrected_rows(entries, owed, revived);
        if conflicts.is_empty() {
            Ok(())
        } else {
            Err(PaymentError::of_corrected_rows(&self.journal, run, &conflicts))
        }
    }

    /// Fails if one of the `owed` rows may have been paid under another name.
    fn demand_no_row_paid_elsewhere(
        &mut self,
        entries: &[Entry],
        owed: &[OwedRow],
    ) -> Result<(), PaymentError> {
        let times = owed.iter().map(|row| self.journal.record(row.record).requested_at());
        let Some(earliest) = times.min() else { return Ok(()) };
        let calls = owed.iter().map(|row| entries[row.index].transfer.into()).collect();
        let later = self.equal_payments_since(&calls, earliest)?;
        let conflicts = find_rows_paid_elsewhere(&self.journal, entries, owed, &later);
        if conflicts.is_empty() {
            Ok(())
        } else {
            Err(PaymentError::of_rows_paid_elsewhere(&self.journal, conflicts, entries.len()))
        }
    }

    /// Marks and returns the cancelled rows that the list would pay after all. Fails if another payment may have
    /// replaced one.
    fn demand_no_replaced_row(
        &mut self,
        run: &str,
        scope: Scope<'_>,
        entries: &mut [Entry],
    ) -> Result<Vec<RevivedRow>, PaymentError> {
        if let Scope::Run(_) = scope {
            self.load_cancelled_rows(Key::run(run))?;
        } else if self.index.is_some() {
            for entry in entries.iter().filter(|entry| entry.payment.is_none()) {
                self.load_cancelled_rows(Key::call(&entry.transfer.into()))?;
            }
        }
        let revived = self.row_matcher(run, scope).find_revived_rows(entries);
        let Some(earliest) = revived.iter().map(|row| row.requested_at).min() else { return Ok(revived) };
        for row in &revived {
            entries[row.index].was_cancelled = true;
        }
        let calls = revived.iter().map(|row| entries[row.index].transfer.into()).collect();
        let later = self.equal_payments_since(&calls, earliest)?;
        let replaced = find_replaced_rows(&self.journal, entries, &revived, &later);
        if replaced.is_empty() {
            Ok(revived)
        } else {
            Err(PaymentError::of_replaced_rows(&self.journal, &replaced, entries.len()))
        }
    }

    /// Loads the earlier payments with the same token, recipient and amount as a row. The search goes from newest
    /// to oldest, and stops at one successful payment per row. `run` limits it to one run.
    pub(super) fn load_equal_rows(&mut self, entries: &[Entry], run: Option<&str>) -> Outcome<()> {
        if self.index.is_none() {
            return Ok(());
        }
        let mut row_counts: HashMap<Transfer, usize> = HashMap::new();
        for entry in entries {
            *row_counts.entry(entry.transfer).or_default() += 1;
        }
        for (transfer, row_count) in row_counts {
            let call = Call::from(transfer);
            let key = run.map_or(Key::call(&call), |run| Key::run_and_call(Key::run(run), Key::call(&call)));
            let mut found = 0;
            self.load_matching(key, |slot| {
                for (index, payment) in slot.payments.iter().enumerate() {
                    let counts = run.map_or(
                        payment.origin.as_ref().is_some_and(|origin| !origin.is_single())
                            && !payment.is_repeated,
                        |run| payment.is_in_run(run),
                    );
                    if counts && payment.call == call && slot.status(index).is_paid() {
                        found += 1;
                    }
                }
                found >= row_count
            })?;
        }
        Ok(())
    }
}
