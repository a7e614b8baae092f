//! Handles the nodes' responses to submitted transactions. Implements rules 1 and 8 of the parent module.
//!
//! A rejected transaction is never resubmitted unless the user repeats the request. If it executes anyway,
//! the next command warns, and offers to show the receipt.

use synod_api::types::ErrorCode;
use synod_client::node::is_transient;
use synod_types::TransactionId;

use super::{Engine, Notice, Response, Stop};
use crate::payments::journal::Journal;
use crate::payments::mutants::{Mutant, is_broken};
use crate::payments::record::{Ending, PaymentKey, Reporting};

impl Engine {
    /// Records the nodes' responses to every transaction in the submitted batch. If any rejection must stop
    /// the command, the first one is returned as the error.
    pub(super) fn record_responses(
        &mut self,
        journal: &mut Journal,
        responses: &[Vec<Response>],
    ) -> Result<(), Stop> {
        let mut result = Ok(());
        let mut rejection = Ok(());
        let submitted = std::mem::take(&mut self.in_flight);
        for (position, ((payment, id), responses)) in submitted.iter().copied().zip(responses).enumerate() {
            let response = combine_responses(responses);
            if matches!(response, Response::Accepted | Response::Rejected(ErrorCode::NonceTooHigh)) {
                // A node that rejects a nonce as too high does not hold the cancelled transaction, either.
                self.cancellation.take_if(|key| *key == payment);
            }
            if let Some(index) = self.active.get(&payment).copied() {
                if self.record_own_response(journal, index, payment, id, response) {
                    rejection = rejection.and(Err(Stop::Rejected { payment, id, position }));
                }
            } else if self.is_blocked_by(journal, payment, response) {
                result = result.and(Err(Stop::Blocked { id, position }));
            }
        }
        if let Err(Stop::Rejected { payment, .. }) = rejection {
            // Later rows cannot execute before the rejected one, so the user will regard them as rejected too.
            for (key, index) in self.active.range(payment..).skip(1) {
                if self.jobs[*index].is_row() {
                    mark_rejected(journal, *key);
                }
            }
        }
        result.and(rejection)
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
            ErrorCode::ReplacementUnderpriced if self.settings.replaces_pending => false,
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
        if is_broken(Mutant::RejectionEndsPayment) {
            journal.set_ending(key, Ending::Withdrawn);
        }
        if job.is_signed() || self.settings.replaces_pending {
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
