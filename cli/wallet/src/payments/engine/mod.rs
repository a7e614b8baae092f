//! The payment engine: a pure state machine that drives an account's payment requests to their outcomes.
//!
//! The engine sees no socket, clock or file. [`Engine::step`] takes an [`Input`], changes the [`Journal`],
//! and returns an [`Action`]. The caller persists the journal's changes before it performs the action. Two
//! payments are *equal* if they have the same recipient, value and data. The engine keeps these rules:
//!
//! 1. A payment keeps its nonce until a settled block has ended its transactions, and a rejection ends nothing. If the
//!    ledger guards the payment's name, any block suffices. A retry fills the gaps below its nonce, and evicts no
//!    other payment.
//! 2. A name is paid if a transaction with its content has succeeded, on any machine. Other content replaces a
//!    reference or a group only if none of its names is paid, or can still succeed.
//! 3. A payment is owed until it is paid or given up, whatever happens to its nonce. A cancelled name stays cancelled
//!    until a command reopens it.
//! 4. Equality may stop a command, but never links two names.
//! 5. A plain request resumes an equal plain payment whose result was not shown.
//! 6. No row is released by accident.
//! 7. The chain outranks the journal.
//! 8. One node's rejection or lack of data decides nothing while another node may still accept or show the
//!    transaction. The engine sees only a node's error codes, and draws no conclusion about the chain from them.
//! 9. A name gets a nonce only after the account's executed and pending transactions were fetched, or after it was
//!    looked up in the ledger.
//!
//! A command begins with `receipts`, which compares the journal with the chain. In each round, `outcomes`
//! records what the nodes report, and `fetching` adds what other machines have sent. `names` or `plain` finds the
//! payments that requests belong to, and `stopping` compares them with equal ones. Then `planning` or `cancelling`
//! signs, and `responses` handles the results of a submission.

mod cancelling;
mod fetching;
mod messages;
mod names;
mod outcomes;
mod plain;
mod planning;
mod receipts;
mod replacing;
mod responses;
mod retiring;
mod stopping;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use synod_client::node::batch::BATCH;
use synod_types::{Height, TransactionId};

pub use self::messages::*;
use super::journal::Journal;
use super::mutants::{Mutant, is_broken};
use super::record::{Inclusion, Obligation, Payment, PaymentKey, PaymentRef, Reporting, Status};

/// The maximum number of payments from a list that may be pending at once. It is just below the mempool's
/// default limit of 1,024 transactions per sender.
pub(super) const WINDOW: u64 = 1_000;

/// The state machine that makes the payments of one wallet command. Its state is kept only in memory;
/// anything that must outlive the command is in the payment journal.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Engine {
    pub(super) settings: Settings,
    jobs: Vec<PaymentJob>,
    /// The payment requests that have no nonce yet, as indexes into `jobs`.
    awaiting_nonce: VecDeque<usize>,
    /// Maps each of this command's payments whose outcome can still change to its index in `jobs`.
    active: BTreeMap<PaymentKey, usize>,
    view: AccountSnapshot,
    /// The nonces whose transactions have been submitted. They are not submitted again until `Input::Retry`
    /// clears this set.
    submitted_nonces: BTreeSet<u64>,
    /// The batch of transactions that was last submitted, until the nodes' responses arrive.
    in_flight: Vec<(PaymentKey, TransactionId)>,
    window: u64,
    has_observed: bool,
    /// True if the engine is only waiting for an already submitted payment. The caller knows the payment's
    /// nonce by then, so the payment must not be retried with another nonce.
    is_watching: bool,
    notices: Vec<Notice>,
    /// The nonces whose stored receipts the current query compares with the chain.
    compared: Vec<u64>,
    /// The reason to stop if no node catches up with the stored receipts.
    lag: Option<Stop>,
    /// The requests that have stopped the command, each with the payment that it conflicts with.
    conflicts: Vec<(usize, PaymentRef)>,
    /// The requests that have stopped the command with [`Stop::NameUsed`].
    unknown_names: Vec<usize>,
    /// The cancellation that a node must accept before the one with the next lower nonce is signed.
    cancellation: Option<PaymentKey>,
    /// The old, unseen successes that the result of this deliberate second payment names.
    stale_payments: BTreeSet<PaymentKey>,
    fetch: fetching::FetchState,
}

