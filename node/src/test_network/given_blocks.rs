//! Holds the blocks that a test network's gateway has given this member to propose ([`super::controls`]).
//!
//! Each block is given for one height, and only one member may propose it, because every decided payload becomes a
//! block. Under a protocol with a leader, all members hold the blocks, and the backups replace a leader that does not
//! propose them. Under EPaxos, only the member that is no standby holds them.

use std::sync::{Mutex, MutexGuard, PoisonError};

use synod_consensus_core::Time;
use synod_consensus_core::committee::Pickup;
use synod_types::genesis::Ordering;
use synod_types::{B256, Height, UnixMillis, VerifiedTransaction};

use super::controls::GivenBlocks;
use super::permit::LoopbackPermit;

/// The given blocks that are not in the chain yet.
#[derive(Default)]
pub(crate) struct GivenQueue(Mutex<Option<Unfinished>>);

struct Unfinished {
    ordering: Ordering,
    blocks: GivenBlocks,
    transactions: Vec<VerifiedTransaction>,
    /// The digests of the payloads that this member has proposed, and that are neither executed nor abandoned.
    in_flight: Vec<B256>,
    /// When the blocks were given, or when the chain last grew.
    waiting_since: Time,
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
        let mut queue = self.lock();
        if blocks.standby && ordering == Ordering::EPaxos {
            // Another member proposes now, so this member must not go on with the blocks of an earlier request.
            *queue = None;
            return;
        }
        // The gateway repeats a request whose connection has broken. If this member forgot its open proposals, it
        // would propose their blocks a second time.
        if let Some(unfinished) = &mut *queue
            && unfinished.equals(&blocks, &transactions)
        {
            unfinished.ordering = ordering;
            return;
        }
        *queue =
            Some(Unfinished { ordering, blocks, transactions, in_flight: Vec::new(), waiting_since: now });
    }

    /// Returns the content of this member's next payload, if its chain ends at `head`.
    pub(crate) fn next_proposal(&self, head: Height, pickup: Pickup) -> NextProposal {
        let mut queue = self.lock();
        queue.take_if(|unfinished| head >= unfinished.blocks.last_height());
        let Some(unfinished) = &*queue else { return NextProposal::FromMempool };
        let Some(height) = unfinished.height_to_propose(head, pickup) else { return NextProposal::Nothing };
        let Unfinished { blocks, transactions, .. } = unfinished;
        let transactions = if height == blocks.height { transactions.clone() } else { Vec::new() };
        NextProposal::Given(blocks.time_at(height), transactions)
    }

    /// Records that this member has built the payload that [`Self::next_proposal`] returned.
    pub(crate) fn note_proposed(&self, digest: B256) {
        if let Some(unfinished) = &mut *self.lock() {
            unfinished.in_flight.push(digest);
        }
    }

    /// Records that a payload was executed or abandoned.
    pub(crate) fn note_ended(&self, digest: B256, now: Time) {
        if let Some(unfinished) = &mut *self.lock() {
            unfinished.in_flight.retain(|own| *own != digest);
            unfinished.waiting_since = now;
        }
    }

    /// Returns the demand to report instead of the mempool's: since when a block has been waiting, and a size in bytes.
    /// Returns `None` if no given block is missing after `head`.
    pub(crate) fn demand(&self, head: Height, pickup: Pickup) -> Option<(Time, u64)> {
        let queue = self.lock();
        let unfinished = queue.as_ref().filter(|unfinished| head < unfinished.blocks.last_height())?;
        // A large demand makes the leader propose the next block while earlier ones are undecided.
        let bytes = if unfinished.height_to_propose(head, pickup).is_some() { u32::MAX.into() } else { 0 };
        Some((unfinished.waiting_since, bytes))
    }

    fn lock(&self) -> MutexGuard<'_, Option<Unfinished>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Unfinished {
    fn equals(&self, blocks: &GivenBlocks, transactions: &[VerifiedTransaction]) -> bool {
        let own_ids = self.transactions.iter().map(VerifiedTransaction::id);
        // The gateway also repeats a request when it chooses another reader, which changes only the roles.
        let blocks = GivenBlocks { standby: self.blocks.standby, ..blocks.clone() };
        self.blocks == blocks && own_ids.eq(transactions.iter().map(VerifiedTransaction::id))
    }

    /// Returns the height of the given block that this member may propose now, if any.
    fn height_to_propose(&self, head: Height, pickup: Pickup) -> Option<Height> {
        // Without a leader's order, concurrent payloads may be decided in any order, which would mix up their times.
        let may_propose = match self.ordering {
            Ordering::EPaxos => self.in_flight.is_empty(),
            // Every member could propose in a fast round. Only the leader's pickup is not late.
            Ordering::FastPaxos => self.in_flight.is_empty() && pickup != Pickup::Late,
            _ => true,
        };
        let height = Height(head.0 + 1 + self.in_flight.len() as u64);
        let is_given = (self.blocks.height..=self.blocks.last_height()).contains(&height);
        (may_propose && is_given).then_some(height)
    }
}

