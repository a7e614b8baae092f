//! A test harness that drives a single Fast Paxos member step by step.
#![cfg_attr(not(test), allow(dead_code))]

use synod_types::Slot;

use super::messages::{Ballot, Message, Promise, Round, Vote};
use super::{FastPaxos, Limits};
use crate::committee::{MemberIndex, Payload};

pub(crate) type Stage = crate::committee::stage::Stage<FastPaxos>;

impl Stage {
    /// Creates a harness for member `me` of a committee of four.
    pub(crate) fn new(me: usize) -> Self {
        Self::with(4, me)
    }

    pub(crate) fn with(members: u8, me: usize) -> Self {
        Self::with_members(
            members,
            me,
            Limits { window: 12, in_flight: 6, promise_part: 2, ..Limits::default() },
        )
    }

    /// Elects the member under test as leader. The members in `reports` grant the pre-vote, and report the
    /// given votes in their promises.
    pub(crate) fn elect_as_leader(&mut self, reports: &[(u8, Vec<Vote>)]) -> Ballot {
        self.advance_ms(20_000);
        let probe = self.sent.iter().rev().find_map(|(_, message)| match message {
            Message::Probe { ballot } => Some(*ballot),
            _ => None,
        });
        let ballot = probe.expect("nobody leads");
        for (member, _) in reports {
            self.receive(*member, Message::Willing { ballot });
        }
        for (member, accepted) in reports {
            self.receive_promise(*member, ballot, accepted.clone());
        }
        ballot
    }

    /// Delivers a complete phase 1 promise from `member` to the member under test.
    pub(crate) fn receive_promise(&mut self, member: u8, ballot: Ballot, accepted: Vec<Vote>) {
        let promise = Promise { ballot, from: Slot(1), part: 0, parts: 1, trimmed: None, accepted };
        self.receive(member, Message::Promise(promise));
    }

    /// Makes the member under test follow the leader of `ballot`, with a fast round open for every log slot.
    pub(crate) fn follow(&mut self, ballot: Ballot) {
        self.receive(ballot.member.0, Message::Any { ballot, from: Slot(1) });
    }

    /// Returns the proposals that the member under test has sent in classic rounds.
    pub(crate) fn sent_classic_proposals(&self) -> Vec<Vote> {
        let accepts = self.sent.iter().filter_map(|(_, message)| match message {
            Message::Accept { vote, .. } => Some(*vote),
            _ => None,
        });
        accepts.collect()
    }

    pub(crate) fn votes(&self) -> Vec<Vote> {
        let votes = self.sent.iter().filter_map(|(_, message)| match message {
            Message::Voted(vote) => Some(*vote),
            _ => None,
        });
        votes.collect()
    }
}

pub(crate) fn ballot(round: u64, member: u8) -> Ballot {
    Ballot { round, member: MemberIndex(member) }
}

pub(crate) fn fast(ballot: Ballot, slot: u64, body: &Payload) -> Vote {
    Vote { round: Round::fast(ballot), slot: Slot(slot), digest: Some(body.digest()) }
}

pub(crate) fn classic(ballot: Ballot, slot: u64, body: &Payload) -> Vote {
    Vote { round: Round::classic(ballot), ..fast(ballot, slot, body) }
}
