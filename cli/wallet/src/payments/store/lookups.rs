//! Loads finished payments through the journal's index. These functions are private to the store, whose `steps`
//! and `queries` call them.

use std::collections::BTreeSet;

use synod_client::failure::Outcome;

use super::Store;
use super::index::Key;
use crate::payments::record::{Call, Payment, Slot};

/// The number of nonces, beyond the open ones, among which a payment is searched by its id.
const RECENT_SLOTS: usize = 2_000;

impl Store {
    /// Loads the journal records that match the index key `key`, highest nonce first. Stops as soon as
    /// `is_enough` returns true for a record.
    pub(super) fn load_matching(
        &mut self,
        key: Key,
        mut is_enough: impl FnMut(&Slot) -> bool,
    ) -> Outcome<()> {
        let mut bound = u64::MAX;
        while let Some(nonce) = self.value_before(key, bound)? {
            self.load_nonce(nonce)?;
            if self.journal.slot(nonce).is_some_and(&mut is_enough) {
                break;
            }
            bound = nonce;
        }
        Ok(())
    }

    /// Loads all records of a run or a reference, including those from elsewhere. If the journal lacks the key to
    /// recognise these, one payment from elsewhere with a name is enough to show that the key is needed.
    pub(super) fn load_run(&mut self, run: &str) -> Outcome<()> {
        self.load_matching(Key::run(run), |_| false)?;
        self.load_cancelled(Some(run), usize::MAX)?;
        let Some(key) = self.journal.account.tag_key else {
            return self.load_matching(Key::foreign_name(), |_| true);
        };
        self.load_matching(Key::claimed_run(key.run_mac(run)), |_| false)?;
        self.load_matching(Key::tag(key.tag_mac(run)), |_| false)
    }

    /// Loads every payment that may have made an unpaid name of `run`, even with edited content. The run must be loaded.
    pub(super) fn load_since_unpaid_names(&mut self, run: &str) -> Outcome<()> {
        let journal = &self.journal;
        let unpaid = journal.all().filter(|payment| !journal.status_of(*payment).is_made());
        let records = unpaid.map(|payment| journal.record(payment));
        let current = records.filter(|record| record.is_in_run(run) && !record.is_superseded);
        match current.filter_map(|record| record.recorded_at_nonce).min() {
            Some(first) => self.load_from(first),
            None => Ok(()),
        }
    }

    /// Loads the newest success of a name below the first nonce that may be missing.
    pub(super) fn load_earlier_name(&mut self) -> Outcome<()> {
        match self.value_before(Key::used_name(), self.journal.account.recorded_below)? {
            Some(nonce) => self.load_nonce(nonce),
            None => Ok(()),
        }
    }

    /// Loads the journal's record for `nonce` from disk, if there is one.
    pub(super) fn load_nonce(&mut self, nonce: u64) -> Outcome<()> {
        if self.journal.slot(nonce).is_none()
            && let Some(offset) = self.value_before(Key::nonce(nonce), u64::MAX)?
        {
            self.load_offset(offset)?;
        }
        Ok(())
    }

    /// Loads the journal's records for `nonce` and all higher nonces from disk.
    pub(super) fn load_from(&mut self, nonce: u64) -> Outcome<()> {
        if self.loaded_from.is_some_and(|first| first <= nonce) {
            return Ok(());
        }
        let mut bound = (Key::LAST_NONCE, u64::MAX);
        while let Some((key, offset)) = self.entry_before(bound)?.filter(|(key, _)| *key >= Key::nonce(nonce))
        {
            self.load_offset(offset)?;
            bound = (key, 0);
        }
        self.loaded_from = Some(nonce);
        Ok(())
    }

    /// Loads the newest settled receipt below `nonce`.
    pub(super) fn load_last_receipt(&mut self, nonce: u64) -> Outcome<()> {
        self.load_below(nonce, |slot| slot.has_settled_receipt() || slot.is_carried_over)
    }

