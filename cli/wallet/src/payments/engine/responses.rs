//! Handles the nodes' responses to submitted transactions. Implements rules 1 and 8 of the parent module.
//!
//! A rejected transaction is never resubmitted unless the user repeats the request. If it executes anyway,
//! the next command warns, and offers to show the receipt.
//!
//! Under proof of work, the nodes are assumed to be the user's own. If all of them reject a transaction when
//! it is first submitted, and a lookup shows neither it nor a transaction that may have displaced it, the
//! rejection is trusted and the payment becomes `unpaid`.

use synod_api::types::ErrorCode;
use synod_client::node::is_transient;
use synod_types::TransactionId;

use super::{Engine, Notice, Response, Stop};
use crate::payments::journal::Journal;
use crate::payments::mutants::{Mutant, is_broken};
use crate::payments::record::{Ending, PaymentKey, Reporting};

/// The rejection of one of the command's own transactions.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct PendingRejection {
    payment: PaymentKey,
    id: TransactionId,
    position: usize,
    /// True if the rejection ends the transaction, provided that no node shows it.
    is_trusted: bool,
}

impl Engine {
    /// Records the nodes' responses to every transaction in the submitted batch. If any rejection must stop
    /// the command, the first one is returned as the error, unless it must be looked up first.
    pub(super) fn record_responses(
        &mut self,
        journal: &mut Journal,
        responses: &[Vec<Response>],
    ) -> Result<(), Stop> {
        let mut result = Ok(());
        let submitted = std::mem::take(&mut self.in_flight);
        for (position, ((payment, id), responses)) in submitted.iter().copied().zip(responses).enumerate() {
            let response = combine_responses(responses);
            if matches!(response, Response::Accepted | Response::Rejected(ErrorCode::NonceTooHigh)) {
                // A node that rejects a nonce as too high does not hold the cancelled transaction, either.
                self.cancellation.take_if(|key| *key == payment);
            }
            if let Some(index) = self.active.get(&payment).copied() {
                if self.record_own_response(journal, index, payment, id, response) {
                    let is_trusted = self.trusts_rejection(journal, index, payment);
                    self.rejections.push(PendingRejection { payment, id, position, is_trusted });
                }
            } else if self.is_blocked_by(journal, payment, response) {
                result = result.and(Err(Stop::Blocked { id, position }));
            }
        }
        let needs_lookup = self.rejections.iter().any(|rejection| rejection.is_trusted);
        if needs_lookup && !is_broken(Mutant::RejectionIsNotLookedUp) {
            return result;
        }
        result.and(self.resolve_rejections(journal, true))
    }

    /// Stops the command at its first rejection. A trusted rejection also frees the nonce, if the lookup of
    /// its transaction `is_complete` and has found nothing.
    pub(super) fn resolve_rejections(
        &mut self,
        journal: &mut Journal,
        is_complete: bool,
    ) -> Result<(), Stop> {
        let mut result = Ok(());
        for PendingRejection { payment, id, position, is_trusted } in std::mem::take(&mut self.rejections) {
            // A proxy may have sent the request twice, so that the node rejected only the second copy.
            let is_found =
                self.is_in_mempool(payment.nonce, id) || journal.status(payment).inclusion().is_some();
            if is_trusted && is_found {
                journal.edit(payment.nonce, |slot| slot.set_rejected(payment.index, false));
                let job = &mut self.jobs[self.active[&payment]];
                job.is_accepted = true;
                job.is_first_submission = false;
                continue;
            }
            // Ending the payment allows a retry with another nonce. That would pay twice if a node that was
            // not heard still held the transaction, or if a node had already relayed it.
            if is_trusted && is_complete && !self.may_have_been_admitted(journal, payment.nonce) {
                journal.set_ending(payment, Ending::Withdrawn);
            }
            result = result.and(Err(Stop::Rejected { payment, id, position }));
        }
        if let Err(Stop::Rejected { payment, .. }) = result {
            // Later rows cannot execute before the rejected one, so the user will regard them as rejected
            // too.
            for (key, index) in self.active.range(payment..).skip(1) {
                if self.jobs[*index].is_row() {
                    mark_rejected(journal, *key);
                }
            }
        }
        result
    }

    /// Returns true if a node may have admitted a transaction with this nonce that it does not show. It may count
    /// the transaction without listing it, or a block or another wallet's transaction may have displaced it.
    fn may_have_been_admitted(&self, journal: &Journal, nonce: u64) -> bool {
        if journal.slot(nonce).is_some_and(|slot| slot.inclusion.is_some()) {
            return !is_broken(Mutant::RejectionIgnoresBlock);
        }
        if self.foreign_transaction(journal, nonce).is_some() {
            return !is_broken(Mutant::RejectionIgnoresMempool);
        }
        nonce < self.view.held_below && !self.view.held.contains_key(&nonce)
    }

