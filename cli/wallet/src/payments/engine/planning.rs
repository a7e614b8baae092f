//! Decides which transaction each unused nonce gets, and signs it.
//!
//! Signing a payment again for its own nonce is always safe, because the chain executes only one of the transactions. So the same
//! walk over the nonces begins a payment, resumes it, and refills a mempool that has lost it.

use synod_client::node::batch::BATCH;
use synod_types::{Bytes, Gas, TransactionId};

use super::{Engine, Notice, RequestKind, Sign, Stop};
use crate::payments::fees::{Fees, TRANSFER_GAS};
use crate::payments::journal::Journal;
use crate::payments::mutants::{Mutant, is_broken};
use crate::payments::record::{Attempt, Call, Obligation, Payment, PaymentKey, Reporting, Slot, Status};

/// The payment engine's decision for one unused nonce: skip it, resubmit a stored transaction, or sign a new
/// one.
enum NoncePlan {
    Skip,
    /// Resubmit a signed transaction that is stored in the payment journal.
    Resubmit(PlannedSubmission),
    Sign(SigningTask),
}

enum SigningTask {
    /// Sign an existing payment again, with the same nonce and the given fees. The `usize` is the index of
    /// the payment's request.
    SignAgain(usize, PaymentKey, Fees),
    /// Assign the nonce to the next payment request that has none, and sign that payment.
    NewPayment,
    /// Sign a zero-value transaction to fill a nonce gap.
    FillGap,
}

/// A transaction to submit.
struct PlannedSubmission {
    payment: PaymentKey,
    id: TransactionId,
    raw: Bytes,
}

impl Engine {
    /// Returns the next batch of transactions to submit, signing new ones as needed. Every returned
    /// transaction has been added to `journal`.
    pub(super) fn plan(
        &mut self,
        journal: &mut Journal,
        signer: Option<&dyn Sign>,
    ) -> Result<Vec<Bytes>, Stop> {
        let mut batch = Vec::new();
        let mut has_earlier_payment = false;
        let mut nonce = self.view.nonce;
        while nonce - self.view.nonce < self.window && batch.len() < BATCH {
            let planned = match (self.plan_nonce(journal, nonce), signer) {
                (NoncePlan::Skip, _) => None,
                (NoncePlan::Resubmit(planned), _) => {
                    has_earlier_payment |= !self.active.contains_key(&planned.payment);
                    Some(planned)
                }
                // The nodes may reject an earlier payment. Then nothing should be signed behind it.
                (NoncePlan::Sign(_), _) if has_earlier_payment => break,
                // Every node claims nonces that it cannot prove, so the wallet cannot tell which nonce is
                // free.
                (NoncePlan::Sign(SigningTask::NewPayment | SigningTask::FillGap), _)
                    if !self.view.can_choose_nonce && !self.awaiting_nonce.is_empty() =>
                {
                    break;
                }
                (NoncePlan::Sign(signing), Some(signer)) => {
                    let withheld = journal.slot(nonce).and_then(|slot| self.withheld_payment(journal, slot));
                    self.notices.extend(withheld.map(Notice::Withheld));
                    Some(self.sign(journal, nonce, signing, signer))
                }
                (NoncePlan::Sign(_), None) if self.is_watching || self.jobs[0].is_signed() => None,
                (NoncePlan::Sign(_), None) => return Err(Stop::NeedsKey),
            };
            if let Some(PlannedSubmission { payment, id, raw }) = planned {
                self.submitted_nonces.insert(nonce);
                self.in_flight.push((payment, id));
                batch.push(raw);
            }
            let Some(next) = self.next_nonce(journal, nonce) else { break };
            nonce = next;
        }
        Ok(batch)
    }

    /// Returns this command's unfinished payments that use `nonce`, each with the index of its request.
    pub(super) fn jobs_at(&self, nonce: u64) -> impl Iterator<Item = (PaymentKey, usize)> {
        let keys = PaymentKey { nonce, index: 0 }..=PaymentKey { nonce, index: usize::MAX };
        self.active.range(keys).map(|(key, index)| (*key, *index))
    }

