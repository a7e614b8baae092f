//! Holds the proposals, votes and proofs that a BPCon member knows for one slot.

use alloy_primitives::B256;
use synod_types::mutant;

use super::messages::{Ballot, Choice, Decision, Phase, Proof, Vote};
use crate::committee::MemberIndex;
use crate::time::Time;
use crate::views::votes::{VotesByMember, collect_signatures};

/// The voting state of one slot. For each member, only the vote in the highest ballot is kept (GEN-9).
#[derive(Debug, Clone, Default)]
pub(super) struct SlotState {
    /// The primary's proposal. It counts only if it is from the current ballot.
    pub(super) pre_prepare: Option<Vote>,
    /// A proposal that arrived before this member entered its ballot.
    pub(super) early: Option<Vote>,
    /// The proposal that last got this member's ECHO vote in this slot. The proposal and its transaction
    /// batch are in the vote journal.
    pub(super) echoed: Option<Vote>,
    /// A quorum's ECHO votes for a proposal that this member cannot accept yet, because the transaction batch
    /// is missing or the slot is too far ahead.
    pub(super) proof: Option<Proof>,
    /// The proposal that this member last accepted in this slot, with its quorum of ECHO votes. The proposal
    /// and its transaction batch are in the vote journal.
    pub(super) accepted: Option<Proof>,
    /// The ECHO votes. The primary collects all of them, while any other member holds only its own.
    pub(super) echoes: VotesByMember<Phase>,
    /// The ACCEPTED votes. The primary collects all of them. Any other member holds its own vote, and those
    /// that were broadcast because the primary did not respond.
    pub(super) acceptances: VotesByMember<Phase>,
    /// The commit certificate, once the slot is decided.
    pub(super) decision: Option<Decision>,
    /// When the current proposal was first seen.
    pub(super) since: Option<Time>,
}

impl SlotState {
    /// Makes a buffered proposal the slot's current proposal when its ballot begins.
    pub(super) fn promote_buffered_proposal(&mut self, ballot: Ballot) {
        let Some(early) = self.early else { return };
        // A value that the NEW-BALLOT carries over may have been decided. If an early proposal could displace
        // it, a Byzantine primary could have a second value decided for this slot.
        let is_vacant = self.proposal_in_ballot(ballot).is_none() || mutant!("bpx-4-early-proposal-wins");
        if early.choice.view == ballot && is_vacant {
            self.pre_prepare = self.early.take();
        } else if early.choice.view < ballot {
            self.early = None;
        }
    }

    /// Returns the slot's proposal if it belongs to `ballot`.
    pub(super) fn proposal_in_ballot(&self, ballot: Ballot) -> Option<Vote> {
        self.pre_prepare.filter(|vote| vote.choice.view == ballot)
    }

    /// Whether this member echoed a proposal of this ballot.
    pub(super) fn has_echoed_in(&self, ballot: Ballot) -> bool {
        self.echoed.is_some_and(|vote| vote.choice.view == ballot)
    }

    /// Returns the proposal that this member accepted in `ballot`, with its quorum of ECHO votes.
    pub(super) fn accepted_in(&self, ballot: Ballot) -> Option<&Proof> {
        self.accepted.as_ref().filter(|proof| proof.choice().view == ballot)
    }

    /// Returns the slot's echo-quorum proof for `ballot`, whether or not this member has accepted it.
    pub(super) fn proof_in(&self, ballot: Ballot) -> Option<&Proof> {
        self.accepted_in(ballot).or(self.proof.as_ref().filter(|proof| proof.choice().view == ballot))
    }

    /// Returns the proposal that this member last voted for with ECHO, to be reported in a PROMISE. Returns
    /// `None` if the member also accepted that proposal, because the PROMISE lists accepted proposals
    /// separately.
    pub(super) fn echoed_but_not_accepted(&self) -> Option<Vote> {
        let accepted = self.accepted.as_ref().map(|proof| proof.pre_prepare);
        self.echoed.filter(|vote| Some(*vote) != accepted)
    }

    /// Returns all known proposals for the slot, each signed by the primary of its ballot.
    pub(super) fn pre_prepares(&self) -> impl Iterator<Item = &Vote> {
        let proofs = [&self.proof, &self.accepted].into_iter().flatten().map(|proof| &proof.pre_prepare);
        [&self.pre_prepare, &self.early, &self.echoed].into_iter().flatten().chain(proofs)
    }

    /// Builds the proof for a proposal once a quorum has echoed it (BPX-2).
    pub(super) fn gather_proof(&self, pre_prepare: Vote, quorum: usize) -> Option<Proof> {
        let echoes = collect_signatures(&self.echoes, pre_prepare.choice, quorum)?;
        Some(Proof { pre_prepare, echoes })
    }

    /// Builds a commit certificate once `needed` members have accepted the same proposal in any one ballot
    /// (BPX-3). Returns a new certificate if a later ballot decides the slot again.
    pub(super) fn gather_decision(&self, needed: usize) -> Option<Decision> {
        let known = self.decision.as_ref().map(|decision| decision.choice.view);
        let choices = self.acceptances.values().map(|vote| vote.choice);
        let mut choices = choices.filter(|choice| known.is_none_or(|known| known < choice.view));
        choices.find_map(|choice| {
            let commits = collect_signatures(&self.acceptances, choice, needed)?;
            Some(Decision { choice, commits })
        })
    }

    /// Returns the members whose votes show that they have the payload with this digest.
    pub(super) fn payload_holders(&self, digest: B256) -> Vec<MemberIndex> {
        let has = |choice: Choice| choice.digest == Some(digest);
        let votes = self.pre_prepares().chain(self.echoes.values()).chain(self.acceptances.values());
        let mut holders: Vec<MemberIndex> =
            votes.filter(|vote| has(vote.choice)).map(|vote| vote.member).collect();
        let proofs = [&self.proof, &self.accepted].into_iter().flatten().filter(|proof| has(proof.choice()));
        holders.extend(proofs.flat_map(|proof| proof.echoes.members()));
        if let Some(decision) = self.decision.as_ref().filter(|decision| has(decision.choice)) {
            holders.extend(decision.commits.members());
        }
        holders.sort_unstable();
        holders.dedup();
        holders
    }
}
