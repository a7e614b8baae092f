//! A test harness that drives a single BPCon member step by step.
#![cfg_attr(not(test), allow(dead_code))]

use synod_types::Slot;

use super::messages::{
    Ballot, CarriedOver, Choice, Decision, Message, NewBallot, Phase, Promise, Proof, Vote,
};
use super::{Bpcon, Limits};
use crate::committee::{MemberIndex, Payload, Signatures};
use crate::protocol::Protocol;
use crate::views::plan::plan;

pub(crate) type Stage = crate::committee::stage::Stage<Bpcon>;

impl Stage {
    /// Creates a harness for member `me` of a committee of four.
    pub(crate) fn new(me: usize) -> Self {
        Self::with(me, Limits { window: 12, in_flight: 6, ..Limits::default() })
    }

    pub(crate) fn with(me: usize, limits: Limits) -> Self {
        Self::with_members(4, me, limits)
    }

    /// Delivers a message to the member under test, unless the member would discard it as irrelevant before
    /// verification.
    pub(crate) fn receive_if_awaited(&mut self, from: u8, message: Message) {
        if Bpcon::awaits(&self.config, &message) {
            self.receive(from, message);
        }
    }

    /// Delivers the primary's proposal with its payload.
    pub(crate) fn propose(&mut self, choice: Choice, payload: &Payload) {
        let vote = self.pre_prepare(choice);
        self.receive(vote.member.0, Message::PrePrepare { vote, body: Some(payload.clone()) });
    }

    pub(crate) fn vote(&self, member: u8, phase: Phase, choice: Choice) -> Vote {
        Vote::new(&self.committee, &self.signers[usize::from(member)], phase, choice)
    }

    pub(crate) fn pre_prepare(&self, choice: Choice) -> Vote {
        self.vote(choice.view.primary(&self.committee).0, Phase::PrePrepare, choice)
    }

    /// Returns the vote signatures of the first `count` members.
    pub(crate) fn signatures(&self, phase: Phase, choice: Choice, count: usize) -> Signatures {
        let members = (0..count as u8).map(MemberIndex);
        Signatures::new(&members.map(|it| (it, self.vote(it.0, phase, choice).signature)).collect())
    }

    /// Builds a proof that a quorum echoed the proposal.
    pub(crate) fn proof(&self, choice: Choice) -> Proof {
        let echoes = self.signatures(Phase::Echo, choice, self.committee.quorum());
        Proof { pre_prepare: self.pre_prepare(choice), echoes }
    }

    /// Builds a commit certificate, which shows that a quorum accepted the proposal.
    pub(crate) fn decision(&self, choice: Choice) -> Message {
        let acceptances = self.signatures(Phase::Accept, choice, self.committee.quorum());
        Message::Committed(Decision { choice, commits: acceptances })
    }

    pub(crate) fn promise(&self, member: u8, ballot: u64, accepted: Vec<Proof>) -> Promise {
        let content = CarriedOver { view: Ballot(ballot), stable: None, accepted, echoed: Vec::new() };
        Promise::new(&self.committee, &self.signers[usize::from(member)], content)
    }

    /// Builds a NEW-BALLOT from the promises of the lowest-numbered quorum of members.
    pub(crate) fn new_ballot(&self, ballot: u64, accepted: &[Proof]) -> NewBallot {
        let members = 0..self.committee.quorum() as u8;
        let promises: Vec<_> =
            members.map(|member| self.promise(member, ballot, accepted.to_vec())).collect();
        let ballot = Ballot(ballot);
        let forced = plan(&promises).choices(ballot).map(|choice| self.pre_prepare(choice)).collect();
        let signer = &self.signers[usize::from(ballot.primary(&self.committee).0)];
        NewBallot::new(&self.committee, signer, ballot, promises, forced)
    }

    /// Returns the proposals for which the member under test has sent a vote in `phase`.
    pub(crate) fn sent_votes(&self, phase: Phase) -> Vec<Choice> {
        let votes = self.sent.iter().filter_map(|(_, message)| match message {
            Message::Echo(vote) | Message::Accepted(vote) => Some(vote),
            _ => None,
        });
        votes.filter(|vote| vote.phase == phase).map(|vote| vote.choice).collect()
    }
}

pub(crate) fn choice(ballot: u64, slot: u64, body: &Payload) -> Choice {
    Choice { view: Ballot(ballot), slot: Slot(slot), digest: Some(body.digest()) }
}

pub(crate) fn null_choice(ballot: u64, slot: u64) -> Choice {
    Choice { view: Ballot(ballot), slot: Slot(slot), digest: None }
}
