//! Fetches the transactions that other machines have sent from the account, before a name is paid. Implements rule 10
//! of the parent module.
//!
//! All executed transactions are recorded, newest first. A pending transaction is recorded only if it may be the payment
//! of one of the command's names. The other pending transactions are listed again for each nonce, and a record of them
//! would outlive their replacement.
//!
//! Plain payments fetch nothing, and the fetched transactions never stop them.

use std::collections::{BTreeMap, BTreeSet};

use super::{Action, Engine, Notice, Observation, Query, RequestKind, Signed, Stop, Wanted};
use crate::payments::fetched::guess_purpose;
use crate::payments::journal::Journal;
use crate::payments::mutants::{Mutant, is_broken};
use crate::payments::record::{Ending, Payment, PaymentKey, PaymentRef, Slot, Status};

/// The maximum number of nonces that one query fetches. Each batch is stored before the next is requested.
const FETCH_BATCH: usize = 2_000;

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct FetchState {
    /// True if the command pays a name, or prepares a list.
    pub(super) is_enabled: bool,
    /// True if the current query looks for transactions from elsewhere.
    pub(super) is_queried: bool,
    /// The unrecorded nonces that the current query looks up, highest first.
    nonces: Vec<u64>,
    /// True once the nodes have failed to show the transaction of a used nonce.
    pub(super) lacks_transactions: bool,
    /// True if the queued rows have not been compared with all recorded transactions.
    pub(super) needs_comparison: bool,
}

impl Engine {
    /// Returns true if the command pays a reference or a row, or prepares a list.
    pub(in crate::payments) fn pays_name(&self, journal: &Journal) -> bool {
        let is_named = match self.jobs.first() {
            Some(_) => self.wanted_payment(journal, 0).origin.is_some(),
            None => self.settings.prepares_list || self.settings.prepares_bump.is_some(),
        };
        is_named && !is_broken(Mutant::PaysWithoutFetching)
    }

    /// Returns true if the nodes have failed to show one of the account's executed transactions.
    pub(in crate::payments) fn lacks_transactions(&self) -> bool {
        self.fetch.lacks_transactions
    }

    /// While the engine fetches, returns how many of the nonces in question are done, and how many there are.
    pub(in crate::payments) fn fetch_progress(&self, journal: &Journal) -> Option<(u64, u64)> {
        let highest = self.fetch.nonces.first()?;
        let total = self.view.nonce.checked_sub(journal.account.first_unchecked_nonce())?;
        Some((self.view.nonce.saturating_sub(highest + 1), total))
    }

    /// Returns the payment that the request at `index` asks for, which for `wallet resume` is the recorded one.
    pub(super) fn wanted_payment<'a>(&'a self, journal: &'a Journal, index: usize) -> &'a Payment {
        let request = &self.jobs[index].request;
        match request.kind {
            RequestKind::Resume(id) => {
                journal.locate_current(id).map_or(&request.payment, |found| journal.record(found))
            }
            _ => &request.payment,
        }
    }

    /// Returns true if the command may still send a named payment that no node has accepted from it.
    pub(super) fn must_fetch(&self, journal: &Journal) -> bool {
        let may_send = !self.has_observed
            || !self.awaiting_nonce.is_empty()
            || self.unsent_resumed_payments(journal).next().is_some();
        self.fetch.is_enabled && !self.is_watching && may_send
    }

    /// Returns true if the query must confirm the unsettled receipts. A reorganisation may have replaced their
    /// transactions with those of another machine.
    pub(super) fn rechecks_unsettled_receipts(&self) -> bool {
        self.fetch.is_queried && self.fetch.nonces.is_empty() && (!self.has_observed || self.jobs.len() == 1)
    }

    /// Adds the search for transactions from elsewhere to `query`.
    pub(super) fn extend_query(&self, journal: &Journal, query: &mut Query) {
        if !self.fetch.is_queried {
            return;
        }
        let has_own_pending = journal.open_slots().any(|slot| slot.inclusion.is_none());
        query.needs_free_nonce = true;
        query.needs_mempool |= has_own_pending || !self.settings.charges_fees;
        query.needs_mempool_unless_idle = true;
        for nonce in &self.fetch.nonces {
            let attempts = journal.slot(*nonce).into_iter().flat_map(|slot| &slot.attempts);
            let ids = attempts.map(|attempt| attempt.id).collect();
            query.nonces.insert(*nonce, Wanted { ids, ..Wanted::default() });
        }
    }

    /// Records the executed transactions that the journal lacks, and returns their payments.
    pub(super) fn record_executed_from_elsewhere(
        &mut self,
        journal: &mut Journal,
        observations: &[Observation],
    ) -> Vec<PaymentKey> {
        let mut recorded = Vec::new();
        if !self.fetch.is_enabled {
            return recorded;
        }
        for observation in observations {
            for transaction in &observation.foreign {
                let inclusion = observation.inclusions.get(&transaction.nonce);
                if let Some(inclusion) = inclusion.filter(|inclusion| inclusion.id == transaction.id) {
                    let time = inclusion.block_time.unwrap_or(self.settings.now);
                    recorded.extend(journal.record_fetched(transaction, time));
                }
            }
        }
        self.fetch.needs_comparison |= !recorded.is_empty();
        recorded
    }

