//! The simulated user, who labels each transaction with an *intention*: a payment that is meant to be made once.
//!
//! A new name, `--again`, or a plain repeat after a success that was not retracted is a new intention. Retries, payments
//! by hand of an unpaid name, and repeats that add or drop a reference are not. A name means the same intention in both
//! homes, after the loss of a journal, after an edit of its amount, and after its recipient has moved. The user never sees
//! the chain. The journal is read only to learn what a command has signed or would print.

use std::collections::{BTreeMap, BTreeSet};

use synod_types::TransactionId;

use super::commands::{ADDED_REFERENCE, ANNA, Command, CommandLine, Form, listing, person_at};
use super::network::{Network, Transaction};
use crate::payments::engine::Notice;
use crate::payments::equality::EqualPayments;
use crate::payments::journal::{Decision, Journal};
use crate::payments::name::Content;
use crate::payments::payer::Verdict;
use crate::payments::record::{Call, Payment, PaymentKey, PaymentRef, Status};

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Intention {
    pub(super) name: Option<IntendedName>,
    /// What the latest request sends.
    call: Call,
    /// The homes in which the user expects the intention to be listed until it is paid.
    pub(super) owed_in: BTreeSet<usize>,
    /// The homes in which the user has cancelled the intention.
    pub(super) cancelled_in: BTreeSet<usize>,
    /// The homes that have reported a success, and have not retracted it.
    pub(super) reported_in: BTreeSet<usize>,
}

/// A reference, or a run with the person and the position of a row.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct IntendedName {
    run: String,
    row: Option<(u8, u32)>,
}

/// What the user knows about a transaction.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Signing {
    pub(super) intention: usize,
    pub(super) journal: JournalId,
    /// For a named payment, the address and the content for which it was signed.
    pub(super) version: Option<(Call, Content)>,
    /// True if the wallet could not know of another transaction for the same debt.
    pub(super) is_blind: bool,
}

/// Identifies one home's journal, until that is lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct JournalId {
    home: usize,
    loss_count: u8,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct User {
    pub(super) intentions: Vec<Intention>,
    pub(super) signings: BTreeMap<TransactionId, Signing>,
    /// The transactions that the wallet has reported as finally cancelled.
    pub(super) cancelled: BTreeSet<TransactionId>,
    /// The number of times that the first home has lost its journal.
    pub(super) loss_count: u8,
    /// The plain intention that [`ADDED_REFERENCE`] repeats.
    repeated_by_reference: Option<usize>,
    /// The intentions that the running command is meant to retry. If there is none, its intention is new.
    retried: Vec<usize>,
}

impl Intention {
    pub(super) fn is_row(&self) -> bool {
        self.name.as_ref().is_some_and(|name| name.row.is_some())
    }

    fn is_for_anna(&self) -> bool {
        self.name.as_ref().is_some_and(|name| name.row.is_none_or(|(person, _)| person == ANNA))
    }
}

impl User {
    /// Labels a command before it starts.
    pub(super) fn begin(&mut self, line: CommandLine) {
        let is_retried = |intention: &Intention| {
            let is_known_here = intention.owed_in.contains(&line.home);
            let is_known_or_cancelled = is_known_here || intention.cancelled_in.contains(&line.home);
            let is_plain = intention.name.is_none();
            let fits = match line.form {
                Form::Send(_) | Form::SendExpiring(_) => is_known_here || is_plain && is_known_or_cancelled,
                // The amount may be a correction, which the name's next request repeats.
                Form::ByHand(_) => {
                    return is_known_or_cancelled
                        && intention.is_for_anna()
                        && intention.reported_in.is_empty();
                }
                Form::Reference(ADDED_REFERENCE, _) => is_plain && is_known_here,
                _ => false,
            };
            fits && Some(&intention.call) == line.form.call().as_ref() && intention.reported_in.is_empty()
        };
        self.retried =
            (0..self.intentions.len()).filter(|index| is_retried(&self.intentions[*index])).collect();
    }

    /// Notes what a running command has recorded and signed, and reads its notices from `first_notice` onwards.
    /// `visible` holds the transactions that the nodes' last response could have shown.
    pub(super) fn observe_command(
        &mut self,
        command: &Command,
        first_notice: usize,
        network: &Network,
        visible: &BTreeSet<TransactionId>,
    ) {
        let Command { journal, line, engine, .. } = command;
        if line.form.cancels() {
            for target in command.cancelled.iter().filter(|target| journal.is_loaded(**target)) {
                if journal.record(*target).is_cancelled()
                    && let Some(intention) = self.intention_of(journal, *target)
                {
                    self.intentions[intention].owed_in.remove(&line.home);
                    self.intentions[intention].cancelled_in.insert(line.home);
                }
            }
        } else if engine.has_observed() && !engine.settings.only_matches {
            self.note_edited_groups(command);
            for request in 0..command.request_count {
                if let Some(record) = engine.record_of(request).filter(|record| journal.is_loaded(*record)) {
                    self.label(command, record, network, visible);
                }
            }
        }
        for notice in &command.notices[first_notice..] {
            if let Some(key) = notice.retracted()
                && let Some(retracted) = self.intention_of(journal, PaymentRef::Signed(key))
            {
                self.intentions[retracted].reported_in.remove(&line.home);
            }
        }
    }

