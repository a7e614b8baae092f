//! Decides when a payment has ended, and when its request needs another nonce. Implements rules 1 and 9 of the
//! parent module.

use super::{Engine, Stop};
use crate::payments::journal::Journal;
use crate::payments::record::{Obligation, PaymentKey, PaymentRef, Status};

impl Engine {
    /// Returns true if the command may give `key` a new nonce before its block is settled.
    pub(super) fn may_retry_early(&self, journal: &Journal, key: PaymentKey) -> bool {
        self.settings.retries_now
            && !self.settings.has_committee
            && !self.is_watching
            && journal.allows_early_retry(key)
    }

    /// Returns true if `payment` cannot succeed with its nonce, as far as this command is concerned.
    pub(super) fn needs_new_nonce(&self, journal: &Journal, payment: PaymentRef) -> bool {
        match payment {
            PaymentRef::Signed(key) if self.may_retry_early(journal, key) => true,
            _ => journal.is_wanted_and_retryable(payment),
        }
    }

    /// Stops tracking the payments whose outcomes are final. If a resumed payment or a list row provably can
    /// no longer execute, or is retried early, its request is queued for a new nonce.
    pub(super) fn retire_jobs(&mut self, journal: &Journal) -> Result<(), Stop> {
        let mut result = Ok(());
        let mut has_unclear_outcome = false;
        let mut active = std::mem::take(&mut self.active);
        active.retain(|key, index| {
            let status = journal.status(*key);
            let payment = journal.payment(*key);
            // A failure that happens during the command is reported first.
            let is_known = status == Status::Pending || !self.has_observed;
            let retries_early = is_known && payment.is_wanted() && self.may_retry_early(journal, *key);
            let job = &mut self.jobs[*index];
            // Another record of the payment's family has taken over, so this one must not get a new nonce.
            if payment.may_be_revived() && !status.has_succeeded() && !job.is_signed() {
                result = Err(Stop::NotOwed);
                return false;
            }
            let wants_new_nonce = (job.is_resumed || self.settings.is_persistent) && !self.is_watching;
            let is_ended = status == Status::Unpaid && wants_new_nonce || retries_early && job.is_resumed;
            if is_ended && !job.is_signed() {
                match payment.obligation {
                    Obligation::Owed => job.debt = Some(PaymentRef::Signed(*key)),
                    Obligation::GivenUp => result = Err(Stop::Cancelled(*key)),
                    Obligation::Untracked => job.failed.push(*key),
                }
                job.payment = None;
                self.awaiting_nonce.push_back(*index);
                self.fetch.needs_comparison = true;
                return false;
            }
            has_unclear_outcome |=
                matches!(status, Status::Unclear(_)) && self.has_observed && job.is_accepted;
            status == Status::Pending || status.inclusion().is_some_and(|inclusion| !inclusion.settled)
        });
        self.active = active;
        // A token transfer succeeded with no sign that the tokens arrived. Sign no further rows, in case the
        // tokens are being lost.
        if has_unclear_outcome {
            self.awaiting_nonce.clear();
        }
        result
    }

    /// Handles a reorganisation that comes while a row waits for its new nonce. Without this check, the row would be
    /// signed although the wallet has seen that its earlier transaction is live, or has succeeded.
    pub(super) fn recheck_debts(&mut self, journal: &Journal) -> Result<(), Stop> {
        if !self.settings.retries_now && !journal.has_open_family() {
            return Ok(());
        }
        let mut revived = Vec::new();
        for index in &self.awaiting_nonce {
            let job = &self.jobs[*index];
            let (true, Some(PaymentRef::Signed(key))) = (job.is_row(), job.debt) else { continue };
            if journal.payment(key).may_be_revived() {
                return Err(Stop::NotOwed);
            }
            if !journal.status(key).allows_retry() && !self.may_retry_early(journal, key) {
                revived.push((*index, key));
            }
        }
        for (index, key) in &revived {
            self.jobs[*index].debt = None;
            self.assign_payment(*index, *key, true);
        }
        if !revived.is_empty() {
            self.awaiting_nonce.retain(|index| self.jobs[*index].payment.is_none());
        }
        Ok(())
    }
}
