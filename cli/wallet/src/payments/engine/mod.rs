//! The payment engine: a pure state machine that takes an account's requests to their outcomes.
//!
//! The engine sees no socket, clock or file. [`Engine::step`] takes an [`Input`], changes the [`Journal`], and returns an
//! [`Action`]. The caller persists the journal's changes before it performs the action. The engine keeps these rules:
//!
//! 1. A payment is bound to one nonce. Its request gets another nonce only after proof that the payment cannot succeed.
//! 2. A rejection proves nothing. An equal request takes over the rejected payment, and gaps below it are filled.
//! 3. Only a payment's own transaction counts as its success. A salt in the fees makes that transaction unique.
//! 4. An unknown equal transaction stops the payment until the user decides.
//! 5. No node decides an outcome while another node can.
//! 6. The engine sees only a node's error codes, and draws no conclusion about the chain from them.
//!
//! A round has four phases: `outcomes` records what the nodes show, `matching` finds the payments that requests continue,
//! `planning` chooses nonces and signs, and `responses` handles the results of a submission.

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

/// How many rows may be pending at once. A mempool holds 1,024 transactions of one sender by default.
const WINDOW: u64 = 1_000;

/// The state of one command. Everything that must survive the command is in the journal.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Engine {
    pub(super) settings: Settings,
    jobs: Vec<Job>,
    /// The jobs that need a nonce.
    unbound: VecDeque<usize>,
    /// The jobs whose outcomes can still change, by payment.
    active: BTreeMap<PaymentKey, usize>,
    view: View,
    /// The nonces whose transactions were submitted since the last retry.
    offered: BTreeSet<u64>,
    /// The transactions of the submission that awaits its responses.
    in_flight: Vec<(PaymentKey, TransactionId)>,
    window: u64,
    has_observed: bool,
    /// True once the caller has learnt the payment's nonce, which must not change afterwards.
    is_watching: bool,
    notices: Vec<Notice>,
}

/// A request and its progress.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct Job {
    request: Request,
    payment: Option<PaymentKey>,
    /// The payments that were not made for the same row or reference.
    failed: Vec<PaymentKey>,
    /// True if the payment's transaction comes from an earlier command.
    is_resumed: bool,
    /// True if this command created the transaction, and no node can have accepted it.
    is_first_submission: bool,
    /// True if a node has accepted the transaction from this command.
    is_accepted: bool,
}

/// The account according to the newest observations.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
struct View {
    height: Height,
    /// All nonces below this one are used.
    nonce: u64,
    /// Some node claims to have all nonces below this one.
    held_below: u64,
    /// Some node lacks this nonce.
    missing_from: u64,
    /// The nonces of pending transactions with valid signatures.
    pending: BTreeSet<u64>,
    can_choose_nonce: bool,
}

impl Engine {
    /// An engine for one request, or for the rows of a list. Without requests, it only brings the journal up to date.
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

    /// Handles one event. The first event is [`Input::Poll`].
    pub fn step(&mut self, journal: &mut Journal, input: Input, signer: Option<&dyn Sign>) -> Action {
        let action = self.handle(journal, input, signer).unwrap_or_else(|stop| Action::Finish(Err(stop)));
        if is_broken(Mutant::SubmitWithoutRecord) && matches!(action, Action::Submit(_)) {
            journal.take_changes();
        }
        action
    }

    /// Continues a finished command until a later stage. The payment keeps its nonce from now on, and no key is needed.
    pub fn watch(&mut self, wait: Wait) {
        self.settings.wait = wait;
        self.is_watching = true;
    }

    /// The request with this index.
    pub fn request(&self, request: usize) -> Option<&Request> {
        self.jobs.get(request).map(|job| &job.request)
    }

    /// The payment of the request with this index.
    pub fn payment(&self, request: usize) -> Option<PaymentKey> {
        self.jobs.get(request)?.payment
    }

    /// Whether an earlier command signed the transaction of the request with this index.
    pub fn is_resumed(&self, request: usize) -> bool {
        self.jobs[request].is_resumed
    }

    /// How many requests have reached the stage that the command waits for.
    pub fn finished_count(&self, journal: &Journal) -> usize {
        self.jobs.len() - self.unbound.len() - self.waiting(journal).count()
    }

    /// Counters that grow while the command makes progress. New blocks count only if they `can_settle` a payment.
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

    /// Whether a payment's nonce is so far ahead of the account that the payment can be neither submitted nor cancelled.
    pub fn is_out_of_reach(&self, key: PaymentKey) -> bool {
        key.nonce.saturating_sub(self.view.nonce.max(self.view.held_below)) > WINDOW
    }

    /// The notices since the last call.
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

    /// Whether the payment that this command cancels is in a block. The command does not wait for that block to settle.
    fn has_lost_cancellation(&self, journal: &Journal) -> bool {
        let [Job { request, payment: Some(own), .. }] = &self.jobs[..] else { return false };
        let RequestKind::Signed { replaces: Some(original), .. } = &request.kind else { return false };
        let slot = journal.slot_of(*own);
        let cancelled = slot.attempt_with_id(original.id).filter(|attempt| attempt.payment != own.index);
        cancelled.is_some_and(|attempt| slot.status(attempt.payment).inclusion().is_some())
    }

    /// Removes the jobs whose outcomes are final from `active`, and queues those that may get another nonce (rule 1).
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
        // The token may be losing money, so no further row is signed.
        if has_unclear_outcome {
            self.unbound.clear();
        }
    }

    /// The bound jobs that have not reached the stage that the command waits for.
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

    /// Makes `key` the payment of a job. The caller takes the job out of `unbound`.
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
