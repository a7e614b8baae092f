//! Handles a new request that equals a payment of another name, its *twin*. Implements rule 4 of the parent
//! module.
//!
//! The user may or may not mean the same debt. The request therefore becomes a payment of its own, but with
//! the twin's nonce. If the twin executes, the new payment is ambiguous until the user decides.
//!
//! Forced rows and salvaged payments use the same mechanism, so the user learns only one kind of decision.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::{Engine, Notice, PaymentJob, Request, RequestKind, Settings, Stop};
use crate::payments::journal::Journal;
use crate::payments::mutants::{Mutant, is_broken};
use crate::payments::record::{
    Call, Inclusion, Obligation, Payment, PaymentKey, PaymentRef, Reporting, Status,
};

/// The reason why an equal payment may be the same debt as a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TwinReason {
    /// The payment's name is unknown, because it comes from another machine or from a lost part of the journal.
    Salvaged,
    /// The payment is an unfinished row, which a forced list replaces.
    Replaced,
    /// The user last saw the payment's rejection.
    Rejected,
    /// The payment is plain and its result was not shown, so the user may have added the reference to its repeat.
    Unreported,
}

/// Each request's index with one of its twins, in the order of the requests.
type Twins = Vec<(usize, PaymentRef, TwinReason)>;

impl Engine {
    /// Returns an engine for the rows of a list, which starts from this engine's view of the account.
    pub(crate) fn with_rows(&self, settings: Settings, rows: Vec<Request>) -> Self {
        Self { view: self.view.clone(), ..Self::new(settings, rows) }
    }

    /// Returns the index of each row for which the list would stop, with the receipt of the row's executed twin. This
    /// changes nothing in the journal, and replaces [`Self::step`] in a dry run.
    pub(crate) fn predict_executed_twins(
        mut self,
        journal: &Journal,
    ) -> Result<Vec<(usize, Inclusion)>, Stop> {
        for index in std::mem::take(&mut self.awaiting_nonce) {
            match self.jobs[index].request.kind {
                RequestKind::Row(Some(key)) => self.assign_payment(index, key, true),
                _ => self.awaiting_nonce.push_back(index),
            }
        }
        if self.awaiting_nonce.is_empty() {
            return Ok(Vec::new());
        }
        self.match_owed_rows(journal);
        self.match_cancelled_early_retries(journal)?;
        let twins = self.find_usable_twins(journal, true)?.into_iter();
        let executed =
            twins.filter_map(|(index, twin, _)| Some((index, journal.status_of(twin).inclusion()?)));
        Ok(executed.filter(|(_, inclusion)| inclusion.succeeded).collect())
    }

    /// Gives each queued request the nonce of its twin, if it has one.
    pub(super) fn share_nonces(&mut self, journal: &mut Journal, has_key: bool) -> Result<(), Stop> {
        let twins = self.find_usable_twins(journal, has_key)?;
        for (index, twin, twin_reason) in twins {
            if twin_reason == TwinReason::Replaced {
                self.notices.extend(journal.record(twin).origin.clone().map(Notice::Replaced));
                // Even an executed twin is given up, or a rollback would make both rows owed.
                journal.edit_record(twin, Payment::give_up);
            }
            let PaymentRef::Signed(key) = twin else { continue };
            let stays_owed = matches!(twin_reason, TwinReason::Rejected | TwinReason::Unreported);
            if stays_owed && !journal.status(key).has_succeeded() {
                self.notices.push(Notice::SharesNonce(key));
            }
            if !journal.status(key).allows_retry() && !is_broken(Mutant::NoNonceSharing) {
                self.share_twin_nonce(journal, index, key);
            }
        }
        self.awaiting_nonce.retain(|index| self.jobs[*index].payment.is_none());
        Ok(())
    }