    pub(super) fn journal_of(&self, home: usize) -> JournalId {
        JournalId { home, loss_count: if home == 0 { self.loss_count } else { 0 } }
    }

    /// Notes that the first home has lost its journal, and may have an older one. It need not list what it has lost.
    pub(super) fn restore(&mut self) {
        self.loss_count += 1;
        // The older journal may not know of a cancellation.
        self.cancelled.clear();
        for intention in &mut self.intentions {
            intention.owed_in.remove(&0);
            intention.cancelled_in.remove(&0);
        }
    }

    /// Believes the old successes that a printed result names. With `--json`, a command that fails does not show them.
    pub(super) fn believe_earlier_successes(&mut self, command: &Command) {
        for notice in &command.notices {
            if let Notice::MadeEarlier(key) = notice
                && let Some(made) = self.intention_of(&command.journal, PaymentRef::Signed(*key))
            {
                self.intentions[made].reported_in.insert(command.line.home);
            }
        }
    }

    /// Believes that a request has succeeded with the payment `key`. Returns false if that transaction sends something
    /// else, or belongs to another intention.
    pub(super) fn record_reported_success(
        &mut self,
        command: &Command,
        request: usize,
        key: PaymentKey,
    ) -> bool {
        let Command { journal, line, engine, .. } = command;
        let wanted = &engine.request(request).expect("the command has the request").payment;
        let Some(paid) = self.intention_of(journal, PaymentRef::Signed(key)) else { return true };
        self.intentions[paid].reported_in.insert(line.home);
        let id = journal.id(key);
        let has_own_name = wanted.origin.is_none() || self.named(wanted) == Some(paid);
        // Without a salt, both homes can sign the same transaction for two plain payments.
        let is_shared = wanted.origin.is_none()
            && !engine.is_resumed(request)
            && self.signings.get(&id).is_some_and(|signing| signing.journal.home != line.home);
        has_own_name && !is_shared && Transaction::call_of(id) == wanted.call && self.is_signed_for(paid, id)
    }

    /// Notes which transactions a finished command has reported as finally cancelled.
    pub(super) fn believe_cancellations(&mut self, command: &Command) {
        let journal = &command.journal;
        let keys = command.cancelled.iter().filter_map(|target| target.key());
        for key in keys.filter(|key| journal.status(*key).is_finally_unpaid()) {
            self.cancelled.extend(journal.slot_of(key).attempts_of(key.index).map(|attempt| attempt.id));
        }
    }

    /// Decides an ambiguous payment. The user knows for what purpose the other transactions were signed.
    pub(super) fn resolve(&mut self, home: usize, journal: &mut Journal, id: TransactionId) {
        let Some(record) = journal.locate(id) else { return };
        let own = self.intention_of(journal, record);
        let is_own = |id: TransactionId| own.is_some_and(|own| self.is_signed_for(own, id));
        let verdict = |decision| Verdict::new(journal, &EqualPayments::successes(journal), record, decision);
        let mut paid = verdict(Decision::Paid);
        let is_paid = paid.choose(|equal| is_own(equal.id))
            || matches!(journal.status_of(record), Status::Ambiguous(other) if is_own(other.id));
        if let Some(own) = own.filter(|_| is_paid) {
            paid.apply(journal);
            self.intentions[own].reported_in.insert(home);
            return;
        }
        let verdict = verdict(Decision::NotPaid);
        if verdict.payment.equal.is_empty() && verdict.payment.other.is_none() {
            return;
        }
        // The decision also holds for other names, one of which these transactions may have paid.
        for id in verdict.payment.equal.iter().map(|equal| equal.id).chain(verdict.payment.other) {
            self.signings.entry(id).and_modify(|signing| signing.is_blind |= signing.version.is_none());
        }
        verdict.apply(journal);
    }

    pub(super) fn is_signed_for(&self, intention: usize, id: TransactionId) -> bool {
        self.signings.get(&id).is_some_and(|signing| signing.intention == intention)
    }

    /// Returns true if two intentions are the same, or are rows of one person in one run.
    pub(super) fn are_one_group(&self, one: usize, other: usize) -> bool {
        let group = |index: usize| {
            let name = self.intentions[index].name.as_ref()?;
            Some((&name.run, name.row?.0))
        };
        one == other || group(one).is_some() && group(one) == group(other)
    }