/// A payment request, and the engine's progress in carrying it out.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct PaymentJob {
    request: Request,
    payment: Option<PaymentKey>,
    /// The record without a live nonce, which the request's new payment will supersede.
    debt: Option<PaymentRef>,
    /// True if the request's name stays cancelled, so that the request gets no nonce.
    is_cancelled: bool,
    /// True if the request's name was cancelled when the command began.
    was_cancelled: bool,
    /// True if the payment's transaction was signed by an earlier wallet command.
    is_resumed: bool,
    /// True if the transaction is new in this command, and every submission so far was rejected or failed to
    /// reach a node.
    is_first_submission: bool,
    /// True if at least one node has accepted the payment's transaction during this command.
    is_accepted: bool,
}

/// The state of the paying account, combined from the latest responses of all nodes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
struct AccountSnapshot {
    height: Height,
    /// The account's next nonce on the chain, according to the most advanced node.
    nonce: u64,
    /// The account's highest pending nonce among the nodes. At least one node claims to have a transaction
    /// for every lower nonce, in a block or in its mempool.
    held_below: u64,
    /// The account's lowest nonce for which at least one node has no transaction. Transactions from this
    /// nonce onwards may need to be resubmitted.
    missing_from: u64,
    /// The nonces of pending transactions with valid signatures.
    pending: BTreeSet<u64>,
    can_choose_nonce: bool,
    /// The highest [`Observation::provisional_height`].
    provisional_height: Height,
    /// The transactions in the mempools, by nonce. Empty unless the query has asked for them.
    held: BTreeMap<u64, Vec<Held>>,
}

impl Engine {
    /// Creates an engine for a single payment or for the rows of a payment list. With no requests, the engine
    /// only updates the payment journal from the chain.
    pub fn new(settings: Settings, requests: Vec<Request>) -> Self {
        let is_list = requests.iter().any(|request| request.kind == RequestKind::Row);
        let job = |request| PaymentJob {
            request,
            payment: None,
            debt: None,
            is_cancelled: false,
            was_cancelled: false,
            is_resumed: false,
            is_first_submission: false,
            is_accepted: false,
        };
        Self {
            settings,
            awaiting_nonce: (0..requests.len()).collect(),
            jobs: requests.into_iter().map(job).collect(),
            active: BTreeMap::new(),
            view: AccountSnapshot::default(),
            submitted_nonces: BTreeSet::new(),
            in_flight: Vec::new(),
            window: if is_list { WINDOW } else { u64::MAX },
            has_observed: false,
            is_watching: false,
            notices: Vec::new(),
            compared: Vec::new(),
            lag: None,
            conflicts: Vec::new(),
            unknown_names: Vec::new(),
            cancellation: None,
            stale_payments: BTreeSet::new(),
            fetch: fetching::FetchState::default(),
        }
    }

    /// Handles one event, updates the payment journal, and returns the action that the caller must perform
    /// next. The first event must be [`Input::Poll`].
    pub fn step(&mut self, journal: &mut Journal, input: Input, signer: Option<&dyn Sign>) -> Action {
        let action = self.handle(journal, input, signer).unwrap_or_else(|stop| Action::Finish(Err(stop)));
        if action == Action::Finish(Err(Stop::NeedsKey)) {
            // The user is asked for consent next.
            self.notify_of_unblocked_payments(self.blocked_payments(journal));
        }
        if is_broken(Mutant::SubmitWithoutRecord) && matches!(action, Action::Submit(_)) {
            journal.take_changes();
        }
        action
    }

    /// Makes a finished engine continue until its payment reaches the later stage `wait`, such as finality.
    /// From now on the payment keeps its nonce, and no signing key is needed.
    pub fn extend_wait(&mut self, wait: Wait) {
        self.settings.wait = wait;
        self.is_watching = true;
    }

    /// Returns the payment request with the given index.
    pub fn request(&self, request: usize) -> Option<&Request> {
        self.jobs.get(request).map(|job| &job.request)
    }

    /// Returns all payment requests of the command.
    pub(super) fn requests(&self) -> impl Iterator<Item = &Request> + Clone {
        self.jobs.iter().map(|job| &job.request)
    }

    /// Returns true once the engine has matched its requests with the journal and the chain.
    pub(super) fn has_observed(&self) -> bool {
        self.has_observed
    }

    /// Returns the journal key of the payment for the request with the given index, or `None` if the request
    /// has no nonce yet.
    pub fn payment(&self, request: usize) -> Option<PaymentKey> {
        self.jobs.get(request)?.payment
    }

    /// Returns true if the given payment request resumes a transaction that an earlier wallet command signed.
    pub fn is_resumed(&self, request: usize) -> bool {
        self.jobs[request].is_resumed
    }

    /// Returns the journal's record of the given request, with or without a nonce.
    pub fn record_of(&self, request: usize) -> Option<PaymentRef> {
        let job = &self.jobs[request];
        job.payment.map(PaymentRef::Signed).or(job.debt)
    }