    /// Returns the twins, or stops if the journal may lack one, or if a twin's nonce cannot be shared yet.
    fn find_usable_twins(&self, journal: &Journal, has_key: bool) -> Result<Twins, Stop> {
        // A transaction that the journal lacks may have made this payment, which would then be made twice.
        let is_plain_retry = self.wanted_payment(journal, 0).origin.is_none() && self.jobs[0].debt.is_some();
        if self.fetch.lacks_transactions || journal.account.is_incomplete && is_plain_retry {
            return Err(Stop::JournalIncomplete);
        }
        let twins = self.find_twins(journal);
        for (_, twin, twin_reason) in &twins {
            match (*twin, journal.status_of(*twin)) {
                (PaymentRef::Signed(key), Status::Unknown | Status::Ambiguous(_))
                    if *twin_reason != TwinReason::Salvaged =>
                {
                    return Err(Stop::EqualsUnknown(key));
                }
                // The user has not confirmed the new payment yet.
                (_, Status::Pending) if !has_key => return Err(Stop::NeedsKey),
                _ => {}
            }
        }
        Ok(twins)
    }

    /// Chooses at most one twin with a live nonce for each queued request, so that no two equal payments of the command
    /// share a nonce. A forced row may also replace a row that has no live nonce.
    fn find_twins(&self, journal: &Journal) -> Twins {
        let mut own_nonces: BTreeSet<_> =
            self.jobs.iter().filter_map(|job| Some(job.payment?.nonce)).collect();
        let mut own_places = self.own_places(journal);
        let mut taken: BTreeSet<_> = self.jobs.iter().filter_map(|job| job.debt).collect();
        let wanted = self.wanted_payment(journal, 0);
        // This wallet's own twin can still execute, so its nonce is the safe one. `compare_resumed_payments` then
        // compares a named payment with the salvaged ones.
        let reasons: &[_] = match wanted.origin {
            Some(_) => {
                &[TwinReason::Replaced, TwinReason::Rejected, TwinReason::Unreported, TwinReason::Salvaged]
            }
            None => &[TwinReason::Salvaged, TwinReason::Rejected],
        };
        let mut twins = Twins::new();
        let mut joined = BTreeSet::new();
        for twin_reason in reasons.iter().copied() {
            let mut by_call: BTreeMap<_, VecDeque<_>> = BTreeMap::new();
            for candidate in journal
                .all()
                .filter(|candidate| self.is_twin_candidate(journal, *candidate, wanted, twin_reason))
            {
                // A single request such as "send all" can equal a payment with another call.
                let first = &self.jobs[0].request.payment;
                let record = journal.record(candidate);
                let call = if record.is_duplicate_of(first) { &first.call } else { &record.call };
                by_call.entry(call).or_default().push_back(candidate);
            }
            let mut requests = Vec::from_iter(&self.awaiting_nonce);
            if twin_reason == TwinReason::Salvaged {
                // The newest payments are the most likely to be repeated. A pending twin comes last, because its
                // transaction may vanish, and the request would then be signed without a decision about the others.
                requests.reverse();
                for candidates in by_call.values_mut() {
                    let order = |twin: &PaymentRef| {
                        let is_held =
                            matches!(twin, PaymentRef::Signed(key) if self.is_made_or_held(journal, *key));
                        (!journal.status_of(*twin).has_succeeded(), !is_held, Reverse(*twin))
                    };
                    candidates.make_contiguous().sort_by_key(order);
                }
            }
            for index in requests {
                let job = &self.jobs[*index];
                let Some(candidates) = by_call.get_mut(&job.request.payment.call) else { continue };
                if joined.contains(index) || !self.may_have_twin(job, twin_reason) {
                    continue;
                }
                while let Some(twin) = candidates
                    .iter()
                    .position(|twin| !is_ruled_out(journal, job, *twin))
                    .and_then(|at| candidates.remove(at))
                {
                    let is_free = match twin {
                        // The twin may have displaced a different row of this list from its nonce.
                        PaymentRef::Signed(key) if twin_reason == TwinReason::Salvaged => {
                            own_nonces.insert(key.nonce);
                            own_places.insert((key.nonce, &journal.payment(key).call))
                        }
                        PaymentRef::Signed(key) if !journal.is_wanted_and_retryable(twin) => {
                            job.debt != Some(twin) && own_nonces.insert(key.nonce)
                        }
                        _ => taken.insert(twin),
                    };
                    if is_free {
                        twins.push((*index, twin, twin_reason));
                        if !journal.status_of(twin).allows_retry() {
                            joined.insert(*index);
                        }
                        break;
                    }
                }
            }
        }
        twins.sort_by_key(|(index, ..)| *index);
        twins
    }

