//! Tests a reorganisation that makes a duplicate of the very payment that `resume --retry-now` is about to sign again.

use super::commands::{CommandLine, Form};
use super::network::{ChainEvent, Delivery, Source, Transaction};
use super::world::{Event, World};
use crate::payments::engine::{Action, Input, Wait};

const INVOICE: Form = Form::Reference("invoice-1", 1);

#[test]
fn resume_signs_no_third_payment_for_another_homes_attempt() {
    let mut world = World::new(false);
    // The first home pays and retries early. Then the second home retries, and an outside tool cancels that attempt.
    let first = submit(&mut world, 0, INVOICE);
    world.apply(Event::Chain(ChainEvent::Fail(first)));
    let second = submit(&mut world, 0, INVOICE);
    world.apply(Event::Chain(ChainEvent::Fail(second)));
    let foreign = submit(&mut world, 1, INVOICE);
    world.run_until(0, INVOICE, Wait::Submitted, Delivery::Honest);
    world.apply(Event::Chain(ChainEvent::CancelOutside(foreign)));
    let cancellation = pending_transaction(&world);
    world.apply(Event::Chain(ChainEvent::Execute(cancellation)));

    // The command chooses the second home's attempt, but cannot find a free nonce before the reorganisation.
    begin(&mut world, 0, Form::Resume(first.id()));
    assert_eq!(observe_truncated_mempool(&mut world), Action::Sleep);
    for _ in 0..3 {
        world.apply(Event::Chain(ChainEvent::Reorganise));
    }
    for transaction in [first, second, cancellation] {
        world.apply(Event::Chain(ChainEvent::Execute(transaction)));
    }
    world.apply(Event::Retry);
    assert_eq!(observe(&mut world), Action::Finish(Ok(())));
    let command = world.command.as_ref().unwrap();
    assert_eq!(command.printed_receipt(), command.journal.find(first.id()));
}

/// Runs a command until it has submitted its transaction, and returns that transaction.
fn submit(world: &mut World, home: usize, form: Form) -> Transaction {
    begin(world, home, form);
    assert!(matches!(observe(world), Action::Submit(_)));
    world.apply(Event::Deliver(Delivery::Honest));
    assert_eq!(observe(world), Action::Finish(Ok(())));
    world.apply(Event::Report);
    pending_transaction(world)
}

fn begin(world: &mut World, home: usize, form: Form) {
    world.apply(Event::Begin(CommandLine { home, form, wait: Wait::Submitted, retries_now: true }));
}

/// Responds to the running command's queries, and returns its next other action.
fn observe(world: &mut World) -> Action {
    loop {
        match world.command.as_ref().unwrap().action.clone() {
            Action::Observe(_) => world.apply(Event::Observe(Source::Honest)),
            action => return action,
        };
    }
}

/// Responds like [`observe`], but as a node that lists only a part of its mempool.
fn observe_truncated_mempool(world: &mut World) -> Action {
    let command = world.command.as_mut().unwrap();
    while let Action::Observe(query) = &command.action {
        let mut observations = world.network.observe(query, Source::Honest);
        observations[0].is_mempool_truncated = true;
        command.step(Input::Observed { observations, is_complete: true }, &world.network);
    }
    command.action.clone()
}

fn pending_transaction(world: &World) -> Transaction {
    let (id, _) = world.network.mempool().pop_first().unwrap();
    Transaction::decode(id.0.as_slice())
}
