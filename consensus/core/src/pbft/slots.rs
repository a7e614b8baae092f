//! Holds the proposals, votes and certificates that a PBFT member knows for one slot.

use std::collections::BTreeMap;

use alloy_primitives::B256;
use synod_types::{Signature, mutant};

use super::messages::{Decision, Phase, Prepared, View, Vote};
use crate::committee::{MemberIndex, Signatures};
use crate::time::Time;
use crate::views::votes::{VotesByMember, collect_signatures};

/// The state of one slot. Only each member's vote of the highest view is kept (GEN-9).
#[derive(Debug, Clone, Default)]
pub(super) struct SlotState {
    /// The primary's proposal. It is ignored unless it belongs to the current view.
    pub(super) pre_prepare: Option<Vote>,
    /// A proposal that arrived before this member entered its view.
    pub(super) early: Option<Vote>,
    /// The proposal that this member accepted. It is durable, and so is its payload.
    pub(super) accepted: Option<Vote>,
    /// The PREPARE votes received from backups.
    pub(super) prepares: VotesByMember<Phase>,
    /// The prepared certificate with the highest view. It is stored in the vote journal.
    pub(super) prepared: Option<Prepared>,
    /// The COMMIT votes received.
    pub(super) commits: VotesByMember<Phase>,
    /// The commit certificate, once the slot is decided.
    pub(super) decision: Option<Decision>,
    /// When the current proposal was first seen.
    pub(super) since: Option<Time>,
}

impl SlotState {
    /// Makes a buffered proposal the slot's current proposal when its view begins.
    pub(super) fn promote_buffered_proposal(&mut self, view: View) {
        let Some(early) = self.early else { return };
        // A value that the NEW-VIEW carries over may have been decided. If an early PRE-PREPARE could displace
        // it, a Byzantine primary could have a second value decided for this slot.
        let is_vacant = self.proposal_in_view(view).is_none() || mutant!("pbft-8-early-proposal-wins");
        if early.choice.view == view && is_vacant {
            self.pre_prepare = self.early.take();
        } else if early.choice.view < view {
            self.early = None;
        }
    }

    /// Returns the slot's proposal if it belongs to `view`.
    pub(super) fn proposal_in_view(&self, view: View) -> Option<Vote> {
        self.pre_prepare.filter(|vote| vote.choice.view == view)
    }

    /// Returns the proposal that this member accepted in `view`.
    pub(super) fn accepted_in(&self, view: View) -> Option<Vote> {
        self.accepted.filter(|vote| vote.choice.view == view)
    }

    /// Builds the prepared certificate for the accepted proposal, once `quorum - 1` backups have sent PREPARE
    /// for it (PBFT-3).
    pub(super) fn prepared_certificate(&self, accepted: Vote, quorum: usize) -> Option<Prepared> {
        let is_other_ballot = mutant!("gen-7-other-ballot");
        // A PREPARE for another view or digest, or one from the primary, would complete a certificate that no
        // quorum supports.
        let matching = self.prepares.values().filter(|vote| {
            (vote.choice == accepted.choice || is_other_ballot && vote.choice.slot == accepted.choice.slot)
                && (vote.member != accepted.member || mutant!("pbft-3-primary-prepares"))
        });
        let signed: BTreeMap<MemberIndex, Signature> =
            matching.take(quorum - 1).map(|vote| (vote.member, vote.signature)).collect();
        (signed.len() + 1 >= quorum)
            .then(|| Prepared { pre_prepare: accepted, prepares: Signatures::new(&signed) })
    }

    /// Builds a commit certificate once a quorum has sent COMMIT for the same proposal, in any view
    /// (PBFT-14).
    pub(super) fn quorum_of_commits(&self, quorum: usize) -> Option<Decision> {
        let mut choices = self.commits.values().map(|vote| vote.choice);
        choices.find_map(|choice| {
            let commits = collect_signatures(&self.commits, choice, quorum)?;
            Some(Decision { choice, commits })
        })
    }

    /// Returns the members whose votes imply that they have the payload with this digest.
    pub(super) fn payload_holders(&self, digest: B256) -> Vec<MemberIndex> {
        let proposals = self.pre_prepare.iter().chain(&self.early);
        let votes = proposals.chain(self.prepares.values()).chain(self.commits.values());
        let mut holders: Vec<MemberIndex> =
            votes.filter(|vote| vote.choice.digest == Some(digest)).map(|vote| vote.member).collect();
        if let Some(decision) = self.decision.as_ref().filter(|known| known.choice.digest == Some(digest)) {
            holders.extend(decision.commits.members());
        }
        holders.sort_unstable();
        holders.dedup();
        holders
    }
}
