//! Finds the earlier payment that a request retries, so that a repeated request does not pay twice. Implements
//! rules 2, 3 and 5 of the parent module.
//!
//! A plain request stops with `equal_payment` if it equals a payment that was reported as dropped by a
//! reorganisation (even if that was mined again), a lost payment that has executed after all, an unpaid
//! payment that was reported as submitted, or a payment with a reference whose success was not shown. With `retries_now`, the
//! request instead retries an equal plain payment that allows an early retry. It pays an owed row only if
//! that row is the only match and its nonce is unused.
//!
//! A transaction that was signed offline with a nonce more than 1,000 above the account's cannot be
//! cancelled. Equal requests are refused until the user gives it up with `wallet resolve --not-paid`.
//!
//! A repeated command resumes its payment until the outcome has been shown. If the payment succeeded more than a
//! day ago, it is *stale*: the user may have learnt of it elsewhere and mean the next one, so a plain request stops.
//! The result of an equal `--again` names a stale payment, which then counts as shown too. A payment of unknown
//! outcome may be unpaid, so `--again` never closes one: only a node that has its block, or `wallet resolve`, does.
//! The result is marked as shown only after it is printed, so a crash in between prints the receipt again.
//! `wallet resolve --paid` does not mark it, so a script that is still retrying gets the receipt. Under proof
//! of work, a shown failure stays resumable until its block is settled or it is retried early, because a
//! reorganisation can turn it into a success.
//!
//! A plain request stops whenever it may be a retry that the wallet cannot identify: a row of a stopped run
//! that has executed unseen, a row that was reported as submitted and then lost, or an unshown payment with a
//! reference. Paying separately could pay twice, and resuming could swallow a new payment.
//!
//! A plain payment that equals a rejected row settles that row, because the user is most likely paying it by
//! hand. A payment with its own reference or run is a separate debt, and leaves the row unpaid.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::{Engine, Notice, RequestKind, Stop};
use crate::payments::journal::Journal;
use crate::payments::mutants::{Mutant, is_broken};
use crate::payments::record::{Obligation, Payment, PaymentKey, PaymentRef, Reporting, Slot, Status};

/// The age of a block, in milliseconds, after which a plain request no longer resumes its payment.
const STALE_AFTER_MS: u64 = 24 * 60 * 60 * 1_000;
/// The maximum number of stale payments that one command names and closes. The others stay open.
const STALE_LIMIT: usize = 20;

/// How closely a row must resemble an equal owed row in order to stand for it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RowMatchLevel {
    SameRunAndNote,
    SameRun,
    AnyList,
}

impl Engine {
    /// Records that the user has seen the result of the payment `key`, and with it the stale payments that it names.
    pub(in crate::payments) fn mark_reported_with_warnings(&self, journal: &mut Journal, key: PaymentKey) {
        journal.mark_reported(key);
        // A command that fails, or cannot print, may show nothing of a stale payment. If that payment were closed
        // any earlier, repeating its command would pay it twice.
        for stale in self.stale_payments.iter().copied() {
            // Another command may have closed the payment meanwhile, and its record may be unloaded.
            if journal.is_open(stale) && self.is_old_unreported_success(journal, stale) {
                journal.mark_reported(stale);
            }
        }
    }

    /// Links payment requests to journal records where no search is needed: list rows that already identify
    /// their payment, and transactions that are already signed. No data from a node is required.
    pub(super) fn attach_named_payments(&mut self, journal: &mut Journal) -> Result<(), Stop> {
        for index in std::mem::take(&mut self.awaiting_nonce) {
            match self.jobs[index].request.kind {
                RequestKind::Row(Some(key)) => {
                    if journal.payment(key).obligation == Obligation::GivenUp {
                        journal.edit_payment(key, Payment::mark_owed);
                    }
                    if journal.status(key) == Status::Pending {
                        let origin = journal.payment(key).origin.clone();
                        journal.begin_row(origin.as_ref(), key.nonce);
                    }
                    self.assign_payment(index, key, true);
                }
                RequestKind::Signed { .. } => self.attach_signed(journal, index)?,
                _ => self.awaiting_nonce.push_back(index),
            }
        }
        self.attach_early_retries(journal)
    }

