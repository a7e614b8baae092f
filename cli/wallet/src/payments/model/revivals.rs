//! Tests that the wallet adds no payment to a success that a reorganisation has revived.

use synod_types::TransactionId;

use super::commands::{CommandLine, Form, UNNAMED};
use super::network::{ChainEvent, Delivery, Source, Transaction};
use super::world::{Event, World};
use crate::payments::engine::{Action, Input, Stop, Wait};
use crate::payments::unresolved::{Circumstance, describe};

const INVOICE: Form = Form::Reference("invoice-1", 1);
const LIST: Form = Form::List("march", &[1]);

#[test]
fn resume_stops_if_its_payment_becomes_a_duplicate_while_it_waits_for_a_nonce() {
    let mut world = World::new(false);
    let first = submit_and_fail(&mut world, 0, INVOICE);
    let second = submit_and_fail(&mut world, 0, INVOICE);
    let foreign = submit(&mut world, 1, INVOICE);
    world.run_until(0, INVOICE, Wait::Submitted, Delivery::Honest);
    let cancellation = displace(&mut world, foreign);

    // The command chooses the second home's attempt as its debt.
    begin(&mut world, 0, Form::Resume(first.id()), Wait::Submitted);
    assert_eq!(observe_truncated_mempool(&mut world), Action::Sleep);
    reorganise(&mut world, [first, second, cancellation].map(ChainEvent::Execute));
    world.apply(Event::Retry);
    assert_eq!(observe(&mut world), Action::Finish(Err(Stop::NotOwed)));

    world.apply(Event::Report);
    assert!(is_listed_as_duplicate(&mut world, first));
}

#[test]
fn a_reference_finds_its_revived_first_attempt_after_another_home_has_taken_over() {
    let (mut world, first, foreign) = reference_taken_over_by_another_home();
    reorganise(&mut world, [ChainEvent::Execute(first)]);
    world.apply(Event::Chain(ChainEvent::Fail(foreign)));

    assert!(!is_listed_as_duplicate(&mut world, first));

    begin(&mut world, 0, INVOICE, Wait::Submitted);
    assert_shows_receipt(&mut world, first);
}

#[test]
fn a_revived_first_attempt_is_a_duplicate_if_another_homes_attempt_is_pending_or_has_succeeded() {
    let (mut world, first, foreign) = reference_taken_over_by_another_home();
    reorganise(&mut world, [ChainEvent::Execute(first)]);
    assert!(is_listed_as_duplicate(&mut world, first));
    world.apply(Event::Chain(ChainEvent::Execute(foreign)));
    assert!(is_listed_as_duplicate(&mut world, first));
}

#[test]
fn a_reference_stays_owed_if_its_revived_attempt_fails_again() {
    let (mut world, first, foreign) = reference_taken_over_by_another_home();
    reorganise(&mut world, [ChainEvent::Execute(first)]);
    world.apply(Event::Chain(ChainEvent::Fail(foreign)));
    begin(&mut world, 0, Form::Resume(foreign.id()), Wait::Submitted);
    assert_shows_receipt(&mut world, first);
    world.apply(Event::Report);

    reorganise(&mut world, [first, foreign].map(ChainEvent::Fail));
    world.network.execute_mempool();
    update_journal(&mut world);
    assert!(world.homes[0].owes_reference("invoice-1"));
}

#[test]
fn a_reference_finds_its_revived_first_attempt_after_a_retry_of_another_homes_attempt() {
    let (mut world, first, foreign) = reference_taken_over_by_another_home();
    world.apply(Event::Chain(ChainEvent::Fail(foreign)));
    submit(&mut world, 0, INVOICE);
    reorganise(&mut world, [ChainEvent::Execute(first), ChainEvent::Fail(foreign)]);
    world.apply(Event::Chain(ChainEvent::LoseMempool));

    begin(&mut world, 0, INVOICE, Wait::Submitted);
    assert_shows_receipt(&mut world, first);
}

