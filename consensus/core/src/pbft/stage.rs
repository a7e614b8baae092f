//! A test harness that drives a single PBFT member step by step.
#![cfg_attr(not(test), allow(dead_code))]

use synod_types::Slot;

use super::messages::{CarriedOver, Choice, Message, Phase, Prepared, View, ViewChange, Vote};
use super::{Limits, Pbft};
use crate::committee::stage::body;
use crate::committee::{MemberIndex, Payload, Signatures};
use crate::protocol::Protocol;

pub(crate) type Stage = crate::committee::stage::Stage<Pbft>;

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
        if Pbft::awaits(&self.config, &message) {
            self.receive(from, message);
        }
    }

    /// Delivers the primary's proposal with its body.
    pub(crate) fn propose(&mut self, choice: Choice, payload: Payload) {
        let primary = choice.view.primary(&self.committee).0;
        let vote = self.vote(primary, Phase::PrePrepare, choice);
        self.receive(primary, Message::PrePrepare { vote, body: Some(payload) });
    }

    /// Makes the member under test decide, execute and finalise a small transaction batch in `slot`, in view
    /// 0.
    pub(crate) fn decide_next(&mut self, slot: u64) {
        let payload = body(&slot.to_string());
        let next = choice(0, slot, &payload);
        self.propose(next, payload);
        for member in [0, 2, 3] {
            self.receive(member, Message::Commit(self.vote(member, Phase::Commit, next)));
        }
        self.execute(slot);
        self.receive(2, Message::Certified(self.certificate(slot)));
    }

    pub(crate) fn vote(&self, member: u8, phase: Phase, choice: Choice) -> Vote {
        Vote::new(&self.committee, &self.signers[usize::from(member)], phase, choice)
    }

    pub(crate) fn prepared(&self, choice: Choice) -> Prepared {
        let primary = choice.view.primary(&self.committee);
        let pre_prepare = self.vote(primary.0, Phase::PrePrepare, choice);
        let backups = (0..4u8).filter(|member| *member != primary.0).take(2);
        let signed = backups
            .map(|member| (MemberIndex(member), self.vote(member, Phase::Prepare, choice).signature))
            .collect();
        Prepared { pre_prepare, prepares: Signatures::new(&signed) }
    }

    pub(crate) fn view_change(&self, member: u8, view: u64, prepared: Vec<Prepared>) -> ViewChange {
        let content = CarriedOver { view: View(view), stable: None, prepared };
        ViewChange::new(&self.committee, &self.signers[usize::from(member)], content)
    }
}

pub(crate) fn choice(view: u64, slot: u64, body: &Payload) -> Choice {
    Choice { view: View(view), slot: Slot(slot), digest: Some(body.digest()) }
}

pub(crate) fn null_choice(view: u64, slot: u64) -> Choice {
    Choice { view: View(view), slot: Slot(slot), digest: None }
}
