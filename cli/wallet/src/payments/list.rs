//! Pays a payment list: a file with one transfer in each row.
//!
//! A *run* is a named execution of a list, in which each row is paid once. This module gives each row its
//! [name](super::name). The payment engine then finds the rows that are paid, and pays the others.

use std::collections::BTreeMap;

use synod_client::failure::Outcome;
use synod_files::keyfile::AccountKey;
use synod_types::hash::sha256;
use synod_types::{Gas, TransactionId};

use super::engine::{Request, RequestKind, Settings};
use super::error::PaymentError;
use super::journal::Journal;
use super::name::{Group, arrange_group};
use super::payer::Payer;
use super::record::{Obligation, Origin, Payment, PaymentKey, PaymentRef, Place, Reporting, Slot, Status};
use crate::tables::Row;
use crate::text::date;
use crate::tokens::asset::Transfer;

/// One row of a payment list, with the state of its payment.
#[derive(Debug, Clone)]
pub struct Entry {
    /// The row's number in the file.
    pub row: usize,
    pub transfer: Transfer,
    /// The record that the row gets unless it has one already.
    pub request: Payment,
    /// The gas limit for this row's transaction.
    pub gas: u64,
    /// The journal key of the payment that was started or completed for this row, if any.
    pub payment: Option<PaymentKey>,
    /// True if an earlier command has recorded the row, even without a transaction.
    pub is_recorded: bool,
    /// True if an earlier command has made the row's payment, so that this one signs nothing for it.
    pub is_skipped: bool,
    /// True if the user has cancelled the row, and this command leaves it so.
    pub is_cancelled: bool,
    /// True if the user has cancelled the row, and this command pays it after all.
    pub is_reopened: bool,
}

/// A payment list, and the account that pays it.
pub struct List<'a> {
    /// The rows, in the order of the file.
    pub entries: Vec<Entry>,
    pub payer: Payer<'a>,
    /// The name of the run, as the journal spells it.
    pub run: String,
    /// True if no row of the run has a record yet.
    pub is_new_run: bool,
    /// False if the rows come from the journal.
    is_whole_file: bool,
}

impl Entry {
    fn new(request: Payment) -> Self {
        Self {
            row: request.origin.as_ref().and_then(|origin| origin.row).unwrap_or_default(),
            transfer: request.call.amount_sent(),
            request,
            gas: 0,
            payment: None,
            is_recorded: false,
            is_skipped: false,
            is_cancelled: false,
            is_reopened: false,
        }
    }
}

impl<'a> List<'a> {
    /// Creates the list of a file's `rows`. They have not been compared with earlier payments yet.
    pub fn of_file(mut payer: Payer<'a>, run: &str, rows: Vec<Row>) -> Outcome<Self> {
        payer.store.payments_of_run(run)?;
        let known = payer.store.run_named(run)?;
        let run = known.clone().unwrap_or_else(|| run.to_owned());
        let origin = Origin { run: run.clone(), time: Some(payer.now()), ..Origin::default() };
        let entries = name_rows(payer.journal(), &origin, rows).into_iter().map(Entry::new).collect();
        Ok(Self { entries, payer, run, is_new_run: known.is_none(), is_whole_file: true })
    }

    /// Creates the list of the rows that the latest accepted file of `run` had, except the cancelled ones.
    pub fn of_run(mut payer: Payer<'a>, run: &str) -> Outcome<Self> {
        let records = payer.store.payments_of_run(run)?;
        let run = payer.store.run_named(run)?.unwrap_or_else(|| run.to_owned());
        let mut entries = Vec::from_iter(accepted_rows(payer.journal(), &records).map(Entry::new));
        entries.sort_by_key(|entry| entry.row);
        Ok(Self { entries, payer, run, is_new_run: false, is_whole_file: false })
    }