    /// Returns the next nonce after `nonce` that may need a transaction, or `None` if this command has no
    /// further payments. An externally signed transaction can have a nonce far ahead of the account, so large
    /// gaps are skipped.
    fn next_nonce(&self, journal: &Journal, nonce: u64) -> Option<u64> {
        let next = nonce.checked_add(1)?;
        if !self.awaiting_nonce.is_empty() {
            return Some(next);
        }
        let own = self.next_own_nonce(journal, next)?;
        Some(if own - next > super::WINDOW && journal.slot(next).is_none() { own } else { next })
    }

    /// Returns the lowest nonce, at or above `first`, among this command's pending payments.
    fn next_own_nonce(&self, journal: &Journal, first: u64) -> Option<u64> {
        let mut later = self.active.range(PaymentKey { nonce: first, index: 0 }..);
        later.find(|(key, _)| journal.status(**key) == Status::Pending).map(|(key, _)| key.nonce)
    }

    fn plan_nonce(&self, journal: &Journal, nonce: u64) -> NoncePlan {
        let slot = journal.slot(nonce);
        let next_own = self.next_own_nonce(journal, nonce);
        let is_needed = next_own.is_some() || !self.awaiting_nonce.is_empty();
        if !is_needed
            || self.submitted_nonces.contains(&nonce)
            || slot.is_some_and(|slot| slot.inclusion.is_some())
        {
            return NoncePlan::Skip;
        }
        // A transaction with a higher fee would evict the other wallet's payment without telling its user.
        let is_replacement = self
            .jobs_at(nonce)
            .any(|(_, index)| self.jobs[index].is_signed() || self.settings.replaces_pending);
        if self.foreign_transaction(journal, nonce).is_some()
            && !is_replacement
            && !is_broken(Mutant::RetryEvicts)
        {
            return NoncePlan::Skip;
        }
        if let Some(plan) = slot.and_then(|slot| self.plan_slot(journal, slot)) {
            return plan;
        }
        let is_held = self.view.pending.contains(&nonce) || slot.is_some() && nonce < self.view.held_below;
        // One node's claim to hold a rejected transaction must not leave a gap at the others.
        let is_unwanted = |slot: &Slot| {
            slot.current_attempt().is_none_or(|offer| slot.payments[offer.payment].call.is_empty())
        };
        let is_gap_at_another_node = self.awaiting_nonce.is_empty()
            && nonce >= self.view.missing_from
            && slot.is_some_and(is_unwanted);
        if is_held && !is_gap_at_another_node {
            return NoncePlan::Skip;
        }
        if !self.awaiting_nonce.is_empty() {
            return NoncePlan::Sign(SigningTask::NewPayment);
        }
        // If the transaction was signed elsewhere, leave the nonce gap below it: the signer may have other
        // transactions for those nonces.
        let is_within_window = next_own.is_some_and(|own| own - nonce <= super::WINDOW);
        let is_own_gap =
            slot.is_some() || !self.jobs[0].is_signed() && is_within_window && self.view.can_choose_nonce;
        if is_own_gap && !is_broken(Mutant::NoGapFilling) {
            NoncePlan::Sign(SigningTask::FillGap)
        } else {
            NoncePlan::Skip
        }
    }

