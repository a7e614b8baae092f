//! The simulation's view of an ordering, beyond the common interface: the promises in its messages, its leader, and its
//! liars.

use std::collections::BTreeSet;
use std::fmt::Debug;

use alloy_primitives::Bytes;
use synod_types::Epoch;

use crate::report::Subject;
use crate::swarm::{Fault, Swarm};
use crate::words::Spoken;
use synod_consensus_core::committee::{
    Committee, CommitteeProtocol, Evidence, FaultModel, MemberIndex, Payload, Signer,
};
use synod_consensus_core::protocol::Peer;
use synod_consensus_core::random::Random;

/// The broken rules, each with its number and a description.
pub type Broken = Vec<(&'static str, String)>;

#[deprecated(since = "0.3.0", note = "use `Simulated`")]
pub use self::Simulated as Ordering;

/// An ordering that can be simulated.
pub trait Simulated: CommitteeProtocol<Message: Spoken> + 'static {
    /// Its name on the command line.
    const SUBJECT: Subject;
    /// The first view or ballot. Any later one means that the leader has changed.
    const FIRST_VIEW: u64;
    /// Whether all members propose: their own clients' transactions at once, and those of other members'
    /// clients only after a while.
    const EVERYBODY_PROPOSES: bool = false;
    /// Whether each epoch has another ordering.
    const SWITCHES: bool = false;
    /// The promises that a process has sent, and must remember (A10).
    type Sent: Debug + Default;
    /// Checks the members' messages.
    type Judge: Judge<Self>;
    /// A member that lies.
    type Liar: Lies<Self>;

    /// The ordering of an epoch, and the faults that its members may have.
    fn in_epoch(_seed: u64, _epoch: Epoch) -> (&'static str, FaultModel) {
        (Self::NAME, Self::MODEL)
    }

    /// How many of the nodes are members in an epoch after the first: the first ones.
    fn members_in(_seed: u64, _epoch: Epoch, nodes: usize) -> usize {
        nodes
    }
    /// The leader of the highest view or ballot that this machine knows.
    fn leadership(&self) -> Option<((u64, u8), MemberIndex)>;
    /// The same, but also counts leaders that have not finished their election.
    fn foremost(&self) -> Option<((u64, u8), MemberIndex)> {
        self.leadership()
    }
    /// Whether a vote can still decide something at this machine, its receiver. Only protocols without a
    /// leader need this, because the scheduler of [`super::models::flp`] delays such votes there. Elsewhere
    /// it delays the leaders' messages.
    fn can_use(&self, _vote: &Self::Message) -> bool {
        false
    }
    /// A promise that this machine no longer remembers (A10).
    fn lost_promise(&self, sent: &Self::Sent) -> Option<String>;
    /// After a start: counts promises as sent that are in the journal, but had not left before the power cut.
    /// Only orderings that repeat votes of earlier ballots need this.
    fn note_restored(&self, _sent: &mut Self::Sent) {}
    /// Whether the evidence is valid.
    fn is_proof(evidence: &Evidence, committee: &Committee) -> bool;
    /// The kind of a message, for counting.
    fn kind(message: &Self::Message) -> &'static str;
}

/// Checks the messages that honest members send and receive.
pub trait Judge<P: Simulated>: Default {
    /// Checks a message that an honest member sends, to one member or to all.
    fn said(
        &mut self,
        machine: &P,
        sent: &mut P::Sent,
        to: Option<Peer>,
        message: &P::Message,
        committee: &Committee,
    ) -> Broken;
    /// Checks a valid message that an honest member received.
    fn heard(&mut self, message: &P::Message, committee: &Committee) -> Broken;
    /// Members that are proven to have lied.
    fn named(&self) -> BTreeSet<MemberIndex>;
    /// The number of pieces of evidence that failed verification.
    fn worthless(&self) -> u64;
}

/// A lying member. Its outgoing messages are changed.
pub trait Lies<P: Simulated>: Sized {
    /// Makes a lying member.
    fn new(signer: Signer, committee: Committee, swarm: &Swarm, another: fn(&Payload) -> Payload) -> Self;
    /// Continues in the committee of another epoch.
    fn enter(&mut self, committee: Committee);
    /// Draws a new lie.
    fn change_mind(&mut self, random: &mut Random);
    /// Tells the same lie as other liars, to the same members, given as bits.
    fn conspire(&mut self, now: Option<Fault>, victims: u64);
    /// Whether it coordinates its lies with others.
    fn conspires(&self) -> bool;
    /// The current lie.
    fn lie(&self) -> Option<Fault>;
    /// The messages that it sends instead of this one.
    fn alter(&mut self, to: MemberIndex, message: &P::Message, random: &mut Random) -> Vec<P::Message>;
    /// Its unsolicited answers to a message.
    fn echo(&mut self, heard: &P::Message) -> Vec<P::Message>;
    /// The messages that it sends on its own initiative.
    fn volunteer(&mut self, view: u64, random: &mut Random) -> Vec<P::Message>;
    /// Whether it delays this message.
    fn holds_back(&self, message: &P::Message) -> bool;
    /// Damages the blocks that it sends to a member that catches up.
    fn spoil_blocks(&mut self, bodies: &mut Vec<Bytes>, random: &mut Random);
}

/// The liar of a simulation in which no member lies.
#[derive(Debug)]
pub enum Nobody {}

impl<P: Simulated> Lies<P> for Nobody {
    fn new(_: Signer, _: Committee, _: &Swarm, _: fn(&Payload) -> Payload) -> Self {
        unreachable!("no member of this simulation lies")
    }

    fn enter(&mut self, _: Committee) {
        match *self {}
    }

    fn change_mind(&mut self, _: &mut Random) {
        match *self {}
    }

    fn conspire(&mut self, _: Option<Fault>, _: u64) {
        match *self {}
    }

    fn conspires(&self) -> bool {
        match *self {}
    }

    fn lie(&self) -> Option<Fault> {
        match *self {}
    }

    fn alter(&mut self, _: MemberIndex, _: &P::Message, _: &mut Random) -> Vec<P::Message> {
        match *self {}
    }

    fn echo(&mut self, _: &P::Message) -> Vec<P::Message> {
        match *self {}
    }

    fn volunteer(&mut self, _: u64, _: &mut Random) -> Vec<P::Message> {
        match *self {}
    }

    fn holds_back(&self, _: &P::Message) -> bool {
        match *self {}
    }

    fn spoil_blocks(&mut self, _: &mut Vec<Bytes>, _: &mut Random) {
        match *self {}
    }
}
