//! Explores the shipped payment engine exhaustively with stateright.
//!
//! Two homes share one key. Their user makes some payments, repeats commands, and follows every hint ([`user`]). Any transaction
//! that has ever left a home may execute whenever its nonce is next ([`network`]). Timeouts and repeated commands are unlimited.
//! Each of the following events uses up one of a bounded number of faults:
//!
//! - a crash between any two effects;
//! - a fee bump or a cancellation, by the user or by an outside tool;
//! - a response of the Byzantine node, or of an honest node that lags or has pruned its blocks;
//! - a failed transaction, an expiry, or a reorganisation.
//!
//! The model leaves out signatures and proofs, which the light client's tests cover, and runs one command at a time.

mod network;
mod user;

use stateright::{Checker, HasDiscoveries, Model, Property};

use self::network::{Delivery, Network, Source, Transaction};
use self::user::{Command, Form, Outcome, Replacement, Wish};
use super::engine::{Action, Input};
use super::journal::Journal;
use super::mutants::{ACTIVE, Mutant};

const ONCE: &str = "no payment executes twice";
const OWN: &str = "a reported success has its own executed transaction";
const NEVER: &str = "a payment that was reported as not made never executes";
const LIVE: &str = "with an honest, current node, every payment can be completed or cancelled";

/// The configuration of one model-checking search: the payments to make, and the limits on nonces and
/// injected faults.
#[derive(Debug, Clone)]
struct Scenario {
    has_committee: bool,
    wishes: Vec<Wish>,
    nonces: u64,
    faults: u8,
    mutant: Option<Mutant>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct World {
    network: Network,
    /// The persisted payment journals of the two simulated wallets, which share one key.
    homes: [Journal; 2],
    wishes: Vec<Wish>,
    command: Option<Command>,
    faults_left: u8,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Event {
    Begin(usize, Form),
    Replace(usize, Replacement),
    ReplaceOutside(Transaction, Replacement),
    Observe(Source),
    Deliver(Delivery),
    Retry,
    Timeout,
    Report,
    Crash,
    Execute { transaction: Transaction, succeeds: bool },
    Settle,
    Reorganise,
    Expire,
}

impl Event {
    fn is_fault(self) -> bool {
        match self {
            Self::Begin(..) | Self::Retry | Self::Timeout | Self::Report | Self::Settle => false,
            Self::Observe(source) => source != Source::Honest,
            Self::Deliver(delivery) => delivery != Delivery::Honest,
            Self::Execute { succeeds, .. } => !succeeds,
            Self::Replace(..) | Self::ReplaceOutside(..) | Self::Crash | Self::Reorganise | Self::Expire => {
                true
            }
        }
    }
}

impl World {
    fn events(&self) -> Vec<Event> {
        let Some(command) = &self.command else {
            return [self.user_events(), self.network.events()].concat();
        };
        // The chain matters to a command only when it talks to a node, so other interleavings lead to no new outcomes.
        let mut events: Vec<_> = match command.action {
            Action::Observe(_) => self.network.sources().into_iter().map(Event::Observe).collect(),
            Action::Submit(_) => self.network.deliveries().into_iter().map(Event::Deliver).collect(),
            Action::Sleep => return vec![Event::Retry, Event::Timeout],
            Action::Finish(_) => return vec![Event::Report, Event::Crash],
        };
        events.push(Event::Crash);
        events.extend(self.network.events());
        events
    }

    fn apply(&mut self, event: Event) {
        match (event, self.command.as_ref().map(|command| &command.action)) {
            (Event::Begin(wish, form), _) => self.begin(wish, form),
            (Event::Replace(wish, replacement), _) => self.replace(wish, replacement),
            (Event::Observe(source), Some(Action::Observe(query))) => {
                let observations = self.network.observe(query, source);
                self.step(Input::Observed { observations, is_complete: true });
            }
            (Event::Deliver(delivery), Some(Action::Submit(batch))) => {
                let responses = batch
                    .iter()
                    .map(|raw| self.network.deliver(Transaction::decode(raw), delivery))
                    .collect();
                self.step(Input::Submitted(responses));
            }
            (Event::Retry, _) => self.step(Input::Retry),
            (Event::Timeout, _) => self.step(Input::Timeout),
            (Event::Report, _) => self.report(),
            (Event::Crash, _) => self.command = None,
            (event, _) => self.network.apply(event),
        }
    }

    /// Checks liveness: returns true if the user can complete the intended payment `wish`, or cancel it if
    /// `cancels` is set. One simulated node is honest, and the other rejects every transaction.
    fn can_finish(mut self, wish: usize, cancels: bool) -> bool {
        for _ in 0..6 {
            if self.wishes[wish].outcome != Outcome::Owed {
                return true;
            }
            if cancels && self.pending_payment(wish).is_some_and(|key| key.nonce >= self.network.next_nonce())
            {
                self.replace(wish, Replacement::Cancel);
            } else {
                self.begin(wish, self.wishes[wish].form);
            }
            let mut retries = 0..4;
            while let Some(command) = &self.command {
                self.apply(match command.action {
                    Action::Observe(_) => Event::Observe(Source::Honest),
                    Action::Submit(_) => Event::Deliver(Delivery::RejectedAndHonest),
                    Action::Sleep => retries.next().map_or(Event::Timeout, |_| Event::Retry),
                    Action::Finish(_) => Event::Report,
                });
                self.network.execute_mempool();
            }
            // A cancellation does not fill a nonce gap left by the other wallet. On timeout, it advises the
            // user to send an empty transaction with the missing nonce.
            if cancels && self.pending_payment(wish).is_some_and(|key| key.nonce > self.network.next_nonce())
            {
                self.network.fill_next_nonce();
            }
        }
        false
    }
}

impl Model for Scenario {
    type State = World;
    type Action = Event;

    fn init_states(&self) -> Vec<World> {
        let network = Network::new(self.has_committee);
        vec![World {
            network,
            homes: Default::default(),
            wishes: self.wishes.clone(),
            command: None,
            faults_left: self.faults,
        }]
    }

    fn actions(&self, world: &World, events: &mut Vec<Event>) {
        ACTIVE.set(self.mutant);
        events.extend(world.events().into_iter().filter(|event| world.faults_left > 0 || !event.is_fault()));
    }

    fn next_state(&self, world: &World, event: Event) -> Option<World> {
        ACTIVE.set(self.mutant);
        let mut world = world.clone();
        world.faults_left -= u8::from(event.is_fault());
        world.apply(event);
        Some(world)
    }

    fn within_boundary(&self, world: &World) -> bool {
        let mut slots = world.homes.iter().flat_map(Journal::slots);
        slots.all(|slot| slot.nonce < self.nonces && slot.payments.len() <= 3)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(ONCE, |_, world: &World| {
                (0..world.wishes.len()).all(|wish| world.network.successes(wish).count() <= 1)
            }),
            Property::always(OWN, |_, world: &World| {
                world.wishes.iter().enumerate().all(|(index, wish)| match wish.outcome {
                    Outcome::Paid(id) => {
                        world.network.successes(index).any(|(transaction, _)| transaction.id() == id)
                    }
                    _ => true,
                })
            }),
            Property::always(NEVER, |_, world: &World| {
                let mut wishes = world.wishes.iter().enumerate();
                wishes.all(|(index, wish)| {
                    world.network.successes(index).all(|(_, generation)| generation == wish.generation)
                })
            }),
            Property::always(LIVE, |scenario: &Self, world: &World| {
                ACTIVE.set(scenario.mutant);
                let can_finish = |wish| {
                    let can_cancel =
                        || world.pending_payment(wish).is_none() || world.clone().can_finish(wish, true);
                    world.clone().can_finish(wish, false) && can_cancel()
                };
                world.command.is_some() || world.due_wishes().all(can_finish)
            }),
        ]
    }
}

impl Scenario {
    /// Creates a model-checking scenario. Each entry of `payments` holds the index of the paying wallet, the
    /// amount, and the kind of command to use.
    fn new(has_committee: bool, faults: u8, payments: &[(usize, u8, Form)]) -> Self {
        let wishes = payments.iter().map(|(home, amount, form)| Wish::new(*home, *amount, *form)).collect();
        Self { has_committee, wishes, nonces: 4, faults, mutant: None }
    }

