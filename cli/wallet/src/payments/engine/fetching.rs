//! Fetches the transactions that other machines have sent from the account, before a name is paid. Implements rule 9
//! of the parent module.
//!
//! All executed transactions are recorded, newest first. A pending transaction is recorded only if it may be the payment
//! of one of the command's names. The other pending transactions are listed again for each nonce, and a record of them
//! would outlive their replacement. Plain payments fetch nothing.
//!
//! If no node shows a transaction that ran under the rule `payment_names`, the engine looks up the ledger's records of
//! its names instead. A node that falsely calls a name unused can only cause a failed transaction.

use std::collections::{BTreeMap, BTreeSet};

use synod_types::claim::PaymentName;

use super::{Action, Engine, Observation, Query, Signed, Stop, Wanted};
use crate::payments::fetched::guess_purpose;
use crate::payments::journal::Journal;
use crate::payments::mutants::{Mutant, is_broken};
use crate::payments::name::RunMac;
use crate::payments::record::{Ending, Payment, PaymentKey, PaymentRef, Slot, Status};

/// The maximum number of nonces that one query fetches. Each batch is stored before the next is requested.
const FETCH_BATCH: usize = 2_000;
/// The maximum number of later positions in its group that are looked up with a row. Long lists look up fewer.
const MOST_LATER_POSITIONS: usize = 16;

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct FetchState {
    /// True if the command pays a name, or looks at one that is owed.
    pub(super) is_enabled: bool,
    /// True if the current query looks for transactions from elsewhere.
    pub(super) is_queried: bool,
    /// True if a transaction has appeared or vanished since the names were last matched.
    pub(super) needs_matching: bool,
    /// True if a transaction that no node shows may have paid a name, and the ledger would not stop a second one.
    pub(super) lacks_transactions: bool,
    /// The nonces that the current query looks up, highest first.
    nonces: Vec<u64>,
    /// The nonce above the newest transaction that the nodes have failed to show.
    missing_below: u64,
    /// True if the nodes have proven that nonce to be used, so that a reorganisation does not explain the failure.
    is_pruned: bool,
    lookup: Lookup,
    /// True once a payment of this command has failed, possibly because its name was used.
    has_failure: bool,
    /// The nonce with which each used name has succeeded, according to the last lookup.
    used_names: BTreeMap<PaymentName, u64>,
}

/// The progress of a lookup of the ledger's name records.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
enum Lookup {
    #[default]
    Due,
    Queried(BTreeSet<PaymentName>),
    Done,
}

impl FetchState {
    /// Notes that a payment of this command has failed in a block.
    pub(super) fn note_failure(&mut self) {
        self.has_failure = true;
        self.needs_matching = true;
        self.lookup = Lookup::Due;
    }
}

impl Engine {
    /// Returns true if the command pays a name, or only updates a journal that owes one.
    pub(in crate::payments) fn concerns_names(&self, journal: &Journal) -> bool {
        let is_owed_name = |payment: PaymentRef| {
            let record = journal.record(payment);
            record.origin.is_some() && record.is_wanted() && !journal.status_of(payment).is_made()
        };
        let concerns_names =
            self.run().is_some() || self.jobs.is_empty() && journal.open_payments().any(is_owed_name);
        concerns_names && !is_broken(Mutant::PaysWithoutFetching)
    }

    /// While the engine fetches, returns how many of the nonces in question are done, and how many there are.
    pub(in crate::payments) fn fetch_progress(&self, journal: &Journal) -> Option<(u64, u64)> {
        let highest = self.fetch.nonces.first()?;
        let total = self.view.nonce.checked_sub(journal.account.recorded_below)?;
        Some((self.view.nonce.saturating_sub(highest + 1).min(total), total))
    }

