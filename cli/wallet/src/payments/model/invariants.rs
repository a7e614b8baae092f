//! The invariants. Unlike the user, they see the chain.

use std::collections::BTreeMap;

use synod_types::TransactionId;

use super::RUNS;
use super::commands::{Command, CommandLine, Form, listing};
use super::network::{Delivery, Source, Transaction, nonce_of};
use super::world::{Event, World};
use crate::payments::engine::{Action, Notice, Stop, Wait};
use crate::payments::record::{Obligation, PaymentKey, Status};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Violation {
    /// An intention has executed twice on the current chain. Two kinds of transaction do not count: one that was retried
    /// with `--retry-now` and that a reorganisation has then revived, and one that was signed while another journal's
    /// transaction was hidden.
    DoublePayment,
    /// A command has submitted a named payment, although the nodes showed that another journal had made it.
    KnownDuplicate,
    /// The wallet has submitted a transaction that an early retry supersedes, or a retry although it knew of the
    /// first transaction's success.
    NeedlessRisk,
    /// An advised command was refused, although nothing had changed.
    RefusedAdvice,
    /// A success shows the transaction of another intention.
    ForeignReceipt,
    /// A success shows a transaction that is not on the chain.
    FalseReceipt,
    /// An unpaid intention is neither listed nor given up.
    UnlistedDebt,
    /// A payment has executed after it was reported as finally cancelled.
    CancelledButExecuted,
    /// A cancellation has released a row of a stopped run.
    HarmfulCancellation,
    /// Another command has released such a row without naming it.
    SilentRelease,
    /// Following the hints does not finish, or does not cancel, every payment.
    DeadEnd,
    /// A payment has evicted the other home's payment from the mempool.
    Eviction,
    /// Without any fault, a command has stopped, or a plain payment has resumed another.
    NeedlessStop,
}

impl World {
    /// Checks the invariants about the current state.
    pub(super) fn check(&self) -> Option<Violation> {
        let user = &self.user;
        for intention in 0..user.intentions.len() {
            if self.unexcused_successes().filter(|id| user.counts_for(intention, *id)).count() > 1 {
                return Some(Violation::DoublePayment);
            }
        }
        if self.unexcused_successes().any(|id| user.cancelled.contains(&id)) {
            return Some(Violation::CancelledButExecuted);
        }
        self.violation
    }

    /// Checks the invariants about what a user can do next. No command may be running.
    pub(super) fn check_future(&self) -> Option<Violation> {
        let mut world = self.clone();
        world.has_had_trouble = true;
        if !world.lists_every_debt() {
            return Some(Violation::UnlistedDebt);
        }
        world.clone().follow_hints(false).or_else(|| world.follow_hints(true))
    }

    /// Checks what a submission has done to the transactions that were in the mempool `before`.
    pub(super) fn check_submission(&self, before: &BTreeMap<TransactionId, bool>) -> Option<Violation> {
        if self.is_disturbed {
            return None;
        }
        let command = self.command.as_ref()?;
        let after = self.network.mempool();
        for (id, was_blocked) in before {
            let Some(owner) = self.user.owners.get(id) else { continue };
            let intention = &self.user.intentions[*owner];
            if !self.user.signers[id].contains(&self.user.journal_of(command.line.home)) {
                // A transaction with the same tag belongs to this wallet's payment, too.
                if !after.contains_key(id)
                    && command.journal.find(*id).is_none_or(|key| command.journal.payment(key).is_foreign())
                    && !matches!(command.line.form, Form::Bump(_) | Form::Cancel(_) | Form::CancelRuns(_))
                {
                    return Some(Violation::Eviction);
                }
                continue;
            }
            let is_released = *was_blocked && after.get(id) == Some(&false);
            let Some(key) = command.journal.find(*id) else { continue };
            // An outside tool's fee bump of the command's own payment has a record of its own.
            let is_bumped = |own: &PaymentKey| {
                own.nonce == key.nonce
                    && !command.line.form.cancels()
                    && self.user.owners.get(&command.journal.id(*own)) == Some(owner)
            };
            let is_requested = command.payments().iter().any(|own| *own == key || is_bumped(own));
            if !is_released || !intention.is_row || intention.has_succeeded || is_requested {
                continue;
            }
            if command.line.form.cancels() {
                return Some(Violation::HarmfulCancellation);
            }
            let names_row = |notice: &Notice| matches!(notice, Notice::Releases(keys) if keys.contains(&key));
            if !command.notices.iter().any(names_row) {
                return Some(Violation::SilentRelease);
            }
        }
        None
    }

