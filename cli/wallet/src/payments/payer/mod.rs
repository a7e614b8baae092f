//! Runs the payment engine for one account: persists its records, performs its actions, and gives it the timers.
//!
//! A [`Payer`] decides nothing about a payment. It keeps one rule: the journal is durable before an action is performed.

mod cancel;
mod catching_up;
mod deciding;
mod earlier_networks;
mod messages;
mod pace;
mod receipt;
mod recovery;
mod waiting;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use synod_api::client::Answers;
use synod_api::codes;
use synod_api::types::{ApiError, SubmitView, TransactionStatusView};
use synod_client::Checked;
use synod_client::check::missing_proof_failure;
use synod_client::failure::{Failure, Outcome};
use synod_client::node::{CallError, Node, is_transient, node_refusal_failure};
use synod_client::observer::Observer;
use synod_files::keyfile::AccountKey;
use synod_types::{Address, Bytes, Height, UnixMillis};

pub use self::cancel::Cancellation;
pub use self::deciding::Verdict;
use self::pace::BlockPace;
pub use self::recovery::Salvaged;
use self::waiting::{ProgressRecord, StallPeriod, WaitReport};
use super::engine::{
    Action, Engine, Input, Notice, Query, Request, RequestKind, Response, Settings, Sign, Stop, Wait,
};
use super::error::{PaymentError, Remedy};
use super::journal::Journal;
use super::nodes::{self, NodeConnection, ParallelRequests};
use super::observe::{AccountReport, observe};
use super::record::{PaymentKey, Reporting, Status};
use super::signing::KeySigner;
use super::store::Store;
use crate::home::locks::{self, Claim, NonceLock};
use crate::session::Session;

/// The time without progress after which a wait ends, unless it only lacks a mined block.
pub const DEFAULT_TIMEOUT: Duration = Duration::from_mins(1);
/// The minimum interval between polls for a payment's status. The interval is a quarter of the time since the
/// last progress, up to `LONGEST_POLL`.
const SHORTEST_POLL: Duration = Duration::from_millis(5);
const SHORTEST_LIST_POLL: Duration = Duration::from_millis(10);
const LONGEST_POLL: Duration = Duration::from_millis(200);
/// The delay before resubmitting a transaction that is missing from a node's mempool.
const RETRY_EVERY: Duration = Duration::from_millis(300);
/// The longest wait for a node that lacks the block of the account's last payment.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(10);

/// Makes payments from one account. It runs the payment engine, and performs the engine's network and disk
/// I/O.
pub struct Payer<'a> {
    session: &'a Session,
    wallet: PathBuf,
    sender: Address,
    output: &'a dyn Observer,
    /// The time after which the command gives up if its payments make no progress.
    pub timeout: Duration,
    /// True if a wait for a mined block continues after `timeout`. See [`Self::set_timeout`].
    follows_pace: bool,
    /// The pace of a mined network's blocks.
    pace: Option<BlockPace>,
    /// The time without progress that has ended the last wait.
    expired_timeout: Duration,
    /// The target number of confirmations shown in progress messages, such as the 6 in "2 of 6
    /// confirmations".
    pub wanted_depth: u64,
    /// Runs before each submission of a single requested payment, even if an earlier command has signed it.
    pub before_submission: fn(),
    catch_up_timeout: Duration,
    pub store: Store,
    engine: Engine,
    request_count: usize,
    /// The lock that keeps two wallet commands from choosing nonces for this account at the same time. Older
    /// Synod releases take the same lock.
    lock: Option<NonceLock>,
    /// True if changes to the payment journal are written to disk, and false if they stay in memory.
    is_writer: bool,
    /// The per-payment locks that tell other wallet commands which payments this command is still working on.
    claims: BTreeMap<PaymentKey, Claim>,
    peers: Vec<Arc<NodeConnection>>,
    observers: ParallelRequests<AccountReport>,
    submitters: ParallelRequests<Answers<SubmitView>>,
    latest: LatestResponses,
    needs_tag_key: bool,
}

