//! The simulated user, who labels each command with an *intention*: a payment that is meant to be made once.
//!
//! A new name, `--again`, or a plain repeat after a success that was not retracted is a new intention. Retries, manual
//! payments of owed rows, forced replacements, and repeats that add or drop a reference are not. A name means the same
//! intention in both homes, and after the loss of a journal. The user never sees the chain. The journal
//! is read only to learn what a command has signed or would print.

use std::collections::{BTreeMap, BTreeSet};

use synod_types::TransactionId;

use super::commands::{ADDED_REFERENCE, Command, CommandLine, Form, UNNAMED, listing};
use super::network::{Network, Transaction, nonce_of};
use crate::payments::engine::{Action, Notice};
use crate::payments::journal::{Decision, Journal};
use crate::payments::record::{Attempt, Payment, PaymentKey, Reporting, Slot, Status};
use crate::payments::salvaged::SalvagedPayments;

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Intention {
    /// The homes whose journals have recorded the intention.
    homes: BTreeSet<usize>,
    amount: u8,
    /// The reference or the run.
    name: Option<String>,
    pub(super) is_row: bool,
    /// True if the wallet has reported a success, and has not retracted it.
    pub(super) has_succeeded: bool,
    /// The homes that have reported a success, and have not retracted it themselves.
    reporting_homes: BTreeSet<usize>,
    /// The home that has last shown a receipt for the intention, and the transaction of that receipt.
    receipt: Option<(usize, TransactionId)>,
    pub(super) is_given_up: bool,
    /// The row that this row replaces by force. Both are the same debt.
    replaces: Option<usize>,
    /// The home in which the user has decided on that replacement.
    replacing_home: usize,
    /// The transactions that the user has assigned to this intention.
    assigned: BTreeSet<TransactionId>,
}

