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
//! Two kinds of member are no witnesses, because they may have lost the evidence. The first has lost its vote journal.
//! The second has a block that the copy never had, but no certificate for it: certificates are written in the
//! background, so a crash can lose the certificate of a final block.
//!
//! # Limits
//!
//! The rule compares heights, not blocks. A copy of a running node that has voted at a height counts as having that
//! height's block. Under EPaxos, votes have no height, so a whole committee that was stopped under load and then moved
//! may wait until an operator confirms one member.

use std::collections::BTreeMap;

use synod_consensus_core::committee::Committee;
use synod_types::committee::Member;
use synod_types::{Height, PublicKey};

use crate::driver::committee::seat::is_mutant;

/// The state of a member that has responded without evidence against the copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::driver::committee) enum MemberState {
    Voting,
    /// The member's own vote journal is an unconfirmed copy.
    Waiting,
    /// The member has no usable vote journal.
    WithoutJournal,
}

/// A member's response that holds no evidence against the copy.
#[derive(Debug, Clone, Copy)]
pub(in crate::driver::committee) struct Response {
    pub(in crate::driver::committee) state: MemberState,
    /// The height of the member's last block.
    pub(in crate::driver::committee) height: Height,
    /// The height of the member's newest certificate.
    pub(in crate::driver::committee) certified: Height,
}

/// The members that have responded in one epoch.
#[derive(Debug, Clone, Default)]
pub(in crate::driver::committee) struct Witnesses {
    /// The highest block that the copy had stored or voted on when its wait began.
    baseline: Height,
    responses: BTreeMap<PublicKey, Response>,
}

impl Witnesses {
    pub(in crate::driver::committee) fn new(baseline: Height) -> Self {
        Self { baseline, responses: BTreeMap::new() }
    }

    /// Records the latest response of a member of the epoch.
    pub(in crate::driver::committee) fn record(&mut self, member: PublicKey, mut response: Response) {
        // The copy has signed nothing since the member's first response. Later blocks must not count, because the
        // newest block of a busy chain may never have a certificate yet.
        if let Some(earlier) = self.responses.get(&member) {
            response.height = response.height.min(earlier.height);
        }
        self.responses.insert(member, response);
    }

    /// Returns true if the wait may end. `own_key` is `None` if this node is not a member.
    pub(in crate::driver::committee) fn suffice(
        &self,
        committee: &Committee,
        own_key: Option<PublicKey>,
    ) -> bool {
        let is_voting = |member: &&Member| match self.witness_state(member) {
            Ok(state) => state == MemberState::Voting || is_mutant("gen-3-copy-any-quorum"),
            Err(_) => false,
        };
        let has_voting_quorum =
            other_members(committee, own_key).filter(is_voting).count() >= committee.quorum();
        let have_all_responded =
            other_members(committee, own_key).all(|member| self.witness_state(member).is_ok());
        has_voting_quorum || (have_all_responded && !is_mutant("gen-3-copy-needs-quorum"))
    }

    /// Describes each other member that is not a witness.
    pub(super) fn missing_members(&self, committee: &Committee, own_key: Option<PublicKey>) -> Vec<String> {
        let describe =
            |member: &Member| Some(format!("{} ({})", member.name, self.witness_state(member).err()?));
        other_members(committee, own_key).filter_map(describe).collect()
    }

    /// Returns the state of a witness, or the reason why the member is none.
    fn witness_state(&self, member: &Member) -> Result<MemberState, &'static str> {
        let response = self.responses.get(&member.key).ok_or("no response")?;
        if response.state == MemberState::WithoutJournal && !is_mutant("gen-3-copy-any-witness") {
            return Err("has no vote journal");
        }
        if response.height > response.certified.max(self.baseline) && !is_mutant("gen-3-copy-ignores-blocks")
        {
            return Err("has a later block without a certificate");
        }
        Ok(response.state)
    }
}

fn other_members(committee: &Committee, own_key: Option<PublicKey>) -> impl Iterator<Item = &Member> {
    committee.record().members.iter().filter(move |member| Some(member.key) != own_key)
}