/// Details from the nodes' latest responses, kept for receipts, progress output and error messages.
#[derive(Default)]
struct LatestResponses {
    receipts: Vec<Checked<TransactionStatusView>>,
    /// For each transaction in the last submitted batch, the first rejection that a node returned, if any.
    refusals: Vec<Option<ApiError>>,
    /// The reason why the last query to the nodes failed or could not be verified, if any.
    problem: Option<Failure>,
    /// The reason why the last submission failed at every node, if it did. A later query may well succeed.
    submission_problem: Option<Failure>,
    /// True if no node responded to the last query.
    has_poll_failed: bool,
    /// The index of the node that reported the greatest chain height.
    best_node: usize,
    height: Height,
    is_isolated: bool,
}

impl<'a> Payer<'a> {
    /// Locks an account and opens its payment journal.
    ///
    /// # Errors
    /// Fails if the journal is damaged or cannot be migrated, or if the user presses Ctrl-C.
    pub fn open(
        session: &'a Session,
        wallet: &Path,
        sender: Address,
        output: &'a dyn Observer,
    ) -> Outcome<Self> {
        session.node.require_genesis_if_verifying()?;
        session.node.ignore_hints();
        let lock = locks::lock(wallet, &session.network, sender, &session.node, output)?;
        let store = Store::open(wallet, &session.network, sender, &lock)?;
        Ok(Self { lock: Some(lock), is_writer: true, ..Self::new(session, wallet, store, sender, output) })
    }

    /// Creates a `Payer` that does not lock the account, and keeps its changes in memory.
    pub fn open_read_only(
        session: &'a Session,
        wallet: &Path,
        sender: Address,
        output: &'a dyn Observer,
    ) -> Outcome<Self> {
        let store = Store::read(wallet, &session.network, sender)?;
        Ok(Self::new(session, wallet, store, sender, output))
    }

    fn new(
        session: &'a Session,
        wallet: &Path,
        store: Store,
        sender: Address,
        output: &'a dyn Observer,
    ) -> Self {
        let peers = nodes::configured_nodes(&session.node, session.network.genesis_hash);
        Self {
            session,
            wallet: wallet.to_owned(),
            sender,
            output,
            timeout: DEFAULT_TIMEOUT,
            follows_pace: false,
            pace: BlockPace::of_status(&session.status),
            expired_timeout: Duration::ZERO,
            wanted_depth: 1,
            before_submission: || {},
            catch_up_timeout: CATCH_UP_TIMEOUT,
            store,
            engine: Engine::new(Settings::default(), Vec::new()),
            request_count: 0,
            lock: None,
            is_writer: false,
            claims: BTreeMap::new(),
            observers: ParallelRequests::new(peers.clone()),
            submitters: ParallelRequests::new(peers.clone()),
            peers,
            latest: LatestResponses::default(),
            needs_tag_key: false,
        }
    }

    /// Returns the paying account.
    pub fn sender(&self) -> Address {
        self.sender
    }

    /// Returns the paying account's payment journal.
    pub fn journal(&self) -> &Journal {
        self.store.journal()
    }

    /// Returns the payment engine, in the state in which the most recent operation left it.
    pub fn engine(&self) -> &Engine {
        &self.engine
    }

    /// Brings the journal up to date with the chain. Nothing is submitted.
    pub fn synchronise(&mut self) -> Result<(), PaymentError> {
        self.begin(Settings::default(), Vec::new());
        self.run(None).map(drop)
    }

    /// Synchronises the journal for a listing. If the chain lacks a stored receipt, the journal stays as it is,
    /// and the problem is returned as a warning.
    pub fn synchronise_for_listing(&mut self) -> Outcome<Option<PaymentError>> {
        self.catch_up_timeout = Duration::ZERO;
        match self.synchronise() {
            Err(error) if *error.remedy != Remedy::Reconcile => Err(error.failure),
            result => Ok(result.err()),
        }
    }

