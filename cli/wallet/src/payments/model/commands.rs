//! Runs the wallet's commands as the CLI does, with the shipped engine and row matching.

use synod_types::amount::GWEI;
use synod_types::{Gas, TransactionId, UnixMillis};

use super::network::{EXPIRY, Key, Network, transfer_call};
use super::records::Records;
use crate::payments::engine::{
    Action, Engine, Input, Notice, Request, RequestKind, Settings, Sign, Stop, Wait,
};
use crate::payments::fees::Fees;
use crate::payments::journal::Journal;
use crate::payments::list::matching::pending_twins;
use crate::payments::list::runs::Scope;
use crate::payments::list::{Entry, RunPayment};
use crate::payments::record::{Origin, Payment, PaymentKey, Reporting, Status};

/// The name that the wallet generates for a list without `--run`.
pub(super) const UNNAMED: &str = "unnamed";

/// The reference that the user adds to the repeat of a plain payment, if its result was not shown.
pub(super) const ADDED_REFERENCE: &str = "repeat";

/// The time between two commands, so that a payment becomes stale in a long walk.
const COMMAND_INTERVAL_MS: u64 = 7 * 60 * 60 * 1_000;

/// A command and its arguments.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Form {
    Send(u8),
    /// A plain payment with `--valid-until`.
    SendExpiring(u8),
    SendAgain(u8),
    Reference(&'static str, u8),
    List(&'static str, &'static [u8]),
    ForcedList(&'static str, &'static [u8]),
    /// `wallet payments`.
    Look,
    Bump(TransactionId),
    Cancel(TransactionId),
    Resolve(TransactionId),
    Resume(TransactionId),
    /// `wallet cancel` with these runs.
    CancelRuns(&'static [&'static str]),
    Reconcile,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct CommandLine {
    pub(super) home: usize,
    pub(super) form: Form,
    pub(super) wait: Wait,
    /// `--retry-now`.
    pub(super) retries_now: bool,
}

/// The memory of a running command, which is lost in a crash.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Command<R = Journal> {
    pub(super) line: CommandLine,
    pub(super) engine: Engine,
    pub(super) journal: R,
    pub(super) action: Action,
    /// Everything that the command has printed so far.
    pub(super) notices: Vec<Notice>,
    /// The number of requests. It is 0 while the command only updates its journal, or if a check stops it.
    pub(super) request_count: usize,
    settings: Settings,
    has_key: bool,
}

impl Form {
    /// Returns the run and the amounts of a list.
    pub(super) fn list(self) -> Option<(&'static str, &'static [u8])> {
        match self {
            Self::List(run, amounts) | Self::ForcedList(run, amounts) => Some((run, amounts)),
            _ => None,
        }
    }

    pub(super) fn takes_retry_now(self) -> bool {
        self.list().is_some()
            || matches!(self, Self::Send(_) | Self::SendExpiring(_) | Self::Reference(..) | Self::Resume(_))
    }

    pub(super) fn cancels(self) -> bool {
        matches!(self, Self::Cancel(_) | Self::CancelRuns(_))
    }
}

impl<R: Records> Command<R> {
    /// Starts the user's command with the given `number`. Fees rise from command to command, so that a retry
    /// is able to evict another transaction.
    pub(super) fn start(line: CommandLine, journal: R, network: &Network, number: u8) -> Self {
        let expires = matches!(line.form, Form::SendExpiring(_)) && !network.has_expired();
        let max_fee = u128::from(16 + number / 2) * GWEI;
        let fees = Fees { max_fee, valid_until: expires.then_some(EXPIRY), ..Fees::default() };
        let settings = Settings {
            has_committee: network.has_committee,
            now: UnixMillis((u64::from(number) + 1) * COMMAND_INTERVAL_MS),
            fees: fees.salted(u64::from(number) + 1, true, 0),
            retries_now: line.retries_now,
            confirms_rollback: line.form == Form::Reconcile,
            prepares_list: line.form.list().is_some(),
            ..Settings::default()
        };
        let mut command = Self {
            line,
            engine: Engine::new(settings.clone(), Vec::new()),
            journal,
            action: Action::Sleep,
            notices: Vec::new(),
            request_count: 0,
            settings,
            has_key: false,
        };
        let request = command.single_request();
        command.begin(Vec::from_iter(request));
        command
    }

