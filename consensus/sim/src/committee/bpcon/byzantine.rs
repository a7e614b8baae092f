//! Simulates a Byzantine BPCon member: an ordinary replica whose outgoing messages are altered, differently
//! for each receiver, and signed again with its own key (S-B1 to S-B13).

use std::collections::{BTreeMap, BTreeSet};

use alloy_primitives::{B256, Bytes};
use synod_types::{Signature, Slot};

use super::super::ordering::Lies;
use super::super::strategy::{Strategy, corrupt_signatures};
use crate::swarm::{Fault, Swarm};
use synod_consensus_core::bpcon::Bpcon;
use synod_consensus_core::bpcon::messages::{
    Ballot, CarriedOver, Choice, Decision, Message, NewBallot, Phase, Promise, Proof, Vote,
};
use synod_consensus_core::committee::{
    Attestation, Certificate, Committee, MemberIndex, Payload, Signatures, Signer,
};
use synod_consensus_core::random::Random;

/// Bounds a simulated Byzantine member's memory: the maximum number of old messages that it keeps to replay,
/// and of proposals for which it collects votes.
const MAX_STORED: usize = 200;

/// The adversary that alters the messages of one Byzantine member.
pub struct Liar {
    signer: Signer,
    committee: Committee,
    strategy: Strategy,
    /// Makes a valid payload that differs from the given one.
    another: fn(&Payload) -> Payload,
    /// The conflicting proposals with which this member equivocates: maps each real transaction batch's
    /// digest to that of the batch that the victims receive instead.
    doubles: BTreeMap<B256, B256>,
    /// The votes received from other members, from which this Byzantine member builds quorum certificates for
    /// its conflicting proposals.
    gathered: BTreeMap<(Phase, Choice), BTreeMap<MemberIndex, Signature>>,
    stale: Vec<Message>,
    /// The pairs of sender and proposal that this Byzantine member has already answered with extra votes, so
    /// that it answers each only once. Cleared when it switches to another attack.
    echoed: BTreeSet<(MemberIndex, Choice)>,
}

impl Liar {
    fn vote(&self, phase: Phase, choice: Choice) -> Vote {
        Vote::new(&self.committee, &self.signer, phase, choice)
    }

    /// Returns the conflicting proposal that this member uses for the same ballot and slot, if there is one.
    fn conflicting_choice(&self, choice: Choice) -> Option<Choice> {
        let digest = self.doubles.get(&choice.digest?)?;
        Some(Choice { digest: Some(*digest), ..choice })
    }

    /// Returns the conflicting version of a message, for the victims of equivocation. It carries an
    /// alternative payload, or a vote or certificate for that payload.
    fn conflicting_message(&mut self, message: Message) -> Option<Message> {
        Some(match message {
            Message::PrePrepare { vote, body } => {
                let body = body.map(|body| self.conflicting_payload(&body));
                match self.conflicting_choice(vote.choice) {
                    Some(choice) => Message::PrePrepare { vote: self.vote(Phase::PrePrepare, choice), body },
                    None => Message::PrePrepare { vote, body: None },
                }
            }
            Message::Echo(vote) => Message::Echo(self.conflicting_vote(vote)),
            Message::Accepted(vote) => Message::Accepted(self.conflicting_vote(vote)),
            Message::Prepare(proof) => match self.conflicting_choice(proof.choice()) {
                Some(choice) => self.prove(choice)?,
                None => Message::Prepare(proof),
            },
            Message::Committed(decision) => match self.conflicting_choice(decision.choice) {
                Some(choice) => self.certify(choice)?,
                None => Message::Committed(decision),
            },
            Message::Attestation(known) => {
                let mut statement = known.statement;
                statement.block_hash.0.0[0] ^= 1;
                Message::Attestation(Attestation::new(&self.committee, &self.signer, statement))
            }
            other => other,
        })
    }

    fn conflicting_payload(&mut self, body: &Payload) -> Payload {
        let other = (self.another)(body);
        self.doubles.insert(body.digest(), other.digest());
        other
    }

    fn conflicting_vote(&self, vote: Vote) -> Vote {
        self.conflicting_choice(vote.choice).map_or(vote, |choice| self.vote(vote.phase, choice))
    }

    /// Returns a quorum's signatures for a proposal, including this member's own, if enough votes have been
    /// collected.
    fn quorum_signatures(&self, phase: Phase, choice: Choice) -> Option<Signatures> {
        let mut signed = self.gathered.get(&(phase, choice)).cloned().unwrap_or_default();
        signed.insert(self.signer.index(), self.vote(phase, choice).signature);
        let quorum = self.committee.quorum();
        (signed.len() >= quorum).then(|| Signatures::new(&signed.into_iter().take(quorum).collect()))
    }

    fn prove(&self, choice: Choice) -> Option<Message> {
        let pre_prepare = self.vote(Phase::PrePrepare, choice);
        Some(Message::Prepare(Proof { pre_prepare, echoes: self.quorum_signatures(Phase::Echo, choice)? }))
    }