    /// Searches the journal for earlier payments that the still unmatched requests should resume. A request
    /// without a live payment stays queued, and later gets a new nonce.
    pub(super) fn match_requests(&mut self, journal: &mut Journal, has_key: bool) -> Result<(), Stop> {
        let Some(&index) = self.awaiting_nonce.front() else { return Ok(()) };
        if !self.has_observed {
            if self.jobs[index].is_row() {
                self.match_owed_rows(journal);
            }
            self.find_failed_payments(journal);
        }
        match self.jobs[index].request.kind {
            RequestKind::Row(_) if self.has_observed => self.compare_queued_rows(journal),
            RequestKind::Cancel(_) if self.has_observed => Ok(()),
            RequestKind::Row(_) => self.match_rows(journal),
            RequestKind::Cancel(_) => {
                self.give_up_targets(journal);
                Ok(())
            }
            _ => self.match_single(journal, index, has_key),
        }
    }

    /// Returns the record for a request that gets `nonce`, and supersedes the request's earlier records.
    pub(super) fn new_payment(&mut self, journal: &mut Journal, index: usize, nonce: u64) -> Payment {
        let job = &mut self.jobs[index];
        let mut payment = job.request.payment.clone();
        payment.mark_owed();
        // The user may repeat the command without its reference, as long as the success has not been shown.
        if job.request.kind == RequestKind::Reference && !is_broken(Mutant::ReferenceCountsAsShown) {
            payment.mark_unreported();
        }
        for failed in std::mem::take(&mut job.failed) {
            if !journal.payment(failed).is_superseded {
                payment.early_retry = payment.early_retry.or(journal.continue_family(failed));
            }
            journal.edit_payment(failed, |payment| payment.is_superseded = payment.origin.is_some());
        }
        if let Some(debt) = job.debt.take() {
            let owed = journal.record(debt);
            if owed.origin.as_ref().is_some_and(|origin| !payment.is_in_run(&origin.run)) {
                payment.origin.clone_from(&owed.origin);
                payment.note.clone_from(&owed.note);
                payment.recipient_name.clone_from(&owed.recipient_name);
                payment.is_repeated = owed.is_repeated;
            }
            if matches!(job.request.kind, RequestKind::Resume(_)) {
                payment.purpose.clone_from(&owed.purpose);
                payment.reporting = owed.reporting;
                payment.mark_unreported();
            }
            if payment.is_row() && owed.requested_at() < payment.created_at {
                payment.first_created_at = Some(owed.requested_at());
            }
            payment.is_plain_retry = payment.origin.is_none();
            // A transaction whose rejection was believed might execute after all.
            payment.shares_nonce = matches!(debt, PaymentRef::Signed(key) if key.nonce == nonce);
            payment.ruled_out.clone_from(&owed.ruled_out);
            let is_early = !journal.status_of(debt).allows_retry();
            if let PaymentRef::Signed(key) = debt {
                if is_early {
                    self.notices.push(Notice::RetriedEarly(key));
                } else if journal.has_unsettled_first_attempt(key) {
                    self.notices.push(Notice::ContinuesEarlyRetry(key));
                }
            }
            if !(is_early && is_broken(Mutant::EarlyRetryIsSeparate)) {
                if let PaymentRef::Signed(key) = debt {
                    payment.early_retry = journal.continue_family(key).or(payment.early_retry);
                }
                journal.edit_record(debt, |owed| owed.is_superseded = true);
            }
        }
        if job.is_row() {
            journal.begin_row(payment.origin.as_ref(), nonce);
        }
        payment
    }

