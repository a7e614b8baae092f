//! Tracks the *repeats* of lists: the rounds that `--again` begins.
//!
//! A transfer's repeat is unfinished until a command has shown its result. Until then, another `--again` continues that
//! repeat instead of paying a third time.
//!
//! Two files can share a transfer, so one file can finish a repeat that the interrupted `--again` of the other has begun.
//! The wallet then cannot tell whether the next `--again` of that other file continues the old round or begins a new one.
//! It therefore stops. It recognises such a list by its file's path, by its set of transfers, or by a row whose repeat
//! is still unfinished.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::path::Path;

use synod_client::failure::Outcome;
use synod_types::UnixMillis;
use synod_types::hash::sha256;

use super::Store;
use super::index::Key;
use crate::payments::error::PaymentError;
use crate::payments::journal::{Journal, JournalRecord};
use crate::payments::list::Entry;
use crate::payments::record::{Call, Payment, PaymentRef};
use crate::text::date;
use crate::tokens::asset::Transfer;

impl Store {
    /// Begins or continues the repeat of the list in `file`. The rows must have been matched with their payments.
    pub fn begin_repeat_of_file(&mut self, file: &Path, entries: &[Entry]) -> Outcome<()> {
        let since = self.start_of_repeat(file, entries).unwrap_or_else(date::now);
        let name = canonical_file_name(file);
        self.update(|journal| {
            journal.account.repeating_contents.insert(name.clone(), content_digest(entries));
            journal.account.repeating_files.insert(name, since);
        })?;
        self.begin_repeat(entries.iter().map(|entry| entry.transfer))
    }

    /// Records that the list in `file` has shown its results, which finishes the repeats of its rows.
    pub fn finish_repeat_of_file(&mut self, file: &Path, entries: &[Entry]) -> Outcome<()> {
        let name = canonical_file_name(file);
        let has_other_file = self.journal.account.repeating_files.keys().any(|other| *other != name);
        let finishes_rows = entries.iter().any(|entry| self.repeating.contains(&entry.transfer));
        // In this order, a kill between the steps causes a stop, and not a second payment.
        self.finish_rows(entries, has_other_file)?;
        // An equal list that finishes the rows may be another file, unless the interrupted file is gone. One that finds
        // them finished is the user's answer to the stop.
        if !self.journal.account.repeating_contents.is_empty() {
            let digest = content_digest(entries);
            self.update(|journal| {
                let contents = &mut journal.account.repeating_contents;
                contents.retain(|path, other| *other != digest || finishes_rows && Path::new(path).exists());
            })?;
        }
        self.forget_repeating_file(file)
    }

    /// Records that no later command continues the `--again` of `file`.
    pub fn forget_repeating_file(&mut self, file: &Path) -> Outcome<()> {
        self.update(|journal| {
            let name = canonical_file_name(file);
            journal.account.repeating_files.remove(&name);
            journal.account.repeating_contents.remove(&name);
        })
    }

    /// Fails if the list continues an unfinished repeat, and another command has finished one of its rows since that
    /// repeat began. Without this check, the list would begin a new round for that row, and pay it twice.
    pub(crate) fn demand_intact_repeat(
        &mut self,
        file: &Path,
        entries: &[Entry],
    ) -> Result<(), PaymentError> {
        self.load_equal_rows(entries, None)?;
        let Some(since) = self.start_of_repeat(file, entries) else { return Ok(()) };
        let mut finished = HashMap::new();
        for payment in self.journal.all().filter(|payment| self.is_live_row(*payment)) {
            let record = self.journal.record(payment);
            let transfer = record.call.amount_sent();
            if record.created_at >= since && !self.repeating.contains(&transfer) {
                finished.insert(transfer, payment);
            }
        }
        let rows: Vec<_> =
            entries.iter().filter_map(|entry| Some((entry.row, *finished.get(&entry.transfer)?))).collect();
        if rows.is_empty() { Ok(()) } else { Err(PaymentError::of_finished_rows(&self.journal, &rows)) }
    }

