//! Collects the votes of one phase for one slot. For each member, only the vote in the highest view is kept
//! (GEN-7, GEN-9).

use std::collections::BTreeMap;

use synod_types::Signature;

use super::evidence::is_double;
use super::messages::{Choice, Phase, Vote};
use crate::committee::{MemberIndex, Signatures};

/// Each member's latest vote in one phase of one slot.
pub(crate) type VotesByMember<P> = BTreeMap<MemberIndex, Vote<P>>;

/// The result of recording a received vote.
pub(crate) enum VoteOutcome<P> {
    /// The vote is new and has been stored.
    Counted,
    /// The vote is a duplicate, or the member has already voted in a later view.
    Old,
    /// The member voted for something else in the same view.
    Contradicts(Vote<P>),
}

/// Stores a vote if its view is higher than the view of the member's previous vote, and detects equivocation.
pub(crate) fn store_vote<P: Phase>(votes: &mut VotesByMember<P>, vote: Vote<P>) -> VoteOutcome<P> {
    match votes.get(&vote.member) {
        Some(known) if is_double(known, &vote) => VoteOutcome::Contradicts(*known),
        Some(known) if known.choice.view >= vote.choice.view => VoteOutcome::Old,
        _ => {
            votes.insert(vote.member, vote);
            VoteOutcome::Counted
        }
    }
}

/// Returns the signatures of `needed` members that voted for `choice`, or `None` if there are too few votes.
pub(crate) fn collect_signatures<P: Phase>(
    votes: &VotesByMember<P>,
    choice: Choice,
    needed: usize,
) -> Option<Signatures> {
    let agreeing = votes.values().filter(|vote| vote.choice == choice);
    let signed: BTreeMap<MemberIndex, Signature> =
        agreeing.take(needed).map(|vote| (vote.member, vote.signature)).collect();
    (signed.len() == needed).then(|| Signatures::new(&signed))
}
