//! A test harness that drives EPaxos members step by step.
#![cfg_attr(not(test), allow(dead_code))]

use synod_types::Slot;

use super::messages::{Ballot, Command, Id, Kind, Message, State, Value};
use super::vector::{Vector, Vertex};
use super::{EPaxos, Limits};
use crate::committee::{MemberIndex, Payload};
use crate::protocol::Input;

pub(crate) type Stage = crate::committee::stage::Stage<EPaxos>;

impl Stage {
    pub(crate) fn with(members: u8, me: usize) -> Self {
        Self::with_members(members, me, Limits { window: 12, in_flight: 6, ..Limits::default() })
    }

    /// Returns the member's durable state of an instance.
    pub(crate) fn durable_state(&self, id: Id) -> State {
        self.replica.protocol().remembered(id).cloned().unwrap_or_default()
    }

    /// Returns the instances and values for which the member under test has sent a COMMIT.
    pub(crate) fn sent_commits(&self) -> Vec<(Id, Value)> {
        let commits = self.sent.iter().filter_map(|(_, message)| match message {
            Message::Commit { id, value } => Some((*id, value.clone())),
            _ => None,
        });
        commits.collect()
    }

    /// Delivers a proposal of another member.
    pub(crate) fn receive_proposal(&mut self, from: u8, number: u64, deps: Vec<u64>, body: &Payload) {
        let id = payload_id(number, from);
        let initial = value(body, deps);
        self.receive(from, Message::PreAccept { id, initial, body: Some(body.clone()) });
    }
}

pub(crate) fn payload_id(number: u64, member: u8) -> Id {
    Id { kind: Kind::Payload, at: Vertex { number, member: MemberIndex(member) } }
}

pub(crate) fn value(body: &Payload, deps: Vec<u64>) -> Value {
    Value { command: Command::Payload(body.digest()), deps: vector_of(deps) }
}

pub(crate) fn vector_of(rows: Vec<u64>) -> Vector {
    let mut vector = Vector::none(rows.len());
    (0..).map(MemberIndex).zip(rows).for_each(|(member, number)| vector.set(member, number));
    vector
}

pub(crate) fn ballot(round: u64, member: u8) -> Ballot {
    Ballot { round, member: MemberIndex(member) }
}

/// A whole committee of test members that exchange messages in memory.
pub(crate) struct Members(pub(crate) Vec<Stage>);

impl Members {
    pub(crate) fn new(members: u8) -> Self {
        let connected = |me: u8| {
            let mut stage = Stage::with(members, me.into());
            for other in (0..members).filter(|other| *other != me) {
                stage.step(Input::Connected(MemberIndex(other).peer()));
            }
            stage.take_sent();
            stage
        };
        Self((0..members).map(connected).collect())
    }

    /// Delivers the messages that `passes` allows, until no member sends any more. Blocks are executed at
    /// once.
    pub(crate) fn exchange_messages(&mut self, passes: impl Fn(u8, u8, &Message) -> bool) {
        loop {
            let mut under_way = Vec::new();
            for (from, stage) in (0..).zip(&mut self.0) {
                stage.execute_appended_blocks();
                under_way.extend(std::mem::take(&mut stage.sent).into_iter().map(|sent| (from, sent)));
            }
            if under_way.is_empty() {
                return;
            }
            for (from, (to, message)) in under_way {
                for (at, stage) in (0_u8..).zip(&mut self.0) {
                    let is_meant = at != from && to.is_none_or(|to| to == MemberIndex(at).peer());
                    if is_meant && passes(from, at, &message) {
                        stage.receive(from, message.clone());
                    }
                }
            }
        }
    }

    /// Advances time by `ms`, delivering the messages that `passes` allows along the way.
    pub(crate) fn exchange_messages_for_ms(&mut self, ms: u64, passes: impl Fn(u8, u8, &Message) -> bool) {
        for _ in 0..ms.div_ceil(20) {
            self.0.iter_mut().for_each(|stage| stage.advance_ms(20));
            self.exchange_messages(&passes);
        }
    }

    /// Returns the payloads that each member has passed to its ledger.
    pub(crate) fn chains(&self) -> Vec<Vec<alloy_primitives::Bytes>> {
        let bodies = |stage: &Stage| stage.appended.iter().map(|(_, body)| body.clone()).collect();
        self.0.iter().map(bodies).collect()
    }
}

impl Stage {
    fn execute_appended_blocks(&mut self) {
        while let Some(last) = self.appended.last().map(|(position, _)| position.slot) {
            let executed = self.replica.protocol().common.executed;
            if executed >= last {
                return;
            }
            self.execute(Slot(executed.0 + 1).0);
        }
    }
}