/// Identifies one home's journal, until that is lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct JournalId {
    pub(super) home: usize,
    loss_count: u8,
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
    /// The transactions that were signed while the wallet could not know of another journal's transaction for the
    /// same intention.
    pub(super) raced: BTreeSet<TransactionId>,
    /// The journals that have signed each transaction. Two can sign the same one, because a tag is no salt.
    pub(super) signers: BTreeMap<TransactionId, BTreeSet<JournalId>>,
    /// The number of times that the first home has lost its journal.
    pub(super) loss_count: u8,
    /// The intention of each payment without a name, by home.
    plain: BTreeMap<(usize, PaymentKey), usize>,
    /// The intention of each row that was listed without a transaction, by home.
    unsigned: BTreeMap<(usize, TransactionId), usize>,
    /// The part of `plain` that the first home's backup has.
    backed_up_plain: BTreeMap<(usize, PaymentKey), usize>,
    /// The intentions that replaced another one when the first home's backup was made.
    backed_up_replacements: BTreeSet<usize>,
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
                    // A home that has shown a success makes a new payment, whatever the other home has warned of since.
                    let is_open_name =
                        !intention.is_given_up && !intention.reporting_homes.contains(&line.home);
                    intention.amount == amount && (intention.name.is_none() || is_open_name)
                }
                Form::ForcedList(..) => is_owed_row,
                _ => false,
            };
            fits && intention.homes.contains(&line.home) && !intention.has_succeeded
        };
        self.retried =
            (0..self.intentions.len()).filter(|index| is_retried(&self.intentions[*index])).collect();
        if let Form::Resume(id) = line.form {
            self.retried.extend(self.owners.get(&id).or(self.unsigned.get(&(line.home, id))));
        }
    }

    /// Notes what a running command has signed, and reads its notices from `first_notice` onwards.
    pub(super) fn observe_command(&mut self, command: &Command, first_notice: usize) {
        let Command { journal, line, .. } = command;
        let known_count = self.intentions.len();
        self.note_early_retries(command, first_notice);
        self.note_resumed_early_retries(command, first_notice);
        self.note_retried_retractions(command);
        self.note_retried_decisions(command);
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
                } else if self.intentions[wanted].name.is_none() {
                    // The wallet has advised cancelling a plain payment that a reference has repeated.
                    self.forget_replacement_of(wanted);
                }
                if line.form.list().is_none() {
                    self.retried = vec![wanted];
                }
            }
        }
        self.note_replacements(command, first_notice, known_count);
        self.note_added_reference(command, known_count);
        for notice in &command.notices[first_notice..] {
            if let Notice::Dropped(key) | Notice::NotMade(key) = notice
                && let Some(retracted) = self.intention_of_key(line.home, journal, *key)
            {
                // The warning names a transaction, so it does not retract the other home's receipt for a different one.
                let intention = &mut self.intentions[retracted];
                let is_warned_of =
                    |id| journal.slot_of(*key).attempts_of(key.index).any(|attempt| attempt.id == id);
                let is_paid_elsewhere =
                    intention.receipt.is_some_and(|(home, id)| home != line.home && !is_warned_of(id));
                intention.has_succeeded &= is_paid_elsewhere;
                intention.reporting_homes.remove(&line.home);
            }
        }
    }

    /// Excuses each new transaction that the wallet has signed without a way to know of an earlier one for its intention.
    /// `visible` holds the transactions that the nodes' last response could have shown.
    pub(super) fn note_races(
        &mut self,
        command: &Command,
        network: &Network,
        visible: Option<&BTreeSet<TransactionId>>,
    ) {
        let journal = self.journal_of(command.line.home);
        // A reference can sign the very transaction that another journal has, or that had failed before a rollback.
        let is_signed_again = |id: &TransactionId| {
            let Action::Submit(batch) = &command.action else { return false };
            let is_submitted = batch.iter().any(|raw| Transaction::decode(raw).id() == *id);
            is_submitted && (network.has_freed_nonce_of(*id) || !self.signers[id].contains(&journal))
        };
        let is_new =
            |(id, _): &(&TransactionId, &usize)| !self.signers.contains_key(*id) || is_signed_again(id);
        let new: Vec<_> = self.owners.iter().filter(is_new).map(|(id, owner)| (*id, *owner)).collect();
        let is_plain =
            |id| command.journal.find(id).is_none_or(|key| command.journal.payment(key).origin.is_none());
        for (id, owner) in new {
            // The other commands compare no name with the pending transactions.
            let is_blind = match command.line.form {
                Form::Reference(..) | Form::List(..) | Form::ForcedList(..) => false,
                Form::Resume(_) => is_plain(id),
                _ => true,
            };
            let is_unknown =
                |other: &TransactionId| is_blind || visible.is_none_or(|visible| !visible.contains(other));
            if self
                .signed_elsewhere(owner, journal)
                .any(|other| other != id && network.may_succeed(other) && is_unknown(&other))
            {
                self.raced.insert(id);
            }
            self.signers.entry(id).or_default().insert(journal);
        }
    }

    /// Returns the transactions that other journals than `journal` have signed for the debt of `intention`.
    pub(super) fn signed_elsewhere(
        &self,
        intention: usize,
        journal: JournalId,
    ) -> impl Iterator<Item = TransactionId> {
        let is_foreign = move |signers: &BTreeSet<JournalId>| signers.iter().any(|signer| *signer != journal);
        let foreign = self.signers.iter().filter(move |(_, signers)| is_foreign(signers)).map(|(id, _)| *id);
        foreign.filter(move |id| self.is_same_debt(intention, *id))
    }

    pub(super) fn journal_of(&self, home: usize) -> JournalId {
        JournalId { home, loss_count: if home == 0 { self.loss_count } else { 0 } }
    }

    /// Notes that an outside tool has signed `copy` as a fee bump of `original`.
    pub(super) fn copy_history(&mut self, original: TransactionId, copy: TransactionId) {
        self.signers.insert(copy, self.signers[&original].clone());
        if self.raced.contains(&original) {
            self.raced.insert(copy);
        }
    }

    pub(super) fn back_up(&mut self) {
        self.backed_up_plain = self.plain.clone();
        self.backed_up_plain.retain(|(home, _), _| *home == 0);
        self.backed_up_replacements =
            (0..self.intentions.len()).filter(|index| self.intentions[*index].replaces.is_some()).collect();
    }

    /// Notes that the first home has lost its journal, and may have an older one. It need not list what it has lost.
    pub(super) fn restore(&mut self) {
        self.loss_count += 1;
        self.plain.retain(|(home, _), _| *home != 0);
        self.plain.append(&mut self.backed_up_plain);
        // The older journal may not know of a cancellation.
        self.cancelled.clear();
        let known_replacements = std::mem::take(&mut self.backed_up_replacements);
        for (index, intention) in self.intentions.iter_mut().enumerate() {
            intention.reporting_homes.remove(&0);
            intention.is_given_up |= intention.homes.remove(&0);
            // No transaction shows that two names are one debt, so that decision is lost with the journal.
            if intention.replacing_home == 0 && !known_replacements.contains(&index) {
                intention.replaces = None;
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
        self.intentions[paid].reporting_homes.insert(line.home);
        self.intentions[paid].receipt = journal.status(key).is_paid().then(|| (line.home, journal.id(key)));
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
                // A tag is no salt, so a later record or another wallet may have signed the same transaction.
                let is_shared = self.intentions.iter().any(|intention| intention.homes.len() > 1);
                let is_own = |attempt: &&Attempt| {
                    attempt.fees.tag().is_none() || !is_shared && journal.find(attempt.id) == Some(key)
                };
                let attempts = journal.slot_of(key).attempts_of(key.index);
                self.cancelled.extend(attempts.filter(is_own).map(|attempt| attempt.id));
            }
        }
    }

    /// Chooses how to go on with a pending payment, which a transaction from elsewhere may have made.
    pub(super) fn advised_for_pending(&self, home: usize, journal: &Journal, id: TransactionId) -> Form {
        let Some(key) = journal.find(id) else { return Form::Resume(id) };
        let twins = journal.twins_of_pending(key);
        let own = self.intention_of_key(home, journal, key);
        let is_same_debt =
            |twin: &PaymentKey| own.is_some_and(|own| self.is_same_debt(own, journal.id(*twin)));
        if twins.is_empty()
            || !journal.slot_of(key).has_transaction(key.index) && twins.iter().any(is_same_debt)
        {
            Form::Resume(id)
        } else if twins.iter().any(is_same_debt) {
            Form::Cancel(id)
        } else {
            Form::Resolve(id)
        }
    }

    /// Decides an ambiguous payment. The user knows for what purpose the other transaction was signed.
    pub(super) fn resolve(&mut self, home: usize, journal: &mut Journal, id: TransactionId) {
        let Some(key) = journal.find(id) else { return };
        if self.advised_for_pending(home, journal, id) == Form::Resolve(id) {
            journal.rule_out_twins_of_pending(key);
        }
        let (Status::Ambiguous(other), Some(own)) =
            (journal.status(key), self.intention_of_key(home, journal, key))
        else {
            return;
        };
        let equal = SalvagedPayments::of(journal).equal_to(journal, key);
        let made_by = if let Some(transaction) = equal.iter().find(|equal| self.is_same_debt(own, equal.id)) {
            journal.assign_transaction(key, transaction);
            transaction.id
        } else if self.is_same_debt(own, other.id) {
            journal.resolve(key, Decision::Paid);
            other.id
        } else {
            journal.rule_out(key, &equal);
            journal.resolve(key, Decision::NotPaid);
            return;
        };
        self.intentions[own].assigned.insert(made_by);
        if let Some(owner) = self.owners.get(&made_by).filter(|owner| self.intentions[**owner].name.is_none())
        {
            self.intentions[*owner].has_succeeded = true;
        }
        self.intentions[own].has_succeeded = true;
    }

    /// Returns true if `id` was signed for `intention`, or for a row that it replaces.
    pub(super) fn is_signed_for(&self, intention: usize, id: TransactionId) -> bool {
        let mut chain = std::iter::successors(Some(intention), |later| self.intentions[*later].replaces);
        self.owners.get(&id).is_some_and(|owner| chain.any(|intention| intention == *owner))
    }

    /// Returns true if `id` was signed for `intention`, for a row that it replaces, or for a row that replaces it.
    fn is_same_debt(&self, intention: usize, id: TransactionId) -> bool {
        let mut replaced =
            std::iter::successors(self.owners.get(&id).copied(), |later| self.intentions[*later].replaces);
        self.is_signed_for(intention, id) || replaced.any(|earlier| earlier == intention)
    }

    /// Returns true if a success of `id` counts as a payment of `intention`. If the user has assigned `id` to a replacing
    /// row, and now wants both rows paid, it counts only for that row.
    pub(super) fn counts_for(&self, intention: usize, id: TransactionId) -> bool {
        let is_assignee =
            |index: &usize| self.intentions[*index].assigned.contains(&id) && !self.is_same_debt(*index, id);
        match (0..self.intentions.len()).find(is_assignee) {
            Some(assignee) => assignee == intention,
            None => self.is_signed_for(intention, id),
        }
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
            None => self.unsigned.get(&(home, id)).copied(),
        }
    }

    fn intention_of_key(&self, home: usize, journal: &Journal, key: PaymentKey) -> Option<usize> {
        let payment = journal.payment(key);
        match &payment.origin {
            Some(origin) => self.named(&origin.run, payment.call.value.to()),
            None => self.plain.get(&(home, key)).copied(),
        }
    }

    fn named(&self, name: &str, amount: u8) -> Option<usize> {
        let fits =
            |intention: &Intention| intention.amount == amount && intention.name.as_deref() == Some(name);
        self.intentions.iter().position(fits)
    }

    fn note_early_retries(&mut self, command: &Command, first_notice: usize) {
        let Command { journal, line, .. } = command;
        for notice in &command.notices[first_notice..] {
            let Notice::RetriedEarly(key) = notice else { continue };
            let Some(retried) = self.intention_of_key(line.home, journal, *key) else { continue };
            self.intentions[retried].has_succeeded = false;
            self.intentions[retried].reporting_homes.remove(&line.home);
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

    /// Notes that a plain command retries a payment that the user has declared paid, and that has failed since. The wallet
    /// never showed its receipt, so the command stands for that payment, even if a lagging node has hidden the drop.
    fn note_retried_decisions(&mut self, command: &Command) {
        let Command { journal, line, .. } = command;
        let (Form::Send(amount) | Form::SendExpiring(amount)) = line.form else { return };
        for key in journal.slots().flat_map(Slot::keys).filter(|key| journal.status(*key).allows_retry()) {
            let payment = journal.payment(key);
            let Some(&decided) = self.plain.get(&(line.home, key)) else { continue };
            let has_no_retry_yet =
                self.plain.values().filter(|intention| **intention == decided).count() == 1;
            let intention = &mut self.intentions[decided];
            let is_declared_paid =
                intention.amount == amount && intention.has_succeeded && !intention.assigned.is_empty();
            if is_declared_paid
                && has_no_retry_yet
                && payment.is_superseded
                && payment.reporting == Reporting::Awaited
            {
                intention.has_succeeded = false;
                self.retried = vec![decided];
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
            self.intentions[intention].homes.insert(line.home);
            if payment.origin.is_none() {
                self.plain.insert((line.home, key), intention);
            }
            for attempt in journal.slot_of(key).attempts_of(key.index) {
                self.owners.entry(attempt.id).or_insert(intention);
                if attempt.fees.tag().is_some() && payment.is_wanted() {
                    self.cancelled.remove(&attempt.id);
                }
            }
        }
        // A list's rows are intended as soon as the wallet has recorded them, even without a transaction.
        if line.form.list().is_some() {
            for (id, payment) in listing(journal).into_iter().filter(|(id, _)| journal.find(*id).is_none()) {
                let intention = self.find_or_create_intention(command, payment);
                self.intentions[intention].homes.insert(line.home);
                self.unsigned.insert((line.home, id), intention);
                self.mark_wanted(intention);
            }
        }
    }

    /// Finds or creates the intention of a new payment.
    fn find_or_create_intention(&mut self, command: &Command, payment: &Payment) -> usize {
        let home = command.line.home;
        let amount = payment.call.value.to();
        let known = match &payment.origin {
            Some(origin) => self.named(&origin.run, amount),
            None => {
                // Equal plain payments are interchangeable, so the wallet may choose which one it retries.
                let listed = self.listed_intentions(home, &command.journal);
                self.retried.iter().copied().min_by_key(|index| {
                    let intention = &self.intentions[*index];
                    (intention.name.is_some(), listed.contains(index), intention.is_given_up)
                })
            }
        };
        known.unwrap_or_else(|| {
            let name = payment.origin.as_ref().map(|origin| origin.run.clone());
            let is_row = payment.origin.as_ref().is_some_and(|origin| !origin.is_single());
            self.intentions.push(Intention { amount, name, is_row, ..Intention::default() });
            self.intentions.len() - 1
        })
    }

    /// Notes that the user wants a payment, even if it was given up or replaced before.
    fn mark_wanted(&mut self, wanted: usize) {
        self.intentions[wanted].is_given_up = false;
        self.forget_replacement_of(wanted);
    }

    fn forget_replacement_of(&mut self, wanted: usize) {
        for intention in &mut self.intentions {
            intention.replaces.take_if(|replaced| *replaced == wanted);
        }
    }

    /// Links each new row of a forced list with the row that it replaces.
    fn note_replacements(&mut self, command: &Command, first_notice: usize, known_count: usize) {
        let CommandLine { form: Form::ForcedList(run, amounts), .. } = command.line else { return };
        for amount in amounts {
            let Some(new) = self.named(run, *amount) else { continue };
            // A row that another journal has begun is a debt of its own.
            let is_begun = self.signed_elsewhere(new, self.journal_of(command.line.home)).next().is_some();
            let expected = if new >= known_count { self.retried.iter().copied() } else { Default::default() };
            // The wallet chooses among several equal rows, and says which one it replaces.
            let announced = command.notices[first_notice..].iter().filter_map(|notice| match notice {
                Notice::Replaced(origin) if origin.row == Some(usize::from(*amount)) => {
                    self.named(&origin.run, *amount)
                }
                _ => None,
            });
            let expected = announced.chain(expected);
            let mut equal = expected.filter(|old| self.intentions[*old].amount == *amount);
            if let Some(old) = equal.next() {
                if !is_begun {
                    self.intentions[new].replaces = Some(old);
                    self.intentions[new].replacing_home = command.line.home;
                }
                self.intentions[old].is_given_up = true;
            }
        }
    }

    /// Links the new intention of [`ADDED_REFERENCE`] with the plain payment that it repeats, if that may still be made.
    fn note_added_reference(&mut self, command: &Command, known_count: usize) {
        let Command { journal, line, .. } = command;
        let (Form::Reference(ADDED_REFERENCE, amount), [own]) = (line.form, &command.payments()[..]) else {
            return;
        };
        let Some(new) = self.named(ADDED_REFERENCE, amount).filter(|new| *new >= known_count) else { return };
        let unshown = journal.unresolved().filter_map(|key| {
            let old = *self.plain.get(&(line.home, key))?;
            let intention = &self.intentions[old];
            let is_repeated =
                intention.amount == amount && !intention.has_succeeded && !intention.is_given_up;
            let is_live = !journal.status(key).allows_retry() && journal.payment(key).is_wanted();
            (is_repeated && is_live).then_some((key.nonce != own.nonce, old))
        });
        // The user means the payment whose nonce the wallet has chosen. If the wallet has chosen another equal payment,
        // the user has no reason to prefer one.
        let has_joined = journal.payment(*own).shares_nonce;
        if let Some((_, old)) = unshown.min().filter(|(is_elsewhere, _)| !(*is_elsewhere && has_joined)) {
            self.intentions[new].replaces = Some(old);
            self.intentions[new].replacing_home = line.home;
            self.intentions[old].is_given_up = true;
        }
    }

    fn cancelled_by(&self, command: &Command) -> Vec<usize> {
        let home = command.line.home;
        match command.line.form {
            _ if command.request_count == 0 => Vec::new(),
            Form::Cancel(id) => Vec::from_iter(self.intention_of_id(home, &command.journal, id)),
            Form::CancelRuns(runs) => {
                let rows = runs.iter().flat_map(|run| (1..=3).map(move |amount| (run, amount)));
                rows.filter_map(|(run, amount)| self.named(run, amount)).collect()
            }
            _ => Vec::new(),
        }
    }
}
