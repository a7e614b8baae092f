//! Finds finished payments. Each query loads what it needs, so its result does not depend on earlier queries.

use std::collections::{BTreeSet, HashMap};
use std::ops::Range;

use synod_client::failure::Outcome;
use synod_types::{Address, TransactionId};

use super::Store;
use super::index::Key;
use crate::payments::journal::Journal;
use crate::payments::record::{PaymentKey, PaymentRef, Slot};
use crate::payments::unresolved::UnresolvedPayment;
use crate::tokens::asset::Transfer;

/// The maximum number of earlier payments to load when checking one recipient for lookalike addresses.
const NEWEST_ROWS: usize = 8;

impl Store {
    /// Returns the journal with all its slots. The cost grows with the journal, so a payment must not call this.
    pub fn whole_journal(&mut self) -> Outcome<&Journal> {
        self.load_from(0)?;
        Ok(&self.journal)
    }

    /// Returns true if all slots are in memory, as they are in a journal that is too short to have an index.
    pub(crate) fn is_whole(&self) -> bool {
        self.index.is_none()
    }

    /// Returns the payments that need attention, in nonce order.
    pub fn unresolved_payments(&mut self) -> Outcome<Vec<UnresolvedPayment>> {
        self.load_equal_to_unpaid(|_| true)?;
        Ok(self.journal.unresolved_payments())
    }

    /// Returns the record of the payments that use `nonce`.
    pub fn slot(&mut self, nonce: u64) -> Outcome<Option<&Slot>> {
        self.load_nonce(nonce)?;
        Ok(self.journal.slot(nonce))
    }

    /// Finds the current record of the payment `id`, which is open or has finished recently.
    pub fn locate_current(&mut self, id: TransactionId) -> Outcome<Option<PaymentRef>> {
        if self.journal.locate(id).is_none() {
            self.load_recently_finished()?;
        }
        let found = self.journal.locate(id);
        let may_have_others = |found: &PaymentRef| {
            self.journal.record(*found).is_superseded || self.journal.is_unconfirmed(*found)
        };
        if let Some(found) = found.filter(may_have_others) {
            match self.journal.record(found).origin.clone() {
                Some(origin) => self.load_run(&origin.run)?,
                None => self.load_recently_finished()?,
            }
        }
        Ok(self.journal.locate_current(id))
    }

    /// Returns the transaction ids of the payments that are open or have finished recently.
    pub fn recent_ids(&mut self) -> Outcome<impl Iterator<Item = TransactionId>> {
        self.load_recently_finished()?;
        Ok(self.journal.slots().flat_map(|slot| &slot.attempts).map(|attempt| attempt.id))
    }

    /// Looks up a run or a reference, ignoring case. Returns its name as spelt in the journal.
    pub fn run_named(&mut self, name: &str) -> Outcome<Option<String>> {
        self.load_matching(Key::run(name), |slot| {
            slot.payments.iter().any(|payment| payment.is_in_run(name))
        })?;
        let mut payments = self.journal.all().rev().map(|payment| self.journal.record(payment));
        let origin =
            payments.find(|payment| payment.is_in_run(name)).and_then(|payment| payment.origin.as_ref());
        Ok(origin.map(|origin| origin.run.clone()))
    }

    /// Returns all records of a run, including the superseded and cancelled ones.
    pub fn payments_of_run(&mut self, name: &str) -> Outcome<Vec<PaymentRef>> {
        self.load_run(name)?;
        Ok(self.journal.all().filter(|payment| self.journal.record(*payment).is_in_run(name)).collect())
    }

    /// Returns the rows of a run that are listed or cancelled, or whose results its last command has not shown.
    pub(crate) fn unfinished_rows(&mut self, run: &str) -> Outcome<Vec<PaymentRef>> {
        let mut rows = self.payments_of_run(run)?;
        self.load_equal_to_unpaid(|row| row.is_in_run(run))?;
        let journal = &self.journal;
        let listed: BTreeSet<_> = journal.open_payments().collect();
        rows.retain(|row| {
            listed.contains(row)
                || journal.record(*row).is_cancelled()
                || row.key().is_some_and(|key| journal.is_in_stopped_run(key))
        });
        Ok(rows)
    }

    /// Records that a list has shown the results of these rows.
    pub fn mark_results_shown(&mut self, rows: &[PaymentKey]) -> Outcome<()> {
        for run in self.journal.runs_of(rows) {
            self.load_stopped_run(&run, None)?;
        }
        self.update(|journal| journal.finish_list(rows))
    }

    /// Returns the latest run other than `run` that has paid a row, at least for each of `transfers`.
    pub(crate) fn latest_paying_runs(
        &mut self,
        run: &str,
        transfers: impl Iterator<Item = Transfer>,
    ) -> Outcome<HashMap<Transfer, String>> {
        let paid_row = |slot: &Slot| {
            let is_paid_row = |key: &PaymentKey| {
                let payment = &slot.payments[key.index];
                payment.is_row() && !payment.is_in_run(run) && slot.status(key.index).is_paid()
            };
            let row = &slot.payments[slot.keys().find(is_paid_row)?.index];
            Some((row.call.amount_sent(), row.origin.as_ref()?.run.clone()))
        };
        for transfer in transfers.filter(|_| self.index.is_some()).collect::<Vec<_>>() {
            self.load_matching(Key::call(&transfer.into()), |slot| paid_row(slot).is_some())?;
        }
        Ok(self.journal.slots().filter_map(paid_row).collect())
    }

    /// Returns, in nonce order, the signed payments that are open or have at least the given nonce.
    pub(crate) fn open_or_later_payments(&mut self, nonce: u64) -> Outcome<Vec<PaymentKey>> {
        self.load_from(nonce)?;
        let keys = self.journal.slots().flat_map(Slot::keys);
        Ok(keys.filter(|key| key.nonce >= nonce || self.journal.is_open(*key)).collect())
    }

    /// Returns recipients of rows and references, including the newest ones that resemble an address in `wanted`.
    pub(crate) fn recipients_including_lookalikes(
        &mut self,
        wanted: &[Address],
    ) -> Outcome<impl Iterator<Item = Address>> {
        if self.index.is_some() {
            for key in BTreeSet::from_iter(wanted.iter().map(|to| Key::similar_recipient(*to))) {
                let mut loaded = 0;
                self.load_matching(key, |_| {
                    loaded += 1;
                    loaded == NEWEST_ROWS
                })?;
            }
        }
        let named =
            self.journal.slots().flat_map(|slot| &slot.payments).filter(|payment| payment.origin.is_some());
        Ok(named.map(|payment| payment.call.amount_sent().to))
    }

    /// Records that this wallet has used `nonces` for empty transactions outside the journal, so that no payment needs
    /// to fetch them.
    pub fn record_filler_nonces(&mut self, nonces: Range<u64>) -> Outcome<()> {
        self.skip_recorded_nonces()?;
        self.update(|journal| {
            if nonces.contains(&journal.account.recorded_below) {
                journal.account.recorded_below = nonces.end;
            }
        })
    }

    /// Stores that the nonces that the journal explains so far need no further check.
    pub(crate) fn skip_recorded_nonces(&mut self) -> Outcome<()> {
        self.load_from(self.journal.account.recorded_below)?;
        self.update(Journal::skip_recorded_nonces)
    }
}