    fn match_single(&mut self, journal: &mut Journal, index: usize, has_key: bool) -> Result<(), Stop> {
        let earlier = match self.find_by_tag(journal, index)? {
            Some(key) => Some(PaymentRef::Signed(key)),
            None => self.find_earlier(journal, index)?,
        };
        if self.jobs[index].request.kind == RequestKind::Send {
            self.notices
                .extend(earlier.and_then(|row| journal.record(row).origin.clone()).map(Notice::PaysRow));
        }
        match earlier {
            Some(PaymentRef::Signed(key)) if !self.needs_new_nonce(journal, PaymentRef::Signed(key)) => {
                self.resume(journal, index, key);
            }
            debt => {
                self.jobs[index].debt = debt;
                self.share_nonces(journal, has_key)?;
                let has_joined = self.jobs[index].payment.is_some();
                let is_again = self.jobs[index].request.kind == RequestKind::SendAgain;
                if is_again && (has_key || has_joined) {
                    self.announce_stale_payments(journal, index);
                }
                if !is_again && !has_joined && !self.has_observed {
                    self.warn_of_equal_unresolved(journal, index);
                }
            }
        }
        Ok(())
    }

    /// Returns the payment that a single request retries.
    fn find_earlier(&self, journal: &mut Journal, index: usize) -> Result<Option<PaymentRef>, Stop> {
        let job = &self.jobs[index];
        let wanted = &job.request.payment;
        let is_awaited = |key: &PaymentKey| {
            let payment = journal.payment(*key);
            let is_unseen = matches!(payment.reporting, Reporting::Awaited | Reporting::AwaitedWhilePending);
            is_unseen
                && payment.is_duplicate_of(wanted)
                && !journal.is_wanted_and_retryable(PaymentRef::Signed(*key))
                && !journal.was_reexecuted_after_rollback(*key)
        };
        let awaited: Vec<_> = journal.unresolved().rev().filter(is_awaited).collect();
        match (&job.request.kind, job.debt) {
            (RequestKind::Reference, _) => find_by_reference(journal, wanted),
            // Another command may have paid the debt while this command was waiting.
            (_, Some(debt)) if !journal.record(debt).is_wanted() && !self.needs_new_nonce(journal, debt) => {
                Err(Stop::NotOwed)
            }
            (_, Some(debt)) => Ok(Some(debt)),
            (RequestKind::Resume(id), _) => {
                let is_current = |found: &PaymentRef| match journal.status_of(*found) {
                    _ if self.needs_new_nonce(journal, *found) => true,
                    status if status.allows_retry() => false,
                    // Only the original command, or an early retry, undoes a cancellation.
                    Status::Pending => journal.record(*found).obligation != Obligation::GivenUp,
                    _ => true,
                };
                let found = journal.locate_current(*id).filter(is_current).ok_or(Stop::NotOwed)?;
                // An early retry revives a cancelled row just as its list would.
                match find_replacement(journal, found) {
                    Some(replacement) if self.needs_new_nonce(journal, found) => {
                        Err(Stop::Replaced(replacement))
                    }
                    _ => Ok(Some(found)),
                }
            }
            (RequestKind::SendAgain, _) => {
                let undecided =
                    awaited.into_iter().find(|key| matches!(journal.status(*key), Status::Ambiguous(_)));
                Ok(undecided.map(PaymentRef::Signed))
            }
            _ => match self
                .first_unclaimed(awaited.into_iter())?
                .or_else(|| self.find_retried_now(journal, wanted))
            {
                // Resuming would give next month's rent the receipt of last month's.
                Some(key) if self.is_old_unreported_success(journal, key) => {
                    Err(Stop::EqualsUnfinished(PaymentRef::Signed(key)))
                }
                Some(key) => Ok(Some(PaymentRef::Signed(key))),
                None => self.find_for_plain_request(journal, index),
            },
        }
    }

    /// Returns true if a plain payment succeeded more than a day ago, and the wallet has never shown that.
    fn is_old_unreported_success(&self, journal: &Journal, key: PaymentKey) -> bool {
        let status = journal.status(key);
        let payment = journal.payment(key);
        // Without the block's time, the payment counts as old as it can be.
        let made_at =
            status.inclusion().and_then(|inclusion| inclusion.block_time).unwrap_or(payment.created_at);
        payment.reporting == Reporting::Awaited
            && (status.has_succeeded() || status.is_paid())
            && self.settings.now.0.saturating_sub(made_at.0) > STALE_AFTER_MS
    }

