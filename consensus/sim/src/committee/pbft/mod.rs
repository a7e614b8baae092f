//! Connects PBFT to the simulator: checks the votes in its messages, and provides its Byzantine members.

mod auditor;
mod byzantine;
#[cfg(feature = "mutants")]
pub mod mutants;

use std::collections::{BTreeMap, BTreeSet};

use alloy_primitives::{B256, Bytes};
use synod_types::Slot;

use self::auditor::Auditor;
use self::byzantine::Liar;
use super::ordering::{Broken, Judge, Lies, Simulated};
use crate::report::Subject;
use crate::swarm::{Fault, Swarm};
use synod_consensus_core::committee::{Committee, Evidence, MemberIndex, Payload, Signer};
use synod_consensus_core::pbft::messages::{Choice, NewView, Vote};
use synod_consensus_core::pbft::{Message, Pbft, View, evidence};
use synod_consensus_core::protocol::Peer;
use synod_consensus_core::random::Random;

/// The votes and promises that a simulated process has sent, and must still remember after a crash (A10).
#[derive(Debug, Default)]
pub struct Sent {
    /// For each slot, the highest-view proposal for which the process sent PRE-PREPARE or PREPARE.
    accepted: BTreeMap<Slot, Choice>,
    /// For each slot, the highest-view proposal for which the process sent COMMIT.
    committed: BTreeMap<Slot, Choice>,
    /// The highest view in which the process has voted, or for which it has sent a VIEW-CHANGE.
    view: View,
}

impl Simulated for Pbft {
    const SUBJECT: Subject = Subject::Pbft;
    const FIRST_VIEW: u64 = 0;
    type Sent = Sent;
    type Judge = Observed;
    type Liar = Liar;

    fn leadership(&self) -> Option<((u64, u8), MemberIndex)> {
        let (view, is_active) = self.view();
        Some(((view.0, is_active.into()), self.primary()))
    }

    fn lost_promise(&self, sent: &Sent) -> Option<String> {
        let kept = self.promises();
        let stands = |known: Option<&Choice>, sent_choice: &Choice| {
            known.is_some_and(|known| known.view > sent_choice.view || known == sent_choice)
        };
        for (slot, sent_choice) in sent.accepted.iter().filter(|(slot, _)| **slot > kept.settled) {
            if !stands(kept.accepted.get(slot), sent_choice) {
                return Some(format!("its vote for {sent_choice:?}"));
            }
            if !self.has_body(*sent_choice) {
                return Some(format!("the body of {sent_choice:?}"));
            }
        }
        for (slot, sent_choice) in sent.committed.iter().filter(|(slot, _)| **slot > kept.settled) {
            if !stands(kept.prepared.get(slot), sent_choice) {
                return Some(format!("its commit to {sent_choice:?}"));
            }
        }
        (sent.view > kept.view).then(|| format!("that it had gone on to view {}", sent.view))
    }

    fn is_proof(known: &Evidence, committee: &Committee) -> bool {
        evidence::is_proof(known, committee)
    }

    fn kind(message: &Message) -> &'static str {
        match message {
            Message::PrePrepare { .. } => "pre-prepare",
            Message::Prepare(_) => "prepare",
            Message::Commit(_) => "commit",
            Message::Attestation(_) => "attestation",
            Message::ViewChange(_) | Message::NewView(_) => "view change",
            Message::Complaint(_) => "complaint",
            _ => "catching up",
        }
    }
}

/// The honest members' observed votes, and the members that are proven to be Byzantine.
#[derive(Default)]
pub struct Observed {
    auditor: Auditor,
    /// The digest for which honest members sent COMMIT in each view and slot.
    committed: BTreeMap<(View, Slot), Option<B256>>,
}

impl Observed {
    fn check_vote(machine: &Pbft, sent: &mut Sent, vote: &Vote) -> Broken {
        let mut broken = Vec::new();
        let choice = vote.choice;
        if !machine.stands_on_body(choice) {
            broken.push(("A10", format!("it voted for {choice:?} without its body")));
        }
        let view = choice.view;
        let left = sent.view;
        sent.view = left.max(view);
        if view < left {
            broken.push(("A10", format!("it votes in view {view} and had gone on to {left}")));
        }
        broken
    }
}