#[cfg(test)]
mod tests {
    use synod_types::Genesis;

    use super::*;

    fn queue_with_two_blocks(ordering: Ordering, standby: bool) -> GivenQueue {
        let queue = GivenQueue::default();
        give_two_blocks(&queue, ordering, standby);
        queue
    }

    fn give_two_blocks(queue: &GivenQueue, ordering: Ordering, standby: bool) {
        let transactions = Vec::new();
        let blocks = GivenBlocks {
            height: Height(1),
            count: 2,
            time: UnixMillis(0),
            interval_ms: 1,
            transactions,
            standby,
        };
        let genesis = Genesis { testnet: true, ..synod_ledger::testing::genesis() };
        let permit = LoopbackPermit::new(&genesis, []).expect("the genesis is for a test network");
        queue.replace(permit, ordering, blocks, Vec::new(), Time(0));
    }

    fn proposes(queue: &GivenQueue, pickup: Pickup) -> bool {
        matches!(queue.next_proposal(Height(0), pickup), NextProposal::Given(..))
    }

    /// An EPaxos member has the pickup of a sole proposer at its start, and just after a connection has broken.
    #[test]
    fn under_epaxos_one_member_proposes_one_block_at_a_time_whatever_its_pickup() {
        for pickup in [Pickup::AtOnce, Pickup::Soon, Pickup::Late] {
            assert!(!proposes(&queue_with_two_blocks(Ordering::EPaxos, true), pickup));
            let queue = queue_with_two_blocks(Ordering::EPaxos, false);
            assert!(proposes(&queue, pickup));
            queue.note_proposed(B256::ZERO);
            assert!(!proposes(&queue, pickup));
        }
    }

    #[test]
    fn a_repeated_request_does_not_propose_an_open_block_again() {
        let queue = queue_with_two_blocks(Ordering::EPaxos, false);
        queue.note_proposed(B256::ZERO);
        give_two_blocks(&queue, Ordering::EPaxos, false);
        assert!(!proposes(&queue, Pickup::Soon));
    }

    #[test]
    fn a_leader_remembers_its_open_block_when_the_gateway_chooses_another_reader() {
        let queue = queue_with_two_blocks(Ordering::FastPaxos, true);
        queue.note_proposed(B256::ZERO);
        give_two_blocks(&queue, Ordering::FastPaxos, false);
        assert!(!proposes(&queue, Pickup::Soon));
    }

    #[test]
    fn an_epaxos_member_that_becomes_a_standby_drops_its_blocks() {
        let queue = queue_with_two_blocks(Ordering::EPaxos, false);
        give_two_blocks(&queue, Ordering::EPaxos, true);
        assert!(!proposes(&queue, Pickup::Soon));
    }

    #[test]
    fn under_fast_paxos_only_the_leader_proposes() {
        for standby in [true, false] {
            let queue = queue_with_two_blocks(Ordering::FastPaxos, standby);
            assert!(proposes(&queue, Pickup::AtOnce));
            assert!(proposes(&queue, Pickup::Soon));
            assert!(!proposes(&queue, Pickup::Late));
        }
    }
}