    fn certify(&self, choice: Choice) -> Option<Message> {
        Some(Message::Committed(Decision { choice, commits: self.quorum_signatures(Phase::Accept, choice)? }))
    }

    /// Stores another member's vote. If the vote completes a quorum for one of this Byzantine primary's
    /// conflicting proposals, returns the resulting certificate message.
    fn collect_vote(&mut self, vote: &Vote) -> Option<Message> {
        if self.gathered.len() >= MAX_STORED {
            self.gathered.pop_first();
        }
        let key = (vote.phase, vote.choice);
        self.gathered.entry(key).or_default().insert(vote.member, vote.signature);
        let is_double = self.doubles.values().any(|digest| vote.choice.digest == Some(*digest));
        let leads = vote.choice.view.primary(&self.committee) == self.signer.index();
        match vote.phase {
            _ if !is_double || !leads => None,
            Phase::Echo => self.prove(vote.choice),
            _ => self.certify(vote.choice),
        }
    }

    /// Casts both of BPCon's votes (ECHO and ACCEPTED) for a proposal at once, without waiting for the
    /// required quorum of echoes. Does so only once for each proposal and sender.
    fn cast_both_votes(&mut self, with: MemberIndex, choice: Choice) -> Vec<Message> {
        if !self.echoed.insert((with, choice)) {
            return Vec::new();
        }
        let echo = Message::Echo(self.vote(Phase::Echo, choice));
        vec![echo, Message::Accepted(self.vote(Phase::Accept, choice))]
    }

    /// Corrupts an outgoing message: damages the signatures in a certificate (S-B5), or falsifies the content
    /// of a PROMISE or NEW-BALLOT (BPX-4).
    fn corrupt_certificate(&self, message: Message, random: &mut Random) -> Message {
        match message {
            Message::Promise(promise) => Message::Promise(self.corrupt_promise(promise, random)),
            Message::NewBallot(new_ballot) => Message::NewBallot(self.corrupt_new_ballot(new_ballot, random)),
            Message::Prepare(mut proof) => {
                proof.echoes = corrupt_signatures(&proof.echoes, random);
                Message::Prepare(proof)
            }
            Message::Committed(mut decision) => {
                decision.commits = corrupt_signatures(&decision.commits, random);
                Message::Committed(decision)
            }
            Message::Certified(certificate) => {
                let signatures = corrupt_signatures(&certificate.signatures, random);
                Message::Certified(Certificate { signatures, ..certificate })
            }
            other => other,
        }
    }

    fn corrupt_promise(&self, promise: Promise, random: &mut Random) -> Promise {
        let mut content = promise.content;
        match random.below(4) {
            // Omits the accepted values.
            0 | 1 => content.accepted.clear(),
            2 => {
                if let Some(first) = content.accepted.first_mut() {
                    first.echoes = corrupt_signatures(&first.echoes, random);
                }
            }
            _ => content.stable = None,
        }
        Promise::new(&self.committee, &self.signer, content)
    }

    fn corrupt_new_ballot(&self, new_ballot: NewBallot, random: &mut Random) -> NewBallot {
        let NewBallot { view: ballot, view_changes: mut promises, mut pre_prepares, .. } = new_ballot;
        match random.below(4) {
            0 | 1 => {
                // Replaces accepted values by null.
                for vote in &mut pre_prepares {
                    *vote = self.vote(Phase::PrePrepare, Choice { digest: None, ..vote.choice });
                }
            }
            2 => drop(pre_prepares.pop()),
            _ => drop(promises.pop()),
        }
        NewBallot::new(&self.committee, &self.signer, ballot, promises, pre_prepares)
    }

    /// Changes one field slightly, and signs the message again (S-B12).
    fn mutate(&self, message: Message, random: &mut Random) -> Message {
        let up = random.chance(500_000);
        let near = |number: u64| if up { number.wrapping_add(1) } else { number.wrapping_sub(1) };
        let what = random.below(3);
        let vote = |vote: Vote| {
            let mut choice = vote.choice;
            match what {
                0 => choice.view = Ballot(near(choice.view.0)),
                1 => choice.slot = Slot(near(choice.slot.0)),
                _ => choice.digest = choice.digest.xor(Some(B256::repeat_byte(3))),
            }
            self.vote(vote.phase, choice)
        };
        match message {
            Message::PrePrepare { vote: known, body } => Message::PrePrepare { vote: vote(known), body },
            Message::Echo(known) => Message::Echo(vote(known)),
            Message::Accepted(known) => Message::Accepted(vote(known)),
            Message::Prepare(mut proof) => {
                proof.pre_prepare = vote(proof.pre_prepare);
                Message::Prepare(proof)
            }
            Message::Attestation(known) => {
                let mut statement = known.statement;
                statement.position.slot = Slot(near(statement.position.slot.0));
                statement.height.0 = near(statement.height.0);
                Message::Attestation(Attestation::new(&self.committee, &self.signer, statement))
            }
            Message::Promise(promise) => {
                let ballot = Ballot(near(promise.content.view.0));
                let content = CarriedOver { view: ballot, ..promise.content };
                Message::Promise(Promise::new(&self.committee, &self.signer, content))
            }
            Message::Standing(mut sync_status) => {
                sync_status.executed = Slot(near(sync_status.executed.0));
                sync_status.view = Ballot(near(sync_status.view.0));
                Message::Standing(sync_status)
            }
            other => other,
        }
    }
}

