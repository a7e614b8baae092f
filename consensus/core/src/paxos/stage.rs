//! A test harness that drives a single Multi-Paxos member step by step.
#![cfg_attr(not(test), allow(dead_code))]

use synod_types::Slot;

use super::messages::{Ballot, Message, Promise, Vote};
use super::{Limits, Paxos};
use crate::committee::{MemberIndex, Payload};

pub(crate) type Stage = crate::committee::stage::Stage<Paxos>;

impl Stage {
    /// Creates a harness for member `me` of a committee of three.
    pub(crate) fn new(me: usize) -> Self {
        Self::with(3, me, Limits { window: 12, in_flight: 6, promise_part: 2, ..Limits::default() })
    }

    pub(crate) fn with(members: u8, me: usize, limits: Limits) -> Self {
        Self::with_members(members, me, limits)
    }

    /// Elects the member under test as leader. The members in `reports` grant the pre-vote, and report the
    /// given votes in their promises.
    pub(crate) fn elect_as_leader(&mut self, reports: &[(u8, Vec<Vote>)]) -> Ballot {
        self.run_pre_vote(reports.iter().map(|(member, _)| *member));
        let ballot = self.last_prepare_ballot().expect("a quorum was willing");
        for (member, accepted) in reports {
            self.receive_promise(*member, ballot, accepted.clone());
        }
        ballot
    }

    /// Lets the member start a pre-vote, and delivers positive responses from the `willing` members.
    pub(crate) fn run_pre_vote(&mut self, willing: impl Iterator<Item = u8>) {
        self.advance_ms(20_000);
        let probe = self.sent.iter().rev().find_map(|(_, message)| match message {
            Message::Probe { ballot } => Some(*ballot),
            _ => None,
        });
        for member in willing {
            self.receive(member, Message::Willing { ballot: probe.expect("nobody leads") });
        }
    }

    /// Returns the ballot of the last PREPARE that the member sent.
    pub(crate) fn last_prepare_ballot(&self) -> Option<Ballot> {
        self.sent.iter().rev().find_map(|(_, message)| match message {
            Message::Prepare { ballot, .. } => Some(*ballot),
            _ => None,
        })
    }

    /// Delivers a complete phase 1 promise from `member` to the member under test.
    pub(crate) fn receive_promise(&mut self, member: u8, ballot: Ballot, accepted: Vec<Vote>) {
        let promise = Promise { ballot, from: Slot(1), part: 0, parts: 1, trimmed: None, accepted };
        self.receive(member, Message::Promise(promise));
    }
}

pub(crate) fn ballot(round: u64, member: u8) -> Ballot {
    Ballot { round, member: MemberIndex(member) }
}

pub(crate) fn vote(round: u64, member: u8, slot: u64, body: &Payload) -> Vote {
    Vote { ballot: ballot(round, member), slot: Slot(slot), digest: Some(body.digest()) }
}