    /// Gives the scenario's first payment an expiry height (`valid_until`).
    fn expiring(mut self) -> Self {
        self.wishes[0].expires = true;
        self
    }

    /// Runs the model checker. Returns a violated invariant and the events that lead to the violation, if
    /// there is one. The search is deterministic, so rerunning the test reproduces the result.
    fn violation(self) -> Option<(&'static str, Vec<Event>)> {
        let forms: Vec<_> = self.wishes.iter().map(|wish| wish.form).collect();
        let title = format!(
            "{forms:?}, committee: {}, faults: {}, mutant: {:?}",
            self.has_committee, self.faults, self.mutant
        );
        let checker = self.checker().finish_when(HasDiscoveries::AnyFailures).spawn_bfs().join();
        eprintln!("{title}: {} states", checker.unique_state_count());
        [ONCE, OWN, NEVER, LIVE]
            .into_iter()
            .find_map(|name| Some((name, checker.discovery(name)?.into_actions())))
    }
}

const ONE: [(usize, u8, Form); 1] = [(0, 1, Form::Send)];
const ONE_WITH_REFERENCE: [(usize, u8, Form); 1] = [(0, 1, Form::Reference)];
const TWO_HOMES: [(usize, u8, Form); 2] = [(0, 1, Form::Send), (1, 1, Form::Reference)];
const LIST: [(usize, u8, Form); 2] = [(0, 1, Form::Row), (0, 2, Form::Row)];
const TWO_MONTHS: [(usize, u8, Form); 2] = [(0, 1, Form::Send), (0, 1, Form::Send)];

fn check_small_scenarios(has_committee: bool, faults: u8) {
    assert_eq!(Scenario::new(has_committee, faults + 1, &ONE).expiring().violation(), None);
    assert_eq!(Scenario::new(has_committee, faults + 1, &ONE_WITH_REFERENCE).violation(), None);
    for payments in [LIST, TWO_MONTHS, TWO_HOMES] {
        assert_eq!(Scenario::new(has_committee, faults, &payments).violation(), None);
    }
}

#[test]
fn the_invariants_hold_for_two_payments() {
    check_small_scenarios(true, 1);
}

#[test]
fn the_invariants_hold_for_two_payments_under_proof_of_work() {
    check_small_scenarios(false, 1);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn the_invariants_hold_for_more_faults() {
    for has_committee in [false, true] {
        check_small_scenarios(has_committee, 2);
    }
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn the_invariants_hold_for_three_payments() {
    for has_committee in [true, false] {
        for payments in [LIST, TWO_MONTHS] {
            let payments = [payments[0], payments[1], (1, 1, Form::Send)];
            assert_eq!(Scenario::new(has_committee, 1, &payments).violation(), None);
        }
    }
}

#[test]
fn each_mutant_breaks_an_invariant() {
    for (mutant, scenario) in [
        (Mutant::UnsettledBlockFreesNonce, Scenario::new(false, 2, &ONE)),
        (Mutant::UnsettledFailureFreesNonce, Scenario::new(false, 2, &ONE_WITH_REFERENCE)),
        (Mutant::ExpiryIgnoresNonce, Scenario::new(true, 2, &ONE).expiring()),
        (Mutant::SubmitWithoutRecord, Scenario::new(true, 1, &ONE)),
        (Mutant::RejectionEndsPayment, Scenario::new(true, 1, &ONE)),
        (Mutant::NoTakeover, Scenario::new(true, 1, &ONE)),
        (Mutant::NoGapFilling, Scenario::new(true, 1, &LIST)),
        (Mutant::NoSalt, Scenario::new(true, 1, &TWO_HOMES)),
        (Mutant::EqualTransactionIsOwn, Scenario::new(true, 1, &TWO_HOMES)),
        (Mutant::EqualTransactionFreesNonce, Scenario::new(true, 1, &ONE)),
        (Mutant::FirstNodeDecides, Scenario::new(false, 1, &ONE)),
        (Mutant::NodeIsBelieved, Scenario::new(true, 1, &ONE)),
    ] {
        assert!(Scenario { mutant: Some(mutant), ..scenario }.violation().is_some(), "{mutant:?} survives");
    }
}
