//! Connects Fast Paxos to the simulator. The protocol tolerates crash faults, but not Byzantine faults.

#[cfg(feature = "mutants")]
pub mod mutants;

use std::collections::{BTreeMap, BTreeSet};

use alloy_primitives::B256;
use synod_types::Slot;

use super::models::two_faced::{Doubles, OtherStory, TwoFaced};
use super::ordering::{Broken, Judge, Simulated};
use crate::report::Subject;
use synod_consensus_core::committee::{Committee, CommitteeProtocol as _, Evidence, MemberIndex, Payload};
use synod_consensus_core::fast_paxos::messages::Vote;
use synod_consensus_core::fast_paxos::{Ballot, FastPaxos, Message, Quorums, Round};
use synod_consensus_core::protocol::Peer;

/// The votes and promises that a simulated process has sent, and must still remember after a crash (A10).
#[derive(Debug, Clone, Default)]
pub struct Sent {
    /// The highest ballot that the process has promised or used.
    promised: Ballot,
    /// For each slot, the process's vote in the highest round.
    voted: BTreeMap<Slot, Vote>,
}

impl Simulated for FastPaxos {
    const SUBJECT: Subject = Subject::FastPaxos;
    const FIRST_VIEW: u64 = 1;
    const EVERYBODY_PROPOSES: bool = true;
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
        for (slot, sent_vote) in sent.voted.iter().filter(|(slot, _)| **slot > kept.certified) {
            let known = kept.voted.get(slot);
            if !known.is_some_and(|known| known.round > sent_vote.round || known == sent_vote) {
                return Some(format!("its vote {sent_vote:?}"));
            }
            if !self.stands_on_body(*sent_vote) {
                return Some(format!("the body of {sent_vote:?}"));
            }
        }
        None
    }

    fn note_restored(&self, sent: &mut Sent) {
        sent.voted.extend(self.promises().voted);
    }

    fn is_proof(evidence: &Evidence, committee: &Committee) -> bool {
        evidence.is_double_attestation(committee)
    }

    fn kind(message: &Message) -> &'static str {
        match message {
            Message::Propose { .. } => "propose",
            Message::Accept { .. } => "accept",
            Message::Voted(_) => "voted",
            Message::Attestation(_) => "attestation",
            Message::Any { .. }
            | Message::AnyUncoordinated { .. }
            | Message::Heartbeat { .. }
            | Message::Following { .. } => "heartbeat",
            Message::Probe { .. }
            | Message::Willing { .. }
            | Message::Prepare { .. }
            | Message::Promise(_)
            | Message::Refused { .. } => "election",
            _ => "catching up",
        }
    }
}

impl OtherStory for FastPaxos {
    fn proposed(message: &Message) -> Option<&Payload> {
        match message {
            Message::Propose { body, .. } | Message::Accept { body, .. } => body.as_ref(),
            _ => None,
        }
    }

    fn retold(message: &Message, doubles: &Doubles) -> Option<Message> {
        let (Message::Accept { vote, .. } | Message::Voted(vote)) = message else { return None };
        let other = doubles.get(&vote.digest?)?;
        let vote = Vote { digest: Some(other.digest()), ..*vote };
        Some(match message {
            Message::Accept { .. } => Message::Accept { vote, body: Some(other.clone()) },
            _ => Message::Voted(vote),
        })
    }
}

/// The votes of all members, from which the simulator's safety checker computes the decisions independently
/// of the protocol code.
#[derive(Debug, Default)]
pub struct Observed {
    /// The one value that each classic round proposes for a slot.
    proposed: BTreeMap<(Round, Slot), Option<B256>>,
    /// The value that each member voted for, by round and log slot. Used to detect a second, different vote.
    voted: BTreeMap<(Round, Slot), BTreeMap<MemberIndex, Option<B256>>>,
    /// The values that a quorum voted for in one round.
    chosen: BTreeMap<Slot, (Round, Option<B256>)>,
    /// The ballots for which a member has sent PREPARE (phase 1a). Used to detect a reused ballot.
    prepared: BTreeSet<Ballot>,
}