    /// Checks the transactions that the running command submits.
    pub(super) fn check_batch(&self) -> Option<Violation> {
        let Some(Command { action: Action::Submit(batch), journal, .. }) = &self.command else { return None };
        let is_known_success = |id: &&TransactionId| {
            journal.find(**id).is_some_and(|key| journal.status(key).is_paid() && journal.id(key) == **id)
        };
        for id in batch.iter().map(|raw| Transaction::decode(raw).id()) {
            let Some(owner) = self.user.owners.get(&id) else { continue };
            let mut revived = self.user.risked.iter().filter(is_known_success);
            if journal.find(id).is_some_and(|key| journal.payment(key).may_be_revived())
                || revived.any(|first| self.user.owners[first] == *owner)
            {
                return Some(Violation::NeedlessRisk);
            }
        }
        None
    }

    /// Checks that a command submits no named payment that it could have seen made.
    pub(super) fn check_for_known_payment(&self) -> Option<Violation> {
        let command = self.command.as_ref().filter(|_| !self.is_disturbed && !self.has_lacked_blocks)?;
        let (Action::Submit(batch), Some(visible)) = (&command.action, &self.visible) else { return None };
        if matches!(command.line.form, Form::Bump(_) | Form::ForcedList(..)) {
            return None;
        }
        let journal = self.user.journal_of(command.line.home);
        // A plain request that pays a row is the user's own decision.
        let is_plain =
            matches!(command.line.form, Form::Send(_) | Form::SendExpiring(_) | Form::SendAgain(_));
        let is_named = |id: &TransactionId| {
            command.journal.find(*id).is_some_and(|key| {
                command.journal.payment(key).origin.is_some()
                    && !(is_plain && command.payments().contains(&key))
            })
        };
        let is_made = |id: TransactionId| {
            let mut earlier = self.user.signed_elsewhere(self.user.owners[&id], journal);
            earlier.any(|other| {
                let has_succeeded = self.network.successes().any(|success| success == other);
                has_succeeded && visible.contains(&other) && nonce_of(other) < self.nonce_at_start
            })
        };
        let mut submitted = batch.iter().map(|raw| Transaction::decode(raw).id()).filter(is_named);
        submitted.any(is_made).then_some(Violation::KnownDuplicate)
    }

    /// Checks the results that a finished command has printed.
    pub(super) fn check_results(&self, command: &Command, successes: &[PaymentKey]) -> Option<Violation> {
        for key in successes {
            if let Status::Paid(receipt) = command.journal.status(*key)
                && !self.is_disturbed
                && !self.has_lacked_blocks
                && self.network.successes().all(|id| id != receipt.id)
            {
                return Some(Violation::FalseReceipt);
            }
        }
        let follows_current_advice =
            self.advice.is_some_and(|advice| advice.is_current) && !self.is_disturbed;
        if follows_current_advice && command.action == Action::Finish(Err(Stop::NotOwed)) {
            return Some(Violation::RefusedAdvice);
        }
        let is_as_usual = match command.line.form {
            Form::Send(_) | Form::SendAgain(_) => successes.len() == 1 && !command.engine.is_resumed(0),
            Form::Reference(..) | Form::List(..) => successes.len() == command.request_count,
            _ => true,
        };
        (!self.has_had_trouble && !is_as_usual).then_some(Violation::NeedlessStop)
    }

