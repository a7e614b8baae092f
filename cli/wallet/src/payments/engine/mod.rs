//! The payment engine: a pure state machine that drives an account's payment requests to their outcomes.
//!
//! The engine sees no socket, clock or file. [`Engine::step`] takes an [`Input`], changes the [`Journal`],
//! and returns an [`Action`]. The caller persists the journal's changes before it performs the action. Two
//! payments are *equal* if they have the same recipient, value and data. The engine keeps these rules:
//!
//! 1. A payment is bound to one nonce. Its request gets another nonce only after proof that the payment
//!    cannot succeed.
//! 2. A rejection proves nothing, because the node may keep the transaction. An equal request reuses the
//!    rejected payment's nonce, and any nonce gaps below it are filled.
//! 3. Only a payment's own transaction counts as its success. A random salt in the fees makes that
//!    transaction unique.
//! 4. If an equal transaction that was signed elsewhere uses the nonce, the user must decide whether it made
//!    the payment.
//! 5. One node's rejection or lack of data does not decide an outcome while another node may still accept or
//!    show the transaction.
//! 6. The engine sees only a node's error codes, and draws no conclusion about the chain from them.
//!
//! A round has four phases: `outcomes` records what the nodes report, `matching` finds the payments that
//! requests resume, `planning` chooses nonces and signs, and `responses` handles the results of a submission.

mod matching;
mod messages;
mod outcomes;
mod planning;
mod responses;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use synod_client::node::batch::BATCH;
use synod_types::{Height, TransactionId};

pub use self::messages::*;
use super::journal::Journal;
use super::mutants::{Mutant, is_broken};
use super::record::{PaymentKey, Status};

/// The maximum number of payments from a list that may be pending at once. It is just below the mempool's
/// default limit of 1,024 transactions per sender.
const WINDOW: u64 = 1_000;

/// The state machine that makes the payments of one wallet command. Its state is kept only in memory;
/// anything that must outlive the command is in the payment journal.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Engine {
    pub(super) settings: Settings,
    jobs: Vec<Job>,
    /// The payment requests that have no nonce yet, as indexes into `jobs`.
    unbound: VecDeque<usize>,
    /// Maps each of this command's payments whose outcome can still change to its index in `jobs`.
    active: BTreeMap<PaymentKey, usize>,
    view: View,
    /// The nonces whose transactions have been submitted. They are not submitted again until `Input::Retry`
    /// clears this set.
    offered: BTreeSet<u64>,
    /// The batch of transactions that was last submitted, until the nodes' responses arrive.
    in_flight: Vec<(PaymentKey, TransactionId)>,
    window: u64,
    has_observed: bool,
    /// True if the engine is only waiting for an already submitted payment. The caller knows the payment's
    /// nonce by then, so the payment must not be retried with another nonce.
    is_watching: bool,
    notices: Vec<Notice>,
}

/// A payment request, and the engine's progress in carrying it out.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct Job {
    request: Request,
    payment: Option<PaymentKey>,
    /// The earlier, unsuccessful payments for the same list row or idempotency key as this request.
    failed: Vec<PaymentKey>,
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
struct View {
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
}

impl Engine {
    /// Creates an engine for a single payment or for the rows of a payment list. With no requests, the engine
    /// only updates the payment journal from the chain.
    pub fn new(settings: Settings, requests: Vec<Request>) -> Self {
        let is_list = requests.iter().any(|request| matches!(request.kind, RequestKind::Row(_)));
        let job = |request| Job {
            request,
            payment: None,
            failed: Vec::new(),
            is_resumed: false,
            is_first_submission: false,
            is_accepted: false,
        };
        Self {
            settings,
            unbound: (0..requests.len()).collect(),
            jobs: requests.into_iter().map(job).collect(),
            active: BTreeMap::new(),
            view: View::default(),
            offered: BTreeSet::new(),
            in_flight: Vec::new(),
            window: if is_list { WINDOW } else { u64::MAX },
            has_observed: false,
            is_watching: false,
            notices: Vec::new(),
        }
    }

    /// Handles one event, updates the payment journal, and returns the action that the caller must perform
    /// next. The first event must be [`Input::Poll`].
    pub fn step(&mut self, journal: &mut Journal, input: Input, signer: Option<&dyn Sign>) -> Action {
        let action = self.handle(journal, input, signer).unwrap_or_else(|stop| Action::Finish(Err(stop)));
        if is_broken(Mutant::SubmitWithoutRecord) && matches!(action, Action::Submit(_)) {
            journal.take_changes();
        }
        action
    }

    /// Makes a finished engine continue until its payment reaches the later stage `wait`, such as finality.
    /// From now on the payment keeps its nonce, and no signing key is needed.
    pub fn watch(&mut self, wait: Wait) {
        self.settings.wait = wait;
        self.is_watching = true;
    }