    /// Returns true if the command may still send a named payment that no node has accepted from it, or must find out
    /// why one has failed.
    pub(super) fn must_fetch(&self, journal: &Journal) -> bool {
        let may_send = || {
            !self.awaiting_nonce.is_empty()
                || self.active.iter().any(|(key, index)| {
                    let job = &self.jobs[*index];
                    job.is_resumed && !job.is_accepted && journal.status(*key) == Status::Pending
                })
        };
        self.fetch.is_enabled
            && (!self.has_observed || self.fetch.needs_matching || !self.is_watching && may_send())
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
        if let Lookup::Queried(names) = &self.fetch.lookup {
            query.names.clone_from(names);
        }
    }

    /// Records the executed transactions that the journal lacks.
    pub(super) fn record_executed_from_elsewhere(
        &mut self,
        journal: &mut Journal,
        observations: &[Observation],
    ) {
        for observation in observations {
            for transaction in &observation.foreign {
                let inclusion = observation.inclusions.get(&transaction.nonce);
                if let Some(inclusion) = inclusion.filter(|inclusion| inclusion.id == transaction.id) {
                    let time = inclusion.block_time.unwrap_or(self.settings.now);
                    self.fetch.needs_matching |= journal.record_fetched(transaction, time).is_some();
                }
            }
        }
    }

    /// Returns the next action until every used nonce is recorded, or the nodes have failed to explain one.
    pub(super) fn fetch_unrecorded(
        &mut self,
        journal: &mut Journal,
        observations: &[Observation],
        is_complete: bool,
    ) -> Result<Option<Action>, Stop> {
        if self.fetch.is_enabled {
            journal.skip_recorded_nonces();
        }
        if !self.fetch.is_queried {
            return Ok(None);
        }
        self.fetch.nonces.retain(|nonce| *nonce < self.view.nonce && !journal.is_recorded(*nonce));
        if !self.fetch.nonces.is_empty() {
            let is_unexplained =
                |nonce: &u64| observations.iter().any(|seen| seen.unexplained.contains(nonce));
            // A node that has not responded, or has not caught up, may still show the transaction (rule 8).
            let Some(newest) = self.fetch.nonces.iter().copied().find(is_unexplained).filter(|_| is_complete)
            else {
                return Ok(Some(Action::Sleep));
            };
            if self.fetch.missing_below <= newest {
                self.fetch.missing_below = newest + 1;
                self.fetch.is_pruned = observations.iter().any(|seen| seen.hidden.contains(&newest));
            }
        }

        let unchecked = (journal.account.recorded_below.max(self.fetch.missing_below)..self.view.nonce).rev();
        self.fetch.nonces =
            unchecked.filter(|nonce| !journal.is_recorded(*nonce)).take(FETCH_BATCH).collect();
        if !self.fetch.nonces.is_empty() || self.look_up_names(journal, observations)? {
            return Ok(Some(Action::Observe(self.build_query(journal))));
        }
        self.judge_missing_transactions(journal);
        Ok(None)
    }

    /// Returns true if the ledger has a record of a name in the group of the request at `index`, and the journal lacks
    /// the transaction that has made it.
    pub(super) fn has_unexplained_name(&self, journal: &Journal, index: usize) -> bool {
        !self.fetch.used_names.is_empty()
            && self.names_of(journal, index).iter().any(|name| {
                self.fetch.used_names.get(name).is_some_and(|nonce| !has_used_name(journal, *nonce, *name))
            })
    }