#[test]
fn a_lost_retry_is_not_submitted_again_once_any_attempt_of_its_reference_has_succeeded() {
    for is_own_attempt_revived in [true, false] {
        let mut world = World::new(false);
        let own = submit_and_fail(&mut world, 0, INVOICE);
        let foreign = submit(&mut world, 1, INVOICE);
        world.run_until(0, INVOICE, Wait::Submitted, Delivery::Honest);
        world.apply(Event::Chain(ChainEvent::Fail(foreign)));

        begin(&mut world, 0, INVOICE, Wait::Included);
        assert!(matches!(observe(&mut world), Action::Submit(_)));
        world.apply(Event::Deliver(Delivery::Honest));
        assert_eq!(observe(&mut world), Action::Sleep);
        if is_own_attempt_revived {
            reorganise(&mut world, [ChainEvent::Execute(own), ChainEvent::Fail(foreign)]);
        } else {
            reorganise(&mut world, [ChainEvent::Execute(foreign)]);
        }
        world.apply(Event::Chain(ChainEvent::LoseMempool));
        world.apply(Event::Retry);
        // The revived attempt is either in the retry's family, or outside it.
        let action = observe(&mut world);
        assert!(
            matches!(action, Action::Finish(Err(Stop::NotOwed | Stop::PaidMeanwhile { .. }))),
            "{action:?}"
        );
        world.apply(Event::Report);

        begin(&mut world, 0, INVOICE, Wait::Submitted);
        assert_shows_receipt(&mut world, if is_own_attempt_revived { own } else { foreign });
    }
}

#[test]
fn a_cancelled_row_is_not_signed_again_if_its_first_attempt_is_revived_while_the_list_starts() {
    let (mut world, first) = row_with_cancelled_retry();
    begin(&mut world, 0, LIST, Wait::Submitted);
    while world.command.as_ref().unwrap().request_count == 0 {
        world.apply(Event::Observe(Source::Honest));
    }
    reorganise(&mut world, [ChainEvent::Execute(first)]);
    assert_row_is_paid_once(world, first);
}

#[test]
fn another_list_does_not_pay_a_cancelled_retry_until_its_first_attempt_is_settled() {
    let list = Form::List(UNNAMED, &[1]);
    for is_revived in [true, false] {
        let (mut world, first) = row_with_cancelled_retry();
        begin(&mut world, 0, list, Wait::Submitted);
        assert!(matches!(observe(&mut world), Action::Finish(Err(Stop::MayBeRevived(_)))));
        world.apply(Event::Report);
        assert!(world.homes[0].unpaid_in_run(UNNAMED).is_empty());

        if is_revived {
            reorganise(&mut world, [ChainEvent::Execute(first)]);
            begin(&mut world, 0, list, Wait::Submitted);
            assert_shows_receipt(&mut world, first);
        } else {
            world.apply(Event::Chain(ChainEvent::Settle));
            submit(&mut world, 0, list);
        }
    }
}

#[test]
fn another_list_does_not_pay_a_cancelled_retry_whose_first_attempt_has_lost_its_block() {
    let (mut world, _) = row_with_cancelled_retry();
    world.apply(Event::Chain(ChainEvent::Reorganise));
    begin(&mut world, 0, Form::List(UNNAMED, &[1]), Wait::Submitted);
    assert!(matches!(observe(&mut world), Action::Finish(Err(Stop::MayBeRevived(_)))));
    world.apply(Event::Report);
    submit(&mut world, 0, LIST);
}

#[test]
fn a_cancelled_retry_does_not_stop_a_list_that_cannot_mean_its_row() {
    for list in [Form::List("april", &[1]), Form::List(UNNAMED, &[2])] {
        let (mut world, _) = row_with_cancelled_retry();
        submit(&mut world, 0, list);
    }
}

#[test]
fn a_forced_list_that_repeats_a_cancelled_retry_replaces_the_equal_row_of_another_run() {
    let (mut world, _) = row_with_cancelled_retry();
    reject(&mut world, Form::List("april", &[1]));
    submit(&mut world, 0, Form::ForcedList("march", &[1]));
    let journal = &world.homes[0];
    assert!(journal.unpaid_in_run("april").into_iter().all(|row| !journal.record(row).is_wanted()));
}

#[test]
fn a_cancelled_row_is_not_signed_again_if_its_first_attempt_is_revived_while_it_waits_for_a_nonce() {
    let (mut world, first) = row_with_cancelled_retry();
    begin(&mut world, 0, LIST, Wait::Submitted);
    assert_eq!(observe_truncated_mempool(&mut world), Action::Sleep);
    reorganise(&mut world, [ChainEvent::Execute(first)]);
    world.apply(Event::Retry);
    assert_row_is_paid_once(world, first);
}

#[test]
fn resume_finds_a_settled_failure_that_a_rollback_has_turned_into_a_success() {
    let mut world = World::new(false);
    let first = submit_and_fail(&mut world, 0, INVOICE);
    world.apply(Event::Chain(ChainEvent::Settle));
    let second = submit_and_fail(&mut world, 0, INVOICE);
    world.apply(Event::Chain(ChainEvent::RollBack { kept: 0, regrows: true }));
    for event in
        [ChainEvent::Execute(first), ChainEvent::Fail(second), ChainEvent::Settle, ChainEvent::Settle]
    {
        world.apply(Event::Chain(event));
    }
    world.run_until(0, Form::Reconcile, Wait::Submitted, Delivery::Honest);

    begin(&mut world, 0, Form::Resume(second.id()), Wait::Submitted);
    assert_shows_receipt(&mut world, first);
}

