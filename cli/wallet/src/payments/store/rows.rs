//! Matches the rows of a payment list with the stored payments, and loads the payments that this takes.

use std::collections::{BTreeSet, HashMap, HashSet};

use synod_client::failure::Outcome;

use super::Store;
use super::index::Key;
use crate::payments::error::PaymentError;
use crate::payments::list::matching::{RowMatcher, renamed_payments};
use crate::payments::list::runs::Scope;
use crate::payments::list::{Entry, RunPayment};
use crate::payments::record::{Call, PaymentKey, Slot};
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
        self.demand_no_doubtful_row(run, scope, entries)?;
        let mut paid_count = 0;
        if scope == Scope::Again {
            paid_count = self.row_matcher(run, Scope::All).assign_payments(entries);
        }
        let matched_count = self.row_matcher(run, scope).assign_payments(entries);
        self.demand_no_foreign_receipt(run, scope, entries)?;
        Ok(paid_count.saturating_sub(matched_count))
    }

    /// Returns, in nonce order, payments of lists that equal a row, and were executed or still may be. They include
    /// the newest successful one for each row.
    pub(crate) fn payments_equal_to(&mut self, entries: &[Entry]) -> Outcome<Vec<PaymentKey>> {
        self.load_equal_rows(entries, None)?;
        let transfers: HashSet<_> = entries.iter().map(|entry| entry.transfer).collect();
        let equal = RunPayment::bound(&self.journal).filter(|payment| transfers.contains(&payment.transfer));
        Ok(equal.map(|payment| payment.key).collect())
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
    pub fn finish_list(&mut self, rows: &[PaymentKey]) -> Outcome<()> {
        for run in self.journal.runs_of(rows) {
            self.load_stopped_run(&run, None)?;
        }
        self.update(|journal| journal.finish_list(rows))
    }

    pub(crate) fn row_matcher<'a>(&'a self, run: &'a str, scope: Scope<'a>) -> RowMatcher<'a> {
        RowMatcher { journal: &self.journal, run, scope, repeating: &self.repeating }
    }

    /// Fails if the wallet cannot tell which of several equal rows was deleted from the file.
    fn demand_no_doubtful_row(
        &mut self,
        run: &str,
        scope: Scope<'_>,
        entries: &[Entry],
    ) -> Result<(), PaymentError> {
        let matcher = self.row_matcher(run, scope);
        let listed = self.journal.listed().map(|payment| self.journal.record(payment));
        let origins = listed
            .filter(|record| record.is_wanted() && matcher.counts(record))
            .flat_map(|record| &record.origin);
        let unfinished: HashSet<_> = origins.map(|origin| origin.run.clone()).collect();
        if unfinished.is_empty() {
            return Ok(());
        }
        for unfinished_run in &unfinished {
            self.load_equal_rows(entries, Some(unfinished_run))?;
        }
        match self.row_matcher(run, scope).find_doubtful_row(entries) {
            Some(payment) => Err(PaymentError::of_trimmed_list(&self.journal, payment)),
            None => Ok(()),
        }
    }

    /// Fails if a cancelled row would get the receipt of an equal row that was deleted from the file.
    fn demand_no_foreign_receipt(
        &mut self,
        run: &str,
        scope: Scope<'_>,
        entries: &[Entry],
    ) -> Result<(), PaymentError> {
        let renamed = renamed_payments(&self.journal, entries);
        if renamed.is_empty() {
            return Ok(());
        }
        let payments = renamed.iter().filter_map(|key| RunPayment::new(&self.journal, *key));
        let keys: BTreeSet<_> = payments
            .map(|payment| Key::both(Key::run(&payment.origin.run), Key::call(&payment.record.call)))
            .collect();
        for key in keys {
            self.load_matching(key, |_| false)?;
        }
        match self.row_matcher(run, scope).find_cancelled_row(entries, &renamed) {
            Some((entry, other)) => Err(PaymentError::of_cancelled_row(&self.journal, entry.row, other)),
            None => Ok(()),
        }
    }

    /// Loads the earlier payments with the same token, recipient and amount as a row. The search goes from newest
    /// to oldest, and stops at one successful payment per row. `run` limits it to one run.
    fn load_equal_rows(&mut self, entries: &[Entry], run: Option<&str>) -> Outcome<()> {
        if self.index.is_none() {
            return Ok(());
        }
        let mut row_counts: HashMap<Transfer, usize> = HashMap::new();
        for entry in entries {
            *row_counts.entry(entry.transfer).or_default() += 1;
        }
        for (transfer, row_count) in row_counts {
            let call = Call::from(transfer);
            let key = run.map_or(Key::call(&call), |run| Key::both(Key::run(run), Key::call(&call)));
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