    /// Returns true if the given request's name stays cancelled.
    pub(super) fn is_cancelled(&self, request: usize) -> bool {
        self.jobs[request].is_cancelled
    }

    /// Returns true if the given request's name was cancelled, and this command pays it after all.
    pub(super) fn is_reopened(&self, request: usize) -> bool {
        self.jobs[request].was_cancelled && !self.is_cancelled(request)
    }

    /// Returns the requests that have stopped the command, each with the payment that it conflicts with.
    pub(super) fn conflicts(&self) -> &[(usize, PaymentRef)] {
        &self.conflicts
    }

    /// Returns the requests that have stopped the command with [`Stop::NameUsed`].
    pub(super) fn unknown_names(&self) -> &[usize] {
        &self.unknown_names
    }

    /// Returns the run or the reference that the command pays.
    pub(super) fn run(&self) -> Option<&str> {
        Some(&self.jobs.first()?.request.payment.origin.as_ref()?.run)
    }

    /// Returns the number of payment requests that the command no longer has to wait for.
    pub fn finished_count(&self, journal: &Journal) -> usize {
        self.jobs.len() - self.awaiting_nonce.len() - self.waiting_payments(journal).count()
    }

    /// Returns the index of the first payment request for which the command still waits.
    pub(crate) fn first_unfinished(&self, journal: &Journal) -> Option<usize> {
        self.waiting_payments(journal)
            .map(|(_, index)| index)
            .chain(self.awaiting_nonce.iter().copied())
            .next()
    }

    /// Returns three counters: finished payment requests, the account's nonce, and the chain height. The
    /// caller restarts its timeout whenever one of them grows.
    ///
    /// The height is reported only while a payment waits for confirmations, and only if the node's blocks
    /// count as confirmations (`can_settle`).
    pub fn progress(&self, journal: &Journal, can_settle: bool) -> [u64; 3] {
        let waits_for_depth = self.waiting_payments(journal).any(|(key, index)| {
            let inclusion = if self.jobs[index].is_row() {
                journal.slot_of(key).inclusion
            } else {
                journal.status(key).inclusion()
            };
            inclusion.is_some()
        });
        let height = if waits_for_depth && can_settle { self.view.height.0 } else { 0 };
        let last_nonce = self.active.keys().next_back().map_or(0, |key| key.nonce);
        [self.finished_count(journal) as u64, self.view.nonce.min(last_nonce), height]
    }

    /// Returns true if a receipt is reported as settled. Unlike [`Inclusion::settled`], that includes receipts that
    /// are settled only provisionally, and for which the user gets a warning.
    pub fn counts_as_settled(&self, inclusion: Inclusion) -> bool {
        inclusion.settled || !self.settings.has_committee && inclusion.height <= self.view.provisional_height
    }

    /// Returns true if a payment's nonce is so far above the account's next nonce that the payment can be
    /// neither submitted nor cancelled.
    pub fn is_nonce_too_far_ahead(&self, key: PaymentKey) -> bool {
        key.nonce.saturating_sub(self.view.nonce.max(self.view.held_below)) > WINDOW
    }

    /// Returns true while the engine waits for a node to reach the block of a stored receipt.
    pub fn waits_for_chain(&self) -> bool {
        self.lag.is_some()
    }

    /// Removes and returns the notices for the user that have accumulated since the last call.
    pub fn take_notices(&mut self) -> Vec<Notice> {
        std::mem::take(&mut self.notices)
    }

    fn handle(
        &mut self,
        journal: &mut Journal,
        input: Input,
        signer: Option<&dyn Sign>,
    ) -> Result<Action, Stop> {
        match input {
            Input::Poll | Input::Retry => {
                if input == Input::Retry {
                    self.submitted_nonces.clear();
                }
                if !self.has_observed {
                    self.attach_given_payment(journal)?;
                    self.fetch.is_enabled = self.concerns_names(journal);
                }
                self.view = AccountSnapshot::default();
                return Ok(Action::Observe(self.build_query(journal)));
            }
            Input::Timeout => {
                let request = self.first_unfinished(journal).unwrap_or_default();
                return Err(self.lag.unwrap_or(Stop::TimedOut { request }));
            }
            Input::Observed { observations, .. } if observations.is_empty() => return Ok(Action::Sleep),
            Input::Observed { observations, is_complete } => {
                if let Some(action) = self.update_journal(journal, observations, is_complete)? {
                    return Ok(action);
                }
                self.match_requests(journal, signer.is_some())?;
                self.has_observed = true;
                if self.settings.only_matches {
                    return Ok(Action::Finish(Ok(())));
                }
            }
            Input::Submitted(responses) => {
                self.record_responses(journal, &responses)?;
                // A long list checks one batch while the nodes execute the next.
                if responses.len() == BATCH {
                    return Ok(Action::Observe(self.build_query(journal)));
                }
            }
        }
        if self.is_too_late_to_cancel(journal) {
            return Err(Stop::TooLate);
        }
        if let Some(action) = self.plan_cancellation(journal, signer)? {
            return Ok(action);
        }
        // Resubmitting an earlier payment could release rows before the user has consented.
        if signer.is_none() && !self.awaiting_nonce.is_empty() {
            return Err(Stop::NeedsKey);
        }
        let blocked = self.blocked_payments(journal);
        let batch = self.plan(journal, signer)?;
        if !batch.is_empty() {
            self.notify_of_unblocked_payments(blocked);
            return Ok(Action::Submit(batch));
        }
        if self.awaiting_nonce.is_empty() && self.waiting_payments(journal).next().is_none() {
            return Ok(Action::Finish(Ok(())));
        }
        Ok(Action::Sleep)
    }

