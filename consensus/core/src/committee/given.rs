//! Decides when a member proposes the blocks that a test network's gateway has given it.
//!
//! Every decided payload becomes a block, so each given block may be decided only once. A member therefore proposes
//! the block for the height that the protocol names in [`super::Job::Assemble`]. It keeps no list of its own
//! proposals, which would miss those of an earlier leader and those from before a restart.
//!
//! Under a protocol with a leader, all members hold the blocks, and the backups replace a leader that does not propose
//! them. Under EPaxos, the proposals of two members never compete for a slot, so only the member that is no standby
//! holds them. If the gateway turns to another member while a proposal is open, both proposals may become blocks.

use std::ops::RangeInclusive;

use synod_types::genesis::Ordering;
use synod_types::{Height, mutant};

use super::Pickup;
use crate::time::Time;

/// The heights of the consecutive blocks that a member has been given.
#[derive(Debug)]
pub struct GivenHeights {
    ordering: Ordering,
    heights: RangeInclusive<Height>,
    /// The height of the chain at the last report of the demand.
    head: Height,
    /// When the blocks were given, or when the chain last grew.
    waiting_since: Time,
}

impl GivenHeights {
    /// Accepts the gateway's request, or returns `None` if this member must leave the blocks to another one.
    pub fn new(
        ordering: Ordering,
        heights: RangeInclusive<Height>,
        standby: bool,
        now: Time,
    ) -> Option<Self> {
        if standby && ordering == Ordering::EPaxos && !mutant!("given-standby-proposes") {
            return None;
        }
        Some(Self { ordering, heights, head: Height(0), waiting_since: now })
    }

    /// True if a chain that ends at `head` has a block at every given height.
    pub fn is_finished(&self, head: Height) -> bool {
        head >= *self.heights.end()
    }

    /// Returns the height of the given block to propose, if any. The chain ends at `head`, and the protocol has
    /// requested a payload for the height `requested`.
    pub fn height_to_propose(&self, head: Height, requested: Height, pickup: Pickup) -> Option<Height> {
        let after_head = Height(head.0 + 1);
        let height = if mutant!("given-open-slots-ignored") { after_head } else { requested };
        // The protocol learns of fetched blocks later than the ledger. Until then, its heights hide its open proposals.
        if height < after_head {
            return None;
        }
        // Without a leader's order, concurrent payloads may be decided in any order, which would mix up their times.
        let must_wait =
            height > after_head && matches!(self.ordering, Ordering::EPaxos | Ordering::FastPaxos);
        (self.is_proposer(pickup) && !must_wait && self.heights.contains(&height)).then_some(height)
    }

    /// Returns the demand to report instead of the mempool's: since when a block has been waiting, and a size in bytes.
    /// Returns `None` if no given block is missing after `head`.
    pub fn demand(&mut self, head: Height, pickup: Pickup, now: Time) -> Option<(Time, u64)> {
        if self.is_finished(head) {
            return None;
        }
        if head > self.head {
            self.head = head;
            self.waiting_since = now;
        }
        // A large demand makes the leader propose the next block while earlier ones are undecided.
        let bytes = if self.is_proposer(pickup) { u32::MAX.into() } else { 0 };
        Some((self.waiting_since, bytes))
    }

    /// Every Fast Paxos member could propose in a fast round. Only the leader's pickup is not late.
    fn is_proposer(&self, pickup: Pickup) -> bool {
        self.ordering != Ordering::FastPaxos || pickup != Pickup::Late
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// True if a member with an empty chain and two given blocks proposes one for the height `requested`.
    fn proposes(ordering: Ordering, standby: bool, requested: u64, pickup: Pickup) -> bool {
        let given = GivenHeights::new(ordering, Height(1)..=Height(2), standby, Time(0));
        given.is_some_and(|given| given.height_to_propose(Height(0), Height(requested), pickup).is_some())
    }

    /// An EPaxos member has the pickup of a sole proposer at its start, and just after a connection has broken.
    #[test]
    fn under_epaxos_one_member_proposes_one_block_at_a_time_whatever_its_pickup() {
        for pickup in [Pickup::AtOnce, Pickup::Soon, Pickup::Late] {
            assert!(!proposes(Ordering::EPaxos, true, 1, pickup));
            assert!(proposes(Ordering::EPaxos, false, 1, pickup));
            assert!(!proposes(Ordering::EPaxos, false, 2, pickup));
        }
    }

    #[test]
    fn nothing_is_proposed_while_the_protocol_lags_behind_the_ledger() {
        let given = GivenHeights::new(Ordering::EPaxos, Height(6)..=Height(6), false, Time(0)).unwrap();
        let proposed = |requested| given.height_to_propose(Height(5), Height(requested), Pickup::Soon);
        assert_eq!([4, 5, 6].map(proposed), [None, None, Some(Height(6))]);
    }

    #[test]
    fn under_fast_paxos_only_the_leader_proposes_one_block_at_a_time() {
        for standby in [true, false] {
            assert!(proposes(Ordering::FastPaxos, standby, 1, Pickup::AtOnce));
            assert!(proposes(Ordering::FastPaxos, standby, 1, Pickup::Soon));
            assert!(!proposes(Ordering::FastPaxos, standby, 1, Pickup::Late));
            assert!(!proposes(Ordering::FastPaxos, standby, 2, Pickup::Soon));
        }
    }
}