    /// Makes or resumes one payment, waits for the stage in `settings.wait` (such as inclusion in a block),
    /// and returns the payment's journal key.
    ///
    /// Returns `None` if a transaction must be signed but no `key` was given. The account lock is released
    /// afterwards.
    pub fn pay(
        &mut self,
        mut request: Request,
        mut settings: Settings,
        key: Option<&AccountKey>,
    ) -> Result<Option<PaymentKey>, PaymentError> {
        self.lock_account()?;
        self.check_request_against_earlier_networks(&request)?;
        if let Some(key) = key {
            self.remember_tag_key(key)?;
        }
        let is_named =
            request.kind == RequestKind::Reference || matches!(request.kind, RequestKind::Resume(_));
        if is_named {
            self.prepare_for_names()?;
        }
        let must_run = self.prepare(&mut request, &mut settings)? || key.is_some() || is_named;
        self.begin(settings, vec![request]);
        let finished = if must_run { self.run(key) } else { Ok(false) };
        self.lock = None;
        if !finished? {
            return Ok(None);
        }
        self.outcome().map(Some)
    }

    /// Waits until the payment started by [`Self::pay`] reaches the stage `wait`, such as inclusion in a
    /// block or finality.
    pub fn wait_for_stage(&mut self, wait: Wait) -> Result<PaymentKey, PaymentError> {
        if wait > self.engine.settings.wait {
            self.engine.extend_wait(wait);
            self.run(None)?;
        }
        self.outcome()
    }

    /// Matches or pays the rows of `run`, holding the account lock throughout. Afterwards, [`Engine::payment`] returns each
    /// row's payment, even if this call failed. Returns false if the engine needs a key.
    pub(super) fn pay_rows(
        &mut self,
        run: &str,
        rows: Vec<Request>,
        settings: Settings,
        key: Option<&AccountKey>,
    ) -> Result<bool, PaymentError> {
        // After a rollback, a stored nonce without a receipt would make every later payment skip nonces.
        if !self.is_writer {
            self.session.node.keep_proven_nonces_in_memory();
        }
        self.require_decision_for_name(run)?;
        self.prepare_for_names()?;
        self.begin(settings, rows);
        self.run(key)
    }

    /// Warns of the other payments that paying the matched rows would release.
    pub fn warn_of_released_payments(&self) {
        let blocked = self.engine.blocked_payments(self.journal());
        if !blocked.is_empty() {
            self.print_notices(vec![Notice::Releases(blocked)], false);
        }
    }

    /// Returns the node's clock when the command began.
    pub(super) fn now(&self) -> UnixMillis {
        self.session.status.clock
    }

    /// Records that the user has seen the results of these payments.
    pub fn mark_reported(&mut self, payments: impl IntoIterator<Item = PaymentKey>) -> Outcome<()> {
        self.store.update(|journal| payments.into_iter().for_each(|key| journal.mark_reported(key)))
    }

    /// Records that the user has seen the result of [`Self::pay`] together with its warnings.
    /// If a warning names an old, equal payment, that payment is marked as seen too.
    #[doc(hidden)]
    pub fn mark_reported_with_warnings(&mut self, key: PaymentKey) -> Outcome<()> {
        // The dropped warning may be the one that names an old payment. If that payment were closed unseen, repeating
        // its command would pay it twice.
        if self.session.node.has_dropped_warning() {
            return self.mark_reported([key]);
        }
        self.store.update(|journal| self.engine.mark_reported_with_warnings(journal, key))
    }

    fn lock_account(&mut self) -> Outcome<()> {
        if self.is_writer && self.lock.is_none() {
            let Session { network, node, .. } = self.session;
            self.lock = Some(locks::lock(&self.wallet, network, self.sender, node, self.output)?);
        }
        Ok(())
    }

    /// Spells the request's reference as the journal does, and notes in `settings` which equal payments other running
    /// commands are working on. Returns false if a plain request certainly needs a newly signed payment.
    fn prepare(&mut self, request: &mut Request, settings: &mut Settings) -> Outcome<bool> {
        if matches!(request.kind, RequestKind::Signed { .. }) {
            return Ok(true);
        }
        self.store.journal_for(request)?;
        if let Some(origin) = &mut request.payment.origin
            && let Some(name) = self.store.run_named(&origin.run)?
        {
            origin.run = name;
        }
        let journal = self.store.journal();
        let is_candidate = |key: &PaymentKey| {
            let payment = journal.payment(*key);
            payment.is_duplicate_of(&request.payment) && payment.reporting != Reporting::Reported
        };
        let equal: Vec<_> = journal.unresolved().filter(is_candidate).collect();
        for key in &equal {
            // Only a holder of the account lock takes claims, so a free claim stays free.
            if !self.claims.contains_key(key) && self.try_lock_payment(*key)?.is_none() {
                settings.in_progress.insert(*key);
            }
        }
        let has_equal =
            journal.all().any(|payment| journal.record(payment).is_duplicate_of(&request.payment));
        // The user must learn before the confirmation which rows the request pays or releases.
        let may_release = journal.unresolved().any(|key| {
            journal.status(key) == Status::Pending
                && (journal.payment(key).is_row() || journal.is_rejected(key))
        });
        Ok(has_equal || may_release)
    }