    /// Compares the rows with the journal and the chain. Returns false if that needs [`Payer::remember_tag_key`] first.
    ///
    /// # Errors
    /// Fails if paying the list could pay a debt twice, or if no node responds.
    pub fn match_rows(&mut self, reopens: bool) -> Result<bool, PaymentError> {
        let settings = Settings { reopens, only_matches: true, ..Settings::default() };
        if !self.run_engine(settings, None)? {
            return Ok(false);
        }
        let engine = self.payer.engine();
        for (index, entry) in self.entries.iter_mut().enumerate() {
            entry.payment = engine.payment(index);
            entry.is_recorded = engine.record_of(index).is_some();
            entry.is_skipped = entry.payment.is_some_and(|key| self.payer.journal().status(key).is_made());
            entry.is_cancelled = engine.is_cancelled(index);
            entry.is_reopened = engine.is_reopened(index);
            self.is_new_run &= !entry.is_recorded;
        }
        Ok(true)
    }

    /// Pays the list's rows. Returns once each payment has reached the stage in `settings.wait` (such as
    /// finality), has failed, or needs a decision by the user.
    pub fn pay(&mut self, settings: Settings, key: &AccountKey) -> Result<(), PaymentError> {
        self.payer.remember_tag_key(key)?;
        let result = self.run_engine(Settings { is_persistent: true, ..settings }, Some(key));
        let engine = self.payer.engine();
        // An engine that has stopped before it matched the rows knows less than the entries.
        for (index, entry) in self.entries.iter_mut().enumerate().filter(|_| engine.has_observed()) {
            let payment = engine.payment(index);
            let is_from_elsewhere = payment.is_some_and(|key| self.payer.journal().payment(key).is_fetched);
            if payment != entry.payment {
                entry.is_skipped = is_from_elsewhere;
            }
            entry.payment = payment;
        }
        result.map(drop)
    }

    /// Returns the payment status of a row in the list. A row that needs a new nonce is `Unpaid`.
    pub fn status(&self, entry: &Entry) -> Status {
        entry.payment.map_or(Status::Unpaid, |key| self.payer.journal().status(key))
    }

    /// Returns a row's result, such as `paid` or `cancelled`.
    pub fn result(&self, entry: &Entry) -> &'static str {
        if entry.is_cancelled { "cancelled" } else { self.status(entry).label() }
    }

    /// Returns the id of a row's transaction, if it has one.
    pub fn id(&self, entry: &Entry) -> Option<TransactionId> {
        Some(self.payer.journal().id(entry.payment?))
    }

    /// Returns the rows that are not cancelled, and whose payment status satisfies the predicate `fits`.
    pub fn rows_with_status(&self, fits: impl Fn(Status) -> bool) -> Vec<&Entry> {
        self.entries.iter().filter(|entry| !entry.is_cancelled && fits(self.status(entry))).collect()
    }

    /// Returns the numbers of the unpaid rows that equal a paid row of another run, by the latest such run.
    pub fn equal_rows_of_other_runs(&mut self) -> Outcome<BTreeMap<String, Vec<usize>>> {
        let unpaid = self.rows_with_status(|status| status == Status::Unpaid);
        let unpaid: Vec<_> = unpaid.iter().map(|entry| (entry.row, entry.transfer)).collect();
        let latest =
            self.payer.store.latest_paying_runs(&self.run, unpaid.iter().map(|(_, transfer)| *transfer))?;
        let mut rows: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (row, transfer) in unpaid {
            if let Some(run) = latest.get(&transfer) {
                rows.entry(run.clone()).or_default().push(row);
            }
        }
        Ok(rows)
    }

    fn run_engine(&mut self, settings: Settings, key: Option<&AccountKey>) -> Result<bool, PaymentError> {
        let request = |entry: &Entry| Request {
            payment: entry.request.clone(),
            gas_limit: Gas(entry.gas),
            kind: RequestKind::Row,
        };
        let settings = Settings { is_whole_file: self.is_whole_file, ..settings };
        self.payer.pay_rows(&self.run, self.entries.iter().map(request).collect(), settings, key)
    }
}

