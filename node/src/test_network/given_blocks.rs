//! Holds the blocks that a test network's gateway has given this member to propose ([`super::controls`]).
//!
//! [`GivenHeights`] decides when the member proposes which of them.

use std::sync::{Mutex, MutexGuard, PoisonError};

use synod_consensus_core::Time;
use synod_consensus_core::committee::Pickup;
use synod_consensus_core::committee::given::GivenHeights;
use synod_types::genesis::Ordering;
use synod_types::{Height, UnixMillis, VerifiedTransaction};

use super::controls::GivenBlocks;
use super::permit::LoopbackPermit;

/// The given blocks that are not in the chain yet.
#[derive(Default)]
pub(crate) struct GivenQueue(Mutex<Option<Unfinished>>);

struct Unfinished {
    heights: GivenHeights,
    blocks: GivenBlocks,
    transactions: Vec<VerifiedTransaction>,
}

/// What a member should propose next.
pub(crate) enum NextProposal {
    FromMempool,
    /// A payload from the mempool would take the height of a given block.
    Nothing,
    Given(UnixMillis, Vec<VerifiedTransaction>),
}

impl GivenQueue {
    /// Replaces the given blocks. `transactions` are those of the first block.
    pub(crate) fn replace(
        &self,
        _: LoopbackPermit,
        ordering: Ordering,
        blocks: GivenBlocks,
        transactions: Vec<VerifiedTransaction>,
        now: Time,
    ) {
        let heights = GivenHeights::new(ordering, blocks.height..=blocks.last_height(), blocks.standby, now);
        *self.lock() = heights.map(|heights| Unfinished { heights, blocks, transactions });
    }

    /// Returns the content of the payload that the protocol has requested for a height, if the chain ends at `head`.
    pub(crate) fn next_proposal(&self, head: Height, requested: Height, pickup: Pickup) -> NextProposal {
        let mut queue = self.lock();
        queue.take_if(|unfinished| unfinished.heights.is_finished(head));
        let Some(Unfinished { heights, blocks, transactions }) = &*queue else {
            return NextProposal::FromMempool;
        };
        let Some(height) = heights.height_to_propose(head, requested, pickup) else {
            return NextProposal::Nothing;
        };
        let transactions = if height == blocks.height { transactions.clone() } else { Vec::new() };
        NextProposal::Given(blocks.time_at(height), transactions)
    }

    /// Returns the result of [`GivenHeights::demand`], or `None` if no blocks are given.
    pub(crate) fn demand(&self, head: Height, pickup: Pickup, now: Time) -> Option<(Time, u64)> {
        self.lock().as_mut()?.heights.demand(head, pickup, now)
    }

    fn lock(&self) -> MutexGuard<'_, Option<Unfinished>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
