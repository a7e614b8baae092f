//! Simulates a Byzantine PBFT member: an ordinary replica whose outgoing messages are altered, differently
//! for each receiver, and signed again with its own key (S-B1 to S-B13).

use std::collections::{BTreeMap, BTreeSet};

use alloy_primitives::B256;
use synod_types::Slot;

use super::super::strategy::{Strategy, corrupt_signatures};
use crate::swarm::{Fault, Swarm};
use synod_consensus_core::committee::{Attestation, Certificate, Committee, MemberIndex, Payload, Signer};
use synod_consensus_core::pbft::messages::{
    CarriedOver, Choice, Message, NEW_VIEW_TAG, NewView, Phase, View, ViewChange, Vote,
};
use synod_consensus_core::random::Random;

/// The maximum number of old messages that a simulated Byzantine member keeps for replay attacks.
const STALE: usize = 200;

/// The adversary that alters the messages of one Byzantine member.
pub struct Liar {
    signer: Signer,
    committee: Committee,
    pub(super) strategy: Strategy,
    /// Makes a valid payload that differs from the given one.
    another: fn(&Payload) -> Payload,
    /// Maps the digest of each payload that this member proposed to the digest of its conflicting proposal.
    doubles: BTreeMap<B256, B256>,
    stale: Vec<Message>,
    /// The proposals that this Byzantine member has already answered with extra votes during its current
    /// attack. It answers each only once, or two Byzantine members would trigger each other's votes for ever.
    echoed: BTreeSet<(Option<MemberIndex>, Choice)>,
}

impl Liar {
    pub(super) fn new(
        signer: Signer,
        committee: Committee,
        swarm: &Swarm,
        another: fn(&Payload) -> Payload,
    ) -> Self {
        Self {
            signer,
            committee,
            strategy: Strategy::new(swarm),
            another,
            doubles: BTreeMap::new(),
            stale: Vec::new(),
            echoed: BTreeSet::new(),
        }
    }

    /// Moves to a new epoch's committee. Keeps the old epoch's messages, to replay them in the new epoch.
    pub(super) fn enter_epoch(&mut self, committee: Committee) {
        self.committee = committee;
        self.doubles.clear();
        self.echoed.clear();
    }

    /// Picks a new attack and new victims at random.
    pub(super) fn change_strategy(&mut self, random: &mut Random) {
        self.strategy.change(self.committee.len(), random);
        self.echoed.clear();
    }

    fn vote(&self, phase: Phase, choice: Choice) -> Vote {
        Vote::new(&self.committee, &self.signer, phase, choice)
    }

    /// Returns the messages that this Byzantine member sends to `to` instead of `message`.
    pub(super) fn alter(&mut self, to: MemberIndex, message: &Message, random: &mut Random) -> Vec<Message> {
        if self.stale.len() < STALE {
            self.stale.push(message.clone());
        }
        let mut message = message.clone();
        match self.strategy.lie {
            // Colluding members vote only in `echo`, in response to other members' messages.
            _ if self.strategy.conspires && matches!(message, Message::Prepare(_) | Message::Commit(_)) => {
                return Vec::new();
            }
            Some(Fault::Silence) if self.strategy.is_victim(to) => return Vec::new(),
            Some(Fault::Equivocate) if self.strategy.is_victim(to) => {
                message = self.conflicting_message(message);
            }
            Some(Fault::WithholdBody) => match &mut message {
                Message::PrePrepare { body, .. } => *body = None,
                Message::Body(_) => return Vec::new(),
                _ => {}
            },
            Some(Fault::BadCertificate) => message = self.corrupt_certificate(message, random),
            Some(Fault::Mutation) if random.chance(300_000) => message = self.mutate(message, random),
            Some(Fault::Impersonation) => message = impersonate(message, to),
            Some(Fault::StaleReplay) if random.chance(200_000) => {
                let old = random.pick(&self.stale).cloned();
                return [Some(message), old].into_iter().flatten().collect();
            }
            _ => {}
        }
        vec![message]
    }

    /// Returns the conflicting version of a message, for the victims of equivocation: an alternative payload
    /// for the same slot, or a vote for that payload.
    fn conflicting_message(&mut self, message: Message) -> Message {
        match message {
            Message::PrePrepare { vote, body: Some(body) } => {
                let other = (self.another)(&body);
                self.doubles.insert(body.digest(), other.digest());
                let choice = Choice { digest: Some(other.digest()), ..vote.choice };
                Message::PrePrepare { vote: self.vote(Phase::PrePrepare, choice), body: Some(other) }
            }
            Message::Prepare(vote) => Message::Prepare(self.conflicting_vote(vote)),
            Message::Commit(vote) => Message::Commit(self.conflicting_vote(vote)),
            Message::Attestation(known) => {
                let mut statement = known.statement;
                statement.block_hash.0.0[0] ^= 1;
                Message::Attestation(Attestation::new(&self.committee, &self.signer, statement))
            }
            other => other,
        }
    }

    fn conflicting_vote(&self, vote: Vote) -> Vote {
        let double = vote.choice.digest.and_then(|digest| self.doubles.get(&digest)).copied();
        match double {
            Some(digest) => self.vote(vote.phase, Choice { digest: Some(digest), ..vote.choice }),
            None => vote,
        }
    }