    /// Decides whether to resubmit, sign again or skip a nonce that already has a record in the payment
    /// journal. Returns `None` if neither a stored transaction nor a payment of this command needs the nonce.
    fn plan_slot(&self, journal: &Journal, slot: &Slot) -> Option<NoncePlan> {
        let nonce = slot.nonce;
        let is_missing = nonce >= self.view.missing_from;
        let is_on_offer =
            |key: &PaymentKey| slot.current_attempt().is_some_and(|offer| offer.payment == key.index);
        let pending_jobs = self.jobs_at(nonce).filter(|(key, _)| {
            slot.status(key.index) == Status::Pending
                && slot.payments[key.index].obligation != Obligation::GivenUp
                && !slot.payments[key.index].is_superseded
        });
        let own = pending_jobs.max_by_key(|(key, _)| is_on_offer(key));
        let offering_job = own.filter(|(key, _)| is_on_offer(key)).map(|(_, index)| &self.jobs[index]);

        if let Some((key, index)) = own
            && self.settings.replaces_pending
            && self.jobs[index].is_resumed
        {
            let fees = self.current_fees(journal, journal.payment(key), index);
            return Some(NoncePlan::Sign(SigningTask::SignAgain(index, key, fees)));
        }

        // A row that the user has bumped by hand keeps that fee.
        let has_bytes = slot.current_attempt().is_some_and(|offer| offer.raw.is_some());
        let may_raise = offering_job.is_some_and(|job| !job.is_row() || !has_bytes);
        if may_raise
            && let Some((key, index)) = own
            && let Some(raised) = self.raised_fees(
                slot.latest_attempt(key.index),
                self.current_fees(journal, journal.payment(key), index),
            )
        {
            return Some(NoncePlan::Sign(SigningTask::SignAgain(index, key, raised)));
        }

        // An expired transaction of an earlier command gives way, even before its expiry is settled.
        let is_current = offering_job.is_some_and(|job| !job.is_resumed || self.is_watching);
        let offer = slot.current_attempt().filter(|offer| is_current || !self.has_reached_expiry(offer));
        let offer_to_resubmit =
            if is_missing && self.withheld_payment(journal, slot).is_some() { None } else { offer };
        if let Some(Attempt { payment, id, raw: Some(raw), .. }) = offer_to_resubmit {
            if !is_missing && offering_job.is_none_or(|job| job.is_accepted) {
                return Some(NoncePlan::Skip);
            }
            let payment = PaymentKey { nonce, index: *payment };
            return Some(NoncePlan::Resubmit(PlannedSubmission { payment, id: *id, raw: raw.clone() }));
        }

        let (key, index) = own?;
        let job = &self.jobs[index];
        let is_held_by_other_row = offer.is_some_and(|offer| {
            offer.payment != key.index
                && !slot.payments[offer.payment].call.is_empty()
                && self.is_in_mempool(nonce, offer.id)
        });
        let is_held_for_other_machine = journal.payment(key).is_fetched && self.is_held(journal, key);
        if job.is_signed() || is_held_by_other_row || is_held_for_other_machine {
            return Some(NoncePlan::Skip);
        }
        let current = self.current_fees(journal, journal.payment(key), index);
        let earlier = slot.latest_attempt(key.index).fees;
        let is_unconfirmed = !job.is_accepted && (!job.is_row() || !job.is_resumed);
        if is_missing || offer.is_none() || is_unconfirmed && offering_job.is_some() {
            let fees = if earlier.differs_only_in_salt(&current) { earlier } else { current };
            return Some(NoncePlan::Sign(SigningTask::SignAgain(index, key, fees)));
        }
        Some(NoncePlan::Skip)
    }

    /// Returns the fees with which this command signs `payment` for the request at `index`.
    fn current_fees(&self, journal: &Journal, payment: &Payment, index: usize) -> Fees {
        let claim = journal.claim_for(payment).filter(|_| !is_broken(Mutant::NoClaim));
        Fees { gas_limit: self.jobs[index].request.gas_limit, claim, ..self.settings.fees }
    }

    /// Returns higher fees for replacing an underpriced transaction. Returns `None` if the transaction is not
    /// underpriced, or if a replacement would exceed the command's fee cap.
    fn raised_fees(&self, attempt: &Attempt, current: Fees) -> Option<Fees> {
        let Fees { max_fee, max_tip, .. } = attempt.fees;
        let raised = Fees { max_fee, max_tip, ..current }.raised_for_replacement(&current);
        (max_fee < self.settings.raise_below.min(current.max_fee) && raised.max_fee == current.max_fee)
            .then_some(raised)
    }