    /// Records the `pending` transactions that may be the payments of this command's names. No nonce is chosen while
    /// the content of a pending transaction is unknown.
    pub(super) fn record_pending_from_elsewhere(
        &mut self,
        journal: &mut Journal,
        pending: &[Signed],
        observations: &[Observation],
    ) {
        let Some(run) = self.run().map(str::to_owned) else { return };
        if !self.fetch.is_queried || is_broken(Mutant::PendingTransactionsAreIgnored) {
            return;
        }
        let is_known = |nonce: &u64| self.view.held.contains_key(nonce) || journal.slot(*nonce).is_some();
        self.view.can_choose_nonce &= self.view.pending.range(self.view.nonce..).all(is_known)
            && observations.iter().any(|seen| !seen.is_mempool_truncated);
        if pending.is_empty() {
            return;
        }
        let wanted = &self.jobs[0].request.payment;
        let tag_key = journal.account.tag_key;
        let calls: BTreeSet<_> = self.jobs.iter().map(|job| &job.request.payment.call).collect();
        for transaction in pending.iter().filter(|transaction| transaction.nonce >= self.view.nonce) {
            let may_be_wanted = match (transaction.fees.claim, transaction.fees.tag()) {
                (Some(claim), _) => tag_key.is_none_or(|key| key.run_mac(&run) == RunMac::of(claim)),
                (None, Some(tag)) => tag_key.is_none_or(|key| key.tag_mac(&run) == tag.mac),
                (None, None) => {
                    let purpose = guess_purpose(&transaction.call);
                    let payment = Payment { call: transaction.call.clone(), purpose, ..Payment::default() };
                    calls.contains(&transaction.call) || payment.is_duplicate_of(wanted)
                }
            };
            if may_be_wanted {
                self.fetch.needs_matching |= journal.record_fetched(transaction, self.settings.now).is_some();
            }
        }
    }

    /// Returns the named payment of an earlier command that this command would submit for the slot's nonce, if another
    /// machine has sent anything since it was recorded. That may have paid the debt, and only its own command can find out.
    pub(super) fn withheld_payment(&self, journal: &Journal, slot: &Slot) -> Option<PaymentKey> {
        let offer = slot.current_attempt().filter(|offer| offer.raw.is_some())?;
        let key = PaymentKey { nonce: slot.nonce, index: offer.payment };
        let payment = journal.payment(key);
        if payment.origin.is_none() || self.active.contains_key(&key) {
            return None;
        }
        let is_own = |nonce: u64| {
            let executed = journal.slot(nonce).and_then(|slot| journal.find_at(nonce, slot.inclusion?.id));
            executed.is_some_and(|executed| !journal.payment(executed).is_salvaged)
        };
        let mut later = payment.recorded_at_nonce.unwrap_or_default()..self.view.nonce;
        let may_be_made = !later.all(is_own)
            || self.view.held.keys().any(|nonce| self.foreign_transaction(journal, *nonce).is_some());
        (may_be_made && !is_broken(Mutant::ResubmitsOtherNames)).then_some(key)
    }

    /// Advances the lookup of the command's names, if it needs one. Returns true if that takes another query.
    fn look_up_names(&mut self, journal: &mut Journal, observations: &[Observation]) -> Result<bool, Stop> {
        let has_gap = self.fetch.missing_below > journal.account.recorded_below;
        let is_needed = has_gap || journal.account.lacks_transactions || self.fetch.has_failure;
        match std::mem::take(&mut self.fetch.lookup) {
            Lookup::Due if is_needed && self.run().is_some() && !is_broken(Mutant::NameIsNotLookedUp) => {
                let is_unpaid = |index: &usize| {
                    self.jobs[*index].payment.is_none_or(|key| !journal.status(key).is_made())
                };
                let unpaid = (0..self.jobs.len()).filter(is_unpaid);
                let mut names: BTreeSet<_> = unpaid.flat_map(|index| self.names_of(journal, index)).collect();
                if journal.account.tag_key.is_none() && !self.is_paid_in_journal(journal) {
                    return Err(Stop::NeedsTagKey);
                }
                names.extend(earlier_name(journal).map(|(name, _)| name));
                self.fetch.lookup = Lookup::Queried(names);
                Ok(true)
            }
            Lookup::Queried(names) => {
                self.fetch.lookup = Lookup::Done;
                self.fetch.needs_matching = true;
                self.record_used_names(journal, &names, observations);
                Ok(!self.fetch.nonces.is_empty())
            }
            unchanged => {
                self.fetch.lookup = unchanged;
                Ok(false)
            }
        }
    }

    /// Returns true if the command only repeats names that the journal knows to be paid, which needs no key.
    fn is_paid_in_journal(&self, journal: &Journal) -> bool {
        let paid = journal.all().filter(|payment| journal.status_of(*payment).is_made());
        let paid: BTreeSet<_> = paid.filter_map(|payment| journal.record(payment).name()).collect();
        self.jobs.iter().all(|job| job.request.payment.name().is_some_and(|name| paid.contains(&name)))
    }

