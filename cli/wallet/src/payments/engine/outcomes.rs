//! Records in the payment journal which transactions have used the account's nonces, as reported by the
//! nodes. Implements rules 1 and 8 of the parent module.
//!
//! A block that is settled only by time, or that no peer has, ends the wait but frees no nonce. Waiting would
//! let one dishonest peer, or the departure of a large miner, stop all payments, and freeing the nonce could
//! pay twice.
//!
//! If an equal transaction from another wallet uses the nonce and fails, nothing was transferred, so the
//! payment can be retried with a new nonce. A successful token transfer is never repeated, even if no tokens
//! appear to have moved: a missing payment can be made later, but a duplicate cannot be taken back.

use std::collections::{BTreeMap, BTreeSet};

use super::receipts::reopen_slot;
use super::{AccountSnapshot, Engine, Notice, Observation, Query, SettledAccount, Wanted};
use crate::payments::journal::Journal;
use crate::payments::mutants::{Mutant, is_broken};
use crate::payments::record::{Ending, Inclusion, Obligation, Payment, PaymentKey, Reporting, Slot, Status};

impl Engine {
    /// Builds the query to the nodes, covering each nonce in the payment journal whose outcome is not yet
    /// final.
    pub(super) fn build_query(&mut self, journal: &Journal) -> Query {
        self.fetch.is_queried = self.must_fetch(journal);
        let own_slots = self.active.keys().map(|key| journal.slot_of(*key));
        let mut nonces = BTreeMap::new();
        // Look up payments that were only assumed to be paid: this command's nodes may still have the block
        // that other nodes had pruned.
        let is_assumed = |slot: &&Slot| {
            slot.payments
                .iter()
                .any(|payment| payment.origin.is_some() && payment.ending == Some(Ending::AssumedPaid))
        };
        let assumed = journal.slots().take_while(|_| !self.has_observed).filter(is_assumed);
        for slot in journal.open_slots().chain(own_slots).chain(assumed) {
            let is_settled = slot.inclusion.is_some_and(|inclusion| inclusion.settled);
            let is_given_up = self.has_observed && journal.hidden.contains(&slot.nonce);
            if !is_settled && !is_given_up && !slot.is_carried_over {
                nonces.entry(slot.nonce).or_insert_with(|| self.lookup_for_slot(slot));
            }
        }
        self.compared.clear();
        for slot in self.receipts_to_compare(journal) {
            let ids = slot.inclusion.iter().map(|receipt| receipt.id).collect();
            nonces.insert(slot.nonce, Wanted { ids, receipt: slot.inclusion, ..Wanted::default() });
            self.compared.push(slot.nonce);
        }
        let needs_free_nonce = !self.jobs.is_empty() && !self.is_watching;
        let needs_mempool = self.needs_mempool(journal);
        let mut query = Query { nonces, needs_free_nonce, needs_mempool, ..Query::default() };
        self.extend_query(journal, &mut query);
        query
    }

    /// Returns false if the command only extends a sequence of its own accepted transactions.
    fn needs_mempool(&self, journal: &Journal) -> bool {
        let starts_list = self.jobs.len() > 1 && !self.has_observed;
        let mut unused = journal.open_slots().filter(|slot| slot.inclusion.is_none());
        starts_list
            || unused.any(|slot| !self.jobs_at(slot.nonce).any(|(_, index)| self.jobs[index].is_accepted))
    }

    fn lookup_for_slot(&self, slot: &Slot) -> Wanted {
        let attempts = slot.attempts.iter().map(|attempt| attempt.id);
        let ids: BTreeSet<_> = attempts.chain(slot.inclusion.map(|inclusion| inclusion.id)).collect();
        // An unsettled block is looked up again only if this command may report it, because lists have many.
        let may_be_reported = match &self.jobs[..] {
            [] => true,
            [job] => {
                slot.payments.iter().any(|payment| {
                    !payment.is_reported_one_off_payment() && payment.is_duplicate_of(&job.request.payment)
                }) || job.payment.is_some_and(|key| key.nonce == slot.nonce)
            }
            _ => false,
        };
        // A reorganisation can turn a superseded record into the payment's success.
        let is_retried = slot.payments.iter().any(|payment| payment.is_superseded);
        let is_rechecked = may_be_reported || is_retried || self.rechecks_unsettled_receipts();
        Wanted {
            ids: ids.into_iter().collect(),
            is_plain: slot.payments.iter().all(|payment| payment.call.data.is_empty()),
            skip_until_settled: if is_rechecked {
                None
            } else {
                slot.inclusion.map(|inclusion| inclusion.height)
            },
            valid_until: slot.attempts.iter().filter_map(|attempt| attempt.fees.expiry()).min(),
            has_committee_change: slot
                .payments
                .iter()
                .any(|payment| payment.call.committee_change().is_some()),
            receipt: None,
        }
    }