    /// Prepares to pay `transfers` again, by marking their earlier payments so that they no longer count as
    /// duplicates. Transfers with an unfinished repeat are left unchanged.
    pub fn begin_repeat(&mut self, transfers: impl Iterator<Item = Transfer>) -> Outcome<()> {
        let transfers: BTreeSet<_> =
            transfers.filter(|transfer| !self.repeating.contains(transfer)).collect();
        for transfer in &transfers {
            let key = Key::call(&(*transfer).into());
            self.load_matching(key, |_| false)?;
            self.load_cancelled_rows(key)?;
        }
        let is_earlier = |payment: &Payment| {
            payment.origin.is_some()
                && payment.call.transfer().is_some_and(|transfer| transfers.contains(&transfer))
        };
        let set_aside = |journal: &mut Journal| {
            let earlier: Vec<_> =
                journal.all().filter(|payment| is_earlier(journal.record(*payment))).collect();
            for payment in earlier {
                journal.edit_record(payment, |payment| payment.is_repeated = true);
            }
            let cancelled =
                journal.cancelled_unsigned_rows().filter(|row| is_earlier(row) && !row.is_repeated);
            for row in Vec::from_iter(cancelled.cloned()) {
                journal.store_cancelled_row(Payment { is_repeated: true, ..row });
            }
        };
        self.write(set_aside, Some(JournalRecord::RepeatBegun(transfers.iter().copied().collect())))
    }

    /// Records that the repeat of a list's rows is complete and was shown to the user. The next `--again` then makes
    /// new payments instead of resuming these.
    ///
    /// The repeat's cancelled rows end with it, even if the file no longer has them. Otherwise next month's `--again`
    /// would stop at such a row, or would take a payment from the row's own file for its own.
    pub fn finish_repeat(&mut self, entries: &[Entry]) -> Outcome<()> {
        self.finish_rows(entries, !self.journal.account.repeating_files.is_empty())
    }

    /// Implements [`Self::finish_repeat`]. `has_other_file` is true if another file has an unfinished `--again`.
    fn finish_rows(&mut self, entries: &[Entry], has_other_file: bool) -> Outcome<()> {
        let mut transfers: BTreeSet<_> = entries.iter().map(|entry| entry.transfer).collect();
        transfers.retain(|transfer| self.repeating.contains(transfer));
        if transfers.is_empty() {
            return Ok(());
        }
        let runs = self.runs_of_repeat(&transfers)?;
        self.write(|_| (), Some(JournalRecord::RepeatFinished(Vec::from_iter(transfers))))?;
        let mut cancelled = BTreeSet::new();
        for run in runs {
            cancelled.extend(self.cancelled_remainder(&run)?);
        }
        let has_other_repeat = self.repeating.iter().any(|transfer| !cancelled.contains(transfer));
        let mut finished = Vec::new();
        for transfer in cancelled {
            // Another file's interrupted `--again` may rely on a payment of this transfer. If the transfer's repeat
            // ended now, continuing that command would pay it twice.
            let mut is_needed = false;
            for run in self.runs_with_live_row(transfer)? {
                is_needed |= has_other_file || has_other_repeat || self.is_run_unfinished(&run)?;
            }
            if !is_needed {
                finished.push(transfer);
            }
        }
        if finished.is_empty() {
            return Ok(());
        }
        self.write(|_| (), Some(JournalRecord::RepeatFinished(finished)))
    }

    /// Returns the time at which the unfinished repeats began that the list would continue, if there are any.
    fn start_of_repeat(&self, file: &Path, entries: &[Entry]) -> Option<UnixMillis> {
        let transfers: HashSet<_> = entries.iter().map(|entry| entry.transfer).collect();
        let rows = self.records_in_repeat().filter(|row| transfers.contains(&row.call.amount_sent()));
        let account = &self.journal.account;
        let name = canonical_file_name(file);
        let digest = content_digest(entries);
        let is_this_list =
            |path: &String| *path == name || account.repeating_contents.get(path) == Some(&digest);
        let files = account.repeating_files.iter().filter(|(path, _)| is_this_list(path));
        rows.map(Payment::requested_at).chain(files.map(|(_, since)| *since)).min()
    }

