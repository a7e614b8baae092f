//! Audits BPCon runs: collects every signed message that honest members receive, and finds conflicting
//! statements (A9).
//!
//! The auditor identifies Byzantine members with evidence that anyone can verify, and must never accuse an
//! honest member.

use std::collections::{BTreeMap, BTreeSet};

use synod_types::{Signature, Slot};

use synod_consensus_core::bpcon::evidence::{
    is_forgotten, of_forgotten, of_new_views, of_view_changes, of_votes, proves,
};
use synod_consensus_core::bpcon::messages::{
    Ballot, Choice, Message, NewBallot, Phase, Promise, Proof, Vote,
};
use synod_consensus_core::committee::{Attestation, Committee, Evidence, MemberIndex, Signatures};

type VoteKey = (MemberIndex, Phase, Ballot, Slot);

/// The signed messages seen so far, and the members that they prove to be Byzantine.
#[derive(Default)]
pub(super) struct Auditor {
    votes: BTreeMap<VoteKey, Vote>,
    attestations: BTreeMap<(MemberIndex, Slot), Attestation>,
    promises: BTreeMap<(MemberIndex, Ballot), Promise>,
    beginnings: BTreeMap<Ballot, NewBallot>,
    /// The members that are proven to be Byzantine.
    pub(super) named: BTreeSet<MemberIndex>,
    /// The number of pieces of evidence that failed verification.
    pub(super) worthless: u64,
}

impl Auditor {
    /// Records the signed statements in a verified message, and checks them for conflicts with earlier ones.
    pub(super) fn record_message(&mut self, message: &Message, committee: &Committee) {
        match message {
            Message::PrePrepare { vote, .. } | Message::Echo(vote) | Message::Accepted(vote) => {
                self.record_vote(*vote, committee);
            }
            Message::Prepare(proof) => self.record_proof(proof, committee),
            Message::Committed(decision) => {
                self.record_quorum_votes(Phase::Accept, decision.choice, &decision.commits, committee);
            }
            Message::Attestation(attestation) => self.record_attestation(*attestation, committee),
            Message::Promise(promise) => self.record_promise(promise, committee),
            Message::NewBallot(new_ballot) => {
                new_ballot.view_changes.iter().for_each(|promise| self.record_promise(promise, committee));
                new_ballot.pre_prepares.iter().for_each(|vote| self.record_vote(*vote, committee));
                let known = self.beginnings.entry(new_ballot.view).or_insert_with(|| new_ballot.clone());
                if known.view_changes != new_ballot.view_changes
                    || known.pre_prepares != new_ballot.pre_prepares
                {
                    let evidence = of_new_views(known, new_ballot, committee);
                    self.record_evidence(&evidence, committee);
                }
            }
            _ => {}
        }
    }

    fn record_proof(&mut self, proof: &Proof, committee: &Committee) {
        self.record_vote(proof.pre_prepare, committee);
        self.record_quorum_votes(Phase::Echo, proof.choice(), &proof.echoes, committee);
    }

    fn record_quorum_votes(
        &mut self,
        phase: Phase,
        choice: Choice,
        signatures: &Signatures,
        committee: &Committee,
    ) {
        let vote = |(member, signature): (MemberIndex, &Signature)| {
            let signature = *signature;
            Vote { phase, choice, member, signature }
        };
        signatures.iter().map(vote).for_each(|vote| self.record_vote(vote, committee));
    }

    fn record_vote(&mut self, vote: Vote, committee: &Committee) {
        let key = (vote.member, vote.phase, vote.choice.view, vote.choice.slot);
        if let Some(known) = self.votes.get(&key).copied() {
            if known.choice != vote.choice {
                self.record_evidence(&of_votes(&known, &vote), committee);
            }
            return;
        }
        self.votes.insert(key, vote);
        let later = self.promises.range((vote.member, Ballot(0))..=(vote.member, Ballot(u64::MAX)));
        let forgotten = later.map(|(_, promise)| promise).find(|it| is_forgotten(&it.content, &vote));
        if let Some(evidence) = forgotten.map(|promise| of_forgotten(promise, &vote)) {
            self.record_evidence(&evidence, committee);
        }
    }

    fn record_attestation(&mut self, attestation: Attestation, committee: &Committee) {
        let key = (attestation.member, attestation.statement.position.slot);
        let known = *self.attestations.entry(key).or_insert(attestation);
        if known.statement != attestation.statement {
            let evidence = Evidence { member: key.0, first: (&known).into(), second: (&attestation).into() };
            self.record_evidence(&evidence, committee);
        }
    }

    fn record_promise(&mut self, promise: &Promise, committee: &Committee) {
        let key = (promise.member, promise.view());
        if let Some(known) = self.promises.get(&key) {
            if known.content != promise.content {
                let evidence = of_view_changes(known, promise);
                self.record_evidence(&evidence, committee);
            }
            return;
        }
        self.promises.insert(key, promise.clone());
        promise.content.accepted.iter().for_each(|proof| self.record_proof(proof, committee));
        promise.content.echoed.iter().for_each(|vote| self.record_vote(*vote, committee));
        let first = Ballot(0);
        let last = Ballot(u64::MAX);
        let accepted = (promise.member, Phase::Accept, first, Slot(0))
            ..=(promise.member, Phase::Accept, last, Slot(u64::MAX));
        let mut accepted = self.votes.range(accepted).map(|(_, vote)| vote);
        let forgotten = accepted.find(|vote| is_forgotten(&promise.content, vote));
        if let Some(evidence) = forgotten.map(|vote| of_forgotten(promise, vote)) {
            self.record_evidence(&evidence, committee);
        }
    }

    fn record_evidence(&mut self, evidence: &Evidence, committee: &Committee) {
        if proves(evidence, committee).is_some() {
            self.named.insert(evidence.member);
        } else {
            self.worthless += 1;
        }
    }
}
