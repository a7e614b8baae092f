//! Matches each payment request with an earlier payment in the journal, so that a repeated request does not
//! pay twice. Implements rules 2 and 4 of the parent module.

use std::collections::{BTreeMap, VecDeque};

use super::{Engine, Notice, RequestKind, Signed, Stop};
use crate::payments::journal::Journal;
use crate::payments::mutants::{Mutant, is_broken};
use crate::payments::record::{Attempt, Call, Payment, PaymentKey, Reporting, Slot, Status};

impl Engine {
    /// Links payment requests to journal records where no search is needed: list rows that already identify
    /// their payment, and transactions that are already signed. No data from a node is required.
    pub(super) fn attach_named_payments(&mut self, journal: &mut Journal) {
        for index in std::mem::take(&mut self.unbound) {
            let request = &self.jobs[index].request;
            match &request.kind {
                RequestKind::Row(Some(key)) => self.bind(index, *key, true),
                RequestKind::Signed { transaction, replaces } => {
                    let is_known = journal
                        .slot(transaction.nonce)
                        .is_some_and(|slot| slot.attempt_with_id(transaction.id).is_some());
                    let key = journal.edit(transaction.nonce, |slot| {
                        adopt(slot, transaction, replaces.as_deref(), &request.payment)
                    });
                    self.bind(index, key, false);
                    self.jobs[index].is_first_submission = !is_known;
                }
                _ => self.unbound.push_back(index),
            }
        }
    }

    /// Searches the journal for earlier payments that the still unmatched requests should resume. A request
    /// without a match stays queued, and later becomes a new payment.
    pub(super) fn match_requests(&mut self, journal: &mut Journal, has_key: bool) -> Result<(), Stop> {
        let Some(&index) = self.unbound.front() else { return Ok(()) };
        if !self.has_observed {
            self.find_failed_payments(journal);
        }
        if !self.jobs[index].is_row() {
            return self.match_single(journal, index, has_key);
        }
        if !self.has_observed {
            self.match_rows(journal);
        }
        Ok(())
    }

    fn match_single(&mut self, journal: &mut Journal, index: usize, has_key: bool) -> Result<(), Stop> {
        let request = &self.jobs[index].request;
        let is_equal = |key: &PaymentKey| journal.payment(*key).is_equal_to(&request.payment);
        let equal: Vec<_> = journal.unresolved().rev().filter(is_equal).collect();
        let is_awaited = |key: &PaymentKey| {
            matches!(journal.payment(*key).reporting, Reporting::Awaited | Reporting::AwaitedWhilePending)
        };
        let mut awaited = equal.iter().copied().filter(is_awaited);
        let resumed = match request.kind {
            RequestKind::Reference => with_reference(journal, &request.payment)?,
            RequestKind::SendAgain => {
                awaited.find(|key| matches!(journal.status(*key), Status::Ambiguous(_)))
            }
            _ => self.first_abandoned(awaited)?,
        };
        if let Some(key) = resumed {
            if request.kind != RequestKind::Reference {
                journal.edit_payment(key, |payment| payment.reporting = Reporting::Awaited);
            }
            self.notices.push(Notice::Resumed(key));
            self.bind(index, key, true);
        } else if let Some(key) = equal.iter().rfind(|key| self.can_take_over(journal, **key)) {
            self.take_over(journal, index, *key);
        } else {
            self.pass_over(journal, index, &equal, has_key);
            return Ok(());
        }
        self.unbound.pop_front();
        Ok(())
    }

    /// Returns the first of `payments` that no running wallet command is working on. Fails with
    /// `Stop::InProgress` if there are payments, but other commands are working on all of them.
    fn first_abandoned(
        &self,
        payments: impl Iterator<Item = PaymentKey>,
    ) -> Result<Option<PaymentKey>, Stop> {
        let mut running = None;
        for key in payments {
            if !self.settings.in_progress.contains(&key) {
                return Ok(Some(key));
            }
            running.get_or_insert(key);
        }
        running.map_or(Ok(None), |key| Err(Stop::InProgress(key)))
    }

    /// Handles a request that creates a new payment although the journal has unresolved payments with the
    /// same recipient, value and data (`equal`).
    ///
    /// Normally, the user is warned about them. If the user has explicitly asked to pay again, standalone
    /// payments with an unknown outcome are marked as reported instead.
    fn pass_over(&mut self, journal: &mut Journal, index: usize, equal: &[PaymentKey], has_key: bool) {
        let is_again = self.jobs[index].request.kind == RequestKind::SendAgain;
        for key in equal.iter().copied() {
            match journal.status(key) {
                // The user pays again whatever became of this payment, so it must not stop later requests.
                Status::Unknown if is_again && has_key && journal.payment(key).origin.is_none() => {
                    journal.mark_reported(key);
                }
                status
                    if !status.allows_retry()
                        && !is_again
                        && !journal.payment(key).is_forgotten()
                        && !self.has_observed =>
                {
                    self.notices.push(Notice::EqualPending(key));
                }
                _ => {}
            }
        }
    }

    fn match_rows(&mut self, journal: &mut Journal) {
        let mut available: BTreeMap<Call, VecDeque<PaymentKey>> = BTreeMap::new();
        let mut own: Vec<_> = self.jobs.iter().filter_map(|job| job.payment).collect();
        own.sort_unstable();
        for key in journal.unresolved().filter(|key| own.binary_search(key).is_err()) {
            let payment = journal.payment(key);
            if payment.earlier_calls.is_empty() && self.can_take_over(journal, key) {
                available.entry(payment.call.clone()).or_default().push_back(key);
            }
        }
        for index in std::mem::take(&mut self.unbound) {
            let call = &self.jobs[index].request.payment.call;
            match available.get_mut(call).and_then(VecDeque::pop_front) {
                Some(key) => self.take_over(journal, index, key),
                None => self.unbound.push_back(index),
            }
        }
    }

