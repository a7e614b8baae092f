//! Runs the wallet's commands as the CLI does, with the shipped engine and the shipped names of rows.

use synod_types::amount::GWEI;
use synod_types::{Gas, TransactionId, U256, UnixMillis};

use super::network::{EXPIRY, Key, Network, transfer_call};
use super::records::Records;
use crate::payments::engine::{
    Action, Engine, Input, Notice, Request, RequestKind, Settings, Sign, Stop, Wait,
};
use crate::payments::error::PaymentError;
use crate::payments::fees::Fees;
use crate::payments::journal::Journal;
use crate::payments::list::{accepted_rows, name_rows};
use crate::payments::record::{Call, Origin, Payment, PaymentKey, PaymentRef, Reporting, Status};
use crate::payments::unresolved::UnresolvedPayment;
use crate::tables::Row;

/// The reference that the user adds to the repeat of a plain payment, if its result was not shown.
pub(super) const ADDED_REFERENCE: &str = "repeat";
/// The recipient of all single payments, whom lists pay too.
pub(super) const ANNA: u8 = 0;
pub(super) const BEN: u8 = 1;
/// The address to which Ben moves.
pub(super) const BEN_MOVED: u8 = 2;

/// The time between two commands, so that a payment becomes stale in a long walk.
const COMMAND_INTERVAL_MS: u64 = 7 * 60 * 60 * 1_000;

/// A command and its arguments.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Form {
    Send(u8),
    /// A plain payment with `--valid-until`.
    SendExpiring(u8),
    SendAgain(u8),
    /// A plain payment for an unpaid name, which may be cancelled or have another amount.
    ByHand(u8),
    Reference(&'static str, u8),
    /// A run, and the recipient and amount of each row.
    List(&'static str, &'static [(u8, u8)]),
    ResumeRun(&'static str),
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
    /// `--reopen`.
    pub(super) reopens: bool,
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
    /// The number of requests. It is 0 while the command only updates its journal.
    pub(super) request_count: usize,
    /// The payments that the command gives up.
    pub(super) cancelled: Vec<PaymentRef>,
    settings: Settings,
    has_key: bool,
}

impl Form {
    pub(super) fn pays_rows(self) -> bool {
        matches!(self, Self::List(..) | Self::ResumeRun(_))
    }

    pub(super) fn cancels(self) -> bool {
        matches!(self, Self::Cancel(_) | Self::CancelRuns(_))
    }

    /// Returns the reference or the run of a request with new content.
    pub(super) fn name(self) -> Option<&'static str> {
        if let Self::Reference(name, _) | Self::List(name, _) = self { Some(name) } else { None }
    }

    /// Returns what a single request sends.
    pub(super) fn call(self) -> Option<Call> {
        match self {
            Self::Send(amount)
            | Self::SendExpiring(amount)
            | Self::SendAgain(amount)
            | Self::ByHand(amount)
            | Self::Reference(_, amount) => Some(transfer_call(ANNA, amount)),
            _ => None,
        }
    }
}

impl<R: Records> Command<R> {
    /// Starts the user's command with the given `number`. Fees rise from command to command, so that a retry
    /// is able to evict another transaction.
    pub(super) fn start(line: CommandLine, mut journal: R, network: &Network, number: u8) -> Self {
        let expires = matches!(line.form, Form::SendExpiring(_)) && !network.has_expired();
        let bump = if matches!(line.form, Form::Bump(_)) { 1 } else { 0 };
        let max_fee = u128::from(16 + number / 2 + bump) * GWEI;
        let fees = Fees { max_fee, valid_until: expires.then_some(EXPIRY), ..Fees::default() };
        let settings = Settings {
            has_committee: network.has_committee,
            now: UnixMillis((u64::from(number) + 1) * COMMAND_INTERVAL_MS),
            fees: fees.salted(u64::from(number) + 1, true, 0),
            confirms_rollback: line.form == Form::Reconcile,
            reopens: line.reopens,
            replaces_pending: matches!(line.form, Form::Bump(_)),
            is_whole_file: matches!(line.form, Form::List(..)),
            only_matches: line.form.pays_rows(),
            ..Settings::default()
        };
        if network.has_rule {
            journal.edit(|journal| journal.account.under_rule_from = Some(0));
        }
        let mut command = Self {
            line,
            engine: Engine::new(settings.clone(), Vec::new()),
            journal,
            action: Action::Sleep,
            notices: Vec::new(),
            request_count: 0,
            cancelled: Vec::new(),
            settings,
            has_key: false,
        };
        let requests = if let Form::Bump(_) = line.form { Vec::new() } else { command.requests() };
        command.begin(requests);
        command
    }