    /// Returns the next action until every used nonce is recorded, or the nodes have failed to explain one.
    pub(super) fn fetch_unrecorded(
        &mut self,
        journal: &mut Journal,
        observations: &[Observation],
        is_complete: bool,
    ) -> Option<Action> {
        if self.fetch.is_enabled {
            journal.skip_recorded_nonces();
        }
        if !self.fetch.is_queried || self.fetch.lacks_transactions {
            return None;
        }
        self.fetch.nonces.retain(|nonce| *nonce < self.view.nonce && !journal.is_recorded(*nonce));
        if !self.fetch.nonces.is_empty() {
            let is_unexplained =
                |nonce: &u64| observations.iter().any(|seen| seen.unexplained.contains(nonce));
            // A node that has not responded, or has not caught up, may still show the transaction (rule 8).
            if !is_complete || !self.fetch.nonces.iter().any(is_unexplained) {
                return Some(Action::Sleep);
            }
            self.fetch.nonces.clear();
            self.fetch.lacks_transactions = !is_broken(Mutant::MissingTransactionIsIgnored);
            return None;
        }
        let unchecked = (journal.account.first_unchecked_nonce()..self.view.nonce).rev();
        self.fetch.nonces =
            unchecked.filter(|nonce| !journal.is_recorded(*nonce)).take(FETCH_BATCH).collect();
        if self.fetch.nonces.is_empty() {
            journal.account.is_incomplete = false;
            return None;
        }
        Some(Action::Observe(self.build_query(journal)))
    }

    /// Records the `pending` transactions that may be the payments of this command's names. No nonce is chosen while
    /// the content of a pending transaction is unknown.
    pub(super) fn record_pending_from_elsewhere(
        &mut self,
        journal: &mut Journal,
        pending: &[Signed],
        observations: &[Observation],
    ) {
        let has_no_name = self.jobs.is_empty() && self.settings.prepares_bump.is_none();
        if !self.fetch.is_queried || has_no_name || is_broken(Mutant::PendingTransactionsAreIgnored) {
            return;
        }
        let is_known = |nonce: &u64| self.view.held.contains_key(nonce) || journal.slot(*nonce).is_some();
        self.view.can_choose_nonce &= self.view.pending.range(self.view.nonce..).all(is_known)
            && observations.iter().any(|seen| !seen.is_mempool_truncated);
        if pending.is_empty() {
            return;
        }
        let wanted = match self.settings.prepares_bump {
            Some(key) => journal.payment(key).clone(),
            None => self.wanted_payment(journal, 0).clone(),
        };
        let tag = journal.tag_of_reference(&wanted);
        let calls: BTreeSet<_> = self.jobs.iter().map(|job| &job.request.payment.call).collect();
        for transaction in pending.iter().filter(|transaction| transaction.nonce >= self.view.nonce) {
            let may_be_wanted = match (transaction.fees.tag(), wanted.reference()) {
                (Some(other), Some(_)) => tag.is_none_or(|own| own == other),
                _ => {
                    let purpose = guess_purpose(&transaction.call);
                    let payment = Payment { call: transaction.call.clone(), purpose, ..Payment::default() };
                    calls.contains(&transaction.call) || payment.is_duplicate_of(&wanted)
                }
            };
            if may_be_wanted {
                self.fetch.needs_comparison |=
                    journal.record_fetched(transaction, self.settings.now).is_some();
            }
        }
    }

    /// Compares the pending payments of earlier commands with the equal transactions from elsewhere that the user has
    /// not ruled out. Returns true if one of them has given up its nonce, and must be matched again.
    ///
    /// A payment with a transaction of its own cannot become ambiguous, because it can still execute. The command
    /// therefore stops before it submits that payment again.
    pub(super) fn compare_resumed_payments(&mut self, journal: &mut Journal) -> Result<bool, Stop> {
        if !self.fetch.is_queried || is_broken(Mutant::ResubmitsWithoutComparing) {
            return Ok(false);
        }
        // A missing transaction may have made a payment that only this command would bring back into a mempool.
        if self.fetch.lacks_transactions
            && self.unsent_resumed_payments(journal).any(|key| !self.is_made_or_held(journal, key))
        {
            return Err(Stop::JournalIncomplete);
        }
        let mut has_requeued = false;
        for (key, other) in self.find_undecided_twins(journal) {
            let slot = journal.slot_of(key);
            let only_joins_salvaged = !slot.has_transaction(key.index)
                && slot.payments[..key.index].iter().any(|twin| twin.is_salvaged);
            if only_joins_salvaged {
                journal.set_ending(key, Ending::Withdrawn);
                let index = self.active.remove(&key).expect("the payment belongs to this command");
                self.jobs[index].payment = None;
                self.jobs[index].debt = Some(PaymentRef::Signed(key));
                self.awaiting_nonce.push_back(index);
                has_requeued = true;
            } else {
                return Err(Stop::MayBeMadeElsewhere { payment: key, other });
            }
        }
        self.fetch.needs_comparison |= has_requeued;
        Ok(has_requeued)
    }

