//! Loads finished payments through the journal's index. These functions are private to the store, whose `steps`,
//! `rows` and `queries` call them.

use std::collections::BTreeSet;

use synod_client::failure::Outcome;
use synod_types::UnixMillis;

use super::Store;
use super::index::Key;
use crate::payments::engine::WINDOW;
use crate::payments::record::{Call, Payment, PaymentKey, Slot};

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

    /// Loads the rows of a run, or the rows with a call, that were cancelled before they got a nonce.
    pub(super) fn load_cancelled_rows(&mut self, run_or_call: Key) -> Outcome<()> {
        self.discard_outdated_index()?;
        let mut bound = u64::MAX;
        while let Some(offset) = self.value_before(Key::cancelled(run_or_call), bound)? {
            self.load_offset(offset)?;
            bound = offset;
        }
        Ok(())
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
        let mut count = 0;
        self.load_below(u64::MAX, |_| {
            count += 1;
            count == RECENT_SLOTS
        })
    }

    /// Loads the payments that were recorded at or after `time`.
    pub(super) fn load_since(&mut self, time: UnixMillis) -> Outcome<()> {
        self.load_below(u64::MAX, is_before(time))
    }

    /// Loads the payments with `call` that were recorded at or after `time`.
    pub(super) fn load_equal_since(&mut self, call: &Call, time: UnixMillis) -> Outcome<()> {
        self.discard_outdated_index()?;
        self.load_matching(Key::call(call), is_before(time))?;
        self.load_matching(Key::unnamed_call(call), is_before(time))
    }

    /// Loads all records of the payments that were retried early, and are not settled yet.
    pub(super) fn load_unsettled_retries(&mut self) -> Outcome<()> {
        let retries = self
            .journal
            .open_slots()
            .flat_map(|slot| &slot.payments)
            .filter_map(|payment| payment.early_retry);
        match retries.map(|retry| retry.first_nonce).min() {
            Some(nonce) => self.load_from(nonce),
            None => Ok(()),
        }
    }

    /// Loads the salvaged payments that the user must compare with the ambiguous ones.
    pub(super) fn load_equal_to_ambiguous(&mut self) -> Outcome<()> {
        let journal = &self.journal;
        let ambiguous = journal.unresolved().filter(|key| journal.twin_that_executed(*key).is_some());
        let payments: Vec<_> = ambiguous.map(|key| journal.payment(key).clone()).collect();
        self.load_equal_salvaged(&payments)
    }

    /// Loads the salvaged payments that equal one of `payments`, and that the user has not dismissed.
    pub(super) fn load_equal_salvaged<'a>(
        &mut self,
        payments: impl IntoIterator<Item = &'a Payment>,
    ) -> Outcome<()> {
        self.discard_outdated_index()?;
        let first = self.journal.account.dismissed_below();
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

    /// Loads the payments that carry the tag of the reference of `payment`. If the journal lacks the key to derive that
    /// tag, one successful payment with an unknown tag is enough to show that the key is needed.
    pub(super) fn load_tagged(&mut self, payment: &Payment) -> Outcome<()> {
        if payment.reference().is_none() {
            return Ok(());
        }
        match self.journal.tag_of_reference(payment) {
            Some(tag) => self.load_matching(Key::tag(tag), |_| false),
            None => self.load_matching(Key::unknown_tag(), |slot| {
                slot.keys().any(|PaymentKey { index, .. }| {
                    let has_unknown_tag =
                        slot.payments[index].origin.is_none() && slot.tag_of(index).is_some();
                    has_unknown_tag && slot.status(index).has_succeeded()
                })
            }),
        }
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

/// Returns a test for slots in descending order, which holds once no further slot can have been recorded at or after
/// `time`. A new payment can take the nonce of a rejected row, below the older rows that followed that row.
fn is_before(time: UnixMillis) -> impl FnMut(&Slot) -> bool {
    let mut first_older = None;
    move |slot| {
        // An empty transaction may have no time.
        let newest = slot.payments.iter().map(|payment| payment.created_at).max().unwrap_or_default();
        newest.0 > 0 && newest < time && *first_older.get_or_insert(slot.nonce) - slot.nonce > WINDOW
    }
}
