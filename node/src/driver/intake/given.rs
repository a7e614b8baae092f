//! Holds the blocks that a test network's gateway has given this member to propose ([`crate::test_controls`]).
//!
//! Each block is given for one height, and all members of a protocol with a leader hold the same blocks. A block is
//! therefore proposed once, whichever member leads, and the backups replace a leader that does not propose it.

use std::sync::{Mutex, MutexGuard, PoisonError};

use synod_consensus_core::Time;
use synod_types::{B256, Height, UnixMillis, VerifiedTransaction};

use crate::driver::ordering::PendingSummary;
use crate::test_controls::GivenBlocks;

/// The given blocks that are not in the chain yet.
#[derive(Default)]
pub(in crate::driver) struct GivenQueue(Mutex<Option<Unfinished>>);

struct Unfinished {
    blocks: GivenBlocks,
    transactions: Vec<VerifiedTransaction>,
    /// The digests of the payloads that this member has proposed, and that are neither executed nor abandoned.
    in_flight: Vec<B256>,
    /// When the blocks were given, or when the chain last grew.
    waiting_since: Time,
}

/// What a member should propose next.
pub(in crate::driver) enum NextProposal {
    FromMempool,
    /// A payload from the mempool would take the height of a given block.
    Nothing,
    Given(UnixMillis, Vec<VerifiedTransaction>),
}

impl GivenQueue {
    /// Replaces the given blocks. `transactions` are those of the first block.
    pub(in crate::driver) fn replace(
        &self,
        blocks: GivenBlocks,
        transactions: Vec<VerifiedTransaction>,
        now: Time,
    ) {
        *self.lock() = Some(Unfinished { blocks, transactions, in_flight: Vec::new(), waiting_since: now });
    }

    /// Returns the content of this member's next payload, if its chain ends at `head`.
    pub(in crate::driver) fn next_proposal(&self, head: Height) -> NextProposal {
        let mut queue = self.lock();
        queue.take_if(|unfinished| head >= unfinished.blocks.last_height());
        let Some(Unfinished { blocks, transactions, in_flight, .. }) = &*queue else {
            return NextProposal::FromMempool;
        };
        let height = Height(head.0 + 1 + in_flight.len() as u64);
        if !(blocks.height..=blocks.last_height()).contains(&height) {
            return NextProposal::Nothing;
        }
        let transactions = if height == blocks.height { transactions.clone() } else { Vec::new() };
        NextProposal::Given(blocks.time_at(height), transactions)
    }

    /// Records that this member has built the payload that [`Self::next_proposal`] returned.
    pub(in crate::driver) fn note_proposed(&self, digest: B256) {
        if let Some(unfinished) = &mut *self.lock() {
            unfinished.in_flight.push(digest);
        }
    }

    /// Records that a payload was executed or abandoned.
    pub(in crate::driver) fn note_ended(&self, digest: B256, now: Time) {
        if let Some(unfinished) = &mut *self.lock() {
            unfinished.in_flight.retain(|own| *own != digest);
            unfinished.waiting_since = now;
        }
    }

    /// Returns the demand to report instead of the mempool's, or `None` if no given block is missing after `head`.
    pub(super) fn demand(&self, head: Height, has_one_proposer: bool) -> Option<PendingSummary> {
        let queue = self.lock();
        let unfinished = queue.as_ref().filter(|unfinished| head < unfinished.blocks.last_height())?;
        let in_flight = unfinished.in_flight.len() as u64;
        let are_all_proposed = head.0 + in_flight >= unfinished.blocks.last_height().0;
        // Without a leader, concurrent payloads may be ordered in any way, which would mix up their times.
        let must_wait = in_flight > 0 && !has_one_proposer;
        // A large demand makes the leader propose the next block while earlier ones are undecided.
        let bytes = if are_all_proposed || must_wait { 0 } else { u32::MAX.into() };
        Some(PendingSummary { oldest_since: Some(unfinished.waiting_since), turn_since: None, bytes })
    }

    fn lock(&self) -> MutexGuard<'_, Option<Unfinished>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