    /// Links a request to its record where that needs no data from a node.
    fn attach_given_payment(&mut self, journal: &mut Journal) -> Result<(), Stop> {
        let [job] = &self.jobs[..] else { return Ok(()) };
        match job.request.kind {
            _ if job.payment.is_some() => {}
            RequestKind::Signed { .. } => self.attach_signed(journal, 0)?,
            RequestKind::Resume(id) => self.attach_listed(journal, id)?,
            _ => {}
        }
        self.awaiting_nonce.retain(|index| self.jobs[*index].payment.is_none());
        Ok(())
    }

    /// Records what the nodes report. Returns an action if the requests cannot be matched yet.
    fn update_journal(
        &mut self,
        journal: &mut Journal,
        mut observations: Vec<Observation>,
        is_complete: bool,
    ) -> Result<Option<Action>, Stop> {
        let pending = fetching::pending_from_elsewhere(&observations);
        self.update_view(&mut observations);
        if let Some(action) = self.compare_receipts(journal, &observations)? {
            return Ok(Some(action));
        }
        self.record_executed_from_elsewhere(journal, &observations);
        self.record_outcomes(journal, &observations, is_complete);
        if let Some(action) = self.fetch_unrecorded(journal, &observations, is_complete)? {
            return Ok(Some(action));
        }
        self.retire_jobs(journal)?;
        // A payment has just failed or lost its nonce, and the last query did not look for its name.
        if self.must_fetch(journal) && !self.fetch.is_queried {
            return Ok(Some(Action::Observe(self.build_query(journal))));
        }
        self.record_pending_from_elsewhere(journal, &pending, &observations);
        Ok(None)
    }

    /// Finds the earlier payments that the requests stand for. A request without a live payment stays queued.
    fn match_requests(&mut self, journal: &mut Journal, has_key: bool) -> Result<(), Stop> {
        let needs_matching = std::mem::take(&mut self.fetch.needs_matching);
        let Some(first) = self.jobs.first() else { return Ok(()) };
        if first.is_cancellation() {
            if !self.has_observed {
                self.give_up_targets(journal);
            }
            return Ok(());
        }
        if self.run().is_some() {
            // Between two steps of a single payment, another command may change the journal.
            if needs_matching || !self.has_observed || !first.is_row() {
                self.match_names(journal, has_key)?;
            }
        } else if first.payment.is_none() {
            self.match_plain(journal, has_key)?;
        }
        self.awaiting_nonce
            .retain(|index| self.jobs[*index].payment.is_none() && !self.jobs[*index].is_cancelled);
        Ok(())
    }

    /// Returns true if the command may still put the request at `index` into a mempool that lacks it.
    fn may_send(&self, journal: &Journal, index: usize) -> bool {
        let job = &self.jobs[index];
        let Some(key) = job.payment else { return !job.is_cancelled };
        let is_lost = journal.slot_of(key).inclusion.is_none() && !self.is_held(journal, key);
        job.is_resumed
            && !job.is_accepted
            && !self.is_watching
            && journal.status(key) == Status::Pending
            && (is_lost || self.settings.replaces_pending)
    }

    /// Returns the record for the request at `index`, if it retries no earlier one.
    fn first_record(&self, index: usize) -> Payment {
        let request = &self.jobs[index].request;
        let mut record = request.payment.clone();
        if record.origin.is_some() {
            record.recorded_at_nonce.get_or_insert(self.view.nonce);
        }
        // The user may repeat the command without its reference, as long as the success has not been shown.
        if request.kind == RequestKind::Reference && !is_broken(Mutant::ReferenceCountsAsShown) {
            record.mark_unreported();
        }
        record
    }

