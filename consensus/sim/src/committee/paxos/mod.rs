//! Connects Multi-Paxos to the simulator. The protocol tolerates crash faults, but not Byzantine faults.

#[cfg(feature = "mutants")]
pub mod mutants;

use std::collections::{BTreeMap, BTreeSet};

use alloy_primitives::B256;
use synod_types::Slot;

use super::models::two_faced::{Doubles, OtherStory, TwoFaced};
use super::ordering::{Broken, Judge, Simulated};
use crate::report::Subject;
use synod_consensus_core::committee::{Committee, CommitteeProtocol as _, Evidence, MemberIndex, Payload};
use synod_consensus_core::paxos::messages::Vote;
use synod_consensus_core::paxos::{Ballot, Message, Paxos};
use synod_consensus_core::protocol::Peer;

/// The votes and promises that a simulated process has sent, and must still remember after a crash (A10).
#[derive(Debug, Clone, Default)]
pub struct Sent {
    /// The highest ballot that the process has promised or used.
    promised: Ballot,
    /// For each slot, the proposal that the process accepted in the highest ballot.
    accepted: BTreeMap<Slot, Vote>,
}

impl Simulated for Paxos {
    const SUBJECT: Subject = Subject::Paxos;
    const FIRST_VIEW: u64 = 1;
    type Sent = Sent;
    type Judge = Observed;
    type Liar = TwoFaced;

    fn leadership(&self) -> Option<((u64, u8), MemberIndex)> {
        self.leader().map(|ballot| ((ballot.round, ballot.member.0), ballot.member))
    }

    fn lost_promise(&self, sent: &Sent) -> Option<String> {
        let kept = self.promises();
        if sent.promised > kept.promised {
            return Some(format!("that it promised ballot {}", sent.promised));
        }
        let open = sent.accepted.iter().filter(|(slot, _)| **slot > kept.certified);
        for (slot, sent_vote) in open {
            let known = kept.accepted.get(slot);
            if !known.is_some_and(|known| known.ballot > sent_vote.ballot || known == sent_vote) {
                return Some(format!("its acceptance of {sent_vote:?}"));
            }
            if !self.stands_on_body(*sent_vote) {
                return Some(format!("the body of {sent_vote:?}"));
            }
        }
        None
    }

    fn is_proof(evidence: &Evidence, committee: &Committee) -> bool {
        evidence.is_double_attestation(committee)
    }

    fn kind(message: &Message) -> &'static str {
        match message {
            Message::Accept { .. } => "accept",
            Message::Accepted(_) => "accepted",
            Message::Commit { .. } => "commit",
            Message::Attestation(_) => "attestation",
            Message::Heartbeat { .. } | Message::Following { .. } => "heartbeat",
            Message::Probe { .. }
            | Message::Willing { .. }
            | Message::Prepare { .. }
            | Message::Promise(_)
            | Message::Refused { .. } => "election",
            _ => "catching up",
        }
    }
}

impl OtherStory for Paxos {
    fn proposed(message: &Message) -> Option<&Payload> {
        if let Message::Accept { body, .. } = message { body.as_ref() } else { None }
    }

    fn retold(message: &Message, doubles: &Doubles) -> Option<Message> {
        let (Message::Accept { vote, .. } | Message::Accepted(vote)) = message else { return None };
        let other = doubles.get(&vote.digest?)?;
        let vote = Vote { digest: Some(other.digest()), ..*vote };
        Some(match message {
            Message::Accept { .. } => Message::Accept { vote, body: Some(other.clone()) },
            _ => Message::Accepted(vote),
        })
    }
}

/// The votes of all members, from which the simulator's safety checker computes the decisions independently
/// of the protocol code.
#[derive(Debug, Default)]
pub struct Observed {
    /// The one value that each ballot proposes for a slot.
    proposed: BTreeMap<(Ballot, Slot), Option<B256>>,
    /// The members that accepted the proposal of each ballot and slot.
    accepted: BTreeMap<(Ballot, Slot), BTreeSet<MemberIndex>>,
    /// The values that a quorum accepted in one ballot.
    chosen: BTreeMap<Slot, (Ballot, Option<B256>)>,
    /// The ballots for which a member has sent PREPARE (phase 1a). Used to detect a reused ballot.
    prepared: BTreeSet<Ballot>,
}