    fn record_used_names(
        &mut self,
        journal: &mut Journal,
        queried: &BTreeSet<PaymentName>,
        observations: &[Observation],
    ) {
        // A later transaction may be this command's own, which the node has executed during the query.
        let used = observations.iter().flat_map(|seen| &seen.used_names);
        let used = used.filter(|(_, nonce)| **nonce < self.view.nonce);
        self.fetch.used_names = used.map(|(name, nonce)| (*name, *nonce)).collect();

        if let Some((name, nonce)) = earlier_name(journal)
            && self.fetch.used_names.get(&name) == Some(&nonce)
            && !journal.account.is_under_rule(nonce)
        {
            journal.account.under_rule_from = Some(nonce);
        }

        // If one of these payments has succeeded after all, the ledger fails its retry.
        let is_unused = |key: &PaymentKey| {
            let name = journal.slot_of(*key).claim_of(key.index).map(|claim| claim.name());
            journal.status(*key) == Status::Unknown
                && journal.is_guarded(*key)
                && name
                    .is_some_and(|name| queried.contains(&name) && !self.fetch.used_names.contains_key(&name))
        };
        for key in Vec::from_iter(journal.unresolved().filter(is_unused)) {
            journal.set_ending(key, Ending::Withdrawn);
        }

        let unexplained =
            self.fetch.used_names.iter().filter(|(name, nonce)| !has_used_name(journal, **nonce, **name));
        let nonces: BTreeSet<_> = unexplained.map(|(_, nonce)| *nonce).collect();
        self.fetch.nonces = nonces.into_iter().rev().collect();
    }

    /// Decides whether the transactions that no node shows stop the command's names.
    fn judge_missing_transactions(&mut self, journal: &mut Journal) {
        let account = &mut journal.account;
        if self.fetch.missing_below <= account.recorded_below {
            account.is_incomplete &= account.lacks_transactions;
        } else if account.is_under_rule(account.recorded_below) {
            account.lacks_transactions = true;
            // Otherwise every later command would search for these transactions again.
            if self.fetch.is_pruned {
                account.recorded_below = self.fetch.missing_below;
            }
        } else {
            self.fetch.lacks_transactions = !is_broken(Mutant::MissingTransactionIsIgnored);
        }
    }

    /// Returns the name of the request at `index`, and for a row also the next ones, which a longer group would have.
    fn names_of(&self, journal: &Journal, index: usize) -> Vec<PaymentName> {
        let (Some(key), Some(mut name)) = (journal.account.tag_key, self.jobs[index].request.payment.name())
        else {
            return Vec::new();
        };
        let mut names = vec![key.payment_name(&name)];
        let Some((group, position)) = name.row else { return names };
        for step in 1..=(FETCH_BATCH / self.jobs.len()).clamp(1, MOST_LATER_POSITIONS) {
            name.row = Some((group, position.saturating_add(step as u32)));
            names.push(key.payment_name(&name));
        }
        names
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

/// Returns the newest name that has succeeded before any missing transaction, and its nonce. If the ledger has a
/// record of that name, the rule was in force for all later transactions.
fn earlier_name(journal: &Journal) -> Option<(PaymentName, u64)> {
    let mut earlier = journal.slots().rev().filter(|slot| slot.nonce < journal.account.recorded_below);
    earlier.find_map(|slot| Some((slot.used_name()?, slot.nonce)))
}

/// Returns true if the journal knows that the transaction with `nonce` has used `name`, or the user has said so.
fn has_used_name(journal: &Journal, nonce: u64, name: PaymentName) -> bool {
    let Some(slot) = journal.slot(nonce) else { return false };
    slot.keys().any(|key| {
        slot.status(key.index).is_made() && slot.claim_of(key.index).is_some_and(|claim| claim.name() == name)
    })
}