    /// Passes `input` to the engine, and starts the command's next phase if the engine has finished.
    pub(super) fn step(&mut self, input: Input) {
        self.advance(input);
        match self.action {
            Action::Finish(Ok(())) if self.request_count == 0 => {
                let requests = self.requests_after_update();
                if !requests.is_empty() {
                    self.unlock();
                    self.begin(requests);
                }
            }
            // A command runs without a key, then with the key, and a single payment then waits without it.
            Action::Finish(Err(Stop::NeedsTagKey)) => {
                self.journal.remember_tag_key();
                self.restart();
            }
            Action::Finish(Err(Stop::NeedsKey)) => {
                self.unlock();
                self.restart();
            }
            Action::Finish(Ok(())) if self.settings.only_matches => {
                self.settings.only_matches = false;
                self.settings.is_persistent = true;
                self.settings.wait = self.line.wait;
                self.unlock();
                self.restart();
            }
            Action::Finish(Ok(())) if self.engine.settings.wait < self.line.wait => {
                let status = self.journal.loaded().status(self.payments()[0].1);
                if status == Status::Pending || status.inclusion().is_some() {
                    self.engine.extend_wait(self.line.wait);
                    self.has_key = false;
                    self.advance(Input::Poll);
                }
            }
            _ => {}
        }
    }

    /// Returns the command's requests that have a payment, each with that payment.
    pub(super) fn payments(&self) -> Vec<(usize, PaymentKey)> {
        (0..self.request_count).filter_map(|request| Some((request, self.engine.payment(request)?))).collect()
    }

    /// Prints the results of a finished command, and returns the payments that it calls submitted or paid.
    pub(super) fn print_results(&mut self) -> Vec<(usize, PaymentKey)> {
        if self.action != Action::Finish(Ok(())) || self.line.form.cancels() {
            return Vec::new();
        }
        let mut payments = self.payments();
        if self.line.form.pays_rows() {
            self.journal.report_list(&Vec::from_iter(payments.iter().map(|(_, key)| *key)));
        } else if let Some(key) = self.printed_receipt() {
            let engine = &self.engine;
            self.journal.edit(|journal| engine.mark_reported_with_warnings(journal, key));
        }
        let journal = self.journal.loaded();
        payments.retain(|(_, key)| {
            matches!(journal.status(*key), Status::Pending | Status::Paid(_))
                && !journal.is_debt(PaymentRef::Signed(*key))
        });
        payments
    }

    /// Returns the single payment whose result a finished command prints.
    pub(super) fn printed_receipt(&self) -> Option<PaymentKey> {
        let [(_, key)] = self.payments()[..] else { return None };
        let has_result = PaymentError::of_status(self.journal.loaded(), key).is_none();
        (self.action == Action::Finish(Ok(())) && has_result).then_some(key)
    }

    fn unlock(&mut self) {
        self.has_key = true;
        self.journal.remember_tag_key();
    }