    /// Pairs each unsent, resumed payment with an equal transaction from elsewhere that it was not compared with.
    fn find_undecided_twins(&self, journal: &Journal) -> Vec<(PaymentKey, PaymentKey)> {
        let unsent: Vec<_> = self.unsent_resumed_payments(journal).collect();
        if unsent.is_empty() {
            return Vec::new();
        }
        let own_places = self.own_places(journal);
        let mut nameless: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for key in journal.slots().flat_map(Slot::keys).filter(|key| journal.payment(*key).is_salvaged) {
            let call = &journal.payment(key).call;
            if !own_places.contains(&(key.nonce, call)) && self.is_made_or_held(journal, key) {
                nameless.entry(call).or_default().push(key);
            }
        }
        let undecided_twin = |key: PaymentKey| {
            let payment = journal.payment(key);
            let has_transaction = journal.slot_of(key).has_transaction(key.index);
            // The payment only waits for its twin, and is compared again once that has executed or vanished.
            if !has_transaction && self.foreign_transaction(journal, key.nonce).is_some() {
                return None;
            }
            let is_undecided = |other: &PaymentKey| {
                journal.may_have_made(*other, payment) && !journal.is_ruled_out(*other, payment)
            };
            let other = nameless.get(&payment.call)?.iter().copied().rfind(is_undecided)?;
            Some((key, other))
        };
        unsent.into_iter().filter_map(undecided_twin).collect()
    }

    /// Returns the named payment of an earlier command that this command would submit for the slot's nonce, if another
    /// machine may have paid that name. Submitting it could pay twice, and only its own command can find out.
    pub(super) fn withheld_payment(&self, journal: &Journal, slot: &Slot) -> Option<PaymentKey> {
        let offer = slot.current_attempt().filter(|offer| offer.raw.is_some())?;
        let key = PaymentKey { nonce: slot.nonce, index: offer.payment };
        if journal.payment(key).origin.is_none() || self.active.contains_key(&key) {
            return None;
        }
        let mut used = journal.account.first_unchecked_nonce()..self.view.nonce;
        let may_be_made = used.any(|nonce| !journal.is_recorded(nonce))
            || self.view.held.keys().any(|nonce| self.foreign_transaction(journal, *nonce).is_some())
            || self.rival_of(journal, key).is_some();
        (may_be_made && !is_broken(Mutant::ResubmitsOtherNames)).then_some(key)
    }

    /// Returns a recorded payment with another nonce that may have made the pending, named payment `key`, or is about to.
    pub(in crate::payments) fn rival_of(&self, journal: &Journal, key: PaymentKey) -> Option<PaymentKey> {
        let has_same_tag = |other: &PaymentKey| journal.carries_reference_of(*other, key);
        let same_reference = journal.slots().flat_map(Slot::keys).filter(has_same_tag);
        let mut others = same_reference.chain(journal.twins_of_pending(key));
        others.find(|other| other.nonce != key.nonce && self.is_made_or_held(journal, *other))
    }

    /// Returns true if the payment `key` has succeeded, or a mempool holds one of its transactions.
    pub(super) fn is_made_or_held(&self, journal: &Journal, key: PaymentKey) -> bool {
        let mut attempts = journal.slot_of(key).attempts_of(key.index);
        journal.status(key).has_succeeded()
            || attempts.any(|attempt| self.is_in_mempool(key.nonce, attempt.id))
    }

    /// Reports each of the `fetched` payments whose reference has also been paid by another transaction.
    pub(super) fn report_references_paid_twice(&mut self, journal: &Journal, fetched: &[PaymentKey]) {
        let success = |key: PaymentKey| {
            let tag = journal.slot_of(key).tag_of(key.index)?;
            journal.status(key).has_succeeded().then_some((tag, key))
        };
        let by_tag: BTreeMap<_, _> = fetched.iter().copied().filter_map(success).collect();
        if by_tag.is_empty() {
            return;
        }
        for (tag, key) in journal.slots().flat_map(Slot::keys).filter_map(success) {
            if let Some(other) = by_tag.get(&tag).copied().filter(|other| other.nonce != key.nonce) {
                self.notices.push(Notice::PaidTwice(key.min(other), key.max(other)));
            }
        }
    }

    /// Returns the pending payments of earlier commands that no node has accepted during this command.
    fn unsent_resumed_payments(&self, journal: &Journal) -> impl Iterator<Item = PaymentKey> {
        self.active.iter().filter_map(|(key, index)| {
            let job = &self.jobs[*index];
            (job.is_resumed && !job.is_accepted && journal.status(*key) == Status::Pending).then_some(*key)
        })
    }
}

/// Returns the transactions that a mempool holds, and that the query has not named.
pub(super) fn pending_from_elsewhere(observations: &[Observation]) -> Vec<Signed> {
    let mut pending = Vec::new();
    for observation in observations {
        let held: BTreeSet<_> = observation.mempool.iter().flatten().map(|held| held.id).collect();
        pending
            .extend(observation.foreign.iter().filter(|transaction| held.contains(&transaction.id)).cloned());
    }
    pending
}