    fn can_take_over(&self, journal: &Journal, key: PaymentKey) -> bool {
        let status = journal.status(key);
        if self.settings.in_progress.contains(&key) || status.allows_retry() || is_broken(Mutant::NoTakeover)
        {
            return false;
        }
        let is_abandoned_row = status == Status::Pending
            && journal.latest_attempt(key).raw.is_none()
            && key.nonce >= self.view.held_below;
        let takes_abandoned = self.settings.takes_abandoned_rows || journal.payment(key).may_be_rejected;
        journal.is_rejected(key) || takes_abandoned && is_abandoned_row
    }

    /// Reuses a rejected or abandoned payment, and its nonce, for a new request with the same content. The
    /// recipient is then paid only once, even if the old transaction is still executed.
    ///
    /// If the request belongs to a run (a named execution of a payment list) or has an idempotency key, the
    /// payment moves to that run or key. Otherwise the request counts as a manual retry, and the payment
    /// stays in its original run.
    fn take_over(&mut self, journal: &mut Journal, index: usize, key: PaymentKey) {
        let new = &self.jobs[index].request.payment;
        let run = journal.payment(key).origin.as_ref().map(|origin| origin.run.clone());
        journal.edit_payment(key, |payment| {
            payment.reporting = new.reporting;
            if new.origin.is_some() {
                payment.origin.clone_from(&new.origin);
                payment.note.clone_from(&new.note);
                payment.is_repeated = false;
            }
            if payment.purpose.is_none() {
                payment.purpose.clone_from(&new.purpose);
            }
        });
        self.notices.push(Notice::TakenOver { payment: key, run });
        self.bind(index, key, true);
    }

    /// Finds the earlier, unsuccessful payments for each list row that still needs a nonce. They are marked
    /// as superseded when the row is signed again, so that the results show each row once.
    fn find_failed_payments(&mut self, journal: &Journal) {
        let mut failed: BTreeMap<_, Vec<PaymentKey>> = BTreeMap::new();
        for key in journal.slots().flat_map(Slot::keys).filter(|key| journal.status(*key).allows_retry()) {
            let payment = journal.payment(key);
            if let Some(origin) = &payment.origin {
                failed.entry((origin.run.clone(), origin.row, payment.call.clone())).or_default().push(key);
            }
        }
        if failed.is_empty() {
            return;
        }
        for index in &self.unbound {
            let job = &mut self.jobs[*index];
            let Payment { origin: Some(origin), call, .. } = &job.request.payment else { continue };
            job.failed
                .extend(failed.remove(&(origin.run.clone(), origin.row, call.clone())).unwrap_or_default());
        }
    }
}

/// Finds the earlier payment with the same reference (idempotency key) as `wanted`, ignoring payments that
/// have definitely failed. Returns an error if the reference was used for a different payment.
fn with_reference(journal: &Journal, wanted: &Payment) -> Result<Option<PaymentKey>, Stop> {
    let reference = wanted.origin.as_ref().map_or("", |origin| &origin.run);
    let mut found = None;
    for key in journal.slots().flat_map(Slot::keys) {
        let payment = journal.payment(key);
        if !payment.is_in_run(reference) || journal.status(key).allows_retry() {
            continue;
        }
        if !payment.is_equal_to(wanted) || found.is_some() {
            return Err(Stop::ReferenceTaken);
        }
        found = Some(key);
    }
    Ok(found)
}

/// Records an already signed transaction as the one to submit for its nonce. Returns the payment that the
/// transaction belongs to, which is created if no recorded payment matches.
fn adopt(slot: &mut Slot, transaction: &Signed, replaces: Option<&Signed>, template: &Payment) -> PaymentKey {
    if let Some(original) = replaces.filter(|original| slot.attempt_with_id(original.id).is_none()) {
        let known_count = slot.payments.len();
        let key = adopt(slot, original, None, template);
        // The cancelled transaction was signed by another wallet. Mark it as reported, so that a later
        // request in this wallet does not resume it.
        if key.index == known_count && original.call != transaction.call {
            slot.payments[key.index].reporting = Reporting::Reported;
        }
    }
    let bumped = replaces.filter(|original| original.call == transaction.call);
    let known =
        [Some(transaction), bumped].into_iter().flatten().find_map(|signed| slot.attempt_with_id(signed.id));
    let is_equal = |index: &usize| {
        slot.payments[*index].call == transaction.call
            && matches!(slot.status(*index), Status::Pending | Status::Ambiguous(_))
    };
    let owner = known.map(|attempt| attempt.payment).or_else(|| (0..slot.payments.len()).rfind(is_equal));
    let index = owner.unwrap_or_else(|| {
        // A cancellation starts as reported, because no later payment request should resume it.
        let reporting = if transaction.call.is_empty() { Reporting::Reported } else { Reporting::Awaited };
        slot.add_payment(Payment { call: transaction.call.clone(), reporting, ..template.clone() }).index
    });
    slot.payments[index].is_revived = owner.is_some() && slot.is_rejected(index);
    if slot.payments[index].origin.is_none() {
        slot.payments[index].ending = None;
    }
    let raw = Some(transaction.raw.clone());
    slot.add_attempt(Attempt {
        payment: index,
        id: transaction.id,
        fees: transaction.fees,
        raw,
        is_rejected: false,
    });
    PaymentKey { nonce: slot.nonce, index }
}
