//! Implements linearisable reads: finds a height at which a member's state includes every block that was
//! final when the read began (A3).
//!
//! A committee acknowledges only certified blocks, which a quorum has attested. A reader queries every member
//! for its height, waits for a quorum of responses, and takes the q-th lowest height. Any two quorums share
//! an honest member (PBFT-1), so at least one of the q members at or below that height is an honest signer of
//! the newest certificate. A Byzantine member cannot delay a read: an honest quorum is enough, and an
//! inflated height is then not among the q lowest.
//!
//! Departures from the papers: MPX-11 and ZAB-11 send reads through the leader (ReadIndex, `sync`), because
//! there only the leader may know that a value was acknowledged. Here the certificate proves acknowledgement
//! under every protocol, so the leader is not needed. The state machines have no input for reads, and there
//! are no leases.
//!
//! A response counts only if it belongs to the epoch of the request and comes from a voting member. A member
//! that has lost its disk does not know what it signed (GEN-3). If a member's log was truncated after it
//! signed a block, the member reports the height of the newest certificate that it knows.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use synod_types::{Epoch, Height, mutant};

use super::{Committee, MemberIndex};

/// A member's response to the height query of a linearisable read. It describes the member's state at some
/// moment after the query arrived.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stand {
    /// The responding member's current epoch.
    pub epoch: Epoch,
    /// True if the member votes in its current epoch, and therefore remembers everything that it has signed.
    pub votes: bool,
    /// An upper bound on the heights of all blocks that the member has signed. The member's own chain may
    /// still be shorter.
    pub height: Height,
}

/// Collects the members' block heights for a linearisable read. Several client reads can share one round,
/// provided that all of them began before the members were queried.
#[derive(Debug)]
pub struct ReadRound {
    committee: Committee,
    heights: BTreeMap<MemberIndex, Height>,
}

impl ReadRound {
    /// Begins a read round. The caller must then query every member.
    pub fn new(committee: Committee) -> Self {
        Self { committee, heights: BTreeMap::new() }
    }

    /// Records a member's response, unless it is from another epoch or from a non-voting node.
    pub fn count(&mut self, member: MemberIndex, stand: Stand) {
        let epoch = self.committee.epoch();
        let counts = self.committee.has(member)
            && (stand.epoch == epoch || mutant!("read-of-another-epoch"))
            && (stand.votes || mutant!("read-of-a-learner"));
        // Any other responder may be unaware of a final block, so its low height could make the read miss a
        // payment.
        if counts {
            self.heights.insert(member, stand.height);
        }
    }

    /// Returns the height that the local state must reach for the read to be linearisable, or `None` until a
    /// quorum has responded. Further responses may lower the height.
    pub fn height(&self) -> Option<Height> {
        let quorum = if mutant!("read-of-fewer") { self.committee.faults() } else { self.committee.quorum() };
        let mut heights: Vec<Height> = self.heights.values().copied().collect();
        heights.sort_unstable();
        heights.get(quorum.max(1) - 1).copied()
    }

    /// Returns the number of members that have sent a usable response.
    pub fn answers(&self) -> usize {
        self.heights.len()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use alloy_primitives::B256;
    use synod_types::SecretKey;

    use super::super::{EpochRecord, FaultModel, Member};
    use super::*;

    fn committee(members: u8, model: FaultModel) -> Committee {
        let member =
            |index: u8| Member::new(index.to_string(), SecretKey::from_seed(&[index + 1; 32]).public());
        let record = EpochRecord {
            epoch: Epoch(3),
            ordering: "any".to_owned(),
            model,
            base: Height(0),
            members: (0..members).map(member).collect(),
        };
        Committee::new(B256::ZERO, record).unwrap()
    }

    fn stand(height: u64) -> Stand {
        Stand { epoch: Epoch(3), votes: true, height: Height(height) }
    }

    fn subsets(members: u8) -> impl Iterator<Item = BTreeSet<u8>> {
        (0_u32..1 << members)
            .map(move |bits| (0..members).filter(|member| bits & (1 << member) != 0).collect())
    }

    /// Checks that a linearisable read never misses a final block. Tries every combination of members that
    /// signed the block, members that respond, and Byzantine members, which report each height in `lies` in
    /// turn. Returns the number of combinations.
    fn check_all_read_quorums(members: u8, model: FaultModel, lies: &[u64]) -> u64 {
        let committee = committee(members, model);
        let quorum = committee.quorum();
        let faults = committee.faults();
        let liars_most = if model == FaultModel::Byzantine { faults } else { 0 };
        let mut cases = 0;
        for signed in subsets(members).filter(|signed| signed.len() == quorum) {
            for heard in subsets(members).filter(|heard| heard.len() >= quorum) {
                for liars in subsets(members).filter(|liars| liars.len() <= liars_most) {
                    for lie in lies {
                        let mut round = ReadRound::new(committee.clone());
                        for member in &heard {
                            let honest = if signed.contains(member) { 5 } else { 2 };
                            let height = if liars.contains(member) { *lie } else { honest };
                            round.count(MemberIndex(*member), stand(height));
                        }
                        cases += 1;
                        let height = round.height().unwrap();
                        assert!(
                            height >= Height(5),
                            "{signed:?} signed, {heard:?} answer, {liars:?} say {lie}"
                        );
                        let honest = heard.difference(&liars).count();
                        assert!(
                            honest < quorum || height == Height(5),
                            "{liars:?} hold the read up with {lie}"
                        );
                    }
                }
            }
        }
        cases
    }

    #[test]
    fn a3_a_read_includes_every_certified_block_for_any_quorum_and_any_byzantine_responses() {
        let byzantine = check_all_read_quorums(4, FaultModel::Byzantine, &[0, 4, 5, u64::MAX]);
        let larger = check_all_read_quorums(7, FaultModel::Byzantine, &[0, u64::MAX]);
        let crash = check_all_read_quorums(3, FaultModel::Crash, &[0])
            + check_all_read_quorums(5, FaultModel::Crash, &[0]);
        println!("cases: n = 4 {byzantine}, n = 7 {larger}, crashes {crash}");
        assert!(byzantine > 100 && larger > 10_000 && crash > 100);
    }

    #[test]
    fn gen_3_a_read_ignores_responses_from_learners_other_epochs_and_non_members() {
        let mut round = ReadRound::new(committee(3, FaultModel::Crash));
        round.count(MemberIndex(0), stand(7));
        round.count(MemberIndex(1), Stand { votes: false, ..stand(0) });
        round.count(MemberIndex(2), Stand { epoch: Epoch(2), ..stand(0) });
        round.count(MemberIndex(9), stand(0));
        assert_eq!((round.height(), round.answers()), (None, 1));
        round.count(MemberIndex(2), Stand { epoch: Epoch(4), ..stand(0) });
        assert_eq!(round.height(), None);
        round.count(MemberIndex(1), stand(9));
        assert_eq!(round.height(), Some(Height(9)));
        // If a member answers twice, only its last answer counts.
        round.count(MemberIndex(1), stand(8));
        assert_eq!((round.height(), round.answers()), (Some(Height(8)), 2));
    }
}