    fn try_lock_payment(&self, key: PaymentKey) -> Outcome<Option<Claim>> {
        Claim::try_acquire(
            &self.wallet,
            &format!(
                "{}-{}-{}-{}",
                self.session.network.short_genesis_hash(),
                self.sender,
                key.nonce,
                key.index
            ),
        )
    }

    fn begin(&mut self, settings: Settings, requests: Vec<Request>) {
        self.request_count = requests.len();
        self.needs_tag_key = false;
        let settings = Settings {
            has_committee: self.session.network_has_committee(),
            now: self.now(),
            charges_fees: self.session.status.base_fee > 0,
            ..settings
        };
        self.engine = Engine::new(settings, requests);
    }

    fn outcome(&self) -> Result<PaymentKey, PaymentError> {
        let key = self.engine.payment(0).expect("a finished request has a payment");
        PaymentError::of_status(self.journal(), key).map_or(Ok(key), Err)
    }

    fn is_list(&self) -> bool {
        self.engine.request(0).is_some_and(|request| request.kind == RequestKind::Row)
    }

    /// Runs the payment engine until it finishes. Returns false if it stopped because it must sign a
    /// transaction and `key` is `None`.
    fn run(&mut self, key: Option<&AccountKey>) -> Result<bool, PaymentError> {
        let network = &self.session.network;
        let signer = key.map(|key| KeySigner::new(key, network, &self.engine.settings.fees)).transpose()?;
        match self.drive(signer.as_ref().map(|signer| signer as &dyn Sign)) {
            Ok(Ok(())) => Ok(true),
            Ok(Err(stop)) => {
                self.needs_tag_key = stop == Stop::NeedsTagKey;
                self.error_for_stop(stop).map_or(Ok(false), Err)
            }
            Err(failure) => Err(match self.engine.payment(0) {
                Some(_) if self.is_list() => failure.with_payment_in_flight().into(),
                Some(key) if failure.code() == codes::FILE => {
                    PaymentError { unsaved: Some(Box::new(self.journal().id(key))), ..failure.into() }
                }
                Some(key) => PaymentError::while_pending(failure, self.journal().id(key)),
                None if self.has_pending_equal_payment() => failure.with_payment_in_flight().into(),
                _ => failure.into(),
            }),
        }
    }

    fn has_pending_equal_payment(&self) -> bool {
        let Some(request) = self.engine.request(0) else { return false };
        self.journal().unresolved().any(|key| self.journal().payment(key).is_duplicate_of(&request.payment))
    }