    /// Loads the newest finished payments, whose ids a hint may have named.
    pub(super) fn load_recently_finished(&mut self) -> Outcome<()> {
        self.load_cancelled(None, RECENT_SLOTS)?;
        let mut count = 0;
        self.load_below(u64::MAX, |_| {
            count += 1;
            count == RECENT_SLOTS
        })
    }

    /// Loads the equal payments that may have made one of the unpaid, loaded payments that `fit`.
    pub(super) fn load_equal_to_unpaid(&mut self, fits: impl Fn(&Payment) -> bool) -> Outcome<()> {
        if self.index.is_none() {
            return Ok(());
        }
        let journal = &self.journal;
        let unpaid = journal.all().filter(|payment| !journal.status_of(*payment).is_made());
        let records = unpaid.map(|payment| journal.record(payment));
        let records: Vec<_> =
            records.filter(|record| !record.is_superseded && fits(record)).cloned().collect();
        self.load_equal(records.iter())
    }

    /// Loads the equal payments that may have made one of `records`.
    pub(super) fn load_equal<'a>(
        &mut self,
        records: impl Iterator<Item = &'a Payment> + Clone,
    ) -> Outcome<()> {
        for record in records.clone() {
            match record.recorded_at_nonce {
                // The index finds payments only by their calls.
                Some(first) if record.purpose.is_some() => self.load_from(first)?,
                Some(first) => self.load_matching(Key::call(&record.call), |slot| slot.nonce < first)?,
                None => {}
            }
        }
        self.load_equal_salvaged(records)
    }

    /// Loads the salvaged payments that equal one of `payments`, and that the user has not dismissed.
    pub(super) fn load_equal_salvaged<'a>(
        &mut self,
        payments: impl IntoIterator<Item = &'a Payment>,
    ) -> Outcome<()> {
        let first = self.journal.account.dismissed_below;
        if self.value_before(Key::unknown_name(), u64::MAX)?.is_none_or(|newest| newest < first) {
            return Ok(());
        }
        let mut calls = BTreeSet::new();
        for payment in payments {
            // The index finds salvaged payments only by their calls.
            if payment.purpose.is_some() {
                return self.load_from(first);
            }
            calls.insert(&payment.call);
        }
        calls
            .into_iter()
            .try_for_each(|call| self.load_matching(Key::salvaged(call), |slot| slot.nonce < first))
    }

    /// Loads the rows that a stopped run has worked on. If `call` is given, only equal rows are loaded.
    pub(super) fn load_stopped_run(&mut self, run: &str, call: Option<&Call>) -> Outcome<()> {
        let Some(first) = self.journal.account.stopped_runs.get(run).copied() else { return Ok(()) };
        let key = call.map_or(Key::run(run), |call| Key::run_and_call(Key::run(run), Key::call(call)));
        self.load_matching(key, |slot| slot.nonce < first)
    }

    /// Loads the finished rows that equal `call`, and whose result the user may not know.
    pub(super) fn load_unreported_equal_payments(&mut self, call: &Call) -> Outcome<()> {
        for run in Vec::from_iter(self.journal.account.stopped_runs.keys().cloned()) {
            self.load_stopped_run(&run, Some(call))?;
        }
        Ok(())
    }

    /// Loads the newest `count` names that were cancelled without a nonce, in one run or in all.
    fn load_cancelled(&mut self, run: Option<&str>, count: usize) -> Outcome<()> {
        let mut bound = u64::MAX;
        for _ in 0..count {
            let Some(offset) = self.value_before(Key::cancelled(run), bound)? else { break };
            self.load_offset(offset)?;
            bound = offset;
        }
        Ok(())
    }

    /// Loads the records below `nonce`, highest nonce first, until `is_enough` returns true for one of them.
    fn load_below(&mut self, nonce: u64, mut is_enough: impl FnMut(&Slot) -> bool) -> Outcome<()> {
        let mut bound = Key::nonce(nonce);
        while let Some((key, _)) = self.entry_before((bound, 0))? {
            self.load_nonce(key.to_nonce())?;
            if self.journal.slot(key.to_nonce()).is_some_and(&mut is_enough) {
                break;
            }
            bound = key;
        }
        Ok(())
    }
}