/// Returns the record for each row of a file. The records of the run must be loaded.
pub(super) fn name_rows(journal: &Journal, origin: &Origin, rows: Vec<Row>) -> Vec<Payment> {
    let transfer_of = |row: &Row| Transfer { token: row.token, to: row.to, amount: row.amount };
    let mut groups: BTreeMap<Group, Vec<usize>> = BTreeMap::new();
    for (index, row) in rows.iter().enumerate() {
        groups.entry(transfer_of(row).into()).or_default().push(index);
    }
    let records =
        || journal.all().map(|payment| journal.record(payment)).filter(|row| row.is_in_run(&origin.run));
    // A list without a run name may have skipped rows. If this run continues one, every equal payment makes a new row
    // ambiguous.
    let is_unnamed = |row: &Payment| row.origin.as_ref().is_some_and(Origin::is_in_unnamed_run);
    let is_assigned = |slot: &Slot| {
        let made =
            || slot.keys().filter(|key| slot.status(key.index).is_made()).map(|key| journal.payment(key));
        made().any(is_unnamed) && made().any(|row| row.is_in_run(&origin.run))
    };
    let has_skipped_rows =
        records().any(is_unnamed) || journal.slots().filter(|slot| slot.payments.len() > 1).any(is_assigned);
    let migrated = records().filter(|row| row.place().covers_only_notes && !row.is_superseded);
    let migrated: BTreeMap<_, _> = migrated.map(|record| (record.group(), record.content())).collect();

    let mut places = vec![Place::default(); rows.len()];
    for (group, indexes) in groups {
        let arrange = |cells: fn(&Row) -> Vec<&str>| {
            arrange_group(indexes.iter().map(|index| (rows[*index].amount, cells(&rows[*index]))).collect())
        };
        let as_migrated = migrated.get(&Some(group)).and_then(|recorded| {
            Some(arrange(|row| vec![&row.note])).filter(|(content, _)| content == recorded)
        });
        let covers_only_notes = as_migrated.is_some();
        let (content, positions) =
            as_migrated.unwrap_or_else(|| arrange(|row| row.cells.iter().map(String::as_str).collect()));
        for (index, position) in indexes.into_iter().zip(positions) {
            places[index] = Place { position, content, covers_only_notes };
        }
    }

    let list = digest(&rows);
    let created_at = date::now();
    let record = |(row, place): (Row, Place)| Payment {
        call: transfer_of(&row).into(),
        origin: Some(Origin {
            list: list.clone(),
            row: Some(row.number),
            place: Some(place),
            ..origin.clone()
        }),
        note: row.note,
        recipient_name: row.name,
        created_at,
        recorded_at_nonce: has_skipped_rows.then_some(0),
        ..Payment::default()
    };
    rows.into_iter().zip(places).map(record).collect()
}

/// Returns the requests for those of a run's `records` that its latest accepted file had, and that are not cancelled.
pub(super) fn accepted_rows(journal: &Journal, records: &[PaymentRef]) -> impl Iterator<Item = Payment> {
    let is_accepted = |payment: &PaymentRef| {
        let record = journal.record(*payment);
        let is_made = journal.status_of(*payment).is_made() && !record.is_superseded;
        record.is_row() && !record.is_left_out && (record.is_wanted() || is_made)
    };
    let mut rows: Vec<_> = records.iter().copied().filter(is_accepted).collect();
    // A group has one content. If another version is paid, the engine stops the owed one.
    rows.sort_by_key(|row| journal.status_of(*row).is_made());
    let mut contents = BTreeMap::new();
    rows.retain(|row| {
        let row = journal.record(*row);
        *contents.entry(row.group()).or_insert(row.content()) == row.content()
    });
    let rows = rows.into_iter().map(|row| journal.continuation_of(row));
    rows.map(|row| Payment { obligation: Obligation::Untracked, reporting: Reporting::ByName, ..row })
}

/// Returns a short hash of a file's transfers.
fn digest(rows: &[Row]) -> String {
    let mut bytes = Vec::new();
    for row in rows {
        bytes.extend(row.token.unwrap_or_default());
        bytes.extend(row.to);
        bytes.extend(row.amount.to_be_bytes::<32>());
    }
    sha256(&[&bytes]).to_string()[2..14].to_owned()
}