    /// Announces the stale payments that equal a deliberate second payment.
    /// [`Self::mark_reported_with_warnings`] closes them.
    fn announce_stale_payments(&mut self, journal: &mut Journal, index: usize) {
        for key in self.equal_unresolved(journal, index) {
            if is_broken(Mutant::AgainClosesUnknownPayment) && journal.status(key) == Status::Unknown {
                journal.mark_reported(key);
            }
            // A command closes no stale payment if it has too many warnings. Without this limit, `--again` could
            // never clear a large number of stale payments.
            if self.stale_payments.len() >= STALE_LIMIT {
                return;
            }
            if self.is_old_unreported_success(journal, key) && self.stale_payments.insert(key) {
                self.notices.push(Notice::MadeEarlier(key));
                if is_broken(Mutant::AgainClosesStalePaymentEarly) {
                    journal.mark_reported(key);
                }
            }
        }
    }

    fn equal_unresolved(&self, journal: &Journal, index: usize) -> Vec<PaymentKey> {
        let wanted = &self.jobs[index].request.payment;
        journal.unresolved().filter(|key| journal.payment(*key).is_duplicate_of(wanted)).collect()
    }

    /// Returns the plain payment that a plain request with `retries_now` means, even if that payment was reported as
    /// submitted: one that can be retried early, or an early retry that is not settled yet.
    fn find_retried_now(&self, journal: &Journal, wanted: &Payment) -> Option<PaymentKey> {
        if !self.settings.retries_now {
            return None;
        }
        journal.open_slots().flat_map(Slot::keys).rfind(|key| {
            let payment = journal.payment(*key);
            let is_retry =
                payment.early_retry.is_some() && payment.is_wanted() && !journal.status(*key).allows_retry();
            payment.origin.is_none()
                && payment.is_duplicate_of(wanted)
                && (is_retry || self.may_retry_early(journal, *key))
        })
    }

    /// Returns the owed payment that a plain request stands for. Stops if the request may or may not be meant
    /// as a retry.
    fn find_for_plain_request(
        &self,
        journal: &mut Journal,
        index: usize,
    ) -> Result<Option<PaymentRef>, Stop> {
        let wanted = &self.jobs[index].request.payment;
        let equal = journal.all().filter(|payment| journal.record(*payment).is_duplicate_of(wanted));
        let candidates: Vec<_> = equal.filter(|payment| self.may_be_retried(journal, *payment)).collect();
        let repeated = candidates.iter().rfind(|payment| {
            // The user may know that a lost payment is back, and mean the next one.
            let has_returned =
                matches!(payment, PaymentRef::Signed(key) if journal.was_reexecuted_after_rollback(*key));
            journal.record(**payment).reporting == Reporting::Awaited && !has_returned
        });
        let found = match (repeated, &candidates[..]) {
            (Some(repeated), _) => *repeated,
            (None, []) => return Ok(None),
            (None, [only]) if is_payable_by_hand(journal, *only) || is_cancelled_plain(journal, *only) => {
                *only
            }
            (None, [first, ..]) => {
                // The user needs the payment's id for either decision, so the payment must be listed.
                journal.edit_record(*first, Payment::mark_unreported);
                return Err(Stop::EqualsUnfinished(*first));
            }
        };
        Ok(Some(found))
    }

