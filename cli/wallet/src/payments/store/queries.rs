//! Finds finished payments. Each query loads what it needs, so its result does not depend on earlier queries.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use synod_client::failure::Outcome;
use synod_types::{Address, TransactionId, UnixMillis};

use super::Store;
use super::index::Key;
use crate::payments::journal::Journal;
use crate::payments::list::RunPayment;
use crate::payments::record::{Call, Payment, PaymentKey, PaymentRef, Slot, Status};
use crate::payments::unresolved::UnresolvedPayment;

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
        self.load_equal_to_ambiguous()?;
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
        self.load_unsettled_retries()?;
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
        let mut payments = self.journal.slots().rev().flat_map(|slot| &slot.payments);
        let origin =
            payments.find(|payment| payment.is_in_run(name)).and_then(|payment| payment.origin.as_ref());
        Ok(origin.map(|origin| origin.run.clone()))
    }

    /// Returns all records of a run, including the superseded ones.
    pub fn payments_of_run(&mut self, name: &str) -> Outcome<Vec<PaymentRef>> {
        self.load_matching(Key::run(name), |_| false)?;
        Ok(self.journal.all().filter(|payment| self.journal.record(*payment).is_in_run(name)).collect())
    }

    /// Returns the signed rows of a run that are open, or whose results its last command has not shown.
    pub(crate) fn unfinished_rows(&mut self, run: &str) -> Outcome<Vec<PaymentKey>> {
        let name = self.run_named(run)?.unwrap_or_default();
        self.load_stopped_run(&name, None)?;
        let journal = &self.journal;
        let rows = journal.slots().flat_map(Slot::keys).filter(|key| journal.payment(*key).is_in_run(run));
        Ok(rows.filter(|key| journal.is_open(*key) || journal.is_in_stopped_run(*key)).collect())
    }

    /// Returns, in nonce order, the signed payments that were recorded at or after `time`.
    pub(crate) fn payments_since(&mut self, time: UnixMillis) -> Outcome<Vec<PaymentKey>> {
        self.load_since(time)?;
        let keys = self.journal.slots().flat_map(Slot::keys);
        Ok(keys.filter(|key| self.journal.payment(*key).created_at >= time).collect())
    }

    /// Returns those of [`Self::payments_since`] that have one of `calls`, without loading the others.
    pub(crate) fn equal_payments_since(
        &mut self,
        calls: &BTreeSet<Call>,
        time: UnixMillis,
    ) -> Outcome<Vec<PaymentKey>> {
        for call in calls {
            self.load_equal_since(call, time)?;
        }
        let fits = |payment: &Payment| payment.created_at >= time && calls.contains(&payment.call);
        Ok(self.journal.slots().flat_map(Slot::keys).filter(|key| fits(self.journal.payment(*key))).collect())
    }

    /// Returns, in nonce order, the signed payments that are open or have at least the given nonce.
    pub(crate) fn open_or_later_payments(&mut self, nonce: u64) -> Outcome<Vec<PaymentKey>> {
        self.load_from(nonce)?;
        let keys = self.journal.slots().flat_map(Slot::keys);
        Ok(keys.filter(|key| key.nonce >= nonce || self.journal.is_open(*key)).collect())
    }

    /// Returns the records of each payment that was retried early and is not settled yet, in nonce order.
    pub(crate) fn unsettled_retry_groups(&mut self) -> Outcome<Vec<Vec<PaymentKey>>> {
        self.load_unsettled_retries()?;
        Ok(self.journal.families())
    }

    /// Returns true if a row or a payment with a reference has this call.
    pub(crate) fn has_named_payment(&mut self, calls: &BTreeSet<Call>) -> Outcome<bool> {
        for call in calls {
            self.load_matching(Key::call(call), |_| true)?;
        }
        let mut records = self.journal.all().map(|payment| self.journal.record(payment));
        Ok(records.any(|record| record.origin.is_some() && calls.contains(&record.call)))
    }

    /// Loads the payments from elsewhere that equal one of the pending ones among `keys`, or carry its tag.
    pub(crate) fn load_twins_of(&mut self, keys: &[PaymentKey]) -> Outcome<()> {
        let pending = keys.iter().filter(|key| self.journal.status(**key) == Status::Pending);
        let records: Vec<_> = pending.map(|key| self.journal.payment(*key).clone()).collect();
        records.iter().try_for_each(|record| self.load_tagged(record))?;
        self.load_equal_salvaged(&records)
    }

    /// Returns those of `payments` that an equal salvaged transaction may have made.
    pub(crate) fn possibly_made_elsewhere(
        &mut self,
        payments: &[PaymentRef],
    ) -> Outcome<BTreeSet<PaymentRef>> {
        let records: Vec<_> = payments.iter().map(|payment| self.journal.record(*payment).clone()).collect();
        self.load_equal_salvaged(&records)?;
        let journal = &self.journal;
        let mut salvaged: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for key in journal.slots().flat_map(Slot::keys).filter(|key| journal.payment(*key).is_salvaged) {
            salvaged.entry(&journal.payment(key).call).or_default().push(key);
        }
        let may_be_made = |payment: &PaymentRef| {
            let record = journal.record(*payment);
            let mut equal = salvaged.get(&record.call).into_iter().flatten();
            equal.any(|other| journal.may_have_made(*other, record) && !journal.is_ruled_out(*other, record))
        };
        Ok(payments.iter().copied().filter(may_be_made).collect())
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
        Ok(RunPayment::all(&self.journal).map(|payment| payment.transfer.to))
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
        self.load_from(self.journal.account.first_unchecked_nonce())?;
        self.update(Journal::skip_recorded_nonces)
    }

    /// Returns true if a transaction that the journal lacks may have used a nonce below `end`.
    pub(crate) fn has_unrecorded_nonce_below(&mut self, end: u64) -> Outcome<bool> {
        let first = self.journal.account.first_unchecked_nonce();
        self.load_from(first)?;
        let is_own = |slot: &Slot| slot.is_recorded() || slot.inclusion.is_none() && slot.is_open();
        Ok(!(first..end).all(|nonce| self.journal.slot(nonce).is_some_and(is_own)))
    }
}