impl Observed {
    fn note_accepted(&mut self, vote: Vote, member: MemberIndex, quorum: usize) -> Broken {
        let key = (vote.ballot, vote.slot);
        let voters = self.accepted.entry(key).or_default();
        voters.insert(member);
        if voters.len() < quorum {
            return Vec::new();
        }
        let chosen = self.chosen.entry(vote.slot).or_insert((vote.ballot, vote.digest));
        chosen.0 = chosen.0.min(vote.ballot);
        if chosen.1 == vote.digest {
            return Vec::new();
        }
        vec![(
            "A1",
            format!("slot {} was chosen twice, the second time in ballot {}", vote.slot, vote.ballot),
        )]
    }

    /// Checks that a value announced as chosen is the one that a quorum accepted, if the observer knows of a
    /// quorum.
    fn check_chosen(&self, slot: Slot, digest: Option<B256>) -> Broken {
        match self.chosen.get(&slot) {
            Some((_, chosen)) if *chosen != digest => {
                vec![("A1", format!("another value than the chosen one is told of slot {slot}"))]
            }
            _ => Vec::new(),
        }
    }
}

impl Judge<Paxos> for Observed {
    fn check_sent(
        &mut self,
        machine: &Paxos,
        sent: &mut Sent,
        _: Option<Peer>,
        message: &Message,
        committee: &Committee,
    ) -> Broken {
        match message {
            Message::Prepare { ballot, .. } => {
                let is_again = *ballot == sent.promised && self.prepared.contains(ballot);
                let broken = *ballot < sent.promised || (!self.prepared.insert(*ballot) && !is_again);
                sent.promised = sent.promised.max(*ballot);
                if broken { vec![("A10", format!("ballot {ballot} is used again"))] } else { Vec::new() }
            }
            Message::Promise(promise) => {
                let broken = promise.ballot < sent.promised;
                sent.promised = sent.promised.max(promise.ballot);
                if broken {
                    vec![("A10", format!("ballot {} gets a promise", promise.ballot))]
                } else {
                    Vec::new()
                }
            }
            Message::Accept { vote, .. } => {
                let known = *self.proposed.entry((vote.ballot, vote.slot)).or_insert(vote.digest);
                let mut broken = Vec::new();
                if known != vote.digest {
                    broken.push(("A1", format!("ballot {} proposes two values", vote.ballot)));
                }
                // The Paxos safety invariant: every later ballot proposes the chosen value.
                let chosen = self.chosen.get(&vote.slot);
                if chosen.is_some_and(|(ballot, chosen)| vote.ballot > *ballot && *chosen != vote.digest) {
                    broken.push(("A1", format!("{vote:?} is proposed where another value is chosen")));
                }
                broken
            }
            Message::Accepted(vote) => {
                let mut broken = Vec::new();
                if !machine.stands_on_body(*vote) {
                    broken.push(("A10", format!("{vote:?} is accepted without its body")));
                }
                if vote.ballot < sent.promised {
                    broken.push(("A10", format!("{vote:?} is accepted after ballot {}", sent.promised)));
                }
                sent.promised = sent.promised.max(vote.ballot);
                let known = sent.accepted.entry(vote.slot).or_insert(*vote);
                if vote.ballot >= known.ballot {
                    *known = *vote;
                }
                if let Some(me) = machine.common().me() {
                    broken.extend(self.note_accepted(*vote, me, committee.quorum()));
                }
                broken
            }
            Message::Commit { ballot, through } => {
                // The leader sends no message when it accepts its own proposals. Its commit shows that these
                // votes are durable.
                let own = machine.promises().accepted;
                let mut broken = Vec::new();
                for vote in own.into_values().filter(|vote| vote.ballot == *ballot && vote.slot <= *through) {
                    broken.extend(self.note_accepted(vote, ballot.member, committee.quorum()));
                }
                broken
            }
            Message::Chosen { slot, digest } => self.check_chosen(*slot, *digest),
            _ => Vec::new(),
        }
    }

    fn check_received(&mut self, _: &Message, _: &Committee) -> Broken {
        Vec::new()
    }

    fn named(&self) -> BTreeSet<MemberIndex> {
        BTreeSet::new()
    }

    fn worthless(&self) -> u64 {
        0
    }
}
