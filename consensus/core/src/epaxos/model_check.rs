//! Model-checks EPaxos with two interfering payloads. The stateright model runs the production state machine,
//! and explores every reachable state within bounds.
//!
//! Two members propose one payload each. Messages may be delayed, reordered, duplicated or lost. At any time,
//! a member may recover an instance, or lose power and restart from its journal; the bounds limit how often.
//! Seals are omitted, because payloads do not depend on them. Retransmissions and rejections are also
//! omitted.
//!
//! A committee of five has too many states, so its model is narrower: responses arrive immediately, commits
//! are not delivered, all members hold both payloads, and the only recovery is of the first payload by the
//! last member.
//!
//! Set `SYNOD_EXPLORE_RECOVERIES` and `SYNOD_EXPLORE_RESTARTS` to change the bounds.
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};

use stateright::{Checker, Model, Property};
use synod_types::mutant;

use super::messages::{Command, Id, Kind, Phase, Value};
use super::stage::{Stage, payload_id};
use super::*;
use crate::committee::History;
use crate::committee::rules::Rules as _;
use crate::committee::stage::{WALL, body};
use crate::effects::Effect;
use crate::protocol::{Input, Peer, Protocol as _, Verified};
use crate::random::Random;

const AGREEMENT: &str = "an instance is committed with one value";
const VISIBILITY: &str = "of two payloads that interfere one depends on the other";
const AT_ONCE: &str = "both are committed after one exchange or two";
const GIVEN_UP: &str = "one is given up, and the other is committed";
const TAKEN_OVER: &str = "a payload is committed that somebody took over";

#[derive(Debug, Clone, Copy)]
struct Bounds {
    members: u8,
    recoveries: u8,
    restarts: u8,
}

