//! Pays a payment list: a file with one transfer in each row.
//!
//! A run is a named execution of a list, in which each row is paid once. [`runs`] chooses the run and finds
//! the rows that were already paid. The payment engine then pays the remaining rows.

pub(super) mod cancelled;
mod conflict_errors;
pub(super) mod conflicts;
pub mod matching;
pub mod runs;

use synod_files::keyfile::AccountKey;
use synod_types::{Gas, TransactionId};

use super::engine::{Request, RequestKind, Settings};
use super::error::PaymentError;
use super::journal::Journal;
use super::payer::Payer;
use super::record::{Inclusion, Origin, Payment, PaymentKey, Slot, Status};
use crate::text::date;
use crate::tokens::asset::Transfer;

/// One row of a payment list, with the state of its payment.
#[derive(Debug, Clone)]
pub struct Entry {
    /// The row's number in the file.
    pub row: usize,
    pub transfer: Transfer,
    pub note: String,
    /// What the file calls the recipient, or an empty string.
    pub recipient_name: String,
    /// The gas limit for this row's transaction.
    pub gas: u64,
    /// The journal key of the payment that was started or completed for this row, if any.
    pub payment: Option<PaymentKey>,
    /// True if an earlier command has already processed this row of the payment list, so no new transaction
    /// is signed for it.
    pub is_skipped: bool,
    /// True if the row counts as unpaid, because the command is about to retry its payment early.
    pub is_retried: bool,
    /// True if the user has cancelled the row, and this command pays it after all.
    pub was_cancelled: bool,
    /// In a dry run, the equal transaction for which the real command would stop.
    pub equal_execution: Option<Inclusion>,
}

impl Entry {
    /// Creates a row that has not been compared with earlier payments yet.
    pub fn new(row: usize, transfer: Transfer, note: String, gas: u64) -> Self {
        Self {
            row,
            transfer,
            note,
            recipient_name: String::new(),
            gas,
            payment: None,
            is_skipped: false,
            is_retried: false,
            was_cancelled: false,
            equal_execution: None,
        }
    }
}

/// A payment list that was read from a file, and the account that pays it.
pub struct List<'a> {
    /// The rows, in the order of the file.
    pub entries: Vec<Entry>,
    pub payer: Payer<'a>,
    /// The batch name, file digest and start time to record with each new payment from this list. The row
    /// number is filled in separately for each payment.
    pub origin: Origin,
    /// True if this command starts a new run (a named execution of the payment list) instead of resuming one.
    pub is_new_run: bool,
    /// An unused name, such as `salaries-3fa9c1`, under which the same file could be paid as a new batch.
    pub unused_name: String,
}

/// A recorded payment that belongs to a run, which is a named execution of a payment list.
#[derive(Debug, Clone, Copy)]
pub struct RunPayment<'a> {
    pub key: PaymentKey,
    pub id: TransactionId,
    pub transfer: Transfer,
    pub origin: &'a Origin,
    pub record: &'a Payment,
    pub status: Status,
}

impl<'a> RunPayment<'a> {
    /// Looks up the payment `key` in the journal. Returns `None` if it neither comes from a payment list nor
    /// has an idempotency key.
    pub fn new(journal: &'a Journal, key: PaymentKey) -> Option<Self> {
        let record = journal.payment(key);
        let origin = record.origin.as_ref()?;
        Some(Self {
            key,
            id: journal.id(key),
            transfer: record.call.amount_sent(),
            origin,
            record,
            status: journal.status(key),
        })
    }

    /// Returns all loaded payments that come from a payment list or have an idempotency key, in nonce order.
    pub fn all(journal: &'a Journal) -> impl DoubleEndedIterator<Item = Self> {
        journal.slots().flat_map(Slot::keys).filter_map(|key| Self::new(journal, key))
    }

    /// Returns true for a cancelled row that still has its nonce, and is not known to be paid.
    fn is_being_cancelled(&self) -> bool {
        self.record.is_cancelled_row() && !self.status.is_paid() && !self.status.has_succeeded()
    }

    /// Returns the loaded transfers that were executed or still may be.
    pub(super) fn executed_or_executable(journal: &'a Journal) -> impl DoubleEndedIterator<Item = Self> {
        Self::all(journal).filter(|payment| {
            !payment.status.allows_retry()
                && !payment.record.may_be_revived()
                && payment.record.call.transfer().is_some()
        })
    }
}

