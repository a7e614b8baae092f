//! The votes of one phase for one slot. Only each member's vote of the highest view is kept (GEN-7, GEN-9).

use std::collections::BTreeMap;

use synod_types::Signature;

use super::evidence::is_double;
use super::messages::{Choice, Phase, Vote};
use crate::committee::{MemberIndex, Signatures};

/// One phase's votes.
pub(crate) type Votes<P> = BTreeMap<MemberIndex, Vote<P>>;

/// The result for a received vote.
pub(crate) enum Cast<P> {
    /// It is new.
    Counted,
    /// It is known, or the member has already voted in a later view.
    Old,
    /// The member voted for something else in the same view.
    Contradicts(Vote<P>),
}

/// Keeps a member's vote if its view is higher than that of the known one.
pub(crate) fn cast<P: Phase>(votes: &mut Votes<P>, vote: Vote<P>) -> Cast<P> {
    match votes.get(&vote.member) {
        Some(known) if is_double(known, &vote) => Cast::Contradicts(*known),
        Some(known) if known.choice.view >= vote.choice.view => Cast::Old,
        _ => {
            votes.insert(vote.member, vote);
            Cast::Counted
        }
    }
}

/// The signatures of `needed` members that voted for this choice; `None` if there are fewer.
pub(crate) fn gather<P: Phase>(votes: &Votes<P>, choice: Choice, needed: usize) -> Option<Signatures> {
    let agreeing = votes.values().filter(|vote| vote.choice == choice);
    let signed: BTreeMap<MemberIndex, Signature> =
        agreeing.take(needed).map(|vote| (vote.member, vote.signature)).collect();
    (signed.len() == needed).then(|| Signatures::new(&signed))
}