impl Lies<Bpcon> for Liar {
    fn new(signer: Signer, committee: Committee, swarm: &Swarm, another: fn(&Payload) -> Payload) -> Self {
        Self {
            signer,
            committee,
            strategy: Strategy::new(swarm),
            another,
            doubles: BTreeMap::new(),
            gathered: BTreeMap::new(),
            stale: Vec::new(),
            echoed: BTreeSet::new(),
        }
    }

    /// Moves to a new epoch's committee. Keeps the old epoch's messages, to replay them in the new epoch.
    fn enter(&mut self, committee: Committee) {
        self.committee = committee;
        self.doubles.clear();
        self.gathered.clear();
        self.echoed.clear();
    }

    fn change_mind(&mut self, random: &mut Random) {
        self.strategy.change(self.committee.len(), random);
        self.echoed.clear();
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
        if self.stale.len() < MAX_STORED {
            self.stale.push(message.clone());
        }
        let message = message.clone();
        let messages = match self.strategy.lie {
            Some(Fault::Silence) if self.strategy.is_victim(to) => None,
            Some(Fault::Equivocate) if self.strategy.is_victim(to) => self.conflicting_message(message),
            // Certificates are withheld, too, even from the members whose votes it collects.
            Some(Fault::WithholdBody) => match message {
                Message::PrePrepare { vote, .. } => Some(Message::PrePrepare { vote, body: None }),
                Message::Body(_) | Message::Committed(_) | Message::Certified(_) => None,
                other => Some(other),
            },
            Some(Fault::BadCertificate) => Some(self.corrupt_certificate(message, random)),
            Some(Fault::Mutation) if random.chance(300_000) => Some(self.mutate(message, random)),
            Some(Fault::Impersonation) => Some(impersonate(message, to)),
            Some(Fault::StaleReplay) if random.chance(200_000) => {
                let old = random.pick(&self.stale).cloned();
                return [Some(message), old].into_iter().flatten().collect();
            }
            _ => Some(message),
        };
        messages.into_iter().collect()
    }

    /// Votes for every proposal that this Byzantine member receives, in every ballot, and also for the
    /// conflicting alternative (S-B6).
    fn echo(&mut self, heard: &Message) -> Vec<Message> {
        if !matches!(self.strategy.lie, Some(Fault::DoubleVote | Fault::Equivocate)) {
            return Vec::new();
        }
        match heard {
            Message::PrePrepare { vote, body } => {
                let mut messages = self.cast_both_votes(vote.member, vote.choice);
                if let Some(body) = body {
                    self.conflicting_payload(body);
                }
                if let Some(other) = self.conflicting_choice(vote.choice) {
                    messages.extend(self.cast_both_votes(vote.member, other));
                }
                messages
            }
            Message::Prepare(proof) => self.cast_both_votes(proof.pre_prepare.member, proof.choice()),
            Message::Echo(vote) | Message::Accepted(vote) => {
                let certificate = self.collect_vote(vote);
                let mut messages = self.cast_both_votes(vote.member, vote.choice);
                messages.extend(certificate);
                messages
            }
            _ => Vec::new(),
        }
    }

    /// Attacks leader election by sending unjustified PROMISE messages, which request a change to an
    /// arbitrary ballot (S-B7).
    fn volunteer(&mut self, ballot: u64, random: &mut Random) -> Vec<Message> {
        if self.strategy.lie != Some(Fault::ViewSpam) {
            return Vec::new();
        }
        let ballot = match random.below(4) {
            0 => Ballot(u64::MAX),
            1 => Ballot(1),
            _ => Ballot(ballot.saturating_add(random.between(1, 5))),
        };
        let content = CarriedOver { view: ballot, stable: None, accepted: Vec::new(), echoed: Vec::new() };
        vec![Message::Promise(Promise::new(&self.committee, &self.signer, content))]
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

/// Relabels this member's signed statement as coming from another member (S-B13).
fn impersonate(message: Message, to: MemberIndex) -> Message {
    match message {
        Message::Echo(vote) => Message::Echo(Vote { member: to, ..vote }),
        Message::Accepted(vote) => Message::Accepted(Vote { member: to, ..vote }),
        Message::Attestation(known) => Message::Attestation(Attestation { member: to, ..known }),
        Message::Promise(promise) => Message::Promise(Promise { member: to, ..promise }),
        other => other,
    }
}
