//! The simulated user, who labels each command with an *intention*: a payment that is meant to be made once.
//!
//! A new name, `--again`, or a plain repeat after a success that was not retracted is a new intention. Retries,
//! manual payments of owed rows and forced replacements are not. The user never sees the chain. The journal
//! is read only to learn what a command has signed or would print.

use std::collections::{BTreeMap, BTreeSet};

use synod_types::TransactionId;

use super::commands::{Command, CommandLine, Form, UNNAMED, listing};
use super::network::nonce_of;
use crate::payments::engine::Notice;
use crate::payments::journal::{Decision, Journal};
use crate::payments::record::{Payment, PaymentKey, Reporting, Slot, Status};

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Intention {
    pub(super) home: usize,
    amount: u8,
    /// The reference or the run.
    name: Option<String>,
    pub(super) is_row: bool,
    /// True if the wallet has reported a success, and has not retracted it.
    pub(super) has_succeeded: bool,
    pub(super) is_given_up: bool,
    /// The row that this row replaces by force. Both are the same debt.
    replaces: Option<usize>,
    /// The transactions that the user has assigned to this intention.
    assigned: BTreeSet<TransactionId>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct User {
    pub(super) intentions: Vec<Intention>,
    /// The intention for which each transaction was first signed.
    pub(super) owners: BTreeMap<TransactionId, usize>,
    /// The transactions that the wallet has reported as finally cancelled.
    pub(super) cancelled: BTreeSet<TransactionId>,
    /// The transactions whose revival the user has risked with `--retry-now`.
    pub(super) risked: BTreeSet<TransactionId>,
    /// The intention of each payment without a name, by home.
    plain: BTreeMap<(usize, PaymentKey), usize>,
    /// The intentions that the running command is meant to retry. If there is none, its intention is new.
    retried: Vec<usize>,
}

impl User {
    /// Labels a command before it starts.
    pub(super) fn begin(&mut self, line: CommandLine) {
        let is_retried = |intention: &Intention| {
            let is_owed_row = intention.is_row && !intention.is_given_up;
            let fits = match line.form {
                Form::Send(amount) | Form::SendExpiring(amount) => {
                    intention.amount == amount && (intention.name.is_none() || is_owed_row)
                }
                Form::ForcedList(..) => is_owed_row,
                _ => false,
            };
            fits && intention.home == line.home && !intention.has_succeeded
        };
        self.retried =
            (0..self.intentions.len()).filter(|index| is_retried(&self.intentions[*index])).collect();
        if let Form::Resume(id) = line.form {
            self.retried.extend(self.owners.get(&id));
        }
    }

    /// Notes what a running command has signed, and reads its notices from `first_notice` onwards.
    pub(super) fn observe_command(&mut self, command: &Command, first_notice: usize) {
        let Command { journal, line, .. } = command;
        let known_count = self.intentions.len();
        self.note_early_retries(command, first_notice);
        self.note_resumed_early_retries(command, first_notice);
        self.note_retried_retractions(command);
        self.label_payments(command);
        if line.form.cancels() {
            for cancelled in self.cancelled_by(command) {
                self.intentions[cancelled].is_given_up = true;
            }
        } else {
            for key in command.payments() {
                let Some(wanted) = self.intention_of_key(line.home, journal, key) else { continue };
                if !matches!(line.form, Form::Resume(_)) {
                    self.mark_wanted(wanted);
                }
                if line.form.list().is_none() {
                    self.retried = vec![wanted];
                }
            }
        }
        self.note_replacements(command, first_notice, known_count);
        for notice in &command.notices[first_notice..] {
            if let Notice::Dropped(key) | Notice::NotMade(key) = notice
                && let Some(retracted) = self.intention_of_key(line.home, journal, *key)
            {
                self.intentions[retracted].has_succeeded = false;
            }
        }
    }

    /// Believes the old successes that a printed result names. With `--json`, a command that fails does not show them.
    pub(super) fn believe_earlier_successes(&mut self, command: &Command) {
        for notice in &command.notices {
            if let Notice::MadeEarlier(key) = notice
                && let Some(made) = self.intention_of_key(command.line.home, &command.journal, *key)
            {
                self.intentions[made].has_succeeded = true;
            }
        }
    }

    /// Believes that a payment has succeeded. Returns false if its transaction belongs to another intention.
    pub(super) fn record_reported_success(&mut self, command: &Command, key: PaymentKey) -> bool {
        let Command { journal, line, .. } = command;
        let Some(paid) = self.intention_of_key(line.home, journal, key) else { return true };
        self.intentions[paid].has_succeeded = true;
        let requested_name = match line.form {
            Form::Reference(name, _) | Form::List(name, _) | Form::ForcedList(name, _) => name,
            _ => UNNAMED,
        };
        let has_own_name =
            requested_name == UNNAMED || self.intentions[paid].name.as_deref() == Some(requested_name);
        has_own_name && self.is_paid_by(paid, journal.id(key))
    }

    /// Notes which payments a finished command has reported as finally cancelled.
    pub(super) fn believe_cancellations(&mut self, command: &Command) {
        let Command { journal, line, .. } = command;
        let cancelled = self.cancelled_by(command);
        let is_closed =
            |key: &PaymentKey| journal.status(*key).allows_retry() && !journal.payment(*key).may_be_revived();
        for key in journal.slots().flat_map(Slot::keys).filter(is_closed) {
            if self
                .intention_of_key(line.home, journal, key)
                .is_some_and(|intention| cancelled.contains(&intention))
            {
                self.cancelled.extend(journal.slot_of(key).attempts_of(key.index).map(|attempt| attempt.id));
            }
        }
    }

    /// Decides an ambiguous payment. The user knows for what purpose the other transaction was signed.
    pub(super) fn resolve(&mut self, home: usize, journal: &mut Journal, id: TransactionId) {
        let Some(key) = journal.find(id) else { return };
        let (Status::Ambiguous(other), Some(own)) =
            (journal.status(key), self.intention_of_key(home, journal, key))
        else {
            return;
        };
        if !self.is_signed_for(own, other.id) {
            journal.resolve(key, Decision::NotPaid);
            return;
        }
        journal.resolve(key, Decision::Paid);
        self.intentions[own].assigned.insert(other.id);
        self.intentions[own].has_succeeded = true;
    }

    /// Returns true if `id` was signed for `intention`, or for a row that it replaces.
    pub(super) fn is_signed_for(&self, intention: usize, id: TransactionId) -> bool {
        let mut chain = std::iter::successors(Some(intention), |later| self.intentions[*later].replaces);
        self.owners.get(&id).is_some_and(|owner| chain.any(|intention| intention == *owner))
    }

    pub(super) fn is_paid_by(&self, intention: usize, id: TransactionId) -> bool {
        self.owners.get(&id) == Some(&intention) || self.intentions[intention].assigned.contains(&id)
    }

    /// Returns the intentions that `wallet payments` lists.
    pub(super) fn listed_intentions(&self, home: usize, journal: &Journal) -> Vec<usize> {
        let listed = listing(journal).into_iter();
        listed.filter_map(|(id, _)| self.intention_of_id(home, journal, id)).collect()
    }

    fn intention_of_id(&self, home: usize, journal: &Journal, id: TransactionId) -> Option<usize> {
        match journal.find(id) {
            Some(key) => self.intention_of_key(home, journal, key),
            None => self.owners.get(&id).copied(),
        }
    }

    fn intention_of_key(&self, home: usize, journal: &Journal, key: PaymentKey) -> Option<usize> {
        let payment = journal.payment(key);
        match &payment.origin {
            Some(origin) => self.named(home, &origin.run, payment.call.value.to()),
            None => self.plain.get(&(home, key)).copied(),
        }
    }

    fn named(&self, home: usize, name: &str, amount: u8) -> Option<usize> {
        let fits = |intention: &Intention| {
            intention.home == home && intention.amount == amount && intention.name.as_deref() == Some(name)
        };
        self.intentions.iter().position(fits)
    }

    fn note_early_retries(&mut self, command: &Command, first_notice: usize) {
        let Command { journal, line, .. } = command;
        for notice in &command.notices[first_notice..] {
            let Notice::RetriedEarly(key) = notice else { continue };
            let Some(retried) = self.intention_of_key(line.home, journal, *key) else { continue };
            self.intentions[retried].has_succeeded = false;
            if line.form.list().is_none() {
                self.retried = vec![retried];
            }
            if line.retries_now {
                let signed = self.owners.keys().filter(|id| self.is_signed_for(retried, **id));
                let first: Vec<_> = signed.filter(|id| nonce_of(**id) == key.nonce).copied().collect();
                self.risked.extend(first);
            }
        }
    }

    /// Notes that a plain `--retry-now` resumes an early retry, even one that was reported as submitted. Until the
    /// wallet shows a new result, repeating the command stands for that payment.
    fn note_resumed_early_retries(&mut self, command: &Command, first_notice: usize) {
        let Command { journal, line, .. } = command;
        if !line.retries_now || !matches!(line.form, Form::Send(_) | Form::SendExpiring(_)) {
            return;
        }
        for notice in &command.notices[first_notice..] {
            if let Notice::Resumed(key) = notice
                && journal.payment(*key).early_retry.is_some()
                && let Some(resumed) = self.plain.get(&(line.home, *key))
            {
                self.intentions[*resumed].has_succeeded = false;
            }
        }
    }

    /// Notes that a plain command retries a payment whose success it has itself retracted. The user believed in that
    /// success when the command began, but the wallet never showed its receipt, so the command stands for that payment.
    fn note_retried_retractions(&mut self, command: &Command) {
        let Command { journal, line, .. } = command;
        if !matches!(line.form, Form::Send(_) | Form::SendExpiring(_)) {
            return;
        }
        for key in command.notices.iter().filter_map(Notice::retracted) {
            let payment = journal.payment(key);
            if payment.reporting == Reporting::Awaited
                && payment.is_superseded
                && let Some(retracted) = self.plain.get(&(line.home, key))
            {
                self.retried = vec![*retracted];
            }
        }
    }

    fn label_payments(&mut self, command: &Command) {
        let Command { journal, line, .. } = command;
        for key in command.payments() {
            let payment = journal.payment(key);
            if payment.call.is_empty() {
                continue;
            }
            let intention = self
                .intention_of_key(line.home, journal, key)
                .unwrap_or_else(|| self.find_or_create_intention(command, payment));
            if payment.origin.is_none() {
                self.plain.insert((line.home, key), intention);
            }
            for attempt in journal.slot_of(key).attempts_of(key.index) {
                self.owners.entry(attempt.id).or_insert(intention);
            }
        }
        // A list's rows are intended as soon as the wallet has recorded them, even without a transaction.
        if line.form.list().is_some() {
            for (id, payment) in listing(journal).into_iter().filter(|(id, _)| journal.find(*id).is_none()) {
                let intention = self.find_or_create_intention(command, payment);
                self.owners.insert(id, intention);
                self.mark_wanted(intention);
            }
        }
    }

    /// Finds or creates the intention of a new payment.
    fn find_or_create_intention(&mut self, command: &Command, payment: &Payment) -> usize {
        let home = command.line.home;
        let amount = payment.call.value.to();
        let known = match &payment.origin {
            Some(origin) => self.named(home, &origin.run, amount),
            None => {
                // Equal plain payments are interchangeable, so the wallet may choose which one it retries.
                let listed = self.listed_intentions(home, &command.journal);
                self.retried.iter().copied().min_by_key(|index| {
                    let intention = &self.intentions[*index];
                    (intention.is_row, listed.contains(index), intention.is_given_up)
                })
            }
        };
        known.unwrap_or_else(|| {
            let name = payment.origin.as_ref().map(|origin| origin.run.clone());
            let is_row = payment.origin.as_ref().is_some_and(|origin| !origin.is_single());
            self.intentions.push(Intention { home, amount, name, is_row, ..Intention::default() });
            self.intentions.len() - 1
        })
    }

    /// Notes that the user wants a payment, even if it was given up or replaced before.
    fn mark_wanted(&mut self, wanted: usize) {
        self.intentions[wanted].is_given_up = false;
        for intention in &mut self.intentions {
            intention.replaces.take_if(|replaced| *replaced == wanted);
        }
    }

    /// Links each new row of a forced list with the row that it replaces.
    fn note_replacements(&mut self, command: &Command, first_notice: usize, known_count: usize) {
        let CommandLine { home, form: Form::ForcedList(run, amounts), .. } = command.line else { return };
        for amount in amounts {
            let Some(new) = self.named(home, run, *amount) else { continue };
            let expected = if new >= known_count { self.retried.iter().copied() } else { Default::default() };
            // The wallet chooses among several equal rows, and says which one it replaces.
            let announced = command.notices[first_notice..].iter().filter_map(|notice| match notice {
                Notice::Replaced(origin) if origin.row == Some(usize::from(*amount)) => {
                    self.named(home, &origin.run, *amount)
                }
                _ => None,
            });
            let expected = announced.chain(expected);
            let mut equal = expected.filter(|old| self.intentions[*old].amount == *amount);
            if let Some(old) = equal.next() {
                self.intentions[new].replaces = Some(old);
                self.intentions[old].is_given_up = true;
            }
        }
    }

    fn cancelled_by(&self, command: &Command) -> Vec<usize> {
        let home = command.line.home;
        match command.line.form {
            _ if command.request_count == 0 => Vec::new(),
            Form::Cancel(id) => Vec::from_iter(self.intention_of_id(home, &command.journal, id)),
            Form::CancelRuns(runs) => {
                let rows = runs.iter().flat_map(|run| (1..=3).map(move |amount| (run, amount)));
                rows.filter_map(|(run, amount)| self.named(home, run, amount)).collect()
            }
            _ => Vec::new(),
        }
    }
}