impl<'a> List<'a> {
    /// Creates a payment list. Its rows have not yet been checked against the journal for earlier payments.
    pub fn new(entries: Vec<Entry>, payer: Payer<'a>, origin: Origin) -> Self {
        Self { entries, payer, origin, is_new_run: true, unused_name: String::new() }
    }

    /// Returns true if a row's payment waits for a block to be settled, and could be retried before that.
    pub fn allows_early_retry(&self, entry: &Entry) -> bool {
        entry.payment.is_some_and(|key| self.payer.allows_early_retry(key))
    }

    /// Counts the rows that can be retried early as unpaid, so that they are simulated and confirmed like new rows.
    pub fn plan_early_retries(&mut self) {
        for entry in &mut self.entries {
            if entry.payment.is_some_and(|key| self.payer.allows_early_retry(key)) {
                entry.is_retried = true;
                entry.is_skipped = false;
            }
        }
    }

    /// Pays the list's rows. Returns once each payment has reached the stage in `settings.wait` (such as
    /// finality), has failed, or needs a decision by the user.
    pub fn pay(&mut self, settings: Settings, key: &AccountKey) -> Result<(), PaymentError> {
        let result = self.payer.pay_rows(self.requests(), settings, key);
        for (index, entry) in self.entries.iter_mut().enumerate() {
            let payment = self.payer.engine().payment(index);
            entry.is_skipped &= payment == entry.payment;
            entry.is_retried = false;
            entry.payment = payment;
        }
        result
    }

    /// Makes the rows ambiguous for which [`Self::pay`] would stop, without changing the journal.
    ///
    /// # Errors
    /// Fails if the whole list would stop.
    pub fn mark_predicted_stops(&mut self, settings: Settings) -> Result<(), PaymentError> {
        for (index, execution) in self.payer.predict_stopping_rows(self.requests(), settings)? {
            self.entries[index].equal_execution = Some(execution);
        }
        Ok(())
    }

    fn requests(&self) -> Vec<Request> {
        let created_at = date::now();
        let request = |entry: &Entry| {
            let origin = Some(Origin { row: Some(entry.row), ..self.origin.clone() });
            let payment = Payment {
                call: entry.transfer.into(),
                origin,
                note: entry.note.clone(),
                recipient_name: entry.recipient_name.clone(),
                created_at,
                ..Payment::default()
            };
            Request { payment, gas_limit: Gas(entry.gas), kind: RequestKind::Row(entry.payment) }
        };
        self.entries.iter().map(request).collect()
    }

    /// Returns the payment status of a row in the list. A row for which nothing was signed is `Unpaid`.
    pub fn status(&self, entry: &Entry) -> Status {
        let journal = self.payer.journal();
        let payment = if entry.is_retried { None } else { entry.payment };
        let Some(key) = payment else {
            return entry.equal_execution.map_or(Status::Unpaid, Status::Ambiguous);
        };
        match journal.status(key) {
            // The row has only joined the nonce of an equal payment.
            Status::Pending if !journal.slot_of(key).has_transaction(key.index) => Status::Unpaid,
            status => status,
        }
    }

    /// Returns the note of the row's payment, if an earlier command has recorded that payment with another note.
    pub fn earlier_note(&self, entry: &Entry) -> Option<&str> {
        let note = &self.payer.journal().payment(entry.payment?).note;
        (*note != entry.note).then_some(note)
    }

    /// Returns the recorded payment that was started or completed for a row of the list, if any.
    pub fn payment(&self, entry: &Entry) -> Option<RunPayment<'_>> {
        RunPayment::new(self.payer.journal(), entry.payment?)
    }

    /// Returns the earlier transfers that must not be retried, because they were executed or still may be.
    /// Covers the loaded payments that come from a payment list or have an idempotency key.
    pub fn executed_or_executable_transfers(&self) -> impl DoubleEndedIterator<Item = RunPayment<'_>> {
        RunPayment::executed_or_executable(self.payer.journal())
    }

    /// If the row's payment belongs to a different run (named execution of a payment list) than the current
    /// one, returns that run's name.
    pub fn other_run(&self, entry: &Entry) -> Option<&str> {
        self.payment(entry).map(|payment| payment.origin.run.as_str()).filter(|run| *run != self.origin.run)
    }

    /// Returns the rows whose payment status satisfies the predicate `fits`.
    pub fn rows_with_status(&self, fits: impl Fn(Status) -> bool) -> Vec<&Entry> {
        self.entries.iter().filter(|entry| fits(self.status(entry))).collect()
    }
}
