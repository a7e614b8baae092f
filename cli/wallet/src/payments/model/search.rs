//! Explores a scenario exhaustively, or with seeded random walks.

use stateright::{Checker, HasDiscoveries, Model, Property};
use synod_consensus_core::random::Random;

use super::commands::{CommandLine, Form};
use super::invariants::Violation;
use super::world::{Event, World};
use crate::payments::engine::Wait;
use crate::payments::mutants::{ACTIVE, Mutant};

/// The user's choices, and the bounds of a search.
#[derive(Debug, Clone)]
pub(super) struct Scenario {
    pub(super) has_committee: bool,
    /// True if the network has the rule `payment_names`.
    pub(super) has_rule: bool,
    /// The commands that the user may issue at any time.
    pub(super) forms: Vec<Form>,
    /// True if the user may also issue the commands that take the id of a listed payment.
    pub(super) uses_ids: bool,
    /// True if the user may pass `--reopen`.
    pub(super) reopens: bool,
    pub(super) waits: &'static [Wait],
    pub(super) homes: usize,
    /// True if the first wallet may lose its journal, or restore an old one.
    pub(super) loses_journals: bool,
    pub(super) commands: u8,
    pub(super) faults: u8,
    pub(super) mutant: Option<Mutant>,
}

/// A broken invariant, and the events that lead to it.
pub(super) type Counterexample = (Violation, Vec<Event>);

impl Scenario {
    /// Visits every state within the bounds, and returns a shortest counterexample.
    pub(super) fn explore(&self) -> Option<Counterexample> {
        let checker = self.clone().checker().finish_when(HasDiscoveries::AnyFailures).spawn_bfs().join();
        eprintln!("{self:?}: {} states", checker.unique_state_count());
        let path = checker.discoveries().into_values().next()?;
        Some((self.violation_in(path.last_state())?, path.into_actions()))
    }

    /// Checks one random path through the scenario.
    pub(super) fn walk(&self, seed: u64) -> Option<Counterexample> {
        let (world, events) = self.random_path(seed);
        Some((self.violation_in(&world)?, events))
    }

    /// Takes one random path through the scenario, up to its first violation. Returns the last state and the events.
    pub(super) fn random_path(&self, seed: u64) -> (World, Vec<Event>) {
        ACTIVE.set(self.mutant);
        let mut random = Random::new(seed);
        // A walk that keeps to a few commands repeats them more often.
        let form_count = random.between(2, 7);
        let forms = (0..form_count).filter_map(|_| random.pick(&self.forms).copied()).collect();
        let homes = if random.below(3) == 0 { self.homes } else { 1 };
        let loses_journals = self.loses_journals && random.below(3) == 0;
        let scenario = Self { forms, homes, loses_journals, ..self.clone() };
        let commands = random.between(2, self.commands.into());
        let mut world = World::new(self.has_committee, self.has_rule);
        let mut events = Vec::new();
        while world.command.is_some() || u64::from(world.command_count) < commands {
            let event = scenario.random_event(&world, &mut random);
            world.apply(event);
            events.push(event);
            if world.check().is_some() {
                break;
            }
        }
        (world, events)
    }

    fn random_event(&self, world: &World, random: &mut Random) -> Event {
        let mut events = Vec::new();
        self.actions(world, &mut events);
        let prefers_fault = random.below(if matches!(events[0], Event::Deliver(_)) { 2 } else { 7 }) == 0;
        let prefers_chain = random.below(3) == 0;
        let score = |event: &Event| {
            (event.is_fault() == prefers_fault, matches!(event, Event::Chain(_)) == prefers_chain)
        };
        let best = events.iter().map(score).max();
        events.retain(|event| Some(score(event)) == best);
        if events.contains(&Event::Retry) && random.below(3) > 0 {
            return Event::Retry;
        }
        *random.pick(&events).expect("a command can always start or continue")
    }

    pub(super) fn violation_in(&self, world: &World) -> Option<Violation> {
        ACTIVE.set(self.mutant);
        let found = world.check();
        if found.is_some() || world.command.is_some() {
            return found;
        }
        world.check_future()
    }
}

impl Model for Scenario {
    type State = World;
    type Action = Event;

    fn init_states(&self) -> Vec<World> {
        vec![World::new(self.has_committee, self.has_rule)]
    }

    fn actions(&self, world: &World, events: &mut Vec<Event>) {
        ACTIVE.set(self.mutant);
        events.extend(
            world.events().into_iter().filter(|event| world.fault_count < self.faults || !event.is_fault()),
        );
        if world.command.is_some() || world.command_count == self.commands {
            return;
        }
        if self.loses_journals && world.fault_count < self.faults && world.homes[0].slots().next().is_some() {
            events.extend([Event::BackUp, Event::Restore]);
        }
        for home in 0..self.homes {
            let with_ids = if self.uses_ids { world.forms_with_ids(home) } else { Vec::new() };
            for form in self.forms.iter().copied().chain(with_ids) {
                for wait in self.waits.iter().copied() {
                    let line = CommandLine { home, form, wait, reopens: false };
                    events.push(Event::Begin(line));
                    if self.reopens
                        && form.name().is_some()
                        && world
                            .user
                            .intentions
                            .iter()
                            .any(|intention| intention.cancelled_in.contains(&home))
                    {
                        events.push(Event::Begin(CommandLine { reopens: true, ..line }));
                    }
                }
            }
        }
    }

    fn next_state(&self, world: &World, event: Event) -> Option<World> {
        ACTIVE.set(self.mutant);
        let mut world = world.clone();
        world.apply(event);
        Some(world)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![Property::always("the invariants", |scenario: &Self, world| {
            scenario.violation_in(world).is_none()
        })]
    }
}