    /// Returns true if the user has reason to believe that a payment is not made.
    fn may_be_retried(&self, journal: &Journal, payment: PaymentRef) -> bool {
        let record = journal.record(payment);
        if record.is_row() && is_broken(Mutant::RowByHandIsSeparate) {
            return false;
        }
        let PaymentRef::Signed(key) = payment else { return true };
        match journal.status(key) {
            status if status.allows_retry() => record.is_wanted(),
            Status::AssumedPaid => false,
            status if record.may_be_revived() && !status.has_succeeded() => false,
            _ if record.reporting == Reporting::OutcomeDue || journal.was_reexecuted_after_rollback(key) => {
                true
            }
            _ if record.origin.is_none() => false,
            _ if journal.is_rejected(key) || journal.is_in_stopped_run(key) => true,
            Status::Pending => {
                record.is_row() && (key.nonce >= self.view.held_below || journal.is_displaced(key))
            }
            Status::Failed(_) | Status::Ambiguous(_) | Status::Unknown => record.is_row(),
            _ => false,
        }
    }

    fn resume(&mut self, journal: &mut Journal, index: usize, key: PaymentKey) {
        let kind = &self.jobs[index].request.kind;
        // A program repeats its call after every timeout, which must not undo an operator's cancellation.
        let keeps_cancellation = self.settings.is_persistent && journal.is_displaced(key)
            || matches!(kind, RequestKind::Resume(_));
        journal.edit_payment(key, |payment| {
            match kind {
                RequestKind::Reference => {}
                RequestKind::Resume(_) => payment.mark_unreported(),
                _ => payment.reporting = Reporting::Awaited,
            }
            if payment.obligation == Obligation::GivenUp && !keeps_cancellation {
                payment.mark_owed();
            }
        });
        self.notices.push(Notice::Resumed(key));
        self.jobs[index].debt = None;
        self.assign_payment(index, key, true);
        self.awaiting_nonce.pop_front();
    }

    /// Returns the first of `payments` that no running wallet command is working on. Fails with
    /// `Stop::InProgress` if there are payments, but other commands are working on all of them.
    fn first_unclaimed(
        &self,
        payments: impl Iterator<Item = PaymentKey>,
    ) -> Result<Option<PaymentKey>, Stop> {
        let mut running = None;
        for key in payments {
            // If two commands resumed one payment, both would report success although only one payment is
            // made.
            if !self.settings.in_progress.contains(&key) {
                return Ok(Some(key));
            }
            running.get_or_insert(key);
        }
        running.map_or(Ok(None), |key| Err(Stop::InProgress(key)))
    }

    /// Warns that a request creates a new payment although the journal has unresolved payments with the same
    /// recipient, value and data.
    fn warn_of_equal_unresolved(&mut self, journal: &Journal, index: usize) {
        for key in self.equal_unresolved(journal, index) {
            let is_retried = self.jobs[index].debt == Some(PaymentRef::Signed(key));
            if !is_retried && !journal.status(key).allows_retry() && !journal.payment(key).is_foreign() {
                self.notices.push(Notice::EqualPending(key));
            }
        }
    }

    /// Compares the rows that still need a nonce with the transactions that were fetched since the list began.
    fn compare_queued_rows(&mut self, journal: &mut Journal) -> Result<(), Stop> {
        if !std::mem::take(&mut self.fetch.needs_comparison) && !self.fetch.lacks_transactions {
            return Ok(());
        }
        let queued = self.awaiting_nonce.clone();
        self.share_nonces(journal, true)?;
        // Another machine may be paying the same list.
        if queued
            .iter()
            .filter_map(|index| self.jobs[*index].payment)
            .any(|key| journal.has_salvaged_twin(key))
        {
            self.awaiting_nonce.clear();
        }
        Ok(())
    }

    fn match_rows(&mut self, journal: &mut Journal) -> Result<(), Stop> {
        self.fetch.needs_comparison = false;
        self.share_nonces(journal, true)?;
        self.continue_cancelled_rows(journal);
        // Without these records, the rows after a rejected one would be neither paid nor listed.
        for index in &self.awaiting_nonce {
            let job = &mut self.jobs[*index];
            if job.debt.is_none() {
                job.debt =
                    Some(journal.add_unsigned(Payment {
                        obligation: Obligation::Owed,
                        ..job.request.payment.clone()
                    }));
            }
        }
        // The run's name may be mistyped, so nothing is signed until the user has decided.
        let mut payments = self.jobs.iter().filter_map(|job| job.payment);
        if payments.any(|key| journal.twin_that_executed(key).is_some()) {
            self.awaiting_nonce.clear();
            self.active.clear();
        }
        Ok(())
    }