    /// Passes `input` to the engine, and starts the command's next phase if the engine has finished.
    pub(super) fn step(&mut self, input: Input, network: &Network) {
        self.advance(input);
        match self.action {
            Action::Finish(Ok(())) if self.request_count == 0 => {
                let requests = self.requests_after_update(network);
                if !requests.is_empty() {
                    self.has_key = true;
                    self.journal.remember_tag_key();
                    self.begin(requests);
                }
            }
            // A single payment runs without a key, then with the key, and then waits without it.
            Action::Finish(Err(stop @ (Stop::NeedsKey | Stop::NeedsTagKey))) => {
                self.has_key = stop == Stop::NeedsKey;
                self.journal.remember_tag_key();
                let request = self.single_request();
                self.begin(Vec::from_iter(request));
            }
            Action::Finish(Ok(())) if self.engine.settings.wait < self.line.wait => {
                let status = self.journal.loaded().status(self.payments()[0]);
                if status == Status::Pending || status.inclusion().is_some() {
                    self.engine.extend_wait(self.line.wait);
                    self.has_key = false;
                    self.advance(Input::Poll);
                }
            }
            _ => {}
        }
    }

    /// Returns the payments of the command's requests.
    pub(super) fn payments(&self) -> Vec<PaymentKey> {
        (0..self.request_count).filter_map(|request| self.engine.payment(request)).collect()
    }

    /// Prints the results of a finished command, and returns the payments that it calls submitted or paid.
    pub(super) fn print_results(&mut self) -> Vec<PaymentKey> {
        if self.action != Action::Finish(Ok(())) || self.line.form.cancels() {
            return Vec::new();
        }
        let mut payments = self.payments();
        if self.line.form.list().is_some() {
            self.journal.report_list(&payments);
        } else if let Some(key) = self.printed_receipt() {
            self.journal.report_payment(&self.engine, key);
        }
        payments
            .retain(|key| matches!(self.journal.loaded().status(*key), Status::Pending | Status::Paid(_)));
        payments
    }

    /// Returns the single payment whose result a finished command prints.
    pub(super) fn printed_receipt(&self) -> Option<PaymentKey> {
        let [key] = self.payments()[..] else { return None };
        let has_result = matches!(
            self.journal.loaded().status(key),
            Status::Pending | Status::Paid(_) | Status::Failed(_)
        );
        (self.action == Action::Finish(Ok(())) && has_result).then_some(key)
    }

    fn begin(&mut self, mut requests: Vec<Request>) {
        for request in &mut requests {
            request.payment.created_at = self.settings.now;
        }
        self.request_count = requests.len();
        self.engine = Engine::new(self.settings.clone(), requests);
        self.advance(Input::Poll);
    }

    fn advance(&mut self, input: Input) {
        let key = self.has_key.then_some(&Key as &dyn Sign);
        self.action = self.journal.step(&mut self.engine, input, key);
        for notice in self.engine.take_notices() {
            if !self.notices.contains(&notice) {
                self.notices.push(notice);
            }
        }
    }

    fn single_request(&mut self) -> Option<Request> {
        let plain = |amount| Payment {
            call: transfer_call(amount),
            reporting: Reporting::Awaited,
            ..Payment::default()
        };
        Some(match self.line.form {
            Form::Send(amount) | Form::SendExpiring(amount) => request(plain(amount), RequestKind::Send),
            Form::SendAgain(amount) => request(plain(amount), RequestKind::SendAgain),
            Form::Reference(name, amount) => request(named(name, "", amount), RequestKind::Reference),
            Form::Resume(id) => {
                let current = self.journal.find_if_still_listed(id)?;
                let call = self.journal.loaded().record(current).call.clone();
                request(Payment { call, ..Payment::default() }, RequestKind::Resume(id))
            }
            _ => return None,
        })
    }

    fn requests_after_update(&mut self, network: &Network) -> Vec<Request> {
        match self.line.form {
            Form::List(run, amounts) => self.rows(run, amounts, false, network),
            Form::ForcedList(run, amounts) => self.rows(run, amounts, true, network),
            Form::Bump(id) => Vec::from_iter(self.replacement(id)),
            Form::Cancel(_) | Form::CancelRuns(_) => self.cancellations(),
            _ => Vec::new(),
        }
    }