    /// Returns the payment request with the given index.
    pub fn request(&self, request: usize) -> Option<&Request> {
        self.jobs.get(request).map(|job| &job.request)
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

    /// Returns the number of payment requests that the command no longer has to wait for.
    pub fn finished_count(&self, journal: &Journal) -> usize {
        self.jobs.len() - self.unbound.len() - self.waiting(journal).count()
    }

    /// Returns three counters: finished payment requests, the account's nonce, and the chain height. The
    /// caller restarts its timeout whenever one of them grows.
    ///
    /// The height is reported only while a payment waits for confirmations, and only if the node's blocks
    /// count as confirmations (`can_settle`).
    pub fn progress(&self, journal: &Journal, can_settle: bool) -> [u64; 3] {
        let waits_for_depth = self.waiting(journal).any(|(key, index)| {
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

    /// Returns true if a payment's nonce is so far above the account's next nonce that the payment can be
    /// neither submitted nor cancelled.
    pub fn is_out_of_reach(&self, key: PaymentKey) -> bool {
        key.nonce.saturating_sub(self.view.nonce.max(self.view.held_below)) > WINDOW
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
                    self.offered.clear();
                }
                if !self.has_observed {
                    self.attach_named_payments(journal);
                }
                self.view = View::default();
                return Ok(Action::Observe(self.query(journal)));
            }
            Input::Timeout => {
                let waiting = self.waiting(journal).map(|(_, index)| index);
                let request = waiting.chain(self.unbound.iter().copied()).next().unwrap_or_default();
                return Err(Stop::TimedOut { request });
            }
            Input::Observed { observations, .. } if observations.is_empty() => return Ok(Action::Sleep),
            Input::Observed { observations, is_complete } => {
                self.record_outcomes(journal, observations, is_complete);
                self.retire_jobs(journal);
                self.match_requests(journal, signer.is_some())?;
                self.has_observed = true;
            }
            Input::Submitted(responses) => {
                self.record_responses(journal, &responses)?;
                // A long list checks one batch while the nodes execute the next.
                if responses.len() == BATCH {
                    return Ok(Action::Observe(self.query(journal)));
                }
            }
        }
        if self.has_lost_cancellation(journal) {
            return Err(Stop::TooLate);
        }
        let batch = self.plan(journal, signer)?;
        if !batch.is_empty() {
            return Ok(Action::Submit(batch));
        }
        if self.unbound.is_empty() && self.waiting(journal).next().is_none() {
            return Ok(Action::Finish(Ok(())));
        }
        Ok(Action::Sleep)
    }

    /// Returns true if this command tries to cancel a payment that is already in a block. The cancellation
    /// then fails at once, without waiting for that block to become irreversible.
    fn has_lost_cancellation(&self, journal: &Journal) -> bool {
        let [Job { request, payment: Some(own), .. }] = &self.jobs[..] else { return false };
        let RequestKind::Signed { replaces: Some(original), .. } = &request.kind else { return false };
        let slot = journal.slot_of(*own);
        let cancelled = slot.attempt_with_id(original.id).filter(|attempt| attempt.payment != own.index);
        cancelled.is_some_and(|attempt| slot.status(attempt.payment).inclusion().is_some())
    }

    /// Stops tracking the payments whose outcomes are final. If a resumed payment or a list row provably can
    /// no longer execute, its request is queued for a new nonce.
    fn retire_jobs(&mut self, journal: &Journal) {
        let mut has_unclear_outcome = false;
        self.active.retain(|key, index| {
            let job = &mut self.jobs[*index];
            let status = journal.status(*key);
            let wants_new_nonce = (job.is_resumed || self.settings.is_persistent) && !self.is_watching;
            if status == Status::Unpaid && wants_new_nonce {
                job.failed.extend(job.payment.take());
                self.unbound.push_back(*index);
            }
            has_unclear_outcome |=
                matches!(status, Status::Unclear(_)) && self.has_observed && job.is_accepted;
            status == Status::Pending || status.inclusion().is_some_and(|inclusion| !inclusion.settled)
        });
        // A token transfer succeeded with no sign that the tokens arrived. Sign no further rows, in case the
        // tokens are being lost.
        if has_unclear_outcome {
            self.unbound.clear();
        }
    }

    /// Returns the payments that have a nonce but have not reached the required stage (submitted, included or
    /// final), each with its index in `jobs`.
    fn waiting(&self, journal: &Journal) -> impl Iterator<Item = (PaymentKey, usize)> {
        let active = self.active.iter().map(|(key, index)| (*key, *index));
        active.filter(|(key, index)| !self.has_arrived(journal, *key, &self.jobs[*index]))
    }

    fn has_arrived(&self, journal: &Journal, key: PaymentKey, job: &Job) -> bool {
        let status = journal.status(key);
        if status == Status::Pending {
            let is_held =
                job.is_accepted || job.is_row() && job.is_resumed && key.nonce < self.view.held_below;
            return self.settings.wait == Wait::Submitted && is_held && !journal.is_displaced(key);
        }
        let needs_settling = match self.settings.wait {
            Wait::Submitted => false,
            Wait::Included => self.settings.has_committee,
            Wait::Final => true,
        };
        !needs_settling || status.inclusion().is_none_or(|inclusion| inclusion.settled)
    }

    /// Assigns the journal's payment `key` to the request at `index`. The caller must remove the request from
    /// the `unbound` queue.
    fn bind(&mut self, index: usize, key: PaymentKey, is_resumed: bool) {
        let job = &mut self.jobs[index];
        job.payment = Some(key);
        job.is_resumed = is_resumed;
        job.is_first_submission = !is_resumed;
        job.is_accepted = false;
        self.active.insert(key, index);
    }
}

impl Job {
    fn is_row(&self) -> bool {
        matches!(self.request.kind, RequestKind::Row(_))
    }

    fn is_signed(&self) -> bool {
        matches!(self.request.kind, RequestKind::Signed { .. })
    }
}