    /// Returns true if the chain has reached the transaction's expiry height. Under proof of work, the expiry
    /// is not yet certain, because a reorganisation could include the transaction in an earlier block.
    pub(super) fn has_reached_expiry(&self, attempt: &Attempt) -> bool {
        attempt.fees.has_expired_at(self.view.height)
    }

    fn sign(
        &mut self,
        journal: &mut Journal,
        nonce: u64,
        signing: SigningTask,
        signer: &dyn Sign,
    ) -> PlannedSubmission {
        match signing {
            SigningTask::SignAgain(index, key, fees) => {
                let job = &mut self.jobs[index];
                let call = &job.request.payment.call;
                if !job.is_row() {
                    job.is_resumed = false;
                }
                journal.edit(nonce, |slot| {
                    let payment = &mut slot.payments[key.index];
                    payment.is_lost = false;
                    if payment.call != *call {
                        payment.earlier_calls.push(std::mem::replace(&mut payment.call, call.clone()));
                    }
                    add_transaction(slot, key, &fees, !job.is_row(), signer)
                })
            }
            SigningTask::NewPayment => {
                let index = self.awaiting_nonce.pop_front().expect("a job needs a nonce");
                let payment = self.new_payment(journal, index, nonce);
                let job = &self.jobs[index];
                let fees = self.current_fees(journal, &payment, index);
                let planned = journal.edit(nonce, |slot| {
                    let key = slot.add_payment(payment);
                    add_transaction(slot, key, &fees, !job.is_row(), signer)
                });
                self.assign_payment(index, planned.payment, false);
                planned
            }
            SigningTask::FillGap => {
                self.notices.push(Notice::Filled);
                let call = Call::empty(self.settings.filler_recipient);
                let filler = Payment { call, reporting: Reporting::Reported, ..Payment::default() };
                let fees = Fees { gas_limit: Gas(TRANSFER_GAS), ..self.settings.fees };
                journal.edit(nonce, |slot| {
                    let known = slot.keys().find(|key| slot.payments[key.index] == filler);
                    let key = known.unwrap_or_else(|| slot.add_payment(filler));
                    add_transaction(slot, key, &fees, false, signer)
                })
            }
        }
    }

    /// Returns the record for a request that gets `nonce`, and supersedes the request's earlier record.
    fn new_payment(&mut self, journal: &mut Journal, index: usize, nonce: u64) -> Payment {
        let mut payment = self.first_record(index);
        let job = &mut self.jobs[index];
        if let Some(debt) = job.debt.take() {
            let earlier = journal.continuation_of(debt);
            if let RequestKind::Resume(_) = job.request.kind {
                payment = Payment { call: payment.call, ..earlier };
                payment.mark_unreported();
            } else {
                payment.recorded_at_nonce = earlier.recorded_at_nonce;
                payment.first_record = earlier.first_record;
                payment.disowned = earlier.disowned;
            }
            journal.supersede(debt);
        }
        payment.mark_owed();
        if job.is_row() {
            journal.begin_row(payment.origin.as_ref(), nonce);
        }
        payment
    }
}

/// Signs a payment, and records the transaction as the one to submit for its nonce. The signed bytes are
/// stored only if `keeps_bytes` is true.
fn add_transaction(
    slot: &mut Slot,
    key: PaymentKey,
    fees: &Fees,
    keeps_bytes: bool,
    signer: &dyn Sign,
) -> PlannedSubmission {
    let signed = signer.sign(key.nonce, &slot.payments[key.index].call, fees);
    let raw = keeps_bytes.then(|| signed.raw.clone());
    slot.add_attempt(Attempt { payment: key.index, id: signed.id, fees: *fees, raw, is_rejected: false });
    PlannedSubmission { payment: key, id: signed.id, raw: signed.raw }
}