    /// Returns the runs that have paid `transfer` during its unfinished repeat, or still want it.
    fn runs_with_live_row(&mut self, transfer: Transfer) -> Outcome<BTreeSet<String>> {
        self.load_latest_repeat(transfer)?;
        let live = self.journal.all().filter(|payment| self.is_live_in_repeat(*payment));
        let rows = live.map(|payment| self.journal.record(payment));
        let rows = rows.filter(|row| row.call.amount_sent() == transfer);
        Ok(rows.flat_map(|row| &row.origin).map(|origin| origin.run.clone()).collect())
    }

    /// Returns true if `run` has stopped without showing its results, or has an unpaid row in an unfinished repeat.
    fn is_run_unfinished(&mut self, run: &str) -> Outcome<bool> {
        let has_unpaid_row = self.payments_of_run(run)?.into_iter().any(|payment| {
            let record = self.journal.record(payment);
            self.is_in_repeat(record) && !record.is_superseded && !self.journal.status_of(payment).is_paid()
        });
        Ok(has_unpaid_row || self.journal.account.stopped_runs.contains_key(run))
    }

    /// Returns the runs in which the unfinished repeat of `transfers` has recorded rows. An edited file gets a new run.
    fn runs_of_repeat(&mut self, transfers: &BTreeSet<Transfer>) -> Outcome<BTreeSet<String>> {
        if transfers.len() == self.repeating.len() {
            // No transfer remains whose run would matter.
            return Ok(BTreeSet::new());
        }
        for transfer in transfers {
            self.load_latest_repeat(*transfer)?;
        }
        let rows = self.records_in_repeat().filter(|row| transfers.contains(&row.call.amount_sent()));
        Ok(rows.flat_map(|row| &row.origin).map(|origin| origin.run.clone()).collect())
    }

    /// Returns the cancelled rows of an unfinished repeat in `run`, unless the repeat has other rows there.
    fn cancelled_remainder(&mut self, run: &str) -> Outcome<Vec<Transfer>> {
        if self.payments_of_run(run)?.into_iter().any(|payment| self.is_live_in_repeat(payment)) {
            return Ok(Vec::new());
        }
        self.load_cancelled_rows(Key::run(run))?;
        let rows = self.records_in_repeat().filter(|row| row.is_cancelled_row() && row.is_in_run(run));
        Ok(rows.map(|row| row.call.amount_sent()).collect())
    }

    /// Loads the records of `transfer` that no later repeat has set aside.
    fn load_latest_repeat(&mut self, transfer: Transfer) -> Outcome<()> {
        let key = Key::call(&transfer.into());
        self.load_matching(key, |slot| slot.payments.iter().any(|payment| payment.is_repeated))?;
        self.load_cancelled_rows(key)
    }

    fn records_in_repeat(&self) -> impl Iterator<Item = &Payment> {
        let records = self.journal.all().map(|payment| self.journal.record(payment));
        let records = records.chain(self.journal.cancelled_unsigned_rows());
        records.filter(|record| self.is_in_repeat(record))
    }

    fn is_live_in_repeat(&self, payment: PaymentRef) -> bool {
        self.is_live_row(payment) && self.is_in_repeat(self.journal.record(payment))
    }

    /// Returns true for a row that is paid or still wanted, and that no repeat has set aside.
    fn is_live_row(&self, payment: PaymentRef) -> bool {
        let record = self.journal.record(payment);
        let status = self.journal.status_of(payment);
        let is_live = record.is_wanted() || status.is_paid() || status.has_succeeded();
        is_live && record.is_row() && !record.is_repeated
    }

    fn is_in_repeat(&self, record: &Payment) -> bool {
        record.is_row() && !record.is_repeated && self.repeating.contains(&record.call.amount_sent())
    }
}

/// Returns a name for `file` that does not depend on the working directory. A pipe keeps the name that it was given.
fn canonical_file_name(file: &Path) -> String {
    let path = std::fs::canonicalize(file).unwrap_or_else(|_| file.to_owned());
    path.to_string_lossy().into_owned()
}

/// Returns a digest of a list's transfers that does not depend on their order.
fn content_digest(entries: &[Entry]) -> String {
    let digests: BTreeSet<_> = entries.iter().map(|entry| Call::from(entry.transfer).digest()).collect();
    sha256(&Vec::from_iter(digests.iter().map(|digest| digest.as_slice()))).to_string()
}
