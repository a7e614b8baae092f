//! A small liar for protocols whose members only crash: it votes for two values in one ballot.
//!
//! It follows the protocol, but sends some members the same proposals with another payload, and votes for that payload.
//! This is enough to break each of these protocols.

use std::collections::BTreeMap;

use alloy_primitives::{B256, Bytes};

use super::super::ordering::{Lies, Simulated};
use crate::swarm::{Fault, Swarm};
use synod_consensus_core::committee::{Committee, MemberIndex, Payload, Signer};
use synod_consensus_core::random::Random;

/// The alternative to each payload that the liar has seen, by the original's digest.
pub type Doubles = BTreeMap<B256, Payload>;

/// An ordering whose members should only crash, and the conflicting messages of a member that lies.
pub trait OtherStory: Simulated {
    /// The payload in a proposal.
    fn proposed(message: &Self::Message) -> Option<&Payload>;
    /// The same proposal or vote, for the alternative payload; `None` if the message is neither.
    fn retold(message: &Self::Message, doubles: &Doubles) -> Option<Self::Message>;
}

/// A member that lies in this way.
#[derive(Debug)]
pub struct TwoFaced {
    /// The members that receive the alternative payloads, as bits.
    victims: u64,
    another: fn(&Payload) -> Payload,
    doubles: Doubles,
}

impl TwoFaced {
    fn learn<P: OtherStory>(&mut self, message: &P::Message) {
        if let Some(payload) = P::proposed(message) {
            self.doubles.entry(payload.digest()).or_insert_with(|| (self.another)(payload));
        }
    }
}

impl<P: OtherStory> Lies<P> for TwoFaced {
    fn new(_: Signer, _: Committee, _: &Swarm, another: fn(&Payload) -> Payload) -> Self {
        Self { victims: 0, another, doubles: Doubles::new() }
    }

    fn enter(&mut self, _: Committee) {
        self.doubles.clear();
    }

    fn change_mind(&mut self, _: &mut Random) {
        self.victims = 0;
    }

    fn conspire(&mut self, _: Option<Fault>, victims: u64) {
        self.victims = victims;
    }

    fn conspires(&self) -> bool {
        false
    }

    fn lie(&self) -> Option<Fault> {
        (self.victims != 0).then_some(Fault::Equivocate)
    }

    fn alter(&mut self, to: MemberIndex, message: &P::Message, _: &mut Random) -> Vec<P::Message> {
        self.learn::<P>(message);
        let is_victim = self.victims >> to.0 & 1 == 1;
        let retold = P::retold(message, &self.doubles).filter(|_| is_victim);
        vec![retold.unwrap_or_else(|| message.clone())]
    }

    fn echo(&mut self, heard: &P::Message) -> Vec<P::Message> {
        self.learn::<P>(heard);
        Vec::new()
    }

    fn volunteer(&mut self, _: u64, _: &mut Random) -> Vec<P::Message> {
        Vec::new()
    }

    fn holds_back(&self, _: &P::Message) -> bool {
        false
    }

    fn spoil_blocks(&mut self, _: &mut Vec<Bytes>, _: &mut Random) {}
}