    /// Lets each row that is about to get its first record supersede an equal, cancelled row of its run, wherever that
    /// stood in the file. Otherwise an equal row that is added later would count as the cancelled one.
    fn continue_cancelled_rows(&mut self, journal: &mut Journal) {
        // A row with another note may be another invoice, whose payment must not erase the cancellation.
        let identity = |row: &Payment| {
            (row.origin.as_ref().map(|origin| origin.run.to_lowercase()), row.call.clone(), row.note.clone())
        };
        let claimed: BTreeSet<_> = self.jobs.iter().flat_map(|job| &job.failed).copied().collect();
        let mut signed: BTreeMap<_, Vec<PaymentKey>> = BTreeMap::new();
        for key in journal.slots().flat_map(Slot::keys).filter(|key| !claimed.contains(key)) {
            if journal.payment(key).is_cancelled_row() && journal.status(key).allows_retry() {
                signed.entry(identity(journal.payment(key))).or_default().push(key);
            }
        }
        let mut unsigned: BTreeMap<_, Vec<Payment>> = BTreeMap::new();
        for row in journal.cancelled_unsigned_rows().filter(|row| row.is_cancelled_row()) {
            unsigned.entry(identity(row)).or_default().push(row.clone());
        }
        if signed.is_empty() && unsigned.is_empty() {
            return;
        }
        for index in &self.awaiting_nonce {
            let job = &mut self.jobs[*index];
            let has_cancelled_record = job.failed.iter().any(|key| journal.payment(*key).is_cancelled_row());
            if job.debt.is_some() || has_cancelled_record {
                continue;
            }
            let row = identity(&job.request.payment);
            if let Some(key) = signed.get_mut(&row).and_then(Vec::pop) {
                job.failed.push(key);
            } else if let Some(cancelled) = unsigned.get_mut(&row).and_then(Vec::pop) {
                journal.store_cancelled_row(Payment { is_superseded: true, ..cancelled });
            }
        }
    }

    /// Assigns owed rows without a live nonce to the equal rows of the list, the most similar ones first.
    pub(super) fn match_owed_rows(&mut self, journal: &Journal) {
        self.match_debts(journal, RowMatchLevel::SameRunAndNote);
        self.match_debts(journal, RowMatchLevel::SameRun);
        if self.settings.continues_other_lists {
            self.match_debts(journal, RowMatchLevel::AnyList);
        }
    }

    fn match_debts(&mut self, journal: &Journal, likeness: RowMatchLevel) {
        let traits = |payment: &Payment| {
            let origin = if likeness == RowMatchLevel::AnyList { None } else { payment.origin.as_ref() };
            let note = (likeness == RowMatchLevel::SameRunAndNote).then(|| payment.note.clone());
            (payment.call.clone(), origin.map(|origin| origin.run.to_lowercase()), note)
        };
        let taken: BTreeSet<_> = self.jobs.iter().filter_map(|job| job.debt).collect();
        let mut debts: BTreeMap<_, VecDeque<_>> = BTreeMap::new();
        for debt in journal
            .needing_attention()
            .filter(|payment| journal.is_wanted_and_retryable(*payment) && !taken.contains(payment))
        {
            let record = journal.record(debt);
            let Some(origin) = &record.origin else { continue };
            if likeness != RowMatchLevel::AnyList || !origin.is_single() && !record.is_repeated {
                debts.entry(traits(record)).or_default().push_back(debt);
            }
        }
        if debts.is_empty() {
            return;
        }
        for index in &self.awaiting_nonce {
            let job = &mut self.jobs[*index];
            if job.debt.is_none() {
                job.debt = debts.get_mut(&traits(&job.request.payment)).and_then(VecDeque::pop_front);
            }
        }
    }

