//! The invariants. Unlike the user, they see the chain.

use std::collections::BTreeMap;

use synod_types::{Address, TransactionId};

use super::RUNS;
use super::commands::{Command, CommandLine, Form, listing};
use super::network::{Delivery, Source, Transaction, nonce_of};
use super::user::Signing;
use super::world::{Event, World};
use crate::payments::engine::{Action, Notice, Stop, Wait};
use crate::payments::record::{PaymentKey, Status};
use crate::payments::unresolved::PaymentState;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Violation {
    /// A name has succeeded twice, although the wallet relies on the ledger's rule. Nothing excuses that.
    NamePaidTwice,
    /// An intention has executed twice, or a group in two versions. A transaction does not count if the wallet could not
    /// know of the other one.
    DoublePayment,
    /// A command has submitted a named payment, although the nodes showed that another journal had made it.
    KnownDuplicate,
    /// A success shows the transaction of another intention, or with another amount.
    ForeignReceipt,
    /// A success shows a transaction that is not on the chain.
    FalseReceipt,
    /// An unpaid intention is neither listed nor given up.
    UnlistedDebt,
    /// A payment has executed after it was reported as finally cancelled.
    CancelledButExecuted,
    /// A command without `--reopen` has submitted a cancelled name.
    CancelledButSubmitted,
    /// A cancellation has released a row of a stopped run.
    HarmfulCancellation,
    /// Another command has released such a row without naming it.
    SilentRelease,
    /// Following the hints does not finish, or does not cancel, every payment.
    DeadEnd,
    /// A payment has evicted the other home's payment from the mempool.
    Eviction,
    /// Without any fault or edit, a command has stopped, or a plain payment has resumed another.
    NeedlessStop,
}

