//! Scripts that make a mutant break an invariant, for the mutants that need a rare sequence of events.

use super::commands::{ANNA, BEN, CommandLine, Form};
use super::network::{ChainEvent, Delivery, Source, Transaction};
use super::world::{Event, World};
use super::{INVOICE, MARCH, full_scenario};
use crate::payments::engine::{Response, Wait};
use crate::payments::mutants::{ACTIVE, Mutant};

/// The node accepts a transaction, and loses it. The chain can still execute it.
const LOST: Delivery = Delivery::Withheld(Response::Accepted);
/// The node keeps a transaction, and the command times out.
const SILENT: Delivery = Delivery::Withheld(Response::Silent);
/// A list whose first row is unaffordable under `Delivery::Unaffordable(2)`, so that the others wait behind a gap.
const BLOCKED_LIST: Form = Form::List("march", &[(BEN, 2), (BEN, 3), (ANNA, 1)]);

/// Returns the script for `mutant`. It runs on a network without the rule `payment_names`, which would hide some faults.
pub(super) fn script_for(mutant: Mutant) -> Option<fn() -> World> {
    Some(match mutant {
        Mutant::UnsettledBlockFreesNonce => || {
            let mut world = World::new(false, false);
            world.submit(0, Form::Send(1), SILENT);
            world.change_next(ChainEvent::CancelOutside);
            world.change_next(ChainEvent::Execute);
            world.submit(0, Form::Send(1), LOST);
            world.apply(Event::Chain(ChainEvent::Reorganise));
            world.execute_payments();
            world
        },
        Mutant::ExpiryIgnoresNonce => || {
            let mut world = World::new(true, false);
            world.submit(0, Form::SendExpiring(1), SILENT);
            world.execute_payments();
            world.apply(Event::Chain(ChainEvent::Expire));
            world.submit_at_pruned_node(0, Form::Send(1));
            world
        },
        Mutant::NoGapFilling => || {
            let mut world = World::new(true, false);
            world.submit(0, Form::SendExpiring(1), LOST);
            world.submit(0, Form::Send(2), LOST);
            world.apply(Event::Chain(ChainEvent::Expire));
            world
        },
        Mutant::AgainClosesUnknownPayment => || {
            let mut world = World::new(true, false);
            world.submit(0, Form::Send(1), SILENT);
            world.execute_payments();
            world.submit_at_pruned_node(0, Form::SendAgain(1));
            world.execute_payments();
            world.submit(0, Form::Send(1), Delivery::Honest);
            world.execute_payments();
            world
        },
        Mutant::CancelLowestFirst => || {
            let mut world = World::new(true, false);
            world.submit(0, BLOCKED_LIST, Delivery::Unaffordable(2));
            world.submit(0, Form::CancelRuns(&["march"]), Delivery::Honest);
            world
        },
        Mutant::ReleasesSilently => || {
            let mut world = World::new(true, false);
            world.submit(0, BLOCKED_LIST, Delivery::Unaffordable(2));
            world.submit(0, Form::Send(4), Delivery::Honest);
            world
        },
        Mutant::RetryEvicts => || {
            let mut world = World::new(true, false);
            world.submit(0, Form::Send(1), Delivery::Unaffordable(1));
            world.submit(1, Form::Send(2), Delivery::Honest);
            world.submit(0, Form::Send(1), Delivery::Honest);
            world
        },
        Mutant::RevivalIsIgnored => || {
            let mut world = World::new(true, false);
            world.submit(0, Form::Send(1), LOST);
            let first = world.next_transactions()[0];
            world.change_next(ChainEvent::CancelOutside);
            world.change_next(ChainEvent::Execute);
            world.submit(0, Form::Reconcile, Delivery::Honest);
            world.submit(0, Form::Resume(first.id()), Delivery::Unaffordable(1));
            world.apply(Event::Chain(ChainEvent::RollBack { kept: 0, regrows: true }));
            world.apply(Event::Chain(ChainEvent::Execute(first)));
            world
        },
        Mutant::MissingTransactionIsIgnored => || {
            let mut world = World::new(true, false);
            world.submit(0, MARCH, Delivery::Honest);
            world.execute_payments();
            world.submit_at_pruned_node(1, MARCH);
            world
        },
        Mutant::ResubmitsOtherNames => || {
            let mut world = World::new(true, false);
            world.submit(0, Form::Send(2), LOST);
            world.submit(0, INVOICE, LOST);
            world.submit(1, INVOICE, Delivery::Honest);
            world.network.execute_mempool();
            world.submit_at_pruned_node(0, Form::Send(3));
            world
        },
        Mutant::LaterPaymentIsIgnored | Mutant::EditForgetsEarlierVersion => || {
            let mut world = World::new(true, false);
            world.submit(0, Form::Reference("invoice-1", 2), Delivery::Unaffordable(2));
            world.submit(0, Form::ByHand(1), Delivery::Honest);
            world.network.execute_mempool();
            world.submit(0, INVOICE, Delivery::Honest);
            world
        },
        Mutant::NamelessPaymentIsIgnored => || {
            let mut world = World::new(true, false);
            world.submit(0, INVOICE, Delivery::Unaffordable(1));
            world.submit(0, Form::CancelRuns(&["invoice-1"]), Delivery::Honest);
            world.network.execute_mempool();
            world.submit(0, Form::ByHand(1), Delivery::Honest);
            world.network.execute_mempool();
            world.submit(1, INVOICE, Delivery::Honest);
            world
        },
        _ => return None,
    })
}

impl World {
    fn submit(&mut self, home: usize, form: Form, delivery: Delivery) {
        let line = CommandLine { home, form, wait: Wait::Submitted, reopens: false };
        let _ = self.run_until(line, Source::Honest, delivery);
    }

    fn submit_at_pruned_node(&mut self, home: usize, form: Form) {
        let line = CommandLine { home, form, wait: Wait::Submitted, reopens: false };
        let _ = self.run_until(line, Source::Pruned, Delivery::Honest);
    }

    /// Returns the transactions that can execute next, ordered by their amounts.
    fn next_transactions(&self) -> Vec<Transaction> {
        let executed = |event| if let ChainEvent::Execute(next) = event { Some(next) } else { None };
        self.network.events().into_iter().filter_map(executed).collect()
    }

    /// Applies `event` to the next transaction, preferring an empty one.
    fn change_next(&mut self, event: fn(Transaction) -> ChainEvent) {
        self.apply(Event::Chain(event(self.next_transactions()[0])));
    }

    fn execute_payments(&mut self) {
        while let Some(next) = self.next_transactions().pop() {
            self.apply(Event::Chain(ChainEvent::Execute(next)));
        }
    }
}

#[test]
fn each_script_breaks_an_invariant_only_with_its_mutant() {
    let mut wrong = Vec::new();
    for mutant in Mutant::ALL.iter().copied() {
        let Some(script) = script_for(mutant) else { continue };
        let [sound, broken] = [None, Some(mutant)].map(|mutant| {
            ACTIVE.set(mutant);
            super::Scenario { mutant, ..full_scenario(true, false) }.violation_in(&script())
        });
        if sound.is_some() || broken.is_none() {
            wrong.push((mutant, sound, broken));
        }
    }
    assert_eq!(wrong, []);
}