    /// Finds the closed, unsuccessful payments for each list row that still needs a nonce. They are marked
    /// as superseded when the row is signed again, so that the results show each row once. Cancelled rows
    /// are left to [`Self::continue_cancelled_rows`], unless they belong to the family of an early retry.
    fn find_failed_payments(&mut self, journal: &Journal) {
        let mut failed: BTreeMap<_, Vec<PaymentKey>> = BTreeMap::new();
        for key in journal.slots().flat_map(Slot::keys).filter(|key| journal.status(*key).allows_retry()) {
            let payment = journal.payment(key);
            if let Some(origin) = &payment.origin
                && !payment.is_wanted()
                && (!payment.is_cancelled_row() || payment.early_retry.is_some())
            {
                failed.entry((origin.run.clone(), origin.row, payment.call.clone())).or_default().push(key);
            }
        }
        if failed.is_empty() {
            return;
        }
        for index in &self.awaiting_nonce {
            let job = &mut self.jobs[*index];
            let Payment { origin: Some(origin), call, .. } = &job.request.payment else { continue };
            let mut keys = failed.remove(&(origin.run.clone(), origin.row, call.clone())).unwrap_or_default();
            // A row that has its own debt must not close the family of another row that stood in its place.
            keys.retain(|key| job.debt.is_none() || !journal.payment(*key).is_cancelled_row());
            job.failed.extend(keys);
        }
    }
}

/// Returns the newest payment that may have replaced `row`, if that is a cancelled row.
fn find_replacement(journal: &Journal, row: PaymentRef) -> Option<PaymentKey> {
    let record = journal.record(row);
    let origin = record.origin.as_ref()?;
    if !record.is_cancelled_row() {
        return None;
    }
    journal.slots().flat_map(Slot::keys).rfind(|key| {
        let other = journal.payment(*key);
        other.call == record.call
            && other.created_at >= record.requested_at()
            && !other.is_in_run(&origin.run)
            && !journal.status(*key).allows_retry()
    })
}

/// Returns true for an owed row of a stopped run, or a lost row, whose nonce is unused.
fn is_payable_by_hand(journal: &Journal, payment: PaymentRef) -> bool {
    let record = journal.record(payment);
    let PaymentRef::Signed(key) = payment else { return record.is_row() };
    let is_stopped = journal.is_rejected(key) || journal.is_in_stopped_run(key);
    let is_unused = journal.slot_of(key).inclusion.is_none() && journal.status(key) != Status::Unknown;
    record.is_row() && record.is_wanted() && is_stopped && is_unused
}

/// Returns true for a plain payment whose cancellation is not final. Whether an equal request means that payment or
/// another, the recipient is owed one payment.
fn is_cancelled_plain(journal: &Journal, payment: PaymentRef) -> bool {
    let record = journal.record(payment);
    record.origin.is_none()
        && record.obligation == Obligation::GivenUp
        && journal.status_of(payment) == Status::Pending
}

/// Finds the payment with the same reference (idempotency key) as `wanted`. Returns an error if the reference
/// belongs to a different payment that was made or still may be.
fn find_by_reference(journal: &Journal, wanted: &Payment) -> Result<Option<PaymentRef>, Stop> {
    let reference = wanted.origin.as_ref().map_or("", |origin| &origin.run);
    let mut live = None;
    let mut debt = None;
    for payment in journal.all().filter(|payment| journal.record(*payment).is_in_run(reference)) {
        let record = journal.record(payment);
        if journal.is_wanted_and_retryable(payment) {
            if !record.is_duplicate_of(wanted) {
                return Err(Stop::ReferenceTaken(payment));
            }
            debt = Some(payment);
        } else if !journal.status_of(payment).allows_retry() && !record.may_be_revived() {
            // Resuming would show the receipt of a different payment, and paying would use the reference
            // twice.
            if !record.is_duplicate_of(wanted) || live.is_some() {
                return Err(Stop::ReferenceTaken(payment));
            }
            live = Some(payment);
        }
    }
    Ok(live.or(debt))
}