    /// Returns the intentions that `wallet payments` lists.
    pub(super) fn listed_intentions(&self, journal: &Journal) -> Vec<usize> {
        let listed = listing(journal).into_iter().filter_map(|listed| journal.locate(listed.id));
        listed.filter_map(|payment| self.intention_of(journal, payment)).collect()
    }

    fn intention_of(&self, journal: &Journal, payment: PaymentRef) -> Option<usize> {
        if !journal.is_loaded(payment) {
            return None;
        }
        let record = journal.record(payment);
        if record.origin.is_some() {
            return self.named(record);
        }
        let records = payment.key().into_iter().chain(record.first_record);
        let mut attempts = records.flat_map(|key| journal.slot_of(key).attempts_of(key.index).rev());
        attempts.find_map(|attempt| Some(self.signings.get(&attempt.id)?.intention))
    }

    fn named(&self, payment: &Payment) -> Option<usize> {
        if payment.is_in_run(ADDED_REFERENCE) && self.repeated_by_reference.is_some() {
            return self.repeated_by_reference;
        }
        let name = intended_name(payment)?;
        self.intentions.iter().position(|intention| intention.name.as_ref() == Some(&name))
    }

    /// Labels the `record` of one of the command's requests, and its new transactions.
    fn label(
        &mut self,
        command: &Command,
        record: PaymentRef,
        network: &Network,
        visible: &BTreeSet<TransactionId>,
    ) {
        let Command { journal, line, .. } = command;
        let payment = journal.record(record);
        if payment.call.is_empty() || payment.is_foreign() {
            return;
        }
        let intention =
            self.intention_of(journal, record).unwrap_or_else(|| self.choose_intention(command, payment));
        self.intentions[intention].call = payment.call.clone();
        if payment.is_wanted() {
            self.intentions[intention].owed_in.insert(line.home);
            if line.reopens || payment.origin.is_none() {
                self.intentions[intention].cancelled_in.remove(&line.home);
            }
        }

        let Some(key) = record.key() else { return };
        let own = self.journal_of(line.home);
        for attempt in journal.slot_of(key).attempts_of(key.index) {
            // Plain payments look for nothing that another journal has signed.
            let is_hidden = |(id, other): (&TransactionId, &Signing)| {
                other.journal != own
                    && self.are_one_group(other.intention, intention)
                    && network.may_succeed(*id)
                    && (payment.origin.is_none() || !visible.contains(id))
            };
            let is_blind = self.signings.iter().any(is_hidden);
            let version = payment
                .origin
                .as_ref()
                .map(|_| (Call::empty(payment.call.amount_sent().to), payment.content()));
            self.signings.entry(attempt.id).or_insert(Signing { intention, journal: own, version, is_blind });
        }
    }

    /// Finds or creates the intention of a new payment.
    fn choose_intention(&mut self, command: &Command, payment: &Payment) -> usize {
        // Equal plain payments are interchangeable, so the user means one that the wallet no longer lists.
        let listed = self.listed_intentions(&command.journal);
        let retried = self.retried.iter().copied().min_by_key(|index| listed.contains(index));
        if payment.is_in_run(ADDED_REFERENCE) {
            self.repeated_by_reference = retried;
        }
        retried.unwrap_or_else(|| {
            self.intentions.push(Intention { name: intended_name(payment), ..Intention::default() });
            self.intentions.len() - 1
        })
    }

    /// Notes that the user no longer wants the surplus rows of the groups in an accepted file, nor the rows that it
    /// reports as cancelled.
    fn note_edited_groups(&mut self, command: &Command) {
        let Form::List(run, rows) = command.line.form else { return };
        let cancelled = (0..command.request_count).filter(|request| command.engine.is_cancelled(*request));
        let cancelled: Vec<_> = cancelled
            .filter_map(|request| intended_name(&command.engine.request(request)?.payment))
            .collect();
        for intention in &mut self.intentions {
            let Some(name @ IntendedName { row: Some((person, position)), .. }) = &intention.name else {
                continue;
            };
            let size = rows.iter().filter(|(to, _)| person_at(*to) == *person).count() as u32;
            if name.run == run && (1..=*position).contains(&size) || cancelled.contains(name) {
                intention.owed_in.remove(&command.line.home);
            }
            if name.run == run && (1..=*position).contains(&size) {
                intention.cancelled_in.remove(&command.line.home);
            }
        }
    }
}

fn intended_name(payment: &Payment) -> Option<IntendedName> {
    let name = payment.name()?;
    let row = name.row.map(|(group, position)| (person_at(group.to[19]), position));
    Some(IntendedName { run: name.run, row })
}
