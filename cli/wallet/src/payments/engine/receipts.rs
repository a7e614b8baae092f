//! Compares stored receipts with the chain before a command does anything else. Implements rule 7 of the
//! parent module.
//!
//! A block commits to all earlier blocks, so the newest settled receipt vouches for the others. A node that
//! has pruned or withholds a transaction does not contradict its receipt.
//!
//! The receipt of a repeated reference is compared too. On a chain that is shorter than the last receipt,
//! paying commands stop even if they would only show a receipt: an idle network stays short after a rollback,
//! and a script would take exit code 0 as proof of payment.

use super::{Action, Engine, Notice, Observation, RequestKind, Stop};
use crate::payments::journal::Journal;
use crate::payments::mutants::{Mutant, is_broken};
use crate::payments::record::{Ending, Inclusion, Obligation, PaymentKey, Reporting, Slot, Status};

impl Engine {
    /// Returns the slots whose settled receipts the next query compares with the chain, newest first.
    pub(super) fn receipts_to_compare<'a>(&self, journal: &'a Journal) -> Vec<&'a Slot> {
        if self.has_observed || is_broken(Mutant::JournalOutranksChain) {
            return Vec::new();
        }
        let mut settled = journal.slots().rev().filter(|slot| slot.has_settled_receipt());
        if self.settings.confirms_rollback {
            return settled.collect();
        }
        let mut slots = Vec::from_iter(settled.next());
        // The receipt that the command is about to show is compared, too.
        if let [job] = &self.jobs[..]
            && job.request.kind == RequestKind::Reference
            && let Some(origin) = &job.request.payment.origin
        {
            slots.extend(
                settled.find(|slot| slot.payments.iter().any(|payment| payment.is_in_run(&origin.run))),
            );
        }
        slots
    }

    /// Judges the compared receipts. Returns an action if the command cannot continue yet.
    pub(super) fn compare_receipts(
        &mut self,
        journal: &mut Journal,
        observations: &[Observation],
    ) -> Result<Option<Action>, Stop> {
        self.lag = None;
        if self.settings.confirms_rollback {
            self.discard_missing_receipts(journal, observations);
            return Ok(None);
        }
        for nonce in std::mem::take(&mut self.compared) {
            let Some(receipt) = journal.slot(nonce).and_then(|slot| slot.inclusion) else { continue };
            let Inclusion { id, height, .. } = receipt;
            // Under proof of work, even settled blocks can be reorganised. Their payments are pending again,
            // with their old nonces.
            if !self.settings.has_committee && self.view.height >= height && self.view.nonce <= nonce {
                self.record_reorganisation(journal);
                return Ok(Some(Action::Observe(self.build_query(journal))));
            }
            let mut accounts = observations.iter().filter_map(|observation| observation.settled);
            let is_unused = accounts.any(|account| account.height >= height && account.nonce <= nonce);
            // Continuing would report a payment as made that the chain no longer contains.
            if is_unused || other_inclusion(observations, nonce, &receipt).is_some() {
                return Err(Stop::RolledBack { id, height });
            }
            if !observations.iter().any(|seen| seen.height >= height && seen.claimed_nonce > nonce) {
                self.lag = Some(Stop::ChainBehind { id, height });
                return Ok(Some(Action::Sleep));
            }
        }
        Ok(None)
    }

    /// Discards the receipts that the chain lacks. Their payments keep their nonces, so nothing is paid twice
    /// if the nodes were merely behind.
    fn discard_missing_receipts(&mut self, journal: &mut Journal, observations: &[Observation]) {
        let next_nonce = observations.iter().map(|seen| seen.claimed_nonce).max().unwrap_or_default();
        let mut first_lost = next_nonce;
        let nonces: Vec<_> =
            journal.slots().filter(|slot| !slot.is_carried_over).map(|slot| slot.nonce).collect();
        for nonce in nonces {
            let stored = journal.slot(nonce).and_then(|slot| slot.inclusion);
            let current = stored.and_then(|receipt| other_inclusion(observations, nonce, &receipt));
            if nonce < next_nonce && current.is_none() {
                continue;
            }
            first_lost = first_lost.min(nonce);
            journal.edit(nonce, |slot| {
                let executed = reopen_slot(slot, None);
                slot.inclusion = current;
                for key in executed {
                    if !slot.status(key.index).is_paid() && mark_lost(slot, key) {
                        self.notices.push(Notice::Dropped(key));
                    }
                }
            });
        }
        journal.reopen_from(first_lost);
        journal.promote(Vec::from_iter(
            journal
                .slots_from(first_lost)
                .flat_map(Slot::keys)
                .filter(|key| journal.status(*key).has_succeeded()),
        ));
    }
}

/// Removes a slot's inclusion, and returns the payments that were executed and can now execute again. The
/// payment `kept` stays pending in any case.
pub(super) fn reopen_slot(slot: &mut Slot, kept: Option<PaymentKey>) -> Vec<PaymentKey> {
    let mut executed = Vec::new();
    for key in slot.keys() {
        let status = slot.status(key.index);
        let payment = &mut slot.payments[key.index];
        let is_untracked = payment.obligation == Obligation::Untracked;
        // Nothing links a plain payment that was given up with a later one for the same debt.
        let is_closed = is_untracked || payment.origin.is_none() && !payment.is_wanted();
        if payment.is_foreign() {
            // The machine that has signed the payment owes it. If this wallet did, too, both could pay it.
        } else if payment.is_superseded {
            // The record is watched again, but another one stands for the payment.
        } else if status.is_finally_unpaid() && is_closed && kept != Some(key) {
            // The request may have another nonce by now, so this transaction is never submitted again.
            payment.ending = Some(Ending::Withdrawn);
        } else if status.inclusion().is_some() || status == Status::AssumedPaid {
            payment.ending = None;
            if is_untracked {
                payment.mark_owed();
            }
            executed.push(key);
        } else {
            payment.ending.take_if(|ending| *ending == Ending::Expired);
        }
    }
    slot.inclusion = None;
    executed
}

/// Makes a payment wait for its user after a rollback. Returns false for an empty transaction, which is simply
/// submitted again.
fn mark_lost(slot: &mut Slot, key: PaymentKey) -> bool {
    let payment = &mut slot.payments[key.index];
    if payment.call.is_empty() && payment.obligation == Obligation::Untracked {
        return false;
    }
    payment.is_lost = true;
    payment.reporting = if payment.origin.is_some() { Reporting::OutcomeDue } else { Reporting::Awaited };
    slot.set_rejected(key.index, true);
    true
}

/// Returns what a node shows for `nonce`, if that is another transaction or block than in `receipt`.
fn other_inclusion(observations: &[Observation], nonce: u64, receipt: &Inclusion) -> Option<Inclusion> {
    let mut shown = observations.iter().filter_map(|observation| observation.inclusions.get(&nonce));
    shown.find(|other| !receipt.is_at(other.id, other.height, other.block_hash)).copied()
}