    fn drive(&mut self, signer: Option<&dyn Sign>) -> Outcome<Result<(), Stop>> {
        let mut report = WaitReport::new(self.output);
        let mut record = ProgressRecord::default();
        let mut stall = StallPeriod::begin(self.timeout);
        let mut polled_at = stall.since;
        let mut last_retry = Instant::now();
        let mut fetched_count = None;
        let mut input = Input::Poll;
        loop {
            input = match self.step(input, signer)? {
                Action::Finish(result) => return Ok(result),
                Action::Observe(query) => {
                    if let Some((done, total)) = self.engine.fetch_progress(self.journal()) {
                        let has_progressed = fetched_count.replace(done) != Some(done);
                        if has_progressed {
                            stall = StallPeriod::begin(self.timeout);
                        }
                        report.show_fetch(done, total);
                    }
                    let observed = self.observe(query)?;
                    polled_at = Instant::now();
                    observed
                }
                Action::Submit(transactions) => self.submit(transactions)?,
                Action::Sleep => {
                    let counters = self.engine.progress(self.journal(), !self.latest.is_isolated);
                    let is_mined = !self.session.network_has_committee();
                    let has_progressed = record.update(counters, self.latest.best_node, is_mined);
                    if has_progressed {
                        stall = StallPeriod::begin(self.timeout);
                        last_retry = stall.since;
                    }
                    // Only a poll after the deadline may end the wait. Otherwise a slow submission or
                    // a suspended process would report a payment as pending without having looked for it.
                    let waited = polled_at.saturating_duration_since(stall.since);
                    report.show(&self.progress_message(waited), self.expected_seconds(), has_progressed);
                    let [_, _, confirming_height] = counters;
                    let has_waited_for_chain =
                        self.engine.waits_for_chain() && waited >= self.catch_up_timeout;
                    if has_waited_for_chain
                        || self.should_stop_waiting(&mut stall, waited, confirming_height > 0, &mut report)
                    {
                        Input::Timeout
                    } else {
                        if !has_progressed {
                            self.sleep(waited)?;
                        }
                        polled_at = Instant::now();
                        if last_retry.elapsed() < RETRY_EVERY {
                            Input::Poll
                        } else {
                            last_retry = Instant::now();
                            Input::Retry
                        }
                    }
                }
            };
        }
    }

    /// Passes one input to the payment engine, writes the journal's changes to disk, and returns the engine's
    /// next action.
    fn step(&mut self, input: Input, signer: Option<&dyn Sign>) -> Outcome<Action> {
        // A transaction is submitted only after its record is synced. Otherwise the wallet could forget it in
        // a crash, and the repeated command would pay again with another nonce.
        let action = self.store.step(&mut self.engine, input, signer)?;
        if self.lock.is_some()
            && !self.is_list()
            && let Some(key) = self.engine.payment(0).filter(|key| !self.claims.contains_key(key))
            && let Some(claim) = self.try_lock_payment(key)?
        {
            self.claims.insert(key, claim);
        }
        let notices = self.engine.take_notices();
        if !self.is_writer {
            let retracted = notices.iter().filter_map(Notice::retracted);
            let dropped: Vec<_> = retracted.map(|key| (key.nonce, self.journal().id(key))).collect();
            Store::record_reported_drops(&self.wallet, &self.session.network, self.sender, &dropped)?;
        }
        self.print_notices(
            notices,
            matches!(action, Action::Finish(Err(Stop::NeedsKey | Stop::NeedsTagKey))),
        );
        Ok(action)
    }

    /// Sleeps until the next poll of the nodes. Unless a payment list is being paid, the account lock is
    /// released meanwhile, so that another command can, for example, cancel the payment.
    fn sleep(&mut self, waited: Duration) -> Outcome<()> {
        let shortest = if self.is_list() { SHORTEST_LIST_POLL } else { SHORTEST_POLL };
        let was_locked = !self.is_list() && self.engine.payment(0).is_some() && self.lock.take().is_some();
        self.session.node.pause((waited / 4).clamp(shortest, LONGEST_POLL))?;
        if was_locked { self.lock_account() } else { Ok(()) }
    }

    fn observe(&mut self, query: Query) -> Outcome<Input> {
        let sender = self.sender;
        let known_height = self.session.status.head.height;
        let is_sufficient = |report: &AccountReport| {
            report.observation.hidden.is_empty() && report.observation.height >= known_height
        };
        let replies = self.observers.ask(move |node| observe(node, sender, &query), is_sufficient);
        let is_complete = self.observers.is_complete(&replies);
        let mut observations = Vec::new();
        let mut errors = Vec::new();
        self.latest.problem = None;
        self.latest.receipts.clear();
        for reply in replies {
            let AccountReport { observation, receipts, unproven, is_isolated, branch_warning } =
                match reply.result {
                    Ok(report) => report,
                    Err(error) => {
                        errors.push(error);
                        continue;
                    }
                };
            if observations.is_empty() || observation.height > self.latest.height {
                self.latest.is_isolated = is_isolated;
                // The wait for a settled payment is long, so the warning must not wait for the receipt.
                if let Some(warning) = branch_warning {
                    self.session.node.warn(warning);
                }
                self.latest.best_node = reply.node;
                self.latest.height = observation.height;
                self.latest.problem = unproven.as_deref().map(missing_proof_failure);
            }
            self.latest.receipts.extend(receipts);
            observations.push(observation);
        }
        self.latest.has_poll_failed = observations.is_empty() && is_complete;
        self.handle_errors(errors, self.latest.has_poll_failed)?;
        Ok(Input::Observed { observations, is_complete })
    }