impl Observed {
    /// Checks the Paxos safety invariant: once a value is chosen, later rounds propose and vote for only that
    /// value.
    fn check_matches_chosen_value(&self, vote: Vote) -> Broken {
        match self.chosen.get(&vote.slot) {
            Some((round, chosen)) if vote.round > *round && *chosen != vote.digest => {
                vec![("A1", format!("{vote:?} follows, where another value is chosen in the {round}"))]
            }
            _ => Vec::new(),
        }
    }

    /// Checks a proposed or voted value against two safety rules: it must match any value chosen in an
    /// earlier round, and a classic round may have only one value per log slot.
    fn note_value(&mut self, vote: Vote) -> Broken {
        let mut broken = self.check_matches_chosen_value(vote);
        if vote.round.is_classic
            && *self.proposed.entry((vote.round, vote.slot)).or_insert(vote.digest) != vote.digest
        {
            broken.push(("A1", format!("the {} proposes two values", vote.round)));
        }
        broken
    }

    fn note_vote(&mut self, vote: Vote, member: MemberIndex, committee: &Committee) -> Broken {
        let votes = self.voted.entry((vote.round, vote.slot)).or_default();
        let first = *votes.entry(member).or_insert(vote.digest);
        let equal = votes.values().filter(|digest| **digest == vote.digest).count();
        let mut broken = self.note_value(vote);
        if first != vote.digest {
            broken.push(("A10", format!("a second vote in the {} for slot {}", vote.round, vote.slot)));
        }
        let quorums = Quorums::new(committee.len(), committee.faults());
        let needed =
            if vote.round.is_classic { quorums.classic } else { quorums.members - (quorums.classic - 1) / 2 };
        if equal < needed {
            return broken;
        }
        let chosen = self.chosen.entry(vote.slot).or_insert((vote.round, vote.digest));
        chosen.0 = chosen.0.min(vote.round);
        if chosen.1 != vote.digest {
            broken.push((
                "A1",
                format!("slot {} is chosen twice, the second time in the {}", vote.slot, vote.round),
            ));
        }
        broken
    }
}

impl Judge<FastPaxos> for Observed {
    fn check_sent(
        &mut self,
        machine: &FastPaxos,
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
            Message::Accept { vote, .. } => self.note_value(*vote),
            Message::Voted(vote) => {
                let mut broken = Vec::new();
                if !machine.stands_on_body(*vote) {
                    broken.push(("A10", format!("{vote:?} has no body")));
                }
                let known = sent.voted.entry(vote.slot).or_insert(*vote);
                let is_again = known == vote;
                if vote.round >= known.round {
                    *known = *vote;
                }
                if vote.round.ballot < sent.promised && !is_again {
                    broken.push(("A10", format!("{vote:?} comes after ballot {}", sent.promised)));
                }
                sent.promised = sent.promised.max(vote.round.ballot);
                if let Some(me) = machine.common().me() {
                    broken.extend(self.note_vote(*vote, me, committee));
                }
                broken
            }
            Message::Chosen { slot, digest } => match self.chosen.get(slot) {
                Some((_, chosen)) if chosen != digest => {
                    vec![("A1", format!("another value than the chosen one is told of slot {slot}"))]
                }
                _ => Vec::new(),
            },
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::committee::figures::fault_free_world;

    /// A vote is durable, but has not left when the power is cut. After the start the member promises a higher ballot,
    /// and then repeats that vote. This breaks no promise, because its response to the ballot reports the vote.
    #[test]
    fn a10_a_vote_from_before_a_power_cut_may_be_sent_after_a_higher_promise() {
        let mut world = fault_free_world::<FastPaxos>(3);
        let vote = loop {
            let event = world.scheduler.take().expect("timers never end");
            world.handle(event);
            // Removing the record makes the vote count as unsent.
            if let Some((_, vote)) = world.processes[1].sent.voted.pop_first() {
                break vote;
            }
        };
        world.crash(1);
        // Without peers, the restarted member does not repeat the vote by itself.
        world.crash(0);
        world.crash(2);
        world.start(1);
        world.processes[1].sent.promised.round += 1;
        world.note_sent(1, None, &Message::Voted(vote));
        assert_eq!(world.violation, None);
    }
}