    fn rows(&mut self, run: &str, amounts: &[u8], is_forced: bool, network: &Network) -> Vec<Request> {
        let entry = |amount: &u8| {
            Entry::new(usize::from(*amount), transfer_call(*amount).amount_sent(), String::new(), 0)
        };
        let mut entries: Vec<_> = amounts.iter().map(entry).collect();
        let scope = if run == UNNAMED { Scope::All } else { Scope::Run(run) };
        if self.journal.match_rows(run, scope, &mut entries).is_err() {
            return Vec::new();
        }
        let journal = self.journal.loaded();
        let is_new_run = run != UNNAMED && RunPayment::all(journal).all(|payment| payment.origin.run != run);
        if is_new_run && !pending_twins(journal, &entries, network.pending_nonce(), is_forced).is_empty() {
            return Vec::new();
        }
        self.settings.is_persistent = true;
        self.settings.wait = self.line.wait;
        self.settings.replaces_abandoned_rows = is_forced;
        self.settings.continues_other_lists = run == UNNAMED;
        let rows = amounts.iter().zip(entries);
        rows.map(|(amount, entry)| request(named(run, "file", *amount), RequestKind::Row(entry.payment)))
            .collect()
    }

    fn cancellations(&mut self) -> Vec<Request> {
        let targets: Vec<_> = match self.line.form {
            Form::Cancel(id) => Vec::from_iter(self.journal.loaded().locate(id)),
            Form::CancelRuns(runs) => {
                runs.iter().flat_map(|run| self.journal.loaded().unpaid_in_run(run)).collect()
            }
            _ => unreachable!("the command cancels nothing"),
        };
        if !self.engine.released_by_cancelling(self.journal.loaded(), &targets).is_empty() {
            return Vec::new();
        }
        if let Form::Cancel(id) = self.line.form
            && targets.iter().any(|target| self.engine.needs_cancellation(self.journal.loaded(), *target))
        {
            return Vec::from_iter(self.replacement(id));
        }
        self.settings.is_persistent = true;
        self.settings.wait = self.line.wait;
        Request::cancellations(targets)
    }

    /// Signs the fee bump or the cancellation of one payment.
    fn replacement(&self, id: TransactionId) -> Option<Request> {
        let key = self.journal.loaded().find(id)?;
        let slot = self.journal.loaded().slot_of(key);
        let cancels = self.line.form.cancels();
        let is_displaced = slot.current_attempt().is_some_and(|offer| offer.payment != key.index);
        // The CLI refuses to bump a named payment that another transaction may have made.
        let is_named = slot.payments[key.index].origin.is_some();
        let has_rival = is_named && self.engine.rival_of(self.journal.loaded(), key).is_some();
        if slot.inclusion.is_some() || (is_displaced || has_rival) && !cancels {
            return None;
        }
        let mut original = Key.sign(key.nonce, &slot.payments[key.index].call, &Fees::default());
        original.id = id;
        let call = if cancels { transfer_call(0) } else { original.call.clone() };
        let max_fee =
            slot.attempts.iter().map(|attempt| attempt.fees.max_fee).max()?.next_multiple_of(GWEI) + GWEI;
        let fees = Fees { max_fee, ..self.settings.fees };
        let tag = slot.tag_of(key.index).filter(|_| !cancels);
        let transaction = Key.sign(key.nonce, &call, &tag.map_or(fees, |tag| fees.tagged(tag, false)));
        let kind =
            RequestKind::Signed { transaction: Box::new(transaction), replaces: Some(Box::new(original)) };
        Some(request(Payment { call, ..Payment::default() }, kind))
    }
}

fn request(payment: Payment, kind: RequestKind) -> Request {
    Request { payment, gas_limit: Gas(0), kind }
}

fn named(run: &str, list: &str, amount: u8) -> Payment {
    let origin = Origin { run: run.to_owned(), list: list.to_owned(), row: Some(amount.into()), time: None };
    Payment { call: transfer_call(amount), origin: Some(origin), ..Payment::default() }
}

/// Returns the payments that `wallet payments` lists.
pub(super) fn listing(journal: &Journal) -> Vec<(TransactionId, &Payment)> {
    journal.needing_attention().map(|listed| (journal.id_of(listed), journal.record(listed))).collect()
}

/// Copies a command's changes to the simulated disk.
pub(super) fn persist(memory: &mut Journal, disk: &mut Journal) {
    for change in memory.take_changes() {
        disk.load(change);
    }
}