impl Bounds {
    /// True if the committee has more than three members. The model checker then explores fewer behaviours,
    /// because the full state space is too large.
    fn limits_exploration(self) -> bool {
        self.members > 3
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct SystemState {
    /// Each member's state, as an index into the table of interned states.
    members: Vec<u32>,
    /// The messages in the network, as sorted indexes into the table of interned messages.
    network: Vec<u32>,
    recoveries: u8,
    restarts: u8,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Action {
    Propose(u8),
    Deliver(u32),
    /// A proposer stops waiting for the remaining PreAccept responses.
    Hurry(u8),
    /// `Recover(a, b)`: member `a` starts recovery of the instance that member `b` proposed.
    Recover(u8, u8),
    Restart(u8),
}

#[derive(Clone)]
struct MemberState {
    machine: EPaxos,
    journal: Vec<Record>,
}

struct Envelope {
    from: u8,
    to: u8,
    message: Message,
}

#[derive(Default)]
struct Tables {
    members: Vec<MemberState>,
    numbers: BTreeMap<String, u32>,
    envelopes: Vec<Envelope>,
    envelope_numbers: BTreeMap<(u8, u8, String), u32>,
    after: BTreeMap<(u32, Action), (u32, Vec<u32>)>,
}

struct System {
    bounds: Bounds,
    mutant_id: Option<&'static str>,
    configs: Vec<Config>,
    tables: Mutex<Tables>,
}

impl MemberState {
    /// Returns a deduplication key with all of the member's state that affects how it handles payloads.
    fn deduplication_key(&self, me: u8) -> String {
        let open = self.machine.open.iter().filter(|(id, _)| id.kind == Kind::Payload);
        let open = open.map(|(id, InstanceState { state, lead, highest_rejection, .. })| {
            (id, state, lead, highest_rejection)
        });
        format!(
            "{me} {:?} {}",
            open.collect::<Vec<_>>(),
            self.machine.common.bodies.held_and_missing_counts().0
        )
    }

    fn committed(&self, id: Id) -> Option<&Value> {
        let state = self.machine.state(id).filter(|state| state.phase == Phase::Committed)?;
        state.value.as_ref()
    }
}

fn is_explored(message: &Message) -> bool {
    match message {
        Message::PreAccept { id, .. }
        | Message::PreAccepted { id, .. }
        | Message::Accept { id, .. }
        | Message::Accepted { id, .. }
        | Message::Commit { id, .. }
        | Message::Recover { id, .. }
        | Message::Report { id, .. } => id.kind == Kind::Payload,
        Message::AskBody { .. } | Message::Body(_) => true,
        _ => false,
    }
}

impl System {
    fn new(bounds: Bounds, mutant_id: Option<&'static str>) -> Self {
        let config = |me: u8| Stage::with(bounds.members, me.into()).config;
        let configs = (0..bounds.members).map(config).collect();
        Self { bounds, mutant_id, configs, tables: Mutex::default() }
    }

    fn tables(&self) -> MutexGuard<'_, Tables> {
        self.tables.lock().unwrap()
    }

    /// Runs one step of a member. Stores its new state and the messages that it sent.
    fn run_step(
        &self,
        tables: &mut Tables,
        me: u8,
        mut journal: Vec<Record>,
        act: impl FnOnce(&[Record], &mut Cx<'_>) -> EPaxos,
    ) -> (u32, Vec<u32>) {
        let mut random = Random::new(0);
        let mut records = Vec::new();
        let mut restates = false;
        let mut effects = Vec::new();
        let mut cx = Context::new(Time(0), WALL, &mut random, &mut records, &mut restates, &mut effects);
        let run = || act(&journal, &mut cx);
        let machine = match self.mutant_id {
            Some(id) => mutant::with(id, run),
            None => run(),
        };
        journal.extend(records);
        let mut sent = Vec::new();
        for effect in effects {
            let (to, message) = match effect {
                Effect::Send { to, message } => (Some(to), message),
                Effect::Broadcast(message) => (None, message),
                _ => continue,
            };
            let others = (0..self.bounds.members).filter(|other| *other != me);
            for to in others.filter(|other| to.is_none_or(|to| to == Peer(u64::from(*other)))) {
                if is_explored(&message) {
                    sent.push(tables.intern_envelope(me, to, &message));
                }
            }
        }
        (tables.intern_member(me, MemberState { machine, journal }), sent)
    }

    fn apply_action(&self, tables: &mut Tables, members: &[u32], action: Action) -> (u8, u32, Vec<u32>) {
        let me = match action {
            Action::Propose(me) | Action::Hurry(me) | Action::Recover(me, _) | Action::Restart(me) => me,
            Action::Deliver(envelope) => tables.envelopes[envelope as usize].to,
        };
        let number = members[usize::from(me)];
        if let Some((next, sent)) = tables.after.get(&(number, action)) {
            return (me, *next, sent.clone());
        }
        let MemberState { mut machine, journal } = tables.members[number as usize].clone();
        let (next, sent) = match action {
            Action::Propose(_) => self.run_step(tables, me, journal, |_, cx| {
                machine.propose(body(&format!("of {me}")), cx);
                machine
            }),
            Action::Hurry(_) => self.run_step(tables, me, journal, |_, cx| {
                machine.choose_fast_or_slow_path(payload_id(1, me), true, cx);
                machine
            }),
            Action::Recover(_, of) => self.run_step(tables, me, journal, |_, cx| {
                machine.track_instance(payload_id(1, of), cx);
                if machine.phase(payload_id(1, of)) != Phase::Committed {
                    machine.recover_instance(payload_id(1, of), cx);
                }
                machine
            }),
            Action::Deliver(envelope) => {
                let Envelope { from, message, .. } = &tables.envelopes[envelope as usize];
                let from = Peer(u64::from(*from));
                let message = Verified::new(message.clone());
                self.run_step(tables, me, journal, |_, cx| {
                    machine.step(Input::Message { from, message }, cx);
                    machine
                })
            }
            Action::Restart(_) => {
                let config = self.configs[usize::from(me)].clone();
                let restart = |journal: &[Record], cx: &mut Cx<'_>| {
                    EPaxos::start(config, journal.to_vec(), &History::default(), cx)
                };
                self.run_step(tables, me, journal, restart)
            }
        };
        tables.after.insert((number, action), (next, sent.clone()));
        (me, next, sent)
    }

    /// Returns the values that members have committed for the instance that member `of` proposed.
    fn committed_values(&self, system_state: &SystemState, of: u8) -> Vec<Value> {
        let tables = self.tables();
        let committed = |number: &u32| tables.members[*number as usize].committed(payload_id(1, of)).cloned();
        system_state.members.iter().filter_map(committed).collect()
    }

    fn decided(&self, system_state: &SystemState) -> Option<(Value, Value)> {
        Some((self.committed_values(system_state, 0).pop()?, self.committed_values(system_state, 1).pop()?))
    }
}

impl Tables {
    fn intern_member(&mut self, me: u8, member: MemberState) -> u32 {
        let Self { members, numbers, .. } = self;
        *numbers.entry(member.deduplication_key(me)).or_insert_with(|| {
            members.push(member);
            members.len() as u32 - 1
        })
    }

    fn intern_envelope(&mut self, from: u8, to: u8, message: &Message) -> u32 {
        let Self { envelopes, envelope_numbers, .. } = self;
        *envelope_numbers.entry((from, to, format!("{message:?}"))).or_insert_with(|| {
            envelopes.push(Envelope { from, to, message: message.clone() });
            envelopes.len() as u32 - 1
        })
    }
}

impl Tables {
    /// True if delivering the message can no longer change its receiver's state, so the model checker may
    /// discard it. Valid only in models without restarts.
    fn has_no_effect(&self, members: &[u32], envelope: u32) -> bool {
        let Envelope { to, message, .. } = &self.envelopes[envelope as usize];
        let machine = &self.members[members[usize::from(*to)] as usize].machine;
        let known = |id: &Id| machine.open.get(id).map(|instance| (&instance.state, &instance.lead));
        match message {
            Message::PreAccept { id, .. } => {
                known(id).is_some_and(|(state, _)| state.phase != Phase::Unknown)
            }
            Message::Accept { id, ballot, .. } => known(id).is_some_and(|(state, _)| {
                let is_accepted = state.phase == Phase::Accepted && state.accepted >= *ballot;
                state.phase == Phase::Committed || state.promised > *ballot || is_accepted
            }),
            Message::Commit { id, .. } => known(id).is_some_and(|(state, _)| state.phase == Phase::Committed),
            Message::Recover { id, ballot } => known(id).is_some_and(|(state, _)| state.promised >= *ballot),
            Message::PreAccepted { id, .. } => !known(id)
                .is_some_and(|(_, lead)| matches!(lead, Some(CoordinatorPhase::PreAccepting { .. }))),
            Message::Accepted { id, ballot: of } => !known(id).is_some_and(|(_, lead)| match lead {
                Some(
                    CoordinatorPhase::Accepting { ballot, .. } | CoordinatorPhase::Recovering { ballot, .. },
                ) => ballot == of,
                Some(CoordinatorPhase::PreAccepting { .. }) => *of == Ballot::default(),
                None => false,
            }),
            Message::Report { id, ballot: of, .. } => !known(id).is_some_and(
                |(_, lead)| matches!(lead, Some(CoordinatorPhase::Recovering { ballot, .. }) if ballot == of),
            ),
            _ => false,
        }
    }
}

impl Model for System {
    type State = SystemState;
    type Action = Action;

    fn init_states(&self) -> Vec<SystemState> {
        let mut tables = self.tables();
        let start = |me: u8| {
            let config = self.configs[usize::from(me)].clone();
            let start = |_: &[Record], cx: &mut Cx<'_>| {
                let mut machine = EPaxos::start(config, Vec::new(), &History::default(), cx);
                if self.bounds.limits_exploration() {
                    (0..2).for_each(|of| machine.store_payload(body(&format!("of {of}")), cx));
                }
                machine
            };
            self.run_step(&mut tables, me, Vec::new(), start).0
        };
        let members = (0..self.bounds.members).map(start).collect();
        let Bounds { recoveries, restarts, .. } = self.bounds;
        vec![SystemState { members, network: Vec::new(), recoveries, restarts }]
    }

    fn actions(&self, system_state: &SystemState, actions: &mut Vec<Action>) {
        let tables = self.tables();
        for proposer in [0, 1] {
            let machine = &tables.members[system_state.members[usize::from(proposer)] as usize].machine;
            if machine.own_unexecuted_count(Kind::Payload) == 0 {
                actions.push(Action::Propose(proposer));
            }
            let lead = machine.open.get(&payload_id(1, proposer)).and_then(|instance| instance.lead.as_ref());
            if matches!(lead, Some(CoordinatorPhase::PreAccepting { replies }) if replies.len() > 1) {
                actions.push(Action::Hurry(proposer));
            }
        }
        for me in 0..self.bounds.members {
            if system_state.recoveries > 0 {
                let is_tried =
                    |of: &u8| !self.bounds.limits_exploration() || (me + 1, *of) == (self.bounds.members, 0);
                actions.extend([0, 1].into_iter().filter(is_tried).map(|of| Action::Recover(me, of)));
            }
            if system_state.restarts > 0 {
                actions.push(Action::Restart(me));
            }
        }
        actions.extend(system_state.network.iter().map(|envelope| Action::Deliver(*envelope)));
    }

    fn next_state(&self, system_state: &SystemState, action: Action) -> Option<SystemState> {
        let mut next = system_state.clone();
        let mut at_once = vec![action];
        while let Some(action) = at_once.pop() {
            let mut tables = self.tables();
            let (me, number, sent) = self.apply_action(&mut tables, &next.members, action);
            next.members[usize::from(me)] = number;
            for envelope in sent {
                match tables.envelopes[envelope as usize].message {
                    _ if !self.bounds.limits_exploration() => next.network.push(envelope),
                    Message::PreAccepted { .. } | Message::Accepted { .. } | Message::Report { .. } => {
                        at_once.push(Action::Deliver(envelope));
                    }
                    Message::Commit { .. } | Message::Body(_) => {}
                    _ => next.network.push(envelope),
                }
            }
        }
        next.network.sort_unstable();
        next.network.dedup();
        if self.bounds.restarts == 0 {
            let tables = self.tables();
            next.network.retain(|envelope| !tables.has_no_effect(&next.members, *envelope));
        }
        if next == *system_state {
            return None;
        }
        match action {
            Action::Recover(..) => next.recoveries -= 1,
            Action::Restart(_) => next.restarts -= 1,
            Action::Propose(_) | Action::Hurry(_) | Action::Deliver(_) => {}
        }
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(AGREEMENT, |system: &Self, system_state: &SystemState| {
                [0, 1].iter().all(|of| {
                    system
                        .committed_values(system_state, *of)
                        .array_windows()
                        .all(|[previous, next]| previous == next)
                })
            }),
            Property::always(VISIBILITY, |system: &Self, system_state: &SystemState| {
                system.decided(system_state).is_none_or(|(one, other)| {
                    let is_known =
                        one.deps.covers(payload_id(1, 1).at) || other.deps.covers(payload_id(1, 0).at);
                    is_known || one.command == Command::Nop || other.command == Command::Nop
                })
            }),
            Property::sometimes(AT_ONCE, |system: &Self, system_state: &SystemState| {
                let is_untouched = system_state.recoveries == system.bounds.recoveries;
                is_untouched && system.decided(system_state).is_some()
            }),
            Property::sometimes(GIVEN_UP, |system: &Self, system_state: &SystemState| {
                system.decided(system_state).is_some_and(|(one, other)| {
                    (one.command == Command::Nop) != (other.command == Command::Nop)
                })
            }),
            Property::sometimes(TAKEN_OVER, |system: &Self, system_state: &SystemState| {
                let tables = system.tables();
                let is_taken_over = |number: &u32| {
                    let member = &tables.members[*number as usize];
                    let value = member.committed(payload_id(1, 0));
                    let is_payload = value.is_some_and(|value| value.command != Command::Nop);
                    let state = member.machine.state(payload_id(1, 0));
                    is_payload && state.is_some_and(|state| state.accepted > Ballot::default())
                };
                system_state.members.iter().any(is_taken_over)
            }),
        ]
    }
}