    /// Combines the nodes' observations, and drops those that must not be used.
    pub(super) fn update_view(&mut self, observations: &mut Vec<Observation>) {
        let mut held: BTreeMap<u64, Vec<_>> = BTreeMap::new();
        for transaction in observations.iter().flat_map(|observation| &observation.mempool).flatten() {
            held.entry(transaction.nonce).or_default().push(*transaction);
        }
        if !self.settings.has_committee {
            // Under proof of work, nodes may be on different branches. Use only the nodes with the greatest
            // height.
            let highest = observations.iter().map(|observation| observation.height).max();
            observations.retain(|observation| Some(observation.height) == highest);
        }
        self.view = AccountSnapshot { held, ..AccountSnapshot::of(observations) };
    }

    pub(super) fn record_outcomes(
        &mut self,
        journal: &mut Journal,
        observations: &[Observation],
        is_complete: bool,
    ) {
        if !self.settings.has_committee {
            self.record_reorganisation(journal);
        }
        let mut successes = Vec::new();
        let mut first_replaced = None;
        for (nonce, inclusion) in observations.iter().flat_map(|observation| &observation.inclusions) {
            let Some(slot) = journal.slot(*nonce) else { continue };
            let earlier = slot.inclusion;
            self.record_inclusion(journal, *nonce, *inclusion);
            let current = journal.slot(*nonce).and_then(|slot| slot.inclusion);
            let outcome =
                |inclusion: Option<Inclusion>| inclusion.map(|inclusion| (inclusion.id, inclusion.succeeded));
            if outcome(current) == outcome(earlier) {
                continue;
            }
            if earlier.is_some() {
                first_replaced = Some(first_replaced.map_or(*nonce, |first: u64| first.min(*nonce)));
            }
            let Some(key) = journal.find_at(*nonce, inclusion.id) else { continue };
            let is_own = self.active.contains_key(&key);
            self.fetch.needs_matching |= !is_own;
            if inclusion.succeeded {
                successes.push(key);
            } else if is_own {
                self.fetch.note_failure();
            }
        }
        if let Some(nonce) = first_replaced {
            journal.reopen_from(nonce);
        }
        journal.promote(successes);
        for account in observations.iter().filter_map(|observation| observation.settled) {
            self.record_expiry(journal, account);
        }
        self.mark_executed_import_reported(journal);
        // A node that has not responded yet may still show the transaction that the others lack (rule 8).
        if !is_complete {
            return;
        }
        for observation in observations {
            let is_shown =
                |nonce: &u64| observations.iter().any(|other| other.inclusions.contains_key(nonce));
            for nonce in observation.hidden.iter().filter(|nonce| !is_shown(nonce)) {
                record_unidentified_transaction(journal, *nonce, observation);
            }
        }
    }

    /// Detects nonces that a chain reorganisation has made unused again, and removes their recorded block
    /// inclusions from the payment journal.
    pub(super) fn record_reorganisation(&mut self, journal: &mut Journal) {
        let unused = journal.slots().rev().take_while(|slot| slot.nonce >= self.view.nonce);
        let included: Vec<_> = unused.filter_map(|slot| Some((slot.nonce, slot.inclusion?))).collect();
        let mut first_lost = None;
        for (nonce, inclusion) in included {
            let node_is_behind = self.view.height < inclusion.height;
            // A node that has not reached the block is no evidence against a settled receipt.
            if node_is_behind && inclusion.settled {
                continue;
            }
            // A signed transaction is recorded before the nodes are first queried, when the dropped block still
            // seems to hold its nonce. The user has just asked for this transaction, so it must not be withdrawn.
            let given =
                self.jobs_at(nonce).find(|(_, index)| !self.has_observed && self.jobs[*index].is_signed());
            first_lost = Some(nonce);
            for key in journal.edit(nonce, |slot| reopen_slot(slot, given.map(|(key, _)| key))) {
                if !node_is_behind {
                    self.report_dropped(journal, key);
                }
            }
        }
        if let Some(nonce) = first_lost {
            journal.reopen_from(nonce);
            self.fetch.needs_matching = true;
        }
    }

    fn report_dropped(&mut self, journal: &mut Journal, key: PaymentKey) {
        if !journal.payment(key).is_foreign() && !journal.payment(key).is_superseded {
            journal.mark_reported_as_dropped([key]);
            self.notices.push(Notice::Dropped(key));
        }
    }

    fn record_inclusion(&mut self, journal: &mut Journal, nonce: u64, inclusion: Inclusion) {
        let Some(slot) = journal.slot(nonce) else { return };
        // A settled receipt may already have freed the nonce's other payments for a retry, so an ordinary
        // response never replaces it.
        if slot.inclusion.is_some_and(|known| known.settled || known == inclusion) {
            return;
        }
        let before: Vec<_> = slot.keys().map(|key| (key, slot.status(key.index))).collect();
        journal.hidden.remove(&nonce);
        journal.edit(nonce, |slot| {
            slot.inclusion = Some(inclusion);
            // The record shows the call that was executed, even if another one was signed later.
            for payment in &mut slot.payments {
                if let Some(executed) =
                    payment.earlier_calls.iter_mut().find(|call| call.digest() == inclusion.call)
                {
                    std::mem::swap(executed, &mut payment.call);
                }
            }
            if inclusion.checked {
                // A certified block is never replaced, so the bytes are not needed any more.
                slot.attempts.iter_mut().for_each(|attempt| attempt.raw = None);
            }
        });
        for (key, earlier) in before {
            let status = journal.status(key);
            let fails_now = earlier.is_paid() && matches!(status, Status::Failed(_));
            if earlier.inclusion().is_some() && status.inclusion().is_none() || fails_now {
                self.report_dropped(journal, key);
            } else if earlier == Status::Pending && status == Status::Unpaid {
                self.report_not_made(journal, key);
            }
        }
    }

