//! Simulates a user for the model checker. The user runs the payment engine as the CLI does, and believes
//! what it reports.

use synod_types::amount::GWEI;
use synod_types::{Gas, TransactionId};

use super::network::{EXPIRY, Key, Transaction, call};
use super::{Event, World};
use crate::payments::engine::{Action, Engine, Input, Request, RequestKind, Settings, Sign, Stop, Wait};
use crate::payments::fees::Fees;
use crate::payments::journal::{Decision, Journal};
use crate::payments::record::{Origin, Payment, PaymentKey, Reporting, Slot, Status};

/// A payment that the user wants to make once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Wish {
    home: usize,
    amount: u8,
    /// The kind of wallet command that the simulated user repeats until the payment is made.
    pub(super) form: Form,
    pub(super) expires: bool,
    pub(super) outcome: Outcome,
    /// The number of times that the wallet has told the user that this payment was not made.
    pub(super) generation: u8,
    /// True if the nodes rejected the last attempt at this payment. The simulated user may then retry with
    /// any kind of payment command.
    was_rejected: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Form {
    Send,
    SendAgain,
    Reference,
    Row,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Outcome {
    Owed,
    Paid(TransactionId),
    Cancelled,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Replacement {
    Bump,
    Cancel,
}

/// The in-memory state of a running wallet command, which is lost in a simulated crash.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Command {
    home: usize,
    /// For each of the command's requests, the index of the intended payment (`Wish`) that it carries out.
    wishes: Vec<usize>,
    replacement: Option<Replacement>,
    engine: Engine,
    journal: Journal,
    has_key: bool,
    pub(super) action: Action,
}

impl Wish {
    pub(super) fn new(home: usize, amount: u8, form: Form) -> Self {
        Self {
            home,
            amount,
            form,
            expires: false,
            outcome: Outcome::Owed,
            generation: 0,
            was_rejected: false,
        }
    }
}

impl World {
    /// Returns the indexes of the payments that the simulated user may attempt now. If a wallet owes several
    /// identical payments, such as each month's rent, only the first is returned.
    pub(super) fn due_wishes(&self) -> impl Iterator<Item = usize> {
        (0..self.wishes.len()).filter(|index| {
            let own = &self.wishes[*index];
            let is_owed = |wish: &Wish| {
                wish.outcome == Outcome::Owed && wish.home == own.home && wish.amount == own.amount
            };
            self.wishes.iter().position(is_owed) == Some(*index)
        })
    }

    pub(super) fn user_events(&self) -> Vec<Event> {
        let mut events = Vec::new();
        for index in self.due_wishes() {
            let wish = &self.wishes[index];
            let forms = [Form::Send, Form::SendAgain, Form::Reference, Form::Row].into_iter();
            events.extend(
                forms
                    .filter(|form| wish.was_rejected || *form == wish.form)
                    .map(|form| Event::Begin(index, form)),
            );
            if self.pending_payment(index).is_some() {
                events.extend([Replacement::Bump, Replacement::Cancel].map(|how| Event::Replace(index, how)));
            }
        }
        events
    }

    /// Returns the pending journal entry for the intended payment `wish`, as the user would find it with
    /// `synod wallet payments`.
    pub(super) fn pending_payment(&self, wish: usize) -> Option<PaymentKey> {
        let journal = &self.homes[self.wishes[wish].home];
        journal.unresolved().find(|key| {
            journal.status(*key) == Status::Pending && self.network.owner(journal.id(*key)) == Some(wish)
        })
    }

    /// Starts a simulated command that makes the intended payment `wish`. With `Form::Row`, the command also
    /// pays all other list rows that are due in the same wallet.
    pub(super) fn begin(&mut self, wish: usize, form: Form) {
        // Every hint says to leave out --again when the command is repeated.
        self.wishes[wish].form = if form == Form::SendAgain { Form::Send } else { form };
        let is_in_list =
            |other: &Wish| form == Form::Row && other.form == form && other.home == self.wishes[wish].home;
        let wishes: Vec<_> =
            self.due_wishes().filter(|index| *index == wish || is_in_list(&self.wishes[*index])).collect();
        let requests = wishes.iter().map(|index| self.request(*index, form)).collect();
        let mut settings = self.settings(wishes[0]);
        if form == Form::Row {
            settings.is_persistent = true;
            settings.wait = Wait::Final;
        }
        self.start(wishes, None, Engine::new(settings, requests));
    }

    /// Starts a simulated `wallet bump` or `wallet cancel` command for a pending payment.
    pub(super) fn replace(&mut self, wish: usize, how: Replacement) {
        let key = self.pending_payment(wish).expect("the wish has a pending payment");
        let journal = &self.homes[self.wishes[wish].home];
        let original = Key.sign(key.nonce, &journal.payment(key).call, &journal.latest_attempt(key).fees);
        let call = if how == Replacement::Bump { original.call.clone() } else { call(0) };
        let transaction =
            Key.sign(key.nonce, &call, &Fees { max_fee: original.fees.max_fee + GWEI, ..original.fees });
        let kind =
            RequestKind::Signed { transaction: Box::new(transaction), replaces: Some(Box::new(original)) };
        let request = Request { payment: Payment { call, ..Payment::default() }, gas_limit: Gas(0), kind };
        self.start(vec![wish], Some(how), Engine::new(self.settings(wish), vec![request]));
    }

    /// Passes `input` to the running command's payment engine, and copies the journal's changes to the
    /// simulated disk.
    pub(super) fn step(&mut self, input: Input) {
        let command = self.command.as_mut().expect("a command is running");
        let key = command.has_key.then_some(&Key as &dyn Sign);
        command.action = command.engine.step(&mut command.journal, input, key);
        command.engine.take_notices();
        persist(&mut command.journal, &mut self.homes[command.home]);
        for slot in command.journal.slots() {
            for attempt in &slot.attempts {
                let amount = slot.payments[attempt.payment].call.value;
                if let Some(wish) = command.wishes.iter().find(|wish| amount == self.wishes[**wish].amount) {
                    let transaction = Transaction::decode(attempt.id.0.as_slice());
                    self.network.owners.entry(transaction).or_insert((*wish, self.wishes[*wish].generation));
                }
            }
        }
        // A single payment runs without a key, then with the key, and then waits without it.
        match command.action {
            Action::Finish(Err(Stop::NeedsKey)) => {
                let request = command.engine.request(0).cloned();
                command.engine = Engine::new(command.engine.settings.clone(), request.into_iter().collect());
                command.has_key = true;
            }
            Action::Finish(Ok(())) if command.engine.settings.wait == Wait::Submitted => {
                let key = command.engine.payment(0).expect("a finished request has a payment");
                let status = command.journal.status(key);
                if status != Status::Pending && status.inclusion().is_none() {
                    return;
                }
                command.engine.watch(Wait::Final);
                command.has_key = false;
            }
            _ => return,
        }
        self.step(Input::Poll);
    }

    /// Ends the running command. The simulated user takes note of each reported outcome, and resolves
    /// ambiguous payments as the CLI would advise.
    pub(super) fn report(&mut self) {
        let Command { home, wishes, replacement, engine, mut journal, action, .. } =
            self.command.take().expect("a command is running");
        for (request, index) in wishes.into_iter().enumerate() {
            let Some(key) = engine.payment(request) else { continue };
            let wish = &mut self.wishes[index];
            let status = journal.status(key);
            match (&action, replacement) {
                (Action::Finish(Ok(())), Some(Replacement::Cancel))
                    if status.is_paid() && status.inclusion().is_some() =>
                {
                    wish.outcome = Outcome::Cancelled;
                    wish.generation += 1;
                }
                (_, Some(Replacement::Cancel)) => {}
                (Action::Finish(Err(Stop::Rejected { payment, .. })), None) if key >= *payment => {
                    wish.was_rejected = true;
                    wish.generation += u8::from(status == Status::Unpaid);
                }
                (Action::Finish(Ok(())), _) => match status {
                    Status::Paid(own) => {
                        wish.outcome = Outcome::Paid(own.id);
                        journal.mark_reported(key);
                    }
                    Status::Unpaid | Status::Failed(_) => {
                        wish.generation += 1;
                        journal.mark_reported(key);
                    }
                    Status::Ambiguous(other) => {
                        let is_own = self.network.owner(other.id) == Some(index);
                        assert!(
                            journal.resolve(key, if is_own { Decision::Paid } else { Decision::NotPaid })
                        );
                    }
                    _ => {}
                },
                _ => {}
            }
        }
        persist(&mut journal, &mut self.homes[home]);
    }

    fn start(&mut self, wishes: Vec<usize>, replacement: Option<Replacement>, engine: Engine) {
        for wish in &wishes {
            self.wishes[*wish].was_rejected = false;
        }
        let home = self.wishes[wishes[0]].home;
        let journal = self.homes[home].clone();
        let has_key =
            replacement.is_some() || engine.settings.is_persistent || journal.unresolved().next().is_none();
        self.command =
            Some(Command { home, wishes, replacement, engine, journal, has_key, action: Action::Sleep });
        self.step(Input::Poll);
    }

    fn request(&self, index: usize, form: Form) -> Request {
        let wish = &self.wishes[index];
        let journal = &self.homes[wish.home];
        let origin = Origin { run: format!("{form:?} {index}"), ..Origin::default() };
        let is_row = |key: &PaymentKey| {
            journal.payment(*key).is_in_run(&origin.run) && !journal.status(*key).allows_retry()
        };
        let (kind, origin) = match form {
            Form::Send => (RequestKind::Send, None),
            Form::SendAgain => (RequestKind::SendAgain, None),
            Form::Reference => (RequestKind::Reference, Some(origin)),
            Form::Row => (RequestKind::Row(journal.slots().flat_map(Slot::keys).find(is_row)), Some(origin)),
        };
        let reporting = if origin.is_some() { Reporting::ByName } else { Reporting::Awaited };
        Request {
            payment: Payment { call: call(wish.amount), origin, reporting, ..Payment::default() },
            gas_limit: Gas(0),
            kind,
        }
    }

    fn settings(&self, index: usize) -> Settings {
        let wish = &self.wishes[index];
        let valid_until = Some(EXPIRY).filter(|_| wish.expires && !self.network.has_expired);
        // A real command draws a new salt. To keep the model finite, the salt changes only after a payment was not made.
        let generations: u8 =
            self.wishes.iter().filter(|other| other.home == wish.home).map(|other| other.generation).sum();
        let salt = 16 * index as u64 + u64::from(generations) + 1;
        let fees = Fees { max_fee: GWEI, valid_until, ..Fees::default() }.salted(salt, true, 0);
        Settings { has_committee: self.network.has_committee, fees, ..Settings::default() }
    }
}

fn persist(memory: &mut Journal, disk: &mut Journal) {
    for slot in memory.take_changes() {
        disk.load(slot.clone());
    }
}