fn env_or(name: &str, usual: u8) -> u8 {
    std::env::var(name).ok().and_then(|text| text.parse().ok()).unwrap_or(usual)
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn epx_3_three_members_agree_in_every_interleaving_of_two_conflicting_payloads() {
    let bounds = Bounds {
        members: 3,
        recoveries: env_or("SYNOD_EXPLORE_RECOVERIES", 1),
        restarts: env_or("SYNOD_EXPLORE_RESTARTS", 0),
    };
    let checker = System::new(bounds, None).checker().threads(1).spawn_bfs().join();
    println!("{bounds:?}: {} states, depth {}", checker.unique_state_count(), checker.max_depth());
    checker.assert_properties();
}

/// Model-checks five members. The search ends after `SYNOD_EXPLORE_MILLIONS` million steps.
#[test]
fn epx_3_five_members_agree_within_narrower_bounds() {
    let bounds = Bounds { members: 5, recoveries: 1, restarts: 0 };
    let steps = usize::from(env_or("SYNOD_EXPLORE_MILLIONS", 1)) * 1_000_000;
    let checker = System::new(bounds, None).checker().threads(1).target_state_count(steps).spawn_bfs().join();
    println!(
        "{bounds:?}: {} steps, {} states, depth {}",
        checker.state_count(),
        checker.unique_state_count(),
        checker.max_depth()
    );
    for rule in [AGREEMENT, VISIBILITY] {
        assert_eq!(checker.discovery(rule).map(|path| path.into_actions()), None, "{rule}");
    }
    assert!([AT_ONCE, GIVEN_UP, TAKEN_OVER].iter().all(|event| checker.discovery(event).is_some()));
}