    fn unexcused_successes(&self) -> impl Iterator<Item = TransactionId> {
        self.network
            .successes()
            .filter(|id| !self.user.raced.contains(id))
            .filter(|id| !(self.user.risked.contains(id) && self.network.has_freed_nonce_of(*id)))
    }

    fn lists_every_debt(&mut self) -> bool {
        let listed = [0, 1].map(|home| {
            self.update_journal(home);
            self.user.listed_intentions(home, &self.homes[home])
        });
        self.user.intentions.iter().enumerate().all(|(index, intention)| {
            // The wallet keeps a reported success if no node can show what has used its nonce.
            let is_assumed = intention.has_succeeded && self.has_lacked_blocks;
            let is_paid = self.network.successes().any(|id| self.user.is_paid_by(index, id));
            is_paid || is_assumed || intention.is_given_up || listed.iter().any(|home| home.contains(&index))
        })
    }

    fn update_journal(&mut self, home: usize) {
        // Resolving no payment only updates the journal.
        let update = Form::Resolve(TransactionId::default());
        if !self.run(home, update) {
            self.run(home, Form::Reconcile);
        }
    }

    /// Pays or cancels every listed payment, as `wallet payments` advises.
    fn follow_hints(mut self, cancels: bool) -> Option<Violation> {
        for round in 0..12 {
            if round == 2 {
                // A timeout advises the user to cancel another tool's stuck transaction by its own id.
                self.network.drop_outside_transactions();
            }
            self.network.execute_mempool();
            if !self.lists_every_debt() {
                return Some(Violation::UnlistedDebt);
            }
            if self.homes.iter().all(|journal| listing(journal).is_empty()) {
                return self.check();
            }
            for home in [0, 1] {
                let is_all_given_up =
                    listing(&self.homes[home]).iter().all(|(_, payment)| !payment.is_wanted());
                if cancels || is_all_given_up {
                    self.run(home, Form::CancelRuns(&RUNS));
                }
                let ids: Vec<_> = listing(&self.homes[home]).into_iter().map(|(id, _)| id).collect();
                for id in ids {
                    let journal = &self.homes[home];
                    let is_given_up = journal
                        .find(id)
                        .is_some_and(|key| journal.payment(key).obligation == Obligation::GivenUp);
                    let form = match journal.find(id).map_or(Status::Unpaid, |key| journal.status(key)) {
                        Status::Ambiguous(_) => Form::Resolve(id),
                        Status::Pending | Status::Unpaid | Status::Failed(_) if cancels || is_given_up => {
                            Form::Cancel(id)
                        }
                        Status::Pending => self.user.advised_for_pending(home, journal, id),
                        _ => Form::Resume(id),
                    };
                    self.run(home, form);
                }
            }
            // A timeout at another home's nonce gap advises the user to send an empty transaction.
            if self.user.loss_count > 0 || self.homes.iter().all(|journal| journal.slots().next().is_some()) {
                self.network.fill_gaps();
            }
        }
        Some(Violation::DeadEnd)
    }

    /// Runs a command against an honest node and a node that rejects everything. Returns true on success.
    fn run(&mut self, home: usize, form: Form) -> bool {
        self.run_until(home, form, Wait::Final, Delivery::RejectedAndHonest)
    }

    /// Runs a command up to the stage `wait`, against nodes that respond to queries honestly. Returns true on success.
    pub(super) fn run_until(&mut self, home: usize, form: Form, wait: Wait, delivery: Delivery) -> bool {
        self.apply(Event::Begin(CommandLine { home, form, wait, retries_now: false }));
        let mut retries = 0..4;
        loop {
            let command = self.command.as_ref().expect("the command is running");
            let event = match command.action {
                Action::Observe(_) => Event::Observe(Source::Honest),
                Action::Submit(_) => Event::Deliver(delivery),
                Action::Sleep => {
                    self.network.execute_mempool();
                    retries.next().map_or(Event::Timeout, |_| Event::Retry)
                }
                Action::Finish(result) => {
                    self.apply(Event::Report);
                    return result.is_ok();
                }
            };
            self.apply(event);
        }
    }
}