impl Judge<Pbft> for Observed {
    fn check_sent(
        &mut self,
        machine: &Pbft,
        sent: &mut Sent,
        _: Option<Peer>,
        message: &Message,
        committee: &Committee,
    ) -> Broken {
        let mut broken = Vec::new();
        if let Message::PrePrepare { vote, .. } | Message::Prepare(vote) | Message::Commit(vote) = message {
            broken.extend(Self::check_vote(machine, sent, vote));
        }
        let raise = |map: &mut BTreeMap<Slot, Choice>, choice: Choice| {
            let known = map.entry(choice.slot).or_insert(choice);
            if choice.view >= known.view {
                *known = choice;
            }
        };
        match message {
            Message::PrePrepare { vote, .. } | Message::Prepare(vote) => {
                if matches!(message, Message::Prepare(_))
                    && vote.choice.view.primary(committee) == vote.member
                {
                    broken.push(("A1", "it prepares its own proposal".to_owned()));
                }
                raise(&mut sent.accepted, vote.choice);
            }
            Message::Commit(vote) => {
                raise(&mut sent.committed, vote.choice);
                let Choice { view, slot, digest } = vote.choice;
                let known = *self.committed.entry((view, slot)).or_insert(digest);
                if known != digest {
                    let two = format!("honest members committed to two choices in view {view}, slot {slot}");
                    broken.push(("A1", two));
                }
            }
            Message::ViewChange(change) => sent.view = sent.view.max(change.view()),
            Message::NewView(new_view) => broken.extend(check_new_view_proposals(new_view)),
            _ => {}
        }
        broken
    }

    fn check_received(&mut self, message: &Message, committee: &Committee) -> Broken {
        self.auditor.record_message(message, committee);
        if let Message::NewView(new_view) = message { check_new_view_proposals(new_view) } else { Vec::new() }
    }

    fn named(&self) -> BTreeSet<MemberIndex> {
        self.auditor.named.clone()
    }

    fn worthless(&self) -> u64 {
        self.auditor.worthless
    }
}

/// Independently recomputes a NEW-VIEW's proposals from its view changes, and reports a mismatch. Honest
/// members must not accept any other proposals (PBFT-8).
fn check_new_view_proposals(new_view: &NewView) -> Broken {
    let changes = &new_view.view_changes;
    let low = changes.iter().filter_map(|change| change.content.stable.as_ref());
    let low = low.map(|certificate| certificate.slot().0).max().unwrap_or(0);
    let mut best: BTreeMap<u64, (View, Option<B256>)> = BTreeMap::new();
    for prepared in changes.iter().flat_map(|change| &change.content.prepared) {
        let Choice { view, slot, digest } = prepared.choice();
        let known = best.entry(slot.0).or_insert((view, digest));
        if view > known.0 {
            *known = (view, digest);
        }
    }
    let high = best.keys().copied().max().unwrap_or(0).max(low);
    let expected = (low + 1..=high).map(|slot| (slot, best.get(&slot).and_then(|(_, digest)| *digest)));
    let found = new_view.pre_prepares.iter().map(|vote| (vote.choice.slot.0, vote.choice.digest));
    if expected.eq(found) {
        return Vec::new();
    }
    vec![("A1", format!("view {} begins with other proposals than follow", new_view.view))]
}

impl Lies<Pbft> for Liar {
    fn new(signer: Signer, committee: Committee, swarm: &Swarm, another: fn(&Payload) -> Payload) -> Self {
        Self::new(signer, committee, swarm, another)
    }

    fn enter(&mut self, committee: Committee) {
        self.enter_epoch(committee);
    }

    fn change_mind(&mut self, random: &mut Random) {
        self.change_strategy(random);
    }

    fn conspire(&mut self, now: Option<Fault>, victims: u64) {
        self.strategy.conspire(now, victims);
    }

    fn conspires(&self) -> bool {
        self.strategy.conspires
    }

    fn lie(&self) -> Option<Fault> {
        self.strategy.lie
    }

    fn alter(&mut self, to: MemberIndex, message: &Message, random: &mut Random) -> Vec<Message> {
        self.alter(to, message, random)
    }

    fn echo(&mut self, heard: &Message) -> Vec<Message> {
        self.vote_for_any_proposal(heard)
    }

    fn volunteer(&mut self, view: u64, random: &mut Random) -> Vec<Message> {
        self.unjustified_view_changes(View(view), random)
    }

    /// True if the message must be delayed. A deliberately slow primary holds its proposals until shortly
    /// before the timeout (S-B10).
    fn holds_back(&self, message: &Message) -> bool {
        matches!(self.strategy.lie, Some(Fault::SlowPrimary | Fault::Stuffing))
            && matches!(message, Message::PrePrepare { .. })
    }

    fn spoil_blocks(&mut self, bodies: &mut Vec<Bytes>, random: &mut Random) {
        self.strategy.corrupt_blocks(bodies, random);
    }
}