    fn restart(&mut self) {
        let requests = self.engine.requests().cloned().collect();
        self.begin(requests);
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

    fn requests(&mut self) -> Vec<Request> {
        let call = self.line.form.call().unwrap_or_default();
        let plain = Payment { call: call.clone(), reporting: Reporting::Awaited, ..Payment::default() };
        let rows = match self.line.form {
            Form::Send(_) | Form::SendExpiring(_) | Form::ByHand(_) => {
                return vec![request(plain, RequestKind::Send)];
            }
            Form::SendAgain(_) => return vec![request(plain, RequestKind::SendAgain)],
            Form::Reference(name, _) => {
                let origin = Some(Origin { time: None, ..Origin::of_reference(name) });
                return vec![request(Payment { call, origin, ..Payment::default() }, RequestKind::Reference)];
            }
            Form::Resume(id) | Form::Bump(id) => {
                let Some(current) = self.journal.find_if_still_listed(id) else { return Vec::new() };
                let call = self.journal.loaded().record(current).call.clone();
                return vec![request(Payment { call, ..plain }, RequestKind::Resume(id))];
            }
            Form::List(run, rows) => {
                self.journal.payments_of_run(run);
                let origin = Origin { run: run.to_owned(), ..Origin::default() };
                name_rows(self.journal.loaded(), &origin, rows.iter().enumerate().map(file_row).collect())
            }
            Form::ResumeRun(run) => {
                let records = self.journal.payments_of_run(run);
                accepted_rows(self.journal.loaded(), &records).collect()
            }
            _ => Vec::new(),
        };
        rows.into_iter().map(|row| request(row, RequestKind::Row)).collect()
    }

    fn requests_after_update(&mut self) -> Vec<Request> {
        let journal = self.journal.loaded();
        let targets: Vec<_> = match self.line.form {
            Form::Bump(id)
                if journal
                    .find(id)
                    .is_some_and(|key| self.engine.evicted_by_replacing(journal, key).is_none()) =>
            {
                return self.requests();
            }
            Form::Cancel(id) => Vec::from_iter(journal.locate(id)),
            Form::CancelRuns(runs) => runs.iter().flat_map(|run| journal.unpaid_in_run(run)).collect(),
            _ => return Vec::new(),
        };
        if !self.engine.released_by_cancelling(journal, &targets).is_empty() {
            return Vec::new();
        }
        self.cancelled.clone_from(&targets);
        if let (Form::Cancel(id), &[target @ PaymentRef::Signed(key)]) = (self.line.form, &targets[..])
            && self.engine.needs_cancellation(journal, target)
        {
            return vec![self.cancellation(key, id)];
        }
        self.settings.is_persistent = true;
        self.settings.wait = self.line.wait;
        Request::cancellations(targets)
    }

    /// Signs the cancellation of one payment.
    fn cancellation(&self, key: PaymentKey, id: TransactionId) -> Request {
        let slot = self.journal.loaded().slot_of(key);
        let mut original = Key.sign(key.nonce, &slot.payments[key.index].call, &Fees::default());
        original.id = id;
        let call = transfer_call(ANNA, 0);
        let max_fee = slot.highest_fees().max_fee.next_multiple_of(GWEI) + GWEI;
        let transaction = Key.sign(key.nonce, &call, &Fees { max_fee, ..self.settings.fees });
        let kind =
            RequestKind::Signed { transaction: Box::new(transaction), replaces: Some(Box::new(original)) };
        request(Payment { call, ..Payment::default() }, kind)
    }
}

/// Returns the person who has the address `to`.
pub(super) fn person_at(to: u8) -> u8 {
    if to == BEN_MOVED { BEN } else { to }
}

/// Returns the payments that `wallet payments` lists.
pub(super) fn listing(journal: &Journal) -> Vec<UnresolvedPayment> {
    journal.unresolved_payments()
}

/// Copies a command's changes to the simulated disk.
pub(super) fn persist(memory: &mut Journal, disk: &mut Journal) {
    for change in memory.take_changes() {
        disk.load(change);
    }
}

fn request(payment: Payment, kind: RequestKind) -> Request {
    Request { payment, gas_limit: Gas(0), kind }
}

fn file_row((index, (to, amount)): (usize, &(u8, u8))) -> Row {
    Row {
        number: index + 1,
        to: transfer_call(*to, 0).amount_sent().to,
        token: None,
        amount: U256::from(*amount),
        note: String::new(),
        name: String::new(),
        cells: Vec::new(),
    }
}