    fn submit(&mut self, transactions: Vec<Bytes>) -> Outcome<Input> {
        // Other payments may be resubmitted before the user has confirmed the requested one.
        if self.contains_requested_payment(&transactions) {
            (self.before_submission)();
        }
        let count = transactions.len();
        let is_list = self.is_list();
        let submit = move |node: &Node| match &transactions[..] {
            [only] if !is_list => match node.submit(only) {
                Err(CallError::Refused(refusal)) => Ok(vec![Err(refusal)]),
                accepted => Ok(vec![Ok(accepted?)]),
            },
            all => node.submit_all(all),
        };
        let replies = self.submitters.ask(submit, |answers| answers.iter().all(Result::is_ok));
        let mut responses = vec![vec![Response::Silent; self.peers.len()]; count];
        let mut errors = Vec::new();
        self.latest.refusals = vec![None; count];
        for reply in replies.into_iter().filter(|reply| reply.is_current) {
            for (position, row) in responses.iter_mut().enumerate() {
                row[reply.node] = match reply.result.as_ref().map(|answers| answers.get(position)) {
                    Ok(Some(Ok(_))) => Response::Accepted,
                    Ok(Some(Err(refusal))) => {
                        self.latest.refusals[position].get_or_insert_with(|| refusal.clone());
                        Response::Rejected(refusal.code)
                    }
                    // A larger batch may have been split, and its first part delivered.
                    Err(CallError::Unreachable(_) | CallError::Denied(_))
                        if count == 1 || self.session.network_has_committee() =>
                    {
                        Response::Unreachable
                    }
                    _ => Response::Silent,
                };
            }
            errors.extend(reply.result.err());
        }
        let have_all_failed = errors.len() == self.peers.len();
        self.handle_errors(errors, have_all_failed)?;
        self.latest.submission_problem = self.latest.problem.clone().filter(|_| have_all_failed);
        Ok(Input::Submitted(responses))
    }

    fn contains_requested_payment(&self, transactions: &[Bytes]) -> bool {
        let Some(key) = self.engine.payment(0) else { return false };
        let attempts = self.journal().slot_of(key).attempts.iter();
        attempts
            .filter(|attempt| attempt.payment == key.index)
            .filter_map(|attempt| attempt.raw.as_ref())
            .any(|raw| transactions.contains(raw))
    }

    /// Handles the errors from a request to all nodes. Fails only if the user pressed Ctrl-C, or if every
    /// node returned an error that retrying cannot fix.
    fn handle_errors(&mut self, errors: Vec<CallError>, have_all_failed: bool) -> Outcome<()> {
        let has_payment = self.engine.payment(0).is_some();
        let may_pass = |error: &CallError| match error {
            CallError::Denied(_) | CallError::Interrupted => false,
            CallError::Refused(refusal) => has_payment || is_transient(refusal.code),
            CallError::Unreachable(_) | CallError::Silent(_) => self.request_count > 0,
        };
        let is_hopeless = have_all_failed && !errors.iter().any(may_pass);
        for error in errors {
            match error {
                error if is_hopeless || matches!(error, CallError::Interrupted) => return Err(error.into()),
                CallError::Denied(failure) => self.session.node.warn(failure.to_string()),
                _ if !have_all_failed => {}
                CallError::Refused(refusal) => self.latest.problem = Some(node_refusal_failure(&refusal)),
                CallError::Silent(failure) if failure.code() == codes::NOT_A_NODE => {
                    self.latest.problem = Some(missing_proof_failure("the node's responses cannot be read"));
                }
                error => self.latest.problem = Some(error.into()),
            }
        }
        Ok(())
    }
}