    /// Marks a pending payment as expired if its nonce is still unused at an irreversible block, and none of
    /// its transactions is valid after that block.
    fn record_expiry(&mut self, journal: &mut Journal, account: SettledAccount) {
        let has_expired = |key: &PaymentKey| {
            let mut attempts = journal.slot_of(*key).attempts_of(key.index);
            let change = journal.payment(*key).call.committee_change();
            attempts.all(|attempt| attempt.fees.has_expired_at(account.height))
                || change.is_some_and(|signed| signed.change.epoch.0 < account.epoch)
        };
        // If the nonce is used, the payment may have executed before it expired, and a retry would pay twice.
        let is_unused =
            |key: &PaymentKey| key.nonce >= account.nonce || is_broken(Mutant::ExpiryIgnoresNonce);
        let pending = journal.unresolved().filter(|key| journal.status(*key) == Status::Pending);
        let expired: Vec<_> = pending.filter(is_unused).filter(has_expired).collect();
        for key in expired {
            journal.set_ending(key, Ending::Expired);
            self.submitted_nonces.remove(&key.nonce);
            self.report_not_made(journal, key);
        }
    }

    /// Handles the submission of an externally signed transaction whose nonce is already used, which only
    /// shows its status. The payment is marked as reported, so that a later request for an identical payment
    /// does not mistake it for its own result.
    fn mark_executed_import_reported(&self, journal: &mut Journal) {
        if let [job] = &self.jobs[..]
            && let Some(key) = job.payment
            && job.is_signed()
            && job.is_first_submission
            && key.nonce < self.view.nonce
            && journal.slot_of(key).attempts_of(key.index).count() == 1
        {
            journal.edit_payment(key, |payment| payment.reporting = Reporting::Reported);
        }
    }

    fn report_not_made(&mut self, journal: &mut Journal, key: PaymentKey) {
        let payment = journal.payment(key);
        let is_expected = payment.obligation == Obligation::GivenUp
            || payment.is_superseded
            || payment.call.is_empty()
            || payment.is_foreign();
        if !is_expected && !self.active.contains_key(&key) && !journal.is_rejected(key) {
            journal.mark_reported_as_dropped([key]);
            self.notices.push(Notice::NotMade(key));
        }
    }
}

/// Updates the payment journal for a nonce that is used on the chain, but whose transaction no node returns,
/// for example because the block was pruned.
fn record_unidentified_transaction(journal: &mut Journal, nonce: u64, observation: &Observation) {
    let Some(slot) = journal.slot(nonce) else { return };
    let seen = slot.inclusion.filter(|seen| seen.height <= observation.pruned_height);
    let is_reported = |seen: &Inclusion| {
        let attempt = slot.attempt_with_id(seen.id);
        attempt.is_some_and(|attempt| slot.payments[attempt.payment].reporting == Reporting::Reported)
    };
    if let Some(seen) = seen.filter(|seen| seen.succeeded && slot.payments.len() == 1).filter(is_reported) {
        // The user has accepted this receipt before its block was settled, and nobody can check it again. An unreported payment
        // gets no receipt in this way, because a reorganisation may have come before the pruning.
        journal.edit(nonce, |slot| slot.inclusion = Some(Inclusion { settled: true, ..seen }));
        return;
    }
    if slot.inclusion.is_some_and(|inclusion| inclusion.settled) {
        return;
    }
    journal.hidden.insert(nonce);
    journal.edit(nonce, |slot| {
        slot.inclusion = None;
        let is_assumed =
            |payment: &&mut Payment| payment.is_reported_one_off_payment() && !payment.is_foreign();
        for payment in slot.payments.iter_mut().filter(is_assumed) {
            payment.ending.get_or_insert(Ending::AssumedPaid);
        }
    });
}

impl AccountSnapshot {
    fn of(observations: &[Observation]) -> Self {
        let mut view = Self { missing_from: u64::MAX, ..Self::default() };
        for observation in observations {
            view.height = view.height.max(observation.height);
            view.provisional_height = view.provisional_height.max(observation.provisional_height);
            view.nonce = view.nonce.max(observation.nonce);
            view.held_below = view.held_below.max(observation.pending_nonce);
            view.missing_from = view.missing_from.min(observation.pending_nonce);
            view.pending.extend(&observation.pending);
            view.can_choose_nonce |= !observation.has_unproven_nonces;
        }
        view
    }
}