impl World {
    /// Checks the invariants about the current state.
    pub(super) fn check(&self) -> Option<Violation> {
        let user = &self.user;
        let successes: Vec<_> =
            self.network.successes().filter_map(|id| Some((id, user.signings.get(&id)?))).collect();
        for (position, (id, one)) in successes.iter().enumerate() {
            if user.cancelled.contains(id) {
                return Some(Violation::CancelledButExecuted);
            }
            // No wallet can connect a payment by hand with a name that has another amount.
            let is_comparable = |(other_id, other): &&(TransactionId, &Signing)| {
                one.version.is_some() && other.version.is_some()
                    || Transaction::call_of(*id) == Transaction::call_of(*other_id)
            };
            let mut earlier = successes[..position].iter().filter(is_comparable);
            if let Some(violation) = earlier.find_map(|(_, other)| self.check_pair(one, other)) {
                return Some(violation);
            }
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
        let command = self.command.as_ref().filter(|_| !self.is_disturbed)?;
        let after = self.network.mempool();
        for (id, was_blocked) in before {
            let Some(signing) = self.user.signings.get(id) else { continue };
            let key = command.journal.find(*id);
            if signing.journal != self.user.journal_of(command.line.home) {
                // A transaction with the same name belongs to this wallet's payment, too.
                if !after.contains_key(id)
                    && key.is_none_or(|key| command.journal.payment(key).is_foreign())
                    && !matches!(command.line.form, Form::Bump(_) | Form::Cancel(_) | Form::CancelRuns(_))
                {
                    return Some(Violation::Eviction);
                }
                continue;
            }
            let Some(key) = key.filter(|_| *was_blocked && after.get(id) == Some(&false)) else { continue };
            // An outside tool's fee bump of the command's own payment may have a record of its own.
            let is_requested = command.payments().iter().any(|(_, own)| {
                let is_same = self.user.is_signed_for(signing.intention, command.journal.id(*own));
                *own == key || own.nonce == key.nonce && is_same && !command.line.form.cancels()
            });
            let intention = &self.user.intentions[signing.intention];
            if !intention.is_row() || !intention.reported_in.is_empty() || is_requested {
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

    /// Checks that a command submits no name that is cancelled, or that it could have seen made.
    pub(super) fn check_submitted_names(&self) -> Option<Violation> {
        let command = self.command.as_ref()?;
        let Action::Submit(batch) = &command.action else { return None };
        let home = command.line.home;
        for id in batch.iter().map(|raw| Transaction::decode(raw).id()) {
            let Some(signing) = self.user.signings.get(&id).filter(|signing| signing.version.is_some())
            else {
                continue;
            };
            let intention = &self.user.intentions[signing.intention];
            // A cancellation covers one address. The user may go on to pay the same person at another.
            if intention.cancelled_in.contains(&home)
                && intention.name.is_some()
                && Transaction::call_of(id).to == Some(Address::ZERO)
            {
                return Some(Violation::CancelledButSubmitted);
            }
            let is_known = |other: TransactionId| {
                let Some(earlier) = self.user.signings.get(&other) else { return false };
                // The ledger's record of a name outlives its transaction.
                let is_visible = self.visible.contains(&other)
                    || self.network.has_rule && self.has_same_name(signing, earlier);
                let is_equal_and_undismissed =
                    Transaction::call_of(other) == Transaction::call_of(id) && !earlier.is_blind;
                earlier.intention == signing.intention
                    && (earlier.version.is_some() || is_equal_and_undismissed)
                    && is_visible
                    && nonce_of(other) < self.nonce_at_start
            };
            if !self.has_seen_stale_chain && self.network.successes().any(is_known) {
                return Some(Violation::KnownDuplicate);
            }
        }
        None
    }

    /// Checks the results that a finished command has printed.
    pub(super) fn check_results(
        &self,
        command: &Command,
        successes: &[(usize, PaymentKey)],
    ) -> Option<Violation> {
        for (_, key) in successes {
            if let Status::Paid(receipt) = command.journal.status(*key)
                && !self.is_disturbed
                && !self.has_lacked_blocks
                && self.network.successes().all(|id| id != receipt.id)
            {
                return Some(Violation::FalseReceipt);
            }
        }
        let is_as_usual = match command.line.form {
            Form::Send(_) | Form::SendAgain(_) => successes.len() == 1 && !command.engine.is_resumed(0),
            Form::Reference(..) | Form::List(..) => successes.len() == command.request_count,
            _ => true,
        };
        (!self.has_had_trouble && !is_as_usual).then_some(Violation::NeedlessStop)
    }

    /// Checks two successful transactions.
    fn check_pair(&self, one: &Signing, other: &Signing) -> Option<Violation> {
        if self.network.has_rule && self.has_same_name(one, other) {
            return Some(Violation::NamePaidTwice);
        }
        let are_versions = one.version.is_some() && other.version.is_some() && one.version != other.version;
        let is_double = one.intention == other.intention
            || are_versions && self.user.are_one_group(one.intention, other.intention);
        (is_double && !one.is_blind && !other.is_blind).then_some(Violation::DoublePayment)
    }

    /// Returns true if two transactions were signed for the same name, whatever their content.
    fn has_same_name(&self, one: &Signing, other: &Signing) -> bool {
        let (Some((address, _)), Some((other_address, _))) = (&one.version, &other.version) else {
            return false;
        };
        one.intention == other.intention && address == other_address
    }

    fn lists_every_debt(&mut self) -> bool {
        let listed = [0, 1].map(|home| {
            self.update_journal(home);
            self.user.listed_intentions(&self.homes[home])
        });
        self.user.intentions.iter().enumerate().all(|(index, intention)| {
            // The wallet keeps a reported success if no node can show what has used its nonce.
            let is_assumed = !intention.reported_in.is_empty() && self.has_lacked_blocks;
            let is_paid = self.network.successes().any(|id| self.user.is_signed_for(index, id));
            is_paid || is_assumed || intention.owed_in.iter().all(|home| listed[*home].contains(&index))
        })
    }

    fn update_journal(&mut self, home: usize) {
        // Resolving no payment only updates the journal.
        if self.run(home, Form::Resolve(TransactionId::default())).is_err() {
            let _ = self.run(home, Form::Reconcile);
        }
    }

    /// Pays or cancels every listed payment, as `wallet payments` and the errors advise.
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
                self.follow_listing(home, cancels);
            }
            // A timeout at another home's nonce gap advises the user to send an empty transaction.
            if self.user.loss_count > 0 || self.homes.iter().all(|journal| journal.slots().next().is_some()) {
                self.network.fill_gaps();
            }
        }
        Some(Violation::DeadEnd)
    }

    fn follow_listing(&mut self, home: usize, cancels: bool) {
        if cancels || listing(&self.homes[home]).iter().all(|listed| listed.state == PaymentState::Cancelling)
        {
            let _ = self.run(home, Form::CancelRuns(&RUNS));
        }
        for listed in listing(&self.homes[home]) {
            let id = listed.id;
            let form = match listed.state {
                PaymentState::Ambiguous => Form::Resolve(id),
                PaymentState::Unknown | PaymentState::Unreported => Form::Resume(id),
                state if cancels || state == PaymentState::Cancelling => Form::Cancel(id),
                _ => Form::Resume(id),
            };
            let _ = match self.run(home, form) {
                Err(Stop::Ambiguous) => self.run(home, Form::Resolve(id)),
                Err(Stop::ReferenceTaken | Stop::GroupExchanged) => self.run(home, Form::Cancel(id)),
                result => result,
            };
        }
    }

    /// Runs a command against an honest node and a node that rejects everything.
    fn run(&mut self, home: usize, form: Form) -> Result<(), Stop> {
        self.run_until(
            CommandLine { home, form, wait: Wait::Final, reopens: false },
            Source::Honest,
            Delivery::RejectedAndHonest,
        )
    }

    /// Runs a command to its end, against nodes that always respond in the same way.
    pub(super) fn run_until(
        &mut self,
        line: CommandLine,
        source: Source,
        delivery: Delivery,
    ) -> Result<(), Stop> {
        self.apply(Event::Begin(line));
        let mut retries = 0..4;
        loop {
            let command = self.command.as_ref().expect("the command is running");
            let event = match command.action {
                Action::Observe(_) => Event::Observe(source),
                Action::Submit(_) => Event::Deliver(delivery),
                Action::Sleep => {
                    self.network.execute_mempool();
                    retries.next().map_or(Event::Timeout, |_| Event::Retry)
                }
                Action::Finish(result) => {
                    self.apply(Event::Report);
                    return result;
                }
            };
            self.apply(event);
        }
    }
}
