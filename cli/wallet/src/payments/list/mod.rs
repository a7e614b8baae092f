//! A list of payments: the rows of a file, each with the payment that stands for it.
//!
//! [`runs`] chooses the run and finds the earlier payments that count for the rows. The payment engine then pays the others.

pub mod runs;

use synod_files::keyfile::AccountKey;
use synod_types::{Gas, TransactionId};

use super::engine::{Request, RequestKind, Settings};
use super::error::PaymentError;
use super::journal::Journal;
use super::payer::Payer;
use super::record::{Origin, Payment, PaymentKey, Slot, Status};
use crate::text::date;
use crate::tokens::asset::Transfer;

/// One row of a file.
#[derive(Debug, Clone)]
pub struct Entry {
    /// The row's number in the file.
    pub row: usize,
    pub transfer: Transfer,
    pub note: String,
    /// The gas limit.
    pub gas: u64,
    /// The payment that stands for the row.
    pub payment: Option<PaymentKey>,
    /// True if an earlier command has finished the row, so that this one signs nothing for it.
    pub is_skipped: bool,
}

/// The rows of a file, and the account that pays them.
pub struct List<'a> {
    /// The rows, in the order of the file.
    pub entries: Vec<Entry>,
    pub payer: Payer<'a>,
    /// The origin of the payments that this command signs, apart from their row numbers.
    pub origin: Origin,
    /// True if the run had no payments before this command.
    pub is_new_run: bool,
    /// A name for a new run of the same file, such as `salaries-3fa9c1`.
    pub unused_name: String,
}

/// A payment in the journal that belongs to a run.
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
    /// `None` if the payment belongs to no run.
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

    /// The payments in memory that belong to runs, by nonce.
    pub fn all(journal: &'a Journal) -> impl DoubleEndedIterator<Item = Self> {
        journal.slots().flat_map(Slot::keys).filter_map(|key| Self::new(journal, key))
    }
}

impl<'a> List<'a> {
    /// A list whose rows are not matched with earlier payments yet.
    pub fn new(entries: Vec<Entry>, payer: Payer<'a>, origin: Origin) -> Self {
        Self { entries, payer, origin, is_new_run: true, unused_name: String::new() }
    }

    /// Pays the rows until each has reached the stage in `settings`, has failed, or needs the user.
    pub fn pay(&mut self, settings: Settings, key: &AccountKey) -> Result<(), PaymentError> {
        let created_at = date::now();
        let request = |entry: &Entry| {
            let origin = Some(Origin { row: Some(entry.row), ..self.origin.clone() });
            let payment = Payment {
                call: entry.transfer.into(),
                origin,
                note: entry.note.clone(),
                created_at,
                ..Payment::default()
            };
            Request { payment, gas_limit: Gas(entry.gas), kind: RequestKind::Row(entry.payment) }
        };
        let result = self.payer.pay_rows(self.entries.iter().map(request).collect(), settings, key);
        for (index, entry) in self.entries.iter_mut().enumerate() {
            let payment = self.payer.engine().payment(index);
            entry.is_skipped &= payment == entry.payment;
            entry.payment = payment;
        }
        result
    }

    /// The status of a row.
    pub fn status(&self, entry: &Entry) -> Status {
        entry.payment.map_or(Status::Unpaid, |key| self.payer.journal().status(key))
    }

    /// The payment that stands for a row.
    pub fn payment(&self, entry: &Entry) -> Option<RunPayment<'_>> {
        RunPayment::new(self.payer.journal(), entry.payment?)
    }

    /// The transfers of runs that are made or may still be, as far as they concern this list.
    pub fn bound(&self) -> impl DoubleEndedIterator<Item = RunPayment<'_>> {
        RunPayment::all(self.payer.journal())
            .filter(|payment| !payment.status.allows_retry() && payment.record.call.transfer().is_some())
    }

    /// The run whose payment stands for a row, unless it is this command's run.
    pub fn other_run(&self, entry: &Entry) -> Option<&str> {
        self.payment(entry).map(|payment| payment.origin.run.as_str()).filter(|run| *run != self.origin.run)
    }

    /// The rows whose status fits.
    pub fn that_are(&self, fits: impl Fn(Status) -> bool) -> Vec<&Entry> {
        self.entries.iter().filter(|entry| fits(self.status(entry))).collect()
    }
}