    /// Returns the nonce and the call of each of the command's payments.
    pub(super) fn own_places<'a>(&self, journal: &'a Journal) -> BTreeSet<(u64, &'a Call)> {
        let keys = self.jobs.iter().filter_map(|job| job.payment);
        keys.map(|key| (key.nonce, &journal.payment(key).call)).collect()
    }

    fn is_twin_candidate(
        &self,
        journal: &Journal,
        payment: PaymentRef,
        wanted: &Payment,
        twin_reason: TwinReason,
    ) -> bool {
        let record = journal.record(payment);
        let is_replaceable =
            twin_reason == TwinReason::Replaced && self.settings.replaces_abandoned_rows && record.is_row();
        let PaymentRef::Signed(key) = payment else { return is_replaceable };
        let status = journal.status(key);
        match (twin_reason, status) {
            (TwinReason::Salvaged, _) => journal.may_have_made(key, wanted),
            (_, Status::AssumedPaid) => false,
            (TwinReason::Unreported, _) => {
                let is_unshown = matches!(record.reporting, Reporting::Awaited | Reporting::OutcomeDue);
                let is_live = status.has_succeeded() || !status.allows_retry() && record.is_wanted();
                self.jobs[0].request.kind == RequestKind::Reference
                    && record.origin.is_none()
                    && !record.is_salvaged
                    && is_unshown
                    && is_live
                    && !is_broken(Mutant::AddedReferenceIsSeparate)
            }
            (TwinReason::Replaced, Status::Paid(_) | Status::Unmoved(_) | Status::Unclear(_)) => {
                is_replaceable
                    && (journal.slot_of(key).is_unresolved(key.index) || journal.is_in_stopped_run(key))
            }
            (TwinReason::Replaced, _) => is_replaceable && record.is_wanted(),
            (TwinReason::Rejected, _) if self.settings.in_progress.contains(&key) => false,
            (TwinReason::Rejected, Status::Unpaid | Status::Failed(_) | Status::Ambiguous(_)) => false,
            (TwinReason::Rejected, Status::Pending) => {
                let may_be_rejected = record.may_be_rejected && key.nonce >= self.view.held_below;
                let can_execute =
                    journal.slot_of(key).inclusion.is_none() && record.obligation != Obligation::GivenUp;
                can_execute && (journal.is_rejected(key) || may_be_rejected)
            }
            // The user has asked for a second payment after learning that the lost one is back.
            (TwinReason::Rejected, _)
                if self.jobs[0].request.kind == RequestKind::SendAgain
                    && journal.was_reexecuted_after_rollback(key) =>
            {
                false
            }
            (TwinReason::Rejected, _) => journal.is_rejected(key) && record.assigned.is_none(),
        }
    }

    /// Records the request as a payment with the nonce of `twin`. It has no transaction yet.
    fn share_twin_nonce(&mut self, journal: &mut Journal, index: usize, twin: PaymentKey) {
        let mut payment = self.new_payment(journal, index, twin.nonce);
        if journal.status(twin).inclusion().is_some() {
            // A request that is identified by its purpose may not have built its call yet.
            payment.call = journal.payment(twin).call.clone();
        }
        let key = journal
            .edit(twin.nonce, |slot| slot.add_shared_payment(payment, self.jobs[index].request.gas_limit));
        self.assign_payment(index, key, true);
    }

    fn may_have_twin(&self, job: &PaymentJob, twin_reason: TwinReason) -> bool {
        if twin_reason != TwinReason::Salvaged {
            // In a later round, a forced row would give up a second twin.
            return job.debt.is_none() || job.repeats_cancelled_row && !self.has_observed;
        }
        // Even a recorded debt may have been paid in the part of the journal that is lost.
        job.request.kind != RequestKind::SendAgain
    }
}

/// Returns true if the user has declared that a salvaged `twin` is not the request's payment.
fn is_ruled_out(journal: &Journal, job: &PaymentJob, twin: PaymentRef) -> bool {
    let (Some(PaymentRef::Signed(debt)), PaymentRef::Signed(twin)) = (job.debt, twin) else { return false };
    journal.is_ruled_out(twin, journal.payment(debt))
}
