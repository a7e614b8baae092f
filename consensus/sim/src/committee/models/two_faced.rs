//! Simulates a minimal Byzantine member for the crash-fault-tolerant protocols, which votes for two values in
//! one ballot.
//!
//! The member follows the protocol, but sends some members its proposals and votes with a different payload.
//! This equivocation is enough to break each of these protocols.

use std::collections::BTreeMap;

use alloy_primitives::{B256, Bytes};

use super::super::ordering::{Lies, Simulated};
use crate::swarm::{Fault, Swarm};
use synod_consensus_core::committee::{Committee, MemberIndex, Payload, Signer};
use synod_consensus_core::random::Random;

/// The conflicting alternative to each payload that the Byzantine member has seen, keyed by the original's
/// digest.
pub type Doubles = BTreeMap<B256, Payload>;

/// A crash-fault-tolerant protocol for which the simulator can build an equivocating member's conflicting
/// messages.
pub trait OtherStory: Simulated {
    /// Returns the payload if the message is a proposal.
    fn proposed(message: &Self::Message) -> Option<&Payload>;
    /// Rewrites a proposal or vote to name a conflicting transaction batch from `doubles`, so that the sender
    /// equivocates. Returns `None` for other messages.
    fn retold(message: &Self::Message, doubles: &Doubles) -> Option<Self::Message>;
}

/// A Byzantine member that sends different payloads to different members.
#[derive(Debug)]
pub struct TwoFaced {
    /// A bitmap of the members to which this Byzantine member sends conflicting versions of its proposals and
    /// votes.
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
        let retold = if is_victim { P::retold(message, &self.doubles) } else { None };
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
