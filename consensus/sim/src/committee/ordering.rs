//! Defines what the simulator needs from a protocol beyond the common interface: checks of the votes in its
//! messages, its current leader, and its Byzantine members.

use std::collections::BTreeSet;
use std::fmt::Debug;

use alloy_primitives::Bytes;
use synod_types::Epoch;

use crate::report::Subject;
use crate::swarm::{Fault, Swarm};
use crate::words::DescribedMessage;
use synod_consensus_core::committee::{
    Committee, CommitteeProtocol, Evidence, FaultModel, MemberIndex, Payload, Signer,
};
use synod_consensus_core::protocol::Peer;
use synod_consensus_core::random::Random;

/// A list of violated invariants, each with its rule ID and a description.
pub type Broken = Vec<(&'static str, String)>;

/// A committee protocol that can run in the simulator.
pub trait Simulated: CommitteeProtocol<Message: DescribedMessage> + 'static {
    /// The value that selects this protocol on the simulator's command line.
    const SUBJECT: Subject;
    /// The first view or ballot. Any later one means that the leader has changed.
    const FIRST_VIEW: u64;
    /// Whether all members propose: their own clients' transactions at once, and those of other members'
    /// clients only after a while.
    const EVERYBODY_PROPOSES: bool = false;
    /// True if the protocol changes from epoch to epoch.
    const SWITCHES: bool = false;
    /// The votes and promises that a simulated process has sent, and must still remember after a crash (A10).
    type Sent: Debug + Default;
    /// The checker of the protocol-specific invariants in the members' messages.
    type Judge: Judge<Self>;
    /// The adversary that controls a Byzantine member.
    type Liar: Lies<Self>;

    /// Returns the protocol name and the fault model for an epoch.
    fn in_epoch(_seed: u64, _epoch: Epoch) -> (&'static str, FaultModel) {
        (Self::NAME, Self::MODEL)
    }

    /// Returns the committee size in an epoch after the first. The lowest-numbered nodes are the members.
    fn members_in(_seed: u64, _epoch: Epoch, nodes: usize) -> usize {
        nodes
    }
    /// Returns the highest view or ballot that this member knows, and its leader.
    fn leadership(&self) -> Option<((u64, u8), MemberIndex)>;
    /// Like `leadership`, but also counts leaders that have not finished their election.
    fn foremost(&self) -> Option<((u64, u8), MemberIndex)> {
        self.leadership()
    }
    /// True if delivering the vote to this member could still lead to a decision. The adversarial scheduler
    /// of [`super::models::flp`] holds such votes back. Only leaderless protocols implement this method,
    /// because under other protocols the scheduler holds back the leader's messages instead.
    fn can_use(&self, _vote: &Self::Message) -> bool {
        false
    }
    /// Describes a vote or promise in `sent` that this member has forgotten, if there is one (A10).
    fn lost_promise(&self, sent: &Self::Sent) -> Option<String>;
    /// After a restart, adds the votes restored from the journal to `sent`, including those that the crash
    /// kept from being sent. The checker would otherwise mistake their retransmission for a new vote in an
    /// old ballot. Only protocols that retransmit votes of earlier ballots need this.
    fn note_restored(&self, _sent: &mut Self::Sent) {}
    /// True if the evidence proves that a member signed two conflicting statements.
    fn is_proof(evidence: &Evidence, committee: &Committee) -> bool;
    /// Returns the name of a message's kind, for statistics.
    fn kind(message: &Self::Message) -> &'static str;
}

/// Checks the messages that honest members send and receive.
pub trait Judge<P: Simulated>: Default {
    /// Checks a message that an honest member sends, to one member or to all.
    fn check_sent(
        &mut self,
        machine: &P,
        sent: &mut P::Sent,
        to: Option<Peer>,
        message: &P::Message,
        committee: &Committee,
    ) -> Broken;
    /// Checks a valid message that an honest member received.
    fn check_received(&mut self, message: &P::Message, committee: &Committee) -> Broken;
    /// Returns the members that are proven to be Byzantine.
    fn named(&self) -> BTreeSet<MemberIndex>;
    /// Returns the number of pieces of evidence that failed verification.
    fn worthless(&self) -> u64;
}

/// An adversary that makes a member Byzantine by altering its outgoing messages.
pub trait Lies<P: Simulated>: Sized {
    /// Creates the adversary for one Byzantine member.
    fn new(signer: Signer, committee: Committee, swarm: &Swarm, another: fn(&Payload) -> Payload) -> Self;
    /// Moves the adversary to the committee of a new epoch.
    fn enter(&mut self, committee: Committee);
    /// Picks a new attack at random.
    fn change_mind(&mut self, random: &mut Random);
    /// Colludes with the other Byzantine members: uses the attack `now` against the members in the `victims`
    /// bitmap.
    fn conspire(&mut self, now: Option<Fault>, victims: u64);
    /// True if this member colludes with the other Byzantine members.
    fn conspires(&self) -> bool;
    /// Returns the current attack, if any.
    fn lie(&self) -> Option<Fault>;
    /// Returns the messages that this Byzantine member sends to `to` instead of `message`.
    fn alter(&mut self, to: MemberIndex, message: &P::Message, random: &mut Random) -> Vec<P::Message>;
    /// Returns the extra messages that this Byzantine member sends in response to a received message.
    fn echo(&mut self, heard: &P::Message) -> Vec<P::Message>;
    /// Returns the messages that this Byzantine member sends on its own initiative.
    fn volunteer(&mut self, view: u64, random: &mut Random) -> Vec<P::Message>;
    /// True if this Byzantine member delays the message.
    fn holds_back(&self, message: &P::Message) -> bool;
    /// Corrupts the blocks that this Byzantine member serves to a member that is catching up.
    fn spoil_blocks(&mut self, bodies: &mut Vec<Bytes>, random: &mut Random);
}

/// An uninhabited adversary type, for simulations without Byzantine members.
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
