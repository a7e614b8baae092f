//! Audits PBFT runs: collects every signed message that honest members receive, and finds conflicting
//! statements (A9).
//!
//! The auditor identifies Byzantine members with evidence that anyone can verify, and must never accuse an
//! honest member.

use std::collections::{BTreeMap, BTreeSet};

use synod_types::Slot;

use synod_consensus_core::committee::{Attestation, Committee, Evidence, MemberIndex};
use synod_consensus_core::pbft::evidence::{
    is_forgotten, is_proof, of_forgotten, of_new_views, of_view_changes, of_votes,
};
use synod_consensus_core::pbft::messages::{
    Choice, Decision, Message, NewView, Phase, Prepared, View, ViewChange, Vote,
};

type VoteKey = (MemberIndex, Phase, View, Slot);

/// The signed messages seen so far, and the members that they prove to be Byzantine.
#[derive(Default)]
pub(super) struct Auditor {
    votes: BTreeMap<VoteKey, Vote>,
    commits: BTreeMap<MemberIndex, Vec<Vote>>,
    attestations: BTreeMap<(MemberIndex, Slot), Attestation>,
    changes: BTreeMap<(MemberIndex, View), ViewChange>,
    beginnings: BTreeMap<View, NewView>,
    /// The members that are proven to be Byzantine.
    pub(super) named: BTreeSet<MemberIndex>,
    /// The number of pieces of evidence that failed verification.
    pub(super) worthless: u64,
}

impl Auditor {
    /// Records the signed statements in a verified message, and checks them for conflicts with earlier ones.
    pub(super) fn record_message(&mut self, message: &Message, committee: &Committee) {
        match message {
            Message::PrePrepare { vote, .. } | Message::Prepare(vote) | Message::Commit(vote) => {
                self.record_vote(*vote, committee);
            }
            Message::Attestation(attestation) => self.record_attestation(*attestation, committee),
            Message::ViewChange(change) => self.record_view_change(change, committee),
            Message::NewView(new_view) => {
                new_view.view_changes.iter().for_each(|change| self.record_view_change(change, committee));
                new_view.pre_prepares.iter().for_each(|vote| self.record_vote(*vote, committee));
                match self.beginnings.get(&new_view.view) {
                    Some(known) if known != new_view => {
                        let evidence = of_new_views(known, new_view, committee);
                        self.record_evidence(&evidence, committee);
                    }
                    Some(_) => {}
                    None => drop(self.beginnings.insert(new_view.view, new_view.clone())),
                }
            }
            Message::Decided(Decision { choice, commits }) => {
                for (member, signature) in commits.iter() {
                    let vote = Vote { phase: Phase::Commit, choice: *choice, member, signature: *signature };
                    self.record_vote(vote, committee);
                }
            }
            _ => {}
        }
    }

    fn record_vote(&mut self, vote: Vote, committee: &Committee) {
        let Choice { view, slot, .. } = vote.choice;
        let key = (vote.member, vote.phase, view, slot);
        match self.votes.get(&key) {
            Some(known) if known.choice != vote.choice => {
                let evidence = of_votes(known, &vote);
                self.record_evidence(&evidence, committee);
            }
            Some(_) => {}
            None => {
                self.votes.insert(key, vote);
                if vote.phase == Phase::Commit {
                    self.commits.entry(vote.member).or_default().push(vote);
                    self.check_view_changes_against_commits(vote.member, committee);
                }
            }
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

    fn record_view_change(&mut self, change: &ViewChange, committee: &Committee) {
        for Prepared { pre_prepare, prepares } in &change.content.prepared {
            self.record_vote(*pre_prepare, committee);
            for (member, signature) in prepares.iter() {
                let phase = Phase::Prepare;
                let choice = pre_prepare.choice;
                self.record_vote(Vote { phase, choice, member, signature: *signature }, committee);
            }
        }
        let key = (change.member, change.view());
        match self.changes.get(&key) {
            Some(known) if known != change => {
                let evidence = of_view_changes(known, change);
                self.record_evidence(&evidence, committee);
            }
            Some(_) => {}
            None => {
                self.changes.insert(key, change.clone());
                self.check_view_changes_against_commits(change.member, committee);
            }
        }
    }

    /// Checks whether any VIEW-CHANGE of a member omits a proposal for which that member sent COMMIT.
    fn check_view_changes_against_commits(&mut self, member: MemberIndex, committee: &Committee) {
        let commits = self.commits.get(&member).into_iter().flatten();
        let found = commits
            .flat_map(|commit| {
                let later = self.changes.range((member, View(0))..=(member, View(u64::MAX)));
                later.map(move |(_, change)| (change, commit))
            })
            .find(|(change, commit)| is_forgotten(&change.content, commit));
        if let Some((change, commit)) = found {
            let evidence = of_forgotten(change, commit);
            self.record_evidence(&evidence, committee);
        }
    }

    fn record_evidence(&mut self, evidence: &Evidence, committee: &Committee) {
        if is_proof(evidence, committee) {
            self.named.insert(evidence.member);
        } else {
            self.worthless += 1;
        }
    }
}