/// Returns a world in which the first home has replaced its rejected early retry with the second home's pending attempt.
/// Also returns the failed first attempt, and the second home's attempt.
fn reference_taken_over_by_another_home() -> (World, Transaction, Transaction) {
    let mut world = World::new(false);
    let first = submit_and_fail(&mut world, 0, INVOICE);
    reject(&mut world, INVOICE);
    let foreign = submit(&mut world, 1, INVOICE);
    world.run_until(0, INVOICE, Wait::Submitted, Delivery::Honest);
    (world, first, foreign)
}

/// Returns a world in which a row has failed in an unsettled block, and its early retry was rejected and cancelled.
fn row_with_cancelled_retry() -> (World, Transaction) {
    let mut world = World::new(false);
    let first = submit_and_fail(&mut world, 0, LIST);
    reject(&mut world, LIST);
    assert!(world.run_until(0, Form::CancelRuns(&["march"]), Wait::Submitted, Delivery::Honest));
    (world, first)
}

/// Checks that the running list signs nothing, and that its repeat shows the receipt of `paid` and leaves no debt.
fn assert_row_is_paid_once(mut world: World, paid: Transaction) {
    let action = observe(&mut world);
    assert!(matches!(action, Action::Finish(_)), "{action:?}");
    world.apply(Event::Report);
    begin(&mut world, 0, LIST, Wait::Submitted);
    assert_shows_receipt(&mut world, paid);
    world.apply(Event::Report);
    let journal = &world.homes[0];
    assert!(!journal.needing_attention().any(|payment| journal.is_wanted_and_retryable(payment)));
}

fn is_listed_as_duplicate(world: &mut World, transaction: Transaction) -> bool {
    update_journal(world);
    let journal = &world.homes[0];
    let listed = journal.needing_attention().find(|listed| journal.id_of(*listed) == transaction.id());
    describe(journal, listed.unwrap()).circumstance == Some(Circumstance::Duplicate)
}

fn update_journal(world: &mut World) {
    // Resolving no payment only updates the journal.
    assert!(world.run_until(0, Form::Resolve(TransactionId::default()), Wait::Submitted, Delivery::Honest));
}

#[track_caller]
fn assert_shows_receipt(world: &mut World, paid: Transaction) {
    assert_eq!(observe(world), Action::Finish(Ok(())));
    let command = world.command.as_ref().unwrap();
    assert_eq!(command.printed_receipt().map(|key| command.journal.id(key)), Some(paid.id()));
}

/// Runs a command until it has submitted its transaction, and returns that transaction.
fn submit(world: &mut World, home: usize, form: Form) -> Transaction {
    begin(world, home, form, Wait::Submitted);
    assert!(matches!(observe(world), Action::Submit(_)));
    world.apply(Event::Deliver(Delivery::Honest));
    assert_eq!(observe(world), Action::Finish(Ok(())));
    world.apply(Event::Report);
    pending_transaction(world)
}

fn submit_and_fail(world: &mut World, home: usize, form: Form) -> Transaction {
    let transaction = submit(world, home, form);
    world.apply(Event::Chain(ChainEvent::Fail(transaction)));
    transaction
}

/// Runs a command in the first home, whose transaction the node rejects.
fn reject(world: &mut World, form: Form) {
    begin(world, 0, form, Wait::Submitted);
    assert!(matches!(observe(world), Action::Submit(_)));
    world.apply(Event::Deliver(Delivery::Unaffordable(1)));
    assert!(matches!(observe(world), Action::Finish(Err(Stop::Rejected { .. }))));
    world.apply(Event::Report);
}

/// Executes an outside tool's cancellation of `transaction`, and returns that cancellation.
fn displace(world: &mut World, transaction: Transaction) -> Transaction {
    world.apply(Event::Chain(ChainEvent::CancelOutside(transaction)));
    let cancellation = pending_transaction(world);
    world.apply(Event::Chain(ChainEvent::Execute(cancellation)));
    cancellation
}

/// Replaces as many of the newest blocks as there are `blocks`.
fn reorganise<const N: usize>(world: &mut World, blocks: [ChainEvent; N]) {
    for event in [ChainEvent::Reorganise; N].into_iter().chain(blocks) {
        world.apply(Event::Chain(event));
    }
}

/// Begins a command with `--retry-now`.
fn begin(world: &mut World, home: usize, form: Form, wait: Wait) {
    world.apply(Event::Begin(CommandLine { home, form, wait, retries_now: true }));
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
