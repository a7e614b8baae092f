//! Connects BPCon to the simulator: checks the votes in its messages, and provides its Byzantine members.

mod auditor;
mod byzantine;
#[cfg(feature = "mutants")]
pub mod mutants;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use alloy_primitives::B256;
use synod_types::Slot;

use self::auditor::Auditor;
use self::byzantine::Liar;
use super::ordering::{Broken, Judge, Simulated};
use crate::report::Subject;
use synod_consensus_core::bpcon::messages::{Choice, NewBallot, Vote};
use synod_consensus_core::bpcon::{Ballot, Bpcon, Message, evidence};
use synod_consensus_core::committee::{Committee, Evidence, MemberIndex};
use synod_consensus_core::protocol::Peer;
use synod_consensus_core::views::messages::Carried as _;

/// The votes that a simulated process has sent, and must still remember after a crash (A10).
#[derive(Debug, Default)]
pub struct Sent {
    /// For each slot, the proposal that the process made or echoed in the highest ballot.
    echoed: BTreeMap<Slot, Choice>,
    /// For each slot, the proposal that the process accepted in the highest ballot.
    accepted: BTreeMap<Slot, Choice>,
    /// The highest ballot that the process has voted in or promised.
    ballot: Ballot,
}

impl Simulated for Bpcon {
    const SUBJECT: Subject = Subject::Bpcon;
    const FIRST_VIEW: u64 = 0;
    type Sent = Sent;
    type Judge = Observed;
    type Liar = Liar;

    fn leadership(&self) -> Option<((u64, u8), MemberIndex)> {
        let (ballot, is_active) = self.ballot();
        Some(((ballot.0, is_active.into()), self.primary()))
    }

    fn lost_promise(&self, sent: &Sent) -> Option<String> {
        let kept = self.promises();
        for (verb, sent_choices, known) in
            [("echoed", &sent.echoed, &kept.echoed), ("accepted", &sent.accepted, &kept.accepted)]
        {
            for (slot, choice) in sent_choices.iter().filter(|(slot, _)| **slot > kept.settled) {
                let stands = |known: &Choice| known.view > choice.view || known == choice;
                if !known.get(slot).is_some_and(stands) {
                    return Some(format!("that it {verb} {choice:?}"));
                }
                if !self.has_body(*choice) {
                    return Some(format!("the body of {choice:?}"));
                }
            }
        }
        (sent.ballot > kept.ballot).then(|| format!("that it had gone on to ballot {}", sent.ballot))
    }

    fn is_proof(known: &Evidence, committee: &Committee) -> bool {
        evidence::proves(known, committee).is_some()
    }

    fn kind(message: &Message) -> &'static str {
        match message {
            Message::PrePrepare { .. } => "pre-prepare",
            Message::Echo(_) => "echo",
            Message::Prepare(_) => "prepare",
            Message::Accepted(_) => "accepted",
            Message::Committed(_) => "committed",
            Message::Attestation(_) => "attestation",
            Message::Certified(_) => "certificate",
            Message::Promise(_) | Message::NewBallot(_) => "change of ballot",
            Message::Complaint(_) => "complaint",
            _ => "catching up",
        }
    }
}

/// The honest members' observed votes, and the members that are proven to be Byzantine.
#[derive(Default)]
pub struct Observed {
    auditor: Auditor,
    /// The digest that honest members accepted in each ballot and slot.
    accepted: BTreeMap<(Ballot, Slot), Option<B256>>,
}

impl Judge<Bpcon> for Observed {
    fn check_sent(
        &mut self,
        machine: &Bpcon,
        sent: &mut Sent,
        _: Option<Peer>,
        message: &Message,
        _: &Committee,
    ) -> Broken {
        match message {
            Message::PrePrepare { vote, .. } | Message::Echo(vote) => {
                let broken = check_vote(machine, sent.ballot, vote);
                record_if_highest_ballot(&mut sent.echoed, vote.choice);
                sent.ballot = sent.ballot.max(vote.choice.view);
                broken
            }
            Message::Accepted(vote) => {
                let mut broken = check_vote(machine, sent.ballot, vote);
                let Choice { view: ballot, slot, digest } = vote.choice;
                record_if_highest_ballot(&mut sent.accepted, vote.choice);
                sent.ballot = sent.ballot.max(ballot);
                if *self.accepted.entry((ballot, slot)).or_insert(digest) != digest {
                    let two = format!("honest members accepted two choices in ballot {ballot}, slot {slot}");
                    broken.push(("A1", two));
                }
                broken
            }
            Message::Promise(promise) => {
                sent.ballot = sent.ballot.max(promise.view());
                Vec::new()
            }
            Message::NewBallot(new_ballot) => check_new_ballot_proposals(new_ballot),
            _ => Vec::new(),
        }
    }

    fn check_received(&mut self, message: &Message, committee: &Committee) -> Broken {
        self.auditor.record_message(message, committee);
        if let Message::NewBallot(new_ballot) = message {
            check_new_ballot_proposals(new_ballot)
        } else {
            Vec::new()
        }
    }

    fn named(&self) -> BTreeSet<MemberIndex> {
        self.auditor.named.clone()
    }

    fn worthless(&self) -> u64 {
        self.auditor.worthless
    }
}

/// Records a proposal for its slot, unless a proposal with a higher ballot is already recorded.
fn record_if_highest_ballot(choices: &mut BTreeMap<Slot, Choice>, choice: Choice) {
    let known = choices.entry(choice.slot).or_insert(choice);
    if choice.view >= known.view {
        *known = choice;
    }
}

/// Checks an honest member's vote: the member must hold the transaction batch that it voted for, and must not
/// have moved to a higher ballot before.
fn check_vote(machine: &Bpcon, left: Ballot, vote: &Vote) -> Broken {
    let mut broken = Vec::new();
    let choice = vote.choice;
    if !machine.stands_on_body(choice) {
        broken.push(("A10", format!("it voted for {choice:?} without its body")));
    }
    if choice.view < left {
        broken.push(("A10", format!("it votes in ballot {} and had gone on to {left}", choice.view)));
    }
    broken
}

/// Independently recomputes a NEW-BALLOT's proposals from its promises, and reports a mismatch. Honest
/// members must not accept any other proposals (BPX-4).
fn check_new_ballot_proposals(new_ballot: &NewBallot) -> Broken {
    let promises = &new_ballot.view_changes;
    let low = promises.iter().map(|promise| promise.content.stable_slot().0).max().unwrap_or(0);
    let mut accepted: Vec<Choice> = promises
        .iter()
        .flat_map(|promise| &promise.content.accepted)
        .map(|proof| proof.choice())
        .filter(|choice| choice.slot.0 > low)
        .collect();
    accepted.sort_unstable_by_key(|choice| (choice.slot, choice.view));
    let high = accepted.last().map_or(low, |choice| choice.slot.0);
    let expected = (low + 1..=high).map(|slot| {
        let last = accepted.iter().rev().find(|choice| choice.slot.0 == slot);
        (slot, last.and_then(|choice| choice.digest))
    });
    let found = new_ballot.pre_prepares.iter().map(|vote| (vote.choice.slot.0, vote.choice.digest));
    if expected.eq(found) {
        return Vec::new();
    }
    vec![("A1", format!("ballot {} begins with other proposals than follow", new_ballot.view))]
}
