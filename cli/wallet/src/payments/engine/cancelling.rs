//! Cancels payments without releasing others. Implements rule 6 of the parent module.
//!
//! A rejected row leaves a nonce gap, and the later rows wait behind it in the mempool. Whatever fills the gap,
//! even a cancellation, *releases* those rows.
//!
//! A run is therefore cancelled from its highest nonce downwards, and rows that executed anyway are reported.
//! Every other command that fills a gap names the released rows in a warning, before it asks for consent.

use std::collections::{BTreeMap, BTreeSet};

use synod_types::Gas;

use super::replacing::{is_equal, record_signed_transaction};
use super::{Action, Engine, Notice, RequestKind, Sign, Stop};
use crate::payments::fees::{Fees, TRANSFER_GAS};
use crate::payments::journal::Journal;
use crate::payments::mutants::{Mutant, is_broken};
use crate::payments::record::{Call, Payment, PaymentKey, PaymentRef, Slot, Status};

impl Engine {
    /// Returns true if cancelling `payment` takes a transaction. The engine must have queried the nodes.
    pub fn needs_cancellation(&self, journal: &Journal, payment: PaymentRef) -> bool {
        let PaymentRef::Signed(key) = payment else { return false };
        let is_unused = journal.slot_of(key).inclusion.is_none() && key.nonce >= self.view.nonce;
        journal.status(key) == Status::Pending
            && is_unused
            && self.evicted_by_replacing(journal, key).is_none()
    }

    /// Returns the other rows that may execute if `payments` are cancelled.
    pub fn released_by_cancelling(&self, journal: &Journal, payments: &[PaymentRef]) -> Vec<PaymentKey> {
        let replaced: BTreeSet<_> =
            payments.iter().filter_map(|payment| self.nonce_to_replace(journal, *payment)).collect();
        // Cancellations below the first gap fill no gap, so they release nothing.
        if replaced.last().is_none_or(|highest| *highest < self.first_nonce_gap(journal))
            || is_broken(Mutant::CancelIgnoresRows)
        {
            return Vec::new();
        }
        let mut rows = self.blocked_payments(journal);
        rows.retain(|key| {
            self.foreign_transaction(journal, key.nonce)
                .is_none_or(|foreign| is_equal(journal, foreign, *key))
        });
        rows.retain(|key| journal.payment(*key).is_row() && !replaced.contains(&key.nonce));
        rows
    }

    /// Returns the rows and the rejected payments of other commands that wait behind a nonce gap.
    pub(crate) fn blocked_payments(&self, journal: &Journal) -> Vec<PaymentKey> {
        let is_blocked = |key: &PaymentKey| {
            !self.active.contains_key(key)
                && journal.status(*key) == Status::Pending
                && (journal.payment(*key).is_row() || journal.is_rejected(*key))
                && (!journal.is_displaced(*key) || self.is_held(journal, *key))
        };
        journal
            .slots_from(self.first_nonce_gap(journal).saturating_add(1))
            .flat_map(Slot::keys)
            .filter(is_blocked)
            .collect()
    }

    pub(super) fn notify_of_unblocked_payments(&mut self, mut blocked: Vec<PaymentKey>) {
        // A node that has accepted a cancellation no longer holds the cancelled payment.
        blocked.retain(|key| {
            !self
                .jobs_at(key.nonce)
                .any(|(_, index)| self.jobs[index].is_signed() && self.jobs[index].is_accepted)
        });
        if !blocked.is_empty() && !is_broken(Mutant::ReleasesSilently) {
            self.notices.push(Notice::Releases(blocked));
        }
    }

    /// Gives up the payments that the command cancels, and queues one request for each nonce to replace.
    pub(super) fn give_up_targets(&mut self, journal: &mut Journal) {
        for index in &self.awaiting_nonce {
            journal.give_up(self.cancellation_target(*index));
        }
        let with_nonce =
            |index: &usize| Some((self.nonce_to_replace(journal, self.cancellation_target(*index))?, *index));
        let by_nonce: BTreeMap<_, _> = self.awaiting_nonce.iter().filter_map(with_nonce).collect();
        self.awaiting_nonce = by_nonce.into_values().rev().collect();
        if is_broken(Mutant::CancelLowestFirst) {
            self.awaiting_nonce.make_contiguous().reverse();
        }
    }

    /// Returns the next action until the nodes have accepted all cancellations. They are signed one at a time,
    /// highest nonce first, so that neither a rejection nor a crash releases a later row.
    pub(super) fn plan_cancellation(
        &mut self,
        journal: &mut Journal,
        signer: Option<&dyn Sign>,
    ) -> Result<Option<Action>, Stop> {
        self.cancellation
            .take_if(|key| key.nonce < self.view.nonce || journal.slot_of(*key).inclusion.is_some());
        while self.cancellation.is_none() {
            let Some(index) = self.awaiting_nonce.pop_front_if(|index| self.jobs[*index].is_cancellation())
            else {
                return Ok(None);
            };
            let Some(nonce) = self.nonce_to_replace(journal, self.cancellation_target(index)) else {
                continue;
            };
            let signer = signer.ok_or(Stop::NeedsKey)?;
            let key = journal.edit(nonce, |slot| self.sign_cancellation(slot, signer));
            self.assign_payment(index, key, true);
            self.cancellation = Some(key);
        }
        let Some(key) = self.cancellation.filter(|key| self.submitted_nonces.insert(key.nonce)) else {
            return Ok(Some(Action::Sleep));
        };
        let attempt = journal.latest_attempt(key);
        self.in_flight.push((key, attempt.id));
        Ok(Some(Action::Submit(Vec::from_iter(attempt.raw.clone()))))
    }

    fn sign_cancellation(&self, slot: &mut Slot, signer: &dyn Sign) -> PaymentKey {
        let valid_until = self.settings.fees.valid_until;
        let highest = Fees { gas_limit: Gas(TRANSFER_GAS), valid_until, ..slot.highest_fees() };
        let call = Call::empty(self.settings.filler_recipient);
        let transaction =
            signer.sign(slot.nonce, &call, &highest.raised_for_replacement(&self.settings.fees));
        record_signed_transaction(slot, &transaction, None, &Payment::default())
    }

    fn nonce_to_replace(&self, journal: &Journal, payment: PaymentRef) -> Option<u64> {
        match payment {
            PaymentRef::Signed(key) if self.needs_cancellation(journal, payment) => Some(key.nonce),
            _ => None,
        }
    }

    fn cancellation_target(&self, index: usize) -> PaymentRef {
        match self.jobs[index].request.kind {
            RequestKind::Cancel(target) => target,
            _ => unreachable!("a command that cancels has no other requests"),
        }
    }

    /// Returns the lowest nonce that may lack a transaction. A node's claim to hold a rejected transaction does
    /// not count.
    fn first_nonce_gap(&self, journal: &Journal) -> u64 {
        let claimed = self.view.held_below.max(self.view.nonce);
        let mut slots = journal.slots_from(self.view.nonce).take_while(|slot| slot.nonce < claimed);
        slots
            .find(|slot| slot.inclusion.is_none() && slot.current_attempt().is_none())
            .map_or(claimed, |slot| slot.nonce)
    }
}