    /// Votes for every proposal that this Byzantine member receives, in every view (S-B6).
    pub(super) fn vote_for_any_proposal(&mut self, heard: &Message) -> Vec<Message> {
        if !matches!(self.strategy.lie, Some(Fault::DoubleVote | Fault::Equivocate)) {
            return Vec::new();
        }
        let (voter, choice) = match heard {
            Message::PrePrepare { vote, .. } | Message::Prepare(vote) | Message::Commit(vote) => {
                (vote.member, vote.choice)
            }
            _ => return Vec::new(),
        };
        if !self.echoed.insert((self.strategy.conspires.then_some(voter), choice)) {
            return Vec::new();
        }
        let mut votes = vec![Message::Commit(self.vote(Phase::Commit, choice))];
        // A primary that prepares its own proposal is detected at once, unless the receivers have the bug
        // that allows it.
        let is_backup = choice.view.primary(&self.committee) != self.signer.index();
        if is_backup || synod_types::mutant!("pbft-3-primary-prepares") {
            votes.push(Message::Prepare(self.vote(Phase::Prepare, choice)));
        }
        votes
    }

    /// Attacks leader election by sending unjustified VIEW-CHANGE messages for arbitrary views (S-B7).
    pub(super) fn unjustified_view_changes(&mut self, view: View, random: &mut Random) -> Vec<Message> {
        if self.strategy.lie != Some(Fault::ViewSpam) {
            return Vec::new();
        }
        let view = match random.below(4) {
            0 => View(u64::MAX),
            1 => View(1),
            _ => View(view.0.saturating_add(random.between(1, 5))),
        };
        let content = CarriedOver { view, stable: None, prepared: Vec::new() };
        let change = ViewChange::new(&self.committee, &self.signer, content);
        vec![Message::ViewChange(change), Message::Complaint(View(view.0 - 1))]
    }

    /// Corrupts an outgoing message: damages the signatures in a certificate (S-B5), or falsifies the content
    /// of a VIEW-CHANGE or NEW-VIEW (PBFT-8).
    fn corrupt_certificate(&self, message: Message, random: &mut Random) -> Message {
        match message {
            Message::ViewChange(change) => Message::ViewChange(self.corrupt_view_change(change, random)),
            Message::NewView(new_view) => Message::NewView(self.corrupt_new_view(new_view, random)),
            Message::Decided(mut decision) => {
                decision.commits = corrupt_signatures(&decision.commits, random);
                if random.chance(500_000) {
                    decision.choice.digest = None;
                }
                Message::Decided(decision)
            }
            Message::Certified(certificate) => {
                let signatures = corrupt_signatures(&certificate.signatures, random);
                Message::Certified(Certificate { signatures, ..certificate })
            }
            other => other,
        }
    }

    fn corrupt_view_change(&self, change: ViewChange, random: &mut Random) -> ViewChange {
        let mut content = change.content;
        match random.below(4) {
            // Omits the prepared certificates.
            0 | 1 => content.prepared.clear(),
            2 => {
                if let Some(first) = content.prepared.first_mut() {
                    first.prepares = corrupt_signatures(&first.prepares, random);
                }
            }
            _ => content.stable = None,
        }
        ViewChange::new(&self.committee, &self.signer, content)
    }

    fn corrupt_new_view(&self, new_view: NewView, random: &mut Random) -> NewView {
        let NewView { view, mut view_changes, mut pre_prepares, .. } = new_view;
        match random.below(4) {
            0 | 1 => {
                // Replaces prepared values by null.
                for vote in &mut pre_prepares {
                    *vote = self.vote(Phase::PrePrepare, Choice { digest: None, ..vote.choice });
                }
            }
            2 => drop(pre_prepares.pop()),
            _ => drop(view_changes.pop()),
        }
        let content = NewView::content(view, &view_changes, &pre_prepares);
        let signature = self.signer.sign(&self.committee, NEW_VIEW_TAG, &content);
        NewView { view, view_changes, pre_prepares, signature }
    }

    /// Changes one field slightly, and signs the message again (S-B12).
    fn mutate(&self, message: Message, random: &mut Random) -> Message {
        let up = random.chance(500_000);
        let near = |number: u64| if up { number.wrapping_add(1) } else { number.wrapping_sub(1) };
        let choice = |mut choice: Choice, what: u64| {
            match what {
                0 => choice.view = View(near(choice.view.0)),
                1 => choice.slot = Slot(near(choice.slot.0)),
                _ => choice.digest = choice.digest.xor(Some(B256::repeat_byte(3))),
            }
            choice
        };
        let what = random.below(3);
        match message {
            Message::PrePrepare { vote, body } => {
                Message::PrePrepare { vote: self.vote(vote.phase, choice(vote.choice, what)), body }
            }
            Message::Prepare(vote) => Message::Prepare(self.vote(vote.phase, choice(vote.choice, what))),
            Message::Commit(vote) => Message::Commit(self.vote(vote.phase, choice(vote.choice, what))),
            Message::Attestation(known) => {
                let mut statement = known.statement;
                statement.position.slot = Slot(near(statement.position.slot.0));
                statement.height.0 = near(statement.height.0);
                Message::Attestation(Attestation::new(&self.committee, &self.signer, statement))
            }
            Message::ViewChange(change) => {
                let view = View(near(change.content.view.0));
                let content = CarriedOver { view, ..change.content };
                Message::ViewChange(ViewChange::new(&self.committee, &self.signer, content))
            }
            Message::Standing(mut sync_status) => {
                sync_status.executed = Slot(near(sync_status.executed.0));
                sync_status.view = View(near(sync_status.view.0));
                Message::Standing(sync_status)
            }
            other => other,
        }
    }
}

/// Relabels this member's signed statement as coming from another member (S-B13).
fn impersonate(message: Message, to: MemberIndex) -> Message {
    match message {
        Message::Prepare(vote) => Message::Prepare(Vote { member: to, ..vote }),
        Message::Commit(vote) => Message::Commit(Vote { member: to, ..vote }),
        Message::Attestation(known) => Message::Attestation(Attestation { member: to, ..known }),
        Message::ViewChange(change) => Message::ViewChange(ViewChange { member: to, ..change }),
        other => other,
    }
}