    /// Under proof of work, the user's own nodes are trusted not to keep a new transaction that they reject.
    fn trusts_rejection(&self, journal: &Journal, index: usize, key: PaymentKey) -> bool {
        let trusts_nodes = !self.settings.has_committee || is_broken(Mutant::RejectionEndsPayment);
        // The rejection says nothing about an earlier submission or a fee bump, which may still execute.
        let is_only_transaction = journal.slot_of(key).attempts_of(key.index).count() == 1;
        trusts_nodes && self.jobs[index].is_first_submission && is_only_transaction
    }

    /// Records the nodes' combined response to one of this command's own payments. Returns true if the
    /// command must fail because the transaction was rejected.
    fn record_own_response(
        &mut self,
        journal: &mut Journal,
        index: usize,
        key: PaymentKey,
        id: TransactionId,
        response: Response,
    ) -> bool {
        let job = &mut self.jobs[index];
        let code = match response {
            Response::Rejected(code) => code,
            Response::Unreachable => return false,
            Response::Accepted | Response::Silent => {
                job.is_accepted |= response == Response::Accepted;
                job.is_first_submission = false;
                return false;
            }
        };
        if code == ErrorCode::NonceTooLow && is_broken(Mutant::NodeIsBelieved) {
            journal.set_ending(key, Ending::Withdrawn);
        }
        let job = &self.jobs[index];
        let is_persistent = self.settings.is_persistent;
        let keeps_waiting = match code {
            // These codes may mean that the payment itself has executed or is pending. Only an observation can tell.
            ErrorCode::NonceTooLow | ErrorCode::ReplacementUnderpriced => {
                is_persistent || !job.is_first_submission
            }
            ErrorCode::Expired => {
                let awaits_proof =
                    self.settings.has_committee || !self.has_reached_expiry(journal.latest_attempt(key));
                !job.is_first_submission && awaits_proof
            }
            ErrorCode::NonceTooHigh | ErrorCode::PoolFull => is_persistent,
            _ => false,
        };
        if keeps_waiting {
            if code == ErrorCode::NonceTooHigh {
                self.window = self.window.min(key.nonce.saturating_sub(self.view.nonce).max(1));
            }
            return false;
        }
        if job.is_signed() {
            // Reject only this transaction. If it was a fee bump, the wallet goes on submitting the original.
            journal.edit(key.nonce, |slot| {
                slot.attempts.iter_mut().for_each(|attempt| attempt.is_rejected |= attempt.id == id);
            });
        } else {
            mark_rejected(journal, key);
        }
        true
    }

    /// Handles the response to a transaction that must execute before this command's payment: an earlier
    /// payment, or one that fills a nonce gap. Returns true if its rejection should stop the command before
    /// the new payment is signed.
    fn is_blocked_by(&mut self, journal: &Journal, key: PaymentKey, response: Response) -> bool {
        match response {
            Response::Accepted
                if journal.latest_attempt(key).raw.is_some() && key.nonce >= self.view.held_below =>
            {
                self.notices.push(Notice::Resubmitted(key));
                false
            }
            Response::Rejected(
                ErrorCode::NonceTooLow | ErrorCode::ReplacementUnderpriced | ErrorCode::Expired,
            ) => false,
            Response::Rejected(_) => self.active.is_empty(),
            _ => false,
        }
    }
}

fn mark_rejected(journal: &mut Journal, key: PaymentKey) {
    journal.edit(key.nonce, |slot| {
        slot.set_rejected(key.index, true);
        let payment = &mut slot.payments[key.index];
        if payment.reporting == Reporting::Reported {
            payment.mark_unreported();
        }
    });
}

/// Combines all nodes' responses to one transaction. The transaction counts as rejected only if no node has
/// accepted it or may still do so.
fn combine_responses(mut responses: &[Response]) -> Response {
    if is_broken(Mutant::FirstNodeDecides) {
        responses = &responses[..1];
    }
    for decisive in [Response::Accepted, Response::Silent] {
        if responses.contains(&decisive) {
            return decisive;
        }
    }
    if responses.iter().any(|response| matches!(response, Response::Rejected(code) if is_transient(*code))) {
        return Response::Unreachable;
    }
    let rejection = responses.iter().find(|response| matches!(response, Response::Rejected(_)));
    rejection.copied().unwrap_or(Response::Unreachable)
}