    /// Lets the request at `index` continue the payment `key`, which has a nonce.
    fn resume(&mut self, journal: &mut Journal, index: usize, key: PaymentKey) {
        match self.jobs[index].request.kind {
            RequestKind::Row if journal.status(key) == Status::Pending => {
                let origin = journal.payment(key).origin.clone();
                journal.begin_row(origin.as_ref(), key.nonce);
            }
            RequestKind::Row | RequestKind::Reference => {}
            RequestKind::Resume(_) => journal.edit_payment(key, Payment::mark_unreported),
            _ => journal.edit_payment(key, |payment| {
                payment.reporting = Reporting::Awaited;
                if payment.obligation == Obligation::GivenUp {
                    payment.mark_owed();
                }
            }),
        }
        if !self.jobs[index].is_row() {
            self.notices.push(Notice::Resumed(key));
        }
        self.assign_payment(index, key, true);
    }

    /// Returns true if this command tries to cancel a payment that is already in a block. The cancellation
    /// then fails at once, without waiting for that block to become irreversible.
    fn is_too_late_to_cancel(&self, journal: &Journal) -> bool {
        let [PaymentJob { request, payment: Some(own), .. }] = &self.jobs[..] else { return false };
        let RequestKind::Signed { replaces: Some(original), .. } = &request.kind else { return false };
        let slot = journal.slot_of(*own);
        let cancelled = slot.attempt_with_id(original.id).filter(|attempt| attempt.payment != own.index);
        cancelled.is_some_and(|attempt| {
            let record = PaymentRef::Signed(PaymentKey { index: attempt.payment, ..*own });
            // Once the user has seen another transaction succeed, this one is only a needless copy.
            let has_unseen_success = journal.current_record(record).key().is_some_and(|current| {
                journal.status(current).has_succeeded()
                    && journal.slot_of(current).is_unresolved(current.index)
            });
            slot.status(attempt.payment).inclusion().is_some() || has_unseen_success
        })
    }

    /// Returns the payments that have a nonce but have not reached the required stage (submitted, included or
    /// final), each with its index in `jobs`.
    fn waiting_payments(&self, journal: &Journal) -> impl Iterator<Item = (PaymentKey, usize)> {
        let active = self.active.iter().map(|(key, index)| (*key, *index));
        active.filter(|(key, index)| !self.has_reached_stage(journal, *key, &self.jobs[*index]))
    }

    fn has_reached_stage(&self, journal: &Journal, key: PaymentKey, job: &PaymentJob) -> bool {
        let status = journal.status(key);
        if status == Status::Pending {
            if job.is_cancellation() && journal.slot_of(key).inclusion.is_some() {
                return self.settings.wait != Wait::Final;
            }
            if journal.is_debt(PaymentRef::Signed(key)) {
                return true;
            }
            let is_held = job.is_accepted
                || key.nonce < self.view.held_below
                    && journal.payment(key).is_fetched
                    && self.is_held(journal, key)
                || job.is_row()
                    && job.is_resumed
                    && key.nonce < self.view.held_below
                    && !journal.is_rejected(key)
                    && self.foreign_transaction(journal, key.nonce).is_none();
            return self.settings.wait == Wait::Submitted && is_held && !journal.is_displaced(key);
        }
        let needs_settling = match self.settings.wait {
            Wait::Submitted => false,
            Wait::Included => self.settings.has_committee,
            Wait::Final => true,
        };
        !needs_settling || status.inclusion().is_none_or(|inclusion| self.counts_as_settled(inclusion))
    }

    /// Assigns the journal's payment `key` to the request at `index`. The caller must remove the request from
    /// the `awaiting_nonce` queue.
    fn assign_payment(&mut self, index: usize, key: PaymentKey, is_resumed: bool) {
        let job = &mut self.jobs[index];
        if let Some(earlier) = job.payment.replace(key) {
            self.active.remove(&earlier);
        }
        job.debt = None;
        job.is_cancelled = false;
        job.is_resumed = is_resumed;
        job.is_first_submission = !is_resumed;
        job.is_accepted = false;
        self.active.insert(key, index);
    }
}

impl PaymentJob {
    fn is_row(&self) -> bool {
        self.request.kind == RequestKind::Row
    }

    /// Returns true if the job submits one given transaction, which is never signed again.
    fn is_signed(&self) -> bool {
        matches!(self.request.kind, RequestKind::Signed { .. } | RequestKind::Cancel(_))
    }

    fn is_cancellation(&self) -> bool {
        matches!(self.request.kind, RequestKind::Cancel(_))
    }
}
