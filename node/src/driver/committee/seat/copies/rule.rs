//! Decides whether enough members have responded for a copied vote journal to count as current (GEN-3).
//!
//! A *witness* is another member that has responded in the current epoch without evidence against the copy. If the copy
//! has forgotten a final block that it signed, the witnesses must include another signer that remembers the block:
//!
//! - A quorum of voting witnesses shares a member with the block's signers.
//! - A witness that is itself waiting may have forgotten the same block, so it is no part of such a quorum. Two copies
//!   and two lagging members would otherwise fork a committee of five.
//! - If every other member is a witness, all remaining signers have responded. Without this case, a committee whose
//!   members have all moved would never vote again.
//!
//! A member that has lost its vote journal is never a witness, because it may have lost the evidence with it.

use std::collections::BTreeMap;

use synod_consensus_core::committee::Committee;
use synod_types::PublicKey;
use synod_types::committee::Member;

use crate::driver::committee::seat::is_mutant;

/// The state of a member that has responded without evidence against the copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::driver::committee::seat) enum MemberState {
    Voting,
    /// The member's own vote journal is an unconfirmed copy.
    Waiting,
    /// The member has no usable vote journal.
    WithoutJournal,
}

/// The members that have responded in one epoch, by their validator keys.
#[derive(Debug, Clone, Default)]
pub(in crate::driver::committee::seat) struct Witnesses(BTreeMap<PublicKey, MemberState>);

impl Witnesses {
    /// Records the latest response of a member of the epoch.
    pub(in crate::driver::committee::seat) fn record(&mut self, member: PublicKey, state: MemberState) {
        if state != MemberState::WithoutJournal || is_mutant("gen-3-copy-any-witness") {
            self.0.insert(member, state);
        }
    }

    /// Returns true if the wait may end. `own_key` is `None` if this node is not a member.
    pub(in crate::driver::committee::seat) fn suffice(
        &self,
        committee: &Committee,
        own_key: Option<PublicKey>,
    ) -> bool {
        let is_voting = |member: &&Member| match self.0.get(&member.key) {
            Some(state) => *state == MemberState::Voting || is_mutant("gen-3-copy-any-quorum"),
            None => false,
        };
        let has_voting_quorum =
            other_members(committee, own_key).filter(is_voting).count() >= committee.quorum();
        let have_all_responded = self.missing_members(committee, own_key).is_empty();
        has_voting_quorum || (have_all_responded && !is_mutant("gen-3-copy-needs-quorum"))
    }

    /// Returns the names of the other members that are not witnesses.
    pub(super) fn missing_members(&self, committee: &Committee, own_key: Option<PublicKey>) -> Vec<String> {
        let missing = other_members(committee, own_key).filter(|member| !self.0.contains_key(&member.key));
        missing.map(|member| member.name.clone()).collect()
    }
}

fn other_members(committee: &Committee, own_key: Option<PublicKey>) -> impl Iterator<Item = &Member> {
    committee.record().members.iter().filter(move |member| Some(member.key) != own_key)
}
